//! Groups with a UUID for a name that run more than once. They keep their name from start to start, and so are no
//! throw-away groups. The group's interest in a topic says so, and after that its expired positions.
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::is_uuid;

use super::Coordinator;
use crate::groups::Groups;
use crate::groups::record::{CoordinatorRecord, Interest};

impl Groups {
    /// Whether a group with a UUID for a name has run more than once on a topic.
    pub fn has_come_back(&self, group: &str, topic: &str) -> bool {
        is_uuid(group) && self.runtime.coordinator().has_come_back(group, topic)
    }
}

impl Coordinator {
    pub(super) fn has_come_back(&self, group: &str, topic: &str) -> bool {
        let interest = self.offsets.interest(group, TopicRef(topic));
        let former = self.offsets.former_of(group, TopicRef(topic));
        interest.is_some_and(|interest| interest.has_come_back)
            || former.is_some_and(|former| former.values().any(|former| former.has_come_back))
    }

    /// The interest of a group that reads a topic now. A new one is a return if an earlier one has left positions.
    pub(super) fn current_interest(&self, group: &str, topic: &str) -> Interest {
        let known = self.offsets.interest(group, TopicRef(topic)).cloned();
        known.unwrap_or_else(|| Interest {
            has_come_back: is_uuid(group) && self.offsets.former_of(group, TopicRef(topic)).is_some(),
            ..Interest::default()
        })
    }

    /// The interest of a group whose last member leaves a topic at `wall_ms`.
    pub(super) fn interest_on_leaving(&self, group: &str, topic: &str, wall_ms: i64) -> Interest {
        let known = self.current_interest(group, topic);
        Interest {
            left_ms: Some(wall_ms),
            has_come_back: known.has_come_back || (known.left_ms.is_some() && is_uuid(group)),
            ..known
        }
    }

    /// Passes the return of a group on to the former positions among the `records` of an expiry.
    pub(super) fn mark_returned(&self, records: &mut [CoordinatorRecord]) {
        for record in records {
            if let CoordinatorRecord::RemoveCommit {
                key,
                former: Some(former),
            } = record
            {
                former.has_come_back = self.has_come_back(&key.group, &key.topic);
            }
        }
    }
}
