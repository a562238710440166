//! The one step that frees most of a topic. A step that would delete records without freeing a segment is never offered.
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::cause::UPLOADED_WITHIN_MS;
use super::{Examined, GoesEarly, KeptBy, RemoteStorage};
use crate::survey::{PartitionSurvey, TopicSurvey, scaled};
use crate::units::{DAY_MS, HOUR_MS, MINUTE_MS, about_bytes, rounded_up, show_bytes, show_duration_ms};

const MIB: i64 = 1 << 20;
/// A smaller topic gets no step, and nothing is fetched to diagnose it.
pub const MIN_DIAGNOSED_BYTES: i64 = MIB;
/// The ages from which on records may go, the longest first, ms.
const FLOORS_MS: [i64; 5] = [3 * DAY_MS, DAY_MS, HOUR_MS, 10 * MINUTE_MS, 0];
/// The values of `segment.ms` that close an active segment, the longest first.
const ROLLS_MS: [i64; 4] = [HOUR_MS, 10 * MINUTE_MS, MINUTE_MS, 1_000];
/// A longer floor is chosen if it frees this much of what the shortest does, percent.
const ENOUGH_PERCENT: i64 = 75;
const LIFT_LIMIT: &str = "once the space is free, restore the former value, or the limit stays";

/// What frees space on the disks of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct FreeingStep {
    /// Values for `tidemark apply --set`, one for each command, in their order.
    pub settings: Vec<String>,
    /// The bytes that it frees on all replicas; an estimate on a Kafka cluster.
    pub frees_bytes: i64,
    /// The `olderThan` of its trim, ms.
    pub trim_older_than_ms: Option<i64>,
    /// How much of the topic's past it deletes, ms, where that is known.
    pub deletes_ms: Option<i64>,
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
    KeptLong,
    Seconds,
    MinAge(i64),
    /// A reader needs what would free space.
    Unread,
    NoWholeSegment,
    /// The settings close the segment already, and only writes are missing.
    AwaitsWrites,
}

/// By partition, the bytes of its largest replica.
type Freed = BTreeMap<i32, i64>;
type Found = Result<(FreeingStep, Freed), NoStep>;

impl TopicSurvey {
    /// The ages for which a diagnosis needs [`first_younger`](crate::survey::LogDetails::first_younger), ms.
    pub fn ages_to_diagnose(&self, trim_floor_ms: Option<i64>) -> Vec<i64> {
        let (Some(settings), true) = (&self.disk, self.largest_replicas_bytes() >= MIN_DIAGNOSED_BYTES)
        else {
            return Vec::new();
        };
        match &settings.remote {
            Some(RemoteStorage::Foreign { .. }) => Vec::new(),
            Some(RemoteStorage::Tiered { local_age_ms, .. }) => {
                let overdue_ms = local_age_ms.map(|ms| ms.saturating_add(UPLOADED_WITHIN_MS));
                overdue_ms
                    .into_iter()
                    .chain(limits_below(*local_age_ms))
                    .collect()
            }
            None => {
                let mut ages = Vec::from_iter(self.limits.and_then(|limits| limits.age_ms));
                if self.looks_like_state().is_none() && !self.is_kept_long() {
                    ages.extend(self.floors_ms(trim_floor_ms));
                }
                ages
            }
        }
    }

    fn largest_replicas_bytes(&self) -> i64 {
        let sizes = self.partitions.iter().filter_map(|one| one.size_bytes);
        sizes.fold(0, i64::saturating_add)
    }

    /// The ages from which on its records may go, the longest first: none is below `minAge` or reaches `retention.ms`.
    fn floors_ms(&self, chosen_ms: Option<i64>) -> Vec<i64> {
        let limit_ms = self.limits.and_then(|limits| limits.age_ms).unwrap_or(i64::MAX);
        let floors = chosen_ms.map_or(FLOORS_MS.to_vec(), |ms| vec![ms]).into_iter();
        let floors = floors.map(|ms| ms.max(self.min_age_ms.unwrap_or(0)));
        let mut floors = Vec::from_iter(floors.filter(|ms| *ms < limit_ms));
        floors.dedup();
        floors
    }
}

