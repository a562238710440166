//! One poll of a cluster: who reads, and where each log starts and ends.
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::positions::{Departure, SkippedOffsets, add_gone, recall_expired};
use tidemark_core::retention::{PositionState, Reader, Reading};
use tidemark_core::survey::OffsetSpan;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterDescription, ClusterError, ListedOffset, OFFSETS_TOPIC, OffsetAt, Term,
    TopicMetadata, TopicPartition,
};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;
use uuid::Uuid;

use super::agreement::Reported;
use super::declared::{DeclaredByTopic, locate};
use super::groups::{ClusterGroups, CoordinatorsOrError, ReadersIncomplete, coordinators};
use super::memory::PollCache;
use super::mirrors::{ClusterMirrors, is_sync_topic};
use super::published::Published;
use super::settled_ids::SettledIds;
use super::starting::confirm_absent;
use super::truncation::{GoneCommits, mark_truncated};
use super::verdict_counts::VerdictCounts;

/// Redpanda spreads new leaders every 3 s, and Kafka's consumers commit every 5 s.
const SETTLES_WITHIN: Duration = Duration::from_secs(6);
const PAUSE: Duration = Duration::from_millis(750);
/// How often a poll is made before partitions whose leader changes under it count as unknown.
const ATTEMPTS: usize = 3;

/// The log start and the high watermark of a partition.
pub type LogOffsets = OffsetSpan;

/// What one poll found.
#[derive(Debug, Clone)]
pub struct ClusterState {
    /// The cluster and its brokers.
    pub cluster: ClusterDescription,
    /// Every group with its positions. They were read before the logs, so a reader is never further behind
    /// than it seems.
    pub groups: ClusterGroups,
    /// The mirrors with their positions, which were read before the logs too.
    pub mirrors: ClusterMirrors,
    /// The topics that were asked for.
    pub topics: Answers<Arc<str>, TopicMetadata>,
    /// Each of their partitions.
    pub logs: Answers<TopicPartition, LogOffsets>,
    /// Readers that their resources declare, once [`read_declared`](Self::read_declared) was called.
    pub declared: Answers<Arc<str>, Vec<Reader>>,
    /// What other processes have published, once [`add_published`](Self::add_published) was called.
    pub published: Published,
    /// What checks of changes found since.
    pub verdicts: Arc<VerdictCounts>,
    /// Whether its logs can hold transaction markers. Only a poll that is surveyed asks for that.
    pub(crate) may_have_transactions: bool,
}

