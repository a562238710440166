//! MirrorMaker 2 as a reader. It has no group on the cluster that it copies from, but writes there which records its
//! target has acknowledged: the offset syncs, in one topic for each target.
mod gaps;
mod progress;
mod syncs;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::retention::{Position, PositionState, Reader, Role};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::text;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, TopicMetadata, TopicPartition};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use self::gaps::GapReader;
use self::progress::Progress;
use self::syncs::{OffsetSyncs, SyncsOfTopic};
use super::settings::offsets_retention_ms;
use super::state::LogOffsets;
use crate::observe::memory::PollCache;

/// How long the list of all topics is used for each partition that it has. A poll of a few topics needs it only to
/// find new mirrors, and on a large cluster it costs more than the rest.
const LISTED_FOR_EACH_PARTITION: Duration = Duration::from_millis(1);

/// How the name of every topic of syncs begins. `replication.policy.separator` follows, which may be any text.
const PREFIX: &str = "mm2-offset-syncs";

/// Whether a topic is named like one of offset syncs.
pub(crate) fn is_sync_topic(topic: &str) -> bool {
    topic.starts_with(PREFIX)
}

/// The alias between two separators, unless it is empty.
fn target_alias(topic: &str) -> Option<&str> {
    let middle = topic.strip_prefix(PREFIX)?.strip_suffix("internal")?;
    let between = |length: usize| {
        let (separator, rest) = middle.split_at_checked(length)?;
        rest.strip_suffix(separator)
    };
    let punctuation = middle.bytes().take_while(|byte| !byte.is_ascii_alphanumeric());
    let alias = (0..=punctuation.count()).rev().find_map(between)?;
    (!alias.is_empty()).then_some(alias)
}

/// The name of the mirror of a topic of syncs: its alias, or the name of that topic where no alias tells it from
/// the mirrors of `all` such topics.
fn mirror_name<'a>(topic: &'a str, mut all: impl Iterator<Item = &'a str>) -> &'a str {
    let between_dots = topic.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix('.'));
    let between_dots = between_dots.and_then(|rest| rest.strip_suffix(".internal"));
    let is_unique = |alias: &&str| !all.any(|other| other != topic && target_alias(other) == Some(*alias));
    let usual = between_dots.filter(|alias| !alias.is_empty());
    usual.or(target_alias(topic).filter(is_unique)).unwrap_or(topic)
}

/// What a client remembers of the mirrors of its cluster, so that later polls read only new syncs.
#[derive(Debug, Default)]
pub(crate) struct MirrorMemory {
    /// The topics of syncs, and until when that list is used.
    listed: Mutex<Option<(BTreeSet<Arc<str>>, Instant)>>,
    /// By the name of their topic.
    syncs: tokio::sync::Mutex<HashMap<Arc<str>, OffsetSyncs>>,
}

impl MirrorMemory {
    /// The topics of syncs; `None` where all topics have to be listed for them.
    pub(crate) fn sync_topics(&self) -> Option<BTreeSet<Arc<str>>> {
        let listed = self.listed.lock();
        let (topics, until) = listed.as_ref()?;
        (Instant::now() < *until).then(|| topics.clone())
    }

    /// Records a list of all topics.
    pub(crate) fn record_listed(&self, all: &Answers<Arc<str>, TopicMetadata>) {
        let partitions: usize = all.values().flatten().map(|topic| topic.partitions.len()).sum();
        let lasts = LISTED_FOR_EACH_PARTITION * u32::try_from(partitions).unwrap_or(0);
        let topics = all.keys().filter(|topic| is_sync_topic(topic));
        *self.listed.lock() = Some((topics.cloned().collect(), Instant::now() + lasts));
    }
}

/// A mirror whose syncs cannot be read. It may read any topic.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the offset syncs of mirror {} cannot be read: {error}{}", text::name(.alias), self.way_around())]
pub struct UnreadMirror {
    /// The alias of its target.
    pub alias: Arc<str>,
    /// Why.
    pub error: ClusterError,
}

impl UnreadMirror {
    /// Whether no right and no later poll will show any syncs, because the topic holds something else. No mirror is
    /// missed then. Any other one may copy the topic of a lowering, and so blocks it.
    pub(crate) fn is_lasting(&self) -> bool {
        self.error.code() == Some(ErrorCode::InvalidRecord)
    }

    /// A denial has the command that grants the right, which the user may be unable to run.
    fn way_around(&self) -> String {
        match self.error.is_denied() {
            true => format!(
                "; if the mirror needs no protection, list {} under readers.ignored",
                text::name(&self.alias)
            ),
            false => String::new(),
        }
    }
}

/// The mirrors that one poll found.
#[derive(Debug, Clone, Default)]
pub struct ClusterMirrors {
    mirrors: Vec<Mirror>,
    unread: Vec<UnreadMirror>,
}

