//! How old the records of each topic are, and how long its settings let them stay: the facts behind `maxAge`.
//! They are read once per check interval, in requests for each broker. Nothing here deletes.
mod settings;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::MappedMutexGuard;
pub(crate) use settings::LifetimeSettings;
use tidemark_core::contract::{ObservedMaxAge, Verdict};
use tidemark_core::max_age::{BlockedSettings, LongestStay, MaxAgeCheck, PartitionTimestamps};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_core::telemetry::text;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, OffsetAt, TopicPartition};
use tidemark_protocol::error_code::ErrorCode;

use crate::check::next_batches::next_batches;
use crate::check::unread::NextBatch;
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::settings::CHECK_INTERVAL_MS;
use crate::observe::snapshot::Snapshot;
use crate::observe::state::{ClusterState, leader_changed};
use crate::topic::state::TopicStates;

/// How soon a topic with `maxAge` is read again after an error, ms.
const RETRY_INTERVAL_MS: i64 = 30_000;

/// What a resource declares about the age of its records.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredMaxAge<'a> {
    pub topic: &'a str,
    pub max_age_ms: i64,
    pub trim_older_than_ms: Option<i64>,
    /// The settings that it declares and that are not in force, with the verdict on them.
    pub blocked: Option<(&'a Overrides, &'a Verdict)>,
}

/// The last reading of each topic.
#[derive(Debug, Default)]
pub struct AgeWatch(pub(crate) TopicStates);

#[derive(Debug)]
pub(crate) struct TopicAges {
    /// Whether the largest timestamps were read too.
    has_max_age: bool,
    /// By the wall clock. Ages count from then: retention may have taken the records since.
    read_ms: i64,
    /// By the monotonic clock.
    due_ms: i64,
    settings: Result<LifetimeSettings, ClusterError>,
    timestamps: Vec<PartitionTimestamps>,
    /// Why a timestamp is missing.
    failure: Option<ClusterError>,
}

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
            .map(|topic| (Arc::clone(topic), LifetimeSettings::polled(&now.settings, topic)));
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
            let settings = LifetimeSettings::read(client, state, topic, &[]).await;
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
        settings: Answers<Arc<str>, LifetimeSettings>,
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

impl TopicAges {
    pub(crate) fn make_due(&mut self) {
        self.due_ms = i64::MIN;
    }

    fn interval_ms(&self) -> i64 {
        let settings = self.settings.as_ref().ok();
        let interval_ms = settings.map_or(CHECK_INTERVAL_MS, LifetimeSettings::check_interval_ms);
        let is_whole = self.failure.is_none() && settings.is_some_and(|settings| settings.silent.is_none());
        if self.has_max_age && !is_whole {
            return interval_ms.min(RETRY_INTERVAL_MS);
        }
        interval_ms
    }
}

