//! A topic's settings as each broker that holds a replica has them, before and after a change.
use std::collections::BTreeSet;

use futures::future::join_all;
use tidemark_core::contract::SettingChange;
use tidemark_core::keys;
use tidemark_core::keys::InvalidValue;
use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource};
use tidemark_protocol::error_code::ErrorCode;

use super::deciding::{DecidingSettings, REMOTE};
use super::error::PlanError;
use super::lowering::Lowering;
use super::tightening::Tightening;
use crate::client::{ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};
use crate::observe::assumptions::foreign_key;

/// Kafka's keys that decide what is deleted, with those that a proof depends on.
pub const DECIDING_KEYS: &[&str] = &[
    "cleanup.policy",
    "delete.retention.ms",
    "index.interval.bytes",
    "internal.segment.bytes",
    "max.compaction.lag.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    REMOTE,
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "segment.index.bytes",
    "segment.jitter.ms",
    "segment.ms",
];

/// Those of [`DECIDING_KEYS`] that decide what is deleted by age and size.
pub const DELETING_KEYS: [&str; 9] = [
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "segment.ms",
    "segment.bytes",
    "internal.segment.bytes",
    "max.compaction.lag.ms",
    "message.timestamp.type",
    REMOTE,
];
const MIN_IN_SYNC: &str = "min.insync.replicas";
/// Kafka's key of a broker's check interval.
pub const CHECK_INTERVAL: &str = "log.retention.check.interval.ms";

/// Kafka's default of `log.retention.check.interval.ms`, for a broker whose own settings are denied.
pub(crate) const CHECK_INTERVAL_MS: i64 = 300_000;
/// Added to the check interval for clocks that differ.
pub(crate) const CLOCKS_MS: i64 = 60_000;

/// The deciding keys that have a default on the broker, each with the value that deletes least.
const UNLIMITED: [(&str, &str); 7] = [
    ("cleanup.policy", ""),
    ("delete.retention.ms", "9223372036854775807"),
    ("min.compaction.lag.ms", "9223372036854775807"),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
    ("segment.bytes", "2147483647"),
    ("segment.ms", "9223372036854775807"),
];

/// The keys whose higher value deletes later.
pub const LIMIT_KEYS: [&str; 4] = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// Whether a change of overrides deletes nothing sooner, whatever the defaults of the brokers are.
pub fn lowers_on_no_broker(before: &Overrides, after: &Overrides) -> bool {
    let is_raised = |key| match (number(before, key), number(after, key)) {
        (_, Some(after)) if after < 0 => true,
        (Some(before), Some(after)) => (0..=after).contains(&before),
        _ => false,
    };
    let mut keys = DECIDING_KEYS.iter().copied();
    keys.all(|key| before.get(key) == after.get(key) || (LIMIT_KEYS.contains(&key) && is_raised(key)))
}

/// A change of a topic's settings on the brokers that hold replicas of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettingsChange {
    /// The settings before and after it, a pair for each broker that answered.
    pub brokers: Vec<(DecidingSettings, DecidingSettings)>,
    /// The largest check interval of these brokers and a minute, ms.
    pub headroom_ms: i64,
    /// Why the settings of a broker itself cannot be read. Kafka's default then stands in for its check
    /// interval.
    pub broker_unknown: Option<ClusterError>,
    /// A broker with a replica that did not answer, and why.
    pub silent: Option<(i32, ClusterError)>,
    /// A key that is reset to an unknown default. It counts as no limit, so that the reverse change is
    /// checked.
    default_unknown: Option<&'static str>,
    /// Whether a deciding key is reset to the default, which may differ on a silent broker.
    resets: bool,
    /// A key that shows that the brokers are not Apache Kafka.
    pub foreign: Option<String>,
    /// The largest `min.insync.replicas`.
    pub min_in_sync: usize,
    /// The keys whose value changes.
    pub changes: Vec<SettingChange>,
}

