//! One `KafkaTopic`, read by Strimzi's rules, from a file or from the API server.
//!
//! Strimzi passes values to Kafka as they are, removes every setting that the spec lacks, and deletes the topic
//! with the resource. Two of its annotations change that, and ours carry the policy for readers, trim and
//! `maxAge`.
use std::collections::BTreeMap;

use serde_json::Value as Json;
use tidemark_core::contract::{DeletionPolicy, DesiredTopic, OnLoss, Owner, ReadersPolicy, WhenNone};
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::text::shortened;
use tidemark_core::{names, suggestions};

use super::STRIMZI_GROUP;
use super::hold::Pause;
use super::lifetime_annotations;
use crate::accepted_loss::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use crate::desired::{self, Path, Violation, Violations};
use crate::manifest::ValidationError;
use crate::manifest::check;
use crate::manifest::contents::{InvalidResource, TopicKind};
use crate::manifest::document::{self, Node};
use crate::manifest::object::{self, DocumentMeta};
use crate::target::{self, Target};
use crate::topic::{ConfigValue, PAUSED_ANNOTATION, Readers, Topic, TopicSpec};

/// Ours: the YAML of a Topic's `spec.readers`.
pub const READERS_ANNOTATION: &str = "tidemark.dev/readers";
/// With `"true"` in any letter case, Strimzi applies nothing. It still deletes the topic with the resource.
pub const PAUSE_ANNOTATION: &str = "strimzi.io/pause-reconciliation";
/// With exactly `"false"`, Strimzi neither changes nor deletes the topic.
pub const MANAGED_ANNOTATION: &str = "strimzi.io/managed";
/// The Kafka whose Topic Operator watches the resource.
pub const CLUSTER_LABEL: &str = "strimzi.io/cluster";

const VERSIONS: [&str; 4] = ["v1", "v1beta2", "v1beta1", "v1alpha1"];
const SPEC_FIELDS: [&str; 4] = ["config", "partitions", "replicas", "topicName"];

/// What Strimzi does with a KafkaTopic, whatever its spec declares. An invalid one has this too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrimziHandling {
    /// `spec.topicName`, else `metadata.name`.
    pub topic_name: String,
    /// The label [`CLUSTER_LABEL`].
    pub cluster: Option<String>,
    pub is_managed: bool,
    /// Whether a user has paused it. A hold is no pause in this sense: it ends by itself.
    pub is_paused: bool,
    /// `status.topicName`, if that is another topic: Strimzi then neither applies nor deletes anything.
    pub renamed_from: Option<String>,
}

impl StrimziHandling {
    /// Reads how Strimzi handles a KafkaTopic from the object as the API server sends it.
    pub fn from_object(object: &Json) -> Self {
        Self::of_node(&Node::from_json(object))
    }

    fn of_node(node: &Node) -> Self {
        let text = |path: &[&str]| node.at(path).and_then(Node::as_text);
        let annotation = |name| text(&["metadata", "annotations", name]);
        let topic_name = text(&["spec", "topicName"])
            .or_else(|| text(&["metadata", "name"]))
            .unwrap_or_default();
        Self {
            topic_name: topic_name.to_owned(),
            cluster: text(&["metadata", "labels", CLUSTER_LABEL]).map(str::to_owned),
            is_managed: annotation(MANAGED_ANNOTATION) != Some("false"),
            is_paused: Pause::from_lookup(annotation) == Pause::User,
            renamed_from: text(&["status", "topicName"])
                .filter(|name| *name != topic_name)
                .map(str::to_owned),
        }
    }

    /// Why Strimzi does not apply the spec, as a clause; `None` if it does.
    pub fn why_not_applied(&self) -> Option<String> {
        if !self.is_managed {
            return Some(format!("it has {MANAGED_ANNOTATION}: \"false\""));
        }
        if self.is_paused {
            return Some(format!("it is paused by {PAUSE_ANNOTATION}"));
        }
        let before = shortened(self.renamed_from.as_ref()?);
        Some(format!(
            "its topic is {before} by its status, and Strimzi renames none"
        ))
    }

    /// Whether Strimzi deletes the topic when the resource is deleted. A pause does not prevent that.
    pub fn deletes_topic(&self) -> bool {
        self.is_managed && self.renamed_from.is_none()
    }
}

