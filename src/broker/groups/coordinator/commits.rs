//! OffsetCommit, OffsetFetch and OffsetDelete.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::offset_commit_request::OffsetCommitRequestPartition;
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse, TopicName,
};
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::schema::TOPIC_IDS_SINCE;

use super::Coordinator;
use crate::apis::text;
use crate::group_coordinator::RequestContext;
use crate::groups::classic::ClassicGroupState;
use crate::groups::group::Group;
use crate::groups::offsets::position_key;
use crate::groups::pending_offsets::PendingEdit;
use crate::groups::record::{CommittedOffset, CoordinatorRecord, Interest, PositionKey};
use crate::groups::step::CoordinatorStep;
use crate::groups::topics::TopicImage;

/// An OffsetCommit while its partitions are checked one by one.
struct Commit {
    group: Arc<str>,
    error: Option<ErrorCode>,
    /// The group exists or may be created.
    may_store: bool,
    commit_ms: i64,
    expire_ms: Option<i64>,
    /// Bytes that the accepted partitions add.
    added: usize,
    /// Bytes that they may add.
    share: usize,
    /// The group has not committed on the current topic yet.
    is_first: bool,
    records: Vec<CoordinatorRecord>,
}

impl Coordinator {
    /// OffsetCommit. A partition without an error is committed once the records are durable.
    pub fn commit_offsets(
        &mut self,
        context: &RequestContext,
        request: OffsetCommitRequest,
        step: &mut CoordinatorStep,
    ) -> OffsetCommitResponse {
        let (now, client) = (step.now, &context.client);
        let group: Arc<str> = Arc::from(request.group_id.as_str());
        let retention_ms = request.retention_time_ms;
        let mut commit = Commit {
            error: self.check_commit(context.version, &request).err(),
            may_store: self.budget.check(&group, client, 0, self.free_bytes()).is_ok(),
            commit_ms: now.wall_ms,
            expire_ms: (retention_ms >= 0).then(|| now.wall_ms.saturating_add(retention_ms)),
            added: 0,
            share: self.budget.share(&group, Some(client), self.free_bytes()),
            is_first: false,
            records: Vec::new(),
            group,
        };
        if commit.error.is_none()
            && let Some(Group::Classic(group)) = self.groups.get_mut(&commit.group)
        {
            group.committed(&request.member_id, now.monotonic_ms);
        }
        let mut is_accepted = false;
        let topics = request.topics.into_iter().map(|topic| {
            let image = self.topics.named(&topic.name, topic.topic_id, context.version);
            commit.is_first = image.is_ok_and(|image| {
                let interest = self.offsets.interest(&commit.group, TopicRef(&image.name));
                // Partitions are never removed, so more of them were those of an earlier topic of the name.
                let known = interest.and_then(|interest| interest.partitions);
                known.is_none_or(|known| known > image.partitions)
            });
            let partitions = topic.partitions.into_iter().map(|partition| {
                let index = partition.partition_index;
                let result = image
                    .and_then(|image| image.check_partition(index))
                    .and_then(|image| {
                        is_accepted |= commit.error.is_none() && commit.may_store;
                        self.commit_partition(&mut commit, image, &partition)
                    });
                OffsetCommitResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(error_code::number(result.err()))
            });
            OffsetCommitResponseTopic::default()
                .with_partitions(partitions.collect())
                .with_name(topic.name)
                .with_topic_id(topic.topic_id)
        });
        let response = OffsetCommitResponse::default().with_topics(topics.collect());
        if is_accepted {
            self.budget.charge_to(&commit.group, client);
            self.ensure_group(&commit.group, now);
        }
        self.supersede_pending(&commit.records, u64::MAX);
        self.emit(commit.records, step);
        response
    }

