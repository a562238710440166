//! What a loss of power has taken from the logs: their offsets are skipped, and reported once.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::EventKind;
use tidemark_core::telemetry::metrics::TopicReader;
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};
use tidemark_log::partition::PartitionLog;
use tidemark_log::threads;

use crate::topics::catalog::TopicState;
use crate::topics::findings;
use crate::topics::record::TopicRecord;
use crate::topics::registry::TopicRegistry;

/// How many partitions, or ranges of lost offsets, an event names.
const MAX_NAMED: usize = 5;

/// Completes the recovery of these topics; called before any client can append to them. Blocks.
pub(super) fn skip_lost_offsets(registry: &TopicRegistry, topics: &[Arc<TopicState>]) {
    let mut logs: Vec<(&TopicRecord, &PartitionLog, i64)> = Vec::new();
    for topic in topics {
        let commits = registry
            .groups
            .highest_commits(&topic.record.name, topic.record.id);
        logs.extend(topic.logs().map(|(_, log)| {
            let known_end = known_end(&commits, log);
            (&topic.record, &**log, known_end)
        }));
    }
    let recovered = logs.iter().filter(|(_, log, _)| {
        log.load_report().recovered_segments > 0 && log.load_report().lost_end.is_none()
    });
    for (record, log, damage) in
        recovered.filter_map(|(record, log, _)| Some((record, log, findings::damage(log)?)))
    {
        registry.events.warn_of_storage(format!(
            "topic {} partition {}: {damage}",
            record.name,
            log.partition()
        ));
    }
    logs.retain(|(_, log, known_end)| {
        *known_end > log.log_end() || log.load_report().lost_end.is_some() || !log.gaps().ranges().is_empty()
    });
    let skipped = threads::map(&logs, threads::FOR_FSYNCS, |(record, log, known_end)| {
        skip_lost(registry, record, log, *known_end)
    });
    let skipping = logs.iter().zip(skipped).filter(|(_, has_skipped)| *has_skipped);
    let mut named = Vec::from_iter(skipping.map(|((record, log, _), _)| {
        format!(
            "{} partition {} from offset {}",
            record.name,
            log.partition(),
            log.log_end()
        )
    }));
    if !named.is_empty() {
        let more = named.len().saturating_sub(MAX_NAMED);
        named.truncate(MAX_NAMED);
        named.extend((more > 0).then(|| format!("and {more} more")));
        let message = format!(
            "these partitions may have lost records, as when a machine fails before a flush or files are removed, \
             and skip their offsets: {}",
            named.join(", ")
        );
        registry.events.warn_of_storage(message);
    }
}

/// Completes the recovery for one log that has been opened again while the engine runs. It had `former_end` before.
pub(super) fn skip_lost_offsets_of(
    registry: &TopicRegistry,
    record: &TopicRecord,
    log: &PartitionLog,
    former_end: i64,
) {
    let known_end = known_end(&registry.groups.highest_commits(&record.name, record.id), log);
    skip_lost(registry, record, log, known_end.max(former_end));
}

/// Returns whether the log has new gaps.
fn skip_lost(registry: &TopicRegistry, record: &TopicRecord, log: &PartitionLog, known_end: i64) -> bool {
    let Some(lost) = log.skip_lost(known_end) else {
        return false;
    };
    if !lost.is_empty() {
        let records = lost.iter().map(|range| range.end.abs_diff(range.start)).sum();
        let all = TopicReader::all(&record.name);
        let loss = NewLoss::of_reader(LossCause::Lost, &all.reader);
        registry.new_losses.add(&record.name, [loss]);
        registry.metrics.reader_lost(all, records);
        let message = lost_message(&record.name, log.partition(), &lost, log.next_offset());
        registry.events.emit(
            EventKind::RecordsLost,
            &record.name,
            record.owner.as_ref(),
            message,
        );
    }
    true
}

/// The highest offset that a group has committed in a log.
fn known_end(commits: &BTreeMap<i32, i64>, log: &PartitionLog) -> i64 {
    commits.get(&log.partition()).copied().unwrap_or(i64::MIN)
}

fn lost_message(topic: &str, partition: i32, lost: &[Range<i64>], next_offset: i64) -> String {
    let named = lost.iter().take(MAX_NAMED);
    let named = Vec::from_iter(named.map(|range| format!("{}-{}", range.start, range.end - 1)));
    format!(
        "topic {topic} partition {partition} has lost at least the records at offsets {}, which were not on disk when \
         its log was recovered; no offset is used again, and the next record gets {next_offset}",
        named.join(", ")
    )
}
