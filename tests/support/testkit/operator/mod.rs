//! The operator on a real API server, for its tests and its bench.
pub mod fleet;
pub mod proxy;
pub mod running;
pub mod strimzi;
pub mod stub;
