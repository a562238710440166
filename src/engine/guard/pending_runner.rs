//! Applies pending changes as soon as they are safe: checks them again when woken, before passes and at
//! start.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{EventKind, Verdict};
use tidemark_log::store::Table;

use crate::guard::checker::Proposal;
use crate::guard::decide::{Change, DeletedBy, PendingUpdate, Transition};
use crate::guard::pending::{BeforeCheck, PartitionState, Pending, PendingRecord, PendingTarget};
use crate::guard::{Guard, decide};
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::registry::TopicLock;

/// Checks pending changes again.
#[derive(Debug)]
pub(crate) struct PendingRunner {
    pub guard: Arc<Guard>,
}

impl PendingRunner {
    /// Checks the pending change of a topic again, and applies what is safe.
    ///
    /// # Errors
    /// It cannot be stored; the change stays pending.
    pub fn recheck(&self, name: &str) -> Result<(), Refusal> {
        let lock = self.guard.topics.lock()?;
        let Some(topic) = self.guard.topics.catalog.by_name(name) else {
            self.guard.pending.remove(name);
            return Ok(());
        };
        let Some(before) = self.guard.pending.get(name) else {
            return self.take_back(&lock, &topic);
        };
        let change = match &before.record.target {
            PendingTarget::Deletion => Change::Delete(DeletedBy::Pending),
            target @ PendingTarget::Settings { .. } => {
                Change::Resume(target.layers(&self.guard.config.defaults))
            }
        };
        self.guard.change(&lock, &topic, change, false)?;
        self.report_new_verdict(&topic, &before.verdict);
        Ok(())
    }

    /// Wakes the operator if the change is still pending, with another verdict than `before`.
    fn report_new_verdict(&self, topic: &TopicState, before: &Verdict) {
        let name = topic.record.name.as_str();
        let Some(pending) = self.guard.pending.get(name) else {
            return;
        };
        let now = &pending.verdict;
        if now.message != before.message || now.partitions != before.partitions || now.reason != before.reason
        {
            self.guard.events.wake(name, topic.record.owner.as_ref());
        }
    }

    /// Part of a change is in force whose rest is not pending any more: the change is unknown, so no part of
    /// it stays in force.
    fn take_back(&self, lock: &TopicLock<'_>, topic: &Arc<TopicState>) -> Result<(), Refusal> {
        if let Some(transition) = decide::take_back(&topic.record, self.guard.config.clock.wall_ms()) {
            self.guard.commit_unchecked(lock, topic, transition)?;
        }
        Ok(())
    }

    /// The thread that checks pending changes again; returns when the engine stops.
    pub fn run(&self) {
        while let Some((topic, grace)) = self.guard.pending.next() {
            if grace.is_some_and(|grace| self.has_members(&topic) && self.guard.pending.extend(&topic, grace))
            {
                continue;
            }
            if let Err(refusal) = self.recheck(&topic) {
                tracing::warn!(topic, %refusal, "cannot check the pending change again");
            }
        }
    }

    /// Whether a member of any group reads the topic now.
    fn has_members(&self, topic: &str) -> bool {
        let groups = self.guard.groups.groups_on(topic);
        groups
            .iter()
            .any(|group| group.members > 0 && (group.subscribed || !group.owned.is_empty()))
    }

    /// Has pending changes checked again whose verdict depends on the time, a roll, a deletion or an append.
    pub fn wake_due(&self) {
        let times = self.guard.checker.clock_guard.times_for_verdict();
        self.guard.pending.note_time(times);
        for name in self.guard.pending.topics() {
            match self.guard.topics.catalog.by_name(&name) {
                Some(topic) => {
                    self.guard
                        .pending
                        .wake_if_due(&name, times.now_ms, &PartitionState::of(&topic))
                }
                None => self.guard.pending.wake(&name),
            }
        }
    }

