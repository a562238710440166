//! Whether a change would delete a record that is younger than `minAge`. Pure: the logs are read through
//! [`TopicLogs`].
use tidemark_core::min_age::{AgeLimits, MinAgeBreach};
use tidemark_core::retention::{ProjectedPartition, Proposed, Rules};

use super::logs::TopicLogs;
use crate::topics::record::Layers;

/// A change of a topic with `minAge`.
pub(crate) struct MinAgeFacts<'a> {
    pub min_age_ms: i64,
    pub now_ms: i64,
    /// The settings before and after it; `None` for a deletion.
    pub settings: Option<(&'a Layers, &'a Layers)>,
    pub data: &'a dyn TopicLogs,
}

impl MinAgeFacts<'_> {
    /// The breach on the first partition that has one.
    pub fn breach(&self, projections: &[ProjectedPartition]) -> Option<MinAgeBreach> {
        projections
            .iter()
            .find_map(|one| self.by_limits(one.partition).or_else(|| self.by_records(one)))
    }

    fn by_limits(&self, partition: i32) -> Option<MinAgeBreach> {
        let limits = |layers: &Layers| {
            let settings = layers.settings(partition).ok()?;
            Some(AgeLimits {
                retention_ms: Rules::from(&settings).age_limit_ms(),
                compaction_lag_ms: settings
                    .cleanup_policy
                    .compact
                    .then_some(settings.min_compaction_lag_ms),
            })
        };
        let (before, after) = self.settings?;
        MinAgeBreach::of_limits(self.min_age_ms, limits(before)?, limits(after)?)
    }

    fn by_records(&self, one: &ProjectedPartition) -> Option<MinAgeBreach> {
        let partition = one.partition;
        let end = match one.proposed {
            Proposed::Rules(_) => one.within_size_limit_from?,
            Proposed::DeleteRecords(offset) if offset >= 0 => offset.min(one.high_watermark),
            Proposed::DeleteRecords(_) => one.high_watermark,
            Proposed::DeleteTopic => one.log_end,
        };
        let since_ms = self.now_ms.saturating_sub(self.min_age_ms).max(0);
        let young = self.data.first_since(partition, since_ms).max(one.log_start)..end;
        let has_data = !young.is_empty() && self.data.last_data(partition, young).is_some();
        has_data.then_some(MinAgeBreach::Records { partition })
    }
}
