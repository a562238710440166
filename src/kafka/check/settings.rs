//! A topic's settings as each broker that holds a replica has them, before and after a change.
use std::collections::BTreeSet;

use futures::future::try_join_all;
use tidemark_core::contract::SettingChange;
use tidemark_core::keys;
use tidemark_core::keys::InvalidValue;
use tidemark_core::settings::{Overrides, TopicSettings};
use tidemark_protocol::admin::{ConfigEdit, ConfigResource};
use tidemark_protocol::error_code::ErrorCode;

use super::error::PlanError;
use super::lowering::{Lowering, ReplicaSettings};
use crate::client::{ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};

/// Kafka's keys that decide what is deleted.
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
const REMOTE: &str = "remote.storage.enable";
const MIN_IN_SYNC: &str = "min.insync.replicas";
/// Kafka's key of a broker's check interval.
pub const CHECK_INTERVAL: &str = "log.retention.check.interval.ms";

/// Kafka's default of `log.retention.check.interval.ms`, for a broker whose own settings are denied.
const CHECK_INTERVAL_MS: i64 = 300_000;
/// Added to the check interval for clocks that differ.
const CLOCKS_MS: i64 = 60_000;

/// The keys whose higher value deletes later.
pub const LIMIT_KEYS: [&str; 4] = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// The least `segment.bytes` of Kafka 4 (KIP-1030). Topics of Kafka 3.9 may have less.
const LEAST_SEGMENT_BYTES: i64 = 1 << 20;

/// Whether a change of overrides deletes nothing sooner, whatever the defaults of the brokers are.
pub fn lowers_on_no_broker(before: &Overrides, after: &Overrides) -> bool {
    let is_raised = |key| match (number(before, key), number(after, key)) {
        (_, Some(after)) if after < 0 => true,
        (Some(before), Some(after)) => (0..=after).contains(&before),
        _ => false,
    };
    let mut keys = DELETING_KEYS.into_iter();
    keys.all(|key| before.get(key) == after.get(key) || (LIMIT_KEYS.contains(&key) && is_raised(key)))
}

/// A change of a topic's settings on the brokers that hold replicas of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingsChange {
    /// The settings before and after it, a pair a broker.
    pub brokers: Vec<(ReplicaSettings, ReplicaSettings)>,
    /// The largest check interval of these brokers and a minute, ms.
    pub headroom_ms: i64,
    /// Why the settings of a broker itself cannot be read. Kafka's default then stands in for its check
    /// interval.
    pub broker_unknown: Option<ClusterError>,
    /// A key that is reset to an unknown default. It counts as no limit, so that the reverse change is
    /// checked.
    default_unknown: Option<&'static str>,
    /// The largest `min.insync.replicas`.
    pub min_in_sync: usize,
    /// The keys whose value changes.
    pub changes: Vec<SettingChange>,
}

