//! A verdict as text: the records that would be deleted, and their readers.
use std::fmt::Write;

use tidemark_core::contract::{Outcome, PartitionVerdict, ReaderAtRisk, ReaderKind, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::text;
use tidemark_core::units;

use crate::output;
use crate::output::table::table;
use crate::output::{BAD, GOOD, PARTLY, painted};

/// What `tidemark plan` prints about one topic.
///
/// Sentences are broken to `columns`, where that is known.
pub fn verdict(topic: &str, verdict: &Verdict, columns: Option<usize>) -> String {
    let fitted = |sentence: &str| {
        columns.map_or_else(
            || sentence.to_owned(),
            |columns| output::wrapped("", sentence, columns),
        )
    };
    let mut text = String::new();
    let _ = match verdict.verdict {
        Outcome::Applied if !verdict.readers_at_risk.is_empty() => {
            writeln!(
                text,
                "{topic}: {} ({})",
                painted(PARTLY, "applies and deletes unread records"),
                verdict.reason
            )
        }
        Outcome::Applied | Outcome::Unchanged if verdict.reason == Reason::Applied => {
            writeln!(text, "{topic}: {}", headline(verdict.verdict))
        }
        outcome => writeln!(text, "{topic}: {} ({})", headline(outcome), verdict.reason),
    };
    if !verdict.message.is_empty() {
        let _ = writeln!(text, "{}", fitted(&verdict.message));
    }
    let moved: Vec<[String; 5]> = verdict.partitions.iter().map(partition).collect();
    if !moved.is_empty() {
        let headers = [
            "PARTITION",
            "START NOW",
            "START AFTER",
            "RECORDS GONE",
            "BYTES GONE",
        ];
        let _ = write!(text, "\n{}", indented(&table(headers, &moved)));
    }
    let at_risk: Vec<[String; 6]> = verdict.readers_at_risk.iter().map(reader).collect();
    if !at_risk.is_empty() {
        let has_details = at_risk.iter().any(|[.., why]| !why.is_empty());
        let why = if has_details { "WHY" } else { "" };
        let headers = [
            "READER",
            "PARTITION",
            "POSITION",
            "RECORDS LOST",
            "BEHIND BY",
            why,
        ];
        let _ = write!(text, "\n{}", indented(&table(headers, &at_risk)));
    }
    if verdict.more_readers_at_risk > 0 {
        let _ = writeln!(text, "  and {} more readers", verdict.more_readers_at_risk);
    }
    for part in &verdict.not_applied {
        let sentence = format!("Not applied: {} ({})", part.message, part.reason);
        let _ = writeln!(text, "\n{}", fitted(&sentence));
    }
    text
}

fn headline(outcome: Outcome) -> String {
    let (style, words) = match outcome {
        Outcome::Applied => (GOOD, "applies safely"),
        Outcome::Unchanged => (GOOD, "changes nothing"),
        Outcome::Refused => (BAD, "would be refused"),
        Outcome::Clamped => (PARTLY, "would be applied in part"),
    };
    painted(style, words)
}

fn partition(partition: &PartitionVerdict) -> [String; 5] {
    [
        partition.partition.to_string(),
        partition.log_start.to_string(),
        if partition.exact {
            partition.would_be_start.to_string()
        } else {
            format!("at most {}", partition.would_be_start)
        },
        partition
            .would_be_start
            .saturating_sub(partition.log_start)
            .max(0)
            .to_string(),
        if partition.exact {
            units::about_bytes(partition.bytes_freed)
        } else {
            "unknown".to_owned()
        },
    ]
}

fn reader(reader: &ReaderAtRisk) -> [String; 6] {
    let kind = match reader.kind {
        ReaderKind::Group => "group",
        ReaderKind::Required => "required group",
        ReaderKind::Fetcher => "fetcher",
        ReaderKind::Share => "share group",
        ReaderKind::Declared => "declared",
    };
    [
        format!("{kind} {}", text::name(&reader.name)),
        reader.partition.to_string(),
        reader
            .position
            .map_or_else(|| "unknown".to_owned(), |position| position.to_string()),
        reader.records_at_risk.to_string(),
        reader
            .behind_ms
            .map_or_else(String::new, units::about_duration_ms),
        reader.detail.clone().unwrap_or_default(),
    ]
}

fn indented(table: &str) -> String {
    table.lines().map(|line| format!("  {line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::InForce;

    use super::*;

    #[test]
    fn a_refusal_names_reader_position_and_loss() {
        let refused = Verdict {
            verdict: Outcome::Refused,
            reason: Reason::SlowReader,
            message: "group billing would lose 350 records".to_owned(),
            readers_checked: 1,
            partitions: vec![PartitionVerdict {
                partition: 0,
                log_start: 0,
                would_be_start_in_force: 0,
                would_be_start: 600,
                would_be_start_at_least: None,
                bytes_freed: 3 << 20,
                exact: true,
            }],
            readers_at_risk: vec![ReaderAtRisk {
                kind: ReaderKind::Group,
                name: "billing".to_owned(),
                partition: 0,
                position: Some(250),
                records_at_risk: 350,
                records_at_least: None,
                behind_ms: Some(8 * 86_400_000),
                detail: None,
                certain: true,
            }],
            more_readers_at_risk: 2,
            ignored: Vec::new(),
            in_force: InForce::default(),
            pending: false,
            created: false,
            topic_id: String::new(),
            partition_count: 1,
            not_applied: Vec::new(),
            changes: Vec::new(),
            lowest_safe: Vec::new(),
            warnings: Vec::new(),
            not_checked: Vec::new(),
            closest_reader: None,
        };
        let expected = "\
orders: would be refused (SlowReader)
group billing would lose 350 records

  PARTITION   START NOW   START AFTER   RECORDS GONE   BYTES GONE
  0           0           600           600            3.0 MiB

  READER          PARTITION   POSITION   RECORDS LOST   BEHIND BY
  group billing   0           250        350            8d
  and 2 more readers
";
        let shown = verdict("orders", &refused, None);
        assert_eq!(anstream::adapter::strip_str(&shown).to_string(), expected);
    }
}
