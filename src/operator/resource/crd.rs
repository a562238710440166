//! The CustomResourceDefinitions as they are shipped in `crds/`.
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray,
};
use kube::CustomResourceExt as _;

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
/// Never in practice; the serializer's error is passed on.
pub fn yaml() -> Result<String, serde_yaml::SerializeError> {
    let documents: Result<Vec<String>, _> = definitions().iter().map(serde_yaml::to_string).collect();
    Ok(documents?.join("---\n"))
}

#[cfg(test)]
mod tests;
