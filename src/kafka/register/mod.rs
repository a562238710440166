//! The register: a compacted topic in which managers and `tidemark apply` publish what protects each topic, who manages
//! it, and its gone readers. This module reads it, without a consumer group, and never creates it.
//!
//! Any client may write there, so an entry only ever adds blocks (`observe::published`). For the same reason, a register
//! that could not be read whole is not an empty one.
pub(crate) mod contents;
mod cursor;
pub(crate) mod entry;
pub(crate) mod replacement;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterError, NeededAcl, OFFSETS_TOPIC, TopicMetadata, TopicPartition,
};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep, timeout};

use self::contents::Contents;
use self::cursor::Cursor;
pub use self::entry::TopicEntry;
pub use self::replacement::{ManifestRules, SpentAcceptance};

/// No poll waits longer for the register.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a first read is tried again, as while a leader is elected, and the pause before each attempt.
const RETRY_FOR: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// A process that publishes in the register.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisterWriter {
    /// The id lasts as long as the records of its topics do, and no other writer has it.
    pub id: String,
    /// The process in words, such as `KafkaCluster tidemark/prod`.
    pub name: String,
    /// Where its manifests are, unless they are resources of Kubernetes.
    pub directory: Option<String>,
}

/// Who reads the register, which decides how long a read may take and what comes of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum RegisterUse {
    /// A command waits as long as any check does.
    #[default]
    Command,
    /// A process that polls and publishes nothing reads on with its next poll.
    Observer,
    /// So does a writer, or a process that stands by for one. Its own entries are no news to it.
    Manager(RegisterWriter),
    /// With `--ignore-published`, entries are only named.
    Overridden,
}

/// How a read has ended.
#[derive(Debug, Clone)]
pub(crate) enum ReadOutcome {
    Read,
    Absent,
    /// The broker lists no topic at all, as while it starts. That says nothing once a topic has been seen.
    NoTopics,
    /// Kafka also denies a topic that does not exist.
    Denied(ClusterError),
    Failed(ClusterError),
}

/// What a read that has come to the end has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Found {
    Register,
    OtherTopics,
    NoTopics,
}

/// What the reads have found.
#[derive(Debug, Default)]
pub(crate) struct RegisterView {
    pub contents: Contents,
    /// `None` before the first read.
    pub last_read: Option<ReadOutcome>,
    /// The reads in a row that have failed.
    pub failures: u32,
    /// Whether a read was whole or denied. After a later failure, the contents still count.
    pub has_been_read: bool,
}

impl RegisterView {
    /// Whether a check may rest on the contents.
    pub fn is_known(&self) -> bool {
        self.has_been_read || matches!(self.last_read, Some(ReadOutcome::Absent))
    }

    /// Whether the last read has neither found the register nor shown that there is none.
    pub fn is_inconclusive(&self) -> bool {
        match &self.last_read {
            Some(ReadOutcome::NoTopics) => true,
            Some(ReadOutcome::Failed(error)) => error.code() == Some(ErrorCode::UnknownTopicOrPartition),
            _ => false,
        }
    }

    fn end_read(&mut self, found: Result<Found, ClusterError>) {
        let outcome = match (found, self.contents.gap()) {
            (Ok(Found::NoTopics), _) => ReadOutcome::NoTopics,
            (Ok(Found::OtherTopics), _) => ReadOutcome::Absent,
            (Ok(Found::Register), None) => ReadOutcome::Read,
            (Ok(Found::Register), Some(gap)) => ReadOutcome::Failed(ClusterError::explained(
                ErrorCode::MessageTooLarge,
                gap.to_string(),
            )),
            (Err(error), _) if error.is_denied() => ReadOutcome::Denied(error),
            (Err(error), _) => ReadOutcome::Failed(error),
        };
        self.has_been_read |= matches!(outcome, ReadOutcome::Read | ReadOutcome::Denied(_));
        self.failures = match outcome {
            ReadOutcome::Failed(_) => self.failures.saturating_add(1),
            _ => 0,
        };
        self.last_read = Some(outcome);
    }
}

/// The register of one cluster. Each read fetches what has been written since the one before.
#[derive(Debug, Default)]
pub struct Register {
    pub(crate) used_by: RegisterUse,
    cursor: tokio::sync::Mutex<Option<Cursor>>,
    /// A topic that was listed, on a cluster that does not show `__consumer_offsets`.
    listed_topic: Mutex<Option<Arc<str>>>,
    view: Mutex<RegisterView>,
}

/// Its only partition.
pub(crate) fn partition() -> TopicPartition {
    TopicPartition::new(&Arc::from(REGISTER_TOPIC), 0)
}

impl Register {
    pub fn new(used_by: RegisterUse) -> Self {
        Self {
            used_by,
            ..Self::default()
        }
    }

    pub(crate) fn writer(&self) -> Option<&RegisterWriter> {
        match &self.used_by {
            RegisterUse::Manager(writer) => Some(writer),
            _ => None,
        }
    }

