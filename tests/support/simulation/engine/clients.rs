//! The Kafka clients of a history. A request that the guard may block returns whether it has succeeded.
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;

use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    CreatePartitionsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, FetchRequest,
    GroupId, IncrementalAlterConfigsRequest, OffsetCommitRequest, TopicName,
};
use kafka_protocol::protocol::{Request, StrBytes};
use kafka_protocol::records::RecordBatchDecoder;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::task::JoinHandle;

use super::TOPIC;

/// The client id of the consumer without a group, and the name that the engine gives it.
const JOB_ID: &str = "job";
pub(super) const JOB: &str = "job@127.0.0.1";
const TEAM_ID: &str = "team";
pub(super) const BATCH_RECORDS: i64 = 2;
/// The size of a batch, divided by its records.
pub(super) const RECORD_BYTES: i64 = 80;
/// A commit that lies beyond every log and every gap.
pub(super) const BEYOND_EVERY_END: i64 = 1_000_000;
const TOPIC_RESOURCE: i8 = 2;

/// Two records that no others equal.
#[derive(Debug, Clone, Copy)]
pub(super) struct Batch {
    pub id: u64,
    pub timestamp_ms: i64,
}

impl Batch {
    fn records(self) -> [ClientRecord; BATCH_RECORDS as usize] {
        [41, 42].map(|bytes| ClientRecord {
            key: Some("k".into()),
            ..ClientRecord::new(self.timestamp_ms, format!("{:0bytes$}", self.id))
        })
    }
}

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

    /// Returns the offset of the batch.
    pub async fn produce(&mut self, partition: usize, batch: Batch) -> i64 {
        let client = self.client(TEAM_ID).await;
        client
            .produce(TOPIC, partition as i32, &batch.records())
            .await
            .unwrap()
    }

    /// Sends a batch that the disk does not take.
    pub async fn produce_in_vain(&mut self, partition: usize, batch: Batch) {
        let client = self.client(TEAM_ID).await;
        let produced = client.produce(TOPIC, partition as i32, &batch.records()).await;
        produced.unwrap_err();
    }

    /// Sends a batch on a connection of its own. The task ends with the response, which is an error if the topic has
    /// been deleted meanwhile.
    pub fn produce_aside(&self, partition: usize, batch: Batch) -> JoinHandle<()> {
        let address = self.address;
        tokio::spawn(async move {
            let mut client = Client::connect(address, TEAM_ID).await.unwrap();
            let _ = client.produce(TOPIC, partition as i32, &batch.records()).await;
        })
    }

    /// The id and the offset of the first batch from `offset` on. It fetches as a replica, which is no reader.
    pub async fn peek(&mut self, partition: usize, offset: i64) -> Result<Option<(u64, i64)>, String> {
        let wanted = FetchPartition::default()
            .with_partition(partition as i32)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1);
        let request = FetchRequest::default()
            .with_replica_id(1.into())
            .with_max_bytes(1)
            .with_topics(vec![
                FetchTopic::default()
                    .with_topic(topic())
                    .with_partitions(vec![wanted]),
            ]);
        let found = self
            .call(4, request)
            .await
            .responses
            .remove(0)
            .partitions
            .remove(0);
        if found.error_code != 0 {
            return Err(format!("error {}", found.error_code));
        }
        let Some(mut bytes) = found.records.filter(|bytes| !bytes.is_empty()) else {
            return Ok(None);
        };
        let record = RecordBatchDecoder::decode(&mut bytes).unwrap().records.remove(0);
        let id = str::from_utf8(&record.value.unwrap()).unwrap().parse().unwrap();
        Ok(Some((id, record.offset)))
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
