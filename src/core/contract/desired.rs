//! The desired state of a topic: body of `PUT /v1/topics/{topic}` and of `POST /v1/topics/{topic}/plan`,
//! query of `DELETE`.
//!
//! A misspelt limit that is silently dropped is how data gets lost, so unknown fields are refused here.
use std::collections::BTreeSet;
use std::sync::Arc;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::probation::ProbationFailure;
use super::trim::TrimPolicy;
use super::verdict::ReaderKind;
use crate::access::AccessRule;

/// The resource that a topic belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Owner {
    /// `metadata.uid` of the resource.
    pub uid: String,
    pub namespace: String,
    pub name: String,
}

impl Owner {
    /// How the uid of a Topic begins that is a manifest in a directory.
    pub const DIRECTORY_UID_PREFIX: &str = "directory/";

    /// Whether it is a manifest that `tidemark run` reads.
    pub fn is_in_directory(&self) -> bool {
        self.uid.starts_with(Self::DIRECTORY_UID_PREFIX)
    }

    /// `namespace/name`.
    pub fn qualified_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// Whether both have the same name: only one can exist, so this is a successor of the other.
    pub fn has_name_of(&self, other: &Self) -> bool {
        self.namespace == other.namespace && self.name == other.name
    }
}

/// Overrides for one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PartitionConfig {
    pub partition: i32,
    /// Kafka topic keys.
    #[serde(default)]
    pub config: BTreeMap<String, String>,
}

/// What happens to a change under which a reader would lose records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub enum OnLoss {
    /// The change is blocked.
    #[default]
    Refuse,
    /// As much of it as loses nothing is applied, and more as readers advance.
    Clamp,
    /// The change is applied; the records that readers lose are reported and counted.
    Allow,
}

/// What happens to a lowering where no reader is known at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub enum WhenNone {
    /// The change is applied with reason `NoReadersKnown`.
    #[default]
    Allow,
    /// The change is blocked.
    Refuse,
}

/// Groups that do not count as readers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct IgnoredReader {
    /// A group name in which `*` stands for any characters.
    pub group: String,
    #[serde(default)]
    pub reason: String,
}

/// A reader that commits nowhere, and how far it is behind at most.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeclaredReader {
    /// Name of the reader in messages.
    pub name: String,
    /// Every older record counts as read, ms; -1 where it reads the topic from the start at each restart.
    pub behind_at_most_ms: i64,
}

impl DeclaredReader {
    /// The `behindAtMost` of a reader for which no record ever counts as read.
    pub const FROM_START: i64 = -1;

    /// Whether it reads the topic from the start at each restart, and so blocks every lowering.
    pub fn is_from_start(&self) -> bool {
        self.behind_at_most_ms < 0
    }

    /// The timestamp from which records count as unread at `now_ms`; `None` where all do.
    pub fn unread_since_ms(&self, now_ms: i64) -> Option<i64> {
        (!self.is_from_start()).then(|| now_ms.saturating_sub(self.behind_at_most_ms).max(0))
    }
}

/// The guard's settings of one topic.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct ReadersPolicy {
    /// What happens to a change under which a reader would lose records.
    pub on_loss: OnLoss,
    /// No record that is unread when a change is checked is deleted within this time, ms; `None` means the
    /// check interval, and 23 hours for a reader that has stopped.
    pub headroom_ms: Option<i64>,
    /// What happens to a lowering where no reader is known at all.
    pub when_none: WhenNone,
    /// Groups that must have a known position on every partition that holds data.
    pub required: Vec<String>,
    pub ignored: Vec<IgnoredReader>,
    /// Readers that commit nowhere.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub declared: Vec<DeclaredReader>,
    /// Groups that commit the offset of the last record they processed, not of the next one; `*` stands for any
    /// characters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub commit_last_read: Vec<String>,
    /// Records stay at least this long, wherever the readers are and whatever `onLoss` says, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_age_ms: Option<i64>,
    /// Set for one check by the storage that has the pending change; no part of a declaration.
    #[serde(skip)]
    pub history: ChangeHistory,
    /// Set for one check on a Kafka cluster: what its register says of readers.
    #[serde(skip)]
    pub published: Option<Arc<PublishedReaders>>,
    /// Set for one check on a Kafka cluster: no manager will watch the readers after the change.
    #[serde(skip)]
    pub is_unwatched: bool,
}

/// The readers that the register of a Kafka cluster adds to a policy. Any client may write there, so a reader that is
/// known from nowhere else keeps records, and is no lasting reader.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PublishedReaders {
    /// The groups that an entry requires.
    pub required: BTreeSet<String>,
    /// The groups and mirrors that only the register shows.
    pub groups: BTreeSet<String>,
    /// The declared readers that only the register has.
    pub declared: BTreeSet<String>,
}

