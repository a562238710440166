//! The parts of the resource's schema that a derive cannot write: settings that are integers or strings with
//! a unit, with their ranges as rules that the API server checks.
//!
//! The cost of a CEL rule is estimated beforehand, and that shapes the rules: a string of an
//! integer-or-string field counts as three megabytes long, so a rule that traverses it (`matches`) does not
//! fit in the budget once it is part of a list. The rules here check single characters (`charAt`) and compare
//! with short constants (`size`, `endsWith`, `>=` on text of equal length), which costs next to nothing and
//! is exact. Up to Kubernetes 1.33 `type(self) == int` counts as a traversal too; `type(self) in [int]` does
//! not.
use kube::core::Rule;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};
use tidemark_core::deletion::DELETION_DELAY_MS;
use tidemark_core::keys::{ConfigType, REMOTE_STORAGE_ENABLE, TOPIC_KEYS, TopicKey, Unit};
use tidemark_core::keys::{allowed, spec_range};
use tidemark_core::names;
use tidemark_core::spec_rules::{MAX_AGE_MS, MIN_AGE_MS, OLDER_THAN_MS};
use tidemark_core::units::{DURATION_UNITS, SIZE_UNITS};

use super::{engine_rules, key_rules};

/// The most partitions that a Topic can ask for.
pub const MOST_PARTITIONS: i64 = 100_000;
/// The most partitions with settings of their own.
pub(crate) const MAX_OVERRIDES: usize = 1_000;
/// The most groups in `required` and in `ignored`.
pub(crate) const MOST_GROUPS: usize = 256;
/// The most readers in `declared`.
pub(crate) const MAX_DECLARED: usize = 16;
/// How often a cluster can be polled, ms.
pub const POLL_MS: (i64, i64) = (1_000, 3_600_000);
/// The longest group name.
pub(crate) const MAX_GROUP_LENGTH: usize = 255;

/// The range of `behindAtMost`, ms, except 0.
pub(crate) const BEHIND_AT_MOST: (i64, i64) = (-1, i64::MAX);
/// Why `behindAtMost` is not 0.
pub(crate) const NEVER_BEHIND: &str =
    "cannot be 0: allowed is a time such as 2d, or -1 for a reader from the start";

/// `spec.topicName`.
pub fn topic_name(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "string",
        "minLength": 1,
        "maxLength": names::MAX_LENGTH,
        "x-kubernetes-validations": [{
            "rule": "self != '.' && self != '..'",
            "message": "spec.topicName cannot be '.' or '..'",
        }, {
            "rule": format!("self.matches('{}')", names::PATTERN),
            "message": "allowed are ASCII letters, digits, '.', '_' and '-'",
            "messageExpression": format!(
                "\"'%s': character %d is '%s'; allowed are ASCII letters, digits, '.', '_' and '-'\".format([self, self.indexOf(self.find('{0}')) + 1, self.find('{0}')])",
                "[^a-zA-Z0-9._-]"
            ),
        }],
    })
}

/// `spec.partitions`.
pub fn partitions(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "integer", "format": "int32", "minimum": 1, "maximum": MOST_PARTITIONS,
        "x-kubernetes-validations": [{
            "rule": "self >= oldSelf",
            "message": "spec.partitions cannot go down: the records of the removed partitions would be lost",
            "messageExpression":
                "'spec.partitions cannot go down from %d to %d: the records of the removed partitions would be lost'.format([oldSelf, self])",
        }],
    })
}

/// An optional field of an enum. Derived, it would have the description of the type instead of its own, which
/// says what each value means.
pub(super) fn choice<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let derived = T::json_schema(generator);
    let variants = derived.get("oneOf").and_then(Value::as_array).into_iter();
    let values: Vec<&Value> = variants
        .flatten()
        .filter_map(|variant| variant.get("const"))
        .collect();
    json_schema!({"type": "string", "enum": values, "nullable": true})
}

/// `spec.config`.
pub fn config(_: &mut SchemaGenerator) -> Schema {
    config_schema(true, &key_rules::of_topic())
}

/// `spec.partitionConfig`.
pub fn partition_config(_: &mut SchemaGenerator) -> Schema {
    let config = config_schema(false, &[key_rules::of_partition()]);
    json_schema!({
        "type": "array",
        "maxItems": MAX_OVERRIDES,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["partition"],
        "items": {
            "type": "object",
            "required": ["partition"],
            "properties": {
                "partition": {
                    "type": "integer",
                    "format": "int32",
                    "minimum": 0,
                    "maximum": MOST_PARTITIONS - 1,
                    "description": "The partition, counted from 0.",
                },
                "config": described(config, "Settings of the partition; the same keys as in spec.config."),
            },
        },
    })
}

