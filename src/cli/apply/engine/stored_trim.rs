//! One trim on an engine of 0.4.0 or earlier, which has no request for that: `trim` is stored with the topic, and taken
//! off again after the first pass beyond the safety margin.
use std::collections::BTreeMap;

use tidemark_core::contract::{DesiredTopic, ObservedTopic};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Storage as _, StorageError};
use tidemark_core::trim::TrimRecord;
use tidemark_kafka::manage::once::{TrimEnd, pause_for};
use tokio_util::sync::CancellationToken;

use super::{EngineApplier, failed, freed_within_ms, taken};
use crate::apply::Candidate;

/// A topic whose trim is on.
struct Trimming<'a> {
    one: &'a Candidate,
    /// The topic before that.
    former: DesiredTopic,
    /// By partition, the log starts at the last look before trim could delete.
    starts: BTreeMap<i32, i64>,
}

impl EngineApplier {
    /// As [`Applier::trim`](crate::apply::Applier::trim).
    pub(super) async fn trim_stored(
        &self,
        all: &[&Candidate],
        stop: &CancellationToken,
        waits: &(dyn Fn(i64) + Sync),
    ) -> Vec<TrimEnd> {
        let (mut on, mut ends) = (Vec::new(), Vec::new());
        for one in all.iter().take_while(|_| !stop.is_cancelled()) {
            if let Err(error) = self.begin_trim(one, &mut on).await {
                ends.push(failed(one, &error));
            }
        }
        let mut failure = None;
        while !on.is_empty() && !stop.is_cancelled() {
            let left_ms = match self.watch(&mut on).await {
                Ok(left_ms) => left_ms,
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            };
            for (trimming, left_ms) in std::mem::take(&mut on).into_iter().zip(&left_ms) {
                match left_ms {
                    Some(_) => on.push(trimming),
                    None => ends.extend(self.ended(&trimming).await),
                }
            }
            if let Some(longest_ms) = left_ms.iter().flatten().max() {
                waits(*longest_ms);
                let pause = pause_for(left_ms.iter().flatten().min().copied());
                stop.run_until_cancelled(tokio::time::sleep(pause)).await;
            }
        }
        for trimming in on {
            let end = self.ended(&trimming).await;
            ends.extend(end.or_else(|| Some(failed(trimming.one, failure.as_ref()?))));
        }
        ends
    }

    async fn begin_trim<'a>(
        &self,
        one: &'a Candidate,
        on: &mut Vec<Trimming<'a>>,
    ) -> Result<(), StorageError> {
        let found = self.observe(one.topic()).await?;
        let outdated = || one.change().outdated_by(&found.id, &one.plan.former.config);
        if let Some(verdict) = taken(&found).or_else(outdated) {
            return Err(StorageError::refused_for(verdict.reason, verdict.message));
        }
        let former = found.as_desired();
        let request = DesiredTopic {
            readers: one.plan.desired.readers.clone(),
            trim: one.plan.desired.trim,
            ..former.clone()
        };
        let begun = self.settle(one.topic(), &request).await;
        // Without an answer it may be on.
        if !matches!(begun, Err(StorageError::Refused(_))) {
            let starts = log_starts(&found);
            on.push(Trimming { one, former, starts });
            return Ok(());
        }
        begun
    }

    /// Looks at the topics that are `on`, and runs a pass. Returns when the safety margin of each ends, in how many ms.
    async fn watch(&self, on: &mut [Trimming<'_>]) -> Result<Vec<Option<i64>>, StorageError> {
        let mut margins_end_ms = Vec::new();
        for trimming in on {
            let found = self.client.observe(trimming.one.topic()).await?;
            let until_ms = found
                .as_ref()
                .and_then(|found| found.trim.as_ref()?.waiting_until_ms);
            if let (Some(found), Some(_)) = (&found, until_ms) {
                trimming.starts = log_starts(found);
            }
            margins_end_ms.push(until_ms);
        }
        let now_ms = self.pass().await?.at_ms;
        let left = |until_ms: Option<i64>| until_ms.map(|until_ms| until_ms.saturating_sub(now_ms));
        Ok(margins_end_ms.into_iter().map(left).collect())
    }

    /// Takes the trim off again. `None` if its safety margin had not passed.
    async fn end_trim(&self, trimming: &Trimming<'_>) -> Result<Option<TrimEnd>, StorageError> {
        let topic = trimming.one.topic();
        let Some(found) = self.client.observe(topic).await? else {
            let message = "the topic has been deleted".to_owned();
            return Ok(Some(TrimEnd::stopped(topic, Reason::TopicMissing, message)));
        };
        let Some(trim) = found.trim.as_ref().filter(|_| found.owner.is_none()) else {
            let message = "its trim did not begin, or another client has ended it".to_owned();
            return Ok(Some(TrimEnd::stopped(topic, Reason::Conflict, message)));
        };
        let former = DesiredTopic {
            readers: trimming.former.readers.clone(),
            trim: trimming.former.trim,
            ..found.as_desired()
        };
        self.settle(topic, &former).await?;
        if trim.waiting_until_ms.is_some() {
            return Ok(None);
        }
        let moved = log_starts(&found).into_iter().filter_map(|(partition, start)| {
            let before = *trimming.starts.get(&partition)?;
            (start > before).then_some((partition, before..start))
        });
        let record = TrimRecord {
            older_than_ms: trim.older_than_ms,
            partitions: moved.collect(),
            readers: trim
                .readers
                .iter()
                .map(|one| (one.kind, one.name.clone()))
                .collect(),
        };
        let offsets = record.partitions.values();
        let records: u64 = offsets.map(|offsets| offsets.end.abs_diff(offsets.start)).sum();
        Ok(Some(TrimEnd {
            topic: topic.to_owned(),
            records,
            deleted: Vec::from_iter((records > 0).then(|| record.to_string())),
            obstacle: (!trim.is_active()).then(|| (trim.reason, trim.message.clone())),
            freed_within_ms: freed_within_ms(&found),
        }))
    }

    async fn ended(&self, trimming: &Trimming<'_>) -> Option<TrimEnd> {
        self.end_trim(trimming).await.unwrap_or_else(|error| {
            let message = format!("trim may still be on; end it with the command above: {error}");
            Some(TrimEnd::stopped(
                trimming.one.topic(),
                Reason::EngineUnreachable,
                message,
            ))
        })
    }
}

fn log_starts(found: &ObservedTopic) -> BTreeMap<i32, i64> {
    let partitions = found.partitions.iter();
    partitions.map(|one| (one.partition, one.log_start)).collect()
}
