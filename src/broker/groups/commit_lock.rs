//! The commit lock: mutual exclusion of commits with retention passes and changes of settings.
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Orders changes of settings and retention passes against commits.
///
/// A commit holds [`CommitLock::shared`] while it takes effect in memory. A change of settings holds
/// [`CommitLock::exclusive`] from reading the positions until its settings are in force, which takes as long
/// as the disk does; a retention pass holds it while it works on a batch of partitions. Never held across an
/// await, and never waited for on a thread of the runtime.
///
/// Lock order: this lock comes before any lock of [`crate::groups::Groups`], because a change reads the
/// positions while it holds it. No thread takes it twice.
#[derive(Debug, Default)]
pub struct CommitLock(RwLock<()>);

impl CommitLock {
    /// For commits: they take effect side by side, but not during a change.
    pub fn shared(&self) -> RwLockReadGuard<'_, ()> {
        self.0.read()
    }

    /// [`Self::shared`] where no change is under way; `None` where the caller would have to wait for one.
    pub(crate) fn try_shared(&self) -> Option<RwLockReadGuard<'_, ()>> {
        self.0.try_read()
    }

    /// For a change: no position moves until the guard is dropped.
    pub fn exclusive(&self) -> RwLockWriteGuard<'_, ()> {
        self.0.write()
    }
}
