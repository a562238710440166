//! What an alteration of Tidemark may let retention delete.
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::ConfigEdit;

use super::{Breach, Checked, Ledger, Sent, TopicLogs, any_passes};
use crate::log::{CLEANUP_POLICY, DAY_MS, Limits, Log, RECORD_BYTES, Record, STOPPED_MARGIN_MS};
use crate::spec::Terms;
use crate::writes::edited;

/// A change of limits that lets a rule of retention or the cleaner delete sooner.
#[derive(Debug, Clone, Copy)]
struct Lowering {
    before: Limits,
    after: Limits,
    by_age: bool,
    by_size: bool,
    by_key: bool,
    by_tombstone: bool,
}

/// An edit of a lowering, which a rollback may take back.
#[derive(Debug, Clone)]
pub(super) struct CheckedEdit {
    made: ConfigEdit,
    /// The value from before it.
    former: Option<String>,
    checked_ms: i64,
}

/// A reader that was behind when a lowering came into force ("Reset during a change").
#[derive(Debug, Clone)]
pub struct Overtaken {
    pub group: Arc<str>,
    partition: usize,
    record: Record,
    pub at_ms: i64,
}

impl Lowering {
    /// A pass that is under way can apply a new limit under the former policy.
    fn between(before: Limits, mut after: Limits) -> Option<Self> {
        let stays_limited = after.deletes;
        after.deletes |= before.deletes;
        let (before, after) = (before.effective(), after.effective());
        let rolls_sooner = stays_limited
            && (after.segment_ms < before.segment_ms || after.segment_bytes < before.segment_bytes);
        let is_sooner = |before: i64, after: i64| after < before || (rolls_sooner && after < i64::MAX);
        // No record of a segment is stamped more than `segment.ms` after its first.
        let outlasts =
            !after.compacts && after.retention_ms >= before.retention_ms.saturating_add(before.segment_ms);
        let by_age = is_sooner(before.retention_ms, after.retention_ms) && !outlasts;
        let by_size = is_sooner(before.retention_bytes, after.retention_bytes);
        let by_key = after.min_compaction_lag_ms < before.min_compaction_lag_ms;
        let by_tombstone = before.compacts && after.delete_retention_ms < before.delete_retention_ms;
        (by_age || by_size || by_key || by_tombstone).then_some(Self {
            before,
            after,
            by_age,
            by_size,
            by_key,
            by_tombstone,
        })
    }

    /// A lower `segment.bytes` closes no segment of a log that is smaller.
    fn on(mut self, log: &Log) -> Self {
        if (log.end() - log.on_disk_from) * RECORD_BYTES <= self.after.segment_bytes {
            let segment_bytes = self.before.segment_bytes;
            let rest = Self::between(
                self.before,
                Limits {
                    segment_bytes,
                    ..self.after
                },
            );
            self.by_age &= rest.is_some_and(|rest| rest.by_age);
            self.by_size &= rest.is_some_and(|rest| rest.by_size);
        }
        self
    }

    /// The last record among `offsets` that a pass or the cleaner may take at `at_ms` by the rules that were lowered.
    ///
    /// A tombstone's time counts from its first cleaning, which is after the records before it were written. So a young
    /// record protects the tombstones after it.
    fn last_taken(self, log: &Log, offsets: Range<i64>, at_ms: i64) -> Option<&Record> {
        let last_older = |limit_ms: i64| {
            log.between(0, offsets.end)
                .iter()
                .rfind(|record| record.timestamp_ms < at_ms - limit_ms)
        };
        let first_young = || log.first_among(offsets.clone(), at_ms - self.after.delete_retention_ms);
        let by_cleaner = [
            self.by_key.then(|| last_older(self.after.min_compaction_lag_ms)),
            self.by_tombstone.then(|| log.between(0, first_young()).last()),
            // The cleaner may remove the young record at which the time rule would stop.
            (self.by_age && self.after.compacts).then(|| last_older(self.after.retention_ms)),
        ];
        let taken = by_cleaner
            .into_iter()
            .flatten()
            .flatten()
            .chain(self.takes(log, offsets, at_ms));
        taken.max_by_key(|record| record.serial)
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
    /// The limits before and after `edits`, by each of the settings that the check of a write may have seen.
    fn changes<'a>(
        &'a self,
        sent: &Sent,
        defaults: Limits,
        edits: &'a [ConfigEdit],
    ) -> impl Iterator<Item = (Limits, Limits)> + use<'a> {
        let seen = sent.may_have_seen(&self.settings);
        seen.map(move |seen| (defaults.with(seen), defaults.with(&edited(seen, edits))))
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
            let is_raise =
                Lowering::between(defaults.with(seen), defaults.with(&edited(seen, edits))).is_none();
            if is_raise || self.restores_policy(sent, defaults, seen, edits) {
                return Ok(());
            }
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

