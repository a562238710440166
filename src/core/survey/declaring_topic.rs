//! The resource that declares a surveyed topic. Advice for such a topic is an edit of that resource, so it has to be valid
//! for the spec, which is ahead of the settings in force while a change is blocked.
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{CommandLines, ManagedBy, NextStep, ResourceKind, TopicSurvey};
use crate::contract::{PartitionConfig, PendingChange, TopicPolicy, TrimPolicy, WhenNone};
use crate::keys::effects::is_deciding;
use crate::keys::{self, RETENTION_MS};
use crate::settings::Overrides;
use crate::spec_rules::trim_conflict;
use crate::text;
use crate::trim::{READ_FOR_ANNOTATION, TRIM_ANNOTATION};
use crate::units::{parse_duration_ms, show_duration_ms};

/// The fields of `spec.trim`, each with its annotation on a KafkaTopic.
const OLDER_THAN: (&str, &str) = ("olderThan", TRIM_ANNOTATION);
const READ_FOR: (&str, &str) = ("readFor", READ_FOR_ANNOTATION);

/// What an edit has to fit of a spec.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct DeclaredSpec {
    /// The settings of `spec.config` that decide what is deleted, whether they are in force or not.
    #[serde(skip_serializing_if = "Overrides::is_empty")]
    pub config: Overrides,
    /// `spec.partitionConfig`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub partition_config: Vec<PartitionConfig>,
    /// The keys of those settings whose change is blocked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_keys: Vec<String>,
    /// Whether a lowering is blocked while no reader is known.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_reader: bool,
    /// The values of the annotation tidemark.dev/accept-loss that cover nothing any more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub spent_acceptances: Vec<String>,
    /// `spec.trim.readFor`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trim_read_for_ms: Option<i64>,
}

impl DeclaredSpec {
    /// The spec with this policy, of which these settings were applied last.
    pub fn new(
        policy: &TopicPolicy,
        applied: (&Overrides, &[PartitionConfig]),
        pending: Option<&PendingChange>,
    ) -> Self {
        let pending = pending.filter(|pending| !pending.deletion);
        let (config, partition_config) = pending.map_or(applied, |pending| {
            (&pending.config, pending.partition_config.as_slice())
        });
        let mut config = config.clone();
        config.retain(|key, _| is_deciding(key));
        let changes = pending.iter().flat_map(|pending| &pending.verdict.changes);
        let mut blocked_keys = Vec::from_iter(changes.map(|change| change.key.clone()));
        blocked_keys.retain(|key| is_deciding(key));
        blocked_keys.sort_unstable();
        blocked_keys.dedup();
        Self {
            config,
            partition_config: partition_config.to_vec(),
            blocked_keys,
            needs_reader: policy.readers.when_none == WhenNone::Refuse,
            spent_acceptances: Vec::new(),
            trim_read_for_ms: policy.trim.and_then(|trim| trim.read_for_ms),
        }
    }

    /// Whether it stays valid with this `olderThan`.
    pub fn accepts_trim(&self, older_than_ms: i64) -> bool {
        trim_conflict(
            TrimPolicy::older_than(older_than_ms),
            &self.config,
            &self.partition_config,
        )
        .is_none()
    }

    /// A blocked key that an edit of `key` would leave as it is. A change is applied as a whole, so the edit would be
    /// blocked with it, or release it.
    pub fn blocked_beside(&self, key: &str) -> Option<&str> {
        let mut keys = self.blocked_keys.iter().map(String::as_str);
        keys.find(|blocked| *blocked != key)
    }
}

/// The resource whose edit changes a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DeclaringTopic {
    pub resource: ManagedBy,
    pub spec: DeclaredSpec,
    /// `spec.trim.olderThan`, ms.
    pub trim_older_than_ms: Option<i64>,
}

impl TopicSurvey {
    /// The resource that advice is an edit of. On a Kafka cluster, a paused one leaves its topic to `tidemark apply`.
    pub fn edited_in(&self) -> Option<DeclaringTopic> {
        let is_engine = self.disk.as_ref().is_some_and(|disk| disk.is_exact);
        let resource = self
            .managed_by
            .as_ref()
            .filter(|resource| is_engine || !resource.paused)?;
        Some(DeclaringTopic {
            resource: resource.clone(),
            spec: self.declared_spec.clone().unwrap_or_default(),
            trim_older_than_ms: self.trim_older_than_ms,
        })
    }
}

