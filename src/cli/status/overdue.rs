//! The topics that are still there although the `deletionDelay` of their deleted Topics is over.
use tidemark_core::retention::matches;
use tidemark_core::telemetry::text;
use tidemark_operator::resource::overdue_deletion::OverdueDeletion;

use super::{StatusView, selects};
use crate::output::table::fitted;
use crate::output::{self, paragraph};

impl StatusView {
    /// Prints those that are asked for, in a table of their own. Returns whether they answer every name, so that nothing
    /// else is to be shown.
    ///
    /// # Errors
    /// Standard output cannot be written.
    pub(crate) fn show_overdue(&self, mut deletions: Vec<OverdueDeletion>) -> anyhow::Result<bool> {
        let is_named = |pattern: &str, deletion: &OverdueDeletion| {
            let (namespace, name) = deletion.owner.split_once('/').unwrap_or_default();
            matches(pattern, &deletion.topic) || selects(pattern, namespace, name)
        };
        deletions.retain(|one| self.names.is_empty() || self.names.iter().any(|name| is_named(name, one)));
        if deletions.is_empty() || !self.is_for_people() {
            return Ok(false);
        }
        let is_all = self.is_of_one() && !self.watch;
        output::show(&(screen(&deletions) + if is_all { "" } else { "\n" }))?;
        Ok(is_all)
    }
}

fn screen(deletions: &[OverdueDeletion]) -> String {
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
