//! A topic with `trim` as one poll shows it: its readers, what stands in the way, and what is kept for whom.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::{NotApplied, PartitionTrim, ReaderKind, ReadersPolicy, TrimPolicy};
use tidemark_core::decision::{Facts, PartitionCut, TrimFacts, UnknownFact};
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{CLOCK_TOLERANCE_MS, CountedReader, PositionState, Reader, counted_readers};
use tidemark_core::text;
use tidemark_core::trim::{self, PartitionFinding, ReaderFinding};
use tidemark_kafka_client::ClusterError;

use super::decide::{TrimLimits, TrimStep};
use super::examine::ExaminedPartition;
use crate::ages::TopicAgeSettings;
use crate::observe::state::{ClusterState, LogOffsets};
use crate::probation::watch::RAISE_MS;

/// The spec of a topic with `trim`, and what its manager knows of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrimmedTopic {
    pub policy: TrimPolicy,
    pub readers: ReadersPolicy,
    pub terms: TrimTerms,
    /// By declared reader and partition, the offset below which records arrived before its `behindAtMost`. A plan
    /// has none, and shows what goes once that time has passed.
    pub arrived: BTreeMap<String, Vec<i64>>,
    /// Whether the former limits have to return before a pass reaches an unread record.
    pub is_on_probation: bool,
}

/// What limits a trim beside its policy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrimTerms {
    /// Why nothing may be deleted, such as a pause.
    pub obstacle: Option<NotApplied>,
    /// The id that the resource has recorded for its topic.
    pub recorded_id: Option<String>,
    /// A `retention.ms` that another operator is about to apply.
    pub coming_retention_ms: Option<i64>,
    /// By partition, the offset below which a person has agreed to a single trim. Nothing else goes.
    pub confirmed: Option<BTreeMap<i32, i64>>,
}

/// What a resource says about the trim of its topic. A round is not sent once any of it has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrimSpec {
    pub policy: TrimPolicy,
    pub readers: ReadersPolicy,
    /// The id that the resource has recorded for its topic.
    pub recorded_id: Option<String>,
    /// A `retention.ms` that another operator is about to apply.
    pub coming_retention_ms: Option<i64>,
}

impl TrimmedTopic {
    /// One without an obstacle.
    pub fn new(policy: TrimPolicy, readers: ReadersPolicy) -> Self {
        Self {
            policy,
            readers,
            terms: TrimTerms::default(),
            arrived: BTreeMap::new(),
            is_on_probation: false,
        }
    }

    /// Returns the part that comes from the resource.
    pub(crate) fn spec(&self) -> TrimSpec {
        TrimSpec {
            policy: self.policy,
            readers: self.readers.clone(),
            recorded_id: self.terms.recorded_id.clone(),
            coming_retention_ms: self.terms.coming_retention_ms,
        }
    }

    /// The facts of deleting the records of each partition `below` an offset, by the positions of a poll.
    pub(crate) fn facts(&self, state: &ClusterState, topic: &Arc<str>, below: &BTreeMap<i32, i64>) -> Facts {
        let cuts = below.iter().map(|(&partition, &below)| {
            // No position lies within a log that is unknown.
            let log = state.offsets(topic, partition).unwrap_or(0..0);
            PartitionCut {
                partition,
                log_start: log.start,
                log_end: log.end,
                below,
            }
        });
        let mut facts = Facts::from(TrimFacts {
            topic,
            topic_id: state
                .metadata(topic)
                .map(|found| format_id(found.id))
                .unwrap_or_default(),
            trim: self.policy,
            policy: &self.readers,
            retention_ms: None,
            cuts: cuts.collect(),
            readers: &self.all_readers(state, topic, state.declared.get(topic)),
        });
        facts.readers.restores_table |= state.groups.is_table_source(topic);
        let obstacle = self.terms.obstacle.iter();
        facts
            .unknown
            .extend(obstacle.map(|obstacle| UnknownFact::Because(obstacle.reason, obstacle.message.clone())));
        if !state.groups.incomplete.is_empty() {
            facts.unknown.push(UnknownFact::Because(
                Reason::ReadersIncomplete,
                "readers may be missing".to_owned(),
            ));
        }
        let doubt = state.published.doubt(topic);
        facts
            .unknown
            .extend(doubt.map(|why| UnknownFact::Because(Reason::ReadersIncomplete, why)));
        facts
    }

    /// The readers of a poll, also those that are ignored or remembered, and the declared ones that were `located`.
    fn all_readers(
        &self,
        state: &ClusterState,
        topic: &Arc<str>,
        located: Option<&Result<Vec<Reader>, ClusterError>>,
    ) -> Vec<Reader> {
        let readers = state.discovered_readers_under(topic, &self.readers);
        let mut readers = state.before_skips(readers, topic, &self.readers);
        for (alias, partition) in state.mirrors.unproven(topic, &self.readers) {
            let is_it = |reader: &&mut Reader| reader.kind == ReaderKind::Mirror && *reader.name == *alias;
            let mirror = readers.iter_mut().find(is_it);
            if let Some(position) =
                mirror.and_then(|one| one.positions.get_mut(usize::try_from(partition).ok()?))
                && matches!(position.state, PositionState::At(_) | PositionState::Gone(_))
            {
                position.state = PositionState::Assigned;
            }
        }
        let located_readers = located.into_iter().flatten().flatten();
        readers.extend(located_readers.map(|reader| by_arrival(reader.clone(), &self.arrived)));
        readers
    }

