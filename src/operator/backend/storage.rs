//! The interface to the storage of topics: observe, plan, apply, delete, watch.
//!
//! The operator knows storage only through [`Storage`].
//! [`ControlClient`](super::engine::ControlClient) reaches an engine over its control API,
//! [`ClusterStorage`](super::kafka::ClusterStorage) an Apache Kafka cluster.
use std::fmt::Debug;

use futures::stream::BoxStream;
use thiserror::Error;
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, NotApplied, ObservedTopic, OwnedTopic, Owner, Problem,
    ProblemCode, Verdict,
};
use tidemark_core::reason::Reason;

/// Why a call failed.
#[derive(Debug, Clone, Error)]
pub enum StorageError {
    /// No answer in time. It is unknown whether a change was made: observe, then repeat the request.
    #[error("the engine is unreachable: {0}")]
    Unreachable(String),
    /// The same of a Kafka cluster.
    #[error("{0}")]
    ClusterUnreachable(String),
    /// The engine answered with a problem.
    #[error("{}", .0.detail)]
    Refused(Box<Problem>),
    #[error("the answer of the engine is invalid: {0}")]
    InvalidAnswer(String),
}

impl StorageError {
    /// The stable code of a refusal.
    pub fn code(&self) -> Option<ProblemCode> {
        match self {
            Self::Refused(problem) => Some(problem.code),
            Self::Unreachable(_) | Self::ClusterUnreachable(_) | Self::InvalidAnswer(_) => None,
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

    /// The verdict on a change that an apply answered with `Progressing`, once, when the change has ended.
    fn take_verdict(&self, _topic: &str) -> Option<Verdict> {
        None
    }

    /// Whether the Topic that owns the topic is paused, for a storage that repairs drift by itself.
    fn set_paused(&self, _topic: &str, _paused: bool) {}

    /// What the Topic `owner` declares now, for a storage that trims only on behalf of a Topic which it knows to
    /// exist; `None` where that one has no `trim`, or is invalid, paused or being deleted.
    fn confirm_trim(&self, _topic: &str, _owner: &Owner, _desired: Option<&DesiredTopic>) {}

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

    /// Events from now on. The stream ends with the connection; the caller then opens another one and
    /// observes everything again.
    fn watch(
        &self,
    ) -> impl Future<Output = Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError>> + Send;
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
        StorageError::Refused(Box::new(Problem {
            reason: Some(reason),
            ..Problem::new(ProblemCode::Policy, message)
        }))
    }
}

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
