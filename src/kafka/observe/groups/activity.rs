//! Which groups of a topic run, and which have stopped.
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::{Activities, Activity, GroupProgress, Membership};

use super::ClusterGroups;

impl ClusterGroups {
    pub(crate) fn membership(&self, kind: ReaderKind, group: &str, topic: &str) -> Membership {
        if self.is_subscribed(group, topic) {
            Membership::Live
        } else if kind == ReaderKind::Group && self.only_commits(group) {
            Membership::Job
        } else {
            Membership::Left
        }
    }

    /// The activity of each group on a topic. Where no earlier poll is remembered, only its members tell.
    pub(crate) fn activities(&self, topic: &str) -> Activities {
        let remembered = self.activities.get(topic);
        let groups = self.by_topic.get(topic).into_iter().flatten().map(|group| {
            let known = remembered.and_then(|all| all.by_group.get(&group.name)).copied();
            // Nobody reads the records that a group has skipped.
            let mut skipped = self.skipped.get(topic).into_iter().flatten();
            let known = skipped
                .any(|one| *one.group == *group.name)
                .then_some(Activity::Stopped)
                .or(known);
            let membership = || self.membership(group.kind, &group.name, topic);
            let activity = known.unwrap_or_else(|| GroupProgress::default().activity(membership(), 0));
            (Arc::clone(&group.name), activity)
        });
        Activities {
            by_group: groups.collect(),
        }
    }
}
