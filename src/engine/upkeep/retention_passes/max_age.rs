//! `maxAge` on the engine: each pass checks the promise and reports a change. Nothing is deleted for it.
use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, ObservedMaxAge};
use tidemark_core::max_age::{BlockedSettings, MaxAgeCheck, PartitionTimestamps};
use tidemark_core::reason::Reason;
use uuid::Uuid;

use crate::config::EngineConfig;
use crate::events::Events;
use crate::guard::pending::{PendingChanges, PendingTarget};
use crate::state::clock_guard::ClockGuard;
use crate::topics::ages::{age_settings, first_timestamp, largest_timestamp, settings_in_force};
use crate::topics::catalog::{Snapshot, TopicState};

/// What is remembered of the topics with `maxAge`, by their ids.
#[derive(Debug, Default)]
pub(crate) struct AgedTopics(Mutex<HashMap<Uuid, AgeProgress>>);

#[derive(Debug, Default)]
struct AgeProgress {
    /// By partition, a log start and the timestamp of the record there: each costs a read of a file.
    first_records: HashMap<i32, (i64, i64)>,
    /// Reason and message of `MaxAgeOk` at the last pass.
    reported: Option<(Reason, String)>,
    /// Whether a status has shown something else since, which the operator would otherwise keep.
    is_status_stale: bool,
}

impl AgedTopics {
    /// Forgets topics that are gone or have no `maxAge` any more.
    pub(super) fn retain(&self, topics: &Snapshot) {
        let has_max_age = |id: &Uuid| {
            topics
                .by_id(*id)
                .is_some_and(|topic| topic.record.max_age_ms.is_some())
        };
        self.0.lock().retain(|id, _| has_max_age(id));
    }

    /// Whether `MaxAgeOk` was `Overdue` at the last pass.
    pub fn is_overdue(&self, topic: &TopicState) -> bool {
        let topics = self.0.lock();
        let reported = topics
            .get(&topic.record.id)
            .and_then(|progress| progress.reported.as_ref());
        reported.is_some_and(|(reason, _)| *reason == Reason::Overdue)
    }

    fn with<T>(&self, topic: &TopicState, work: impl FnOnce(&mut AgeProgress) -> T) -> T {
        work(self.0.lock().entry(topic.record.id).or_default())
    }

    fn timestamps(&self, topic: &TopicState) -> Vec<PartitionTimestamps> {
        let mut known = self.with(topic, |progress| progress.first_records.clone());
        let mut timestamps = Vec::new();
        for (partition, log) in topic.logs() {
            let log_start = log.log_start();
            // A cleaning removes the first record and leaves the log start.
            let is_current =
                |(at, _): &(i64, i64)| *at == log_start && !log.settings().cleanup_policy.compact;
            let first = known.remove(&partition).filter(is_current);
            let first = first.or_else(|| Some((log_start, first_timestamp(log)?)));
            known.extend(first.map(|first| (partition, first)));
            timestamps.push(PartitionTimestamps {
                partition,
                first_ms: first.map(|(_, ms)| ms),
                largest_ms: largest_timestamp(log),
            });
        }
        self.with(topic, |progress| progress.first_records = known);
        timestamps
    }
}

/// Checks `maxAge` on the topics that have it.
#[derive(Debug)]
pub(crate) struct MaxAgeWatch {
    pub config: Arc<EngineConfig>,
    pub pending: Arc<PendingChanges>,
    pub clock_guard: Arc<ClockGuard>,
    pub events: Arc<Events>,
    pub topics: AgedTopics,
}

impl MaxAgeWatch {
    /// The state of `maxAge` on a topic; `None` without it.
    pub fn observe(&self, topic: &TopicState) -> Option<ObservedMaxAge> {
        let found = self.check(topic)?;
        self.topics.with(topic, |progress| {
            let is_reported =
                |(reason, message): &(Reason, String)| (*reason, message) == (found.reason, &found.message);
            progress.is_status_stale |= !progress.reported.as_ref().is_some_and(is_reported);
        });
        Some(found)
    }

    /// A topic's part of a pass.
    pub(super) fn report(&self, topic: &TopicState) {
        let Some(found) = self.check(topic) else {
            return;
        };
        let (before, was_stale) = self.topics.with(topic, |progress| {
            let before = progress.reported.replace((found.reason, found.message.clone()));
            (before, std::mem::take(&mut progress.is_status_stale))
        });
        let (name, owner) = (&topic.record.name, topic.record.owner.as_ref());
        // That all is well after a start is no news.
        let (reason, message) = before.unwrap_or((Reason::WithinMaxAge, String::new()));
        if reason != found.reason {
            self.events
                .emit(EventKind::MaxAgeChanged, name, owner, found.message);
        } else if was_stale || message != found.message {
            self.events.wake(name, owner);
        }
    }

    fn check(&self, topic: &TopicState) -> Option<ObservedMaxAge> {
        let record = &topic.record;
        let max_age_ms = record.max_age_ms?;
        let interval = self.config.check_interval;
        let pending = self.pending.get(&record.name);
        let pending = pending.filter(|pending| pending.record.target != PendingTarget::Deletion);
        let blocked = pending.and_then(|pending| {
            let reader = pending.verdict.readers_at_risk.first()?;
            let reader = reader.kind.named(&reader.name);
            let declared = record.effective(pending.record.target.layers(&self.config.defaults));
            Some((age_settings(&declared, record.partitions, interval), reader))
        });
        let check = MaxAgeCheck {
            topic: &record.name,
            max_age_ms,
            settings: &settings_in_force(record, interval),
            trim_older_than_ms: record.trim.map(|trim| trim.older_than_ms),
            blocked: blocked.as_ref().map(|(settings, reader)| BlockedSettings {
                settings,
                reader: Some(reader),
            }),
        };
        check.observed(&self.topics.timestamps(topic), self.clock_guard.now_for_verdict())
    }
}
