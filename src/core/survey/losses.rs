//! Records that were deleted before a reader had read them, from one survey to the next.
use std::collections::HashMap;
use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{ReaderSurvey, RetentionLimits, Survey, TopicSurvey, UnknownCause};
use crate::contract::ReaderKind;
use crate::retention::is_lower;
use crate::text;
use crate::units::{MINUTE_MS, about_duration_ms};

/// Offsets that a reader lost on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderLoss {
    pub topic: String,
    pub partition: i32,
    pub kind: ReaderKind,
    pub reader: String,
    pub offsets: Range<i64>,
    /// False where the log start and the reader both passed them between two surveys: it either read them in
    /// time or was reset. False as well where its position is unknown or gone.
    pub certain: bool,
    /// Whether some of the offsets may have held no record: markers, aborted records, or gaps of compaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_bound: bool,
    /// Whether the records are still in the log, and the reader may have skipped them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_skipped: bool,
}

impl ReaderLoss {
    /// Offsets of a partition that were deleted, and that a reader may not have read.
    pub fn possible(
        topic: &str,
        partition: i32,
        (kind, reader): (ReaderKind, &str),
        offsets: Range<i64>,
    ) -> Self {
        Self {
            topic: topic.to_owned(),
            partition,
            kind,
            reader: reader.to_owned(),
            offsets,
            certain: false,
            is_bound: false,
            is_skipped: false,
        }
    }

    /// The number of offsets.
    pub fn records(&self) -> u64 {
        u64::try_from(self.offsets.end.saturating_sub(self.offsets.start)).unwrap_or(0)
    }
}

/// What follows the report of a loss: from when the records were, as far as that is known, and how a group keeps the
/// rest. `ages_ms` are the ages of the first record that went and of the first that is left.
pub fn after_a_loss(
    topic: &str,
    kind: ReaderKind,
    name: &str,
    partitions: &[i32],
    ages_ms: (Option<i64>, Option<i64>),
) -> String {
    // A record that has just come says nothing of the ones before it.
    let left_ms = ages_ms.1.filter(|ms| *ms >= 1_000);
    let mut words = match (ages_ms.0.map(about_duration_ms), left_ms.map(about_duration_ms)) {
        (Some(from), Some(to)) if from == to => format!(". They were written about {to} ago"),
        (Some(from), Some(to)) => format!(". They were written between {from} and {to} ago"),
        (Some(from), None) => format!(". They were written within the last {from}"),
        (None, Some(to)) => format!(". They were written before {to} ago"),
        (None, None) => String::new(),
    };
    if kind == ReaderKind::Group {
        let reset = reset_to_earliest(topic, name, partitions);
        words.push_str(&format!(
            ". With auto.offset.reset=latest the group also skips what is left; {reset}"
        ));
    }
    words
}

/// How a group whose commits are below the log starts of these partitions keeps their records.
pub fn reset_to_earliest(topic: &str, group: &str, partitions: &[i32]) -> String {
    format!(
        "before it restarts, run `{}`",
        reset_command(topic, group, partitions, "--to-earliest")
    )
}

/// The command that moves the commits of a group on these partitions to a `target`.
pub(super) fn reset_command(topic: &str, group: &str, partitions: &[i32], target: &str) -> String {
    let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
    format!(
        "kafka-consumer-groups.sh --bootstrap-server HOST:PORT --group {} --topic {topic}:{} --reset-offsets {target} --execute",
        // A name that is cut or escaped would be that of another group.
        text::shell_word(if text::name(group) == group {
            group
        } else {
            "GROUP"
        }),
        partitions.join(",")
    )
}

