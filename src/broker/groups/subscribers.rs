//! How far the live members of groups have fetched a topic.
//!
//! A fetch does not name its group. So a group gets the lowest offset of all connections that have the client
//! id, address and principal of one of its members.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use tidemark_core::newtypes::Offset;

use crate::groups::coordinator::Coordinator;
use crate::groups::fetchers::Fetcher;

/// Fetch offsets by group and partition.
#[derive(Debug, Default)]
pub struct FetchedByGroups(HashMap<Arc<str>, BTreeMap<i32, Fetches>>);

/// The offsets of the first and of the last fetch; 0 where they are unknown.
#[derive(Debug, Clone, Copy, Default)]
struct Fetches {
    first: i64,
    last: i64,
}

impl FetchedByGroups {
    pub(super) fn from_fetchers(coordinator: &Coordinator, topic: &str, fetchers: &[Fetcher]) -> Self {
        let mut fetched = Self::default();
        for fetcher in fetchers {
            let members =
                coordinator.members_at(topic, &fetcher.client_id, &fetcher.host, &fetcher.principal);
            let groups: BTreeSet<Arc<str>> = members.into_iter().map(|(group, _)| group).collect();
            for (partition, connections) in &fetcher.positions {
                // With fewer connections than groups, one of them does not fetch, and it may be any.
                let is_each_fetching = connections.len().min(fetcher.open_connections) >= groups.len();
                let fetches = match connections.first().zip(fetcher.began_at.get(partition)) {
                    Some((&(Offset(last), _), &first)) if is_each_fetching => Fetches { first, last },
                    _ => Fetches::default(),
                };
                for group in &groups {
                    let partitions = fetched.0.entry(Arc::clone(group)).or_default();
                    let lowest = partitions.entry(*partition).or_insert(fetches);
                    lowest.first = fetches.first.min(lowest.first);
                    lowest.last = fetches.last.min(lowest.last);
                }
            }
        }
        fetched
    }

    /// The members of the group have received everything below this offset. `None` if none of them fetches the
    /// partition.
    pub fn offset(&self, group: &str, partition: i32) -> Option<i64> {
        Some(self.0.get(group)?.get(&partition)?.last)
    }

    /// The members of the group have asked for nothing below this offset. `None` as for [`Self::offset`].
    pub fn first_offset(&self, group: &str, partition: i32) -> Option<i64> {
        Some(self.0.get(group)?.get(&partition)?.first)
    }
}
