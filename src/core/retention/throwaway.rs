//! Readers whose name shows that somebody only inspects a topic. They count while the storage shows them, and are
//! neither remembered nor reported once they have ended.
use super::readers::matches;
use crate::contract::ReaderKind;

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

pub fn is_throwaway(kind: ReaderKind, name: &str) -> bool {
    let is_among = |patterns: &[&str], name: &str| patterns.iter().any(|pattern| matches(pattern, name));
    match kind {
        ReaderKind::Group | ReaderKind::Share => is_uuid(name) || is_among(&GROUPS, name),
        ReaderKind::Fetcher => name
            .rsplit_once('@')
            .is_some_and(|(client_id, _)| is_among(&CLIENT_IDS, client_id)),
        ReaderKind::Required | ReaderKind::Declared | ReaderKind::Mirror => false,
    }
}

/// Programs that want a new group at each start often name it so.
pub(crate) fn is_uuid(name: &str) -> bool {
    name.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && name.chars().all(|one| one == '-' || one.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_client_id_of_a_tool_marks_a_consumer_without_a_group() {
        for (name, expected) in [
            ("redpanda-console@10.0.0.7", true),
            ("kafbat-ui-consumer-1798965837932@::1", true),
            ("kafdrop-consumer@10.0.0.7", true),
            ("tidemark@10.0.0.7", true),
            ("tidemark-export@10.0.0.7", false),
            ("kowloon-export@10.0.0.7", false),
            ("rdkafka@10.0.0.7", false),
            ("consumer-null-1@10.0.0.7", false),
            ("sarama@10.0.0.7", false),
        ] {
            assert_eq!(is_throwaway(ReaderKind::Fetcher, name), expected, "{name}");
        }
    }
}
