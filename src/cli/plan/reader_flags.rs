//! `--ignore-group` and its like in the plan of manifests. They are defaults, as `spec.readers` of a KafkaCluster
//! is: groups are added, and a single value of the manifest wins.
//!
//! An apply does not see them, so a change that passes only because of them says so.
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::spec_rules;

use super::manifests::Declared;
use super::planner::{Planner, Question};
use crate::flags::readers::ReaderFlags;

/// A planner that checks with the flags.
pub struct WithReaderFlags<'a, P> {
    pub planner: &'a P,
    pub flags: &'a ReaderFlags,
}

impl<P: Planner> Planner for WithReaderFlags<'_, P> {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        let plain = self.planner.declared(declared).await?;
        if self.flags.is_empty() || plain.verdict == Outcome::Unchanged {
            return Ok(plain);
        }
        let flagged = self.planner.declared(&self.flagged(declared)).await?;
        Ok(compared(flagged, plain, declared))
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        let mut plain = self.planner.deleted(deleted).await?;
        if self.flags.is_empty() || plain.verdict == Outcome::Unchanged {
            return Ok(plain);
        }
        if self.planner.stores_readers() {
            plain.add_not_checked(
                "the flags on readers; a deletion goes by the spec.readers that were applied last",
            );
            return Ok(plain);
        }
        let flagged = self.planner.deleted(&self.flagged(deleted)).await?;
        Ok(compared(flagged, plain, deleted))
    }

    fn cannot_plan(&self, question: &Question) -> Option<String> {
        self.planner.cannot_plan(question)
    }
}

impl<P> WithReaderFlags<'_, P> {
    fn flagged(&self, declared: &Declared) -> Declared {
        let mut flagged = declared.clone();
        let own = &declared.desired.readers;
        let spec = flagged.topic.spec.readers.get_or_insert_default();
        spec.when_none = spec.when_none.or(self.flags.when_none());
        let mut readers = self.flags.over(own.clone());
        readers.headroom_ms = own.headroom_ms.or(readers.headroom_ms);
        readers.when_none = spec.when_none.unwrap_or(own.when_none);
        flagged.desired.readers = readers;
        flagged
    }
}

/// The verdict with the flags, and the changes without them: a flag changes no Topic.
fn compared(mut flagged: Verdict, plain: Verdict, manifest: &Declared) -> Verdict {
    let passes = |verdict: &Verdict| matches!(verdict.verdict, Outcome::Applied | Outcome::Unchanged);
    // What another operator applies, no guard blocks.
    if passes(&flagged) && !passes(&plain) && !manifest.removes_others {
        let warning = format!(
            "it passes only with the flags on readers; an apply reports {} unless spec.readers of the Topic, or of its \
             KafkaCluster, says the same",
            plain.reason
        );
        spec_rules::warn(&mut flagged, warning);
    }
    if let (Some(with_flags), Some(applied)) = (&flagged.trim, &plain.trim)
        && with_flags.readers != applied.readers
        && let Some(sentence) = spec_rules::trim_summary(applied).first()
    {
        let warning = format!("an apply does not see the flags on readers; without them, {sentence}");
        spec_rules::warn(&mut flagged, warning);
    }
    flagged.changes = plain.changes;
    flagged
}
