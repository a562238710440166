//! Consumers without a group. They have no commits, so their fetches alone give the guard their positions.
//!
//! Their positions are stored, and count for ten minutes after a start, because no consumer can fetch while
//! no engine runs. A stored offset is as of the last write, so it is rather too low than too high.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard, RwLock};
use serde::{Deserialize, Serialize};
use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::{Millis, Offset, TopicRef};
use tidemark_core::retention::{Position, PositionState, Reader};
use tidemark_log::store::{Batch, Store, Table};
use tidemark_net::connection_limit::ClientShares;
use tidemark_net::principal::Principal;
use tidemark_protocol::creator::Creator;
use tokio::sync::Notify;
use uuid::Uuid;

use crate::group_coordinator::{ClientIdentity, FetchPosition};
use crate::groups::codec::{PositionsError, Unreadable, from_json, put_name, to_json};
use crate::groups::coordinator::Coordinator;
use crate::groups::fetcher_memory::ALL_TOPICS;
use crate::groups::fetchers::{self, Fetcher, Fetchers, MemberKey};
use crate::groups::ports::LogEnds;
use crate::groups::runtime::CoordinatorRuntime;
use crate::groups::skips::{GroupSkip, SkipFinder};
use crate::groups::subscribers::FetchedByGroups;

/// How often consumers that stopped fetching are removed, and positions are written.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// How long a write waits for further consumers after one has started to fetch: many start at once, and each
/// write reads all of them.
const WRITE_DELAY: Duration = Duration::from_millis(50);
/// The most positions that are stored. Each principal or address has a share; for positions beyond it,
/// [`OVERFLOW`] is stored instead.
const MAX_STORED: usize = 10_000;
/// The key of the topics with more consumers than are stored: their ids, or nothing for all topics. Other
/// keys start with a topic id, which is longer.
const OVERFLOW: &[u8] = b"more";
/// Stands for the consumers beyond the memory limit. They may read from the log start.
const UNKNOWN_CONSUMERS: &str = "(untracked consumers beyond the memory limit)";

/// Keys and values in the store.
type StoredEntries = HashMap<Vec<u8>, Vec<u8>>;

/// One consumer on one topic, as stored.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StandaloneConsumer {
    topic_id: Uuid,
    client_id: String,
    host: String,
    #[serde(
        default = "Principal::anonymous",
        skip_serializing_if = "Principal::is_anonymous"
    )]
    principal: Principal,
    /// Partition -> offset and wall-clock time of the last fetch.
    positions: BTreeMap<i32, (Offset, Millis)>,
}

impl StandaloneConsumer {
    /// The fetcher without what belongs to members of groups, if anything is left. Where a partition has more
    /// connections than members of that client id and address explain, the lowest position counts: a fetch
    /// does not show which is whose. A restored position counts until the client fetches from the partition
    /// again.
    fn from_fetcher(
        coordinator: &Coordinator,
        topic: &str,
        topic_id: Uuid,
        fetcher: Fetcher,
    ) -> Option<Self> {
        let mut members =
            coordinator.members_at(topic, &fetcher.client_id, &fetcher.host, &fetcher.principal);
        let count_groups = |members: &BTreeSet<MemberKey>| {
            members
                .iter()
                .map(|(group, _)| group)
                .collect::<BTreeSet<_>>()
                .len()
        };
        let (live, live_groups) = (members.len(), count_groups(&members));
        members.extend(fetcher.members);
        let groups = count_groups(&members);
        // A group reads a partition with one member at a time. But after a rebalance two of its connections
        // have a position there, so that shows a stranger only where there are more connections than members.
        let has_extra_connection = fetcher.open_connections > live + (groups - live_groups);
        let explained = if has_extra_connection {
            groups
        } else {
            members.len()
        };
        let mut positions = fetcher.restored;
        for (partition, connections) in &fetcher.positions {
            if connections.len() > explained
                && let Some(lowest) = connections.first()
            {
                positions.insert(*partition, *lowest);
            }
        }
        (!positions.is_empty()).then(|| Self {
            topic_id,
            client_id: fetcher.client_id.to_string(),
            host: fetcher.host.to_string(),
            principal: fetcher.principal,
            positions,
        })
    }

