//! What speaks against a change, found by trying it on the ledger's logs.
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::contract::{OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::reason::Reason;

use super::log::Log;
use super::readers::Counted;
use super::topic::Topic;
use crate::engine::clients::RECORD_BYTES;
use crate::engine::limits::{Limits, TopicLimits, UNLIMITED};
use crate::log::STOPPED_MARGIN_MS;

#[derive(Debug, Clone, Copy)]
pub enum Change<'a> {
    Limits(&'a TopicLimits),
    Purge { partition: usize, offset: i64 },
    Deletion,
}

/// A change must be blocked for a certain objection, and may be blocked only for a possible one. The two differ only
/// where the guard provides for records that have not arrived yet, or does not look at single records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certainty {
    Certain,
    Possible,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Objections {
    /// By reader and partition, the unread records that a pass within the margin deletes only because of the change.
    pub losses: BTreeMap<(String, usize), i64>,
    /// The `losses` that occur only within the longer margin of a stopped reader.
    pub late_losses: BTreeSet<(String, usize)>,
    /// The partitions on which a reader has more unread than a tighter size limit.
    pub oversized: BTreeSet<usize>,
    /// Whether a reader loses records to the cleaner, or later because it reads from the start.
    pub loses_later: bool,
    pub cleans_sooner: bool,
    pub limits_table: bool,
    pub breaks_min_age: bool,
    pub lacks_reader: bool,
}

impl Objections {
    pub fn has_loss(&self) -> bool {
        !self.losses.is_empty() || self.loses_later || self.limits_table
    }

    pub fn has_reader_on(&self, partition: usize) -> bool {
        self.oversized.contains(&partition) || self.losses.keys().any(|(_, on)| *on == partition)
    }

    /// The reasons for which the change is blocked. `SlowReader` stands for any reader in its way.
    pub fn reasons(&self, on_loss: OnLoss) -> Vec<Reason> {
        let has_reader = !self.losses.is_empty() || !self.oversized.is_empty() || self.loses_later;
        let reasons = [
            (self.breaks_min_age, Reason::BelowMinAge),
            (
                self.limits_table && on_loss != OnLoss::Allow,
                Reason::CompactedData,
            ),
            (self.lacks_reader, Reason::NoReadersKnown),
            (has_reader && on_loss != OnLoss::Allow, Reason::SlowReader),
        ];
        reasons
            .into_iter()
            .filter_map(|(applies, reason)| applies.then_some(reason))
            .collect()
    }
}

/// The check of one change.
#[derive(Clone)]
pub struct Trial<'a> {
    pub topic: &'a Topic,
    pub readers: Vec<Counted>,
    pub now_ms: i64,
    pub certainty: Certainty,
    /// How far it looks ahead.
    pub margin_ms: i64,
}