impl ClusterState {
    /// Polls the cluster for these topics, or for all that this client may see with `None`. The number of
    /// requests depends on the brokers, not on the topics.
    ///
    /// # Errors
    /// When the cluster as a whole cannot be asked; what one topic or partition lacks is in its place.
    pub async fn observe(
        client: &impl ClusterClient,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Self, ClusterError> {
        Self::read(client, topics.map_or(Polled::Listed, Polled::Named), None).await
    }

    /// The poll also asks whether logs were cut below the positions that are `remembered`.
    pub(crate) async fn read(
        client: &impl ClusterClient,
        topics: Polled<'_>,
        remembered: Option<&dyn GoneCommits>,
    ) -> Result<Self, ClusterError> {
        let cluster = client.describe_cluster().await?;
        let memory = PollCache::of(client);
        let known = memory.and_then(|memory| memory.mirrors.sync_topics());
        let mut before = read_started(client, &cluster, topics, known).await?;
        let of_this_poll = SettledIds::default();
        let settled_ids = memory.map_or(&of_this_poll, |memory| &memory.settled_ids);
        let mut attempts = ATTEMPTS;
        loop {
            attempts -= 1;
            let mut unsettled = settled_ids.settle(client, &cluster, &before.topics).await;
            let began = Instant::now();
            let (mut groups, mut mirrors) = futures::join!(
                ClusterGroups::observe(client, &cluster, &before.coordinators),
                Box::pin(ClusterMirrors::observe(
                    client,
                    &before.sync_topics,
                    &before.topics
                ))
            );
            let mut logs = log_offsets(client, &before.topics).await;
            let doubted = mark_truncated(client, &before.topics, &mut groups, &mut logs, remembered, began);
            let mut sightings = Box::pin(doubted).await;
            let sync_topics = Some(before.sync_topics.keys().cloned().collect());
            let mut after = read_started(client, &cluster, topics, sync_topics).await?;
            let moved = moved(&before.topics, &after.topics);
            if attempts > 0 && (!moved.is_empty() || before.coordinators != after.coordinators) {
                before = after;
                continue;
            }
            groups.check_coordinators(&cluster, &before.coordinators, &after.coordinators);
            for partition in moved {
                logs.insert(partition, Err(leader_changed()));
            }
            Box::pin(after.drop_unconfirmed(client, &cluster, &mut groups, &mut logs)).await;
            // The brokers agree on these topics now, but one may have caught up since it answered.
            unsettled.retain(|topic| after.topics.get(topic).is_some_and(Result::is_ok));
            if !unsettled.is_empty() && !groups.is_unconfirmed() {
                settled_ids.insert(&after.topics);
                if attempts > 0 {
                    memory.inspect(|memory| memory.epoch_ends.clear());
                    before = after;
                    continue;
                }
                for (_, log) in logs.iter_mut().filter(|(key, _)| unsettled.contains(&key.topic)) {
                    *log = Err(leader_changed());
                }
            }
            if let Some(memory) = memory {
                memory
                    .epoch_ends
                    .forget_unconfirmed(&after.topics, &groups, &logs);
                remember(memory, &after.topics, &logs);
                if groups.incomplete.iter().all(ReadersIncomplete::is_denied) {
                    sightings.retain(|one| logs.get(&one.commit.partition).is_some_and(Result::is_ok));
                    memory.outdated_epochs.record(sightings, began);
                }
            }
            groups.settle_shares(&logs);
            Box::pin(mirrors.compare_with_logs(client, &logs)).await;
            let mut state = Self {
                cluster,
                groups,
                mirrors,
                topics: after.topics,
                logs,
                declared: Answers::new(),
                published: Published::default(),
                verdicts: Arc::default(),
                may_have_transactions: true,
            };
            if let Some(memory) = memory {
                state.find_advances(memory);
            }
            return Ok(state);
        }
    }

    /// The logs of a topic whose bounds are known, by partition.
    pub fn logs_of(&self, topic: &Arc<str>) -> Vec<(i32, LogOffsets)> {
        let at = |partition| TopicPartition::new(topic, partition);
        let logs = self.logs.range(at(0)..=at(i32::MAX));
        logs.filter_map(|(key, log)| Some((key.partition, *log.as_ref().ok()?)))
            .collect()
    }

    /// The topic, if it was found.
    pub fn metadata(&self, topic: &str) -> Option<&TopicMetadata> {
        self.topics.get(topic)?.as_ref().ok()
    }

    /// The number of partitions; 0 for a topic that is missing or cannot be looked up.
    pub(crate) fn partition_count(&self, topic: &str) -> usize {
        self.metadata(topic).map_or(0, |found| found.partitions.len())
    }

    /// The partitions of a topic in their order, which begins at 0; none if it was not found.
    pub(crate) fn partitions_of<'a>(&'a self, topic: &'a Arc<str>) -> impl Iterator<Item = TopicPartition> {
        let found = self.metadata(topic).into_iter();
        found.flat_map(|metadata| partition_keys(topic, metadata))
    }

    /// The bounds of a log, if they are known.
    pub(crate) fn log(&self, key: &TopicPartition) -> Option<LogOffsets> {
        self.logs.get(key)?.as_ref().ok().copied()
    }

    /// The bounds of a log, with the error. A partition that the poll lacks has changed its leader meanwhile.
    pub(crate) fn log_or_error(&self, key: &TopicPartition) -> Result<LogOffsets, ClusterError> {
        self.logs
            .get(key)
            .cloned()
            .unwrap_or_else(|| Err(leader_changed()))
    }

