//! The records of the register. Any client may have written one, so each is validated. Unknown fields are skipped,
//! because a later release may add some.
use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tidemark_core::contract::{DeclaredReader, ReadersPolicy};
use tidemark_core::keys::effects::{is_deciding, rank};
use tidemark_core::names;
use tidemark_core::probation::Probation;
use tidemark_core::remembered::{CommitState, GroupTimes, Remembered};
use tidemark_core::settings::Overrides;
use tidemark_core::survey::{DeclaredSpec, ManagedBy};
use tidemark_core::text;

use super::contents::{MAX_BYTES, shown};

const MAX_VALUE_BYTES: usize = 512 << 10;
const MAX_WRITER_ID_BYTES: usize = 64;
/// The longest name or path, in bytes.
const MAX_TEXT_BYTES: usize = 4_096;
/// The entries of a list of readers.
const MAX_LISTED: usize = 4_096;
/// Each declared reader costs a request.
const MAX_DECLARED: usize = 64;
/// Each pattern is tried on each group. A Topic has at most a quarter of these.
const MAX_PATTERNS: usize = 1_024;
/// The commits that the readers of an entry may stand for, and what each takes when it is restored, bytes.
const MAX_COMMITS: usize = 1 << 20;
const COMMIT_BYTES: usize = 32;
/// The most writers whose entries count on one topic.
pub(crate) const MAX_WRITERS: usize = 16;

/// Why an entry does not count in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flaw {
    NotUnderstood,
    TooLarge,
    OverBudget,
    TooManyWriters,
}

/// What the register has, as the end of a sentence.
impl fmt::Display for Flaw {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotUnderstood => write!(
                formatter,
                "an entry that is invalid, or of a later release of Tidemark"
            ),
            Self::TooLarge => write!(
                formatter,
                "an entry beyond the limit of {}, {MAX_LISTED} groups, {MAX_DECLARED} declared readers or {MAX_COMMITS} commits",
                shown(MAX_VALUE_BYTES)
            ),
            Self::OverBudget => write!(
                formatter,
                "an entry beyond the memory limit of {} for all entries",
                shown(MAX_BYTES)
            ),
            Self::TooManyWriters => write!(
                formatter,
                "entries of more writers than the limit of {MAX_WRITERS}"
            ),
        }
    }
}

/// `TOPIC/WRITER`, and `/WRITER` for a heartbeat. So no writer has a key of another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    /// Empty for a heartbeat.
    pub topic: String,
    pub writer: String,
}

impl Key {
    pub fn entry(topic: &str, writer: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            writer: writer.to_owned(),
        }
    }

    pub fn heartbeat(writer: &str) -> Self {
        Self::entry("", writer)
    }

    pub fn is_heartbeat(&self) -> bool {
        self.topic.is_empty()
    }

    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let (topic, writer) = str::from_utf8(bytes).ok()?.split_once('/')?;
        let is_topic = topic.is_empty() || names::check(topic).is_ok();
        (is_topic && (1..=MAX_WRITER_ID_BYTES).contains(&writer.len())).then(|| Self::entry(topic, writer))
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        format!("{}/{}", self.topic, self.writer).into_bytes()
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Heartbeat {
    /// By the writer's clock, ms since 1970.
    pub at_ms: i64,
}

/// What one writer publishes of one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicEntry {
    /// An entry says nothing about another topic of the same name.
    pub topic_id: String,
    /// The process that has written it, in words.
    pub writer: String,
    pub resource: ManagedBy,
    /// What an edit of the resource has to fit.
    #[serde(default)]
    pub spec: DeclaredSpec,
    /// The settings that the resource has set, and so sets back.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub owned_keys: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim_older_than_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_age_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub required: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declared: Vec<DeclaredReader>,
    /// This list applies to the commits in `readers` alone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commit_last_read: Vec<String>,
    /// The readers that are gone, and those that have stopped, whose offsets may expire while no writer runs.
    #[serde(default)]
    pub readers: Remembered,
    /// Plans go by it, and a successor without a state of its own inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<Box<Probation<Overrides>>>,
    /// Whether its writer does not manage the topic, and so says nothing of its readers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rules_only: bool,
}

/// The fields of an entry that every release writes alike.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PlainFields {
    topic_id: String,
    writer: String,
    resource: ManagedBy,
    min_age_ms: Option<i64>,
    #[serde(default)]
    required: Vec<String>,
}

