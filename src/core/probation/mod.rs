//! Probation: for eight days after a lowering, the former limits still keep what its readers have not read.
//!
//! A check sees one moment, and a reader that pauses may be at its best just then. So each storage goes on following
//! the readers of a lowering. If one needs a record that only the former limits keep, the probation fails: those limits
//! return, and the change is pending again. This module has the state and its transitions. `positions` says what the
//! readers have yet to read, and each storage finds out by itself whether its limits reach that.
mod positions;

use std::ops::Range;

pub use positions::{ReadMarks, Unread};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::{ObservedProbation, ProbationFailure, ReaderKind, ReaderNeed};
use crate::retention::CountedReader;
use crate::settings::Overrides;
use crate::units::{DAY_MS, HOUR_MS, MINUTE_MS, rounded_up};

/// A week and a day, so that a weekly job runs within it.
pub const PROBATION_MS: i64 = 8 * DAY_MS;
/// The most lowerings of a topic. Beyond them, the oldest two become one that keeps as much as both.
const MAX_LOWERINGS: usize = 8;
/// The most offsets that are stored of the readers of a topic, because they go into a status.
const MAX_STORED_MARKS: usize = 1_000;

/// The lowerings of a topic that are on probation, with their readers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Probation<Limits> {
    /// The lowerings, the oldest first.
    pub lowerings: Vec<Lowering<Limits>>,
    /// The readers that counted when one of them came into force.
    pub readers: Vec<ProbationReader>,
    /// How often a reader has needed the former limits since the last edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<ProbationFailure>,
}

/// A lowering on probation.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Lowering<Limits> {
    /// The limits from before it.
    pub former: Limits,
    /// When its probation ends, in ms since 1970.
    pub until_ms: i64,
}

/// A reader for which the former limits keep records.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProbationReader {
    /// Where the reader is known from.
    pub kind: ReaderKind,
    /// The name of the reader.
    pub name: String,
    /// The untilMs of the first lowering that it has counted for. Earlier lowerings keep nothing for it.
    pub first_until_ms: i64,
    /// By partition, an offset up to which it has read, or -1. A reset below that offset brings no limit back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_to: Vec<i64>,
}

impl<Limits> Lowering<Limits> {
    /// Whether its former limits keep records for a reader whose first lowering ends at `first_until_ms`.
    pub fn covers(&self, first_until_ms: i64) -> bool {
        first_until_ms <= self.until_ms
    }
}

impl<Limits: PartialEq> Probation<Limits> {
    /// A lowering from the `former` limits comes into force. `logs` has the offsets of each partition that is online,
    /// and `higher` the limits that keep what either of two keeps.
    pub fn begin(
        &mut self,
        former: Limits,
        (counted, logs): (&[CountedReader], &[Option<Range<i64>>]),
        now_ms: i64,
        higher: impl Fn(&Limits, &Limits) -> Limits,
    ) {
        self.expire(now_ms);
        // A clock that was set back shortens no probation.
        let until_ms = now_ms
            .saturating_add(PROBATION_MS)
            .max(self.until_ms().unwrap_or(i64::MIN));
        for one in counted
            .iter()
            .filter(|one| one.required || !one.reader.is_throwaway())
        {
            let (kind, name) = (one.reader.kind.or_group(), &*one.reader.name);
            let read_to = positions::read_to(one, logs);
            match self.find_reader(kind, name) {
                Ok(index) => self.readers[index].read_to = read_to,
                Err(index) => {
                    let reader = ProbationReader {
                        kind,
                        name: name.to_owned(),
                        first_until_ms: until_ms,
                        read_to,
                    };
                    self.readers.insert(index, reader);
                }
            }
        }
        if self.readers.is_empty() {
            return;
        }
        if self.readers.len().saturating_mul(logs.len()) > MAX_STORED_MARKS {
            self.readers
                .iter_mut()
                .for_each(|reader| reader.read_to = Vec::new());
        }
        self.lowerings.retain(|earlier| earlier.former != former);
        self.lowerings.push(Lowering { former, until_ms });
        if self.lowerings.len() > MAX_LOWERINGS {
            let oldest = self.lowerings.remove(0);
            self.lowerings[0].former = higher(&oldest.former, &self.lowerings[0].former);
        }
    }
}

impl<Limits> Probation<Limits> {
    /// Whether there is nothing to follow or to store.
    pub fn is_empty(&self) -> bool {
        self.lowerings.is_empty() && self.blocking().is_none()
    }

    /// When the last lowering comes off probation, ms.
    pub fn until_ms(&self) -> Option<i64> {
        self.lowerings.iter().map(|lowering| lowering.until_ms).max()
    }

    /// The lowerings that are on probation at `now_ms`.
    pub fn running(&self, now_ms: i64) -> impl Iterator<Item = &Lowering<Limits>> {
        self.lowerings
            .iter()
            .filter(move |lowering| now_ms <= lowering.until_ms)
    }

