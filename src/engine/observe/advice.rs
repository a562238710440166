//! What a survey advises for a topic on the engine, whose segments are known.
use tidemark_core::contract::{ObservedSegment, SegmentQuery, TrimPolicy};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::spec_rules::trim_conflict;
use tidemark_core::survey::{
    DeclaredSpec, Diagnosis, DiagnosisTerms, DiskSettings, FUTURE_FROM_MS, LogDetails, ManagedBy,
    NoSafeValue, ResourceKind, RetentionAdvice, SegmentEnd, Segments, SurveyQuery, TopicSurvey, TrimAdvice,
    safe_retention_ms,
};

use super::observer::Observer;
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::record::TopicRecord;

/// Segments of a partition from which on neighbours are joined for the estimate of a saving.
const MAX_SEGMENTS: usize = 100;

/// Adds the ages of the logs, the diagnosis, the lowest safe value, and what it and trim would free. `survey` has
/// every reader of the topic.
pub(super) fn advise(
    observer: &Observer,
    topic: &TopicState,
    survey: &mut TopicSurvey,
    query: &SurveyQuery,
    now_ms: i64,
) -> Result<(), Refusal> {
    let (record, layers) = (&topic.record, &topic.record.layers);
    survey.disk = Some(disk_settings(record));
    add_declaration(observer, record, survey);
    let ages = Diagnosis::ages_needed(survey, query.trim_older_than_ms);
    let joined = SegmentQuery {
        limit: Some(MAX_SEGMENTS),
        ..SegmentQuery::default()
    };
    let mut logs = Vec::new();
    for one in survey
        .partitions
        .iter_mut()
        .filter(|one| one.size_bytes > Some(0))
    {
        let segments = observer.segments_of(topic, one.partition, &joined)?.segments;
        let limit_ms = one.limits.or(survey.limits).and_then(|limits| limits.age_ms);
        let stamps = segments.iter().map(|segment| segment.largest_timestamp);
        one.newest_ms = stamps.max().filter(|ms| *ms >= 0);
        one.oldest_ms = segments
            .first()
            .map(|first| first.first_timestamp)
            .filter(|ms| *ms >= 0);
        one.details = Some(Box::new(LogDetails {
            open_transaction: topic.online(one.partition)?.bounds().first_unstable_offset(),
            ..details(&segments, &ages, limit_ms, now_ms)
        }));
        logs.push((one.partition, segments));
    }
    let terms = DiagnosisTerms {
        now_ms,
        trim_floor_ms: query.trim_older_than_ms,
        has_all_readers: true,
        is_full: observer.lacks_space(topic),
    };
    survey.diagnosis = Diagnosis::of(survey, terms);
    if survey.disk.as_ref().is_some_and(|disk| !disk.deletes) {
        survey.lowest_safe_ms = Err(NoSafeValue::OnlyCompacted);
        return Ok(());
    }
    let policy = query.policy(&record.name, record.readers.clone());
    survey.lowest_safe_ms = safe_retention_ms(survey, &policy, observer.readers.headroom_ms(&record.readers));
    let has_own_limit = |number: &i32| {
        let own = layers.partition_config.get(number);
        own.is_some_and(|own| own.contains_key(RETENTION_MS))
    };
    let freed = |survey: &TopicSurvey, retention_ms: i64| -> i64 {
        let logs = logs.iter().filter(|(number, _)| !has_own_limit(number));
        let freed = logs.filter_map(|(number, segments)| {
            let first_kept = first_younger(segments, now_ms.saturating_sub(retention_ms));
            survey.partition(*number)?.expiring_before(first_kept)
        });
        freed.sum()
    };
    let is_safe = survey.lowest_safe_ms.is_ok();
    survey.saving_bytes = is_safe.then(|| survey.lowering_ms().map_or(0, |ms| freed(survey, ms)));
    let outage_ms = query.outage_ms();
    survey.advice = RetentionAdvice::value_for(survey, outage_ms).map(|retention_ms| RetentionAdvice {
        retention_ms,
        outage_ms,
        saving_bytes: Some(freed(survey, retention_ms)),
    });
    let floor_ms = TrimAdvice::proposed_floor_ms(survey, query.trim_older_than_ms).filter(|ms| {
        let trim = TrimPolicy::older_than(*ms);
        trim_conflict(trim, &layers.config, &layers.partition_overrides()).is_none()
    });
    survey.trim_advice = floor_ms.map(|older_than_ms| {
        let freed = logs.iter().filter_map(|(number, segments)| {
            let partition = survey.partition(*number)?;
            let first_kept = first_younger(segments, now_ms.saturating_sub(older_than_ms));
            partition.expiring_before(first_kept.min(survey.read_to(partition)?))
        });
        TrimAdvice {
            older_than_ms,
            saving_bytes: Some(freed.sum()),
        }
    });
    Ok(())
}

