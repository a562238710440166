//! The positions that clients fetched from in the last ten minutes. Consumers without a group are known by
//! them alone.
//!
//! A fetch does not say to which group it belongs. It is attributed to a group where a member, or a client
//! that commits for the group, has the same client id and address, one connection per member; further
//! connections count as readers of their own. Positions are stored per connection, so that two consumers of
//! one name do not hide each other; those of a closed connection are replaced by the client's next one.
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tidemark_core::newtypes::{Millis, Offset};
use tidemark_net::principal::Principal;
use uuid::Uuid;

use crate::group_coordinator::{ClientIdentity, FetchPosition};
use crate::groups::fetcher_memory::{FetcherCharge, FetcherMemory};
use crate::groups::step::Now;

/// How long a client counts as a reader after a fetch.
pub const RETENTION_MS: i64 = 600_000;
/// A member that dies has fetched for at most this long after its last commit. Those fetches belong to its group until
/// they expire, or it would be remembered as a consumer without a group.
const LAST_FETCHES_MS: i64 = 60_000;
/// A source or group member without its texts, a connection, or a topic of a connection, bytes.
const NODE: usize = 256;
/// A position, bytes.
const POSITION: usize = 96;
const SHARDS: usize = 16;

/// The last position that a connection fetched from.
#[derive(Debug, Clone, Copy)]
struct FetchedPosition {
    offset: i64,
    /// The lowest offset of this connection, and of the closed ones that it has replaced.
    began_at: i64,
    /// Monotonic: a step of the wall clock must not remove readers.
    at_ms: i64,
    wall_ms: i64,
}

#[derive(Debug, Default)]
struct FetchConnection {
    closed: bool,
    topics: HashMap<Uuid, BTreeMap<i32, FetchedPosition>>,
}

/// Group id and member id; the latter is empty for a commit without a member.
pub(super) type MemberKey = (Arc<str>, Arc<str>);

/// Client id, address and principal. With the principal, no client replaces the positions of another by
/// taking its client id.
type SourceKey = (Arc<str>, Arc<str>, Principal);

/// All connections of one [`SourceKey`].
#[derive(Debug)]
struct FetchSource {
    name: Arc<str>,
    /// Each sweep corrects it.
    charge: FetcherCharge,
    connections: HashMap<u64, FetchConnection>,
    /// Its positions without a group before the engine started, by topic.
    restored: HashMap<Uuid, BTreeMap<i32, FetchedPosition>>,
    /// Topic and member -> time of the last commit or LeaveGroup.
    members: HashMap<(Arc<str>, MemberKey), i64>,
}

#[derive(Debug, Default)]
struct Shard {
    sources: HashMap<SourceKey, FetchSource>,
}

fn weight_of_source(client: &ClientIdentity) -> usize {
    NODE + 2 * (client.id.len() + client.host.len())
}

fn weight_of_member(topic: &str, (group, member): &MemberKey) -> usize {
    NODE + topic.len() + group.len() + member.len()
}

impl FetchSource {
    fn weight(&self) -> usize {
        let topics = self
            .connections
            .values()
            .flat_map(|connection| connection.topics.values())
            .chain(self.restored.values());
        let members = self.members.keys();
        NODE * (1 + self.connections.len())
            + 2 * self.name.len()
            + topics.map(|own| NODE + POSITION * own.len()).sum::<usize>()
            + members
                .map(|(topic, member)| weight_of_member(topic, member))
                .sum::<usize>()
    }
}

/// A consumer that may have no group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetcher {
    /// Client id and address, `id@address`.
    pub name: Arc<str>,
    pub client_id: Arc<str>,
    /// Address as the protocol prints it.
    pub host: Arc<str>,
    pub principal: Principal,
    /// Members that committed on the topic from this client, or left a group that reads it.
    pub members: BTreeSet<MemberKey>,
    /// Partition -> offset and wall-clock time of each connection's last fetch, the lowest offset first.
    pub positions: BTreeMap<i32, Vec<(Offset, Millis)>>,
    /// Partition -> the lowest offset at which one of those connections began.
    pub began_at: BTreeMap<i32, i64>,
    /// Its positions without a group before the engine started.
    pub restored: BTreeMap<i32, (Offset, Millis)>,
    /// Open connections that have one of `positions`.
    pub open_connections: usize,
}

#[derive(Debug)]
pub struct Fetchers {
    shards: Vec<Mutex<Shard>>,
    hasher: RandomState,
    pub(super) memory: FetcherMemory,
    /// A client fetched from a new partition, or from a lower offset.
    changed: AtomicBool,
    /// The topics on which that has happened, or of which positions were restored.
    begun: Mutex<BTreeSet<Uuid>>,
}