    fn headroom_ms(&self, settings: &TopicAgeSettings) -> i64 {
        let headroom_ms = self.readers.headroom_ms.unwrap_or(settings.headroom_ms);
        if Defence::Margin.is_removed() {
            0
        } else {
            headroom_ms.max(0)
        }
    }

    pub(crate) fn window_ms(&self, settings: &TopicAgeSettings) -> i64 {
        self.policy.window_ms(self.headroom_ms(settings))
    }

    pub(crate) fn limits(&self, settings: &TopicAgeSettings, now_ms: i64) -> TrimLimits {
        let coming = self.terms.coming_retention_ms.filter(|ms| *ms >= 0);
        let retention_ms = settings.retention_ms().into_iter().chain(coming).min();
        // Trim may take the record at which a pass stops, and the former limits then need time to return.
        let raise_ms = retention_ms
            .filter(|_| self.is_on_probation)
            .map(|ms| (2 * RAISE_MS).min(ms / 2));
        let later_ms = now_ms.saturating_add(self.headroom_ms(settings).max(raise_ms.unwrap_or(0)));
        TrimLimits {
            young_from_ms: now_ms.saturating_sub(self.policy.older_than_ms),
            future_from_ms: now_ms.saturating_add(CLOCK_TOLERANCE_MS),
            kept_from_ms: retention_ms.map(|ms| later_ms.saturating_sub(ms)),
            tiered: settings.brokers.iter().any(|broker| broker.tiered),
        }
    }

    /// Why these settings, or the lack of them, allow no trim.
    pub(crate) fn refused_by(
        &self,
        settings: Result<&TopicAgeSettings, &ClusterError>,
    ) -> Option<NotApplied> {
        let unknown = |whose: &str, error: &ClusterError| {
            let cause = format!("the settings of {whose} cannot be read: {error}");
            Some(NotApplied::new(error.reason(), cause))
        };
        let settings = match settings {
            Ok(settings) => settings,
            Err(error) => return unknown("the topic", error),
        };
        let mut brokers = settings.brokers.iter();
        let invalid = brokers.find_map(|broker| {
            trim::validate(
                self.policy,
                Some(broker.retention_ms),
                Some(broker.cleanup_policy),
            )
            .err()
        });
        if let Some(invalid) = invalid.or(trim::check_min_age(self.policy, &self.readers).err()) {
            return Some(NotApplied::new(Reason::Invalid, invalid.to_string()));
        }
        let (broker, error) = settings.silent.as_ref().filter(|_| settings.inherits_retention)?;
        unknown(
            &format!("broker {broker}, whose default of retention.ms applies,"),
            error,
        )
    }
}

/// The readers and logs of a topic in one poll.
#[derive(Debug)]
pub(crate) struct TrimReaders<'a> {
    pub topic: &'a Arc<str>,
    pub state: &'a ClusterState,
    pub trimmed: &'a TrimmedTopic,
    pub counted: Vec<CountedReader>,
    /// Why the declared readers are not among them.
    not_located: Option<&'a ClusterError>,
}

impl<'a> TrimReaders<'a> {
    pub fn new(state: &'a ClusterState, topic: &'a Arc<str>, trimmed: &'a TrimmedTopic) -> Self {
        Self::with_located(state, topic, trimmed, state.declared.get(topic))
    }

    /// Takes the positions of the declared readers from `located` instead of the poll.
    pub(crate) fn with_located(
        state: &'a ClusterState,
        topic: &'a Arc<str>,
        trimmed: &'a TrimmedTopic,
        located: Option<&'a Result<Vec<Reader>, ClusterError>>,
    ) -> Self {
        Self {
            topic,
            state,
            trimmed,
            counted: counted_readers(
                trimmed.all_readers(state, topic, located),
                &state.marking_published(topic, &trimmed.readers),
            ),
            not_located: located.and_then(|located| located.as_ref().err()),
        }
    }

    /// Each partition with its log, or why that is unknown.
    pub fn logs(&self) -> Vec<(i32, Result<LogOffsets, ClusterError>)> {
        let keys = self.state.partitions_of(self.topic);
        keys.map(|key| (key.partition, self.state.log_or_error(&key)))
            .collect()
    }

    /// The least position on a partition whose log ends at `end`. It is 0 where one is unknown, no reader starts trim, or a
    /// published rule may be missing.
    pub fn least(&self, partition: i32, end: i64) -> i64 {
        if self.state.published.doubt(self.topic).is_some() {
            return 0;
        }
        let (mut least, mut is_started) = (i64::MAX, false);
        for counted in &self.counted {
            if let Some(position) = counted.counted_position(partition, end) {
                least = least.min(position.next_offset(0));
                is_started |= counted.is_lasting();
            }
        }
        if is_started { least } else { 0 }
    }

