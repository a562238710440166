//! Readers as text: a row for each partition, or one for each reader and topic.
use std::collections::BTreeMap;

use tidemark_core::contract::{ReaderKind, Urgency};
use tidemark_core::text;
use tidemark_core::units::{about_bytes, about_duration_ms, show_duration_ms};

use super::ReaderRow;
use crate::output::list::{Entry, list};
use crate::output::table::fitted;
use crate::output::{BAD, PARTLY, painted};

/// The longest cause in a cell, characters. The notes and JSON have all of it.
const MAX_CAUSE: usize = 100;
/// The columns that a narrow terminal does without, the least important first.
const DISPENSABLE: [&str; 6] = ["PARTITIONS", "KEPT", "POSITION", "LAG", "BEHIND", "STATE"];
const UNKNOWN: &str = "unknown";

/// A row for each reader and partition, in the given order.
pub(crate) fn by_partition(rows: &[ReaderRow], below_ms: Option<i64>, columns: usize) -> String {
    let headers = [
        "TOPIC",
        "PARTITION",
        "READER",
        "POSITION",
        "LAG",
        "BEHIND",
        "HEADROOM",
        "STATE",
    ];
    let cells = |row: &ReaderRow| {
        let cause = row
            .unknown
            .as_ref()
            .map(|cause| text::escaped(&text::truncated(cause, MAX_CAUSE)));
        let state: Vec<String> = row
            .gone
            .then_some("gone")
            .or(row.state.as_deref())
            .or(row.live.map(|is_live| if is_live { "live" } else { "stopped" }))
            .map(text::escaped)
            .into_iter()
            .chain(is_bound(row).then(|| "compacted: lag is an upper bound".to_owned()))
            .chain(
                row.open_transaction
                    .map(|open| format!("before an open transaction of producer {}", open.producer_id)),
            )
            .chain(cause)
            .collect();
        vec![
            text::name(&row.topic),
            row.partition.to_string(),
            text::name(&row.reader),
            number(row.position),
            number(row.lag),
            behind(row),
            headroom(row, below_ms),
            if state.is_empty() {
                "-".to_owned()
            } else {
                state.join("; ")
            },
        ]
    };
    laid_out(
        &headers,
        rows.iter().map(|row| (row, cells(row))).collect(),
        columns,
    )
}

/// A row for each reader and topic, the worst first, and below them why figures are unknown.
pub(crate) fn by_reader(rows: &[ReaderRow], below_ms: Option<i64>, columns: usize) -> String {
    let mut readers: BTreeMap<_, Vec<&ReaderRow>> = BTreeMap::new();
    for row in rows {
        readers
            .entry((&row.cluster, &row.reader, &row.topic, row.live))
            .or_default()
            .push(row);
    }
    let mut readers: Vec<_> = readers
        .into_values()
        .filter_map(|rows| Some((summed(&rows)?, rows)))
        .collect();
    readers.sort_by_key(|(sum, _)| {
        let urgency = Urgency::new(
            sum.lost.unwrap_or(0),
            sum.headroom_ms,
            sum.headroom_unknown,
            sum.lag.unwrap_or(0),
        );
        (!sum.below, sum.ignored, urgency)
    });
    let headers = [
        "READER",
        "TOPIC",
        "STATE",
        "PARTITIONS",
        "LAG",
        "BEHIND",
        "HEADROOM",
    ];
    let cells = readers.iter().map(|(sum, rows)| {
        let known = rows.iter().filter_map(|row| row.lag).fold(0, i64::saturating_add);
        let state = match (sum.ignored, sum.live) {
            (true, _) => "ignored".to_owned(),
            _ if rows.iter().all(|row| row.gone) => "gone".to_owned(),
            (false, Some(true)) => "live".to_owned(),
            (false, Some(false)) => "stopped".to_owned(),
            (false, None) => text::escaped(sum.state.as_deref().unwrap_or("-")),
        };
        let lag = match sum.lag {
            None if known > 0 && !sum.compacted => format!("at least {known}"),
            Some(lag) if is_bound(sum) => format!("at most {lag}"),
            lag => number(lag),
        };
        let (reader, topic) = (text::name(&sum.reader), text::name(&sum.topic));
        (
            sum,
            vec![
                reader,
                topic,
                state,
                rows.len().to_string(),
                lag,
                behind(sum),
                headroom(sum, below_ms),
            ],
        )
    });
    let causes = readers.iter().filter_map(|(_, rows)| {
        let mut unknown = rows.iter().filter_map(|row| Some((row, row.unknown.as_ref()?)));
        let (first, cause) = unknown.next()?;
        let others = match unknown.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let (reader, topic) = (text::name(&first.reader), text::name(&first.topic));
        Some(format!(
            "{reader} on {topic}, partition {}{others}: {}",
            first.partition,
            text::escaped(cause)
        ))
    });
    let transactions = readers.iter().filter_map(|(_, rows)| {
        let (row, open) = rows.iter().find_map(|row| Some((row, row.open_transaction?)))?;
        let finding = open.finding(ReaderKind::Group, &row.reader, row.partition);
        let text = format!("{}: {finding}", text::name(&row.topic));
        Some(Entry::new(text, open.next_step(&row.topic, row.partition)))
    });
    laid_out(&headers, cells.collect(), columns)
        + &list(
            "Unknown",
            causes.map(Entry::from).collect(),
            "--partitions lists all",
        )
        + &list(
            "Open transactions",
            transactions.collect(),
            "--partitions lists all",
        )
}