/// What is known of a change beside its values, and bears on its check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ChangeHistory {
    /// The change was blocked for want of a reader. A group that has appeared since may not be a lasting reader.
    pub awaits_reader: bool,
    /// The change takes back what another client has set, which may have been the rescue of a reader.
    pub sets_back: bool,
    /// An [acceptance](super::Acceptances) covers it.
    pub accepts_loss: bool,
    /// The change was in force, and a reader has needed the former limits.
    pub failed_probation: Option<Box<ProbationFailure>>,
}

impl ReadersPolicy {
    /// For the check of a change with this history. A rescue is never set back in part, or at a loss. A change whose
    /// probation has failed is not clamped, and that failure counts unless its reader is ignored or its loss accepted.
    #[must_use]
    pub fn with_history(&self, history: ChangeHistory) -> Self {
        let mut policy = Self {
            history,
            ..self.clone()
        };
        if policy.history.sets_back {
            policy.on_loss = OnLoss::Refuse;
        } else if policy.history.accepts_loss {
            policy.accept_loss();
        }
        let is_allowed = policy.on_loss == OnLoss::Allow;
        let failure = &mut policy.history.failed_probation;
        failure.take_if(|failure| {
            is_allowed || (failure.need.kind.can_be_listed() && self.ignores(&failure.need.name))
        });
        if failure.is_some() {
            policy.on_loss = OnLoss::Refuse;
        }
        policy
    }

    /// Lets a change pass whatever its readers lose, and where none is known. `minAge` still holds.
    pub fn accept_loss(&mut self) {
        (self.on_loss, self.when_none) = (OnLoss::Allow, WhenNone::Allow);
    }

    /// Whether only the register shows a reader. All kinds that can be listed share their names.
    pub fn is_published(&self, kind: ReaderKind, name: &str) -> bool {
        self.published.as_ref().is_some_and(|published| {
            if kind.or_group().can_be_listed() {
                published.groups.contains(name)
            } else {
                published.declared.contains(name)
            }
        })
    }

    pub fn published_mut(&mut self) -> &mut PublishedReaders {
        Arc::make_mut(self.published.get_or_insert_default())
    }

    /// Whether the policy or the register requires a group.
    pub fn requires(&self, group: &str) -> bool {
        self.required.iter().any(|name| name == group)
            || self
                .published
                .as_ref()
                .is_some_and(|published| published.required.contains(group))
    }

    /// The groups that the policy or the register requires.
    pub fn required_groups(&self) -> impl Iterator<Item = &String> {
        let published = self.published.iter().flat_map(|published| &published.required);
        self.required.iter().chain(published)
    }

    /// Its `minAge`, and its required and declared readers, which bind others too.
    #[must_use]
    pub fn rules(&self) -> Self {
        Self {
            min_age_ms: self.min_age_ms,
            required: self.required.clone(),
            declared: self.declared.clone(),
            ..Self::default()
        }
    }

    /// Whether it has any of those [`rules`](Self::rules).
    pub fn has_rules(&self) -> bool {
        self.min_age_ms.is_some() || !self.required.is_empty() || !self.declared.is_empty()
    }

    /// Whether only a required or declared reader lets the change go on.
    pub fn awaits_reader(&self) -> bool {
        self.history.awaits_reader && self.when_none == WhenNone::Refuse
    }

    /// The declared readers that read the topic from the start at each restart.
    pub fn readers_from_start(&self) -> impl Iterator<Item = &DeclaredReader> {
        self.declared.iter().filter(|reader| reader.is_from_start())
    }

    /// Whether it keeps records for their age, so that a clock which is ahead would let them go.
    pub fn goes_by_age(&self) -> bool {
        self.min_age_ms.is_some() || !self.declared.is_empty()
    }

    /// Whether the safe part of a blocked change is applied. No part is safe for a reader from the start.
    pub fn clamps(&self) -> bool {
        self.on_loss == OnLoss::Clamp && self.readers_from_start().next().is_none()
    }

    /// With the list entries of `defaults` after its own, their headroom if it has none, and the longer `minAge`.
    /// `on_loss` and `when_none` stay: only a resource knows whether it has set them.
    #[must_use]
    pub fn with_defaults(self, defaults: &Self) -> Self {
        Self {
            headroom_ms: self.headroom_ms.or(defaults.headroom_ms),
            min_age_ms: self.min_age_ms.max(defaults.min_age_ms),
            required: merged(self.required, &defaults.required, |group| group),
            ignored: merged(self.ignored, &defaults.ignored, |ignored| &ignored.group),
            declared: merged(self.declared, &defaults.declared, |reader| &reader.name),
            commit_last_read: merged(self.commit_last_read, &defaults.commit_last_read, |group| group),
            ..self
        }
    }

