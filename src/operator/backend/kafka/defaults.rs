//! The brokers' defaults from poll to poll. A lowered default lowers every topic that inherits it, and shows in
//! the settings of none of them.
use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_core::settings::Overrides;
use tidemark_kafka::ClusterState;
use tidemark_kafka::client::{ClusterClient, DEFAULTS_IN_OTHER_UNITS};
use tidemark_protocol::admin::ConfigResource;

pub const CLEANUP_POLICY: &str = "cleanup.policy";
/// The keys whose default is watched. Of the numbers, a higher one deletes later.
pub const WATCHED_KEYS: [&str; 7] = [
    CLEANUP_POLICY,
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "segment.ms",
];

/// What a topic without overrides has, by broker.
type DefaultsByBroker = BTreeMap<i32, Overrides>;

/// Defaults that a topic inherits and that were lowered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoweredDefaults {
    /// Overrides that keep as much as the topic kept before, on each of its brokers.
    pub former: Overrides,
    /// What they were lowered to.
    pub now: Overrides,
}

#[derive(Debug, Default)]
pub struct BrokerDefaults {
    /// A broker that is down stays: it may come back with other defaults.
    known: Mutex<DefaultsByBroker>,
    /// By topic, until its readers are checked.
    unchecked: Mutex<HashMap<String, LoweredDefaults>>,
}

impl BrokerDefaults {
    /// Reads the defaults unless some are known, so that those at the adoption of the first topic count.
    pub async fn learn(&self, client: &impl ClusterClient, state: &ClusterState, topic: &str) {
        if self.known.lock().is_empty() {
            for (broker, defaults) in read(client, state, BTreeSet::from([topic])).await {
                self.known.lock().entry(broker).or_insert(defaults);
            }
        }
    }

    /// Without a topic, defaults cannot be followed.
    pub fn forget(&self) {
        self.known.lock().clear();
        self.unchecked.lock().clear();
    }

    /// Asks every broker, and notes what was lowered for the topics that have these overrides.
    pub async fn poll(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        overrides: &HashMap<String, Overrides>,
    ) {
        // A topic that inherits a key shows its default without the right to read a broker's settings.
        let inheriting = |key: &str| overrides.iter().find(|(_, own)| !own.contains_key(key));
        let probes = WATCHED_KEYS
            .into_iter()
            .filter_map(inheriting)
            .chain(overrides.iter().next());
        let probes: BTreeSet<&str> = probes.map(|(topic, _)| topic.as_str()).collect();
        let found = read(client, state, probes).await;
        let mut known = self.known.lock();
        let before = known.clone();
        for (broker, defaults) in found {
            known.entry(broker).or_default().extend(defaults);
        }
        let mut unchecked = self.unchecked.lock();
        unchecked.retain(|topic, _| state.topics.contains_key(topic.as_str()));
        if *known == before {
            return;
        }
        for (topic, own) in overrides {
            let Some(Ok(metadata)) = state.topics.get(topic.as_str()) else {
                continue;
            };
            let lowered = lowered(&before, &known, &metadata.brokers(), own);
            for (key, former) in lowered.former {
                let noted = unchecked.entry(topic.clone()).or_default();
                noted.former.entry(key).or_insert(former);
                noted.now.extend(lowered.now.clone());
            }
        }
    }

    pub fn unchecked(&self, topic: &str) -> Option<LoweredDefaults> {
        self.unchecked.lock().get(topic).cloned()
    }

    pub fn checked(&self, topic: &str) {
        self.unchecked.lock().remove(topic);
    }
}

