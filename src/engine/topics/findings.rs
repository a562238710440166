//! Warnings about a partition that serves: lost records, limits without effect.
//!
//! The texts of [`warnings`], and of what blocks retention, go into a Topic's status. So they name nothing that changes with
//! every append, or with the time.
use tidemark_core::min_age::MinAgeCut;
use tidemark_core::retention::{Blocked, Rules};
use tidemark_core::settings::TopicSettings;
use tidemark_core::survey::RetentionLimits;
use tidemark_log::partition::PartitionLog;
use tidemark_log::phase::Phase;

/// Why a partition is unhealthy, in a sentence.
pub(crate) fn failure(log: &PartitionLog) -> Option<String> {
    match log.phase() {
        Phase::Open => damage(log),
        Phase::Poisoned(what) => Some(what.to_string()),
        Phase::Closed | Phase::Deleted => Some("it is closed".to_owned()),
    }
}

/// Records that are damaged or gone, in a sentence.
pub(crate) fn damage(log: &PartitionLog) -> Option<String> {
    if let Some((from, to)) = log.load_report().lost_end {
        return Some(format!(
            "offsets {from}-{} were lost before the last start although they had been on disk; reported until the next start",
            to.saturating_sub(1)
        ));
    }
    // Its segment may stay for long, but nobody can ask for an offset below the log start.
    let (mut ranges, log_start) = (log.damage(), log.log_start());
    ranges.retain(|range| range.to_offset > log_start);
    let first = ranges.first()?;
    let more = match ranges.len() {
        1 => String::new(),
        count => format!(" ({count} damaged ranges in all)"),
    };
    Some(format!(
        "offsets {}-{} in the segment that begins at {} are damaged and cannot be read{more}; other offsets are not affected",
        first.from_offset,
        first.to_offset.saturating_sub(1),
        first.base_offset
    ))
}

/// Whether a time in the future is worth a report: the clocks of producers are often a little ahead.
pub(crate) fn is_beyond_clock_skew(blocked: &Blocked) -> bool {
    const MAX_SKEW_MS: i64 = 60_000;
    blocked.ahead_ms > MAX_SKEW_MS
}

/// The segment whose time in the future stops the time rule, and the bytes that would have gone without it.
pub(crate) fn blocked_by_future(log: &PartitionLog, now_ms: i64, rules: &Rules) -> Option<(Blocked, i64)> {
    let ignoring = Rules {
        ignore_ahead_ms: 0,
        ..*rules
    };
    log.with_pass_view(now_ms, |view| {
        let plan = view.plan(rules);
        let blocked = plan.blocked.filter(is_beyond_clock_skew)?;
        let bytes = view
            .profile
            .iter()
            .skip(plan.deleted())
            .filter(|segment| ignoring.is_expired(segment.time_at_ms(now_ms, &ignoring), now_ms))
            .fold(0_i64, |sum, segment| sum.saturating_add(segment.size_bytes));
        Some((blocked, bytes))
    })
}

/// Why `retention.bytes` is exceeded and nothing goes: the active segment alone is larger.
pub(crate) fn oversized_active(log: &PartitionLog, rules: &Rules) -> Option<String> {
    let limit = rules.size_limit_bytes()?;
    let active = log.with_profile(|profile, _| profile.active().map_or(0, |active| active.size_bytes));
    (active > limit).then(|| {
        format!(
            "retention.bytes is {limit} and the active segment alone holds more; set segment.bytes ({}) to less than that, \
             and the next write closes the segment, or lower segment.ms ({}), which needs no write, or raise retention.bytes",
            rules.segment_bytes, rules.segment_ms
        )
    })
}

pub(crate) fn warnings(log: &PartitionLog, rules: &Rules) -> Vec<String> {
    let mut warnings = Vec::new();
    let report = log.load_report();
    if let Some((log_start, end)) = report.emptied {
        warnings.push(format!(
            "the recorded log start {log_start} was beyond the log end ({end}) at the last start; the log was restarted there"
        ));
    }
    if !report.left_alone.is_empty() {
        warnings.push(format!(
            "files with invalid segment names are ignored: {}",
            report.left_alone.join(", ")
        ));
    }
    let by_file_time = rules.age_limit_ms().is_some()
        && log.with_profile(|profile, _| {
            profile
                .iter()
                .any(|segment| segment.size_bytes > 0 && !segment.has_timestamp())
        });
    if by_file_time {
        warnings.push(
            "there are segments whose records have no timestamp; their age counts from when the file was last written"
                .to_owned(),
        );
    }
    warnings
}

/// How the limits of a partition cut into `minAge`. Its oldest segment is as old as its newest record.
pub(crate) fn min_age_cut(log: &PartitionLog, min_age_ms: Option<i64>, now_ms: i64) -> Option<MinAgeCut> {
    let (min_age_ms, limits) = (min_age_ms?, limits_of(&log.settings()));
    log.with_profile(|profile, _| {
        let oldest = profile.get(0).filter(|oldest| oldest.size_bytes > 0);
        let age_ms = oldest.map(|oldest| now_ms.saturating_sub(oldest.time_ms()));
        limits.min_age_cut(min_age_ms, Some(profile.total_bytes()), age_ms)
    })
}

pub(crate) fn limits_of(settings: &TopicSettings) -> RetentionLimits {
    let rules = Rules::from(settings);
    RetentionLimits {
        age_ms: rules.age_limit_ms(),
        size_bytes: rules.size_limit_bytes(),
    }
}