/// A valid KafkaTopic.
#[derive(Debug, Clone, PartialEq)]
pub struct StrimziTopic {
    pub handling: StrimziHandling,
    /// The KafkaTopic as a Topic: readers from the annotation, and the `deletionPolicy` that Strimzi follows.
    pub topic: Topic,
    /// What it asks for. Strimzi also removes every setting of the topic that is not in here.
    pub desired: DesiredTopic,
    /// `spec.replicas`, which is not in `desired`: no change of it deletes a record.
    pub replicas: Option<i16>,
    /// What the operator has stored on the live object. A manifest has none.
    pub remembered: Remembered,
}

/// Reads one KafkaTopic as the API server sends it. `namespace` is that of an object that names none.
///
/// # Errors
/// Every field that Strimzi or Kafka would refuse, and every error in [`READERS_ANNOTATION`] with its line there.
pub fn read(object: &Json, namespace: &str) -> Result<StrimziTopic, Vec<ValidationError>> {
    from_document(&Node::from_json(object), namespace).map_err(|invalid| invalid.errors)
}

pub(crate) fn from_document(node: &Node, namespace: &str) -> Result<StrimziTopic, InvalidResource> {
    let mut violations = Violations::default();
    let meta = DocumentMeta::read(node, namespace, &mut violations);
    check_version(node, &mut violations);
    let handling = StrimziHandling::of_node(node);
    let mut spec = spec(node, &mut violations);
    if let (Some(_), Err(error)) = (&meta.key, names::check(&handling.topic_name)) {
        violations.add(|| Violation::of(Path::of(&["spec", "topicName"]), error.to_string()));
    }
    let config = settings(spec.config.take().unwrap_or_default(), &mut violations);
    let (readers, mut policy) = readers(node, &mut violations);
    let (trim, max_age_ms) = lifetime_annotations::read(node, &mut spec, &config, &mut violations);
    let of_min_age = Path::of(&[
        "metadata",
        "annotations",
        lifetime_annotations::MIN_AGE_ANNOTATION,
    ]);
    policy.min_age_ms = desired::min_age_ms(spec.min_age.as_ref(), of_min_age, &mut violations);
    let texts = config
        .iter()
        .map(|(name, text)| (name.clone(), text.as_str().into()));
    spec.config = Some(texts.collect());
    spec.readers = readers;
    spec.deletion_policy = handling.deletes_topic().then_some(DeletionPolicy::Delete);
    let replicas = spec.replicas.take().and_then(|count| i16::try_from(count).ok());
    let Some(mut topic) = meta.topic(spec).filter(|_| violations.count() == 0) else {
        return Err(InvalidResource {
            kind: Some(TopicKind::KafkaTopic),
            errors: meta.errors(node, violations),
            key: meta.key,
        });
    };
    // Strimzi does not know our pause.
    topic
        .metadata
        .annotations
        .get_or_insert_default()
        .remove(PAUSED_ANNOTATION);
    Target::Kafka.mark(&mut topic);
    let (namespace, name) = meta.key.unwrap_or_default();
    let uid = String::new();
    let desired = DesiredTopic {
        accept_loss: AcceptedLoss::of_settings(&config).text_on(&topic),
        owner: Some(Owner { uid, namespace, name }),
        partitions: topic.spec.partitions,
        config,
        readers: policy,
        trim,
        max_age_ms,
        deletion_policy: topic.deletion_policy(),
        ..DesiredTopic::default()
    };
    Ok(StrimziTopic {
        handling,
        topic,
        desired,
        replicas,
        remembered: Remembered::default(),
    })
}

fn check_version(node: &Node, violations: &mut Violations) {
    let written = node.text("apiVersion").unwrap_or_default();
    if !written
        .split_once('/')
        .is_some_and(|(group, version)| group == STRIMZI_GROUP && VERSIONS.contains(&version))
    {
        violations.add(|| Violation {
            path: Path::of(&["apiVersion"]),
            value: shortened(written),
            message: format!("is not known; expected {STRIMZI_GROUP}/v1 or {STRIMZI_GROUP}/v1beta2"),
        });
    }
}

/// The valid part of the spec. Without one a KafkaTopic asks for the defaults.
fn spec(node: &Node, violations: &mut Violations) -> TopicSpec {
    let Some(written) = node.at(&["spec"]) else {
        return TopicSpec::default();
    };
    let valid = check::part_of_spec(written, &SPEC_FIELDS, violations);
    let misplaced = Path::of(&["spec", "readers"]);
    for violation in violations
        .listed
        .iter_mut()
        .filter(|violation| violation.path == misplaced)
    {
        violation.message =
            format!("is not a field of a KafkaTopic: put its YAML into the annotation {READERS_ANNOTATION}");
    }
    serde_json::from_value(valid).unwrap_or_else(|error| {
        violations.add(|| Violation::of(Path::of(&["spec"]), error.to_string()));
        TopicSpec::default()
    })
}

