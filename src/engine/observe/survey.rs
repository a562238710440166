//! The topics of the engine and their readers as a survey, from its own records and logs.
use std::sync::Arc;

use tidemark_core::contract::{PositionQuery, ReaderKind, ReadersPolicy};
use tidemark_core::keys::CLEANUP_POLICY;
use tidemark_core::retention::{CountedReader, Role, counted_readers};
use tidemark_core::survey::{
    NoSafeValue, OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, Survey, SurveyQuery, TopicSurvey,
    UnknownCause,
};

use super::advice::advise;
use super::observer::Observer;
use crate::readers::positions::{position_of, with_age};
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::findings::limits_of;
use crate::topics::partitions::OpenedLog;
use crate::topics::record::TopicRecord;

/// A topic whose readers count as `query` has them.
pub(super) fn survey_topic(
    observer: &Observer,
    topic: &Arc<TopicState>,
    query: &SurveyQuery,
    now_ms: i64,
) -> Result<Survey, Refusal> {
    let record = &topic.record;
    let partitions = (0..).zip(&topic.partitions);
    let partitions =
        Vec::from_iter(partitions.map(|(number, log)| survey_partition(record, number, log, now_ms)));
    let of_topic = query.rules.under(&record.name, record.readers.clone());
    let mut readers = survey_readers(observer, topic, &of_topic, PositionQuery::default(), now_ms);
    let policy = query.policy(&record.name, record.readers.clone());
    for reader in &mut readers {
        if matches!(Role::named(reader.kind, &reader.name, &policy), Role::Ignored(_)) {
            reader.ignored.get_or_insert_default();
        }
        add_offline(reader, &partitions);
    }
    let settings = record.layers.topic_settings().ok();
    // A clamp follows its readers, so they lose records only to the limits from before it.
    let former = record.before.as_ref().and_then(|before| before.settings(0).ok());
    let mut surveyed = TopicSurvey {
        partitions,
        readers,
        limits: former.as_ref().or(settings.as_ref()).map(limits_of),
        compacted: settings.is_some_and(|settings| settings.cleanup_policy.compact),
        min_age_ms: policy.min_age_ms,
        trim_older_than_ms: record.trim.map(|trim| trim.older_than_ms),
        deletion_due_ms: record.deletion_due_ms,
        offsets_retention_ms: Some(observer.readers.offsets_retention_ms),
        resumes_expired_offsets: true,
        ..TopicSurvey::new(&record.name)
    };
    let incomplete = observer.incomplete([topic]);
    if !incomplete.is_empty() {
        surveyed.lowest_safe_ms = Err(NoSafeValue::IncompleteReaders);
    } else if query.advice {
        advise(observer, topic, &mut surveyed, query, now_ms)?;
        if let Some(pending) = observer.pending.get(&record.name) {
            surveyed.heed(&pending.verdict);
        }
    }
    Ok(Survey {
        topics: vec![surveyed],
        incomplete,
        ..Survey::default()
    })
}

