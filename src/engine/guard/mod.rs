//! The one way for every change that could delete records a reader has not read: settings, record deletion
//! and topic deletion, from a Topic resource or a Kafka client.
//!
//! `checker` reads the facts for the shared [`decision`](tidemark_core::decision), `transition` works out all that follows
//! from it, and `Guard` commits that as a whole.
//!
//! Invariants:
//! * No commit takes effect, no pass runs and no other change is made from the check until the change is in
//!   force. A crash in between leaves the old settings or the new ones.
//! * New settings are durable before anything is deleted under them.
//! * A blocked change becomes pending: it is stored, checked again when something happened that could change
//!   the verdict, and applied by itself. Requesting what is in force drops it. It stays while its topic is
//!   paused.
//!
//! Topics without an owner behave as in Kafka: the guard blocks no request of a Kafka client on them. Changes
//! through the control API are always checked.
pub(crate) mod accepted_losses;
mod blockers;
pub(crate) mod checker;
mod clients;
pub(crate) mod compaction;
pub(crate) mod declare;
mod deletion;
pub(crate) mod evaluation;
pub(crate) mod facts;
mod history;
pub(crate) mod layers;
pub(crate) mod logs;
mod min_age;
mod offset_resets;
pub mod pending;
pub(crate) mod pending_runner;
pub(crate) mod planned;
mod preview;
pub(crate) mod probation;
mod records;
pub(crate) mod transition;
pub(crate) mod trim_spec;

use std::sync::Arc;

pub(crate) use accepted_losses::LossLedger;
use checker::{Checker, Proposal};
use evaluation::Evaluation;
use pending::{BeforeCheck, Pending, PendingChanges};
use tidemark_broker::groups::Groups;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_core::contract::{
    ChangeHistory, DesiredTopic, EventKind, NotApplied, Outcome, PlanQuery, ReadersPolicy, Verdict,
};
use tidemark_core::decision::{UnknownFact, decide};
use tidemark_core::failpoints::fail_point;
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::{self, Review};
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::store::{Batch, Table};
use transition::{Change, ChangeFacts, PendingFacts, PendingUpdate, TopicChange, Transition, transition};

use crate::config::EngineConfig;
use crate::events::Events;
use crate::readers::consumers;
use crate::readers::vanished::VanishedReaders;
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::registry::{TopicLock, TopicRegistry, partitions_of};

/// Checks changes and commits them.
#[derive(Debug)]
pub(crate) struct Guard {
    pub config: Arc<EngineConfig>,
    pub topics: Arc<TopicRegistry>,
    pub groups: Arc<Groups>,
    pub checker: Checker,
    pub pending: Arc<PendingChanges>,
    /// Taken after the lock on topics.
    pub commit_lock: Arc<CommitLock>,
    pub losses: LossLedger,
    pub vanished: Arc<VanishedReaders>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
}

/// What the check of a change has found.
struct Checked {
    evaluation: Evaluation,
    /// See [`ChangeFacts::part_in_force`].
    part_in_force: Option<Evaluation>,
    before: BeforeCheck,
    /// The change that was pending at the check.
    pending: Option<Pending>,
    history: ChangeHistory,
    headroom_ms: i64,
}

impl Checked {
    fn facts<'a>(&'a self, topic: &'a TopicState, now_ms: i64) -> ChangeFacts<'a> {
        ChangeFacts {
            record: &topic.record,
            evaluation: &self.evaluation,
            part_in_force: self.part_in_force.as_ref(),
            pending: self.pending.as_ref().map(|pending| PendingFacts {
                record: &pending.record,
                reason: pending.verdict.reason,
                offset_resets: &pending.offset_resets,
            }),
            now_ms,
            headroom_ms: self.headroom_ms,
        }
    }
}

/// A change that is in force.
struct Committed {
    topic: Arc<TopicState>,
    verdict: Verdict,
    events: Vec<(EventKind, String)>,
}

/// What the checker evaluates of a change.
fn proposal(change: &Change) -> Proposal<'_> {
    match change {
        Change::Declare(declaration) => Proposal::Declared(declaration),
        Change::Alter(layers) | Change::Resume(layers) | Change::EngineDefaults(_, layers) => {
            Proposal::Settings(layers)
        }
        Change::Delete(_) => Proposal::DeleteTopic,
        Change::DeleteRecords { partition, offset } => Proposal::DeleteRecords {
            partition: *partition,
            offset: *offset,
        },
    }
}

