//! Validates a manifest by the resource's schema, as an API server does.
//!
//! The schema is the one that `tidemark crd` prints: a field, a bound or a choice is written once. Settings
//! are left to [`desired`](crate::desired), which reads their units.
use std::collections::HashSet;
use std::sync::LazyLock;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use kube::CustomResourceExt as _;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};
use tidemark_core::suggestions;
use tidemark_core::text::shortened;

use super::document::{MapEntry, Node, Value};
use crate::crd;
use crate::desired::{Path, Violation, Violations};
use crate::kafka_cluster::KafkaCluster;
use crate::topic::Readers;

/// The schema of `spec`.
static SPEC: LazyLock<JSONSchemaProps> = LazyLock::new(|| schema_of_spec(crd::definition()));
/// The schema of a KafkaCluster's spec.
static CLUSTER_SPEC: LazyLock<JSONSchemaProps> = LazyLock::new(|| schema_of_spec(KafkaCluster::crd()));

fn schema_of_spec(definition: CustomResourceDefinition) -> JSONSchemaProps {
    let schemas = definition.spec.versions.into_iter();
    schemas
        .filter_map(|version| version.schema?.open_api_v3_schema?.properties?.remove("spec"))
        .next()
        .unwrap_or_default()
}

/// The valid part of these fields of the spec of a KafkaCluster.
pub(crate) fn cluster_spec(fields: &[MapEntry], line: usize, violations: &mut Violations) -> Json {
    object(
        fields,
        line,
        &CLUSTER_SPEC,
        None,
        &Path::of(&["spec"]),
        violations,
    )
}

/// The valid part of a spec; each invalid field is left out and reported.
pub fn spec(node: &Node, violations: &mut Violations) -> Json {
    value(node, &SPEC, &Path::of(&["spec"]), violations).unwrap_or_else(|| Json::Object(Map::new()))
}

/// The valid part of a policy for readers that stands alone.
pub fn readers(node: &Node, violations: &mut Violations) -> Readers {
    let schema = SPEC.properties.as_ref().and_then(|fields| fields.get("readers"));
    let valid = schema.and_then(|schema| value(node, schema, &Path::default(), violations));
    parsed(valid.unwrap_or_default(), Path::default(), violations).unwrap_or_default()
}

/// The `valid` part of what is at `path`, as its type.
pub(crate) fn parsed<T: DeserializeOwned>(valid: Json, path: Path, violations: &mut Violations) -> Option<T> {
    let parsed = serde_json::from_value(valid);
    // What is missing has been named.
    if let (Err(error), 0) = (&parsed, violations.count()) {
        violations.add(|| Violation::of(path, error.to_string()));
    }
    parsed.ok()
}

/// The valid part of a spec that has only these fields of a Topic's.
pub(crate) fn part_of_spec(node: &Node, fields: &[&str], violations: &mut Violations) -> Json {
    let path = Path::of(&["spec"]);
    if !matches!(node.value, Value::Map(_)) {
        violations.add(|| Violation::of(path, "must be a map of fields"));
        return Json::Object(Map::new());
    }
    object(node.fields(), node.line, &SPEC, Some(fields), &path, violations)
}

/// A map of text, as labels and annotations are.
pub(crate) fn string_map(node: &Node, path: &Path, violations: &mut Violations) -> Json {
    let text = JSONSchemaProps {
        type_: Some("string".to_owned()),
        ..JSONSchemaProps::default()
    };
    let Value::Map(fields) = &node.value else {
        violations.add(|| wrong_value(node, path, "must be a map of fields".to_owned()));
        return Json::Null;
    };
    let mut texts = Map::new();
    for field in without_duplicates(fields, path, violations) {
        if let Some(read) = value(&field.node, &text, &path.key(&field.name), violations) {
            texts.insert(field.name.clone(), read);
        }
    }
    Json::Object(texts)
}