    fn commit_partition(
        &self,
        commit: &mut Commit,
        topic: &TopicImage,
        partition: &OffsetCommitRequestPartition,
    ) -> Result<(), ErrorCode> {
        let metadata = partition.committed_metadata.as_deref().unwrap_or_default();
        if let Some(error) = commit.error {
            return Err(error);
        }
        if metadata.len() > self.config.max_metadata_bytes {
            return Err(ErrorCode::OffsetMetadataTooLarge);
        }
        let key = position_key(&commit.group, TopicRef(&topic.name), partition.partition_index);
        let value = CommittedOffset {
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata: Arc::from(metadata),
            commit_ms: commit.commit_ms,
            expire_ms: commit.expire_ms,
            topic_id: topic.id,
            beyond_end: false,
        };
        let added = self.offsets.added_by(&key, &value);
        let total = commit.added.saturating_add(added);
        if !commit.may_store || (added > 0 && total > commit.share) {
            // Kafka's code for a commit that is too large to be written.
            return Err(ErrorCode::InvalidCommitOffsetSize);
        }
        commit.added = total;
        if std::mem::take(&mut commit.is_first) {
            let interest = Interest {
                partitions: Some(topic.partitions),
                ..self.current_interest(&key.group, &key.topic)
            };
            let record = CoordinatorRecord::interest(&key.group, TopicRef(&key.topic), Some(interest));
            commit.records.push(record);
        }
        if self
            .offsets
            .former(&key.group, TopicRef(&key.topic), key.partition)
            .is_some()
        {
            commit
                .records
                .push(CoordinatorRecord::RemoveFormer { key: key.clone() });
        }
        commit.records.push(CoordinatorRecord::Commit { key, value });
        Ok(())
    }

    pub(super) fn check_commit(&self, version: i16, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        match self.groups.get(request.group_id.as_str()) {
            Some(group) => group.check_commit(version, request),
            // A consumer that assigns its partitions itself, or an administrator.
            None if request.generation_id_or_member_epoch < 0 => Ok(()),
            None if self.offsets.group(&request.group_id).is_some() => Err(ErrorCode::UnknownMemberId),
            None if version >= 9 => Err(ErrorCode::GroupIdNotFound),
            None => Err(ErrorCode::IllegalGeneration),
        }
    }

    /// Marks every commit beyond the end of its log; `log_end` returns it by topic and partition.
    pub fn mark_beyond_end(
        &mut self,
        log_end: impl Fn(&str, i32) -> Option<i64>,
        step: &mut CoordinatorStep,
    ) {
        let topics = &self.topics;
        let is_beyond_end = |key: &PositionKey, value: &CommittedOffset| {
            let topic = topics.by_name(&key.topic);
            topic.is_some_and(|topic| value.is_on(topic.id))
                && log_end(&key.topic, key.partition).is_some_and(|log_end| value.offset > log_end)
        };
        self.pending.mark_beyond_end(is_beyond_end);
        let records = self.offsets.mark_beyond_end(is_beyond_end);
        self.emit(records, step);
    }

    /// OffsetFetch for one group. Only positions on the current topic of a name are returned, not those on a
    /// deleted one. A partition that is named, as a consumer does, also gets its expired offset.
    pub fn fetch_offsets(&self, version: i16, request: OffsetFetchRequestGroup) -> OffsetFetchResponseGroup {
        let response = OffsetFetchResponseGroup::default();
        let group_id = request.group_id.as_str();
        if let Some(Group::Consumer(group)) = self.groups.get(group_id)
            && let Err(error) = group.check_fetch(request.member_id.as_deref(), request.member_epoch)
        {
            return response
                .with_group_id(request.group_id)
                .with_error_code(error.code());
        }
        let by_id = version >= TOPIC_IDS_SINCE;
        let committed = |topic: &str, partition: i32| {
            let value = self.offsets.get(group_id, TopicRef(topic), partition)?;
            // A topic that does not exist cannot contradict.
            let topic = self.topics.by_name(topic);
            topic.is_none_or(|topic| value.is_on(topic.id)).then_some(value)
        };
        let resumed = |topic: &str, partition: i32| {
            committed(topic, partition).or_else(|| self.expired_offset(group_id, topic, partition))
        };
        let topics = match request.topics {
            Some(topics) => {
                let topics = topics.into_iter().map(|topic| {
                    // A name is looked up whether the topic exists or not.
                    let name = if by_id {
                        self.topics
                            .named(&topic.name, topic.topic_id, version)
                            .map(|topic| &*topic.name)
                    } else {
                        Ok(topic.name.as_str())
                    };
                    let partitions = topic
                        .partition_indexes
                        .iter()
                        .map(|partition| fetched(*partition, name.map(|name| resumed(name, *partition))));
                    OffsetFetchResponseTopics::default()
                        .with_partitions(partitions.collect())
                        .with_name(topic.name)
                        .with_topic_id(topic.topic_id)
                });
                topics.collect()
            }
            None => {
                let topics = self.offsets.group(group_id).into_iter();
                let topics = topics
                    .flat_map(|offsets| offsets.topics())
                    .filter_map(|(topic, partitions)| {
                        let partitions = partitions.keys().filter_map(|partition| {
                            Some(fetched(*partition, Ok(Some(committed(topic, *partition)?))))
                        });
                        let partitions: Vec<_> = partitions.collect();
                        // A deleted topic has no id to name it by.
                        let response = if by_id {
                            OffsetFetchResponseTopics::default().with_topic_id(self.topics.by_name(topic)?.id)
                        } else {
                            OffsetFetchResponseTopics::default().with_name(TopicName(text(&**topic)))
                        };
                        (!partitions.is_empty()).then(|| response.with_partitions(partitions))
                    });
                topics.collect()
            }
        };
        response.with_group_id(request.group_id).with_topics(topics)
    }

