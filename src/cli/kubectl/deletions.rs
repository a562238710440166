//! The pending deletions in `kubectl tidemark status`. Their Topics are gone, so the statuses of the KafkaClusters have
//! them, and the engine.
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt as _};
use tidemark_core::contract::{NotApplied, PendingChange};
use tidemark_core::storage::Storage as _;
use tidemark_core::text::without_topic;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::overdue_deletion::OverdueDeletion;

use super::forward;
use crate::flags::kubernetes::ClusterFlags;
use crate::status::{DelayedDeletion, StatusView};

/// The Topics come from the API server, so an engine that hangs must not keep them from being shown.
const ENGINE_DEADLINE: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Deletions {
    pending: Vec<DelayedDeletion>,
    /// The pending deletions that are due and blocked.
    overdue: Vec<OverdueDeletion>,
}

impl Deletions {
    /// Adds the deletions of a storage in namespace `home`, as far as they concern the namespace that is `asked` for.
    fn add(&mut self, found: Self, home: Option<String>, asked: Option<&str>) {
        let is_asked = |owner: &str| {
            asked.is_none() || asked == home.as_deref() || asked == owner.split_once('/').map(|(own, _)| own)
        };
        let is_overdue = |topic: &str| found.overdue.iter().any(|one| one.topic == topic);
        let pending = found.pending.into_iter();
        self.pending
            .extend(pending.filter(|one| is_asked(&one.owner) && !is_overdue(&one.topic)));
        self.overdue
            .extend(found.overdue.into_iter().filter(|one| is_asked(&one.owner)));
    }
}

/// Prints the deletions that the view selects and the user may read. Returns whether they answer every name.
pub(super) async fn show(view: &StatusView, flags: &ClusterFlags) -> anyhow::Result<bool> {
    let config = flags.config().await?;
    let namespace = config.default_namespace.clone();
    let asked = (!flags.all_namespaces).then_some(namespace.as_str());
    // The listing of the Topics reports a client that cannot be made.
    let Ok(client) = Client::try_from(config) else {
        return Ok(false);
    };
    let engine = tokio::time::timeout(ENGINE_DEADLINE, ask_engine(&client, &namespace, flags));
    let (clusters, engine) = tokio::join!(clusters(&client, &namespace), engine);
    let mut all = Deletions::default();
    for cluster in clusters {
        let home = cluster.namespace();
        all.add(stored_in(cluster), home, asked);
    }
    if let Ok(Some((found, home))) = engine {
        all.add(found, home, asked);
    }
    let (overdue, delayed) = (view.show_overdue(all.overdue)?, view.show_delayed(all.pending)?);
    Ok(overdue || delayed)
}

/// A KafkaCluster may serve other namespaces, so these are all of them, or else those of one namespace.
async fn clusters(client: &Client, namespace: &str) -> Vec<KafkaCluster> {
    let apis: [Api<Bounded<KafkaCluster>>; 2] = [
        Api::all(client.clone()),
        Api::namespaced(client.clone(), namespace),
    ];
    for api in apis {
        if let Ok(listed) = api.list(&ListParams::default()).await {
            return listed.into_iter().map(|cluster| cluster.0).collect();
        }
    }
    Vec::new()
}

fn stored_in(cluster: KafkaCluster) -> Deletions {
    let status = cluster.status.unwrap_or_default();
    let pending = status
        .pending_deletions
        .into_iter()
        .filter_map(|(topic, stored)| {
            Some(DelayedDeletion {
                topic,
                due_ms: stored.due_time.parse::<Timestamp>().ok()?.as_millisecond(),
                owner: stored.owner,
            })
        });
    Deletions {
        pending: pending.collect(),
        overdue: status.overdue_deletions,
    }
}

/// The deletions of the engine, with its namespace; `None` if there is none, or the user may not ask it.
async fn ask_engine(
    client: &Client,
    namespace: &str,
    flags: &ClusterFlags,
) -> Option<(Deletions, Option<String>)> {
    let pods = forward::find(client, namespace, flags.engine.as_deref())
        .await
        .ok()?;
    let pod = pods.into_iter().find(forward::has_engine)?;
    let address = forward::to_pod(client, &pod).await.ok()?;
    let api = flags.read_api(&format!("http://{address}/api")).ok()?;
    let mut found = Deletions::default();
    for topic in api.pending_deletions().await.ok()? {
        let (Some(owner), Some(due_ms)) = (&topic.retained_for, topic.deletion_due_ms) else {
            continue;
        };
        let blocked = topic.pending.iter().filter(|pending| pending.deletion);
        found.overdue.extend(blocked.map(|PendingChange { verdict, .. }| {
            let why = NotApplied::new(verdict.reason, without_topic(&topic.name, &verdict.brief()));
            OverdueDeletion::new(&topic.name, owner, &why)
        }));
        found.pending.push(DelayedDeletion {
            owner: owner.qualified_name(),
            topic: topic.name,
            due_ms,
        });
    }
    Some((found, pod.namespace()))
}
