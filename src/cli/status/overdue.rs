//! The topics that are still there although the `deletionDelay` of their deleted Topics is over.
use tidemark_core::telemetry::text;
use tidemark_operator::resource::overdue_deletion::OverdueDeletion;

use crate::output::table::fitted;
use crate::output::{self, paragraph};

pub(super) fn screen(deletions: &[OverdueDeletion]) -> String {
    let headers = ["OVERDUE DELETION", "DELETED TOPIC RESOURCE", "REASON"];
    let rows = deletions.iter().map(|one| {
        [&one.topic, &one.owner, &one.reason]
            .map(|cell| text::escaped(cell))
            .to_vec()
    });
    let lines = std::iter::once(headers.map(str::to_owned).to_vec()).chain(rows);
    let table = fitted(
        lines.collect(),
        &headers[..2],
        &headers[1..2],
        output::columns().unwrap_or(usize::MAX),
    );
    let messages = deletions
        .iter()
        .map(|one| format!("\n{}", paragraph("", &text::escaped(&one.message))));
    table + &messages.collect::<String>()
}
