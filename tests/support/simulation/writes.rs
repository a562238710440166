//! The writes of Tidemark, from the moment when it hands one to its client until a broker carries it out.
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::settings::Overrides;
use tidemark_kafka_client::ClusterError;
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::cluster::{Health, Partition, TOPICS};
use crate::ledger::{Breach, Overtaken, Sent, Trim};
use crate::spec::Terms;
use crate::world::{Shared, World};

/// The guarantee's limit on the time from the last read of a value to the alteration that replaces it.
pub(crate) const LAST_READ_MS: i64 = 15_000;
/// The time within which a lowering that has overtaken a reader is rolled back, if nothing else goes wrong.
const ROLLBACK_MS: i64 = 1_000;
/// The same from the end of the last fault: the next poll, and the one after it.
const ROLLBACK_AFTER_FAULT_MS: i64 = 25_000;
/// The time within which an accepted loss is reported, if nothing else goes wrong.
const ACCEPTANCE: Duration = Duration::from_secs(8);

#[derive(Debug, Clone)]
pub enum Write {
    /// The settings, and the number of partitions.
    Create(Overrides, usize),
    Alter(Vec<ConfigEdit>),
    /// A partition, and the offset below which its records go.
    DeleteRecords(usize, i64),
    DeleteTopic(Uuid),
}

/// A write that has left its process.
#[derive(Debug)]
pub struct InFlight {
    topic: usize,
    write: Write,
    process: usize,
    sent_ms: i64,
    trim: Option<Trim>,
    /// When the check of its readers began, if it has had one.
    checked_ms: Option<i64>,
    /// Whether only `onLoss: Allow` permits it.
    accepts_loss: bool,
    /// Its process will not learn that it was carried out.
    pub loses_response: bool,
}

/// A lowering that has overtaken a reader.
#[derive(Debug)]
struct OwedRollback {
    sent: Sent,
    overtaken: Overtaken,
    /// The alterations of the topic up to and including it.
    alterations: usize,
    /// Another client has altered the topic during the check. After a new size limit, the verification first has to
    /// measure how the log grows.
    is_contested: bool,
}

pub fn edited(overrides: &Overrides, edits: &[ConfigEdit]) -> Overrides {
    let mut overrides = overrides.clone();
    for edit in edits {
        match &edit.value {
            Some(value) => overrides.insert(edit.name.clone(), value.clone()),
            None => overrides.remove(&edit.name),
        };
    }
    overrides
}

impl World {
    /// The last moment at which a process can know of its mode and its declaration, which is returned.
    pub(crate) fn hand_over(&mut self, process: usize, topic: usize, write: &Write) -> Option<Terms> {
        // An interrupted change is stored with the settings from before it. Only that change may be taken back.
        let note = self.stored[topic]
            .as_ref()
            .and_then(|stored| stored.note.as_ref());
        let is_restore = match (write, note) {
            (Write::Alter(edits), Some(note)) => edits
                .iter()
                .all(|edit| note.after.get(&edit.name) != edit.value.as_ref()),
            _ => false,
        };
        if self.observes_only && !is_restore && !self.processes[process].is_command {
            self.check(
                topic,
                Err(Breach::WroteInObserve.because(format_args!("{write:?}"))),
            );
        }
        let validated = &self.processes[process].topics[topic].validated;
        if matches!((write, validated), (Write::Alter(edits), Some((_, validated))) if edits == validated) {
            self.may_be_in_force(process, topic);
        }
        self.processes[process].topics[topic].terms_now()
    }

    /// A process has noted the edits that it validated, or has handed them to its client. From now on it cannot know
    /// whether they have arrived, so it may take them back.
    pub(crate) fn may_be_in_force(&mut self, process: usize, topic: usize) {
        if let Some((began_ms, edits)) = &self.processes[process].topics[topic].validated {
            let sent = Sent::new(self.now_ms(), process, *began_ms, Vec::new());
            self.ledgers[topic].allow_rollback(&sent, edits);
        }
    }