impl TopicEntry {
    /// An entry with nothing but the rules of a policy.
    pub(crate) fn of_rules(
        topic_id: String,
        writer: String,
        resource: ManagedBy,
        policy: &ReadersPolicy,
    ) -> Self {
        Self {
            topic_id,
            writer,
            resource,
            spec: DeclaredSpec::default(),
            owned_keys: BTreeSet::new(),
            trim_older_than_ms: None,
            min_age_ms: policy.min_age_ms,
            required: policy.required.clone(),
            declared: policy.declared.clone(),
            commit_last_read: Vec::new(),
            readers: Remembered::default(),
            probation: None,
            is_rules_only: true,
        }
    }

    /// See [`ReadersPolicy::rules`].
    pub fn rules(&self) -> ReadersPolicy {
        ReadersPolicy {
            min_age_ms: self.min_age_ms,
            required: self.required.clone(),
            declared: self.declared.clone(),
            ..ReadersPolicy::default()
        }
    }

    pub(crate) fn with_rules(self, policy: &ReadersPolicy) -> Self {
        Self {
            min_age_ms: policy.min_age_ms,
            required: policy.required.clone(),
            declared: policy.declared.clone(),
            ..self
        }
    }

    /// Whether it has something that no manifest says, and that only a manager can have seen.
    pub(crate) fn has_history(&self) -> bool {
        self.readers.has_positions()
            || !self.readers.uncommitted.is_empty()
            || !self.readers.skipped.is_empty()
            || !self.spec.spent_acceptances.is_empty()
            || self.probation.is_some()
    }

    /// An entry that is too large would make its whole batch fail. It loses its probation first, and then its readers,
    /// which a field of the wrong type stands for, so that it is not taken for whole.
    pub(crate) fn encoded(&self) -> Vec<u8> {
        let fitting =
            |value: serde_json::Result<Vec<u8>>| value.ok().filter(|value| value.len() <= MAX_VALUE_BYTES);
        let without_probation = || Self {
            probation: None,
            ..self.clone()
        };
        let in_part = || {
            serde_json::json!({"topicId": self.topic_id, "writer": self.writer, "resource": self.resource,
                "minAgeMs": self.min_age_ms, "readers": "too large"})
        };
        fitting(serde_json::to_vec(self))
            .or_else(|| fitting(serde_json::to_vec(&without_probation())))
            .unwrap_or_else(|| in_part().to_string().into_bytes())
    }

    /// What is understood of the value of a record, and why that is not all.
    pub(crate) fn parse(value: &[u8]) -> (Option<Self>, Option<Flaw>) {
        if value.len() > MAX_VALUE_BYTES {
            return (None, Some(Flaw::TooLarge));
        }
        let whole = serde_json::from_slice::<Self>(value).map_err(|_| Flaw::NotUnderstood);
        match whole.and_then(Self::checked) {
            Ok(entry) => (Some(entry), None),
            Err(flaw) => (Self::parse_plain_fields(value), Some(flaw)),
        }
    }

    fn parse_plain_fields(value: &[u8]) -> Option<Self> {
        let mut fields: PlainFields = serde_json::from_slice(value).ok()?;
        fields.required.truncate(MAX_LISTED);
        fields.required.shrink_to_fit();
        let entry = Self {
            min_age_ms: fields.min_age_ms,
            required: fields.required,
            ..Self::of_rules(
                fields.topic_id,
                fields.writer,
                fields.resource,
                &ReadersPolicy::default(),
            )
        };
        entry.checked().ok()
    }

    /// The entry with its texts fit to be shown, and without what counts for nothing.
    fn checked(mut self) -> Result<Self, Flaw> {
        if !self.is_within_limits() {
            return Err(Flaw::TooLarge);
        }
        if self.min_age_ms.is_some_and(|ms| ms <= 0) || self.trim_older_than_ms.is_some_and(|ms| ms < 0) {
            return Err(Flaw::NotUnderstood);
        }
        self.writer = text::name(&self.writer);
        // These names are only ever shown.
        for reader in &mut self.declared {
            reader.name = text::name(&reader.name);
        }
        self.spec.partition_config = Vec::new();
        self.spec.blocked_keys.retain(|key| is_deciding(key));
        self.spec.config.retain(|key, _| is_deciding(key));
        for value in self.spec.config.values_mut() {
            *value = text::name(value);
        }
        self.readers = published_readers(&self.readers);
        Ok(self)
    }

    fn is_within_limits(&self) -> bool {
        let ManagedBy {
            namespace,
            name,
            directory,
            ..
        } = &self.resource;
        let mut texts = [&self.writer, namespace, name].into_iter().chain(directory);
        let readers = &self.readers;
        let bounded = readers.position_bounds.iter().map(|bounds| bounds.groups.len());
        let lists = [
            self.spec.spent_acceptances.len(),
            readers.positions.len(),
            self.required.len(),
            readers.uncommitted.len(),
            readers.skipped.len(),
            readers.departures.len(),
            bounded.sum(),
        ];
        texts.all(|text| text.len() <= MAX_TEXT_BYTES)
            && lists.into_iter().all(|length| length <= MAX_LISTED)
            && self.declared.len() <= MAX_DECLARED
            && self.commit_last_read.len() <= MAX_PATTERNS
            && self.commits() < MAX_COMMITS
    }

