//! What is true of every record and reader on the engine, kept without any of Tidemark's code.
//!
//! The ledger computes logs and positions by itself. Settings it takes from the engine after each act, and checks that
//! the actor had asked for them and that nothing spoke against them.
mod changes;
mod durability;
mod log;
mod objections;
mod passes;
mod probation;
mod readers;
mod reports;
mod status;
mod topic;

use std::collections::BTreeMap;
use std::fmt;

use tidemark_core::contract::{EngineEvent, ObservedTopic, ReadersPolicy};
use tidemark_log::open_log::Durability;

use self::log::Log;
use self::objections::{Certainty, Change, Objections, Trial};
use self::readers::{Counted, Readers};
use self::reports::Reports;
use self::topic::{Topic, margin_ms, pending_config};
use super::limits::UNLIMITED;
use super::operator::Resource;
use super::restarts::Volatile;
use crate::ledger::{Breach, Checked, Totals, Violation};
use crate::log::STOPPED_MARGIN_MS;

/// Who has acted since the ledger last saw the topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Actor {
    /// The engine has started, or has checked a pending change.
    Engine,
    /// The engine has run a retention pass, and has then let offsets expire.
    Pass,
    Operator,
    /// A Kafka client has altered or deleted the topic.
    Client,
}

pub struct Ledger {
    pub now_ms: i64,
    pub durability: Durability,
    pub topic: Option<Topic>,
    pub readers: Readers,
    pub totals: Totals,
    reports: Reports,
    volatile: Volatile,
}

fn ensure(holds: bool, breach: Breach, detail: fmt::Arguments<'_>) -> Checked {
    if holds {
        Ok(())
    } else {
        Err(breach.because(detail))
    }
}

impl Ledger {
    pub fn new(now_ms: i64, durability: Durability) -> Self {
        Self {
            now_ms,
            durability,
            topic: None,
            readers: Readers::default(),
            totals: Totals::default(),
            reports: Reports::default(),
            volatile: Volatile::default(),
        }
    }

    fn topic(&self) -> &Topic {
        self.topic.as_ref().unwrap()
    }

    fn topic_mut(&mut self) -> &mut Topic {
        self.topic.as_mut().unwrap()
    }

    fn policy(&self) -> &ReadersPolicy {
        &self.topic().observed.readers_policy
    }

    fn counted(&self) -> Vec<Counted> {
        self.readers
            .counted(&self.topic().logs, self.policy(), self.now_ms)
    }

    fn objections(&self, change: Change<'_>, certainty: Certainty) -> Objections {
        Trial {
            topic: self.topic(),
            readers: self.counted(),
            now_ms: self.now_ms,
            certainty,
            margin_ms: margin_ms(self.policy()),
        }
        .objections(change)
    }

    pub fn has_pending(&self) -> bool {
        self.topic
            .as_ref()
            .is_some_and(|topic| topic.observed.pending.is_some())
    }

    /// Returns all the offsets that the group commits with these.
    pub fn commit(&mut self, group: &'static str, offsets: &[(usize, i64)]) -> BTreeMap<usize, i64> {
        let all = self
            .readers
            .commit(group, offsets, self.topic().logs.len(), self.now_ms);
        self.follow_probation();
        all
    }

    /// The engine remembers the consumer without a group. It may begin to only while that is in view.
    pub fn remember_consumer(&mut self) -> Checked {
        if !self.readers.remembered.is_empty() {
            return Ok(());
        }
        self.readers.remembered = self.readers.fetches(self.now_ms).collect();
        ensure(
            !self.readers.remembered.is_empty(),
            Breach::NeedlessBlock,
            format_args!("a consumer is remembered that has not fetched"),
        )
    }

    /// After a tick, the engine has to remember the consumer without a group, if that is in view and not ignored.
    pub fn check_unremembered(&self) -> Checked {
        let is_in_view = self.readers.fetches(self.now_ms).next().is_some();
        ensure(
            !is_in_view || readers::is_ignored(self.policy(), super::clients::JOB),
            Breach::Forgotten,
            format_args!("a consumer has fetched and is not remembered"),
        )
    }

    pub fn restart(&mut self, durability: Durability) {
        self.durability = durability;
        self.readers.restart(self.now_ms);
        if let Some(topic) = &mut self.topic {
            let twins = topic.promises.iter_mut().flat_map(|promise| &mut promise.twins);
            twins.chain(&mut topic.logs).for_each(Log::restart);
            topic.trim_looks.clear();
            topic.starts_since_trim_edit += 1;
        }
    }

