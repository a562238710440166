//! One trim on the engine. The readers are watched from here and a single request deletes, so a process that is killed
//! leaves nothing on.
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tidemark_core::contract::{PartitionTrim, TrimOnce, TrimmedOnce};
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::trim::TrimRecord;
use tidemark_kafka::manage::once::{TrimEnd, pause_for};
use tidemark_operator::backend::engine::segment;
use tokio_util::sync::CancellationToken;

use super::{EngineApplier, failed, freed_within_ms};
use crate::apply::Candidate;

/// A topic whose readers are watched.
struct Watched<'a> {
    one: &'a Candidate,
    /// By partition, the offset below which the records were confirmed to go, and have been read at every look.
    below: BTreeMap<i32, i64>,
    /// When the first look had been answered.
    since: Option<Instant>,
}

/// Without any offset, it only looks.
async fn request(
    applier: &EngineApplier,
    one: &Candidate,
    below: BTreeMap<i32, i64>,
) -> Result<TrimmedOnce, StorageError> {
    let desired = &one.plan.desired;
    let request = TrimOnce {
        topic_id: one.topic_id.clone(),
        older_than_ms: desired.trim.map_or(i64::MAX, |trim| trim.older_than_ms),
        readers: desired.readers.clone(),
        below,
    };
    let path = format!("/v1/topics/{}/trim", segment(one.topic()));
    applier.patient.post(&path, Some(&request)).await
}

/// As [`Applier::trim`](crate::apply::Applier::trim).
pub(super) async fn trim_once(
    applier: &EngineApplier,
    all: &[&Candidate],
    stop: &CancellationToken,
    waits: &(dyn Fn(i64) + Sync),
) -> Vec<TrimEnd> {
    let mut watched = Vec::from_iter(all.iter().map(|one| Watched {
        one,
        below: starts(one.verdict().trimmed()),
        since: None,
    }));
    let mut ends = Vec::new();
    while !watched.is_empty() && !stop.is_cancelled() {
        let mut left_ms = Vec::new();
        for mut topic in std::mem::take(&mut watched)
            .into_iter()
            .take_while(|_| !stop.is_cancelled())
        {
            match look(applier, &mut topic).await {
                Ok(Duration::ZERO) => {
                    let end = delete(applier, topic.one, topic.below).await;
                    ends.push(end.unwrap_or_else(|error| failed(topic.one, &error)));
                }
                Ok(left) => {
                    left_ms.push(millis(left).saturating_add(1));
                    watched.push(topic);
                }
                Err(error) => ends.push(failed(topic.one, &error)),
            }
        }
        if let Some(longest_ms) = left_ms.iter().max() {
            waits(*longest_ms - 1);
            let pause = pause_for(left_ms.iter().min().copied());
            stop.run_until_cancelled(tokio::time::sleep(pause)).await;
        }
    }
    ends
}

/// By partition, the first offset that stays.
fn starts(cuts: &[PartitionTrim]) -> BTreeMap<i32, i64> {
    cuts.iter().map(|cut| (cut.partition, cut.start_after)).collect()
}

/// Takes the positions of now into account. Returns what is left of the safety margin.
async fn look(applier: &EngineApplier, topic: &mut Watched<'_>) -> Result<Duration, StorageError> {
    let TrimmedOnce { due, headroom_ms, .. } = request(applier, topic.one, BTreeMap::new()).await?;
    let read = starts(&due.partitions);
    for (partition, below) in &mut topic.below {
        *below = read.get(partition).map_or(0, |read| *read.min(below));
    }
    let margin = Duration::from_millis(headroom_ms.max(0).unsigned_abs());
    Ok(margin.saturating_sub(topic.since.get_or_insert_with(Instant::now).elapsed()))
}

async fn delete(
    applier: &EngineApplier,
    one: &Candidate,
    below: BTreeMap<i32, i64>,
) -> Result<TrimEnd, StorageError> {
    let found = applier.observe(one.topic()).await?;
    let TrimmedOnce { due, deleted, .. } = request(applier, one, below).await?;
    let record = TrimRecord {
        older_than_ms: due.older_than_ms,
        partitions: deleted
            .iter()
            .map(|cut| (cut.partition, cut.log_start..cut.start_after))
            .collect(),
        readers: due
            .readers
            .iter()
            .map(|reader| (reader.kind, reader.name.clone()))
            .collect(),
    };
    Ok(TrimEnd {
        topic: one.topic().to_owned(),
        records: deleted
            .iter()
            .map(|cut| cut.start_after.abs_diff(cut.log_start))
            .sum(),
        deleted: Vec::from_iter((!deleted.is_empty()).then(|| record.to_string())),
        obstacle: (!due.is_active()).then_some((due.reason, due.message)),
        freed_within_ms: freed_within_ms(&found),
    })
}