impl Guard {
    /// Applies the whole desired state of a topic. Blocks.
    ///
    /// # Errors
    /// An invalid state, a topic of another owner, or nothing can be stored. A reader in the way is a verdict
    /// and no error.
    pub fn apply(&self, name: &str, desired: &DesiredTopic) -> Result<Verdict, Refusal> {
        self.declare(name, desired, None)
    }

    /// Validates a desired state, creates the topic or adds partitions, and passes the rest on as a change.
    fn declare(&self, name: &str, spec: &DesiredTopic, plan: Option<PlanQuery>) -> Result<Verdict, Refusal> {
        let lock = self.topics.lock()?;
        let Some(topic) = self.topics.catalog.by_name(name) else {
            return self.create(&lock, name, spec, plan.is_some());
        };
        let target = declare::target(spec)?;
        let layers = topic.record.effective(target.layers(&self.config.defaults));
        trim_spec::check(spec, &layers)?;
        let review = planned::facts(name, Some(&topic.record)).review(spec)?;
        if let Some(answer) = topic.record.stale_answer(&spec.request_id) {
            return Ok(answer.clone());
        }
        let (partitions, not_applied) = self.check_growth(&lock, &topic, review)?;
        spec_rules::check_partition_config(spec, partitions)?;
        let topic = self.grow(&lock, topic, partitions, plan.is_some())?;
        let declaration = declare::declaration(spec, target, layers, not_applied);
        self.change_or_plan(
            &lock,
            &topic,
            (Change::Declare(Box::new(declaration)), None),
            plan,
        )
    }

    /// Checks a change, decides, and commits all that follows. With `is_dry_run` it only answers.
    ///
    /// # Errors
    /// The transition cannot be stored; nothing changed.
    fn change(
        &self,
        lock: &TopicLock<'_>,
        topic: &Arc<TopicState>,
        change: Change,
        is_dry_run: bool,
    ) -> Result<Verdict, Refusal> {
        self.change_or_plan(lock, topic, (change, None), is_dry_run.then(PlanQuery::default))
    }

    /// Checks a change, works out what follows, and commits that, all under the commit lock. A blocked change is
    /// committed too, as a pending change, unless it comes from a Kafka client.
    ///
    /// Only a plan can be checked at another time than now. `readers` count instead of the stored ones.
    fn change_or_plan(
        &self,
        lock: &TopicLock<'_>,
        topic: &Arc<TopicState>,
        (change, readers): (Change, Option<&ReadersPolicy>),
        plan: Option<PlanQuery>,
    ) -> Result<Verdict, Refusal> {
        let at_ms = plan.map_or(i64::MIN, |plan| plan.at_ms);
        let is_resumed = matches!(change, Change::Resume(_));

        let commit_lock = self.commit_lock.exclusive();
        let checked = self.check(topic, &change, readers, at_ms);
        let mut transition = transition(change, &checked.facts(topic, self.config.clock.wall_ms()));
        if plan.is_some() {
            let record = match &transition.topic {
                TopicChange::Record(record) => record,
                _ => &topic.record,
            };
            let probation = record.probation.observed(self.config.clock.wall_ms());
            transition.verdict.probation_until_ms = probation
                .and_then(|probation| probation.until_ms)
                .filter(|_| !transition.verdict.pending);
            return Ok(transition.verdict);
        }
        let (evaluation, pending) = (&checked.evaluation, checked.pending.as_ref());
        if matches!(transition.verdict.verdict, Outcome::Refused | Outcome::Clamped) {
            consumers::remember_blockers(&self.checker.readers, topic, &evaluation.impact().losses);
        }
        let pending_record = pending.map(|pending| &pending.record);
        history::note(&mut transition, &checked.history, pending_record);
        if let Some(pending) = pending {
            self.explain_release(topic, pending, is_resumed, &mut transition);
        }
        let committed = self.commit(lock, topic, transition, Some((evaluation, checked.before)))?;
        drop(commit_lock);

        if !is_resumed {
            self.recheck_after_raise(topic);
        }
        Ok(self.report(topic, committed))
    }

