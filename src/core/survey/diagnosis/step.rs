//! The one step that frees most of a topic. A step that would delete records without freeing a segment is never offered.
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::cause::LogCause;
use super::{DiagnosisTerms, DiskSettings, GoesEarly, KeptBy};
use crate::keys::{RETENTION_BYTES, RETENTION_MS};
use crate::survey::{DeclaredSpec, PartitionSurvey, TopicSurvey};
use crate::units::{DAY_MS, HOUR_MS, MINUTE_MS, rounded_up, scaled, show_bytes, show_duration_ms};

const MIB: i64 = 1 << 20;
/// A smaller topic gets no step.
pub const MIN_DIAGNOSED_BYTES: i64 = MIB;
/// The ages from which on records may go, the longest first, ms.
const FLOORS_MS: [i64; 6] = [7 * DAY_MS, 3 * DAY_MS, DAY_MS, HOUR_MS, 10 * MINUTE_MS, 0];
/// A longer floor is chosen if it frees this much of what the shortest does, percent.
const ENOUGH_PERCENT: i64 = 75;
const LIFT_LIMIT: &str = "once the space is free, restore the former value, or the limit stays";

/// What frees space on the disks of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct FreeingStep {
    /// Values for `tidemark apply --set`, one for each command.
    pub settings: Vec<String>,
    /// The bytes that it frees at least on all replicas.
    pub frees_bytes: i64,
    /// The `olderThan` of its trim, ms.
    pub trim_older_than_ms: Option<i64>,
    /// How much of the topic's past it deletes, ms, where that is known.
    pub deletes_ms: Option<i64>,
    /// Whether it leaves no record but the unread ones.
    pub deletes_all: bool,
    /// Whether no reader of the topic is known, so that nothing shows that its records have been read.
    pub is_unread: bool,
    /// What has to be known or waited for.
    pub condition: Option<String>,
}

/// Why a topic gets no step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoStep {
    /// The cause itself says what to do or to wait for.
    Cause(KeptBy),
    Small,
    ReadersMissing,
    State(&'static str),
    Seconds,
    MinAge(i64),
    /// A reader needs what would free space.
    Unread,
    NoWholeSegment,
    /// On a full volume: the trim that is declared will free as much as any.
    TrimDeclared,
    /// On a full volume: trim skips it.
    NoLastingReader,
    AgesUnknown,
    /// The Topic has a blocked change, beside which the edit would be invalid or not applied.
    BlockedChange,
}

/// By partition, the bytes of its largest replica.
pub(super) type Freed = BTreeMap<i32, i64>;
type Found = Result<(FreeingStep, Freed), NoStep>;

/// A topic whose settings are known, with the cause of each log that holds bytes.
pub(super) struct Examined<'a> {
    pub topic: &'a TopicSurvey,
    pub settings: &'a DiskSettings,
    /// The spec that a step is an edit of.
    pub declared: Option<DeclaredSpec>,
    pub terms: DiagnosisTerms,
    pub logs: Vec<(&'a PartitionSurvey, LogCause)>,
}

impl<'a> Examined<'a> {
    /// The largest log among those whose cause keeps most bytes. A pass that follows a trim or removes a tenth
    /// of the topic comes first, and then a trim that has yet to free a tenth, because nothing more should be deleted
    /// before them.
    pub(super) fn deciding(&self) -> Option<&(&'a PartitionSurvey, LogCause)> {
        let mut bytes: BTreeMap<KeptBy, i64> = BTreeMap::new();
        for (log, cause) in &self.logs {
            *bytes.entry(cause.kept_by).or_default() += log.size_bytes.unwrap_or(0);
        }
        let due: i64 = self.logs.iter().map(|(_, cause)| cause.due_bytes).sum();
        let is_trimmed = self.logs.iter().any(|(log, _)| log.has_deleted_segment());
        let tenth = bytes.values().sum::<i64>() / 10;
        let is_due = bytes.contains_key(&KeptBy::NextPass) && (is_trimmed || due >= tenth);
        let is_trim_pending =
            bytes.contains_key(&KeptBy::PendingTrim) && total(&self.pending_trim()) >= tenth;
        let (most, _) = bytes.into_iter().max_by_key(|(_, bytes)| *bytes)?;
        let kept_by = match most {
            _ if is_due => KeptBy::NextPass,
            _ if is_trim_pending => KeptBy::PendingTrim,
            most => most,
        };
        self.with_cause(kept_by).max_by_key(|(log, _)| log.size_bytes)
    }

