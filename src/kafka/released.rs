//! What release 0.1.0 offered to programs, and the product does not use. It is in this crate because it adds
//! methods to types of it.
mod changing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Serialize, Serializer};
use tidemark_core::contract::{
    DesiredTopic, NotApplied, OnLoss, Outcome, ReaderKind, ReadersPolicy, SettingChange, Verdict,
};
use tidemark_core::decision::Fate;
use tidemark_core::reason::Reason;
use tidemark_core::retention::is_lower;
use tidemark_core::settings::Overrides;
use tidemark_core::survey::{
    OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits, Survey, TopicSurvey,
    UnknownCause,
};

use crate::check::lowering::{Lowering, ReplicaSettings};
use crate::check::plan::{can_clamp, mark_clamped};
use crate::check::tightening::Tightening;
use crate::client::{ClusterClient, ClusterError};
use crate::exporter::metrics::ClusterMetrics;
use crate::observe::settings::ClusterSettings;
use crate::observe::snapshot::Snapshot;
use crate::observe::state::ClusterState;
use crate::outside::lowered_defaults;
use crate::survey::{SurveyDepth, SurveyRequest, Surveyor};

/// The settings that decide what is deleted by age and size.
pub const DELETING_KEYS: [&str; 9] = [
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "segment.ms",
    "segment.bytes",
    "internal.segment.bytes",
    "max.compaction.lag.ms",
    "message.timestamp.type",
    "remote.storage.enable",
];

/// A topic whose limits were lowered between two polls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lowered {
    /// Its name.
    pub topic: Arc<str>,
    /// Its own values before, and the former default of a limit that the brokers lowered.
    pub before: Overrides,
    /// Its own values now.
    pub now: Overrides,
}

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaderLag {
    /// The topic.
    #[serde(serialize_with = "text")]
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// Where the reader is known from.
    pub kind: ReaderKind,
    /// The group.
    #[serde(serialize_with = "text")]
    pub reader: Arc<str>,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// The first offset that is left.
    pub log_start: i64,
    /// Records between its position and the high watermark; the whole log without a position.
    pub lag: i64,
    /// How old the next record is by its batch's largest timestamp, ms; absent with nothing unread, or where
    /// that has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_record_age_ms: Option<i64>,
    /// How long the next record stays under both limits, ms: 0 where it may go with the next pass. Absent with
    /// nothing unread, or where no limit will delete it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before `retention.bytes` takes the next record, estimated by the average
    /// size of a record. Absent with nothing unread, or where size deletes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_bytes: Option<i64>,
    /// What deletes records of the topic; `None` where that cannot be read.
    #[serde(skip)]
    pub limits: Option<RetentionLimits>,
}

fn text<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

/// Reads the lags of a cluster again and again. It remembers what it has fetched, so a reader that does not
/// move costs no fetch.
#[derive(Debug)]
pub struct LagPoller {
    surveyor: Surveyor,
    max_fetches: usize,
    settings: Arc<ClusterSettings>,
}

/// What one poll found.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lags {
    /// Every reader, by topic and partition.
    pub readers: Vec<ReaderLag>,
    /// Topics whose limits are lower than at the poll before.
    pub lowered: Vec<Lowered>,
    /// What could not be read, so that a reader or its headroom may be missing.
    pub problems: Vec<String>,
}

impl LagPoller {
    /// Fetches from `most_fetches` positions in a poll at most. An earlier record of the partition stands for
    /// those that are left out.
    pub fn new(most_fetches: usize) -> Self {
        Self {
            surveyor: Surveyor::default(),
            max_fetches: most_fetches,
            settings: Arc::default(),
        }
    }

    /// The lag of every reader in `state`, and of the groups that are `required` on a topic, known or not.
    ///
    /// # Errors
    /// When the limits of topics cannot be read.
    pub async fn poll(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
        required: impl Fn(&str) -> Vec<String>,
        now_ms: i64,
    ) -> Result<Lags, ClusterError> {
        let policy = move |topic: &str| ReadersPolicy {
            required: required(topic),
            ..ReadersPolicy::default()
        };
        let now = Snapshot::read(client, Arc::new(state.clone()), &BTreeSet::new(), &self.settings).await?;
        let request = SurveyRequest {
            max_fetches: self.max_fetches,
            ..SurveyRequest::new(SurveyDepth::Readers, now_ms)
        };
        let survey = self.surveyor.survey(client, &now, &request, policy).await;
        let before = std::mem::replace(&mut self.settings, now.settings);
        let topics = state.topics.keys();
        Ok(Lags {
            readers: survey.topics.iter().flat_map(lags).collect(),
            lowered: topics
                .filter_map(|topic| lowered(topic, &before, &self.settings))
                .collect(),
            problems: survey.all_problems(),
        })
    }
}

