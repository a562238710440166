//! Topics of an Apache Kafka cluster as a [`Storage`](tidemark_core::storage::Storage).
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what is pending,
//! is kept in [`TopicRecords`]. As on the engine, each call observes, decides in `decide`, which is pure, and
//! then acts: only with a permit, through `write`. A topic has one change at a time; those of different topics run side by side and share their
//! requests.
//!
//! | job | in |
//! |---|---|
//! | the public face | `storage` |
//! | the calls of a reconciliation | `reconcile` |
//! | changes of settings, their queue, clamps, what stops them late | `changes`, `queue`, `clamp`, `objections` |
//! | raises while nothing can be checked | `raises` |
//! | creation, partitions and deletion | `topics` |
//! | what others have changed | `drift` |
//! | what is declared and reported of trim and `maxAge` | `lifetimes` |
//! | a round of trim | `trimming` |
//! | what the cluster forgets: groups, topics, arrivals | `remember` |
//! | metrics and events of readers | `reader_events` |
//! | the steps of a poll | `poller` |
//! | the console and the read-only API | `inspect` |
//! | one change or one trim, for `tidemark apply` | `once` |
//! | questions that must leave no trace, for the webhook | `topic_copy` |
mod changes;
mod clamp;
mod cluster;
mod decide;
mod declarations;
mod drift;
mod errors;
mod events;
mod exporter;
mod inspect;
mod lifetimes;
mod mode;
mod objections;
pub mod once;
mod poller;
mod queue;
mod raises;
mod reader_events;
mod reconcile;
mod remember;
mod storage;
mod topic_copy;
mod topics;
mod trimming;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::Clock;
use tidemark_protocol::error_code::ErrorCode;

use self::cluster::Cluster;
pub use self::declarations::{Declarations, TrimTerms, WatchedTopic, WatchedTopics};
pub use self::exporter::Exporter;
use self::inspect::LastSurvey;
use self::lifetimes::{LifetimeMemory, TrimController};
use self::queue::LoweringQueue;
use self::reader_events::ReaderEvents;
pub use self::storage::ClusterStorage;
pub use self::topic_copy::TopicCopy;
use tidemark_kafka_client::{BatchingClient, TopicMetadata};

use crate::ClusterState;
pub use crate::topic::reported::LifetimeReport;
use crate::topic::store::TopicRecords;

/// The managed topics of one cluster: what all jobs share, and what each remembers.
#[derive(Debug)]
struct Manager {
    cluster: Cluster,
    queue: LoweringQueue,
    lifetimes: LifetimeMemory,
    /// Held by the one poll that is under way.
    polling: tokio::sync::Mutex<ReaderEvents>,
    /// Whether the last poll failed.
    is_away: AtomicBool,
    last_survey: LastSurvey,
}

impl Manager {
    fn new(client: BatchingClient, topics: TopicRecords, clock: Arc<dyn Clock>) -> Self {
        let lifetimes = LifetimeMemory::new(&topics.states);
        // So that a jump before the first round of trim is noticed too.
        lifetimes.trimmer.confirm_clock(&*clock);
        Self {
            cluster: Cluster::new(client, topics, clock),
            queue: LoweringQueue::default(),
            lifetimes,
            polling: Default::default(),
            is_away: AtomicBool::new(false),
            last_survey: LastSurvey::default(),
        }
    }

    fn topics(&self) -> &TopicRecords {
        self.cluster.topics()
    }

    fn trim_controller(&self) -> TrimController<'_> {
        TrimController {
            cluster: &self.cluster,
            memory: &self.lifetimes,
        }
    }
}

/// The topic, if the cluster has it. One that cannot be looked up is an error, and never counts as missing.
fn known_topic<'a>(state: &'a ClusterState, topic: &str) -> Result<Option<&'a TopicMetadata>, StorageError> {
    match state.topics.get(topic) {
        Some(Ok(metadata)) if metadata.internal => Err(StorageError::refused_for(
            Reason::Unsupported,
            format!("{topic} is an internal topic of the cluster"),
        )),
        Some(Ok(metadata)) => Ok(Some(metadata)),
        Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
            Err(error.clone().into())
        }
        _ => Ok(None),
    }
}

/// A change of overrides in words: `retention.ms 7d → 1d`.
fn describe(before: &Overrides, after: &Overrides) -> String {
    let changed: BTreeSet<&String> = before
        .keys()
        .chain(after.keys())
        .filter(|key| before.get(*key) != after.get(*key))
        .collect();
    let shown = |key: &str, value: Option<&String>| {
        value.map_or_else(|| "default".to_owned(), |value| keys::shown(key, value))
    };
    let changes = changed.into_iter().map(|key| {
        format!(
            "{key} {} → {}",
            shown(key, before.get(key)),
            shown(key, after.get(key))
        )
    });
    changes.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
