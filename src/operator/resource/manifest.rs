//! Topics in files: several documents a file, every validation error with its line.
//!
//! The API server's part of the checks (unknown fields, types, ranges) is done here for manifests that never
//! see one, by the same schema. An error in one document never hides the others.
use std::collections::BTreeSet;
use std::fmt;

use kube::Resource as _;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::Owner;

use super::check;
use super::desired::{self, Path, PathStep, Violation, Violations};
use super::document::{self, Node, Value};
use super::kafka_cluster::KafkaCluster;
use super::topic::{API_VERSION, GROUP, KIND, Topic, TopicSpec};

/// A validation error in a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidationError {
    /// Line, counted from 1; 0 where there is none.
    pub line: usize,
    pub field: String,
    /// The value as written, where it is about one.
    pub value: String,
    /// Why it is invalid, with the bound.
    pub message: String,
    /// `namespace/name` of the Topic, where it has one.
    pub topic: Option<String>,
}

impl ValidationError {
    pub fn of_file(message: impl Into<String>) -> Self {
        Self {
            line: 0,
            field: String::new(),
            value: String::new(),
            message: message.into(),
            topic: None,
        }
    }
}

impl fmt::Display for ValidationError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(formatter, "line {}: ", self.line)?;
        }
        if !self.field.is_empty() {
            write!(formatter, "{}: ", self.field)?;
        }
        if !self.value.is_empty() {
            write!(formatter, "{}: ", self.value)?;
        }
        formatter.write_str(&self.message)
    }
}

/// `namespace/name` of a Topic.
pub type Key = (String, String);

/// A Topic with its line.
#[derive(Debug, Clone, PartialEq)]
pub struct LocatedTopic {
    /// The Topic, with its namespace filled in.
    pub topic: Topic,
    pub line: usize,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Manifests {
    pub topics: Vec<LocatedTopic>,
    /// Validation errors of the others.
    pub errors: Vec<ValidationError>,
    /// Every Topic that is declared, valid or not.
    pub named: BTreeSet<Key>,
    /// Whether an error hides which Topics are declared.
    pub hidden: bool,
    pub resources: usize,
}

/// The largest manifest file that is read, bytes.
pub const MOST_BYTES: u64 = 4 << 20;
/// The most errors of one file.
const MOST_ERRORS: usize = 200;

/// Reads the Topics of a file, those in a `List` (as `kubectl get -o yaml` prints one) too. Resources of
/// other kinds pass by; Topics without a namespace get `namespace`.
pub fn read(text: &str, namespace: &str) -> Manifests {
    let mut manifests = Manifests::default();
    for document in document::documents(text) {
        match document {
            Ok(node) => manifests.read(&node, namespace),
            Err(malformed) => {
                manifests.hidden = true;
                manifests.error(ValidationError {
                    line: malformed.line,
                    ..ValidationError::of_file(malformed.message)
                });
            }
        }
    }
    manifests
}

impl Manifests {
    fn error(&mut self, error: ValidationError) {
        match self.errors.len() {
            MOST_ERRORS => self.errors.push(ValidationError::of_file(
                "has more validation errors than are listed here",
            )),
            count if count < MOST_ERRORS => self.errors.push(error),
            _ => {}
        }
    }

    /// Takes up one document, or one entry of a list.
    pub(crate) fn read(&mut self, node: &Node, namespace: &str) {
        if node.is_null() {
            return;
        }
        if !matches!(node.value, Value::Map(_)) {
            self.hidden = true;
            self.error(ValidationError {
                line: node.line,
                ..ValidationError::of_file("is not a Kubernetes manifest: it has no apiVersion and no kind")
            });
            return;
        }
        let kind = node.text("kind").unwrap_or_default();
        if let Some(items) = node.field("items").filter(|_| kind.ends_with("List")) {
            if let Value::List(items) = &items.node.value {
                // The nesting of a document is bounded, and so is this.
                items.iter().for_each(|item| self.read(item, namespace));
            }
            return;
        }
        self.resources += 1;
        let api_version = node.text("apiVersion").unwrap_or_default();
        let ours = api_version.split('/').next() == Some(GROUP);
        // Almost a Topic is a misspelt Topic; skipping it would lose it silently.
        if ours && kind == KafkaCluster::kind(&()) {
            return;
        }
        if ours && kind != KIND {
            self.nearly(node, "kind", KIND);
        } else if kind == KIND && node.field("apiVersion").is_none() {
            self.nearly(node, "apiVersion", API_VERSION);
        } else if ours {
            self.topic(node, namespace);
        }
    }

    fn nearly(&mut self, node: &Node, field: &str, known: &str) {
        let written = node.text(field).unwrap_or_default();
        self.hidden = true;
        self.error(ValidationError {
            line: node.field(field).map_or(node.line, |field| field.line),
            field: field.to_owned(),
            value: tidemark_core::keys::shortened(written),
            message: if written.is_empty() {
                format!("is required; it is {known}")
            } else {
                format!("is not known; expected {known}")
            },
            topic: None,
        });
    }