/// The defaults of the brokers that answer, as these topics show them.
async fn read(client: &impl ClusterClient, state: &ClusterState, topics: BTreeSet<&str>) -> DefaultsByBroker {
    if topics.is_empty() {
        return DefaultsByBroker::new();
    }
    let mut resources: Vec<ConfigResource> = topics
        .into_iter()
        .map(|topic| ConfigResource::Topic(topic.to_owned()))
        .collect();
    resources.push(ConfigResource::Broker);
    let mut keys = WATCHED_KEYS.to_vec();
    keys.extend(DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key));
    let mut requests = Vec::new();
    for broker in &state.cluster.brokers {
        requests.push(client.settings(broker.id, &resources, &keys));
    }
    let responses = join_all(requests).await;
    let mut found = DefaultsByBroker::new();
    for (broker, response) in state.cluster.brokers.iter().zip(responses) {
        let mut response = response.unwrap_or_default();
        let of_broker = response.pop().and_then(Result::ok).unwrap_or_default();
        for mut setting in response.into_iter().flatten().flatten() {
            setting.inherit(&of_broker);
            if let Some(value) = setting.inherited {
                found.entry(broker.id).or_default().insert(setting.name, value);
            }
        }
    }
    found
}

/// What was lowered for a topic that has replicas on `brokers` and the overrides `own`.
fn lowered(
    before: &DefaultsByBroker,
    now: &DefaultsByBroker,
    brokers: &BTreeSet<i32>,
    own: &Overrides,
) -> LoweredDefaults {
    let mut lowered = LoweredDefaults::default();
    for key in WATCHED_KEYS.into_iter().filter(|key| !own.contains_key(*key)) {
        let values = |broker| Some((before.get(broker)?.get(key)?, now.get(broker)?.get(key)?));
        let values: Vec<(&String, &String)> = brokers.iter().filter_map(values).collect();
        let is_lowered = |(before, now): &(&String, &String)| match key {
            // Each policy deletes something that another one keeps.
            CLEANUP_POLICY => before != now,
            _ => limit(now) < limit(before),
        };
        let Some((mut former, now)) = values.iter().copied().find(is_lowered) else {
            continue;
        };
        // An override holds on all brokers, and must lower nothing on any.
        for value in values.iter().flat_map(|(before, now)| [*before, *now]) {
            if limit(value) > limit(former) {
                former = value;
            }
        }
        lowered.former.insert(key.to_owned(), former.clone());
        lowered.now.insert(key.to_owned(), now.clone());
    }
    lowered
}

/// A limit; the greatest number for none.
pub fn limit(value: &str) -> i64 {
    let limit = value.trim().parse().ok();
    limit.filter(|limit| *limit >= 0).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_pinned_is_the_most_that_a_broker_of_the_topic_kept() {
        const AGE: &str = "retention.ms";
        let one = |key: &str, value: &str| Overrides::from([(key.to_owned(), value.to_owned())]);
        let table: [(_, _, _, &[i32], _); 8] = [
            (AGE, ["7", "7"], ["1", "1"], &[1, 2], Some("7")),
            (AGE, ["-1", "-1"], ["9", "9"], &[1], Some("-1")),
            (AGE, ["7", "14"], ["1", "14"], &[1, 2], Some("14")),
            (AGE, ["7", "14"], ["1", "14"], &[1], Some("7")),
            (AGE, ["7", "14"], ["1", "14"], &[2], None),
            (AGE, ["7", "14"], ["8", "14"], &[1, 2], None),
            (AGE, ["7", "7"], ["-1", "7"], &[1, 2], None),
            (
                CLEANUP_POLICY,
                ["delete", "delete"],
                ["delete", "compact"],
                &[1, 2],
                Some("delete"),
            ),
        ];
        for (key, before, now, brokers, expected) in table {
            let by_broker = |values: [&str; 2]| -> DefaultsByBroker {
                (1..).zip(values.map(|value| one(key, value))).collect()
            };
            let (before, now, brokers) = (
                by_broker(before),
                by_broker(now),
                brokers.iter().copied().collect(),
            );
            let found = lowered(&before, &now, &brokers, &Overrides::new());
            assert_eq!(
                found.former.get(key).map(String::as_str),
                expected,
                "{before:?} → {now:?}"
            );
            assert_eq!(
                lowered(&before, &now, &brokers, &one(key, "3")),
                LoweredDefaults::default()
            );
        }
    }
}