/// Every reader under `policy`, those that it leaves out too.
pub(super) fn survey_readers(
    observer: &Observer,
    topic: &TopicState,
    policy: &ReadersPolicy,
    query: PositionQuery,
    now_ms: i64,
) -> Vec<ReaderSurvey> {
    let pending = observer.pending.get(&topic.record.name);
    let blocks_change = |kind: ReaderKind, name: &str| {
        pending.as_ref().is_some_and(|pending| {
            let mut listed = pending.verdict.readers_at_risk.iter();
            pending.watch.is_blocked_by(kind, name)
                || listed.any(|reader| reader.kind == kind && reader.name == name)
        })
    };
    let all = observer.readers.all_under(topic, policy);
    let mut readers = Vec::new();
    for reader in &all {
        if let Role::Ignored(pattern) = Role::of(reader, policy) {
            let left_out = CountedReader {
                reader: reader.under(policy).into_owned(),
                required: false,
                is_published: false,
            };
            readers.push(ReaderSurvey {
                ignored: policy.ignored.get(pattern).map(|ignored| ignored.reason.clone()),
                ..survey_reader(observer, topic, &left_out, query, now_ms)
            });
        }
    }
    let counted = counted_readers(all, policy);
    let expiring = observer.readers.expiring(topic, &counted, now_ms);
    let activities = observer.readers.activities(topic);
    for counted in &counted {
        let mut reader = survey_reader(observer, topic, counted, query, now_ms);
        let activity = activities.of(counted);
        for position in &mut reader.positions {
            position.activity = activity(position.partition);
        }
        reader.required = counted.required;
        if expiring.contains(&counted.reader.name) {
            reader.expires_after_ms = Some(observer.readers.offsets_retention_ms);
        }
        reader.at_risk |= blocks_change(reader.kind, &reader.name);
        readers.push(reader);
    }
    let groups = observer.readers.groups.groups_on(&topic.record.name);
    for reader in readers.iter_mut().filter(|reader| reader.kind.is_group()) {
        let group = groups.iter().find(|group| *group.group == *reader.name);
        let has_members = group.is_some_and(|group| group.is_live());
        reader.live = Some(has_members || observer.readers.is_moving(topic, &reader.name));
        if has_members {
            let clients = observer.readers.groups.clients_of(&reader.name);
            reader.clients =
                ReaderSurvey::list_clients(clients.iter().map(|client| (&*client.id, &*client.host)));
        }
        reader.state = group.map(|group| group.state.to_owned());
        reader.members = group.map_or(0, |group| u32::try_from(group.members).unwrap_or(u32::MAX));
    }
    readers.sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
    readers
}

fn survey_reader(
    observer: &Observer,
    topic: &TopicState,
    counted: &CountedReader,
    query: PositionQuery,
    now_ms: i64,
) -> ReaderSurvey {
    let positions = (0..topic.record.partitions)
        .filter(|partition| query.partition.is_none_or(|only| only == *partition))
        .filter_map(|partition| position_of(&observer.readers, topic, partition, counted, now_ms))
        .map(|position| with_age(topic, position, now_ms));
    let mut reader = ReaderSurvey::new(counted.reader.kind, &counted.reader.name, positions.collect());
    reader.at_risk = reader.headroom_ms() == Some(0);
    reader.has_come_back = counted.reader.has_come_back;
    reader
}

fn survey_partition(record: &TopicRecord, number: i32, log: &OpenedLog, now_ms: i64) -> PartitionSurvey {
    let mut partition = match log {
        Err(offline) => {
            PartitionSurvey::new(number, Err(format!("partition {number}: {}", offline.log.reason)))
        }
        Ok(log) => {
            let (bytes, offsets) = log.with_profile(|profile, bounds| {
                let offsets = OffsetSpan {
                    log_start: bounds.log_start,
                    high_watermark: bounds.high_watermark,
                };
                (profile.total_bytes(), offsets)
            });
            let deleted = log.with_pass_view(now_ms, |view| {
                view.profile.total_bytes() - view.bytes_from(view.log_start)
            });
            PartitionSurvey {
                size_bytes: Some(bytes),
                total_bytes: Some(bytes),
                deleted_bytes: (deleted > 0).then_some(deleted),
                ..PartitionSurvey::new(number, Ok(offsets))
            }
        }
    };
    let own = record.layers.partition_config.get(&number);
    if own.is_some_and(|own| {
        own.keys()
            .any(|key| key.starts_with("retention.") || key == CLEANUP_POLICY)
    }) {
        partition.limits = record.layers.settings(number).ok().as_ref().map(limits_of);
    }
    partition
}

/// Any reader may have unread records on a partition that is offline.
fn add_offline(reader: &mut ReaderSurvey, partitions: &[PartitionSurvey]) {
    for partition in partitions {
        if let Err(why) = &partition.offsets
            && let Err(index) = reader
                .positions
                .binary_search_by_key(&partition.partition, |one| one.partition)
        {
            let unknown = PositionSurvey {
                partition: partition.partition,
                unknown: vec![UnknownCause::Offsets(why.clone())],
                ..PositionSurvey::default()
            };
            reader.positions.insert(index, unknown);
        }
    }
}
