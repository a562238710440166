//! Writes whose effect is not known yet. Pure.
//!
//! A request that has left can be held up anywhere, and the broker cannot tell that it is late. What it has done
//! then shows only in a later poll.
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::settings::Overrides;
use tidemark_kafka_client::{ClusterError, TopicPartition};
use tidemark_protocol::admin::ConfigEdit;
use tokio::time::Instant;
use uuid::Uuid;

use crate::ClusterState;

/// How long a request without a response may still arrive.
const IN_FLIGHT_FOR: Duration = Duration::from_secs(3_600);

#[derive(Debug, Default)]
pub struct SentWrites {
    /// By partition and by the id of the topic that they were meant for.
    trims: BTreeMap<(TopicPartition, Uuid), SentTrims>,
    /// The values that alterations without a response have set, each with when it was last sent.
    settings: BTreeMap<(Arc<str>, String, Option<String>), Instant>,
    /// When the last alteration of each topic ended that was not refused.
    altered_at: BTreeMap<Arc<str>, Instant>,
}

#[derive(Debug)]
struct SentTrims {
    /// The least and the greatest offset.
    offsets: RangeInclusive<i64>,
    /// When one last went without a response.
    unanswered_at: Option<Instant>,
    /// The later topic for which they were last reported, and its log start then.
    reported: Option<(Uuid, i64)>,
}

fn is_refused(result: &Result<(), ClusterError>) -> bool {
    result.as_ref().is_err_and(ClusterError::is_refusal)
}

impl SentWrites {
    pub fn altered(
        &mut self,
        topic: &Arc<str>,
        edits: &[ConfigEdit],
        result: &Result<(), ClusterError>,
        now: Instant,
    ) {
        if is_refused(result) {
            return;
        }
        self.altered_at.insert(Arc::clone(topic), now);
        if result.is_err() {
            let keys = edits
                .iter()
                .map(|edit| (Arc::clone(topic), edit.name.clone(), edit.value.clone()));
            self.settings.extend(keys.map(|key| (key, now)));
        }
    }

    /// Whether the settings of a topic may have been altered after `since`, also if that was then undone or overwritten.
    pub(crate) fn has_altered(&self, topic: &str, since: Instant) -> bool {
        self.altered_at.get(topic).is_some_and(|at| *at > since)
    }

    /// Whether the `present` value of a key is one that a request without a response was to set.
    pub(crate) fn may_have_set(&self, topic: &Arc<str>, key: &str, present: &Overrides) -> bool {
        self.settings
            .contains_key(&(Arc::clone(topic), key.to_owned(), present.get(key).cloned()))
    }

    pub fn trimmed(
        &mut self,
        key: &TopicPartition,
        id: Uuid,
        offset: i64,
        result: &Result<(), ClusterError>,
        now: Instant,
    ) {
        if offset == 0 || is_refused(result) {
            return;
        }
        let known = self.trims.entry((key.clone(), id)).or_insert(SentTrims {
            offsets: offset..=offset,
            unanswered_at: None,
            reported: None,
        });
        known.offsets = offset.min(*known.offsets.start())..=offset.max(*known.offsets.end());
        known.unanswered_at = result.is_err().then_some(now).or(known.unanswered_at);
    }

    /// The partitions of topics that were created again, and whose log start a trim of the former topic may have
    /// moved, each with the offset below which. `state` was polled after all of them were sent.
    pub(crate) fn take_late_trims(
        &mut self,
        state: &ClusterState,
        now: Instant,
    ) -> Vec<(TopicPartition, i64)> {
        self.settings.retain(|_, at| now - *at < IN_FLIGHT_FOR);
        self.altered_at.retain(|_, at| now - *at < IN_FLIGHT_FOR);
        let mut late = Vec::new();
        self.trims.retain(|(key, id), sent| {
            let is_in_flight = sent.unanswered_at.is_some_and(|at| now - at < IN_FLIGHT_FOR);
            let (Some(topic), Some(Ok(log))) = (state.metadata(&key.topic), state.logs.get(key)) else {
                return is_in_flight || !state.lacks(&key.topic);
            };
            let reported = sent.reported.filter(|(id, _)| *id == topic.id);
            let least = reported.map_or(*sent.offsets.start(), |(_, log_start)| log_start + 1);
            if topic.id != *id && least <= log.log_start.min(*sent.offsets.end()) {
                late.push((key.clone(), log.log_start.min(*sent.offsets.end())));
                sent.reported = Some((topic.id, log.log_start));
            }
            is_in_flight || state.groups.is_unconfirmed()
        });
        late
    }
}