    /// Checks a change against the logs and the positions of readers. The caller holds the commit lock.
    fn check(
        &self,
        topic: &TopicState,
        change: &Change,
        readers: Option<&ReadersPolicy>,
        at_ms: i64,
    ) -> Checked {
        let (policy, is_paused): (&ReadersPolicy, bool) = match change {
            Change::Declare(declaration) => (&declaration.policy.readers, declaration.paused),
            _ => (readers.unwrap_or(&topic.record.readers), topic.record.paused),
        };
        let pending = self.pending.get(&topic.record.name);
        let pending_record = pending.as_ref().map(|pending| &pending.record);
        let history = history::change_history(change, pending_record, &topic.record);
        let policy = &policy.with_history(history.clone());
        let before = BeforeCheck::capture(topic, self.checker.clock_guard.now_for_verdict());
        let mut evaluation = self.checker.check_from(at_ms, topic, proposal(change), policy);
        if let Some(doubt) = self.doubt_about_adoption(topic, proposal(change), policy) {
            let mut facts = evaluation.decision.into_facts();
            facts.unknown.push(doubt);
            evaluation.decision = decide(facts);
        }
        fail_point("guard::checked");
        let part_in_force = topic.record.before.as_ref().filter(|_| is_paused).map(|_| {
            self.checker
                .check(topic, Proposal::Settings(&topic.record.layers), policy)
        });
        Checked {
            evaluation,
            part_in_force,
            before,
            pending,
            history,
            headroom_ms: self.checker.readers.headroom_ms(policy),
        }
    }

    fn doubt_about_adoption(
        &self,
        topic: &TopicState,
        proposal: Proposal<'_>,
        policy: &ReadersPolicy,
    ) -> Option<UnknownFact> {
        let has_records = |partition: i32| {
            let log = topic.log(partition);
            log.is_none_or(|log| log.log_start() < log.log_end())
        };
        let readers = || self.checker.readers.all_under(topic, policy);
        topic
            .record
            .doubt_about_adoption(proposal.layers()?, policy, readers, has_records)
    }

    /// Adds an event if a pending change takes effect because the readers that blocked it are gone.
    fn explain_release(
        &self,
        topic: &TopicState,
        pending: &Pending,
        is_resumed: bool,
        transition: &mut Transition,
    ) {
        let takes_effect = matches!(transition.pending, PendingUpdate::Drop)
            && (is_resumed || matches!(transition.topic, TopicChange::Delete));
        // Where a client has removed the readers, an event names that client already.
        let is_explained = transition
            .events
            .iter()
            .any(|(kind, _)| *kind == EventKind::Released);
        if takes_effect && !is_explained {
            let released = records::of_release(&self.checker.readers, topic, &pending.verdict);
            transition.events.extend(released);
        }
    }

    /// What a clamp has raised is in force for good, so the verdict of the pending rest must stop naming it.
    fn recheck_after_raise(&self, topic: &TopicState) {
        if let Some(stored) = self.topics.catalog.by_name(&topic.record.name)
            && let Some(baseline) = &stored.record.before
            && layers::might_lower_any(baseline, topic.record.baseline())
        {
            self.pending.wake(&topic.record.name);
        }
    }

    fn create(
        &self,
        lock: &TopicLock<'_>,
        name: &str,
        desired: &DesiredTopic,
        is_dry_run: bool,
    ) -> Result<Verdict, Refusal> {
        let target = declare::target(desired)?;
        let layers = target.layers(&self.config.defaults);
        trim_spec::check(desired, &layers)?;
        // What is declared is the same on every engine: `num.partitions` is for topics that clients create.
        self.topics.check_new(name, desired.partitions.unwrap_or(1))?;
        let partitions = planned::facts(name, None).review(desired)?.partitions;
        let declaration = declare::declaration(desired, target, layers, Vec::new());
        let mut record = self.topics.new_record(name, partitions, declaration.layers);
        record.owner = declaration.owner;
        let now_ms = record.created_ms;
        trim_spec::declare(&mut record, declaration.policy, now_ms);
        record.access = declaration.access;
        record.accepts_unenforced_access = declaration.accepts_unenforced_access;
        record.paused = declaration.paused;
        record.acceptances.declare(declaration.accept_loss.as_deref());
        record.acceptances.spend();
        if is_dry_run {
            return Ok(declare::would_be_created(&record));
        }
        let message = format!("{name}: topic created with {}", partitions_of(partitions));
        let mut verdict = Verdict::applied(message);
        record.describe(&mut verdict);
        verdict.created = true;
        record.answered(&declaration.request_id, &verdict);
        self.topics.create(lock, record)?;
        Ok(verdict)
    }

    /// Partitions cannot be removed again, so the whole request is validated before this.
    fn grow(
        &self,
        lock: &TopicLock<'_>,
        topic: Arc<TopicState>,
        partitions: i32,
        is_dry_run: bool,
    ) -> Result<Arc<TopicState>, Refusal> {
        if is_dry_run || partitions == topic.record.partitions {
            return Ok(topic);
        }
        self.topics.grow(lock, &topic, partitions, None, false)
    }

