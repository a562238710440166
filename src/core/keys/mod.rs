//! Every topic setting of Kafka 4.4, and one that Kafka lacks: type, default, range, and the broker settings
//! behind it.
//!
//! One table drives the schema of the Topic resource, the wire's config APIs, the engine's settings and the
//! hints in error messages. Names, types, defaults and ranges are those of `LogConfig`; broker names those of
//! `ServerTopicConfigSynonyms`.
use std::collections::BTreeMap;
use std::sync::LazyLock;

use thiserror::Error;

use super::{suggestions, units};
use crate::text::shortened;

pub(crate) mod choices;
pub mod effects;
mod names;
mod table;
pub use names::*;
pub use table::{TOPIC_KEYS, TopicSettings};

/// Settings of one layer: Kafka's key to its canonical text.
pub type Overrides = BTreeMap<String, String>;

/// The type of a setting's value, with the numbers of Kafka's `DescribeConfigsResponse.ConfigType`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[repr(i8)]
pub enum ConfigType {
    /// `true` or `false`, in any case.
    Boolean = 1,
    String = 2,
    /// 32 bits, signed.
    Int = 3,
    /// 64 bits, signed.
    Long = 5,
    Double = 6,
    /// Comma-separated members.
    List = 7,
}

impl ConfigType {
    /// The name in Kafka's error texts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Int => "INT",
            Self::Long => "LONG",
            Self::Double => "DOUBLE",
            Self::Boolean => "BOOLEAN",
            Self::String => "STRING",
            Self::List => "LIST",
        }
    }
}

/// What a number counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Unit {
    /// Milliseconds; a manifest may use `7d`, `36h`, `90s`, `500ms`.
    Ms,
    /// Bytes; a manifest may use `2Gi`, `256Mi`, `1G`.
    Bytes,
    Records,
    /// A plain number, or no number.
    None,
}

/// A broker setting that gives a topic setting its default, and how its value converts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerName {
    pub name: &'static str,
    /// What its value is multiplied with to give the topic setting's unit: 1, or minutes or hours in
    /// milliseconds.
    pub factor: i64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct TopicKey {
    /// Kafka's name; ours begin with `tidemark.`.
    pub name: &'static str,
    /// Type of the value.
    pub kind: ConfigType,
    /// Canonical text of the default; `None` where Kafka's default is null, and for what Kafka does not have:
    /// such a key shows up only where it is set.
    pub default: Option<&'static str>,
    /// Smallest number allowed; `None` is the least of the type.
    pub min: Option<i64>,
    /// Largest number allowed; `None` is the greatest of the type.
    pub max: Option<i64>,
    /// The values (or list members) allowed; empty is any.
    pub allowed: &'static [&'static str],
    /// Broker settings in order of priority; only the first can be changed on a running broker.
    pub broker_names: &'static [BrokerName],
    /// What the number counts.
    pub unit: Unit,
    /// Whether this engine acts on it (else it is stored, checked and described only).
    pub acted_on: bool,
    /// What it does, for `kubectl explain` and the Kafka tools.
    pub doc: &'static str,
}

/// A value that a setting does not take.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidValue {
    /// No setting of this name.
    #[error("Unknown topic config name: {name}{}", hint.as_ref().map(|hint| format!("; {hint}")).unwrap_or_default())]
    UnknownKey {
        name: String,
        /// What to write instead, as a clause.
        hint: Option<String>,
    },
    /// The text is no value of the type, or out of range.
    #[error("Invalid value {value} for configuration {key}: {bound}")]
    Value {
        /// Kafka's name of the setting.
        key: &'static str,
        value: String,
        /// The rule that it breaks, with the bound.
        bound: String,
    },
    /// Two settings that exclude each other.
    #[error("{0}")]
    Together(String),
}

impl InvalidValue {
    /// The setting it is about, where it is about one.
    pub fn key(&self) -> Option<&str> {
        match self {
            Self::UnknownKey { name, .. } => Some(name),
            Self::Value { key, .. } => Some(key),
            Self::Together(_) => None,
        }
    }
}

