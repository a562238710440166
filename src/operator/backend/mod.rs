//! Where topics are stored: an [`engine`] or a [`kafka`] cluster, behind [`tidemark_core::storage::Backend`].
pub mod control_token;
pub mod engine;
mod engine_raises;
pub mod engine_survey;
#[cfg(test)]
pub(crate) mod fake_storage;
pub mod inspect;
pub mod kafka;
pub mod no_engine;
