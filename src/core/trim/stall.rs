//! Why trim deletes nothing although no obstacle and no reader is in its way.
use crate::contract::ObservedTrim;
use crate::reason::Reason;
use crate::units::show_duration_ms;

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

    /// Reports the wait of one window after a start or an edit, where records would go without it.
    pub fn waits_for(&mut self, window_ms: i64) {
        let mut partitions = self.partitions.iter();
        let due = partitions.find(|found| found.start_after > found.log_start);
        if let Some(due) = due
            && self.is_active()
        {
            self.message = format!(
                "partition {} is not trimmed yet: after a start or an edit of trim, readers are observed for \
                 {}; if Tidemark restarts more often, lower spec.trim.readFor",
                due.partition,
                show_duration_ms(window_ms)
            );
            self.reason = Reason::TrimWaiting;
        }
    }
}
