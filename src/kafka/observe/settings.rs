//! The settings of topics and brokers. Nothing else asks for them, or resolves a default.
//!
//! The overrides of a topic are the same on all brokers, a moment after a change. Defaults differ, so what a
//! topic keeps is known for each broker that holds a replica of it. A poll reads [`ClusterSettings`] once; the
//! checks around a change read [`SettingsByBroker`] of their topic afresh.
mod cluster;
pub mod fallback;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use cluster::ClusterSettings;
use futures::future::join_all;
use tidemark_core::contract::ValueSource;
use tidemark_core::settings::{Overrides, SettingValues};
use tidemark_kafka_client::{ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, ConfigSource};
use tidemark_protocol::error_code::ErrorCode;

use crate::edits::apply_edit;
use crate::error::PlanError;

/// Kafka's key of a broker's check interval.
pub const CHECK_INTERVAL: &str = "log.retention.check.interval.ms";
/// Kafka's default of it, for a broker whose own settings are denied.
pub(crate) const CHECK_INTERVAL_MS: i64 = 300_000;
/// Topics whose settings are requested at a time.
pub(super) const MAX_TOPICS: usize = 1_000;
/// Added to the check interval for clocks that differ.
const CLOCKS_MS: i64 = 60_000;
const OFFSETS_RETENTION: &str = "offsets.retention.minutes";

/// The keys that switch on the tiered storage of other vendors, each with the key of the time that records stay on disk.
pub(crate) const FOREIGN_TIERING: [(&str, &str); 2] = [
    ("confluent.tier.enable", "confluent.tier.local.hotset.ms"),
    ("redpanda.remote.write", "retention.local.target.ms"),
];

/// The settings of one resource, or why the broker does not return them.
type Described = Result<Vec<Setting>, ClusterError>;

/// What one broker has for all its topics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerSettings {
    /// What a topic without overrides has, by the keys of topics.
    pub defaults: Overrides,
    /// `log.retention.check.interval.ms`, where it is reported.
    pub check_interval_ms: Option<i64>,
    /// `offsets.retention.minutes`, ms, where it is reported.
    pub offsets_retention_ms: Option<i64>,
    /// Why the settings of the broker itself cannot be read.
    pub denied: Option<ClusterError>,
    /// What it may use instead; see [`fallback`].
    pub fallback: Option<Arc<Self>>,
    pub is_fallback: bool,
}

impl BrokerSettings {
    /// From the description of the broker and of some of its topics.
    fn new<'a>(of_broker: &Described, of_topics: impl Iterator<Item = &'a Setting>) -> Self {
        let own = of_broker.as_deref().unwrap_or_default();
        let number = |key: &str| {
            let setting = own.iter().find(|setting| setting.name == key)?;
            setting.value.as_ref()?.trim().parse::<i64>().ok()
        };
        let mut defaults = Overrides::new();
        for setting in of_topics {
            if !defaults.contains_key(&setting.name) {
                let mut setting = setting.clone();
                setting.inherit(own);
                defaults.extend(setting.inherited.map(|value| (setting.name, value)));
            }
        }
        Self {
            defaults,
            check_interval_ms: number(CHECK_INTERVAL),
            offsets_retention_ms: number(OFFSETS_RETENTION).map(|minutes| minutes.saturating_mul(60_000)),
            denied: of_broker.as_ref().err().cloned(),
            ..Self::default()
        }
    }

    /// Its check interval, or Kafka's default, ms.
    pub(crate) fn assumed_interval_ms(&self) -> i64 {
        self.check_interval_ms.unwrap_or(CHECK_INTERVAL_MS)
    }
}

/// The settings of a topic on one broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingsOnBroker {
    /// The broker's node id.
    pub id: i32,
    pub overrides: Arc<Overrides>,
    pub broker: Arc<BrokerSettings>,
}

impl SettingValues for SettingsOnBroker {
    fn value(&self, key: &str) -> Option<&str> {
        self.overrides
            .value(key)
            .or_else(|| self.broker.defaults.value(key))
    }
}

impl SettingsOnBroker {
    /// The value in force of a key without which nothing can be said.
    ///
    /// # Errors
    /// Why it is not reported.
    pub fn required(&self, key: &str) -> Result<&str, ClusterError> {
        self.value(key).ok_or_else(|| {
            self.broker.denied.clone().unwrap_or_else(|| {
                ClusterError::explained(
                    ErrorCode::InvalidConfig,
                    format!("the broker does not return {key}"),
                )
            })
        })
    }