impl Trial<'_> {
    fn policy(&self) -> &ReadersPolicy {
        &self.topic.observed.readers_policy
    }

    fn is_generous(&self) -> bool {
        self.certainty == Certainty::Possible
    }

    fn until_ms(&self) -> i64 {
        self.now_ms + self.margin_ms
    }

    fn readers_on(&self, partition: usize) -> impl Iterator<Item = &Counted> {
        self.readers
            .iter()
            .filter(move |reader| reader.partition == partition)
    }

    fn has_reader_from_start(&self) -> bool {
        self.policy()
            .declared
            .iter()
            .any(|reader| reader.behind_at_most_ms < 0)
    }

    pub fn objections(&self, change: Change<'_>) -> Objections {
        let mut found = self.within_margin(change);
        // `onLoss: Allow` does not cover setting back what another client has changed.
        let may_set_back = self.topic.has_drifted && self.is_generous();
        if let Change::Limits(limits) = change
            && self.policy().headroom_ms.is_none()
            && (self.policy().on_loss != OnLoss::Allow || may_set_back)
        {
            self.add_stopped(limits, &mut found);
        }
        found
    }

    /// A reader that has stopped keeps its records for 23 hours. One that loses some sooner has the figures of those.
    fn add_stopped(&self, limits: &TopicLimits, found: &mut Objections) {
        let mut later = Trial {
            margin_ms: STOPPED_MARGIN_MS,
            ..self.clone()
        };
        later.readers.retain(|reader| {
            reader
                .has_stopped
                .is_some_and(|how| how == Certainty::Certain || self.is_generous())
        });
        let mut limits = *limits;
        for (partition, log) in self.topic.logs.iter().enumerate() {
            // The guard expects a day to bring as much as any day in the log, or else what the present rate makes of it.
            let limit = &mut limits[partition].retention_bytes;
            if self.is_generous() && *limit < self.topic.former[partition].retention_bytes {
                let growth = if log.is_growing(self.now_ms) {
                    *limit
                } else {
                    log.bytes_from(log.bases[0])
                };
                *limit = (*limit - growth).max(0);
            }
        }
        let later = later.within_margin(Change::Limits(&limits));
        for (reader, lost) in later.losses {
            if let Entry::Vacant(unseen) = found.losses.entry(reader.clone()) {
                unseen.insert(lost);
                found.late_losses.insert(reader);
            }
        }
        found.loses_later |= later.loses_later;
    }

    fn within_margin(&self, change: Change<'_>) -> Objections {
        let mut found = Objections::default();
        for (partition, log) in self.topic.logs.iter().enumerate() {
            let taken = match change {
                Change::Limits(limits) => self.try_limits(partition, limits[partition], &mut found),
                Change::Purge { partition: other, .. } if other != partition => continue,
                Change::Purge { offset, .. } => self.try_cut(partition, offset, &mut found),
                Change::Deletion => {
                    found.loses_later = self.has_reader_from_start();
                    self.try_cut(partition, log.end(), &mut found)
                }
            };
            found.lacks_reader |= !taken.is_empty();
            for reader in self.readers_on(partition) {
                let lost = taken.range(reader.next..).count() as i64;
                found
                    .losses
                    .extend((lost > 0).then(|| ((reader.name.clone(), partition), lost)));
            }
        }
        let needs_name = self
            .topic
            .awaits_reader
            .is_some_and(|how| how == Certainty::Certain || self.is_generous());
        let is_known = |reader: &Counted| reader.is_named || (reader.is_lasting && !needs_name);
        found.lacks_reader &=
            self.policy().when_none == WhenNone::Refuse && !self.readers.iter().any(is_known);
        found
    }

    fn try_cut(&self, partition: usize, offset: i64, found: &mut Objections) -> BTreeSet<i64> {
        let log = &self.topic.logs[partition];
        found.breaks_min_age |= self.has_young_below(log, offset);
        let mut cut = log.clone();
        cut.start = offset;
        self.taken_sooner(partition, &cut, self.topic.former[partition])
    }

    fn try_limits(&self, partition: usize, new: Limits, found: &mut Objections) -> BTreeSet<i64> {
        let (log, old) = (&self.topic.logs[partition], self.topic.former[partition]);
        let has_records = !log.offsets().is_empty();
        let was_table = self.topic.tables[partition] || (self.is_generous() && self.topic.was_compacted);
        let gets_limit = new.deletes() || (self.topic.observed.trim.is_some() && !new.compacts());
        found.limits_table |= (old.compacts() || was_table) && !old.deletes() && gets_limit && has_records;
        if new == old {
            return BTreeSet::new();
        }
        let min_age_ms = self.policy().min_age_ms.unwrap_or(0);
        found.breaks_min_age |= new.retention_ms < old.retention_ms.min(min_age_ms)
            || new.compaction_lag_ms < old.compaction_lag_ms.min(min_age_ms);
        let adds_size = old.retention_bytes == UNLIMITED && new.retention_bytes != UNLIMITED;
        found.lacks_reader |=
            old.retention_ms == UNLIMITED && (new.retention_ms != UNLIMITED || adds_size) && has_records;
        let deletes_sooner = new.retention_ms < old.retention_ms
            || new.retention_bytes < old.retention_bytes
            || (new.deletes() && new.rolls_sooner_than(old));
        found.loses_later |= deletes_sooner && self.has_reader_from_start();
        self.try_size_limit(partition, new, found);
        self.try_compaction(partition, new, found);
        let mut taken = self.taken_sooner(partition, log, new);
        // Under the former limits, a record that is still to come could keep the active segment.
        let takes_active = log.kept_by_pass(self.with_arrivals(log, new), self.until_ms()) == log.end();
        if self.is_generous() && new.rolls_sooner_than(old) && takes_active {
            taken.extend(log.active().filter(|offset| *offset >= log.start));
        }
        taken
    }

    /// The next append could delete all that exceeds a tighter size limit.
    fn try_size_limit(&self, partition: usize, new: Limits, found: &mut Objections) {
        let (log, old) = (&self.topic.logs[partition], self.topic.former[partition]);
        let closes_too_much =
            new.rolls_sooner_than(old) && log.bytes_from(log.active().start) > new.retention_bytes;
        if new.retention_bytes >= old.retention_bytes && !closes_too_much {
            return;
        }
        let fits_from = log.start.max(log.end() - new.retention_bytes / RECORD_BYTES);
        found.breaks_min_age |= self.has_young_below(log, fits_from);
        let by_pass = if self.is_generous() {
            new
        } else {
            self.with_arrivals(log, new)
        };
        if fits_from > log.start_after_pass(by_pass, self.until_ms())
            && self.readers_on(partition).any(|reader| reader.next < fits_from)
        {
            found.oversized.insert(partition);
            found.lacks_reader |= self.is_generous();
        }
    }

    /// The cleaner may remove any record that is older than the lag.
    fn try_compaction(&self, partition: usize, new: Limits, found: &mut Objections) {
        let (log, lag_ms) = (&self.topic.logs[partition], new.compaction_lag_ms);
        if lag_ms < self.topic.former[partition].compaction_lag_ms {
            let is_old = |offset: i64| {
                offset < log.end()
                    && (lag_ms == 0 || log.record(offset).timestamp_ms <= self.until_ms() - lag_ms)
            };
            found.cleans_sooner = true;
            found.loses_later |= self.readers_on(partition).any(|reader| is_old(reader.next));
            found.lacks_reader |= self.is_generous() && log.offsets().any(is_old);
        }
    }

    /// The engine takes a segment for young if only records below the log start are.
    fn has_young_below(&self, log: &Log, end: i64) -> bool {
        let first = if self.is_generous() && log.start < end {
            log.bases[0]
        } else {
            log.start
        };
        self.policy()
            .min_age_ms
            .is_some_and(|ms| log.newest_ms(first..end) >= self.now_ms - ms)
    }

    /// The guard expects new records to take up to half of the size limit of a growing log.
    fn with_arrivals(&self, log: &Log, mut limits: Limits) -> Limits {
        if log.is_growing(self.now_ms) {
            limits.retention_bytes /= 2;
        }
        limits
    }

    /// The records that a pass on the `changed` log deletes at some moment of the margin, and the former limits keep
    /// at that moment.
    fn taken_sooner(&self, partition: usize, changed: &Log, new: Limits) -> BTreeSet<i64> {
        let (log, old) = (&self.topic.logs[partition], self.topic.former[partition]);
        let (old, new) = match self.certainty {
            Certainty::Certain => (self.with_arrivals(log, old), new),
            Certainty::Possible => (old, self.with_arrivals(log, new)),
        };
        let expiries = log
            .segments()
            .map(|segment| (log.newest_ms(segment) + 1).saturating_add(new.retention_ms));
        let moments = expiries
            .filter(|at_ms| (self.now_ms..=self.until_ms()).contains(at_ms))
            .chain([self.now_ms]);
        moments
            .flat_map(|at_ms| log.start_after_pass(old, at_ms)..changed.start_after_pass(new, at_ms))
            .collect()
    }
}
