//! `kubectl tidemark readers`: those of the engine, and of the Topics of each KafkaCluster.
use std::collections::BTreeSet;

use anyhow::bail;
use tidemark_core::storage::Storage as _;
use tidemark_core::storage::inspect::StorageSurvey;
use tidemark_core::survey::SurveyQuery;
use tidemark_operator::backend::engine_survey;

use super::storages::Installation;
use crate::readers::PolledRows;
use crate::surveying::{has_pattern, keep_matching};

/// The readers of these topics, or of all. A cluster that does not answer is a problem beside the other rows.
pub(super) async fn poll(installation: &Installation, topics: &[String]) -> anyhow::Result<PolledRows> {
    if !has_pattern(topics) {
        return poll_named(installation, topics).await;
    }
    let mut polled = poll_named(installation, &[]).await?;
    keep_matching(&mut polled.rows, topics, |row| &row.topic)?;
    Ok(polled)
}

async fn poll_named(installation: &Installation, topics: &[String]) -> anyhow::Result<PolledRows> {
    let storages = installation.storages().await?;
    let mut polled = PolledRows::default();
    let mut missing: BTreeSet<&String> = topics.iter().collect();
    if let Some(engine) = &storages.engine {
        let mut named = Vec::new();
        for topic in topics {
            if engine.observe(topic).await?.is_some() {
                missing.remove(topic);
                named.push(topic.clone());
            }
        }
        if topics.is_empty() || !named.is_empty() {
            let query = SurveyQuery {
                topics: named,
                ..SurveyQuery::default()
            };
            polled = PolledRows::from_survey(&engine_survey::survey(engine, &query).await?.survey);
        }
    }
    for (cluster, api) in &storages.clusters {
        let name = cluster.qualified_name();
        let is_wanted =
            |topic: &String| cluster.topics.contains(topic) && (topics.is_empty() || topics.contains(topic));
        missing.retain(|topic| !cluster.topics.contains(topic));
        let surveyed = match &cluster.problem {
            Some(problem) => Err(problem.clone()),
            None if !cluster.topics.iter().any(is_wanted) => continue,
            None => api
                .get::<StorageSurvey>("/v1/survey")
                .await
                .map_err(|error| error.to_string()),
        };
        polled.is_inconclusive |= !surveyed
            .as_ref()
            .is_ok_and(|cluster| cluster.survey.is_conclusive());
        let problems = match surveyed {
            Ok(StorageSurvey { mut survey, .. }) => {
                survey.topics.retain(|topic| is_wanted(&topic.name));
                for mut row in PolledRows::from_survey(&survey).rows {
                    row.cluster = Some(name.clone());
                    polled.rows.push(row);
                }
                survey.all_problems()
            }
            Err(problem) => vec![format!("its readers are unknown: {problem}")],
        };
        polled.problems.extend(
            problems
                .iter()
                .map(|problem| format!("KafkaCluster {name}: {problem}")),
        );
    }
    if let Some(topic) = missing.first() {
        let unknown: String = polled
            .problems
            .iter()
            .map(|problem| format!("; {problem}"))
            .collect();
        let declared = match storages.clusters.is_empty() {
            true => "",
            false => " that a Topic or KafkaTopic declares",
        };
        bail!(
            "there is no topic {topic} in {}{declared}{unknown}",
            storages.described()
        );
    }
    Ok(polled)
}
