//! Reads the ages of the records of each topic once per check interval, and keeps them in its state.
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::MappedMutexGuard;
use tidemark_core::contract::ObservedMaxAge;
use tidemark_core::max_age::LongestStay;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::millis;
use tidemark_kafka_client::Answers;

use crate::ages::{DeclaredMaxAge, TopicAgeSettings, TopicAges, read_timestamps};
use crate::manage::cluster::Cluster;
use crate::observe::snapshot::Snapshot;
use crate::observe::state::ClusterState;

/// The last reading of each topic.
pub(in crate::manage) struct AgeWatch<'a>(pub &'a Cluster);

impl AgeWatch<'_> {
    /// Reads those of `topics` that are due, and forgets all others. The value is whether it has `maxAge`.
    pub async fn poll(&self, now: &Snapshot, topics: &BTreeMap<Arc<str>, bool>) {
        let states = self.0.states();
        states.update_all(|topic, state| _ = state.observed.ages.take_if(|_| !topics.contains_key(topic)));
        let mut due = topics.clone();
        due.retain(|topic, has_max_age| self.is_due(&now.state, topic, *has_max_age));
        let settings = due
            .keys()
            .map(|topic| (Arc::clone(topic), TopicAgeSettings::polled(&now.settings, topic)));
        self.read(&now.state, &due, settings.collect()).await;
    }

    /// Reads one topic with `maxAge` if it is due, between two polls.
    pub(crate) async fn read_if_due(&self, state: &ClusterState, topic: &Arc<str>) {
        if self.is_due(state, topic, true) {
            let settings = TopicAgeSettings::read(self.0.client(), state, topic, &[]).await;
            let settings = Answers::from([(Arc::clone(topic), settings)]);
            let due = BTreeMap::from([(Arc::clone(topic), true)]);
            self.read(state, &due, settings).await;
        }
    }

    fn is_due(&self, state: &ClusterState, topic: &str, has_max_age: bool) -> bool {
        let Some(metadata) = state.metadata(topic) else {
            return false;
        };
        let now_ms = millis(self.0.clock().monotonic());
        self.0.states().update(topic, |state| {
            let known = state.follow_id(metadata.id).ages.as_ref();
            known.is_none_or(|known| known.has_max_age != has_max_age || known.due_ms <= now_ms)
        })
    }

    async fn read(
        &self,
        state: &ClusterState,
        due: &BTreeMap<Arc<str>, bool>,
        settings: Answers<Arc<str>, TopicAgeSettings>,
    ) {
        if due.is_empty() {
            return;
        }
        let read_ms = self.0.now_ms();
        let now_ms = millis(self.0.clock().monotonic());
        let timestamps = read_timestamps(self.0.client(), state, due).await;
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
            self.0.states().update(&topic, |state| {
                state.follow_id(metadata.id).ages = Some(ages.into())
            });
        }
    }

    fn reading(&self, topic: &str) -> Option<MappedMutexGuard<'_, TopicAges>> {
        self.0
            .states()
            .part(topic, |state| state.observed.ages.as_deref_mut())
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
