//! The interface to the storage of topics: observe, plan, apply, delete, watch.
//!
//! The operator knows storage only through [`Storage`] and [`Backend`]. Its `ControlClient` reaches an engine over the control API,
//! and `ClusterStorage` of the Kafka crate an Apache Kafka cluster.
pub mod inspect;

use std::fmt::Debug;

use futures::stream::BoxStream;
use thiserror::Error;

use crate::capacity::AllTopics;
use crate::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, NotApplied, ObservedTopic, OwnedTopic, Owner, Problem,
    ProblemCode, ReadersPolicy, Verdict,
};
use crate::reason::Reason;
use crate::spec_rules::StorageKind;

/// The query of `GET /v1/events` for [`Storage::watch_unreported`].
pub const UNREPORTED_EVENTS: &str = "unreported";

/// Why a call failed.
#[derive(Debug, Clone, Error)]
pub enum StorageError {
    /// No answer in time. It is unknown whether a change was made: observe, then repeat the request.
    #[error("the engine is unreachable: {0}")]
    Unreachable(String),
    /// No answer in time from a Kafka cluster. It is unknown whether a change was made.
    #[error("{0}")]
    ClusterUnreachable(String),
    /// The engine answered with a problem.
    #[error("{}", .0.detail)]
    Refused(Box<Problem>),
    #[error("the answer of the engine is invalid: {0}")]
    InvalidAnswer(String),
}

impl StorageError {
    /// A problem with this code.
    pub fn refused(code: ProblemCode, detail: impl Into<String>) -> Self {
        Self::Refused(Box::new(Problem::new(code, detail)))
    }

    /// A problem with a reason of its own.
    pub fn refused_for(reason: Reason, detail: impl Into<String>) -> Self {
        Self::Refused(Box::new(Problem {
            reason: Some(reason),
            ..Problem::new(ProblemCode::Policy, detail)
        }))
    }

    /// Why nothing can be applied after it.
    pub fn not_applied(&self) -> NotApplied {
        let reason = match self {
            Self::Refused(problem) => return blocked_by_storage(problem),
            Self::ClusterUnreachable(_) => Reason::ClusterUnreachable,
            Self::Unreachable(_) | Self::InvalidAnswer(_) => Reason::EngineUnreachable,
        };
        NotApplied::new(reason, self.to_string())
    }

    /// The stable code of a refusal.
    pub fn code(&self) -> Option<ProblemCode> {
        match self {
            Self::Refused(problem) => Some(problem.code),
            Self::Unreachable(_) | Self::ClusterUnreachable(_) | Self::InvalidAnswer(_) => None,
        }
    }
}

/// The reason of an engine that answers and cannot serve. A problem without a reason that a Topic has counts
/// as an engine that does not answer.
pub fn blocked_by_storage(problem: &Problem) -> NotApplied {
    let reason = match (problem.code, problem.reason) {
        (ProblemCode::IdentityMismatch, _) => Reason::IdentityMismatch,
        (ProblemCode::LockUnsupported, _) => Reason::LockUnsupported,
        (ProblemCode::NotReady, _) => Reason::Recovering,
        (ProblemCode::Policy | ProblemCode::ReadersAtRisk, Some(reason)) => reason,
        (
            ProblemCode::Storage,
            Some(
                reason @ (Reason::DiskFull
                | Reason::ReadOnly
                | Reason::Corrupt
                | Reason::NewerRelease
                | Reason::PermissionDenied),
            ),
        ) => reason,
        _ => Reason::EngineUnreachable,
    };
    NotApplied::new(reason, problem.detail.clone())
}

impl From<NotApplied> for StorageError {
    fn from(NotApplied { reason, message }: NotApplied) -> Self {
        match reason {
            Reason::Conflict => Self::refused(ProblemCode::Conflict, message),
            Reason::Invalid => Self::refused(ProblemCode::Invalid, message),
            reason => Self::refused_for(reason, message),
        }
    }
}

