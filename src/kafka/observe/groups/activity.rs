//! Whether a group has members that read a topic.
use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::Membership;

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
}