    /// Whether the cluster has no such topic. One that cannot be looked up is not missing.
    pub(crate) fn lacks(&self, topic: &str) -> bool {
        self.topics.get(topic).is_none_or(is_unknown)
    }

    /// The node ids of the brokers that are up.
    pub fn broker_ids(&self) -> Vec<i32> {
        self.cluster.brokers.iter().map(|broker| broker.id).collect()
    }

    /// Who reads a topic: those that the cluster shows, and declared readers.
    pub fn readers(&self, topic: &Arc<str>) -> Vec<Reader> {
        let mut readers = self.discovered_readers(topic);
        readers.extend(self.declared.get(topic).into_iter().flatten().flatten().cloned());
        readers
    }

    /// The readers that the cluster shows, and those that still count although they are gone.
    pub(crate) fn discovered_readers(&self, topic: &Arc<str>) -> Vec<Reader> {
        let mut readers = self.shown_readers(topic);
        // Only mirrors leave expired positions on a cluster, and no policy reads theirs in another way.
        recall_expired(&mut readers, &ReadersPolicy::default(), |partition| {
            self.offsets(topic, partition)
        });
        add_gone(
            &mut readers,
            self.groups.gone.get(topic).map_or(&[], Vec::as_slice),
        );
        for published in self.published.of(topic) {
            add_gone(&mut readers, &published.gone);
        }
        readers
    }

    /// The offsets of a log from its start to its high watermark, if they are known.
    pub(crate) fn offsets(&self, topic: &Arc<str>, partition: i32) -> Option<Range<i64>> {
        let log = self.log(&TopicPartition::new(topic, partition))?;
        Some(log.log_start..log.high_watermark)
    }

    /// The groups with a position or an assignment on a topic, and the mirrors that copy it.
    pub(crate) fn shown_readers(&self, topic: &Arc<str>) -> Vec<Reader> {
        let Some(metadata) = self.metadata(topic) else {
            return Vec::new();
        };
        let mut readers = self.groups.readers(topic, metadata.partitions.len());
        readers.extend(self.mirrors.readers(topic, metadata.partitions.len()));
        readers
    }

    /// The groups that are remembered on a topic only by their assignment.
    pub(crate) fn never_committed(&self, topic: &str) -> BTreeSet<&str> {
        let own = self.groups.uncommitted.get(topic).into_iter().flatten();
        let published = self
            .published
            .of(topic)
            .iter()
            .flat_map(|one| &one.entry.readers.uncommitted);
        own.map(|group| &**group)
            .chain(published.map(|reader| reader.name.as_str()))
            .collect()
    }

    /// The offsets of a topic that groups may have skipped.
    pub(crate) fn skipped(&self, topic: &str) -> &[SkippedOffsets] {
        self.groups.skipped.get(topic).map_or(&[], Vec::as_slice)
    }

    /// The partitions of a topic that groups have left without a commit, as this process or another has seen them.
    pub(crate) fn departures(&self, topic: &str) -> Vec<Departure> {
        let own = self.groups.departures.get(topic).into_iter().flatten();
        let published = self
            .published
            .of(topic)
            .iter()
            .flat_map(|one| &one.entry.readers.departures);
        own.chain(published).cloned().collect()
    }

    /// Whether a group may have skipped offsets of a partition.
    pub(crate) fn has_skipped(&self, topic: &str, group: &str, partition: i32) -> bool {
        let mut skipped = self.skipped(topic).iter();
        skipped.any(|one| one.partition == partition && one.group == group)
    }

    /// The `readers` of a topic as a change has to spare them: each group before what it may have skipped.
    pub(crate) fn before_skips(
        &self,
        mut readers: Vec<Reader>,
        topic: &str,
        policy: &ReadersPolicy,
    ) -> Vec<Reader> {
        self.skipped(topic)
            .iter()
            .for_each(|one| one.rewind(&mut readers, policy));
        readers
    }

    /// Whether it has the readers of a topic that are gone. The poll of a command has not.
    pub(crate) fn has_remembered_readers(&self, topic: &str) -> bool {
        self.groups.gone.contains_key(topic)
    }

