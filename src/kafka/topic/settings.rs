//! Which settings a topic should have, and what is known of others who write them.
use std::sync::Arc;

use tidemark_core::contract::Verdict;
use tidemark_core::keys::effects::{decide_alike, is_deciding};
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::{Overrides, shared};

use super::record::TopicRecord;
use crate::observe::newest::ReportedOverrides;
use crate::observe::settings::SettingsByBroker;
use crate::outside::{LogStarts, LoweredDefaults, lowered_defaults, with_stored_defaults};

/// So many changes by others within [`FLIPS_WITHIN_MS`] come from a controller, not from a person.
const FLIPS: usize = 3;
const FLIPS_WITHIN_MS: i64 = 600_000;

/// Another manager of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CompetingWriter {
    /// Strimzi's topic operator, for the KafkaTopic `namespace/name`.
    KafkaTopic(String),
    /// A client that keeps changing its settings.
    Unnamed,
}

impl CompetingWriter {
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
        Verdict::blocked(Reason::Conflict, message)
    }
}

#[derive(Debug, Default)]
pub struct SettingsHistory {
    /// The overrides that were last set or accepted here.
    expected: Option<Arc<Overrides>>,
    pub reported: ReportedOverrides,
    /// The defaults under which its readers were last known to be safe, or were reported.
    pub defaults: Option<SettingsByBroker>,
    /// Where its logs began before a change by others that is not checked yet.
    pub log_starts: LogStarts,
    /// The change of a default that has passed a reader, in words, until the log has summed it up.
    pub unreported_default: Option<String>,
    /// When others changed its overrides, ms: the last [`FLIPS`] times, newest first.
    flips: Vec<i64>,
    /// While a Topic is paused, others may change what they like.
    pub paused: bool,
    /// Whether the check of a change by others has waited for one poll.
    is_postponed: bool,
    /// The deciding overrides after the last lowering by others that was reported and not set back.
    reported_lowering: Option<Arc<Overrides>>,
    /// Whether a poll has found the overrides as they were expected.
    pub has_been_polled: bool,
}

impl SettingsHistory {
    /// From now on, what differs from `overrides` was changed by others.
    pub fn expect(&mut self, overrides: &Overrides) {
        self.expected = Some(self.reported.expect(overrides));
        self.is_postponed = false;
        self.reported_lowering
            .take_if(|lowered| !decide_alike(lowered, overrides));
    }

    /// Notes a lowering by others that leaves these overrides in force. Returns whether it is to be reported, which it
    /// is not if an earlier process has `stored` it.
    pub(crate) fn report_lowering(&mut self, present: &Overrides, stored: &Remembered) -> bool {
        let mut lowered = present.clone();
        lowered.retain(|key, _| is_deciding(key));
        self.reported_lowering = Some(shared(&lowered));
        self.has_been_polled || stored.reported_lowering != Some(lowered)
    }

    /// What is to be stored of such a lowering. What is `stored` stays until the settings were checked.
    pub(crate) fn reported_lowering(&self, stored: &Remembered) -> Option<Overrides> {
        let earlier = stored
            .reported_lowering
            .as_ref()
            .filter(|_| !self.has_been_polled);
        self.reported_lowering.as_deref().or(earlier).cloned()
    }

    /// Whether the check of a change by others may wait for the next poll. It may once.
    pub(crate) fn postpone(&mut self) -> bool {
        !std::mem::replace(&mut self.is_postponed, true)
    }

    /// The overrides that the topic should have. Until any are known, these follow from the `present` ones.
    pub fn expected(&mut self, record: &TopicRecord, present: &Overrides) -> Arc<Overrides> {
        let left = || shared(&record.as_left(present));
        Arc::clone(self.expected.get_or_insert_with(left))
    }

    /// Gives the topic its first defaults: those that an earlier process has `stored`, or else those of `settings`.
    pub(crate) fn learn_defaults(&mut self, settings: &SettingsByBroker, stored: &Overrides) {
        if self.defaults.is_none() && !settings.brokers.is_empty() {
            self.defaults = Some(with_stored_defaults(settings, stored));
        }
    }

    /// What was lowered since the defaults were last accepted.
    pub(crate) fn lowered_defaults(&self, now: &SettingsByBroker) -> Option<LoweredDefaults> {
        lowered_defaults(self.defaults.as_ref()?, now)
    }

    /// What is deleted below these log starts is not due to a later change; `None` leaves the former ones.
    pub(crate) fn accept_log_starts(&mut self, log_starts: Option<LogStarts>) {
        if let Some(log_starts) = log_starts {
            self.log_starts = log_starts;
        }
    }

    /// Others changed a setting that is set back. That is no sign of a competing writer while the brokers disagree.
    pub(crate) fn flipped(&mut self, now_ms: i64) {
        if !self.reported.is_disputed() {
            self.flips.insert(0, now_ms);
            self.flips.truncate(FLIPS);
        }
    }

    pub(crate) fn competitor(&self, now_ms: i64) -> Option<CompetingWriter> {
        let first_ms = *self.flips.get(FLIPS - 1)?;
        // The clock may have been set back.
        (now_ms.abs_diff(first_ms) < FLIPS_WITHIN_MS.unsigned_abs()).then_some(CompetingWriter::Unnamed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_flips_are_a_conflict_until_the_first_is_ten_minutes_old() {
        let mut history = SettingsHistory::default();
        for at_ms in [0, 500_000, 600_000] {
            history.flipped(at_ms);
            assert_eq!(history.competitor(at_ms), None);
        }
        history.flipped(700_000);
        assert_eq!(history.competitor(1_099_999), Some(CompetingWriter::Unnamed));
        assert_eq!(history.competitor(1_100_000), None);
    }
}
