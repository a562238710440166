//! Records of one topic that cannot be read. The engine starts, and that topic is in doubt as after the loss of the
//! whole store, until an administrator confirms the state.
//!
//! Records of topics, positions and transactions prevent the start instead. Sums of accepted losses, kept tombstones
//! and events are figures that no decision depends on, and are skipped.
use std::collections::HashMap;

use tidemark_core::contract::{EventKind, Owner};
use tidemark_core::positions::UncommittedReaders;
use tidemark_core::telemetry::text;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::events::Events;
use crate::guard::pending::PendingRecord;
use crate::readers::consumers;
use crate::readers::vanished::{self, VanishedReader};
use crate::topics::record::TopicRecord;

/// Begins the key of a mark in [`Table::Engine`]; the id of a topic follows. The value is the cause, as text.
const MARK_PREFIX: &str = "unreadable-record/";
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
    /// Reads the store and changes nothing. The batch replaces each unreadable record by a mark: the record itself
    /// would be overwritten by the next change of its topic, and the doubt would end with the next start.
    pub fn find<'a>(
        store: &Store,
        topics: impl Iterator<Item = &'a TopicRecord> + Clone,
    ) -> Result<(Self, Batch), StoreError> {
        let (mut found, mut marks) = (Self::default(), Batch::new());
        for (key, value) in store.scan(Table::Engine)? {
            let topic_after = |prefix: &str| {
                let id = key
                    .strip_prefix(prefix.as_bytes())?
                    .split(|byte| *byte == b'/')
                    .next()?;
                let id = Uuid::try_parse_ascii(id).ok()?;
                topics.clone().find(|topic| topic.id == id)
            };
            if let Some(topic) = topic_after(MARK_PREFIX) {
                found.add(
                    topic,
                    &String::from_utf8_lossy(&value),
                    EventKind::RetentionBlocked,
                );
            } else if key.starts_with(vanished::KEY_PREFIX.as_bytes())
                && let Err(error) = serde_json::from_slice::<VanishedReader>(&value)
                && let Some(topic) = topic_after(vanished::KEY_PREFIX)
            {
                found.add(
                    topic,
                    &format!("vanished group: {error}"),
                    EventKind::RetentionBlocked,
                );
                marks.remove(Table::Engine, key);
            } else if let Some(topic) = topic_after(consumers::KEY_PREFIX)
                && let Err(error) = serde_json::from_slice::<UncommittedReaders>(&value)
            {
                found.add(
                    topic,
                    &format!("consumers without a group: {error}"),
                    EventKind::RetentionBlocked,
                );
                marks.remove(Table::Engine, key);
            }
        }
        for (key, value) in store.scan(Table::PendingChanges)? {
            if let Err(error) = serde_json::from_slice::<PendingRecord>(&value)
                && let Some(topic) = topics.clone().find(|topic| topic.name.as_bytes() == key)
            {
                found.add(
                    topic,
                    &format!("pending change: {error}"),
                    EventKind::ChangeDropped,
                );
                marks.remove(Table::PendingChanges, key);
            }
        }
        for (id, topic) in &found.0 {
            marks.put(Table::Engine, format!("{MARK_PREFIX}{id}"), topic.cause.as_str());
        }
        Ok((found, marks))
    }

    fn add(&mut self, topic: &TopicRecord, cause: &str, event: EventKind) {
        let in_doubt = TopicInDoubt {
            name: topic.name.clone(),
            owner: topic.owner.clone(),
            cause: text::truncated(cause, MAX_CAUSE_CHARS),
            event,
        };
        self.0.insert(topic.id, in_doubt);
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
