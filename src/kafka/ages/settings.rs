//! The settings that decide how long the records of a topic stay, from every broker that holds a replica:
//! defaults differ between brokers.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::max_age::AgeSettings;
use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, ConfigSource};
use tidemark_protocol::error_code::ErrorCode;

use crate::check::settings::{CHECK_INTERVAL, CHECK_INTERVAL_MS, CLOCKS_MS, edited, number, values};
use crate::client::{Answers, ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};
use crate::observe::state::ClusterState;

const POLICY: &str = "cleanup.policy";
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";
const SEGMENT_SIZE: &str = "segment.bytes";
const AHEAD: &str = "message.timestamp.after.max.ms";
/// What [`AHEAD`] was before Kafka 3.6. Up to 3.9 it applies while the newer key has its default.
const DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const OFFSETS_RETENTION: &str = "offsets.retention.minutes";

/// The keys of a topic, each with that of its default on a broker.
const KEYS: [(&str, &str); 10] = [
    (POLICY, "log.cleanup.policy"),
    (AGE, "log.retention.ms"),
    (SIZE, "log.retention.bytes"),
    (SEGMENT_SIZE, "log.segment.bytes"),
    ("segment.ms", "log.roll.ms"),
    (AHEAD, "log.message.timestamp.after.max.ms"),
    (DIFFERENCE, "log.message.timestamp.difference.max.ms"),
    ("message.timestamp.type", "log.message.timestamp.type"),
    ("file.delete.delay.ms", "log.segment.delete.delay.ms"),
    ("remote.storage.enable", ""),
];

/// The settings of one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LifetimeSettings {
    /// An entry for each broker that differs; never empty.
    pub brokers: Vec<AgeSettings>,
    /// `retention.bytes` and `segment.bytes` of the first broker.
    pub sizes: Overrides,
    /// The shortest `offsets.retention.minutes` that was reported, ms.
    pub offsets_retention_ms: Option<i64>,
    /// A broker with a replica that did not answer, and why.
    pub silent: Option<(i32, ClusterError)>,
    /// Whether a broker's default of `retention.ms` applies.
    pub inherits_retention: bool,
    /// Whether Kafka's default stands in for the check interval of a broker that does not report its own.
    pub assumes_interval: bool,
}

impl LifetimeSettings {
    /// Those of `topics` after `edits`, in requests for each broker. A topic that does not exist has the
    /// defaults of all brokers.
    pub async fn read(
        client: &impl ClusterClient,
        state: &ClusterState,
        topics: &[Arc<str>],
        edits: &[ConfigEdit],
    ) -> Answers<Arc<str>, Self> {
        let up: BTreeSet<i32> = state.cluster.brokers.iter().map(|broker| broker.id).collect();
        let mut by_broker: BTreeMap<i32, Vec<Arc<str>>> = BTreeMap::new();
        for topic in topics {
            for broker in state
                .metadata(topic)
                .map_or_else(|| up.clone(), |found| found.brokers())
            {
                by_broker.entry(broker).or_default().push(Arc::clone(topic));
            }
        }
        let mut requests = Vec::new();
        for (broker, topics) in &by_broker {
            requests.push(read_broker(client, state, *broker, topics));
        }
        let responses = join_all(requests).await;
        let mut all: BTreeMap<Arc<str>, Self> = BTreeMap::new();
        for ((broker, topics), mut response) in by_broker.into_iter().zip(responses) {
            for topic in topics {
                let settings = all.entry(Arc::clone(&topic)).or_default();
                let added = match &mut response {
                    Ok(response) => response
                        .of(&topic)
                        .and_then(|own| settings.add(&own, &response.broker, edits)),
                    Err(error) => Err(error.clone()),
                };
                if let Err(error) = added {
                    settings.silent = Some((broker, error));
                }
            }
        }
        let checked = |topic: &Arc<str>| match all.remove(topic).unwrap_or_default() {
            settings if !settings.brokers.is_empty() => Ok(settings),
            Self { silent, .. } => {
                Err(silent.map_or(ErrorCode::BrokerNotAvailable.into(), |(_, error)| error))
            }
        };
        topics.iter().cloned().zip(topics.iter().map(checked)).collect()
    }

    fn add(&mut self, own: &[Setting], broker: &Overrides, edits: &[ConfigEdit]) -> Result<(), ClusterError> {
        let mut after = edited(own, edits);
        if let Some(key) = [POLICY, AGE].into_iter().find(|key| !after.contains_key(*key)) {
            return Err(ClusterError::Kafka {
                code: ErrorCode::InvalidConfig.code(),
                message: Some(format!("the broker does not return {key}")),
            });
        }
        let ahead_ms = number(&after, AHEAD).filter(|ms| *ms != i64::MAX);
        let ahead_ms = ahead_ms.or(number(&after, DIFFERENCE)).unwrap_or(i64::MAX);
        after.insert(AHEAD.to_owned(), ahead_ms.to_string());
        if self.brokers.is_empty() {
            self.sizes = after.clone();
            self.sizes.retain(|key, _| key == SIZE || key == SEGMENT_SIZE);
        }
        let offsets_ms = number(broker, OFFSETS_RETENTION).map(|minutes| minutes.saturating_mul(60_000));
        self.offsets_retention_ms = self.offsets_retention_ms.into_iter().chain(offsets_ms).min();
        let is_own =
            |setting: &Setting| setting.name == AGE && setting.source == Some(ConfigSource::DynamicTopic);
        let edit = edits.iter().find(|edit| edit.name == AGE);
        self.inherits_retention |= !edit.map_or_else(|| own.iter().any(is_own), |edit| edit.value.is_some());
        self.assumes_interval |= number(broker, CHECK_INTERVAL).is_none();
        let interval_ms = number(broker, CHECK_INTERVAL).unwrap_or(CHECK_INTERVAL_MS);
        let settings = AgeSettings::from_values(&after, interval_ms);
        if !self.brokers.contains(&settings) {
            self.brokers.push(settings);
        }
        Ok(())
    }

