//! A limit on the fetches that something can do without.
//!
//! Kafka sends whole batches only, and under a quota all fetches of a user wait for each other. So figures, and what
//! trim can also learn from a search by time, are fetched only for a short while, and not at all under a quota.
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, FetchedBatches, TopicPartition};
use tokio::time::{Instant, sleep};

/// How long a brief limit lasts.
const BRIEFLY: Duration = Duration::from_secs(4);
/// How often a fetch that is under way is checked against the limit.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The fetches of one job.
#[derive(Debug)]
pub(crate) struct FetchLimit<'a, C> {
    pub client: &'a C,
    until: Option<Instant>,
    /// Negative after a batch that was larger than the rest.
    bytes: AtomicI64,
}

impl<'a, C: ClusterClient> FetchLimit<'a, C> {
    /// Only a quota ends it.
    pub(crate) fn patient(client: &'a C) -> Self {
        Self {
            client,
            until: None,
            bytes: AtomicI64::new(i64::MAX),
        }
    }

    /// This limit also ends after a few seconds.
    pub fn brief(client: &'a C) -> Self {
        Self {
            until: Some(Instant::now() + BRIEFLY),
            ..Self::patient(client)
        }
    }

    /// This limit also ends after so many bytes.
    #[must_use]
    pub(crate) fn of_bytes(self, bytes: i64) -> Self {
        self.bytes.store(bytes, Ordering::Relaxed);
        self
    }

    pub(crate) fn bytes_left(&self) -> i64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// How many pieces of so many bytes are left, from 1 to `most`.
    pub(crate) fn room(&self, bytes_each: i32, most: usize) -> usize {
        let pieces = self.bytes_left() / i64::from(bytes_each.max(1));
        usize::try_from(pieces).unwrap_or(0).clamp(1, most)
    }

    pub(crate) fn is_reached(&self) -> bool {
        self.bytes_left() <= 0 || self.is_over()
    }

    fn is_over(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() >= until) || self.client.fetch_quota().is_some()
    }

    /// Why something was not fetched.
    pub fn error(&self) -> ClusterError {
        let slow = ClusterError::not_sent("the fetches before it took too long");
        self.client.fetch_quota().unwrap_or(slow)
    }

    /// The outcome of `work`, unless the limit is reached before it begins, or its time is over before it ends.
    pub async fn allow<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        if self.is_reached() {
            return None;
        }
        let over = async {
            while !self.is_over() {
                sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            done = Box::pin(work) => Some(done),
            () = over => None,
        }
    }

    /// As [`ClusterClient::fetch_each`]; `None` beyond the limit.
    pub async fn fetch_each(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
        max_bytes_each: i32,
    ) -> Option<Answers<TopicPartition, FetchedBatches>> {
        let responses = self
            .allow(self.client.fetch_each(offsets, max_bytes_each))
            .await?;
        responses
            .values()
            .flatten()
            .for_each(|fetched| self.charge(fetched));
        Some(responses)
    }

    /// As [`ClusterClient::fetch`]; `None` beyond the limit.
    pub async fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> Option<Result<FetchedBatches, ClusterError>> {
        let response = self
            .allow(self.client.fetch(partition, offset, max_bytes))
            .await?;
        Some(response.inspect(|fetched| self.charge(fetched)))
    }

    fn charge(&self, fetched: &FetchedBatches) {
        let bytes = i64::try_from(fetched.batches.len()).unwrap_or(0);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}