impl SettingsChange {
    /// Asks each of `brokers`, because their defaults differ. Keys without an edit stay as they are.
    ///
    /// # Errors
    /// When no broker answers, or a deciding value is invalid.
    pub async fn read(
        client: &impl ClusterClient,
        topic: &str,
        brokers: &BTreeSet<i32>,
        edits: &[ConfigEdit],
    ) -> Result<Self, PlanError> {
        let mut broker_keys = vec![CHECK_INTERVAL];
        broker_keys.extend(DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key));
        let (of_topic, of_broker) = (
            [ConfigResource::Topic(topic.to_owned())],
            [ConfigResource::Broker],
        );
        let answers = join_all(brokers.iter().map(async |broker| {
            // All keys of the topic: those that Apache Kafka lacks show a foreign broker.
            let answers = futures::try_join!(
                client.settings(*broker, &of_topic, &[]),
                client.settings(*broker, &of_broker, &broker_keys)
            );
            (*broker, answers)
        }));
        let mut change = Self {
            min_in_sync: 1,
            resets: edits
                .iter()
                .any(|edit| edit.value.is_none() && DECIDING_KEYS.contains(&edit.name.as_str())),
            ..Self::default()
        };
        let only = |mut answers: Vec<Result<Vec<Setting>, ClusterError>>| {
            answers
                .pop()
                .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()))
        };
        for (broker, answers) in answers.await {
            match answers {
                Ok((of_topic, of_broker)) => {
                    let of_topic =
                        only(of_topic).map_err(|error| PlanError::Topic(topic.to_owned(), error))?;
                    let of_broker =
                        only(of_broker).inspect_err(|error| change.broker_unknown = Some(error.clone()));
                    change.add_broker(of_topic, of_broker.unwrap_or_default(), edits)?;
                }
                Err(error) => change.silent = Some((broker, error)),
            }
        }
        if change.brokers.is_empty() {
            let error = change.silent.map(|(_, error)| error);
            return Err(error
                .unwrap_or_else(|| ErrorCode::BrokerNotAvailable.into())
                .into());
        }
        Ok(change)
    }

    fn add_broker(
        &mut self,
        mut of_topic: Vec<Setting>,
        of_broker: Vec<Setting>,
        edits: &[ConfigEdit],
    ) -> Result<(), InvalidValue> {
        for setting in &mut of_topic {
            setting.inherit(&of_broker);
        }
        self.foreign = self
            .foreign
            .take()
            .or_else(|| foreign_key(&of_topic).map(str::to_owned));
        let mut after = edited(&of_topic, edits);
        let before = values(of_topic);
        for (key, unlimited) in UNLIMITED {
            if before.contains_key(key) && !after.contains_key(key) {
                after.insert(key.to_owned(), unlimited.to_owned());
                self.default_unknown = Some(key);
            }
        }
        // It has no default on the broker.
        if before.contains_key(REMOTE) {
            after
                .entry(REMOTE.to_owned())
                .or_insert_with(|| "false".to_owned());
        }
        let interval_ms = number(&values(of_broker), CHECK_INTERVAL).unwrap_or(CHECK_INTERVAL_MS);
        self.headroom_ms = self.headroom_ms.max(interval_ms.saturating_add(CLOCKS_MS));
        let min_in_sync = number(&before, MIN_IN_SYNC).and_then(|least| usize::try_from(least).ok());
        self.min_in_sync = self.min_in_sync.max(min_in_sync.unwrap_or(1));
        self.add_changes(&before, &after, edits);
        self.brokers.push((
            DecidingSettings::parse(&before)?,
            DecidingSettings::parse(&after)?,
        ));
        Ok(())
    }

    /// The limits after the edits, if they can delete anything sooner.
    ///
    /// # Errors
    /// As [`tightening`](Self::tightening).
    pub fn lowering(&self) -> Result<Option<Lowering>, PlanError> {
        Ok(self.tightening()?.map(|tightening| tightening.limits))
    }

    /// What the edits can delete sooner, if anything.
    ///
    /// A raise needs no answer from every broker: an outage is when retention is raised.
    ///
    /// # Errors
    /// When they reset a key to a default that is unknown, or lower one while a broker does not answer.
    pub(super) fn tightening(&self) -> Result<Option<Tightening>, PlanError> {
        if let Some(key) = self.default_unknown {
            let error = self.broker_unknown.clone();
            return Err(PlanError::Topic(
                format!("the brokers' default of {key} cannot be read"),
                error.unwrap_or_else(|| ErrorCode::UnsupportedVersion.into()),
            ));
        }
        let tightening = Tightening::of(&self.brokers, self.foreign.is_some());
        if tightening.is_some() || self.resets {
            self.require_all_brokers()?;
        }
        Ok(tightening)
    }

    /// The change that these edits take back.
    pub(super) fn undone(&self) -> Vec<(DecidingSettings, DecidingSettings)> {
        let pairs = self.brokers.iter();
        pairs.map(|(before, after)| (*after, *before)).collect()
    }

    /// Whether the edits keep anything longer on a broker that answered.
    pub fn raises(&self) -> bool {
        Tightening::of(&self.undone(), false).is_some()
    }

    /// # Errors
    /// When a broker with a replica did not answer.
    pub(super) fn require_all_brokers(&self) -> Result<(), PlanError> {
        let Some((broker, error)) = &self.silent else {
            return Ok(());
        };
        Err(PlanError::Topic(
            format!("nothing is lowered or reset until broker {broker}, which has a replica, answers"),
            error.clone(),
        ))
    }

    fn add_changes(&mut self, before: &Overrides, after: &Overrides, edits: &[ConfigEdit]) {
        for key in edits.iter().map(|edit| &edit.name) {
            let value = |values: &Overrides| values.get(key).cloned().unwrap_or_default();
            let (from, to) = (value(before), value(after));
            let known = self.changes.iter().any(|change| change.key == *key);
            if !known && canonical(key, &from) != canonical(key, &to) {
                self.changes.push(SettingChange {
                    key: key.clone(),
                    partition: None,
                    from,
                    to,
                });
            }
        }
    }
}

/// The values after these edits. A key that loses its override has what the broker has for all topics.
pub(crate) fn edited(settings: &[Setting], edits: &[ConfigEdit]) -> Overrides {
    let mut after = values(settings.to_vec());
    for edit in edits {
        let inherited = || {
            settings
                .iter()
                .find(|setting| setting.name == edit.name)?
                .inherited
                .clone()
        };
        match edit.value.clone().or_else(inherited) {
            Some(value) => after.insert(edit.name.clone(), value),
            None => after.remove(&edit.name),
        };
    }
    after
}

pub(crate) fn values(settings: Vec<Setting>) -> Overrides {
    let known = settings
        .into_iter()
        .filter_map(|setting| Some((setting.name, setting.value?)));
    known.collect()
}

pub(crate) fn number(values: &Overrides, key: &str) -> Option<i64> {
    values.get(key)?.trim().parse().ok()
}

/// A value as a broker shows it, where the key is known.
fn canonical(key: &str, value: &str) -> String {
    keys::parse(key, value).unwrap_or_else(|_| value.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use tidemark_core::keys::effects::EFFECTS;

    use super::*;

    #[test]
    fn every_key_that_can_delete_is_deciding() {
        for (key, effect) in EFFECTS.iter().filter(|(key, _)| !key.starts_with("tidemark.")) {
            let is_deciding = effect.decides() || *key == "message.timestamp.type";
            assert_eq!(DECIDING_KEYS.contains(key), is_deciding, "{key}");
        }
    }
}
