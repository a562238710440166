//! The settings of many topics, in one request for each broker and thousand topics.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::keys::effects::deciding_keys;
use tidemark_core::keys::{
    CLEANUP_POLICY, DELETE_RETENTION_MS, FILE_DELETE_DELAY_MS, LOCAL_RETENTION_MS, MAX_COMPACTION_LAG_MS,
    MESSAGE_TIMESTAMP_AFTER_MAX_MS, MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS, MESSAGE_TIMESTAMP_TYPE,
    MIN_COMPACTION_LAG_MS, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_core::settings::{Overrides, shared};
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, Setting};
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::error_code::ErrorCode;

use super::{
    BrokerSettings, Described, FOREIGN_TIERING, MAX_TOPICS, SettingsByBroker, SettingsOnBroker, broker_keys,
    last, overrides, topic_resources,
};
use crate::observe::memory::PollCache;
use crate::observe::snapshot::POLL_INTERVAL;
use crate::observe::state::{ClusterState, answer, answered};

/// What is read beside the deciding keys: `maxAge`, the lowest safe value and the diagnosis depend on them.
const OTHER_KEYS: [&str; 8] = [
    super::fallback::UNTIL_4_0,
    FOREIGN_TIERING[0].0,
    FOREIGN_TIERING[1].0,
    "remote.log.copy.disable",
    FILE_DELETE_DELAY_MS,
    LOCAL_RETENTION_MS,
    MESSAGE_TIMESTAMP_AFTER_MAX_MS,
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS,
];

/// Keys of topics, each with the key of its default on a broker (`ServerTopicConfigSynonyms`). They are needed
/// where no topic exists that would show the default.
const DEFAULT_KEYS: [(&str, &str); 14] = [
    (CLEANUP_POLICY, "log.cleanup.policy"),
    (DELETE_RETENTION_MS, "log.cleaner.delete.retention.ms"),
    (FILE_DELETE_DELAY_MS, "log.segment.delete.delay.ms"),
    ("index.interval.bytes", "log.index.interval.bytes"),
    (MAX_COMPACTION_LAG_MS, "log.cleaner.max.compaction.lag.ms"),
    (
        MESSAGE_TIMESTAMP_AFTER_MAX_MS,
        "log.message.timestamp.after.max.ms",
    ),
    (
        MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS,
        "log.message.timestamp.difference.max.ms",
    ),
    (MESSAGE_TIMESTAMP_TYPE, "log.message.timestamp.type"),
    (MIN_COMPACTION_LAG_MS, "log.cleaner.min.compaction.lag.ms"),
    (RETENTION_BYTES, "log.retention.bytes"),
    (RETENTION_MS, "log.retention.ms"),
    (SEGMENT_BYTES, "log.segment.bytes"),
    ("segment.index.bytes", "log.index.size.max.bytes"),
    (SEGMENT_MS, "log.roll.ms"),
];

/// The settings that decide how long records stay, as one poll found them.
#[derive(Debug, Clone, Default)]
pub struct ClusterSettings {
    topics: Answers<Arc<str>, SettingsByBroker>,
    /// The last answer of each broker that ever gave one.
    brokers: BTreeMap<i32, Arc<BrokerSettings>>,
    /// Whether each broker that is up has answered this time.
    answered: BTreeMap<i32, Result<(), ClusterError>>,
}

/// What one broker has returned.
#[derive(Debug, Default)]
struct BrokerResponse {
    broker: BrokerSettings,
    overrides: Answers<Arc<str>, Arc<Overrides>>,
}