    /// The discovered readers of a topic, as a policy reads their commits.
    pub(crate) fn discovered_readers_under(&self, topic: &Arc<str>, policy: &ReadersPolicy) -> Vec<Reader> {
        self.with_last_read_checked(self.discovered_readers(topic), topic, policy)
    }

    /// A group under `commitLastRead` is one further than its commit, so it is beyond an epoch that ends there.
    pub(crate) fn with_last_read_checked(
        &self,
        mut readers: Vec<Reader>,
        topic: &Arc<str>,
        policy: &ReadersPolicy,
    ) -> Vec<Reader> {
        for reader in &mut readers {
            if Reading::named(reader.kind, &reader.name, policy) != Reading::LastRead {
                continue;
            }
            for commit in &self.groups.at_epoch_end {
                if (&commit.group, &commit.partition.topic) == (&reader.name, topic)
                    && let Ok(partition) = usize::try_from(commit.partition.partition)
                    && let Some(position) = reader.positions.get_mut(partition)
                    && position.state == PositionState::At(commit.offset)
                {
                    position.state = PositionState::BeyondEpoch(commit.offset);
                }
            }
        }
        readers
    }

    /// Finds out where the declared readers of these topics are.
    pub async fn read_declared(
        &mut self,
        client: &impl ClusterClient,
        declared: &DeclaredByTopic,
        now_ms: i64,
    ) {
        self.declared = locate(client, self, &self.groups.arrivals, declared, now_ms).await;
    }

