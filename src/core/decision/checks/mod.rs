//! The rules. Each is one file with a function `check`, which gets the facts and what the rules before it have found.
mod clock;
mod compacted;
mod headroom;
mod ignored;
mod keyless;
mod min_age;
pub(super) mod min_age_weakened;
mod no_effect;
mod probation;
mod raise_kept;
pub(super) mod readers;
pub(super) mod seconds;
mod size_limit;
mod size_under_min_age;
mod skips;
mod state;
mod steep;
mod unknown;

use super::Facts;
use super::finding::{Finding, Findings};

macro_rules! rules {
    ($($(#[$doc:meta])+ $name:ident => $file:ident;)+) => {
        /// One thing that the guard looks at before it allows an action.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Rule {
            $($(#[$doc])+ $name,)+
        }

        impl Rule {
            /// Every rule, in order of precedence.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            pub(super) fn check(self, facts: &Facts, earlier: &Findings) -> Option<Finding> {
                match self {
                    $(Self::$name => $file::check(facts, earlier),)+
                }
            }
        }
    };
}

rules! {
    /// No record goes before it is as old as `minAge`.
    MinAge => min_age;
    /// Nothing goes while logs or readers are unknown.
    Unknown => unknown;
    /// A compacted topic keeps the latest value of every key.
    Compacted => compacted;
    /// A lowering that a reader could not keep within is not simply applied again.
    Probation => probation;
    /// No counted reader loses a record.
    Readers => readers;
    /// Nothing that is kept for its age goes while the wall clock is in doubt.
    Clock => clock;
    /// A reader is left with little time.
    Headroom => headroom;
    /// A reader has more unread than the new size limit.
    SizeLimit => size_limit;
    /// Compaction is switched on, and takes the records without a key.
    Keyless => keyless;
    /// A duration looks like seconds.
    Seconds => seconds;
    /// The new limit is a small part of the former one.
    Steep => steep;
    /// Records that are read may be needed again.
    State => state;
    /// A raise by another client is not set back while a rule above blocks that or warns of it.
    RaiseKept => raise_kept;
    /// A reader that is ignored loses records.
    Ignored => ignored;
    /// A group that loses records may skip the others too.
    Skips => skips;
    /// `minAge` is lowered or removed.
    MinAgeWeakened => min_age_weakened;
    /// A size limit would delete records before `minAge` if more were written.
    SizeUnderMinAge => size_under_min_age;
    /// A setting does nothing under the topic's `cleanup.policy`, or segments keep what is deleted.
    NoEffect => no_effect;
}