    pub(crate) fn delete_offsets(
        &mut self,
        request: OffsetDeleteRequest,
        step: &mut CoordinatorStep,
    ) -> OffsetDeleteResponse {
        let id: Arc<str> = Arc::from(request.group_id.as_str());
        let group = self.groups.get(&id);
        let error = match group {
            _ if id.is_empty() => Some(ErrorCode::InvalidGroupId),
            Some(Group::Classic(group))
                if group.state() != ClassicGroupState::Empty && !group.uses_consumer_protocol() =>
            {
                Some(ErrorCode::NonEmptyGroup)
            }
            None if !self.can_be_deleted(&id) => Some(ErrorCode::GroupIdNotFound),
            _ => None,
        };
        if let Some(error) = error {
            return OffsetDeleteResponse::default().with_error_code(error.code());
        }
        let (mut records, mut pending) = (Vec::new(), Vec::new());
        let topics = request.topics.into_iter().map(|topic| {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            let image = self
                .topics
                .by_name(&name)
                .ok_or(ErrorCode::UnknownTopicOrPartition);
            let is_subscribed = group.is_some_and(|group| group.is_subscribed(&name));
            let mut deleted = BTreeSet::new();
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let result = image
                    .and_then(|image| image.check_partition(index))
                    .and_then(|_| {
                        if is_subscribed {
                            return Err(ErrorCode::GroupSubscribedToTopic);
                        }
                        deleted.insert(index);
                        Ok(())
                    });
                OffsetDeleteResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(error_code::number(result.err()))
            });
            let response = OffsetDeleteResponseTopic::default()
                .with_partitions(partitions.collect())
                .with_name(topic.name);
            records.extend(self.offsets.delete(&id, TopicRef(&name), &deleted));
            records.extend(self.delete_expired(&id, &name, &deleted));
            let of_topic = self.pending.on_topic(&id, &name);
            pending.extend(
                of_topic
                    .filter(|offset| deleted.contains(&offset.key.partition))
                    .cloned(),
            );
            response
        });
        let response = OffsetDeleteResponse::default().with_topics(topics.collect());
        self.edit_pending(PendingEdit::Remove, pending);
        self.emit(records, step);
        response
    }
}

/// The response for one partition. A missing commit is offset -1 without an error.
fn fetched(
    partition: i32,
    committed: Result<Option<&CommittedOffset>, ErrorCode>,
) -> OffsetFetchResponsePartitions {
    let response = OffsetFetchResponsePartitions::default()
        .with_partition_index(partition)
        .with_committed_offset(-1);
    match committed {
        Ok(Some(value)) => response
            .with_committed_offset(value.offset)
            .with_committed_leader_epoch(value.leader_epoch)
            .with_metadata(Some(text(&*value.metadata))),
        Ok(None) => response,
        Err(error) => response.with_error_code(error.code()),
    }
}