    /// The longest check interval, ms.
    pub fn check_interval_ms(&self) -> i64 {
        let intervals = self.brokers.iter().map(|broker| broker.check_interval_ms);
        intervals.max().unwrap_or(CHECK_INTERVAL_MS)
    }

    /// The default of `readers.headroom`, ms.
    pub fn headroom_ms(&self) -> i64 {
        self.check_interval_ms().saturating_add(CLOCKS_MS)
    }

    /// The lowest `retention.ms`; `None` where no broker has a limit.
    pub fn retention_ms(&self) -> Option<i64> {
        let limits = self.brokers.iter().map(|broker| broker.retention_ms);
        limits.filter(|ms| *ms >= 0).min()
    }

    /// The settings of each broker once the topic has these overrides too.
    pub fn with_overrides(&self, config: &Overrides) -> Vec<AgeSettings> {
        let has = |key: &str| config.contains_key(key);
        let overridden = |present: &AgeSettings| {
            let declared = AgeSettings::from_values(config, present.check_interval_ms);
            let of = |is_declared: bool| if is_declared { declared } else { *present };
            AgeSettings {
                cleanup_policy: of(has(POLICY)).cleanup_policy,
                tiered: of(has("remote.storage.enable")).tiered,
                retention_ms: of(has(AGE)).retention_ms,
                segment_ms: of(has("segment.ms")).segment_ms,
                ahead_ms: of(has(AHEAD) || declared.ahead_ms == 0).ahead_ms,
                file_delete_delay_ms: of(has("file.delete.delay.ms")).file_delete_delay_ms,
                ..*present
            }
        };
        self.brokers.iter().map(overridden).collect()
    }
}

/// The response of one broker.
struct BrokerSettings {
    /// Its own settings; none where they are denied.
    broker: Overrides,
    /// What a topic without overrides has.
    defaults: Result<Vec<Setting>, ClusterError>,
    topics: Answers<Arc<str>, Vec<Setting>>,
}

impl BrokerSettings {
    fn of(&mut self, topic: &str) -> Result<Vec<Setting>, ClusterError> {
        self.topics.remove(topic).unwrap_or_else(|| self.defaults.clone())
    }
}

async fn read_broker(
    client: &impl ClusterClient,
    state: &ClusterState,
    broker: i32,
    topics: &[Arc<str>],
) -> Result<BrokerSettings, ClusterError> {
    if state.cluster.brokers.iter().all(|up| up.id != broker) {
        return Err(ErrorCode::BrokerNotAvailable.into());
    }
    let existing: Vec<Arc<str>> = topics
        .iter()
        .filter(|topic| state.metadata(topic).is_some())
        .cloned()
        .collect();
    let mut resources: Vec<_> = existing
        .iter()
        .map(|topic| ConfigResource::Topic(topic.to_string()))
        .collect();
    resources.push(ConfigResource::Broker);
    let mut keys = vec![CHECK_INTERVAL, OFFSETS_RETENTION];
    keys.extend(DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key));
    keys.extend(KEYS.map(|(key, _)| key));
    if existing.len() < topics.len() {
        keys.extend(
            KEYS.map(|(_, default)| default)
                .into_iter()
                .filter(|key| !key.is_empty()),
        );
    }
    let mut responses = client.settings(broker, &resources, &keys).await?;
    let of_broker = responses
        .pop()
        .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()));
    let defaults = of_broker.as_deref().map(defaults).map_err(Clone::clone);
    let of_broker = of_broker.unwrap_or_default();
    for setting in responses.iter_mut().flatten().flatten() {
        setting.inherit(&of_broker);
    }
    Ok(BrokerSettings {
        broker: values(of_broker),
        defaults,
        topics: existing.into_iter().zip(responses).collect(),
    })
}

/// The settings of a topic without overrides, by those of a broker.
fn defaults(of_broker: &[Setting]) -> Vec<Setting> {
    let default = |(key, default): (&str, &str)| {
        let found = of_broker.iter().find(|setting| setting.name == default);
        let mut setting = Setting {
            name: key.to_owned(),
            value: found.and_then(|found| found.value.clone()),
            source: None,
            inherited: None,
        };
        setting.inherit(of_broker);
        setting.value.clone_from(&setting.inherited);
        setting
    };
    KEYS.map(default).into()
}
