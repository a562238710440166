//! The topics of an engine as a [`Survey`], over the read-only part of its control API.
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tidemark_core::contract::{
    ObservedPartition, ObservedReader, ObservedSegment, ObservedTopic, ReaderList, ReadersPolicy,
    SegmentList, TopicList, TrimPolicy,
};
use tidemark_core::retention::Role;
use tidemark_core::spec_rules::trim_conflict;
use tidemark_core::survey::{
    NoSafeValue, OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits, Survey,
    TopicSurvey, TrimAdvice, UnknownCause,
};

use super::engine::{ControlClient, segment};
use super::storage::StorageError;
use crate::preview;

/// Topics that are requested at a time.
const MAX_CONCURRENT_TOPICS: usize = 8;

/// Surveys these topics, or all. The groups that `extra` ignores are left out beside those that each topic's
/// resource ignores. `floor_ms` is the `olderThan` whose saving is wanted, instead of a proposed one.
///
/// # Errors
/// When the engine does not respond, or has no such topic.
pub async fn survey(
    client: &ControlClient,
    topics: &[String],
    extra: &ReadersPolicy,
    now_ms: i64,
    floor_ms: Option<i64>,
) -> Result<Survey, StorageError> {
    read(client, topics, extra, Some(now_ms), floor_ms).await
}

/// The same with limits and readers only: no segments are listed, and no value is recommended.
///
/// # Errors
/// As [`survey`].
pub async fn survey_readers(
    client: &ControlClient,
    topics: &[String],
    extra: &ReadersPolicy,
) -> Result<Survey, StorageError> {
    read(client, topics, extra, None, None).await
}

async fn read(
    client: &ControlClient,
    names: &[String],
    extra: &ReadersPolicy,
    advise_at_ms: Option<i64>,
    floor_ms: Option<i64>,
) -> Result<Survey, StorageError> {
    let surveys = stream::iter(observed(client, names).await?).map(|observed: ObservedTopic| async move {
        let list: ReaderList = client
            .get(&format!("/v1/topics/{}/readers", segment(&observed.name)))
            .await?;
        let mut topic = surveyed(&observed, list.readers, extra);
        match advise_at_ms {
            Some(_) if !list.incomplete.is_empty() => {
                topic.lowest_safe_ms = Err(NoSafeValue::IncompleteReaders)
            }
            Some(now_ms) => advise(client, &observed, &mut topic, now_ms, floor_ms).await?,
            None => {}
        }
        Ok::<_, StorageError>((topic, list.incomplete))
    });
    let surveys: Vec<_> = surveys.buffered(MAX_CONCURRENT_TOPICS).try_collect().await?;
    let mut survey = Survey {
        at_ms: advise_at_ms.unwrap_or(0),
        ..Survey::default()
    };
    for (topic, incomplete) in surveys {
        survey.topics.push(topic);
        for why in incomplete {
            if !survey.incomplete.contains(&why) {
                survey.incomplete.push(why);
            }
        }
    }
    survey.topics.sort_by(|one, other| one.name.cmp(&other.name));
    survey.topics.dedup_by(|one, other| one.name == other.name);
    Ok(survey)
}

async fn observed(client: &ControlClient, names: &[String]) -> Result<Vec<ObservedTopic>, StorageError> {
    if names.is_empty() {
        return Ok(client.get::<TopicList>("/v1/topics").await?.topics);
    }
    let named = stream::iter(names.to_vec())
        .map(|name: String| async move { client.get(&format!("/v1/topics/{}", segment(&name))).await });
    named.buffered(MAX_CONCURRENT_TOPICS).try_collect().await
}

fn surveyed(observed: &ObservedTopic, readers: Vec<ObservedReader>, extra: &ReadersPolicy) -> TopicSurvey {
    let value = |key: &str| {
        observed
            .in_force
            .config
            .get(key)
            .map(|value| value.value.as_str())
    };
    let number = |key: &str| value(key)?.parse::<i64>().ok();
    let policy = value("cleanup.policy").unwrap_or("delete");
    let limits = number("retention.ms").zip(number("retention.bytes"));
    let mut topic = TopicSurvey {
        partitions: observed.partitions.iter().map(partition).collect(),
        limits: limits.map(|(age_ms, bytes)| RetentionLimits::of(policy, age_ms, bytes)),
        compacted: policy.contains("compact"),
        trim_older_than_ms: observed.trim.as_ref().map(|trim| trim.older_than_ms),
        ..TopicSurvey::new(&observed.name)
    };
    let policy = ReadersPolicy {
        required: observed.readers_policy.required.clone(),
        ..extra.clone()
    };
    topic.readers = readers
        .into_iter()
        .map(|one| reader(one, &topic, &policy))
        .collect();
    topic
}

fn partition(observed: &ObservedPartition) -> PartitionSurvey {
    if observed.log_start < 0 {
        let health = observed.unhealthy.as_ref().map(|health| health.message.clone());
        return PartitionSurvey::new(
            observed.partition,
            Err(health.unwrap_or_else(|| observed.warnings.join("; "))),
        );
    }
    let offsets = OffsetSpan {
        log_start: observed.log_start,
        high_watermark: observed.high_watermark,
    };
    PartitionSurvey {
        size_bytes: Some(observed.size_bytes),
        total_bytes: Some(observed.size_bytes),
        ..PartitionSurvey::new(observed.partition, Ok(offsets))
    }
}

