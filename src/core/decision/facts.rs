//! What a decision is made of. The engine, the plan of a data directory and the Kafka side each gather these facts in
//! their own way, and judge none of them.
use std::collections::BTreeMap;

use super::Remarks;
use super::checks::readers;
use crate::contract::{
    ClosestReader, MOST_READERS_LISTED, Outcome, ReaderKind, ReaderTotal, ReadersPolicy, Remedy, SafeLimit,
    SettingChange, TrimPolicy,
};
use crate::keys::effects::{KeyEffect, effect, is_deciding};
use crate::min_age::MinAgeBreach;
use crate::reason::Reason;
use crate::retention::{Impact, check_readers};
use crate::settings::{CleanupPolicy, Overrides};

/// All that is known about one action on one topic.
#[derive(Debug, Clone)]
pub struct Facts {
    pub topic: String,
    /// The id of the topic whose logs and readers were read.
    pub topic_id: String,
    pub action: Action,
    /// The guard's settings as they are declared now.
    pub policy: ReadersPolicy,
    /// The `minAge` that was declared before, ms, where that is known.
    pub former_min_age_ms: Option<i64>,
    pub logs: LogFacts,
    pub readers: ReaderFacts,
    /// What keeps the storage from knowing who would lose what.
    pub unknown: Vec<UnknownFact>,
    /// What it has left out, or had to assume.
    pub unchecked: Vec<Unchecked>,
    /// Other steps that lead to the same end on this storage, should the action be blocked.
    pub workaround: Option<Remedy>,
}

/// What is to be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Alter(Alteration),
    /// Trim deletes the records of each partition below an offset.
    Trim(TrimPolicy, BTreeMap<i32, i64>),
    /// A Kafka client deletes records of the engine.
    DeleteRecords,
    DeleteTopic,
}

/// By key, the override that a topic gets; `None` removes it.
pub type Edits = BTreeMap<String, Option<String>>;

/// A change of settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Alteration {
    pub edits: Edits,
    /// The values in force that change.
    pub changes: Vec<SettingChange>,
    /// Whether the topic has these overrides already.
    pub changes_nothing: bool,
    /// Whether it could delete any record sooner, now or later.
    pub lowers: bool,
    /// Whether it is in force, and checked afterwards.
    pub is_made: bool,
}

impl Alteration {
    /// A lowering of which only the overrides are known.
    pub fn between(before: &Overrides, after: &Overrides) -> Self {
        let edits = edits(before, after);
        let change = |key: &String| {
            let [from, to] =
                [before, after].map(|all| all.get(key).map_or("default", String::as_str).to_owned());
            SettingChange {
                key: key.clone(),
                partition: None,
                from,
                to,
            }
        };
        Self {
            changes: edits.keys().filter(|key| is_deciding(key)).map(change).collect(),
            edits,
            lowers: true,
            ..Self::default()
        }
    }
}

/// What is known of the records and the settings of the topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogFacts {
    /// How the action would delete a record that is younger than `minAge`.
    pub below_min_age: Option<MinAgeBreach>,
    /// How it would delete the latest value of a key.
    pub key_loss: Option<KeyLoss>,
    /// Whether a partition is compacted before it.
    pub is_compacted: bool,
    /// Whether a partition is compacted only after it.
    pub adds_compaction: bool,
    /// Whether the cleaner may remove records sooner.
    pub cleans_sooner: bool,
    /// The rules that delete on any partition or broker after an alteration, where those are known.
    pub cleanup: Option<CleanupPolicy>,
    /// The limit by age beside a trim, ms.
    pub retention_ms: Option<i64>,
    /// The bytes of one replica that it deletes or lets expire, and the part of them that lies in whole segments. It is
    /// known where a plan knows the segments of a Kafka cluster.
    pub deleted_and_freed: Option<(i64, i64)>,
}

/// How a topic that keeps the latest value of every key gets its first limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyLoss {
    /// By its settings.
    Limit,
    /// By trim, or by its settings after it has stopped being compacted.
    AfterCompaction,
}

/// A group without members, which may come back only tomorrow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbsentGroup {
    pub kind: ReaderKind,
    pub name: String,
    /// Whether it never had members, so that it may just as well be waiting for a record.
    pub is_job: bool,
}

