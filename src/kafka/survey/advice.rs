//! The lowest safe `retention.ms` of each topic, and what it or trim would free.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt as _;
use tidemark_core::contract::{DesiredTopic, OnLoss, Outcome, ReaderKind, ReadersPolicy};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::retention::{Activity, STOPPED_MARGIN_MS};
use tidemark_core::survey::{
    NoSafeValue, PartitionSurvey, PositionSurvey, RetentionAdvice, Survey, TopicSurvey, TrimAdvice,
    safe_retention_ms,
};
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, ListedOffset, OffsetAt, TopicPartition};

use super::cut_off;
use super::limits::{EffectiveRetention, TopicLimits};
use crate::observe::activity::{QUIET_MS, is_quiet_when_empty};
use crate::observe::positions::find;
use crate::observe::state::ClusterState;

/// Topics that the guard checks at a time.
const MAX_CONCURRENT_CHECKS: usize = 8;

type ListedOffsets = Answers<TopicPartition, Option<ListedOffset>>;

/// The value that the next records of the readers prove.
pub(crate) fn lowest_safe_ms(
    state: &ClusterState,
    topic: &TopicSurvey,
    settings: &EffectiveRetention,
    policy: &ReadersPolicy,
    now_ms: i64,
) -> Result<i64, NoSafeValue> {
    if !state.groups.incomplete.is_empty()
        || state.mirrors.unread(policy).next().is_some()
        || state.published.doubt(&topic.name).is_some()
    {
        return Err(NoSafeValue::IncompleteReaders);
    }
    if !settings.disk.deletes {
        return Err(NoSafeValue::OnlyCompacted);
    }
    let lowest_ms = safe_retention_ms(topic, policy, policy.headroom_ms.unwrap_or(settings.headroom_ms))?;
    let brokers = state.metadata(&topic.name).map(|metadata| metadata.brokers());
    if let Some(down) = brokers.iter().flatten().find(|id| !state.cluster.is_up(**id)) {
        return Err(NoSafeValue::Unknown(format!(
            "broker {down} holds a replica and is down"
        )));
    }
    let is_watched = state.has_remembered_readers(&topic.name) || state.published.is_watched(&topic.name);
    let has_day = policy.headroom_ms.is_none() && !is_watched && awaits_records(topic, settings, now_ms);
    let least_ms = if has_day { STOPPED_MARGIN_MS } else { 0 };
    Ok(lowest_ms.max(least_ms).max(settings.local_age_ms))
}

/// Whether the members of a group have left a topic that may get further records. A command keeps those for that group.
fn awaits_records(topic: &TopicSurvey, settings: &EffectiveRetention, now_ms: i64) -> bool {
    let is_quiet = |partition: &PartitionSurvey| match &partition.offsets {
        Ok(log) if log.count() == 0 => is_quiet_when_empty(log.high_watermark, settings.limits.age_ms),
        _ => partition
            .newest_ms
            .is_some_and(|ms| ms < cut_off(now_ms, QUIET_MS)),
    };
    let groups = topic.counted().filter(|reader| reader.kind.is_group());
    let mut positions = groups.flat_map(|group| &group.positions);
    positions.any(|position| position.activity == Activity::Stopped) && !topic.partitions.iter().all(is_quiet)
}

/// Why only the guard's own check can confirm the value that the next records prove, if that is so.
pub(crate) fn reason_to_check(topic: &TopicSurvey, settings: &EffectiveRetention) -> Option<&'static str> {
    if needs_check(topic, settings) {
        Some("compaction or the size limit can delete the next record; `tidemark topics` checks the others")
    } else {
        may_strand_commit(topic).then_some(
            "a stopped group may have committed the offset of a transaction's marker; `tidemark topics` checks that",
        )
    }
}

