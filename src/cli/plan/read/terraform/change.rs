//! What a plan of Terraform does to one topic.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use serde_json::Value;
use tidemark_core::contract::{DeletionPolicy, DesiredTopic};
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_core::settings::Overrides;
use tidemark_core::text;
use tidemark_operator::backend::kafka::manifests::default_readers;
use tidemark_operator::preview;
use tidemark_resource::target::Target;
use tidemark_resource::topic::{Topic, TopicSpec};

use super::document::{ResourceChange, has_true, parsed};
use super::error::ChangeError;
use super::providers::{RemovedKey, TopicResource};
use crate::plan::declared::{
    Declared, ManifestError, Origin, Resets, TerraformFacts, TopicPresence, UNKNOWN_NAME,
};
use crate::plan::read::selector::{self, ADDRESS, TopicSelector};

/// The most JSON of the resource of a topic, bytes. An ordinary one has 1 KiB.
const MAX_TOPIC_BYTES: usize = 64 << 10;
const PROVIDER: &str = "provider";
/// Why a topic is deleted whose resource stays.
pub(super) const IS_REPLACED: &str = "the plan replaces its resource";

type ClusterLabels = BTreeMap<String, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TerraformAction {
    /// Also a resource that only has a new address.
    Keep,
    /// The resource leaves the state, and its topic stays.
    Forget,
    Create,
    Update,
    Delete,
    /// A deletion and a creation, in either order.
    Replace,
    Unknown,
}

impl TerraformAction {
    pub fn parse(actions: &[String]) -> Self {
        let mut actions: Vec<&str> = actions.iter().map(String::as_str).collect();
        actions.sort_unstable();
        match actions.as_slice() {
            ["no-op"] => Self::Keep,
            ["forget"] => Self::Forget,
            ["create"] | ["create", "forget"] => Self::Create,
            ["update"] => Self::Update,
            ["delete"] => Self::Delete,
            ["create", "delete"] => Self::Replace,
            _ => Self::Unknown,
        }
    }

    pub fn deletes(self) -> bool {
        matches!(self, Self::Delete | Self::Replace)
    }

    pub fn changes(self) -> bool {
        !matches!(self, Self::Keep | Self::Forget)
    }
}

/// The change of one resource that declares a topic.
#[derive(Debug)]
pub struct TerraformChange<'a> {
    pub file: &'a str,
    /// For messages.
    pub address: String,
    /// Neither shortened nor escaped.
    pub whole_address: String,
    pub resource: &'static TopicResource,
    /// The configuration of its provider, if the plan has it.
    pub provider: Option<String>,
    pub action: TerraformAction,
    pub before: Value,
    pub after: Value,
    unknown: Value,
    /// Whether the plan marks a value as sensitive that a verdict would show.
    is_sensitive: bool,
}

impl<'a> TerraformChange<'a> {
    /// # Errors
    /// Why it cannot be planned, as a clause.
    pub fn new(
        file: &'a str,
        entry: &ResourceChange<'_>,
        resource: &'static TopicResource,
        provider: Option<String>,
    ) -> Result<Self, ChangeError> {
        if entry.size() > MAX_TOPIC_BYTES {
            return Err(ChangeError::TooLarge {
                most_kib: MAX_TOPIC_BYTES >> 10,
            });
        }
        let marks = [entry.change.before_sensitive, entry.change.after_sensitive].map(parsed);
        let is_marked = |attribute: &str| {
            marks
                .iter()
                .any(|marks| *marks == true || has_true(&marks[attribute]))
        };
        if is_marked(resource.name) {
            return Err(ChangeError::SensitiveName);
        }
        let mut shown = [resource.settings, resource.partitions]
            .into_iter()
            .chain(resource.replicas);
        Ok(Self {
            file,
            address: text::name(&entry.address),
            whole_address: entry.address.clone(),
            resource,
            provider,
            action: TerraformAction::parse(&entry.change.actions),
            // What cannot be parsed has no name, which is an error.
            before: parsed(entry.change.before),
            after: parsed(entry.change.after),
            unknown: parsed(entry.change.after_unknown),
            is_sensitive: shown.any(is_marked),
        })
    }

