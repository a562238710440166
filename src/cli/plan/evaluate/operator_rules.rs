//! What an apply reports beside the verdict of its storage: health, and other Topics of the same change.
use std::collections::BTreeMap;

use tidemark_core::contract::{Health, Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_operator::source::directory::scan::Key;

use crate::plan::declared::Declared;

/// A Topic on unhealthy storage is not ready, whatever it declares. The exception is a change that deletes
/// records on a full volume or in a damaged log: that can be the remedy, and a pipeline must not stop it.
pub(crate) fn with_health(mut verdict: Verdict, health: &Health) -> Verdict {
    let frees = verdict.partitions.iter().any(|one| one.bytes_freed > 0)
        || verdict.trimmed().iter().any(|one| one.bytes > 0);
    if health.is_healthy() || (matches!(health.reason, Reason::DiskFull | Reason::Corrupt) && frees) {
        return verdict;
    }
    if matches!(verdict.verdict, Outcome::Applied | Outcome::Unchanged) {
        let message = format!(
            "the guard allows it, but the Topic would not be ready: {}",
            health.message
        );
        verdict.refuse(health.reason, message);
    }
    verdict
}

/// Overlay, cluster, and the name as Kafka compares it.
type ClaimedName = (Option<String>, Option<Key>, String);

/// The topics that the Topics planned so far would own, with name and manifest.
#[derive(Debug, Default)]
pub struct ClaimedNames(BTreeMap<ClaimedName, (String, String)>);

impl ClaimedNames {
    /// Refuses a Topic whose topic an earlier one of the same change takes.
    pub fn check(&mut self, declared: &Declared, verdict: Verdict) -> Verdict {
        // A Topic with unenforced rules is applied, so it takes its topic.
        if verdict.verdict == Outcome::Refused && verdict.reason != Reason::AccessNotEnforced {
            return verdict;
        }
        let name = declared.topic.topic_name();
        let key = (
            declared.overlay.clone(),
            declared.topic.cluster(),
            name.replace('.', "_"),
        );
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
        Verdict::blocked(reason, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    #[test]
    fn only_a_change_that_deletes_records_passes_on_a_full_volume() {
        let on = |reason, verdict: &Verdict| {
            let message = String::new();
            with_health(verdict.clone(), &Health { reason, message }).reason
        };
        let mut verdict = examples::three().remove(0).verdict;
        assert_eq!(on(Reason::Corrupt, &verdict), Reason::SlowReader);
        (verdict.verdict, verdict.reason) = (Outcome::Applied, Reason::Applied);
        assert_eq!(on(Reason::ReadOnly, &verdict), Reason::ReadOnly);
        assert_eq!(on(Reason::DiskFull, &verdict), Reason::Applied);
        verdict.partitions.clear();
        assert_eq!(on(Reason::DiskFull, &verdict), Reason::DiskFull);
    }
}