/// Whether a stopped group has offsets without a record before it. The guard keeps a marker at its commit.
fn may_strand_commit(topic: &TopicSurvey) -> bool {
    let has_gaps = |one: &PositionSurvey| {
        let log = find(&topic.partitions, one).and_then(|found| found.offsets.as_ref().ok());
        log.zip(one.position).is_some_and(|(log, next)| {
            !one.is_gone && next >= log.log_start && one.unread < log.high_watermark.saturating_sub(next)
        })
    };
    let mut groups = topic.counted().filter(|reader| reader.kind == ReaderKind::Group);
    groups.any(|group| {
        let has_stopped = |one: &PositionSurvey| {
            one.activity == Activity::Stopped
                || (one.unread > 0 && one.activity.has_stopped(|| one.expiring_age_ms()))
        };
        group.positions.iter().any(has_stopped) && group.positions.iter().any(has_gaps)
    })
}

/// Whether the guard needs more than the next records: compaction or the size limit may delete those, and leave
/// older ones behind them to the time limit.
fn needs_check(topic: &TopicSurvey, settings: &EffectiveRetention) -> bool {
    let is_near_limit = settings.limits.size_bytes.is_some_and(|limit| {
        let mut partitions = topic.partitions.iter();
        settings.tiered
            || partitions.any(|one| {
                one.total_bytes
                    .and(one.size_bytes)
                    .is_none_or(|size| size > limit / 2)
            })
    });
    let is_behind = topic.counted().any(|reader| reader.unread() > 0);
    let may_fill = topic.counted().flat_map(|reader| &reader.positions).any(|one| {
        let by_age_ms = settings
            .limits
            .age_ms
            .zip(one.expiring_age_ms())
            .map(|(limit, age)| limit.saturating_sub(age).max(0));
        let is_soon = one.headroom_ms != by_age_ms
            && one
                .headroom_ms
                .is_some_and(|left_ms| left_ms < settings.headroom_ms.saturating_mul(4));
        is_soon || one.is_headroom_unknown()
    });
    topic.lowering_ms().is_some() && is_behind && (settings.compacted || is_near_limit || may_fill)
}

/// Asks the guard about each of these values, and returns why it blocks those that it does.
pub async fn blocked(
    client: &impl ClusterClient,
    state: &ClusterState,
    proposals: Vec<(Arc<str>, i64, ReadersPolicy)>,
    now_ms: i64,
) -> BTreeMap<Arc<str>, String> {
    let checks = futures::stream::iter(proposals).map(|(topic, lowest_ms, policy)| async move {
        let desired = DesiredTopic {
            config: [(RETENTION_MS.to_owned(), lowest_ms.to_string())].into(),
            readers: ReadersPolicy {
                on_loss: OnLoss::Refuse,
                ..policy
            },
            ..DesiredTopic::default()
        };
        match crate::plan(client, state, &topic, &desired, now_ms).await {
            Ok(verdict) if verdict.verdict == Outcome::Refused => Some((topic, verdict.message)),
            Ok(_) => None,
            Err(error) => Some((topic, error.to_string())),
        }
    });
    let checked: Vec<_> = checks.buffer_unordered(MAX_CONCURRENT_CHECKS).collect().await;
    checked.into_iter().flatten().collect()
}

/// Adds the timestamps at both ends of each log: two requests a broker.
pub(crate) async fn add_timestamps(client: &impl ClusterClient, survey: &mut Survey) {
    let stamp = |listed: Option<Result<Option<ListedOffset>, _>>| listed?.ok()??.timestamp_ms;
    let mut oldest = listed(client, survey, |_| Some(OffsetAt::Time(0))).await;
    let mut newest = listed(client, survey, |_| Some(OffsetAt::MaxTimestamp)).await;
    each_partition(survey, |key, log| {
        let oldest = oldest.remove(&key);
        // Kafka searches only the first segment, and finds nothing there if all of it lies below the log start.
        let is_missed = matches!(oldest, Some(Ok(None)));
        (log.oldest_ms, log.newest_ms) = (stamp(oldest), stamp(newest.remove(&key)));
        if is_missed && log.deleted_bytes > Some(0) {
            log.details.get_or_insert_default().has_deleted_segment = true;
        }
    });
}

