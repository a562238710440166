//! A Topic, KafkaTopic or KafkaCluster that Terraform applies as a `kubernetes_manifest` or a `kubectl_manifest`.
use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;
use tidemark_core::contract::DeletionPolicy;
use tidemark_core::text;
use tidemark_resource::cluster_manifest::ClusterManifest;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::manifest::contents::ReadOptions;
use tidemark_resource::manifest::document::{self, Node};

use super::change::{IS_REPLACED, TerraformAction};
use super::document::{MAX_RESOURCE_BYTES, ResourceChange, has_true, parsed};
use super::error::ChangeError;
use super::others;
use crate::plan::declared::{Declared, EarlierVersion, ManifestError};
use crate::plan::input::{PlanInput, PlanItem, PlanNote, TopicReplacement};
use crate::plan::read::kafka_clusters::PlannedCluster;
use crate::plan::read::manifests::{self, ValidManifest};

/// The attribute of a `kubectl_manifest` that has its manifest, as text.
const YAML_BODY: &str = "yaml_body";

/// The change of such a resource. Each value is a manifest.
#[derive(Debug)]
pub struct ManifestChange<'a> {
    file: &'a str,
    address: String,
    action: TerraformAction,
    /// Whether the resource exists after the change.
    remains: bool,
    before: Value,
    after: Value,
    /// The attribute that has the manifest, if that is known only after the apply.
    unknown: Option<&'static str>,
    /// The marks on the manifest, before and after.
    sensitive: [Value; 2],
}

fn declares_topic(manifest: &Value) -> bool {
    let kind = manifest["kind"].as_str().unwrap_or_default();
    let group = manifest["apiVersion"]
        .as_str()
        .and_then(|version| version.split('/').next());
    matches!(
        (group, kind),
        (Some("kafka.strimzi.io"), "KafkaTopic") | (Some("tidemark.dev"), "Topic")
    )
}

/// The manifest of a resource, or the marks on it: `true` marks all that is below it.
fn manifest(raw: Option<&RawValue>) -> Value {
    match parsed(raw) {
        Value::Object(mut attributes) => attributes.remove("manifest").unwrap_or_default(),
        other => other,
    }
}

/// The manifest that a `kubectl_manifest` with these attributes applies. The provider reads only the first document.
/// It is null if that cannot be read.
fn body(attributes: &Value) -> Value {
    let documents = document::documents(attributes[YAML_BODY].as_str().unwrap_or_default());
    let first = documents
        .into_iter()
        .find(|document| !document.as_ref().is_ok_and(Node::is_null));
    let mut manifest = first.and_then(Result::ok).map_or(Value::Null, |node| node.json());
    let namespace = attributes["override_namespace"].as_str();
    if let Some(namespace) = namespace.filter(|namespace| !namespace.is_empty())
        && let Some(metadata) = manifest.get_mut("metadata").and_then(Value::as_object_mut)
    {
        metadata.insert("namespace".to_owned(), namespace.into());
    }
    manifest
}

/// The marks on the manifest of a `kubectl_manifest`. The provider marks every `yaml_body`, and itself shows the name,
/// and in `yaml_body_parsed` all values but the `sensitive_fields`.
fn marks_of_body(attributes: &Value, marks: Option<&RawValue>) -> Value {
    let marks = parsed(marks);
    let is_marked = |attribute: &str| marks == true || has_true(&marks[attribute]);
    let is_shown = attributes["yaml_body_parsed"].is_string() && !is_marked("yaml_body_parsed");
    let hides_fields = attributes["sensitive_fields"].get(0).is_some();
    serde_json::json!({"spec": {"config": hides_fields || (is_marked(YAML_BODY) && !is_shown)}})
}

impl<'a> ManifestChange<'a> {
    /// `None` for any other resource, and for one that does not change.
    pub(crate) fn from_entry(file: &'a str, entry: &ResourceChange<'_>) -> Option<Self> {
        Self::changed(file, entry)
            .filter(|found| declares_topic(&found.before) || declares_topic(&found.after))
    }

    pub(crate) fn changes_cluster(file: &'a str, entry: &ResourceChange<'_>) -> bool {
        Self::changed(file, entry).and_then(Self::into_cluster).is_some()
    }

    fn changed(file: &'a str, entry: &ResourceChange<'_>) -> Option<Self> {
        TerraformAction::parse(&entry.change.actions)
            .changes()
            .then(|| Self::from_resource(file, entry))?
    }

    /// `None` for a resource that applies no manifest, or is too large.
    pub(crate) fn from_resource(file: &'a str, entry: &ResourceChange<'_>) -> Option<Self> {
        if entry.size() > MAX_RESOURCE_BYTES {
            return None;
        }
        let (action, change) = (TerraformAction::parse(&entry.change.actions), &entry.change);
        let remains = !matches!(action, TerraformAction::Delete | TerraformAction::Forget);
        Some(match entry.kind.as_str() {
            "kubernetes_manifest" => Self {
                file,
                address: entry.address.clone(),
                action,
                remains,
                before: manifest(change.before),
                after: manifest(change.after),
                unknown: has_true(&manifest(change.after_unknown)).then_some("manifest"),
                sensitive: [change.before_sensitive, change.after_sensitive].map(manifest),
            },
            "kubectl_manifest" => {
                let [before, after, unknown] = others::values(entry)?;
                Self {
                    file,
                    address: entry.address.clone(),
                    // With `apply_only`, the provider deletes nothing.
                    action: match action.deletes() && before["apply_only"] == true {
                        true => TerraformAction::Update,
                        false => action,
                    },
                    remains,
                    before: body(&before),
                    after: body(&after),
                    unknown: has_true(&unknown[YAML_BODY]).then_some(YAML_BODY),
                    sensitive: [
                        marks_of_body(&before, change.before_sensitive),
                        marks_of_body(&after, change.after_sensitive),
                    ],
                }
            }
            _ => return None,
        })
    }

