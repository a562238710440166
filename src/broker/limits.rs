//! Limits on the memory that clients can make this process hold, and the budget that frames are charged to.
//!
//! A frame larger than `FREE_FRAME_BYTES` waits for its share of a budget before memory is allocated for
//! it. Very large frames have a budget of their own, so that they delay only each other. What a frame is
//! decoded into is charged to pools of its own, after the frame: a request that holds a share of them waits
//! for no other charge, which excludes deadlocks.
//!
//! A request that waits for anything but memory (a fetch for records, a member for a rebalance, records for
//! their flush) holds no charge that others wait for; its memory has a budget that is never waited for. The
//! same applies to responses that the peer does not read.
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Frames up to this size are not charged: each connection has one, which [`CONNECTION_BYTES`] includes.
pub(crate) const FREE_FRAME_BYTES: usize = 8 << 10;

/// What a connection may hold without a charge: its own state, its input buffer, a free frame and a free
/// response.
pub(crate) const CONNECTION_BYTES: usize = 40 << 10;

/// What a connection may hold where a listener has TLS or SASL: besides that, a record before and after decryption, and either
/// [`UNAUTHENTICATED_BYTES`] or the part of a response that is encrypted and not sent.
pub(crate) const SECURED_CONNECTION_BYTES: usize = 160 << 10;

/// What a peer may send in all for a TLS handshake, and again for a SASL authentication.
pub const UNAUTHENTICATED_BYTES: usize = 64 << 10;

/// How long both may take together by default.
pub const AUTHENTICATION_TIME: Duration = Duration::from_secs(30);

/// Frames up to this size have a budget of their own; most frames are.
pub(crate) const SMALL_FRAME_BYTES: usize = 64 << 10;

/// Frames beyond this size are charged to the budget for large ones.
pub(crate) const LARGE_FRAME_BYTES: usize = 2 << 20;

/// The lowest rate at which a frame may arrive while others wait for its memory: complete frames, which need
/// it briefly, come first.
pub(crate) const CONTESTED_BYTES_PER_SECOND: u64 = 1 << 20;

/// The charge of a decoded element, bytes: about what it takes in a request and its response.
pub(crate) const ELEMENT_BYTES: usize = 256;
/// A request with up to so many elements is not charged for them.
pub(crate) const FREE_ELEMENTS: usize = FREE_FRAME_BYTES / ELEMENT_BYTES;

/// Batches that decompress to at most this are checked several at a time, larger ones one at a time.
pub(crate) const SEVERAL_CHECK_BYTES: usize = 8 << 20;

/// How many of the smaller ones are checked at a time.
const SEVERAL_CHECKS: usize = 4;

/// What each check holds: a window of the decompressed records, and a rewritten batch.
const CHECK_BYTES: usize = 2 * SEVERAL_CHECK_BYTES;

/// The most appends that wait for the disk at the same time, each on a thread. As many markers may.
pub(crate) const MAX_DISK_WAITS: usize = 64;

/// About how many threads build responses at the same time.
const BUILDERS: usize = 4;

