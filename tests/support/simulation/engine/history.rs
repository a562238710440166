//! One play of a history: each step is taken, the engine and the operator settle, and the ledger sees every act.
use std::fmt;
use std::sync::Arc;

use tidemark_core::contract::{EngineEvent, NotApplied};
use tidemark_core::reason::Reason;
use tidemark_core::storage::NoStorage;
use tidemark_log::open_log::Durability;
use tidemark_operator::reconcile::Next;
use tokio::task::JoinHandle;

use super::clients::{BATCH_RECORDS, BEYOND_EVERY_END, Batch, JOB};
use super::ledger::{Actor, Ledger};
use super::operator::{self, Resource};
use super::sidecar::{START_MS, Sidecar};
use super::steps::{Step, Stop};
use super::{MAX_PARTITIONS, TOPIC};
use crate::ledger::{Breach, Checked, Violation};

/// Neither process needs more rounds than this to settle.
const MAX_ROUNDS: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    Running,
    Stopped,
    AboutToBeKilled,
}

pub(super) struct History {
    pub ledger: Ledger,
    pub resource: Option<Resource>,
    pub trace: Option<Vec<String>>,
    pub sidecar: Sidecar,
    operator: Operator,
    resources_made: u32,
    batches_made: u64,
    /// The request whose batch awaits its flush.
    slow_produce: Option<JoinHandle<()>>,
    pub is_settled: bool,
}

impl History {
    pub async fn begin(is_traced: bool, durability: Durability) -> Self {
        Self {
            ledger: Ledger::new(START_MS, durability),
            resource: None,
            trace: is_traced.then(Vec::new),
            sidecar: Sidecar::new(durability).await,
            operator: Operator::Running,
            resources_made: 0,
            batches_made: 0,
            slow_produce: None,
            is_settled: true,
        }
    }

    fn note(&mut self, line: fmt::Arguments<'_>) {
        if let Some(trace) = &mut self.trace {
            trace.push(line.to_string());
        }
    }

    pub async fn take(&mut self, step: &Step) -> Checked {
        self.note(format_args!("{step:?}"));
        let checked = async {
            if !matches!(step, Step::Declare(_) | Step::Alter(..)) {
                self.finish_flush().await;
            }
            self.act(step).await?;
            // Neither process reacts to records and positions at once, unless a change waits for them.
            let is_routine = matches!(
                step,
                Step::Produce { .. } | Step::Commit(..) | Step::CommitAll(..)
            );
            self.is_settled = false;
            let has_begun_flush = self.awaits_flush() && matches!(step, Step::ProduceSlowly { .. });
            if has_begun_flush || (is_routine && !self.ledger.has_pending()) {
                Ok(())
            } else {
                self.settle().await
            }
        };
        let checked = checked.await;
        if let Some(trace) = &mut self.trace {
            trace.push(format!("  {}", self.ledger));
        }
        checked
    }

    async fn act(&mut self, step: &Step) -> Checked {
        match step {
            Step::Declare(manifest) => match &mut self.resource {
                Some(resource) => resource.edit(manifest),
                None => {
                    self.resources_made += 1;
                    self.resource = Some(Resource::create(manifest, format!("uid-{}", self.resources_made)));
                }
            },
            Step::DeleteResource => {
                self.resource.iter_mut().for_each(Resource::delete);
                self.resource.take_if(|resource| resource.is_gone());
            }
            Step::Wait(ms) => self.pass_after(*ms).await?,
            Step::RestartEngine(stop) => self.restart_engine(*stop, self.ledger.durability).await?,
            Step::RunWith(durability, _) if *durability == self.ledger.durability => {}
            Step::RunWith(durability, stop) => self.restart_engine(*stop, *durability).await?,
            Step::StopOperator => self.operator = Operator::Stopped,
            Step::StartOperator => self.operator = Operator::Running,
            Step::KillOperator => self.operator = Operator::AboutToBeKilled,
            _ => self.request(step).await?,
        }
        Ok(())
    }

