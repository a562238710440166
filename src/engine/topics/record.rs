//! What is remembered of a topic.
use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use tidemark_core::access::AccessRule;
use tidemark_core::contract::{
    Acceptances, DeletionPolicy, Owner, ReadersPolicy, TopicPolicy, TrimPolicy, Verdict,
};
use tidemark_core::names::format_id;
use tidemark_core::probation::Probation;
use tidemark_core::retention::Promise;
use tidemark_protocol::creator::Creator;
use uuid::Uuid;

pub use crate::topics::layers::Layers;
use crate::topics::promises;
use crate::topics::promises::{FormerLimits, PromiseRecord};

/// How many answered requests are remembered of a topic.
const REQUESTS_KEPT: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AnsweredRequest {
    pub id: String,
    pub verdict: Verdict,
}

/// What is remembered of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicRecord {
    pub id: Uuid,
    pub name: String,
    pub partitions: i32,
    /// How many of them had their directory made. The rest is made at the next start; one below this number
    /// whose directory is missing was lost, and is never replaced by an empty one.
    pub directories: i32,
    /// The highest leader epoch that its partitions were ever led under.
    #[serde(default)]
    pub leader_epoch: i32,
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The resource that it was kept for when that was deleted. Only one of the same name gets it back
    /// without asking for it.
    #[serde(default)]
    pub retained_for: Option<Owner>,
    /// Whose share its partitions use; `None` for one that a resource declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_by: Option<Creator>,
    #[serde(default)]
    pub readers: ReadersPolicy,
    /// Beside `readers` and not in it: a release without trim drops the field, and so only keeps more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<TrimPolicy>,
    /// When `trim` was last edited, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim_edited_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Acceptances::is_empty")]
    pub acceptances: Acceptances,
    /// Whether it was compacted, and has kept every record since: its first limit is still `CompactedData`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_compacted: bool,
    /// Whether it was adopted from the directories of a Kafka broker, and no Topic has given it a limit since. It is always
    /// stored, so that a record without it is known to be of an earlier release.
    #[serde(default)]
    pub adopted: bool,
    /// Who may do what.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub access: Vec<AccessRule>,
    /// Whether `access` is meant while the engine does not enforce it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unenforced_access: bool,
    /// What becomes of the data when the resource is deleted.
    #[serde(default)]
    pub deletion_policy: DeletionPolicy,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_delay_ms: Option<i64>,
    /// From when on it is to be deleted for `retained_for`, ms. An earlier release drops the field, and keeps the topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_due_ms: Option<i64>,
    /// Whether a pending change stays pending, whatever its readers do.
    #[serde(default)]
    pub paused: bool,
    /// The settings in force.
    pub layers: Layers,
    /// Where a pending change is in force in part: the settings before it, with what it has raised. Until all of
    /// it is, no record is deleted that these keep and a reader has not read. Written together with the settings
    /// in force, because neither is right without the other.
    #[serde(default)]
    pub before: Option<Layers>,
    /// Records that recent reductions still keep for readers.
    #[serde(default)]
    pub promises: Vec<PromiseRecord>,
    /// The lowerings of the last eight days. An earlier release drops the field, which ends their probation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub probation: Probation<FormerLimits>,
    /// When it was created or adopted, ms.
    pub created_ms: i64,
    /// When settings last came into force, ms; -1 if never since creation.
    #[serde(default = "never")]
    pub last_applied_ms: i64,
    /// The last answered requests, the oldest first.
    #[serde(default)]
    pub requests: VecDeque<AnsweredRequest>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn never() -> i64 {
    -1
}

impl TopicRecord {
    /// The policy of its last Topic. The stored form has its parts as fields of its own.
    pub(crate) fn policy(&self) -> TopicPolicy {
        TopicPolicy {
            readers: self.readers.clone(),
            trim: self.trim,
            max_age_ms: self.max_age_ms,
            deletion_policy: self.deletion_policy,
            deletion_delay_ms: self.deletion_delay_ms,
        }
    }

    /// A topic about to be created.
    pub fn new(name: &str, id: Uuid, partitions: i32, layers: Layers, now_ms: i64) -> Self {
        Self {
            id,
            name: name.to_owned(),
            partitions,
            directories: 0,
            leader_epoch: 0,
            owner: None,
            retained_for: None,
            made_by: None,
            readers: ReadersPolicy::default(),
            trim: None,
            trim_edited_ms: None,
            max_age_ms: None,
            acceptances: Acceptances::default(),
            was_compacted: false,
            adopted: false,
            access: Vec::new(),
            accepts_unenforced_access: false,
            deletion_policy: DeletionPolicy::default(),
            deletion_delay_ms: None,
            deletion_due_ms: None,
            paused: false,
            layers,
            before: None,
            promises: Vec::new(),
            probation: Probation::default(),
            created_ms: now_ms,
            last_applied_ms: -1,
            requests: VecDeque::new(),
        }
    }

