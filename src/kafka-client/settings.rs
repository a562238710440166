//! Settings of topics and brokers.
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use tidemark_core::keys::{RETENTION_MS, SEGMENT_MS};
use tidemark_protocol::admin::{ConfigSource, ConfigSynonym};

/// A setting as one broker has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// Kafka's key.
    pub name: String,
    /// The value in force; `None` for one that is unset or secret.
    pub value: Option<String>,
    /// The layer it comes from; `None` for one that Kafka 4.4 does not have.
    pub source: Option<ConfigSource>,
    /// The value that is in force once the topic has none of its own; `None` for one that is unset or secret.
    pub inherited: Option<String>,
    /// For a broker's default of logs, every value that it has under any name, the one in force first.
    pub synonyms: Vec<ConfigSynonym>,
}

/// `ConfigResource.Type` of Kafka.
pub(super) const TOPIC: i8 = 2;
pub(super) const BROKER: i8 = 4;

/// The code of [`ConfigSource::DynamicTopic`].
const OF_THE_TOPIC: i8 = 1;

/// Keys of a broker that stand for a key of topics in another unit, the one that applies first. Kafka does
/// not list them among the synonyms of the topic's key.
pub const DEFAULTS_IN_OTHER_UNITS: [(&str, &str); 3] = [
    ("log.retention.minutes", RETENTION_MS),
    ("log.retention.hours", RETENTION_MS),
    ("log.roll.hours", SEGMENT_MS),
];

impl Setting {
    /// Completes [`inherited`](Self::inherited) by the broker's values of `DEFAULTS_IN_OTHER_UNITS`.
    pub fn inherit(&mut self, of_broker: &[Self]) {
        if self.source != Some(ConfigSource::DynamicTopic) {
            self.inherited.clone_from(&self.value);
        }
        let mut defaults = DEFAULTS_IN_OTHER_UNITS
            .iter()
            .filter(|(_, key)| *key == self.name);
        let default = defaults.find_map(|(name, _)| {
            let setting = of_broker.iter().find(|setting| setting.name == *name)?;
            in_unit_of_topic(name, setting.value.as_deref()?)
        });
        self.inherited = self.inherited.take().or(default);
    }
}

/// The value of a broker's key as the key of a topic has it (`ServerTopicConfigSynonyms`).
fn in_unit_of_topic(name: &str, value: &str) -> Option<String> {
    let unit_ms = match name.rsplit('.').next() {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return Some(value.to_owned()),
    };
    let ms = value.parse::<i64>().ok()?;
    Some(if ms < 0 { ms } else { ms.saturating_mul(unit_ms) }.to_string())
}

fn source(code: i8) -> Option<ConfigSource> {
    match code {
        1 => Some(ConfigSource::DynamicTopic),
        2 => Some(ConfigSource::DynamicBroker),
        3 => Some(ConfigSource::DynamicDefaultBroker),
        4 => Some(ConfigSource::StaticBroker),
        5 => Some(ConfigSource::Default),
        _ => None,
    }
}

impl From<DescribeConfigsResourceResult> for Setting {
    fn from(answer: DescribeConfigsResourceResult) -> Self {
        // The first one applies.
        let below = answer
            .synonyms
            .iter()
            .find(|synonym| synonym.source != OF_THE_TOPIC);
        let synonyms = answer.synonyms.iter().filter(|_| answer.name.starts_with("log."));
        let synonyms = synonyms.filter_map(|synonym| {
            Some(ConfigSynonym {
                name: synonym.name.to_string(),
                value: synonym.value.as_ref().map(ToString::to_string),
                source: source(synonym.source)?,
            })
        });
        Self {
            name: answer.name.to_string(),
            inherited: below.and_then(|below| in_unit_of_topic(&below.name, below.value.as_ref()?)),
            value: answer.value.map(|value| value.to_string()),
            source: source(answer.config_source),
            synonyms: synonyms.collect(),
        }
    }
}
