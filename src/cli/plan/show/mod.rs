//! Prints verdicts, errors and notes in each format.
mod annotations;
pub(crate) mod caveats;
pub(crate) mod findings;
mod github;
mod junit;
pub(crate) mod layout;
mod markdown;
mod pattern;
mod render;
pub(crate) mod report;
mod sarif;
pub(crate) mod screen;
pub(crate) mod shared;
mod trim;