impl fmt::Display for ReaderLoss {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (noun, name, partition) = (self.kind.noun(), text::name(&self.reader), self.partition);
        write!(
            formatter,
            "{}: {noun} {name}, partition {partition}: ",
            self.topic
        )?;
        let (first, last) = (self.offsets.start, self.offsets.end.saturating_sub(1));
        match (self.certain, self.records()) {
            (_, count) if self.is_skipped => write!(
                formatter,
                "its commit was a deleted marker, so it may have skipped up to {} (offsets {first}-{last}); reset it to \
                 offset {first} to read them",
                if count == 1 {
                    "1 record".to_owned()
                } else {
                    format!("{count} records")
                }
            ),
            (true, 1) if self.is_bound => {
                write!(formatter, "up to 1 unread record (offset {first}) was deleted")
            }
            (true, count) if self.is_bound => {
                write!(
                    formatter,
                    "up to {count} unread records (offsets {first}-{last}) were deleted"
                )
            }
            (true, 1) => write!(formatter, "1 unread record ({first}) was deleted"),
            (false, 1) if self.is_bound => write!(
                formatter,
                "up to 1 record (offset {first}) was deleted that it may not have read"
            ),
            (true, count) => write!(formatter, "{count} unread records ({first}-{last}) were deleted"),
            (false, 1) => write!(
                formatter,
                "1 record ({first}) was deleted that it may not have read"
            ),
            (false, _) => write!(
                formatter,
                "up to {} records (offsets {first}-{last}) were deleted that it may not have read",
                self.records()
            ),
        }
    }
}

/// A reader on a partition as of the last survey that had its position.
#[derive(Debug, Clone, Copy, Default)]
struct TrackedPosition {
    /// The first offset that it has neither read nor lost.
    next: i64,
    /// The position itself, which may lie below the log start.
    position: i64,
    log_start: i64,
    /// The log start of the survey before.
    former_start: i64,
    /// The largest timestamp in the batch of that record, ms; `None` with nothing unread.
    next_ms: Option<i64>,
    /// The limits then. Whoever lowers them waits for the reader first, or is reported for that.
    limits: Option<RetentionLimits>,
    headroom_bytes: Option<i64>,
    /// The bytes above the log start when they were last known.
    size_bytes: Option<i64>,
    /// If its commit is a deleted marker, the least offset to which `auto.offset.reset=latest` moves it.
    skips_to: Option<i64>,
}

/// Where an earlier process has last seen a group that had stopped.
#[derive(Debug, Clone)]
pub struct StoppedAt {
    pub topic: String,
    pub group: String,
    pub partition: i32,
    pub position: i64,
    /// The offsets from its next record to the end of the log.
    pub unread: Range<i64>,
}

/// The records that were deleted between two surveys, and that counted readers had not read at the first.
#[derive(Debug, Default)]
pub struct Deletions {
    /// The offsets that a reader has lost, or may well have lost.
    pub lost: Vec<ReaderLoss>,
    /// The offsets that a reader is past now, with no sign that it has skipped them.
    pub passed: Vec<ReaderLoss>,
}

/// Reports each lost record once, in whatever order a change, a retention pass and a survey come. A position
/// that is below the log start when it is first observed is a loss too.
#[derive(Debug, Default)]
pub struct LossTracker {
    /// By topic, kind and name, then by partition.
    readers: HashMap<(String, ReaderKind, String), HashMap<i32, TrackedPosition>>,
}

impl LossTracker {
    /// Starts over with a topic that was created again: its offsets are those of other records.
    pub fn forget(&mut self, topic: &str) {
        self.readers.retain(|(known, ..), _| known != topic);
    }

    /// Takes a stored position for the last one, so that the next survey finds what was deleted since.
    pub fn recall(&mut self, stopped: StoppedAt) {
        let key = (stopped.topic, ReaderKind::Group, stopped.group);
        let is_before_markers = stopped.position < stopped.unread.start && !stopped.unread.is_empty();
        let tracked = self.readers.entry(key).or_default();
        tracked.entry(stopped.partition).or_insert(TrackedPosition {
            next: stopped.unread.start,
            position: stopped.position,
            skips_to: is_before_markers.then_some(stopped.unread.end),
            ..TrackedPosition::default()
        });
    }

