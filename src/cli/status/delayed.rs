//! The topics whose Topics are deleted, and which stay for their `deletionDelay`.
use tidemark_core::text;
use tidemark_core::units::about_duration_ms;

use crate::output;
use crate::output::table::{fitted, headed};

/// The deletion of a topic that has no Topic any more.
#[derive(Debug, Clone)]
pub(crate) struct DelayedDeletion {
    pub topic: String,
    /// `namespace/name` of the deleted Topic.
    pub owner: String,
    /// When the delay ends, ms.
    pub due_ms: i64,
}

pub(super) fn screen(deletions: &[DelayedDeletion], now_ms: i64) -> String {
    let headers = ["PENDING DELETION", "DELETED TOPIC RESOURCE", "WAITS FOR"];
    let cells = |one: &DelayedDeletion| {
        let waits_for = match one.due_ms.saturating_sub(now_ms) {
            ..=0 => "the check of its readers".to_owned(),
            left_ms => format!("deletionDelay, {} more", about_duration_ms(left_ms)),
        };
        [text::escaped(&one.topic), text::escaped(&one.owner), waits_for]
    };
    let rows = headed(headers, deletions.iter().map(cells));
    let columns = output::columns().unwrap_or(usize::MAX);
    fitted(rows, &headers[..2], &headers[1..2], columns) + "\nTo keep such a topic, apply its Topic again.\n"
}
