//! The sandbox of `tidemark demo --console`: an engine on a temporary directory, with a manual clock.
mod clock;
mod sandbox_engine;
pub(super) mod stories;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use serde::Deserialize;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_core::text::flag_with;
use tidemark_operator::backend::inspect::Storages;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use self::clock::SandboxClock;
use self::sandbox_engine::SandboxEngine;
pub use self::sandbox_engine::TOPIC;
use self::stories::{BUTTONS, OPENING, STORIES, SandboxAction};
use crate::storage_view::CommandWords;

/// Lines of the log that are kept.
const MOST_LINES: usize = 8;

/// A click: one of the fields is set, or none to start over.
#[derive(Debug, Default, Deserialize)]
pub(super) struct SandboxForm {
    /// The label of one of the buttons.
    button: Option<String>,
    /// The index of the story to begin.
    story: Option<usize>,
    /// The index of its next step; a repeated click names an earlier one and does nothing.
    step: Option<usize>,
    manifest: Option<String>,
    /// The limit that a form has exceeded, bytes.
    #[serde(skip)]
    exceeded: Option<usize>,
}

impl SandboxForm {
    pub fn too_large(max_bytes: usize) -> Self {
        Self {
            exceeded: Some(max_bytes),
            ..Self::default()
        }
    }
}

/// What the controls show.
#[derive(Debug, Clone, Default)]
pub(super) struct SandboxState {
    /// The index of the story that is played, and the number of its steps that are done.
    pub story: Option<(usize, usize)>,
    /// What the last actions did or why they failed, oldest first.
    pub log: Vec<Result<String, String>>,
    pub manifest: String,
}

impl SandboxState {
    fn note(&mut self, outcome: anyhow::Result<String>) {
        self.log.push(outcome.map_err(|error| format!("{error:#}")));
        self.log.drain(..self.log.len().saturating_sub(MOST_LINES));
    }
}

/// The sandbox. One click is handled at a time.
#[derive(Debug)]
pub struct Sandbox {
    data: PathBuf,
    clock: Arc<SandboxClock>,
    storages: Storages,
    stop: CancellationToken,
    running: Mutex<(SandboxEngine, SandboxState)>,
}

impl Sandbox {
    /// Starts an engine below `directory` and registers it as the main one of `storages`.
    ///
    /// # Errors
    /// The engine does not start.
    pub async fn start(directory: &Path, storages: Storages) -> anyhow::Result<Self> {
        let (data, clock) = (directory.join("sandbox"), Arc::new(SandboxClock::now()));
        let mut engine = SandboxEngine::start(&data, Arc::clone(&clock)).await?;
        let (mut state, stop) = (SandboxState::default(), CancellationToken::new());
        storages.insert("", &engine.control, &stop);
        for action in OPENING {
            state.note(engine.run(action).await);
        }
        Ok(Self {
            data,
            clock,
            storages,
            stop,
            running: Mutex::new((engine, state)),
        })
    }

    /// Stops the engine; later clicks do nothing.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        self.running.lock().await.0.engine.shutdown().await;
    }

    /// The time of the manual clock, ms.
    pub(super) fn now_ms(&self) -> i64 {
        self.clock.wall_ms()
    }

    /// How a command reaches its present engine.
    pub(super) async fn commands(&self) -> CommandWords {
        let (engine, _) = &*self.running.lock().await;
        CommandWords {
            flags: flag_with("control", engine.control.url()),
            bootstrap: engine.engine.listening().map(|address| address.to_string()),
            ..CommandWords::default()
        }
    }

    pub(super) async fn state(&self) -> SandboxState {
        let (engine, state) = &*self.running.lock().await;
        SandboxState {
            manifest: engine.manifest.clone(),
            ..state.clone()
        }
    }

    /// Handles a click. Anything but its next step ends a story, whose lesson might no longer be true.
    pub(super) async fn submit(&self, form: SandboxForm) {
        let (engine, state) = &mut *self.running.lock().await;
        if self.stop.is_cancelled() {
            return;
        }
        let mut actions = Vec::new();
        if let Some(max_bytes) = form.exceeded {
            state.note(Err(anyhow!(
                "Apply: the manifest takes more than {} KiB; shorten it",
                max_bytes >> 10
            )));
        } else if let Some(step) = form.step {
            if let Some((story, done)) = &mut state.story
                && let Some((_, next)) = STORIES[*story].steps.get(step).filter(|_| step == *done)
            {
                *done += 1;
                actions.extend_from_slice(next);
            }
        } else if let Some(label) = form.button {
            state.story = None;
            let mut buttons = BUTTONS.iter().flat_map(|(_, buttons)| *buttons);
            actions.extend(
                buttons
                    .find(|(known, _)| *known == label)
                    .map(|(_, action)| *action),
            );
        } else if let Some(manifest) = form.manifest {
            state.story = None;
            state.note(engine.apply(manifest).await);
        } else {
            let story = form.story.filter(|story| *story < STORIES.len());
            *state = SandboxState {
                story: story.map(|story| (story, 0)),
                ..SandboxState::default()
            };
            match (self.replace(engine).await, story) {
                (Ok(()), Some(story)) => actions.push(SandboxAction::Declare(STORIES[story].limit)),
                (Ok(()), None) => actions.extend(OPENING),
                (Err(error), _) => state.note(Err(error)),
            }
        }
        for action in actions {
            state.note(engine.run(action).await);
        }
    }

    /// Replaces the engine by an empty one.
    async fn replace(&self, engine: &mut SandboxEngine) -> anyhow::Result<()> {
        engine.engine.shutdown().await;
        std::fs::remove_dir_all(&self.data).with_context(|| format!("remove {}", self.data.display()))?;
        let empty = SandboxEngine::start(&self.data, Arc::clone(&self.clock)).await?;
        self.storages.insert("", &empty.control, &self.stop);
        *engine = empty;
        Ok(())
    }
}
