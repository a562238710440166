//! The positions of share groups. A start offset is no commit: it stays at 90 after 100 records were accepted.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_kafka_client::{Answers, ClusterClient, OffsetAt, ShareProgress};

use crate::observe::state::LogOffsets;

/// Reads them. A group without a lag is done with all that its log had before the lag was asked for.
pub async fn read(
    client: &impl ClusterClient,
    groups: &BTreeSet<Arc<str>>,
) -> Answers<Arc<str>, ShareProgress> {
    let first = client.share_group_progress(groups).await;
    let with_lag = first.values().flatten().flat_map(|group| group.lags.keys());
    let asked: BTreeMap<_, _> = with_lag.map(|key| (key.clone(), OffsetAt::Latest)).collect();
    if asked.is_empty() {
        return first;
    }
    let ends = client.list_offsets(&asked).await;
    let mut second = client.share_group_progress(groups).await;
    for ShareProgress { positions, lags } in second.values_mut().flatten() {
        for (key, _) in lags.iter().filter(|(_, lag)| **lag == 0) {
            if let (Some(Ok(Some(start))), Some(Ok(Some(end)))) = (positions.get_mut(key), ends.get(key)) {
                *start = end.offset.max(*start);
            }
        }
    }
    second
}

/// The position of a group with this start offset and lag. Below the log start it has lost no more than its lag
/// leaves room for.
pub fn position(start: i64, lag: i64, log: LogOffsets) -> i64 {
    start.max(log.log_start.min(log.high_watermark.saturating_sub(lag)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_records_below_the_log_start_are_no_loss() {
        let log = |log_start| LogOffsets {
            log_start,
            high_watermark: 105,
        };
        assert_eq!(position(90, 5, log(100)), 100);
        assert_eq!(position(90, 5, log(103)), 100);
        assert_eq!(position(90, 15, log(100)), 90);
        assert_eq!(position(90, 5, log(0)), 90, "any five may be left");
    }
}
