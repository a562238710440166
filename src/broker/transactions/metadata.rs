//! The state of one transactional id and its transitions (Kafka's `TransactionMetadata`, at
//! `transaction.version` 2). Pure: a transition returns the next state, which holds once it is stored.
//!
//! The version of each request says which protocol its client speaks. At version 2 the end of a transaction
//! raises the epoch, so that no late request can be taken for one of the next transaction.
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
    /// What the producer had before its epoch was raised; it may have missed the response.
    pub previous: Option<ProducerIdAndEpoch>,
    /// The producer id from the completion on, where the markers of a prepared transaction take the last epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_producer_id: Option<i64>,
    /// The number of the connection that began the transaction, if an earlier one had the same epoch; else 0.
    #[serde(skip)]
    pub began_on: u64,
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

/// What a request makes part of a transaction, which it begins if there is none.
#[derive(Debug, Clone, Copy)]
pub struct Addition<'a> {
    pub producer: ProducerIdAndEpoch,
    pub partitions: &'a TransactionPartitions,
    pub group: Option<&'a str>,
    /// The number of the request's connection; 0 unless EndTxn comes on the same one, under the same epoch.
    pub connection: u64,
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
            next_producer_id: None,
            began_on: 0,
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
        if self.is_exhausted() {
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

    /// `None` if all of it is part of the transaction already.
    pub fn add(&self, addition: &Addition<'_>, now_ms: i64) -> Result<Option<Self>, ErrorCode> {
        self.check_active(addition.producer)?;
        let mut next = self.clone();
        if self.state != TransactionState::Ongoing {
            next.state = TransactionState::Ongoing;
            next.started_ms = now_ms;
            next.began_on = match self.state {
                TransactionState::Empty => 0,
                _ => addition.connection,
            };
        }
        for (topic, indexes) in addition.partitions {
            next.partitions.entry(*topic).or_default().extend(indexes);
            next.topics.insert(*topic);
        }
        next.groups.extend(addition.group.map(str::to_owned));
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

    /// EndTxn at `transaction.version` 1; `None` if the transaction has ended with this result already.
    ///
    /// Only its `connection` can show that a request was meant for an earlier transaction: the client has given
    /// that up, repeated the request on a newer one, and gone on there (KAFKA-17754).
    ///
    /// The first transaction of an epoch is exempt, because it has no predecessor and Flink commits it from
    /// another connection. As on Kafka, a late request still ends the next transaction if a proxy delivers it
    /// on a newer connection, or if it comes on one that the client still uses.
    pub fn end(
        &self,
        producer: ProducerIdAndEpoch,
        commit: bool,
        connection: u64,
        now_ms: i64,
    ) -> Result<Option<Self>, ErrorCode> {
        use TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
        self.check_producer(producer)?;
        match (self.state, commit) {
            (Ongoing, _) if connection < self.began_on => Err(ErrorCode::NotCoordinator),
            (Ongoing, true) => Ok(Some(self.entering(PrepareCommit, now_ms))),
            (Ongoing, false) => Ok(Some(self.entering(PrepareAbort, now_ms))),
            (CompleteCommit, true) | (CompleteAbort, false) => Ok(None),
            (PrepareCommit, true) | (PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// EndTxn at `transaction.version` 2; `None` if the transaction has ended with this result already. A client
    /// cannot know whether its writes began a transaction, so it may abort where there is none. If the result
    /// [needs one](Self::needs_producer_id), the caller sets `next_producer_id`.
    pub fn end_with_new_epoch(
        &self,
        producer: ProducerIdAndEpoch,
        commit: bool,
        now_ms: i64,
    ) -> Result<Option<Self>, ErrorCode> {
        use TransactionState::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit};
        if self.previous == Some(producer) {
            return match (self.state, commit) {
                (CompleteCommit, true) | (CompleteAbort, false) => Ok(None),
                (PrepareCommit, true) | (PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
                (Empty | Ongoing, _) => Err(ErrorCode::ProducerFenced),
                _ => Err(ErrorCode::InvalidTxnState),
            };
        }
        self.check_producer(producer)?;
        let prepared = match (self.state, commit) {
            (PrepareCommit | PrepareAbort, _) => return Err(ErrorCode::ProducerFenced),
            (Ongoing, true) => self.entering(PrepareCommit, now_ms),
            (Ongoing, false) => self.entering(PrepareAbort, now_ms),
            (_, true) => return Err(ErrorCode::InvalidTxnState),
            (_, false) => Self {
                started_ms: now_ms,
                ..self.entering(PrepareAbort, now_ms)
            },
        };
        Ok(Some(Self {
            producer: self.next_epoch(),
            previous: Some(producer),
            ..prepared
        }))
    }

    /// Whether the epoch is one that no producer may get.
    pub fn needs_producer_id(&self) -> bool {
        self.producer.epoch > MAX_EPOCH
    }

    /// What the producer goes on with once the transaction is complete.
    pub fn next_producer(&self) -> ProducerIdAndEpoch {
        self.next_producer_id
            .map_or(self.producer, |id| ProducerIdAndEpoch { id, epoch: 0 })
    }

    /// An ongoing transaction is aborted under a new epoch. Its producer gets that only by asking for it, with an
    /// abort or with InitProducerId, and not once another producer has been initialized.
    pub fn fenced(&self, now_ms: i64) -> Self {
        Self {
            producer: self.next_epoch(),
            previous: (!self.is_exhausted()).then_some(self.producer),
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
            producer: self.next_producer(),
            next_producer_id: None,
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

    fn is_exhausted(&self) -> bool {
        self.producer.epoch >= MAX_EPOCH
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