impl ClusterSettings {
    /// Reads those of `topics` that `state` has, with their values of `declared_keys` too. A broker that does
    /// not answer keeps the defaults that it has in `previous`.
    ///
    /// Each topic is read from one of its leaders: a change of ours counts as made once the brokers with a replica
    /// show it, and any other broker may be behind. The leaders take turns, so that one which lags cannot hide a lower
    /// limit that the others apply.
    ///
    /// # Errors
    /// When no broker answers.
    pub async fn read(
        client: &impl ClusterClient,
        state: &ClusterState,
        topics: &[Arc<str>],
        declared_keys: &BTreeSet<String>,
        previous: &Self,
    ) -> Result<Self, ClusterError> {
        let mut keys: BTreeSet<&str> = declared_keys.iter().map(String::as_str).collect();
        for key in deciding_keys().chain(OTHER_KEYS).chain(broker_keys()) {
            keys.insert(key);
        }
        let keys: Vec<&str> = keys.into_iter().collect();
        let uptime = PollCache::of(client).map(PollCache::uptime).unwrap_or_default();
        // Rounded, because polls begin at multiples of their interval.
        let turn = uptime.div_duration_f64(POLL_INTERVAL).round() as usize;
        let shares = shares(state, topics, turn);
        let mut settings = Self {
            brokers: previous.brokers.clone(),
            ..Self::default()
        };
        let is_asked = |topic: &str, broker: i32| asked_broker(state, topic, turn) == Some(broker);
        let (mut found, responses) = settings.ask_leaders(client, &shares, &keys, is_asked).await;
        let Some(stand_in) = responses.keys().next().copied() else {
            let failure = settings.failure().cloned();
            return Err(failure.unwrap_or_else(|| ErrorCode::BrokerNotAvailable.into()));
        };
        ask_stand_in(client, stand_in, &shares, &keys, &mut found).await?;
        for (id, mut broker) in responses {
            let probes = probes(&broker, shares.get(&id).map_or(&[], Vec::as_slice), &found);
            probe_hidden_defaults(client, id, &probes, &keys, &mut broker).await;
            let readable = answered(&found).next();
            if let Some((topic, _)) = readable
                && let Err(error) = broker.read_fallback(client, id, topic).await
            {
                settings.answered.insert(id, Err(error));
                broker.fallback = previous.brokers.get(&id).and_then(|known| known.fallback.clone());
            }
            settings.update(id, broker);
        }
        let of_topic = |(topic, overrides): (Arc<str>, Result<Arc<Overrides>, ClusterError>)| {
            let of_topic = overrides.map(|overrides| settings.under(state, &topic, overrides));
            (topic, of_topic)
        };
        settings.topics = found.into_iter().map(of_topic).collect();
        Ok(settings)
    }

    /// Asks each broker for its share of the topics, and notes which have answered. Where several return a topic, the
    /// broker that `is_asked` for it counts.
    async fn ask_leaders(
        &mut self,
        client: &impl ClusterClient,
        shares: &Shares,
        keys: &[&str],
        is_asked: impl Fn(&str, i32) -> bool,
    ) -> (FoundOverrides, BTreeMap<i32, BrokerSettings>) {
        let mut requests = Vec::new();
        for (broker, share) in shares {
            requests.push(read_broker(client, *broker, share, keys));
        }
        let mut found = Answers::new();
        let mut responses = BTreeMap::new();
        for (broker, response) in shares.keys().zip(join_all(requests).await) {
            let outcome = response.map(|response| {
                for (topic, overrides) in response.overrides {
                    if !found.contains_key(&topic) || is_asked(&topic, *broker) {
                        found.insert(topic, overrides);
                    }
                }
                responses.insert(*broker, response.broker);
            });
            self.answered.insert(*broker, outcome);
        }
        (found, responses)
    }

    /// Reads the settings of one topic. One that does not exist has the defaults of all brokers.
    ///
    /// # Errors
    /// When no broker answers, or it does not return the topic.
    pub async fn read_one(
        client: &impl ClusterClient,
        state: &ClusterState,
        topic: &Arc<str>,
    ) -> Result<SettingsByBroker, ClusterError> {
        let topics = std::slice::from_ref(topic);
        let mut settings = Self::read(client, state, topics, &BTreeSet::new(), &Self::default()).await?;
        let found = settings.topics.remove(topic);
        found.unwrap_or_else(|| Ok(settings.under(state, topic, Overrides::new())))
    }

