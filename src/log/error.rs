//! What can go wrong with a partition's files.
//!
//! Every message names the file. What the engine does with a failure depends on whether the disk is full
//! (reads and retention continue) or the file system is read-only; both are decided here.
use std::io;
use std::path::{Path, PathBuf};

use tidemark_core::reason::Reason;

/// A failure of the log's storage.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The operating system refused an operation.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The verb: "open", "write", "fsync" and so on.
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A file is readable but does not hold what its format demands.
    #[error("{}: {what}", path.display())]
    Malformed {
        path: PathBuf,
        /// Why it is invalid: field, value and bound.
        what: String,
    },
    /// A batch in a log file is damaged.
    #[error("{}: damaged batch at position {position}: {source}", path.display())]
    Damaged {
        /// The `.log` file.
        path: PathBuf,
        /// Byte position of the first bad batch.
        position: u64,
        source: crate::record::batch::BatchError,
    },
    /// After a failed fsync it is unknown what is on disk; the partition takes no more writes.
    #[error("{}: takes no writes for now: {what}", path.display())]
    Poisoned { path: PathBuf, what: String },
}

impl LogError {
    /// A file whose content breaks its format.
    pub fn malformed(path: &Path, what: impl Into<String>) -> Self {
        Self::Malformed {
            path: path.to_owned(),
            what: what.into(),
        }
    }

    /// A log that takes no more writes, or none at all, because of `what`.
    pub(crate) fn poisoned(directory: &Path, what: &str) -> Self {
        Self::Poisoned {
            path: directory.to_owned(),
            what: what.to_owned(),
        }
    }

    /// The operating system's error, if it is one.
    pub fn io_error(&self) -> Option<&io::Error> {
        match self {
            Self::Io { source, .. } => Some(source),
            Self::Malformed { .. } | Self::Damaged { .. } | Self::Poisoned { .. } => None,
        }
    }

    /// No space or no quota is left (ENOSPC, EDQUOT).
    pub fn is_full_disk(&self) -> bool {
        let full = [rustix::io::Errno::NOSPC, rustix::io::Errno::DQUOT];
        self.errno().is_some_and(|errno| full.contains(&errno))
    }

    /// The reason that storage reports for it.
    pub fn reason(&self) -> Reason {
        if self.is_full_disk() {
            Reason::DiskFull
        } else if self.is_read_only() {
            Reason::ReadOnly
        } else if self.denied_path().is_some() {
            Reason::PermissionDenied
        } else {
            Reason::Corrupt
        }
    }

    /// The file that this process has no permission for (EACCES, EPERM).
    pub fn denied_path(&self) -> Option<&Path> {
        match self {
            Self::Io { path, source, .. } if source.kind() == io::ErrorKind::PermissionDenied => Some(path),
            _ => None,
        }
    }

    /// The file system is mounted read-only (EROFS).
    pub fn is_read_only(&self) -> bool {
        self.errno() == Some(rustix::io::Errno::ROFS)
    }

    /// No descriptor was free (EMFILE, ENFILE), or no memory to open a file: nothing was tried on the disk,
    /// and it passes.
    pub fn is_passing(&self) -> bool {
        use rustix::io::Errno;
        let opening = matches!(
            self,
            Self::Io {
                action: "open" | "create",
                ..
            }
        );
        match self.errno() {
            Some(Errno::MFILE | Errno::NFILE) => true,
            Some(Errno::NOMEM) => opening,
            _ => false,
        }
    }

    /// The device has failed a read or a write (EIO).
    pub fn is_device_error(&self) -> bool {
        self.errno() == Some(rustix::io::Errno::IO)
    }

    /// The file or directory does not exist (ENOENT).
    pub fn is_not_found(&self) -> bool {
        self.io_kind() == Some(io::ErrorKind::NotFound)
    }

    pub(crate) fn io_kind(&self) -> Option<io::ErrorKind> {
        self.io_error().map(io::Error::kind)
    }

