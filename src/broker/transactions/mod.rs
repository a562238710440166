//! Transactions: Kafka's coordinator at `transaction.version` 2, over the state store.
//!
//! | module | job |
//! |---|---|
//! | [`metadata`] | the state machine of one transactional id, pure |
//! | `id_table` | all ids and their memory budget |
//! | `locked_id` | an id's turn, and its entry in the store |
//! | `completion` | markers and pending offsets |
//! | `upkeep` | recovery, timeouts, expiry |
//! | `produce` | the verification of batches |
//!
//! # Invariants
//! * One request at a time has the turn of an id. A Produce request has it from the verification until its
//!   batches are durable: no marker comes in between, and no commit is stored before its records are.
//! * A state is durable before it is answered, and a Prepare state before its first marker. Only a Complete
//!   state is stored later, or not at all if the next transaction begins first: a start derives it from the
//!   Prepare state.
//! * A transition runs in a task of its own, so a closed connection does not leave it half done.
//!
//! Transactional requests are flushed under every `--durability`, because the engine has one copy of a
//! record. A loss of power could otherwise keep the offsets of a transaction and lose its records.
mod completion;
mod id_table;
pub(crate) mod locked_id;
pub mod metadata;
pub(crate) mod produce;
mod upkeep;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use parking_lot::Mutex;
use tidemark_core::access::Operation;
use tidemark_core::failpoints::fail_point;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::text;
use tidemark_log::store::{Store, StoreError};
use tidemark_net::principal::Principal;
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::Semaphore;
use uuid::Uuid;

use self::completion::CompletionAttempt;
use self::id_table::IdTable;
use self::locked_id::LockedId;
use self::metadata::{
    Addition, Initialization, ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions,
};
use crate::authorization::Permissions;
use crate::broker::ServedTopic;
use crate::group_coordinator::RequestContext;
use crate::groups::Groups;
use crate::limits::MAX_DISK_WAITS;

/// The level of the feature `transaction.version`. Clients that know it use the requests of that level.
pub(crate) const VERSION: i16 = 2;
/// The first version of TxnOffsetCommit that adds its group to the transaction.
const ADDS_GROUP_SINCE: i16 = 5;
/// The first version of EndTxn that raises the epoch.
const NEW_EPOCH_SINCE: i16 = 5;

/// The code of a response that could not be made durable: the client retries.
const NOT_DURABLE: ErrorCode = ErrorCode::CoordinatorNotAvailable;

/// What the coordinator needs of the engine.
pub trait TransactionHost: fmt::Debug + Send + Sync + 'static {
    fn topic(&self, id: Uuid) -> Option<Arc<ServedTopic>>;

    /// A producer id that no one was given before, for a transactional id that is about to be stored. Blocks.
    fn next_producer_id(&self) -> Result<i64, String>;

    /// The wall clock, unless it may have jumped ahead.
    fn now_for_expiry(&self) -> Option<i64>;
}

/// Limits of the coordinator.
#[derive(Debug, Clone, Copy)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`
    pub max_timeout: Duration,
    /// Memory for all transactional ids, bytes. Pending offsets count for their groups.
    pub max_bytes: usize,
}

/// The transaction coordinator.
#[derive(Debug)]
pub struct Transactions {
    config: TransactionConfig,
    table: Mutex<IdTable>,
    store: Store,
    groups: Arc<Groups>,
    host: Arc<dyn TransactionHost>,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
    lines: LineLimit,
    /// For the markers that wait for the disk.
    marker_threads: Semaphore,
}

impl Transactions {
    /// Reads the ids from the store. [`Self::recover`] comes next.
    pub fn load(
        config: TransactionConfig,
        store: Store,
        groups: Arc<Groups>,
        host: Arc<dyn TransactionHost>,
        clock: Arc<dyn Clock>,
        metrics: Metrics,
    ) -> Result<Arc<Self>, StoreError> {
        let mut table = IdTable::new(config.max_bytes);
        locked_id::load(&store, &mut table)?;
        for commit in [true, false] {
            metrics.transactions_completed(completion::result_name(commit), 0);
        }
        Ok(Arc::new(Self {
            config,
            table: Mutex::new(table),
            store,
            groups,
            host,
            clock,
            metrics,
            lines: LineLimit::default(),
            marker_threads: Semaphore::new(MAX_DISK_WAITS),
        }))
    }

    pub fn describe(&self, id: &str) -> Option<Arc<TransactionMetadata>> {
        self.table.lock().get(id)?.1.metadata.clone()
    }

