//! A table, which keeps the latest value of every key, gets its first limit or trim only with `onLoss: Allow`.
use tidemark_core::settings::Overrides;

use super::{Breach, Checked, Ledger, Sent, TopicLogs, Trim, any_passes};
use crate::log::Limits;
use crate::spec::Terms;
use crate::writes::LAST_READ_MS;

/// Whether a record from before this time is left.
fn has_records(logs: &TopicLogs, before_ms: i64) -> bool {
    logs.iter().any(|log| log.start < log.end_at(before_ms))
}

impl Ledger {
    /// A manager is about to set these overrides, by evidence from `read_ms` on.
    pub fn follow_table(&mut self, logs: &TopicLogs, defaults: Limits, after: &Overrides, read_ms: i64) {
        let Some((set_ms, _, before)) = self.settings.last() else {
            return;
        };
        let (before, after) = (defaults.with(before), defaults.with(after));
        let is_table =
            before.compacts && !before.is_limited() && *set_ms < read_ms && has_records(logs, read_ms);
        self.was_table = (self.was_table || is_table) && !after.compacts && !after.is_limited();
    }

    /// A manager reads a declaration, which may give the table up.
    pub fn declare(&mut self, terms: Terms) {
        self.reports.may_accept |= terms.accepts_loss();
        self.was_table &= !(terms.accepts_loss() && terms.spec.older_than_days.is_some());
    }

    /// Whether these limits may replace those from `before` although no loss is accepted.
    pub(super) fn keeps_table(
        &self,
        sent: &Sent,
        logs: &TopicLogs,
        before: Limits,
        after: Limits,
    ) -> Checked {
        let was_table = self.was_table && !sent.is_command && !self.is_competing_limit(sent, after);
        let is_table = (before.compacts || was_table) && !before.is_limited();
        if is_table && after.is_limited() && has_records(logs, sent.checked_ms) {
            return Err(Breach::LimitedTable.because(format_args!("{after:?}")));
        }
        Ok(())
    }

    /// Whether another client has set these limits, where there were none, after the manager may have read the settings
    /// of a former table ("Limit on a former table").
    fn is_competing_limit(&self, sent: &Sent, limits: Limits) -> bool {
        let values = |limits: Limits| (limits.retention_ms, limits.retention_bytes);
        self.settings.windows(2).any(|change| {
            let ((.., former), (at_ms, author, made)) = (&change[0], &change[1]);
            *at_ms >= sent.checked_ms - LAST_READ_MS
                && *author != Some(sent.process)
                && values(limits.with(former)) == (i64::MAX, i64::MAX)
                && values(limits.with(made)) == values(limits)
        })
    }

    /// Trim skips a topic that is or was compacted.
    pub(super) fn trims_no_table(&self, trim: &Trim, defaults: Limits) -> Checked {
        any_passes(trim.sent.may_have_seen(&self.settings).map(|seen| {
            match defaults.with(seen).compacts || (self.was_table && !trim.sent.is_command) {
                true => Err(Breach::LimitedTable.because("it was trimmed")),
                false => Ok(()),
            }
        }))
    }
}
