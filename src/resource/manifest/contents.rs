//! What each document of a file is: a Topic, a KafkaTopic, an error, or something that is not checked.
//!
//! Nothing that may bear on a topic passes in silence. What is almost a Topic is an error, because skipping it
//! would look like a removal; what is about topics in another way is [`Skipped`], with the reason.
use std::borrow::Cow;
use std::collections::BTreeMap;

use tidemark_core::contract::Owner;
use tidemark_core::suggestions;
use tidemark_core::text::shortened;

use super::check;
use super::document::{self, InvalidDocument, MapEntry, Node, Value};
use super::kustomization::Kustomization;
use super::object::{self, DocumentMeta};
use super::skipped::{self, Skipped};
use super::{Key, ValidationError};
use crate::cluster_manifest::CLUSTER_KIND;
use crate::desired::{self, Path, Violation, Violations};
use crate::strimzi::kafka_topic::{self, StrimziTopic};
use crate::strimzi::{STRIMZI_GROUP, STRIMZI_KIND};
use crate::target::Target;
use crate::topic::{API_VERSION, GROUP, KIND, Topic, TopicSpec};

/// What a file does not say.
#[derive(Debug, Clone, Copy)]
pub struct ReadOptions<'a> {
    /// The namespace of resources that name none.
    pub namespace: &'a str,
    /// The storage of Topics without `spec.clusterRef`.
    pub target: Target,
}

/// The kinds of resources that declare a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TopicKind {
    Topic,
    KafkaTopic,
}

/// A document, or an item of a list.
#[derive(Debug, Clone, PartialEq)]
pub struct ManifestEntry {
    /// Its first line; 0 for a whole file.
    pub line: usize,
    /// Equal for two versions between which nothing changed that matters.
    pub fingerprint: u64,
    /// The lines of its settings, by key.
    pub setting_lines: BTreeMap<String, usize>,
    pub meaning: Meaning,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Meaning {
    /// A valid Topic, with its namespace filled in.
    Topic(Box<Topic>),
    KafkaTopic(Box<StrimziTopic>),
    Invalid(InvalidResource),
    Skipped(Skipped),
    /// Only a plan reads it; `run` skips it.
    KafkaCluster(Skipped),
    Kustomization(Kustomization),
    /// The document has no bearing on topics.
    Unrelated,
}

/// A document that is, or may be meant as, the declaration of a topic.
#[derive(Debug, Clone, PartialEq)]
pub struct InvalidResource {
    pub kind: Option<TopicKind>,
    /// Without it, the errors hide which topics are declared.
    pub key: Option<Key>,
    pub errors: Vec<ValidationError>,
}

impl ManifestEntry {
    /// The entry for all of a file, which has this text.
    pub fn of_file(text: &str, meaning: Meaning) -> Self {
        Self::new(0, document::fingerprint(text), meaning)
    }