    pub(crate) fn view(&self) -> MutexGuard<'_, RegisterView> {
        self.view.lock()
    }

    /// What is understood of the entries of the topic with this id.
    pub fn entries(&self, topic: &str, id: &str) -> Vec<Arc<TopicEntry>> {
        let found = self.view().contents.of_topic(topic, id, 0);
        Vec::from_iter(found.into_iter().filter_map(|found| found.entry))
    }

    /// Reads it while a `poll` is made.
    ///
    /// # Errors
    /// Those of the poll.
    pub async fn read_beside<T, E>(
        &self,
        client: &impl ClusterClient,
        poll: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let reading = async {
            self.read_for_poll(client).await;
            Ok(())
        };
        let (polled, ()) = futures::future::try_join(poll, reading).await?;
        self.read_if_inconclusive(client).await;
        Ok(polled)
    }

    /// Call it after topics have been read, because a broker that was starting may know the register by now.
    pub(crate) async fn read_if_inconclusive(&self, client: &impl ClusterClient) {
        if self.view().is_inconclusive() {
            self.read_for_poll(client).await;
        }
    }

    async fn read_for_poll(&self, client: &impl ClusterClient) {
        if self.used_by == RegisterUse::Command {
            let _kept = self.read(client).await;
        } else if timeout(READ_TIMEOUT, self.read(client)).await.is_err() {
            let late =
                ClusterError::unsettled(format!("it was not read within {} s", READ_TIMEOUT.as_secs()));
            self.view().end_read(Err(client.fetch_quota().unwrap_or(late)));
        }
    }

    /// Reads up to the end, however long a quota makes that take, and returns whether the cluster has a register.
    ///
    /// # Errors
    /// The end was not reached. The outcome is also kept, beside what was read before.
    pub async fn read(&self, client: &impl ClusterClient) -> Result<bool, ClusterError> {
        let found = Box::pin(self.read_with_retries(client)).await;
        let found = found.map_err(|error| error.needing(NeededAcl::Topic("Read", REGISTER_TOPIC)));
        self.view().end_read(found.clone());
        Ok(found? == Found::Register)
    }

    async fn read_with_retries(&self, client: &impl ClusterClient) -> Result<Found, ClusterError> {
        let (mut cursor, began) = (self.cursor.lock().await, Instant::now());
        loop {
            let found = self.catch_up(client, &mut cursor).await;
            let may_pass = found.as_ref().is_err_and(ClusterError::is_transient);
            let is_first = {
                let view = self.view();
                !view.has_been_read && view.failures == 0
            };
            if !may_pass || !is_first || began.elapsed() >= RETRY_FOR {
                return found;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// One answer on the register. Where it is unknown, the answer has another topic if the broker lists any.
    async fn describe(
        &self,
        client: &impl ClusterClient,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let other = self
            .listed_topic
            .lock()
            .clone()
            .unwrap_or_else(|| OFFSETS_TOPIC.into());
        let mut names = BTreeSet::from([Arc::from(REGISTER_TOPIC)]);
        if !matches!(
            self.view().last_read,
            Some(ReadOutcome::Read | ReadOutcome::Denied(_))
        ) {
            names.insert(other);
        }
        let topics = client.metadata(Some(&names)).await?;
        let is_unknown = |error: &ClusterError| error.code() == Some(ErrorCode::UnknownTopicOrPartition);
        let has_register = topics
            .get(REGISTER_TOPIC)
            .is_some_and(|found| !found.as_ref().is_err_and(is_unknown));
        if has_register || topics.values().any(Result::is_ok) {
            return Ok(topics);
        }
        let all = client.metadata(None).await?;
        *self.listed_topic.lock() = all
            .iter()
            .find(|(_, found)| found.is_ok())
            .map(|(name, _)| Arc::clone(name));
        Ok(all)
    }

    async fn catch_up(
        &self,
        client: &impl ClusterClient,
        known: &mut Option<Cursor>,
    ) -> Result<Found, ClusterError> {
        let mut topics = self.describe(client).await?;
        let metadata = match topics.remove(REGISTER_TOPIC) {
            Some(Ok(metadata)) => metadata,
            Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                return Err(error);
            }
            _ if !topics.values().any(Result::is_ok) => return Ok(Found::NoTopics),
            // One answer does not end the entries that were read, because its broker may lag.
            _ if known.take().is_some() => return Err(ErrorCode::UnknownTopicOrPartition.into()),
            _ => {
                self.view().contents = Contents::default();
                return Ok(Found::OtherTopics);
            }
        };
        // A fetch would keep looking for a leader.
        metadata.term(0).ok_or(ErrorCode::LeaderNotAvailable)?;
        known.take_if(|cursor| !cursor.can_go_on(metadata.id));
        let cursor = match known {
            Some(cursor) => cursor,
            None => known.insert(Cursor::at_start(client, metadata.id, self.writer().cloned()).await?),
        };
        let fetched = cursor.fetch_to_end(client, &self.view).await;
        // The log was cut, so the next read starts over.
        known.take_if(|_| {
            fetched
                .as_ref()
                .is_err_and(|error| error.code() == Some(ErrorCode::OffsetOutOfRange))
        });
        fetched.map(|()| Found::Register)
    }
}
