//! The readers of each topic in short, as its status reports them: how many count, and which one is the
//! slowest.
//!
//! A consumer that keeps up is always a few records behind, and of several it is another one at each moment.
//! So a reader is behind only if it has not reached what the topic held two samples ago; else a status would
//! change with every commit.
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_broker::groups::ports::ReaderListener;
use tidemark_core::contract::{ReaderKind, ReadersSummary, SlowestReader};
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::CountedReader;
use tidemark_core::survey::{Backlog, UnknownCause};
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::text;
use tidemark_log::partition::PartitionLog;
use tidemark_net::principal::Principal;
use uuid::Uuid;

use crate::events::Events;
use crate::guard::pending::PendingChanges;
use crate::readers::TopicReaders;
use crate::readers::activity::SeenCommits;
use crate::readers::positions::lacks_commit;
use crate::topics::catalog::{Catalog, Snapshot, TopicState};
use crate::topics::partitions::OpenedLog;

/// How often the ends of a topic are sampled. Twice this is longer than the five seconds after which
/// consumers commit by themselves, and three times, after which a reader that stopped is known, is less than
/// ten seconds.
const SAMPLED_EVERY: Duration = Duration::from_secs(3);
/// How often every topic is observed, whether anything happened there or not.
const ALL_EVERY: Duration = Duration::from_secs(30);

/// What was last reported of the readers of each topic that a resource owns.
#[derive(Debug, Default)]
pub(crate) struct ReaderSummaries(Mutex<SummaryState>);

#[derive(Debug, Default)]
struct SummaryState {
    by_topic: HashMap<String, Arc<Summary>>,
    /// Topics with a reader that was not there before, or that is gone.
    changed: BTreeSet<String>,
    /// Topics on which a known reader moved.
    moved: BTreeSet<String>,
    /// Topics that were observed with other readers, or another slowest, than the noted ones. The readers may change back before
    /// the next sample, which would then find no difference while the status has one.
    observed_between: HashSet<String>,
    all_at: Option<Duration>,
}

#[derive(Debug)]
struct Summary {
    topic_id: Uuid,
    readers: HashSet<Arc<str>>,
    slowest: Option<(ReaderKind, Arc<str>)>,
    /// The slowest by any lag, which is the one that is reported while a change is pending.
    slowest_if_pending: Option<(ReaderKind, Arc<str>)>,
    unknown: Option<String>,
    /// High watermarks by partition at the last sample.
    ends: Vec<i64>,
    /// High watermarks by partition at the sample before it, if the readers were these already.
    earlier: Option<Vec<i64>>,
    /// When the last sample was taken, monotonic.
    taken: Duration,
}

impl ReaderListener for ReaderSummaries {
    fn moved(&self, TopicRef(topic): TopicRef<'_>, _: ReaderKind, reader: &str, _: i32, _: i64) {
        let mut state = self.0.lock();
        let SummaryState {
            by_topic,
            changed,
            moved,
            ..
        } = &mut *state;
        let known = by_topic
            .get(topic)
            .is_some_and(|summary| summary.readers.contains(reader));
        let noted = if known { moved } else { changed };
        if !noted.contains(topic) {
            noted.insert(topic.to_owned());
        }
    }

    fn changed(&self, TopicRef(topic): TopicRef<'_>, _: ReaderKind, _: &str) {
        self.0.lock().changed.insert(topic.to_owned());
    }
}

/// Everything in the engine that follows readers.
#[derive(Debug, Default)]
pub(crate) struct Listeners {
    pub pending: Arc<PendingChanges>,
    pub summaries: Arc<ReaderSummaries>,
    pub commit_moves: Arc<SeenCommits>,
}

impl ReaderListener for Listeners {
    fn moving(&self, topic: TopicRef<'_>, reader: &str, by: &Principal) {
        self.pending.moving(topic, reader, by);
    }

