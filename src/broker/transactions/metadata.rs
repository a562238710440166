//! The state of one transactional id and its transitions (Kafka's `TransactionMetadata`, at
//! `transaction.version` 1). Pure: a transition returns the next state, which holds once it is stored.
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

/// The highest epoch that a producer gets. One more is left to fence it with.
pub const MAX_EPOCH: i16 = i16::MAX - 1;

/// Partitions by the id of their topic: a later topic of the same name is not part of the transaction.
pub type TransactionPartitions = BTreeMap<Uuid, BTreeSet<i32>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdAndEpoch {
    pub id: i64,
    pub epoch: i16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionState {
    Empty,
    Ongoing,
    PrepareCommit,
    PrepareAbort,
    CompleteCommit,
    CompleteAbort,
}

impl TransactionState {
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// As Kafka prints it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// The result is decided, and markers may be missing.
    pub const fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }

    pub const fn is_open(self) -> bool {
        matches!(self, Self::Ongoing) || self.is_prepared()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TransactionMetadata {
    pub producer: ProducerIdAndEpoch,
    /// What the producer had before it raised its own epoch; it may have missed the response.
    pub previous: Option<ProducerIdAndEpoch>,
    pub timeout_ms: i32,
    pub state: TransactionState,
    /// Empty unless the transaction is open.
    pub partitions: TransactionPartitions,
    /// The groups that may have pending offsets; empty unless the transaction is open.
    pub groups: BTreeSet<String>,
    /// The topics that were ever written under the id. They decide who may use it.
    pub topics: BTreeSet<Uuid>,
    /// When the last transaction began, wall clock; -1 in [`TransactionState::Empty`].
    pub started_ms: i64,
    /// Time of the last transition, wall clock.
    pub updated_ms: i64,
}

/// What InitProducerId comes to for an id that exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Initialization {
    /// [`TransactionMetadata::initialized`] with this producer, and the previous one.
    Epoch(ProducerIdAndEpoch, Option<ProducerIdAndEpoch>),
    /// The epochs are used up: the same with a new producer id.
    NewProducerId,
    /// [`TransactionMetadata::fenced`] first; the client repeats its request.
    Fence,
}

impl TransactionMetadata {
    pub fn new(producer_id: i64, timeout_ms: i32, now_ms: i64) -> Self {
        Self {
            producer: ProducerIdAndEpoch {
                id: producer_id,
                epoch: 0,
            },
            previous: None,
            timeout_ms,
            state: TransactionState::Empty,
            partitions: BTreeMap::new(),
            groups: BTreeSet::new(),
            topics: BTreeSet::new(),
            started_ms: -1,
            updated_ms: now_ms,
        }
    }

    /// InitProducerId. `expected` is what a producer has that raises its own epoch (KIP-360).
    pub fn initialize(&self, expected: Option<ProducerIdAndEpoch>) -> Result<Initialization, ErrorCode> {
        let is_retry = expected.is_some() && expected == self.previous;
        if expected.is_some_and(|expected| expected.id != self.producer.id) && !is_retry {
            return Err(ErrorCode::ProducerFenced);
        }
        if self.state.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        if self.state == TransactionState::Ongoing {
            return Ok(Initialization::Fence);
        }
        if is_retry {
            return Ok(Initialization::Epoch(self.producer, self.previous));
        }
        if expected.is_some_and(|expected| expected != self.producer) {
            return Err(ErrorCode::ProducerFenced);
        }
        if self.producer.epoch >= MAX_EPOCH {
            return Ok(Initialization::NewProducerId);
        }
        Ok(Initialization::Epoch(self.next_epoch(), expected))
    }

    pub fn initialized(
        &self,
        producer: ProducerIdAndEpoch,
        previous: Option<ProducerIdAndEpoch>,
        timeout_ms: i32,
        now_ms: i64,
    ) -> Self {
        Self {
            producer,
            previous,
            topics: self.topics.clone(),
            ..Self::new(producer.id, timeout_ms, now_ms)
        }
    }

    /// AddPartitionsToTxn and AddOffsetsToTxn; `None` if all of it is part of the transaction already.
    pub fn add(
        &self,
        producer: ProducerIdAndEpoch,
        partitions: &TransactionPartitions,
        group: Option<&str>,
        now_ms: i64,
    ) -> Result<Option<Self>, ErrorCode> {
        self.check_active(producer)?;
        let mut next = self.clone();
        if self.state != TransactionState::Ongoing {
            (next.state, next.started_ms) = (TransactionState::Ongoing, now_ms);
        }
        for (topic, indexes) in partitions {
            next.partitions.entry(*topic).or_default().extend(indexes);
            next.topics.insert(*topic);
        }
        next.groups.extend(group.map(str::to_owned));
        if next == *self {
            return Ok(None);
        }
        next.updated_ms = now_ms;
        Ok(Some(next))
    }

    /// Whether the producer may append to the partition now (KIP-890).
    pub fn verify_partition(
        &self,
        producer: ProducerIdAndEpoch,
        topic: Uuid,
        index: i32,
    ) -> Result<(), ErrorCode> {
        self.check_active(producer)?;
        let is_added = self.has_partition(topic, index);
        is_added.then_some(()).ok_or(ErrorCode::InvalidTxnState)
    }

    /// Whether the producer may add offsets of the group now.
    pub fn verify_group(&self, producer: ProducerIdAndEpoch, group: &str) -> Result<(), ErrorCode> {
        self.check_active(producer)?;
        let is_added = self.groups.contains(group);
        is_added.then_some(()).ok_or(ErrorCode::InvalidTxnState)
    }

    pub fn has_partition(&self, topic: Uuid, index: i32) -> bool {
        let indexes = self.partitions.get(&topic);
        indexes.is_some_and(|indexes| indexes.contains(&index))
    }

    /// EndTxn; `None` if the transaction has ended with this result already.
    pub fn end(
        &self,
        producer: ProducerIdAndEpoch,
        commit: bool,
        now_ms: i64,
    ) -> Result<Option<Self>, ErrorCode> {
        use TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
        self.check_producer(producer)?;
        match (self.state, commit) {
            (Ongoing, true) => Ok(Some(self.entering(PrepareCommit, now_ms))),
            (Ongoing, false) => Ok(Some(self.entering(PrepareAbort, now_ms))),
            (CompleteCommit, true) | (CompleteAbort, false) => Ok(None),
            (PrepareCommit, true) | (PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// An ongoing transaction is aborted under an epoch that no producer has.
    pub fn fenced(&self, now_ms: i64) -> Self {
        Self {
            producer: self.next_epoch(),
            previous: None,
            ..self.entering(TransactionState::PrepareAbort, now_ms)
        }
    }

    /// The markers of a prepared transaction are durable, and its offsets are committed or dropped.
    pub fn completed(&self, now_ms: i64) -> Self {
        let state = match self.state {
            TransactionState::PrepareCommit => TransactionState::CompleteCommit,
            _ => TransactionState::CompleteAbort,
        };
        Self {
            partitions: BTreeMap::new(),
            groups: BTreeSet::new(),
            ..self.entering(state, now_ms)
        }
    }

    pub fn is_timed_out(&self, now_ms: i64) -> bool {
        self.state == TransactionState::Ongoing
            && now_ms.saturating_sub(self.started_ms) > i64::from(self.timeout_ms)
    }

    /// Whether the id has had no open transaction for `idle_ms`.
    pub fn is_idle_for(&self, idle_ms: i64, now_ms: i64) -> bool {
        !self.state.is_open() && now_ms.saturating_sub(self.updated_ms) >= idle_ms
    }

    fn entering(&self, state: TransactionState, now_ms: i64) -> Self {
        Self {
            state,
            updated_ms: now_ms,
            ..self.clone()
        }
    }

    fn next_epoch(&self) -> ProducerIdAndEpoch {
        ProducerIdAndEpoch {
            id: self.producer.id,
            epoch: self.producer.epoch.saturating_add(1),
        }
    }

    fn check_producer(&self, producer: ProducerIdAndEpoch) -> Result<(), ErrorCode> {
        if producer.id != self.producer.id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if producer.epoch != self.producer.epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        Ok(())
    }

    fn check_active(&self, producer: ProducerIdAndEpoch) -> Result<(), ErrorCode> {
        self.check_producer(producer)?;
        if self.state.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        Ok(())
    }
}
