//! A setting's value as written in a manifest.
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use tidemark_core::text::shortened;

/// A value as written: an integer, a string, or one of the two other scalars that some settings take. It
/// serializes to what it was read from.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum ConfigValue {
    /// `true`, `false`.
    Bool(bool),
    Int(i64),
    /// A whole number beyond 64 bits signed; no setting takes it.
    Large(u64),
    /// A number with a fraction or an exponent.
    Float(f64),
    /// Anything in quotes, or not a number.
    Text(String),
    /// Nothing, a list or a map; no setting takes it.
    Other(Value),
}

impl ConfigValue {
    /// The text that a setting's parser reads.
    pub fn text(&self) -> String {
        match self {
            Self::Bool(value) => value.to_string(),
            Self::Int(value) => value.to_string(),
            Self::Large(value) => value.to_string(),
            // `{:?}` keeps the point or the exponent, so that a float is never taken for an integer.
            Self::Float(value) => format!("{value:?}"),
            Self::Text(value) => value.clone(),
            Self::Other(value) => value.to_string(),
        }
    }

    /// The text of a single value.
    ///
    /// # Errors
    /// What to write instead of something else.
    pub fn scalar(&self) -> Result<String, String> {
        match self {
            Self::Other(Value::Null) => Err("has no value: write one, or remove the line".to_owned()),
            Self::Other(_) => Err("must be a single value, not a list or a map".to_owned()),
            single => Ok(single.text()),
        }
    }
}

impl fmt::Display for ConfigValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(value) => write!(formatter, "{:?}", shortened(value)),
            Self::Other(_) => Ok(()),
            other => formatter.write_str(&other.text()),
        }
    }
}

impl From<&str> for ConfigValue {
    fn from(value: &str) -> Self {
        Self::Text(value.to_owned())
    }
}

impl From<i64> for ConfigValue {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

/// Anything is read: one Topic with a list where a value belongs must not keep the operator from reading the
/// others.
impl<'de> Deserialize<'de> for ConfigValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        Ok(match value {
            Value::Bool(value) => Self::Bool(value),
            Value::String(text) => Self::Text(text),
            Value::Number(number) => match (number.as_i64(), number.as_u64()) {
                (Some(value), _) => Self::Int(value),
                (None, Some(value)) => Self::Large(value),
                _ => Self::Float(number.as_f64().unwrap_or(f64::NAN)),
            },
            other => Self::Other(other),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_goes_out_as_it_came_in() {
        for json in [
            "604800000",
            "\"604800000\"",
            "\"7d\"",
            "-1",
            "true",
            "0.5",
            "18446744073709551615",
        ] {
            let value: ConfigValue = serde_json::from_str(json).expect(json);
            assert_eq!(serde_json::to_string(&value).expect(json), json);
        }
        for json in ["[1]", "null", r#"{"a":1}"#] {
            let value: ConfigValue = serde_json::from_str(json).expect("one bad value hides no Topic");
            assert_eq!(serde_json::to_string(&value).expect(json), json);
            assert!(value.scalar().is_err());
        }
    }

    #[test]
    fn a_float_is_never_read_as_an_integer() {
        let value: ConfigValue = serde_saphyr::from_str("6.048e+08").expect("yaml");
        assert_eq!(value.text(), "604800000.0");
        assert!(tidemark_core::keys::parse_with_units("retention.ms", &value.text()).is_err());
    }
}