    /// A write leaves its process, which had these `terms` when it handed it over.
    pub(crate) fn send(
        &mut self,
        process: usize,
        topic: usize,
        terms: Option<Terms>,
        write: Write,
    ) -> InFlight {
        let now_ms = self.now_ms();
        if !matches!(write, Write::DeleteRecords(_, 0)) {
            self.note(format_args!(
                "process {process} sends {write:?} for {}",
                TOPICS[topic]
            ));
        }
        if process != self.leader && !self.processes[process].is_command {
            self.check(
                topic,
                Err(Breach::WroteWithoutLease.because(format_args!("{write:?}"))),
            );
        }
        let (mut trim, mut checked_ms, mut accepts_loss) = (None, None, false);
        let present = self.cluster.image.topics[topic]
            .as_ref()
            .map(|present| present.id);
        match &write {
            Write::DeleteRecords(partition, below @ 1..) => {
                trim = Some(self.send_trim(
                    process,
                    terms,
                    Partition {
                        topic,
                        number: *partition,
                    },
                    *below,
                ));
            }
            Write::Alter(edits) if present.is_some() => {
                (checked_ms, accepts_loss) = self.send_edits(process, topic, edits)
            }
            Write::DeleteTopic(id) if present == Some(*id) => {
                self.totals.topics_deleted += 1;
                let sent = Sent::new(now_ms, process, 0, Vec::new());
                let (ledger, logs) = (&self.ledgers[topic], &self.cluster.logs[topic]);
                accepts_loss = ledger.delete_topic(&sent, logs, Terms::refusing_loss).is_err();
                self.check(topic, ledger.delete_topic(&sent, logs, |terms| terms));
            }
            _ => {}
        }
        let defaults = self.cluster.image.defaults;
        let deletes = match &write {
            Write::Alter(edits) => checked_ms.is_some() && self.ledgers[topic].is_lowering(defaults, edits),
            Write::DeleteRecords(_, below) => *below > 0,
            Write::DeleteTopic(_) => true,
            Write::Create(..) => false,
        };
        if deletes && self.processes[process].lacks_register {
            self.check(
                topic,
                Err(Breach::RegisterUnread.because(format_args!("{write:?}"))),
            );
        }
        InFlight {
            topic,
            write,
            process,
            sent_ms: now_ms,
            trim,
            checked_ms,
            accepts_loss,
            loses_response: false,
        }
    }

    fn send_trim(&mut self, process: usize, terms: Option<Terms>, partition: Partition, below: i64) -> Trim {
        let (facts, now_ms) = (&self.processes[process], self.now_ms());
        let read_for_ms = terms.map_or(0, Terms::read_for_ms);
        let trim = Trim {
            sent: Sent {
                is_command: facts.is_command,
                ..Sent::new(now_ms, process, facts.polled_ms(), Vec::from_iter(terms))
            },
            partition: partition.number,
            below,
            started_ms: facts.started_ms,
            polls: facts.complete_polls_since(partition.topic, now_ms - read_for_ms),
        };
        let (log, defaults) = (self.cluster.log(partition), self.cluster.image.defaults);
        self.check(
            partition.topic,
            self.ledgers[partition.topic].send_trim(&trim, log, defaults),
        );
        trim
    }

    /// Returns when the check of the readers began, if there was one. That is when the brokers have validated the same edits.
    /// With it comes whether only `onLoss: Allow` permits them.
    fn send_edits(&mut self, process: usize, topic: usize, edits: &[ConfigEdit]) -> (Option<i64>, bool) {
        let mut accepts_loss = false;
        let (now_ms, defaults) = (self.now_ms(), self.cluster.image.defaults);
        let (facts, ledger) = (&mut self.processes[process], &mut self.ledgers[topic]);
        let validated = facts.topics[topic]
            .validated
            .take()
            .filter(|(_, validated)| validated == edits);
        let checked = match &validated {
            &Some((began_ms, _)) => {
                self.totals.lowered += u64::from(ledger.is_lowering(defaults, edits));
                let mut sent = Sent::new(
                    now_ms,
                    process,
                    began_ms,
                    facts.topics[topic].terms_since(began_ms),
                );
                ledger.allow_rollback(&sent, edits);
                (sent.is_command, sent.started_ms) = (facts.is_command, facts.started_ms);
                sent.has_member = self.cluster.tailed_by;
                let lower = |sent: &Sent| ledger.lower(sent, &self.cluster.logs[topic], defaults, edits);
                let checked = lower(&sent);
                sent.terms = sent.terms.into_iter().map(Terms::refusing_loss).collect();
                accepts_loss = lower(&sent).is_err();
                checked
            }
            None => {
                // Where no current broker has answered the last read in time, the one before it counts.
                let read_ms = Some(now_ms - LAST_READ_MS).filter(|read_ms| facts.spoiled_read_ms < *read_ms);
                let sent = Sent {
                    started_ms: facts.started_ms,
                    ..Sent::new(now_ms, process, read_ms.unwrap_or(0), Vec::new())
                };
                ledger.raise(&sent, defaults, edits)
            }
        };
        self.check(topic, checked);
        (validated.map(|(began_ms, _)| began_ms), accepts_loss)
    }

