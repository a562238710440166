//! Objects of the API server, each read by itself and within limits, so that none keeps a list from being read.
//!
//! An API server stores `managedFields` and free-form fields however deeply they are nested, and a short text can
//! hold so many values that its tree takes a hundred times its size. So an object is cut into its fields as text.
//! `managedFields` are dropped unread. A field of `spec` or `status` that is beyond the limits, or not of its type, is
//! dropped too, and the object is then invalid: it keeps its place and its name, and nothing acts on its spec.
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;

use base64::Engine as _;
use kube::api::{DynamicObject, ObjectMeta};
use kube::{Resource, ResourceExt as _};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use tidemark_core::text;
use tidemark_core::text::shortened;

use super::kafka_cluster::KafkaCluster;
use super::topic::Topic;
use crate::manifest::document::{DEEPEST, MAX_NODES};

/// Where an object in memory has its errors. No API server takes this name for an annotation or a field.
pub const UNREADABLE: &str = "unreadable fields";
/// Where a Topic in memory has the names of the dropped fields of its status, one on each line.
const UNREADABLE_STATUS: &str = "unreadable status fields";
/// The most characters of an error of the parser, which may quote a value.
const MAX_ERROR_CHARS: usize = 200;

/// A resource as an API server sends it.
#[derive(Debug, Clone)]
pub struct Bounded<K>(pub K);

/// A kind of resource that can be read in part.
pub trait Readable: Resource + DeserializeOwned {
    /// The most values of one field of `spec`. A thousand entries of `spec.partitionConfig` fit.
    const MAX_SPEC_VALUES: usize = 25_000;

    /// Notes that fields were dropped, and why. `_spec` is the text of the whole spec.
    fn set_unreadable(&mut self, errors: String, _spec: &str) {
        self.annotations_mut().insert(UNREADABLE.to_owned(), errors);
    }

    /// Keeps the names of the dropped fields of `status`, for a kind whose status holds stored state.
    fn set_unreadable_status(&mut self, _fields: &[String]) {}

    /// The fields that were dropped, each with the cause.
    fn unreadable(&self) -> Option<&str> {
        self.annotations().get(UNREADABLE).map(String::as_str)
    }
}

impl Readable for Topic {
    fn set_unreadable_status(&mut self, fields: &[String]) {
        self.annotations_mut()
            .insert(UNREADABLE_STATUS.to_owned(), fields.join("\n"));
    }
}

/// The names of the fields that were dropped from the status of a Topic.
pub fn unreadable_status_fields(topic: &Topic) -> impl Iterator<Item = &str> {
    topic
        .annotations()
        .get(UNREADABLE_STATUS)
        .into_iter()
        .flat_map(|fields| fields.lines())
}

impl Readable for KafkaCluster {}

/// The annotations of a KafkaTopic are written back, so its errors are in a field.
impl Readable for DynamicObject {
    const MAX_SPEC_VALUES: usize = 10_000;

    fn set_unreadable(&mut self, errors: String, spec: &str) {
        // Two specs that differ only in what was dropped are still not the same.
        let digest = ring::digest::digest(&ring::digest::SHA256, spec.as_bytes());
        let digest = base64::engine::general_purpose::STANDARD.encode(digest);
        if let Some(fields) = self.data.as_object_mut() {
            fields.insert(UNREADABLE.to_owned(), json!({"errors": errors, "spec": digest}));
        }
    }

    fn unreadable(&self) -> Option<&str> {
        self.data.get(UNREADABLE)?.get("errors")?.as_str()
    }
}

type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// An object whose fields are still text.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Parts<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    api_version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(borrow)]
    metadata: Fields<'a>,
    #[serde(borrow, deserialize_with = "or_empty")]
    spec: Fields<'a>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    status: Option<Fields<'a>>,
}

fn or_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Fields<'de>, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

impl Parts<'_> {
    fn parse<K: DeserializeOwned>(&self) -> serde_json::Result<K> {
        serde_json::from_str(&serde_json::to_string(self)?)
    }
}

