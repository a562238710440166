//! What the events of a cluster say, as data.
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;

use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_core::survey::ReaderLoss;
use tidemark_core::telemetry::metrics::ALL_READERS;
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};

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

    /// What an alert has to report of it.
    pub fn new_losses(&self) -> Vec<NewLoss> {
        let of_reader = |loss: &ReaderLoss| match loss.certain {
            true => NewLoss::of_reader(LossCause::Lost, &loss.reader),
            false => NewLoss::of_reader(LossCause::PossiblyLost, &loss.reader),
        };
        match (self.kind, &self.facts) {
            (EventKind::RecordsLost, EventFacts::Losses(losses) | EventFacts::LossesWithTopic(losses)) => {
                losses.iter().map(of_reader).collect()
            }
            (EventKind::RecordsLost, EventFacts::Records(_)) => {
                vec![NewLoss::of_reader(LossCause::Lost, ALL_READERS)]
            }
            (EventKind::DeletedOutside, _) => vec![NewLoss::of_topic(LossCause::TopicDeleted)],
            _ => Vec::new(),
        }
    }
}

/// Hears of each event as it is emitted. The history of events keeps no facts, because they have no bound.
pub trait EventListener: Debug + Send + Sync {
    fn emitted(&self, event: &EngineEvent, facts: &EventFacts);
}
