//! The components that answer requests of the control API.
use std::sync::Arc;

use tidemark_core::contract::{EventKind, PassReport};
use tidemark_core::telemetry::clock::Clock;

use crate::events::Events;
use crate::guard::Guard;
use crate::guard::pending_runner::PendingRunner;
use crate::observe::observer::Observer;
use crate::refusal::Refusal;
use crate::state::clock_guard::ClockGuard;
use crate::state::data_directory::DataDirectory;
use crate::state::state_check::StateCheck;
use crate::topics::registry::TopicRegistry;
use crate::upkeep::health::StorageHealth;
use crate::upkeep::retention_passes::RetentionPasses;

/// What the control API needs of an engine that has started.
#[derive(Debug)]
pub(crate) struct ControlBackend {
    pub clock: Arc<dyn Clock>,
    pub directory: Arc<DataDirectory>,
    pub topics: Arc<TopicRegistry>,
    pub guard: Arc<Guard>,
    pub runner: Arc<PendingRunner>,
    pub passes: Arc<RetentionPasses>,
    pub observer: Arc<Observer>,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    pub health: Arc<StorageHealth>,
    pub events: Arc<Events>,
    /// The rules of `tidemark run`, for plans, surveys and single trims of topics without an owner.
    pub rules: parking_lot::Mutex<tidemark_core::contract::FollowedRules>,
}

impl ControlBackend {
    /// Confirms that the wall clock is right; runs the pass that waited for it. Blocks.
    pub fn confirm_clock(&self) -> PassReport {
        self.clock_guard.confirm();
        self.clock_guard.store(&self.topics.store);
        self.runner.wake_due();
        self.passes.run()
    }

    /// Confirms that the state store is to be used as it is; runs the pass that waited for it. Blocks.
    ///
    /// # Errors
    /// It cannot be stored; the doubt stays.
    pub(crate) fn confirm_state(&self) -> Result<PassReport, Refusal> {
        let lock = self.topics.lock()?;
        if self.state_check.confirm(&self.directory, &self.topics.store)? {
            let message = "the state store is confirmed as it is; changes and retention continue";
            self.events.emit(EventKind::StorageChanged, "", None, message);
            self.guard.pending.wake_all();
        }
        drop(lock);
        Ok(self.passes.run())
    }
}
