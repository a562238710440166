//! The engine: it owns a data directory, and nothing but the engine deletes from it.
//!
//! [`Engine`] wires components together; each is a struct with the dependencies it needs, in the file of its
//! name. From top to bottom:
//!
//! | folder | what it does |
//! |---|---|
//! | `control`, [`clients`] | serve the control API and Kafka clients |
//! | [`observe`] | what the engine shows of itself |
//! | [`upkeep`] | periodic work: retention passes, compaction, flushes, the check of the volume |
//! | [`guard`] | the one way for every change that could delete unread records |
//! | `readers` | who reads a topic, and how long each reader may stop |
//! | [`topics`] | topics and their partitions, created, changed and deleted crash-safe |
//! | [`state`], [`events`] | the data directory, what is remembered in it, and whether that and the clock can be trusted |
//!
//! Invariant: what decides about deletion is durable before the first byte is deleted, and a full disk can
//! always be freed.
pub mod clients;
pub mod config;
pub mod control;
mod error;
pub mod events;
pub mod guard;
pub mod observe;
pub mod offline;
mod readers;
mod refusal;
mod resources;
mod start;
pub mod state;
mod stop;
pub mod topics;
mod unreadable;
pub mod upkeep;
mod wiring;

/// The stored forms that have no other public path, for the test that reads back all that is stored.
#[doc(hidden)]
pub mod stored {
    pub use crate::guard::accepted_losses::{key as loss_key, label as loss_label};
    pub use crate::readers::vanished::VanishedReader;
    pub use crate::upkeep::kept_tombstones::Tombstones;
}

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use clients::credential_store::CredentialStore;
use clients::kafka_broker::KafkaBroker;
use config::EngineConfig;
use config::listener_config::ListenerConfig;
use control::ControlBackend;
pub use error::EngineError;
use events::Events;
use guard::Guard;
use guard::pending_runner::PendingRunner;
use observe::observer::Observer;
use observe::scrape::Scrape;
use refusal::Refusal;
pub use start::{Starting, serve_error};
use state::clock_guard::ClockGuard;
use state::data_directory::DataDirectory;
use state::producer_ids::ProducerIds;
use state::state_check::StateCheck;
pub use stop::Stopped;
use tidemark_broker::groups::Groups;
use tidemark_broker::limits::Limits;
use tidemark_broker::transactions::Transactions;
use tidemark_core::contract::{EngineEvent, FollowedRules, ObservedTopic, PassReport};
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::telemetry::new_losses::NewLoss;
use topics::registry::TopicRegistry;
use upkeep::cleaner::Cleaner;
use upkeep::flushes::PeriodicFlushes;
use upkeep::health::StorageHealth;
use upkeep::housekeeping::Housekeeping;
use upkeep::retention_passes::RetentionPasses;
pub use wiring::Platform;

/// A running engine. Blocking methods are documented as such.
#[derive(Debug)]
pub struct Engine {
    config: Arc<EngineConfig>,
    directory: Arc<DataDirectory>,
    events: Arc<Events>,
    metrics: Metrics,
    health: Arc<StorageHealth>,
    clock_guard: Arc<ClockGuard>,
    state_check: Arc<StateCheck>,
    producer_ids: Arc<ProducerIds>,
    groups: Arc<Groups>,
    transactions: Arc<Transactions>,
    topics: Arc<TopicRegistry>,
    guard: Arc<Guard>,
    runner: Arc<PendingRunner>,
    passes: Arc<RetentionPasses>,
    cleaner: Arc<Cleaner>,
    observer: Arc<Observer>,
    /// Owned here: the control API has a weak reference, so it keeps no component of a dropped engine alive.
    control_backend: Arc<ControlBackend>,
    /// Owned here: the metrics registry has a weak reference.
    scrape: Arc<Scrape>,
    housekeeping: Arc<Housekeeping>,
    flushes: Arc<PeriodicFlushes>,
    /// What Kafka clients may use of memory and connections.
    client_limits: Limits,
    credentials: CredentialStore,
    broker: OnceLock<Arc<KafkaBroker>>,
    control: OnceLock<SocketAddr>,
    running: stop::Running,
}