/// The limits of all listeners together.
#[derive(Debug, Clone)]
pub struct Limits {
    /// The largest request frame in bytes (`socket.request.max.bytes`).
    pub max_frame_bytes: usize,
    /// Connections served at the same time; one more is closed immediately.
    pub max_connections: usize,
    /// What each may hold without a charge, bytes.
    pub connection_bytes: usize,
    /// How long a connection may take to authenticate.
    pub authentication: Duration,
    /// Bytes of frames up to `SMALL_FRAME_BYTES` in flight; as many again of those up to
    /// `LARGE_FRAME_BYTES`.
    pub frame_budget_bytes: usize,
    /// Bytes of larger frames in flight; at least `max_frame_bytes`.
    pub large_frame_budget_bytes: usize,
    /// Bytes of buffers that producers reuse; beyond that, each of their requests is allocated anew.
    pub producer_buffer_bytes: usize,
    /// Bytes of Produce requests that wait for their flush, beyond `FREE_FRAME_BYTES` for each connection. A
    /// connection that gets none of them reads its next request only after the flush.
    pub unflushed_budget_bytes: usize,
    /// Bytes of waiting fetches beyond `FREE_FRAME_BYTES`; one that exceeds them is answered at once.
    pub parked_budget_bytes: usize,
    /// Bytes of responses beyond `FREE_FRAME_BYTES` that are being sent; beyond that, a peer must read its
    /// response within `crowded_write`.
    pub answer_budget_bytes: usize,
    /// Bytes of such further responses; beyond that the connection is closed.
    pub crowded_budget_bytes: usize,
    /// Memory for building one response at the same time as others; larger ones are built one at a time.
    pub ordinary_answer_bytes: usize,
    /// Memory for building the largest response.
    pub large_answer_bytes: usize,
    /// How long a response beyond `answer_budget_bytes` may take.
    pub crowded_write: Duration,
    /// A connection without a request for this long is closed (`connections.max.idle.ms`).
    pub idle: Duration,
    /// How long a frame may take to arrive, plus the time its size takes at `slowest_bytes_per_second`.
    pub frame_deadline: Duration,
    /// The lowest rate at which a frame may arrive.
    pub slowest_bytes_per_second: u64,
    /// How far a frame may fall behind `CONTESTED_BYTES_PER_SECOND` while others wait for the memory that
    /// it is charged for.
    pub contested_delay: Duration,
    /// The connection of a client that reads nothing of its response for this long is closed.
    pub write_stall: Duration,
    /// How long current requests may take once the server stops.
    pub drain: Duration,
    /// The most record bytes in one fetch response (`fetch.max.bytes` of the broker).
    pub max_fetch_bytes: i32,
    /// Fetch sessions kept (`max.incremental.fetch.session.cache.slots`).
    pub fetch_sessions: usize,
    /// Memory for fetch sessions: more than half a million partitions.
    pub session_budget_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_frame_bytes: 100 << 20,
            max_connections: 16_384,
            connection_bytes: CONNECTION_BYTES,
            authentication: AUTHENTICATION_TIME,
            frame_budget_bytes: 64 << 20,
            large_frame_budget_bytes: 128 << 20,
            producer_buffer_bytes: 32 << 20,
            unflushed_budget_bytes: 16 << 20,
            parked_budget_bytes: 64 << 20,
            answer_budget_bytes: 128 << 20,
            crowded_budget_bytes: 32 << 20,
            ordinary_answer_bytes: 4 << 20,
            large_answer_bytes: 256 << 20,
            crowded_write: Duration::from_secs(1),
            idle: Duration::from_secs(600),
            frame_deadline: Duration::from_secs(20),
            slowest_bytes_per_second: 64 << 10,
            contested_delay: Duration::from_millis(500),
            write_stall: Duration::from_secs(600),
            drain: Duration::from_secs(5),
            max_fetch_bytes: 55 << 20,
            fetch_sessions: 1_000,
            session_budget_bytes: 128 << 20,
        }
    }
}

impl Limits {
    /// Every budget in bytes.
    fn budgets(&mut self) -> [&mut usize; 11] {
        [
            &mut self.max_frame_bytes,
            &mut self.frame_budget_bytes,
            &mut self.large_frame_budget_bytes,
            &mut self.producer_buffer_bytes,
            &mut self.unflushed_budget_bytes,
            &mut self.parked_budget_bytes,
            &mut self.answer_budget_bytes,
            &mut self.crowded_budget_bytes,
            &mut self.ordinary_answer_bytes,
            &mut self.large_answer_bytes,
            &mut self.session_budget_bytes,
        ]
    }

    /// The sum of all budgets in bytes. Elements have pools as large as those of the frames they come in.
    pub fn total_bytes(&self) -> usize {
        let checks = SEVERAL_CHECKS * CHECK_BYTES;
        [
            self.max_connections.saturating_mul(self.connection_bytes),
            self.frame_budget_bytes.saturating_mul(3),
            self.large_frame_budget_bytes.max(self.max_frame_bytes),
            self.large_frame_budget_bytes,
            self.producer_buffer_bytes,
            self.unflushed_budget_bytes,
            self.parked_budget_bytes,
            self.answer_budget_bytes,
            self.crowded_budget_bytes,
            self.ordinary_answer_bytes.saturating_mul(BUILDERS),
            self.large_answer_bytes,
            self.session_budget_bytes,
            checks,
        ]
        .into_iter()
        .fold(0, usize::saturating_add)
    }

