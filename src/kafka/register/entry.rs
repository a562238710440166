//! The records of the register. Any client may have written one, so each is validated. Unknown fields are skipped,
//! because a later release may add some.
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidemark_core::contract::DeclaredReader;
use tidemark_core::keys::effects::{is_deciding, rank};
use tidemark_core::names;
use tidemark_core::probation::Probation;
use tidemark_core::remembered::{CommitState, GroupTimes, Remembered};
use tidemark_core::settings::Overrides;
use tidemark_core::survey::{DeclaredSpec, ManagedBy};
use tidemark_core::telemetry::text;

pub(crate) const MAX_VALUE_BYTES: usize = 512 << 10;
const MAX_WRITER_ID_BYTES: usize = 64;
/// Of a name or a path.
const MAX_TEXT_BYTES: usize = 4_096;
/// The entries of a list of readers.
const MAX_LISTED: usize = 4_096;
/// Each declared reader costs a request.
const MAX_DECLARED: usize = 64;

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
    /// It says nothing about another topic of the same name.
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
    /// It applies to the commits in `readers` alone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commit_last_read: Vec<String>,
    /// The readers that are gone, and those that have stopped, whose offsets may expire while no writer runs.
    #[serde(default)]
    pub readers: Remembered,
    /// Plans go by it, and a successor without a state of its own inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<Box<Probation<Overrides>>>,
}

impl TopicEntry {
    pub(crate) fn parse(value: &[u8]) -> Option<Self> {
        if value.len() > MAX_VALUE_BYTES {
            return None;
        }
        let mut entry: Self = serde_json::from_slice(value).ok().filter(Self::is_valid)?;
        entry.writer = text::name(&entry.writer);
        // These names are only ever shown.
        for reader in &mut entry.declared {
            reader.name = text::name(&reader.name);
        }
        entry.spec.partition_config.clear();
        entry.spec.blocked_keys.retain(|key| is_deciding(key));
        entry.spec.config.retain(|key, _| is_deciding(key));
        for value in entry.spec.config.values_mut() {
            *value = text::name(value);
        }
        entry.readers = published_readers(&entry.readers);
        Some(entry)
    }

    fn is_valid(&self) -> bool {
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
            self.commit_last_read.len(),
            readers.uncommitted.len(),
            readers.skipped.len(),
            bounded.sum(),
        ];
        texts.all(|text| text.len() <= MAX_TEXT_BYTES)
            && lists.into_iter().all(|length| length <= MAX_LISTED)
            && self.declared.len() <= MAX_DECLARED
            && self.min_age_ms.is_none_or(|ms| ms > 0)
            && self.trim_older_than_ms.is_none_or(|ms| ms >= 0)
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
    pub(crate) fn commits(&self) -> usize {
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