    fn moved(&self, topic: TopicRef<'_>, kind: ReaderKind, reader: &str, partition: i32, position: i64) {
        self.pending.moved(topic, kind, reader, partition, position);
        self.summaries.moved(topic, kind, reader, partition, position);
    }

    fn changed(&self, topic: TopicRef<'_>, kind: ReaderKind, reader: &str) {
        self.pending.changed(topic, kind, reader);
        self.summaries.changed(topic, kind, reader);
    }
}

impl ReaderSummaries {
    /// The topics to observe at `now`, of those that there are.
    fn due(&self, now: Duration, topics: &Snapshot) -> BTreeSet<String> {
        let mut state = self.0.lock();
        let mut due = std::mem::take(&mut state.changed);
        if state.all_at.is_none_or(|at| now.saturating_sub(at) >= ALL_EVERY) {
            state.all_at = Some(now);
            due = topics.iter().map(|topic| topic.record.name.clone()).collect();
            state.observed_between.retain(|topic| due.contains(topic));
            let SummaryState { by_topic, moved, .. } = &mut *state;
            by_topic.retain(|topic, _| due.contains(topic));
            moved.retain(|topic| by_topic.contains_key(topic));
            return due;
        }
        let SummaryState { by_topic, moved, .. } = &mut *state;
        let mut sampled = Vec::new();
        for (topic, summary) in by_topic.iter().filter(|(_, summary)| summary.is_due(now)) {
            if moved.remove(topic) {
                due.insert(topic.clone());
            } else {
                sampled.push(Arc::clone(summary));
            }
        }
        // A topic may have readers from its first moment: those that it requires.
        let is_new = |topic: &&Arc<TopicState>| {
            let summary = by_topic.get(&topic.record.name);
            topic.record.owner.is_some() && summary.is_none_or(|summary| summary.topic_id != topic.record.id)
        };
        let new = topics.iter().filter(is_new);
        due.extend(new.map(|topic| topic.record.name.clone()));
        // Commits wait for this lock.
        drop(state);
        // A reader that has stopped sends no commit: only its lag shows it.
        let has_grown = |summary: &Arc<Summary>| {
            let topic = topics.by_id(summary.topic_id)?;
            let is_same = summary.earlier.as_ref() == Some(&summary.ends) && summary.ends == ends_of(topic);
            (!is_same).then(|| topic.record.name.clone())
        };
        due.extend(sampled.iter().filter_map(has_grown));
        due
    }

    fn cached(&self, topic: &TopicState) -> Option<Arc<Summary>> {
        let summary = self.0.lock().by_topic.get(&topic.record.name).cloned();
        summary.filter(|summary| summary.topic_id == topic.record.id)
    }

    /// The last summary of a topic that is being observed with these readers.
    fn observed(&self, topic: &TopicState, readers: &[CountedReader]) -> Option<Arc<Summary>> {
        let summary = self.cached(topic);
        if topic.record.owner.is_some() && !has_readers(summary.as_deref(), &names_of(readers)) {
            let mut state = self.0.lock();
            state.observed_between.insert(topic.record.name.clone());
            state.changed.insert(topic.record.name.clone());
        }
        summary
    }