    /// The memory that it takes beside the characters of its texts, also for its commits once they are restored.
    pub(crate) fn bytes_beside_texts(&self) -> usize {
        /// What the allocator adds to a text or a list, and the least that a map takes.
        const OVERHEAD: usize = 16;
        const MAP_BYTES: usize = 640;
        fn list<T>(items: &Vec<T>) -> usize {
            items.capacity() * size_of::<T>() + items.len() * OVERHEAD
        }
        let map = |length: usize| length.min(1) * MAP_BYTES + length * 8 * OVERHEAD;
        let (spec, readers) = (&self.spec, &self.readers);
        let bounds = readers.position_bounds.iter();
        let bounds = bounds.map(|bounds| {
            list(&bounds.groups) + list(&bounds.least) + list(&bounds.spreads) + list(&bounds.lags)
        });
        let uncommitted = readers.uncommitted.iter().map(|reader| list(&reader.positions));
        let probation = self.probation.iter().map(|probation| {
            let former = probation
                .lowerings
                .iter()
                .map(|lowering| map(lowering.former.len()));
            let marks = probation.readers.iter().map(|reader| list(&reader.read_to));
            let declared = probation
                .failure
                .iter()
                .map(|failure| map(failure.declared.len()));
            list(&probation.lowerings)
                + list(&probation.readers)
                + former.chain(marks).chain(declared).sum::<usize>()
        });
        let own = [
            size_of::<Self>(),
            map(spec.config.len()),
            list(&spec.blocked_keys),
            list(&spec.spent_acceptances),
            map(self.owned_keys.len()) / 2,
            list(&self.required),
            list(&self.declared),
            list(&self.commit_last_read),
            list(&readers.positions),
            list(&readers.position_bounds),
            list(&readers.leader_epochs),
            list(&readers.group_times),
            list(&readers.uncommitted),
            list(&readers.skipped),
            list(&readers.departures),
            self.commits() * COMMIT_BYTES,
        ];
        own.into_iter()
            .chain(bounds)
            .chain(uncommitted)
            .chain(probation)
            .sum()
    }

    /// Its probation, unless that is over or no manager could have made it.
    pub(crate) fn probation_at(&self, now_ms: i64) -> Option<Probation<Overrides>> {
        let mut probation = self
            .probation
            .as_deref()
            .filter(|one| one.is_plausible(now_ms))?
            .clone();
        probation.expire(now_ms);
        for lowering in &mut probation.lowerings {
            lowering.former.retain(|key, value| rank(key, value).is_some());
        }
        (!probation.is_empty()).then_some(probation)
    }

    /// The number of commits that its readers stand for. A few bytes of bounds can stand for any number.
    fn commits(&self) -> usize {
        let bounds = self.readers.position_bounds.iter();
        let runs = bounds
            .flat_map(|bounds| &bounds.groups)
            .flat_map(|group| group.partitions.split(','));
        let length = |run: &str| {
            let (first, last) = run.split_once('-')?;
            usize::try_from(last.parse::<i32>().ok()?.abs_diff(first.parse().ok()?)).ok()
        };
        runs.fold(self.readers.positions.len(), |sum, run| {
            sum.saturating_add(length(run).unwrap_or(0)).saturating_add(1)
        })
    }
}

/// The part of what is `stored` of a topic that counts for others. It has no time that advances while nothing happens.
pub(crate) fn published_readers(stored: &Remembered) -> Remembered {
    let mut readers = Remembered::default().with_positions_of(stored.clone());
    readers.retain_positions(|state| state != CommitState::Released);
    let vanished = stored.vanished_groups();
    let times = stored.group_times.iter().map(|times| GroupTimes {
        name: times.name.clone(),
        last_seen_ms: times
            .last_seen_ms
            .filter(|_| vanished.contains(times.name.as_str())),
        committed_after_ms: None,
        renewed_after_ms: None,
        has_come_back: times.has_come_back,
        is_inherited: false,
    });
    readers.group_times = times
        .filter(|times| times.last_seen_ms.is_some() || times.has_come_back)
        .collect();
    if !readers.has_positions() {
        (readers.partitions, readers.leader_epochs) = (None, Vec::new());
    }
    // The entry has it.
    readers.topic_id = None;
    readers
}
