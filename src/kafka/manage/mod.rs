//! Topics of an Apache Kafka cluster as a [`Storage`](tidemark_core::storage::Storage).
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what is pending, is kept in
//! [`TopicRecords`](crate::TopicRecords). As on the engine, each call observes, decides in `decide`, which is pure, and
//! then acts: only with a permit, through `write`. A topic has one change at a time; those of different topics run side
//! by side and share their requests.
//!
//! | job | in |
//! |---|---|
//! | the public face | `storage` |
//! | the parts, and the calls of a reconciliation | `manager` |
//! | what all jobs share: who declares a topic, which Topics are valid, the mode, events | `cluster`, `declarations`, `confirmations`, `mode`, `events` |
//! | changes of settings, their queue, clamps, what stops them late | `changes`, `queue`, `clamp`, `blockers` |
//! | the readers of a lowering in the days after it | `probation` |
//! | deletion | `deletion` |
//! | what others have changed | `drift` |
//! | trim and `maxAge` | `trim` |
//! | what the cluster forgets: groups, topics, arrivals | `history` |
//! | its entries in the register, and the rules of paused Topics | `publisher`, `paused_rules` |
//! | metrics and events of readers | `reader_events` |
//! | when a poll is made, and its steps | `observer`, `poller` |
//! | a topic as its status shows it | `observed` |
//! | the console and the read-only API | `inspect` |
//! | one change or one trim, for `tidemark apply` | `once` |
//! | questions that must leave no trace, for the webhook | `topic_copy` |
mod blockers;
mod changes;
mod clamp;
mod cluster;
mod confirmations;
mod decide;
mod declarations;
mod deletion;
mod drift;
mod errors;
mod events;
mod exporter;
mod first_starts;
mod history;
mod inspect;
mod manager;
mod mode;
mod observed;
mod observer;
pub mod once;
mod paused_rules;
mod poller;
mod probation;
mod publisher;
mod queue;
mod reader_events;
mod storage;
mod topic_copy;
mod trim;

use std::collections::BTreeSet;

use futures::{StreamExt as _, stream};
use tidemark_core::keys;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_kafka_client::TopicMetadata;
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;

pub use self::declarations::{Declarations, WatchedTopic, WatchedTopics};
pub use self::exporter::Exporter;
use self::manager::Manager;
pub use self::storage::ClusterStorage;
pub use self::topic_copy::TopicCopy;
use crate::ClusterState;
pub use crate::topic::reported::TrimAndMaxAge;
pub use crate::trim::topic::TrimTerms;

/// The topic, if the cluster has it. One that cannot be looked up is an error, and never counts as missing.
fn known_topic<'a>(state: &'a ClusterState, topic: &str) -> Result<Option<&'a TopicMetadata>, StorageError> {
    match state.topics.get(topic) {
        // Also before it exists.
        _ if topic == REGISTER_TOPIC => Err(StorageError::refused_for(
            Reason::Unsupported,
            format!("{topic} is the topic in which Tidemark publishes its rules"),
        )),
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
    describe_edited(&crate::edits(before, after), before, after)
}

/// A change in words, for those settings that `edits` name; empty if none of them differs.
fn describe_edited(edits: &[ConfigEdit], before: &Overrides, after: &Overrides) -> String {
    let keys = BTreeSet::from_iter(edits.iter().map(|edit| &edit.name));
    let shown = |key: &String| {
        let [from, to] =
            [before, after].map(|overrides| overrides.get(key).map_or("default", String::as_str));
        format!("{key} {}", keys::shown_change(key, from, to))
    };
    let changed = keys.into_iter().filter(|key| before.get(*key) != after.get(*key));
    Vec::from_iter(changed.map(shown)).join(", ")
}

async fn side_by_side(changes: Vec<impl Future<Output = ()>>, limit: usize) {
    stream::iter(changes).buffer_unordered(limit).collect().await
}

#[cfg(test)]
mod tests;
