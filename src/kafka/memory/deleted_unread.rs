//! What a change of settings has cost the readers while it was in force.
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::{CountedPosition, Impact, Reader, counted_readers};
use tidemark_core::text::shortened;
use tidemark_core::write_intent::NotedLog;

use super::markers::TrailingMarkers;
use crate::observe::state::ClusterState;

/// Records that were deleted before a reader had read them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedUnread {
    /// The reader.
    pub reader: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// How many, as a span of offsets.
    pub records: i64,
    /// Whether the reader is below every position that was proved safe: it moved back after the check.
    pub moved_back: bool,
}

impl fmt::Display for DeletedUnread {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (reader, partition, records) = (shortened(&self.reader), self.partition, self.records);
        write!(
            formatter,
            "group {reader}, partition {partition}: up to {records} records"
        )
    }
}

/// The largest of these losses in words.
pub(crate) fn describe_losses(lost: &[DeletedUnread]) -> String {
    let largest: Vec<String> = lost.iter().take(5).map(ToString::to_string).collect();
    format!("unread records were deleted: {}", largest.join("; "))
}

/// What has to be stored of a check for [`lost_by`].
pub(crate) fn checked_logs(state: &ClusterState, topic: &Arc<str>, impact: &Impact) -> Vec<NotedLog> {
    let bounds = impact
        .partitions
        .iter()
        .map(|found| (found.partition, found.would_be_start));
    let bounds: BTreeMap<i32, i64> = bounds.collect();
    let logs = state.logs_of(topic).into_iter().map(|(partition, log)| NotedLog {
        log_start: log.log_start,
        safe_from: bounds.get(&partition).copied().unwrap_or(log.log_start),
    });
    logs.collect()
}

/// What was deleted behind these readers of `topic` since its logs were `checked`, the most first, without the
/// offsets that are known to be `markers`; `None` where a reader or a log is unknown.
pub(crate) fn lost_by(
    readers: Vec<Reader>,
    (checked, markers): (&[NotedLog], &TrailingMarkers),
    state: &ClusterState,
    topic: &Arc<str>,
    policy: &ReadersPolicy,
) -> Option<Vec<DeletedUnread>> {
    let readers = counted_readers(readers, policy);
    let logs: BTreeMap<_, _> = state.logs_of(topic).into_iter().collect();
    let mut lost = Vec::new();
    for (partition, before) in (0..).zip(checked) {
        let log = logs.get(&partition)?;
        if log.log_start > before.log_start && !state.groups.incomplete.is_empty() {
            return None;
        }
        lost.extend(readers.iter().filter_map(|reader| {
            let CountedPosition::At(position) = reader.counted_position(partition, log.high_watermark)?
            else {
                return None;
            };
            let next = position.max(before.log_start);
            markers
                .leave_records_in(partition, &(next..log.log_start))
                .then(|| DeletedUnread {
                    reader: Arc::clone(&reader.reader.name),
                    partition,
                    records: log.log_start.saturating_sub(next),
                    moved_back: next < before.safe_from,
                })
        }));
    }
    lost.sort_by_key(|lost| std::cmp::Reverse(lost.records));
    (!checked.is_empty()).then_some(lost)
}
