//! What an alteration of Tidemark may let retention delete.
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::ConfigEdit;

use super::{Breach, Checked, Ledger, Sent, TopicLogs, any_passes};
use crate::log::{DAY_MS, Limits, Log, RECORD_BYTES, Record};
use crate::spec::Terms;
use crate::writes::edited;

/// A change of limits that lets a rule of retention delete sooner.
#[derive(Debug, Clone, Copy)]
struct Lowering {
    before: Limits,
    after: Limits,
    by_age: bool,
    by_size: bool,
}

/// An edit of a lowering, which a rollback may take back.
#[derive(Debug, Clone)]
pub(super) struct CheckedEdit {
    made: ConfigEdit,
    /// The value from before it.
    former: Option<String>,
    checked_ms: i64,
}

/// A reader that was behind when a lowering came into force.
#[derive(Debug, Clone)]
pub struct Overtaken {
    pub group: Arc<str>,
    partition: usize,
    record: Record,
    pub at_ms: i64,
}

impl Lowering {
    fn between(before: Limits, after: Limits) -> Option<Self> {
        let rolls_sooner = after.segment_ms < before.segment_ms;
        let by_age = after.retention_ms < before.retention_ms || rolls_sooner;
        let by_size = after.retention_bytes < before.retention_bytes || rolls_sooner;
        (by_age || by_size).then_some(Self {
            before,
            after,
            by_age,
            by_size,
        })
    }

    /// The records among `offsets` that a pass at `at_ms` may take by the rules that were lowered. Any record may end
    /// a segment, and the time rule goes on where the size rule has stopped.
    fn takes(self, log: &Log, offsets: Range<i64>, at_ms: i64) -> impl Iterator<Item = &Record> {
        let fitting = (self.after.retention_bytes - 1) / RECORD_BYTES + 1;
        let after_size = offsets.start.max(offsets.end - fitting);
        let young_from_ms = at_ms - self.after.retention_ms;
        let after_time = log.first_among(after_size..offsets.end, young_from_ms);
        let takes_all = self.by_size && after_size > offsets.start;
        let taken = log.between(0, after_time).iter();
        taken.filter(move |record| takes_all || (self.by_age && record.timestamp_ms < young_from_ms))
    }

    /// Whether the size rule may take a record among `offsets` that is younger than `minAge`.
    fn cuts_young(self, log: &Log, offsets: Range<i64>, terms: Terms, at_ms: i64) -> bool {
        let fitting = (self.after.retention_bytes - 1) / RECORD_BYTES + 1;
        let mut taken = log.between(0, offsets.end - fitting).iter();
        self.by_size && taken.any(|record| terms.is_too_young(record.timestamp_ms, at_ms))
    }
}