/// `spec.readers.headroom` and `spec.trim.readFor`.
pub fn headroom(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, (0, i64::MAX)))
}

/// `spec.trim.olderThan`.
pub fn older_than(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, OLDER_THAN_MS))
}

/// `spec.maxAge`.
pub fn max_age(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, MAX_AGE_MS))
}

/// `spec.minAge`.
pub fn min_age(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, MIN_AGE_MS))
}

/// `topics` of an entry of `spec.rules` of a KafkaCluster.
pub(crate) fn topic_patterns(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "minItems": 1,
        "maxItems": 1_000,
        "items": {"type": "string", "pattern": "^[-a-zA-Z0-9._*]{1,249}$"},
    })
}

/// `spec.deletionDelay`.
pub fn deletion_delay(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, DELETION_DELAY_MS))
}

/// An object that only the operator reads.
pub(crate) fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// `spec.poll` of a KafkaCluster.
pub fn poll(_: &mut SchemaGenerator) -> Schema {
    Schema::from(whole_number(Unit::Ms, POLL_MS))
}

/// `spec.bootstrapServers`.
pub fn bootstrap_servers(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "minItems": 1,
        "maxItems": 64,
        "items": {"type": "string", "maxLength": 300, "pattern": "^([a-zA-Z0-9._-]*://)?(\\[[0-9a-fA-F:.]+\\]|[a-zA-Z0-9._-]+):[0-9]{1,5}$"},
    })
}

/// `spec.sasl.tokenFile`. A user who can create a KafkaCluster must not have the operator send other files of
/// its own, such as its token for the API server.
pub fn token_file(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "maxLength": 300, "pattern": "^/var/run/secrets/tidemark/[a-zA-Z0-9_-][a-zA-Z0-9._-]*$"})
}

/// `spec.topicsFrom`: one of two words, or a list of names. The API server takes no type for that, so each
/// rule is about one form.
pub fn topics_from(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "x-kubernetes-preserve-unknown-fields": true,
        "pattern": "^(Same|All)$",
        "maxItems": MOST_GROUPS,
    })
}

/// `spec.topicNames` of a KafkaCluster.
pub fn topic_names(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 10_000,
        "additionalProperties": {
            "type": "array",
            "maxItems": 1_000,
            "items": {"type": "string", "pattern": "^[-a-zA-Z0-9._*]{1,249}$"},
        },
    })
}

/// `spec.readers.required`.
pub(crate) fn required_readers(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": MOST_GROUPS,
        "x-kubernetes-list-type": "set",
        "items": {"type": "string", "minLength": 1, "maxLength": MAX_GROUP_LENGTH},
    })
}

/// `spec.readers.ignored`.
pub(crate) fn ignored_readers(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": MOST_GROUPS,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["group"],
        "items": {
            "type": "object",
            "required": ["group"],
            "properties": {
                "group": {
                    "type": "string", "minLength": 1, "maxLength": MAX_GROUP_LENGTH,
                    "description": "Name of a consumer group; * stands for any characters.",
                },
                "reason": {
                    "type": "string", "maxLength": 1024,
                    "description": "Why the group is ignored; a note for people.",
                },
            },
        },
    })
}

/// `spec.readers.declared`.
pub fn declared_readers(_: &mut SchemaGenerator) -> Schema {
    let mut number = whole_number(Unit::Ms, BEHIND_AT_MOST);
    if let Some(Value::Array(rules)) = number.get_mut("x-kubernetes-validations") {
        let rule = "type(self) in [int] ? self != 0 : !self.startsWith('0') && !self.startsWith('-0')";
        rules.push(json!({"rule": rule, "message": NEVER_BEHIND}));
    }
    let behind_at_most = described(
        Schema::from(number),
        "The reader has read every record older than this; in milliseconds or with a unit: 2d. With -1 it \
         reads the topic from the start at each restart, and blocks every lowering of retention and the \
         deletion of the topic.",
    );
    json_schema!({
        "type": "array",
        "maxItems": MAX_DECLARED,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
        "items": {
            "type": "object",
            "required": ["name", "behindAtMost"],
            "properties": {
                "name": {
                    "type": "string", "minLength": 1, "maxLength": MAX_GROUP_LENGTH,
                    "description": "Name of the reader in messages.",
                },
                "behindAtMost": behind_at_most,
            },
        },
    })
}