    fn errno(&self) -> Option<rustix::io::Errno> {
        self.io_error()
            .and_then(io::Error::raw_os_error)
            .map(rustix::io::Errno::from_raw_os_error)
    }
}

/// Adds the file's name and the attempted action to an I/O error.
pub trait PathContext<T> {
    /// `action` is a verb that fits "cannot ACTION PATH".
    fn at(self, action: &'static str, path: &Path) -> Result<T, LogError>;
}

impl<T> PathContext<T> for io::Result<T> {
    fn at(self, action: &'static str, path: &Path) -> Result<T, LogError> {
        self.map_err(|source| LogError::Io {
            action,
            path: path.to_owned(),
            source,
        })
    }
}

/// Why an append was refused. Each variant has exactly one Kafka error code, which the wire module knows.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// INVALID_RECORD: structure, counts, keys, control flags.
    #[error("{message}")]
    InvalidRecord {
        message: String,
        /// The offending records, if single ones are to blame; at most [`MAX_RECORD_ERRORS`].
        records: Vec<RecordError>,
    },
    /// INVALID_TIMESTAMP: a record too old, too far ahead, or a type bit the topic does not take.
    #[error("{message}")]
    InvalidTimestamp {
        message: String,
        /// The offending records; at most [`MAX_RECORD_ERRORS`].
        records: Vec<RecordError>,
    },
    /// CORRUPT_MESSAGE: checksum, length or framing.
    #[error("the batch is damaged: {0}")]
    CorruptMessage(String),
    /// MESSAGE_TOO_LARGE: a batch above `max.message.bytes`.
    #[error("the batch has {size} bytes, max.message.bytes allows {max}")]
    MessageTooLarge {
        /// Size of the batch in bytes, header included.
        size: i64,
        max: i64,
    },
    /// RECORD_LIST_TOO_LARGE: more bytes in one append than a segment may hold.
    #[error("the append has {size} bytes, segment.bytes allows {max}")]
    RecordListTooLarge {
        /// Size of the append in bytes.
        size: i64,
        max: i64,
    },
    /// UNSUPPORTED_COMPRESSION_TYPE: a codec this request version or topic does not take.
    #[error("compression type {0} is not supported here")]
    UnsupportedCompressionType(i16),
    /// OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[error("producer {producer_id}: sequence {sequence} does not follow {last_sequence}")]
    OutOfOrderSequence {
        producer_id: i64,
        /// First sequence of the refused batch.
        sequence: i32,
        /// Last sequence known, -1 if none.
        last_sequence: i32,
    },
    /// INVALID_PRODUCER_EPOCH: an older instance of the producer.
    #[error("producer {producer_id}: epoch {epoch} is older than {current}")]
    InvalidProducerEpoch {
        producer_id: i64,
        epoch: i16,
        /// The newest known epoch.
        current: i16,
    },
    /// INVALID_TXN_STATE: transactional data without a transaction, or vice versa.
    #[error("producer {producer_id}: {message}")]
    InvalidTxnState { producer_id: i64, message: &'static str },
    /// Not refused: the check takes more work than the caller allows. It can try again and allow more.
    #[error("the batch exceeds the work limit for validation")]
    Costly,
    /// Not refused: the append has to wait for an fsync. The caller can repeat it on a thread that may block.
    #[error("the append has to wait for the disk")]
    WouldBlock,
    /// KAFKA_STORAGE_ERROR: the disk, not the request.
    #[error(transparent)]
    Storage(#[from] LogError),
}

impl AppendError {
    /// An INVALID_RECORD for the whole batch.
    pub fn invalid_record(message: impl Into<String>) -> Self {
        Self::InvalidRecord {
            message: message.into(),
            records: Vec::new(),
        }
    }
}

/// How many offending records one refusal names.
pub const MAX_RECORD_ERRORS: usize = 100;

/// One offending record of a refused batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// Place of the record in its batch, from 0.
    pub index: i32,
    pub message: String,
}