    fn client(&self) -> ClientIdentity {
        ClientIdentity {
            id: Arc::from(self.client_id.as_str()),
            host: Arc::from(self.host.as_str()),
            connection: 0,
            principal: self.principal.clone(),
        }
    }

    fn key(&self) -> Vec<u8> {
        let mut key = self.topic_id.as_bytes().to_vec();
        put_name(&mut key, &self.client_id);
        put_name(&mut key, &self.host);
        if !self.principal.is_anonymous() {
            put_name(&mut key, self.principal.as_str());
        }

        key
    }

    fn reader(&self, partitions: i32) -> Reader {
        let position = |partition| {
            let position = self.positions.get(&partition);
            position.map_or_else(Position::default, |(Offset(offset), Millis(at_ms))| Position {
                state: PositionState::At(*offset),
                updated_ms: *at_ms,
            })
        };
        Reader {
            kind: ReaderKind::Fetcher,
            name: fetchers::name(&self.client_id, &self.host, &self.principal),
            positions: (0..partitions).map(position).collect(),
            has_come_back: false,
            is_empty: false,
        }
    }
}

/// All consumers without a group.
pub(super) struct StandaloneConsumers {
    runtime: Arc<CoordinatorRuntime>,
    store: Store,
    fetchers: Fetchers,
    pub skips: SkipFinder,
    /// Apart from the coordinator's topics, so that a fetch does not wait for its lock.
    topic_names: RwLock<HashMap<Uuid, Arc<str>>>,
    stored: Mutex<StoredEntries>,
    /// The positions should be written soon.
    changed: Notify,
}

impl StandaloneConsumers {
    pub fn load(
        runtime: Arc<CoordinatorRuntime>,
        store: Store,
        topic_names: HashMap<Uuid, Arc<str>>,
    ) -> Result<Self, PositionsError> {
        let fetchers = Fetchers::limited(runtime.coordinator().config().max_fetcher_bytes);
        let mut stored = StoredEntries::new();
        for (key, value) in store.scan(Table::Fetchers)? {
            if key == OVERFLOW {
                let (ids, rest) = value.as_chunks();
                // A list that is cut off may have named any topic.
                let is_any = ids.is_empty() || !rest.is_empty();
                let topics = ids.iter().copied().map(Uuid::from_bytes);
                for id in topics.chain(is_any.then_some(ALL_TOPICS)) {
                    fetchers.memory.note_overflow(id, runtime.now().monotonic_ms);
                }
            } else {
                let consumer: StandaloneConsumer = from_json(Table::Fetchers, &value)?;
                let client = consumer.client();
                fetchers.restore(&client, consumer.topic_id, &consumer.positions, runtime.now());
            }
            stored.insert(key, value);
        }
        Ok(Self {
            runtime,
            store,
            fetchers,
            skips: SkipFinder::default(),
            topic_names: RwLock::new(topic_names),
            stored: Mutex::new(stored),
            changed: Notify::new(),
        })
    }

    /// A topic was created.
    pub fn set_topic(&self, id: Uuid, name: Arc<str>) {
        self.topic_names.write().insert(id, name);
    }

    /// A topic was deleted.
    pub fn remove_topic(&self, id: Uuid) {
        self.topic_names.write().remove(&id);
    }

    pub fn topic_name(&self, id: Uuid) -> Option<Arc<str>> {
        self.topic_names.read().get(&id).cloned()
    }

    /// Moves stored positions beyond the end of their log to the log start.
    pub(crate) fn reset_beyond_end(&self, log_ends: &dyn LogEnds) {
        self.fetchers
            .reset_beyond_end(|id, partition| log_ends.log_end(&self.topic_name(id)?, partition));
    }