    /// `None` unless it is or was a KafkaCluster.
    pub(crate) fn into_cluster(self) -> Option<PlannedCluster> {
        let [before, after] =
            [&self.before, &self.after].map(|manifest| ClusterManifest::read(&Node::from_json(manifest)));
        // Terraform may let go of a resource that stays as it is.
        let is_kept = !self.remains && !self.action.deletes();
        (before.is_some() || after.is_some()).then(|| PlannedCluster {
            file: self.file.to_owned(),
            address: text::name(&self.address),
            after: if is_kept { before.clone() } else { after },
            before,
            is_readable: self.unknown.is_none() && !self.sensitive.iter().any(has_true),
        })
    }

    /// Whether a version that decides the verdict is missing, so that a deletion or a lowering would go unseen.
    fn lacks_manifest(&self) -> bool {
        match self.action {
            TerraformAction::Replace => !self.before.is_object() || !self.after.is_object(),
            _ => self.remains && !declares_topic(&self.after),
        }
    }

    pub fn add_to(&self, options: ReadOptions<'_>, input: &mut PlanInput) {
        if let Err(why) = self.items(options, input) {
            input.errors.push(ManifestError::not_planned(
                self.file,
                0,
                &text::name(&self.address),
                why,
            ));
        }
    }

    fn items(&self, options: ReadOptions<'_>, input: &mut PlanInput) -> Result<(), ChangeError> {
        if self.action == TerraformAction::Unknown {
            return Err(ChangeError::UnknownAction);
        }
        if let Some(attribute) = self.unknown {
            return Err(ChangeError::KnownOnlyLater { attribute });
        }
        if self.lacks_manifest() {
            return Err(ChangeError::UnreadableManifest);
        }
        let before = self.read(&self.before, options)?.map(|valid| valid.declared);
        let after = self.read(&self.after, options)?;
        // Terraform knows no annotation that keeps a resource.
        let deletes = |was: &&Declared| {
            self.action.deletes()
                && (after.is_none() || was.topic.deletion_policy() == DeletionPolicy::Delete)
        };
        let deleted = before.as_ref().filter(deletes).cloned();
        let is_topic = |one: &Declared, other: &Declared| one.topic.topic_name() == other.topic.topic_name();
        match (deleted, after) {
            (Some(deleted), Some(after)) if is_topic(&deleted, &after.declared) => {
                let replacement = TopicReplacement::comes_back_empty(IS_REPLACED, Some(after.declared));
                input.items.push(PlanItem::Replaced(deleted, replacement));
            }
            (deleted, after) => {
                input.items.extend(deleted.map(PlanItem::Deleted));
                let Some(after) = after else { return Ok(()) };
                if let Some(why) = after.not_applied {
                    let why = format!("Strimzi does not apply it while {why}");
                    let note = PlanNote::not_checked(self.file, &text::name(&self.address), &why);
                    input.notes.push(note);
                    return Ok(());
                }
                let was = before.filter(|was| !self.action.deletes() || is_topic(was, &after.declared));
                input.items.push(PlanItem::Declared(Declared {
                    former_owner: was.as_ref().and_then(|was| was.desired.owner.clone()),
                    earlier: was.map_or(EarlierVersion::Absent, |was| EarlierVersion::Was(Box::new(was))),
                    ..after.declared
                }));
            }
        }
        Ok(())
    }

    fn read(&self, manifest: &Value, options: ReadOptions<'_>) -> Result<Option<ValidManifest>, ChangeError> {
        if !declares_topic(manifest) {
            return Ok(None);
        }
        let is_marked = |path: [&str; 2]| {
            let on_the_way = |marks: &Value| {
                [marks, &marks[path[0]], &marks[path[0]][path[1]]].contains(&&Value::Bool(true))
            };
            self.sensitive.iter().any(on_the_way)
        };
        let names = [
            ["metadata", "name"],
            ["metadata", "namespace"],
            ["spec", "topicName"],
        ];
        if names.into_iter().any(is_marked) {
            return Err(ChangeError::SensitiveName);
        }
        let is_sensitive = self.sensitive.iter().any(has_true);
        let mut valid =
            manifests::read_one(self.file, &manifest.to_string(), options).map_err(
                |error| match is_sensitive {
                    true => ChangeError::InvalidSensitiveManifest,
                    false => ChangeError::InvalidManifest(ValidationError { line: 0, ..error }),
                },
            )?;
        valid.declared = Declared {
            line: 0,
            setting_lines: BTreeMap::new(),
            address: Some(self.address.clone()),
            is_sensitive,
            ..valid.declared
        };
        Ok(Some(valid))
    }
}