#[derive(Debug, Clone)]
struct Mirror {
    sync_topic: Arc<str>,
    alias: Arc<str>,
    /// The time of its last sync, ms, if that is older than `offsets.retention.minutes`.
    silent_since_ms: Option<i64>,
    /// The mirror's syncs on the topics of the poll.
    syncs: BTreeMap<Arc<str>, SyncsOfTopic>,
    /// The partitions of these topics that have got a sync since the poll before.
    advancing: BTreeSet<TopicPartition>,
}

impl ClusterMirrors {
    /// Reads what is new in `sync_topics`, and keeps the positions on `topics`. A cluster without mirrors costs no
    /// request.
    pub(super) async fn observe(
        client: &impl ClusterClient,
        sync_topics: &Answers<Arc<str>, TopicMetadata>,
        topics: &Answers<Arc<str>, TopicMetadata>,
    ) -> Self {
        let unremembered = MirrorMemory::default();
        let memory = PollCache::of(client).map_or(&unremembered, |memory| &memory.mirrors);
        let mut known = memory.syncs.lock().await;
        known.retain(|topic, _| sync_topics.contains_key(topic));
        let mut found = Self::default();
        let brokers: BTreeSet<i32> = sync_topics
            .values()
            .flatten()
            .flat_map(TopicMetadata::brokers)
            .collect();
        let kept_ms = offsets_retention_ms(client, &Vec::from_iter(brokers)).await;
        let now_ms = SystemClock::new().wall_ms();
        for (sync_topic, metadata) in sync_topics {
            let alias: Arc<str> =
                Arc::from(mirror_name(sync_topic, sync_topics.keys().map(|topic| &**topic)));
            let syncs = known.entry(Arc::clone(sync_topic)).or_default();
            let before = last_offsets(syncs, topics);
            let read = match metadata {
                Ok(metadata) => syncs.read_new(client, sync_topic, metadata).await,
                Err(error) => Err(error.clone()),
            };
            let read = read.and_then(|()| match syncs.is_foreign() {
                true => Err(ClusterError::explained(ErrorCode::InvalidRecord, format!(
                        "no record of topic {sync_topic} is an offset sync; if no mirror writes it, list {} under \
                         readers.ignored",
                        text::name(&alias)
                    ))),
                false => Ok(()),
            });
            if let Err(error) = read {
                found.unread.push(UnreadMirror { alias, error });
                continue;
            }
            let has_expired =
                |newest_ms: &i64| kept_ms.is_some_and(|kept| now_ms.saturating_sub(*newest_ms) > kept);
            let polled = topics
                .keys()
                .filter_map(|topic| Some((Arc::clone(topic), syncs.by_topic.get(topic)?.clone())));
            found.mirrors.push(Mirror {
                sync_topic: Arc::clone(sync_topic),
                alias,
                silent_since_ms: syncs.newest_ms.filter(has_expired),
                syncs: polled.collect(),
                advancing: last_offsets(syncs, topics)
                    .into_iter()
                    .filter(|(key, now)| before.get(key).is_some_and(|before| before != now))
                    .map(|(key, _)| key)
                    .collect(),
            });
        }
        found
    }

    /// Compares the syncs with `logs`, which were read after them. One beyond the end is about other records than
    /// those that the log will have there. The gaps of a mirror that advances end without a fetch.
    pub(super) async fn compare_with_logs(
        &mut self,
        client: &impl ClusterClient,
        logs: &Answers<TopicPartition, LogOffsets>,
    ) {
        let mut gaps = GapReader::new(client);
        for mirror in &mut self.mirrors {
            for (topic, syncs) in &mut mirror.syncs {
                for (partition, progress) in syncs {
                    let key = TopicPartition::new(topic, *partition);
                    let Some(Ok(log)) = logs.get(&key) else { continue };
                    // The log may have deleted what an advancing mirror has copied in those minutes.
                    let can_wait = mirror.advancing.contains(&key) && progress.position() >= log.log_start;
                    if progress.synced_to() > log.high_watermark {
                        progress.was_beyond_end = true;
                    } else if progress.unexamined().is_some() && !can_wait {
                        gaps.examine(&key, log.log_start, progress).await;
                    } else {
                        continue;
                    }
                    if let Some(memory) = PollCache::of(client)
                        && let Some(known) = memory.mirrors.syncs.lock().await.get_mut(&mirror.sync_topic)
                    {
                        known.keep(&key, progress);
                    }
                }
            }
        }
    }

