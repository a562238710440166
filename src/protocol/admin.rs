//! The arguments of administrative requests, as the broker takes them and the client sends them.
use crate::creator::Creator;

/// A topic to be created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name; Kafka's naming and collision rules apply.
    pub name: String,
    /// How many partitions; `None` for the engine's default (`num.partitions`).
    pub partitions: Option<i32>,
    /// Settings by Kafka's topic key; a null value is INVALID_CONFIG.
    pub config: Vec<(String, Option<String>)>,
    /// Who creates it, for limits.
    pub made_by: Option<Creator>,
}

/// Where a value comes from (Kafka's `ConfigEntry.ConfigSource`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    DynamicTopic = 1,
    /// Set on this broker at run time.
    DynamicBroker = 2,
    /// Set for all brokers at run time.
    DynamicDefaultBroker = 3,
    StaticBroker = 4,
    Default = 5,
}

/// One layer's value of a setting, under that layer's key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The key in that layer, such as `log.retention.ms`.
    pub name: String,
    pub value: Option<String>,
    pub source: ConfigSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigResource {
    /// A topic by name.
    Topic(String),
    Broker,
    BrokerDefaults,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEdit {
    pub name: String,
    pub operation: ConfigOperation,
    /// The operand; null in a SET is INVALID_REQUEST.
    pub value: Option<String>,
}

/// The operations of KIP-339.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigOperation {
    Set,
    /// Back to the next layer's value.
    Delete,
    Append,
    Subtract,
}
