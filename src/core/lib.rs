//! What all other crates share: settings and their units, reasons, the [`contract`] between engine and
//! operator, the rules of [`retention`], the guard's [`decision`], and [`telemetry`].
//!
//! Everything but telemetry is pure. The engine, the operator and the command line read the same table of keys
//! and the same parser, so that a value means one thing wherever it is written.
pub mod access;
pub mod build_info;
pub mod capacity;
pub mod contract;
pub mod decision;
pub mod deletion;
pub mod event_history;
pub mod failpoints;
pub mod filling;
pub mod growth;
pub mod keys;
pub mod max_age;
pub mod min_age;
pub mod names;
pub mod newtypes;
pub mod origin;
pub mod positions;
pub mod probation;
#[cfg(feature = "test-support")]
pub mod random;
pub mod reason;
pub mod remembered;
pub mod retention;
pub mod seen_logs;
pub mod settings;
pub mod sorted_map;
pub mod spec_rules;
pub mod state_topics;
pub mod storage;
pub mod suggestions;
pub mod survey;
pub mod telemetry;
pub mod text;
pub mod trim;
pub mod units;
pub mod write_intent;
