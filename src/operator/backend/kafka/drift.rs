//! Settings that others change on the cluster. They cannot be refused, only set back before a retention pass.
use std::sync::Arc;

use tidemark_core::contract::{EventKind, Outcome};
use tidemark_core::note::Note;
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::{CheckedChange, DELETING_KEYS};
use tidemark_protocol::admin::ConfigEdit;

use super::clamp::{CLEANUP_POLICY, restore};
use super::other_writers::Rival;
use super::{ClusterStorage, describe};
use crate::backend::storage::StorageError;

impl<C: ClusterClient> ClusterStorage<C> {
    /// Who else manages a topic. On a cluster that is only observed, that is no conflict.
    pub(super) fn rival(&self, topic: &str) -> Option<Rival> {
        self.writers
            .rival(topic, self.clock.wall_ms())
            .filter(|_| self.manages())
    }

    /// Reads the overrides of a topic and sets back a lowering by others that the guard refuses, also of a
    /// key that is not declared or to the value of a blocked change. Returns the overrides after that.
    pub(super) async fn check_drift(
        &self,
        topic: &Arc<str>,
        managed: &ManagedTopic,
    ) -> Result<Overrides, StorageError> {
        let changing = self.changing(topic);
        let mut present = changing.overrides().await?;
        let expected = self.writers.expected(topic, &present);
        let undo = undo_of_drift(&expected, &present, managed);
        let repairs = self.manages() && !managed.paused && !self.writers.is_paused(topic);
        let mut is_flip = undo.iter().any(|edit| managed.owned_keys.contains(&edit.name));
        if undo.iter().any(decides_deletion) {
            let mut raised = changing.raised(&present, &expected).await?;
            let is_lowered = raised != present;
            let refusal = match changing.verdict(CheckedChange::Made(&undo), managed).await {
                Ok((verdict, _)) => (verdict.verdict == Outcome::Refused).then_some(verdict.message),
                Err(error) => is_lowered.then(|| format!("Its readers cannot be checked: {error}")),
            };
            if let Some(refusal) = &refusal {
                let change = describe(&expected, &present);
                let (mut effect, mut altered) = ("the next retention pass may delete unread records", Ok(()));
                // Between `compact` and `delete` neither direction is a raise.
                restore(&mut raised, &expected, CLEANUP_POLICY);
                if repairs && raised != present {
                    altered = changing.alter(&edits(&present, &raised)).await;
                    if altered.is_ok() {
                        (present, is_flip, effect) = (raised, true, "the retention limits were restored");
                    }
                }
                let message = format!("{change} on the cluster, not by this Topic; {effect}. {refusal}");
                self.emit(EventKind::LoweredBehindReader, topic, managed, message);
                altered?;
            }
            if is_lowered || refusal.is_some() {
                self.metrics.lowered_outside(topic);
            }
        }
        if repairs && is_flip {
            self.writers.flipped(topic, self.clock.wall_ms());
        }
        self.writers.expect(topic, &present);
        Ok(present)
    }

    /// Applies of a change only what keeps records longer; against Strimzi, which would undo it, nothing.
    pub(super) async fn raise_only(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        note: &Note,
        rival: &Rival,
    ) -> Result<(), StorageError> {
        if *rival == Rival::Unnamed {
            let after = self.changing(topic).raised(&note.before, &note.after).await?;
            if after != note.before {
                self.change_overrides(
                    topic,
                    managed,
                    &Note {
                        after,
                        ..note.clone()
                    },
                    None,
                )
                .await?;
            }
        }
        Ok(())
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
    DELETING_KEYS.contains(&edit.name.as_str())
}