/// Adds the saving of each topic: one request a broker, after its timestamps and segments.
pub(crate) async fn add_savings(client: &impl ClusterClient, survey: &mut Survey, limits: &TopicLimits) {
    let now_ms = survey.at_ms;
    let first_kept = listed_by_age(client, survey, TopicSurvey::lowering_ms).await;
    let topics = survey.topics.iter_mut();
    for topic in topics.filter(|topic| topic.lowest_safe_ms.is_ok()) {
        let (Some(lowest_ms), Ok(settings)) = (topic.lowering_ms(), limits.get(&topic.name)) else {
            topic.saving_bytes = Some(0);
            continue;
        };
        let cut_off_ms = cut_off(now_ms, lowest_ms);
        topic.saving_bytes = saving(topic, settings, cut_off_ms, &first_kept, |_| Some(i64::MAX));
    }
}

/// Adds the advised `retention.ms` of each topic that has one: one request a broker, after [`add_savings`].
pub(crate) async fn add_advice(
    client: &impl ClusterClient,
    survey: &mut Survey,
    limits: &TopicLimits,
    outage_ms: i64,
) {
    let now_ms = survey.at_ms;
    let advised_ms = |topic: &TopicSurvey| RetentionAdvice::value_for(topic, outage_ms);
    let first_kept = listed_by_age(client, survey, advised_ms).await;
    for topic in &mut survey.topics {
        let (Some(retention_ms), Ok(settings)) = (advised_ms(topic), limits.get(&topic.name)) else {
            continue;
        };
        let cut_off_ms = cut_off(now_ms, retention_ms);
        let saving_bytes = saving(topic, settings, cut_off_ms, &first_kept, |_| Some(i64::MAX));
        topic.advice = Some(RetentionAdvice {
            retention_ms,
            outage_ms,
            saving_bytes,
        });
    }
}

/// Adds what trim would free on each topic that can have it: one request a broker, after [`add_savings`].
pub(crate) async fn add_trim_savings(
    client: &impl ClusterClient,
    survey: &mut Survey,
    limits: &TopicLimits,
    chosen_ms: Option<i64>,
) {
    if !survey.incomplete.is_empty() {
        return;
    }
    let now_ms = survey.at_ms;
    let floor_ms = |topic: &TopicSurvey| {
        let deletes = limits
            .get(&topic.name)
            .is_ok_and(|settings| settings.disk.deletes);
        let is_complete = topic.lowest_safe_ms != Err(NoSafeValue::IncompleteReaders);
        TrimAdvice::proposed_floor_ms(topic, chosen_ms).filter(|_| deletes && is_complete)
    };
    let first_kept = listed_by_age(client, survey, floor_ms).await;
    for topic in &mut survey.topics {
        let (Some(older_than_ms), Ok(settings)) = (floor_ms(topic), limits.get(&topic.name)) else {
            continue;
        };
        // DeleteRecords never frees the active segment, which has the last record.
        let read_to = |partition: &PartitionSurvey| {
            let end = partition.offsets.as_ref().ok()?.high_watermark;
            Some(topic.read_to(partition)?.min(end - 1))
        };
        let cut_off_ms = cut_off(now_ms, older_than_ms);
        let saving_bytes = saving(topic, settings, cut_off_ms, &first_kept, read_to);
        topic.trim_advice = Some(TrimAdvice {
            older_than_ms,
            saving_bytes,
        });
    }
}