impl Engine {
    /// Starts an engine on the real file system. Must be called within a runtime.
    ///
    /// # Errors
    /// [`EngineError`]; nothing is served then.
    pub async fn start(config: EngineConfig) -> Result<Arc<Self>, EngineError> {
        let platform = Platform::of(&config);
        Self::start_on(config, platform).await
    }

    /// [`Self::start`] with the file system given.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub async fn start_on(config: EngineConfig, platform: Platform) -> Result<Arc<Self>, EngineError> {
        Starting::begin(config, platform).await?.finish().await
    }

    /// Stops: drains, flushes, writes the marker of a clean stop. A second call does nothing and waits for
    /// nothing.
    pub async fn shutdown(self: &Arc<Self>) -> Stopped {
        stop::in_order(self).await
    }

    /// The address of the first listener for Kafka clients, once it serves.
    pub fn listening(&self) -> Option<SocketAddr> {
        self.listeners().first().map(|listener| listener.address)
    }

    /// The listeners with the ports that they got; none until the engine serves.
    pub fn listeners(&self) -> &[ListenerConfig] {
        self.broker().map_or(&[], |broker| &broker.listeners)
    }

    /// What serves Kafka clients, once it does.
    pub fn broker(&self) -> Option<&Arc<KafkaBroker>> {
        self.broker.get()
    }

    pub fn control_address(&self) -> Option<SocketAddr> {
        self.control.get().copied()
    }

    /// One topic as it is.
    ///
    /// # Errors
    /// There is no such topic.
    pub fn observe(&self, topic: &str) -> Result<ObservedTopic, Refusal> {
        Ok(self.observer.observe(topic)?.topic)
    }

    /// The events after the one with this number, as far as they are kept.
    pub fn recent_events(&self, after: u64) -> Vec<EngineEvent> {
        self.events.listen_after(after).0
    }

    /// The losses on a topic that an alert has yet to report. Asking is no scrape of them.
    pub fn new_losses(&self, topic: &str) -> Vec<NewLoss> {
        self.metrics.new_losses.of_topic(topic)
    }

    /// One retention pass over all partitions now. Blocks.
    pub fn retention_pass(&self) -> PassReport {
        self.passes.run()
    }

    /// Cleans each compacted log that is due now; answers how many. Blocks.
    pub fn clean_logs(&self) -> usize {
        self.cleaner.round()
    }
}

/// The work of the threads that [`Starting::without_upkeep`] leaves out. Each method blocks.
impl Engine {
    /// Does what is due every second, and stores the positions of readers.
    pub async fn tick(&self) {
        self.flushes.run_once(false).await;
        self.housekeeping.tick_once(false);
        self.groups.flush().await;
    }

    /// A tick with a retention pass, checkpoints and the expiry of offsets.
    pub async fn run_periodic_work(&self) {
        self.flushes.run_once(true).await;
        self.housekeeping.tick_once(true);
        self.groups.flush().await;
    }

    /// Runs the timers of groups that are due. Returns whether a group waits for its members.
    pub fn run_group_timers(&self) -> bool {
        self.groups.run_due();
        self.groups
            .groups()
            .iter()
            .any(|group| group.state == "PreparingRebalance")
    }

    /// Checks the pending changes of settings that something has woken.
    ///
    /// # Errors
    /// A result cannot be stored.
    pub fn check_woken_changes(&self) -> Result<(), Refusal> {
        let woken = self.guard.pending.take_woken();
        woken.iter().try_for_each(|topic| self.runner.recheck(topic))
    }

    /// Replaces the rules that plans, surveys and single trims add to a topic without an owner.
    pub fn set_rules(&self, rules: FollowedRules) {
        *self.control_backend.rules.lock() = rules;
    }

    /// Whether a consumer without a group is remembered on a topic.
    pub fn remembers_consumer(&self, topic: &str, name: &str) -> bool {
        let (topic, consumers) = (
            self.topics.catalog.by_name(topic),
            &self.guard.checker.readers.consumers,
        );
        topic.is_some_and(|topic| consumers.contains(topic.record.id, name))
    }

    /// Checks all pending changes, as happens at least once a minute.
    ///
    /// # Errors
    /// A result cannot be stored.
    pub fn check_pending_changes(&self) -> Result<(), Refusal> {
        self.guard.pending.wake_all();
        self.check_woken_changes()
    }
}

#[cfg(test)]
mod engine_tests;
