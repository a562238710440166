//! Kafka Streams applications that more partitions on their source would stop.
use crate::contract::Warning;

/// The warning on more partitions for a topic that these `groups` read, among all `topics`.
///
/// An application's id is its group, and begins the names of its internal topics. Those have as many partitions as
/// the source had, and it refuses to run once they differ.
pub fn stateful_streams_warning<'a>(
    groups: impl Iterator<Item = &'a str>,
    topics: impl Iterator<Item = &'a str>,
    is_group: impl Fn(&str) -> bool,
) -> Option<Warning> {
    // With the groups `shop` and `shop-eu`, the topic `shop-eu-totals-changelog` belongs to the second.
    let application = |topic: &'a str| {
        let name = topic
            .strip_suffix("-changelog")
            .or(topic.strip_suffix("-repartition"))?;
        let mut prefixes = name.rmatch_indices('-').filter_map(|(at, _)| name.get(..at));
        prefixes.find(|prefix| is_group(prefix))
    };
    let applications: Vec<&str> = topics.filter_map(application).collect();
    let groups = Vec::from_iter(
        groups
            .filter(|group| applications.contains(group))
            .map(str::to_owned),
    );
    (!groups.is_empty()).then_some(Warning::StopsStreams { groups })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reader_with_internal_topics_is_named() {
        let topics = [
            "orders",
            "shop-eu-totals-changelog",
            "counter-by-key-repartition",
            "audit-log",
        ];
        let groups = ["shop", "shop-eu", "counter", "audit"];
        let warning = |readers: &[&'static str]| {
            stateful_streams_warning(readers.iter().copied(), topics.into_iter(), |name| {
                groups.contains(&name)
            })
        };
        assert_eq!(warning(&["shop", "audit"]), None);
        for group in ["shop-eu", "counter"] {
            let warning = warning(&["audit", group]).unwrap().to_string();
            assert!(warning.ends_with(&format!("concerns group {group}")), "{warning}");
        }
    }
}
