//! A partition: its log, or the reason why it is offline.
use std::path::PathBuf;
use std::sync::Arc;

use tidemark_core::newtypes::PartitionIndex;
use tidemark_log::partition::PartitionLog;
use tidemark_protocol::error_code::ErrorCode;

/// The log of a partition, or why it is offline.
pub type OpenedLog = Result<Arc<PartitionLog>, OfflineLog>;

/// A log that could not be opened.
#[derive(Debug, Clone)]
pub struct OfflineLog {
    pub reason: Arc<str>,
    /// `None` unless the cause is transient.
    pub retry: Option<OpenRetry>,
}

/// How to bring an offline log online.
#[derive(Debug, Clone)]
pub enum OpenRetry {
    /// The partition never held a record.
    Create,
    /// As after an unclean stop, because a failed attempt may have changed files.
    Recover {
        directory: PathBuf,
        recovery_point: i64,
        /// The high watermark that readers have seen in this run; 0 if the log was not open.
        former_end: i64,
    },
}

/// A partition of a topic.
#[derive(Debug)]
pub struct Partition {
    index: i32,
    leader_epoch: i32,
    log: OpenedLog,
}

impl Partition {
    /// A partition that is led under `leader_epoch`.
    pub fn new(PartitionIndex(index): PartitionIndex, leader_epoch: i32, log: OpenedLog) -> Arc<Self> {
        Arc::new(Self {
            index,
            leader_epoch,
            log,
        })
    }

    /// Its number within the topic.
    pub fn index(&self) -> i32 {
        self.index
    }

    /// The epoch under which it is led; never goes back, because clients ignore older metadata.
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Its log, unless it is offline.
    pub fn log(&self) -> Option<&Arc<PartitionLog>> {
        self.log.as_ref().ok()
    }

    /// Its log, or why it is offline.
    pub fn online_log(&self) -> Result<&Arc<PartitionLog>, &str> {
        self.log.as_ref().map_err(|offline| &*offline.reason)
    }

    /// Compares a client's leader epoch with the current one; a negative one is not compared (KIP-320).
    pub fn check_leader_epoch(&self, current: i32) -> Result<(), ErrorCode> {
        let ours = self.leader_epoch();
        if current < 0 || current == ours {
            Ok(())
        } else if current < ours {
            Err(ErrorCode::FencedLeaderEpoch)
        } else {
            Err(ErrorCode::UnknownLeaderEpoch)
        }
    }
}
