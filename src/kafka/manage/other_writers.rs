//! What is known of others who write the settings of managed topics. It is kept in memory only.
use std::collections::{BTreeMap, BTreeSet, HashMap};

use parking_lot::Mutex;
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use uuid::Uuid;

use crate::observe::newest::{OverridesByBroker, ReportedOverrides};
use crate::observe::settings::SettingsByBroker;
use crate::outside::{LogStarts, LoweredDefaults, lowered_defaults, with_stored_defaults};

/// So many changes by others within [`FLIPS_WITHIN_MS`] come from a controller, not from a person.
const FLIPS: usize = 3;
const FLIPS_WITHIN_MS: i64 = 600_000;

/// Another manager of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rival {
    /// Strimzi's topic operator, for the KafkaTopic `namespace/name`.
    KafkaTopic(String),
    /// A client that keeps changing its settings.
    Unnamed,
}

impl Rival {
    /// The verdict on every change of `topic`.
    pub fn verdict(&self, topic: &str) -> Verdict {
        let message = match self {
            Self::KafkaTopic(name) => format!(
                "topic {topic} is managed by Strimzi's KafkaTopic {name}, so this Topic is not applied; annotate the \
                 KafkaTopic with strimzi.io/managed=false"
            ),
            Self::Unnamed => format!(
                "another client changed the settings of topic {topic} {FLIPS} times within {} minutes; until that stops, \
                 limits are only raised",
                FLIPS_WITHIN_MS / 60_000
            ),
        };
        Verdict::of(Outcome::Refused, Reason::Conflict, message)
    }
}

#[derive(Debug, Default)]
struct History {
    /// The overrides that were last set or accepted here.
    expected: Option<Overrides>,
    reported: ReportedOverrides,
    /// The defaults under which its readers were last known to be safe, or were reported.
    defaults: Option<SettingsByBroker>,
    /// Where its logs began before a change by others that is not checked yet.
    log_starts: LogStarts,
    /// The id of a topic without an owner.
    id: Option<Uuid>,
    /// When others changed its overrides, ms: the last [`FLIPS`] times, newest first.
    flips: Vec<i64>,
    paused: bool,
    /// Whether the check of a change by others has waited for one poll.
    is_postponed: bool,
}

/// Other writers, by topic.
#[derive(Debug, Default)]
pub struct OtherWriters {
    topics: Mutex<HashMap<String, History>>,
    kafka_topics: Mutex<BTreeMap<String, String>>,
    /// By the change of a default in words, the topics whose readers it has passed and that are not summed up yet.
    behind_defaults: Mutex<BTreeMap<String, BTreeSet<String>>>,
}

impl OtherWriters {
    fn with_history<T>(&self, topic: &str, access: impl FnOnce(&mut History) -> T) -> T {
        access(self.topics.lock().entry(topic.to_owned()).or_default())
    }

    /// From now on, what differs from `overrides` was changed by others.
    pub fn expect(&self, topic: &str, overrides: &Overrides) {
        self.with_history(topic, |history| {
            history.expected = Some(overrides.clone());
            history.reported.expect(overrides);
            history.is_postponed = false;
        });
    }

    /// The newest of the overrides that the brokers report now, if that can be told.
    pub fn newest(&self, topic: &str, reported: OverridesByBroker) -> Option<Overrides> {
        self.with_history(topic, |history| history.reported.newest(reported))
    }

    /// Whether the brokers have yet to be asked for the overrides that Tidemark has set.
    pub fn awaits_read(&self, topic: &str) -> bool {
        let topics = self.topics.lock();
        topics
            .get(topic)
            .is_some_and(|history| history.reported.is_altered())
    }

    /// Whether the check of a change by others may wait for the next poll. It may once.
    pub fn postpone(&self, topic: &str) -> bool {
        self.with_history(topic, |history| {
            !std::mem::replace(&mut history.is_postponed, true)
        })
    }

    /// The overrides that a topic should have; those of `first` if none are known yet.
    pub fn expected(&self, topic: &str, first: impl FnOnce() -> Overrides) -> Overrides {
        self.with_history(topic, |history| {
            history.expected.get_or_insert_with(first).clone()
        })
    }

