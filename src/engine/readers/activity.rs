//! Which readers of a topic run and which have stopped, by their members and by what was seen of their positions.
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tidemark_broker::groups::coordinator::readers::GroupReader;
use tidemark_core::retention::{Activities, AdvanceTime, Advances, Advancing, CommitMoves, Reader};
use tidemark_core::telemetry::clock::Clock;
use uuid::Uuid;

use crate::topics::catalog::{Snapshot, TopicState};

/// What the engine has seen of the commits and fetches of readers since its start.
#[derive(Debug, Default)]
pub(crate) struct SeenCommits {
    moves: Mutex<CommitMoves>,
    by_topic: Mutex<HashMap<Uuid, Advances>>,
    /// When it was first used, which is before any client can connect, ms.
    since_ms: OnceLock<i64>,
}

impl SeenCommits {
    /// Forgets all other topics.
    pub fn retain(&self, topics: &Snapshot, clock: &dyn Clock) {
        self.since_ms(clock);
        self.moves.lock().retain(|topic| topics.by_name(topic).is_some());
        self.by_topic.lock().retain(|id, _| topics.by_id(*id).is_some());
    }

    fn since_ms(&self, clock: &dyn Clock) -> i64 {
        *self.since_ms.get_or_init(|| clock.wall_ms())
    }

    /// Notes the commits of those `groups` of a topic that have no members.
    pub(super) fn note_moves(&self, topic: &TopicState, groups: &[GroupReader], clock: &dyn Clock) {
        let commits = groups.iter().filter(|group| !group.is_live()).map(|group| {
            let offsets = group.committed.values().map(|commit| commit.offset);
            (Arc::clone(&group.group), offsets)
        });
        let now = clock.monotonic();
        self.moves.lock().observe(&topic.record.name, commits, now);
    }

    pub(super) fn is_moving(&self, topic: &TopicState, group: &str, clock: &dyn Clock) -> bool {
        let now = clock.monotonic();
        self.moves.lock().is_moving(&topic.record.name, group, now)
    }

    /// Notes the positions of all `readers` of a topic, and returns where they have advanced lately.
    pub(super) fn note_advances(
        &self,
        topic: &TopicState,
        readers: &[Reader],
        clock: &dyn Clock,
    ) -> Advancing {
        let (since_ms, now_ms) = (self.since_ms(clock), clock.wall_ms());
        let mut by_topic = self.by_topic.lock();
        if readers.is_empty() {
            by_topic.remove(&topic.record.id);
            return Advancing::default();
        }
        let advances = by_topic.entry(topic.record.id).or_default();
        advances.observe(readers, AdvanceTime::Stamped { since_ms }, now_ms);
        advances.advancing(now_ms)
    }

    /// The activity of the `readers` of a topic. The `groups` among them are sorted by name.
    pub(super) fn activities(
        &self,
        topic: &TopicState,
        readers: &[Reader],
        groups: &[GroupReader],
        clock: &dyn Clock,
    ) -> Activities {
        let advancing = self.note_advances(topic, readers, clock);
        Activities::new(readers, &advancing, |reader| {
            let found = groups.binary_search_by(|group| group.group.cmp(&reader.name));
            let group = found.ok().and_then(|index| groups.get(index));
            group.is_none_or(has_left) && !self.is_moving(topic, &reader.name, clock)
        })
    }
}

/// Whether the members of a group have left the topic. A job that only commits never had any.
fn has_left(group: &GroupReader) -> bool {
    let has_members = group.subscribed || (group.is_live() && !group.subscribed_last);
    !has_members && (group.subscribed_last || group.committed.is_empty())
}
