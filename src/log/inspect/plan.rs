//! What a retention pass over an inspected partition would do, segment by segment.
//!
//! The decision is that of [`PassView::plan`], the same function that a running pass executes; here it is put
//! into words. The high watermark is taken to be the log end, as it is on a partition without other replicas.
use std::ops::Range;

use serde::Serialize;
use tidemark_core::retention::{DeletionReason, PassView, Plan, Rules, SegmentFacts, SegmentProfile};
use tidemark_core::settings::TopicSettings;
use tidemark_core::units;

use crate::inspect::segment::SegmentReport;

/// What a pass would do to one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PlanReport {
    /// Wall time that the pass is planned for, ms since the epoch.
    pub now_ms: i64,
    pub log_start: i64,
    pub new_log_start: i64,
    pub segments_deleted: usize,
    /// Bytes of their `.log` files.
    pub bytes_freed: i64,
    /// Whether the active segment goes too, an empty one taking its place.
    pub rolls_active: bool,
    /// The segment whose time in the future keeps the time rule from going on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_by_future_timestamp: Option<i64>,
    /// Every segment, oldest first.
    pub segments: Vec<SegmentPlan>,
}

/// What happens to one segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SegmentPlan {
    pub base_offset: i64,
    pub deleted: bool,
    /// The rule that takes it, or that keeps it: `Start`, `Size`, `Time`, `NotExpired`, `Unlimited`,
    /// `Behind`, `FutureTimestamp`, `Empty`.
    pub reason: &'static str,
    /// Why the segment is taken or kept, in words, with the figures.
    pub why: String,
    /// When the time rule alone would take it at the earliest, ms since the epoch; absent without a time
    /// rule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at_ms: Option<i64>,
}

/// Plans a pass at `now_ms` over a partition with these segments and these offsets, from the log start to the
/// log end.
pub fn plan_report(
    segments: &[SegmentReport],
    offsets: Range<i64>,
    settings: &TopicSettings,
    now_ms: i64,
) -> PlanReport {
    let rules = Rules::from(settings);
    let profile: SegmentProfile = segments.iter().map(facts).collect();
    let start = offsets.start;
    let plan = PassView::new(&profile, offsets, now_ms).plan(&rules);
    let reasons: Vec<DeletionReason> = plan.deletions(&profile).map(|deletion| deletion.reason).collect();
    let mut planned = Vec::with_capacity(segments.len());
    let mut latest = i64::MIN;
    for (index, segment) in segments.iter().enumerate() {
        let explained = Explained::new(segment, segments, &rules, now_ms);
        latest = latest.max(explained.time_ms);
        let deleted = reasons.get(index);
        let (reason, why) = match deleted {
            Some(reason) => explained.deleted(*reason, start),
            None => explained.kept(index, segments, &plan),
        };
        let empty = segment.active && segment.size_bytes == 0;
        planned.push(SegmentPlan {
            base_offset: segment.base_offset,
            deleted: deleted.is_some(),
            reason,
            why,
            expires_at_ms: rules
                .age_limit_ms()
                .filter(|_| !empty)
                .map(|limit| latest.saturating_add(limit).saturating_add(1)),
        });
    }
    PlanReport {
        now_ms,
        log_start: start,
        new_log_start: plan.new_log_start,
        segments_deleted: plan.deleted(),
        bytes_freed: plan.bytes_freed(&profile),
        rolls_active: plan.rolls_active,
        blocked_by_future_timestamp: plan.blocked.map(|blocked| blocked.base_offset),
        segments: planned,
    }
}

/// A segment as the retention rules see it.
pub fn facts(segment: &SegmentReport) -> SegmentFacts {
    SegmentFacts {
        base_offset: segment.base_offset,
        size_bytes: i64::try_from(segment.size_bytes).unwrap_or(i64::MAX),
        largest_timestamp: segment.largest_timestamp,
        modified_ms: segment.modified_ms,
        without_future: segment.without_future,
    }
}

/// A segment with the figures that its reason names.
struct Explained<'a> {
    segment: &'a SegmentReport,
    rules: &'a Rules,
    now_ms: i64,
    /// What its age counts from.
    time_ms: i64,
    /// Whose time that is.
    whose: &'static str,
    /// How old it is.
    age: String,
    /// Size of all later segments.
    left: String,
}

