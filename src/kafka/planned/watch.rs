//! A command has seen no reader advance yet. Where that alone blocks a change, it watches the readers for a while.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{ReaderKind, WhenNone};
use tidemark_core::decision::Facts;
use tidemark_core::failpoints;
use tidemark_core::retention::{Activity, counted_readers};
use tidemark_kafka_client::ClusterClient;
use tokio::time::Instant;

use crate::ClusterState;

/// How long after its first poll a command stops watching. Kafka Connect commits once a minute.
const MAX_WATCH: Duration = Duration::from_secs(70);
/// The pause between two polls.
const PAUSE: Duration = Duration::from_secs(2);
/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// What a watch is waiting for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchProgress {
    pub topic: Arc<str>,
    /// One of the readers that have yet to advance.
    pub kind: ReaderKind,
    pub name: Arc<str>,
    pub left: Duration,
}

/// The further polls of one command. All its topics share them, and their deadline.
pub struct AdvanceWatch {
    until: Instant,
    polls: tokio::sync::Mutex<Polls>,
    report: Box<dyn Fn(WatchProgress) + Send + Sync>,
}

#[derive(Debug, Default)]
struct Polls {
    /// The number of polls so far, also of those that have failed.
    count: u32,
    /// The last complete one.
    latest: Option<Arc<ClusterState>>,
    is_over: bool,
    reported_at: Option<Instant>,
}

/// A reader that blocks a change on a partition only because it was not seen to advance there.
#[derive(Debug, Clone)]
pub(super) struct UnseenReader {
    kind: ReaderKind,
    name: Arc<str>,
    partition: i32,
}

impl std::fmt::Debug for AdvanceWatch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("AdvanceWatch")
            .field("until", &self.until)
            .finish_non_exhaustive()
    }
}

impl AdvanceWatch {
    /// For a command that has just made its first poll.
    pub fn new(report: impl Fn(WatchProgress) + Send + Sync + 'static) -> Self {
        let polls = Polls {
            is_over: failpoints::skips("kafka::watch"),
            ..Polls::default()
        };
        Self {
            until: Instant::now() + MAX_WATCH,
            polls: polls.into(),
            report: Box::new(report),
        }
    }

    /// A poll by which the `facts` of `state` are worth gathering again; `None` if an advance would not change the verdict,
    /// or none is seen in time. `seen` is the number of polls that the caller has had.
    pub(super) async fn later_poll(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        facts: &Facts,
        seen: &mut u32,
    ) -> Option<Arc<ClusterState>> {
        let topic = &Arc::from(facts.topic.as_str());
        let (mut awaited, mut changed) = (unseen_blockers(state, topic, facts), None);
        while let Some(first) = awaited.first() {
            let Some(later) = self.poll_after(client, state, (topic, first), seen).await else {
                break;
            };
            let activities = activities_in(&later, topic, facts, &awaited);
            if activities.contains(&Activity::Stopped) {
                return Some(later);
            }
            if changed.is_some() || activities.contains(&Activity::Running) {
                changed = Some(later);
            }
            let unseen = awaited.into_iter().zip(activities);
            awaited = Vec::from_iter(
                unseen.filter_map(|(reader, activity)| (activity == Activity::Unseen).then_some(reader)),
            );
        }
        changed
    }

    /// The latest poll of the topics of `first`, once there is one that the caller has not `seen`.
    async fn poll_after(
        &self,
        client: &impl ClusterClient,
        first: &ClusterState,
        (topic, awaited): (&Arc<str>, &UnseenReader),
        seen: &mut u32,
    ) -> Option<Arc<ClusterState>> {
        let mut polls = self.polls.lock().await;
        while polls.count == *seen || polls.latest.is_none() {
            if polls.is_over {
                return None;
            }
            let left = self.until.saturating_duration_since(Instant::now());
            if !left.is_zero()
                && polls
                    .reported_at
                    .is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL)
            {
                polls.reported_at = Some(Instant::now());
                (self.report)(WatchProgress {
                    topic: Arc::clone(topic),
                    kind: awaited.kind,
                    name: Arc::clone(&awaited.name),
                    left,
                });
            }
            tokio::time::sleep(PAUSE.min(left)).await;
            polls.is_over = Instant::now() >= self.until;
            let topics = BTreeSet::from_iter(first.topics.keys().cloned());
            // A poll that fails shows no advance, so the change stays blocked.
            let polled = Box::pin(ClusterState::observe(client, Some(&topics))).await;
            if let Some(mut later) = polled.ok().filter(|later| !later.groups.may_hide_groups()) {
                later.published = first.published.clone();
                polls.latest = Some(Arc::new(later));
            }
            polls.count += 1;
        }
        *seen = polls.count;
        polls.latest.clone()
    }
}

/// The readers whose advance would let the change pass. There are none if anything else blocks it too.
fn unseen_blockers(state: &ClusterState, topic: &Arc<str>, facts: &Facts) -> Vec<UnseenReader> {
    let impact = &facts.readers.impact;
    let is_blocked_anyway = !facts.unknown.is_empty()
        || facts.readers.absent.as_ref().is_some_and(|group| !group.is_job)
        || facts.logs.below_min_age.is_some()
        || facts.logs.key_loss.is_some()
        || (impact.lacks_reader && facts.policy.when_none == WhenNone::Refuse);
    if is_blocked_anyway || !impact.losses.are_all_of_stopped_readers() {
        return Vec::new();
    }
    let blockers = Vec::from_iter(impact.losses.iter().map(|loss| UnseenReader {
        kind: loss.kind,
        name: Arc::clone(loss.name),
        partition: loss.partition,
    }));
    let activities = activities_in(state, topic, facts, &blockers);
    if activities.contains(&Activity::Stopped) {
        return Vec::new();
    }
    blockers
}

/// The activity of each of the `readers` by a poll.
fn activities_in(
    state: &ClusterState,
    topic: &Arc<str>,
    facts: &Facts,
    readers: &[UnseenReader],
) -> Vec<Activity> {
    let counted = counted_readers(state.discovered_readers(topic), &facts.policy);
    let activities = state.activities(topic);
    let activity =
        |reader: &UnseenReader| activities.for_name(&counted, reader.kind, &reader.name, reader.partition);
    readers.iter().map(activity).collect()
}
