//! What the events of a cluster say, as data.
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;

use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_core::survey::ReaderLoss;

/// The readers and records that an event is about. Its message may name only some of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum EventFacts {
    /// The event is about its topic as a whole.
    #[default]
    Topic,
    /// These readers are in danger, have vanished, or were overtaken by a change.
    Readers(Vec<String>),
    /// The log start has passed these offsets.
    Losses(Vec<ReaderLoss>),
    /// These offsets went with their topic.
    LossesWithTopic(Vec<ReaderLoss>),
    /// These offsets were deleted, by partition, whoever had read them.
    Records(BTreeMap<i32, Range<i64>>),
}

/// An event that is still to be emitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicEvent {
    pub kind: EventKind,
    pub message: String,
    pub facts: EventFacts,
}

impl TopicEvent {
    pub fn of_reader(kind: EventKind, reader: &str, message: String) -> Self {
        let facts = EventFacts::Readers(vec![reader.to_owned()]);
        Self { kind, message, facts }
    }
}

/// Hears of each event as it is emitted. The history of events keeps no facts, because they have no bound.
pub trait EventListener: Debug + Send + Sync {
    fn emitted(&self, event: &EngineEvent, facts: &EventFacts);
}
