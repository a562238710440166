//! Whether the state store is the one that this data directory was last used with.
//!
//! Settings, owners and the positions of readers are in the store. One that is lost and created again, or
//! that an older copy has replaced, knows fewer readers than there are, and every lowering would look
//! harmless. So both the store and `identity.json` hold a generation, which grows at each start and at each
//! clean stop, first in the store: a store that is behind `identity.json` is not the one that was there last.
//!
//! Meanwhile no topic that was found at the start is lowered or deleted, and no retention pass touches it:
//! its settings are gone (then it keeps everything) or may be outdated. The generations stay as they are, so
//! the doubt outlives restarts. It ends when an administrator confirms the store, or when the right file is
//! put back. A topic with an [unreadable record](super::unreadable) is in the same doubt.
use std::collections::HashSet;

use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, Health};
use tidemark_core::reason::Reason;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::events::Events;
use crate::state::data_directory::DataDirectory;
use crate::state::unreadable::UnreadableRecords;

/// Where in the store the generation is kept.
const GENERATION: &str = "state-generation";

/// What the check at the start found.
#[derive(Debug, Default)]
pub(crate) struct StateCheck {
    doubt: Mutex<Option<StateDoubt>>,
    unreadable: Mutex<UnreadableRecords>,
    /// The sequence numbers of the events that have reported both.
    warnings: Mutex<Vec<u64>>,
}

#[derive(Debug, Clone)]
struct StateDoubt {
    message: String,
    /// The topics that were there at the start: what is known of them is missing or may be outdated.
    topics: HashSet<Uuid>,
}

impl StateCheck {
    /// Compares the generation of the store, `stored`, with `identity.json`. `topics` are those that this
    /// start found; `empty` is whether the store knew none of them.
    pub fn new(
        directory: &DataDirectory,
        store: &Store,
        stored: u64,
        topics: HashSet<Uuid>,
        empty: bool,
    ) -> Self {
        let recorded = directory.state_generation();
        let lost = match recorded {
            Some(recorded) => stored < recorded,
            // Written by a build that kept no generation: only the loss of everything can be detected.
            None => empty && stored == 0,
        };
        let check = Self::default();
        if !lost || topics.is_empty() {
            check.advance(directory, store);
            return check;
        }
        if recorded.is_none()
            && let Err(error) = directory.record_state_generation(1)
        {
            tracing::warn!(%error, "cannot record that the state store was lost; the next start may not detect it");
        }
        let (path, found) = (
            directory.state(),
            if empty {
                "missing"
            } else {
                "older than the last stop"
            },
        );
        let message = format!(
            "the state store {} is {found}: settings and positions of readers are not known, so no retention is lowered and nothing is deleted on \
             {} topics; stop the engine and put the latest copy of the file back, or confirm the state as it is with `tidemark confirm state`",
            path.display(),
            topics.len()
        );
        *check.doubt.lock() = Some(StateDoubt { message, topics });
        check
    }

    /// Puts the topics in doubt that have an `unreadable` record, and stores the `marks` that say so.
    pub fn distrust(&self, store: &Store, unreadable: UnreadableRecords, marks: Batch) {
        if !marks.is_empty()
            && let Err(error) = store.write_blocking(marks)
        {
            tracing::warn!(%error, "cannot store which topics have an unreadable record");
        }
        *self.unreadable.lock() = unreadable;
    }

    /// Why what is known of a topic cannot be believed, if so.
    pub fn doubt(&self, topic: Uuid) -> Option<String> {
        match &*self.doubt.lock() {
            Some(doubt) if doubt.topics.contains(&topic) => Some(doubt.message.clone()),
            _ => self.unreadable.lock().doubt(topic),
        }
    }

    /// What a topic reports while its state is in doubt.
    pub fn health(&self, topic: Uuid) -> Option<Health> {
        Some(Health {
            reason: Reason::StateMissing,
            message: self.doubt(topic)?,
        })
    }

    /// Ends the doubt: an administrator confirmed that the state store is to be used as it is. Answers
    /// whether there was any.
    ///
    /// # Errors
    /// It cannot be stored; the doubt stays.
    pub fn confirm(&self, directory: &DataDirectory, store: &Store) -> Result<bool, StoreError> {
        if !self.is_in_doubt() {
            return Ok(false);
        }
        UnreadableRecords::remove_marks(store)?;
        *self.unreadable.lock() = UnreadableRecords::default();
        begin_generation(directory, store)?;
        *self.doubt.lock() = None;
        Ok(true)
    }

    pub(crate) fn is_in_doubt(&self) -> bool {
        self.doubt.lock().is_some() || !self.unreadable.lock().is_empty()
    }

    /// Reports the doubts at a start, while nothing else emits events.
    pub fn report(&self, events: &Events) {
        let first = events.last() + 1;
        if let Some(doubt) = &*self.doubt.lock() {
            events.emit(EventKind::RetentionBlocked, "", None, doubt.message.clone());
        }
        self.unreadable.lock().report(events);
        *self.warnings.lock() = (first..=events.last()).collect();
    }

    /// The sequence numbers of the events of [`Self::report`], until the doubt has ended.
    pub(crate) fn lasting_warnings(&self) -> Vec<u64> {
        match self.is_in_doubt() {
            true => self.warnings.lock().clone(),
            false => Vec::new(),
        }
    }

    /// Begins a new generation, in the store first: a crash in between leaves a store that is ahead, which is
    /// no doubt.
    pub fn advance(&self, directory: &DataDirectory, store: &Store) {
        if self.doubt.lock().is_some() {
            return;
        }
        if let Err(error) = begin_generation(directory, store) {
            tracing::debug!(%error, "cannot write the generation of the state store");
        }
    }
}

/// The generation of a store; 0 before its first use.
pub(crate) fn generation_of(store: &Store) -> Result<u64, StoreError> {
    Ok(store
        .get_number(Table::Engine, GENERATION.as_bytes())?
        .unwrap_or(0))
}

fn begin_generation(directory: &DataDirectory, store: &Store) -> Result<(), StoreError> {
    let last = generation_of(store)?.max(directory.state_generation().unwrap_or(0));
    let next = last.saturating_add(1);
    let mut batch = Batch::new();
    batch.put(Table::Engine, GENERATION, next.to_string());
    store.write_blocking(batch)?;
    if let Err(error) = directory.record_state_generation(next) {
        tracing::debug!(%error, "cannot write the generation file of the state store");
    }
    Ok(())
}
