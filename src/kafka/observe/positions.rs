//! Partitions and readers of a topic, by one poll alone.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{Departure, SkippedOffsets};
use tidemark_core::retention::{
    CountedPosition, CountedReader, Membership, PositionState, Reading, Role, Unknown, counted_readers,
};
use tidemark_core::survey::{
    NoSafeValue, PartitionSurvey, PositionSurvey, ReaderSurvey, Survey, TopicSurvey, UnknownCause,
};
use tidemark_kafka_client::{Answers, ClusterClient, Positions, TopicPartition};

use super::next_records::UnreadFrom;
use super::state::ClusterState;

/// A topic with offsets and positions. Its lags are spans of offsets so far.
pub fn topic(state: &ClusterState, name: &Arc<str>, policy: &ReadersPolicy) -> TopicSurvey {
    let mut topic = TopicSurvey::new(name);
    let metadata = match state.topics.get(name) {
        Some(Ok(metadata)) => metadata,
        Some(Err(error)) => {
            topic.lowest_safe_ms = Err(NoSafeValue::Unknown(error.to_string()));
            return topic;
        }
        None => return topic,
    };
    topic.internal = metadata.internal;
    topic.replicas = metadata
        .partitions
        .values()
        .map(|one| one.replicas.len())
        .max()
        .unwrap_or(0);
    let partitions = metadata.partitions.iter().map(|(number, partition)| {
        let key = TopicPartition::new(name, *number);
        let offsets = match state.logs.get(&key) {
            Some(Ok(log)) => Ok(*log),
            Some(Err(error)) => Err(error.to_string()),
            None => Err("it was created during the poll".to_owned()),
        };
        PartitionSurvey {
            leader: partition.leader.as_ref().ok().copied(),
            ..PartitionSurvey::new(*number, offsets)
        }
    });
    topic.partitions = partitions.collect();
    let nobody_ignored = ReadersPolicy {
        ignored: Vec::new(),
        ..state.marking_published(name, policy).into_owned()
    };
    let activities = state.activities(name);
    let (departures, never_committed) = (state.departures(name), state.never_committed(name));
    let readers = counted_readers(state.readers(name), &nobody_ignored)
        .into_iter()
        .map(|counted| {
            let reader = &counted.reader;
            let ignored = match Role::of(reader, policy) {
                Role::Ignored(pattern) => policy.ignored.get(pattern),
                Role::Required | Role::Counted => None,
            };
            let activity = activities.of(&counted);
            let positions = topic
                .partitions
                .iter()
                .filter_map(|partition| {
                    let mut position = position(&counted, partition)?;
                    if let (ReaderKind::Group, Ok(offsets)) = (reader.kind, &partition.offsets) {
                        let (number, log) = (partition.partition, offsets.log_start..offsets.high_watermark);
                        position.skipped =
                            SkippedOffsets::offsets(state.skipped(name), &reader.name, number, log.clone());
                        if let Some(next) = Departure::next_offset(&departures, &reader.name, number, log)
                            && (reader.position(number).state == PositionState::Assigned
                                || (position.is_gone && never_committed.contains(&*reader.name)))
                            && state.groups.membership(reader.kind, &reader.name, name) != Membership::Live
                        {
                            position.move_to(next, *offsets);
                            (position.has_departed, position.unknown) = (true, Vec::new());
                        }
                    }
                    Some(position)
                })
                .map(|mut position| {
                    position.activity = activity(position.partition);
                    let key = TopicPartition::new(name, position.partition);
                    let reported = state.groups.share_lag(&reader.name, &key);
                    if let (ReaderKind::Share, Some(lag), Some(reported)) =
                        (reader.kind, position.lag, reported)
                    {
                        position.unread = lag.min(reported);
                        position.lag = Some(position.unread);
                    }
                    position
                });
            let is_group = reader.kind.is_group();
            let (members, clients) = match is_group {
                true => state.groups.members(&reader.name),
                false => (0, Vec::new()),
            };
            // The survey of a poll is kept until the next one.
            let mut positions = Vec::from_iter(positions);
            positions.shrink_to_fit();
            ReaderSurvey {
                members,
                clients,
                live: is_group.then(|| state.groups.is_live(&reader.name).unwrap_or(false)),
                has_come_back: reader.has_come_back,
                required: counted.required,
                is_published: counted.is_published,
                ignored: ignored.map(|ignored| ignored.reason.clone()),
                ..ReaderSurvey::new(reader.kind, &reader.name, positions)
            }
        });
    topic.readers = readers.collect();
    topic.readers.shrink_to_fit();
    topic
}

