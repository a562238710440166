//! What Tidemark may delete itself, by trim or with the topic.
use super::positions::Progress;
use super::{Breach, Checked, Ledger, Sent, TopicLogs, any_passes};
use crate::log::{DAY_MS, Limits, Log, Record};
use crate::spec::Terms;

/// The guarantee's limit on the time from the last lookup of a topic to `DeleteRecords`.
const LOOKUP_MS: i64 = 5_000;

/// A `DeleteRecords` of Tidemark.
#[derive(Debug, Clone)]
pub struct Trim {
    pub sent: Sent,
    pub partition: usize,
    pub below: i64,
    /// When its process started.
    pub started_ms: i64,
    /// The beginning and the end of each complete poll that the safety margin reaches back to.
    pub polls: Vec<(i64, i64)>,
}

impl Ledger {
    /// A trim leaves its process. Young records that it deletes may keep retention away from older, unread ones.
    pub fn send_trim(&self, trim: &Trim, log: &Log, defaults: Limits) -> Checked {
        let Trim { sent, partition, .. } = trim;
        let Some(terms) = sent
            .terms
            .first()
            .filter(|terms| terms.spec.older_than_days.is_some())
        else {
            return Err(Breach::TrimmedUndeclared.because("no valid declaration has trim"));
        };
        if sent.at_ms - terms.read_for_ms() < trim.started_ms {
            return Err(Breach::TrimmedWithinMargin.because("its process has not run for that long"));
        }
        self.trims_no_table(trim, defaults)?;
        let (start, end) = (self.start_seen_by(sent, *partition), log.end_at(sent.checked_ms));
        any_passes(sent.may_have_seen(&self.settings).map(|seen| {
            let young_from_ms =
                sent.checked_ms + terms.margin_ms() - defaults.with(seen).effective().retention_ms;
            let [before, after] =
                [start, trim.below].map(|start| log.first_among(start.min(end)..end, young_from_ms));
            let exposed = log.between(before.max(trim.below), after).last();
            self.may_go(
                sent,
                terms.refusing_loss(),
                (*partition, log),
                exposed,
                Breach::TrimmedShield,
            )
        }))
    }

    /// Whether a trim deletes records that have taken the place of those that it was meant for, after its last lookup.
    /// The request names no topic id and no epoch, so the guarantee excuses that ("Late trim").
    pub fn is_late(&self, trim: &Trim, log: &Log) -> bool {
        let replaced_ms = self.ended_ms.max(self.cut_ms[trim.partition]);
        let last = log.between(0, trim.below).last();
        replaced_ms >= trim.sent.at_ms - LOOKUP_MS
            && last.is_some_and(|last| last.appended_ms >= trim.sent.at_ms - LOOKUP_MS)
    }

    /// A late trim has to be reported, unless it has met a log that was cut.
    pub fn trim_late(&mut self, trim: &Trim, now_ms: i64) {
        if !trim.sent.is_command && self.cut_ms[trim.partition] < trim.sent.at_ms - LOOKUP_MS {
            self.reports
                .owe_late_trim(trim.partition, trim.sent.process, now_ms);
        }
    }

    /// A trim reaches the leader.
    pub fn trim(&self, trim: &Trim, log: &Log) -> Checked {
        let Some(terms) = trim.sent.terms.first() else {
            return Ok(());
        };
        let mut records = log.between(0, trim.below).iter();
        records.try_for_each(|record| self.trim_record(trim, *terms, record))
    }

    fn trim_record(&self, trim: &Trim, terms: Terms, record: &Record) -> Checked {
        let Trim { sent, partition, .. } = trim;
        let positions = &self.positions[*partition];
        let fail = |breach: Breach, why: &str| {
            Err(breach.because(format_args!("{record:?} of partition {partition}: {why}")))
        };
        let holds = |progress: Progress| progress.keeps(record, sent);
        let older_than_ms = terms.spec.older_than_days.unwrap_or(0) * DAY_MS;
        if record.written_ms() >= sent.at_ms - older_than_ms {
            return fail(Breach::TrimmedYoung, "it is younger than olderThan");
        }
        if terms.is_too_young(record.written_ms(), sent.at_ms) {
            return fail(Breach::BelowMinAge, "trim has deleted it");
        }
        if terms.is_unread_by_declared(record.timestamp_ms.max(record.appended_ms), sent.at_ms) {
            return fail(Breach::TrimmedUnread, "the declared reader had not read it");
        }
        if let Some(group) = positions.find(terms, (sent.checked_ms, sent.at_ms), holds) {
            return fail(Breach::TrimmedUnread, &format!("{group} had not read it"));
        }
        let first = (trim.started_ms, sent.at_ms - terms.read_for_ms());
        let mut periods = trim.polls.iter().copied().chain([first]);
        if let Some(group) =
            periods.find_map(|period| positions.find(terms, period, |one| one.has_not_read(record)))
        {
            return fail(
                Breach::TrimmedWithinMargin,
                &format!("{group} had not read it all that time"),
            );
        }
        if terms.spec.behind_at_most_ms.is_none()
            && !positions.0.keys().any(|group| self.is_lasting(group, terms))
        {
            return fail(Breach::WithoutReader, "trim has deleted it");
        }
        match terms
            .required()
            .find(|group| positions.lacks(group, sent.checked_ms))
        {
            Some(group) => fail(Breach::TrimmedUnread, &format!("{group} is required")),
            None => Ok(()),
        }
    }

    /// Tidemark sends the deletion of the topic. `read` gives the terms that it is held to.
    pub fn delete_topic(&self, sent: &Sent, logs: &TopicLogs, read: fn(Terms) -> Terms) -> Checked {
        if self.deletions.is_empty() {
            return Err(Breach::DeletedWithinDelay.because("no Topic was deleted"));
        }
        any_passes(self.deletions.iter().map(|&(terms, due_ms)| {
            let terms = read(terms);
            if terms.spec.retains {
                return Err(Breach::DeletedRetained.because("its deletionPolicy is Retain"));
            }
            terms.spares_reader_from_start(Breach::DeletedUnread)?;
            if sent.at_ms < due_ms {
                return Err(
                    Breach::DeletedWithinDelay.because(format_args!("{} ms are left", due_ms - sent.at_ms))
                );
            }
            let rules = self.rules_of_deletion.map(|rules| Terms {
                spec: terms.spec,
                required: [terms.required().next(), rules.required().next()],
                ..rules
            });
            let all = std::iter::once(terms).chain(rules);
            for (terms, (partition, log)) in
                all.flat_map(|terms| std::iter::repeat(terms).zip(logs.iter().enumerate()))
            {
                let known = log.between(0, log.end_at(sent.checked_ms));
                if let Some(young) = known
                    .iter()
                    .find(|one| terms.is_too_young(one.timestamp_ms, sent.at_ms))
                {
                    return Err(
                        Breach::BelowMinAge.because(format_args!("the topic was deleted with {young:?}"))
                    );
                }
                self.may_go(sent, terms, (partition, log), known.last(), Breach::DeletedUnread)?;
            }
            Ok(())
        }))
    }
}