    /// Before a pass: checks changes again of which part is in force, so that no limit that has become too
    /// low is executed. Answers the topics where that failed; the pass must leave them alone.
    pub fn recheck_parts_in_force(&self) -> BTreeSet<String> {
        let mut unchecked = BTreeSet::new();
        for topic in self.guard.topics.catalog.snapshot().iter() {
            let name = &topic.record.name;
            if topic.record.before.is_some()
                && let Err(refusal) = self.recheck(name)
            {
                tracing::warn!(topic = name, %refusal, "retention pass skips this topic: cannot check which records are unread");
                unchecked.insert(name.clone());
            }
        }
        unchecked
    }

    /// At start: restores pending changes, and passes changed engine defaults through the guard. Topics
    /// without an owner get the new defaults at once; on the others the old ones stay in force until no
    /// reader loses records by the change.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn restore(&self) -> Result<(), Refusal> {
        let lock = self.guard.topics.lock()?;
        for (key, value) in self.guard.topics.store.scan(Table::PendingChanges)? {
            let name = String::from_utf8_lossy(&key).into_owned();
            self.restore_pending(&name, &value);
        }
        for topic in self.guard.topics.catalog.snapshot().iter() {
            let name = &topic.record.name;
            if self.guard.pending.get(name).is_none()
                && let Err(refusal) = self.take_back(&lock, topic)
            {
                tracing::warn!(topic = name, %refusal, "retention passes skip this topic until its settings can be stored");
            }
            // It may have been replaced just now.
            let Some(topic) = self.guard.topics.catalog.by_name(name) else {
                continue;
            };
            if let Err(refusal) = self.adopt_defaults(&lock, &topic) {
                tracing::warn!(topic = name, %refusal, "the old engine defaults stay in force");
            }
        }
        self.guard
            .pending
            .note_time(self.guard.checker.clock_guard.times_for_verdict());
        self.guard.pending.wake_all();
        Ok(())
    }

    fn restore_pending(&self, name: &str, value: &[u8]) {
        let topic = self.guard.topics.catalog.by_name(name);
        let record = match serde_json::from_slice::<PendingRecord>(value) {
            Ok(record) => record,
            Err(error) => {
                let owner = topic.as_ref().and_then(|topic| topic.record.owner.as_ref());
                let message = format!(
                    "{name}: pending change dropped because its record in the state store is unreadable ({error}); apply the Topic again"
                );
                self.guard
                    .events
                    .emit(EventKind::ChangeDropped, name, owner, message);
                return;
            }
        };
        let Some(topic) = topic else { return };
        let layers = record.target.layers(&self.guard.config.defaults);
        let proposal = match &record.target {
            PendingTarget::Deletion => Proposal::DeleteTopic,
            PendingTarget::Settings { .. } => Proposal::Settings(&layers),
        };
        let before = BeforeCheck::capture(&topic, self.guard.checker.clock_guard.now_for_verdict());
        let evaluation = self.guard.checker.check(&topic, proposal, &topic.record.readers);
        let mut verdict = evaluation.verdict(&topic.record);
        verdict.pending = true;
        if topic.record.paused && matches!(record.target, PendingTarget::Settings { .. }) {
            decide::hold_for_pause(&mut verdict, &topic.record);
        }
        let pending = Pending::checked(record, &verdict, &evaluation, before);
        self.guard.pending.put(name, pending);
    }

    fn adopt_defaults(&self, lock: &TopicLock<'_>, topic: &Arc<TopicState>) -> Result<(), Refusal> {
        let defaults = &self.guard.config.defaults;
        if topic.record.layers.engine_defaults == *defaults {
            return Ok(());
        }
        if !self.guard.checker.is_guarded(topic) {
            let mut record = topic.record.clone();
            record.layers.engine_defaults.clone_from(defaults);
            let transition = Transition::of_record(record, PendingUpdate::Keep, None);
            self.guard.commit_unchecked(lock, topic, transition)?;
        } else if self.guard.pending.get(&topic.record.name).is_none() {
            let target = PendingTarget::Settings {
                config: topic.record.layers.config.clone(),
                partition_config: topic.record.layers.partition_config.clone(),
            };
            let layers = target.layers(defaults);
            self.guard
                .change(lock, topic, Change::EngineDefaults(target, layers), false)?;
        }
        Ok(())
    }
}