/// The bytes on all replicas that come free at least without the records that are older than `cut_off_ms` and below
/// `bound` of their partition. `first_kept` has the offsets of that time.
fn saving(
    topic: &TopicSurvey,
    settings: &EffectiveRetention,
    cut_off_ms: i64,
    first_kept: &ListedOffsets,
    bound: impl Fn(&PartitionSurvey) -> Option<i64>,
) -> Option<i64> {
    if settings.disk.remote.is_some() {
        // The old records are in remote storage, whose size no broker reports.
        return None;
    }
    let mut filled = with_keys(topic).filter(|(_, partition)| !partition.is_empty());
    filled.try_fold(0_i64, |sum, (key, partition)| {
        let first_kept = self::first_kept(partition, cut_off_ms, first_kept.get(&key))?;
        let Some((first_kept, bound)) = first_kept.zip(bound(partition)) else {
            return Some(sum);
        };
        let saving = partition.on_all_replicas(partition.expiring_before(first_kept.min(bound))?)?;
        Some(sum.saturating_add(saving))
    })
}

/// The first offset of a partition that is not older than `cut_off_ms`, by what was [`listed`] for that time. It is
/// `None` without an answer, and `Some(None)` where no record is known to be older.
pub(super) fn first_kept(
    partition: &PartitionSurvey,
    cut_off_ms: i64,
    listed: Option<&Result<Option<ListedOffset>, ClusterError>>,
) -> Option<Option<i64>> {
    let listed = match is_cut_by(partition, cut_off_ms) {
        true => *listed?.as_ref().ok()?,
        false => None,
    };
    let has_young = partition
        .newest_ms
        .is_some_and(|newest_ms| newest_ms >= cut_off_ms);
    Some(match listed {
        Some(listed) => Some(listed.offset),
        // Kafka finds none as well where a client has deleted the young records of a segment.
        None if has_young => None,
        None => Some(i64::MAX),
    })
}

/// Whether a time may lie between the first record of a log and its newest. Otherwise all or none of it is kept.
fn is_cut_by(partition: &PartitionSurvey, time_ms: i64) -> bool {
    let ends = partition.oldest_ms.zip(partition.newest_ms);
    ends.is_none_or(|(oldest_ms, newest_ms)| oldest_ms < time_ms && time_ms <= newest_ms)
}

/// The first offset that is not older than the `age_ms` of its topic, of each partition that is [`listed`].
pub(super) async fn listed_by_age(
    client: &impl ClusterClient,
    survey: &Survey,
    age_ms: impl Fn(&TopicSurvey) -> Option<i64>,
) -> ListedOffsets {
    let at = |topic: &TopicSurvey| Some(OffsetAt::Time(cut_off(survey.at_ms, age_ms(topic)?)));
    listed(client, survey, at).await
}

/// One offset of each partition that holds records. A broker reads its disk to find a time, so it is asked only for
/// one that cuts the log.
pub(super) async fn listed(
    client: &impl ClusterClient,
    survey: &Survey,
    at: impl Fn(&TopicSurvey) -> Option<OffsetAt>,
) -> ListedOffsets {
    let mut asked = BTreeMap::new();
    for topic in &survey.topics {
        let Some(at) = at(topic) else { continue };
        let logs = with_keys(topic)
            .filter(|(_, one)| one.offsets.is_ok() && !one.is_empty())
            .filter(|(_, one)| !matches!(at, OffsetAt::Time(time_ms) if !is_cut_by(one, time_ms)));
        asked.extend(logs.map(|(key, _)| (key, at)));
    }
    if asked.is_empty() {
        return Answers::new();
    }
    client.list_offsets(&asked).await
}

pub(super) fn with_keys(topic: &TopicSurvey) -> impl Iterator<Item = (TopicPartition, &PartitionSurvey)> {
    let name: Arc<str> = Arc::from(topic.name.as_str());
    let partitions = topic.partitions.iter();
    partitions.map(move |one| (TopicPartition::new(&name, one.partition), one))
}

pub(super) fn each_partition(
    survey: &mut Survey,
    mut visit: impl FnMut(TopicPartition, &mut PartitionSurvey),
) {
    for topic in &mut survey.topics {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        for partition in &mut topic.partitions {
            visit(TopicPartition::new(&name, partition.partition), partition);
        }
    }
}