    /// A step of a Kafka client, which needs the topic.
    async fn request(&mut self, step: &Step) -> Checked {
        let (ledger, clients) = (&mut self.ledger, &mut self.sidecar.clients);
        let (Some(topic), now_ms) = (&mut ledger.topic, ledger.now_ms) else {
            return Ok(());
        };
        let count = topic.logs.len();
        match *step {
            Step::Produce {
                partition,
                ref ages_ms,
            } => {
                for age_ms in ages_ms {
                    self.produce(partition % count, *age_ms).await?;
                }
                self.read_back(partition % count).await?;
            }
            Step::ProduceSlowly { partition, age_ms } => {
                self.produce_slowly(partition % count, age_ms).await?
            }
            Step::FailFlush(partition) => self.fail_flush(partition % count).await?,
            Step::Commit(group, place) => {
                let offsets = [topic.commit_at(group, place.partition % count, place.percent)];
                return self.commit(group, &offsets).await;
            }
            Step::CommitBeyondEnd(group, partition) => {
                return self.commit(group, &[(partition % count, BEYOND_EVERY_END)]).await;
            }
            Step::CommitAll(group, percent) => {
                let offsets =
                    Vec::from_iter((0..count).map(|partition| topic.commit_at(group, partition, percent)));
                return self.commit(group, &offsets).await;
            }
            Step::DeleteGroup(group) => {
                if clients.delete_group(group).await {
                    ledger
                        .readers
                        .delete_group(group, &topic.logs, &topic.observed.readers_policy);
                }
            }
            Step::Fetch(place) => {
                let (partition, next) = topic.index_at(place);
                let offset = topic.logs[partition].position_at(next);
                clients.fetch(partition, offset).await;
                ledger.readers.fetch(partition, offset, now_ms);
            }
            Step::AddPartition if count == MAX_PARTITIONS => {}
            Step::AddPartition => {
                clients.grow_to(count + 1).await;
                self.observe(Actor::Engine)?;
            }
            Step::Alter(key, ref value) => match clients.alter(key, value.clone()).await {
                true => _ = self.observe(Actor::Client)?,
                false => ledger.check_blocked_alteration(key, value.clone())?,
            },
            Step::Purge(place) => {
                let (partition, first_kept) = topic.index_at(place);
                let has_succeeded = clients
                    .purge(partition, topic.logs[partition].offset_of(first_kept))
                    .await;
                ledger.purge(partition, first_kept, has_succeeded)?;
                self.observe(Actor::Engine)?;
            }
            Step::DeleteTopic => match clients.delete_topic().await {
                true => _ = self.observe(Actor::Client)?,
                false => ledger.check_blocked_deletion()?,
            },
            _ => unreachable!("{step:?} is no request"),
        }
        Ok(())
    }

    fn next_batch(&mut self, age_ms: i64) -> Batch {
        self.batches_made += 1;
        Batch {
            id: self.batches_made,
            timestamp_ms: self.ledger.now_ms - age_ms,
        }
    }

    async fn produce(&mut self, partition: usize, age_ms: i64) -> Checked {
        let batch = self.next_batch(age_ms);
        let offset = self.sidecar.clients.produce(partition, batch).await;
        self.ledger.append(partition, batch, offset)
    }

    async fn produce_slowly(&mut self, partition: usize, age_ms: i64) -> Checked {
        if self.ledger.durability != Durability::Ack {
            return self.produce(partition, age_ms).await;
        }
        let batch = self.next_batch(age_ms);
        self.sidecar.machine.hold_flushes(true);
        self.slow_produce = Some(self.sidecar.clients.produce_aside(partition, batch));
        self.sidecar.machine.flush_waits.notified().await;
        let found = self.sidecar.observe().unwrap().partitions.remove(partition);
        assert!(found.high_watermark < found.log_end, "{found:?}");
        self.ledger
            .append(partition, batch, found.log_end - BATCH_RECORDS)
    }

    async fn fail_flush(&mut self, partition: usize) -> Checked {
        self.produce(partition, 0).await?;
        if self.ledger.durability == Durability::Ack {
            let batch = self.next_batch(0);
            self.sidecar.machine.fail_flushes(true);
            self.sidecar.clients.produce_in_vain(partition, batch).await;
            self.sidecar.machine.fail_flushes(false);
        }
        self.sidecar.drop_unsynced();
        self.restart_engine(Stop::Crash, self.ledger.durability).await
    }

    pub fn awaits_flush(&self) -> bool {
        self.slow_produce.is_some()
    }

    async fn finish_flush(&mut self) {
        if let Some(request) = self.slow_produce.take() {
            self.sidecar.machine.hold_flushes(false);
            request.await.unwrap();
        }
    }

    /// Whoever comes back with a position gets the first record that it has not read.
    async fn read_back(&mut self, partition: usize) -> Checked {
        for offset in self.ledger.positions_to_read_from(partition) {
            let found = self.sidecar.clients.peek(partition, offset).await;
            self.ledger.check_read(partition, offset, found)?;
        }
        Ok(())
    }

    /// A commit that releases a change wakes it, and does not leave it to the next periodic check.
    async fn commit(&mut self, group: &'static str, offsets: &[(usize, i64)]) -> Checked {
        let all = self.ledger.commit(group, offsets);
        self.sidecar.clients.commit(group, &all).await;
        if !self.ledger.has_pending() {
            return Ok(());
        }
        self.sidecar.engine.check_woken_changes().unwrap();
        self.observe(Actor::Engine)?;
        self.ledger.check_woken()
    }

    async fn pass_after(&mut self, ms: i64) -> Checked {
        self.sidecar.advance(ms);
        self.ledger.now_ms += ms;
        self.settle_engine()?;
        self.sidecar.engine.run_periodic_work().await;
        if let Durability::Interval(_) = self.ledger.durability {
            self.ledger.flush(false);
        }
        self.observe(Actor::Pass).map(drop)
    }

