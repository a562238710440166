//! The limits by which brokers delete records of each topic, and when they are lowered.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::ConfigResource;

use crate::apply::change::overrides;
use crate::client::{ClusterClient, ClusterError, DEFAULTS_IN_OTHER_UNITS, Setting};
use crate::observe::state::ClusterState;

const POLICY: &str = "cleanup.policy";
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";

/// What deletes records of a topic; `None` where nothing does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetentionLimits {
    /// `retention.ms`.
    pub age_ms: Option<i64>,
    /// `retention.bytes`, of each partition.
    pub size_bytes: Option<i64>,
}

impl RetentionLimits {
    /// The tighter of both.
    fn or_tighter(self, other: Self) -> Self {
        let least = |one: Option<i64>, other: Option<i64>| one.into_iter().chain(other).min();
        Self {
            age_ms: least(self.age_ms, other.age_ms),
            size_bytes: least(self.size_bytes, other.size_bytes),
        }
    }

    fn is_lower_than(self, other: Self) -> bool {
        self.or_tighter(other) != other
    }
}

/// A topic whose limits were lowered between two polls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lowered {
    /// Its name.
    pub topic: Arc<str>,
    /// Its own values before.
    pub before: Overrides,
    /// Its own values now.
    pub now: Overrides,
}

/// The limits of every topic, as of the last poll.
///
/// Values of a topic's own are the same on all brokers, so one of them is asked for all topics. Defaults
/// differ; each broker is asked for its own once, and again when its turn comes.
#[derive(Debug, Default)]
pub struct TopicLimits {
    defaults: BTreeMap<i32, Overrides>,
    topics: BTreeMap<Arc<str>, Overrides>,
    polls: usize,
    /// Why the limits of a topic could not be read in the last poll: the first error.
    pub failure: Option<ClusterError>,
}

impl TopicLimits {
    /// Asks one broker for the limits of the topics in `state`, and those for their defaults that were never
    /// asked. Returns the topics whose own limits are lower than at the last call.
    ///
    /// # Errors
    /// When no broker can be asked.
    pub async fn poll(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
    ) -> Result<Vec<Lowered>, ClusterError> {
        let known = state.topics.iter().filter(|(_, metadata)| metadata.is_ok());
        let topics: Vec<&Arc<str>> = known.map(|(topic, _)| topic).collect();
        let brokers: Vec<i32> = state.cluster.brokers.iter().map(|broker| broker.id).collect();
        self.defaults.retain(|broker, _| brokers.contains(broker));
        let (Some(first), false) = (topics.first(), brokers.is_empty()) else {
            return Ok(Vec::new());
        };
        let turn = brokers
            .get(self.polls % brokers.len())
            .copied()
            .unwrap_or_default();
        self.polls = self.polls.wrapping_add(1);
        let strangers = brokers
            .iter()
            .filter(|broker| **broker != turn && !self.defaults.contains_key(broker));
        let resource = |topic: &Arc<str>| ConfigResource::Topic(topic.to_string());
        let keys = [[POLICY, AGE, SIZE], DEFAULTS_IN_OTHER_UNITS.map(|(key, _)| key)].concat();
        let one = [resource(first), ConfigResource::Broker];
        let asked = strangers.map(async |broker| (*broker, client.settings(*broker, &one, &keys).await));
        for (broker, answer) in join_all(asked).await {
            self.defaults.insert(broker, defaults(&mut answer?));
        }
        let mut all: Vec<ConfigResource> = topics.iter().map(|topic| resource(topic)).collect();
        all.push(ConfigResource::Broker);
        let mut answers = client.settings(turn, &all, &keys).await?;
        self.defaults.insert(turn, defaults(&mut answers));
        self.failure = answers.iter().find_map(|answer| answer.as_ref().err()).cloned();
        let own = topics.iter().zip(answers);
        let own = own.filter_map(|(topic, settings)| Some((Arc::clone(topic), overrides(&settings.ok()?))));
        let before = std::mem::replace(&mut self.topics, own.collect());
        let lowered = self.topics.iter().filter_map(|(topic, now)| {
            let before = before.get(topic)?;
            let is_lowered = before != now && self.of(now).is_lower_than(self.of(before));
            is_lowered.then(|| Lowered {
                topic: Arc::clone(topic),
                before: before.clone(),
                now: now.clone(),
            })
        });
        Ok(lowered.collect())
    }

    /// The tightest limits that any broker has for a topic; `None` where they could not be read.
    pub fn get(&self, topic: &str) -> Option<RetentionLimits> {
        self.topics.get(topic).map(|own| self.of(own))
    }

    fn of(&self, own: &Overrides) -> RetentionLimits {
        let of_broker = |defaults: &Overrides| {
            let value = |key: &str| own.get(key).or_else(|| defaults.get(key));
            let deletes = value(POLICY).is_none_or(|policy| policy.contains("delete"));
            let limit = |key| {
                let limit = value(key)?.trim().parse::<i64>().ok()?;
                (deletes && limit >= 0).then_some(limit)
            };
            RetentionLimits {
                age_ms: limit(AGE),
                size_bytes: limit(SIZE),
            }
        };
        let limits = self.defaults.values().map(of_broker);
        limits.reduce(RetentionLimits::or_tighter).unwrap_or_default()
    }
}

/// The values that a topic without its own has, by the `answers` for topics and, last, for the broker itself,
/// which is taken out.
fn defaults(answers: &mut Vec<Result<Vec<Setting>, ClusterError>>) -> Overrides {
    let of_broker = answers.pop().and_then(Result::ok).unwrap_or_default();
    let inherited = answers.iter_mut().flatten().flatten().filter_map(|setting| {
        setting.inherit(&of_broker);
        Some((setting.name.clone(), setting.inherited.clone()?))
    });
    inherited.collect()
}

#[cfg(test)]
mod tests;
