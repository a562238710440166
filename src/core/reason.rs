//! The reasons of conditions, verdicts and problem documents: one row each, with what follows from it and its
//! page.
//!
//! Kubernetes: a reason is one CamelCase word that programs may match on.
use std::fmt;

use serde::{Deserialize, Serialize};

/// What a Topic that is not ready needs, in the terms of kstatus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Nothing: all is well, or the Topic is paused.
    Settled,
    /// Time: `Reconciling`.
    Reconciling,
    /// A user's action, or a reader that catches up: `Stalled`.
    Stalled,
}

/// Which event reports that a condition has got a reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// None: it is no fault.
    Info,
    /// The warning `Refused`: the guard protects a reader.
    Blocked,
    /// A warning with this reason: something is invalid, broken or unreachable.
    Error,
}

macro_rules! reasons {
    ($($(#[$doc:meta])+ $name:ident => $progress:ident, $severity:ident;)+) => {
        /// Why a condition has its status, or a verdict its outcome.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
        pub enum Reason {
            $($(#[$doc])+ $name,)+
            /// One that this version does not know: written by a newer one.
            #[serde(other)]
            Unrecognized,
        }

        impl Reason {
            /// Every reason, in alphabetical order.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The reason as written in conditions, verdicts and events.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)+
                    Self::Unrecognized => "Unrecognized",
                }
            }

            /// What it means and what to do about it, in Markdown.
            pub const fn page(self) -> &'static str {
                match self {
                    $(Self::$name => include_str!(concat!("../../docs/reasons/", stringify!($name), ".md")),)+
                    Self::Unrecognized => "A newer version of Tidemark wrote this reason; its own `tidemark explain` has the page.\n",
                }
            }

            /// What a Topic needs that is not ready for this reason.
            pub const fn progress(self) -> Progress {
                match self {
                    $(Self::$name => Progress::$progress,)+
                    Self::Unrecognized => Progress::Stalled,
                }
            }

            pub const fn severity(self) -> Severity {
                match self {
                    $(Self::$name => Severity::$severity,)+
                    Self::Unrecognized => Severity::Info,
                }
            }
        }
    };
}

reasons! {
    /// `spec.access` is declared for an engine that lets every client do everything.
    AccessNotEnforced => Stalled, Error;
    /// The settings are in force.
    Applied => Settled, Info;
    /// Records would go, or do, before they are as old as `minAge`.
    BelowMinAge => Stalled, Blocked;
    /// The settings in force are as close to the declared ones as the readers allow.
    Clamped => Reconciling, Info;
    /// The wall clock jumped, so nothing is trimmed.
    ClockInDoubt => Reconciling, Info;
    /// The Kafka cluster does not answer.
    ClusterUnreachable => Reconciling, Error;
    /// A compacted topic would lose the latest values of its keys.
    CompactedData => Stalled, Blocked;
    /// Another Topic owns the topic.
    Conflict => Stalled, Error;
    /// Data or state cannot be read.
    Corrupt => Stalled, Error;
    /// A pending deletion goes on when it is asked for again.
    DeletionUnconfirmed => Stalled, Error;
    /// The volume is full.
    DiskFull => Reconciling, Error;
    /// Settings in force are not those declared.
    Drift => Reconciling, Info;
    /// The engine does not answer.
    EngineUnreachable => Reconciling, Error;
    /// The topic existed, with records, before its Topic did.
    ExistingData => Settled, Info;
    /// The most a topic can hold fits on the volume.
    Fits => Settled, Info;
    /// Storage serves.
    Healthy => Settled, Info;
    /// The data directory belongs to another cluster.
    IdentityMismatch => Stalled, Error;
    /// A field that cannot change was changed.
    Immutable => Stalled, Error;
    /// Another process holds the data directory.
    InUse => Reconciling, Error;
    /// The spec is invalid.
    Invalid => Stalled, Error;
    /// Records older than `olderThan` are kept for a reader.
    KeptForReader => Settled, Info;
    /// The file system of the data directory cannot lock files.
    LockUnsupported => Stalled, Error;
    /// On a Kafka cluster, the size of a log cannot be read.
    LogUnknown => Stalled, Blocked;
    /// The change is in force although readers lose records by it.
    LossAccepted => Settled, Info;
    /// The name differs from another topic's in dots and underscores only.
    NameCollision => Stalled, Error;
    /// A newer release has written state that this one cannot read.
    NewerRelease => Stalled, Error;
    /// No reader is known that could lose a record.
    NoReadersKnown => Stalled, Blocked;
    /// The Kafka cluster refuses the credentials, or a permission is missing.
    NotAuthorized => Stalled, Error;
    /// Changes of the KafkaTopics of a Kafka cluster would go in unchecked.
    NotGuarded => Stalled, Error;
    /// The KafkaCluster has the mode Observe: nothing is changed on it.
    ObserveOnly => Settled, Info;
    /// The installed CRDs lack fields of this release.
    OutdatedCrds => Stalled, Error;
    /// A record outlives `maxAge`.
    Overdue => Settled, Error;
    /// Fewer partitions are asked for than there are.
    PartitionDecrease => Stalled, Error;
    /// The pause annotation is set.
    Paused => Settled, Info;
    /// The engine may not open a file or directory of its data.
    PermissionDenied => Stalled, Error;
    /// The topic is being created.
    Progressing => Reconciling, Info;
    /// Another client has raised a limit, and setting it back would be warned of.
    RaiseKept => Stalled, Blocked;
    /// The volume is read-only.
    ReadOnly => Stalled, Error;
    /// Whether a reader would lose records is unknown.
    ReaderUnknown => Stalled, Blocked;
    /// On a Kafka cluster, a reader may be hidden.
    ReadersIncomplete => Stalled, Blocked;
    /// The engine reads its logs.
    Recovering => Reconciling, Info;
    /// On a Kafka cluster, a broker with a replica is away, or a partition has no leader.
    ReplicaOffline => Reconciling, Error;
    /// A reader would lose records.
    SlowReader => Stalled, Blocked;
    /// The state store is missing or older than the logs.
    StateMissing => Stalled, Error;
    /// The topic vanished from the engine.
    TopicMissing => Reconciling, Error;
    /// A timestamp in the future, an open transaction or the like stops trim on a partition.
    TrimBlocked => Settled, Info;
    /// After a start or an edit, trim observes the readers for the safety margin.
    TrimWaiting => Settled, Info;
    /// Trim is active, and every reader is within `olderThan`.
    Trimming => Settled, Info;
    /// A listener accepts clients from other machines without authentication.
    Unauthenticated => Settled, Info;
    /// A Kafka cluster cannot do it, or a policy of it forbids it.
    Unsupported => Stalled, Error;
    /// No record can outlive `maxAge`.
    WithinMaxAge => Settled, Info;
    /// The settings let a record outlive `maxAge`.
    WorstCaseExceedsMaxAge => Settled, Error;
    /// The most a topic can hold exceeds the volume.
    WorstCaseExceedsVolume => Settled, Info;
}

impl Reason {
    /// Whether storage does not answer, so that what is known of it is from before.
    pub const fn is_unreachable(self) -> bool {
        matches!(self, Self::EngineUnreachable | Self::ClusterUnreachable)
    }

    /// The reason of this name; [`Self::Unrecognized`] for any other word.
    pub fn named(name: &str) -> Self {
        let known = Self::ALL.iter().find(|reason| reason.as_str() == name);
        known.copied().unwrap_or(Self::Unrecognized)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.as_str())
    }
}

impl PartialEq<&str> for Reason {
    fn eq(&self, name: &&str) -> bool {
        self.as_str() == *name
    }
}

impl PartialEq<Reason> for String {
    fn eq(&self, reason: &Reason) -> bool {
        self == reason.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_are_written() {
        assert!(Reason::ALL.is_sorted_by_key(|reason| reason.as_str()));
        for reason in Reason::ALL {
            let written = serde_json::to_string(reason).unwrap();
            assert_eq!(written, format!("{:?}", reason.as_str()));
            assert_eq!(serde_json::from_str::<Reason>(&written).unwrap(), *reason);
            assert_eq!(Reason::named(reason.as_str()), *reason);
            assert!(reason.page().starts_with(&format!("# {reason}\n")));
        }
        assert_eq!(
            serde_json::from_str::<Reason>("\"Later\"").unwrap(),
            Reason::Unrecognized
        );
    }
}
