//! The fields of the CRDs and of the control API.
use serde_json::Value;

use super::files::reference;
use crate::support::releases::{Build, Facts, documents, values};

/// A schema without one of these accepts more, so its absence is a fact too.
const BOUNDS: [&str; 7] = [
    "minimum",
    "maximum",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "maxProperties",
];

pub fn crds(build: &Build) -> Facts {
    let mut facts = Facts::new();
    for crd in documents(&build.tidemark(["crd"]).run()) {
        let (name, spec) = (word(&crd["metadata"]["name"]), &crd["spec"]);
        facts.insert(format!("{name} scope {}", word(&spec["scope"])));
        for (role, names) in spec["names"].as_object().unwrap() {
            facts.extend(one_or_many(names).map(|value| format!("{name} {role} {}", word(value))));
        }
        for version in items(&spec["versions"]).filter(|version| version["served"] == true) {
            let kind = format!("{}/{}", word(&spec["names"]["kind"]), word(&version["name"]));
            facts.extend(values(&format!("{kind} subresources"), &version["subresources"]));
            let columns = || items(&version["additionalPrinterColumns"]);
            for column in columns() {
                let (name, path) = (word(&column["name"]), word(&column["jsonPath"]));
                facts.insert(format!("{kind} column {name} shows {path}"));
            }
            let shown = columns().filter(|column| column["priority"].is_null());
            let shown: Vec<String> = shown.map(|column| word(&column["name"])).collect();
            for (index, left) in shown.iter().enumerate() {
                let later = shown[index + 1..].iter();
                facts.extend(later.map(|right| format!("{kind} column {left} comes before {right}")));
            }
            describe(
                &format!("{kind} "),
                &version["schema"]["openAPIV3Schema"],
                &mut facts,
            );
        }
    }
    facts
}

/// From the OpenAPI document of the manual, which another test holds to the code.
pub fn control_api(build: &Build) -> Facts {
    let document: Value = serde_json::from_str(&reference(build, "openapi.json")).unwrap();
    let mut facts = Facts::new();
    for (path, methods) in fields(&document["paths"]) {
        for (method, operation) in fields(methods) {
            let route = format!("{} {path}", method.to_uppercase());
            for parameter in items(&operation["parameters"]) {
                let name = format!("{route} {} {}", word(&parameter["in"]), word(&parameter["name"]));
                facts.insert(format!("{name} required {}", parameter["required"] == true));
                describe(&name, &parameter["schema"], &mut facts);
            }
            let responses = fields(&operation["responses"]).map(|(status, body)| (status.as_str(), body));
            for (role, body) in responses.chain([("request", &operation["requestBody"])]) {
                for (media_type, content) in fields(&body["content"]) {
                    describe(
                        &format!("{route} {role} {media_type} "),
                        &content["schema"],
                        &mut facts,
                    );
                }
            }
            facts.insert(route);
        }
    }
    for (name, schema) in fields(&document["components"]["schemas"]) {
        describe(name, schema, &mut facts);
    }
    facts
}

/// Adds what a JSON schema accepts at `path` and below it.
fn describe(path: &str, schema: &Value, facts: &mut Facts) {
    let name = path.trim_end();
    for keyword in [
        "type",
        "$ref",
        "x-kubernetes-int-or-string",
        "x-kubernetes-list-type",
    ] {
        facts.extend(one_or_many(&schema[keyword]).map(|value| format!("{name} {keyword} {}", word(value))));
    }
    let accepted = items(&schema["enum"]).chain(schema.get("const"));
    facts.extend(accepted.map(|value| format!("{name} accepts {value}")));
    if let Some(default) = schema.get("default") {
        facts.extend(values(&format!("{name} default"), default));
    }
    // Only the operator writes a status.
    let is_declared = path.contains(" .spec");
    if is_declared && schema["type"] != "boolean" {
        let bounds = BOUNDS
            .iter()
            .filter_map(|bound| Some(format!("{bound}={}", schema.get(bound)?)));
        facts.insert(format!(
            "{name} bounds [{}]",
            bounds.collect::<Vec<_>>().join(",")
        ));
    }
    if schema["properties"].is_object() && !path.contains(" .status") {
        let required: Facts = items(&schema["required"]).map(word).collect();
        facts.insert(format!(
            "{name} requires [{}]",
            Vec::from_iter(required).join(",")
        ));
    }
    for (name, field) in fields(&schema["properties"]) {
        describe(&format!("{path}.{name}"), field, facts);
    }
    for (keyword, step) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[keyword].is_object() {
            describe(&format!("{path}{step}"), &schema[keyword], facts);
        }
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        items(&schema[keyword]).for_each(|alternative| describe(path, alternative, facts));
    }
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn one_or_many(value: &Value) -> impl Iterator<Item = &Value> {
    let is_one = !value.is_null() && !value.is_array();
    items(value).chain(is_one.then_some(value))
}

fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