    /// The mirrors with a sync on a topic that has `partitions` partitions. A mirror copies all of them.
    pub fn readers(&self, topic: &str, partitions: usize) -> impl Iterator<Item = Reader> {
        self.mirrors.iter().filter_map(move |mirror| {
            let syncs = mirror.syncs.get(topic)?;
            let position = |partition| match syncs.get(&partition) {
                sync if mirror.silent_since_ms.is_some() => {
                    PositionState::Expired(sync.filter(|sync| !sync.was_beyond_end).map(Progress::position))
                }
                Some(sync) if sync.was_beyond_end => PositionState::BeyondEnd(sync.synced_to()),
                Some(sync) => PositionState::At(sync.position()),
                None => PositionState::Assigned,
            };
            let updated_ms = mirror.silent_since_ms.unwrap_or(-1);
            Some(Reader {
                kind: ReaderKind::Mirror,
                name: Arc::clone(&mirror.alias),
                positions: (0..)
                    .take(partitions)
                    .map(position)
                    .map(|state| Position { state, updated_ms })
                    .collect(),
                has_come_back: false,
                is_empty: false,
            })
        })
    }

    /// Each counted mirror and partition of a topic whose earlier syncs were compacted, so that they may have shown a gap.
    pub(crate) fn unproven<'a>(
        &'a self,
        topic: &'a str,
        policy: &'a ReadersPolicy,
    ) -> impl Iterator<Item = (&'a str, i32)> {
        let counted = self
            .mirrors
            .iter()
            .filter(|mirror| is_counted(&mirror.alias, policy));
        counted.flat_map(move |mirror| {
            let syncs = mirror.syncs.get(topic).into_iter().flatten();
            let unproven = syncs.filter(|(_, progress)| progress.is_unproven());
            unproven.map(|(partition, _)| (&*mirror.alias, *partition))
        })
    }

    /// Why the syncs of a mirror that blocks a change may not show where it is, with the cure.
    pub(crate) fn why_unreliable(&self, alias: &str, topic: &str, partition: i32) -> Option<String> {
        let mirror = self.mirrors.iter().find(|mirror| *mirror.alias == *alias)?;
        let (syncs, name) = (mirror.syncs.get(topic)?, text::name(alias));
        let progress = syncs.get(&partition);
        if progress.is_some_and(Progress::has_skipped_records) {
            return Some(format!(
                "Mirror {name} has skipped records of partition {partition}, and counts from before them until it \
                 goes on: check whether its target has refused one, and restart its task"
            ));
        }
        let elsewhere = format!(
            "if it copies to this cluster with offset-syncs.topic.location=target, list {name} under readers.ignored"
        );
        if syncs.values().any(|progress| progress.was_beyond_end) {
            return Some(format!(
                "The syncs of mirror {name} are about other records: {elsewhere}"
            ));
        }
        progress.filter(|progress| progress.is_first).map(|_| {
            format!(
                "Mirror {name} has one sync of partition {partition}, and MirrorMaker up to 3.4.0 writes no more: \
                 upgrade it, or list it under readers.ignored and declare it under readers.declared"
            )
        })
    }

    /// The mirrors that could not be read, without those that `policy` ignores.
    pub fn unread<'a>(&'a self, policy: &'a ReadersPolicy) -> impl Iterator<Item = &'a UnreadMirror> {
        self.unread
            .iter()
            .filter(|mirror| is_counted(&mirror.alias, policy))
    }
}

fn is_counted(alias: &str, policy: &ReadersPolicy) -> bool {
    !matches!(Role::named(ReaderKind::Mirror, alias, policy), Role::Ignored(_))
}

/// The source offset of the last sync of each partition of `topics`.
fn last_offsets(
    syncs: &OffsetSyncs,
    topics: &Answers<Arc<str>, TopicMetadata>,
) -> BTreeMap<TopicPartition, i64> {
    let mut offsets = BTreeMap::new();
    for topic in topics.keys() {
        for (partition, progress) in syncs.by_topic.get(topic).into_iter().flatten() {
            offsets.insert(TopicPartition::new(topic, *partition), progress.last.source);
        }
    }
    offsets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirror_is_found_under_any_separator_and_alias() {
        for (topic, name) in [
            ("mm2-offset-syncs.dr.internal", Some("dr")),
            ("mm2-offset-syncs._dr_.internal", Some("_dr_")),
            ("mm2-offset-syncs_dr_internal", Some("dr")),
            ("mm2-offset-syncs-eu-west-internal", Some("eu-west")),
            ("mm2-offset-syncs__dr__internal", Some("dr")),
            ("mm2-offset-syncsdrinternal", Some("dr")),
            ("mm2-offset-syncs..internal", None),
            ("mm2-offset-syncs__internal", None),
            ("mm2-offset-syncsinternal", None),
            ("mm2-offset-syncs.dr", None),
        ] {
            assert!(is_sync_topic(topic));
            assert_eq!(mirror_name(topic, [topic].into_iter()), name.unwrap_or(topic));
        }
        assert!(!is_sync_topic("mm2-offsets.dr.internal"));
    }

    #[test]
    fn two_topics_of_one_alias_are_two_mirrors() {
        let all = ["mm2-offset-syncs.dr.internal", "mm2-offset-syncs-dr-internal"];
        assert_eq!(
            all.map(|topic| mirror_name(topic, all.into_iter())),
            ["dr", all[1]]
        );
    }
}