    /// The bytes that ids are charged with, and their limit.
    pub fn memory(&self) -> (usize, usize) {
        (self.table.lock().bytes(), self.config.max_bytes)
    }

    /// Every id, by name.
    pub fn list(&self) -> Vec<(Arc<str>, Arc<TransactionMetadata>)> {
        let table = self.table.lock();
        let ids = table.iter();
        ids.filter_map(|(id, entry)| Some((Arc::clone(id), entry.metadata.clone()?)))
            .collect()
    }

    /// The names of the existing topics that were written under the id.
    pub(crate) fn topics_of(&self, id: &str) -> Vec<Arc<str>> {
        let metadata = self.describe(id);
        let topics = metadata.iter().flat_map(|metadata| &metadata.topics);
        topics
            .filter_map(|topic| Some(Arc::clone(&self.host.topic(*topic)?.name)))
            .collect()
    }

    pub(crate) fn authorize(
        &self,
        permissions: &Permissions,
        operation: Operation,
        id: &str,
    ) -> Result<(), ErrorCode> {
        permissions.check_transactional_id(operation, id, || self.topics_of(id))
    }

    /// InitProducerId. A new id counts for `creator`.
    pub(crate) async fn init_producer(
        self: &Arc<Self>,
        id: &str,
        timeout_ms: i32,
        expected: Option<ProducerIdAndEpoch>,
        creator: Option<Creator>,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let max_ms = millis(self.config.max_timeout);
        if !(1..=max_ms).contains(&i64::from(timeout_ms)) {
            let why = format!(
                "transaction.timeout.ms is {timeout_ms}; --max-transaction-timeout allows 1 to {max_ms}"
            );
            self.report(id, "transactional producer rejected", &why);
            return Err(ErrorCode::InvalidTransactionTimeout);
        }
        let (transactions, id) = (Arc::clone(self), id.to_owned());
        detached(async move {
            let mut locked = transactions.lock_or_create(&id, creator).await?;
            transactions.initialize(&mut locked, timeout_ms, expected).await
        })
        .await
    }

    async fn lock_or_create(
        self: &Arc<Self>,
        id: &str,
        creator: Option<Creator>,
    ) -> Result<LockedId, ErrorCode> {
        loop {
            if let Some(locked) = LockedId::acquire(self, id).await {
                return Ok(locked);
            }
            let mut table = self.table.lock();
            if table.get(id).is_none() {
                if !table.allows_id(id, &creator) {
                    return Err(self.over_budget(id));
                }
                table.insert(id, creator.clone());
            }
        }
    }

    async fn initialize(
        &self,
        locked: &mut LockedId,
        timeout_ms: i32,
        expected: Option<ProducerIdAndEpoch>,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let now_ms = self.clock.wall_ms();
        let next = match locked.metadata.clone() {
            None => TransactionMetadata::new(self.next_producer_id(&locked.id).await?, timeout_ms, now_ms),
            Some(current) => match current.initialize(expected)? {
                Initialization::Epoch(producer, previous) => {
                    current.initialized(producer, previous, timeout_ms, now_ms)
                }
                Initialization::NewProducerId => {
                    let id = self.next_producer_id(&locked.id).await?;
                    current.initialized(ProducerIdAndEpoch { id, epoch: 0 }, expected, timeout_ms, now_ms)
                }
                Initialization::Fence => {
                    self.prepare_and_complete(locked, current.fenced(now_ms), None)
                        .await?;
                    return Err(ErrorCode::ConcurrentTransactions);
                }
            },
        };
        let producer = next.producer;
        locked.store(next).await?;
        Ok(producer)
    }

    async fn next_producer_id(&self, id: &str) -> Result<i64, ErrorCode> {
        let host = Arc::clone(&self.host);
        let next = tokio::task::spawn_blocking(move || host.next_producer_id()).await;
        next.unwrap_or_else(|error| Err(error.to_string()))
            .map_err(|why| {
                self.report(id, "cannot assign a producer id", &why);
                NOT_DURABLE
            })
    }

    /// AddPartitionsToTxn and AddOffsetsToTxn: all of it, or nothing.
    pub(crate) async fn add(self: &Arc<Self>, id: &str, addition: &Addition<'_>) -> Result<(), ErrorCode> {
        self.add_to(self.lock(id).await?, addition).await.map(drop)
    }

