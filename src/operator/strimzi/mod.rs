//! The guard on Strimzi's KafkaTopics.
//!
//! Strimzi applies a spec at once, and sets back whatever others change, so admission is the only gate. The
//! [webhook](crate::admission) checks a change against the live topic, and `review` decides what becomes of it: a
//! blocked one gets a [hold](tidemark_resource::strimzi::hold). On the leader, `holds` ends them, and reports.
pub mod api;
pub mod check;
pub(crate) mod denials;
pub(crate) mod duplicates;
pub(crate) mod guards;
pub(crate) mod holds;
pub(crate) mod listed;
pub(crate) mod live_topics;
pub(crate) mod probe;
pub(crate) mod reports;
pub(crate) mod review;
pub(crate) mod watch;