/// The range that a manifest may use: Kafka's, but no negative numbers beside the ones that mean something.
pub fn spec_range(key: &TopicKey) -> (i64, i64) {
    let (min, max) = key.range().unwrap_or((i64::MIN, i64::MAX));
    if key.name == "retention.bytes" {
        (-1, max)
    } else {
        (min, max)
    }
}

/// The allowed range of a number, in the words of the API server and the operator.
pub fn allowed(unit: Unit, (min, max): (i64, i64)) -> String {
    let units = match unit {
        Unit::Ms => " (ms), or one with a unit of ms, s, m, h, d, w, such as 36h",
        Unit::Bytes => " (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi",
        Unit::Records => " (records)",
        Unit::None => "",
    };
    format!("allowed is a whole number from {min} to {max}{units}")
}

/// Reads a number as the schema allows it.
///
/// # Errors
/// Why it is invalid, what was meant, and what is allowed; the text follows the field and the value.
pub fn parse_number(text: &str, unit: Unit, (min, max): (i64, i64)) -> Result<i64, String> {
    let read = match unit {
        Unit::Ms => units::parse_duration_ms(text),
        Unit::Bytes => units::parse_bytes(text),
        Unit::Records | Unit::None => units::parse_count(text),
    };
    let wrong = match read {
        Ok(value) if (min..=max).contains(&value) => return Ok(value),
        Ok(value) if value < min => "is too low".to_owned(),
        Ok(_) => "is too high".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(format!("{wrong}; {}", allowed(unit, (min, max))))
}

pub fn topic_key(name: &str) -> Option<&'static TopicKey> {
    TOPIC_KEYS.iter().find(|key| key.name == name)
}

/// The setting of this name, or an error that suggests the right one.
///
/// # Errors
/// [`InvalidValue::UnknownKey`].
pub fn find(name: &str) -> Result<&'static TopicKey, InvalidValue> {
    topic_key(name).ok_or_else(|| InvalidValue::UnknownKey {
        name: shortened(name),
        hint: hint(name),
    })
}

/// Reads a value by Kafka's rules (`ConfigDef.parseType` and the validator), without units, and gives its
/// canonical text: ` 7000 ` is `7000`, `TRUE` is `true`, `0` is `0.0` for a double.
///
/// # Errors
/// Unknown names and values out of range or not of the type.
pub fn parse(name: &str, text: &str) -> Result<String, InvalidValue> {
    find(name)?.parse(text)
}

/// As [`parse`], and with units for milliseconds and bytes: `7d`, `2Gi`.
///
/// # Errors
/// As [`parse`].
pub fn parse_with_units(name: &str, text: &str) -> Result<String, InvalidValue> {
    find(name)?.parse_with_units(text)
}

/// A value of a setting for people: `7d`, `1Gi`.
pub fn shown(name: &str, value: &str) -> String {
    topic_key(name).map_or_else(|| shortened(value), |key| key.display(value))
}

/// A value in force for people, which a clamp may have computed: `~5d 31m`. It cannot be parsed again.
pub fn shown_in_force(name: &str, value: &str) -> String {
    match value.parse() {
        Ok(ms) if name == RETENTION_MS && (1..i64::MAX).contains(&ms) => units::show_limit_ms(ms),
        _ => shown(name, value),
    }
}

/// The change of such a value: `30d → ~5d 31m`. It is exact where both values would look alike.
pub fn shown_change(name: &str, from: &str, to: &str) -> String {
    let [from, to] = match [from, to].map(|value| shown_in_force(name, value)) {
        [before, after] if before == after => [from, to].map(|value| shown(name, value)),
        distinct => distinct,
    };
    format!("{from} → {to}")
}

impl TopicKey {
    /// A canonical value for people: `7d`, `1Gi`.
    pub fn display(&self, value: &str) -> String {
        match (self.unit, value.parse::<i64>()) {
            (Unit::Ms, Ok(value)) if value > 0 && value < i64::MAX => units::show_duration_ms(value),
            (Unit::Bytes, Ok(value)) if value > 0 => units::show_bytes(value),
            _ => value.to_owned(),
        }
    }

