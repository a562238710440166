//! Without `readers.headroom`, a lowering leaves a reader that has stopped its unread records for 23 hours.
use super::positions::Progress;
use super::{Breach, Checked, Ledger, Sent};
use crate::cluster::{PARTITIONS, is_throwaway};
use crate::log::{Log, Record};
use crate::spec::Terms;

/// A reader has stopped on a partition if its next record is older than this, and it has not committed there for as long.
const PAUSE_MS: i64 = 600_000;
/// A poll may notice a commit one such pause late, so only an older commit is certain not to count.
const COMMIT_COUNTS_MS: i64 = 2 * PAUSE_MS + 60_000;

impl Ledger {
    /// Whether no stopped group needs the records of a partition up to and including `last`.
    pub(super) fn spares_stopped(
        &self,
        sent: &Sent,
        terms: Terms,
        (partition, log): (usize, &Log),
        last: Option<&Record>,
    ) -> Checked {
        let Some(last) = last else { return Ok(()) };
        let mut positions = self.positions[partition].0.iter();
        let stopped = positions.find(|(group, position)| {
            terms.counts(group)
                && !is_throwaway(group)
                && position.always((sent.checked_ms, i64::MAX), |progress| {
                    progress.keeps(last, sent) && self.has_stopped(sent, group, progress, (partition, log))
                })
        });
        match stopped {
            Some((group, _)) => Err(Breach::LoweredBehindReader.because(format_args!(
                "{group} has stopped, and loses {last:?} of partition {partition} within 23 hours"
            ))),
            None => Ok(()),
        }
    }

    fn has_stopped(
        &self,
        sent: &Sent,
        group: &str,
        progress: Progress,
        (partition, log): (usize, &Log),
    ) -> bool {
        let (Progress::Reads(next) | Progress::Expired(next)) = progress else {
            return false;
        };
        let since_ms = sent.started_ms.max(sent.checked_ms - COMMIT_COUNTS_MS);
        let commits = |partitions| self.reports.commit_times(group, partitions, since_ms);
        let (Some(anywhere), Some(here)) = (commits(0..PARTITIONS), commits(partition..partition + 1)) else {
            return false;
        };
        let has_member = sent.has_member == Some(group);
        // A group that is gone has stopped, however lately it has committed.
        if !has_member && self.positions.iter().all(|one| one.lacks(group, sent.checked_ms)) {
            return true;
        }
        let mut records = log.between(0, i64::MAX).iter();
        let is_old = records
            .find(|record| record.serial >= next)
            .is_some_and(|record| record.timestamp_ms < sent.checked_ms - PAUSE_MS);
        // One commit of a group whose members have left may be a reset by a tool.
        let has_left = self.has_members && !has_member && anywhere.len() < 2;
        has_left || (is_old && here.is_empty())
    }
}