    /// Adds all of `addition` to the transaction, or nothing, for a request that keeps the id's turn.
    async fn add_to(&self, mut locked: LockedId, addition: &Addition<'_>) -> Result<LockedId, ErrorCode> {
        let Some(mut next) = locked.known()?.add(addition, self.clock.wall_ms())? else {
            return Ok(locked);
        };
        next.topics.retain(|topic| self.host.topic(*topic).is_some());
        if !self.table.lock().reserve(&locked.id, &next) {
            return Err(self.over_budget(&locked.id));
        }
        detached(async move { locked.store(next).await.map(|()| locked) }).await
    }

    /// TxnOffsetCommit. The error is that of the whole request.
    pub(crate) async fn commit_offsets(
        self: &Arc<Self>,
        context: &RequestContext,
        request: &TxnOffsetCommitRequest,
    ) -> Result<TxnOffsetCommitResponse, ErrorCode> {
        let producer = ProducerIdAndEpoch {
            id: request.producer_id.0,
            epoch: request.producer_epoch,
        };
        let mut locked = self.lock(&request.transactional_id).await?;
        if context.version >= ADDS_GROUP_SINCE {
            let addition = Addition {
                producer,
                partitions: &TransactionPartitions::new(),
                group: Some(request.group_id.as_str()),
                connection: 0,
            };
            locked = self.add_to(locked, &addition).await?;
        }
        locked.known()?.verify_group(producer, &request.group_id)?;
        Ok(self.groups.add_pending_offsets(context, request).await)
    }

    /// EndTxn; returns what the producer goes on with. Unless the storage fails, readers see the result by then.
    pub(crate) async fn end(
        self: &Arc<Self>,
        context: &RequestContext,
        id: &str,
        producer: ProducerIdAndEpoch,
        commit: bool,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let mut locked = self.lock(id).await?;
        let current = locked.known()?;
        let now_ms = self.clock.wall_ms();
        let prepared = if context.version >= NEW_EPOCH_SINCE {
            current.end_with_new_epoch(producer, commit, now_ms)
        } else {
            current.end(producer, commit, context.client.connection, now_ms)
        };
        if matches!(prepared, Err(ErrorCode::NotCoordinator)) {
            let why = "it arrived on a connection that is older than the one which began the transaction";
            self.report(id, "late EndTxn rejected", why);
        }
        let Some(mut prepared) = prepared? else {
            return Ok(current.producer);
        };
        if prepared.needs_producer_id() {
            prepared.next_producer_id = Some(self.next_producer_id(id).await?);
        }
        let next = prepared.next_producer();
        let principal = context.permissions.principal().clone();
        let transactions = Arc::clone(self);
        detached(async move {
            transactions
                .prepare_and_complete(&mut locked, prepared, Some(principal))
                .await
        })
        .await?;
        Ok(next)
    }

    /// The result is final once the Prepare state is stored: a completion that fails is repeated.
    async fn prepare_and_complete(
        &self,
        locked: &mut LockedId,
        prepared: TransactionMetadata,
        principal: Option<Principal>,
    ) -> Result<(), ErrorCode> {
        locked.wait_for_flushes().await;
        fail_point("transactions::before-prepare");
        locked.store(prepared).await?;
        fail_point("transactions::prepared");
        self.complete(locked, CompletionAttempt::First, principal).await;
        Ok(())
    }

    async fn lock(self: &Arc<Self>, id: &str) -> Result<LockedId, ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let locked = LockedId::acquire(self, id).await;
        locked.ok_or(ErrorCode::InvalidProducerIdMapping)
    }

    fn over_budget(&self, id: &str) -> ErrorCode {
        let why = format!(
            "its client has used its share of the {} bytes for transactional ids; use fewer ids, or raise --memory",
            self.config.max_bytes
        );
        self.report(id, "transactional producer rejected", &why);
        ErrorCode::PolicyViolation
    }

    /// Most responses of the coordinator have no field for a message.
    fn report(&self, id: &str, what: &str, why: &str) {
        if let Some(suppressed) = self.lines.pass(self.clock.monotonic()) {
            tracing::warn!(transactional_id = %text::name(id), why, suppressed, "{what}");
        }
    }
}

/// Runs a transition to its end, also if the caller is dropped.
async fn detached<T: Send + 'static>(
    transition: impl Future<Output = Result<T, ErrorCode>> + Send + 'static,
) -> Result<T, ErrorCode> {
    tokio::spawn(transition).await.unwrap_or(Err(NOT_DURABLE))
}
