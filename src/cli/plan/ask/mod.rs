//! Asks an engine or a Kafka cluster for the verdict on each question.
pub mod defaults;
pub mod engine;
pub mod kafka;
mod operator_rules;
pub mod planner;
pub mod reader_flags;
pub mod settings;
mod terraform;