    fn trim(
        &mut self,
        broker: i32,
        topic: usize,
        trim: Trim,
        author: Option<usize>,
    ) -> Result<(), ClusterError> {
        let partition = Partition {
            topic,
            number: trim.partition,
        };
        let log = self.cluster.log_at(broker, partition);
        if trim.below > log.ok_or(ErrorCode::NotLeaderOrFollower)?.end() {
            return Err(ErrorCode::OffsetOutOfRange.into());
        }
        // What a deposed leader does to its replica is undone when it follows again.
        if self
            .cluster
            .acting_leader(partition)
            .is_some_and(|term| term.leader == broker)
        {
            let (log, now_ms) = (self.cluster.log(partition), self.now_ms());
            self.totals.trimmed += log.between(0, trim.below).len() as u64;
            if self.ledgers[topic].is_late(&trim, log) {
                self.totals.late_trims += 1;
                self.ledgers[topic].trim_late(&trim, now_ms);
            } else {
                self.check(topic, self.ledgers[topic].trim(&trim, log));
            }
            self.move_start(partition, trim.below, author);
        }
        Ok(())
    }

    /// Whether a lowering is still to be rolled back by the process that has made it, or by its successor.
    fn owes_rollback(&mut self, topic: usize, owed: &OwedRollback) -> bool {
        let (process, checked_ms) = (owed.sent.process, owed.sent.checked_ms);
        let (overtaken, alterations) = (&owed.overtaken, owed.alterations);
        let (ledger, facts) = (&self.ledgers[topic], &self.processes[process]);
        self.totals.rolled_back += u64::from(ledger.alterations() != alterations);
        // A verification that was interrupted goes on under the declaration of that later time.
        let declared = self.processes[self.leader].topics[topic].terms_since(checked_ms);
        if ledger.alterations() != alterations
            || (!facts.is_command && declared.iter().any(|terms| !terms.protects(&overtaken.group)))
            || !ledger.is_still_overtaken(&self.cluster.logs[topic], overtaken)
            || (facts.is_command && !self.cluster.is_calm_since(checked_ms))
        {
            return false;
        }
        let now_ms = self.now_ms();
        let is_overdue = |limit_ms: i64, calm_ms: i64| {
            now_ms - overtaken.at_ms > limit_ms && self.cluster.is_calm_since(calm_ms)
        };
        let runs = facts.is_command || self.processes[self.leader].is_running;
        if runs
            && ((!owed.is_contested && is_overdue(ROLLBACK_MS, checked_ms))
                || is_overdue(ROLLBACK_AFTER_FAULT_MS, now_ms - ROLLBACK_AFTER_FAULT_MS))
        {
            self.check(
                topic,
                Err(Breach::NotRolledBack.because(format_args!("{overtaken:?}"))),
            );
            return false;
        }
        true
    }
}

