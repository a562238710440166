//! Where topics are stored: an [`engine`] or a [`kafka`] cluster, behind [`storage::Storage`].
pub mod engine;
#[cfg(test)]
pub(crate) mod fake_storage;
pub mod inspect;
pub mod kafka;
pub mod no_engine;
pub mod storage;
pub mod storage_view;
