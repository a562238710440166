//! Reads the ages of the records of each topic once per check interval, and keeps them in its state.
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::MappedMutexGuard;
use tidemark_core::contract::ObservedMaxAge;
use tidemark_core::max_age::LongestStay;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_kafka_client::{Answers, ClusterClient};

use crate::ages::{DeclaredMaxAge, TopicAgeSettings, TopicAges, read_timestamps};
use crate::observe::snapshot::Snapshot;
use crate::observe::state::ClusterState;
use crate::topic::state::TopicStates;

/// The last reading of each topic.
#[derive(Debug, Default)]
pub struct AgeWatch(pub(crate) TopicStates);

impl AgeWatch {
    /// Reads those of `topics` that are due, and forgets all others. The value is whether it has `maxAge`.
    pub async fn poll(
        &self,
        client: &impl ClusterClient,
        now: &Snapshot,
        topics: &BTreeMap<Arc<str>, bool>,
        clock: &dyn Clock,
    ) {
        self.0
            .update_all(|topic, state| _ = state.observed.ages.take_if(|_| !topics.contains_key(topic)));
        let mut due = topics.clone();
        due.retain(|topic, has_max_age| self.is_due(&now.state, topic, *has_max_age, clock));
        let settings = due
            .keys()
            .map(|topic| (Arc::clone(topic), TopicAgeSettings::polled(&now.settings, topic)));
        self.read(client, &now.state, &due, settings.collect(), clock)
            .await;
    }

    /// Reads one topic with `maxAge` if it is due, between two polls.
    pub(crate) async fn read_if_due(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        topic: &Arc<str>,
        clock: &dyn Clock,
    ) {
        if self.is_due(state, topic, true, clock) {
            let settings = TopicAgeSettings::read(client, state, topic, &[]).await;
            let settings = Answers::from([(Arc::clone(topic), settings)]);
            let due = BTreeMap::from([(Arc::clone(topic), true)]);
            self.read(client, state, &due, settings, clock).await;
        }
    }

    fn is_due(&self, state: &ClusterState, topic: &str, has_max_age: bool, clock: &dyn Clock) -> bool {
        let Some(metadata) = state.metadata(topic) else {
            return false;
        };
        let now_ms = millis(clock.monotonic());
        self.0.update(topic, |state| {
            let known = state.follow_id(metadata.id).ages.as_ref();
            known.is_none_or(|known| known.has_max_age != has_max_age || known.due_ms <= now_ms)
        })
    }

    async fn read(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        due: &BTreeMap<Arc<str>, bool>,
        settings: Answers<Arc<str>, TopicAgeSettings>,
        clock: &dyn Clock,
    ) {
        if due.is_empty() {
            return;
        }
        let read_ms = clock.wall_ms();
        let now_ms = millis(clock.monotonic());
        let timestamps = read_timestamps(client, state, due).await;
        for (topic, settings) in settings {
            let Some(metadata) = state.metadata(&topic) else {
                continue;
            };
            let mut ages = TopicAges {
                has_max_age: due.get(&topic) == Some(&true),
                read_ms,
                due_ms: now_ms,
                settings,
                timestamps: Vec::new(),
                failure: None,
            };
            for key in state.partitions_of(&topic) {
                match timestamps.get(&key) {
                    Some(Ok(found)) => ages.timestamps.push(*found),
                    Some(Err(error)) => ages.failure = Some(error.clone()),
                    None => {}
                }
            }
            ages.due_ms = now_ms.saturating_add(ages.interval_ms());
            // No age depends on them, and they would be kept for every topic.
            ages.settings.iter_mut().for_each(|known| known.sizes.clear());
            self.0.update(&topic, |state| {
                state.follow_id(metadata.id).ages = Some(ages.into())
            });
        }
    }

    fn reading(&self, topic: &str) -> Option<MappedMutexGuard<'_, TopicAges>> {
        self.0.part(topic, |state| state.observed.ages.as_deref_mut())
    }

    /// Each partition that has a record with a timestamp, with that of its first one, ms.
    pub(crate) fn first_records(&self, topic: &str) -> Vec<(i32, i64)> {
        let ages = self.reading(topic);
        let timestamps = ages.iter().flat_map(|ages| &ages.timestamps);
        timestamps
            .filter_map(|found| Some((found.partition, found.first_ms?)))
            .collect()
    }

    /// `None` unless every broker with a replica has reported its settings.
    pub(crate) fn worst_case(&self, topic: &str) -> Option<LongestStay> {
        let ages = self.reading(topic);
        let settings = ages.as_ref()?.settings.as_ref().ok();
        LongestStay::from_settings(&settings.filter(|settings| settings.silent.is_none())?.brokers)
    }

    /// The condition `MaxAgeOk` by the last reading.
    pub fn max_age(&self, declared: DeclaredMaxAge<'_>) -> ObservedMaxAge {
        let Some(ages) = self.reading(declared.topic).filter(|ages| ages.has_max_age) else {
            return declared.unchecked(Reason::Progressing, "the topic has not been read yet");
        };
        let settings = ages.settings.as_ref();
        declared.condition(settings, &ages.timestamps, ages.failure.as_ref(), ages.read_ms)
    }
}
