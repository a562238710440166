//! Why each write to a Kafka cluster is allowed. Pure: evidence goes in, and a [`Permit`] or a refusal comes out.
//!
//! A write that deletes records takes a [`Decision`], which has its topic and its edits or offsets.
//!
//! Evidence comes from polls that all brokers have confirmed (`observe::agreement`). It ages, so a permit has a
//! deadline. What can change until it is sent is checked again by [`Permit::admit`].
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::NotApplied;
use tidemark_core::decision::{Action, Decision};
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::keys::CLEANUP_POLICY;
use tidemark_core::keys::effects::only_raises;
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::settings::{CleanupPolicy, Overrides};
use tidemark_core::write_intent::WriteIntent;
use tidemark_kafka_client::TopicMetadata;
use tidemark_protocol::admin::{ConfigEdit, NewTopic};
use tokio::time::Instant;

use crate::check::settings::{SettingsChange, with_raises};
use crate::edits::{config_edits, edits, restore_policy};
use crate::observe::settings::SettingsByBroker;
use crate::topic::settings::CompetingWriter;
use crate::trim::topic::TrimSpec;
use crate::{ClusterState, PlanError};

/// How long evidence counts, from when it began to be read.
const EVIDENCE_LASTS: Duration = Duration::from_secs(60);

/// How long every reader must have read everything before a topic is deleted, ms: a deletion cannot be taken
/// back.
const READ_TO_END_FOR_MS: i64 = 60_000;

/// What is sent.
#[derive(Debug, Clone)]
pub enum Write {
    Create(NewTopic, Option<i16>),
    AddPartitions(i32),
    Alter(AlterKind, Vec<ConfigEdit>),
    /// By partition, the offset below which records go; and the declaration that was followed.
    Trim(BTreeMap<i32, i64>, Box<TrimSpec>),
    DeleteTopic,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlterKind {
    Raise,
    Lower,
    /// Takes back what another client has lowered.
    Repair,
    /// Takes back a lowering of ours that is not verified.
    Restore,
}

/// Leave to make one write. Only the functions of this file make one.
#[derive(Debug, Clone)]
pub struct Permit {
    topic: Arc<str>,
    write: Write,
    grounds: &'static str,
    /// The topic that the grounds are about, where the write could harm another one of its name.
    seen: Option<TopicMetadata>,
    /// The overrides that an alteration expects to find.
    replaces: Option<Overrides>,
    deadline: Instant,
}

/// The facts about a topic, at the moment of a write, that decide whether its permit is admitted.
#[derive(Debug, Clone, Default)]
pub struct WriteConditions {
    /// Why the cluster is only observed.
    pub observes: Option<String>,
    pub is_paused: bool,
    /// Who else manages it.
    pub competitor: Option<CompetingWriter>,
    /// The trim that is validly declared, if nothing stands in its way.
    pub trim: Option<TrimSpec>,
    /// Why the check of a lowering no longer holds.
    pub against_lowering: Option<NotApplied>,
}

/// What a round of trim rests on, beside its decision.
#[derive(Debug)]
pub struct TrimEvidence<'a> {
    pub spec: TrimSpec,
    pub state: &'a ClusterState,
    pub polled_at: Instant,
    /// Whether the lock of the topic is held. The proof of a lowering may rest on a record that trim deletes.
    pub excludes_changes: bool,
    /// Whether no change of ours was sent since the poll began, or is unverified.
    pub has_polled_settings: bool,
}

/// What the deletion of a topic rests on, beside its decision.
#[derive(Debug, Clone, Copy)]
pub struct DeletionEvidence {
    /// When the poll of the decision began.
    pub checked_at: Instant,
    /// When the guard first allowed the deletion, ms.
    pub read_to_end_since_ms: Option<i64>,
    /// When the `deletionDelay` ends, ms, if there is one.
    pub due_ms: Option<i64>,
    pub now_ms: i64,
    /// Whether the wall clock has not jumped ahead.
    pub is_clock_trusted: bool,
}