    /// All values in force.
    pub fn values(&self) -> Overrides {
        let mut values = self.broker.defaults.clone();
        values.extend(Overrides::clone(&self.overrides));
        values
    }

    /// The settings after these edits. A key that loses its override has the default of the broker.
    #[must_use]
    pub fn edited(&self, edits: &[ConfigEdit]) -> Self {
        let mut edited = self.clone();
        for edit in edits {
            apply_edit(Arc::make_mut(&mut edited.overrides), edit);
        }
        edited
    }
}

/// The settings of a topic on each broker that holds a replica of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettingsByBroker {
    pub brokers: Vec<SettingsOnBroker>,
    /// A broker with a replica that did not answer, and why. In a poll it is among `brokers` with the defaults
    /// that it had last, because it will delete by them again.
    pub silent: Option<(i32, ClusterError)>,
}

impl SettingsByBroker {
    /// Asks each of `brokers` for all settings of a topic: those that Apache Kafka lacks show a foreign broker.
    ///
    /// # Errors
    /// When no broker answers, or one does not return the topic.
    pub async fn read(
        client: &impl ClusterClient,
        topic: &str,
        brokers: &BTreeSet<i32>,
    ) -> Result<Self, PlanError> {
        let of_topic = [ConfigResource::Topic(topic.to_owned())];
        let of_broker = [ConfigResource::Broker];
        let keys: Vec<&str> = broker_keys().collect();
        let responses = join_all(brokers.iter().map(async |broker| {
            let responses = futures::try_join!(
                client.settings(*broker, &of_topic, &[]),
                client.settings(*broker, &of_broker, &keys)
            );
            (*broker, responses)
        }));
        let mut found = Self::default();
        for (id, responses) in responses.await {
            match responses {
                Ok((mut of_topic, mut of_broker)) => {
                    let of_topic =
                        last(&mut of_topic).map_err(|error| PlanError::Topic(topic.to_owned(), error))?;
                    let mut broker = BrokerSettings::new(&last(&mut of_broker), of_topic.iter());
                    if let Err(error) = broker.read_fallback(client, id, topic).await {
                        found.silent = Some((id, error));
                        continue;
                    }
                    let own = Arc::new(overrides(&of_topic));
                    found
                        .brokers
                        .extend(SettingsOnBroker::with_fallback(id, &own, &Arc::new(broker)));
                }
                Err(error) => found.silent = Some((id, error)),
            }
        }
        if found.brokers.is_empty() {
            let error = found.silent.map(|(_, error)| error);
            return Err(error.unwrap_or(ErrorCode::BrokerNotAvailable.into()).into());
        }
        Ok(found)
    }

    /// The overrides of the topic.
    pub fn overrides(&self) -> Arc<Overrides> {
        let first = self.brokers.first();
        first.map_or_else(Arc::default, |first| Arc::clone(&first.overrides))
    }

    /// The settings under the same defaults and these overrides.
    #[must_use]
    pub(crate) fn with_overrides(&self, overrides: &Arc<Overrides>) -> Self {
        let mut changed = self.clone();
        for broker in &mut changed.brokers {
            broker.overrides = Arc::clone(overrides);
        }
        changed
    }

    /// These settings, and the same defaults under the `expected` overrides. A broker that lags reports former
    /// overrides, beside which a lowering can look like a raise.
    #[must_use]
    pub(crate) fn and_with_overrides(&self, expected: &Overrides) -> Self {
        let mut both = self.clone();
        both.brokers
            .extend(self.with_overrides(&Arc::new(expected.clone())).brokers);
        both
    }

    /// Each entry after that of the same broker in `before`, or else after the first one there.
    pub(crate) fn paired_with<'a>(
        &'a self,
        before: &'a Self,
    ) -> impl Iterator<Item = (&'a SettingsOnBroker, &'a SettingsOnBroker)> {
        self.brokers.iter().filter_map(|now| {
            let same = before.brokers.iter().filter(|before| before.id == now.id);
            let same = same.min_by_key(|before| before.broker.is_fallback != now.broker.is_fallback);
            Some((same.or(before.brokers.first())?, now))
        })
    }

    /// The default of `readers.headroom`: the longest check interval and a minute, ms.
    pub fn headroom_ms(&self) -> i64 {
        let intervals = self.brokers.iter().map(|one| one.broker.assumed_interval_ms());
        intervals
            .max()
            .unwrap_or(CHECK_INTERVAL_MS)
            .saturating_add(CLOCKS_MS)
    }
}