    /// Notes the readers of a topic; answers whether there are others than before, or another is the
    /// slowest.
    fn note(&self, topic: &TopicState, readers: &[CountedReader], is_pending: bool, now: Duration) -> bool {
        let before = self.cached(topic);
        let names = names_of(readers);
        let was_observed = self.0.lock().observed_between.remove(&topic.record.name);
        let same_readers = !was_observed && has_readers(before.as_deref(), &names);
        let before = before.filter(|_| same_readers);
        if before.as_ref().is_some_and(|before| !before.is_due(now)) {
            return false;
        }
        let slowest_if_pending = is_pending.then(|| slowest(topic, readers, None)).flatten();
        let slowest = match before.as_deref() {
            Some(Summary {
                earlier: None,
                slowest,
                ..
            }) => slowest.clone(),
            before => slowest(
                topic,
                readers,
                before.and_then(|before| before.earlier.as_deref()),
            ),
        };
        let unknown = first_unknown(topic, readers);
        let differs = !same_readers
            || before.as_ref().is_some_and(|before| {
                before.slowest != slowest
                    || before.unknown != unknown
                    || (is_pending && before.slowest_if_pending != slowest_if_pending)
            });
        let summary = Summary {
            topic_id: topic.record.id,
            readers: names,
            slowest,
            slowest_if_pending,
            unknown,
            ends: ends_of(topic),
            earlier: before.map(|before| before.ends.clone()),
            taken: now,
        };
        let name = topic.record.name.clone();
        self.0.lock().by_topic.insert(name, Arc::new(summary));
        differs
    }
}

impl Summary {
    fn is_due(&self, now: Duration) -> bool {
        now.saturating_sub(self.taken) >= SAMPLED_EVERY
    }
}

fn names_of(readers: &[CountedReader]) -> HashSet<Arc<str>> {
    let names = readers.iter().map(|counted| Arc::clone(&counted.reader.name));
    names.collect()
}

fn has_readers(summary: Option<&Summary>, names: &HashSet<Arc<str>>) -> bool {
    summary.map_or(names.is_empty(), |summary| summary.readers == *names)
}

/// The high watermarks of a topic, by partition.
fn ends_of(topic: &TopicState) -> Vec<i64> {
    let end = |log: &OpenedLog| log.as_ref().map_or(0, |log| log.high_watermark());
    topic.partitions.iter().map(end).collect()
}

/// Reports the readers of each topic in short.
#[derive(Debug)]
pub(crate) struct ReaderReports {
    pub catalog: Arc<Catalog>,
    pub readers: TopicReaders,
    pub pending: Arc<PendingChanges>,
    pub summaries: Arc<ReaderSummaries>,
    pub events: Arc<Events>,
    pub clock: Arc<dyn Clock>,
}

impl ReaderReports {
    /// Has the operator observe the topics again whose readers differ from what was last reported to it.
    pub fn refresh(&self) {
        let now = self.clock.monotonic();
        let topics = self.catalog.snapshot();
        self.readers.commit_moves.retain(&topics, &*self.clock);
        for name in self.summaries.due(now, &topics) {
            let Some(topic) = self.catalog.by_name(&name) else {
                continue;
            };
            self.readers.note_commits(&topic);
            let owner = topic.record.owner.as_ref();
            let is_pending = self.pending.get(&name).is_some();
            if owner.is_some()
                && self
                    .summaries
                    .note(&topic, &self.readers.counted(&topic), is_pending, now)
            {
                self.events.wake(&name, owner);
            }
        }
    }

    /// The readers of a topic in short. While a change is pending, any lag counts.
    pub(crate) fn summary_of(&self, topic: &TopicState, readers: &[CountedReader]) -> ReadersSummary {
        let is_pending = self.pending.get(&topic.record.name).is_some();
        let slowest = match self.summaries.observed(topic, readers) {
            Some(summary) if !is_pending => summary.slowest.clone(),
            summary => {
                let slowest = slowest(topic, readers, None);
                if summary.is_some_and(|summary| summary.slowest_if_pending != slowest) {
                    self.summaries
                        .0
                        .lock()
                        .observed_between
                        .insert(topic.record.name.clone());
                }
                slowest
            }
        };
        ReadersSummary {
            least_headroom_ms: None,
            unknown: first_unknown(topic, readers),
            checked: u32::try_from(readers.len()).unwrap_or(u32::MAX),
            slowest: slowest.map(|slowest| with_lag(topic, readers, slowest)),
        }
    }
}

