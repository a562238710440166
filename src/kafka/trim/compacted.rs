//! A table stays a table, where the check of a lowering cannot tell: trim lowers no setting, and a topic that is no
//! longer compacted does not show that it was.
use std::sync::Arc;

use tidemark_core::keys::CLEANUP_POLICY;
use tidemark_core::retention::KeyRetentionChange;
use tidemark_core::settings::Overrides;
use tidemark_kafka_client::ClusterClient;
use tidemark_protocol::admin::ConfigEdit;

use crate::PlanError;
use crate::check::deciding::DecidingSettings;
use crate::observe::settings::ClusterSettings;
use crate::observe::state::ClusterState;

/// A change of a topic that may be a table.
#[derive(Debug, Clone, Copy)]
pub struct TableEdit<'a> {
    pub topic: &'a Arc<str>,
    /// The overrides that the edits apply to. A broker that lags reports former ones.
    pub before: &'a Overrides,
    pub edits: &'a [ConfigEdit],
    /// Whether it was compacted and has had no limit since.
    pub was_compacted: bool,
    /// Whether it has `trim` afterwards.
    pub trims: bool,
}

impl TableEdit<'_> {
    /// Whether [`effect`](Self::effect) can be anything.
    pub(crate) fn may_matter(&self) -> bool {
        self.was_compacted || self.edits.iter().any(|edit| edit.name == CLEANUP_POLICY)
    }

    /// Returns what the edit does to the topic. The first limit of one that is still compacted is left to the check of
    /// the lowering. An empty topic may get any limit, but it is `Uncompacted` too: records can come before the write.
    ///
    /// # Errors
    /// When no broker returns its settings.
    pub async fn effect(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
    ) -> Result<KeyRetentionChange, PlanError> {
        let has_records = !is_empty(state, self.topic);
        let (was_compacted, trims) = (self.was_compacted && has_records, self.trims && has_records);
        if !self.may_matter() {
            return Ok(KeyRetentionChange::None);
        }
        let settings = ClusterSettings::read_one(client, state, self.topic).await;
        let settings = settings.map_err(|error| PlanError::Topic(self.topic.to_string(), error))?;
        let mut found = KeyRetentionChange::None;
        for broker in &settings.with_overrides(&Arc::new(self.before.clone())).brokers {
            let before = DecidingSettings::parse(broker)?;
            let after = DecidingSettings::parse(&broker.edited(self.edits))?.replacing(&before);
            let (before, after) = (before.key_retention(), after.key_retention());
            if KeyRetentionChange::between(before, false, after, false) == KeyRetentionChange::FirstLimit {
                continue;
            }
            match KeyRetentionChange::between(before, was_compacted, after, trims) {
                KeyRetentionChange::FirstLimit => return Ok(KeyRetentionChange::FirstLimit),
                KeyRetentionChange::Uncompacted => found = KeyRetentionChange::Uncompacted,
                KeyRetentionChange::None => {}
            }
        }
        Ok(found)
    }
}

/// Returns whether `state` shows every partition of the topic, and no record in any.
pub fn is_empty(state: &ClusterState, topic: &Arc<str>) -> bool {
    let logs = state.logs_of(topic);
    let empty = logs.iter().filter(|(_, log)| log.log_start >= log.high_watermark);
    state
        .metadata(topic)
        .is_some_and(|found| empty.count() == found.partitions.len())
}
