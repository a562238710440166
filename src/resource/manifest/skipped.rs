//! What may bear on topics and is neither applied nor checked. It is named, so that a green plan does not stand
//! for more than it checked, and it keeps a Topic that it mentions from counting as removed.
use std::collections::BTreeSet;
use std::fmt;

use tidemark_core::suggestions;
use tidemark_core::text::shortened;

use super::contents::{ManifestEntry, Meaning};
use super::document::{self, Node, Value};
use crate::strimzi::{STRIMZI_GROUP, STRIMZI_KIND};
use crate::topic::{GROUP, KIND};

/// Beginnings of the broker settings that give topics a default by which records are deleted.
const DELETING_DEFAULTS: [&str; 10] = [
    "log.retention.",
    "log.cleanup.",
    "log.cleaner.",
    "log.index.interval.bytes",
    "log.index.size.max.bytes",
    "log.local.retention.",
    "log.message.timestamp.type",
    "log.roll.",
    "log.segment.bytes",
    "offsets.retention.",
];

/// Ends a note on defaults of the brokers.
pub const CHECK_DEFAULTS: &str = "check one with `tidemark plan --kafka HOST:PORT --default KEY=VALUE`";

/// Whether a setting of a broker gives topics a default by which records are deleted.
pub fn is_deleting_default(name: &str) -> bool {
    DELETING_DEFAULTS.iter().any(|start| name.starts_with(start))
}

/// A document or a file that is not checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    pub subject: Subject,
    /// Why it is not checked, as a clause.
    pub reason: String,
    pub mentions: Mentions,
    pub kind: SkippedKind,
}

/// What is skipped, in the same words for each of its versions.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Subject {
    /// `Kafka prod`.
    Named(String),
    /// What has no name, such as the `file`.
    The(&'static str),
    /// A field of a kustomization.
    Field(String),
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(name) => formatter.write_str(name),
            Self::The(noun) => write!(formatter, "the {noun}"),
            Self::Field(name) => write!(formatter, "the field {name}"),
        }
    }
}

/// What a plan has to tell apart among what is skipped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SkippedKind {
    /// The document sets defaults of brokers, which a plan can check in another way.
    BrokerDefaults,
    /// The topic of another operator, which need not be one of Kafka.
    OtherTopic {
        group: String,
    },
    Other,
}

/// The Topics that something may be meant to declare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mentions {
    /// The Topics with one of these names, as a resource or as a topic.
    Names(BTreeSet<String>),
    /// A template: its names are known only when it is rendered.
    Any,
}

impl Mentions {
    pub fn none() -> Self {
        Self::Names(BTreeSet::new())
    }

    /// Every word of a text that could be a name.
    fn in_text(text: &str) -> Self {
        if is_template(text) {
            return Self::Any;
        }
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '_' | '-'));
        Self::Names(words.filter(|word| !word.is_empty()).map(str::to_owned).collect())
    }
}

/// Whether a text has the marks of Helm's or Jinja's templates.
pub fn is_template(text: &str) -> bool {
    text.contains("{{") || text.contains("{%")
}

/// Whether a text that is not parsed has the kind of a topic's resource.
pub fn has_topic(text: &str) -> bool {
    text.split("kind").skip(1).any(|rest| {
        let Some(value) = rest.trim_start_matches(['"', '\'', ' ']).strip_prefix(':') else {
            return false;
        };
        let value = value.trim_start_matches(['"', '\'', ' ']);
        is_about_topics(
            value
                .split(|c: char| !c.is_ascii_alphanumeric())
                .next()
                .unwrap_or_default(),
        )
    })
}

pub(crate) fn is_about_topics(kind: &str) -> bool {
    kind.to_lowercase().contains("topic") || suggestions::meant(kind, [KIND, STRIMZI_KIND]).is_some()
}

/// A file that is not parsed although it has a topic's resource.
pub fn file(text: &str, reason: &str) -> ManifestEntry {
    let skipped = Skipped {
        subject: Subject::The("file"),
        reason: reason.to_owned(),
        mentions: Mentions::in_text(text),
        kind: SkippedKind::Other,
    };
    ManifestEntry::of_file(text, Meaning::Skipped(skipped))
}

