//! Kafka 2.7 to 3.8.0 can report a default that it does not use (KAFKA-17584). Once any default of logs is dynamic, such
//! a broker ignores `log.retention.hours` and `log.retention.minutes`, and keeps seven days.
//!
//! A broker does not say its patch version. So one that may have the fault counts twice, once with each value, like two
//! brokers whose defaults differ.
use std::sync::Arc;

use tidemark_core::keys::{RETENTION_MS, TOPIC_KEYS};
use tidemark_core::settings::Overrides;
use tidemark_kafka_client::{ClusterClient, ClusterError, Setting};
use tidemark_protocol::admin::{ConfigResource, ConfigSource};

use super::{BrokerSettings, SettingsOnBroker, last};

/// The `retention.ms` to which such a broker falls back.
pub const FALLBACK_RETENTION_MS: &str = "604800000";
/// What is said wherever that value counts.
pub const FALLBACK_WARNING: &str = "brokers before Kafka 3.9 may keep 7d instead of their log.retention.hours once any \
     default of logs is dynamic (KAFKA-17584), so the worse of the two counts; set log.retention.ms on the brokers, or \
     retention.ms on the topic";
/// A setting of topics that Kafka 4.0 has removed.
pub(super) const UNTIL_4_0: &str = "message.format.version";
/// A setting of topics that Kafka 3.9 has added.
const SINCE_3_9: &str = "remote.log.copy.disable";

/// What decides whether a broker falls back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FallbackRisk {
    pub has_dynamic_default: bool,
    /// Whether it has `log.retention.ms`, which the fault spares.
    pub has_retention_ms: bool,
}

fn is_affected_release(has_setting: impl Fn(&str) -> bool) -> bool {
    has_setting(UNTIL_4_0) && !has_setting(SINCE_3_9)
}

impl FallbackRisk {
    /// Asks a broker about itself and about any `topic`. It is `None` for a release without the fault.
    ///
    /// # Errors
    /// When the broker does not answer, or does not return the topic.
    pub async fn read(
        client: &impl ClusterClient,
        broker: i32,
        topic: &str,
    ) -> Result<Option<Self>, ClusterError> {
        let resources = [ConfigResource::Topic(topic.to_owned()), ConfigResource::Broker];
        let mut described = client.settings(broker, &resources, &[]).await?;
        let of_broker = last(&mut described);
        Self::from_settings(&last(&mut described)?, of_broker)
    }

    fn from_settings(
        of_topic: &[Setting],
        of_broker: Result<Vec<Setting>, ClusterError>,
    ) -> Result<Option<Self>, ClusterError> {
        let find = |name: &str| of_topic.iter().find(|setting| setting.name == name);
        if !is_affected_release(|name| find(name).is_some()) {
            return Ok(None);
        }
        let of_broker = match of_broker {
            // The topic shows the defaults that it does not override.
            Err(error) if error.is_denied() => Vec::new(),
            described => described?,
        };
        let is_of_logs = |setting: &&Setting| {
            TOPIC_KEYS
                .iter()
                .flat_map(|key| key.broker_names)
                .any(|default| default.name == setting.name)
        };
        let mut defaults = of_broker.iter().filter(is_of_logs).chain(of_topic);
        Ok(Some(Self {
            has_dynamic_default: defaults.any(|setting| {
                matches!(
                    setting.source,
                    Some(ConfigSource::DynamicBroker | ConfigSource::DynamicDefaultBroker)
                )
            }),
            // Hours and minutes are no synonyms of the topic's key.
            has_retention_ms: find(RETENTION_MS).is_some_and(|setting| setting.inherited.is_some()),
        }))
    }
}

impl BrokerSettings {
    /// Adds the fallback, if the broker may use it. It is asked only if that would differ from what it reports.
    pub(super) async fn read_fallback(
        &mut self,
        client: &impl ClusterClient,
        broker: i32,
        topic: &str,
    ) -> Result<(), ClusterError> {
        let differs = self
            .defaults
            .get(RETENTION_MS)
            .is_some_and(|ms| ms != FALLBACK_RETENTION_MS);
        if differs
            && is_affected_release(|name| self.defaults.contains_key(name))
            && let Some(risk) = Box::pin(FallbackRisk::read(client, broker, topic)).await?
            && risk.has_dynamic_default
            && !risk.has_retention_ms
        {
            let mut fallback = self.clone();
            fallback.is_fallback = true;
            fallback
                .defaults
                .insert(RETENTION_MS.to_owned(), FALLBACK_RETENTION_MS.to_owned());
            self.fallback = Some(Arc::new(fallback));
        }
        Ok(())
    }
}

impl SettingsOnBroker {
    /// The settings of a topic on a broker, and the same under the broker's fallback if it has one.
    pub(super) fn with_fallback(
        id: i32,
        overrides: &Arc<Overrides>,
        broker: &Arc<BrokerSettings>,
    ) -> impl Iterator<Item = Self> {
        std::iter::once(broker)
            .chain(&broker.fallback)
            .map(move |broker| Self {
                id,
                overrides: Arc::clone(overrides),
                broker: Arc::clone(broker),
            })
    }

    /// Whether its `retention.ms` is the fallback.
    pub(crate) fn inherits_fallback(&self) -> bool {
        self.broker.is_fallback && !self.overrides.contains_key(RETENTION_MS)
    }
}

#[cfg(test)]
mod tests {
    use tidemark_protocol::error_code::ErrorCode;

    use super::*;

    #[test]
    fn an_old_broker_that_fails_to_describe_itself_is_not_taken_to_be_sound() {
        let of_topic = [Setting {
            name: UNTIL_4_0.to_owned(),
            value: None,
            source: Some(ConfigSource::Default),
            inherited: None,
            synonyms: Vec::new(),
        }];
        let failing = |of_topic, code: ErrorCode| FallbackRisk::from_settings(of_topic, Err(code.into()));
        assert!(failing(&of_topic, ErrorCode::UnknownServerError).is_err());
        assert!(matches!(
            failing(&of_topic, ErrorCode::ClusterAuthorizationFailed),
            Ok(Some(_))
        ));
        assert_eq!(failing(&[], ErrorCode::UnknownServerError), Ok(None));
    }
}
