//! Whether a log takes reads and writes.
use std::path::Path;

use crate::error::LogError;

/// State of a partition's log as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    Open,
    /// Reads only, until it is opened again; the text is the first failure.
    Poisoned(String),
    Closed,
    Deleted,
}

impl Phase {
    /// Refuses writes once the log is poisoned, closed or deleted. `directory` is the partition's, for the
    /// error.
    pub(crate) fn check_writable(&self, directory: &Path) -> Result<(), LogError> {
        self.check_readable(directory)?;
        match self {
            Self::Poisoned(what) => Err(LogError::poisoned(directory, what)),
            Self::Open | Self::Closed | Self::Deleted => Ok(()),
        }
    }

    /// Refuses reads once the log is closed or deleted.
    pub(crate) fn check_readable(&self, directory: &Path) -> Result<(), LogError> {
        match self {
            Self::Open | Self::Poisoned(_) => Ok(()),
            Self::Closed => Err(LogError::poisoned(directory, "the log is closed")),
            Self::Deleted => Err(LogError::poisoned(directory, "the partition is deleted")),
        }
    }
}
