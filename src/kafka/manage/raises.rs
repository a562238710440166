//! Raises the limits of a topic while it is unknown what protects it.
use std::sync::Arc;

use tidemark_core::contract::{DesiredTopic, EventKind};
use tidemark_core::storage::StorageError;
use tokio::time::Instant;

use super::{Manager, known_topic};
use crate::edits::{edits, restore};
use crate::topic::change::intent;
use crate::topic::settings::CompetingWriter;

impl Manager {
    /// Ends a clamp, which cannot follow its readers now, and applies the declared limits that keep records longer.
    /// Returns whether settings may have changed.
    pub(super) async fn raise(&self, topic: &str, desired: &DesiredTopic) -> Result<bool, StorageError> {
        let (_lock, topic) = (self.lock_for_change(topic).await, &Arc::from(topic));
        let cluster = &self.cluster;
        let mut record = cluster.topics().record(topic);
        let state = cluster.observer.state_with(topic).await?;
        cluster.mode.identify(cluster.client(), &state).await?;
        let is_ours = record.owner().is_some()
            && record.owner() == desired.owner.as_ref()
            && !matches!(cluster.competitor(topic), Some(CompetingWriter::KafkaTopic(_)));
        if !is_ours || !cluster.mode.manages() || known_topic(&state, topic)?.is_none() {
            return Ok(false);
        }
        self.finish_unverified(topic, &mut record).await?;
        // An alteration would make what others have changed the expected settings.
        cluster.check_overrides(topic, &record).await?;
        let was_clamped = record.change.clamp.is_some();
        self.unclamp(topic, &mut record).await?;
        let read_at = Instant::now();
        let before = cluster.newest_overrides(topic).await?;
        let after = record.overrides_after(&before, &desired.config);
        let declared = intent(before, after);
        let Some((permit, after)) = cluster.changing(topic).permit_raises(&declared, read_at).await? else {
            return Ok(was_clamped);
        };
        let raised = intent(declared.before, after);
        let verdict = self.send_raise(&mut record, &raised, permit).await?;
        for edit in edits(&raised.before, &raised.after) {
            restore(&mut record.remembered.applied, &raised.after, &edit.name);
            record.owned_keys.insert(edit.name);
        }
        cluster.topics().store(topic, &record).await?;
        cluster.emit(EventKind::Applied, topic, &record, verdict.message);
        Ok(true)
    }
}