    /// These limits with every budget made smaller in proportion, so that all of them together stay within
    /// `bytes`.
    #[must_use]
    pub fn within(mut self, bytes: usize) -> Self {
        let fixed = SEVERAL_CHECKS * CHECK_BYTES;
        let (total, bytes) = (
            self.total_bytes().saturating_sub(fixed),
            bytes.saturating_sub(fixed),
        );
        if total <= bytes {
            return self;
        }
        let shrink = |size: usize| (size as u128 * bytes as u128 / total.max(1) as u128) as usize;
        self.max_connections = shrink(self.max_connections).max(64);
        for budget in self.budgets() {
            *budget = shrink(*budget).max(1 << 20);
        }
        self
    }

    /// These limits for connections with TLS or SASL, of which fewer may fit within `bytes`.
    #[must_use]
    pub fn secured_within(mut self, bytes: usize) -> Self {
        self.connection_bytes = SECURED_CONNECTION_BYTES;
        let too_many = self
            .total_bytes()
            .saturating_sub(bytes)
            .div_ceil(self.connection_bytes);
        self.max_connections = self
            .max_connections
            .saturating_sub(too_many)
            .max(self.max_connections.min(64));
        self
    }

    /// Whether a frame of which `received` bytes came within `elapsed` gives way to others that wait for
    /// memory.
    pub(crate) fn gives_way(&self, received: usize, elapsed: Duration) -> bool {
        let micros = (received as u64).saturating_mul(1_000_000) / CONTESTED_BYTES_PER_SECOND;
        elapsed > self.contested_delay.saturating_add(Duration::from_micros(micros))
    }

    /// How long a frame of `size` bytes may take from its first byte to its last.
    pub(crate) fn frame_time(&self, size: usize) -> Duration {
        let seconds = (size as u64)
            .checked_div(self.slowest_bytes_per_second)
            .unwrap_or(0);
        self.frame_deadline.saturating_add(Duration::from_secs(seconds))
    }
}

/// A share of a budget; returned when dropped.
#[derive(Debug)]
pub struct Charge(#[allow(dead_code, reason = "held for its drop")] Option<OwnedSemaphorePermit>);

impl Charge {
    pub const fn none() -> Self {
        Self(None)
    }
}

/// The bytes all connections of a listener may hold.
#[derive(Debug)]
pub struct Budget {
    small: Pool,
    ordinary: Pool,
    large: Pool,
    elements: Pool,
    many_elements: Pool,
    producer_buffers: Pool,
    unflushed: Pool,
    parked: Pool,
    answers: Pool,
    crowded: Pool,
    checks: Arc<Semaphore>,
    disk_waits: Arc<Semaphore>,
    /// For work that needs so much memory that it runs one at a time.
    alone: Arc<Semaphore>,
    ordinary_answer: usize,
    large_answer: usize,
}

/// The memory for building one response. The handler counts what it adds and stops once the limit is
/// exceeded; the response is not sent then.
#[derive(Debug, Clone)]
pub struct AnswerBudget {
    budget: Arc<Budget>,
    max_bytes: usize,
    taken: Arc<AtomicUsize>,
}

impl AnswerBudget {
    /// For a response that is built at the same time as others.
    pub(crate) fn ordinary(budget: &Arc<Budget>) -> Self {
        Self {
            max_bytes: budget.ordinary_answer,
            budget: Arc::clone(budget),
            taken: Arc::default(),
        }
    }

    /// Counts `bytes` more; returns whether they are within the limit.
    pub fn take(&self, bytes: usize) -> bool {
        let before = self.taken.fetch_add(bytes, Ordering::Relaxed);
        before.saturating_add(bytes) <= self.max_bytes
    }

    pub(crate) fn is_exceeded(&self) -> bool {
        self.taken.load(Ordering::Relaxed) > self.max_bytes
    }

    /// Waits until compressed batches may be read.
    pub async fn permit(&self) -> Charge {
        self.budget.check(SEVERAL_CHECK_BYTES).await
    }

    /// Waits until no other large response is built; returns the budget for one.
    pub(crate) async fn alone(&self) -> (Self, Charge) {
        let large = Self {
            budget: Arc::clone(&self.budget),
            max_bytes: self.budget.large_answer,
            taken: Arc::default(),
        };
        (large, self.budget.check(usize::MAX).await)
    }
}

#[derive(Debug)]
struct Pool {
    semaphore: Arc<Semaphore>,
    kib: u32,
    waiting: AtomicUsize,
}

/// Counts a charge that waits for memory, until it is dropped.
struct QueuedCharge<'a>(&'a AtomicUsize);