fn read<K: Readable>(text: &str) -> serde_json::Result<K> {
    let mut parts: Parts<'_> = serde_json::from_str(text)?;
    parts.metadata.remove("managedFields");
    let whole_spec = parts.spec.clone();
    let (mut errors, mut of_status) = (Vec::new(), Vec::new());
    let mut keep =
        |section: &str, fields: &mut Fields<'_>, check: &dyn Fn(&str, &RawValue) -> Result<(), String>| {
            fields.retain(|name, value| {
                let error = check(name, value).err();
                errors.extend(
                    error
                        .as_ref()
                        .map(|error| format!("{section}.{} {error}", shortened(name))),
                );
                of_status.extend((section == "status" && error.is_some()).then(|| name.clone()));
                error.is_none()
            });
        };
    keep("spec", &mut parts.spec, &|_, value| {
        check_size(value, K::MAX_SPEC_VALUES)
    });
    if let Some(status) = &mut parts.status {
        keep("status", status, &|_, value| check_size(value, MAX_NODES));
    }
    let mut object: K = parts.parse().or_else(|_| {
        let alone = |section: &str, name: &str, value: &RawValue| {
            let field = Fields::from([(name.to_owned(), value)]);
            let (spec, status) = if section == "spec" {
                (field, None)
            } else {
                (Fields::new(), Some(field))
            };
            let parsed = Parts {
                spec,
                status,
                ..Parts::default()
            }
            .parse::<K>();
            parsed.map(drop).map_err(|error| {
                let error = error.to_string();
                // The position is one in our own text.
                let error = error.rsplit_once(" at line ").map_or(&*error, |(error, _)| error);
                format!("cannot be read: {}", text::truncated(error, MAX_ERROR_CHARS))
            })
        };
        keep("spec", &mut parts.spec, &|name, value| alone("spec", name, value));
        if let Some(status) = &mut parts.status {
            keep("status", status, &|name, value| alone("status", name, value));
        }
        parts.parse()
    })?;
    if !errors.is_empty() {
        let errors = format!("{}; correct or remove it", errors.join("; "));
        object.set_unreadable(errors, &serde_json::to_string(&whole_spec)?);
    }
    if !of_status.is_empty() {
        object.set_unreadable_status(&of_status);
    }
    Ok(object)
}

/// Counts the values and levels of valid JSON without building them.
fn check_size(value: &RawValue, max_values: usize) -> Result<(), String> {
    let (mut values, mut depth, mut is_text, mut is_escaped) = (1, 0, false, false);
    for byte in value.get().bytes() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_text = !is_text,
            _ if is_text => {}
            b'[' | b'{' => (values, depth) = (values + 1, depth + 1),
            b']' | b'}' => depth -= 1,
            b',' => values += 1,
            _ => {}
        }
        if depth > DEEPEST {
            return Err(format!("is nested more than {DEEPEST} levels deep"));
        }
        if values > max_values {
            return Err(format!("has more than {max_values} values"));
        }
    }
    Ok(())
}

impl<'de, K: Readable> Deserialize<'de> for Bounded<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Box::<RawValue>::deserialize(deserializer)?;
        read(text.get()).map(Self).map_err(D::Error::custom)
    }
}

impl<K> Deref for Bounded<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.0
    }
}

impl<K: Resource> Resource for Bounded<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(of: &K::DynamicType) -> Cow<'_, str> {
        K::kind(of)
    }

    fn group(of: &K::DynamicType) -> Cow<'_, str> {
        K::group(of)
    }

    fn version(of: &K::DynamicType) -> Cow<'_, str> {
        K::version(of)
    }

    fn plural(of: &K::DynamicType) -> Cow<'_, str> {
        K::plural(of)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}

#[cfg(test)]
mod tests {
    use kube::api::WatchEvent;

    use super::*;

    fn watched<K: Readable>(metadata: &str, rest: &str) -> K {
        let event = format!(
            r#"{{"type":"ADDED","object":{{"apiVersion":"a/v1","kind":"K","metadata":{{"name":"orders"{metadata}}},{rest}}}}}"#
        );
        match serde_json::from_str(&event).unwrap() {
            WatchEvent::Added(Bounded(object)) => object,
            _ => panic!("{event}"),
        }
    }

    fn nested(levels: usize) -> String {
        format!("{}1{}", r#"{"f:a":"#.repeat(levels), "}".repeat(levels))
    }

    #[test]
    fn managed_fields_and_text_count_for_nothing() {
        let managed = format!(r#","managedFields":[{{"fieldsV1":{}}}]"#, nested(5_000));
        let text = r#"\"[{,\\"#.repeat(30_000);
        let topic: Topic = watched(&managed, &format!(r#""spec":{{"config":{{"a":"{text}"}}}}"#));
        assert_eq!((topic.unreadable(), topic.spec.config.is_some()), (None, true));
    }

    #[test]
    fn a_field_that_cannot_be_read_is_named_and_the_others_stay() {
        let rest = format!(
            r#""spec":{{"topicName":"sales","config":{}}},"status":{{"partitions":4294967296,"topicId":"id"}}"#,
            nested(65)
        );
        let topic: Topic = watched("", &rest);
        assert_eq!(
            topic.unreadable().unwrap(),
            "spec.config is nested more than 64 levels deep; status.partitions cannot be read: invalid value: integer \
             `4294967296`, expected i32; correct or remove it"
        );
        assert!(unreadable_status_fields(&topic).eq(["partitions"]));
        assert_eq!(topic.topic_name(), "sales");
        assert_eq!(topic.status.unwrap().topic_id.unwrap(), "id");
    }

    #[test]
    fn two_specs_differ_by_what_was_dropped() {
        let large = |last: u8| -> DynamicObject {
            watched(
                "",
                &format!(r#""spec":{{"config":{{"a":[{}{last}]}}}}"#, "0,".repeat(10_000)),
            )
        };
        assert!(large(1).unreadable().unwrap().contains("more than 10000 values"));
        assert_eq!(large(1), large(1));
        assert_ne!(large(1), large(2));
    }
}