/// The reader on one partition; `None` where it does not read it.
fn position(reader: &CountedReader, partition: &PartitionSurvey) -> Option<PositionSurvey> {
    let mut found = PositionSurvey {
        partition: partition.partition,
        is_gone: reader.reader.position(partition.partition).is_gone() && !reader.required,
        ..PositionSurvey::default()
    };
    let offsets = match &partition.offsets {
        Ok(offsets) => *offsets,
        Err(why) => {
            if let CountedPosition::At(offset) = reader.counted_position(partition.partition, i64::MAX)? {
                found.position = Some(offset);
            }
            found.unknown.push(UnknownCause::Offsets(why.clone()));
            return Some(found);
        }
    };
    match reader.counted_position(partition.partition, offsets.high_watermark)? {
        CountedPosition::At(offset) => found.move_to(offset, offsets),
        CountedPosition::FromStart if !reader.reader.kind.is_group() => {
            found.move_to(offsets.log_start, offsets);
        }
        CountedPosition::FromStart if offsets.count() == 0 => found.lag = Some(0),
        CountedPosition::FromStart => {
            found.unread = offsets.count();
            found.unknown.push(UnknownCause::NoCommit);
        }
        CountedPosition::Unknown(unknown @ Unknown::BeyondEpoch(offset)) => {
            found.move_to(offset, offsets);
            found.unknown.push(UnknownCause::Epoch(unknown.to_string()));
        }
        CountedPosition::Unknown(unknown) => {
            found.unread = offsets.count();
            found.unknown.push(UnknownCause::Position(unknown.to_string()));
        }
    }
    Some(found)
}

/// The names of the readers that are `wanted` on any topic.
pub(crate) fn reader_names(
    survey: &Survey,
    wanted: impl Fn(&str, &ReaderSurvey) -> bool,
) -> BTreeSet<Arc<str>> {
    let mut names = BTreeSet::new();
    for topic in &survey.topics {
        let readers = topic.readers.iter().filter(|reader| wanted(&topic.name, reader));
        names.extend(readers.map(|reader| Arc::from(reader.name.as_str())));
    }
    names
}

/// The commit of a group on a partition, if it has one that was read.
pub(crate) fn commit_of(
    committed: &Answers<Arc<str>, Positions>,
    group: &str,
    key: &TopicPartition,
) -> Option<i64> {
    *committed.get(group)?.as_ref().ok()?.get(key)?.as_ref().ok()?
}

/// Moves live groups on to their present commits, at the positions on a topic that are doubted.
pub(crate) async fn read_again(
    client: &impl ClusterClient,
    survey: &mut Survey,
    policies: &[ReadersPolicy],
    is_doubted: impl Fn(&str, &PositionSurvey) -> bool,
) {
    let has_doubt = |topic: &str, reader: &ReaderSurvey| {
        reader.kind == ReaderKind::Group
            && reader.live == Some(true)
            && reader.positions.iter().any(|one| is_doubted(topic, one))
    };
    let doubted = reader_names(survey, has_doubt);
    if doubted.is_empty() {
        return;
    }
    let committed = client.committed_offsets(&doubted).await;
    for (topic, policy) in survey.topics.iter_mut().zip(policies) {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        for reader in topic.readers.iter_mut().filter(|reader| has_doubt(&name, reader)) {
            let reading = Reading::named(reader.kind, &reader.name, policy);
            for one in reader.positions.iter_mut().filter(|one| one.position.is_some()) {
                let key = TopicPartition::new(&name, one.partition);
                let next =
                    commit_of(&committed, &reader.name, &key).map(|offset| reading.next_offset(offset));
                if let Some(next) = next.filter(|next| Some(*next) > one.position)
                    && let Some(Ok(offsets)) = find(&topic.partitions, one).map(|log| &log.offsets)
                    && is_doubted(&name, one)
                {
                    one.first_read = one.first_read.or(one.position);
                    one.move_to(offsets.high_watermark.min(next), *offsets);
                }
            }
        }
    }
}

pub(crate) fn find<'a>(
    partitions: &'a [PartitionSurvey],
    position: &PositionSurvey,
) -> Option<&'a PartitionSurvey> {
    let index = partitions.binary_search_by_key(&position.partition, |one| one.partition);
    partitions.get(index.ok()?)
}

/// The offset from which the guard counts records as unread; `None` where there are none, or the log is unknown.
pub(crate) fn unread_from(
    topic: &Arc<str>,
    partitions: &[PartitionSurvey],
    position: &PositionSurvey,
) -> Option<UnreadFrom> {
    let offsets = find(partitions, position)?.offsets.as_ref().ok()?;
    (position.unread > 0).then(|| UnreadFrom {
        partition: TopicPartition::new(topic, position.partition),
        offset: position.position.unwrap_or(0).max(offsets.log_start),
        high_watermark: offsets.high_watermark,
    })
}