/// A write reaches a broker. `is_awaited` says whether its sender has not given up on the response yet.
pub fn arrive(
    shared: &Shared,
    broker: i32,
    in_flight: InFlight,
    is_awaited: bool,
) -> Result<(), ClusterError> {
    let InFlight {
        topic,
        write,
        process,
        ..
    } = in_flight;
    let world = &mut *shared.lock();
    let (now_ms, author) = (world.now_ms(), is_awaited.then_some(process));
    if now_ms - in_flight.sent_ms > 1 {
        world.note(format_args!("{write:?} for {} arrives", TOPICS[topic]));
    }
    if let Write::DeleteRecords(number, _) = write {
        let leads = world
            .cluster
            .log_at(broker, Partition { topic, number })
            .is_some();
        return match in_flight.trim {
            Some(trim) => world.trim(broker, topic, trim, author),
            None if leads => Ok(()),
            None => Err(ErrorCode::NotLeaderOrFollower.into()),
        };
    }
    let is_calm = world
        .cluster
        .is_calm_since(in_flight.checked_ms.unwrap_or(in_flight.sent_ms));
    match (write, world.cluster.image.topics[topic].clone()) {
        _ if matches!(world.cluster.broker(broker).health, Health::CutOff | Health::Down) => {
            return Err(ErrorCode::RequestTimedOut.into());
        }
        (Write::Create(overrides, partitions), None) => {
            _ = world.create_topic_of(topic, overrides, partitions)
        }
        (Write::Create(..), Some(_)) => return Err(ErrorCode::TopicAlreadyExists.into()),
        (Write::Alter(edits), Some(present)) => {
            let (logs, defaults) = (&world.cluster.logs[topic], world.cluster.image.defaults);
            // One that arrives after it was withdrawn is like a change by another client.
            let facts = &world.processes[process];
            let is_noted = world.stored[topic]
                .as_ref()
                .is_some_and(|stored| stored.note.is_some());
            let is_followed = facts.is_running && (facts.is_command || process == world.leader || is_noted);
            let sent = in_flight
                .checked_ms
                .filter(|_| is_awaited && is_followed)
                .map(|checked_ms| {
                    Sent::new(
                        now_ms,
                        process,
                        checked_ms,
                        facts.topics[topic].terms_since(checked_ms),
                    )
                });
            let ledger = &world.ledgers[topic];
            let owed = sent.and_then(|sent| {
                Some(OwedRollback {
                    overtaken: ledger.overtaken(&sent, logs, defaults, &edits)?,
                    alterations: ledger.alterations() + 1,
                    is_contested: ledger.is_contested(&sent),
                    sent,
                })
            });
            let after = edited(&present.overrides, &edits);
            if is_calm && !facts.is_command {
                let read_ms = in_flight.sent_ms - LAST_READ_MS;
                // Compaction that is rolled back has made no table.
                let note = world.stored[topic]
                    .as_ref()
                    .and_then(|stored| stored.note.as_ref());
                let restores = |before: &Overrides| edited(before, &edits) == *before;
                if !note.is_some_and(|note| restores(&note.before)) {
                    world.ledgers[topic].follow_table(logs, defaults, &after, read_ms);
                }
                for terms in facts.topics[topic].terms_since(read_ms) {
                    world.ledgers[topic].declare(terms);
                }
            }
            let is_command = facts.is_command;
            let terms = in_flight
                .checked_ms
                .map(|checked_ms| facts.topics[topic].terms_since(checked_ms));
            if is_command || author.is_none() {
                world.ledgers[topic].end_probations();
            } else if let Some(terms) = terms {
                world.begin_probation(topic, defaults.with(&present.overrides), &terms);
            }
            world.set_overrides(topic, after, author.filter(|_| !in_flight.loses_response));
            if let Some(owed) = owed {
                let shared = Arc::clone(shared);
                tokio::spawn(async move {
                    while shared.lock().owes_rollback(topic, &owed) {
                        tokio::time::sleep(Duration::from_millis(250)).await;
                    }
                });
            }
        }
        (Write::DeleteTopic(id), Some(present)) if present.id == id => _ = world.end_topic(topic, true),
        _ => return Err(ErrorCode::UnknownTopicOrPartition.into()),
    }
    if in_flight.accepts_loss && is_calm {
        let revision = world.ledgers[topic].revision();
        tokio::spawn(expect_acceptance(
            Arc::clone(shared),
            process,
            topic,
            revision,
            now_ms,
        ));
    }
    Ok(())
}

/// A write with an accepted loss has arrived. Unless something interferes, its process has to report that.
/// If another client deletes the topic, the change is never verified, and `RecordsLost` is owed instead.
async fn expect_acceptance(
    shared: Shared,
    process: usize,
    topic: usize,
    revision: (usize, bool),
    arrived_ms: i64,
) {
    tokio::time::sleep(ACCEPTANCE).await;
    let world = &mut *shared.lock();
    let ledger = &world.ledgers[topic];
    if world.processes[process].is_running
        && world.cluster.is_calm_since(arrived_ms + 1)
        && ledger.revision() == revision
    {
        world.check(topic, ledger.has_reported_acceptance(arrived_ms));
    }
}