    /// The error for a value that breaks the rule `bound`.
    pub(super) fn invalid(&self, value: &str, bound: impl Into<String>) -> InvalidValue {
        InvalidValue::Value {
            key: self.name,
            value: shortened(value),
            bound: bound.into(),
        }
    }

    /// Smallest and largest number of the type and range; `None` unless the value is a whole number.
    pub fn range(&self) -> Option<(i64, i64)> {
        let (least, greatest) = match self.kind {
            ConfigType::Int => (i64::from(i32::MIN), i64::from(i32::MAX)),
            ConfigType::Long => (i64::MIN, i64::MAX),
            _ => return None,
        };
        Some((self.min.unwrap_or(least), self.max.unwrap_or(greatest)))
    }

    /// See [`parse`].
    ///
    /// # Errors
    /// Values out of range or not of the type.
    pub fn parse(&self, text: &str) -> Result<String, InvalidValue> {
        let trimmed = text.trim();
        match self.kind {
            ConfigType::Int | ConfigType::Long => {
                let not_a_number =
                    || self.invalid(text, format!("Not a number of type {}", self.kind.name()));
                let value: i64 = trimmed.parse().map_err(|_| not_a_number())?;
                if self.kind == ConfigType::Int && i32::try_from(value).is_err() {
                    return Err(not_a_number());
                }
                self.in_range(value, text)
            }
            ConfigType::Double => self.parse_double(text),
            ConfigType::Boolean => match trimmed.to_ascii_lowercase().as_str() {
                canonical @ ("true" | "false") => Ok(canonical.to_owned()),
                _ => Err(self.invalid(text, "Expected value to be either true or false")),
            },
            ConfigType::String if self.allowed.contains(&text) => Ok(text.to_owned()),
            ConfigType::String => Err(self.invalid(
                text,
                format!("String must be one of: {}", self.allowed.join(", ")),
            )),
            ConfigType::List => self.parse_list(text),
        }
    }

    /// See [`parse_with_units`].
    ///
    /// # Errors
    /// Values out of range, not of the type, or with an unknown unit.
    pub fn parse_with_units(&self, text: &str) -> Result<String, InvalidValue> {
        let counts =
            matches!(self.kind, ConfigType::Int | ConfigType::Long) && self.name != "compression.gzip.level";
        if counts {
            return parse_number(text, self.unit, spec_range(self))
                .map(|value| value.to_string())
                .map_err(|message| self.invalid(text, format!("Value {message}")));
        }
        let canonical = self.parse(text)?;
        // The forms that only Kafka's own tools take (`TRUE`, `delete,delete`, `1e-3`) are refused by the
        // schema as well.
        let plain =
            self.kind == ConfigType::Double && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        if canonical == text || plain {
            return Ok(canonical);
        }
        Err(self.invalid(text, format!("Value must be written {canonical:?}")))
    }

    /// Checks the bounds; the functions answer whether the value is below or above one.
    fn check_bounds(
        &self,
        text: &str,
        is_below: impl Fn(i64) -> bool,
        is_above: impl Fn(i64) -> bool,
    ) -> Result<(), InvalidValue> {
        let bound = match (self.min, self.max) {
            (Some(min), _) if is_below(min) => format!("Value must be at least {min}"),
            (_, Some(max)) if is_above(max) => format!("Value must be no more than {max}"),
            _ => return Ok(()),
        };
        Err(self.invalid(text, bound))
    }

    fn in_range(&self, value: i64, text: &str) -> Result<String, InvalidValue> {
        self.check_bounds(text, |min| value < min, |max| value > max)?;
        if value == 0 && self.name == "compression.gzip.level" {
            return Err(self.invalid(text, "Value must be between 1 and 9 or equal to -1"));
        }
        Ok(value.to_string())
    }

