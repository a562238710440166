//! A Topic or KafkaTopic that Terraform applies as a `kubernetes_manifest`.
use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;
use tidemark_core::contract::DeletionPolicy;
use tidemark_core::telemetry::text;
use tidemark_operator::resource::contents::ReadOptions;
use tidemark_operator::resource::manifest::ValidationError;

use super::change::TerraformAction;
use super::document::{MAX_RESOURCE_BYTES, ResourceChange, has_true};
use super::error::ChangeError;
use crate::plan::declared::{Declared, EarlierVersion, ManifestError};
use crate::plan::question::{PlanNote, Question, Subject, TopicReplacement};
use crate::plan::read::manifests::{self, ValidManifest};

/// The change of such a resource. Each value is that of its attribute `manifest`.
#[derive(Debug)]
pub struct ManifestChange<'a> {
    file: &'a str,
    address: String,
    action: TerraformAction,
    before: Value,
    after: Value,
    is_unknown: bool,
    /// Before and after.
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
    match raw.and_then(|raw| serde_json::from_str(raw.get()).ok()) {
        Some(Value::Object(mut attributes)) => attributes.remove("manifest").unwrap_or_default(),
        other => other.unwrap_or_default(),
    }
}

impl<'a> ManifestChange<'a> {
    /// `None` for any other resource, and for one that does not change.
    pub(crate) fn from_entry(file: &'a str, entry: &ResourceChange<'_>) -> Option<Self> {
        let action = TerraformAction::parse(&entry.change.actions);
        if entry.kind != "kubernetes_manifest" || !action.changes() || entry.size() > MAX_RESOURCE_BYTES {
            return None;
        }
        let change = &entry.change;
        let (before, after) = (manifest(change.before), manifest(change.after));
        (declares_topic(&before) || declares_topic(&after)).then(|| Self {
            file,
            address: entry.address.clone(),
            action,
            before,
            after,
            is_unknown: has_true(&manifest(change.after_unknown)),
            sensitive: [change.before_sensitive, change.after_sensitive].map(manifest),
        })
    }

    pub fn add_to(&self, options: ReadOptions<'_>, subject: &mut Subject) {
        if let Err(why) = self.questions(options, subject) {
            let message = format!("{} is not planned: {why}", text::name(&self.address));
            subject.errors.push(ManifestError::new(self.file, 0, message));
        }
    }

    fn questions(&self, options: ReadOptions<'_>, subject: &mut Subject) -> Result<(), ChangeError> {
        if self.action == TerraformAction::Unknown {
            return Err(ChangeError::UnknownAction);
        }
        if self.is_unknown {
            return Err(ChangeError::KnownOnlyLater {
                attribute: "manifest",
            });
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
                let replacement = TopicReplacement {
                    effect: TopicReplacement::COMES_BACK_EMPTY.to_owned(),
                    cause: "the plan replaces its resource".to_owned(),
                    created: Some(Box::new(after.declared)),
                    way_out: None,
                };
                subject.questions.push(Question::Replaced(deleted, replacement));
            }
            (deleted, after) => {
                subject.questions.extend(deleted.map(Question::Deleted));
                let Some(after) = after else { return Ok(()) };
                if let Some(why) = after.not_applied {
                    let address = text::name(&self.address);
                    let sentence = format!(
                        "{}: {address} is not checked: Strimzi does not apply it while {why}",
                        self.file
                    );
                    subject.notes.push(PlanNote::new(&address, sentence));
                    return Ok(());
                }
                let was = before.filter(|was| !self.action.deletes() || is_topic(was, &after.declared));
                subject.questions.push(Question::Declared(Declared {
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
