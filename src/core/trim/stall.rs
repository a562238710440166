//! Why trim deletes nothing although no obstacle and no reader is in its way.
use crate::contract::ObservedTrim;
use crate::reason::Reason;
use crate::text;
use crate::units::{MINUTE_MS, rounded_up};

/// What stops trim on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrimStall {
    FutureTimestamp,
    OpenTransaction,
    /// Young records keep older, unread ones behind them from expiring.
    ShieldsUnread,
    /// The leader on a Kafka cluster finds no young record, and does not confirm that there is none.
    AgeUnknown,
    Offline,
}

impl TrimStall {
    fn cause_and_cure(self) -> &'static str {
        match self {
            Self::FutureTimestamp => {
                "a timestamp in the future keeps its record and all later ones, also from retention.ms; delete the \
                 records up to it with kafka-delete-records.sh once they are read"
            }
            Self::OpenTransaction => {
                "a transaction is open; let its producer end it, or find it with kafka-transactions.sh"
            }
            Self::ShieldsUnread => {
                "without its first records, retention.ms would delete unread ones behind them; let the slowest \
                 reader catch up, ignore it if it is gone, or raise retention.ms"
            }
            Self::AgeUnknown => {
                "its leader cannot tell which of its records are old; that ends with its next young record"
            }
            Self::Offline => "it is offline",
        }
    }
}

impl ObservedTrim {
    /// Reports a stalled partition, unless trim is inactive for another reason.
    pub fn stalled_on(&mut self, partition: i32, stall: TrimStall) {
        if self.is_active() {
            self.reason = Reason::TrimBlocked;
            self.message = format!("partition {partition} is not trimmed: {}", stall.cause_and_cure());
        }
    }

    /// Reports the wait of one window after a start or an edit, where records would go without it. It ends at `until_ms`.
    pub fn waits_until(&mut self, until_ms: i64) {
        let is_due = self
            .partitions
            .iter()
            .any(|found| found.start_after > found.log_start);
        if is_due && self.is_active() {
            // A status is written whenever its message changes.
            self.message = format!(
                "trim starts after {}",
                text::time(rounded_up(until_ms, MINUTE_MS))
            );
            self.reason = Reason::TrimWaiting;
        }
    }
}