impl SettingsChange {
    /// Asks each of `brokers`, because their defaults differ. Keys without an edit stay as they are.
    ///
    /// # Errors
    /// When a broker does not answer, or values do not go together.
    pub async fn read(
        client: &impl ClusterClient,
        topic: &str,
        brokers: &BTreeSet<i32>,
        edits: &[ConfigEdit],
    ) -> Result<Self, PlanError> {
        let own = [MIN_IN_SYNC, CHECK_INTERVAL];
        let keys: BTreeSet<&str> = DELETING_KEYS
            .into_iter()
            .chain(own)
            .chain(DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key))
            .chain(edits.iter().map(|edit| edit.name.as_str()))
            .collect();
        let keys: Vec<&str> = keys.into_iter().collect();
        let resources = [ConfigResource::Topic(topic.to_owned()), ConfigResource::Broker];
        let answers = try_join_all(
            brokers
                .iter()
                .map(|broker| client.settings(*broker, &resources, &keys)),
        )
        .await?;
        let mut change = Self {
            brokers: Vec::with_capacity(answers.len()),
            headroom_ms: 0,
            broker_unknown: None,
            default_unknown: None,
            min_in_sync: 1,
            changes: Vec::new(),
        };
        for answer in answers {
            let mut answer = answer.into_iter();
            let mut next = || {
                answer
                    .next()
                    .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()))
            };
            let of_topic = next().map_err(|error| PlanError::Topic(topic.to_owned(), error))?;
            let of_broker = next().inspect_err(|error| change.broker_unknown = Some(error.clone()));
            change.add_broker(of_topic, of_broker.unwrap_or_default(), edits)?;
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
        let mut after = edited(&of_topic, edits);
        let before = values(of_topic);
        for (key, unlimited) in [("retention.ms", -1), ("segment.ms", i64::MAX)] {
            if before.contains_key(key) && !after.contains_key(key) {
                after.insert(key.to_owned(), unlimited.to_string());
                self.default_unknown = Some(key);
            }
        }
        let interval_ms = number(&values(of_broker), CHECK_INTERVAL).unwrap_or(CHECK_INTERVAL_MS);
        self.headroom_ms = self.headroom_ms.max(interval_ms.saturating_add(CLOCKS_MS));
        let min_in_sync = number(&before, MIN_IN_SYNC).and_then(|least| usize::try_from(least).ok());
        self.min_in_sync = self.min_in_sync.max(min_in_sync.unwrap_or(1));
        self.add_changes(&before, &after, edits);
        self.brokers
            .push((replica_settings(&before)?, replica_settings(&after)?));
        Ok(())
    }

    /// What the edits lower, if anything.
    ///
    /// # Errors
    /// When they reset a key to a default that is unknown.
    pub fn lowering(&self) -> Result<Option<Lowering>, PlanError> {
        let Some(key) = self.default_unknown else {
            return Ok(Lowering::of(&self.brokers));
        };
        let error = self
            .broker_unknown
            .clone()
            .unwrap_or_else(|| ErrorCode::UnsupportedVersion.into());
        Err(PlanError::Topic(
            format!("the brokers' default of {key} cannot be read"),
            error,
        ))
    }

    /// The settings after and before it, a pair a broker: the change that it takes back.
    pub fn reversed(&self) -> Vec<(ReplicaSettings, ReplicaSettings)> {
        self.brokers
            .iter()
            .map(|(before, after)| (*after, *before))
            .collect()
    }

    fn add_changes(&mut self, before: &Overrides, after: &Overrides, edits: &[ConfigEdit]) {
        for key in edits.iter().map(|edit| &edit.name) {
            let value = |values: &Overrides| values.get(key).cloned().unwrap_or_default();
            let (from, to) = (value(before), value(after));
            let known = self.changes.iter().any(|change| change.key == *key);
            if !known && from != to && keys::parse(key, &from).ok().as_ref() != Some(&to) {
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
fn edited(settings: &[Setting], edits: &[ConfigEdit]) -> Overrides {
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

fn values(settings: Vec<Setting>) -> Overrides {
    let known = settings
        .into_iter()
        .filter_map(|setting| Some((setting.name, setting.value?)));
    known.collect()
}

fn number(values: &Overrides, key: &str) -> Option<i64> {
    values.get(key)?.trim().parse().ok()
}

fn replica_settings(values: &Overrides) -> Result<ReplicaSettings, InvalidValue> {
    let deciding = DELETING_KEYS
        .iter()
        .filter_map(|key| Some(((*key).to_owned(), values.get(*key)?.clone())));
    let mut deciding: Overrides = deciding.collect();
    deciding.remove(REMOTE);
    if let Some(bytes) = number(&deciding, "segment.bytes").filter(|bytes| *bytes < LEAST_SEGMENT_BYTES) {
        deciding.remove("segment.bytes");
        deciding.insert("internal.segment.bytes".to_owned(), bytes.to_string());
    }
    let settings = TopicSettings::resolve(&[&deciding])?;
    let remote = values
        .get(REMOTE)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    Ok(ReplicaSettings::new(&settings, remote))
}