    fn parse_double(&self, text: &str) -> Result<String, InvalidValue> {
        let number = text.trim();
        let plain = number
            .bytes()
            .all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'e' | b'E' | b'+' | b'-'));
        let value = number
            .parse::<f64>()
            .ok()
            .filter(|value| plain && value.is_finite())
            .ok_or_else(|| self.invalid(text, format!("Not a number of type {}", self.kind.name())))?;
        // The only doubles of Kafka's topic settings are ratios, so whole bounds are exact as f64.
        self.check_bounds(text, |min| value < min as f64, |max| value > max as f64)?;
        Ok(java_double(value))
    }

    fn parse_list(&self, text: &str) -> Result<String, InvalidValue> {
        let trimmed = text.trim();
        if trimmed.is_empty() {
            return Ok(String::new());
        }
        let mut members: Vec<&str> = Vec::new();
        for member in trimmed.split(',').map(str::trim) {
            if member.is_empty() {
                return Err(self.invalid(text, "Configuration values must not be empty"));
            }
            let known = if self.allowed.is_empty() {
                is_throttled_replica(member) || trimmed == "*"
            } else {
                self.allowed.contains(&member)
            };
            if !known {
                let bound = if self.allowed.is_empty() {
                    "Must be '*' or a comma-separated list of partition:broker pairs".to_owned()
                } else {
                    format!("String must be one of: {}", self.allowed.join(", "))
                };
                return Err(self.invalid(text, bound));
            }
            if !members.contains(&member) {
                members.push(member);
            }
        }
        Ok(members.join(","))
    }
}

fn is_throttled_replica(member: &str) -> bool {
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    member
        .split_once(':')
        .is_some_and(|(partition, broker)| digits(partition) && digits(broker))
}

/// A double as Java prints it: `0.5`, `0.0`, `1.0E-5`.
fn java_double(value: f64) -> String {
    let magnitude = value.abs();
    if magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{value:?}");
    }
    let text = format!("{value:e}");
    match text.split_once('e') {
        Some((mantissa, exponent)) if mantissa.contains('.') => format!("{mantissa}E{exponent}"),
        Some((mantissa, exponent)) => format!("{mantissa}.0E{exponent}"),
        None => text,
    }
}

/// A name that is written where a topic setting belongs although it is none: a broker setting, a setting that
/// Kafka has dropped, or another tool's spelling.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongName {
    /// As it is written by mistake.
    pub name: String,
    /// What to do instead, as a clause.
    pub hint: String,
}

/// Every wrong name that is known by heart, in alphabetical order: broker names that are not topic names as
/// well, dropped settings, frequent misspellings, and the camel-case forms of other resources.
pub fn wrong_names() -> &'static [WrongName] {
    static NAMES: LazyLock<Vec<WrongName>> = LazyLock::new(collect_wrong_names);
    &NAMES
}

fn collect_wrong_names() -> Vec<WrongName> {
    let mut wrong: Vec<WrongName> = Vec::new();
    for key in TOPIC_KEYS {
        for broker in key.broker_names {
            if topic_key(broker.name).is_some() {
                continue;
            }
            let unit = match broker.factor {
                1 => "",
                60_000 => ", in milliseconds or with a unit such as 90m",
                _ => ", in milliseconds or with a unit such as 36h",
            };
            wrong.push(WrongName {
                name: broker.name.to_owned(),
                hint: format!("that is the broker's name, on a topic write {}{unit}", key.name),
            });
        }
    }
    for (name, hint) in table::DROPPED {
        wrong.push(WrongName {
            name: (*name).to_owned(),
            hint: (*hint).to_owned(),
        });
    }
    wrong.extend(table::MISSPELT.iter().map(|(name, meant)| WrongName {
        name: (*name).to_owned(),
        hint: format!("did you mean {meant}?"),
    }));
    wrong.sort_by(|one, other| one.name.cmp(&other.name));
    wrong.dedup_by(|one, other| one.name == other.name);
    wrong
}

/// What to write instead of an unknown name, where that is clear.
pub fn hint(name: &str) -> Option<String> {
    if let Some(wrong) = wrong_names()
        .iter()
        .find(|wrong| wrong.name.eq_ignore_ascii_case(name))
    {
        return Some(wrong.hint.clone());
    }
    let known = TOPIC_KEYS.iter().map(|key| key.name);
    suggestions::meant(name, known).map(|known| format!("did you mean {known}?"))
}

#[cfg(test)]
mod tests;