/// The rows of one reader on one topic as one: sums, and the worst of each other figure.
fn summed(rows: &[&ReaderRow]) -> Option<ReaderRow> {
    let (first, others) = rows.split_first()?;
    let least = |one: Option<i64>, other: Option<i64>| one.into_iter().chain(other).min();
    Some(others.iter().fold((*first).clone(), |sum, row| {
        ReaderRow {
            lag: sum.lag.zip(row.lag).map(|(sum, lag)| sum.saturating_add(lag)),
            is_loss_bound: sum.is_loss_bound || row.is_loss_bound,
            lost: sum.lost.into_iter().chain(row.lost).reduce(i64::saturating_add),
            kept_bytes: sum
                .kept_bytes
                .into_iter()
                .chain(row.kept_bytes)
                .reduce(i64::saturating_add),
            behind_ms: sum.behind_ms.max(row.behind_ms),
            is_age_bound: (sum.behind_ms, sum.is_age_bound)
                .max((row.behind_ms, row.is_age_bound))
                .1,
            headroom_ms: least(sum.headroom_ms, row.headroom_ms),
            headroom_bytes: least(sum.headroom_bytes, row.headroom_bytes),
            at_risk: sum.at_risk || row.at_risk,
            headroom_unknown: sum.headroom_unknown || row.headroom_unknown,
            below: sum.below || row.below,
            ..sum
        }
    }))
}

/// The table. It has the columns CLUSTER and KEPT only where a row has something for them.
fn laid_out(headers: &[&str], rows: Vec<(&ReaderRow, Vec<String>)>, columns: usize) -> String {
    let has_clusters = rows.iter().any(|(row, _)| row.cluster.is_some());
    let has_trim = rows.iter().any(|(row, _)| row.kept_bytes.is_some());
    let after_headroom = headers.iter().take_while(|header| **header != "HEADROOM").count() + 1;
    let line = |mut cells: Vec<String>, cluster: String, kept: String| {
        if has_trim {
            cells.insert(after_headroom, kept);
        }
        if has_clusters {
            cells.insert(0, cluster);
        }
        cells
    };
    let headers = headers.iter().map(|header| (*header).to_owned()).collect();
    let mut lines = vec![line(headers, "CLUSTER".to_owned(), "KEPT".to_owned())];
    for (row, cells) in rows {
        let cluster = text::name(row.cluster.as_deref().unwrap_or("-"));
        lines.push(line(
            cells,
            cluster,
            row.kept_bytes.map_or_else(|| "-".to_owned(), about_bytes),
        ));
    }
    fitted(
        lines,
        &["CLUSTER", "READER", "TOPIC", "STATE"],
        &DISPENSABLE,
        columns,
    )
}