    /// The settings of a topic, with one entry for each broker that holds a replica.
    ///
    /// # Errors
    /// Why they are unknown.
    pub fn for_topic(&self, topic: &str) -> Result<&SettingsByBroker, ClusterError> {
        answer(&self.topics, topic)
    }

    /// What a topic of `state` has with these overrides.
    pub fn under(
        &self,
        state: &ClusterState,
        topic: &str,
        overrides: impl Into<Arc<Overrides>>,
    ) -> SettingsByBroker {
        let replicas = match state.metadata(topic) {
            Some(metadata) => metadata.brokers(),
            None => self.answered.keys().copied().collect(),
        };
        let silent = replicas.iter().find_map(|id| match self.answered.get(id) {
            Some(answered) => Some((*id, answered.clone().err()?)),
            None => Some((*id, ClusterError::broker_down(*id))),
        });
        // Where nothing is known of any of them, the other brokers stand in.
        let is_known = replicas.iter().any(|id| self.brokers.contains_key(id));
        let known = self
            .brokers
            .iter()
            .filter(|(id, _)| !is_known || replicas.contains(*id));
        let overrides = overrides.into();
        let brokers = known.flat_map(|(id, broker)| SettingsOnBroker::with_fallback(*id, &overrides, broker));
        SettingsByBroker {
            brokers: brokers.collect(),
            silent,
        }
    }

    /// Why a broker that is up did not answer.
    pub fn failure(&self) -> Option<&ClusterError> {
        self.answered
            .values()
            .find_map(|answered| answered.as_ref().err())
    }

    /// The longest check interval of the brokers that are up, ms.
    ///
    /// # Errors
    /// Why that of one cannot be read.
    pub fn check_interval_ms(&self) -> Result<i64, ClusterError> {
        let mut longest_ms = 0;
        for (id, answered) in &self.answered {
            answered.clone()?;
            let Some(broker) = self.brokers.get(id) else {
                continue;
            };
            broker.denied.clone().map_or(Ok(()), Err)?;
            longest_ms = broker.assumed_interval_ms().max(longest_ms);
        }
        Ok(longest_ms)
    }

    /// A default that no topic shows this time stays as it was. So does the `Arc` of a broker without a change,
    /// which makes the comparison of two polls cheap.
    fn update(&mut self, id: i32, mut broker: BrokerSettings) {
        let known = self.brokers.entry(id).or_default();
        for (key, value) in &known.defaults {
            broker
                .defaults
                .entry(key.clone())
                .or_insert_with(|| value.clone());
        }
        if **known != broker {
            *known = Arc::new(broker);
        }
    }
}

/// The topics that each broker is asked for.
type Shares = BTreeMap<i32, Vec<Arc<str>>>;
/// The overrides of each topic, as a broker has returned them.
type FoundOverrides = Answers<Arc<str>, Arc<Overrides>>;

/// Asks a broker that has answered for the topics of those that have not.
async fn ask_stand_in(
    client: &impl ClusterClient,
    stand_in: i32,
    shares: &Shares,
    keys: &[&str],
    found: &mut FoundOverrides,
) -> Result<(), ClusterError> {
    let mut missed: Vec<Arc<str>> = shares.values().flatten().cloned().collect();
    missed.retain(|topic| !found.contains_key(topic));
    if !missed.is_empty() {
        found.extend(read_broker(client, stand_in, &missed, keys).await?.overrides);
    }
    Ok(())
}

/// Adds the defaults that the `probes` inherit to what is known of a broker. After a failure they stay as they were.
async fn probe_hidden_defaults(
    client: &impl ClusterClient,
    id: i32,
    probes: &[Arc<str>],
    keys: &[&str],
    broker: &mut BrokerSettings,
) {
    if !probes.is_empty()
        && let Ok(probed) = read_broker(client, id, probes, keys).await
    {
        broker.defaults.extend(probed.broker.defaults);
    }
}

