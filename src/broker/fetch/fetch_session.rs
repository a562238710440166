//! Fetch sessions (KIP-227): a consumer of many partitions names only those that changed since its last
//! fetch, and gets only partitions with something new.
//!
//! The rules are those of Kafka's `FetchManager`: epoch 0 asks for a session, -1 ends one, any other must be
//! the next one. The cache has a limit of sessions and one of bytes. If it is full, sessions that were not
//! used for [`EVICTABLE_AFTER`] are removed; otherwise the client gets no session, which it sees by session
//! id 0.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use kafka_protocol::indexmap::IndexMap;
use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;

use crate::fetch::fetch_request::{FetchRequest, RequestedPartition, TopicReference};

/// How long a session must have been unused to be given up for another
/// (`min.incremental.fetch.session.eviction.ms`).
pub(crate) const EVICTABLE_AFTER: Duration = Duration::from_secs(120);

/// A cached partition without its topic's name, bytes.
const CACHED_PARTITION: usize = 192;

/// The epoch that asks for a new session.
const INITIAL_EPOCH: i32 = 0;
/// The epoch that ends a session, or asks for none.
const FINAL_EPOCH: i32 = -1;

/// What the last response reported for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastResponse {
    pub high_watermark: i64,
    pub log_start: i64,
    pub failed: bool,
}

/// One partition of a session.
#[derive(Debug, Clone)]
pub(crate) struct CachedPartition {
    pub position: RequestedPartition,
    /// `None` before the first response.
    pub last_response: Option<LastResponse>,
}

/// The partitions of a client.
#[derive(Debug)]
pub(crate) struct Session {
    pub id: i32,
    /// The epoch its next request must have.
    next_epoch: i32,
    by_id: bool,
    pub partitions: IndexMap<(TopicReference, i32), CachedPartition>,
    /// Where the next response starts, so that every partition gets its share.
    pub first: usize,
    /// Bytes that its partitions hold.
    weight: usize,
    /// Bytes that the partitions of all sessions hold.
    used_bytes: Arc<AtomicUsize>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.used_bytes.fetch_sub(self.weight, Ordering::Relaxed);
    }
}

fn weight(key: &TopicReference) -> usize {
    match key {
        TopicReference::Name(name) => CACHED_PARTITION + name.len(),
        TopicReference::Id(_) => CACHED_PARTITION,
    }
}

/// The most bytes that a request may add to a session.
fn weight_of_request(request: &FetchRequest) -> usize {
    let topics = request.topics.iter();
    topics
        .map(|topic| weight(&topic.key).saturating_mul(topic.partitions.len()))
        .fold(0, usize::saturating_add)
}

impl Session {
    /// Bytes that the request adds to this session.
    fn added_by(&self, request: &FetchRequest) -> usize {
        let keys = request.topics.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|position| (topic.key.clone(), position.partition))
        });
        keys.filter(|key| !self.partitions.contains_key(key))
            .map(|(topic, _)| weight(&topic))
            .fold(0, usize::saturating_add)
    }

    fn apply(&mut self, request: &FetchRequest) {
        for topic in &request.topics {
            for position in &topic.partitions {
                let key = (topic.key.clone(), position.partition);
                match self.partitions.get_mut(&key) {
                    Some(followed) => followed.position = *position,
                    None => {
                        self.weight += weight(&key.0);
                        self.used_bytes.fetch_add(weight(&key.0), Ordering::Relaxed);
                        self.partitions.insert(
                            key,
                            CachedPartition {
                                position: *position,
                                last_response: None,
                            },
                        );
                    }
                }
            }
        }
        let forgotten = request.forgotten.iter();
        let forgotten: HashSet<_> = forgotten
            .flat_map(|(key, partitions)| partitions.iter().map(|partition| (key.clone(), *partition)))
            .collect();
        if !forgotten.is_empty() {
            // In one pass, which keeps the order in which partitions take turns.
            self.partitions.retain(|key, _| !forgotten.contains(key));
            let left: usize = self.partitions.keys().map(|(topic, _)| weight(topic)).sum();
            self.used_bytes.fetch_sub(self.weight - left, Ordering::Relaxed);
            self.weight = left;
        }
        if self.first >= self.partitions.len() {
            self.first = 0;
        }
    }
}

