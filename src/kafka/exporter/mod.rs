//! The readers of a cluster as metrics, served on each scrape.
//!
//! What cannot be read is a metric itself (`cluster_up`, `readers_complete`) and ends nothing. Figures of
//! readers are those of the last poll, or none once a poll has failed; counters stay.
pub(crate) mod ages;
mod gauges;
pub mod metrics;
