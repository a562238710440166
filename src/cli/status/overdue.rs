//! The topics that are still there although the `deletionDelay` of their deleted Topics is over.
use tidemark_core::text;
use tidemark_resource::overdue_deletion::OverdueDeletion;

use crate::output::table::{fitted, headed};
use crate::output::{self, paragraph};

pub(super) fn screen(deletions: &[OverdueDeletion]) -> String {
    let headers = ["OVERDUE DELETION", "DELETED TOPIC RESOURCE", "REASON"];
    let cells = |one: &OverdueDeletion| [&one.topic, &one.owner, &one.reason].map(|cell| text::escaped(cell));
    let rows = headed(headers, deletions.iter().map(cells));
    let columns = output::columns().unwrap_or(usize::MAX);
    let table = fitted(rows, &headers[..2], &headers[1..2], columns);
    let messages = deletions
        .iter()
        .map(|one| format!("\n{}", paragraph("", &text::escaped(&one.message))));
    table + &messages.collect::<String>()
}
