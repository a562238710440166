//! The operator on a real API server and etcd. Needs the peers: `tests/run operator`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what a test needs it takes, or fails"
)]

#[path = "../support/mod.rs"]
mod support;

mod access;
mod admission;
mod alerts;
mod api_server;
mod cases;
#[path = "../cluster/certificates.rs"]
mod certificates;
mod chart;
mod clock;
mod documented;
mod faults;
mod fleet;
mod gitops;
mod kafka_clusters;
mod kills;
mod monitoring;
mod outages;
mod overlays;
mod permissions;
mod proxy;
mod running;
mod scale;
mod scenes;
mod schema;
mod scraped;
mod stub;
mod uninstall;
mod volume;
mod with_engine;
