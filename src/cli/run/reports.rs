//! Prints or logs the reports of the operator.
use std::collections::HashMap;
use std::io::IsTerminal as _;
use std::sync::{Arc, Mutex, PoisonError};

use tidemark_operator::source::directory::Reporter;
use tidemark_operator::source::{self, SourceReport};
use tidemark_resource::status::TopicStatus;

use super::screen;
use crate::output::{self, show};

/// The last state that was reported of each Topic.
#[derive(Debug, Default)]
struct ReportedStates(HashMap<String, String>);

impl ReportedStates {
    /// A status in which only figures have changed is no news.
    fn is_news(&mut self, report: &SourceReport) -> bool {
        match report {
            SourceReport::Status { topic, status } => {
                let state = state(status);
                self.0.insert(topic.clone(), state.clone()) != Some(state)
            }
            SourceReport::Gone { topic } => {
                self.0.remove(topic);
                true
            }
            _ => true,
        }
    }
}

/// The conditions of a status without their messages, and the limits in force.
fn state(status: &TopicStatus) -> String {
    let conditions = status
        .conditions
        .iter()
        .flatten()
        .flat_map(|one| [one.status.as_str(), one.reason.as_str()]);
    let limits = [&status.retention, &status.retention_size]
        .into_iter()
        .flatten()
        .map(String::as_str);
    Vec::from_iter(conditions.chain(limits)).join(" ")
}

pub(crate) fn reporter() -> Reporter {
    let (reported, is_terminal) = (
        Mutex::new(ReportedStates::default()),
        std::io::stdout().is_terminal(),
    );
    Arc::new(move |report: SourceReport| {
        if !reported
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .is_news(&report)
        {
            return;
        }
        if !is_terminal {
            source::log(&report);
        } else if let Some(line) = screen::line(&report, output::columns()) {
            // The engine goes on where the terminal has gone.
            let _ = show(&format!("{line}\n"));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_condition_is_news_and_a_changed_figure_is_not() {
        let mut reported = ReportedStates::default();
        let news = [("SlowReader", 9), ("SlowReader", 5), ("Applied", 0)].map(|(reason, records)| {
            let status = serde_json::json!({"conditions": [{
                "type": "Ready", "status": "False", "reason": reason, "message": format!("{records} records"),
                "observedGeneration": 1, "lastTransitionTime": "2027-01-01T00:00:00Z",
            }]});
            reported.is_news(&SourceReport::Status {
                topic: "shop/orders".to_owned(),
                status: serde_json::from_value(status).unwrap(),
            })
        });
        assert_eq!(news, [true, false, true]);
    }
}
