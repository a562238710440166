//! The readers that a pass is about to overtake. They are stored before it deletes, and removed once it has reported, so
//! the next start reports what a kill has left untold.
//!
//! They are only reported, so a failure of the store stops nothing.
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{EventKind, ReaderKind};
use tidemark_core::retention::{CountedPosition, CountedReader, Promises};
use tidemark_core::survey::after_a_loss;
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};
use tidemark_core::text;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use super::watch::ReaderWatch;
use crate::topics::catalog::TopicState;

/// The key in [`Table::Engine`]. One is enough, because a pass takes one topic after the other.
const KEY: &str = "overtaken-readers";

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct OvertakenTopic {
    topic_id: Uuid,
    readers: Vec<OvertakenReader>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct OvertakenReader {
    kind: ReaderKind,
    name: String,
    is_position_unknown: bool,
    /// Partitions, each with the first offset there that it has neither read nor lost.
    next: Vec<(i32, i64)>,
}

#[derive(Debug)]
pub(crate) struct UnreportedLosses {
    store: Store,
    /// What the last run has left.
    recovered: Mutex<Option<OvertakenTopic>>,
}

impl UnreportedLosses {
    /// # Errors
    /// The store cannot be read.
    pub fn load(store: Store) -> Result<Self, StoreError> {
        let stored = store
            .scan(Table::Engine)?
            .into_iter()
            .find(|(key, _)| **key == *KEY.as_bytes());
        Ok(Self {
            recovered: Mutex::new(stored.and_then(|(_, value)| serde_json::from_slice(&value).ok())),
            store,
        })
    }

    /// Stores the readers that a pass over a topic at `now_ms` may overtake. Returns whether there are any. Blocks.
    pub fn store_before_pass(&self, watch: &ReaderWatch, topic: &TopicState, now_ms: i64) -> bool {
        let moving = Vec::from_iter(topic.logs().filter_map(|(partition, log)| {
            let (plan, bounds) = (log.plan_keeping(now_ms, &Promises::NONE), log.bounds());
            (bounds.log_start < plan.new_log_start).then_some((partition, bounds, plan.new_log_start))
        }));
        if moving.is_empty() {
            return false;
        }
        let overtaken = |counted: &CountedReader| {
            let (reader, mut is_position_unknown) = (&counted.reader, false);
            let next = Vec::from_iter(moving.iter().filter_map(|(partition, bounds, start_after)| {
                let position = counted.counted_position(*partition, bounds.log_end)?;
                let next = position.next_offset(bounds.log_start);
                // A consumer that tails the topic has no commit either.
                let may_tail = position == CountedPosition::FromStart
                    && watch.readers.is_live(topic, reader.kind, &reader.name) == Some(true);
                is_position_unknown |= position.is_unknown();
                (next < *start_after && !may_tail).then_some((*partition, next))
            }));
            (!next.is_empty() && watch.readers.is_reported(topic, counted)).then(|| OvertakenReader {
                kind: reader.kind,
                name: reader.name.to_string(),
                is_position_unknown,
                next,
            })
        };
        let found = OvertakenTopic {
            topic_id: topic.record.id,
            readers: watch
                .readers
                .counted(topic)
                .iter()
                .filter_map(overtaken)
                .collect(),
        };
        if found.readers.is_empty() {
            return false;
        }
        let mut batch = Batch::new();
        batch.put_json(Table::Engine, KEY, &found);
        self.write(batch);
        true
    }

    /// All that was deleted is reported. Blocks.
    pub fn clear(&self) {
        let mut batch = Batch::new();
        batch.remove(Table::Engine, KEY);
        self.write(batch);
    }

    fn write(&self, batch: Batch) {
        if let Err(error) = self.store.write_blocking(batch) {
            tracing::debug!(%error, "cannot store the readers that a pass overtakes");
        }
    }

    /// Reports what the last run has deleted and not reported. Blocks.
    pub fn report_recovered(&self, watch: &ReaderWatch) {
        let Some(recovered) = self.recovered.lock().take() else {
            return;
        };
        if let Some(topic) = watch.catalog.by_id(recovered.topic_id) {
            recovered
                .readers
                .iter()
                .for_each(|reader| reader.report(watch, &topic));
        }
        self.clear();
    }
}

impl OvertakenReader {
    fn report(&self, watch: &ReaderWatch, topic: &TopicState) {
        let lost = self.next.iter().filter_map(|(partition, next)| {
            let log = topic.log(*partition)?;
            Some((*partition, log.records_at_most(*next..log.log_start())))
                .filter(|(_, records)| *records > 0)
        });
        let (partitions, records): (Vec<i32>, Vec<i64>) = lost.unzip();
        let (name, records) = (
            &topic.record.name,
            records.into_iter().fold(0, i64::saturating_add),
        );
        if records == 0 {
            return;
        }
        let (cause, verb) = match self.is_position_unknown {
            true => (LossCause::PossiblyLost, "may not have"),
            false => (LossCause::Lost, "had not"),
        };
        let message = format!(
            "just before the engine stopped, retention deleted up to {} of topic {name} that {} {verb} read{}",
            text::plural(records, "record"),
            text::name(&self.name),
            after_a_loss(name, self.kind, &self.name, &partitions, (None, None))
        );
        if !self.is_position_unknown {
            watch.count(name, &self.name, self.kind, records);
        }
        watch
            .events
            .emit(EventKind::RecordsLost, name, topic.record.owner.as_ref(), message);
        watch
            .new_losses
            .add(name, [NewLoss::of_reader(cause, &self.name)]);
    }
}
