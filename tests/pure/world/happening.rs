//! What can happen to a topic, and what it led to.
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::{GuardVerdict, Proposed, Rules};

use crate::partition::Partition;

/// One thing that happens. Numbers are taken modulo what there is, so that any sequence means something.
#[derive(Debug, Clone)]
pub enum Action {
    Append {
        partition: usize,
        count: usize,
        timestamp: Stamp,
        size: i64,
        marker: bool,
    },
    Commit {
        client: usize,
        partition: usize,
        to: To,
    },
    /// The group gets a member.
    Join {
        client: usize,
    },
    /// The group loses its member, whatever it has committed; a consumer without a group is forgotten.
    Leave {
        client: usize,
    },
    /// What has lasted long enough of commits and groups ends.
    Expire,
    /// The topic gets one more partition.
    Grow,
    /// The logs are copied.
    Copy,
    /// The engine is stopped, and the logs are put back from the last copy.
    Restore,
    Edit {
        rules: Vec<Rules>,
        policy: Option<ReadersPolicy>,
        headroom: i64,
        crash: Crash,
    },
    /// A pass; killed after that many segments, if it is. Where it comes `late`, more has happened since a
    /// change that is in force in part was last checked.
    Pass {
        killed_after: Option<usize>,
        late: bool,
    },
    IdleRoll,
    Advance {
        ms: i64,
    },
    StepClock {
        ms: i64,
    },
    DeleteRecords {
        partition: usize,
        offset: i64,
    },
    Restart,
    Recreate,
}

#[derive(Debug, Clone, Copy)]
pub enum Stamp {
    Now(i64),
    At(i64),
}

#[derive(Debug, Clone, Copy)]
pub enum To {
    /// So many offsets on from where it is, or back.
    By(i64),
    /// So far from the log end; negative is beyond.
    End(i64),
    At(i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    No,
    BeforePersist,
    AfterPersist,
}

/// What an action led to.
#[derive(Debug, Clone)]
pub enum Event {
    /// The guard spoke. `in_force` is what was before; `in_part` says that a part of the change was in force
    /// besides.
    Checked {
        in_force: Vec<Rules>,
        in_part: bool,
        asked: Vec<Proposed>,
        guard_verdict: Box<GuardVerdict>,
        after: Vec<Rules>,
        /// Log ends at that moment.
        ends: Vec<i64>,
    },
    /// A pass changed a partition.
    Deleted {
        partition: usize,
        before: Box<Partition>,
        /// The log start after it.
        start: i64,
        by: Rules,
        /// The settings before a change that was in force in part.
        baseline: Option<Rules>,
    },
    /// Readers can be elsewhere, or the log can be another, than when a change was checked.
    Upset,
}