    pub fn fetched(&self, client: &ClientIdentity, positions: &[FetchPosition]) {
        for (position, refused) in self.skips.fetched(client.connection, positions) {
            self.note_skip(client, position, refused);
        }
        let Some((name, moved)) = self.fetchers.fetched(client, positions, self.runtime.now()) else {
            return;
        };
        if self.fetchers.take_changed() {
            self.changed.notify_one();
        }
        let Some(listener) = self.runtime.listener.get() else {
            return;
        };
        for FetchPosition {
            topic_id,
            partition,
            offset,
            ..
        } in moved
        {
            if let Some(topic) = self.topic_name(topic_id) {
                listener.moving(TopicRef(&topic), &name, &client.principal);
                listener.moved(TopicRef(&topic), ReaderKind::Fetcher, &name, partition, offset);
            }
        }
    }

    /// A fetch does not name its group. That is one whose commit is deleted, and that has a member at this client or had
    /// committed the offset that was `refused`.
    fn note_skip(&self, client: &ClientIdentity, fetch: FetchPosition, refused: i64) {
        let Some(topic) = self.topic_name(fetch.topic_id) else {
            return;
        };
        let coordinator = self.runtime.coordinator();
        let members = coordinator.members_at(&topic, &client.id, &client.host, &client.principal);
        let groups = coordinator.readers_of(&topic);
        drop(coordinator);
        let skipping = groups.into_iter().filter(|group| {
            group.committed.get(&fetch.partition).is_some_and(|commit| {
                let is_at_client = || members.iter().any(|(id, _)| *id == group.group);
                commit.offset < fetch.log_start
                    && (is_at_client() || (!group.is_live() && commit.offset == refused))
            })
        });
        self.skips.add(Vec::from_iter(skipping.map(|group| GroupSkip {
            group: group.group,
            topic_id: fetch.topic_id,
            partition: fetch.partition,
            offsets: fetch.log_start..fetch.offset,
        })));
    }

    pub(crate) fn disconnected(&self, client: &ClientIdentity) {
        self.skips.disconnected(client.connection);
        self.fetchers.disconnected(client);
    }

