//! How old the records of each topic are, and how long its settings let them stay: the facts behind `maxAge`.
//! They are read in requests for each broker. Nothing here deletes.
//!
//! No request shows the records below the log start, although they stay on disk until their segment is
//! deleted. Kafka 2.8 does not report the largest timestamp, so a timestamp in the future goes unseen there.
mod settings;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) use settings::TopicAgeSettings;
use tidemark_core::contract::{ObservedMaxAge, Verdict};
use tidemark_core::max_age::{BlockedSettings, MaxAgeCheck, PartitionTimestamps};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::text;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, OffsetAt, TopicPartition};
use tidemark_protocol::error_code::ErrorCode;

use crate::check::next_batches::next_batches;
use crate::check::unread::NextBatch;
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::settings::CHECK_INTERVAL_MS;
use crate::observe::state::{ClusterState, largest_ms};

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

#[derive(Debug)]
pub(crate) struct TopicAges {
    /// Whether the largest timestamps were read too.
    pub has_max_age: bool,
    /// By the wall clock. Ages count from then: retention may have taken the records since.
    pub read_ms: i64,
    /// By the monotonic clock.
    pub due_ms: i64,
    pub settings: Result<TopicAgeSettings, ClusterError>,
    pub timestamps: Vec<PartitionTimestamps>,
    /// Why a timestamp is missing.
    pub failure: Option<ClusterError>,
}

impl TopicAges {
    pub(crate) fn make_due(&mut self) {
        self.due_ms = i64::MIN;
    }

    pub(crate) fn interval_ms(&self) -> i64 {
        let settings = self.settings.as_ref().ok();
        let interval_ms = settings.map_or(CHECK_INTERVAL_MS, TopicAgeSettings::check_interval_ms);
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
        settings: Result<&TopicAgeSettings, &ClusterError>,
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

    pub(crate) fn unchecked(self, reason: Reason, cause: &str) -> ObservedMaxAge {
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
pub(crate) async fn read_timestamps(
    client: &impl ClusterClient,
    state: &ClusterState,
    topics: &BTreeMap<Arc<str>, bool>,
) -> Answers<TopicPartition, PartitionTimestamps> {
    let (mut found, mut first, mut largest) = (Answers::new(), BTreeMap::new(), BTreeMap::new());
    for (topic, has_max_age) in topics {
        for key in state.partitions_of(topic) {
            match state.log_or_error(&key) {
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

        let timestamps = first_ms.and_then(|first_ms| {
            Ok(PartitionTimestamps {
                partition: key.partition,
                first_ms,
                largest_ms: largest_ms(largest.remove(&key))?,
            })
        });
        found.insert(key, timestamps);
    }
    found
}
