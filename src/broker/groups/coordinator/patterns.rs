//! Groups that subscribed by a regular expression (KIP-848) and left: matching topics that are created while
//! they are away count for them.
//!
//! The pattern is kept as an [`Interest`](crate::groups::record::Interest), under a name that no topic can
//! have.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::newtypes::TopicRef;

use super::Coordinator;
use crate::groups::consumer::matching_topics;
use crate::groups::topics::TopicImages;

/// Before a pattern in the place of a topic name, which never contains a colon.
const PATTERN: &str = "regex:";

/// Patterns with the topics that each of them matches.
pub type MatchingTopics = Vec<(Arc<str>, BTreeSet<String>)>;

/// The name under which the interest in a pattern is kept.
pub(super) fn interest_name(pattern: &str) -> String {
    format!("{PATTERN}{pattern}")
}

/// Compiles the patterns that [`Coordinator::patterns_left`] returned, and finds the topics that they match.
pub(crate) fn match_patterns(patterns: Vec<Arc<str>>, topics: &TopicImages) -> MatchingTopics {
    let matching = |pattern: Arc<str>| {
        let found = matching_topics(pattern.strip_prefix(PATTERN), topics);
        (pattern, found)
    };
    patterns.into_iter().map(matching).collect()
}

impl Coordinator {
    /// The patterns by which groups subscribed until not long ago.
    pub(crate) fn patterns_left(&self) -> Vec<Arc<str>> {
        self.offsets.topics_from(PATTERN).cloned().collect()
    }

    /// Records the interest in matching topics of the groups that left a pattern, as of when they left it. It
    /// is derived again at each start, and not written.
    pub(crate) fn set_matching(&mut self, matching: &MatchingTopics) {
        for (pattern, topics) in matching.iter().filter(|(_, topics)| !topics.is_empty()) {
            let left = |group: &Arc<str>| {
                let interest = self.offsets.interest(group, TopicRef(pattern))?;
                Some((Arc::clone(group), interest.left_ms?))
            };
            let groups: Vec<_> = self.offsets.groups_on(pattern).filter_map(left).collect();
            for topic in topics {
                let topic = Arc::from(topic.as_str());
                for (group, left_ms) in &groups {
                    if self.topics.admits(group, TopicRef(&topic)) {
                        self.offsets.left(group, TopicRef(&topic), *left_ms);
                    }
                }
            }
        }
    }
}