/// The base offset of the first segment with a record from `cut_off_ms` on, or without a timestamp.
fn first_younger(segments: &[ObservedSegment], cut_off_ms: i64) -> i64 {
    let mut segments = segments.iter();
    let kept = segments.find(|segment| !(0..cut_off_ms).contains(&segment.largest_timestamp));
    kept.map_or(i64::MAX, |segment| segment.base_offset)
}

fn disk_settings(record: &TopicRecord) -> DiskSettings {
    let settings = record.layers.topic_settings().unwrap_or_default();
    let inherited = DiskSettings::KEYS
        .into_iter()
        .filter(|key| !record.layers.config.contains_key(*key));
    DiskSettings {
        deletes: settings.cleanup_policy.delete,
        segment_bytes: settings.segment_bytes,
        segment_ms: settings.segment_ms,
        inherited: inherited.map(str::to_owned).collect(),
        is_declared: record.owner.is_some(),
        is_exact: true,
        ..DiskSettings::default()
    }
}

/// Adds the Topic that declares it.
fn add_declaration(observer: &Observer, record: &TopicRecord, survey: &mut TopicSurvey) {
    let Some(owner) = &record.owner else { return };
    survey.managed_by = Some(ManagedBy {
        kind: match owner.is_in_directory() {
            true => ResourceKind::Manifest,
            false => ResourceKind::Topic,
        },
        namespace: owner.namespace.clone(),
        name: owner.name.clone(),
        directory: None,
        paused: record.paused,
    });
    let pending = observer.pending.get(&record.name);
    let pending = pending.map(|pending| observer.pending_change(pending));
    let partitions = record.layers.partition_overrides();
    let applied = (&record.layers.config, partitions.as_slice());
    survey.declared_spec = Some(DeclaredSpec {
        spent_acceptances: record.acceptances.spent.clone(),
        ..DeclaredSpec::new(&record.policy(), applied, pending.as_ref())
    });
}

/// The details of a log with these segments, for the `ages` of a diagnosis and under a limit by age.
fn details(segments: &[ObservedSegment], ages: &[i64], limit_ms: Option<i64>, now_ms: i64) -> LogDetails {
    let closed = segments.iter().filter(|segment| !segment.active);
    let ends = closed.scan(0_i64, |bytes_before, segment| {
        *bytes_before = bytes_before.saturating_add(segment.size_bytes);
        Some(SegmentEnd {
            offset: segment.next_offset,
            bytes_before: *bytes_before,
        })
    });
    // The time of expiry knows which timestamps the topic ignores.
    let future_ms = now_ms.saturating_add(FUTURE_FROM_MS);
    let late_ms = limit_ms.map(|ms| future_ms.saturating_add(ms));
    let is_future =
        |segment: &&ObservedSegment| segment.largest_timestamp > future_ms && segment.expires_ms > late_ms;
    let due = segments.iter().filter(|segment| segment.deletable.is_some());
    let younger = |age_ms: &i64| (*age_ms, first_younger(segments, now_ms.saturating_sub(*age_ms)));
    LogDetails {
        segments: Segments {
            ends: ends.collect(),
            unseen: None,
        },
        first_younger: ages.iter().map(younger).collect(),
        first_future: segments.iter().find(is_future).map(|segment| segment.base_offset),
        due_bytes: Some(due.map(|segment| segment.size_bytes).sum()),
        expires_ms: segments.first().and_then(|first| first.expires_ms),
        ..LogDetails::default()
    }
}
