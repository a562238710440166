//! Readers whose name shows that somebody only inspects a topic. A group with one of the fixed names counts while it
//! has members, and any other while the storage shows it. None is remembered or reported once it has ended.
use std::net::IpAddr;

use super::activity::Membership;
use crate::contract::ReaderKind;
use crate::names::matches;

/// The names that tools and libraries give to a group which is used once.
const GROUPS: [&str; 6] = [
    "console-consumer-*",
    "console-share-consumer",
    "perf-consumer-*",
    "perf-share-consumer",
    "anonymous.*",
    "_confluent-ksql-*transient_*",
];

/// The client ids with which Tidemark's own commands, Kafka's console consumer and the common web UIs fetch. The default id
/// of a library, such as `rdkafka` or `consumer-null-1`, may as well be that of a job, so a UI that keeps it is not
/// recognised.
const CLIENT_IDS: [&str; 8] = [
    "tidemark",
    "console-consumer",
    "redpanda-console",
    "kowl",
    "kafbat-ui-consumer-*",
    "kafka-ui-consumer-*",
    "kafdrop-consumer",
    "kafdrop-client",
];

/// Whether a reader is a throw-away reader. `has_come_back` is true of a group with a UUID for a name that was seen to
/// run more than once.
pub fn is_throwaway(kind: ReaderKind, name: &str, has_come_back: bool) -> bool {
    !has_come_back && has_throwaway_name(kind, name)
}

/// Whether a reader may be a throw-away reader, as far as its name shows.
pub fn has_throwaway_name(kind: ReaderKind, name: &str) -> bool {
    let is_among = |patterns: &[&str], name: &str| patterns.iter().any(|pattern| matches(pattern, name));
    match kind {
        ReaderKind::Group | ReaderKind::Share => is_uuid(name) || is_among(&GROUPS, name),
        ReaderKind::Fetcher => {
            client_and_user(name).is_some_and(|(client_id, _)| is_among(&CLIENT_IDS, client_id))
        }
        ReaderKind::Required | ReaderKind::Declared | ReaderKind::Mirror => false,
    }
}

/// The client id and the user in the name of a consumer without a group, `id@address` or `id@address (User:NAME)`. Both
/// may contain an `@`.
pub(crate) fn client_and_user(name: &str) -> Option<(&str, &str)> {
    name.match_indices('@').find_map(|(at, _)| {
        let (client_id, rest) = name.split_at(at);
        let (address, user) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
        let address = address.trim_matches(['@', '[', ']']);
        address.parse::<IpAddr>().is_ok().then_some((client_id, user))
    })
}

/// Programs that want a new group at each start often name it so.
pub fn is_uuid(name: &str) -> bool {
    name.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && name.chars().all(|one| one == '-' || one.is_ascii_hexdigit())
}

/// How often a group with a UUID for a name was seen to run. One that comes back keeps its name from start to start, and
/// so is no throw-away group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Runs {
    #[default]
    First,
    /// Its members have just left, and its last commit may not have been seen yet.
    Ending,
    Ended,
    Again,
}

impl Runs {
    #[must_use]
    pub fn after(self, group: &str, membership: Membership, has_advanced: bool) -> Self {
        match (self, membership) {
            _ if !is_uuid(group) => Self::First,
            (Self::Again, _) | (Self::Ending | Self::Ended, Membership::Live) => Self::Again,
            (Self::Ended, _) if has_advanced => Self::Again,
            (Self::First, Membership::Left) => Self::Ending,
            (Self::First, _) => Self::First,
            (Self::Ending | Self::Ended, _) => Self::Ended,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Membership::{Job, Left, Live};
    use super::*;

    #[test]
    fn only_a_uuid_that_runs_after_its_members_have_left_has_come_back() {
        const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";
        for (group, sightings, has_come_back) in [
            (UUID, [(Live, true), (Left, false), (Live, false)], true),
            (UUID, [(Left, true), (Left, false), (Left, true)], true),
            (UUID, [(Live, true), (Left, true), (Left, true)], false),
            (UUID, [(Job, true), (Job, false), (Job, true)], false),
            (
                "console-consumer-1",
                [(Live, true), (Left, false), (Live, true)],
                false,
            ),
        ] {
            let runs = sightings
                .iter()
                .fold(Runs::First, |runs, &(membership, has_advanced)| {
                    runs.after(group, membership, has_advanced)
                });
            assert_eq!(runs == Runs::Again, has_come_back, "{group}: {sightings:?}");
        }
    }

    #[test]
    fn only_the_client_id_of_a_tool_marks_a_consumer_without_a_group() {
        for (name, expected) in [
            ("redpanda-console@10.0.0.7", true),
            ("kafbat-ui-consumer-1798965837932@::1", true),
            ("kafdrop-consumer@10.0.0.7", true),
            ("tidemark@10.0.0.7", true),
            ("kowl@10.0.0.7 (User:ann@example.com)", true),
            ("tidemark-export@10.0.0.7", false),
            ("kowloon-export@10.0.0.7", false),
            ("rdkafka@10.0.0.7", false),
            ("consumer-null-1@10.0.0.7", false),
            ("sarama@10.0.0.7", false),
        ] {
            assert_eq!(has_throwaway_name(ReaderKind::Fetcher, name), expected, "{name}");
        }
    }
}