fn settings(config: BTreeMap<String, ConfigValue>, violations: &mut Violations) -> Overrides {
    let mut settings = Overrides::new();
    for (name, value) in config {
        let path = || Path::of(&["spec", "config", &name]);
        if !Target::Kafka.takes_key(&name) {
            violations.add(|| Violation::of(path(), target::unknown_setting(&name)));
            continue;
        }
        match joined(&value).and_then(|text| target::verbatim_value(&name, &text)) {
            Ok(text) => _ = settings.insert(name, text),
            Err(message) => violations.add(|| Violation {
                path: path(),
                value: value.to_string(),
                message,
            }),
        }
    }
    settings
}

/// Kafka's lists are text with commas; Strimzi takes lists as well.
fn joined(value: &ConfigValue) -> Result<String, String> {
    let ConfigValue::Other(Json::Array(items)) = value else {
        return value.scalar();
    };
    let texts = items.iter().map(|item| match item {
        Json::String(text) => Ok(text.clone()),
        Json::Bool(_) | Json::Number(_) => Ok(item.to_string()),
        _ => Err("must be a single value or a list of them".to_owned()),
    });
    Ok(texts.collect::<Result<Vec<_>, _>>()?.join(","))
}

/// The annotation as written, and the policy that it comes to.
fn readers(node: &Node, violations: &mut Violations) -> (Option<Readers>, ReadersPolicy) {
    let path = Path::of(&["metadata", "annotations"]);
    let (mut readers, mut policy) = (None, ReadersPolicy::default());
    for annotation in node.fields_at(&["metadata", "annotations"]) {
        let path = || path.key(&annotation.name);
        if annotation.name != READERS_ANNOTATION {
            // Passed by, it would leave a required reader unprotected.
            let name = annotation.name.replace("tidemark.io/", "tidemark.dev/");
            if suggestions::meant(&name, [READERS_ANNOTATION]).is_some() {
                violations.add(|| {
                    Violation::of(
                        path(),
                        format!("is not known; did you mean {READERS_ANNOTATION}?"),
                    )
                });
            }
        } else if let Some(text) = annotation.node.as_text() {
            match readers_of(text) {
                Ok((written, checked)) => (readers, policy) = (Some(written), checked),
                Err(errors) => errors
                    .into_iter()
                    .for_each(|error| violations.add(|| Violation::of(path(), error))),
            }
        }
    }
    // Readers of a cluster can be invisible, so there may be some although none is known.
    policy.when_none = readers
        .as_ref()
        .and_then(|readers| readers.when_none)
        .unwrap_or(WhenNone::Refuse);
    (readers, policy)
}

fn readers_of(text: &str) -> Result<(Readers, ReadersPolicy), Vec<String>> {
    let at = |line: usize, message: &str| format!("line {line} of the annotation: {message}");
    let mut documents = document::documents(text).into_iter();
    let node = match documents.next() {
        Some(Ok(node)) if !node.is_null() => node,
        Some(Err(invalid)) => return Err(vec![at(invalid.line, &invalid.message)]),
        _ => Node::from_json(&serde_json::json!({})),
    };
    if let Some(second) = documents.next() {
        let line = second.map_or_else(|invalid| invalid.line, |node| node.line);
        return Err(vec![at(
            line,
            "begins a second document; the annotation holds one",
        )]);
    }
    let mut violations = Violations::default();
    let readers = check::readers(&node, &mut violations);
    if let Some(on_loss) = readers.on_loss.filter(|on_loss| *on_loss != OnLoss::Refuse) {
        violations.add(|| Violation {
            path: Path::of(&["onLoss"]),
            value: format!("{on_loss:?}"),
            message: format!(
                "is not possible on a KafkaTopic: Strimzi applies no clamp, and a permission to lose records \
                      would outlast the change; remove it, or use the annotation {ACCEPT_LOSS_ANNOTATION}"
            ),
        });
    }
    let policy = desired::readers(Some(&readers), &Path::default(), &mut violations);
    if violations.count() == 0 {
        return Ok((readers, policy));
    }
    let located = |violation: &Violation| {
        at(
            object::line(&node, &violation.path),
            violation.to_string().trim_start_matches(": "),
        )
    };
    Err(violations.listed.iter().map(located).collect())
}

#[cfg(test)]
mod tests;