fn value(node: &Node, schema: &JSONSchemaProps, path: &Path, violations: &mut Violations) -> Option<Json> {
    let message = match (schema.type_.as_deref(), &node.value) {
        _ if node.is_null() && schema.nullable == Some(true) => return None,
        _ if node.is_null() => "has no value: write one, or remove the line".to_owned(),
        (kind, _) if kind != Some("string") && is_octal(node, path, violations) => return None,
        (Some("object"), Value::Map(fields)) => {
            return Some(object(fields, node.line, schema, None, path, violations));
        }
        (Some("object"), Value::Scalar { .. }) if schema.required.is_some() => {
            let fields = schema.required.iter().flatten();
            let example = Vec::from_iter(fields.map(|field| format!("{field}: …"))).join(", ");
            format!("must be a map of fields, such as {{{example}}}")
        }
        (Some("array"), Value::List(items)) => return list(items, schema, path, violations),
        (Some("string"), Value::Scalar { text, .. }) if node.as_text().is_some() => {
            match wrong_text(text, schema) {
                None => return Some(text.clone().into()),
                Some(message) => message,
            }
        }
        (Some("integer"), Value::Scalar { .. }) => {
            let least = schema.minimum.unwrap_or(f64::MIN);
            let most = schema.maximum.unwrap_or(f64::MAX);
            let number = node.json();
            let is_in_range = |number: f64| (least..=most).contains(&number);
            if number.is_i64() && number.as_f64().is_some_and(is_in_range) {
                return Some(number);
            }
            format!("must be a whole number from {least} to {most}")
        }
        (Some("boolean"), Value::Scalar { quoted: false, .. }) if node.json().is_boolean() => {
            return Some(node.json());
        }
        (Some(kind), _) => format!("must be {}", kind_in_words(kind)),
        // A setting, whose value is read with its unit.
        (None, _) => return Some(node.json()),
    };
    violations.add(|| wrong_value(node, path, message));
    None
}

/// Nobody who pads a number with a zero means the smaller one that `kubectl` sends.
fn is_octal(node: &Node, path: &Path, violations: &mut Violations) -> bool {
    let Some(text) = node.octal() else { return false };
    violations.add(|| Violation {
        path: path.clone(),
        value: shortened(text),
        message: format!(
            "begins with a zero, so kubectl reads it as the octal number {}; remove the zero",
            node.json()
        ),
    });
    true
}

fn kind_in_words(kind: &str) -> &'static str {
    match kind {
        "object" => "a map of fields",
        "array" => "a list",
        "string" => "text: put it in quotes",
        "boolean" => "true or false",
        _ => "a whole number",
    }
}

fn wrong_text(text: &str, schema: &JSONSchemaProps) -> Option<String> {
    let length = i64::try_from(text.chars().count()).unwrap_or(i64::MAX);
    if let Some(choices) = &schema.enum_ {
        let known: Vec<&str> = choices.iter().filter_map(|choice| choice.0.as_str()).collect();
        let meant = suggestions::meant(text, known.iter().copied());
        let hint = meant.map_or_else(String::new, |meant| format!("; did you mean {meant}?"));
        return (!known.contains(&text)).then(|| format!("must be one of {}{hint}", known.join(", ")));
    }
    if length < schema.min_length.unwrap_or(0) {
        return Some("must not be empty".to_owned());
    }
    let most = schema.max_length.unwrap_or(i64::MAX);
    (length > most).then(|| format!("is {length} characters long; at most {most} are allowed"))
}

/// A map by its schema, of whose properties `only` some may be allowed.
fn object(
    fields: &[MapEntry],
    line: usize,
    schema: &JSONSchemaProps,
    only: Option<&[&str]>,
    path: &Path,
    violations: &mut Violations,
) -> Json {
    let settings = schema.x_kubernetes_preserve_unknown_fields == Some(true);
    let is_allowed = |name: &str| only.is_none_or(|only| only.contains(&name));
    let known = schema.properties.as_ref();
    let of_any_name = match &schema.additional_properties {
        Some(JSONSchemaPropsOrBool::Schema(schema)) => Some(&**schema),
        _ => None,
    };
    let is_required = |name: &String| schema.required.iter().flatten().any(|required| required == name);
    let mut object = Map::new();
    for field in without_duplicates(fields, path, violations) {
        let path = path.key(&field.name);
        if settings {
            if !is_octal(&field.node, &path, violations) {
                object.insert(field.name.clone(), field.node.json());
            }
        } else if let Some(schema) = known
            .and_then(|known| known.get(&field.name))
            .filter(|_| is_allowed(&field.name))
            .or(of_any_name)
        {
            // The API server drops a field without a value. A duration without one is a mistake all the same.
            if field.node.is_null() && schema.type_.is_some() && !is_required(&field.name) {
                continue;
            }
            if let Some(read) = value(&field.node, schema, &path, violations) {
                object.insert(field.name.clone(), read);
            }
        } else {
            let known = known
                .into_iter()
                .flat_map(|known| known.keys().map(String::as_str));
            violations
                .add(|| not_a_field(path, &field.name, known.filter(|name| is_allowed(name)).collect()));
        }
    }
    for required in schema.required.iter().flatten() {
        if !fields.iter().any(|field| field.name == *required) {
            violations.add(|| {
                Violation::of(
                    path.key(required),
                    format!("is required in the map at line {line}"),
                )
            });
        }
    }
    Json::Object(object)
}

