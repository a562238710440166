//! The engine and its operator with one Topic, for a test that brings its own clients and expectations.
use std::net::SocketAddr;
use std::sync::Arc;

use tidemark_core::contract::{EngineEvent, ObservedTopic};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_log::open_log::Durability;
use tidemark_resource::topic::Topic;

use super::manifest::Manifest;
use super::operator::Resource;
use super::sidecar::Sidecar;
use super::steps::Stop;

pub struct Pod {
    sidecar: Sidecar,
    resource: Resource,
    pub events: Vec<EngineEvent>,
}

impl Pod {
    pub async fn start(manifest: &Manifest) -> Self {
        let mut pod = Self {
            sidecar: Sidecar::new(Durability::default()).await,
            resource: Resource::create(manifest, "uid".to_owned()),
            events: Vec::new(),
        };
        // The first reconciliation may only add the finalizer.
        pod.reconcile().await;
        pod.reconcile().await;
        pod
    }

    pub fn bootstrap(&self) -> SocketAddr {
        self.sidecar.engine.listening().unwrap()
    }

    pub fn now_ms(&self) -> i64 {
        self.sidecar.clock.wall_ms()
    }

    /// Returns `None` once it is deleted and has no finalizer.
    pub fn topic(&self) -> Option<&Topic> {
        (!self.resource.is_gone()).then_some(&self.resource.topic)
    }

    /// The topic as the engine shows it.
    pub async fn observe(&self) -> ObservedTopic {
        self.sidecar.control.observe(super::TOPIC).await.unwrap().unwrap()
    }

    pub async fn edit(&mut self, manifest: &Manifest) {
        self.resource.edit(manifest);
        self.reconcile().await;
    }

    pub async fn delete(&mut self) {
        self.resource.delete();
        self.reconcile().await;
    }

    /// Lets time pass, and both processes do all that is due.
    pub async fn wait(&mut self, ms: i64) {
        self.sidecar.advance(ms);
        self.sidecar.engine.run_periodic_work().await;
        self.sidecar.engine.check_pending_changes().unwrap();
        self.reconcile().await;
    }

    /// Waits for the first member of a classic group, and lets the initial rebalance delay pass.
    pub async fn end_rebalance(&self) {
        while !self.sidecar.engine.run_group_timers() {
            tokio::task::yield_now().await;
        }
        while self.sidecar.engine.run_group_timers() {
            self.sidecar.advance(1_000);
        }
    }

    pub async fn crash(&mut self) {
        self.sidecar.restart(Stop::Crash, Durability::default()).await;
    }

    pub async fn stop(mut self) {
        self.sidecar.stop().await;
    }

    async fn reconcile(&mut self) {
        if !self.resource.is_gone() {
            let (storage, clock) = (Arc::clone(&self.sidecar.control), self.sidecar.clock.clone());
            let done = self.resource.reconcile(storage, clock).await;
            self.resource.write(done);
        }
        self.sidecar.engine.tick().await;
        self.events.extend(self.sidecar.take_events());
    }
}