    fn topic(&mut self, node: &Node, namespace: &str) {
        let mut violations = Violations::default();
        let (key, topic) = topic(node, namespace, &mut violations);
        match &key {
            Some(key) => _ = self.named.insert(key.clone()),
            None => self.hidden = true,
        }
        if let Some(topic) = topic {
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
                let line = node.line;
                self.topics.push(LocatedTopic { topic, line });
                return;
            }
        }
        let topic = key.map(|(namespace, name)| format!("{namespace}/{name}"));
        for violation in violations.into_list() {
            self.error(ValidationError {
                line: line(node, &violation.path),
                field: violation.path.to_string(),
                value: violation.value,
                message: violation.message,
                topic: topic.clone(),
            });
        }
    }
}

/// The Topic of a document as far as it can be made out, and its name as far as it has one.
fn topic(node: &Node, namespace: &str, violations: &mut Violations) -> (Option<Key>, Option<Topic>) {
    let known = ["apiVersion", "kind", "metadata", "spec", "status"];
    let Value::Map(fields) = &node.value else {
        return (None, None);
    };
    for field in fields
        .iter()
        .filter(|field| !known.contains(&field.name.as_str()))
    {
        violations.add(|| check::not_a_field(Path::of(&[&field.name]), &field.name, known.to_vec()));
    }
    let api_version = node.text("apiVersion").unwrap_or_default();
    if api_version != API_VERSION {
        violations.add(|| Violation {
            path: Path::of(&["apiVersion"]),
            value: tidemark_core::keys::shortened(api_version),
            message: format!("is not known; expected {API_VERSION}"),
        });
    }
    let metadata = node.field("metadata").map(|field| &field.node);
    let text = |name: &str| metadata.and_then(|metadata| metadata.text(name));
    let (name, own) = (text("name").filter(|name| !name.is_empty()), text("namespace"));
    let valid =
        check_name("name", name, violations) & (own.is_none() || check_name("namespace", own, violations));
    let key = name
        .filter(|_| valid)
        .map(|name| (own.unwrap_or(namespace).to_owned(), name.to_owned()));
    let spec = match node.field("spec") {
        Some(field) => check::spec(&field.node, violations),
        None => {
            violations.add(|| {
                Violation::of(
                    Path::of(&["spec"]),
                    "is required; `spec: {}` asks for the defaults".to_owned(),
                )
            });
            return (key, None);
        }
    };
    let texts = |name: &str, violations: &mut Violations| {
        let field = metadata.and_then(|metadata| metadata.field(name))?;
        let texts = check::string_map(&field.node, &Path::of(&["metadata", name]), violations);
        serde_json::from_value(texts).ok()
    };
    let (labels, annotations) = (texts("labels", violations), texts("annotations", violations));
    let topic = match serde_json::from_value::<TopicSpec>(spec) {
        Ok(spec) => key.as_ref().map(|(namespace, name)| {
            let mut topic = Topic::new(name, spec);
            topic.metadata.namespace = Some(namespace.clone());
            topic.metadata.labels = labels;
            topic.metadata.annotations = annotations;
            topic
        }),
        // What is missing has been named.
        Err(_) if violations.count() > 0 => None,
        Err(error) => {
            violations.add(|| Violation::of(Path::of(&["spec"]), error.to_string()));
            None
        }
    };
    (key, topic)
}

/// A name by the rules of the API server (RFC 1123 subdomain): it becomes a file name here.
fn check_name(field: &str, name: Option<&str>, violations: &mut Violations) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let subdomain = |text: &str| {
        text.len() <= 253
            && text.split('.').all(|label| {
                label.starts_with(allowed)
                    && label.ends_with(allowed)
                    && label.chars().all(|c| allowed(c) || c == '-')
            })
    };
    if name.is_some_and(subdomain) {
        return true;
    }
    violations.add(|| Violation {
        path: Path::of(&["metadata", field]),
        value: name.map_or_else(String::new, |name| {
            format!("{:?}", tidemark_core::keys::shortened(name))
        }),
        message: match name {
            None => "is required".to_owned(),
            Some(_) => {
                "must be lower case letters, digits, '-' and '.', and begin and end with a letter or digit; \
                        set spec.topicName for another topic name"
                    .to_owned()
            }
        },
    });
    false
}

/// The line of a field; that of the nearest parent where the field itself has none.
fn line(node: &Node, path: &Path) -> usize {
    let (mut node, mut line) = (node, node.line);
    for step in &path.0 {
        match (step, &node.value) {
            (PathStep::Key(key), _) => match node.field(key) {
                Some(field) => (node, line) = (&field.node, field.line),
                None => break,
            },
            (PathStep::Index(index), Value::List(items)) => match items.get(*index) {
                Some(item) => (node, line) = (item, item.line),
                None => break,
            },
            (PathStep::Index(_), _) => break,
        }
    }
    line
}

#[cfg(test)]
mod tests;
