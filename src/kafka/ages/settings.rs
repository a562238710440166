//! The settings that decide how long the records of a topic stay, from every broker that holds a replica:
//! defaults differ between brokers.
use std::sync::Arc;

use tidemark_core::keys::{
    CLEANUP_POLICY, FILE_DELETE_DELAY_MS, MESSAGE_TIMESTAMP_AFTER_MAX_MS,
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS, REMOTE_STORAGE_ENABLE, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES,
    SEGMENT_MS,
};
use tidemark_core::max_age::AgeSettings;
use tidemark_core::settings::{Overrides, SettingValues};
use tidemark_core::sorted_map::SortedMap;
use tidemark_kafka_client::{ClusterClient, ClusterError};
use tidemark_protocol::admin::ConfigEdit;

use crate::observe::settings::{CHECK_INTERVAL_MS, ClusterSettings, SettingsByBroker, SettingsOnBroker};
use crate::observe::state::ClusterState;

/// The settings of one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicAgeSettings {
    /// An entry for each broker that differs; never empty.
    pub brokers: Vec<AgeSettings>,
    /// `retention.bytes` and `segment.bytes` of the first broker.
    pub sizes: SortedMap<String, String>,
    /// The shortest `offsets.retention.minutes` that was reported, ms.
    pub offsets_retention_ms: Option<i64>,
    /// A broker with a replica that did not answer, and why.
    pub silent: Option<(i32, ClusterError)>,
    /// Whether a broker's default of `retention.ms` applies.
    pub inherits_retention: bool,
    /// Whether Kafka's default stands in for the check interval of a broker that does not report its own.
    pub assumes_interval: bool,
    /// The default of `readers.headroom`, ms.
    pub headroom_ms: i64,
}

impl TopicAgeSettings {
    /// Reads the settings of one topic now, and applies `edits` to the result. A topic that does not exist
    /// has the defaults of all brokers.
    ///
    /// # Errors
    /// When no broker returns them.
    pub async fn read(
        client: &impl ClusterClient,
        state: &ClusterState,
        topic: &Arc<str>,
        edits: &[ConfigEdit],
    ) -> Result<Self, ClusterError> {
        Self::from_settings(&ClusterSettings::read_one(client, state, topic).await?, edits)
    }

    /// The settings of a topic as a poll found them.
    ///
    /// # Errors
    /// When no broker has returned them.
    pub fn polled(settings: &ClusterSettings, topic: &str) -> Result<Self, ClusterError> {
        Self::from_settings(settings.for_topic(topic)?, &[])
    }

    fn from_settings(settings: &SettingsByBroker, edits: &[ConfigEdit]) -> Result<Self, ClusterError> {
        let mut found = Self {
            silent: settings.silent.clone(),
            headroom_ms: settings.headroom_ms(),
            ..Self::default()
        };
        let are_alike = |one: &SettingsOnBroker, next: &SettingsOnBroker| {
            one.overrides == next.overrides && one.broker == next.broker
        };
        for on_broker in settings.brokers.chunk_by(are_alike).filter_map(<[_]>::last) {
            if let Err(error) = found.add(&on_broker.edited(edits)) {
                found.silent = Some((on_broker.id, error));
            }
        }
        match found.silent {
            Some((_, error)) if found.brokers.is_empty() => Err(error),
            _ => Ok(found),
        }
    }

    fn add(&mut self, settings: &SettingsOnBroker) -> Result<(), ClusterError> {
        settings.required(CLEANUP_POLICY)?;
        settings.required(RETENTION_MS)?;
        let after_max_ms = settings.number(MESSAGE_TIMESTAMP_AFTER_MAX_MS);
        let difference_max_ms = settings.number(MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS);
        let ahead_ms = after_max_ms.filter(|ms| *ms != i64::MAX).or(difference_max_ms);
        let broker = &settings.broker;
        let offsets_ms = broker.offsets_retention_ms;
        self.offsets_retention_ms = self.offsets_retention_ms.into_iter().chain(offsets_ms).min();
        self.inherits_retention |= !settings.overrides.contains_key(RETENTION_MS);
        self.assumes_interval |= broker.check_interval_ms.is_none();
        let ages = AgeSettings {
            is_of_broker: true,
            lacks_ahead_key: after_max_ms.is_none() && difference_max_ms.is_some(),
            ahead_ms: match settings.has_log_append_time() {
                true => 0,
                false => ahead_ms.unwrap_or(i64::MAX),
            },
            ..AgeSettings::from_values(settings, broker.assumed_interval_ms())
        };
        if self.brokers.is_empty() {
            let size = |key: &str| Some((key.to_owned(), settings.value(key)?.to_owned()));
            self.sizes = [RETENTION_BYTES, SEGMENT_BYTES]
                .into_iter()
                .filter_map(size)
                .collect();
        }
        if !self.brokers.contains(&ages) {
            self.brokers.push(ages);
        }
        Ok(())
    }

    /// The longest check interval, ms.
    pub fn check_interval_ms(&self) -> i64 {
        let intervals = self.brokers.iter().map(|broker| broker.check_interval_ms);
        intervals.max().unwrap_or(CHECK_INTERVAL_MS)
    }

    /// The lowest `retention.ms`; `None` where no broker has a limit.
    pub fn retention_ms(&self) -> Option<i64> {
        let limits = self.brokers.iter().map(|broker| broker.retention_ms);
        limits.filter(|ms| *ms >= 0).min()
    }

    /// The settings of each broker once the topic has these overrides too.
    pub(crate) fn with_overrides(&self, config: &Overrides) -> Vec<AgeSettings> {
        let has = |key: &str| config.contains_key(key);
        let overridden = |present: &AgeSettings| {
            let declared = AgeSettings::from_values(config, present.check_interval_ms);
            let of = |is_declared: bool| if is_declared { declared } else { *present };
            AgeSettings {
                cleanup_policy: of(has(CLEANUP_POLICY)).cleanup_policy,
                tiered: of(has(REMOTE_STORAGE_ENABLE)).tiered,
                retention_ms: of(has(RETENTION_MS)).retention_ms,
                segment_ms: of(has(SEGMENT_MS)).segment_ms,
                ahead_ms: of(has(MESSAGE_TIMESTAMP_AFTER_MAX_MS) || declared.ahead_ms == 0).ahead_ms,
                file_delete_delay_ms: of(has(FILE_DELETE_DELAY_MS)).file_delete_delay_ms,
                ..*present
            }
        };
        self.brokers.iter().map(overridden).collect()
    }
}
