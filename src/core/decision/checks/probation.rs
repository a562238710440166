//! A lowering whose probation has failed waits for its reader. After a second failure it also waits until its readers
//! have kept within it for as long as a probation lasts.
use crate::contract::{Outcome, ProbationFailure, ReaderKind, ReaderNeed, Remedy, SafeLimit};
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::keys::{RETENTION_BYTES, RETENTION_MS};
use crate::reason::Reason;
use crate::retention::STOPPED_MARGIN_MS;
use crate::text;
use crate::units::{DAY_MS, HOUR_MS, about_bytes, rounded_up, show_duration_ms};

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    let failure = facts.policy.history.failed_probation.as_deref()?;
    facts.alteration().filter(|one| one.lowers && !one.is_made)?;
    let is_behind = facts.ruling_on_readers() == (Outcome::Refused, Reason::SlowReader);
    let mut losses = facts.readers.impact.losses.iter();
    let awaits_reader = is_behind && losses.any(|loss| **loss.name == *failure.need.name);
    if !awaits_reader && failure.blocked_until_ms.is_none() {
        return None;
    }
    let mut finding = Finding::blocks(Reason::SlowReader, &subject(facts), &cause(failure));
    let ReaderNeed { kind, name, .. } = &failure.need;
    if *kind == ReaderKind::Fetcher && facts.policy.ignores(name) {
        finding = finding.with_remedy(Remedy::AwaitFetcher { name: name.clone() });
    }
    let limits = sufficient(&failure.need, facts);
    Some(if limits.is_empty() {
        finding
    } else {
        let can_be_ignored = !facts.policy.requires(name);
        finding.with_remedy(Remedy::RaiseForReader {
            limits,
            can_be_ignored,
        })
    })
}

fn cause(failure: &ProbationFailure) -> String {
    let ReaderNeed {
        kind,
        name,
        ms,
        bytes,
    } = &failure.need;
    let figures = [
        ms.map(|ms| format!("its unread records for at least {}", show_duration_ms(ms))),
        bytes.map(|bytes| format!("room for about {} of unread records", about_bytes(bytes))),
    ];
    let mut needed = Vec::from_iter(figures.into_iter().flatten()).join(" and ");
    if needed.is_empty() {
        "the former limits".clone_into(&mut needed);
    }
    let release = match failure.blocked_until_ms {
        None => "the change goes in again when that reader has caught up".to_owned(),
        Some(until_ms) => format!(
            "it has failed {} times, so it stays blocked until {}, or later if a reader needs more again",
            failure.count,
            text::time(until_ms)
        ),
    };
    format!(
        "during its probation, {} needed {needed}; {release}",
        kind.named(name)
    )
}

/// Limits that cover a need. The check adds the safety margin of a stopped reader, and a need is rounded down.
/// No size is advised that the check of this moment would block.
fn sufficient(need: &ReaderNeed, facts: &Facts) -> Vec<SafeLimit> {
    let margin_ms = facts.policy.headroom_ms.unwrap_or(STOPPED_MARGIN_MS);
    let by_age = need.ms.map(|ms| {
        let ms = ms.saturating_add(ms.min(HOUR_MS)).saturating_add(margin_ms);
        let unit_ms = if ms > DAY_MS { DAY_MS } else { HOUR_MS };
        (RETENTION_MS, rounded_up(ms, unit_ms))
    });
    let by_size = need.bytes.map(|bytes| {
        let safe = facts.readers.lowest_safe.iter();
        let safe = safe
            .filter(|limit| limit.key == RETENTION_BYTES)
            .map(|limit| limit.value);
        (RETENTION_BYTES, safe.fold(bytes.saturating_mul(4), i64::max))
    });
    let limits = by_age.into_iter().chain(by_size);
    Vec::from_iter(limits.map(|(key, value)| SafeLimit {
        key: key.to_owned(),
        partition: None,
        value,
    }))
}