    /// With all that `other` adds against a deletion: its `minAge`, its required and declared readers, and
    /// `whenNone: Refuse`.
    #[must_use]
    pub fn with_protection_of(mut self, other: &Self) -> Self {
        for reader in &mut self.declared {
            let same_name = other.declared.iter().find(|other| other.name == reader.name);
            if let Some(further) =
                same_name.filter(|other| other.unread_since_ms(i64::MAX) < reader.unread_since_ms(i64::MAX))
            {
                reader.clone_from(further);
            }
        }
        if other.when_none == WhenNone::Refuse {
            self.when_none = WhenNone::Refuse;
        }
        Self {
            min_age_ms: self.min_age_ms.max(other.min_age_ms),
            required: merged(self.required, &other.required, |group| group),
            declared: merged(self.declared, &other.declared, |reader| &reader.name),
            ..self
        }
    }

    /// The more protective of two against a deletion: a loss counts as accepted, and a group as ignored, only by both.
    #[must_use]
    pub fn stricter(mut self, other: &Self) -> Self {
        self.ignored
            .retain(|own| other.ignored.iter().any(|ignored| ignored.group == own.group));
        self.commit_last_read
            .retain(|group| other.commit_last_read.contains(group));
        if self.on_loss == OnLoss::Allow {
            self.on_loss = other.on_loss;
        }
        self.with_protection_of(other)
    }
}

/// `own`, then those of `defaults` whose name is not among them.
pub fn merged<T: Clone>(mut own: Vec<T>, defaults: &[T], name: fn(&T) -> &String) -> Vec<T> {
    for default in defaults {
        if own.iter().all(|entry| name(entry) != name(default)) {
            own.push(default.clone());
        }
    }
    own
}

/// What becomes of the data when the resource is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub enum DeletionPolicy {
    /// The topic stays, without an owner.
    #[default]
    Retain,
    /// The topic goes, once no reader is behind.
    Delete,
}

/// The whole desired state of a topic: body of `PUT /v1/topics/{topic}` and of
/// `POST /v1/topics/{topic}/plan`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct DesiredTopic {
    /// The resource that declares it; `None` for a topic without an owner.
    pub owner: Option<Owner>,
    /// The uid of an earlier owner that is known to be gone; lets `owner` take the topic over from it. A
    /// topic of any other owner stays where it is (`conflict`), and so does one that was kept for another
    /// resource. In a plan, an empty uid stands for the resource that the topic was kept for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub takes_over: Option<String>,
    /// Repeating a request with the same id answers the same and does nothing twice. Empty means none.
    pub request_id: String,
    /// The number of partitions; `None` keeps what is there, or creates the engine's default.
    pub partitions: Option<i32>,
    /// The number of replicas of a topic that is created on a Kafka cluster; `None` is the cluster's default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i16>,
    /// Kafka topic keys, canonical text. A key that is not here is not overridden.
    pub config: BTreeMap<String, String>,
    pub partition_config: Vec<PartitionConfig>,
    pub readers: ReadersPolicy,
    /// Applies these settings although readers lose records, once: any text of up to 1,024 bytes, which is spent when
    /// they are in force. A request with a spent text is checked like one without.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<String>,
    /// Deletes what is read before `retention.ms` does; absent is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trim: Option<TrimPolicy>,
    /// The promise that no record stays longer, ms. It is checked and reported, and deletes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_age_ms: Option<i64>,
    /// Who may do what.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub access: Vec<AccessRule>,
    /// Whether `access` is meant although the engine does not enforce it. Otherwise such an engine refuses a plan
    /// that has an owner, with the reason `AccessNotEnforced`. An apply stores the rules in either case.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unenforced_access: bool,
    /// What becomes of the data when the resource is deleted.
    pub deletion_policy: DeletionPolicy,
    /// With the policy `Delete`, how long the topic stays after the resource, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_delay_ms: Option<i64>,
    /// Nothing is applied: changed settings stay pending until an apply without this field.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}

/// Query of `DELETE /v1/topics/{topic}`. The policy is that of the resource as it stood when it was deleted:
/// `Retain` only takes the owner off the topic, `Delete` removes the topic, past the guard. A topic that is
/// not there is success ([`Outcome::Unchanged`](super::Outcome::Unchanged)).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct DeleteTopic {
    /// Uid of the deleted resource; a topic of another owner is not touched (`conflict`).
    pub owner: String,
    /// What becomes of the data; absent is the policy of the last apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<DeletionPolicy>,
    /// Takes the owner off the topic, which stays for at least this long, ms. After that a request of the same
    /// owner with `Delete` deletes it; an apply, or a request with `Retain`, ends the pending deletion. Send it
    /// with `Retain`, so that an engine that does not know it keeps the topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delay_ms: Option<i64>,
    pub request_id: String,
    /// Only answer what the deletion would do, regardless of who owns the topic; nothing changes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The guard's settings as they are declared now; without them, those of the last apply count. They are the body
    /// of the request.
    #[serde(skip)]
    pub readers: Option<ReadersPolicy>,
}
