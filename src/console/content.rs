//! What a process gives its console.
use std::sync::Arc;

use axum::Router;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::inspect::Storages;

use super::manifests::ManifestFolder;
use super::sandbox::Sandbox;
use super::statuses::StatusSource;
use super::storage_view::CommandWords;

/// What a console shows.
#[derive(Debug, Default)]
pub struct ConsoleContent {
    pub storages: Storages,
    /// An engine: it becomes the main storage, and its read-only API is served below `/api`.
    pub engine: Option<Arc<ControlClient>>,
    /// The sandbox, whose engine is the main one of `storages`.
    pub sandbox: Option<Arc<Sandbox>>,
}

impl ConsoleContent {
    /// One engine.
    pub fn of(engine: Arc<ControlClient>) -> Self {
        Self {
            engine: Some(engine),
            ..Self::default()
        }
    }
}

/// What a console has besides its storages.
#[derive(Debug, Default)]
pub struct ConsoleExtras {
    /// More routes of the read-only API.
    pub api: Router,
    /// The directory that declares the topics of the main storage.
    pub manifests: Option<Arc<ManifestFolder>>,
    pub statuses: StatusSource,
    pub commands: CommandWords,
}
