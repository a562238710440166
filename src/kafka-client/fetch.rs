//! Fetching record batches, within a memory budget and the broker's quota.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{FetchRequest, FetchResponse, TopicName};
use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::broker::BrokerClient;
use super::offsets::by_topic;
use super::requests::{TypedRequest as _, decode, text};
use super::routing::Routing;
use super::throttle::{MAX_THROTTLE, throttle_time};
use super::{Answers, ClusterError, ClusterErrorKind, FetchedBatches, NeededAcl, TopicPartition};

/// Bytes of record batches that may be on their way from all brokers together. A larger batch is alone.
const BUDGET: usize = 8 << 20;

/// Bytes that a fetch reserves beyond what it requests: a batch of the default `max.message.bytes` comes whole.
const RESERVE: usize = (1 << 20) + (64 << 10);

/// The largest response. Brokers take no batch above `socket.request.max.bytes`, 100 MiB by default.
const MAX_FETCH_BYTES: usize = 128 << 20;

/// Bytes and partitions that one request for many partitions is for.
const MAX_BYTES_OF_MANY: i32 = 4 << 20;
const MAX_PARTITIONS: i32 = 2_000;

/// How often a fetch that brings nothing below the high watermark is repeated, and the pause before that. A
/// read from remote storage ends so when it takes too long.
const EMPTY_RETRIES: u32 = 4;
const EMPTY_BACKOFF: Duration = Duration::from_millis(150);

/// How long a quota counts after it has held up a fetch.
const QUOTA_LASTS: Duration = Duration::from_secs(60);

/// The fetches of one client.
#[derive(Debug)]
pub(super) struct BatchFetcher {
    budget: Semaphore,
    /// When a quota has last held up a fetch, and at which broker.
    throttled: Mutex<Option<(Instant, String)>>,
}

impl Default for BatchFetcher {
    fn default() -> Self {
        Self {
            budget: Semaphore::new(BUDGET),
            throttled: Mutex::default(),
        }
    }
}

impl BatchFetcher {
    /// The quota that has lately held up a fetch.
    pub(crate) fn quota(&self) -> Option<ClusterError> {
        let throttled = self.throttled.lock();
        let (_, broker) = throttled.as_ref().filter(|(at, _)| at.elapsed() < QUOTA_LASTS)?;
        Some(ClusterError::explained(
            ErrorCode::ThrottlingQuotaExceeded,
            format!(
                "a quota of the broker at {broker} holds up fetches; raise consumer_byte_rate of this user or client id"
            ),
        ))
    }