    /// The number of partitions that a topic will have; a declared number that it cannot have is answered
    /// beside the verdict on the rest.
    fn check_growth(
        &self,
        lock: &TopicLock<'_>,
        topic: &TopicState,
        review: Review,
    ) -> Result<(i32, Vec<NotApplied>), Refusal> {
        let now = topic.record.partitions;
        if review.partitions == now {
            return Ok((now, review.not_applied));
        }
        match self.topics.grow(lock, topic, review.partitions, None, true) {
            Ok(_) => Ok((review.partitions, review.not_applied)),
            Err(Refusal::InvalidPartitions(message)) => {
                Ok((now, vec![NotApplied::new(Reason::Invalid, message)]))
            }
            Err(refusal) => Err(refusal),
        }
    }

    /// Commits a transition that needed no check.
    fn commit_unchecked(
        &self,
        lock: &TopicLock<'_>,
        topic: &Arc<TopicState>,
        transition: Transition,
    ) -> Result<Verdict, Refusal> {
        let commit_lock = self.commit_lock.exclusive();
        let mut committed = self.commit(lock, topic, transition, None)?;
        drop(commit_lock);
        committed.topic.record.describe(&mut committed.verdict);
        Ok(self.report(topic, committed))
    }

    /// The only place where a change of an existing topic takes effect: the record, the pending change and
    /// accepted losses in one write, then the settings in force. The caller holds the commit lock, and emits
    /// the events after releasing it.
    ///
    /// The exceptions are creating a topic and adding partitions: neither can delete a record, so they go
    /// straight to the registry.
    fn commit(
        &self,
        lock: &TopicLock<'_>,
        topic: &Arc<TopicState>,
        transition: Transition,
        check: Option<(&Evaluation, BeforeCheck)>,
    ) -> Result<Committed, Refusal> {
        let name = topic.record.name.as_str();
        let mut batch = Batch::new();
        match &transition.pending {
            PendingUpdate::Drop => {
                batch.remove(Table::PendingChanges, name);
            }
            PendingUpdate::Put(pending) => {
                batch.put_json(Table::PendingChanges, name, pending);
            }
            PendingUpdate::Keep => {}
        }
        self.losses.write(&transition.accepted, &mut batch);
        let state = match transition.topic {
            TopicChange::Unchanged => {
                self.topics.store.write_blocking(batch)?;
                Arc::clone(topic)
            }
            TopicChange::Record(record) => self.topics.replace(lock, topic, *record, batch)?,
            TopicChange::Delete => {
                // The policy goes with the topic, so the groups that it ignores are forgotten first.
                self.vanished.report();
                let message = records::of_deletion(&self.checker.readers, topic, transition.is_by_resource);
                self.topics.delete(lock, topic, batch, message)?;
                Arc::clone(topic)
            }
            TopicChange::DeleteRecords { partition, offset } => {
                self.vanished.note_removed();
                topic.online(partition)?.delete_records(offset)?;
                // The log start is durable already: a crash right here loses the count.
                if let Err(error) = self.topics.store.write_blocking(batch) {
                    tracing::warn!(%error, topic = name, "the accepted loss is counted but not stored");
                }
                Arc::clone(topic)
            }
        };
        self.losses.add(&transition.accepted);
        self.update_pending(&state, transition.pending, &transition.verdict, check);
        fail_point("guard::applied");
        if transition.is_counted {
            self.metrics.verdicts(transition.verdict.verdict.as_str(), 1);
        }
        Ok(Committed {
            topic: state,
            verdict: transition.verdict,
            events: transition.events,
        })
    }

    fn update_pending(
        &self,
        topic: &TopicState,
        change: PendingUpdate,
        verdict: &Verdict,
        check: Option<(&Evaluation, BeforeCheck)>,
    ) {
        let name = &topic.record.name;
        let record = match (change, self.pending.get(name)) {
            (PendingUpdate::Drop, _) => {
                self.pending.remove(name);
                return;
            }
            (PendingUpdate::Put(record), _) => record,
            (PendingUpdate::Keep, Some(before)) if verdict.pending => before.record,
            (PendingUpdate::Keep, _) => return,
        };
        let Some((evaluation, before)) = check else { return };
        let pending = Pending::checked(record, verdict, evaluation, before);
        self.pending.put(name, pending);
    }

    /// Emits the events of a change, and answers its verdict.
    fn report(&self, before: &TopicState, committed: Committed) -> Verdict {
        let owners = [&committed.topic.record.owner, &before.record.owner];
        let owner = owners.into_iter().flatten().next();
        for (kind, message) in committed.events {
            self.events.emit(kind, &before.record.name, owner, message);
        }
        committed.verdict
    }
}