    /// A member of a group that reads the topics uses this client: its fetches belong to the group.
    pub(crate) fn attribute<'a>(
        &self,
        client: &ClientIdentity,
        (group, member): (&str, &str),
        topics: impl IntoIterator<Item = &'a str>,
    ) {
        let member = (Arc::from(group), Arc::from(member));
        let now_ms = self.runtime.now().monotonic_ms;
        self.fetchers.attribute(client, &member, topics, now_ms);
    }

    /// The readers of a topic: groups and consumers without a group.
    pub fn readers(&self, topic: &str, id: Uuid, partitions: i32) -> Vec<Reader> {
        let now_ms = self.runtime.now().monotonic_ms;
        let fetchers = self.fetchers.on(topic, id, now_ms);
        // Commits of all groups wait for this lock, so it is held only to read one topic.
        let coordinator = self.runtime.coordinator();
        let groups = coordinator.readers_of(topic);
        let consumers = fetchers.into_iter();
        let consumers = consumers
            .filter_map(|fetcher| StandaloneConsumer::from_fetcher(&coordinator, topic, id, fetcher));
        let consumers: Vec<_> = consumers.collect();
        // A caller that reads many topics lets commits in between two of them.
        MutexGuard::unlock_fair(coordinator);
        let unknown = self.fetchers.memory.has_overflowed(id).then(|| Reader {
            kind: ReaderKind::Fetcher,
            name: Arc::from(UNKNOWN_CONSUMERS),
            positions: vec![PositionState::Assigned.into(); usize::try_from(partitions).unwrap_or(0)],
            has_come_back: false,
            is_empty: false,
        });
        let groups = groups.iter().map(|group| group.reader(id, partitions));
        let consumers = consumers.iter().map(|consumer| consumer.reader(partitions));
        groups.chain(consumers).chain(unknown).collect()
    }

    pub fn committing_clients(&self, topic: &str, id: Uuid) -> Vec<Arc<str>> {
        let fetchers = self.fetchers.on(topic, id, self.runtime.now().monotonic_ms);
        let committing = fetchers.into_iter().filter(|fetcher| !fetcher.members.is_empty());
        committing.map(|fetcher| fetcher.name).collect()
    }

    pub fn take_begun(&self) -> BTreeSet<Uuid> {
        self.fetchers.take_begun()
    }

    pub fn fetched_by_groups(&self, topic: &str, id: Uuid) -> FetchedByGroups {
        let fetchers = self.fetchers.on(topic, id, self.runtime.now().monotonic_ms);
        FetchedByGroups::from_fetchers(&self.runtime.coordinator(), topic, &fetchers)
    }

    /// Removes consumers that stopped fetching.
    pub fn sweep(&self) {
        let removed = self.fetchers.sweep(self.runtime.now().monotonic_ms);
        if let Some(listener) = self.runtime.listener.get() {
            for (topic_id, name) in removed {
                if let Some(topic) = self.topic_name(topic_id) {
                    listener.changed(TopicRef(&topic), ReaderKind::Fetcher, &name);
                }
            }
        }
    }

    /// Sweeps and writes, for ever.
    pub async fn run(self: Arc<Self>) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(SWEEP_INTERVAL) => self.sweep(),
                () = self.changed.notified() => tokio::time::sleep(WRITE_DELAY).await,
            }
            self.write().await;
        }
    }

    /// Also attributes the fetches of live members to their groups. A member of a quiet topic commits nothing, so if it
    /// dies, nothing else shows that it had a group.
    fn consumers_on(&self, topic: &str, id: Uuid, now_ms: i64) -> Vec<StandaloneConsumer> {
        let fetchers = self.fetchers.on(topic, id, now_ms);
        let (mut consumers, mut members) = (Vec::new(), Vec::new());
        let coordinator = self.runtime.coordinator();
        for fetcher in fetchers {
            let client = ClientIdentity {
                id: Arc::clone(&fetcher.client_id),
                host: Arc::clone(&fetcher.host),
                connection: 0,
                principal: fetcher.principal.clone(),
            };
            let live = coordinator.members_at(topic, &client.id, &client.host, &client.principal);
            members.extend(live.into_iter().map(|member| (client.clone(), member)));
            consumers.extend(StandaloneConsumer::from_fetcher(&coordinator, topic, id, fetcher));
        }
        drop(coordinator);
        for (client, member) in members {
            self.fetchers.attribute(&client, &member, [topic], now_ms);
        }
        consumers
    }

    /// What should be stored now.
    fn entries(&self) -> Result<StoredEntries, Unreadable> {
        let now_ms = self.runtime.now().monotonic_ms;
        let mut entries = StoredEntries::new();
        let mut overflows = BTreeSet::from_iter(self.fetchers.memory.overflowed_topics());
        let mut shares = ClientShares::<Option<Creator>>::default();
        let mut free = MAX_STORED;
        for id in self.fetchers.topics() {
            let Some(name) = self.topic_name(id) else {
                continue;
            };
            for consumer in self.consumers_on(&name, id, now_ms) {
                let (creator, count) = (consumer.client().creator(), consumer.positions.len());
                if count > shares.left(&creator, free) {
                    overflows.insert(id);
                    continue;
                }
                shares.resize(&creator, 0, count);
                free = free.saturating_sub(count);
                entries.insert(consumer.key(), to_json(Table::Fetchers, &consumer)?);
            }
        }
        if !overflows.is_empty() {
            entries.insert(
                OVERFLOW.to_vec(),
                overflows.into_iter().flat_map(Uuid::into_bytes).collect(),
            );
        }
        Ok(entries)
    }

    /// Writes the positions that changed since the last write.
    pub async fn write(&self) {
        let entries = match self.entries() {
            Ok(entries) => entries,
            Err(error) => {
                tracing::error!(%error, "cannot encode the positions of consumers without a group");
                return;
            }
        };
        let mut batch = Batch::new();
        {
            let stored = self.stored.lock();
            for (key, value) in &entries {
                if stored.get(key) != Some(value) {
                    batch.put(Table::Fetchers, key.clone(), value.clone());
                }
            }
            for key in stored.keys().filter(|key| !entries.contains_key(*key)) {
                batch.remove(Table::Fetchers, key.clone());
            }
        }
        match self.store.write(batch).await {
            Ok(()) => *self.stored.lock() = entries,
            Err(error) => {
                tracing::warn!(%error, "cannot write the positions of consumers without a group, will retry");
            }
        }
    }
}

#[cfg(test)]
mod tests;