/// Whether gaps of a compacted log may be among the offsets of its lag.
fn is_bound(row: &ReaderRow) -> bool {
    row.compacted && row.lag.is_some_and(|lag| lag > 0)
}

fn number(value: Option<i64>) -> String {
    value.map_or_else(|| UNKNOWN.to_owned(), |value| value.to_string())
}

fn behind(row: &ReaderRow) -> String {
    match (row.behind_ms, row.lag) {
        (Some(ms), lag) if row.is_age_bound || (lag.is_none() && !row.headroom_unknown) => {
            format!("at most {}", about_duration_ms(ms))
        }
        (Some(ms), _) => about_duration_ms(ms),
        (None, Some(0)) => "0s".to_owned(),
        (None, _) => UNKNOWN.to_owned(),
    }
}

fn headroom(row: &ReaderRow, below_ms: Option<i64>) -> String {
    let limits = [
        row.headroom_ms.map(about_duration_ms),
        row.headroom_bytes.map(about_bytes),
    ];
    let limits: Vec<String> = limits.into_iter().flatten().collect();
    let mut parts = vec![match (limits.is_empty(), row.headroom_unknown) {
        (true, true) => UNKNOWN.to_owned(),
        (true, false) => "-".to_owned(),
        (false, true) => format!("{}, partly unknown", limits.join(" or ")),
        (false, false) if (row.lag.is_none() || row.is_age_bound) && !row.below => {
            format!("at least {}", limits.join(" or "))
        }
        (false, false) => limits.join(" or "),
    }];
    parts.extend(row.at_risk.then(|| "at risk".to_owned()));
    parts.extend(row.lost.map(|records| {
        format!(
            "lost {}{records}",
            if row.compacted || row.is_loss_bound {
                "at most "
            } else {
                ""
            }
        )
    }));
    parts.extend(
        below_ms
            .filter(|_| row.below)
            .map(|ms| format!("below {}", show_duration_ms(ms))),
    );
    match parts.len() {
        1 if row.headroom_unknown => painted(PARTLY, &parts.concat()),
        1 => parts.concat(),
        _ => painted(BAD, parts.join(", ").trim_start_matches("-, ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(reader: &str, partition: i32, lag: i64, hours_left: i64) -> ReaderRow {
        ReaderRow {
            topic: "orders".to_owned(),
            partition,
            reader: reader.to_owned(),
            position: Some(1),
            lag: Some(lag),
            behind_ms: Some((24 - hours_left) * 3_600_000),
            headroom_ms: Some(hours_left * 3_600_000),
            live: Some(reader == "billing"),
            ..ReaderRow::default()
        }
    }

    #[test]
    fn a_loss_without_a_headroom_stands_alone() {
        let mut lost = row("export", 0, 0, 0);
        (lost.headroom_ms, lost.lost) = (None, Some(40));
        assert_eq!(headroom(&lost, None), painted(BAD, "lost 40"));
    }

    #[test]
    fn a_reader_is_one_row_with_its_worst_partition_and_its_unknown_ones() {
        let offline = ReaderRow {
            lag: None,
            behind_ms: None,
            headroom_ms: None,
            unknown: Some("no leader".to_owned()),
            headroom_unknown: true,
            ..row("audit", 1, 0, 0)
        };
        let lost = ReaderRow {
            lost: Some(6),
            below: true,
            ..row("export", 0, 2, 1)
        };
        let rows = [
            row("audit", 0, 1, 23),
            offline,
            row("billing", 0, 5, 20),
            row("billing", 1, 7, 2),
            lost,
        ];
        assert_eq!(
            anstream::adapter::strip_str(&by_reader(&rows, Some(7_200_000), 100)).to_string(),
            "\
READER    TOPIC    STATE     PARTITIONS   LAG          BEHIND   HEADROOM
export    orders   stopped   1            2            23h      1h, lost 6, below 2h
audit     orders   stopped   2            at least 1   1h       23h, partly unknown
billing   orders   live      2            12           22h      2h

Unknown
  audit on orders, partition 1: no leader
"
        );
    }
}