    /// What the declared trim has yet to free.
    pub(super) fn pending_trim(&self) -> Freed {
        let logs = self.logs.iter().filter(|(_, cause)| cause.pending_trim_bytes > 0);
        logs.map(|(log, cause)| (log.partition, cause.pending_trim_bytes))
            .collect()
    }

    fn with_cause(&self, kept_by: KeptBy) -> impl Iterator<Item = &(&'a PartitionSurvey, LogCause)> {
        self.logs
            .iter()
            .filter(move |(_, cause)| cause.kept_by == kept_by)
    }

    /// The step for a topic whose bytes have this cause.
    pub(super) fn step(&self, kept_by: KeptBy) -> Found {
        use KeptBy::{
            ActiveSegment, FutureTimestamp, NoLimit, OlderThan, PendingTrim, Reader, RetentionBytes,
            RetentionMs,
        };
        match kept_by {
            RetentionMs | RetentionBytes | NoLimit | ActiveSegment | FutureTimestamp => {
                self.best_step(kept_by)
            }
            OlderThan | PendingTrim | Reader if self.terms.is_full => self.best_step(kept_by),
            // Only a shorter trim adds to the one that is declared.
            OlderThan if self.declared.is_some() => {
                let is_shorter = |(step, _): &(FreeingStep, Freed)| {
                    step.trim_older_than_ms.is_some()
                        && step.trim_older_than_ms < self.topic.trim_older_than_ms
                };
                let found = self.best_step(kept_by).ok().filter(is_shorter);
                let min_age_ms = self
                    .topic
                    .min_age_ms
                    .filter(|ms| Some(*ms) >= self.topic.trim_older_than_ms);
                found.ok_or(min_age_ms.map_or(NoStep::Cause(kept_by), NoStep::MinAge))
            }
            _ => Err(NoStep::Cause(kept_by)),
        }
    }

    fn best_step(&self, kept_by: KeptBy) -> Found {
        let topic = self.topic;
        match topic.looks_like_state() {
            _ if !self.terms.has_all_readers => Err(NoStep::ReadersMissing),
            _ if topic.goes_early(self.terms.now_ms) == Some(GoesEarly::TimestampsInSeconds) => {
                Err(NoStep::Seconds)
            }
            _ if topic.largest_replicas_bytes() < MIN_DIAGNOSED_BYTES => Err(NoStep::Small),
            Some(why) => Err(NoStep::State(why)),
            _ if self.lacks_ages() => Err(NoStep::AgesUnknown),
            _ if kept_by == KeptBy::FutureTimestamp => {
                self.size_limit(Some(kept_by))
                    .map_err(|why| match self.terms.is_full {
                        true => NoStep::Cause(kept_by),
                        false => why,
                    })
            }
            // Trim deletes nothing without a reader.
            _ if self.is_unread() => match preferably(self.shorter_retention(HOUR_MS), self.size_limit(None))
            {
                // Readers would lose the next records under so short a limit, but this topic has none.
                Err(_) if self.terms.is_full => self.shorter_retention(0),
                found => found,
            },
            // Unlike trim, expiry also frees the active segment of an idle log.
            _ if topic.has_known_reader() && !self.is_behind() => {
                preferably(self.trim(), self.shorter_retention(HOUR_MS))
            }
            _ => self.trim(),
        }
    }

    pub(super) fn lacks_ages(&self) -> bool {
        let mut logs = self.logs.iter();
        logs.any(|(log, _)| !log.is_empty() && log.oldest_ms.is_none())
    }

    /// Fails if an edit of this setting would be blocked together with another one.
    fn check_editable(&self, key: &str) -> Result<(), NoStep> {
        let blocked = self.declared.as_ref().and_then(|spec| spec.blocked_beside(key));
        blocked.map_or(Ok(()), |_| Err(NoStep::BlockedChange))
    }

