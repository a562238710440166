//! The part of a verdict's text that is about trim and `maxAge`.
use tidemark_core::contract::{ObservedTrim, Verdict};
use tidemark_core::spec_rules::trim_summary;
use tidemark_core::text;

use super::layout::Layout;

/// Partitions and readers that a table lists; JSON has all.
const MAX_ROWS: usize = 20;

/// What trim deletes and keeps, and that `maxAge` holds.
pub fn summary(verdict: &Verdict) -> Vec<String> {
    let kept = verdict.max_age.iter().filter(|found| found.is_ok());
    let trimmed = verdict.trim.as_deref().map(trim_summary).unwrap_or_default();
    trimmed
        .into_iter()
        .chain(kept.map(|found| found.message.clone()))
        .collect()
}

/// The warnings that the [`summary`] does not have, as sentences.
pub(super) fn other_warnings(verdict: &Verdict) -> impl Iterator<Item = String> {
    let summary = summary(verdict);
    let others = verdict
        .warnings
        .iter()
        .filter(move |warning| !summary.contains(warning));
    others.map(|warning| format!("Warning: {warning}"))
}

/// What trim deletes on each partition, and keeps for each reader.
pub(crate) fn tables(verdict: &Verdict, layout: Layout) -> impl Iterator<Item = String> {
    verdict
        .trim
        .iter()
        .flat_map(move |trim| [partitions(trim, layout), readers(trim, layout)])
}

fn partitions(trim: &ObservedTrim, layout: Layout) -> String {
    let moved = trim
        .partitions
        .iter()
        .filter(|one| one.start_after > one.log_start || one.kept_bytes > 0);
    let rows = moved.map(|one| {
        [
            one.partition.to_string(),
            one.log_start.to_string(),
            one.start_after.to_string(),
            trim.amount(one.bytes),
            trim.amount(one.kept_bytes),
        ]
    });
    listed(
        ["PARTITION", "START NOW", "AFTER TRIM", "TRIMMED", "KEPT"],
        rows.collect(),
        "partitions",
        layout,
    )
}

fn readers(trim: &ObservedTrim, layout: Layout) -> String {
    let rows = trim.readers.iter().map(|reader| {
        [
            format!("{} {}", reader.kind.noun(), text::name(&reader.name)),
            trim.amount(reader.bytes),
        ]
    });
    listed(["COUNTED READER", "KEPT"], rows.collect(), "readers", layout)
}

fn listed<const COLUMNS: usize>(
    headers: [&str; COLUMNS],
    mut rows: Vec<[String; COLUMNS]>,
    what: &str,
    layout: Layout,
) -> String {
    let more = match rows.len().saturating_sub(MAX_ROWS) {
        0 => String::new(),
        more => format!("  and {more} more {what}; -o json lists all\n"),
    };
    rows.truncate(MAX_ROWS);
    layout.table(headers, rows.into_iter(), &[]) + &more
}
