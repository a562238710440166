//! Prints verdicts, errors and notes in each format.
mod annotations;
pub mod findings;
mod github;
pub mod job_log;
mod junit;
pub mod layout;
mod markdown;
mod pattern;
pub mod render;
pub mod report;
mod sarif;
mod screen;
pub mod shared;
mod trim;
