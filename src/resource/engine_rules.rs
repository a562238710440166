//! The values that the API server takes for a Kafka cluster and refuses for the engine.
//!
//! A property of `spec.config` cannot see `spec.clusterRef`. So it has the wider schema, and `spec` adds the
//! engine's. That is `anyOf` wherever possible: it costs nothing of the budget of CEL, and a CEL rule cannot
//! read a value that may be a boolean or text. Every release refused these values for the engine, so no stored
//! Topic needs an exception.
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, ValidationRule};
use serde_json::{Map, Value, json};
use tidemark_core::keys::{CLEANUP_POLICY, ConfigType, TOPIC_KEYS, TopicKey, spec_range};

use super::{schema, target};

/// The schema of a key for a Kafka cluster, where that is not the engine's.
pub(super) fn wider_schema(key: &TopicKey) -> Option<Map<String, Value>> {
    let schema = match (key.kind, key.name) {
        (ConfigType::Int | ConfigType::Long, _) => {
            let range = target::kafka_range(key);
            return (range != spec_range(key)).then(|| schema::whole_number(key.unit, range));
        }
        (ConfigType::Boolean, _) => json!({
            "x-kubernetes-preserve-unknown-fields": true,
            "enum": [true, false, "true", "false", "True", "False", "TRUE", "FALSE"],
        }),
        (_, "compression.type") => json!({"type": "string", "maxLength": 64}),
        (_, CLEANUP_POLICY) => {
            json!({"type": "string", "pattern": "^ *((compact|delete)( *, *(compact|delete))* *)?$"})
        }
        _ => return None,
    };
    schema.as_object().cloned()
}

/// Holds a spec without `clusterRef` to the engine's schema of those keys.
pub(super) fn add(spec: &mut JSONSchemaProps) {
    let mut properties = Map::new();
    for key in TOPIC_KEYS.iter().filter(|key| wider_schema(key).is_some()) {
        let mut narrow = schema::key_schema(key);
        if let Some(rules) = narrow.remove("x-kubernetes-validations") {
            let rules: Vec<ValidationRule> = serde_json::from_value(rules).unwrap_or_default();
            let all = spec.x_kubernetes_validations.get_or_insert_default();
            all.extend(rules.into_iter().map(|rule| on_spec(key, rule)));
        }
        narrow.retain(|keyword, _| keyword == "enum" || keyword == "minimum");
        properties.insert(key.name.to_owned(), narrow.into());
    }
    // The API server reports the errors of the alternative that comes closest, and of the first in a tie.
    let alternatives =
        json!([{"properties": {"config": {"properties": properties}}}, {"required": ["clusterRef"]}]);
    spec.any_of = serde_json::from_value(alternatives).ok();
}

/// The rule of a setting as one of the spec.
fn on_spec(key: &TopicKey, rule: ValidationRule) -> ValidationRule {
    let value = format!("self.config.{}", key.name.replace('.', "__dot__"));
    ValidationRule {
        rule: format!(
            "has(self.clusterRef) || !has(self.config) || !has({value}) || {}",
            rule.rule.replace("self", &value)
        ),
        message_expression: rule
            .message_expression
            .map(|message| message.replace("[self]", &format!("[{value}]"))),
        field_path: Some(format!(".config['{}']", key.name)),
        ..rule
    }
}