fn key(client: &ClientIdentity) -> SourceKey {
    (
        Arc::clone(&client.id),
        Arc::clone(&client.host),
        client.principal.clone(),
    )
}

/// How a fetcher is shown: `id@address`, and `id@address (User:NAME)` if it authenticated.
pub(super) fn name(client_id: &str, host: &str, principal: &Principal) -> Arc<str> {
    let name = format!("{client_id}@{}", host.trim_start_matches('/'));
    match principal.is_anonymous() {
        true => name.into(),
        false => format!("{name} ({principal})").into(),
    }
}

fn source(client: &ClientIdentity) -> FetchSource {
    FetchSource {
        name: name(&client.id, &client.host, &client.principal),
        charge: FetcherCharge {
            creator: client.creator(),
            bytes: 0,
        },
        connections: HashMap::new(),
        restored: HashMap::new(),
        members: HashMap::new(),
    }
}

impl Fetchers {
    /// `max_bytes` includes the names, because clients choose them.
    pub fn limited(max_bytes: usize) -> Self {
        Self {
            shards: (0..SHARDS).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
            memory: FetcherMemory::new(max_bytes),
            changed: AtomicBool::new(false),
            begun: Mutex::default(),
        }
    }

    /// Whether a client fetched from a new partition or a lower offset since the last call.
    pub(crate) fn take_changed(&self) -> bool {
        self.changed.swap(false, Ordering::Relaxed)
    }

    /// The topics that a client has begun to fetch since the last call.
    pub(crate) fn take_begun(&self) -> BTreeSet<Uuid> {
        std::mem::take(&mut self.begun.lock())
    }

    /// Restores the positions of a consumer without a group: partition -> offset and wall-clock time.
    pub fn restore(
        &self,
        client: &ClientIdentity,
        topic_id: Uuid,
        positions: &BTreeMap<i32, (Offset, Millis)>,
        now: Now,
    ) {
        let mut shard = self.shard(client).lock();
        let overflow = || self.memory.note_overflow(topic_id, now.monotonic_ms);
        let Some(source) = self.source(&mut shard, client) else {
            return overflow();
        };
        if !self
            .memory
            .reserve(&mut source.charge, NODE + POSITION * positions.len())
        {
            return overflow();
        }
        let last = positions
            .iter()
            .map(|(partition, (Offset(offset), Millis(wall_ms)))| {
                let last = FetchedPosition {
                    offset: *offset,
                    began_at: *offset,
                    at_ms: now.monotonic_ms,
                    wall_ms: *wall_ms,
                };
                (*partition, last)
            });
        source.restored.insert(topic_id, last.collect());
        self.begun.lock().insert(topic_id);
    }

    /// Moves positions beyond the log end to the log start: records appended there are new.
    pub(crate) fn reset_beyond_end(&self, log_end: impl Fn(Uuid, i32) -> Option<i64>) {
        for shard in &self.shards {
            for source in shard.lock().sources.values_mut() {
                let live = source
                    .connections
                    .values_mut()
                    .flat_map(|connection| &mut connection.topics);
                for (topic, partitions) in live.chain(&mut source.restored) {
                    for (partition, last) in partitions {
                        if log_end(*topic, *partition).is_some_and(|log_end| last.offset > log_end) {
                            (last.offset, last.began_at) = (0, 0);
                        }
                    }
                }
            }
        }
    }

    pub fn topics(&self) -> BTreeSet<Uuid> {
        let mut topics = BTreeSet::new();
        for shard in &self.shards {
            for source in shard.lock().sources.values() {
                let live = source
                    .connections
                    .values()
                    .flat_map(|connection| connection.topics.keys());
                topics.extend(live.chain(source.restored.keys()));
            }
        }
        topics
    }

    fn shard(&self, client: &ClientIdentity) -> &Mutex<Shard> {
        let hash = self.hasher.hash_one((&client.id, &client.host));
        let index = usize::try_from(hash % SHARDS as u64).unwrap_or(0);
        &self.shards[index]
    }