/// The entry for a document that declares none of our topics, if it may bear on some.
pub(crate) fn resource(node: &Node, group: &str, kind: &str) -> Option<ManifestEntry> {
    let text = |path: &[&str]| node.at(path).and_then(Node::as_text);
    let name = text(&["metadata", "name"]).unwrap_or_default();
    let mut subject = Subject::Named(shortened(format!("{kind} {name}").trim()));
    let (mut fingerprint, mut mentions) = (node.fingerprint(), Mentions::none());
    let mut skipped_kind = SkippedKind::Other;
    let reason = match (group, kind) {
        (GROUP, _) => "only the operator on Kubernetes reads it".to_owned(),
        (STRIMZI_GROUP, "Kafka") => {
            let defaults = deleting_defaults(node)?;
            fingerprint = document::fingerprint((name, &defaults));
            skipped_kind = SkippedKind::BrokerDefaults;
            format!(
                "it sets defaults for all topics ({defaults}), and a lower default can delete unread records; {CHECK_DEFAULTS}"
            )
        }
        _ if is_about_topics(kind) => {
            let names = [Some(name), text(&["spec", "topicName"]), text(&["spec", "name"])];
            mentions = Mentions::Names(names.into_iter().flatten().map(str::to_owned).collect());
            if kind.ends_with("Topic") && !name.is_empty() {
                skipped_kind = SkippedKind::OtherTopic {
                    group: shortened(group),
                };
            }
            format!("it is a resource of another operator ({})", shortened(group))
        }
        (_, "") if matches!(node.value, Value::Map(_)) => {
            subject = Subject::The("document");
            mentions = Mentions::Names(name_of(node).into_iter().collect());
            "it has no kind, so it is not a Kubernetes manifest".to_owned()
        }
        _ => return None,
    };
    let skipped = Skipped {
        subject,
        reason,
        mentions,
        kind: skipped_kind,
    };
    let meaning = match group {
        GROUP => Meaning::KafkaCluster(skipped),
        _ => Meaning::Skipped(skipped),
    };
    Some(ManifestEntry::new(node.line, fingerprint, meaning))
}

fn name_of(node: &Node) -> Option<String> {
    node.at(&["metadata", "name"])
        .or_else(|| node.at(&["name"]))?
        .as_text()
        .map(str::to_owned)
}

/// The defaults in a Kafka of Strimzi that decide what is deleted, as text.
fn deleting_defaults(kafka: &Node) -> Option<String> {
    let settings = kafka.at(&["spec", "kafka", "config"])?.fields().iter();
    let deleting = settings.filter(|setting| is_deleting_default(&setting.name));
    let shown = deleting
        .map(|setting| shortened(&format!("{}: {}", setting.name, setting.node.json())).replace("\\\"", ""));
    let shown: BTreeSet<String> = shown.collect();
    (!shown.is_empty()).then(|| Vec::from_iter(shown).join(", "))
}

/// The manifests of topics inside another document: indented by mistake, or the text of a ConfigMap.
pub(crate) fn embedded(document: &Node) -> Vec<ManifestEntry> {
    let mut entries = Vec::new();
    let mut unvisited: Vec<&Node> = document.fields().iter().map(|field| &field.node).collect();
    while let Some(node) = unvisited.pop() {
        let mentions = match &node.value {
            // On one line it is JSON, such as the annotation with which `kubectl apply` remembers the resource.
            Value::Scalar { text, .. }
                if text.trim_end().contains('\n') && text.contains("metadata") && has_topic(text) =>
            {
                Mentions::in_text(text)
            }
            Value::Map(_)
                if node.field("metadata").is_some() && node.text("kind").is_some_and(is_about_topics) =>
            {
                Mentions::Names(name_of(node).into_iter().collect())
            }
            _ => {
                unvisited.extend(node.fields().iter().map(|field| &field.node).chain(node.items()));
                continue;
            }
        };
        let skipped = Skipped {
            subject: Subject::The("manifest of a topic"),
            reason: format!(
                "it is inside the document that begins in line {}; is it indented too far?",
                document.line
            ),
            mentions,
            kind: SkippedKind::Other,
        };
        entries.push(ManifestEntry::new(
            node.line,
            node.fingerprint(),
            Meaning::Skipped(skipped),
        ));
    }
    entries.sort_by_key(|entry| entry.line);
    entries
}