/// Stores topics. Every call may be repeated: the state after two equal calls is that after one.
pub trait Storage: Debug + Send + Sync + 'static {
    /// What it is, in messages.
    const NAME: &'static str = "engine";

    /// The topic as it is; `None` if there is none of this name.
    fn observe(
        &self,
        topic: &str,
    ) -> impl Future<Output = Result<Option<ObservedTopic>, StorageError>> + Send;

    /// What applying would do; nothing is changed.
    fn plan(
        &self,
        topic: &str,
        desired: &DesiredTopic,
    ) -> impl Future<Output = Result<Verdict, StorageError>> + Send;

    /// Applies the desired state, which the guard checks.
    fn apply(
        &self,
        topic: &str,
        desired: &DesiredTopic,
    ) -> impl Future<Output = Result<Verdict, StorageError>> + Send;

    /// Applies only those declared settings that keep records longer, if the owner of `desired` owns the topic. That
    /// is safe while it is unknown what protects the topic. Returns whether settings have changed.
    fn raise(
        &self,
        _topic: &str,
        _desired: &DesiredTopic,
    ) -> impl Future<Output = Result<bool, StorageError>> + Send {
        std::future::ready(Ok(false))
    }

    /// What all its topics can take of its volume, as of the last observation of a topic with a size limit.
    fn volume_demand(&self) -> Option<AllTopics> {
        None
    }

    /// Deletes or releases the topic, which the guard checks; a missing topic is success.
    fn delete(
        &self,
        topic: &str,
        request: &DeleteTopic,
    ) -> impl Future<Output = Result<Verdict, StorageError>> + Send;

    /// The topics to release when their owner is gone; none in a storage that finds that out by itself.
    fn owned_topics(&self) -> impl Future<Output = Result<Vec<OwnedTopic>, StorageError>> + Send {
        std::future::ready(Ok(Vec::new()))
    }

    /// The topics whose `deletionDelay` is over, each with the deleted resource in whose name it is to be deleted.
    fn due_deletions(&self) -> impl Future<Output = Result<Vec<OwnedTopic>, StorageError>> + Send {
        std::future::ready(Ok(Vec::new()))
    }

    /// The topics whose deletion is pending, due or not, in a storage that holds Kafka clients to their guard.
    fn pending_deletions(&self) -> impl Future<Output = Result<Vec<ObservedTopic>, StorageError>> + Send {
        std::future::ready(Ok(Vec::new()))
    }

    /// Events from now on. The stream ends with the connection; the caller then opens another one and
    /// observes everything again.
    fn watch(
        &self,
    ) -> impl Future<Output = Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError>> + Send;

    /// Events for the operator, which reports each event once. An engine begins with the events of its run that no
    /// such stream has had, because it recovers its logs before anybody can listen.
    fn watch_unreported(
        &self,
    ) -> impl Future<Output = Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError>> + Send
    {
        self.watch()
    }
}

/// What a reconciliation needs of a storage beyond the calls that every program has.
pub trait Backend: Storage {
    fn kind(&self) -> StorageKind {
        StorageKind::Engine
    }

    /// As [`Storage::observe`], but the sizes of partitions may be missing. No plan and no status needs them, and a
    /// Kafka broker visits all its logs to report one.
    fn state(&self, topic: &str) -> impl Future<Output = Result<Option<ObservedTopic>, StorageError>> + Send {
        self.observe(topic)
    }

    /// The verdict on a change that an apply answered with `Progressing`, once, when the change has ended.
    fn take_verdict(&self, _topic: &str) -> Option<Verdict> {
        None
    }

    /// Whether the Topic that owns the topic is paused, for a storage that repairs drift by itself.
    fn set_paused(&self, _topic: &str, _paused: bool) {}

    /// What the paused Topic `owner` declares for the readers of a topic, which it need not own, for a storage that
    /// publishes rules; `None` once it is applied or gone.
    fn set_paused_rules(&self, _topic: &str, _owner: &Owner, _readers: Option<&ReadersPolicy>) {}

    /// What the Topic `owner` declares now, for a storage that trims, and tries a pending change, only on behalf of a
    /// Topic which it knows to exist; `None` where that one is invalid, paused or being deleted.
    fn confirm_trim(&self, _topic: &str, _owner: &Owner, _desired: Option<&DesiredTopic>) {}
}

/// No storage, for a reason that is known: every call fails with it.
#[derive(Debug)]
pub struct NoStorage(pub NotApplied);

impl NoStorage {
    fn error(&self) -> StorageError {
        let NotApplied { reason, message } = self.0.clone();
        if reason == Reason::ClusterUnreachable {
            return StorageError::ClusterUnreachable(message);
        }
        StorageError::refused_for(reason, message)
    }
}

impl Backend for NoStorage {}

impl Storage for NoStorage {
    async fn observe(&self, _: &str) -> Result<Option<ObservedTopic>, StorageError> {
        Err(self.error())
    }

    async fn plan(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        Err(self.error())
    }

    async fn apply(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        Err(self.error())
    }

    async fn delete(&self, _: &str, _: &DeleteTopic) -> Result<Verdict, StorageError> {
        Err(self.error())
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        Err(self.error())
    }
}
