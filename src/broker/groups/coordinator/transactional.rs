//! Offsets in transactions: TxnOffsetCommit, and the end of a transaction.
use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions,
};
use kafka_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestPartition;
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::messages::{OffsetCommitRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use super::Coordinator;
use crate::group_coordinator::ClientIdentity;
use crate::groups::offsets::position_key;
use crate::groups::pending_offsets::{PendingEdit, PendingOffset, PendingOffsetRecord, weight};
use crate::groups::record::{CommittedOffset, CoordinatorRecord, Interest};
use crate::groups::step::{CoordinatorStep, Now};
use crate::groups::topics::TopicImage;

/// The first version of OffsetCommit that members of either protocol may send.
const ANY_MEMBER: i16 = 9;

impl Coordinator {
    pub(in crate::groups) fn load_pending_offset(&mut self, offset: PendingOffset, now: Now) {
        self.ensure_group(&offset.key.group, now);
        self.pending.put(offset);
    }

    /// TxnOffsetCommit of a producer whose transaction has the group. `log_end` is by topic and partition.
    pub(in crate::groups) fn add_pending_offsets(
        &mut self,
        client: &ClientIdentity,
        request: &TxnOffsetCommitRequest,
        log_end: impl Fn(&str, i32) -> Option<i64>,
        step: &mut CoordinatorStep,
    ) -> TxnOffsetCommitResponse {
        let group: Arc<str> = Arc::from(request.group_id.as_str());
        let of_member = self.check_transactional_commit(request);
        let mut topics = Vec::new();
        for topic in &request.topics {
            let image = self.topics.by_name(&topic.name).cloned();
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let image = image.as_ref().ok_or(ErrorCode::UnknownTopicOrPartition);
                let result = image
                    .and_then(|image| image.check_partition(index))
                    .and_then(|image| {
                        of_member?;
                        let offset = PendingOffset {
                            key: position_key(&group, TopicRef(&image.name), index),
                            producer_id: request.producer_id.0,
                            sequence: self.pending.next_sequence(),
                            value: value_of(partition, image, log_end(&image.name, index), step.now),
                            is_superseded: false,
                        };
                        self.add_pending_offset(client, offset, step)
                    });
                TxnOffsetCommitResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(error_code::number(result.err()))
            });
            let response = TxnOffsetCommitResponseTopic::default().with_name(topic.name.clone());
            topics.push(response.with_partitions(partitions.collect()));
        }
        TxnOffsetCommitResponse::default().with_topics(topics)
    }

    /// Member and generation are checked where they are given (KIP-447), and a rebalance is no obstacle.
    fn check_transactional_commit(&self, request: &TxnOffsetCommitRequest) -> Result<(), ErrorCode> {
        if request.generation_id_or_member_epoch < 0
            && request.member_id.is_empty()
            && request.group_instance_id.is_none()
        {
            return Ok(());
        }
        let commit = OffsetCommitRequest::default()
            .with_group_id(request.group_id.clone())
            .with_generation_id_or_member_epoch(request.generation_id_or_member_epoch)
            .with_member_id(request.member_id.clone())
            .with_group_instance_id(request.group_instance_id.clone());
        match self.check_commit(ANY_MEMBER, &commit) {
            Err(ErrorCode::RebalanceInProgress) => Ok(()),
            Err(ErrorCode::StaleMemberEpoch | ErrorCode::GroupIdNotFound) => {
                Err(ErrorCode::IllegalGeneration)
            }
            checked => checked,
        }
    }

    fn add_pending_offset(
        &mut self,
        client: &ClientIdentity,
        offset: PendingOffset,
        step: &mut CoordinatorStep,
    ) -> Result<(), ErrorCode> {
        if offset.value.metadata.len() > self.config.max_metadata_bytes {
            return Err(ErrorCode::OffsetMetadataTooLarge);
        }
        let (group, free) = (Arc::clone(&offset.key.group), self.free_bytes());
        let replaced = self.pending.get(&offset.key, offset.producer_id);
        let added = weight(&offset.key, &offset.value)
            .saturating_sub(replaced.map_or(0, |replaced| weight(&replaced.key, &replaced.value)));
        if self.budget.check(&group, client, 0, free).is_err()
            || added > self.budget.share(&group, Some(client), free)
        {
            return Err(ErrorCode::InvalidCommitOffsetSize);
        }
        if replaced
            .into_iter()
            .chain([&offset])
            .any(|offset| self.moves_back(offset))
        {
            step.changed
                .insert((Arc::clone(&offset.key.topic), Arc::clone(&group)));
        }
        self.budget.charge_to(&group, client);
        self.ensure_group(&group, step.now);
        let before = self.pending.held_bytes();
        self.pending.put(offset.clone());
        self.budget
            .resize_positions(&group, before, self.pending.held_bytes());
        self.edit_pending(PendingEdit::Put, vec![offset]);
        Ok(())
    }

    /// Commits or drops the pending offsets of a producer. Their memory covers that of the positions.
    pub(in crate::groups) fn end_pending_offsets(
        &mut self,
        producer_id: i64,
        commit: bool,
        step: &mut CoordinatorStep,
    ) {
        let offsets: Vec<_> = self.pending.of_producer(producer_id).cloned().collect();
        for offset in &offsets {
            if self.moves_back(offset) {
                step.changed
                    .insert((Arc::clone(&offset.key.topic), Arc::clone(&offset.key.group)));
            }
            if commit && !offset.is_superseded {
                self.commit_pending(offset, step);
            }
        }
        self.edit_pending(PendingEdit::Remove, offsets);
    }

    fn commit_pending(&mut self, offset: &PendingOffset, step: &mut CoordinatorStep) {
        let (key, value) = (offset.key.clone(), offset.value.clone());
        let topic = self.topics.by_name(&key.topic);
        let Some(partitions) = topic
            .filter(|topic| topic.id == value.topic_id)
            .map(|topic| topic.partitions)
        else {
            return;
        };
        let mut records = Vec::new();
        let interest = self.offsets.interest(&key.group, TopicRef(&key.topic));
        // As in OffsetCommit: more partitions were those of an earlier topic of the name.
        if interest
            .and_then(|interest| interest.partitions)
            .is_none_or(|known| known > partitions)
        {
            let interest = Interest {
                partitions: Some(partitions),
                ..self.current_interest(&key.group, &key.topic)
            };
            records.push(CoordinatorRecord::interest(
                &key.group,
                TopicRef(&key.topic),
                Some(interest),
            ));
        }
        if self
            .offsets
            .former(&key.group, TopicRef(&key.topic), key.partition)
            .is_some()
        {
            records.push(CoordinatorRecord::RemoveFormer { key: key.clone() });
        }
        self.ensure_group(&key.group, step.now);
        records.push(CoordinatorRecord::Commit { key, value });
        self.supersede_pending(&records, offset.sequence);
        self.emit(records, step);
    }

    /// The commits among `records` supersede the pending offsets below this sequence.
    pub(super) fn supersede_pending(&mut self, records: &[CoordinatorRecord], sequence: u64) {
        let mut superseded = Vec::new();
        for record in records {
            if let CoordinatorRecord::Commit { key, .. } = record {
                let earlier = self.pending.on_partition(&key.group, &key.topic, key.partition);
                superseded.extend(
                    earlier
                        .filter(|offset| offset.sequence < sequence && !offset.is_superseded)
                        .cloned(),
                );
            }
        }
        self.edit_pending(PendingEdit::Supersede, superseded);
    }

    pub(super) fn edit_pending(&mut self, edit: PendingEdit, offsets: Vec<PendingOffset>) {
        let records = offsets
            .into_iter()
            .map(|offset| PendingOffsetRecord { edit, offset });
        self.pending_records.extend(records);
    }

    /// What the last step changed of pending offsets. It is written together with the step's records.
    pub(in crate::groups) fn take_pending_records(&mut self) -> Vec<PendingOffsetRecord> {
        std::mem::take(&mut self.pending_records)
    }

    pub(in crate::groups) fn pending_records_written(&mut self, records: &[PendingOffsetRecord]) {
        for record in records {
            let before = self.pending.held_bytes();
            self.pending.apply(record);
            self.budget
                .resize_positions(&record.offset.key.group, before, self.pending.held_bytes());
        }
    }

    pub(in crate::groups) fn producers_with_pending_offsets(&self) -> Vec<i64> {
        self.pending.producers().collect()
    }

    /// OffsetFetch with `require_stable` (KIP-447).
    pub(in crate::groups) fn fetch_stable_offsets(
        &self,
        version: i16,
        request: OffsetFetchRequestGroup,
    ) -> OffsetFetchResponseGroup {
        let mut response = self.fetch_offsets(version, request);
        for topic in &mut response.topics {
            let Ok(image) = self.topics.named(&topic.name, topic.topic_id, version) else {
                continue;
            };
            for partition in &mut topic.partitions {
                let index = partition.partition_index;
                let mut pending = self.pending.on_partition(&response.group_id, &image.name, index);
                if pending.any(|offset| offset.value.topic_id == image.id) {
                    *partition = OffsetFetchResponsePartitions::default()
                        .with_partition_index(index)
                        .with_committed_offset(-1)
                        .with_error_code(ErrorCode::UnstableOffsetCommit.code());
                }
            }
        }
        response
    }

    /// The group's commits on a topic as the guard counts them: each lowered to a pending offset below it,
    /// because the group goes on from one of the two.
    pub(super) fn lowest_offsets(&self, group: &str, topic: &str) -> BTreeMap<i32, CommittedOffset> {
        let committed = self
            .offsets
            .group(group)
            .and_then(|offsets| offsets.topics().get(topic));
        let mut lowest = committed.cloned().unwrap_or_default();
        for offset in self
            .pending
            .on_topic(group, topic)
            .filter(|offset| self.moves_back(offset))
        {
            if let Some(lowest) = lowest.get_mut(&offset.key.partition) {
                lowest.offset = lowest.offset.min(offset.value.offset);
                lowest.beyond_end |= offset.value.beyond_end;
            }
        }
        lowest
    }

    fn moves_back(
        &self,
        PendingOffset {
            key,
            value,
            is_superseded,
            ..
        }: &PendingOffset,
    ) -> bool {
        let committed = self.offsets.get(&key.group, TopicRef(&key.topic), key.partition);
        !is_superseded
            && committed
                .is_some_and(|committed| committed.is_on(value.topic_id) && value.offset < committed.offset)
    }
}

fn value_of(
    partition: &TxnOffsetCommitRequestPartition,
    topic: &TopicImage,
    log_end: Option<i64>,
    now: Now,
) -> CommittedOffset {
    CommittedOffset {
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: Arc::from(partition.committed_metadata.as_deref().unwrap_or_default()),
        commit_ms: now.wall_ms,
        expire_ms: None,
        topic_id: topic.id,
        beyond_end: log_end.is_some_and(|log_end| partition.committed_offset > log_end),
    }
}