/// `status.ownedKeys`.
pub fn owned_keys(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": 100,
        "x-kubernetes-list-type": "set",
        "items": {"type": "string", "maxLength": 255},
    })
}

/// A time in RFC 3339.
pub(crate) fn date_time(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "format": "date-time"})
}

/// `status.conditions`, as `metav1.Condition`.
pub fn conditions(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": 16,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
        "items": {
            "type": "object",
            "required": ["type", "status", "lastTransitionTime", "reason", "message"],
            "properties": {
                "type": {"type": "string", "maxLength": 316, "description": "Type of the condition."},
                "status": {
                    "type": "string", "enum": ["True", "False", "Unknown"],
                    "description": "True, False or Unknown.",
                },
                "observedGeneration": {
                    "type": "integer", "format": "int64", "minimum": 0,
                    "description": "Generation of the resource that it is about.",
                },
                "lastTransitionTime": {
                    "type": "string", "format": "date-time",
                    "description": "When the status last changed.",
                },
                "reason": {
                    "type": "string", "minLength": 1, "maxLength": 1024,
                    "pattern": "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
                    "description": "Why, in one word; `tidemark explain REASON` says what to do.",
                },
                "message": {"type": "string", "maxLength": 32768, "description": "Why, in a sentence."},
            },
        },
    })
}

fn described(schema: Schema, description: &str) -> Value {
    let mut value = schema.to_value();
    if let Some(object) = value.as_object_mut() {
        object.insert("description".to_owned(), json!(description));
    }
    value
}

/// The object of all keys. `spec.config` has the descriptions, and takes what a Kafka cluster may;
/// `spec.partitionConfig` is the engine's alone.
fn config_schema(of_topic: bool, rules: &[Rule]) -> Schema {
    let mut properties = Map::new();
    for key in TOPIC_KEYS {
        let mut property = key_schema(key);
        if of_topic {
            property = engine_rules::wider_schema(key).unwrap_or(property);
            property.insert("description".to_owned(), json!(description(key)));
        }
        properties.insert(key.name.to_owned(), Value::Object(property));
    }
    for wrong in key_rules::mistakes() {
        // Without a type: a stored Topic can have any value here.
        let any = json_schema!({"x-kubernetes-preserve-unknown-fields": true});
        let property = if of_topic {
            described(any, &format!("Not a topic setting: {}.", wrong.hint))
        } else {
            any.to_value()
        };
        properties.insert(wrong.name.clone(), property);
    }
    json_schema!({
        "type": "object",
        "properties": properties,
        "x-kubernetes-preserve-unknown-fields": true,
        "x-kubernetes-validations": rules,
    })
}

/// The description of a key in `kubectl explain`.
fn description(key: &TopicKey) -> String {
    let mut text = key.doc.to_owned();
    if let Some(default) = key.default.filter(|default| !default.is_empty()) {
        text.push_str(&format!(" Default: {}.", shown(key, default)));
    }
    let unit = match key.unit {
        Unit::Ms => " Milliseconds, or with a unit: ms, s, m, h, d, w.",
        Unit::Bytes => " Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.",
        Unit::Records => " Records.",
        Unit::None => "",
    };
    text.push_str(unit);
    if !key.acted_on {
        text.push_str(" Stored and shown; this engine does not act on it.");
    }
    text
}

/// A default in the key's own unit, and as people write it.
fn shown(key: &TopicKey, default: &str) -> String {
    match key.display(default) {
        short if short == default => short,
        short => format!("{default} ({short})"),
    }
}

pub(super) fn key_schema(key: &TopicKey) -> Map<String, Value> {
    let schema = match key.kind {
        ConfigType::Int if key.name == "compression.gzip.level" => {
            let levels = [-1, 1, 2, 3, 4, 5, 6, 7, 8, 9];
            let texts = levels.iter().map(|level| json!(level.to_string()));
            let all: Vec<Value> = levels.iter().map(|level| json!(level)).chain(texts).collect();
            json!({"x-kubernetes-int-or-string": true, "enum": all})
        }
        ConfigType::Int | ConfigType::Long => return whole_number(key.unit, spec_range(key)),
        ConfigType::Double => json!({
            "x-kubernetes-preserve-unknown-fields": true,
            "minimum": key.min.unwrap_or(0),
            "maximum": key.max.unwrap_or(1),
            "maxLength": 24,
        }),
        ConfigType::Boolean => json!({
            "x-kubernetes-preserve-unknown-fields": true,
            "enum": if key.name == REMOTE_STORAGE_ENABLE {
                json!([false, "false"])
            } else {
                json!([true, false, "true", "false"])
            },
        }),
        ConfigType::String => json!({"type": "string", "enum": key.allowed}),
        ConfigType::List if key.allowed.is_empty() => json!({"type": "string", "maxLength": 32_767}),
        ConfigType::List => {
            json!({"type": "string", "enum": ["", "compact", "delete", "compact,delete", "delete,compact"]})
        }
    };
    schema.as_object().cloned().unwrap_or_default()
}

