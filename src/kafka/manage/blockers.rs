//! What stops a lowering that the guard allows: the check has gone by a declaration or a clock that is out of date.
use tidemark_core::contract::{NotApplied, Owner, PendingChange, ReadersPolicy, Verdict};
use tidemark_core::decision::{Action, Alteration, Facts, UnknownFact, decide};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::write_intent::WriteIntent;

use super::cluster::Cluster;
use crate::topic::record::TopicRecord;
use crate::trim::TrustedPeriod;
use crate::trim::memory::TrimTime;
use crate::write::Authority;
use crate::write::permit::WriteConditions;

/// What the check of one lowering goes by.
pub(super) struct LoweringBasis<'a> {
    cluster: &'a Cluster,
    owner: Option<Owner>,
    readers: ReadersPolicy,
    change: &'a WriteIntent,
    began_in: Option<TrustedPeriod>,
}

impl<'a> LoweringBasis<'a> {
    pub fn new(cluster: &'a Cluster, record: &TopicRecord, change: &'a WriteIntent) -> Self {
        Self {
            cluster,
            owner: record.owner().cloned(),
            readers: record.policy.readers.clone(),
            began_in: cluster.watched_clock().trusted_period(),
            change,
        }
    }

    /// Why the lowering must not go in now.
    pub(crate) fn blocker(&self) -> Option<NotApplied> {
        let mut unknown = Vec::new();
        if self
            .owner
            .as_ref()
            .is_some_and(|owner| !self.cluster.confirmed.declares(owner, &self.readers))
        {
            let why = "its Topic has not been applied as it is now, or is being deleted";
            unknown.push(UnknownFact::Because(Reason::Progressing, why.to_owned()));
        }
        let period = self.cluster.watched_clock().trusted_period();
        unknown.extend((period.is_none() || period != self.began_in).then_some(UnknownFact::Clock));
        let action = Action::Alter(Alteration::between(&self.change.before, &self.change.after));
        let decision = decide(Facts {
            unknown,
            ..Facts::without_readers("", action, &self.readers)
        });
        (!decision.is_allowed())
            .then(|| NotApplied::new(decision.reason(), decision.verdict().explanation.cause))
    }
}

impl Authority for LoweringBasis<'_> {
    fn write_conditions(&self, topic: &str) -> WriteConditions {
        WriteConditions {
            against_lowering: self.blocker(),
            ..self.cluster.write_conditions(topic)
        }
    }

    /// A clock that is ahead for the check alone may be back before anything else looks at it.
    fn time_of_check(&self, clock: &dyn Clock) -> i64 {
        let now = TrimTime::now(clock);
        self.cluster.clock_watch.lock().observe(now);
        now.wall_ms
    }
}

/// The pending change of a Topic that is invalid, missing or being deleted. It is not checked again, so its verdict is
/// out of date.
pub(super) fn held_back(topic: &str, pending: PendingChange) -> PendingChange {
    let message = format!(
        "{topic}: the pending change is not checked, because its Topic is invalid, missing or being deleted; the Topic's \
         own status says which, as does `tidemark status --data DIR`"
    );
    let verdict = Verdict {
        pending: true,
        changes: pending.verdict.changes,
        ..Verdict::blocked(Reason::Invalid, message)
    };
    PendingChange { verdict, ..pending }
}