impl DeclaredMaxAge<'_> {
    /// What is known to break the promise is reported; that it is kept, only where nothing is missing.
    pub(crate) fn condition(
        self,
        settings: Result<&LifetimeSettings, &ClusterError>,
        timestamps: &[PartitionTimestamps],
        failure: Option<&ClusterError>,
        now_ms: i64,
    ) -> ObservedMaxAge {
        let known = settings.ok();
        let reader = self
            .blocked
            .and_then(|(_, verdict)| verdict.readers_at_risk.first());
        let blocked = self.blocked.filter(|_| reader.is_some());
        let declared = blocked
            .zip(known)
            .map(|((config, _), known)| known.with_overrides(config));
        let reader = reader.map(|reader| format!("{} {}", reader.kind.noun(), text::name(&reader.name)));
        let check = MaxAgeCheck {
            topic: self.topic,
            max_age_ms: self.max_age_ms,
            settings: known.map_or(&[], |known| &known.brokers),
            trim_older_than_ms: self.trim_older_than_ms,
            blocked: declared.as_deref().map(|settings| BlockedSettings {
                settings,
                reader: reader.as_deref(),
            }),
        };
        let missing = match (settings.map(|settings| &settings.silent), failure) {
            (Err(error), _) => Some(("the settings of the topic".to_owned(), error)),
            (Ok(Some((broker, error))), _) => Some((format!("the settings of broker {broker}"), error)),
            (Ok(None), Some(error)) => Some(("the timestamps of a partition".to_owned(), error)),
            (Ok(None), None) => None,
        };
        match (check.observed(timestamps, now_ms), missing) {
            (Some(mut found), missing) if missing.is_none() || !found.is_ok() => {
                if known.is_some_and(|known| known.assumes_interval) {
                    found.message.push_str(
                        "; this assumes a check interval of 5m, because a broker does not report its own",
                    );
                }
                found
            }
            (_, Some((what, error))) => {
                self.unchecked(error.reason(), &format!("{what} cannot be read: {error}"))
            }
            (_, None) => self.unchecked(Reason::Progressing, "no settings are known"),
        }
    }

    fn unchecked(self, reason: Reason, cause: &str) -> ObservedMaxAge {
        ObservedMaxAge {
            max_age_ms: self.max_age_ms,
            reason,
            message: format!("{}: maxAge is not checked: {cause}", self.topic),
            worst_case_ms: None,
            oldest_record_ms: None,
        }
    }
}

/// The first timestamp of each partition that has records, and the largest where the topic has `maxAge`.
async fn read_timestamps(
    client: &impl ClusterClient,
    state: &ClusterState,
    topics: &BTreeMap<Arc<str>, bool>,
) -> Answers<TopicPartition, PartitionTimestamps> {
    let (mut found, mut first, mut largest) = (Answers::new(), BTreeMap::new(), BTreeMap::new());
    for (topic, has_max_age) in topics {
        for key in state.partitions_of(topic) {
            let log = state.logs.get(&key).cloned();
            match log.unwrap_or_else(|| Err(leader_changed())) {
                Ok(log) if log.log_start >= log.high_watermark => {}
                Ok(_) => {
                    largest.extend(has_max_age.then(|| (key.clone(), OffsetAt::MaxTimestamp)));
                    first.insert(key, OffsetAt::Time(1));
                }
                Err(error) => _ = found.insert(key, Err(error)),
            }
        }
    }
    let (first, mut largest) = futures::join!(client.list_offsets(&first), client.list_offsets(&largest));
    // Kafka searches one segment only, and after `DeleteRecords` that may lie below the log start.
    let missed = first.iter().filter(|(_, listed)| matches!(listed, Ok(None)));
    let missed = missed.filter_map(|(key, _)| Some((key.clone(), state.offsets(&key.topic, key.partition)?)));
    let missed: Vec<_> = missed.collect();
    let limit = FetchLimit::brief(client);
    let mut fetched = next_batches(&limit, missed.clone()).await;
    for (key, _) in missed {
        fetched.entry(key).or_insert_with(|| Err(limit.error()));
    }
    for (key, listed) in first {
        let first_ms = match fetched.remove(&key) {
            None => listed.map(|listed| listed?.timestamp_ms),
            Some(Ok(NextBatch::Data { max_timestamp, .. })) => {
                Ok((max_timestamp >= 0).then_some(max_timestamp))
            }
            // Its first records have been deleted since the poll.
            Some(Err(error)) if error.code() != Some(ErrorCode::OffsetOutOfRange) => Err(error),
            Some(_) => Ok(None),
        };
        let largest_ms = match largest.remove(&key) {
            // Kafka 2.8 cannot be asked for it.
            None | Some(Err(ClusterError::Unsupported { .. })) => Ok(None),
            Some(listed) => listed.map(|listed| listed?.timestamp_ms),
        };
        let timestamps = first_ms.and_then(|first_ms| {
            Ok(PartitionTimestamps {
                partition: key.partition,
                first_ms,
                largest_ms: largest_ms?,
            })
        });
        found.insert(key, timestamps);
    }
    found
}
