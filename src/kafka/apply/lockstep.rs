//! Keeps changes that run side by side at the same step, because only then do they share requests.
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// How long a change waits for the others, for each of them. It can delay a rollback by as much.
const MAX_WAIT_PER_MEMBER: Duration = Duration::from_millis(3);

/// A barrier whose members come and go, and at which none waits for long.
#[derive(Debug, Default)]
pub struct Lockstep {
    counts: Mutex<Counts>,
    released: Notify,
}

#[derive(Debug, Default)]
struct Counts {
    members: u32,
    waiting: u32,
}

/// A change that the others wait for, until it is dropped.
#[derive(Debug)]
pub struct Member<'a>(&'a Lockstep);

impl Lockstep {
    pub fn join(&self) -> Member<'_> {
        self.counts.lock().members += 1;
        Member(self)
    }

    fn release(&self, counts: &mut Counts) {
        counts.waiting = 0;
        self.released.notify_waiters();
    }
}

impl Member<'_> {
    /// Returns when all members wait here, or when one of them has waited too long.
    pub(crate) async fn wait_for_others(&self) {
        let lockstep = self.0;
        let released = {
            let mut counts = lockstep.counts.lock();
            counts.waiting += 1;
            if counts.waiting >= counts.members {
                return lockstep.release(&mut counts);
            }
            tokio::time::timeout(MAX_WAIT_PER_MEMBER * counts.members, lockstep.released.notified())
        };
        if released.await.is_err() {
            lockstep.release(&mut lockstep.counts.lock());
        }
    }
}

impl Drop for Member<'_> {
    fn drop(&mut self) {
        let mut counts = self.0.counts.lock();
        counts.members -= 1;
        if counts.waiting >= counts.members {
            self.0.release(&mut counts);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_member_waits_until_the_others_have_come_or_left() {
        let lockstep = Lockstep::default();
        let (first, second) = (lockstep.join(), lockstep.join());
        let mut waiting = first.wait_for_others().boxed();
        assert_eq!((&mut waiting).now_or_never(), None);
        assert_eq!(second.wait_for_others().now_or_never(), Some(()));
        assert_eq!(waiting.now_or_never(), Some(()));

        let mut waiting = first.wait_for_others().boxed();
        assert_eq!((&mut waiting).now_or_never(), None);
        drop(second);
        assert_eq!(waiting.now_or_never(), Some(()));
        assert_eq!(first.wait_for_others().now_or_never(), Some(()));
    }

    #[tokio::test(start_paused = true)]
    async fn the_others_go_on_together_without_one_that_hangs() {
        let lockstep = Lockstep::default();
        let (first, second, _hanging) = (lockstep.join(), lockstep.join(), lockstep.join());
        let (mut early, mut late) = (first.wait_for_others().boxed(), second.wait_for_others().boxed());
        assert_eq!((&mut early).now_or_never(), None);
        tokio::time::advance(MAX_WAIT_PER_MEMBER * 2).await;
        assert_eq!((&mut late).now_or_never(), None);
        early.await;
        assert_eq!(late.now_or_never(), Some(()));
    }
}