fn epoch_after(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

/// The partitions that a request asks for.
#[derive(Debug)]
pub(crate) enum FetchContext {
    /// The partitions that the request names.
    Sessionless,
    /// The partitions of a session. `full` is set for the first response, which has all of them.
    Session {
        session: Arc<Mutex<Session>>,
        full: bool,
    },
    /// No partitions: the response is an error.
    Rejected(ErrorCode),
}

#[derive(Debug)]
struct Slot {
    session: Arc<Mutex<Session>>,
    used: Duration,
}

/// All sessions of a server.
#[derive(Debug)]
pub(crate) struct FetchSessions {
    slots: usize,
    cache: Mutex<HashMap<i32, Slot>>,
    used_bytes: Arc<AtomicUsize>,
    /// Bytes that all sessions may hold.
    max_bytes: usize,
}

impl FetchSessions {
    /// A cache of at most `slots` sessions that hold at most `max_bytes`.
    pub(crate) fn new(slots: usize, max_bytes: usize) -> Self {
        Self {
            slots,
            cache: Mutex::new(HashMap::new()),
            used_bytes: Arc::default(),
            max_bytes,
        }
    }

    /// Finds or makes the session of a request and brings it up to date. `now` is monotonic.
    pub(crate) fn enter(&self, request: &FetchRequest, by_id: bool, now: Duration) -> FetchContext {
        match request.session_epoch {
            FINAL_EPOCH | INITIAL_EPOCH => {
                if request.session_id != 0 {
                    self.cache.lock().remove(&request.session_id);
                }
                if request.session_epoch == INITIAL_EPOCH {
                    self.create(request, by_id, now)
                } else {
                    FetchContext::Sessionless
                }
            }
            epoch => self.resume(request, epoch, by_id, now),
        }
    }

    fn create(&self, request: &FetchRequest, by_id: bool, now: Duration) -> FetchContext {
        if request.topics.is_empty() {
            return FetchContext::Sessionless;
        }
        let (weight, mut cache) = (weight_of_request(request), self.cache.lock());
        let is_full = |sessions: usize| sessions >= self.slots || !self.fits(weight);
        if is_full(cache.len()) {
            cache.retain(|_, slot| now.saturating_sub(slot.used) <= EVICTABLE_AFTER);
        }
        if is_full(cache.len()) {
            return FetchContext::Sessionless;
        }
        let id = loop {
            // Random, as in Kafka: a client that knows an id can end that session.
            let id = uuid::Uuid::new_v4().as_u128() as i32 & i32::MAX;
            if id != 0 && !cache.contains_key(&id) {
                break id;
            }
        };
        let mut session = Session {
            id,
            next_epoch: epoch_after(INITIAL_EPOCH),
            by_id,
            partitions: IndexMap::new(),
            first: 0,
            weight: 0,
            used_bytes: Arc::clone(&self.used_bytes),
        };
        session.apply(request);
        let session = Arc::new(Mutex::new(session));
        let slot = Slot {
            session: Arc::clone(&session),
            used: now,
        };
        cache.insert(id, slot);
        FetchContext::Session { session, full: true }
    }

    fn resume(&self, request: &FetchRequest, epoch: i32, by_id: bool, now: Duration) -> FetchContext {
        let found = {
            let mut cache = self.cache.lock();
            cache.get_mut(&request.session_id).map(|slot| {
                slot.used = now;
                Arc::clone(&slot.session)
            })
        };
        let Some(found) = found else {
            return FetchContext::Rejected(ErrorCode::FetchSessionIdNotFound);
        };
        let mut session = found.lock();
        if session.next_epoch != epoch {
            return FetchContext::Rejected(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_id != by_id {
            return FetchContext::Rejected(ErrorCode::FetchSessionTopicIdError);
        }
        if !self.fits(weight_of_request(request)) && !self.fits(session.added_by(request)) {
            // The client then asks for all its partitions and is served without a session.
            drop(session);
            self.cache.lock().remove(&request.session_id);
            return FetchContext::Rejected(ErrorCode::FetchSessionIdNotFound);
        }
        session.next_epoch = epoch_after(epoch);
        session.apply(request);
        drop(session);
        FetchContext::Session {
            session: found,
            full: false,
        }
    }

    /// Whether `added` bytes more are within the limit.
    fn fits(&self, added: usize) -> bool {
        added == 0 || self.used_bytes.load(Ordering::Relaxed).saturating_add(added) <= self.max_bytes
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.cache.lock().len()
    }
}

#[cfg(test)]
mod tests;
