//! The probation in the record of a topic.
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, ProbationFailure};
use tidemark_core::keys::effects::limits;
use tidemark_core::probation::Probation;
use tidemark_core::settings::Overrides;
use tidemark_core::write_intent::WriteIntent;

use super::record::TopicRecord;
use crate::observe::state::ClusterState;
use crate::probation::limits::higher_of;
use crate::probation::readers_and_logs;
use crate::register::TopicEntry;

impl TopicRecord {
    /// A `change` has come into force, and `state` has its readers. Only a Topic has a manager that follows them, and
    /// an accepted loss ends every probation, so that a full disk has a way out.
    pub(crate) fn begin_probation(
        &mut self,
        topic: &Arc<str>,
        change: &WriteIntent,
        state: &ClusterState,
        now_ms: i64,
    ) {
        // Another client may have raised a limit since a clamp began.
        let former = higher_of(
            &limits(self.clamped_from().unwrap_or(&change.before)),
            &change.before,
        );
        if self.readers_for_check().on_loss == OnLoss::Allow {
            self.remembered.probation = None;
        } else if self.owner().is_some() && former != limits(&change.after) {
            let (counted, logs) = readers_and_logs(state, topic, &self.policy.readers);
            self.remembered.probation.get_or_insert_default();
            self.edit_probation(|probation| probation.begin(former, (&counted, &logs), now_ms, higher_of));
        }
    }

    /// Nothing follows the readers of a Topic that is paused or gone.
    pub(crate) fn can_be_on_probation(&self) -> bool {
        self.owner().is_some() && !self.paused
    }

    /// The probation that it has yet to take over from the `entry` of a predecessor. Once this process has changed the
    /// topic or is told to accept a loss, it knows better. A change that is blocked again gets a new check instead.
    pub(crate) fn inherited_probation(
        &self,
        entry: &TopicEntry,
        now_ms: i64,
    ) -> Option<Probation<Overrides>> {
        let is_untouched = self.remembered.probation.is_none()
            && self.last_applied_ms.is_none()
            && self.remembered.acceptances.is_empty()
            && self.policy.readers.on_loss != OnLoss::Allow;
        let probation = (is_untouched && self.can_be_on_probation()).then(|| entry.probation_at(now_ms))?;
        probation.filter(|one| one.blocking().is_none())
    }

    /// Changes its probation, if it has one, and drops one that is over.
    pub(crate) fn edit_probation(&mut self, edit: impl FnOnce(&mut Probation<Overrides>)) {
        self.remembered.probation.take_if(|probation| {
            edit(probation);
            probation.is_empty()
        });
    }

    /// The failure that bears on the check of these declared settings.
    pub(crate) fn failed_probation(&self, declared: &Overrides) -> Option<Box<ProbationFailure>> {
        self.remembered.probation.as_ref()?.failure_of(&limits(declared))
    }

    /// Whether its limits rise with the readers of a probation that has failed.
    pub(crate) fn follows_failure(&self) -> bool {
        let probation = self.remembered.probation.as_ref();
        self.change.clamp.is_some()
            && self.owner().is_some()
            && probation.is_some_and(|one| one.blocking().is_some())
    }

    /// Whether the declared settings that are being checked are in force only because their raise has not arrived.
    pub(crate) fn awaits_raise(&self) -> bool {
        self.follows_failure() && self.readers_for_check().history.failed_probation.is_some()
    }

    /// The settings that its Topic has declared, on a topic that has the `present` overrides and no pending change.
    pub(crate) fn declared_among(&self, present: &Overrides) -> Overrides {
        let mut declared = present.clone();
        declared.retain(|key, _| self.owned_keys.contains(key));
        declared.extend(Overrides::clone(&self.remembered.applied));
        declared
    }
}
