//! Events of the engine: `GET /v1/events` and `GET /v1/events/history`.
use serde::{Deserialize, Serialize};

use super::desired::Owner;

/// Declares [`EventKind`], so that each name is written once.
macro_rules! event_kinds {
    ($($(#[$doc:meta])* $kind:ident,)*) => {
        /// What happened to a topic.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
        pub enum EventKind {
            $($(#[$doc])* $kind,)*
        }

        impl EventKind {
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            /// Its name, as in the control API.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => stringify!($kind),)*
                }
            }
        }
    };
}

event_kinds! {
    TopicCreated,
    TopicDeleted,
    /// A topic's owner, partitions or settings changed.
    TopicChanged,
    Applied,
    Refused,
    Resumed,
    /// Names the principals that moved or removed the positions that blocked a change which is now applied.
    Released,
    /// A lower step of a clamped change was applied.
    Clamped,
    /// Records were given up with `onLoss: Allow`.
    LossAccepted,
    /// A deletion took data behind a reader.
    DeletedBehindReader,
    /// A change of a Kafka cluster was in force for a moment and was rolled back.
    RolledBack,
    /// Another client lowered the retention of a topic on a Kafka cluster, and a reader may lose records by
    /// it.
    LoweredBehindReader,
    /// A reader has little time left before it loses records.
    HeadroomLow,
    /// Ordinary retention took records that a reader had not read.
    RecordsLost,
    /// What was kept of a pending change cannot be read; the settings from before it are in force.
    ChangeDropped,
    /// Storage changed between serving and not.
    StorageChanged,
    /// The clock guard blocks retention passes.
    RetentionBlocked,
    /// The summary of readers, or the verdict on a pending change, differs. Only notifies listeners: it is
    /// not stored, and has the number of the event before it.
    ReadersChanged,
    /// The reason of `TrimActive` changed.
    TrimChanged,
    /// The reason of `MaxAgeOk` changed.
    MaxAgeChanged,
    /// What trim has deleted since the last such event of the topic, and which readers had read it.
    Trimmed,
    /// The offsets of a group with unread records expired or were deleted; names its last positions.
    ReaderVanished,
    /// A change passes the guard, and is not applied because the Kafka cluster is only observed.
    WouldApply,
    /// A Kafka client deleted a guarded topic, whether or not a reader was behind.
    DeletedOutside,
    /// The limits in force on a Kafka cluster delete records that are younger than `minAge`.
    MinAgeCut,
    /// A Topic of a Kafka cluster was paused or deleted, so nothing follows the readers of its last lowering.
    ProbationEnded,
    /// A Topic of a Kafka cluster takes over from an entry of the register that has a longer `minAge`.
    MinAgeWeakened,
}

impl EventKind {
    /// Whether it always reports that what was asked for is in force. Other kinds that are no warning may report a
    /// deletion, a part of a change, or a turn for the worse.
    pub fn is_success(self) -> bool {
        matches!(self, Self::TopicCreated | Self::Applied | Self::Resumed)
    }

    /// Whether it needs a user's attention.
    pub fn is_warning(self) -> bool {
        matches!(
            self,
            Self::Refused
                | Self::ChangeDropped
                | Self::LossAccepted
                | Self::DeletedBehindReader
                | Self::RolledBack
                | Self::LoweredBehindReader
                | Self::HeadroomLow
                | Self::RecordsLost
                | Self::ReaderVanished
                | Self::RetentionBlocked
                | Self::DeletedOutside
                | Self::MinAgeCut
                | Self::ProbationEnded
                | Self::MinAgeWeakened
        )
    }
}

/// Body of `GET /v1/events/history`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct EventList {
    /// Oldest first. The newest 10,000 are kept, also over a restart.
    pub events: Vec<EngineEvent>,
}

/// One event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct EngineEvent {
    /// Grows by one with each event. After a crash, the numbers of the last second may be used again.
    pub sequence: u64,
    /// When, ms.
    pub at_ms: i64,
    pub kind: EventKind,
    /// The topic, or empty for the whole engine.
    pub topic: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The Kafka client whose request was blocked: client id, principal and address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    pub message: String,
}
