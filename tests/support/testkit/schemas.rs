//! Validation against published schemas, without the network.
use serde_json::Value;

use super::peers;
use super::process::Start;

const VALIDATE: &str = r#"
import json, sys, jsonschema
load = lambda uri: json.load(open(uri.rsplit("/")[-1]))
schema, document = json.load(sys.stdin)
if isinstance(schema, str):
    schema = load(schema)
resolver = jsonschema.RefResolver.from_schema(schema, handlers={"http": load, "https": load})
errors = jsonschema.validators.validator_for(schema)(schema, resolver=resolver).iter_errors(document)
sys.exit("\n".join(f"{error.json_path}: {error.message[:500]}" for error in errors) or None)
"#;

/// Panics with every violation. `schema` is a JSON Schema, or the name of a file of the peer `schemas`.
#[track_caller]
pub fn validate(schema: impl Into<Value>, document: &Value) {
    // Debian's interpreter has Debian's modules.
    Start::new("jsonschema", "/usr/bin/python3")
        .args(["-c", VALIDATE])
        .directory(peers::folder("schemas"))
        .run_with(format!("[{}, {document}]", schema.into()).as_bytes());
}
