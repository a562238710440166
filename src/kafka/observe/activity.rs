//! Which readers of a topic run, and which have stopped.
use std::sync::Arc;

use tidemark_core::retention::{Activities, Advancing, Membership};
use tidemark_core::units::DAY_MS;

use super::memory::PollCache;
use super::state::{ClusterState, answered};

/// A topic that has had no record for this long is not expected to get one, ms.
pub(crate) const QUIET_MS: i64 = 8 * DAY_MS;

/// Whether a log that is empty at offset `end` shows that it is quiet. A short age limit may have deleted last night's
/// records. Kafka's default of a week counts as long enough, or no topic with that default could ever be quiet.
pub(crate) fn is_quiet_when_empty(end: i64, age_limit_ms: Option<i64>) -> bool {
    end == 0 || age_limit_ms.is_none_or(|limit_ms| limit_ms >= QUIET_MS - DAY_MS)
}

impl ClusterState {
    /// Compares the positions of this poll with the earlier ones in `memory`. A poll that may hide groups or show
    /// former commits adds nothing to those.
    pub(super) fn find_advances(&mut self, memory: &PollCache) {
        let is_complete = !self.groups.may_hide_groups();
        let advancing = answered(&self.topics).filter_map(|(topic, metadata)| {
            let readers = is_complete.then(|| self.shown_readers(topic));
            let advancing = memory.advancing(topic, metadata.id, readers.as_deref());
            (!advancing.is_empty()).then(|| (Arc::clone(topic), advancing))
        });
        self.groups.advancing = advancing.collect();
    }

    /// The activity of the readers of a topic on each partition.
    pub(crate) fn activities(&self, topic: &Arc<str>) -> Activities {
        let none = Advancing::default();
        let advancing = self.groups.advancing.get(topic).unwrap_or(&none);
        Activities::new(&self.shown_readers(topic), advancing, |group| {
            // Nobody reads the records that a group has skipped.
            self.skipped(topic).iter().any(|one| *one.group == *group.name)
                || self.groups.membership(group.kind, &group.name, topic) == Membership::Left
        })
    }
}
