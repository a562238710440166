//! `kubectl tidemark topics`: the topics of the engine, or the declared topics of one KafkaCluster.
use anyhow::bail;
use tidemark_core::contract::PolicyRules;
use tidemark_core::survey::CommandLines;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::read_api::clusters::IndexedCluster;

use super::storages::{Installation, SelectedStorages};
use crate::ExitStatus;
use crate::output::note;
use crate::topics::TopicsView;

/// Prints the topics of one storage. `kubectl` is how a command reaches the same Kubernetes cluster.
pub(super) async fn show(
    view: &TopicsView,
    installation: &Installation,
    kubectl: &str,
) -> anyhow::Result<ExitStatus> {
    view.note_ignored();
    let storages = installation.storages().await?;
    let (cluster, api) = chosen(&storages, &view.topics, view.is_by_broker())?;
    let source = match cluster {
        Some(cluster) => format!("KafkaCluster {}", cluster.qualified_name()),
        None => "the engine".to_owned(),
    };
    if let Some(problem) = cluster.and_then(|cluster| cluster.problem.as_ref()) {
        bail!("{source}: {problem}");
    }
    let page = view.ask(api, PolicyRules::default()).await?;
    let in_the_pod = installation.program_in_pod(kubectl);
    let flags = view.flags_for(page.address.as_deref());
    let lines = CommandLines {
        program: cluster.map_or(in_the_pod.as_str(), |_| "tidemark"),
        flags: &flags,
        kubectl,
    };
    if view.is_by_broker() {
        view.show_directories(&source, &page.survey, &page.directories, lines)?;
    } else {
        view.show_topics(source, &page.survey, lines)?;
    }
    view.ended(&page.survey)
}

/// The one KafkaCluster that declares a named topic, or else the engine, or else the only KafkaCluster. The engine has no
/// brokers to list.
fn chosen<'a>(
    storages: &'a SelectedStorages,
    topics: &[String],
    is_by_broker: bool,
) -> anyhow::Result<(Option<&'a IndexedCluster>, &'a ControlClient)> {
    let clusters = &storages.clusters;
    let names = Vec::from_iter(clusters.iter().map(|(cluster, _)| cluster.qualified_name())).join(", ");
    let declaring = clusters
        .iter()
        .filter(|(cluster, _)| topics.iter().any(|topic| cluster.topics.contains(topic)));
    let declaring = Vec::from_iter(declaring);
    let engine = storages.engine.as_ref().filter(|_| !is_by_broker);
    match (declaring.as_slice(), engine, clusters.as_slice()) {
        (&[(cluster, api)], ..) | ([], None, [(cluster, api)]) => Ok((Some(cluster), api)),
        ([], Some(engine), _) => {
            if topics.is_empty() && !clusters.is_empty() {
                note(&format!(
                    "these are the engine's topics; --kafka-cluster shows those of {names}"
                ));
            }
            Ok((None, engine))
        }
        (.., []) if is_by_broker => {
            bail!("--by broker lists the brokers of a KafkaCluster, and the operator has none")
        }
        (.., []) => bail!("the operator has neither an engine nor a KafkaCluster"),
        _ => bail!("name one of {names} with --kafka-cluster"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_storage_is_chosen_by_its_topics_or_by_the_user() {
        let api = || ControlClient::new("http://127.0.0.1:9096/api", None).unwrap();
        let choice = |has_engine: bool, clusters: &[&str], topic: Option<&str>, is_by_broker| {
            let cluster = |name: &&str| IndexedCluster {
                namespace: "kafka".to_owned(),
                name: (*name).to_owned(),
                topics: vec![format!("of-{name}")],
                ..IndexedCluster::default()
            };
            let storages = SelectedStorages {
                engine: has_engine.then(api),
                clusters: clusters.iter().map(|name| (cluster(name), api())).collect(),
                is_leader: true,
            };
            match chosen(&storages, &Vec::from_iter(topic.map(str::to_owned)), is_by_broker) {
                Ok((cluster, _)) => cluster.map_or("the engine", |cluster| &cluster.name).to_owned(),
                Err(error) => error.to_string(),
            }
        };
        assert_eq!(choice(true, &["a"], None, false), "the engine");
        assert_eq!(choice(true, &["a"], None, true), "a");
        assert_eq!(choice(true, &["a", "b"], Some("of-b"), false), "b");
        assert_eq!(
            choice(false, &["a", "b"], None, false),
            "name one of kafka/a, kafka/b with --kafka-cluster"
        );
        assert!(choice(true, &[], None, true).ends_with("the operator has none"));
    }
}
