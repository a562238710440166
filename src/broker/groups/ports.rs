//! What consumer groups need of the engine: the ends of logs, and a listener for readers that move.
use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::TopicRef;
use tidemark_net::principal::Principal;

/// Log end offsets. A position beyond the end of its log says nothing about the records that the log will
/// hold there.
pub trait LogEnds: Send + Sync + 'static {
    /// The offset that the next record of a partition gets; `None` while its log is offline.
    fn log_end(&self, topic: &str, partition: i32) -> Option<i64>;

    /// The log start offset of a partition; `None` while its log is offline.
    fn log_start(&self, _topic: &str, _partition: i32) -> Option<i64> {
        None
    }

    /// The log start, if `group` goes on there because its commit at `offset` is among the deleted markers before it.
    fn past_deleted_markers(&self, _group: &str, _topic: &str, _partition: i32, _offset: i64) -> Option<i64> {
        None
    }
}

/// Notified of everything that could change a verdict, after the inventory shows it. Calls are cheap, never
/// block, and may come with locks held.
pub trait ReaderListener: Send + Sync + 'static {
    /// A request of this principal moves or removes a position. Of a group, it has not taken effect yet.
    fn moving(&self, _topic: TopicRef<'_>, _reader: &str, _by: &Principal) {}

    /// A group committed, or a consumer without a group fetched: `position` is the next offset it will read.
    fn moved(&self, topic: TopicRef<'_>, kind: ReaderKind, reader: &str, partition: i32, position: i64);

    /// A reader appeared or left, lost its assignment, or its commits expired or were deleted.
    fn changed(&self, topic: TopicRef<'_>, kind: ReaderKind, reader: &str);
}