    pub(super) fn on_all_replicas(&self, freed: &Freed) -> i64 {
        let each = freed.iter().filter_map(|(number, bytes)| {
            let partition = self.topic.partition(*number)?;
            Some(partition.on_all_replicas(*bytes).unwrap_or(*bytes))
        });
        each.fold(0, i64::saturating_add)
    }

    fn is_behind(&self) -> bool {
        self.topic.counted().any(|reader| reader.owed() > 0)
    }

    fn is_unread(&self) -> bool {
        self.topic.counted().next().is_none()
    }

    /// What each log frees beyond the next pass, given the bytes that would be gone afterwards.
    fn freed(&self, gone: impl Fn(&PartitionSurvey) -> Option<i64>) -> Freed {
        let freed = self.logs.iter().filter_map(|(log, cause)| {
            let bytes = gone(log)? - cause.due_bytes;
            (bytes > 0).then_some((log.partition, bytes))
        });
        freed.collect()
    }

    fn found(&self, mut step: FreeingStep, freed: Freed) -> Found {
        let emptied = self.logs.iter().filter(|(log, cause)| {
            freed.get(&log.partition).map(|bytes| bytes + cause.due_bytes) >= log.size_bytes
        });
        let emptied = emptied.count();
        if self.settings.is_exact && emptied > 0 {
            let empties = match emptied {
                1 => "it empties 1 partition".to_owned(),
                count => format!("it empties {count} partitions"),
            };
            step.condition = Some(match step.condition {
                Some(condition) => format!("{empties}; {condition}"),
                None => empties,
            });
        }
        if self.topic.is_kept_long() {
            let clauses = [FreeingStep::KEPT_LONG]
                .into_iter()
                .chain(step.condition.as_deref());
            step.condition = Some(Vec::from_iter(clauses).join("; "));
        }
        match self.on_all_replicas(&freed) {
            0 => Err(NoStep::NoWholeSegment),
            frees_bytes => Ok((FreeingStep { frees_bytes, ..step }, freed)),
        }
    }

    /// The first of `floors` that frees nearly as much as any, because what a shorter one deletes is gone for good.
    pub(super) fn longest_floor(
        &self,
        floors: impl Iterator<Item = i64>,
        gone: impl Fn(&PartitionSurvey, i64) -> Option<i64>,
    ) -> Option<(i64, Freed)> {
        let tried = Vec::from_iter(floors.map(|ms| (ms, self.freed(|log| gone(log, ms)))));
        let most = tried.iter().map(|(_, freed)| total(freed)).max()?;
        let enough = scaled(most, ENOUGH_PERCENT, 100).max(1);
        tried.into_iter().find(|(_, freed)| total(freed) >= enough)
    }

    /// A step that sets `key` to a floor, with how much of the past that deletes.
    fn step_by_age(&self, key: &str, floor_ms: i64) -> FreeingStep {
        let floor = match floor_ms {
            0 => "0s".to_owned(),
            ms => show_duration_ms(ms),
        };
        let oldest_ms = self.logs.iter().filter_map(|(log, _)| log.oldest_ms).min();
        let past_ms = oldest_ms.map(|ms| self.terms.now_ms.saturating_sub(floor_ms).saturating_sub(ms));
        let has_younger = |log: &PartitionSurvey| {
            !log.is_empty() && log.first_younger(floor_ms).is_some_and(|first| first < i64::MAX)
        };
        FreeingStep {
            settings: vec![format!("{key}={floor}")],
            deletes_ms: past_ms.filter(|ms| *ms > 0),
            deletes_all: floor_ms == 0 || !self.logs.iter().any(|(log, _)| has_younger(log)),
            is_unread: self.is_unread(),
            ..FreeingStep::default()
        }
    }