    /// The settings that a change is compared with: those in force, or those before a change that is in force
    /// only in part. Compared with a limit that is as low as is safe now, each reconciliation would delete a
    /// little more.
    pub(crate) fn baseline(&self) -> &Layers {
        self.before.as_ref().unwrap_or(&self.layers)
    }

    /// The promises at `now_ms` on a partition whose slowest reader is at `read_to`.
    /// While part of a change is in force, the records that the
    /// settings before it keep are promised without end.
    pub(crate) fn promises_on(&self, partition: i32, read_to: i64, now_ms: i64) -> Vec<Promise> {
        let part_in_force = self.before.as_ref().map(|before| Promise {
            before: promises::rules(before, partition),
            covers_to: i64::MAX,
            read_to,
            smaller_from: None,
        });
        let kept = self.promises.iter().filter(|promise| now_ms <= promise.until_ms);
        kept.filter_map(|promise| promise.on(partition, read_to))
            .chain(part_in_force)
            .collect()
    }

    /// Whether a resource owns the topic, or kept it when it was deleted: removing a manifest must not be a
    /// way past the guard.
    pub fn is_guarded(&self) -> bool {
        self.owner.is_some() || self.retained_for.is_some() || self.was_reconciled()
    }

    /// Whether an operator has applied a resource to it. Release `1beea8c` stored no `retained_for`: all that
    /// is left of the owner of a topic that it kept are the operator's requests, whose ids are UUIDs.
    fn was_reconciled(&self) -> bool {
        self.requests
            .iter()
            .any(|request| Uuid::try_parse(&request.id).is_ok())
    }

    /// Whether any promise holds at `now_ms`.
    pub(crate) fn has_promises(&self, now_ms: i64) -> bool {
        self.before.is_some()
            || !self.probation.is_empty()
            || self.promises.iter().any(|promise| now_ms <= promise.until_ms)
    }

    /// Adds what a lowering that is applied now owes to readers.
    pub(crate) fn add_promise(&mut self, promise: PromiseRecord, now_ms: i64) {
        promise.add(&mut self.promises, now_ms);
    }

    /// The answer to an earlier request that is repeated after a newer one. The newest is not among them: it
    /// is evaluated again, which finds everything done or repairs what another client changed since.
    pub(crate) fn stale_answer(&self, request_id: &str) -> Option<&Verdict> {
        let newest = self.requests.len().checked_sub(1)?;
        self.requests
            .iter()
            .take(newest)
            .find(|answered| !request_id.is_empty() && answered.id == request_id)
            .map(|answered| &answered.verdict)
    }

    pub fn answered(&mut self, request_id: &str, verdict: &Verdict) {
        if request_id.is_empty() {
            return;
        }
        self.requests.retain(|answered| answered.id != request_id);
        self.requests.push_back(AnsweredRequest {
            id: request_id.to_owned(),
            verdict: verdict.clone(),
        });
        while self.requests.len() > REQUESTS_KEPT {
            self.requests.pop_front();
        }
    }

    /// Fills in what a verdict reports about the topic itself.
    pub fn describe(&self, verdict: &mut Verdict) {
        verdict.in_force = self.layers.in_force();
        verdict.topic_id = format_id(self.id);
        verdict.partition_count = self.partitions;
    }

    /// From the store.
    ///
    /// # Errors
    /// Bytes that are no record.
    pub fn decode(bytes: &[u8]) -> Result<Self, serde_json::Error> {
        #[derive(Deserialize)]
        struct Adoption {
            adopted: Option<bool>,
        }
        let mut record: Self = serde_json::from_slice(bytes)?;
        if record.looks_adopted() {
            record.adopted = serde_json::from_slice::<Adoption>(bytes)?.adopted.unwrap_or(true);
        }
        Ok(record)
    }
}

/// A topic whose deletion has begun: what is on disk under this id may go, whatever else is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeletionRecord {
    pub id: Uuid,
    pub name: String,
    pub partitions: i32,
    /// When the deletion was asked for, ms.
    pub at_ms: i64,
    /// How long the directories stay after that, ms.
    pub delay_ms: i64,
}

#[cfg(test)]
mod tests;