/// An integer, or a string of one with a unit, within a range.
pub(super) fn whole_number(unit: Unit, (min, max): (i64, i64)) -> Map<String, Value> {
    let units = units_of(unit);
    let mut schema = Map::new();
    schema.insert("x-kubernetes-int-or-string".to_owned(), json!(true));
    if min > i64::MIN {
        schema.insert("minimum".to_owned(), json!(min));
    }
    if max < i64::MAX {
        schema.insert("maximum".to_owned(), json!(max));
    }
    schema.insert("maxLength".to_owned(), json!(MAX_NUMBER_LENGTH));
    schema.insert(
        "x-kubernetes-validations".to_owned(),
        json!([{
            "rule": format!("type(self) in [int] || {} && ({})", form_rule(units, min), range_rule(units, min, max)),
            "message": allowed(unit, (min, max)),
            // Not every API server prints the value of an integer-or-string field by itself.
            "messageExpression": format!("'\"%s\": {}'.format([self])", allowed(unit, (min, max))),
        }]),
    );
    schema
}

/// The longest text of a number with its unit.
const MAX_NUMBER_LENGTH: usize = 24;

/// The rule that the text is digits without a leading zero and at most one unit; or, where negative numbers mean
/// something, a minus and digits.
fn form_rule(units: &[(&str, i64)], min: i64) -> String {
    let ends = |length: usize| {
        let of_length = units.iter().filter(|(unit, _)| unit.len() == length);
        let ends: Vec<String> = of_length
            .map(|(unit, _)| format!("self.endsWith('{unit}')"))
            .collect();
        (!ends.is_empty()).then(|| format!("{} ? {length} : ", ends.join(" || ")))
    };
    let unit = format!("{}{}0", ends(2).unwrap_or_default(), ends(1).unwrap_or_default());
    let places: Vec<String> = (0..MAX_NUMBER_LENGTH).map(|place| place.to_string()).collect();
    let sign = if min < 0 {
        "self.startsWith('-') ? 1 : 0"
    } else {
        "0"
    };
    // `u` is the length of the unit, `n` that of the sign, `i` a place in the text; a sign and a unit exclude
    // each other.
    format!(
        "[{unit}].all(u, [{sign}].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && \
         [{}].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9')))",
        places.join(",")
    )
}

/// The suffixes that a number may have, each with its factor.
pub fn units_of(unit: Unit) -> &'static [(&'static str, i64)] {
    match unit {
        Unit::Ms => DURATION_UNITS,
        Unit::Bytes => SIZE_UNITS,
        Unit::Records | Unit::None => &[],
    }
}

/// The range as a rule over the text, which [`form_rule`] has found to be digits without leading zeros and a
/// unit: of two such texts with the same unit the longer one is the greater, and among equally long ones the
/// order is alphabetical.
fn range_rule(units: &[(&str, i64)], min: i64, max: i64) -> String {
    let mut rule = String::new();
    for (unit, factor) in units {
        let least = if min <= 0 { 0 } else { (min - 1) / factor + 1 };
        rule.push_str(&format!(
            "self.endsWith('{unit}') ? {} : ",
            within(unit, least, max / factor)
        ));
    }
    let plain = within("", min.max(0), max);
    if min >= 0 {
        return format!("{rule}{plain}");
    }
    // A negative number is further from zero the longer its text is.
    let lowest = min.unsigned_abs().to_string();
    let size = lowest.len() + 1;
    format!(
        "{rule}self.startsWith('-') ? (size(self) < {size} || size(self) == {size} && self <= '-{lowest}') : {plain}"
    )
}

fn within(unit: &str, least: i64, most: i64) -> String {
    let (low, high) = (least.to_string(), most.to_string());
    let size = |digits: &str| digits.len() + unit.len();
    let upper = format!(
        "(size(self) < {0} || size(self) == {0} && self <= '{high}{unit}')",
        size(&high)
    );
    if least <= 0 {
        return upper;
    }
    format!(
        "(size(self) > {0} || size(self) == {0} && self >= '{low}{unit}') && {upper}",
        size(&low)
    )
}