/// Why a topic is not deleted yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletionBlocked {
    /// Its delay lasts until this time, ms, or the clock that says otherwise is in doubt.
    NotDue(i64),
    Blocked,
    /// No reader has had unread records since this time, ms.
    ReadToEndSince(i64),
}

fn refusal(reason: Reason, why: &str) -> NotApplied {
    NotApplied::new(reason, why)
}

impl Permit {
    fn new(topic: &Arc<str>, write: Write, grounds: &'static str, read_at: Instant) -> Self {
        Self {
            topic: Arc::clone(topic),
            write,
            grounds,
            seen: None,
            replaces: None,
            deadline: read_at + EVIDENCE_LASTS,
        }
    }

    fn replacing(self, present: &Overrides) -> Self {
        let replaces = Some(present.clone());
        Self { replaces, ..self }
    }

    fn about(self, seen: &TopicMetadata) -> Self {
        let seen = Some(seen.clone());
        Self { seen, ..self }
    }

    /// `None` unless the `decision` allows its action, and is about the topic that was `seen`.
    fn decided(
        decision: &Decision,
        seen: &TopicMetadata,
        write: Write,
        grounds: &'static str,
        read_at: Instant,
    ) -> Option<Self> {
        let facts = decision.facts();
        (decision.is_allowed() && facts.topic_id == format_id(seen.id))
            .then(|| Self::new(&Arc::from(facts.topic.as_str()), write, grounds, read_at).about(seen))
    }

    /// The brokers refuse it if the topic exists by then.
    pub fn create(topic: &Arc<str>, new: NewTopic, replicas: Option<i16>, now: Instant) -> Self {
        let grounds = "it is declared, and the brokers agree that it does not exist";
        Self::new(topic, Write::Create(new, replicas), grounds, now)
    }

    /// `None` if it has that many.
    pub fn add_partitions(topic: &Arc<str>, seen: &TopicMetadata, wanted: i32, now: Instant) -> Option<Self> {
        let grounds = "more partitions are declared than it has";
        (usize::try_from(wanted).ok()? > seen.partitions.len())
            .then(|| Self::new(topic, Write::AddPartitions(wanted), grounds, now).about(seen))
    }

    /// `None` unless the values alone show that the change deletes nothing sooner.
    pub fn raise(topic: &Arc<str>, change: &WriteIntent, read_at: Instant) -> Option<Self> {
        let write = Write::Alter(AlterKind::Raise, edits(&change.before, &change.after));
        let grounds = "each value keeps at least as much as the one before";
        only_raises(&change.before, &change.after)
            .then(|| Self::new(topic, write, grounds, read_at).replacing(&change.before))
    }

    /// A permit for a raise, judged by what the change makes of the `settings` on each broker with a replica.
    ///
    /// # Errors
    /// When a default that matters is unknown.
    pub(crate) fn raise_under(
        topic: &Arc<str>,
        change: &WriteIntent,
        settings: &SettingsChange,
        read_at: Instant,
    ) -> Result<Option<Self>, PlanError> {
        let write = Write::Alter(AlterKind::Raise, edits(&change.before, &change.after));
        let permit = Self::new(topic, write, "it deletes nothing sooner on any broker", read_at);
        Ok(settings
            .tightening()?
            .is_none()
            .then(|| permit.replacing(&change.before)))
    }

    /// For that part of a change which keeps records longer, if any, with the overrides after it.
    ///
    /// # Errors
    /// When a value is invalid.
    pub(crate) fn raise_part(
        topic: &Arc<str>,
        change: &WriteIntent,
        settings: &SettingsByBroker,
        read_at: Instant,
    ) -> Result<Option<(Self, Overrides)>, PlanError> {
        let mut wanted = edits(&change.before, &change.after);
        // Compaction ends only with a whole change, which remembers that the topic was compacted.
        let compacts = |policy: &String| CleanupPolicy::parse(policy).compact;
        wanted.retain(|edit| edit.name != CLEANUP_POLICY || edit.value.as_ref().is_some_and(compacts));
        let after = with_raises(settings, &change.before, &wanted)?;
        let write = Write::Alter(AlterKind::Raise, edits(&change.before, &after));
        let permit = Self::new(topic, write, "it has only the values that keep more", read_at);
        Ok((after != change.before).then(|| (permit.replacing(&change.before), after)))
    }

