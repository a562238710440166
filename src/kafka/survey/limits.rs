//! The limits by which brokers delete records of each topic, and when they are lowered.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::settings::Overrides;
use tidemark_core::survey::RetentionLimits;
use tidemark_protocol::admin::{ConfigResource, ConfigSource};
use tidemark_protocol::error_code::ErrorCode;

use crate::CHECK_INTERVAL;
use crate::client::{Answers, ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};
use crate::observe::state::ClusterState;

const POLICY: &str = "cleanup.policy";
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";
const SEGMENT_AGE: &str = "segment.ms";
const SEGMENT_SIZE: &str = "segment.bytes";
const REMOTE: &str = "remote.storage.enable";
const LOCAL_AGE: &str = "local.retention.ms";
const TOPIC_KEYS: [&str; 7] = [POLICY, AGE, SIZE, SEGMENT_AGE, SEGMENT_SIZE, REMOTE, LOCAL_AGE];

/// Topics whose settings are requested at a time.
const MAX_TOPICS: usize = 1_000;
/// Kafka's default check interval, which the guard too assumes of a broker that hides its own, ms.
const DEFAULT_CHECK_INTERVAL_MS: i64 = 300_000;
/// The guard adds this to the check interval, for clocks that differ, ms.
const CLOCKS_MS: i64 = 60_000;

/// A topic whose limits were lowered between two polls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lowered {
    /// Its name.
    pub topic: Arc<str>,
    /// Its own values before, and the former default of a limit that the brokers lowered.
    pub before: Overrides,
    /// Its own values now.
    pub now: Overrides,
}

/// The settings of a topic that a survey needs: the tightest of any broker that holds a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveRetention {
    pub limits: RetentionLimits,
    pub deletes: bool,
    pub compacted: bool,
    pub tiered: bool,
    /// `local.retention.ms` of a tiered topic: a broker rejects a `retention.ms` below it.
    pub local_age_ms: i64,
    pub segment_ms: i64,
    pub segment_bytes: i64,
    /// The guard's default headroom, ms.
    pub headroom_ms: i64,
    own: Overrides,
}

/// The limits of every topic, as of the last poll.
///
/// A topic's own values are the same on all brokers, so one of them, in turn, is asked for all topics. Defaults
/// differ, so each of the others is asked for one topic.
#[derive(Debug, Default)]
pub struct TopicLimits {
    /// Those of a broker that is down stay: it will delete by them again.
    defaults: BTreeMap<i32, Overrides>,
    topics: Answers<Arc<str>, EffectiveRetention>,
    /// The last settings that were read of topics which cannot be read now.
    last_known: BTreeMap<Arc<str>, EffectiveRetention>,
    polls: usize,
    /// Why the limits of a topic or the defaults of a broker could not be read in the last poll: the first
    /// error.
    pub failure: Option<ClusterError>,
}

impl TopicLimits {
    /// Reads the limits of `topics`, and returns those whose effective limits are lower than at the last call.
    ///
    /// # Errors
    /// When no broker responds.
    pub async fn poll(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
        topics: &[Arc<str>],
    ) -> Result<Vec<Lowered>, ClusterError> {
        let mut brokers: Vec<i32> = state.cluster.brokers.iter().map(|broker| broker.id).collect();
        let turn = self.polls % brokers.len().max(1);
        brokers.rotate_left(turn);
        self.polls = self.polls.wrapping_add(1);
        self.failure = None;
        let mut own = Ok(Answers::new());
        if !topics.is_empty() {
            own = Err(ErrorCode::BrokerNotAvailable.into());
            while own.is_err()
                && let Some(broker) = brokers.pop()
            {
                own = self.read(client, broker, topics).await;
            }
        }
        let own = own?;
        let readable = own
            .iter()
            .filter_map(|(topic, own)| Some((own.as_ref().ok()?.len(), topic)));
        if let Some((_, plainest)) = readable.min() {
            let one = std::slice::from_ref(plainest);
            let responses = join_all(brokers.iter().map(|broker| settings(client, *broker, one))).await;
            for (broker, response) in brokers.iter().zip(responses) {
                match response {
                    Ok((defaults, _)) => _ = self.defaults.insert(*broker, defaults),
                    Err(error) => _ = self.failure.get_or_insert(error),
                }
            }
        }
        Ok(self.update(state, own))
    }