    /// At least one whole batch of a partition, if there is one.
    pub async fn one(
        &self,
        routing: &Routing,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> Result<FetchedBatches, ClusterError> {
        let offsets = BTreeMap::from([(partition.clone(), offset)]);
        let mut retries = 0;
        loop {
            let fetched = self.each(routing, &offsets, max_bytes).await.remove(partition);
            let fetched = fetched.unwrap_or_else(|| Err(ErrorCode::UnknownTopicOrPartition.into()))?;
            if !fetched.batches.is_empty() || offset >= fetched.high_watermark || retries == EMPTY_RETRIES {
                return Ok(fetched);
            }
            retries += 1;
            sleep(EMPTY_BACKOFF * retries).await;
        }
    }

    /// The start of what is at each offset.
    pub async fn each(
        &self,
        routing: &Routing,
        offsets: &BTreeMap<TopicPartition, i64>,
        max_bytes_each: i32,
    ) -> Answers<TopicPartition, FetchedBatches> {
        let per_request = (MAX_BYTES_OF_MANY / max_bytes_each.max(1)).clamp(1, MAX_PARTITIONS);
        let route = |keys, refresh| routing.leaders(keys, refresh);
        let send = async |broker: Arc<BrokerClient>, keys: Vec<TopicPartition>| {
            let mut fetched = Answers::new();
            for keys in keys.chunks(usize::try_from(per_request).unwrap_or(1)) {
                let request = request(routing, keys, offsets, max_bytes_each);
                let response = self.send(routing, &broker, &request).await?;
                ClusterError::check(response.error_code, None)?;
                for topic in response.responses {
                    let name: Arc<str> = Arc::from(topic.topic.as_str());
                    for data in topic.partitions {
                        let key = TopicPartition::new(&name, data.partition_index);
                        fetched.insert(key, FetchedBatches::read(data));
                    }
                }
            }
            Ok(fetched)
        };
        let mut fetched = routing
            .by_broker(offsets.keys().cloned().collect(), route, send)
            .await;
        for (partition, result) in &mut fetched {
            if let Err(error) = result {
                *error = error.clone().needing(NeededAcl::Topic("Read", &partition.topic));
            }
        }
        fetched
    }

    /// Reserves what the response may take. The request is repeated when a batch is larger than that, and when
    /// the broker sends no partition because of a quota.
    async fn send(
        &self,
        routing: &Routing,
        broker: &BrokerClient,
        request: &FetchRequest,
    ) -> Result<FetchResponse, ClusterError> {
        let connector = routing.connector();
        let requested = usize::try_from(request.max_bytes).unwrap_or(0);
        let mut limit = requested.saturating_add(RESERVE).min(MAX_FETCH_BYTES);
        let give_up = Instant::now() + MAX_THROTTLE;
        loop {
            let api = FetchRequest::API.limited_to(limit);
            let permits = u32::try_from(limit.min(BUDGET)).unwrap_or(u32::MAX);
            let reserved = connector
                .throttle
                .timeout(routing.deadline(), self.budget.acquire_many(permits))
                .await;
            let reservation = reserved.ok_or_else(|| broker.timed_out(api, &connector))?;
            let response = broker
                .exchange(&connector, routing.deadline(), api, request)
                .await;
            drop(reservation);
            if let Err(error) = &response
                && let ClusterErrorKind::TooLarge { bytes, .. } = *error.kind()
                && limit < MAX_FETCH_BYTES
            {
                let announced = usize::try_from(bytes).unwrap_or(usize::MAX);
                limit = announced.saturating_add(RESERVE).min(MAX_FETCH_BYTES);
                continue;
            }
            let response = response?;
            connector.traffic.fetched(response.body.len());
            let is_throttled = !throttle_time(&response.body).is_zero();
            if is_throttled {
                let former = self
                    .throttled
                    .lock()
                    .replace((Instant::now(), broker.address.clone()));
                if let (None, Some(quota)) = (former, self.quota()) {
                    tracing::warn!("{quota}");
                }
            }
            let response =
                decode::<FetchRequest>(response).map_err(|problem| broker.invalid(api.name, problem))?;
            if !is_throttled || !response.responses.is_empty() {
                return Ok(response);
            }
            if Instant::now() >= give_up {
                return Err(ClusterError::explained(
                    ErrorCode::ThrottlingQuotaExceeded,
                    format!(
                        "the broker at {} has sent no records for {} s; raise consumer_byte_rate of this user",
                        broker.address,
                        MAX_THROTTLE.as_secs()
                    ),
                ));
            }
        }
    }
}

fn request(
    routing: &Routing,
    partitions: &[TopicPartition],
    offsets: &BTreeMap<TopicPartition, i64>,
    max_bytes_each: i32,
) -> FetchRequest {
    let topics = by_topic(partitions, |key| {
        FetchPartition::default()
            .with_partition(key.partition)
            .with_current_leader_epoch(routing.leader_epoch(key))
            .with_fetch_offset(offsets.get(key).copied().unwrap_or_default())
            .with_partition_max_bytes(max_bytes_each)
    });
    let topics = topics.into_iter().map(|(topic, partitions)| {
        FetchTopic::default()
            .with_topic(TopicName(text(&topic)))
            .with_partitions(partitions)
    });
    let count = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
    // With no least number of bytes only a read from remote storage waits, up to Kafka 3.7 for this long.
    let max_wait_ms = i32::try_from(routing.timeout().as_millis() / 8).unwrap_or(i32::MAX);
    FetchRequest::default()
        .with_replica_id((-1).into())
        .with_max_wait_ms(max_wait_ms)
        .with_min_bytes(0)
        .with_max_bytes(max_bytes_each.saturating_mul(count))
        .with_session_epoch(-1)
        .with_topics(topics.collect())
}