    /// Checks an act by the topic that is `found` after it, and by its events. Returns whether it has changed the
    /// topic's settings, owner or pending change.
    pub fn observe(
        &mut self,
        actor: Actor,
        resource: Option<&Resource>,
        found: Option<ObservedTopic>,
        events: &[EngineEvent],
    ) -> Result<bool, Violation> {
        let resource = resource.filter(|_| actor == Actor::Operator);
        self.note_deletion_of(resource);
        if let (Some(topic), Some(found)) = (&self.topic, &found) {
            self.readers.grow(
                &topic.logs,
                &topic.observed.readers_policy,
                found.partitions.len(),
            );
        }
        let has_changed = match (found, self.topic.is_some()) {
            (None, false) => false,
            (None, true) => self.delete_topic(actor, resource).map(|()| true)?,
            (Some(found), true) => self.update(actor, resource, found)?,
            (Some(found), false) => {
                self.topic = Some(Topic::new(found));
                true
            }
        };
        self.follow_probation();
        if actor == Actor::Pass {
            self.pass()?;
        }
        self.check_logs()?;
        self.check_reports(events)?;
        self.note_volatile();
        Ok(has_changed)
    }

    fn check_logs(&self) -> Checked {
        let Some(topic) = &self.topic else { return Ok(()) };
        topic
            .logs
            .iter()
            .zip(&topic.observed.partitions)
            .try_for_each(|(log, found)| {
                let expected = (
                    [log.start, log.end()].map(Some),
                    log.bytes_from(log.bases[0]),
                    log.bases.len() as i32,
                );
                let is_equal = expected
                    == (
                        [found.log_start, found.log_end].map(|offset| log.place(offset)),
                        found.size_bytes,
                        found.segments,
                    );
                ensure(
                    is_equal,
                    Breach::Mispredicted,
                    format_args!("offsets, bytes and segments are not {expected:?}: {found:?}"),
                )
            })
    }

    fn note_volatile(&mut self) {
        let (Some(topic), now_ms) = (&self.topic, self.now_ms) else {
            return;
        };
        let has_day = topic.observed.readers_policy.headroom_ms.is_none();
        let stopped = Vec::from_iter(
            self.counted()
                .into_iter()
                .filter_map(|reader| reader.has_stopped)
                .filter(|_| has_day),
        );
        self.volatile.has_doubtful_job |= stopped.contains(&Certainty::Possible)
            || (has_day && self.counted().iter().any(|reader| reader.runs_by_advance));
        self.volatile.fetches.extend(
            self.readers
                .fetches(now_ms)
                .map(|(partition, _)| (now_ms, partition)),
        );
        let remembered = self.readers.remembered.iter();
        self.volatile
            .fetches
            .extend(remembered.map(|(partition, fetch)| (fetch.at_ms, *partition)));
        let wanted = pending_config(&topic.observed).map_or(topic.in_force, |config| config.limits());
        self.volatile.has_append_rate |= topic.logs.iter().enumerate().any(|(partition, log)| {
            let limit = wanted[partition]
                .retention_bytes
                .min(topic.former[partition].retention_bytes);
            // For a stopped reader, the guard also reads the growth from the age of the active segment.
            limit != UNLIMITED && (log.is_growing(now_ms) || !stopped.is_empty())
        });
        let until_ms = now_ms
            + if stopped.is_empty() {
                margin_ms(&topic.observed.readers_policy)
            } else {
                STOPPED_MARGIN_MS
            };
        self.volatile.has_pending_idle_roll |= topic.logs.iter().enumerate().any(|(partition, log)| {
            let limits = wanted[partition];
            limits.segment_ms < topic.former[partition].segment_ms
                && log.is_idle(limits, until_ms)
                && log.kept_by_pass(limits, until_ms) == log.end()
        });
    }

    /// Ends a step.
    pub fn take_volatile(&mut self) -> Volatile {
        let next = Volatile {
            idle_rolls: self.volatile.idle_rolls.clone(),
            gaps: self.volatile.gaps.clone(),
            ..Volatile::default()
        };
        let ended = std::mem::replace(&mut self.volatile, next);
        self.note_volatile();
        ended
    }
}

/// For each partition: its offsets, the base and age in minutes of each segment, and the positions that count.
impl fmt::Display for Ledger {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(topic) = &self.topic else {
            return write!(formatter, "no topic");
        };
        let counted = self.counted();
        topic.logs.iter().enumerate().try_for_each(|(partition, log)| {
            let segments = log
                .segments()
                .map(|one| (one.start, (self.now_ms - log.newest_ms(one)) / 60_000));
            let readers = counted.iter().filter(|reader| reader.partition == partition);
            let (segments, readers) = (
                BTreeMap::from_iter(segments),
                BTreeMap::from_iter(readers.map(|one| (&one.name, one.next))),
            );
            write!(formatter, "| {:?} {segments:?} {readers:?} ", log.offsets())
        })
    }
}
