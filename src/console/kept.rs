//! The last result of each read, for the time in which a storage is slow or does not answer.
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::sync::Cache;
use tokio::time::Instant;

/// How long a page waits for a storage, if there is a copy to show.
pub(crate) const PATIENCE: Duration = Duration::from_millis(1_500);
/// A costly read is repeated so often at most, and takes a tenth of the time at most.
const COSTLY_INTERVAL: Duration = Duration::from_secs(5);
const COSTLY_FACTOR: u32 = 10;
/// For so many of those intervals a page does not wait for the next such read.
const COSTLY_INTERVALS_USED: u32 = 4;
const MAX_KEYS: usize = 256;

/// What there is to show.
#[derive(Debug)]
pub(crate) struct Kept<T> {
    pub last: Option<Arc<T>>,
    /// Why the latest read has failed.
    pub error: Option<String>,
    /// Whether a read has taken too long, and goes on.
    pub is_late: bool,
}

#[derive(Debug)]
struct Slot<T> {
    /// Held by the one read that is under way.
    turn: Arc<tokio::sync::Mutex<()>>,
    state: Mutex<SlotState<T>>,
}

#[derive(Debug)]
struct SlotState<T> {
    last: Option<Arc<T>>,
    error: Option<String>,
    /// When the latest read began and ended.
    times: Option<(Instant, Instant)>,
}

#[derive(Debug)]
pub(crate) struct KeptReads<T> {
    slots: Cache<String, Arc<Slot<T>>>,
    /// Whether a result takes so long to read that pages share it.
    is_costly: fn(&T) -> bool,
}

impl<T: Send + Sync + 'static> KeptReads<T> {
    pub fn new(is_costly: fn(&T) -> bool) -> Self {
        Self {
            slots: Cache::new(MAX_KEYS),
            is_costly,
        }
    }

    /// The result of `read`, or the kept one if that fails or is slow. A read that has begun goes on without its page.
    pub async fn read(
        &self,
        key: &str,
        read: impl Future<Output = Result<T, String>> + Send + 'static,
    ) -> Kept<T> {
        let (slot, asked) = (self.slot(key), Instant::now());
        let attempt = async {
            let turn = Arc::clone(&slot.turn).lock_owned().await;
            if slot.state.lock().answers(asked) {
                return;
            }
            let slot = Arc::clone(&slot);
            let reading = tokio::spawn(async move {
                let began = Instant::now();
                let outcome = read.await;
                let mut state = slot.state.lock();
                (state.times, state.error) = (Some((began, Instant::now())), outcome.as_ref().err().cloned());
                state.last = outcome.ok().map(Arc::new).or(state.last.take());
                drop((state, turn));
            });
            let _panicked = reading.await;
        };
        let (has_copy, due_in) = {
            let state = slot.state.lock();
            (state.last.is_some(), state.shared_for(self.is_costly))
        };
        let mut is_late = false;
        match due_in {
            Some((age, interval)) if age < interval => {}
            Some((age, interval)) if age < COSTLY_INTERVALS_USED * interval => {
                let _begun = futures::poll!(std::pin::pin!(attempt));
            }
            _ if has_copy => is_late = tokio::time::timeout(PATIENCE, attempt).await.is_err(),
            _ => attempt.await,
        }
        let state = slot.state.lock();
        Kept {
            last: state.last.clone(),
            error: state.error.clone(),
            is_late,
        }
    }

    /// What is kept, without a read.
    pub fn last(&self, key: &str) -> Option<Arc<T>> {
        self.slots.get(key)?.state.lock().last.clone()
    }

    fn slot(&self, key: &str) -> Arc<Slot<T>> {
        let empty = || {
            let state = Mutex::new(SlotState {
                last: None,
                error: None,
                times: None,
            });
            Ok::<_, std::convert::Infallible>(Arc::new(Slot {
                turn: Arc::default(),
                state,
            }))
        };
        let Ok(slot) = self.slots.get_or_insert_with(key, empty);
        slot
    }
}

impl<T> SlotState<T> {
    /// Whether the latest read will do for somebody who has `asked` then.
    fn answers(&self, asked: Instant) -> bool {
        self.times
            .is_some_and(|(began, ended)| began > asked || (ended > asked && self.error.is_some()))
    }

    /// The age of a costly result, and the time between two reads of it.
    fn shared_for(&self, is_costly: fn(&T) -> bool) -> Option<(Duration, Duration)> {
        let is_shared = self.error.is_none() && self.last.as_deref().is_some_and(is_costly);
        let (began, ended) = self.times.filter(|_| is_shared)?;
        Some((
            ended.elapsed(),
            COSTLY_INTERVAL.max((ended - began) * COSTLY_FACTOR),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shown(
        kept: &KeptReads<u8>,
        seconds: u64,
        outcome: Result<u8, &'static str>,
    ) -> (Option<u8>, bool, bool) {
        let read = async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            outcome.map_err(str::to_owned)
        };
        let kept = kept.read("", read).await;
        (kept.last.as_deref().copied(), kept.error.is_some(), kept.is_late)
    }

    #[tokio::test(start_paused = true)]
    async fn a_copy_stands_in_for_a_read_that_is_slow_or_fails_until_one_succeeds() {
        let kept = KeptReads::new(|_| false);
        assert_eq!(shown(&kept, 20, Err("down")).await, (None, true, false));
        assert_eq!(shown(&kept, 20, Ok(1)).await, (Some(1), false, false));
        let asked = Instant::now();
        assert_eq!(shown(&kept, 2, Err("down")).await, (Some(1), false, true));
        assert_eq!(asked.elapsed(), PATIENCE);
        assert_eq!(shown(&kept, 0, Ok(2)).await, (Some(1), true, false));
        assert_eq!(shown(&kept, 0, Ok(3)).await, (Some(3), false, false));
    }

    #[tokio::test(start_paused = true)]
    async fn a_costly_result_is_shared_and_renewed_in_the_background() {
        let kept = KeptReads::new(|_| true);
        for (pause, next, seen) in [(0, 1, 1), (1, 2, 1), (5, 3, 1), (1, 4, 3), (60, 5, 5)] {
            tokio::time::sleep(Duration::from_secs(pause)).await;
            assert_eq!(shown(&kept, 0, Ok(next)).await, (Some(seen), false, false));
        }
    }
}