    /// Records a fetch. Returns the fetcher's name and the positions that changed, if any.
    pub fn fetched(
        &self,
        client: &ClientIdentity,
        positions: &[FetchPosition],
        now: Now,
    ) -> Option<(Arc<str>, Vec<FetchPosition>)> {
        let mut shard = self.shard(client).lock();
        let overflow =
            |position: &FetchPosition| self.memory.note_overflow(position.topic_id, now.monotonic_ms);
        let Some(source) = self.source(&mut shard, client) else {
            positions.iter().for_each(overflow);
            return None;
        };
        let others_closed = source
            .connections
            .iter()
            .any(|(id, connection)| connection.closed && *id != client.connection);
        let connection = match source.connections.entry(client.connection) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if !self.memory.reserve(&mut source.charge, NODE) => {
                positions.iter().for_each(overflow);
                return None;
            }
            Entry::Vacant(free) => free.insert(FetchConnection::default()),
        };
        connection.closed = false;
        let mut moved = Vec::new();
        for position in positions {
            let partitions = match connection.topics.entry(position.topic_id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(_) if !self.memory.reserve(&mut source.charge, NODE) => {
                    overflow(position);
                    continue;
                }
                Entry::Vacant(free) => free.insert(BTreeMap::new()),
            };
            let last = FetchedPosition {
                offset: position.offset,
                began_at: position.offset,
                at_ms: now.monotonic_ms,
                wall_ms: now.wall_ms,
            };
            let before = match partitions.get_mut(&position.partition) {
                Some(known) => {
                    let began_at = known.began_at.min(last.began_at);
                    Some(std::mem::replace(known, FetchedPosition { began_at, ..last }))
                }
                None if !self.memory.reserve(&mut source.charge, POSITION) => {
                    overflow(position);
                    continue;
                }
                None => partitions.insert(position.partition, last),
            };
            // A position that has expired may not have been swept yet.
            let is_expired =
                |before: FetchedPosition| before.at_ms <= now.monotonic_ms.saturating_sub(RETENTION_MS);
            if before.is_none_or(|before| before.offset > position.offset || is_expired(before)) {
                self.changed.store(true, Ordering::Relaxed);
                self.begun.lock().insert(position.topic_id);
            }
            if before.is_none_or(|before| before.offset != position.offset) {
                moved.push(*position);
            }
        }
        if others_closed {
            let removed = supersede(source, client.connection, positions);
            let bytes = source.charge.bytes.saturating_sub(removed * POSITION);
            self.memory.resize(&mut source.charge, bytes);
        }
        (!moved.is_empty()).then(|| (Arc::clone(&source.name), moved))
    }

    pub(crate) fn disconnected(&self, client: &ClientIdentity) {
        let mut shard = self.shard(client).lock();
        if let Some(source) = shard.sources.get_mut(&key(client))
            && let Some(connection) = source.connections.get_mut(&client.connection)
        {
            connection.closed = true;
        }
    }

    /// A member of a group that reads the topics uses this client, so the client's fetches belong to the
    /// group.
    pub(crate) fn attribute<'a>(
        &self,
        client: &ClientIdentity,
        member: &MemberKey,
        topics: impl IntoIterator<Item = &'a str>,
        now_ms: i64,
    ) {
        let mut shard = self.shard(client).lock();
        let Some(source) = self.source(&mut shard, client) else {
            return;
        };
        for topic in topics {
            match source.members.entry((Arc::from(topic), member.clone())) {
                Entry::Occupied(mut known) => drop(known.insert(now_ms)),
                Entry::Vacant(free) => {
                    if self
                        .memory
                        .reserve(&mut source.charge, weight_of_member(topic, member))
                    {
                        free.insert(now_ms);
                    }
                }
            }
        }
    }

    /// The source of a client; `None` if another one would exceed the limit.
    fn source<'a>(&self, shard: &'a mut Shard, client: &ClientIdentity) -> Option<&'a mut FetchSource> {
        match shard.sources.entry(key(client)) {
            Entry::Occupied(known) => Some(known.into_mut()),
            Entry::Vacant(free) => {
                let mut source = source(client);
                let fits = self.memory.reserve(&mut source.charge, weight_of_source(client));
                fits.then(|| free.insert(source))
            }
        }
    }

    /// The fetchers of a topic; `now_ms` is monotonic, as in `Self::attribute` and [`Self::sweep`].
    pub fn on(&self, topic: &str, topic_id: Uuid, now_ms: i64) -> Vec<Fetcher> {
        let since_ms = now_ms.saturating_sub(RETENTION_MS);
        let mut found = Vec::new();
        for shard in &self.shards {
            let shard = shard.lock();
            for ((client_id, host, principal), source) in &shard.sources {
                let mut positions: BTreeMap<i32, Vec<(Offset, Millis)>> = BTreeMap::new();
                let mut open_connections = 0;
                for connection in source.connections.values() {
                    let mut fetched = recent(connection.topics.get(&topic_id), since_ms).peekable();
                    open_connections += usize::from(!connection.closed && fetched.peek().is_some());
                    for (partition, last) in fetched {
                        positions.entry(partition).or_default().push(last);
                    }
                }
                let restored: BTreeMap<_, _> = recent(source.restored.get(&topic_id), since_ms).collect();
                if positions.is_empty() && restored.is_empty() {
                    continue;
                }
                for connections in positions.values_mut() {
                    connections.sort_unstable();
                }
                let fetches = source
                    .connections
                    .values()
                    .filter_map(|one| one.topics.get(&topic_id));
                let mut began_at = BTreeMap::new();
                for (partition, last) in fetches.clone().flatten() {
                    let lowest = began_at.entry(*partition).or_insert(last.began_at);
                    *lowest = last.began_at.min(*lowest);
                }
                let newest_ms = fetches.flat_map(BTreeMap::values).map(|last| last.at_ms).max();
                let since_ms =
                    newest_ms.map_or(since_ms, |ms| since_ms.min(ms.saturating_sub(LAST_FETCHES_MS)));
                let members = source
                    .members
                    .iter()
                    .filter(|((read, _), at_ms)| **read == *topic && **at_ms > since_ms)
                    .map(|((_, member), _)| member.clone());
                found.push(Fetcher {
                    name: Arc::clone(&source.name),
                    client_id: Arc::clone(client_id),
                    host: Arc::clone(host),
                    principal: principal.clone(),
                    members: members.collect(),
                    positions,
                    began_at,
                    restored,
                    open_connections,
                });
            }
        }
        found.sort_by(|left, right| left.name.cmp(&right.name));
        found
    }

    /// Removes positions older than [`RETENTION_MS`]; returns topic and name of each fetcher that lost one.
    pub fn sweep(&self, now_ms: i64) -> BTreeSet<(Uuid, Arc<str>)> {
        let since_ms = now_ms.saturating_sub(RETENTION_MS);
        let mut removed = BTreeSet::new();
        for shard in &self.shards {
            shard.lock().sources.retain(|_, source| {
                for connection in source.connections.values_mut() {
                    connection.topics.retain(|topic, partitions| {
                        let before = partitions.len();
                        partitions.retain(|_, last| last.at_ms > since_ms);
                        if partitions.len() < before {
                            removed.insert((*topic, Arc::clone(&source.name)));
                        }
                        !partitions.is_empty()
                    });
                }
                source.restored.retain(|topic, partitions| {
                    partitions.retain(|_, last| last.at_ms > since_ms);
                    if partitions.is_empty() {
                        removed.insert((*topic, Arc::clone(&source.name)));
                    }
                    !partitions.is_empty()
                });
                source
                    .connections
                    .retain(|_, connection| !connection.topics.is_empty());
                let grace_ms = if source.connections.is_empty() {
                    0
                } else {
                    LAST_FETCHES_MS
                };
                source
                    .members
                    .retain(|_, at_ms| at_ms.saturating_add(grace_ms) > since_ms);
                let is_empty =
                    source.connections.is_empty() && source.members.is_empty() && source.restored.is_empty();
                let bytes = if is_empty { 0 } else { source.weight() };
                self.memory.resize(&mut source.charge, bytes);
                !is_empty
            });
        }
        self.memory.expire(since_ms);
        removed
    }
}