fn reader(observed: ObservedReader, topic: &TopicSurvey, extra: &ReadersPolicy) -> ReaderSurvey {
    let positions = observed.positions.iter().map(|one| {
        let offsets = topic
            .partition(one.partition)
            .and_then(|partition| partition.offsets.as_ref().ok());
        let why = one.unknown.clone().or_else(|| {
            one.position
                .is_none()
                .then(|| "no valid committed offset".to_owned())
        });
        let unknown = match topic.partition(one.partition).map(|partition| &partition.offsets) {
            Some(Err(why)) => Some(UnknownCause::Offsets(why.clone())),
            _ if one.position.is_none() => why.map(UnknownCause::Position),
            _ => why.map(UnknownCause::NextRecord),
        };
        PositionSurvey {
            partition: one.partition,
            position: one.position,
            lag: one.lag,
            unread: one.lag.or(offsets.map(|offsets| offsets.count())).unwrap_or(0),
            behind_ms: one.behind_ms,
            headroom_ms: one.headroom_ms,
            headroom_bytes: one.headroom_bytes,
            lost: one.already_lost,
            kept_bytes: one.kept_bytes,
            unknown: unknown.into_iter().collect(),
        }
    });
    let mut positions: Vec<PositionSurvey> = positions.collect();
    for partition in &topic.partitions {
        if let Err(why) = &partition.offsets
            && let Err(index) = positions.binary_search_by_key(&partition.partition, |one| one.partition)
        {
            let unknown = vec![UnknownCause::Offsets(why.clone())];
            positions.insert(
                index,
                PositionSurvey {
                    partition: partition.partition,
                    unknown,
                    ..PositionSurvey::default()
                },
            );
        }
    }
    let is_ignored = matches!(
        Role::named(observed.kind, &observed.name, extra),
        Role::Ignored(_)
    );
    let is_live = observed
        .state
        .as_deref()
        .is_some_and(|state| !matches!(state, "Empty" | "Dead"));
    ReaderSurvey {
        kind: observed.kind,
        name: observed.name,
        live: observed.kind.is_group().then_some(is_live),
        state: observed.state,
        members: observed.members,
        at_risk: observed.at_risk,
        ignored: observed.ignored.or(is_ignored.then(String::new)),
        positions,
    }
}

/// Adds the ages of the logs, the lowest safe value, and what it and trim would free, by the segments of each partition.
async fn advise(
    client: &ControlClient,
    observed: &ObservedTopic,
    topic: &mut TopicSurvey,
    now_ms: i64,
    floor_ms: Option<i64>,
) -> Result<(), StorageError> {
    let (mut headroom_ms, mut logs) = (None, Vec::new());
    for partition in topic
        .partitions
        .iter_mut()
        .filter(|partition| partition.offsets.is_ok())
    {
        if partition.is_empty() && headroom_ms.is_some() {
            continue;
        }
        let (name, number) = (segment(&observed.name), partition.partition);
        let list: SegmentList = client
            .get(&format!(
                "/v1/topics/{name}/partitions/{number}/segments?limit=100"
            ))
            .await?;
        let stamps = list.segments.iter().map(|segment| segment.largest_timestamp);
        partition.newest_ms = stamps.max().filter(|ms| *ms >= 0);
        partition.oldest_ms = list
            .segments
            .first()
            .map(|first| first.first_timestamp)
            .filter(|ms| *ms >= 0);
        headroom_ms = Some(list.headroom_ms);
        logs.push((number, list.segments));
    }
    let deletes = observed
        .in_force
        .config
        .get("cleanup.policy")
        .is_none_or(|policy| policy.value.contains("delete"));
    topic.lowest_safe_ms = if deletes {
        topic.safe_retention_ms(&observed.readers_policy, headroom_ms.unwrap_or(0))
    } else {
        Err(NoSafeValue::OnlyCompacted)
    };
    let overrides = &observed.in_force.partition_config;
    let has_own_limit = |number: i32| {
        let mut overrides = overrides.iter();
        overrides.any(|own| own.partition == number && own.config.contains_key("retention.ms"))
    };
    let freed = |lowest_ms: i64| {
        let logs = logs.iter().filter(|(number, _)| !has_own_limit(*number));
        logs.map(|(_, log)| expired_bytes(log, now_ms.saturating_sub(lowest_ms), i64::MAX))
            .sum()
    };
    topic.saving_bytes = topic
        .lowest_safe_ms
        .is_ok()
        .then(|| topic.lowering_ms().map_or(0, freed));
    let declared = preview::in_force(observed);
    let is_valid = |older_than_ms: &i64| {
        let trim = TrimPolicy {
            older_than_ms: *older_than_ms,
        };
        trim_conflict(trim, &declared.config, &declared.partition_config).is_none()
    };
    let floor_ms = topic
        .proposed_floor_ms(floor_ms)
        .filter(|ms| deletes && is_valid(ms));
    topic.trim_advice = floor_ms.map(|older_than_ms| {
        let freed = logs.iter().filter_map(|(number, log)| {
            let read_to = topic.read_to(topic.partition(*number)?)?;
            Some(expired_bytes(log, now_ms.saturating_sub(older_than_ms), read_to))
        });
        TrimAdvice {
            older_than_ms,
            saving_bytes: Some(freed.sum()),
        }
    });
    Ok(())
}

/// Bytes of the segments at the front whose records are all older than `cut_off_ms` and below `read_to`.
fn expired_bytes(segments: &[ObservedSegment], cut_off_ms: i64, read_to: i64) -> i64 {
    let expired = segments.iter().take_while(|segment| {
        (0..cut_off_ms).contains(&segment.largest_timestamp) && segment.next_offset <= read_to
    });
    expired.map(|segment| segment.size_bytes).sum()
}