    fn trim(&self) -> Found {
        let topic = self.topic;
        let floors = floors_ms(topic, self.terms.trim_floor_ms);
        let is_valid = |ms: &i64| self.declared.as_ref().is_none_or(|spec| spec.accepts_trim(*ms));
        match topic.min_age_ms {
            Some(ms) if floors.is_empty() && !self.terms.is_full && self.terms.trim_floor_ms.is_none() => {
                return Err(NoStep::MinAge(ms));
            }
            _ if !floors.is_empty() && !floors.iter().any(is_valid) => return Err(NoStep::BlockedChange),
            _ => {}
        }
        let floors = floors.into_iter().filter(is_valid);
        let gone = |log: &PartitionSurvey, floor_ms: i64| {
            self.settings.freed_by_trim(log, topic.trim_end(log, floor_ms)?)
        };
        // On Kafka, trim also deletes records of a segment that stays. Those must not be most of what it deletes.
        let is_worth_it = |floor_ms: &i64| {
            let deleted = self.freed(|log| log.bytes_before(topic.trim_end(log, *floor_ms)?));
            let frees_half = total(&self.freed(|log| gone(log, *floor_ms))) >= total(&deleted) / 2;
            // Where segments are unseen, more goes than is promised.
            let exceeds_segment = |(number, bytes): (&i32, &i64)| {
                let unseen = topic
                    .partition(*number)
                    .and_then(|log| log.details.as_ref()?.segments.unseen);
                unseen.is_some_and(|unseen| *bytes > unseen.max_bytes)
            };
            self.settings.is_exact || frees_half || deleted.iter().any(exceeds_segment)
        };
        let chosen = self.longest_floor(floors.filter(is_worth_it), gone);
        let Some((floor_ms, freed)) = chosen else {
            let read = self.freed(|log| log.closed_before(topic.trimmable_to(log)?));
            let closed = self.freed(|log| log.closed_before(i64::MAX));
            return Err(
                if self.logs.iter().any(|(log, _)| topic.waits_for_transaction(log)) {
                    NoStep::Cause(KeptBy::OpenTransaction)
                } else if self.terms.is_full {
                    self.obstacle_on_full_volume(read.is_empty())
                } else if read.is_empty() && !closed.is_empty() && self.is_behind() {
                    NoStep::Unread
                } else if closed.is_empty() {
                    NoStep::Cause(KeptBy::ActiveSegment)
                } else if let Some(ms) = self.min_age_in_the_way(&read, gone) {
                    NoStep::MinAge(ms)
                } else {
                    NoStep::NoWholeSegment
                },
            );
        };
        if self.terms.is_full
            && topic
                .trim_older_than_ms
                .is_some_and(|declared_ms| declared_ms <= floor_ms)
        {
            return Err(NoStep::TrimDeclared);
        }
        let step = FreeingStep {
            trim_older_than_ms: Some(floor_ms),
            ..self.step_by_age("trim.olderThan", floor_ms)
        };
        self.found(step, freed)
    }

    /// Its `minAge`, if that alone keeps the bytes that could go `at_any_age`.
    fn min_age_in_the_way(
        &self,
        at_any_age: &Freed,
        gone: impl Fn(&PartitionSurvey, i64) -> Option<i64>,
    ) -> Option<i64> {
        let min_age_ms = self.topic.min_age_ms?;
        let is_floor = self
            .terms
            .trim_floor_ms
            .is_none_or(|chosen_ms| chosen_ms <= min_age_ms);
        (is_floor && !at_any_age.is_empty() && self.freed(|log| gone(log, min_age_ms)).is_empty())
            .then_some(min_age_ms)
    }

    /// Why no trim frees anything of a full volume.
    fn obstacle_on_full_volume(&self, is_each_segment_unread: bool) -> NoStep {
        match self.topic.min_age_ms {
            _ if self.is_behind() && is_each_segment_unread => NoStep::Unread,
            Some(ms) => NoStep::MinAge(ms),
            None if !self.topic.has_known_reader() => NoStep::NoLastingReader,
            None => NoStep::NoWholeSegment,
        }
    }

    /// The bytes of a partition that a counted reader has not read, at most.
    fn most_unread_bytes(&self) -> i64 {
        let unread = self.topic.counted().flat_map(|reader| {
            self.logs
                .iter()
                .filter_map(move |(log, _)| log.share_of(log.size_bytes?, reader.position_on(log)?.unread))
        });
        unread.max().unwrap_or(0)
    }

