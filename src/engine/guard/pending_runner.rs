//! Applies pending changes as soon as they are safe: checks them again when woken, before passes and at
//! start.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{EventKind, Outcome, Verdict};
use tidemark_log::store::{Batch, Table};

use crate::guard::pending::{PartitionState, Pending, PendingRecord, PendingTarget};
use crate::guard::transition::{Change, DeletedBy, PendingUpdate, Transition};
use crate::guard::{Guard, transition};
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::record::TopicRecord;
use crate::topics::registry::TopicLock;

/// A key in [`Table::Engine`], from the first start of a release that reads every pending change.
const PENDING_CHANGES_READ: &str = "pending-changes-read";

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
    pub(crate) fn recheck(&self, name: &str) -> Result<(), Refusal> {
        let lock = self.guard.topics.lock()?;
        let Some(topic) = self.guard.topics.catalog.by_name(name) else {
            self.guard.pending.remove(name);
            return Ok(());
        };
        let Some(before) = self.guard.pending.get(name) else {
            return self.take_back(&lock, &topic);
        };
        let change = self.change_of(&topic.record, &before.record);
        self.guard.change(&lock, &topic, change, false)?;
        self.report_new_verdict(&topic, &before.verdict);
        Ok(())
    }

    fn change_of(&self, topic: &TopicRecord, pending: &PendingRecord) -> Change {
        match &pending.target {
            PendingTarget::Deletion => Change::Delete(DeletedBy::Pending),
            target @ PendingTarget::Settings { .. } => {
                Change::Resume(topic.effective(target.layers(&self.guard.config.defaults)))
            }
        }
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
        if let Some(transition) = transition::take_back(&topic.record, self.guard.config.clock.wall_ms()) {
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
    pub(crate) fn wake_due(&self) {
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
    pub(crate) fn recheck_parts_in_force(&self) -> BTreeSet<String> {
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
        self.restore_pending(&lock)?;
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

    /// Gives each stored change its verdict, and applies none.
    fn restore_pending(&self, lock: &TopicLock<'_>) -> Result<(), Refusal> {
        let Guard {
            topics,
            pending,
            events,
            ..
        } = &*self.guard;
        let is_upgrade = topics
            .store
            .get(Table::Engine, PENDING_CHANGES_READ.as_bytes())?
            .is_none();
        let mut batch = Batch::new();
        if is_upgrade {
            batch.put(Table::Engine, PENDING_CHANGES_READ, "");
        }
        for (key, value) in topics.store.scan(Table::PendingChanges)? {
            let name = String::from_utf8_lossy(&key);
            // The state check has put the topic of an unreadable one in doubt.
            let (Some(topic), Ok(record)) = (
                topics.catalog.by_name(&name),
                serde_json::from_slice::<PendingRecord>(&value),
            ) else {
                continue;
            };
            // The check takes the history of the change from there.
            let unchecked = Verdict::queued(String::new());
            pending.put(&name, Pending::restored(record.clone(), unchecked));
            let change = self.change_of(&topic.record, &record);
            let verdict = self.guard.change(lock, &topic, change, true)?;
            if may_be_withdrawn(&record, &topic.record, &verdict, is_upgrade) {
                pending.remove(&name);
                batch.remove(Table::PendingChanges, name.as_bytes());
                let message = format!(
                    "{name}: a pending change that an earlier release left in the state store is dropped, because the \
                     Topic may have withdrawn it; the settings in force stay"
                );
                events.emit(
                    EventKind::ChangeDropped,
                    &name,
                    topic.record.owner.as_ref(),
                    message,
                );
            } else {
                pending.put(&name, Pending::restored(record, verdict));
            }
        }
        if !batch.is_empty()
            && let Err(error) = topics.store.write_blocking(batch)
        {
            tracing::warn!(%error, "cannot remove withdrawn changes from the state store; the next start tries again");
        }
        Ok(())
    }

    fn adopt_defaults(&self, lock: &TopicLock<'_>, topic: &Arc<TopicState>) -> Result<(), Refusal> {
        let target = PendingTarget::Settings {
            config: topic.record.layers.config.clone(),
            partition_config: topic.record.layers.partition_config.clone(),
        };
        let layers = topic.record.effective(target.layers(&self.guard.config.defaults));
        if topic.record.layers.engine_defaults == layers.engine_defaults {
            return Ok(());
        }
        if !self.guard.checker.is_guarded(topic) {
            let mut record = topic.record.clone();
            record.layers.engine_defaults = layers.engine_defaults;
            let transition = Transition::of_record(record, PendingUpdate::Keep, None);
            self.guard.commit_unchecked(lock, topic, transition)?;
        } else if self.guard.pending.get(&topic.record.name).is_none() {
            self.guard
                .change(lock, topic, Change::EngineDefaults(target, layers), false)?;
        }
        Ok(())
    }
}

/// Releases up to 0.5.0 forget a change with settings per partition at each start, and leave it in the store whatever
/// the Topic declares afterwards. `verdict` is that of its first check.
fn may_be_withdrawn(
    pending: &PendingRecord,
    topic: &TopicRecord,
    verdict: &Verdict,
    is_upgrade: bool,
) -> bool {
    let is_per_partition = matches!(
        &pending.target,
        PendingTarget::Settings { partition_config, .. } if !partition_config.is_empty()
    );
    // They roll back the clamp of a change that they forget.
    if !is_per_partition || topic.before.is_some() {
        return false;
    }
    // Without an id of its own, the change may be newer than the last answered request.
    let is_superseded = !pending.request_id.is_empty()
        && topic
            .requests
            .back()
            .is_some_and(|newest| !newest.verdict.pending);
    // A Topic that returns to the settings in force causes no request. But a release that still knew a change which
    // nothing blocks would have applied it. One that is blocked is withdrawn by the next reconciliation.
    is_superseded || (is_upgrade && verdict.verdict != Outcome::Refused)
}