fn lowered(topic: &Arc<str>, before: &ClusterSettings, now: &ClusterSettings) -> Option<Lowered> {
    let before = before.for_topic(topic).ok()?;
    let now = now.for_topic(topic).ok()?;
    Tightening::between(before, now).ok()??;
    let mut former = lowered_defaults(before, now).unwrap_or_default().former;
    former.extend(Overrides::clone(&before.overrides()));
    Some(Lowered {
        topic: Arc::clone(topic),
        before: former,
        now: Overrides::clone(&now.overrides()),
    })
}

/// The readers on each partition whose offsets are known.
fn lags(topic: &TopicSurvey) -> Vec<ReaderLag> {
    let name: Arc<str> = Arc::from(topic.name.as_str());
    let mut lags = Vec::new();
    for reader in &topic.readers {
        let group: Arc<str> = Arc::from(reader.name.as_str());
        lags.extend(reader.positions.iter().filter_map(|one| {
            Some(ReaderLag {
                topic: Arc::clone(&name),
                partition: one.partition,
                kind: reader.kind,
                reader: Arc::clone(&group),
                position: one.position,
                log_start: topic.partition(one.partition)?.offsets.as_ref().ok()?.log_start,
                lag: one.unread,
                next_record_age_ms: one.expiring_age_ms(),
                headroom_ms: one.headroom_ms,
                headroom_bytes: one.headroom_bytes,
                limits: topic.limits,
            })
        }));
    }
    lags.sort_by_key(|lag| lag.partition);
    lags
}

/// The survey that has these `lags` on the topics of `state`.
fn as_survey(state: &ClusterState, mut lags: Vec<ReaderLag>) -> Survey {
    let mut topics: BTreeMap<&str, TopicSurvey> = BTreeMap::new();
    for name in state.topics.keys() {
        let partitions = state.logs_of(name).into_iter().map(|(partition, log)| {
            let offsets = OffsetSpan {
                log_start: log.log_start,
                high_watermark: log.high_watermark,
            };
            PartitionSurvey::new(partition, Ok(offsets))
        });
        let topic = topics.entry(name).or_insert(TopicSurvey::new(name));
        topic.partitions = partitions.collect();
    }
    let reader = |lag: &ReaderLag| (Arc::clone(&lag.topic), lag.kind, Arc::clone(&lag.reader));
    lags.sort_by_key(reader);
    for of_reader in lags.chunk_by(|one, other| reader(one) == reader(other)) {
        let first = &of_reader[0];
        let Some(topic) = topics.get_mut(&*first.topic) else {
            continue;
        };
        topic.limits = first.limits;
        let positions = of_reader.iter().map(ReaderLag::surveyed).collect();
        topic
            .readers
            .push(ReaderSurvey::new(first.kind, &first.reader, positions));
    }
    Survey {
        topics: topics.into_values().collect(),
        incomplete: state.groups.incomplete.iter().map(ToString::to_string).collect(),
        ..Survey::default()
    }
}

impl ReaderLag {
    fn surveyed(&self) -> PositionSurvey {
        let unknown = match self.limits {
            _ if self.lag == 0 => None,
            None => Some(UnknownCause::Limits(String::new())),
            Some(_) if self.next_record_age_ms.is_none() => Some(UnknownCause::NextRecord(String::new())),
            Some(limits) if limits.size_bytes.is_some() && self.headroom_bytes.is_none() => {
                Some(UnknownCause::Size(String::new()))
            }
            Some(_) => None,
        };
        PositionSurvey {
            partition: self.partition,
            position: self.position,
            lag: (self.position.is_some() || self.lag == 0).then_some(self.lag),
            unread: self.lag,
            behind_ms: self.next_record_age_ms,
            headroom_ms: self.headroom_ms,
            headroom_bytes: self.headroom_bytes,
            lost: self
                .position
                .map_or(0, |next| self.log_start.saturating_sub(next).max(0)),
            unknown: unknown.into_iter().collect(),
            ..PositionSurvey::default()
        }
    }
}

impl ClusterMetrics {
    /// A poll found these readers.
    pub fn polled(&self, state: &ClusterState, readers: Vec<ReaderLag>) {
        let mut survey = as_survey(state, readers);
        survey.losses = self.polled.lock().losses.observe(&survey);
        // Without a time and the age of a record, a loss cannot be told from a client's deletion.
        survey.losses.retain(|loss| loss.certain);
        self.surveyed(survey, &Default::default());
    }
}

