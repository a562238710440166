//! What Topics and KafkaTopics have in common as documents: their top level, their metadata, their lines.
use std::collections::BTreeMap;

use tidemark_core::text::shortened;

use super::check;
use super::document::Node;
use super::{Key, ValidationError};
use crate::desired::{Path, PathStep, Violation, Violations};
use crate::topic::{Topic, TopicSpec};

const FIELDS: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
/// The fields of `ObjectMeta`.
const METADATA_FIELDS: [&str; 15] = [
    "name",
    "namespace",
    "labels",
    "annotations",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// The metadata of a document, as far as it can be made out.
#[derive(Debug)]
pub struct DocumentMeta {
    pub key: Option<Key>,
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
}

impl DocumentMeta {
    /// Validates all of a document but its spec. `namespace` is that of one that names none.
    pub fn read(node: &Node, namespace: &str, violations: &mut Violations) -> Self {
        only(node, &Path::default(), &FIELDS, violations);
        if let Some(metadata) = node.at(&["metadata"]) {
            only(metadata, &Path::of(&["metadata"]), &METADATA_FIELDS, violations);
        }
        let written = |field| {
            node.at(&["metadata", field])
                .filter(|node| node.as_text() != Some(""))
        };
        let name = checked_name("name", written("name"), violations);
        let namespace = match written("namespace") {
            None => Some(namespace),
            own => checked_name("namespace", own, violations),
        };
        let mut texts = |name| {
            let texts = check::string_map(
                node.at(&["metadata", name])?,
                &Path::of(&["metadata", name]),
                violations,
            );
            serde_json::from_value(texts).ok()
        };
        Self {
            key: namespace
                .zip(name)
                .map(|(namespace, name)| (namespace.to_owned(), name.to_owned())),
            labels: texts("labels"),
            annotations: texts("annotations"),
        }
    }

    /// The Topic with this metadata, if it has a name.
    pub fn topic(&self, spec: TopicSpec) -> Option<Topic> {
        let (namespace, name) = self.key.as_ref()?;
        let mut topic = Topic::new(name, spec);
        topic.metadata.namespace = Some(namespace.clone());
        topic.metadata.labels.clone_from(&self.labels);
        topic.metadata.annotations.clone_from(&self.annotations);
        Some(topic)
    }

    /// The violations of the document with their lines.
    pub fn errors(&self, node: &Node, violations: Violations) -> Vec<ValidationError> {
        let topic = self
            .key
            .as_ref()
            .map(|(namespace, name)| format!("{namespace}/{name}"));
        let error = |violation| ValidationError {
            topic: topic.clone(),
            ..located(node, violation)
        };
        violations.into_list().into_iter().map(error).collect()
    }
}

/// A violation of a document with its line.
pub(crate) fn located(node: &Node, violation: Violation) -> ValidationError {
    ValidationError {
        field: violation.path.to_string(),
        value: violation.value,
        ..ValidationError::at(line(node, &violation.path), violation.message)
    }
}

/// Reports each field that is not `known`.
pub(crate) fn only(node: &Node, path: &Path, known: &[&str], violations: &mut Violations) {
    for field in node
        .fields()
        .iter()
        .filter(|field| !known.contains(&field.name.as_str()))
    {
        violations.add(|| check::not_a_field(path.key(&field.name), &field.name, known.to_vec()));
    }
}

/// A name by the rules of the API server (RFC 1123 subdomain): it becomes a file name here.
fn checked_name<'a>(field: &str, written: Option<&'a Node>, violations: &mut Violations) -> Option<&'a str> {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let subdomain = |text: &str| {
        text.len() <= 253
            && text.split('.').all(|label| {
                label.starts_with(allowed)
                    && label.ends_with(allowed)
                    && label.chars().all(|c| allowed(c) || c == '-')
            })
    };
    let (value, message) = match written.map(|node| (node, node.as_text())) {
        Some((_, Some(name))) if subdomain(name) => return Some(name),
        None => (String::new(), "is required"),
        Some((node, None)) => (
            shortened(&node.json().to_string()),
            "must be text: put it in quotes",
        ),
        Some((_, Some(name))) => (
            format!("{:?}", shortened(name)),
            "must be lower case letters, digits, '-' and '.', and begin and end with a letter or digit; \
             set spec.topicName for another topic name",
        ),
    };
    violations.add(|| Violation {
        path: Path::of(&["metadata", field]),
        value,
        message: message.to_owned(),
    });
    None
}

/// The line of a field; that of the nearest parent where the field itself has none.
pub fn line(node: &Node, path: &Path) -> usize {
    let (mut node, mut line) = (node, node.line);
    for step in &path.0 {
        let next = match step {
            PathStep::Key(key) => node.field(key).map(|field| (&field.node, field.line)),
            PathStep::Index(index) => node.items().get(*index).map(|item| (item, item.line)),
        };
        let Some(next) = next else { break };
        (node, line) = next;
    }
    line
}

/// The line of each setting: in `spec.config`, else of the first partition that has it. Also those of
/// `trim.olderThan`, `maxAge` and `minAge`.
pub(crate) fn setting_lines(node: &Node) -> BTreeMap<String, usize> {
    let partitions = node.items_at(&["spec", "partitionConfig"]).iter();
    let of_partitions = partitions.flat_map(|entry| entry.fields_at(&["config"]));
    let mut lines = BTreeMap::new();
    for setting in node.fields_at(&["spec", "config"]).iter().chain(of_partitions) {
        lines.entry(setting.name.clone()).or_insert(setting.line);
    }
    for (field, key) in [
        ("trim", "trim.olderThan"),
        ("maxAge", "maxAge"),
        ("minAge", "minAge"),
    ] {
        let declared = node.at(&["spec"]).and_then(|spec| spec.field(field));
        lines.extend(declared.map(|declared| (key.to_owned(), declared.line)));
    }
    lines
}