/// Partition, offset and wall-clock time of the fetches since `since_ms`.
fn recent(
    partitions: Option<&BTreeMap<i32, FetchedPosition>>,
    since_ms: i64,
) -> impl Iterator<Item = (i32, (Offset, Millis))> {
    let fetched = partitions.into_iter().flatten();
    let recent = fetched.filter(move |(_, last)| last.at_ms > since_ms);
    recent.map(|(partition, last)| (*partition, (Offset(last.offset), Millis(last.wall_ms))))
}

/// Removes positions of closed connections that are not beyond those of the client's new connection.
fn supersede(source: &mut FetchSource, by: u64, positions: &[FetchPosition]) -> usize {
    let mut removed = Vec::new();
    for (id, connection) in &mut source.connections {
        if *id == by || !connection.closed {
            continue;
        }
        for position in positions {
            if let Entry::Occupied(mut topic) = connection.topics.entry(position.topic_id) {
                let partitions = topic.get_mut();
                if partitions
                    .get(&position.partition)
                    .is_some_and(|last| last.offset <= position.offset)
                {
                    let last = partitions.remove(&position.partition);
                    removed.extend(last.map(|last| (position, last.began_at)));
                }
                if partitions.is_empty() {
                    topic.remove();
                }
            }
        }
    }
    source
        .connections
        .retain(|id, connection| *id == by || !connection.topics.is_empty());
    for (position, began_at) in &removed {
        let connection = source.connections.get_mut(&by);
        let partitions = connection.and_then(|connection| connection.topics.get_mut(&position.topic_id));
        if let Some(last) = partitions.and_then(|partitions| partitions.get_mut(&position.partition)) {
            last.began_at = last.began_at.min(*began_at);
        }
    }
    removed.len()
}

#[cfg(test)]
mod tests;