impl Lowering {
    /// Compares the settings before and after a change on each broker that holds a replica; `None` where it
    /// deletes nothing sooner on any of them.
    pub fn of(brokers: &[(ReplicaSettings, ReplicaSettings)]) -> Option<Self> {
        let lowers = brokers.iter().any(|(before, after)| {
            is_lower(after.rules.age_limit_ms(), before.rules.age_limit_ms())
                || is_lower(after.rules.size_limit_bytes(), before.rules.size_limit_bytes())
                || after.rules.rolls_sooner_than(&before.rules)
        });
        Some(Self::limits(brokers)).filter(|limits| lowers || limits.adds_compaction || limits.drops_remote)
    }
}

/// The verdict of [`check`](crate::check()) on the settings of `desired`, with what else an apply would report.
pub fn as_applied(mut verdict: Verdict, desired: &DesiredTopic) -> Verdict {
    let count = verdict.partition_count;
    if let Some(declared) = desired.partitions.filter(|declared| *declared != count) {
        verdict = verdict.with_changes(vec![SettingChange {
            key: "partitions".to_owned(),
            partition: None,
            from: count.to_string(),
            to: declared.to_string(),
        }]);
    }
    if can_clamp(&verdict) && desired.readers.on_loss == OnLoss::Clamp {
        mark_clamped(&mut verdict, Fate::WouldBeClamped);
    } else if verdict.verdict != Outcome::Refused
        && let Some(part) = partition_decrease(desired.partitions.unwrap_or(count), count)
    {
        verdict.refuse(part.reason, part.message);
    }
    verdict
}

/// Why a topic of `count` partitions cannot have the `declared` number; `None` if it can.
pub fn partition_decrease(declared: i32, count: i32) -> Option<NotApplied> {
    let message =
        format!("{declared} partitions are declared, the topic has {count}: partitions cannot be removed");
    (declared < count).then(|| NotApplied::new(Reason::PartitionDecrease, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::bounds::tests::settings;

    const HOUR: i64 = 3_600_000;

    fn lowering(before: ReplicaSettings, after: ReplicaSettings) -> Option<Lowering> {
        Lowering::of(&[(before, after)])
    }

    #[test]
    fn a_tighter_limit_is_a_lowering_and_a_looser_one_is_none() {
        let (day, hour) = (settings(24 * HOUR, -1), settings(HOUR, -1));
        assert_eq!(
            lowering(day, hour).and_then(|found| found.age_limit_ms),
            Some(HOUR)
        );
        assert_eq!(lowering(hour, day), None);
        assert_eq!(lowering(day, day), None);
        assert_eq!(lowering(day, settings(-1, -1)), None);
        assert!(lowering(settings(-1, -1), day).is_some());
        assert!(lowering(settings(-1, 100), settings(-1, 99)).is_some());
    }

    #[test]
    fn one_limit_up_and_one_down_is_a_lowering_checked_with_both() {
        let found = lowering(settings(HOUR, -1), settings(24 * HOUR, 1_000)).unwrap();
        assert_eq!(
            (found.age_limit_ms, found.size_limit_bytes),
            (Some(24 * HOUR), Some(1_000))
        );
    }

    #[test]
    fn one_broker_with_a_lower_default_is_enough() {
        let overridden = settings(24 * HOUR, -1);
        let unset = [
            (overridden, settings(168 * HOUR, -1)),
            (overridden, settings(12 * HOUR, -1)),
        ];
        assert_eq!(Lowering::of(&unset[..1]), None);
        let found = Lowering::of(&unset).and_then(|found| found.age_limit_ms);
        assert_eq!(found, Some(12 * HOUR));
    }

    #[test]
    fn segments_that_close_sooner_are_a_lowering() {
        let before = settings(HOUR, -1);
        let mut after = before;
        after.rules.segment_ms = HOUR;
        assert!(lowering(before, after).is_some());
        assert_eq!(lowering(after, before), None);
        after = before;
        after.rules.segment_bytes = 1 << 20;
        assert!(lowering(before, after).is_some());
    }

    #[test]
    fn the_policies_and_remote_storage_count() {
        let deletes = settings(HOUR, -1);
        let mut compacts = deletes;
        (compacts.rules.delete, compacts.compact) = (false, true);
        let adds_delete = lowering(compacts, deletes).unwrap();
        assert_eq!(
            (adds_delete.age_limit_ms, adds_delete.adds_compaction),
            (Some(HOUR), false)
        );
        assert!(lowering(deletes, compacts).is_some_and(|found| found.adds_compaction));
        let tiered = ReplicaSettings {
            remote: true,
            ..deletes
        };
        assert!(lowering(tiered, deletes).is_some_and(|found| found.drops_remote));
        assert_eq!(lowering(deletes, tiered), None);
    }
}