    /// After a crash, the operator finds the engine unreachable once.
    async fn restart_engine(&mut self, stop: Stop, durability: Durability) -> Checked {
        if let (Some(resource), Stop::Crash | Stop::PowerLoss(_), Operator::Running) =
            (&mut self.resource, stop, self.operator)
        {
            let unreachable = NoStorage(NotApplied::new(Reason::EngineUnreachable, "it has crashed"));
            let done = resource
                .reconcile(Arc::new(unreachable), self.sidecar.clock.clone())
                .await;
            resource.write(done);
        }
        let kept = self.sidecar.restart(stop, durability).await;
        if stop == Stop::Clean {
            self.ledger.flush(true);
        }
        for (partition, kept) in &kept {
            self.note(format_args!(
                "  the segments of partition {partition} keep {kept:?} records"
            ));
            self.ledger.lose_power(*partition, kept)?;
        }
        self.ledger.restart(durability);
        self.observe(Actor::Engine)?;
        for partition in kept.into_keys() {
            self.read_back(partition).await?;
        }
        Ok(())
    }

    fn take_events(&mut self) -> Vec<EngineEvent> {
        let events = self.sidecar.take_events();
        for event in &events {
            self.note(format_args!("  {:?}: {}", event.kind, event.message));
        }
        events
    }

    /// Shows the ledger what `actor` has done. Returns whether the settings or the pending change are others now.
    fn observe(&mut self, actor: Actor) -> Result<bool, Violation> {
        let events = self.take_events();
        if self.sidecar.engine.remembers_consumer(TOPIC, JOB) {
            self.ledger.remember_consumer()?;
        }
        let has_changed =
            self.ledger
                .observe(actor, self.resource.as_ref(), self.sidecar.observe(), &events)?;
        self.ledger
            .check_new_losses(self.sidecar.engine.new_losses(TOPIC))?;
        Ok(has_changed)
    }

    pub async fn settle(&mut self) -> Checked {
        if std::mem::replace(&mut self.is_settled, true) {
            return Ok(());
        }
        self.settle_engine()?;
        if self.operator == Operator::Stopped || self.resource.is_none() {
            self.observe(Actor::Engine)?;
        }
        if self.operator != Operator::Stopped {
            self.settle_operator().await?;
            self.ledger.check_reconciled(self.resource.as_ref())?;
        }
        self.finish_flush().await;
        self.sidecar.engine.tick().await;
        if self.sidecar.engine.remembers_consumer(TOPIC, JOB) {
            self.ledger.remember_consumer()?;
        } else {
            self.ledger.check_unremembered()?;
        }
        let events = self.take_events();
        self.ledger.tick(&events)
    }

    /// Returns whether the engine has changed anything.
    fn settle_engine(&mut self) -> Result<bool, Violation> {
        for round in 0..MAX_ROUNDS {
            self.sidecar.engine.check_pending_changes().unwrap();
            if !self.ledger.has_pending() || !self.observe(Actor::Engine)? {
                return self.ledger.check_pending().map(|()| round > 0);
            }
        }
        Err(Breach::NeverSettled.because("each check of the pending change alters the settings"))
    }

    async fn settle_operator(&mut self) -> Checked {
        for _ in 0..MAX_ROUNDS {
            let is_due = self.reconcile().await?;
            if !self.clean_up().await? && !is_due {
                return Ok(());
            }
        }
        Err(Breach::NeverSettled.because("each reconciliation changes the topic"))
    }

    /// Returns whether the Topic would be reconciled again at once.
    async fn reconcile(&mut self) -> Result<bool, Violation> {
        let Some(resource) = &self.resource else {
            return Ok(false);
        };
        let done = resource
            .reconcile(Arc::clone(&self.sidecar.control), self.sidecar.clock.clone())
            .await;
        for event in &done.events {
            self.note(format_args!("  the operator's {}: {}", event.reason, event.note));
            self.ledger.check_blame(event.reason)?;
        }
        let has_acted = self.observe(Actor::Operator)?;
        let is_outdated = has_acted && self.settle_engine()?;
        if has_acted && self.operator == Operator::AboutToBeKilled {
            self.operator = Operator::Running;
            return Ok(true);
        }
        let is_due = matches!(done.next, Next::After(time) if time.as_secs() <= 1);
        self.resource.as_mut().unwrap().write(done);
        self.resource.take_if(|resource| resource.is_gone());
        Ok(is_outdated || is_due)
    }

    /// The operator's work on a topic whose Topic is gone.
    async fn clean_up(&mut self) -> Result<bool, Violation> {
        let (Some(topic), control) = (&self.ledger.topic, &*self.sidecar.control) else {
            return Ok(false);
        };
        let resource = self.resource.as_ref();
        match &topic.observed.owner {
            Some(owner) if resource.is_none_or(|one| one.owner != *owner) => {
                operator::release(control, owner).await
            }
            None if resource.is_none_or(|one| !one.is_deleted()) => {
                operator::delete_if_due(control, resource).await
            }
            _ => return Ok(false),
        }
        self.observe(Actor::Operator)
    }
}
