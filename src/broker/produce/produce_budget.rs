//! Bounds the work of one Produce request by its size: a few compressed bytes can take long to check.
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tidemark_log::append::{Appended, DiskWait};
use tidemark_log::error::{AppendError, LogError};
use tidemark_log::partition::PartitionLog;
use tidemark_log::record::compression::DEFAULT_CAP;
use tokio::task::JoinError;

use crate::limits::{Budget, Charge, SEVERAL_CHECK_BYTES};

/// Plain bytes that each byte of a request may stand for: about the most that gzip achieves.
const MAX_RATIO: usize = 1_024;
/// Plain bytes of a compressed batch that are checked on the thread of the connection: about a millisecond.
const CHECKED_AT_ONCE: usize = 1 << 20;
/// How long a request keeps its thread before other connections get it.
pub(super) const TIME_SLICE: Duration = Duration::from_millis(2);

/// The plain bytes of these records that may be checked on the thread of the connection.
pub(super) fn checked_at_once(records: &[u8]) -> usize {
    CHECKED_AT_ONCE.min(records.len().saturating_mul(MAX_RATIO))
}

pub(crate) struct ProduceBudget<'a> {
    shared: &'a Budget,
    /// Plain bytes that may still be checked on blocking threads.
    plain_bytes: usize,
    slice_began: Instant,
}

impl<'a> ProduceBudget<'a> {
    /// One batch of the largest size always fits, so a client that retries makes progress.
    pub fn new(shared: &'a Budget, request_bytes: usize) -> Self {
        Self {
            shared,
            plain_bytes: request_bytes
                .saturating_mul(MAX_RATIO)
                .saturating_add(SEVERAL_CHECK_BYTES + DEFAULT_CAP),
            slice_began: Instant::now(),
        }
    }

    /// Appends `records`, which are a part of `body`.
    ///
    /// # Errors
    /// When the log rejects or fails the append; [`AppendError::Costly`] if the budget is used up.
    pub async fn append(
        &mut self,
        log: &Arc<PartitionLog>,
        body: &Bytes,
        records: &[u8],
        epoch: i32,
    ) -> Result<Appended, AppendError> {
        if self.slice_began.elapsed() > TIME_SLICE {
            tokio::task::yield_now().await;
            self.slice_began = Instant::now();
        }
        let most = checked_at_once(records);
        match log.append_within(records, epoch, most, DiskWait::Refused) {
            Err(AppendError::Costly) => self.append_costly(log, body.slice_ref(records), epoch).await,
            Err(AppendError::WouldBlock) => {
                let permit = self.shared.disk_wait().await;
                append_blocking(log, body.slice_ref(records), epoch, most, permit).await
            }
            appended => appended,
        }
    }

    /// Appends on a blocking thread. The larger a batch is, the fewer others are checked at the same time.
    async fn append_costly(
        &mut self,
        log: &Arc<PartitionLog>,
        records: Bytes,
        epoch: i32,
    ) -> Result<Appended, AppendError> {
        // Up to its own ratio a batch costs the request nothing.
        let own = records.len().saturating_mul(MAX_RATIO);
        let between = (own > SEVERAL_CHECK_BYTES).then_some(own);
        for most in [Some(SEVERAL_CHECK_BYTES), between, Some(usize::MAX)]
            .into_iter()
            .flatten()
        {
            let left = self
                .plain_bytes
                .checked_sub(most.min(DEFAULT_CAP).saturating_sub(own));
            self.plain_bytes = left.ok_or(AppendError::Costly)?;
            let permit = self.shared.check(most).await;
            match append_blocking(log, records.clone(), epoch, most, permit).await {
                Err(AppendError::Costly) => {}
                appended => return appended,
            }
        }
        Err(AppendError::Costly)
    }
}

/// Appends on a blocking thread, which holds `permit`.
async fn append_blocking(
    log: &Arc<PartitionLog>,
    records: Bytes,
    epoch: i32,
    most: usize,
    permit: Charge,
) -> Result<Appended, AppendError> {
    let shared = Arc::clone(log);
    let appended = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        shared.append_within(&records, epoch, most, DiskWait::Allowed)
    });
    let failed = |error: JoinError| LogError::malformed(log.directory(), error.to_string());
    appended.await.map_err(failed)?
}