    pub(crate) fn new(line: usize, fingerprint: u64, meaning: Meaning) -> Self {
        Self {
            line,
            fingerprint,
            setting_lines: BTreeMap::new(),
            meaning,
        }
    }
}

impl Meaning {
    /// An error that hides what is declared.
    pub fn unreadable(error: ValidationError) -> Self {
        Self::Invalid(InvalidResource {
            kind: None,
            key: None,
            errors: vec![error],
        })
    }
}

/// Namespace and name.
pub fn key(topic: &Topic) -> Key {
    let metadata = &topic.metadata;
    (
        metadata.namespace.clone().unwrap_or_default(),
        metadata.name.clone().unwrap_or_default(),
    )
}

/// Every document of a file, and every item of a `List` as `kubectl get -o yaml` prints one.
pub fn read(text: &str, options: ReadOptions<'_>) -> Vec<ManifestEntry> {
    let mut entries = Vec::new();
    let is_template = skipped::is_template(text);
    for document in document::documents(text) {
        match document {
            Ok(node) => add(&node, options, &mut entries),
            Err(invalid) => entries.push(malformed(invalid, is_template)),
        }
    }
    entries
}

/// Whether every document is a resource with a name, or a list. An error page that was saved in the place of a
/// manifest is neither, also where it is valid YAML.
pub fn has_only_resources(text: &str) -> bool {
    let is_resource = |node: &Node| {
        let is_named = node.at(&["metadata", "name"]).is_some();
        node.is_null() || node.text("kind").is_some() && (is_named || is_list(node))
    };
    let documents = document::documents(text);
    documents
        .iter()
        .all(|document| document.as_ref().is_ok_and(is_resource))
}

fn malformed(invalid: InvalidDocument, is_template: bool) -> ManifestEntry {
    let mut error = ValidationError::at(invalid.line, invalid.message);
    if is_template {
        error.message += "; if it is a template ({{ … }}) of Helm or another tool, render it first";
    }
    ManifestEntry::new(invalid.line, invalid.fingerprint, Meaning::unreadable(error))
}

fn add(node: &Node, options: ReadOptions<'_>, entries: &mut Vec<ManifestEntry>) {
    if node.is_null() {
        return;
    }
    let mut entry = ManifestEntry::new(node.line, node.fingerprint(), Meaning::Unrelated);
    let (api_version, kind) = (
        node.text("apiVersion").unwrap_or_default(),
        node.text("kind").unwrap_or_default(),
    );
    let group = api_version.split('/').next().unwrap_or_default();
    let declares = match (group, kind) {
        (GROUP, KIND) => Some(TopicKind::Topic),
        (STRIMZI_GROUP, STRIMZI_KIND) => Some(TopicKind::KafkaTopic),
        _ => None,
    };
    if let Some(error) = misshapen(node, declares.is_some()) {
        entry.meaning = Meaning::unreadable(error);
        entries.push(entry);
        return;
    }
    if declares.is_none() && is_list(node) {
        // The nesting of a document is bounded, and so is this.
        for item in node.items_at(&["items"]) {
            add(&typed(item, api_version, kind), options, entries);
        }
        return;
    }
    let read = match declares {
        Some(TopicKind::Topic) => topic(node, options).map(|topic| Meaning::Topic(Box::new(topic))),
        Some(TopicKind::KafkaTopic) => kafka_topic::from_document(node, options.namespace)
            .map(|topic| Meaning::KafkaTopic(Box::new(topic))),
        None => Ok(near_miss(node, group, kind).map_or(Meaning::Unrelated, Meaning::unreadable)),
    };
    entry.meaning = read.unwrap_or_else(Meaning::Invalid);
    match entry.meaning {
        Meaning::Unrelated => entry = skipped::resource(node, group, kind).unwrap_or(entry),
        Meaning::Topic(_) | Meaning::KafkaTopic(_) => entry.setting_lines = object::setting_lines(node),
        _ => {}
    }
    entries.push(entry);
    entries.extend(skipped::embedded(node));
}

/// For `kubectl`, whatever has `items` is a list.
fn is_list(node: &Node) -> bool {
    let is_named_list = node.text("kind").is_some_and(|kind| kind.ends_with("List"));
    node.field("items")
        .is_some_and(|items| is_named_list || matches!(items.node.value, Value::List(_)))
}

/// The API server leaves the kind out of the items of a list such as `TopicList`.
fn typed<'a>(item: &'a Node, api_version: &str, list: &str) -> Cow<'a, Node> {
    let kind = list.strip_suffix("List").unwrap_or(list);
    if kind.is_empty()
        || item.fields().is_empty()
        || item.field("kind").or(item.field("apiVersion")).is_some()
    {
        return Cow::Borrowed(item);
    }
    let mut fields = item.fields().to_vec();
    for (name, text) in [("apiVersion", api_version), ("kind", kind)] {
        let mut node = Node::from_json(&text.into());
        node.line = item.line;
        fields.push(MapEntry::new(name, node));
    }
    Cow::Owned(Node {
        line: item.line,
        value: Value::Map(fields),
    })
}