    pub fn error(&self, why: &impl Display) -> ManifestError {
        ManifestError::not_planned(self.file, 0, &self.address, why)
    }

    pub(crate) fn name_before(&self) -> Option<&str> {
        self.before[self.resource.name].as_str()
    }

    pub(crate) fn name_after(&self) -> Option<&str> {
        self.after[self.resource.name].as_str()
    }

    /// Whether some part of an attribute is known only after the apply.
    pub fn is_unknown(&self, attribute: &str) -> bool {
        self.unknown.as_bool() == Some(true) || has_true(&self.unknown[attribute])
    }

    /// The topic as the plan has read it, without its settings.
    ///
    /// # Errors
    /// It has no name.
    pub(crate) fn existing(&self, presence: TopicPresence) -> Result<Declared, ChangeError> {
        let name = self.name_before().ok_or_else(|| self.lacks(self.resource.name))?;
        self.declared(name, presence, Resets::Keys(BTreeSet::new()))
    }

    /// The topic that is created, with what is known of it.
    ///
    /// # Errors
    /// Its name or a setting is invalid.
    pub fn created(&self) -> Result<Declared, ChangeError> {
        let name = self.name_after().unwrap_or(UNKNOWN_NAME);
        let mut created = self.declared(name, TopicPresence::New, self.resets(BTreeSet::new()))?;
        created.desired.config = self.canonical(self.settings(&self.after)?)?;
        created.desired.partitions = count(&self.after[self.resource.partitions]);
        created.replicas = self.replicas();
        Ok(created)
    }

    /// The topic after an update.
    ///
    /// # Errors
    /// Something that decides what it keeps is unknown or invalid.
    pub(crate) fn updated(&self) -> Result<Declared, ChangeError> {
        let resource = self.resource;
        if let Some(attribute) = [resource.name, resource.settings]
            .into_iter()
            .find(|one| self.is_unknown(one))
        {
            return Err(ChangeError::KnownOnlyLater { attribute });
        }
        let name = self.name_after().ok_or_else(|| self.lacks(resource.name))?;
        if self.name_before() != Some(name) {
            return Err(ChangeError::Renamed {
                attribute: resource.name,
            });
        }
        let before = self.settings(&self.before)?;
        let mut after = self.settings(&self.after)?;
        let removed = before.keys().filter(|key| !after.contains_key(*key));
        let resets = self.resets(removed.cloned().collect());
        if resets != Resets::Others {
            // Such a resource also lists what only its vendor's API takes, and Kafka's would reject.
            after.retain(|key, value| {
                before.get(key) != Some(&*value) || effect(key).is_some_and(KeyEffect::decides)
            });
        }
        let mut updated = self.declared(name, TopicPresence::Expected, resets)?;
        updated.desired.config = self.canonical(after)?;
        if self.before[resource.partitions] != self.after[resource.partitions] {
            updated.desired.partitions = count(&self.after[resource.partitions]);
        }
        if resource
            .replicas
            .is_some_and(|replicas| self.before[replicas] != self.after[replicas])
        {
            updated.replicas = self.replicas();
        }
        Ok(updated)
    }

    /// What tells its cluster from others; `None` where the plan does not say.
    pub fn cluster(&self) -> Option<ClusterLabels> {
        match self.action {
            TerraformAction::Create => self.cluster_in(&self.after),
            _ => self.cluster_in(&self.before),
        }
    }

    /// Whether a replacement creates the topic where it deletes it.
    pub(crate) fn stays_on_cluster(&self) -> bool {
        self.cluster_in(&self.after)
            .is_none_or(|after| Some(after) == self.cluster())
    }

    fn cluster_in(&self, attributes: &Value) -> Option<ClusterLabels> {
        if self.resource.cluster.is_empty() {
            return Some([(PROVIDER.to_owned(), self.provider_label()?)].into());
        }
        let labels = self.resource.cluster.iter();
        labels
            .map(|(label, value)| Some(((*label).to_owned(), value(attributes)?.to_owned())))
            .collect()
    }

    /// The key of a provider that a module configures has a colon, which a selector cannot have.
    fn provider_label(&self) -> Option<String> {
        let key = self.provider.as_ref()?;
        Some(key.replace(|character| !selector::is_in_name(character), "."))
    }

