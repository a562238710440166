//! Stopped groups whose offsets will expire while they have records to read.
//!
//! A cluster does not say when a group has stopped. The age of its next record stands in for that, unless surveys have
//! seen it stopped for longer. A group that never had members has stopped only if its commits stand still.
use std::collections::HashMap;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::retention::Reading;
use tidemark_core::survey::{ReaderSurvey, Survey};
use tidemark_core::units::HOUR_MS;
use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tokio::time::Instant;

use crate::ages::TopicAgeSettings;
use crate::observe::memory::MIN_WINDOW;
use crate::observe::positions::{commit_of, reader_names};
use crate::observe::snapshot::Snapshot;
use crate::observe::state::ClusterState;

/// By topic and group, where it stands without members.
#[derive(Debug, Default)]
pub(super) struct StoppedGroups(HashMap<String, HashMap<String, Standstill>>);

#[derive(Debug, Clone, Copy)]
struct Standstill {
    since_ms: i64,
    /// The sum of its positions.
    offsets: i64,
    /// Since when it has records to read there, ms.
    behind_since_ms: Option<i64>,
}

impl StoppedGroups {
    /// A group that never had members is marked only after it has left records unread for `commit_expected_ms`.
    pub(crate) fn mark_expiring(&mut self, now: &Snapshot, survey: &mut Survey, commit_expected_ms: i64) {
        self.0.retain(|topic, _| !now.state.lacks(topic));
        for topic in &mut survey.topics {
            let before = self.0.remove(&topic.name).unwrap_or_default();
            // A poll in which a broker lags or is away says nothing new, and must not start the wait again.
            let is_doubted =
                now.state.groups.is_unconfirmed() || topic.partitions.iter().any(|one| one.offsets.is_err());
            if is_doubted {
                self.0.insert(topic.name.clone(), before.clone());
            }
            let stopped = topic.readers.iter_mut().filter(|reader| {
                reader.kind == ReaderKind::Group
                    && !reader.required
                    && reader.is_lasting()
                    && !reader.is_gone()
                    && reader.ignored.is_none()
                    && !now.state.groups.is_subscribed(&reader.name, &topic.name)
            });
            let mut kept_ms = None;
            for group in stopped {
                let standstill = Standstill::observe(group, before.get(&group.name), survey.at_ms);
                self.0
                    .entry(topic.name.clone())
                    .or_default()
                    .entry(group.name.clone())
                    .or_insert(standstill);
                let Some(behind_since_ms) = standstill.behind_since_ms else {
                    continue;
                };
                let kept_ms = *kept_ms.get_or_insert_with(|| {
                    TopicAgeSettings::polled(&now.settings, &topic.name)
                        .ok()?
                        .offsets_retention_ms
                });
                let stopped_ms = (group.begun().filter_map(|one| one.behind_ms).max())
                    .unwrap_or(0)
                    .max(survey.at_ms - standstill.since_ms);
                let may_run = |kept_ms: i64| {
                    now.state.groups.only_commits(&group.name)
                        && survey.at_ms - behind_since_ms < commit_expected_ms.min(kept_ms / 4)
                };
                group.expires_after_ms =
                    kept_ms.filter(|kept_ms| stopped_ms >= kept_ms / 2 && !may_run(*kept_ms));
            }
        }
    }
}

impl Standstill {
    fn observe(group: &ReaderSurvey, before: Option<&Self>, now_ms: i64) -> Self {
        let positions = group.positions.iter().filter_map(|one| one.position);
        let offsets = positions.fold(0, i64::saturating_add);
        let same = before.filter(|before| before.offsets == offsets);
        Self {
            since_ms: same.map_or(now_ms, |same| same.since_ms),
            offsets,
            behind_since_ms: (group.begun().any(|one| one.unread > 0))
                .then(|| same.and_then(|same| same.behind_since_ms).unwrap_or(now_ms)),
        }
    }
}

/// For a command that polls once: reads the commits of groups that never had members and are far behind again, two
/// seconds after the poll. Those that have advanced are live.
pub(super) async fn find_live(
    client: &impl ClusterClient,
    state: &ClusterState,
    polled_at: Instant,
    survey: &mut Survey,
    policy: impl Fn(&str) -> ReadersPolicy,
) {
    let is_doubted = |reader: &ReaderSurvey| {
        reader.live == Some(false)
            && reader.ignored.is_none()
            && state.groups.only_commits(&reader.name)
            && (reader.behind_ms() >= Some(HOUR_MS) || reader.expires_after_ms.is_some())
    };
    let doubted = reader_names(survey, |_, reader| is_doubted(reader));
    if doubted.is_empty() {
        return;
    }
    tokio::time::sleep_until(polled_at + MIN_WINDOW).await;
    let committed = client.committed_offsets(&doubted).await;
    for topic in &mut survey.topics {
        let (name, policy) = (Arc::from(topic.name.as_str()), policy(&topic.name));
        for reader in topic.readers.iter_mut().filter(|reader| is_doubted(reader)) {
            let reading = Reading::named(reader.kind, &reader.name, &policy);
            let has_advanced = reader.positions.iter().any(|one| {
                let now = commit_of(
                    &committed,
                    &reader.name,
                    &TopicPartition::new(&name, one.partition),
                );
                one.position
                    .zip(now)
                    .is_some_and(|(then, now)| reading.next_offset(now) > then)
            });
            if has_advanced {
                (reader.live, reader.expires_after_ms) = (Some(true), None);
                for position in &mut reader.positions {
                    position.tombstone_headroom = None;
                }
            }
        }
    }
}
