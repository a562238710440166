//! The indexes beside each segment: by offset, by time, and of aborted transactions.
pub mod index_file;
pub mod offset_index;
pub mod time_index;
pub mod txn_index;
