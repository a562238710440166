//! The JSON of `tidemark topics`. A figure that is unknown is `null`, and `unknown` has its cause.
use serde::Serialize;
use tidemark_core::contract::ReaderKind;
use tidemark_core::survey::{
    Diagnosis, GoesEarly, ManagedBy, ReaderSurvey, Survey, TopicFinding, TopicSurvey,
};

/// All topics and findings.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicsReport<'a> {
    source: String,
    readers_complete: bool,
    problems: Vec<String>,
    topics: Vec<TopicEntry<'a>>,
    findings: &'a [TopicFinding],
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct TopicEntry<'a> {
    name: &'a str,
    partitions: usize,
    replicas: usize,
    size_bytes: Option<i64>,
    /// -1 for no limit, as Kafka writes it.
    retention_ms: Option<i64>,
    retention_bytes: Option<i64>,
    /// The most that `retention.bytes` lets all replicas take.
    size_ceiling_bytes: Option<i64>,
    compacted: bool,
    /// The keys among the policy, the limits and the segment's limits whose values are the brokers' defaults.
    inherited: Option<&'a [String]>,
    diagnosis: Option<&'a Diagnosis>,
    #[serde(skip_serializing_if = "Option::is_none")]
    goes_early: Option<GoesEarly>,
    readers: usize,
    slowest_reader: Option<SlowestEntry<'a>>,
    headroom_ms: Option<i64>,
    headroom_bytes: Option<i64>,
    lost_records: i64,
    lowest_safe_retention_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    no_safe_value: Option<String>,
    estimated_saving_bytes: Option<i64>,
    advised_retention_ms: Option<i64>,
    advised_saving_bytes: Option<i64>,
    /// Why nothing that deletes is advised.
    #[serde(skip_serializing_if = "Option::is_none")]
    looks_like_state: Option<&'static str>,
    /// `spec.trim.olderThan`, where the source knows of one.
    #[serde(skip_serializing_if = "Option::is_none")]
    trim_older_than_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    managed_by: Option<&'a ManagedBy>,
    /// When the `spec.deletionDelay` of its deleted Topic ends, ms since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    deletion_due_ms: Option<i64>,
    /// `null` where it has trim, or trim would delete nothing for want of a reader or a valid `olderThan`.
    proposed_trim: Option<TrimEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SlowestEntry<'a> {
    kind: ReaderKind,
    name: &'a str,
    live: Option<bool>,
    lag: Option<i64>,
    behind_ms: Option<i64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct TrimEntry {
    older_than_ms: i64,
    estimated_saving_bytes: Option<i64>,
    /// The YAML to add to its Topic.
    manifest: String,
    /// The `segment.ms` to set with it. It is not in `manifest`, which scripts append to a spec that has `config`.
    #[serde(skip_serializing_if = "Option::is_none")]
    segment_ms: Option<i64>,
}

impl<'a> TopicsReport<'a> {
    /// The report on `topics` of `survey`, in their order.
    pub fn new(
        source: String,
        survey: &Survey,
        topics: &[&'a TopicSurvey],
        findings: &'a [TopicFinding],
    ) -> Self {
        Self {
            source,
            readers_complete: survey.incomplete.is_empty(),
            problems: survey.all_problems(),
            topics: topics
                .iter()
                .map(|topic| TopicEntry::new(topic, survey.at_ms))
                .collect(),
            findings,
        }
    }
}

impl<'a> TopicEntry<'a> {
    fn new(topic: &'a TopicSurvey, now_ms: i64) -> Self {
        Self {
            name: &topic.name,
            partitions: topic.partitions.len(),
            replicas: topic.replicas,
            size_bytes: topic.size_bytes(),
            retention_ms: topic.limits.map(|limits| limits.age_ms.unwrap_or(-1)),
            retention_bytes: topic.limits.map(|limits| limits.size_bytes.unwrap_or(-1)),
            size_ceiling_bytes: topic.size_ceiling_bytes(),
            compacted: topic.compacted,
            inherited: topic.disk.as_ref().map(|disk| disk.inherited.as_slice()),
            diagnosis: topic.diagnosis.as_ref(),
            goes_early: topic.goes_early(now_ms),
            readers: topic.counted().count(),
            slowest_reader: topic.slowest().map(|reader| SlowestEntry {
                kind: reader.kind,
                name: &reader.name,
                live: reader.live,
                lag: reader.lag(),
                behind_ms: reader.behind_ms(),
            }),
            headroom_ms: topic.headroom_ms(),
            headroom_bytes: topic.headroom_bytes(),
            lost_records: topic
                .counted()
                .map(ReaderSurvey::lost)
                .fold(0, i64::saturating_add),
            lowest_safe_retention_ms: topic.lowest_safe_ms.as_ref().ok().copied(),
            no_safe_value: topic.lowest_safe_ms.as_ref().err().map(ToString::to_string),
            estimated_saving_bytes: topic.saving_bytes,
            advised_retention_ms: topic.advice.map(|advice| advice.retention_ms),
            advised_saving_bytes: topic.advice.and_then(|advice| advice.saving_bytes),
            looks_like_state: topic.looks_like_state(),
            trim_older_than_ms: topic.trim_older_than_ms,
            managed_by: topic.managed_by.as_ref(),
            deletion_due_ms: topic.deletion_due_ms,
            proposed_trim: topic.trim_advice.map(|advice| TrimEntry {
                older_than_ms: advice.older_than_ms,
                estimated_saving_bytes: advice.saving_bytes,
                manifest: format!("spec:\n  {}\n", advice.manifest(topic, None).join("\n  ")),
                segment_ms: advice.segment_ms(topic),
            }),
            unknown: topic.first_unknown(),
        }
    }
}
