//! The leader's part of the guard on Strimzi's KafkaTopics; the other part is the webhook. Each poll of a KafkaCluster
//! goes through the first four of these modules in order, and all of them write through `writer`.
//!
//! | module | job |
//! |---|---|
//! | `index` | lists the KafkaTopics, and finds the one that an event of the cluster is about |
//! | `unapplied` | holds unsafe KafkaTopics that bypassed the webhook |
//! | `release` | reports each hold, and ends it when its check passes |
//! | `reporter` | writes the state of trim, `minAge` and `maxAge` |
//! | `unguarded` | tidies up KafkaTopics that have lost their guard |
mod index;
mod release;
mod reporter;
mod unapplied;
mod unguarded;
mod writer;

use std::sync::Arc;

use tidemark_core::telemetry::clock::Clock;

pub(crate) use self::index::KafkaTopicIndex;
use self::release::HoldReleaser;
use self::reporter::StateReporter;
use self::unapplied::UnappliedSpecs;
pub(crate) use self::unguarded::leave_unguarded;
pub(crate) use self::writer::KafkaTopicWriter;

/// What the worker of one KafkaCluster keeps between polls. Other tasks share only the index and the writer.
pub(crate) struct StrimziGuard {
    pub index: Arc<KafkaTopicIndex>,
    pub unapplied: UnappliedSpecs,
    pub holds: HoldReleaser,
    pub reporter: StateReporter,
}

impl StrimziGuard {
    pub(crate) fn new(writer: &Arc<KafkaTopicWriter>, clock: &Arc<dyn Clock>) -> Self {
        Self {
            index: Arc::new(KafkaTopicIndex::new(Arc::clone(writer))),
            unapplied: UnappliedSpecs::new(Arc::clone(writer), Arc::clone(clock)),
            holds: HoldReleaser::new(Arc::clone(writer), Arc::clone(clock)),
            reporter: StateReporter::new(Arc::clone(writer)),
        }
    }
}