/// An unknown field, with a suggestion.
pub(crate) fn not_a_field(path: Path, name: &str, known: Vec<&str>) -> Violation {
    if let Some(typo) = super::document::likely_typo(name) {
        return Violation::of(path, format!("is not a field{typo}"));
    }
    let hint = suggestions::meant(name, known.iter().copied()).map_or_else(
        || format!("valid fields are {}", known.join(", ")),
        |meant| format!("did you mean {meant}?"),
    );
    Violation::of(path, format!("is not a field: {hint}"))
}

/// The fields of a map. A duplicate is an error, because the intended value is unknown.
fn without_duplicates<'a>(
    fields: &'a [MapEntry],
    path: &Path,
    violations: &mut Violations,
) -> Vec<&'a MapEntry> {
    let mut names = HashSet::new();
    let mut once = Vec::with_capacity(fields.len());
    for field in fields {
        if names.insert(field.name.as_str()) {
            once.push(field);
        } else {
            violations.add(|| Violation::of(path.key(&field.name), given_twice(field)));
        }
    }
    once
}

/// The message for a field at its second place.
pub(crate) fn given_twice(second: &MapEntry) -> String {
    let line = second.line;
    if second.is_merged {
        return format!(
            "is given again by the merge key (<<) in line {line}, which wins in kubectl and loses in kustomize; \
             put the merge key first"
        );
    }
    format!("is given twice, again in line {line}; merge them or remove one")
}

fn list(items: &[Node], schema: &JSONSchemaProps, path: &Path, violations: &mut Violations) -> Option<Json> {
    let most = usize::try_from(schema.max_items.unwrap_or(i64::MAX)).unwrap_or(usize::MAX);
    if items.len() > most {
        violations.add(|| {
            Violation::of(
                path.clone(),
                format!("has {} entries; at most {most} are allowed", items.len()),
            )
        });
        return None;
    }
    let Some(JSONSchemaPropsOrArray::Schema(entry)) = &schema.items else {
        return Some(items.iter().map(Node::json).collect());
    };
    let key = schema.x_kubernetes_list_map_keys.iter().flatten().next();
    let mut seen = HashSet::new();
    let mut read = Vec::with_capacity(items.len());
    for (index, item) in items.iter().enumerate() {
        let place = path.index(index);
        let Some(item) = value(item, entry, &place, violations) else {
            continue;
        };
        let identity = match key {
            Some(key) => item.get(key),
            None => (schema.x_kubernetes_list_type.as_deref() == Some("set")).then_some(&item),
        };
        if let Some(identity) = identity
            && !seen.insert(identity.to_string())
        {
            violations.add(|| Violation {
                path: key.map_or_else(|| place.clone(), |key| place.key(key)),
                value: identity.to_string(),
                message: "is listed twice".to_owned(),
            });
        }
        read.push(item);
    }
    // Without one of them the others would be named by wrong numbers.
    (read.len() == items.len()).then_some(Json::Array(read))
}

/// A violation by a value, which it shows unless that is null, a map or a list.
fn wrong_value(node: &Node, path: &Path, message: String) -> Violation {
    let mut violation = Violation::of(path.clone(), message);
    if matches!(node.value, Value::Scalar { .. }) && !node.is_null() {
        violation.value = shortened(&node.json().to_string());
    }
    violation
}