    /// Whether a manager could have made it by `now_ms`. Any client may have written one that is published.
    pub fn is_plausible(&self, now_ms: i64) -> bool {
        let latest_ms = now_ms.saturating_add(PROBATION_MS + DAY_MS);
        let blocked_until_ms = self.failure.as_ref().and_then(|failure| failure.blocked_until_ms);
        let marks = self.readers.iter().map(|reader| reader.read_to.len());
        self.until_ms().max(blocked_until_ms) <= Some(latest_ms)
            && self.lowerings.len() <= MAX_LOWERINGS
            && marks.sum::<usize>() <= MAX_STORED_MARKS
            && self
                .readers
                .is_sorted_by(|one, next| (one.kind, &one.name) < (next.kind, &next.name))
    }

    /// The failure for which the declared change is pending again.
    pub fn blocking(&self) -> Option<&ProbationFailure> {
        self.failure.as_ref().filter(|failure| failure.is_pending)
    }

    /// The failure that bears on the check of these `declared` limits. An edit is checked afresh.
    pub fn failure_of(&self, declared: &Overrides) -> Option<Box<ProbationFailure>> {
        let failure = self.blocking().filter(|failure| failure.declared == *declared);
        failure.cloned().map(Box::new)
    }

    /// Keeps the lowerings whose former limits `keep_more` than those in force.
    pub fn retain(&mut self, keep_more: impl Fn(&Limits) -> bool) {
        self.lowerings.retain(|lowering| keep_more(&lowering.former));
        self.forget_if_over();
    }

    /// Ends the lowerings whose time is over, and the wait after a repeated failure.
    pub fn expire(&mut self, now_ms: i64) {
        self.lowerings.retain(|lowering| now_ms <= lowering.until_ms);
        self.failure
            .take_if(|failure| failure.blocked_until_ms.is_some_and(|until_ms| until_ms < now_ms));
        self.forget_if_over();
    }

    fn forget_if_over(&mut self) {
        if self.is_empty() {
            (self.readers, self.failure) = (Vec::new(), None);
        }
    }

    /// These limits are declared, and are pending or in force. Failures of other limits do not count against them.
    pub fn declare(&mut self, declared: &Overrides, is_pending: bool) {
        self.failure.take_if(|failure| failure.declared != *declared);
        if let Some(failure) = self.failure.as_mut().filter(|_| !is_pending) {
            (failure.is_pending, failure.blocked_until_ms) = (false, None);
        }
        self.forget_if_over();
    }

    /// A reader needs more than the `declared` limits keep. The first time may be an outage, so the change goes in
    /// again when the reader has caught up. From the second time on, each need begins a new wait.
    pub fn fail(&mut self, need: ReaderNeed, declared: &Overrides, now_ms: i64) {
        let earlier = self
            .failure
            .take()
            .filter(|failure| failure.declared == *declared);
        let count = earlier.as_ref().map_or(1, |earlier| {
            earlier.count.saturating_add(i32::from(!earlier.is_pending))
        });
        let need = need.rounded();
        let is_less = |earlier: &ReaderNeed| (need.ms, need.bytes) <= (earlier.ms, earlier.bytes);
        let greater = earlier.map(|earlier| earlier.need).filter(is_less);
        // The date moves by the hour, so that a status is not written at each poll.
        let blocked_until_ms = rounded_up(now_ms, HOUR_MS).saturating_add(PROBATION_MS);
        self.failure = Some(ProbationFailure {
            count,
            is_pending: true,
            blocked_until_ms: (count > 1).then_some(blocked_until_ms),
            declared: declared.clone(),
            need: greater.unwrap_or(need),
        });
    }

    /// Forgets the failures if their reader is not among all that are `counted`.
    pub fn forget_absent(&mut self, counted: &[CountedReader]) {
        self.failure.take_if(|ProbationFailure { need, .. }| {
            !counted
                .iter()
                .any(|one| one.reader.kind.or_group() == need.kind && *one.reader.name == *need.name)
        });
        self.forget_if_over();
    }

    /// What a status shows at `now_ms`.
    pub fn observed(&self, now_ms: i64) -> Option<ObservedProbation> {
        let until_ms = self.until_ms().filter(|until_ms| now_ms <= *until_ms);
        (until_ms.is_some() || self.blocking().is_some()).then(|| ObservedProbation {
            until_ms: until_ms.filter(|_| self.blocking().is_none()),
            failure: self.failure.clone(),
        })
    }

    /// The readers are sorted by kind and name.
    fn find_reader(&self, kind: ReaderKind, name: &str) -> Result<usize, usize> {
        self.readers
            .binary_search_by_key(&(kind, name), |reader| (reader.kind, &reader.name))
    }
}

impl ReaderNeed {
    /// Rounds the figures down to ones that change seldom.
    fn rounded(self) -> Self {
        let unit_ms = |ms: i64| [HOUR_MS, MINUTE_MS, 1_000].into_iter().find(|unit| ms >= *unit);
        Self {
            ms: self.ms.map(|ms| ms - ms % unit_ms(ms).unwrap_or(1)),
            bytes: self.bytes.and_then(|bytes| Some(1 << bytes.checked_ilog2()?)),
            ..self
        }
    }
}

#[cfg(test)]
mod tests;
