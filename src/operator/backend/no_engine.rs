//! What stands for the engine in an operator that has none.
use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{DeleteTopic, DesiredTopic, EngineEvent, ObservedTopic, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Backend, Storage, StorageError};

const MESSAGE: &str = "spec.clusterRef is missing, and this operator runs without an engine (--control off): \
     create the Topic anew with spec.clusterRef.name of a KafkaCluster, since the field cannot be added later";

/// Has no topic and takes none: a Topic without `spec.clusterRef` gets the cause and the cure.
#[derive(Debug, Clone, Copy)]
pub struct NoEngine;

fn error() -> StorageError {
    StorageError::refused_for(Reason::Unsupported, MESSAGE)
}

impl Backend for NoEngine {}

impl Storage for NoEngine {
    async fn observe(&self, _: &str) -> Result<Option<ObservedTopic>, StorageError> {
        Err(error())
    }

    async fn plan(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        Ok(Verdict::blocked(Reason::Unsupported, MESSAGE.to_owned()))
    }

    async fn apply(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        Err(error())
    }

    async fn delete(&self, _: &str, _: &DeleteTopic) -> Result<Verdict, StorageError> {
        Err(error())
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        Ok(stream::pending().boxed())
    }
}
