//! The Kafka clients of a history. A request that the guard may block returns whether it has succeeded.
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;

use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    CreatePartitionsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, GroupId,
    IncrementalAlterConfigsRequest, OffsetCommitRequest, TopicName,
};
use kafka_protocol::protocol::{Request, StrBytes};
use tidemark_protocol::client::{Client, ClientRecord};

use super::TOPIC;

/// The client id of the consumer without a group, and the name that the engine gives it.
const JOB_ID: &str = "job";
pub(super) const JOB: &str = "job@127.0.0.1";
const TEAM_ID: &str = "team";
pub(super) const BATCH_RECORDS: i64 = 2;
/// The size of a batch, divided by its records.
pub(super) const RECORD_BYTES: i64 = 80;
const TOPIC_RESOURCE: i8 = 2;

pub(super) struct Clients {
    address: SocketAddr,
    by_id: BTreeMap<&'static str, Client>,
}

fn topic() -> TopicName {
    TopicName(TOPIC.into())
}

impl Clients {
    pub fn new(address: SocketAddr) -> Self {
        Self {
            address,
            by_id: BTreeMap::new(),
        }
    }

    pub fn disconnect(&mut self) {
        self.by_id.clear();
    }

    async fn client(&mut self, id: &'static str) -> &mut Client {
        match self.by_id.entry(id) {
            Entry::Occupied(connected) => connected.into_mut(),
            Entry::Vacant(entry) => entry.insert(Client::connect(self.address, id).await.unwrap()),
        }
    }

    async fn call<R: Request>(&mut self, version: i16, request: R) -> R::Response {
        self.client(TEAM_ID).await.call(version, &request).await.unwrap()
    }

    pub async fn produce(&mut self, partition: usize, timestamp_ms: i64) {
        let records = [41, 42].map(|bytes| ClientRecord {
            key: Some("k".into()),
            ..ClientRecord::new(timestamp_ms, vec![b'v'; bytes])
        });
        let client = self.client(TEAM_ID).await;
        client.produce(TOPIC, partition as i32, &records).await.unwrap();
    }

    pub async fn fetch(&mut self, partition: usize, offset: i64) {
        let client = self.client(JOB_ID).await;
        client.fetch(TOPIC, partition as i32, offset, 0).await.unwrap();
    }

    pub async fn commit(&mut self, group: &'static str, offsets: &BTreeMap<usize, i64>) {
        let partitions = offsets.iter().map(|(partition, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*partition as i32)
                .with_committed_offset(*offset)
        });
        let committed = OffsetCommitRequestTopic::default()
            .with_name(topic())
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(group.into()))
            .with_topics(vec![committed]);
        let response = self.call(7, request).await;
        assert!(
            response.topics[0]
                .partitions
                .iter()
                .all(|one| one.error_code == 0)
        );
    }

    pub async fn delete_group(&mut self, group: &'static str) -> bool {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(group.into())]);
        self.call(1, request).await.results[0].error_code == 0
    }

    pub async fn alter(&mut self, key: &'static str, value: Option<String>) -> bool {
        let setting = AlterableConfig::default()
            .with_name(key.into())
            .with_config_operation(value.is_none().into())
            .with_value(value.map(StrBytes::from));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(TOPIC.into())
            .with_configs(vec![setting]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        self.call(1, request).await.responses[0].error_code == 0
    }

    pub async fn grow_to(&mut self, partitions: usize) {
        let grown = CreatePartitionsTopic::default()
            .with_name(topic())
            .with_count(partitions as i32)
            .with_assignments(None);
        let response = self
            .call(2, CreatePartitionsRequest::default().with_topics(vec![grown]))
            .await;
        assert_eq!(response.results[0].error_code, 0, "{response:?}");
    }

    pub async fn purge(&mut self, partition: usize, offset: i64) -> bool {
        let cut = DeleteRecordsPartition::default()
            .with_partition_index(partition as i32)
            .with_offset(offset);
        let cuts = DeleteRecordsTopic::default()
            .with_name(topic())
            .with_partitions(vec![cut]);
        let response = self
            .call(1, DeleteRecordsRequest::default().with_topics(vec![cuts]))
            .await;
        response.topics[0].partitions[0].error_code == 0
    }

    pub async fn delete_topic(&mut self) -> bool {
        let request = DeleteTopicsRequest::default().with_topic_names(vec![topic()]);
        self.call(3, request).await.responses[0].error_code == 0
    }
}
