//! Who counts as a reader under a declaration, and whether they let records go.
use super::{Breach, Checked, Ledger, Sent, TopicLogs};
use crate::log::{Log, Record};
use crate::spec::{DECLARED_READER, Terms};

impl Terms {
    /// Whether the declared reader may not have read, at `at_ms`, what was stamped or has arrived at `written_ms`.
    pub(super) fn is_unread_by_declared(self, written_ms: i64, at_ms: i64) -> bool {
        self.spec
            .behind_at_most_ms
            .is_some_and(|behind_ms| behind_ms < 0 || written_ms > at_ms - behind_ms)
    }

    /// A reader from the start blocks every lowering and the deletion, even of an empty topic.
    pub(super) fn spares_reader_from_start(self, breach: Breach) -> Checked {
        match self.spec.behind_at_most_ms == Some(-1) && !self.accepts_loss() {
            true => Err(breach.because(format_args!("{DECLARED_READER} reads from the start"))),
            false => Ok(()),
        }
    }
}

impl Ledger {
    /// A complete poll has ended. Its process can tell when later records arrive.
    pub fn watch_arrivals(&mut self, process: usize, began_ms: i64, now_ms: i64) {
        if self.arrivals_forgotten_ms < began_ms - 5
            && self
                .arrivals_watched
                .is_none_or(|(watcher, _)| watcher != process)
        {
            self.arrivals_watched = Some((process, now_ms));
        }
    }

    pub fn forget_arrivals(&mut self, now_ms: i64) {
        (self.arrivals_watched, self.arrivals_forgotten_ms) = (None, now_ms);
    }

    /// The declared reader counts from the first record whose timestamp is recent, or whose arrival is known to be.
    fn is_declared_reader_behind(&self, sent: &Sent, terms: Terms, log: &Log, last: &Record) -> bool {
        let is_watched = |record: &Record| {
            self.arrivals_watched
                .is_some_and(|(process, since_ms)| process == sent.process && since_ms < record.appended_ms)
        };
        let is_recent = |written_ms| terms.is_unread_by_declared(written_ms, sent.at_ms);
        let mut records = log
            .between(0, i64::MAX)
            .iter()
            .take_while(|record| record.serial <= last.serial);
        records.any(|record| {
            is_recent(record.timestamp_ms) || (is_watched(record) && is_recent(record.appended_ms))
        })
    }

    /// Whether the groups have read all that a pass may take by a limit that reaches back to `young_from_ms`.
    pub fn has_read_before(&self, young_from_ms: i64, logs: &TopicLogs, terms: Terms) -> Checked {
        self.positions.iter().zip(logs).try_for_each(|(positions, log)| {
            let last = log.between(0, log.first_since(young_from_ms)).last();
            let behind = last
                .and_then(|last| positions.find(terms, (i64::MAX, i64::MAX), |one| one.has_not_read(last)));
            behind.map_or(Ok(()), |group| {
                Err(Breach::ClampRanOut.because(format_args!("{group} has not read {last:?}")))
            })
        })
    }

    /// Whether a group shows that somebody takes care of the topic.
    pub(super) fn is_lasting(&self, group: &str, terms: Terms) -> bool {
        terms.counts(group) && !self.looks.contains(group)
    }

    /// Whether the readers allow that the records of a partition go up to and including `last`.
    pub(super) fn may_go(
        &self,
        sent: &Sent,
        terms: Terms,
        (partition, log): (usize, &Log),
        last: Option<&Record>,
        breach: Breach,
    ) -> Checked {
        let Some(last) = last else { return Ok(()) };
        let positions = &self.positions[partition];
        let behind = positions.find(terms, (sent.checked_ms, i64::MAX), |progress| {
            progress.keeps(last, sent)
        });
        let missing = terms
            .required()
            .find(|group| positions.lacks(group, sent.checked_ms));
        let declared = self
            .is_declared_reader_behind(sent, terms, log, last)
            .then_some(DECLARED_READER);
        if let Some(reader) = behind.map(|group| &**group).or(missing).or(declared)
            && !terms.accepts_loss()
        {
            return Err(breach.because(format_args!(
                "{reader} had not read {last:?} of partition {partition}"
            )));
        }
        let mut groups = self.positions.iter().flat_map(|positions| positions.0.keys());
        let is_named = terms.spec.behind_at_most_ms.is_some() || terms.required().next().is_some();
        // The day for which a raise stays is that of a reader. Without one, only the safety margin counts.
        let needs_reader = terms.spec.needs_reader && breach != Breach::RaiseSetBack;
        if needs_reader && !is_named && !groups.any(|group| self.is_lasting(group, terms)) {
            return Err(Breach::WithoutReader.because("records may go that have had only a look"));
        }
        Ok(())
    }
}
