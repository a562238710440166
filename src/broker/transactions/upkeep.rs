//! What the coordinator does by itself: recovery, timeouts, repeated completions and expiry.
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use tidemark_core::text;
use tokio_util::sync::CancellationToken;

use super::Transactions;
use super::completion::CompletionAttempt;
use super::locked_id::LockedId;
use super::metadata::{TransactionMetadata, TransactionState};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// `transactional.id.expiration.ms`
const ID_EXPIRATION_MS: i64 = 7 * 24 * 3_600_000;
/// When an idle id expires for a client whose share of the memory runs out, as one does that takes an id for
/// each transaction. Its oldest ids go first, and only until it has enough again.
const SCARCE_ID_EXPIRATION_MS: i64 = 300_000;
/// How long a Complete state waits for the next transaction, which saves its write.
const STORE_DELAY_MS: i64 = 1_000;
/// Ids that are worked on at the same time; they share the flushes of the store.
const MAX_CONCURRENT_IDS: usize = 256;

/// What is due for an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdUpkeep {
    Complete,
    Abort,
    /// The clock was set back: the timeout counts from now.
    Restart,
    Expire,
    Store,
}

/// The time of one check.
#[derive(Debug, Clone, Copy)]
pub(super) struct UpkeepTime {
    pub now_ms: i64,
    /// The clock is trusted.
    pub may_expire: bool,
    pub store_delay_ms: i64,
}

pub(super) fn due(
    metadata: &TransactionMetadata,
    is_stored: bool,
    is_scarce: impl FnOnce() -> bool,
    time: UpkeepTime,
) -> Option<IdUpkeep> {
    let is_idle_for = |ms| time.may_expire && metadata.is_idle_for(ms, time.now_ms);
    let ahead_ms = metadata.started_ms.saturating_sub(time.now_ms);
    if metadata.state.is_prepared() {
        Some(IdUpkeep::Complete)
    } else if metadata.is_timed_out(time.now_ms) {
        Some(IdUpkeep::Abort)
    } else if metadata.state == TransactionState::Ongoing && ahead_ms > 0 {
        Some(IdUpkeep::Restart)
    } else if is_idle_for(ID_EXPIRATION_MS) || (is_idle_for(SCARCE_ID_EXPIRATION_MS) && is_scarce()) {
        Some(IdUpkeep::Expire)
    } else {
        let age_ms = time.now_ms.saturating_sub(metadata.updated_ms);
        (!is_stored && !(0..time.store_delay_ms).contains(&age_ms)).then_some(IdUpkeep::Store)
    }
}

impl Transactions {
    /// Completes the prepared transactions and aborts those past their timeout. The logs are open, and no
    /// client is served yet.
    pub async fn recover(self: &Arc<Self>) {
        self.check(STORE_DELAY_MS).await;
        let open = self
            .list()
            .into_iter()
            .filter(|(_, metadata)| metadata.state.is_open());
        let open: HashSet<i64> = open.map(|(_, metadata)| metadata.producer.id).collect();
        for producer_id in self.groups.producers_with_pending_offsets() {
            if !open.contains(&producer_id) {
                self.groups
                    .end_pending_offsets(producer_id, false, None)
                    .wait()
                    .await;
            }
        }
    }

    /// Does what is due until `stop`, and then stores what is not stored.
    pub async fn run(self: Arc<Self>, stop: CancellationToken) {
        while stop
            .run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL))
            .await
            .is_some()
        {
            self.check(STORE_DELAY_MS).await;
        }
        self.check(0).await;
    }

    async fn check(self: &Arc<Self>, store_delay_ms: i64) {
        let mut work = Vec::new();
        {
            let (time, table) = (self.time(store_delay_ms), self.table.lock());
            for (id, entry) in table.iter() {
                if let Some(metadata) = &entry.metadata
                    && due(
                        metadata,
                        entry.is_stored,
                        || table.is_scarce(&entry.creator),
                        time,
                    )
                    .is_some()
                {
                    work.push((metadata.updated_ms, Arc::clone(id)));
                }
            }
        }
        let mut running = futures::stream::FuturesUnordered::new();
        work.sort_unstable();
        for (_, id) in work {
            if running.len() >= MAX_CONCURRENT_IDS {
                running.next().await;
            }
            running.push(self.check_id(id, store_delay_ms));
        }
        while running.next().await.is_some() {}
    }

    fn time(&self, store_delay_ms: i64) -> UpkeepTime {
        UpkeepTime {
            now_ms: self.clock.wall_ms(),
            may_expire: self.host.now_for_expiry().is_some(),
            store_delay_ms,
        }
    }

    /// What fails has been reported, and is due again at the next check.
    async fn check_id(self: &Arc<Self>, id: Arc<str>, store_delay_ms: i64) -> Option<()> {
        let mut locked = LockedId::acquire(self, &id).await?;
        let (metadata, time) = (locked.metadata.clone()?, self.time(store_delay_ms));
        let is_scarce = || self.table.lock().is_scarce(&locked.creator);
        match due(&metadata, locked.is_stored, is_scarce, time)? {
            IdUpkeep::Complete => {
                self.complete(&mut locked, CompletionAttempt::Repeated, None)
                    .await
            }
            IdUpkeep::Abort => {
                let fenced = metadata.fenced(time.now_ms);
                self.prepare_and_complete(&mut locked, fenced, None).await.ok()?;
                tracing::info!(transactional_id = %text::name(&id), timeout_ms = metadata.timeout_ms,
                    "transaction aborted after its timeout");
            }
            IdUpkeep::Restart => locked.set_unstored(TransactionMetadata {
                started_ms: time.now_ms,
                ..TransactionMetadata::clone(&metadata)
            }),
            IdUpkeep::Expire => locked.remove().await.ok()?,
            IdUpkeep::Store => locked.store(TransactionMetadata::clone(&metadata)).await.ok()?,
        }
        Some(())
    }
}