    /// The settings of a topic, or why they are unknown.
    pub fn get(&self, topic: &str) -> Result<&EffectiveRetention, ClusterError> {
        let found = self.topics.get(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        found.as_ref().map_err(Clone::clone)
    }

    /// Forgets what it knows of a topic.
    pub fn forget(&mut self, topic: &str) {
        self.topics.remove(topic);
        self.last_known.remove(topic);
    }

    /// The own values of `topics` from one broker, whose defaults are stored.
    async fn read(
        &mut self,
        client: &impl ClusterClient,
        broker: i32,
        topics: &[Arc<str>],
    ) -> Result<Answers<Arc<str>, Overrides>, ClusterError> {
        let (mut all_defaults, mut all) = (Overrides::new(), Answers::new());
        for topics in topics.chunks(MAX_TOPICS) {
            let (defaults, own) = settings(client, broker, topics).await?;
            all_defaults.extend(defaults);
            all.extend(topics.iter().cloned().zip(own));
        }
        self.defaults.insert(broker, all_defaults);
        Ok(all)
    }

    fn update(&mut self, state: &ClusterState, own: Answers<Arc<str>, Overrides>) -> Vec<Lowered> {
        let mut before = std::mem::take(&mut self.last_known);
        let known = std::mem::take(&mut self.topics).into_iter();
        before.extend(known.filter_map(|(topic, settings)| Some((topic, settings.ok()?))));
        let mut lowered = Vec::new();
        for (topic, own) in own {
            let metadata = state
                .topics
                .get(&topic)
                .and_then(|metadata| metadata.as_ref().ok());
            let brokers = metadata.map(|metadata| metadata.brokers()).unwrap_or_default();
            let now = own.and_then(|own| effective(own, &brokers, &self.defaults));
            match (&now, before.remove(&topic)) {
                (Ok(now), Some(before)) => lowered.extend(lowering(&topic, before, now)),
                (Ok(_), None) => {}
                (Err(error), before) => {
                    self.failure.get_or_insert_with(|| error.clone());
                    self.last_known
                        .extend(before.map(|before| (Arc::clone(&topic), before)));
                }
            }
            self.topics.insert(topic, now);
        }
        lowered
    }
}

/// The defaults of a broker, and the own values of `topics` in their order.
async fn settings(
    client: &impl ClusterClient,
    broker: i32,
    topics: &[Arc<str>],
) -> Result<(Overrides, Vec<Result<Overrides, ClusterError>>), ClusterError> {
    let mut keys = TOPIC_KEYS.to_vec();
    keys.extend(DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key));
    keys.push(CHECK_INTERVAL);
    let mut resources: Vec<_> = topics
        .iter()
        .map(|topic| ConfigResource::Topic(topic.to_string()))
        .collect();
    resources.push(ConfigResource::Broker);
    let mut responses = client.settings(broker, &resources, &keys).await?;
    let of_broker = responses.pop().and_then(Result::ok).unwrap_or_default();
    let interval = of_broker.iter().filter(|setting| setting.name == CHECK_INTERVAL);
    let mut defaults: Overrides = interval
        .filter_map(|one| Some((one.name.clone(), one.value.clone()?)))
        .collect();
    let mut own_values = |settings: Vec<Setting>| {
        let mut own = Overrides::new();
        for mut setting in settings {
            setting.inherit(&of_broker);
            if let Some(inherited) = setting.inherited {
                defaults.insert(setting.name.clone(), inherited);
            }
            if let (Some(ConfigSource::DynamicTopic), Some(value)) = (setting.source, setting.value) {
                own.insert(setting.name, value);
            }
        }
        own
    };
    let own = responses
        .into_iter()
        .map(|response| response.map(&mut own_values))
        .collect();
    Ok((defaults, own))
}

/// The settings of a topic with replicas on `brokers`. A limit that a broker does not return is unknown.
fn effective(
    own: Overrides,
    brokers: &BTreeSet<i32>,
    defaults: &BTreeMap<i32, Overrides>,
) -> Result<EffectiveRetention, ClusterError> {
    let mut layers: Vec<&Overrides> = brokers.iter().filter_map(|broker| defaults.get(broker)).collect();
    if layers.is_empty() {
        layers.extend(defaults.values());
    }
    let mut found = EffectiveRetention {
        limits: RetentionLimits::default(),
        deletes: false,
        compacted: false,
        tiered: false,
        local_age_ms: 0,
        segment_ms: i64::MAX,
        segment_bytes: i64::MAX,
        headroom_ms: 0,
        own: Overrides::new(),
    };
    for defaults in layers {
        let value = |key: &str| {
            own.get(key)
                .or_else(|| defaults.get(key))
                .map(|value| value.trim())
        };
        let number = |key: &str| value(key)?.parse::<i64>().ok();
        let missing = |key: &str| ClusterError::Kafka {
            code: ErrorCode::InvalidConfig.code(),
            message: Some(format!("the broker does not return {key}")),
        };
        let policy = value(POLICY).ok_or_else(|| missing(POLICY))?;
        let (age, size) = (
            number(AGE).ok_or_else(|| missing(AGE))?,
            number(SIZE).ok_or_else(|| missing(SIZE))?,
        );
        found.limits = found.limits.or_tighter(RetentionLimits::of(policy, age, size));
        found.deletes |= policy.contains("delete");
        found.compacted |= policy.contains("compact");
        if value(REMOTE).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            found.tiered = true;
            found.local_age_ms = found.local_age_ms.max(number(LOCAL_AGE).unwrap_or(0));
        }
        found.segment_ms = found.segment_ms.min(number(SEGMENT_AGE).unwrap_or(i64::MAX));
        found.segment_bytes = found.segment_bytes.min(number(SEGMENT_SIZE).unwrap_or(i64::MAX));
        let interval_ms = number(CHECK_INTERVAL).unwrap_or(DEFAULT_CHECK_INTERVAL_MS);
        found.headroom_ms = found.headroom_ms.max(interval_ms.saturating_add(CLOCKS_MS));
    }
    Ok(EffectiveRetention { own, ..found })
}

fn lowering(topic: &Arc<str>, before: EffectiveRetention, now: &EffectiveRetention) -> Option<Lowered> {
    if !now.limits.is_lower_than(before.limits) {
        return None;
    }
    let mut former = before.own;
    for (key, was, is) in [
        (AGE, before.limits.age_ms, now.limits.age_ms),
        (SIZE, before.limits.size_bytes, now.limits.size_bytes),
    ] {
        if was != is && !former.contains_key(key) && !now.own.contains_key(key) {
            former.insert(key.to_owned(), was.unwrap_or(-1).to_string());
        }
    }
    Some(Lowered {
        topic: Arc::clone(topic),
        before: former,
        now: now.own.clone(),
    })
}

#[cfg(test)]
mod tests;