    /// The timestamp of the record that a reader was to read next on a partition at the last survey, ms.
    pub fn next_ms(&self, topic: &str, reader: &ReaderSurvey, partition: i32) -> Option<i64> {
        let key = (topic.to_owned(), reader.kind, reader.name.clone());
        self.readers.get(&key)?.get(&partition)?.next_ms
    }

    /// The losses of counted readers in `survey` that were not reported before, and the deleted records that readers
    /// have probably read in time.
    pub fn observe(&mut self, survey: &Survey) -> Deletions {
        let mut before = std::mem::take(&mut self.readers);
        let mut deletions = Deletions::default();
        for topic in &survey.topics {
            for reader in topic.counted() {
                let key = (topic.name.clone(), reader.kind, reader.name.clone());
                let mut tracked = before.remove(&key).unwrap_or_default();
                for one in &reader.positions {
                    // Who remembers a reader that is gone reports its losses.
                    if one.is_gone && !one.has_departed {
                        tracked.remove(&one.partition);
                        continue;
                    }
                    let Some(log) = topic.partition(one.partition) else {
                        continue;
                    };
                    let Ok(offsets) = &log.offsets else { continue };
                    let is_unknown = one.unknown.iter().any(UnknownCause::doubts_position);
                    let Some(position) = is_unknown.then_some(offsets.log_start).or(one.position) else {
                        continue;
                    };
                    // A log start that moves back belongs to a topic that was created again.
                    let last = tracked.get(&one.partition).copied();
                    let last = last.filter(|last| last.log_start <= offsets.log_start);
                    // A broker that stops during a poll leaves limits and sizes unknown.
                    let size_bytes = log.size_bytes.map(|size| log.above_start(size));
                    let next = one.next_record.filter(|_| !is_unknown).unwrap_or(position);
                    let is_live = reader.live == Some(true);
                    // Members choose their offsets when they join, and commit them later.
                    let has_joined = |last: &TrackedPosition| is_live && last.position == position;
                    let chosen = last.filter(has_joined).and_then(|last| last.skips_to);
                    // Records may have gone between the log start and a position that was read after it.
                    let now = TrackedPosition {
                        next: one.first_read.unwrap_or(next).max(offsets.log_start),
                        position,
                        log_start: offsets.log_start,
                        former_start: last.map_or(0, |last| last.log_start),
                        next_ms: one
                            .expiring_age_ms()
                            .map(|age_ms| survey.at_ms.saturating_sub(age_ms)),
                        limits: topic.limits.or(last.and_then(|last| last.limits)),
                        headroom_bytes: one.headroom_bytes,
                        size_bytes: size_bytes.or(last.and_then(|last| last.size_bytes)),
                        skips_to: chosen.or(one.is_out_of_range.then_some(offsets.high_watermark)),
                    };
                    tracked.insert(one.partition, now);
                    if !reader.is_reported() {
                        continue;
                    }
                    // Kafka Streams purges its repartition topics behind its own commits.
                    let purges = is_live && topic.name.ends_with("-repartition");
                    // A declared reader is moved along with the log start, whatever deleted its records.
                    let may_expire = reader.kind == ReaderKind::Declared
                        || is_unknown
                        || last.is_some_and(|last| last.may_expire(now, survey.at_ms).unwrap_or(!purges));
                    let may_have_skipped = is_live
                        && !purges
                        && last.is_some_and(|last| {
                            last.has_leapt_to(now, survey.at_ms) && !last.is_lowered_in(now)
                        });
                    let loss = |offsets, certain| ReaderLoss {
                        certain,
                        ..ReaderLoss::possible(
                            &topic.name,
                            one.partition,
                            (reader.kind, &reader.name),
                            offsets,
                        )
                    };
                    let first_unread = if one.lost > 0 { position } else { next };
                    let (passed, mut lost) = deleted_ranges(last, first_unread, now.log_start);
                    // A reader that is below the log start already loses nothing more with markers.
                    lost.take_if(|_| {
                        last.is_some_and(|last| last.position <= position && now.log_start <= last.next)
                    });
                    let passed = passed.map(|offsets| loss(offsets, false));
                    if may_expire || may_have_skipped {
                        deletions.lost.extend(passed);
                    } else if !purges {
                        deletions.passed.extend(passed);
                    }
                    let missed = last.filter(|_| reader.kind == ReaderKind::Group);
                    let missed = missed.and_then(|last| last.missed_by(position));
                    deletions
                        .lost
                        .extend(missed.into_iter().chain(lost).map(|offsets| loss(offsets, true)));
                    let skipped = last.and_then(|last| last.skipped_by(now));
                    deletions.lost.extend(skipped.map(|offsets| ReaderLoss {
                        is_skipped: true,
                        ..loss(offsets, false)
                    }));
                }
                self.readers.insert(key, tracked);
            }
        }
        // A reader that is only hidden for a moment must not lose the same records again. What one has lost that is gone
        // is unknown while a log is.
        let has_unknown_log = |topic: &TopicSurvey| topic.partitions.iter().any(|log| log.offsets.is_err());
        before.retain(|(topic, ..), _| {
            survey.may_hide_readers_of(topic) || survey.topic(topic).is_some_and(has_unknown_log)
        });
        self.readers.extend(before);
        deletions
    }
}