    /// Polls again, for a few seconds at most, while brokers disagree, leaders move, or a further commit could show
    /// where a group is. It is for a command that has only one poll: a manager leaves that to its next one.
    ///
    /// # Errors
    /// When `poll` fails.
    pub async fn settled<F>(poll: impl Fn() -> F) -> Result<Self, ClusterError>
    where
        F: Future<Output = Result<Self, ClusterError>>,
    {
        let until = Instant::now() + SETTLES_WITHIN;
        loop {
            let state = poll().await?;
            if !state.may_settle() || Instant::now() >= until {
                return Ok(state);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn may_settle(&self) -> bool {
        let of_groups = self.groups.incomplete.iter().any(|why| match why {
            ReadersIncomplete::Moved => true,
            ReadersIncomplete::Coordinators(error) | ReadersIncomplete::Group { error, .. } => {
                is_of_election(error)
            }
            _ => false,
        });
        let topics = self.topics.values().filter_map(|topic| topic.as_ref().err());
        let mut errors = topics.chain(self.logs.values().filter_map(|log| log.as_ref().err()));
        of_groups || errors.any(is_of_election) || self.groups.awaits_commit()
    }
}

/// The topics of a poll.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Polled<'a> {
    Named(&'a BTreeSet<Arc<str>>),
    /// All topics that this client may see.
    Listed,
    /// All visible topics that are not internal, and the named ones.
    ExternalAnd(&'a BTreeSet<Arc<str>>),
}

/// What a poll needs of the metadata of a cluster.
struct PolledMetadata {
    topics: Answers<Arc<str>, TopicMetadata>,
    coordinators: CoordinatorsOrError,
    /// The topics that hold the offset syncs of a mirror.
    sync_topics: Answers<Arc<str>, TopicMetadata>,
}

impl PolledMetadata {
    /// Makes unknown what rests on a topic, a leader or a coordinator that any broker has otherwise.
    async fn drop_unconfirmed(
        &mut self,
        client: &impl ClusterClient,
        cluster: &ClusterDescription,
        groups: &mut ClusterGroups,
        logs: &mut Answers<TopicPartition, LogOffsets>,
    ) {
        let reported = Reported {
            coordinators: self.coordinators.as_ref().ok(),
            topics: &self.topics,
        };
        let unconfirmed = reported.confirm(client, cluster, groups.silent_broker()).await;
        if let Some(why) = unconfirmed.coordinators.map(ReadersIncomplete::Coordinators)
            && !groups.incomplete.contains(&why)
        {
            groups.incomplete.push(why);
        }
        for (topic, error) in unconfirmed.leaders.iter().chain(&unconfirmed.topics) {
            if let Some(Ok(metadata)) = self.topics.get(topic) {
                logs.extend(partition_keys(topic, metadata).map(|key| (key, Err(error.clone()))));
            }
        }
        let doubted = unconfirmed.topics.into_iter();
        self.topics
            .extend(doubted.map(|(topic, error)| (topic, Err(error))));
    }
}

/// Reads the topics, and gives a broker that is starting a moment to learn of them.
async fn read_started(
    client: &impl ClusterClient,
    cluster: &ClusterDescription,
    topics: Polled<'_>,
    sync_topics: Option<BTreeSet<Arc<str>>>,
) -> Result<PolledMetadata, ClusterError> {
    let until = Instant::now() + SETTLES_WITHIN;
    loop {
        let found = read_topics(client, topics, sync_topics.clone()).await?;
        let is_blank = found.coordinators.as_ref().is_ok_and(BTreeMap::is_empty)
            && found.topics.values().all(is_unknown);
        if !is_blank || matches!(topics, Polled::Named(named) if named.is_empty()) {
            return Ok(found);
        }
        let missing = found.topics.keys().cloned().collect();
        match Box::pin(confirm_absent(client, cluster, missing)).await {
            Err(error) if error.is_unsettled() && Instant::now() < until => tokio::time::sleep(PAUSE).await,
            confirmed => return confirmed.map(|()| found),
        }
    }
}

/// All topics are listed where the poll is of all, or the names of the `sync_topics` are not known.
async fn read_topics(
    client: &impl ClusterClient,
    topics: Polled<'_>,
    sync_topics: Option<BTreeSet<Arc<str>>>,
) -> Result<PolledMetadata, ClusterError> {
    let none = BTreeSet::new();
    let named = match topics {
        Polled::Named(named) | Polled::ExternalAnd(named) => named,
        Polled::Listed => &none,
    };
    let (mut found, mut missing) = match (topics, sync_topics) {
        (Polled::Named(_), Some(sync_topics)) => (Answers::new(), sync_topics),
        _ => {
            let all = client.metadata(None).await?;
            if let Some(memory) = PollCache::of(client) {
                memory.mirrors.record_listed(&all);
            }
            (all, BTreeSet::new())
        }
    };
    let is_offsets_listed = found.contains_key(OFFSETS_TOPIC);
    missing.extend(named.iter().cloned().chain([Arc::from(OFFSETS_TOPIC)]));
    missing.retain(|topic| !found.contains_key(topic));
    if !missing.is_empty() {
        found.append(&mut client.metadata(Some(&missing)).await?);
    }
    let coordinators = coordinators(found.get(OFFSETS_TOPIC).cloned());
    let sync_topics = found
        .iter()
        .filter(|(topic, metadata)| is_sync_topic(topic) && !is_unknown(metadata))
        .map(|(topic, metadata)| (Arc::clone(topic), metadata.clone()))
        .collect();
    found.retain(|topic, metadata| match topics {
        _ if named.contains(topic) => true,
        Polled::Named(_) => false,
        _ if **topic == *OFFSETS_TOPIC && !is_offsets_listed => false,
        Polled::Listed => true,
        Polled::ExternalAnd(_) => !metadata.as_ref().is_ok_and(|found| found.internal),
    });
    Ok(PolledMetadata {
        topics: found,
        coordinators,
        sync_topics,
    })
}

pub(super) fn is_unknown(metadata: &Result<TopicMetadata, ClusterError>) -> bool {
    matches!(metadata, Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition))
}

pub(crate) fn leader_changed() -> ClusterError {
    ClusterError::explained(
        ErrorCode::NotLeaderOrFollower,
        "its leader changed while it was read",
    )
}

/// The partitions of a topic in their order.
pub(crate) fn partition_keys(
    topic: &Arc<str>,
    metadata: &TopicMetadata,
) -> impl Iterator<Item = TopicPartition> {
    let numbers = metadata.partitions.keys();
    numbers.map(|partition| TopicPartition::new(topic, *partition))
}

/// The entries that are no errors.
pub(crate) fn answered<K, V>(answers: &Answers<K, V>) -> impl Iterator<Item = (&K, &V)> {
    let all = answers.iter();
    all.filter_map(|(key, answer)| Some((key, answer.as_ref().ok()?)))
}

/// The answer about a topic or a partition. One that has none is unknown to the cluster.
pub(crate) fn answer<'a, K: Ord + Borrow<Q>, Q: Ord + ?Sized, V>(
    answers: &'a Answers<K, V>,
    key: &Q,
) -> Result<&'a V, ClusterError> {
    let found = answers.get(key).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    found.as_ref().map_err(Clone::clone)
}

/// Each partition with the id of its topic and its term.
fn partitions(
    topics: &Answers<Arc<str>, TopicMetadata>,
) -> impl Iterator<Item = (TopicPartition, (Uuid, Option<Term>))> {
    answered(topics).flat_map(|(topic, metadata)| {
        let terms = metadata.terms();
        terms.map(|(partition, term)| (TopicPartition::new(topic, partition), (metadata.id, term)))
    })
}

/// Partitions of another topic than before, or in another term. So are those that only one of the answers has, because
/// the later one may come from a broker that has not heard of an added partition.
fn moved(
    before: &Answers<Arc<str>, TopicMetadata>,
    after: &Answers<Arc<str>, TopicMetadata>,
) -> Vec<TopicPartition> {
    let mut before: BTreeMap<_, _> = partitions(before).collect();
    let changed =
        partitions(after).filter(|(partition, leader)| before.remove(partition).as_ref() != Some(leader));
    let mut moved = Vec::from_iter(changed.map(|(partition, _)| partition));
    moved.extend(before.into_keys());
    moved
}

/// Records high watermarks that were read just now, for the rate at which the logs grow.
pub(crate) fn remember(
    memory: &PollCache,
    topics: &Answers<Arc<str>, TopicMetadata>,
    logs: &Answers<TopicPartition, LogOffsets>,
) {
    for (topic, metadata) in answered(topics) {
        let ends = partition_keys(topic, metadata).map(|key| match logs.get(&key) {
            Some(Ok(log)) => log.high_watermark,
            _ => -1,
        });
        memory.record(topic, metadata.id, ends.collect());
    }
}

pub(crate) async fn log_offsets(
    client: &impl ClusterClient,
    topics: &Answers<Arc<str>, TopicMetadata>,
) -> Answers<TopicPartition, LogOffsets> {
    let at = |at: OffsetAt| partitions(topics).map(|(partition, _)| (partition, at)).collect();
    let (earliest, latest) = (at(OffsetAt::Earliest), at(OffsetAt::Latest));
    let (starts, mut ends) = futures::join!(client.list_offsets(&earliest), client.list_offsets(&latest));
    let offset = |listed: Option<ListedOffset>| Ok(listed.ok_or(ErrorCode::OffsetNotAvailable)?.offset);
    let logs = starts.into_iter().map(|(partition, start)| {
        let end = ends.remove(&partition).unwrap_or(Ok(None));
        let offsets = start.and_then(offset).and_then(|log_start| {
            Ok(LogOffsets {
                log_start,
                high_watermark: end.and_then(offset)?,
            })
        });
        (partition, offsets)
    });
    logs.collect()
}

/// The timestamp in the answer to `MaxTimestamp`, if that was asked for. Kafka 2.8 cannot be asked.
pub(crate) fn largest_ms(
    listed: Option<Result<Option<ListedOffset>, ClusterError>>,
) -> Result<Option<i64>, ClusterError> {
    match listed.unwrap_or(Ok(None)) {
        Err(error) if error.lacks_api() => Ok(None),
        listed => listed.map(|listed| listed?.timestamp_ms),
    }
}

fn is_of_election(error: &ClusterError) -> bool {
    error.is_unsettled()
        || matches!(
            error.code(),
            Some(
                ErrorCode::LeaderNotAvailable
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::FencedLeaderEpoch
                    | ErrorCode::UnknownLeaderEpoch
                    | ErrorCode::OffsetNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::NotCoordinator
            )
        )
}
