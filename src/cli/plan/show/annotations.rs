//! What a plan marks at a line of a manifest, for GitHub's annotations and for SARIF.
use tidemark_core::contract::{Attention, Outcome};
use tidemark_core::reason::Reason;

use crate::plan::planned::Planned;

/// One finding at a line.
#[derive(Debug)]
pub struct LineFinding {
    /// `error` or `warning`, in both formats.
    pub level: &'static str,
    pub reason: Reason,
    pub line: usize,
}

/// The Topics that have a finding, each with it.
pub(super) fn line_findings(planned: &[Planned]) -> impl Iterator<Item = (&Planned, LineFinding)> {
    planned.iter().filter_map(|one| Some((one, line_finding(one)?)))
}

/// The finding of one Topic: a blocked change, else a broken `maxAge`, else a trim that starts or changes,
/// else a deletion or a warning. The message of its verdict has the others among its warnings.
fn line_finding(one: &Planned) -> Option<LineFinding> {
    let (level, reason, line) = match (one.verdict.verdict, one.verdict.broken_max_age()) {
        (Outcome::Refused, _) | (Outcome::Clamped, Some(_)) => ("error", one.reason(), one.line_of_change()),
        (Outcome::Clamped, None) => ("warning", one.reason(), one.line_of_change()),
        (_, Some(_)) => ("error", one.reason(), one.line_of("maxAge")),
        (_, None) => match (&one.verdict.trim, one.attention()) {
            (Some(trim), _) if !one.verdict.warnings.is_empty() => {
                ("warning", trim.reason, one.line_of("trim.olderThan"))
            }
            (_, Attention::Deletion | Attention::Warning) => ("warning", one.reason(), one.line_of_change()),
            _ => return None,
        },
    };
    Some(LineFinding { level, reason, line })
}