impl TrackedPosition {
    /// The offsets that this survey found deleted and took as read, although the reader has moved back to `position`
    /// since. A survey reads positions before logs, so that may have happened before they were deleted.
    fn missed_by(self, position: i64) -> Option<Range<i64>> {
        let missed = position.max(self.former_start)..self.position.min(self.log_start);
        (!missed.is_empty()).then_some(missed)
    }

    /// The remaining offsets that it has either read or skipped by `now`, from a commit that was out of range.
    fn skipped_by(self, now: Self) -> Option<Range<i64>> {
        let has_leapt = self.position < now.log_start && now.position >= self.skips_to?;
        Some(self.next.max(now.log_start)..now.position).filter(|skipped| has_leapt && !skipped.is_empty())
    }

    /// Whether retention can have deleted its next record by `now`, if that is known. Otherwise a client did, as Kafka
    /// Streams does behind its own commits.
    fn may_expire(self, now: Self, now_ms: i64) -> Option<bool> {
        let limits = self.limits?;
        let age_ms = self.next_ms.map_or(0, |next_ms| now_ms.saturating_sub(next_ms));
        if limits.age_ms.is_some_and(|limit_ms| age_ms >= limit_ms) {
            return Some(true);
        }
        let Some(limit) = limits.size_bytes else {
            return Some(false);
        };
        // The size rule leaves at least the limit. Half of it allows for estimates, and for remote storage.
        Some(self.headroom_bytes.is_some_and(|left| left <= limit / 2) || now.size_bytes? >= limit / 2)
    }

    fn is_lowered_in(self, now: Self) -> bool {
        self.limits.zip(now.limits).is_some_and(|(before, after)| {
            is_lower(after.age_ms, before.age_ms) || is_lower(after.size_bytes, before.size_bytes)
        })
    }

    /// Whether it was a minute behind and is not any more, as a consumer that `auto.offset.reset` has moved after a purge.
    fn has_leapt_to(self, now: Self, now_ms: i64) -> bool {
        let is_behind = |one: Self| {
            one.next_ms
                .is_some_and(|ms| now_ms.saturating_sub(ms) >= MINUTE_MS)
        };
        is_behind(self) && !is_behind(now)
    }
}

/// The offsets that were deleted since `last`: those that the reader has passed meanwhile, and those that it has lost.
fn deleted_ranges(
    last: Option<TrackedPosition>,
    position: i64,
    log_start: i64,
) -> (Option<Range<i64>>, Option<Range<i64>>) {
    let passed = last
        .filter(|_| position >= log_start)
        .map(|last| last.next..log_start);
    let lost = position.max(last.map_or(0, |last| last.log_start))..log_start;
    let has_any = |offsets: &Range<i64>| !offsets.is_empty();
    (passed.filter(has_any), Some(lost).filter(has_any))
}