/// The keys of a broker itself that every read asks for.
fn broker_keys() -> impl Iterator<Item = &'static str> {
    let in_other_units = DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key);
    [CHECK_INTERVAL, OFFSETS_RETENTION]
        .into_iter()
        .chain(in_other_units)
}

pub(super) fn topic_resources(topics: &[Arc<str>]) -> Vec<ConfigResource> {
    let names = topics.iter().map(ToString::to_string);
    names.map(ConfigResource::Topic).collect()
}

fn last(responses: &mut Vec<Described>) -> Described {
    responses
        .pop()
        .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()))
}

/// These settings of each resource, or all without `keys`, from the first of `brokers` that answers. Every broker
/// knows every topic.
///
/// # Errors
/// When none answers.
pub async fn describe(
    client: &impl ClusterClient,
    brokers: &[i32],
    resources: &[ConfigResource],
    keys: &[&str],
) -> Result<Vec<Described>, ClusterError> {
    let mut response = Err(ErrorCode::BrokerNotAvailable.into());
    for broker in brokers {
        response = client.settings(*broker, resources, keys).await;
        if response.is_ok() {
            break;
        }
    }
    response
}

/// These settings of one topic, or all without `keys`, from the first of `brokers` that answers.
///
/// # Errors
/// When no broker answers, or it does not return the topic.
pub async fn describe_topic(
    client: &impl ClusterClient,
    brokers: &[i32],
    topic: &str,
    keys: &[&str],
) -> Described {
    let resource = [ConfigResource::Topic(topic.to_owned())];
    last(&mut describe(client, brokers, &resource, keys).await?)
}

/// These settings of one broker itself.
///
/// # Errors
/// When it does not answer, or denies them.
pub async fn describe_broker(client: &impl ClusterClient, broker: i32, keys: &[&str]) -> Described {
    last(&mut client.settings(broker, &[ConfigResource::Broker], keys).await?)
}

/// `offsets.retention.minutes` in ms, from the first of `brokers` that answers; `None` where it is not reported.
pub(crate) async fn offsets_retention_ms(client: &impl ClusterClient, brokers: &[i32]) -> Option<i64> {
    let described = describe(client, brokers, &[ConfigResource::Broker], &[OFFSETS_RETENTION]).await;
    BrokerSettings::new(&last(&mut described.ok()?), std::iter::empty()).offsets_retention_ms
}

/// The settings that the topic itself has.
pub fn overrides(settings: &[Setting]) -> Overrides {
    let own = settings
        .iter()
        .filter(|setting| source(setting) == ValueSource::Topic);
    own.filter_map(|setting| Some((setting.name.clone(), setting.value.clone()?)))
        .collect()
}

/// Where a value comes from, in the terms of a status.
pub(crate) fn source(setting: &Setting) -> ValueSource {
    match setting.source {
        Some(ConfigSource::DynamicTopic) => ValueSource::Topic,
        Some(ConfigSource::Default) | None => ValueSource::Default,
        Some(_) => ValueSource::EngineDefault,
    }
}

#[cfg(test)]
impl SettingsByBroker {
    /// A topic with these overrides on brokers 1, 2 and so on, each with its defaults; all as `key=value` words.
    /// What no word sets deletes after a week.
    pub(crate) fn of_words(overrides: &str, defaults: &[&str]) -> Self {
        let parsed = |words: &str| -> Overrides {
            let pairs = words.split_whitespace().filter_map(|word| word.split_once('='));
            pairs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect()
        };
        let usual = "cleanup.policy=delete retention.ms=604800000 retention.bytes=-1 \
                     min.compaction.lag.ms=0 delete.retention.ms=86400000";
        let brokers = (1..).zip(defaults).map(|(id, defaults)| SettingsOnBroker {
            id,
            overrides: Arc::new(parsed(overrides)),
            broker: Arc::new(BrokerSettings {
                defaults: parsed(&format!("{usual} {defaults}")),
                ..BrokerSettings::default()
            }),
        });
        Self {
            brokers: brokers.collect(),
            silent: None,
        }
    }
}
