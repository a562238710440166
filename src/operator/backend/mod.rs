//! Where topics are stored: an [`engine`] or a [`kafka`] cluster, behind [`storage::Storage`].
pub mod control_token;
pub mod engine;
mod engine_raises;
pub mod engine_survey;
#[cfg(test)]
pub(crate) mod fake_storage;
pub mod inspect;
pub mod kafka;
pub mod no_engine;

pub use tidemark_core::storage;