    /// A size limit for the logs that have this cause, or for all. The size rule takes no notice of timestamps.
    fn size_limit(&self, kept_by: Option<KeptBy>) -> Found {
        self.check_editable(RETENTION_BYTES)?;
        match self.topic.min_age_ms {
            Some(ms) => return Err(NoStep::MinAge(ms)),
            None if !self.is_unread() && !self.topic.has_known_reader() => return Err(NoStep::Unread),
            None => {}
        }
        let limit_ms = self.topic.limits.and_then(|limits| limits.age_ms);
        let mut positions = self.topic.counted().flat_map(|reader| &reader.positions);
        // Such a record stays only because of the segment that would go.
        if positions.any(|one| one.unread > 0 && limit_ms.is_some() && one.expiring_age_ms() >= limit_ms) {
            return Err(NoStep::Unread);
        }
        let kept = self
            .logs
            .iter()
            .map(|(log, cause)| match log.size_bytes.unwrap_or(0) {
                size if kept_by.is_none() => size / 10,
                // The age limit then deletes an unknown part of the rest, so little is left to be wrong about.
                size if kept_by == Some(cause.kept_by) => size / 20,
                size => size,
            });
        let limit = kept.fold(self.most_unread_bytes().saturating_mul(2), i64::max);
        let limit = rounded_up(limit.max(1), MIB);
        let step = FreeingStep {
            settings: vec![format!("retention.bytes={}", show_bytes(limit))],
            is_unread: self.is_unread(),
            condition: Some(format!("this also deletes young records; {LIFT_LIMIT}")),
            ..FreeingStep::default()
        };
        self.found(
            step,
            self.freed(|log| log.closed_beyond(limit).filter(|_| log.limits.is_none())),
        )
    }

    fn shorter_retention(&self, least_ms: i64) -> Found {
        self.check_editable(RETENTION_MS)?;
        let floors = floors_ms(self.topic, self.terms.trim_floor_ms).into_iter();
        let gone = |log: &PartitionSurvey, floor_ms: i64| {
            log.expiring_before(
                log.first_younger(floor_ms)
                    .filter(|_| !log.is_empty() && log.limits.is_none())?,
            )
        };
        let chosen = self.longest_floor(floors.filter(|ms| *ms >= least_ms), gone);
        let (floor_ms, freed) = chosen.ok_or_else(|| {
            let closed = self.freed(|log| log.closed_before(i64::MAX));
            let min_age_ms = self
                .min_age_in_the_way(&closed, gone)
                .filter(|ms| *ms >= least_ms);
            min_age_ms.map_or(NoStep::NoWholeSegment, NoStep::MinAge)
        })?;
        let step = FreeingStep {
            condition: Some(LIFT_LIMIT.to_owned()),
            ..self.step_by_age(RETENTION_MS, floor_ms)
        };
        self.found(step, freed)
    }
}

/// The `first` step, unless the `other` frees more than twice as much.
fn preferably(first: Found, other: Found) -> Found {
    let frees = |found: &Found| found.as_ref().map_or(0, |(step, _)| step.frees_bytes);
    if frees(&first) < frees(&other) / 2 {
        other
    } else {
        first
    }
}

fn total(freed: &Freed) -> i64 {
    freed.values().copied().fold(0, i64::saturating_add)
}

/// The ages from which on its records may go, the longest first: none is below `minAge` or reaches `retention.ms`.
pub(super) fn floors_ms(topic: &TopicSurvey, chosen_ms: Option<i64>) -> Vec<i64> {
    let limits_ms = topic.all_limits().filter_map(|limits| limits.age_ms);
    let limit_ms = limits_ms.min().unwrap_or(i64::MAX);
    let floors = chosen_ms.map_or(FLOORS_MS.to_vec(), |ms| vec![ms]).into_iter();
    let floors = floors.map(|ms| ms.max(topic.min_age_ms.unwrap_or(0)));
    let mut floors = Vec::from_iter(floors.filter(|ms| *ms < limit_ms));
    floors.dedup();
    floors
}
