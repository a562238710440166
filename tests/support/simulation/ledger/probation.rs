//! For eight days after a lowering, no pass that a manager has had time to forestall deletes a record which the former
//! limits keep and one of its readers has not read ("Unwatched probation").
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Breach, Checked, Ledger};
use crate::log::{DAY_MS, Limits, Log};

#[derive(Debug)]
pub(super) struct Probation {
    /// When the manager has had its first poll after the lowering, and the time for a raise.
    watched_from_ms: i64,
    until_ms: i64,
    former: Limits,
    /// By group and partition, the serial number of the first record that it has never read.
    read_to: BTreeMap<(Arc<str>, usize), u64>,
}

impl Ledger {
    /// A manager has lowered the `former` limits, whose readers are at these serial numbers.
    pub fn begin_probation(
        &mut self,
        former: Limits,
        read_to: BTreeMap<(Arc<str>, usize), u64>,
        now_ms: i64,
    ) {
        let mut read_to = read_to;
        read_to.retain(|(group, _), _| !self.looks.contains(group));
        self.probations.push(Probation {
            watched_from_ms: now_ms + 30_000,
            until_ms: now_ms + 8 * DAY_MS,
            former,
            read_to,
        });
    }

    /// A loss is accepted, nothing follows the readers any more, or the log or its settings are not those of the
    /// lowering.
    pub fn end_probations(&mut self) {
        self.probations.clear();
    }

    /// A group has ceased to count.
    pub fn release_from_probation(&mut self, group: &str) {
        for probation in &mut self.probations {
            probation.read_to.retain(|(name, _), _| **name != *group);
        }
    }

    pub(super) fn note_read(&mut self, group: &Arc<str>, partition: usize, next: u64) {
        for probation in &mut self.probations {
            if let Some(read_to) = probation.read_to.get_mut(&(Arc::clone(group), partition)) {
                *read_to = next.max(*read_to);
            }
        }
    }

    /// `kept_under` has the first offset of a log that a pass keeps under some limits.
    pub fn check_probation(
        &self,
        (partition, log): (usize, &Log),
        in_force: Limits,
        kept_under: impl Fn(Limits) -> i64,
        now_ms: i64,
    ) -> Checked {
        for probation in self
            .probations
            .iter()
            .filter(|one| (one.watched_from_ms..one.until_ms - 60_000).contains(&now_ms))
        {
            let former = Limits {
                retention_ms: probation.former.retention_ms.max(in_force.retention_ms),
                retention_bytes: probation.former.retention_bytes.max(in_force.retention_bytes),
                ..in_force
            };
            let lost = log.between(kept_under(former), kept_under(in_force));
            let Some(last) = lost.iter().rfind(|record| !record.is_marker) else {
                continue;
            };
            let mut readers = probation.read_to.iter();
            if let Some(((group, _), _)) =
                readers.find(|((_, on), next)| *on == partition && **next <= last.serial)
            {
                return Err(Breach::LostOnProbation
                    .because(format_args!("{group} on partition {partition}: {last:?}")));
            }
        }
        Ok(())
    }
}
