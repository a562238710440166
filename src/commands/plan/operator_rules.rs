//! What an apply reports and storage cannot know: the pause annotation, and other Topics of the same change.
use std::collections::BTreeMap;

use super::manifests::Declared;
use crate::operator::plan::PAUSED_MESSAGE;
use crate::resource::contract::{Outcome, Verdict};
use crate::resource::reason::Reason;

/// The verdict on a paused Topic, which is ready only if what it declares is in force already.
pub fn paused(verdict: Verdict, is_in_force: bool) -> Verdict {
    let (outcome, reason) = match verdict.reason {
        Reason::Conflict | Reason::Immutable => return verdict,
        _ if is_in_force => (Outcome::Unchanged, Reason::Applied),
        _ => (Outcome::Refused, Reason::Paused),
    };
    Verdict {
        changes: verdict.changes,
        ..Verdict::of(outcome, reason, PAUSED_MESSAGE.to_owned())
    }
}

/// The topics that the Topics planned so far would own: name and manifest, by the name as Kafka compares it.
#[derive(Debug, Default)]
pub struct ClaimedNames(BTreeMap<String, (String, String)>);

impl ClaimedNames {
    /// Refuses a Topic whose topic an earlier one of the same change takes.
    pub fn check(&mut self, declared: &Declared, verdict: Verdict) -> Verdict {
        if verdict.verdict == Outcome::Refused || declared.topic.cluster().is_some() {
            return verdict;
        }
        let name = declared.topic.topic_name();
        let key = name.replace('.', "_");
        let Some((other, place)) = self.0.get(&key) else {
            let place = format!("{}:{}", declared.file, declared.line);
            self.0.insert(key, (name.to_owned(), place));
            return verdict;
        };
        let reason = if other == name {
            Reason::Conflict
        } else {
            Reason::NameCollision
        };
        let message = format!(
            "{name}: {place} declares topic {other}; only the Topic that is applied first gets its topic"
        );
        Verdict::of(Outcome::Refused, reason, message)
    }
}