    /// `None` unless the `decision` allows an alteration of a topic that `state` has with the overrides `present`. The
    /// caller stores a [`WriteIntent`] first, and verifies afterwards.
    pub fn lower(
        decision: &Decision,
        state: &ClusterState,
        present: &Overrides,
        checked_at: Instant,
    ) -> Option<Self> {
        let facts = decision.facts();
        let alteration = facts.alteration().filter(|alteration| !alteration.is_made)?;
        let grounds = match decision.reason() {
            Reason::LossAccepted => "its Topic accepts the loss",
            _ => "a new poll proves that no counted reader loses a record",
        };
        let write = Write::Alter(AlterKind::Lower, config_edits(&alteration.edits));
        let seen = state.metadata(&facts.topic)?;
        Some(Self::decided(decision, seen, write, grounds, checked_at)?.replacing(present))
    }

    /// Sets back those changes of another client that `undo` takes back and that keep less under the `settings`, and the
    /// cleanup policy. It takes no decision, because it is also needed where no check can be made. Returns the overrides
    /// after it too; `None` if nothing can be set back.
    ///
    /// # Errors
    /// When a value is invalid.
    pub(crate) fn repair(
        topic: &Arc<str>,
        former: &Overrides,
        present: &Overrides,
        undo: &[ConfigEdit],
        settings: &SettingsByBroker,
        read_at: Instant,
    ) -> Result<Option<(Self, Overrides)>, PlanError> {
        let mut restored = with_raises(settings, present, undo)?;
        restore_policy(&mut restored, former);
        let write = Write::Alter(AlterKind::Repair, edits(present, &restored));
        let grounds = "another client has lowered it, and that may delete unread records";
        let permit = Self::new(topic, write, grounds, read_at).replacing(present);
        Ok((restored != *present).then_some((permit, restored)))
    }

    /// `None` unless each edit gives a key the value from before the change of `intent`.
    pub fn restore(
        topic: &Arc<str>,
        intent: &WriteIntent,
        edits: Vec<ConfigEdit>,
        now: Instant,
    ) -> Option<Self> {
        let grounds = "our own change is not verified, and these are the values from before it";
        let is_former = |edit: &ConfigEdit| intent.before.get(&edit.name) == edit.value.as_ref();
        (edits.iter().all(is_former)).then(|| {
            Self::new(topic, Write::Alter(AlterKind::Restore, edits), grounds, now).replacing(&intent.after)
        })
    }

    /// # Errors
    /// What the round lacks. It is made again with the next poll.
    pub fn trim(decision: &Decision, evidence: &TrimEvidence<'_>) -> Result<Self, NotApplied> {
        let blocked = || refusal(decision.reason(), &decision.verdict().message);
        let Action::Trim(_, below) = &decision.facts().action else {
            return Err(blocked());
        };
        if !(evidence.excludes_changes && evidence.has_polled_settings || Defence::TrimLock.is_removed()) {
            return Err(refusal(Reason::Progressing, "its settings are being changed"));
        }
        let seen = evidence
            .state
            .metadata(&decision.facts().topic)
            .filter(|seen| !seen.id.is_nil());
        let seen = seen.ok_or_else(|| refusal(Reason::Unsupported, "the id of the topic is unknown"))?;
        let write = Write::Trim(below.clone(), Box::new(evidence.spec.clone()));
        let grounds = "the records are older than olderThan, and every counted reader has read them";
        Self::decided(decision, seen, write, grounds, evidence.polled_at).ok_or_else(blocked)
    }