/// The leader of the topic whose `turn` it is, or else any broker that is up.
fn asked_broker(state: &ClusterState, topic: &str, turn: usize) -> Option<i32> {
    let partitions = state
        .metadata(topic)
        .into_iter()
        .flat_map(|found| found.partitions.values());
    let mut leaders = Vec::new();
    for leader in partitions.filter_map(|partition| partition.leader.as_ref().ok()) {
        if !leaders.contains(leader) && state.cluster.is_up(*leader) {
            leaders.push(*leader);
        }
    }
    turn.checked_rem(leaders.len())
        .map(|index| leaders[index])
        .or_else(|| Some(state.cluster.brokers.first()?.id))
}

/// The topics to ask each broker for. One that leads none is asked for any, which shows its defaults.
fn shares(state: &ClusterState, topics: &[Arc<str>], turn: usize) -> Shares {
    let up = state.cluster.brokers.iter();
    let mut shares: Shares = up.map(|broker| (broker.id, Vec::new())).collect();
    let existing = || topics.iter().filter(|topic| !state.lacks(topic));
    for topic in existing() {
        if let Some(share) = asked_broker(state, topic, turn).and_then(|broker| shares.get_mut(&broker)) {
            share.push(Arc::clone(topic));
        }
    }
    let any = existing().find(|topic| state.metadata(topic).is_some());
    for share in shares.values_mut().filter(|share| share.is_empty()) {
        share.extend(any.cloned());
    }
    shares
}

/// Topics that inherit a default which the broker's own `share` hides. An override hides one only from a client
/// that may not read the settings of the broker, and only for some keys.
fn probes(broker: &BrokerSettings, share: &[Arc<str>], all: &FoundOverrides) -> Vec<Arc<str>> {
    let Some(first) = share.iter().find_map(|topic| all.get(topic)?.as_ref().ok()) else {
        return answered(all)
            .take(1)
            .map(|(topic, _)| Arc::clone(topic))
            .collect();
    };
    let hidden = DEFAULT_KEYS.map(|(key, _)| key).into_iter();
    let hidden = hidden.filter(|key| first.contains_key(*key) && !broker.defaults.contains_key(*key));
    let inheriting = hidden.filter_map(|key| answered(all).find(|(_, own)| !own.contains_key(key)));
    let probes: BTreeSet<Arc<str>> = inheriting.map(|(topic, _)| Arc::clone(topic)).collect();
    probes.into_iter().collect()
}

async fn read_broker(
    client: &impl ClusterClient,
    broker: i32,
    topics: &[Arc<str>],
    keys: &[&str],
) -> Result<BrokerResponse, ClusterError> {
    let mut response = BrokerResponse::default();
    if topics.is_empty() {
        let mut keys: Vec<&str> = broker_keys().collect();
        keys.extend(DEFAULT_KEYS.map(|(_, key)| key));
        let of_broker = last(&mut client.settings(broker, &[ConfigResource::Broker], &keys).await?);
        response.broker = BrokerSettings::new(&of_broker, as_of_topic(&of_broker).iter());
    }
    for topics in topics.chunks(MAX_TOPICS) {
        let mut resources = topic_resources(topics);
        resources.push(ConfigResource::Broker);
        let mut described = client.settings(broker, &resources, keys).await?;
        let of_broker = last(&mut described);
        let mut found = BrokerSettings::new(&of_broker, described.iter().flatten().flatten());
        found.defaults.append(&mut response.broker.defaults);
        response.broker = found;
        let own = described
            .into_iter()
            .map(|settings| Ok(shared(&overrides(&settings?))));
        response.overrides.extend(topics.iter().cloned().zip(own));
    }
    Ok(response)
}

/// The settings of a topic without overrides, by those of a broker.
fn as_of_topic(of_broker: &Described) -> [Setting; DEFAULT_KEYS.len()] {
    DEFAULT_KEYS.map(|(key, default)| {
        let found = of_broker.iter().flatten().find(|setting| setting.name == default);
        Setting {
            name: key.to_owned(),
            value: found.and_then(|found| found.value.clone()),
            source: None,
            inherited: None,
            synonyms: Vec::new(),
        }
    })
}
