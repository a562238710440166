//! The operator on a real API server and etcd. Needs the peers: `tests/run operator`.
#![allow(
    clippy::disallowed_methods,
    reason = "it plays the other clients of a cluster"
)]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod accepted_loss;
mod access;
mod admission;
mod alerts;
mod api_server;
mod cases;
mod chart;
mod chart_values;
mod clock;
mod cluster_settings;
mod deletion_delay;
mod documented;
mod faults;
mod field_managers;
mod first_manifests;
mod full_disk;
mod gitops;
mod http_proxy;
mod image;
mod import;
mod installed;
mod kafka_clusters;
mod kafka_logins;
mod kills;
mod misspelt;
mod monitoring;
mod namespaces;
mod network;
mod oldest;
mod one_owner;
mod outages;
mod overlays;
mod permissions;
mod power_loss;
mod previous_manifests;
mod probation;
mod register;
mod releases;
mod rules;
mod scale;
mod scenes;
mod schema;
mod scraped;
mod strimzi;
mod trim;
mod trim_values;
mod uninstall;
mod unreadable;
mod unserved;
mod views;
mod volume;
mod volume_alert;
mod with_engine;
mod without_engine;

use tidemark_testkit as support;
use tidemark_testkit::certificates;
use tidemark_testkit::operator::fleet;
use tidemark_testkit::operator::proxy;
use tidemark_testkit::operator::running;
use tidemark_testkit::operator::stub;