impl<'a> QueuedCharge<'a> {
    fn at(waiting: &'a AtomicUsize) -> Self {
        waiting.fetch_add(1, Ordering::Relaxed);
        Self(waiting)
    }
}

impl Drop for QueuedCharge<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Pool {
    fn new(bytes: usize) -> Self {
        let kib = u32::try_from(bytes >> 10).unwrap_or(u32::MAX).clamp(1, 1 << 28);
        Self {
            semaphore: Arc::new(Semaphore::new(kib as usize)),
            kib,
            waiting: AtomicUsize::new(0),
        }
    }

    /// A charge, unless the pool is exhausted.
    fn try_charge(&self, bytes: usize) -> Option<Charge> {
        let kib = u32::try_from(bytes.div_ceil(1 << 10)).ok()?;
        let permit = Arc::clone(&self.semaphore).try_acquire_many_owned(kib).ok()?;
        Some(Charge(Some(permit)))
    }

    async fn charge(&self, bytes: usize) -> Charge {
        if let Some(charge) = self.try_charge(bytes) {
            return charge;
        }
        let _queued = QueuedCharge::at(&self.waiting);
        // A single charge beyond the whole pool would never succeed; it takes the whole pool instead.
        let kib = u32::try_from(bytes.div_ceil(1 << 10))
            .unwrap_or(u32::MAX)
            .min(self.kib);
        Charge(Arc::clone(&self.semaphore).acquire_many_owned(kib).await.ok())
    }
}

impl Budget {
    pub fn new(limits: &Limits) -> Self {
        Self {
            small: Pool::new(limits.frame_budget_bytes),
            ordinary: Pool::new(limits.frame_budget_bytes),
            large: Pool::new(limits.large_frame_budget_bytes.max(limits.max_frame_bytes)),
            elements: Pool::new(limits.frame_budget_bytes),
            many_elements: Pool::new(limits.large_frame_budget_bytes),
            producer_buffers: Pool::new(limits.producer_buffer_bytes),
            unflushed: Pool::new(limits.unflushed_budget_bytes),
            parked: Pool::new(limits.parked_budget_bytes),
            answers: Pool::new(limits.answer_budget_bytes),
            checks: Arc::new(Semaphore::new(SEVERAL_CHECKS)),
            disk_waits: Arc::new(Semaphore::new(MAX_DISK_WAITS)),
            alone: Arc::new(Semaphore::new(1)),
            crowded: Pool::new(limits.crowded_budget_bytes),
            ordinary_answer: limits.ordinary_answer_bytes,
            large_answer: limits.large_answer_bytes,
        }
    }

    /// Waits until a batch that decompresses to at most `max_bytes` may be checked.
    pub async fn check(&self, max_bytes: usize) -> Charge {
        let permits = if max_bytes <= SEVERAL_CHECK_BYTES {
            &self.checks
        } else {
            &self.alone
        };
        Charge(Arc::clone(permits).acquire_owned().await.ok())
    }

    /// Waits until an append may take a thread to wait for the disk.
    pub(crate) async fn disk_wait(&self) -> Charge {
        Charge(Arc::clone(&self.disk_waits).acquire_owned().await.ok())
    }

    /// A charge for a request of `bytes` that waits for its flush, unless the budget is exhausted.
    pub(crate) fn unflushed(&self, bytes: usize) -> Option<Charge> {
        self.unflushed.try_charge(bytes)
    }

    /// A charge for a buffer of `bytes` that a producer reuses, unless the budget is exhausted.
    pub(crate) fn producer_buffer(&self, bytes: usize) -> Option<Charge> {
        self.producer_buffers.try_charge(bytes)
    }

    /// Whether a producer may have a larger buffer: half of the budget is for those who have none.
    pub(crate) fn has_spare_producer_buffers(&self) -> bool {
        let pool = &self.producer_buffers;
        pool.semaphore.available_permits() > pool.kib as usize / 2
    }