    /// # Errors
    /// What it waits for.
    pub fn delete_topic(
        decision: &Decision,
        seen: &TopicMetadata,
        evidence: DeletionEvidence,
    ) -> Result<Self, DeletionBlocked> {
        let (now_ms, checked_at) = (evidence.now_ms, evidence.checked_at);
        let since_ms = evidence.read_to_end_since_ms.unwrap_or(now_ms).min(now_ms);
        let is_to_come = |due_ms: &i64| now_ms < *due_ms || !evidence.is_clock_trusted;
        if let Some(due_ms) = evidence.due_ms.filter(is_to_come) {
            return Err(DeletionBlocked::NotDue(due_ms));
        }
        let grounds =
            "its Topic is deleted with the policy Delete, and the guard has allowed that for a minute";
        let permit = Self::decided(decision, seen, Write::DeleteTopic, grounds, checked_at);
        match permit.filter(|_| decision.facts().action == Action::DeleteTopic) {
            None => Err(DeletionBlocked::Blocked),
            Some(_) if now_ms.saturating_sub(since_ms) < READ_TO_END_FOR_MS => {
                Err(DeletionBlocked::ReadToEndSince(since_ms))
            }
            Some(permit) => Ok(permit),
        }
    }

    /// Whether what is so now still allows the write.
    ///
    /// | | `Observe` | paused | a KafkaTopic manages it | another client keeps changing it |
    /// |---|---|---|---|---|
    /// | restore | yes | yes | yes | yes |
    /// | raise | no | yes | yes | yes |
    /// | repair | no | no | yes | yes |
    /// | create | no | yes | no | yes |
    /// | add partitions | no | yes | no | no |
    /// | delete the topic | no | no | no | yes |
    /// | lower, trim | no | no | no | no |
    ///
    /// # Errors
    /// Why not.
    pub fn admit(&self, conditions: &WriteConditions) -> Result<(), NotApplied> {
        let (pauses, yields_to_strimzi, yields_to_competitor) = match &self.write {
            // To leave an unverified lowering in force would be the change.
            Write::Alter(AlterKind::Restore, _) => return Ok(()),
            Write::Alter(AlterKind::Raise, _) => (false, false, false),
            Write::Alter(AlterKind::Repair, _) => (true, false, false),
            Write::Create(..) => (false, true, false),
            Write::AddPartitions(_) => (false, true, true),
            Write::DeleteTopic => (true, true, false),
            Write::Alter(AlterKind::Lower, _) | Write::Trim(..) => (true, true, true),
        };
        if let Some(why) = &conditions.observes
            && !Defence::Mode.is_removed()
        {
            return Err(refusal(Reason::ObserveOnly, why));
        }
        if pauses && conditions.is_paused {
            return Err(refusal(Reason::Paused, "the Topic is paused"));
        }
        let yields_to = |competitor: &&CompetingWriter| match competitor {
            CompetingWriter::KafkaTopic(_) => yields_to_strimzi,
            CompetingWriter::Unnamed => yields_to_competitor,
        };
        if let Some(competitor) = conditions.competitor.as_ref().filter(yields_to) {
            let why = competitor.verdict(&self.topic).message;
            return Err(refusal(Reason::Conflict, &why));
        }
        match &self.write {
            Write::Trim(_, followed) if conditions.trim.as_ref() != Some(followed) => {
                Err(refusal(Reason::Progressing, "its declaration has changed"))
            }
            Write::Alter(AlterKind::Lower, _) => conditions.against_lowering.clone().map_or(Ok(()), Err),
            _ => Ok(()),
        }
    }

    pub fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    pub fn write(&self) -> &Write {
        &self.write
    }

    /// The edits of an alteration; none for any other write.
    pub fn edits(&self) -> &[ConfigEdit] {
        match &self.write {
            Write::Alter(_, edits) => edits,
            _ => &[],
        }
    }

    pub(crate) fn grounds(&self) -> &'static str {
        self.grounds
    }

    pub(crate) fn seen(&self) -> Option<&TopicMetadata> {
        self.seen.as_ref()
    }

    pub(crate) fn replaces(&self) -> Option<&Overrides> {
        self.replaces.as_ref()
    }

    pub fn deadline(&self) -> Instant {
        self.deadline
    }
}

#[cfg(test)]
mod tests;
