//! A topic that the engine has adopted from the directories of a Kafka broker. Pure.
//!
//! Its settings and committed offsets stayed on Kafka. It may have been compacted, so no default may limit it. Groups
//! may have unread records, so a limit needs a known reader or an accepted loss.
use tidemark_core::contract::{OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::decision::UnknownFact;
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Reader, counted_readers, has_known_reader};
use tidemark_core::settings::Overrides;

use super::promises::rules;
use super::record::{Layers, TopicRecord};

const LIMITS: [&str; 2] = [RETENTION_MS, RETENTION_BYTES];
/// No partition has this number, so it has the settings of the topic.
const WHOLE_TOPIC: i32 = -1;

const READERS_UNKNOWN: &str = "the topic was adopted from a Kafka directory, without the offsets of its groups; list \
    its readers under spec.readers.required or spec.readers.declared, or accept the loss with spec.readers.onLoss: Allow";

/// The settings that keep every record.
pub(super) fn without_limits() -> Overrides {
    LIMITS.map(|key| (key.to_owned(), "-1".to_owned())).into()
}

impl TopicRecord {
    /// Whether it is as the releases before 0.8.0 left an adopted topic, which they did not mark. Neither a client nor a
    /// Topic has made it, and it still has the settings that keep every record.
    pub(super) fn looks_adopted(&self) -> bool {
        let config = &self.layers.config;
        self.made_by.is_none()
            && !self.is_guarded()
            && self.requests.is_empty()
            && without_limits()
                .iter()
                .all(|(key, value)| config.get(key) == Some(value))
            && !config.contains_key(CLEANUP_POLICY)
            && self.layers.partition_config.is_empty()
    }

    /// The layers that the `declared` ones amount to on this topic.
    pub(crate) fn effective(&self, mut declared: Layers) -> Layers {
        if self.suspends_default_limits(&declared.config) {
            declared.engine_defaults.extend(without_limits());
        }
        declared
    }

    /// The defaults that the engine had when it last ran, as far as this record shows them.
    pub(crate) fn last_engine_defaults(&self) -> Overrides {
        let mut defaults = self.layers.engine_defaults.clone();
        if self.suspends_default_limits(&self.layers.config) {
            defaults.retain(|key, _| !LIMITS.contains(&key.as_str()));
        }
        defaults
    }

    fn suspends_default_limits(&self, config: &Overrides) -> bool {
        let is_named = |key: &str| config.contains_key(key);
        self.adopted && !is_named(CLEANUP_POLICY) && !LIMITS.into_iter().any(is_named)
    }

    /// Makes it a topic like any other, if the declared settings that have come into force have a limit.
    pub(crate) fn end_adoption_if_limited(&mut self) {
        if self.adopted {
            let rules = rules(&self.layers, WHOLE_TOPIC);
            self.adopted = rules.age_limit_ms().or(rules.size_limit_bytes()).is_none();
        }
    }

    /// Why it is unknown who would lose records by the `proposed` settings, if they limit an adopted topic.
    pub(crate) fn doubt_about_adoption(
        &self,
        proposed: &Layers,
        policy: &ReadersPolicy,
        readers: impl FnOnce() -> Vec<Reader>,
        has_records: impl Fn(i32) -> bool,
    ) -> Option<UnknownFact> {
        let is_lowered = |partition: i32| {
            rules(self.baseline(), partition).is_lowered_by(&rules(proposed, partition))
                && has_records(partition)
        };
        if !self.adopted || policy.on_loss == OnLoss::Allow || !(0..self.partitions).any(is_lowered) {
            return None;
        }
        // As under `whenNone: Refuse`, the first group that returns does not release a change for all the others.
        let policy = ReadersPolicy {
            when_none: WhenNone::Refuse,
            ..policy.clone()
        };
        let counted = counted_readers(readers(), &policy);
        let is_known = has_known_reader(counted.iter().map(|one| (&one.reader, one.required)), &policy);
        (!is_known).then(|| UnknownFact::Because(Reason::NoReadersKnown, READERS_UNKNOWN.to_owned()))
    }
}