    /// What stands in the way, as far as a poll shows. `of_clock` is why the wall clock is not trusted.
    pub(crate) fn obstacle(&self, of_clock: Option<NotApplied>) -> Option<NotApplied> {
        let of_manager = self.trimmed.terms.obstacle.clone();
        let obstacle = of_manager.or_else(|| self.identity_obstacle());
        obstacle.or(of_clock).or_else(|| self.incomplete())
    }

    /// Why the topic may be another one than the resource means.
    fn identity_obstacle(&self) -> Option<NotApplied> {
        let (reason, cause) = match self.state.topics.get(self.topic) {
            None => (
                Reason::Progressing,
                "the topic has not been polled yet".to_owned(),
            ),
            Some(Err(_)) if self.state.lacks(self.topic) => {
                (Reason::TopicMissing, "the topic does not exist".to_owned())
            }
            Some(Err(error)) => (error.reason(), format!("the topic cannot be described: {error}")),
            Some(Ok(metadata)) if metadata.id.is_nil() => {
                let cause = "the cluster has no topic ids, so another topic of this name could be trimmed";
                (Reason::Unsupported, cause.to_owned())
            }
            Some(Ok(metadata)) => {
                let id = format_id(metadata.id);
                let other_id = self
                    .trimmed
                    .terms
                    .recorded_id
                    .as_ref()
                    .filter(|known| **known != id)?;
                let recorded = text::name(other_id);
                let cause = format!("the topic has the id {id}, and its resource has recorded {recorded}");
                (Reason::IdentityMismatch, cause)
            }
        };
        Some(NotApplied::new(reason, cause))
    }

    /// Why a reader may be missing.
    pub fn incomplete(&self) -> Option<NotApplied> {
        let incomplete = |cause: String| Some(NotApplied::new(Reason::ReadersIncomplete, cause));
        if let Some(why) = self.state.groups.incomplete.first() {
            return incomplete(format!("readers may be missing: {why}"));
        }
        if let Some(mirror) = self.state.mirrors.unread(&self.trimmed.readers).next() {
            return incomplete(mirror.to_string());
        }
        if let Some(doubt) = self.state.published.doubt(self.topic) {
            return incomplete(doubt);
        }
        let is_located = |name: &str| {
            let mut readers = self.counted.iter().map(|counted| &counted.reader);
            readers.any(|reader| reader.kind == ReaderKind::Declared && *reader.name == *name)
        };
        let missing = self
            .trimmed
            .readers
            .declared
            .iter()
            .find(|reader| !is_located(&reader.name))?;
        let why = self
            .not_located
            .map_or_else(|| "it has not been polled yet".to_owned(), ToString::to_string);
        incomplete(format!(
            "the position of declared reader {} is unknown: {why}",
            text::name(&missing.name)
        ))
    }

    /// What is kept for whom on a partition, by the present positions and by what was last `examined` of it.
    pub fn finding(
        &self,
        partition: i32,
        log: LogOffsets,
        examined: Option<&ExaminedPartition>,
    ) -> PartitionFinding {
        let LogOffsets {
            log_start,
            high_watermark,
        } = log;
        let floor = examined.map_or(log_start, |found| found.floor.min(high_watermark).max(log_start));
        // Where sizes are hidden, a record counts as one byte.
        let record_bytes = examined
            .and_then(|found| found.record_bytes)
            .map_or(1.0, |bytes| bytes.max(1.0));
        let bytes = |from: i64, to: i64| (to.saturating_sub(from).max(0) as f64 * record_bytes) as i64;
        let readers = self.counted.iter().filter_map(|counted| {
            let position = counted.counted_position(partition, high_watermark)?;
            Some(ReaderFinding {
                kind: counted.reader.kind,
                name: counted.reader.name.to_string(),
                starts_trim: counted.is_lasting(),
                is_gone: counted.reader.position(partition).is_gone() && counted.reader.is_gone(),
                kept_bytes: bytes(position.next_offset(log_start), floor),
                unknown: position.why_unknown().filter(|_| log_start < high_watermark),
            })
        });
        let start_after = match examined.map(|found| found.step) {
            Some(TrimStep::LeaveAlone(_)) => log_start,
            _ => self.least(partition, high_watermark).clamp(log_start, floor),
        };
        PartitionFinding {
            trim: PartitionTrim {
                partition,
                log_start,
                start_after,
                bytes: bytes(log_start, start_after),
                floor_offset: floor,
                kept_bytes: bytes(start_after, floor),
            },
            readers: readers.collect(),
        }
    }
}

/// A declared reader has read only what is known to have arrived long enough ago.
fn by_arrival(mut reader: Reader, arrived: &BTreeMap<String, Vec<i64>>) -> Reader {
    if let Some(arrived) = arrived.get(&*reader.name) {
        for (partition, position) in reader.positions.iter_mut().enumerate() {
            if let PositionState::At(offset) = &mut position.state {
                *offset = arrived.get(partition).map_or(0, |end| *end.min(offset));
            }
        }
    }
    reader
}
