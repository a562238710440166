//! What an API server does to a value under a structural schema.
use serde_json::Value;

/// Panics if any part of `value` would be pruned or rejected, or if the schema has a rule that is not known here.
pub fn assert_kept(schema: &Value, value: &Value, path: &str) {
    if value.is_null() {
        assert_eq!(schema["nullable"], true, "{path}: null is pruned");
        return;
    }
    let size = value.as_array().map(Vec::len).or(value.as_str().map(str::len));
    let size = size.map(|size| u64::try_from(size).unwrap());
    for (keyword, rule) in schema.as_object().unwrap() {
        let holds = match (keyword.as_str(), rule.as_str()) {
            ("type", Some("object")) => value.is_object(),
            ("type", Some("array")) => value.is_array(),
            ("type", Some("string")) => value.is_string(),
            ("type", Some("boolean")) => value.is_boolean(),
            ("type", Some("integer")) | ("format", Some("int64")) => value.is_i64(),
            ("format", Some("int32")) => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            ("format", Some("date-time")) => value.as_str().unwrap().parse::<jiff::Timestamp>().is_ok(),
            ("pattern", Some(pattern)) => regex::Regex::new(pattern)
                .unwrap()
                .is_match(value.as_str().unwrap()),
            ("enum", _) => rule.as_array().unwrap().contains(value),
            ("required", _) => {
                let mut names = rule.as_array().unwrap().iter();
                names.all(|name| value.get(name.as_str().unwrap()).is_some())
            }
            ("minimum", _) => value.as_f64() >= rule.as_f64(),
            ("minLength", _) => size >= rule.as_u64(),
            ("maxLength" | "maxItems", _) => size <= rule.as_u64(),
            ("description" | "default" | "nullable" | "properties" | "additionalProperties" | "items", _) => {
                true
            }
            (keyword, _) => keyword.starts_with("x-kubernetes-") && keyword != "x-kubernetes-validations",
        };
        assert!(holds, "{path}: {value} is rejected by {keyword}: {rule}");
    }
    for item in value.as_array().into_iter().flatten() {
        assert_kept(&schema["items"], item, &format!("{path}[]"));
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        match schema["properties"]
            .get(name)
            .or(schema.get("additionalProperties"))
        {
            Some(schema) => assert_kept(schema, field, &format!("{path}.{name}")),
            None => assert_eq!(
                schema["x-kubernetes-preserve-unknown-fields"], true,
                "{path}.{name} is pruned"
            ),
        }
    }
}