/// An error in the shape of a document by which it is unknown what it declares.
fn misshapen(node: &Node, declares: bool) -> Option<ValidationError> {
    let error = |line, field: String, message: String| {
        Some(ValidationError {
            field,
            ..ValidationError::at(line, message)
        })
    };
    if !matches!(node.value, Value::Map(_)) {
        let is_json_patch = node
            .items()
            .first()
            .is_some_and(|first| first.field("op").is_some());
        if is_json_patch {
            return None;
        }
        let message = "is not a Kubernetes manifest: it has no apiVersion and no kind";
        return Some(ValidationError::at(node.line, message));
    }
    if let Some(second) = node.repeated() {
        let first = node.field(&second.name).map_or(0, |first| first.line);
        let message = match second.name.as_str() {
            _ if second.is_merged => check::given_twice(second),
            "apiVersion" | "kind" | "metadata" => {
                format!("is given in line {first} already: is a line `---` missing between two manifests?")
            }
            _ => {
                format!("is given in line {first} already, and kubectl would keep only the last; remove one")
            }
        };
        return error(second.line, shortened(&second.name), message);
    }
    if let Some(second) = node
        .at(&["metadata"])
        .filter(|_| declares)
        .and_then(Node::repeated)
    {
        return error(
            second.line,
            format!("metadata.{}", shortened(&second.name)),
            check::given_twice(second),
        );
    }
    let items = node
        .at(&["items"])
        .filter(|items| is_list(node) && !matches!(items.value, Value::List(_)))?;
    error(items.line, "items".to_owned(), "must be a list".to_owned())
}

/// The error of a document that is almost a Topic or a KafkaTopic.
fn near_miss(node: &Node, group: &str, kind: &str) -> Option<ValidationError> {
    let is_near = |name| {
        group
            .split('.')
            .any(|label| suggestions::meant(label, [name]).is_some())
    };
    let is_topic = skipped::is_about_topics(kind);
    let strimzi_version = format!("{STRIMZI_GROUP}/v1");
    let (field, known) = match group {
        GROUP if kind == CLUSTER_KIND => return None,
        GROUP => ("kind", KIND),
        STRIMZI_GROUP if is_topic || kind.is_empty() => ("kind", STRIMZI_KIND),
        _ if is_near("tidemark") => ("apiVersion", API_VERSION),
        _ if is_near("strimzi") && (is_topic || kind.is_empty()) => ("apiVersion", strimzi_version.as_str()),
        // The group of a custom resource has a dot.
        _ if is_topic && !group.contains('.') => match kind.to_lowercase().contains("kafka") {
            true => ("apiVersion", strimzi_version.as_str()),
            false => ("apiVersion", API_VERSION),
        },
        // The second half of a manifest that a stray `---` has cut in two.
        "" if kind.is_empty() && node.field("spec").or(node.field("metadata")).is_some() => {
            return Some(ValidationError::at(node.line, document::CUT_IN_TWO));
        }
        _ => return None,
    };
    let written = node.text(field).unwrap_or_default();
    Some(ValidationError {
        line: node.field(field).map_or(node.line, |field| field.line),
        field: field.to_owned(),
        value: shortened(written),
        message: if written.is_empty() {
            format!("is required; it is {known}")
        } else {
            format!("is not known; expected {known}")
        },
        topic: None,
    })
}

fn topic(node: &Node, options: ReadOptions<'_>) -> Result<Topic, InvalidResource> {
    let mut violations = Violations::default();
    let meta = DocumentMeta::read(node, options.namespace, &mut violations);
    let api_version = node.text("apiVersion").unwrap_or_default();
    if api_version != API_VERSION {
        violations.add(|| Violation {
            path: Path::of(&["apiVersion"]),
            value: shortened(api_version),
            message: format!("is not known; expected {API_VERSION}"),
        });
    }
    if let Some(mut topic) = spec(node, &mut violations).and_then(|spec| meta.topic(spec)) {
        options.target.mark(&mut topic);
        let unowned = Owner {
            uid: String::new(),
            namespace: String::new(),
            name: String::new(),
        };
        let found = desired::checked(&topic, unowned).err().unwrap_or_default();
        violations.omitted += found.omitted;
        for found in found.listed {
            if violations.listed.iter().all(|listed| listed.path != found.path) {
                violations.add(|| found);
            }
        }
        if violations.count() == 0 {
            return Ok(topic);
        }
    }
    Err(InvalidResource {
        kind: Some(TopicKind::Topic),
        errors: meta.errors(node, violations),
        key: meta.key,
    })
}

/// The spec of a Topic as far as it can be made out.
fn spec(node: &Node, violations: &mut Violations) -> Option<TopicSpec> {
    let path = || Path::of(&["spec"]);
    let Some(field) = node.field("spec") else {
        violations.add(|| Violation::of(path(), "is required; `spec: {}` asks for the defaults"));
        return None;
    };
    check::parsed(check::spec(&field.node, violations), path(), violations)
}

#[cfg(test)]
mod tests;