impl<'a> Explained<'a> {
    fn new(segment: &'a SegmentReport, segments: &[SegmentReport], rules: &'a Rules, now_ms: i64) -> Self {
        let facts = facts(segment);
        let time_ms = facts.time_at_ms(now_ms, rules);
        let later = segments
            .iter()
            .filter(|other| other.base_offset > segment.base_offset);
        let left: u64 = later.map(|other| other.size_bytes).sum();
        Self {
            segment,
            rules,
            now_ms,
            time_ms,
            whose: match segment.largest_timestamp {
                _ if time_ms != facts.time_ms() && time_ms == facts.modified_ms => {
                    "its file (a timestamp of the future is ignored)"
                }
                _ if time_ms != facts.time_ms() => "its newest record (one of the future is ignored)",
                0.. => "its newest record",
                _ => "its file (no record has a timestamp)",
            },
            age: about_duration(now_ms.saturating_sub(time_ms)),
            left: units::about_bytes(i64::try_from(left).unwrap_or(i64::MAX)),
        }
    }

    fn deleted(&self, reason: DeletionReason, log_start: i64) -> (&'static str, String) {
        let Self { whose, age, left, .. } = self;
        match reason {
            DeletionReason::Start => ("Start", format!("it lies wholly below the log start {log_start}")),
            DeletionReason::Size => {
                let limit = units::about_bytes(self.rules.retention_bytes);
                let why = format!("without it {left} are left, not less than retention.bytes {limit}");
                ("Size", why)
            }
            DeletionReason::Time => {
                let limit = units::show_duration_ms(self.rules.retention_ms);
                (
                    "Time",
                    format!("{whose} is {age} old, older than retention.ms {limit}"),
                )
            }
        }
    }

    fn kept(&self, index: usize, segments: &[SegmentReport], plan: &Plan) -> (&'static str, String) {
        let Self { whose, age, left, .. } = self;
        if self.segment.active && self.segment.size_bytes == 0 {
            return ("Empty", "the active segment is empty".to_owned());
        }
        if index > plan.deleted() && self.rules.is_expired(self.time_ms, self.now_ms) {
            let first = segments.get(plan.deleted()).map_or(0, |first| first.base_offset);
            let why = format!("segment {first} before it is kept, and segments are deleted oldest first");
            return ("Behind", why);
        }
        let ahead_ms = self.time_ms.saturating_sub(self.now_ms);
        match (self.rules.age_limit_ms(), self.rules.size_limit_bytes()) {
            (Some(_), _) if ahead_ms > 0 => {
                let ahead = about_duration(ahead_ms);
                (
                    "FutureTimestamp",
                    format!("{whose} is stamped {ahead} in the future"),
                )
            }
            (Some(limit), _) => {
                let limit = units::show_duration_ms(limit);
                (
                    "NotExpired",
                    format!("{whose} is {age} old, retention.ms is {limit}"),
                )
            }
            (None, Some(limit)) => {
                let limit = units::about_bytes(limit);
                let why = format!("without it {left} would be left, less than retention.bytes {limit}");
                ("NotExpired", why)
            }
            (None, None) => ("Unlimited", "no rule deletes by age or size".to_owned()),
        }
    }
}

/// A duration rounded down for people, at most two units: `3d 1h`, `23h`, `1.500s`. Negative ones get a
/// minus.
pub fn about_duration(ms: i64) -> String {
    const UNITS: [(i64, &str); 4] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let sign = if ms < 0 { "-" } else { "" };
    let ms = i64::try_from(ms.unsigned_abs()).unwrap_or(i64::MAX);
    let Some(at) = UNITS.iter().position(|(factor, _)| ms >= *factor) else {
        return format!("{sign}{ms}ms");
    };
    let (factor, name) = UNITS[at];
    let rest = ms % factor;
    match UNITS.get(at + 1).filter(|(smaller, _)| rest >= *smaller) {
        Some((smaller, smaller_name)) => {
            format!("{sign}{}{name} {}{smaller_name}", ms / factor, rest / smaller)
        }
        None if name == "s" && rest > 0 => format!("{sign}{}.{rest:03}s", ms / factor),
        None => format!("{sign}{}{name}", ms / factor),
    }
}
