//! `kafka-transactions.sh`.
use crate::support::kafka::tool_on;

/// The columns whose values are ids or times of one broker.
const OWN_COLUMNS: [&str; 3] = [
    "ProducerId",
    "CurrentTransactionStartTimeMs",
    "TransactionDurationMs",
];

/// The rows that it prints, sorted and without [`OWN_COLUMNS`].
#[track_caller]
pub fn rows(bootstrap: &str, arguments: &str) -> Vec<String> {
    let printed = tool_on(bootstrap, "org.apache.kafka.tools.TransactionsCommand")
        .args(arguments.split(' '))
        .run();
    let mut lines = printed.lines();
    let titles: Vec<&str> = lines.next().unwrap_or_default().split_whitespace().collect();
    let row = |line: &str| {
        let cells = titles.iter().zip(line.split_whitespace());
        let cells: Vec<&str> = cells
            .filter(|(title, _)| !OWN_COLUMNS.contains(title))
            .map(|(_, cell)| cell)
            .collect();
        cells.join(" ")
    };
    let mut rows: Vec<String> = lines.map(row).collect();
    rows.sort();
    rows
}
