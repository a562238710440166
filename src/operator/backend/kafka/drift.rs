//! Settings that others change on the cluster. They cannot be blocked, only set back before a retention pass.
use std::sync::Arc;

use tidemark_core::contract::{EventKind, Outcome};
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::{CheckedChange, DECIDING_KEYS};
use tidemark_protocol::admin::ConfigEdit;

use super::decide::{OutsideFacts, RepairAction, decide_repair, restore_policy};
use super::other_writers::Rival;
use super::{ClusterStorage, describe};
use crate::backend::storage::StorageError;

/// A change by others of settings that decide what is deleted.
#[derive(Debug)]
struct OutsideChange<'a> {
    /// The overrides of the topic.
    present: &'a Overrides,
    /// The overrides under which it would be as it was.
    former: &'a Overrides,
    /// The change in words.
    description: String,
    /// Taking it back in words.
    repair: &'static str,
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// Who else manages a topic. On a cluster that is only observed, that is no conflict.
    pub(super) fn rival(&self, topic: &str) -> Option<Rival> {
        self.writers
            .rival(topic, self.clock.wall_ms())
            .filter(|_| self.mode.manages())
    }

    /// Reads the overrides of a topic and sets back a lowering by others that the guard blocks, also of a key
    /// that is not declared or to the value of a blocked change. Returns the overrides after that.
    pub(super) async fn check_drift(
        &self,
        topic: &Arc<str>,
        managed: &ManagedTopic,
    ) -> Result<Overrides, StorageError> {
        let mut present = self.changing(topic).overrides().await?;
        let expected = self.writers.expected(topic, &present);
        let undo = undo_of_drift(&expected, &present, managed);
        let mut is_flip = undo.iter().any(|edit| managed.owned_keys.contains(&edit.name));
        if undo.iter().any(decides_deletion) {
            let change = OutsideChange {
                present: &present,
                former: &expected,
                description: format!(
                    "{} on the cluster, not by this Topic",
                    describe(&expected, &present)
                ),
                repair: "the retention limits were restored",
            };
            if let (_, Some(restored)) = Box::pin(self.check_outside(topic, managed, &change)).await? {
                (present, is_flip) = (restored, true);
            }
        }
        if is_flip && self.repairs(topic, managed) {
            self.writers.flipped(topic, self.clock.wall_ms());
        }
        self.writers.expect(topic, &present);
        Ok(present)
    }

    /// Checks the lowered defaults that a topic with these overrides inherits, and pins the former values
    /// where the guard blocks them.
    ///
    /// A pin is an override of the Topic that its manifest does not have. So removing it is a lowering like any
    /// other: pending while a reader would lose records, and applied when none does.
    pub(super) async fn check_defaults(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        present: &Overrides,
    ) -> Result<(), StorageError> {
        let Some(lowered) = self.defaults.unchecked(topic) else {
            return Ok(());
        };
        let with = |mut defaults: Overrides| {
            defaults.extend(present.clone());
            defaults
        };
        let (former, now) = (with(lowered.former), with(lowered.now));
        let change = OutsideChange {
            present,
            former: &former,
            description: format!("{} by a default of the cluster", describe(&former, &now)),
            repair: "the former value is pinned on the topic until no reader loses records without it",
        };
        let (action, pinned) = Box::pin(self.check_outside(topic, managed, &change)).await?;
        self.defaults.checked(topic);
        if let Some(pinned) = pinned {
            self.writers.expect(topic, &pinned);
            let pins = edits(present, &pinned).into_iter().map(|edit| edit.name);
            managed.owned_keys.extend(pins);
            self.topics.put(topic, managed).await?;
            self.emit(EventKind::ReadersChanged, topic, managed, String::new());
        } else if action == RepairAction::Count {
            let message = format!("{}; the guard does not block that", change.description);
            self.emit(EventKind::TopicChanged, topic, managed, message);
        }
        Ok(())
    }

    fn repairs(&self, topic: &str, managed: &ManagedTopic) -> bool {
        self.mode.manages() && managed.owner.is_some() && !managed.paused && !self.writers.is_paused(topic)
    }

    /// Checks a change by others as if it were ours. Returns what was done, and the overrides if they changed.
    async fn check_outside(
        &self,
        topic: &Arc<str>,
        managed: &ManagedTopic,
        change: &OutsideChange<'_>,
    ) -> Result<(RepairAction, Option<Overrides>), StorageError> {
        let (changing, present) = (self.changing(topic), change.present);
        let mut restored = changing.raised(present, change.former).await?;
        let lowers = restored != *present;
        restore_policy(&mut restored, change.former);
        let undo = undo_of_drift(change.former, present, managed);
        let checked = changing.verdict_sharing(&self.checks, CheckedChange::Made(&undo), managed);
        let (is_blocked, why) = match checked.await {
            Ok((verdict, _)) => (Some(verdict.verdict == Outcome::Refused), verdict.message),
            Err(error) => (None, format!("Its readers cannot be checked: {error}")),
        };
        let action = decide_repair(OutsideFacts {
            lowers,
            is_blocked,
            is_reversible: restored != *present,
            repairs: self.repairs(topic, managed),
        });
        let altered = match action {
            RepairAction::Restore => changing
                .alter(&edits(present, &restored))
                .await
                .map(|()| Some(restored)),
            _ => Ok(None),
        };
        if action != RepairAction::Nothing {
            self.metrics.lowered_outside(topic);
        }
        if matches!(action, RepairAction::Warn | RepairAction::Restore) {
            let effect = match altered {
                Ok(Some(_)) => change.repair,
                _ => "the next retention pass may delete unread records",
            };
            let message = format!("{}; {effect}. {why}", change.description);
            self.emit(EventKind::LoweredBehindReader, topic, managed, message);
        }
        Ok((action, altered?))
    }
}

/// The edits that take back what others changed of the keys that are declared or decide what is deleted.
pub(super) fn undo_of_drift(
    expected: &Overrides,
    present: &Overrides,
    managed: &ManagedTopic,
) -> Vec<ConfigEdit> {
    let mut undo = edits(present, expected);
    undo.retain(|edit| decides_deletion(edit) || managed.owned_keys.contains(&edit.name));
    undo
}

fn decides_deletion(edit: &ConfigEdit) -> bool {
    DECIDING_KEYS.contains(&edit.name.as_str())
}
