//! What no check on a Kafka cluster sees, and where that is worth saying.
//!
//! A note that ends every run is skipped, together with its neighbours. So these standing caveats are shown only where
//! records go, and apart from those that are about one cluster or topic.
use tidemark_core::contract::Outcome;
use tidemark_core::decision::WITHOUT_COMMITS;
use tidemark_core::reason::Reason;

use crate::plan::evaluate::kafka::EXPIRED_GROUPS;
use crate::plan::planned::Planned;

/// The readers that a standing caveat is about, in a few words; `None` for any other caveat.
fn unseen_readers(caveat: &str) -> Option<&'static str> {
    match caveat {
        EXPIRED_GROUPS => Some("groups whose offsets have expired"),
        _ => caveat
            .ends_with(WITHOUT_COMMITS)
            .then_some("readers without commits"),
    }
}

pub(crate) fn is_standing(caveat: &str) -> bool {
    unseen_readers(caveat).is_some()
}

/// Whether a reader that the check does not see can lose records by the change, or is the one that it lacks.
pub(crate) fn concern(one: &Planned) -> bool {
    let verdict = &one.verdict;
    let goes_in = verdict.verdict != Outcome::Refused || verdict.applies_the_rest();
    // Other changes than lower limits, such as those of compaction, have no figure.
    let deletes = match &verdict.lowering {
        Some(effect) => effect.records > 0,
        None => verdict.trim.is_none(),
    };
    verdict.reason == Reason::NoReadersKnown || verdict.trims_records() || (goes_in && deletes)
}

/// The standing caveats of those verdicts that they concern, as one sentence without a full stop.
pub(crate) fn in_brief(listed: &[&Planned]) -> Option<String> {
    let concerned = listed.iter().filter(|one| concern(one));
    let caveats = concerned.flat_map(|one| &one.verdict.explanation.caveats);
    let mut unseen = Vec::new();
    for readers in caveats.filter_map(|caveat| unseen_readers(caveat)) {
        if !unseen.contains(&readers) {
            unseen.push(readers);
        }
    }
    (!unseen.is_empty()).then(|| {
        format!(
            "Not checked: {} (`tidemark explain guarantee`)",
            unseen.join(", and ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::findings::PlanOutput;
    use super::super::layout::Layout;
    use super::super::{markdown, screen};
    use super::*;
    use crate::plan::planned::examples;

    /// Terminal, comment and annotation for a blocked or an allowed lowering on a Kafka cluster.
    fn shown(is_allowed: bool, records: i64) -> [String; 3] {
        let mut one = examples::three().remove(usize::from(is_allowed));
        let effect = serde_json::json!({"records": records, "ofRecords": 100, "bytes": 0, "exact": false});
        one.verdict.lowering = serde_json::from_value(effect).unwrap();
        one.verdict.add_not_checked("mirrors");
        one.verdict.add_not_checked(WITHOUT_COMMITS);
        one.verdict.add_caveat(EXPIRED_GROUPS);
        let (message, output) = (one.message(), PlanOutput::of(vec![one]));
        [
            screen::text(&output, Layout::new(None, false)),
            markdown::document(&output),
            message,
        ]
    }

    #[test]
    fn unseen_readers_are_named_once_and_only_where_records_go() {
        for (is_allowed, records, count) in [(true, 5, 1), (true, 0, 0), (false, 5, 0)] {
            for text in shown(is_allowed, records) {
                assert_eq!(text.matches("readers without commits").count(), count, "{text}");
                assert_eq!(text.matches("offsets have expired").count(), count, "{text}");
                assert_eq!(text.matches("Not checked: mirrors").count(), 1, "{text}");
            }
        }
    }

    #[test]
    fn another_caveat_has_the_last_line_to_itself() {
        let [terminal, ..] = shown(true, 5);
        assert!(terminal.ends_with("\nNot checked: mirrors.\n"), "{terminal}");
    }
}
