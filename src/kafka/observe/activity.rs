//! Which readers of a topic run, and which have stopped.
use std::sync::Arc;

use tidemark_core::retention::{Activities, Advancing, Membership};

use super::memory::LogMemory;
use super::state::{ClusterState, answered};

impl ClusterState {
    /// Compares the positions of this poll with the earlier ones in `memory`. A poll that may hide groups or show
    /// former commits adds nothing to those.
    pub(super) fn find_advances(&mut self, memory: &LogMemory) {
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
