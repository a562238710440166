//! The CustomResourceDefinitions as they are shipped in `crds/`.
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray,
};
use kube::CustomResourceExt as _;
use serde::Serialize;
use serde_yaml::Value;

use super::engine_rules;
use super::kafka_cluster::KafkaCluster;
use super::topic::Topic;

/// The definition of Topic.
pub fn definition() -> CustomResourceDefinition {
    let mut definition = shipped(Topic::crd());
    let schemas = definition.spec.versions.iter_mut();
    let specs = schemas.filter_map(|version| {
        let schema = version.schema.as_mut()?.open_api_v3_schema.as_mut()?;
        schema.properties.as_mut()?.get_mut("spec")
    });
    specs.for_each(engine_rules::add);
    definition
}

/// Every definition.
pub fn definitions() -> [CustomResourceDefinition; 2] {
    [definition(), shipped(KafkaCluster::crd())]
}

fn shipped(mut definition: CustomResourceDefinition) -> CustomResourceDefinition {
    definition.metadata.labels = Some(
        [
            ("app.kubernetes.io/name", "tidemark"),
            ("app.kubernetes.io/part-of", "tidemark"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into(),
    );
    for version in &mut definition.spec.versions {
        if let Some(schema) = version
            .schema
            .as_mut()
            .and_then(|schema| schema.open_api_v3_schema.as_mut())
        {
            tidy(schema);
        }
    }
    definition
}

/// Corrects what a derive has made of a schema and its fields.
fn tidy(schema: &mut JSONSchemaProps) {
    // kubectl wraps a description itself, so only the breaks between paragraphs stay.
    if let Some(text) = &mut schema.description {
        *text = Vec::from_iter(text.split("\n\n").map(|paragraph| paragraph.replace('\n', " "))).join("\n\n");
    }
    // A setting without a value is a mistake, not a default.
    if schema.x_kubernetes_int_or_string == Some(true) {
        schema.nullable = None;
    }
    for property in schema
        .properties
        .iter_mut()
        .flat_map(|properties| properties.values_mut())
    {
        tidy(property);
    }
    if let Some(JSONSchemaPropsOrArray::Schema(items)) = &mut schema.items {
        tidy(items);
    }
}

/// Every definition as YAML, as `tidemark crd` prints them and the files of `crds/` hold them.
///
/// # Errors
/// Never in practice.
pub fn yaml() -> Result<String, serde_yaml::Error> {
    let documents: Result<Vec<String>, _> = definitions().iter().map(document).collect();
    Ok(documents?.join("---\n"))
}

/// `serde_yaml` has no option to quote a string, but it has to quote one that begins with `@`.
const FORCE_QUOTES: &str = "@tidemark-force-quotes@";

/// Writes one YAML document for Kubernetes, which reads YAML 1.1. `serde_yaml` alone quotes only what YAML 1.2 would
/// misread, so the string `no` would arrive as `false`.
fn document(object: &impl Serialize) -> Result<String, serde_yaml::Error> {
    let marked = mark_ambiguous_strings(serde_yaml::to_value(object)?);
    Ok(serde_yaml::to_string(&marked)?.replace(FORCE_QUOTES, ""))
}

fn mark_ambiguous_strings(value: Value) -> Value {
    match value {
        Value::String(text) if is_ambiguous(&text) => Value::String(format!("{FORCE_QUOTES}{text}")),
        Value::Sequence(items) => items.into_iter().map(mark_ambiguous_strings).collect(),
        Value::Mapping(entries) => {
            let mark = |(key, value)| (mark_ambiguous_strings(key), mark_ambiguous_strings(value));
            Value::Mapping(entries.into_iter().map(mark).collect())
        }
        other => other,
    }
}

/// Returns whether YAML 1.1 may read this text as a boolean, a special key, a date, or a number such as `1_000`.
fn is_ambiguous(text: &str) -> bool {
    const KEYWORDS: [&str; 8] = ["y", "n", "yes", "no", "on", "off", "<<", "="];
    let unsigned = text.trim_start_matches(['+', '-', '.', '_']);
    KEYWORDS.iter().any(|keyword| text.eq_ignore_ascii_case(keyword))
        || unsigned.starts_with(|first: char| first.is_ascii_digit())
}

#[cfg(test)]
mod tests;
