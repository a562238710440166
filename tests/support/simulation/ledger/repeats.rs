//! No loss is reported twice, also after a restart. Only a process that is killed before it could store its report
//! excuses the next one ("Repeated report").
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::survey::ReaderLoss;

use super::{Breach, Checked, CompletePoll};

/// The reports on more readers than these do not all fit into what is stored.
const MAX_STORED_READERS: usize = 300;

#[derive(Debug)]
struct Report {
    offsets: Range<i64>,
    at_ms: i64,
    is_stored: bool,
}

/// The reported losses, by reader and partition.
#[derive(Debug, Default)]
pub(super) struct Repeats(BTreeMap<(String, usize), Vec<Report>>);

impl Repeats {
    /// `log_start` is that of the log which the partition has now.
    pub fn report(&mut self, loss: &ReaderLoss, log_start: i64, at_ms: i64) -> Checked {
        let earlier = self
            .0
            .entry((loss.reader.clone(), loss.partition as usize))
            .or_default();
        let offsets = loss.offsets.clone();
        let overlaps = |one: &&Report| one.offsets.start < offsets.end && offsets.start < one.offsets.end;
        if let Some(report) = earlier.iter().find(overlaps) {
            return Err(Breach::ReportedTwice.because(format_args!("{loss:?} after {report:?}")));
        }
        // Offsets that the log still has can be lost later: a group has skipped them, or the report is on a log that
        // was replaced during the poll.
        earlier.extend((!loss.is_skipped && offsets.end <= log_start).then_some(Report {
            offsets,
            at_ms,
            is_stored: false,
        }));
        Ok(())
    }

    /// A complete poll stores what was reported before it.
    pub fn polled(&mut self, poll: CompletePoll) {
        let can_store = poll.can_store && self.0.len() <= MAX_STORED_READERS;
        for report in self.0.values_mut().flatten() {
            report.is_stored = can_store && (report.is_stored || report.at_ms < poll.began_ms);
        }
    }

    pub fn restart(&mut self) {
        let is_crowded = self.0.len() > MAX_STORED_READERS;
        for reports in self.0.values_mut() {
            reports.retain(|report| report.is_stored && !is_crowded);
        }
    }

    pub fn forget(&mut self, is_of: impl Fn(&str, usize) -> bool) {
        self.0.retain(|(reader, partition), _| !is_of(reader, *partition));
    }
}
