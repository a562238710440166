//! The log directories of the brokers, with the diagnosis of each topic that they hold.
use std::cmp::Reverse;
use std::collections::BTreeSet;

use futures::future::join_all;
use tidemark_core::survey::DirectorySurvey;
use tidemark_core::survey::Survey;
use tidemark_kafka_client::{ClusterClient, LogDirectory};

use crate::observe::sizes::is_remote;
use crate::observe::state::ClusterState;

/// The log directories of all brokers, the fullest first. With `lists_all` they also have the topics that `survey` lacks.
pub(crate) async fn directories(
    client: &impl ClusterClient,
    state: &ClusterState,
    survey: &Survey,
    lists_all: bool,
) -> Vec<DirectorySurvey> {
    let surveyed = |found: LogDirectory| {
        let replicas = found.replicas.iter();
        let replicas = replicas.map(|one| (&*one.partition.topic, one.partition.partition, one.bytes));
        DirectorySurvey {
            volume: found.volume,
            ..DirectorySurvey::new(survey, replicas, lists_all)
        }
    };
    let brokers = Vec::from_iter(brokers(state));
    let responses = join_all(Vec::from_iter(
        brokers.iter().map(|broker| client.log_volumes(*broker)),
    ))
    .await;
    let mut directories = Vec::new();
    for (broker, response) in brokers.into_iter().zip(responses) {
        let found = match response {
            Ok(found) => {
                let local = found.into_iter().filter(|(path, _)| !is_remote(path));
                local.map(|(path, one)| (Some(path), one)).collect()
            }
            Err(error) => vec![(None, Err(error))],
        };
        directories.extend(found.into_iter().map(|(path, found)| DirectorySurvey {
            broker,
            path,
            unknown: found.as_ref().err().map(ToString::to_string),
            ..found.map(surveyed).unwrap_or_default()
        }));
    }
    // A directory that is offline may be so because it is full.
    directories.sort_by_key(|one| {
        (
            one.unknown.is_none(),
            Reverse((one.used_percent(), one.log_bytes)),
        )
    });
    directories
}

/// The brokers that are up, and those with a replica.
fn brokers(state: &ClusterState) -> BTreeSet<i32> {
    let of_replicas = state.topics.values().flatten().flat_map(|topic| topic.brokers());
    of_replicas.chain(state.broker_ids()).collect()
}
