//! Finding records, by offset and by time.
pub(crate) mod data_search;
pub(crate) mod log_reader;
pub mod request;
pub mod timestamp_lookup;