    /// A charge for a request of `bytes` that waits, unless the budget is exhausted.
    pub(crate) fn park(&self, bytes: usize) -> Option<Charge> {
        if bytes <= FREE_FRAME_BYTES {
            Some(Charge(None))
        } else {
            self.parked.try_charge(bytes)
        }
    }

    /// A charge for a response of `bytes` that is being sent, unless the budget is exhausted.
    pub fn answer(&self, bytes: usize) -> Option<Charge> {
        if bytes <= FREE_FRAME_BYTES {
            Some(Charge(None))
        } else {
            self.answers.try_charge(bytes)
        }
    }

    /// A charge for a response of `bytes` beyond that budget. The largest takes the whole pool.
    pub(crate) fn crowded(&self, bytes: usize) -> Option<Charge> {
        self.crowded
            .try_charge(bytes.min(self.crowded.kib as usize * 1024))
    }

    /// Waits for the charge of a request with `count` elements.
    pub(crate) async fn charge_elements(&self, count: usize) -> Charge {
        let bytes = count.saturating_mul(ELEMENT_BYTES);
        if count <= FREE_ELEMENTS {
            Charge(None)
        } else if bytes <= LARGE_FRAME_BYTES {
            self.elements.charge(bytes).await
        } else {
            self.many_elements.charge(bytes).await
        }
    }

    /// Waits for the charge of a frame of `bytes`.
    pub async fn charge(&self, bytes: usize) -> Charge {
        match self.frames_of(bytes) {
            Some(pool) => pool.charge(bytes).await,
            None => Charge(None),
        }
    }

    /// Whether others wait for the memory that a frame of `bytes` is charged for.
    pub fn is_contested(&self, bytes: usize) -> bool {
        self.frames_of(bytes)
            .is_some_and(|pool| pool.waiting.load(Ordering::Relaxed) > 0)
    }

    /// What a frame of `bytes` is charged to, if it is.
    fn frames_of(&self, bytes: usize) -> Option<&Pool> {
        let pools = [
            (SMALL_FRAME_BYTES, &self.small),
            (LARGE_FRAME_BYTES, &self.ordinary),
            (usize::MAX, &self.large),
        ];
        let pool = pools.into_iter().find(|(most, _)| bytes <= *most);
        pool.filter(|_| bytes > FREE_FRAME_BYTES).map(|(_, pool)| pool)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn hostile_claims_of_large_frames_do_not_delay_ordinary_ones() {
        let limits = Limits {
            frame_budget_bytes: 1 << 20,
            large_frame_budget_bytes: 8 << 20,
            max_frame_bytes: 8 << 20,
            ..Limits::default()
        };
        let budget = Budget::new(&limits);
        let hostile = budget.charge(8 << 20).await;
        assert!(budget.charge(4 << 20).now_or_never().is_none());
        let half = budget.charge(512 << 10).now_or_never().unwrap();
        let other_half = budget.charge(512 << 10).now_or_never().unwrap();
        assert!(budget.charge(SMALL_FRAME_BYTES + 1).now_or_never().is_none());
        assert!(budget.charge(FREE_FRAME_BYTES + 1).now_or_never().is_some());
        assert!(budget.charge(FREE_FRAME_BYTES).now_or_never().is_some());
        drop((half, other_half, hostile));
        assert!(budget.charge(8 << 20).now_or_never().is_some());
        assert!(budget.charge(64 << 20).now_or_never().is_some());
    }

    #[test]
    fn all_budgets_together_stay_within_what_there_is() {
        for mib in [256, 512, 1_024, 4_096] {
            let limits = Limits::default().within(mib << 20);
            assert!(limits.total_bytes() <= (mib + 12) << 20, "{mib} MiB: {limits:?}");
            assert!(limits.max_connections >= 1_000, "{mib} MiB: {limits:?}");
        }
        let plenty = Limits::default().within(usize::MAX);
        assert_eq!(plenty.max_connections, Limits::default().max_connections);
    }

    #[test]
    fn a_large_frame_has_more_time_than_a_small_one() {
        let limits = Limits {
            frame_deadline: Duration::from_secs(10),
            slowest_bytes_per_second: 1_000,
            ..Limits::default()
        };
        assert_eq!(limits.frame_time(10), Duration::from_secs(10));
        assert_eq!(limits.frame_time(5_000), Duration::from_secs(15));
    }
}