impl DeclaringTopic {
    /// The edit that sets `KEY=VALUE`, which is `trim.olderThan` or a setting.
    pub fn edit(&self, setting: &str) -> TopicEdit<'_> {
        let edit = TopicEdit {
            topic: self,
            patch: json!({}),
            undo: json!({}),
            clauses: Vec::new(),
        };
        edit.and(setting)
    }

    /// The declared value of a setting as a manifest has it.
    fn written(&self, key: &str) -> Option<String> {
        let value = self.spec.config.get(key)?;
        let shown = keys::shown(key, value);
        let is_exact = keys::parse_with_units(key, &shown).is_ok_and(|parsed| parsed == *value);
        Some(if is_exact && !self.is_strimzi() {
            shown
        } else {
            value.clone()
        })
    }

    /// The place of a field of trim in a patch.
    fn trim_field<'a>(&self, patch: &'a mut Value, (field, annotation): (&str, &str)) -> &'a mut Value {
        match self.is_strimzi() {
            true => &mut patch["metadata"]["annotations"][annotation],
            false => &mut patch["spec"]["trim"][field],
        }
    }

    /// Has a patch leave exactly this `olderThan` and `readFor`.
    fn write_trim(&self, patch: &mut Value, [older_than, read_for]: [Option<String>; 2]) {
        if older_than.is_none() && !self.is_strimzi() {
            patch["spec"]["trim"] = Value::Null;
        } else {
            *self.trim_field(patch, OLDER_THAN) = older_than.into();
            *self.trim_field(patch, READ_FOR) = read_for.into();
        }
    }

    fn is_strimzi(&self) -> bool {
        self.resource.kind == ResourceKind::KafkaTopic
    }
}

/// One edit of a resource, as a merge patch and in words.
#[derive(Debug, Clone)]
pub struct TopicEdit<'a> {
    topic: &'a DeclaringTopic,
    /// Null where no patch makes it.
    patch: Value,
    /// The patch that restores the present values.
    undo: Value,
    clauses: Vec<String>,
}

