//! Probation on a Kafka cluster: whether the next retention pass may reach a record that a reader of a lowering has not
//! read.
//!
//! Each poll asks that of every topic on probation, so it goes in two steps. [`watch`] picks the partitions that are
//! close to a limit, at a fetch for each partition in a whole `retention.ms`. Only those get the guard's check.
pub(crate) mod limits;
pub(crate) mod watch;

use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, ReaderNeed, ReadersPolicy, WhenNone};
use tidemark_core::probation::Probation;
use tidemark_core::retention::{CountedReader, counted_readers};
use tidemark_core::settings::Overrides;
use tidemark_kafka_client::ClusterClient;
use tidemark_protocol::admin::ConfigEdit;

use self::watch::Suspect;
use crate::check::plan::{CheckedChange, gather};
use crate::observe::state::ClusterState;

/// The readers that count on a topic, and the offsets of each partition where they are known.
pub(crate) fn readers_and_logs(
    state: &ClusterState,
    topic: &Arc<str>,
    policy: &ReadersPolicy,
) -> (Vec<CountedReader>, Vec<Option<Range<i64>>>) {
    let readers = state.before_skips(state.readers(topic), topic, policy);
    let logs = state
        .partitions_of(topic)
        .map(|key| state.offsets(topic, key.partition));
    (counted_readers(readers, policy), logs.collect())
}

/// Whether a poll shows every reader where it is.
pub(crate) fn is_complete(state: &ClusterState) -> bool {
    !state.groups.may_hide_groups()
}

/// The check of the partitions of one topic that are close to a limit.
#[derive(Debug)]
pub(crate) struct NeedCheck<'a> {
    pub state: &'a ClusterState,
    pub topic: &'a Arc<str>,
    pub probation: &'a Probation<Overrides>,
    pub policy: &'a ReadersPolicy,
    /// The edits that bring the former limits back.
    pub undo: &'a [ConfigEdit],
    pub margin_ms: i64,
    pub now_ms: i64,
}

impl NeedCheck<'_> {
    /// The greatest need among the `suspects` that the guard's check confirms. Where that check cannot be made, the
    /// figures of a suspect decide alone.
    pub async fn run(&self, client: &impl ClusterClient, suspects: &[Suspect]) -> Option<ReaderNeed> {
        let policy = ReadersPolicy {
            on_loss: OnLoss::Refuse,
            when_none: WhenNone::Allow,
            headroom_ms: Some(self.margin_ms),
            min_age_ms: None,
            ..self.policy.clone()
        };
        let change = (self.topic, CheckedChange::Made(self.undo));
        let facts = Box::pin(gather(client, self.state, change, &policy, self.now_ms)).await;
        let facts = facts
            .inspect_err(
                |error| tracing::warn!(topic = &**self.topic, %error, "cannot check a topic on probation"),
            )
            .ok();
        let is_checked =
            is_complete(self.state) && facts.as_ref().is_some_and(|facts| facts.unknown.is_empty());
        let is_confirmed = |Suspect { unread, is_due, .. }: &&Suspect| {
            let name = &self.probation.readers[unread.reader].name;
            let mut losses = facts.iter().flat_map(|facts| facts.readers.impact.losses.iter());
            let is_at_risk = losses.any(|loss| {
                (loss.partition, &**loss.name) == (unread.partition, name.as_str())
                    && loss.from.saturating_add(loss.records) > unread.offsets.start
            });
            is_at_risk || (*is_due && !is_checked)
        };
        let confirmed = suspects.iter().filter(is_confirmed);
        let worst = confirmed.max_by_key(|suspect| (suspect.ms, suspect.bytes))?;
        Some(self.probation.need_of(&worst.unread, worst.ms, worst.bytes))
    }
}
