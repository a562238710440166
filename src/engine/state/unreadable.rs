//! Records of one topic that cannot be read. The engine starts, and that topic is in doubt as after the loss of the
//! whole store, until an administrator confirms the state.
//!
//! Records of topics, positions and transactions prevent the start instead. Sums of accepted losses, kept tombstones
//! and events are figures that no decision depends on, and are skipped.
use std::collections::HashMap;

use tidemark_core::contract::{EventKind, Owner};
use tidemark_core::text;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::events::Events;

/// Begins the key of a mark in [`Table::Engine`]; the id of a topic follows. The value is the cause, as text.
pub(crate) const MARK_PREFIX: &str = "unreadable-record/";
/// The most characters of a cause, in which the parser may quote a value.
const MAX_CAUSE_CHARS: usize = 160;

/// The topics that have had an unreadable record since the state was last confirmed.
#[derive(Debug, Default)]
pub(crate) struct UnreadableRecords(HashMap<Uuid, TopicInDoubt>);

#[derive(Debug)]
struct TopicInDoubt {
    name: String,
    owner: Option<Owner>,
    cause: String,
    event: EventKind,
}

impl UnreadableRecords {
    pub fn add(&mut self, id: Uuid, name: &str, owner: Option<&Owner>, cause: &str, event: EventKind) {
        let in_doubt = TopicInDoubt {
            name: name.to_owned(),
            owner: owner.cloned(),
            cause: text::truncated(cause, MAX_CAUSE_CHARS),
            event,
        };
        self.0.insert(id, in_doubt);
    }

    pub fn put_marks(&self, batch: &mut Batch) {
        for (id, topic) in &self.0 {
            batch.put(Table::Engine, format!("{MARK_PREFIX}{id}"), topic.cause.as_str());
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Why a topic is in doubt, if it is.
    pub fn doubt(&self, topic: Uuid) -> Option<String> {
        self.0.get(&topic).map(TopicInDoubt::message)
    }

    pub fn report(&self, events: &Events) {
        for topic in self.0.values() {
            let message = format!("{}: {}", topic.name, topic.message());
            events.emit(topic.event, &topic.name, topic.owner.as_ref(), message);
        }
    }

    pub(crate) fn remove_marks(store: &Store) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.remove_prefix(Table::Engine, MARK_PREFIX);
        store.write_blocking(batch)
    }
}

impl TopicInDoubt {
    fn message(&self) -> String {
        format!(
            "an entry of this topic in the state store is unreadable ({}), so its retention is not lowered and nothing of \
             it is deleted; check its readers, then run `tidemark confirm state`",
            self.cause
        )
    }
}