/// The floors that can be a lasting limit by age instead of this one.
fn limits_below(limit_ms: Option<i64>) -> impl Iterator<Item = i64> {
    let floors = FLOORS_MS.into_iter();
    floors.filter(move |ms| (HOUR_MS..limit_ms.unwrap_or(i64::MAX)).contains(ms))
}

impl Examined<'_> {
    /// The step for the cause of the `largest` log that has it.
    pub(super) fn step(&self, largest: &PartitionSurvey, kept_by: KeptBy) -> Found {
        let topic = self.topic;
        let is_limit = match kept_by {
            KeptBy::RetentionMs | KeptBy::RetentionBytes | KeptBy::NoLimit => true,
            KeptBy::ActiveSegment | KeptBy::FutureTimestamp => false,
            KeptBy::LocalRetention => return self.shorter_local_retention(),
            _ => return Err(NoStep::Cause(kept_by)),
        };
        if !self.terms.has_all_readers {
            return Err(NoStep::ReadersMissing);
        }
        if topic.goes_early(self.terms.now_ms) == Some(GoesEarly::TimestampsInSeconds) {
            return Err(NoStep::Seconds);
        }
        let size_limit = topic.limits.and_then(|limits| limits.size_bytes);
        let exceeded = size_limit.filter(|limit| largest.size_bytes.unwrap_or(0) / 2 >= *limit);
        match (topic.looks_like_state(), exceeded) {
            _ if topic.largest_replicas_bytes() < MIN_DIAGNOSED_BYTES => Err(NoStep::Small),
            // That step only lets a limit act which the topic has.
            (_, Some(limit)) if kept_by == KeptBy::ActiveSegment && !topic.compacted => {
                self.smaller_segments(limit)
            }
            (Some(why), _) => Err(NoStep::State(why)),
            _ if topic.is_kept_long() => Err(NoStep::KeptLong),
            _ if kept_by == KeptBy::FutureTimestamp => self.size_limit(Some(kept_by)),
            _ if !is_limit => self.roll_and_trim(largest),
            _ if self.is_unread() => self.shorter_retention(),
            _ => self.trim(),
        }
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

    fn found(&self, step: FreeingStep, freed: Freed) -> Found {
        let each = freed.iter().filter_map(|(number, bytes)| {
            Some(
                self.topic
                    .partition(*number)?
                    .on_all_replicas(*bytes)
                    .unwrap_or(*bytes),
            )
        });
        match each.fold(0, i64::saturating_add) {
            0 => Err(NoStep::NoWholeSegment),
            frees_bytes => Ok((FreeingStep { frees_bytes, ..step }, freed)),
        }
    }

    /// The first of `floors` that frees nearly as much as any, because what a shorter one deletes is gone for good.
    fn longest_floor(
        &self,
        floors: impl Iterator<Item = i64>,
        gone: impl Fn(&PartitionSurvey, i64) -> Option<i64>,
    ) -> Option<(i64, Freed)> {
        let tried = Vec::from_iter(floors.map(|ms| (ms, self.freed(|log| gone(log, ms)))));
        let total = |freed: &Freed| freed.values().copied().fold(0, i64::saturating_add);
        let most = tried.iter().map(|(_, freed)| total(freed)).max()?;
        let enough = scaled(most, ENOUGH_PERCENT, 100).max(1);
        tried.into_iter().find(|(_, freed)| total(freed) >= enough)
    }

    /// The time from the oldest record up to a floor.
    fn past_before(&self, floor_ms: i64) -> Option<i64> {
        let oldest_ms = self.logs.iter().filter_map(|(log, _)| log.oldest_ms).min()?;
        Some(
            self.terms
                .now_ms
                .saturating_sub(floor_ms)
                .saturating_sub(oldest_ms),
        )
        .filter(|ms| *ms > 0)
    }

    fn trim_step(&self, floor_ms: i64) -> FreeingStep {
        let floor = match floor_ms {
            0 => "0s".to_owned(),
            ms => show_duration_ms(ms),
        };
        FreeingStep {
            settings: vec![format!("trim.olderThan={floor}")],
            trim_older_than_ms: Some(floor_ms),
            deletes_ms: self.past_before(floor_ms),
            ..FreeingStep::default()
        }
    }

    fn trim(&self) -> Found {
        let topic = self.topic;
        let floors = topic.floors_ms(self.terms.trim_floor_ms).into_iter();
        let chosen = self.longest_floor(floors, |log, floor_ms| {
            let below = topic.trimmable_to(log)?.min(log.first_younger(floor_ms)?);
            match self.settings.is_exact {
                true => log.expiring_before(below),
                false => log
                    .closed_before(below)
                    .filter(|_| below > log.offsets.as_ref().map_or(0, |at| at.log_start)),
            }
        });
        let Some((floor_ms, freed)) = chosen else {
            let read = self.freed(|log| log.closed_before(topic.trimmable_to(log)?));
            let is_behind = topic.counted().any(|reader| reader.unread() > 0);
            return Err(match read.is_empty() && is_behind {
                true => NoStep::Unread,
                false => NoStep::NoWholeSegment,
            });
        };
        self.found(self.trim_step(floor_ms), freed)
    }

    /// A lower `segment.ms` closes the active segment at the next write, and trim can then free it.
    fn roll_and_trim(&self, largest: &PartitionSurvey) -> Found {
        let (topic, now_ms) = (self.topic, self.terms.now_ms);
        let is_taken = |log: &PartitionSurvey| log.is_empty() || topic.is_nearly_read(log);
        if self.settings.is_exact {
            return self.trim().or(Err(NoStep::Cause(KeptBy::ActiveSegment)));
        }
        if !is_taken(largest) || (self.is_unread() && !largest.is_empty()) {
            return Err(NoStep::Cause(KeptBy::ActiveSegment));
        }
        // The age of a segment whose records are all deleted is unknown, and this is as low as a first step sets it.
        if largest.is_empty() && self.settings.segment_ms <= HOUR_MS {
            return Err(NoStep::AwaitsWrites);
        }
        // Kafka compares the timestamp of a new batch with that of the segment's first.
        let age_ms = largest
            .oldest_ms
            .map_or(MINUTE_MS + 1, |ms| now_ms.saturating_sub(ms));
        let roll_ms = ROLLS_MS.into_iter().find(|ms| *ms < age_ms);
        let roll_ms = roll_ms.filter(|ms| *ms < self.settings.segment_ms);
        let roll_ms = roll_ms.ok_or(NoStep::AwaitsWrites)?;
        let mut step = FreeingStep::default();
        let mut condition = "the segment closes with the next write to each partition".to_owned();
        if !largest.is_empty() {
            let idle_ms = now_ms.saturating_sub(largest.newest_ms.unwrap_or(now_ms)).max(0);
            let mut floors = topic.floors_ms(self.terms.trim_floor_ms).into_iter();
            let too_young = topic.min_age_ms.map_or(NoStep::NoWholeSegment, NoStep::MinAge);
            step = self.trim_step(floors.find(|ms| *ms <= idle_ms).ok_or(too_young)?);
            condition.push_str(", so trim only after that write has been read");
        }
        if roll_ms < HOUR_MS {
            condition.push_str("; then restore segment.ms");
        }
        step.settings
            .insert(0, format!("segment.ms={}", show_duration_ms(roll_ms)));
        step.condition = Some(condition);
        let is_held = |log: &PartitionSurvey| {
            let mut held = self.with_cause(KeptBy::ActiveSegment);
            is_taken(log) && held.any(|(held, _)| held.partition == log.partition)
        };
        self.found(step, self.freed(|log| log.size_bytes.filter(|_| is_held(log))))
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

    /// The guard accepts a step by size only where no `minAge` needs the records, and a reader or nobody has a position.
    fn check_size_step(&self) -> Result<(), NoStep> {
        match self.topic.min_age_ms {
            Some(ms) => Err(NoStep::MinAge(ms)),
            None if self.is_unread() || self.topic.has_known_reader() => Ok(()),
            None => Err(NoStep::Unread),
        }
    }

    /// The size rule takes a segment once the rest of the log reaches the limit, so segments have to be smaller than it.
    fn smaller_segments(&self, limit: i64) -> Found {
        self.check_size_step()?;
        let segment_bytes = (limit / 2 / MIB).max(1) * MIB;
        if self.settings.segment_bytes <= segment_bytes {
            return Err(NoStep::AwaitsWrites);
        }
        if self.most_unread_bytes() > limit / 2 {
            return Err(NoStep::Unread);
        }
        let step = FreeingStep {
            settings: vec![format!("segment.bytes={}", show_bytes(segment_bytes))],
            is_unread: self.is_unread(),
            condition: Some(format!(
                "the space comes free once another {0} is written to a partition; from then on a reader that is {0} \
                 behind loses records, so raise retention.bytes first if that is too little",
                about_bytes(limit)
            )),
            ..FreeingStep::default()
        };
        self.found(step, self.freed(|log| Some(log.size_bytes? - limit)))
    }

    /// A size limit for the logs that have this cause, or for all. The size rule takes no notice of timestamps.
    fn size_limit(&self, kept_by: Option<KeptBy>) -> Found {
        self.check_size_step()?;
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
        let gone =
            |log: &PartitionSurvey| Some(log.details.as_ref()?.segments.within(log.size_bytes? - limit));
        self.found(step, self.freed(gone))
    }

    /// Trim deletes nothing without a reader, so such a topic gets a lower limit.
    fn shorter_retention(&self) -> Found {
        let floors = self.topic.floors_ms(self.terms.trim_floor_ms).into_iter();
        let gone = |log: &PartitionSurvey, floor_ms: i64| log.expiring_before(log.first_younger(floor_ms)?);
        let chosen = self.longest_floor(floors.filter(|ms| *ms >= HOUR_MS), gone);
        let by_age = chosen
            .ok_or(NoStep::NoWholeSegment)
            .and_then(|(floor_ms, freed)| {
                let step = FreeingStep {
                    settings: vec![format!("retention.ms={}", show_duration_ms(floor_ms))],
                    deletes_ms: self.past_before(floor_ms),
                    is_unread: true,
                    condition: Some(LIFT_LIMIT.to_owned()),
                    ..FreeingStep::default()
                };
                self.found(step, freed)
            });
        match (by_age, self.size_limit(None)) {
            (Ok(by_age), Ok(by_size)) if by_age.0.frees_bytes < by_size.0.frees_bytes / 2 => Ok(by_size),
            (Ok(by_age), _) => Ok(by_age),
            (Err(_), by_size) => by_size,
        }
    }

    /// Remote storage still has what a lower `local.retention.ms` removes.
    fn shorter_local_retention(&self) -> Found {
        let Some(RemoteStorage::Tiered { local_age_ms, .. }) = self.settings.remote else {
            return Err(NoStep::Cause(KeptBy::LocalRetention));
        };
        let chosen = self.longest_floor(
            limits_below(local_age_ms),
            PartitionSurvey::local_bytes_older_than,
        );
        let (floor_ms, freed) = chosen.ok_or(NoStep::Cause(KeptBy::LocalRetention))?;
        let condition = "this deletes no record, and only segments that are uploaded leave the disk";
        let step = FreeingStep {
            settings: vec![format!("local.retention.ms={}", show_duration_ms(floor_ms))],
            condition: Some(condition.to_owned()),
            ..FreeingStep::default()
        };
        self.found(step, freed)
    }
}