/// What the action does to the readers of the topic.
#[derive(Debug, Clone)]
pub struct ReaderFacts {
    /// Who loses which records.
    pub impact: Impact,
    /// The readers with most to lose, with whether they run and how far behind they are.
    pub listed: Vec<ReaderTotal>,
    /// For each of [`Impact::at_risk`], the age of the first record that it has not read, ms.
    pub behind_ms: Vec<Option<i64>>,
    /// The reader with least time left under the new limits.
    pub closest: Option<ClosestReader>,
    /// A group with unread records that would count as stopped, or might, under another name.
    pub running_by_name: Option<(ReaderKind, String)>,
    /// A group for which a change that nobody will watch keeps new records too briefly.
    pub absent: Option<AbsentGroup>,
    /// The slowest reader of each partition that gets a size limit.
    pub unread: Vec<UnreadBytes>,
    /// Whether an application restores a table from the topic.
    pub restores_table: bool,
    /// Whether records only count as lost because the size or a setting of a log is unknown.
    pub is_log_unknown: bool,
    /// Whether only their timestamps show that a declared reader has read the deleted records.
    pub are_arrivals_unknown: bool,
    /// The limits that would lose nothing instead.
    pub lowest_safe: Vec<SafeLimit>,
    /// `offsets.retention.minutes` of a Kafka cluster in ms, where it is known.
    pub offsets_retention_ms: Option<i64>,
    /// What only this storage can say about the readers, such as a missing proof or offsets that will expire.
    pub remarks: Remarks,
}

/// What a reader has not read of a partition with a size limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadBytes {
    pub kind: ReaderKind,
    pub name: String,
    pub partition: i32,
    pub bytes: i64,
    /// `retention.bytes` after the action.
    pub limit: i64,
}

/// Why it is unknown what an action would delete, or who would lose it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownFact {
    /// These partitions are offline, or their settings cannot be read.
    Unreadable(Vec<i32>),
    /// The wall clock has jumped ahead.
    Clock,
    /// Any other, with its cause as a clause.
    Because(Reason, String),
}

/// A limit of a check, as a clause or a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unchecked {
    /// What follows "Not checked: ".
    LeftOut(String),
    /// What was assumed of the brokers.
    Assumed(String),
    Caveat(String),
}

impl Facts {
    /// The facts of an action with this `impact`, of which nothing else is known yet.
    pub fn new(topic_id: String, action: Action, policy: &ReadersPolicy, impact: Impact) -> Self {
        let totals = impact.losses.totals().into_iter();
        Self {
            topic: impact.topic.clone(),
            topic_id,
            action,
            policy: policy.clone(),
            former_min_age_ms: None,
            logs: LogFacts::default(),
            readers: ReaderFacts {
                listed: totals.take(MOST_READERS_LISTED).cloned().collect(),
                impact,
                behind_ms: Vec::new(),
                closest: None,
                absent: None,
                running_by_name: None,
                unread: Vec::new(),
                restores_table: false,
                is_log_unknown: false,
                are_arrivals_unknown: false,
                lowest_safe: Vec::new(),
                offsets_retention_ms: None,
                remarks: Remarks::default(),
            },
            unknown: Vec::new(),
            unchecked: Vec::new(),
            workaround: None,
        }
    }

    /// The facts of an action whose readers were not read. A decision on them can block it, and gives no permit.
    pub fn without_readers(topic: &str, action: Action, policy: &ReadersPolicy) -> Self {
        let impact = check_readers(&[], &[], policy, &mut |_, _| None).on(topic);
        Self::new(String::new(), action, policy, impact)
    }

    /// What the rule on readers alone makes of the action. A storage asks it so as to gather only the facts that count.
    pub fn ruling_on_readers(&self) -> (Outcome, Reason) {
        readers::ruling(&self.policy, &self.readers.impact)
    }

    /// The partitions that lose records and have no reader, although the topic has one.
    pub(super) fn partitions_without_reader(&self) -> &[i32] {
        match self.ruling_on_readers().1 {
            Reason::NoReadersKnown => &[],
            _ => &self.readers.impact.without_reader,
        }
    }

    /// The action, if it changes settings.
    pub fn alteration(&self) -> Option<&Alteration> {
        match &self.action {
            Action::Alter(alteration) => Some(alteration),
            Action::Trim(..) | Action::DeleteRecords | Action::DeleteTopic => None,
        }
    }
}

/// The changes of the settings that decide what is deleted.
pub(super) fn deciding(changes: &[SettingChange]) -> impl Iterator<Item = &SettingChange> + Clone {
    changes
        .iter()
        .filter(|change| effect(&change.key).is_some_and(KeyEffect::decides))
}

/// The edits that turn the overrides `before` into `after`.
pub fn edits(before: &Overrides, after: &Overrides) -> Edits {
    let keys = before.keys().chain(after.keys());
    keys.filter(|key| before.get(*key) != after.get(*key))
        .map(|key| (key.clone(), after.get(key).cloned()))
        .collect()
}
