//! Failpoints that take one defence out of the guard, so that a test can show that it would notice the lack. Only a
//! build with debug assertions or the feature `failpoints` has any code for them, which no release is.
use std::cell::Cell;

/// Whether this build can take a defence out.
const HAS_FAILPOINTS: bool = cfg!(any(debug_assertions, feature = "failpoints"));

thread_local! {
    static REMOVED: Cell<Option<Defence>> = const { Cell::new(None) };
}

/// A defence of the guard on a Kafka cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defence {
    /// Every broker is asked for its leaders and epochs.
    Agreement,
    /// A stable read shows that a coordinator is current.
    Barrier,
    /// A commit is compared with the end of its leader epoch.
    Epochs,
    /// A permit expires, also while it waits for its connection.
    Deadline,
    /// A leader writes only while it holds the lease.
    Lease,
    /// `Observe` stops a write at the last moment.
    Mode,
    /// A lowering and a trim leave the safety margin.
    Margin,
    /// A lowering is set back if a reader has moved back meanwhile.
    Rollback,
    /// A trim and a lowering of one topic exclude each other.
    TrimLock,
    /// The values that an alteration replaces are read again before it is sent.
    LastRead,
    /// Positions that are too many to store are stored as bounds.
    PositionBounds,
    /// The former limits keep unread records after a lowering, on the engine too.
    Probation,
    /// Nothing is deleted before the register has been read.
    Register,
}

impl Defence {
    /// Whether a test has taken this defence out on the present thread.
    #[inline]
    pub fn is_removed(self) -> bool {
        HAS_FAILPOINTS && REMOVED.get() == Some(self)
    }

    /// Takes out `defence`, and no other, on the present thread.
    ///
    /// # Panics
    /// In a build without failpoints, where the defence would stay.
    #[cfg(feature = "test-support")]
    pub fn remove_only(defence: Option<Self>) {
        assert!(
            HAS_FAILPOINTS || defence.is_none(),
            "this build needs --features failpoints"
        );
        REMOVED.set(defence);
    }
}