impl TopicEdit<'_> {
    /// This edit, which sets `KEY=VALUE` too.
    #[must_use]
    pub fn and(mut self, setting: &str) -> Self {
        let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
        if key.starts_with("trim.") {
            self.set_trim(Some(value));
            self.clauses.push(format!("set `spec.trim.olderThan={value}`"));
            return self;
        }
        // Strimzi takes no units.
        let number = keys::parse_with_units(key, value)
            .ok()
            .filter(|_| self.topic.is_strimzi());
        let written = number.as_deref().unwrap_or(value);
        self.patch["spec"]["config"][key] = written.into();
        self.undo["spec"]["config"][key] = self.topic.written(key).into();
        self.clauses
            .push(format!("set `{key}={written}` under `spec.config`"));
        let limit_ms = parse_duration_ms(value).ok().filter(|_| key == RETENTION_MS);
        if limit_ms.is_some() && self.topic.trim_older_than_ms >= limit_ms {
            // `olderThan` has to be below `retention.ms`.
            self.set_trim(None);
            self.clauses.push("remove the trim".to_owned());
        }
        self
    }

    /// This edit, which also takes off the trim of an earlier step. The resource has that only if the step was taken.
    #[must_use]
    pub fn without_advised_trim(mut self) -> Self {
        self.set_trim(None);
        self.clauses
            .push("remove the trim of the step above, if you have set it,".to_owned());
        self
    }

    /// This edit, whose trim takes what has been read for this long.
    #[must_use]
    pub fn with_read_for(mut self, time: &str) -> Self {
        *self.topic.trim_field(&mut self.patch, READ_FOR) = time.into();
        self.clauses.push(format!("`spec.trim.readFor={time}`"));
        self
    }

    fn set_trim(&mut self, older_than: Option<&str>) {
        let topic = self.topic;
        let former =
            [topic.trim_older_than_ms, topic.spec.trim_read_for_ms].map(|ms| ms.map(show_duration_ms));
        topic.write_trim(&mut self.undo, former);
        match older_than {
            Some(age) => *topic.trim_field(&mut self.patch, OLDER_THAN) = age.into(),
            None => topic.write_trim(&mut self.patch, [None, None]),
        }
    }

    /// This edit, which passes although no reader is known. It comes after all other parts of the edit.
    #[must_use]
    pub fn without_readers(mut self) -> Self {
        if !self.topic.spec.needs_reader {
            return self;
        }
        self.clauses
            .push("set `whenNone: Allow` for its readers".to_owned());
        if self.topic.is_strimzi() {
            // One annotation has all rules for its readers, and a patch would replace them.
            self.patch = Value::Null;
        } else {
            self.patch["spec"]["readers"]["whenNone"] = "Allow".into();
            self.undo["spec"]["readers"]["whenNone"] = "Refuse".into();
        }
        self
    }

    #[must_use]
    pub fn with_annotation(mut self, key: &str, value: &str) -> Self {
        self.patch["metadata"]["annotations"][key] = value.into();
        self.undo["metadata"]["annotations"][key] = Value::Null;
        let value = text::escaped(value);
        self.clauses
            .push(format!("add the annotation `{key}: \"{value}\"`"));
        self
    }

    /// The edit as a command. It is described instead where kubectl cannot make it, as in a directory of manifests.
    pub fn next_step(&self, lines: CommandLines<'_>) -> NextStep {
        let resource = &self.topic.resource;
        let plural = match resource.kind {
            ResourceKind::Topic => Some("topics.tidemark.dev"),
            ResourceKind::KafkaTopic => Some("kafkatopics.kafka.strimzi.io"),
            ResourceKind::Manifest => None,
        };
        let resumed = if resource.paused { " and end its pause" } else { "" };
        let Some(plural) = plural.filter(|_| !self.patch.is_null()) else {
            return format!("{} in the {resource}{resumed}", self.clauses.join(" and ")).into();
        };
        let command = |patch: &Value| {
            let mut patch = patch.clone();
            patch.sort_all_objects();
            // Behind its resource, no name is taken for a flag.
            format!(
                "{} {} patch {} --type merge -p {}",
                lines.kubectl,
                text::flag_with("namespace", &resource.namespace),
                text::shell_word(&format!("{plural}/{}", resource.name)),
                text::shell_word(&patch.to_string())
            )
        };
        NextStep {
            undo: Some(command(&self.undo)),
            ..NextStep::with_command(format!("edit the {resource}{resumed}"), command(&self.patch))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::DAY_MS;

    fn orders(kind: ResourceKind) -> DeclaringTopic {
        DeclaringTopic {
            resource: ManagedBy {
                kind,
                namespace: "shop".to_owned(),
                name: "orders".to_owned(),
                directory: None,
                paused: false,
            },
            spec: DeclaredSpec {
                needs_reader: true,
                ..DeclaredSpec::default()
            },
            trim_older_than_ms: Some(DAY_MS),
        }
    }

    #[test]
    fn a_limit_that_reaches_the_trim_takes_it_off() {
        let patch = |kind, setting| orders(kind).edit(setting).patch;
        assert_eq!(
            patch(ResourceKind::Topic, "retention.ms=1d"),
            json!({"spec": {"config": {"retention.ms": "1d"}, "trim": null}})
        );
        assert_eq!(
            patch(ResourceKind::Topic, "retention.ms=3d"),
            json!({"spec": {"config": {"retention.ms": "3d"}}})
        );
        assert_eq!(
            patch(ResourceKind::KafkaTopic, "retention.ms=1h"),
            json!({"spec": {"config": {"retention.ms": "3600000"}}, "metadata": {"annotations": {TRIM_ANNOTATION: null, READ_FOR_ANNOTATION: null}}})
        );
    }

    #[test]
    fn the_undo_restores_what_the_edit_replaces() {
        let mut topic = orders(ResourceKind::Topic);
        topic.spec.config = [(RETENTION_MS.to_owned(), (30 * DAY_MS).to_string())].into();
        let declared_trim = json!({"olderThan": "1d", "readFor": null});
        assert_eq!(
            topic.edit("trim.olderThan=1h").with_read_for("10s").undo,
            json!({"spec": {"trim": declared_trim}})
        );
        assert_eq!(
            topic.edit("retention.ms=1h").with_annotation("a", "b").undo,
            json!({"spec": {"config": {"retention.ms": "30d"}, "trim": declared_trim}, "metadata": {"annotations": {"a": null}}})
        );
        assert_eq!(
            topic.edit("retention.bytes=1Gi").undo,
            json!({"spec": {"config": {"retention.bytes": null}}})
        );
        topic.trim_older_than_ms = None;
        assert_eq!(
            topic.edit("trim.olderThan=1h").undo,
            json!({"spec": {"trim": null}})
        );
        topic.resource.kind = ResourceKind::KafkaTopic;
        assert_eq!(
            topic.edit("retention.ms=3d").undo,
            json!({"spec": {"config": {"retention.ms": "2592000000"}}})
        );
    }

    #[test]
    fn a_name_stays_one_word_of_the_command() {
        let mut topic = orders(ResourceKind::Topic);
        (topic.resource.namespace, topic.resource.name) = ("-A".to_owned(), "a; b".to_owned());
        assert_eq!(
            topic
                .edit("trim.olderThan=1h")
                .next_step("".into())
                .command
                .unwrap(),
            r#"kubectl --namespace=-A patch 'topics.tidemark.dev/a; b' --type merge -p '{"spec":{"trim":{"olderThan":"1h"}}}'"#
        );
    }

    #[test]
    fn an_edit_that_kubectl_cannot_make_is_described() {
        let step = |kind| {
            let topic = orders(kind);
            topic
                .edit("retention.ms=3d")
                .without_readers()
                .next_step("".into())
        };
        assert!(
            step(ResourceKind::Topic)
                .command
                .unwrap()
                .contains(r#""whenNone":"Allow""#)
        );
        assert_eq!(step(ResourceKind::KafkaTopic).command, None);
        assert_eq!(
            step(ResourceKind::Manifest).to_string(),
            "set `retention.ms=3d` under `spec.config` and set `whenNone: Allow` for its readers in the Topic shop/orders"
        );
    }
}
