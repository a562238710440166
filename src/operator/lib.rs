//! Reconciles Topics: observe, plan, act, report.
//!
//! Level-triggered: each reconciliation depends only on the resource and on the state of storage, not on the
//! event that caused it. The same code serves Kubernetes and a directory of manifests ([`source`]); storage is
//! reached through [`tidemark_core::storage::Backend`] only.
pub mod admission;
pub mod api_error;
mod api_server;
pub mod backend;
mod backoff;
mod cluster;
pub mod events;
pub mod freeing_steps;
pub mod lease;
pub mod metrics;
mod notes;
pub mod plan;
pub mod preview;
pub mod probes;
pub mod read_api;
pub mod reconcile;
pub mod source;
pub mod status;
pub mod strimzi;
