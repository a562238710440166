//! A topic's settings as each broker that holds a replica has them, before and after a change.
use std::collections::BTreeSet;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::contract::SettingChange;
use tidemark_core::decision::{Action, Alteration, Edits, Facts};
use tidemark_core::keys;
use tidemark_core::keys::effects::is_deciding;
use tidemark_core::keys::{
    CLEANUP_POLICY, DELETE_RETENTION_MS, InvalidValue, MIN_COMPACTION_LAG_MS, REMOTE_STORAGE_ENABLE,
    RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_core::settings::Overrides;
use tidemark_core::settings::{CleanupPolicy, SettingValues};
use tidemark_kafka_client::{ClusterClient, ClusterError};
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;

use super::deciding::DecidingSettings;
use super::tightening::Tightening;
use crate::edits::apply_edit;
use crate::error::PlanError;
use crate::observe::assumptions::foreign_key;
use crate::observe::settings::{SettingsByBroker, SettingsOnBroker};

const MIN_IN_SYNC: &str = "min.insync.replicas";

/// The deciding keys that have a default on the broker, each with the value that deletes least.
const UNLIMITED: [(&str, &str); 7] = [
    (CLEANUP_POLICY, ""),
    (DELETE_RETENTION_MS, "9223372036854775807"),
    (MIN_COMPACTION_LAG_MS, "9223372036854775807"),
    (RETENTION_BYTES, "-1"),
    (RETENTION_MS, "-1"),
    (SEGMENT_BYTES, "2147483647"),
    (SEGMENT_MS, "9223372036854775807"),
];

/// A change of a topic's settings on the brokers that hold replicas of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettingsChange {
    /// The settings before and after it, a pair for each broker that answered.
    pub brokers: Vec<(DecidingSettings, DecidingSettings)>,
    /// The largest check interval of these brokers and a minute, ms.
    pub headroom_ms: i64,
    /// The least `offsets.retention.minutes` that they report, ms.
    pub offsets_retention_ms: Option<i64>,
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
    /// Whether a broker may not use the `retention.ms` that the topic inherits afterwards.
    pub inherits_fallback: bool,
    /// The largest `min.insync.replicas`.
    pub min_in_sync: usize,
    /// The keys whose value changes.
    pub changes: Vec<SettingChange>,
    /// Whether an override is added or removed, which may leave its value as it is.
    pub alters_overrides: bool,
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
        Ok(Self::from_edits(
            &SettingsByBroker::read(client, topic, brokers).await?,
            edits,
        )?)
    }

    /// What `edits` make of these settings.
    ///
    /// # Errors
    /// When a deciding value is invalid.
    pub(crate) fn from_edits(
        settings: &SettingsByBroker,
        edits: &[ConfigEdit],
    ) -> Result<Self, InvalidValue> {
        let mut change = Self {
            headroom_ms: settings.headroom_ms(),
            offsets_retention_ms: settings
                .brokers
                .iter()
                .filter_map(|one| one.broker.offsets_retention_ms)
                .min(),
            silent: settings.silent.clone(),
            min_in_sync: 1,
            resets: edits
                .iter()
                .any(|edit| edit.value.is_none() && is_deciding(&edit.name)),
            ..Self::default()
        };
        for on_broker in &settings.brokers {
            change.add_broker(on_broker, edits)?;
        }
        Ok(change)
    }

    /// The rules that delete on any broker afterwards.
    pub(crate) fn cleanup(&self) -> Option<CleanupPolicy> {
        let policies = self.brokers.iter().map(|(_, after)| CleanupPolicy {
            delete: after.rules.delete,
            compact: after.compact,
        });
        policies.reduce(CleanupPolicy::either)
    }

    /// The facts of this change if it deletes nothing sooner, which needs no reader to be known.
    pub(crate) fn facts_of_raise(&self, topic: &str, edits: Edits, policy: &ReadersPolicy) -> Facts {
        let alteration = Alteration {
            edits,
            changes: self.changes.clone(),
            ..Alteration::default()
        };
        let mut facts = Facts::without_readers(topic, Action::Alter(alteration), policy);
        facts.logs.cleanup = self.cleanup();
        facts
    }

    fn add_broker(&mut self, settings: &SettingsOnBroker, edits: &[ConfigEdit]) -> Result<(), InvalidValue> {
        let before = settings.values();
        let edited = settings.edited(edits);
        let mut after = edited.values();
        self.inherits_fallback |= edited.inherits_fallback();
        self.alters_overrides |= edits
            .iter()
            .any(|edit| settings.overrides.contains_key(&edit.name) != edit.value.is_some());
        self.broker_unknown = settings.broker.denied.clone().or(self.broker_unknown.take());
        self.foreign = self
            .foreign
            .take()
            .or_else(|| foreign_key(before.keys()).cloned());
        for (key, unlimited) in UNLIMITED {
            if before.contains_key(key) && !after.contains_key(key) {
                after.insert(key.to_owned(), unlimited.to_owned());
                self.default_unknown = Some(key);
            }
        }
        // It has no default on the broker.
        if before.contains_key(REMOTE_STORAGE_ENABLE) {
            after
                .entry(REMOTE_STORAGE_ENABLE.to_owned())
                .or_insert_with(|| "false".to_owned());
        }
        let min_in_sync = settings
            .number(MIN_IN_SYNC)
            .and_then(|least| usize::try_from(least).ok());
        self.min_in_sync = self.min_in_sync.max(min_in_sync.unwrap_or(1));
        self.add_changes(&before, &after, edits);
        self.brokers.push((
            DecidingSettings::parse(&before)?,
            DecidingSettings::parse(&after)?,
        ));
        Ok(())
    }

    /// What the edits can delete sooner, if anything.
    ///
    /// A raise needs no answer from every broker: an outage is when retention is raised.
    ///
    /// # Errors
    /// When they reset a key to a default that is unknown, or lower one while a broker does not answer.
    pub(crate) fn tightening(&self) -> Result<Option<Tightening>, PlanError> {
        if let Some(key) = self.default_unknown {
            let error = self.broker_unknown.clone();
            return Err(PlanError::Topic(
                format!("the brokers' default of {key} cannot be read"),
                error.unwrap_or_else(|| ErrorCode::UnsupportedVersion.into()),
            ));
        }
        let tightening = Tightening::from_brokers(&self.in_transition(), self.foreign.is_some());
        if tightening.is_some() || self.resets {
            self.require_all_brokers()?;
        }
        Ok(tightening)
    }

    /// The change as a retention pass that is under way can see it.
    pub(super) fn in_transition(&self) -> Vec<(DecidingSettings, DecidingSettings)> {
        let pairs = self.brokers.iter();
        pairs
            .map(|(before, after)| (*before, after.replacing(before)))
            .collect()
    }

    /// The change that these edits take back.
    pub(super) fn undone(&self) -> Vec<(DecidingSettings, DecidingSettings)> {
        let pairs = self.brokers.iter();
        pairs.map(|(before, after)| (*after, *before)).collect()
    }

    /// Whether the edits keep anything longer on a broker that answered.
    pub fn raises(&self) -> bool {
        Tightening::from_brokers(&self.undone(), false).is_some()
    }

    /// # Errors
    /// When a broker with a replica did not answer.
    pub(super) fn require_all_brokers(&self) -> Result<(), PlanError> {
        let Some((broker, error)) = &self.silent else {
            return Ok(());
        };
        Err(PlanError::ReplicaUnreachable {
            broker: *broker,
            error: error.clone(),
        })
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

/// The `present` overrides, with each of these edits that keeps records longer and deletes nothing sooner.
///
/// # Errors
/// When a deciding value is invalid.
pub fn with_raises(
    settings: &SettingsByBroker,
    present: &Overrides,
    edits: &[ConfigEdit],
) -> Result<Overrides, InvalidValue> {
    let (settings, mut raised) = (&settings.and_with_overrides(present), present.clone());
    for edit in edits.iter().filter(|edit| is_deciding(&edit.name)) {
        let change = SettingsChange::from_edits(settings, std::slice::from_ref(edit))?;
        if matches!(change.tightening(), Ok(None)) && change.raises() {
            apply_edit(&mut raised, edit);
        }
    }
    Ok(raised)
}

/// A value as a broker shows it, where the key is known.
fn canonical(key: &str, value: &str) -> String {
    keys::parse(key, value).unwrap_or_else(|_| value.trim().to_owned())
}
