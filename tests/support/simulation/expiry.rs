//! When the brokers let the offsets of a group expire. `tests/kafka_cluster/trim/expiry.rs` holds this against a real broker.

/// How the consumers of a group come by their partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Membership {
    /// They assign partitions to themselves, and only commit.
    #[default]
    None,
    Classic,
    /// They use the protocol of KIP-848.
    Consumer,
}

impl Membership {
    /// The time from which `offsets.retention.minutes` runs for a group without members.
    pub fn renewed_at<T>(self, last_member_left: T, last_commit: T) -> T {
        match self {
            Self::Classic => last_member_left,
            Self::None | Self::Consumer => last_commit,
        }
    }
}