/// The slowest reader at this moment. That of a summary is sampled, so that a status does not flap.
pub(crate) fn slowest_now(topic: &TopicState, readers: &[CountedReader]) -> Option<SlowestReader> {
    slowest(topic, readers, None).map(|slowest| with_lag(topic, readers, slowest))
}

fn with_lag(
    topic: &TopicState,
    readers: &[CountedReader],
    (kind, name): (ReaderKind, Arc<str>),
) -> SlowestReader {
    let reader = readers.iter().find(|counted| counted.reader.name == name);
    SlowestReader {
        kind,
        lag: reader.map_or(0, |reader| behind(topic, reader, None)),
        name: name.to_string(),
    }
}

fn first_unknown(topic: &TopicState, readers: &[CountedReader]) -> Option<String> {
    topic.logs().find_map(|(partition, log)| {
        let bounds = log.bounds();
        readers.iter().find_map(|counted| {
            if !lacks_commit(
                counted,
                counted.counted_position(partition, bounds.log_end)?,
                &bounds,
            ) {
                return counted.unknown_on(partition, bounds.log_end);
            }
            let (kind, name) = (counted.reader.kind.noun(), text::name(&counted.reader.name));
            Some(format!(
                "{kind} {name}, partition {partition}: {}",
                UnknownCause::NoCommit
            ))
        })
    })
}

/// The slowest of the readers that have records before `ends`, or before the high watermarks.
fn slowest(
    topic: &TopicState,
    readers: &[CountedReader],
    ends: Option<&[i64]>,
) -> Option<(ReaderKind, Arc<str>)> {
    let lagging: Vec<&CountedReader> = readers
        .iter()
        .filter(|reader| behind(topic, reader, ends) > 0)
        .collect();
    // Timestamps come from the disk, so only that of the first unread record of each partition is read.
    let mut oldest_ms = vec![None; lagging.len()];
    for (partition, log) in topic.logs().filter(|_| lagging.len() > 1) {
        let next: Vec<_> = lagging
            .iter()
            .map(|reader| next_offset(reader, partition, log))
            .collect();
        let least = next
            .iter()
            .flatten()
            .min()
            .copied()
            .filter(|least| *least < log.high_watermark());
        let record = least.and_then(|least| log.next_record_from(least));
        // Only the order of the ages matters.
        let age_ms = record
            .filter(|record| record.record_ms >= 0)
            .map(|record| i64::MAX - record.record_ms);
        for (oldest_ms, _) in oldest_ms.iter_mut().zip(next).filter(|(_, next)| *next == least) {
            *oldest_ms = age_ms.max(*oldest_ms);
        }
    }
    let backlogs = lagging.into_iter().zip(oldest_ms).map(|(counted, oldest_ms)| {
        let (reader, lag) = (&counted.reader, behind(topic, counted, None));
        (Backlog { oldest_ms, lag }, &*reader.name, reader)
    });
    Backlog::slowest(backlogs).map(|reader| (reader.kind, Arc::clone(&reader.name)))
}

/// `None` where the position of a reader is unknown.
fn next_offset(counted: &CountedReader, partition: i32, log: &PartitionLog) -> Option<i64> {
    let bounds = log.bounds();
    let position = counted.counted_position(partition, bounds.log_end)?;
    (!position.is_unknown() && !lacks_commit(counted, position, &bounds))
        .then(|| position.next_offset(bounds.log_start))
}

fn behind(topic: &TopicState, counted: &CountedReader, ends: Option<&[i64]>) -> i64 {
    let lag = |(partition, log): (i32, &Arc<PartitionLog>)| {
        let end = match ends {
            Some(ends) => usize::try_from(partition)
                .ok()
                .and_then(|at| ends.get(at))
                .copied()
                .unwrap_or(0),
            None => log.high_watermark(),
        };
        Some(log.records_at_most(next_offset(counted, partition, log)?..end))
    };
    topic.logs().filter_map(lag).fold(0_i64, i64::saturating_add)
}

#[cfg(test)]
mod tests;