    /// The result is `None` if the plan cannot tell. A plan does not say which alias of its provider a
    /// removed resource had, so its deletion is checked whichever `provider` is selected.
    pub(super) fn is_selected(&self, selector: &TopicSelector) -> Option<bool> {
        if !selector.matches_address(Some(&self.whole_address)) {
            return Some(false);
        }
        if selector.has_only_addresses() {
            return Some(true);
        }
        let mut labels = self.cluster()?;
        labels.insert(ADDRESS.to_owned(), self.whole_address.clone());
        let Some(provider) = self.provider_label() else {
            return selector.matches_without(&labels, PROVIDER);
        };
        labels.insert(PROVIDER.to_owned(), provider);
        Some(selector.matches(&labels))
    }

    /// A selector for its cluster, with placeholders for attributes.
    pub(super) fn suggestion(&self) -> String {
        let provider = self.provider_label().map(|key| format!("{PROVIDER}={key}"));
        let labels = self.resource.cluster.iter();
        let terms: Vec<String> = provider
            .into_iter()
            .chain(labels.map(|(label, _)| format!("{label}={}", label.to_uppercase())))
            .collect();
        format!("--selector {} for that of {}", terms.join(","), self.address)
    }

    fn declared(&self, name: &str, presence: TopicPresence, resets: Resets) -> Result<Declared, ChangeError> {
        if name != UNKNOWN_NAME {
            tidemark_core::names::check(name).map_err(ChangeError::InvalidName)?;
        }
        let spec = TopicSpec {
            topic_name: Some(name.to_owned()),
            deletion_policy: Some(DeletionPolicy::Delete),
            ..TopicSpec::default()
        };
        let topic = Topic::new(&self.address, spec);
        let desired = DesiredTopic {
            owner: Some(preview::owner(&topic)),
            readers: default_readers(),
            ..DesiredTopic::default()
        };
        let origin = Origin::Terraform(TerraformFacts { presence, resets });
        Ok(Declared {
            address: Some(self.whole_address.clone()),
            is_sensitive: self.is_sensitive,
            ..Declared::new(topic, desired, origin, self.file)
        })
    }

    fn canonical(&self, settings: BTreeMap<String, String>) -> Result<Overrides, ChangeError> {
        canonical(settings).map_err(|why| match self.is_sensitive {
            true => ChangeError::InvalidSensitiveSetting {
                attribute: self.resource.settings,
            },
            false => why,
        })
    }

    fn resets(&self, removed: BTreeSet<String>) -> Resets {
        match self.resource.removed_key {
            RemovedKey::ResetWithAllOthers => Resets::Others,
            RemovedKey::Reset => Resets::Keys(removed),
            RemovedKey::Stays => Resets::Keys(BTreeSet::new()),
        }
    }

    fn replicas(&self) -> Option<i16> {
        i16::try_from(count(&self.after[self.resource.replicas?])?).ok()
    }

    fn settings(&self, attributes: &Value) -> Result<BTreeMap<String, String>, ChangeError> {
        let settings = self.resource.read_settings(attributes);
        settings.ok_or(ChangeError::MalformedSettings {
            attribute: self.resource.settings,
        })
    }

    fn lacks(&self, attribute: &'static str) -> ChangeError {
        ChangeError::MissingAttribute {
            attribute,
            kind: self.resource.kind,
        }
    }
}

/// `None` for -1, which is the brokers' default.
fn count(value: &Value) -> Option<i32> {
    i32::try_from(value.as_i64()?).ok().filter(|count| *count > 0)
}

fn canonical(settings: BTreeMap<String, String>) -> Result<Overrides, ChangeError> {
    let setting = |(key, written): (String, String)| {
        let value = Target::Kafka
            .setting(&key, &written)
            .map_err(ChangeError::InvalidSetting)?;
        if value.parse::<i64>().is_ok() && written.trim().parse::<i64>().is_err() {
            let written = text::shortened(&written);
            return Err(ChangeError::UnitOrFraction { key, written, value });
        }
        Ok((key, value))
    };
    settings.into_iter().map(setting).collect()
}
