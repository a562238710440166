//! Files and directories: the only access to the file system, and the names that Kafka gives them.
pub mod below;
pub mod checkpoints;
#[cfg(any(test, feature = "test-support"))]
pub mod faulty_files;
pub mod files;
pub mod handles;
pub mod names;
pub(crate) mod partition_directory;
pub mod private;
