//! The types of the control API: desired state in, verdicts and observations out.
//!
//! These are plain data, the same for the embedded reconcile loop, an operator in a cluster and a person with
//! `curl`. Field names on the wire are camelCase; offsets, sizes and times are integers (bytes, milliseconds
//! since 1970). A reader of these types ignores fields it does not know; a writer of [`DesiredTopic`] is
//! refused on one.
mod acceptances;
mod as_desired;
mod audience;
mod compaction;
mod desired;
mod events;
mod explanation;
mod lowering;
mod message;
mod observed;
mod overview;
mod pass;
mod policy;
mod policy_rules;
mod probation;
mod problem;
mod queries;
mod reader_total;
mod remedy;
mod sentences;
mod trim;
mod urgency;
mod verdict;
mod warning;

pub use self::acceptances::{ACCEPT_LOSS_ANNOTATION, Acceptances, MAX_ACCEPTANCE_BYTES};
pub use self::audience::Audience;
pub use self::compaction::ObservedCompaction;
pub use self::desired::{
    ChangeHistory, DeclaredReader, DeleteTopic, DeletionPolicy, DesiredTopic, IgnoredReader, OnLoss, Owner,
    PartitionConfig, PublishedReaders, ReadersPolicy, WhenNone, merged,
};
pub use self::events::{EngineEvent, EventKind, EventList};
pub use self::explanation::{Attention, Disposition, Explanation};
pub use self::lowering::LoweringEffect;
pub use self::observed::{
    Health, ObservedPartition, ObservedReader, ObservedSegment, ObservedTopic, OwnedTopic, ReaderList,
    ReaderOverview, ReaderOverviews, ReaderPosition, ReadersSummary, SegmentList, SlowestReader, TopicList,
    Volume,
};
pub use self::overview::{TopicFigures, TopicOrder, TopicOverview, TopicOverviews, TopicQuery, is_found_by};
pub use self::pass::{PartitionPass, PassReport};
pub use self::policy::TopicPolicy;
pub use self::policy_rules::{FollowedRules, PolicyRule, PolicyRules};
pub use self::probation::{ObservedProbation, ProbationFailure, ReaderNeed};
pub use self::problem::{Problem, ProblemCode};
pub use self::queries::{EventQuery, PlanQuery, PositionQuery, ReaderQuery, SegmentQuery};
pub(crate) use self::reader_total::{MAX_NAMED_READERS, totals_in_words};
pub use self::reader_total::{OpenTransaction, ReaderTotal, list_readers};
pub use self::remedy::{Remedy, RemedyKind};
pub use self::trim::{
    KeptBytes, ObservedMaxAge, ObservedTrim, PartitionTrim, TrimOnce, TrimPolicy, TrimmedOnce,
};
pub use self::urgency::Urgency;
pub use self::verdict::{
    ClosestReader, EffectiveConfig, InForce, MOST_READERS_LISTED, NotApplied, Outcome, PartitionInForce,
    PartitionVerdict, PendingChange, ReaderAtRisk, ReaderKind, SafeLimit, SettingChange, Verdict,
    is_policy_field,
};
pub use self::warning::{Warning, WarningKind, offsets_expire};
pub use super::settings::{EffectiveValue, ValueSource};