    /// Whether `edits` set back the `cleanup.policy` of another client. Between `compact` and `delete` neither way is
    /// a raise, so the result is compared with the settings from before that client: it deletes nothing that they keep.
    /// This is the exception "Restored policy".
    fn restores_policy(&self, sent: &Sent, defaults: Limits, seen: &Overrides, edits: &[ConfigEdit]) -> bool {
        let after = edited(seen, edits);
        let policy = after.get(CLEANUP_POLICY);
        let at_start = self
            .settings
            .iter()
            .rfind(|(at_ms, ..)| *at_ms <= sent.started_ms);
        policy != seen.get(CLEANUP_POLICY)
            && self.settings.windows(2).any(|change| {
                let ((.., former), (made_ms, author, made)) = (&change[0], &change[1]);
                // A process takes the values that it finds at its start for the former ones, unless it has stored others.
                let found = at_start.filter(|_| *made_ms <= sent.started_ms);
                let unedited = found
                    .into_iter()
                    .flat_map(|(.., found)| found.clone())
                    .filter(|(key, _)| edits.iter().all(|edit| edit.name != *key));
                let known = Overrides::from_iter(former.clone().into_iter().chain(unedited));
                *author != Some(sent.process)
                    && former.get(CLEANUP_POLICY) == policy
                    && former != made
                    && [former, &known].iter().any(|former| {
                        Lowering::between(defaults.with(former), defaults.with(&after)).is_none()
                    })
            })
    }

    /// A rollback restores the former value, or a higher one that the topic has had since and that a lagging broker may
    /// still report. The higher value deletes no record that the former one keeps ("Identical raise").
    fn may_restore(&self, checked: &CheckedEdit, defaults: Limits, value: Option<&String>) -> bool {
        let (key, former) = (&checked.made.name, checked.former.as_ref());
        // Under both policies, every limit has an effect.
        let defaults = Limits {
            compacts: key != CLEANUP_POLICY,
            ..defaults
        };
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
        any_passes(self.changes(sent, defaults, edits).map(|(before, after)| {
            let Some(lowering) = Lowering::between(before, after) else {
                return Ok(());
            };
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
        let cuts_min_age = |before: i64, after: i64| after < before && Some(after) < terms.min_age_ms;
        if cuts_min_age(before.retention_ms, after.retention_ms)
            || cuts_min_age(before.min_compaction_lag_ms, after.min_compaction_lag_ms)
        {
            return Err(Breach::BelowMinAge.because(format_args!("{lowering:?}")));
        }
        // Compaction leaves such a reader the latest value of every key, so it is judged by the records that are there.
        if lowering.by_age || lowering.by_size {
            terms.spares_reader_from_start(Breach::LoweredBehindReader)?;
        }
        if !terms.accepts_loss() {
            self.keeps_table(sent, logs, before, after)?;
        }
        // A manual raise stays while a reader would have less than a day left.
        let sets_back = self.manual_raise == Some((before.retention_ms, Some(terms.spec)));
        for (partition, log) in logs.iter().enumerate() {
            let lowering = lowering.on(log);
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
                    let last = lowering.last_taken(log, start..offsets.end, sent.checked_ms + margin_ms);
                    self.may_go(sent, terms, (partition, log), last, breach)
                }))?;
            }
            if terms.spec.headroom_s.is_none() && !terms.accepts_loss() {
                let starts = [start, log.on_disk_from.clamp(start, offsets.end)];
                any_passes(starts.into_iter().map(|start| {
                    let last =
                        lowering.last_taken(log, start..offsets.end, sent.checked_ms + STOPPED_MARGIN_MS);
                    self.spares_stopped(sent, terms, (partition, log), last)
                }))?;
            }
        }
        Ok(())
    }

    /// A reader that the next pass may cost a record, now that these `edits` are about to come into force. A value that
    /// they overwrite unseen does not count ("Overwritten raise").
    pub fn overtaken(
        &self,
        sent: &Sent,
        logs: &TopicLogs,
        defaults: Limits,
        edits: &[ConfigEdit],
    ) -> Option<Overtaken> {
        let lowerings = self
            .changes(sent, defaults, edits)
            .map(|(before, after)| Lowering::between(before, after.effective()));
        let overtaken = lowerings.map(|lowering| self.overtaken_by(lowering?, logs, sent));
        overtaken.collect::<Option<Vec<_>>>()?.pop()
    }

    /// Whether another client has altered the topic since the check of a write began.
    pub fn is_contested(&self, sent: &Sent) -> bool {
        sent.may_have_seen(&self.settings).count() > 1
    }

    fn overtaken_by(&self, lowering: Lowering, logs: &TopicLogs, sent: &Sent) -> Option<Overtaken> {
        let now_ms = sent.at_ms;
        let is_protected = |group: &str| sent.terms.iter().all(|terms| terms.protects(group));
        logs.iter().enumerate().find_map(|(partition, log)| {
            let record = *lowering.on(log).last_taken(log, log.start..log.end(), now_ms)?;
            let mut positions = self.positions[partition].0.iter();
            let (group, _) = positions.find(|(group, one)| {
                is_protected(group) && one.now().has_not_read(&record) && !one.is_unknown
            })?;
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
