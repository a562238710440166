//! For eight days after a lowering, no pass deletes a record that the former limits keep and one of its readers has not
//! read. Only such a record brings those limits back.
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::contract::{OnLoss, ProbationFailure};

use super::log::Log;
use super::readers::{Counted, is_throwaway};
use super::topic::Topic;
use super::{Ledger, ensure};
use crate::engine::limits::{Limits, TopicLimits, UNLIMITED};
use crate::ledger::{Breach, Checked};
use crate::log::DAY_MS;

/// The lowerings of a topic since a loss was last accepted.
#[derive(Default)]
pub struct Probations {
    lowerings: Vec<Lowering>,
    /// The readers of any of them, for which the engine may keep records.
    readers: BTreeSet<String>,
    /// By reader and partition, the first record that it has never read.
    furthest: BTreeMap<(String, usize), i64>,
    /// The passes at which one of those readers was beyond the limits in force.
    needs: u32,
}

struct Lowering {
    until_ms: i64,
    former: TopicLimits,
    /// The readers for which the engine has to keep records.
    readers: BTreeSet<String>,
}

impl Probations {
    /// A loss of power renumbers the records, so no record is known to be unread any more.
    pub fn forget_readers(&mut self) {
        self.lowerings
            .iter_mut()
            .for_each(|lowering| lowering.readers.clear());
    }

    /// The former limits have returned, and the change has passed its check within the same pass. Smaller segments do
    /// that, because they take no record that is in the log.
    pub fn renew(&mut self, in_force: TopicLimits, now_ms: i64) {
        self.lowerings.push(Lowering {
            until_ms: now_ms + 8 * DAY_MS,
            former: in_force,
            readers: BTreeSet::new(),
        });
    }

    /// The first record of a partition that the engine may keep for them.
    pub fn may_keep_from(&self, readers: &[Counted], partition: usize, now_ms: i64) -> Option<i64> {
        self.lowerings
            .iter()
            .find(|lowering| now_ms <= lowering.until_ms)?;
        let own = readers
            .iter()
            .filter(|one| one.partition == partition && self.readers.contains(&one.name));
        own.map(|one| one.next).min()
    }

    /// A pass has deleted the records of a log below `found`, under the limits `in_force`.
    pub fn check_pass(
        &self,
        readers: &[Counted],
        (partition, log): (usize, &Log),
        in_force: Limits,
        found: i64,
        now_ms: i64,
    ) -> Checked {
        for lowering in self
            .lowerings
            .iter()
            .filter(|lowering| now_ms <= lowering.until_ms)
        {
            let former = lowering.former[partition];
            // A first limit that comes with another `cleanup.policy` is not on probation.
            if former.compacts() && !former.deletes() {
                continue;
            }
            let deletable_to = log.kept_by_pass(in_force.raised_to(former), now_ms);
            for reader in readers
                .iter()
                .filter(|one| one.partition == partition && lowering.readers.contains(&one.name))
            {
                let furthest = self.furthest.get(&(reader.name.clone(), partition));
                let lost = reader.next.max(deletable_to).max(furthest.copied().unwrap_or(0))..found;
                ensure(
                    lost.is_empty(),
                    Breach::LostOnProbation,
                    format_args!("{} has not read {lost:?} of partition {partition}", reader.name),
                )?;
            }
        }
        Ok(())
    }
}

impl Topic {
    /// The failure for which the engine says that a change is pending.
    pub fn failure(&self) -> Option<&ProbationFailure> {
        let failure = self.observed.probation.as_ref()?.failure.as_ref();
        failure.filter(|failure| failure.is_pending)
    }
}

impl Ledger {
    /// Limits below the `former` ones have come into force.
    pub(super) fn begin_probation(&mut self, former: TopicLimits) {
        let counted = self.counted().into_iter().map(|reader| reader.name);
        let readers = BTreeSet::from_iter(counted.filter(|name| !is_throwaway(self.policy(), name)));
        let until_ms = self.now_ms + 8 * DAY_MS;
        let probations = &mut self.topic_mut().probations;
        probations.readers.extend(readers.iter().cloned());
        probations.lowerings.push(Lowering {
            until_ms,
            former,
            readers,
        });
    }

    /// Notes how far the readers have read, and ends every probation of a topic that accepts losses.
    pub(super) fn follow_probation(&mut self) {
        if self.topic.is_none() {
            return;
        }
        let (counted, accepts_loss) = (self.counted(), self.policy().on_loss == OnLoss::Allow);
        let probations = &mut self.topic.as_mut().unwrap().probations;
        for reader in counted {
            let furthest = probations
                .furthest
                .entry((reader.name.clone(), reader.partition))
                .or_default();
            let is_rewound = reader.next < *furthest && probations.readers.contains(&reader.name);
            *furthest = reader.next.max(*furthest);
            self.volatile.has_rewound_reader |= is_rewound;
        }
        if accepts_loss {
            probations.lowerings.clear();
            probations.readers.clear();
        }
    }

    /// Whether the pass that is due finds a reader of a probation beyond the limits in force.
    pub(super) fn note_need(&mut self) -> bool {
        let (counted, now_ms) = (self.counted(), self.now_ms);
        let topic = self.topic_mut();
        let has_need = topic.logs.iter().enumerate().any(|(partition, log)| {
            let next = topic.probations.may_keep_from(&counted, partition, now_ms);
            next.unwrap_or(UNLIMITED) < log.kept_by_pass(topic.in_force[partition], now_ms)
        });
        topic.probations.needs += u32::from(has_need);
        has_need
    }

    /// Whether the pending change is blocked whatever its readers have read, which takes two needs.
    pub(super) fn has_failed_twice(&self) -> bool {
        let topic = self.topic();
        topic.probations.needs > 1
            && topic
                .failure()
                .is_some_and(|failure| failure.blocked_until_ms.is_some())
    }
}
