//! A partition at the end of the safety margin of a stopped reader.
use tidemark_kafka_client::TopicPartition;

use super::partition_logs::ObservedLog;
use super::stopped::StoppedCheck;
use crate::error::PlanError;

impl StoppedCheck<'_> {
    /// The log as the longer safety margin finds it.
    pub fn log(&self, key: &TopicPartition, log: &ObservedLog) -> Result<ObservedLog, PlanError> {
        let first_kept = self.first_kept.get(key).cloned().unwrap_or(Ok(None));
        let first_kept = first_kept.map_err(|error| PlanError::Topic(key.to_string(), error))?;
        let mut later = ObservedLog {
            first_kept_ms: first_kept.and_then(|listed| listed.timestamp_ms),
            first_uncleaned: None,
            ..*log
        };
        later.bounds.first_kept = first_kept.map(|listed| listed.offset);
        // What a size limit in force takes within the day is no loss to the change. No peak lasts that long, so the
        // steady rate counts.
        if self.prover.change.size {
            let steady = log
                .bytes_per_second
                .saturating_mul(self.prover.headroom_ms / 1_000);
            later.bounds.arrivals_bytes = log.bounds.arrivals_bytes.max(steady);
        }
        Ok(later)
    }
}