    /// Gives a topic its first defaults: those that an earlier process has `stored`, or else those of `settings`.
    pub fn learn_defaults(&self, topic: &str, settings: &SettingsByBroker, stored: &Overrides) {
        self.with_history(topic, |history| {
            if history.defaults.is_none() && !settings.brokers.is_empty() {
                history.defaults = Some(with_stored_defaults(settings, stored));
            }
        });
    }

    /// Returns the settings of a topic whose defaults were last accepted.
    pub fn accepted_defaults(&self, topic: &str) -> Option<SettingsByBroker> {
        self.topics.lock().get(topic)?.defaults.clone()
    }

    /// From now on, what is lower than these defaults was lowered.
    pub fn accept_defaults(&self, topic: &str, settings: &SettingsByBroker) {
        self.with_history(topic, |history| history.defaults = Some(settings.clone()));
    }

    /// Notes that this change of a default has reached a topic behind a reader.
    pub fn note_lowered_default(&self, description: &str, topic: &str) {
        let mut all = self.behind_defaults.lock();
        all.entry(description.to_owned())
            .or_default()
            .insert(topic.to_owned());
    }

    /// What was noted since the last call.
    pub fn take_lowered_defaults(&self) -> BTreeMap<String, BTreeSet<String>> {
        std::mem::take(&mut self.behind_defaults.lock())
    }

    /// What was lowered since the defaults were last accepted.
    pub fn lowered_defaults(&self, topic: &str, now: &SettingsByBroker) -> Option<LoweredDefaults> {
        self.with_history(topic, |history| lowered_defaults(history.defaults.as_ref()?, now))
    }

    /// What is deleted below these log starts is not due to a later change; `None` leaves the former ones.
    pub fn accept_log_starts(&self, topic: &str, log_starts: Option<LogStarts>) {
        if let Some(log_starts) = log_starts {
            self.with_history(topic, |history| history.log_starts = log_starts);
        }
    }

    pub fn log_starts(&self, topic: &str) -> LogStarts {
        self.with_history(topic, |history| history.log_starts.clone())
    }

    /// Starts over with a topic that was created again: nobody has lowered its settings.
    pub fn follow_id(&self, topic: &str, id: Uuid) {
        self.with_history(topic, |history| {
            if history.id.is_some_and(|known| known != id) {
                *history = History::default();
            }
            history.id = Some(id);
        });
    }

    /// Others changed a setting that is set back. That is no sign of a rival while the brokers disagree.
    pub fn flipped(&self, topic: &str, now_ms: i64) {
        self.with_history(topic, |history| {
            if history.reported.is_disputed() {
                return;
            }
            history.flips.insert(0, now_ms);
            history.flips.truncate(FLIPS);
        });
    }

    /// While a Topic is paused, others may change what they like.
    pub fn set_paused(&self, topic: &str, paused: bool) {
        self.with_history(topic, |history| history.paused = paused);
    }

    pub fn is_paused(&self, topic: &str) -> bool {
        self.with_history(topic, |history| history.paused)
    }

    /// These topics, and no others, have a KafkaTopic: its `namespace/name`.
    pub fn set_kafka_topics(&self, by_topic: BTreeMap<String, String>) {
        *self.kafka_topics.lock() = by_topic;
    }

    /// Who else manages a topic.
    pub fn rival(&self, topic: &str, now_ms: i64) -> Option<Rival> {
        if let Some(name) = self.kafka_topics.lock().get(topic) {
            return Some(Rival::KafkaTopic(name.clone()));
        }
        let first_ms = *self.topics.lock().get(topic)?.flips.get(FLIPS - 1)?;
        // The clock may have been set back.
        (now_ms.abs_diff(first_ms) < FLIPS_WITHIN_MS.unsigned_abs()).then_some(Rival::Unnamed)
    }

    /// Forgets all other topics.
    pub fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.topics.lock().retain(|topic, _| exists(topic));
    }

    /// Forgets a topic that is deleted or has no owner.
    pub fn forget(&self, topic: &str) {
        self.topics.lock().remove(topic);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_flips_are_a_conflict_until_the_first_is_ten_minutes_old() {
        let writers = OtherWriters::default();
        for at_ms in [0, 500_000, 600_000] {
            writers.flipped("orders", at_ms);
            assert_eq!(writers.rival("orders", at_ms), None);
        }
        writers.flipped("orders", 700_000);
        assert_eq!(writers.rival("orders", 1_099_999), Some(Rival::Unnamed));
        assert_eq!(writers.rival("orders", 1_100_000), None);
    }
}