impl Ledger {
    /// What `edits` lower of each of the settings that the check of a write may have seen.
    fn lowerings<'a>(
        &'a self,
        sent: &Sent,
        defaults: Limits,
        edits: &'a [ConfigEdit],
    ) -> impl Iterator<Item = Option<Lowering>> + use<'a> {
        let seen = sent.may_have_seen(&self.settings);
        seen.map(move |seen| Lowering::between(defaults.with(seen), defaults.with(&edited(seen, edits))))
    }

    /// Whether `edits` lower the settings in force.
    pub fn is_lowering(&self, defaults: Limits, edits: &[ConfigEdit]) -> bool {
        self.settings.last().is_some_and(|(.., now)| {
            Lowering::between(defaults.with(now), defaults.with(&edited(now, edits))).is_some()
        })
    }

    /// Tidemark sends `edits` as a raise or a rollback, without a check of the readers. A rollback may lower what the
    /// change has raised: the settings from before are those that the guarantee compares with.
    pub fn raise(&self, sent: &Sent, defaults: Limits, edits: &[ConfigEdit]) -> Checked {
        any_passes(sent.may_have_seen(&self.settings).map(|seen| {
            let mut edits = edits.to_vec();
            edits.retain(|edit| {
                let undoes = |checked: &CheckedEdit| {
                    checked.made.name == edit.name
                        && checked.made.value.as_ref() == seen.get(&edit.name)
                        && self.may_restore(checked, defaults, edit.value.as_ref())
                };
                !self.checked_edits.iter().any(undoes)
            });
            match Lowering::between(defaults.with(seen), defaults.with(&edited(seen, &edits))) {
                Some(lowering) => Err(Breach::LoweredUnchecked.because(format_args!("{lowering:?}"))),
                None => Ok(()),
            }
        }))
    }

    /// A rollback restores the former value, or a higher one that the topic has had since and that a lagging broker may
    /// still report. The higher value deletes no record that the former one keeps.
    fn may_restore(&self, checked: &CheckedEdit, defaults: Limits, value: Option<&String>) -> bool {
        let (key, former) = (&checked.made.name, checked.former.as_ref());
        let limits = |value: Option<&String>| {
            defaults.with(&Overrides::from_iter(
                value.map(|value| (key.clone(), value.clone())),
            ))
        };
        let mut since = self
            .settings
            .iter()
            .filter(|(at_ms, ..)| *at_ms >= checked.checked_ms);
        value == former
            || (since.any(|(.., overrides)| overrides.get(key) == value)
                && Lowering::between(limits(former), limits(value)).is_none())
    }

    /// Notes what a rollback of these edits may restore, by the settings that their check may have seen.
    pub fn allow_rollback(&mut self, sent: &Sent, edits: &[ConfigEdit]) {
        let seen = sent.may_have_seen(&self.settings);
        let former = seen.flat_map(|seen| {
            edits.iter().map(|edit| CheckedEdit {
                made: edit.clone(),
                former: seen.get(&edit.name).cloned(),
                checked_ms: sent.checked_ms,
            })
        });
        self.checked_edits.extend(former);
    }

    /// Tidemark sends `edits` after a check of the readers.
    pub fn lower(&self, sent: &Sent, logs: &TopicLogs, defaults: Limits, edits: &[ConfigEdit]) -> Checked {
        any_passes(self.lowerings(sent, defaults, edits).map(|lowering| {
            let Some(lowering) = lowering else { return Ok(()) };
            if sent.terms.is_empty() {
                return Err(Breach::LoweredUnchecked.because("no valid declaration asks for it"));
            }
            any_passes(
                sent.terms
                    .iter()
                    .map(|terms| self.lower_under(sent, logs, lowering, *terms)),
            )
        }))
    }

    fn lower_under(&self, sent: &Sent, logs: &TopicLogs, lowering: Lowering, terms: Terms) -> Checked {
        let Lowering { before, after, .. } = lowering;
        if after.retention_ms < before.retention_ms && Some(after.retention_ms) < terms.min_age_ms {
            return Err(Breach::BelowMinAge.because(format_args!("{lowering:?}")));
        }
        // A manual raise stays while a reader would have less than a day left.
        let sets_back = self.manual_raise == Some((before.retention_ms, Some(terms.spec)));
        for (partition, log) in logs.iter().enumerate() {
            let start = self.start_seen_by(sent, partition);
            let offsets = start..log.end_at(sent.checked_ms).max(start);
            if lowering.cuts_young(log, offsets.clone(), terms, sent.at_ms) {
                return Err(Breach::BelowMinAge.because(format_args!("partition {partition}: {lowering:?}")));
            }
            let margins = [
                Some((Breach::LoweredBehindReader, terms.margin_ms())),
                sets_back.then_some((Breach::RaiseSetBack, DAY_MS)),
            ];
            for (breach, margin_ms) in margins.into_iter().flatten() {
                // What a pass has taken from the disk meanwhile no longer counts against a size limit.
                let starts = [start, log.on_disk_from.clamp(start, offsets.end)];
                any_passes(starts.into_iter().map(|start| {
                    let taken = lowering.takes(log, start..offsets.end, sent.checked_ms + margin_ms);
                    self.may_go(sent, terms, partition, taken.last(), breach)
                }))?;
            }
        }
        Ok(())
    }

    /// Whether the readers allow that the records of a partition go up to and including `last`.
    pub(super) fn may_go(
        &self,
        sent: &Sent,
        terms: Terms,
        partition: usize,
        last: Option<&Record>,
        breach: Breach,
    ) -> Checked {
        let Some(last) = last else { return Ok(()) };
        let positions = &self.positions[partition];
        let behind = positions.find((sent.checked_ms, i64::MAX), |progress| {
            progress.has_not_read(last)
        });
        let missing = terms
            .required()
            .find(|group| positions.lacks(group, sent.checked_ms));
        if let Some(group) = behind.map(|group| &**group).or(missing) {
            return Err(breach.because(format_args!(
                "{group} had not read {last:?} of partition {partition}"
            )));
        }
        let mut groups = self.positions.iter().flat_map(|positions| positions.0.keys());
        // The day for which a raise stays is that of a reader. Without one, only the safety margin counts.
        let needs_reader = terms.spec.needs_reader && breach != Breach::RaiseSetBack;
        if needs_reader && groups.all(|group| self.looks.contains(group)) {
            return Err(Breach::WithoutReader.because("records may go that have had only a look"));
        }
        Ok(())
    }

    /// A reader that the next pass may cost a record, now that these `edits` are about to come into force. A value that
    /// they overwrite unseen does not count.
    pub fn overtaken(
        &self,
        sent: &Sent,
        logs: &TopicLogs,
        defaults: Limits,
        edits: &[ConfigEdit],
    ) -> Option<Overtaken> {
        let lowerings = self.lowerings(sent, defaults, edits);
        let overtaken = lowerings.map(|lowering| self.overtaken_by(lowering?, logs, sent.at_ms));
        overtaken.collect::<Option<Vec<_>>>()?.pop()
    }

    /// Whether another client has altered the topic since the check of a write began.
    pub fn is_contested(&self, sent: &Sent) -> bool {
        sent.may_have_seen(&self.settings).count() > 1
    }

    fn overtaken_by(&self, lowering: Lowering, logs: &TopicLogs, now_ms: i64) -> Option<Overtaken> {
        logs.iter().enumerate().find_map(|(partition, log)| {
            let record = *lowering.takes(log, log.start..log.end(), now_ms).last()?;
            let mut positions = self.positions[partition].0.iter();
            let (group, _) = positions.find(|(_, one)| one.now().has_not_read(&record) && !one.is_unknown)?;
            Some(Overtaken {
                group: Arc::clone(group),
                partition,
                record,
                at_ms: now_ms,
            })
        })
    }

    /// Whether that reader has been behind ever since, and still has the record to lose.
    pub fn is_still_overtaken(&self, logs: &TopicLogs, overtaken: &Overtaken) -> bool {
        let Overtaken {
            group,
            partition,
            record,
            at_ms,
        } = overtaken;
        let position = self.positions[*partition].0.get(group);
        position.is_some_and(|position| position.is_behind_since(at_ms + 1, record))
            && self.cut_ms[*partition] < *at_ms
            && logs[*partition].between(0, i64::MAX).contains(record)
    }
}
