//! What other clients do to a cluster. Each call is repeated until a broker takes it.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages as m;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::edits;
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, OffsetAt, TopicMetadata, TopicPartition};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};

use super::MONTH;
use crate::managing::{DAY, until};
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::transactions::open_transaction;

pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

pub struct Peers {
    /// By node id, from the first on.
    pub addresses: Vec<String>,
    pub client: KafkaClient,
}

pub fn now_ms() -> i64 {
    SystemClock::new().wall_ms()
}

fn name(topic: &str) -> m::TopicName {
    m::TopicName(StrBytes::from_string(topic.to_owned()))
}

fn first_partition(topic: &str) -> TopicPartition {
    TopicPartition {
        topic: topic.into(),
        partition: 0,
    }
}

impl Peers {
    pub fn for_brokers(brokers: &[&Kafka]) -> Self {
        let addresses: Vec<String> = brokers
            .iter()
            .map(|broker| broker.bootstrap().to_owned())
            .collect();
        Self {
            client: KafkaClient::new(Connector::new(&addresses)),
            addresses,
        }
    }

    pub fn connect(&self) -> KafkaClient {
        KafkaClient::new(Connector::new(&self.addresses))
    }

    pub async fn metadata(&self, topic: &str) -> Option<TopicMetadata> {
        let topics = BTreeSet::from([Arc::from(topic)]);
        self.client
            .metadata(Some(&topics))
            .await
            .ok()?
            .remove(topic)?
            .ok()
    }

    async fn leader(&self, topic: &str) -> Option<Client> {
        let leader = self.metadata(topic).await?.partitions.remove(&0)?.leader.ok()?;
        let address = &self.addresses[usize::try_from(leader - NODE_ID).unwrap()];
        Client::connect(address, "test").await.ok()
    }

    /// One partition on every broker, kept for a month unless `config` says otherwise.
    pub async fn create(&self, topic: &str, config: &[(&str, &str)]) {
        let mut all = BTreeMap::from([("retention.ms".to_owned(), Some(MONTH.to_string()))]);
        all.extend(
            config
                .iter()
                .map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))),
        );
        let new = NewTopic {
            name: topic.to_owned(),
            partitions: Some(1),
            config: all.into_iter().collect(),
            made_by: None,
        };
        let replicas = i16::try_from(self.addresses.len()).ok();
        until("a topic", async || {
            let _exists = self.client.create_topic(&new, replicas).await;
            self.is_everywhere(topic, "retention.ms", None).await
        })
        .await;
    }

    pub async fn is_everywhere(&self, topic: &str, key: &str, value: Option<&str>) -> Option<()> {
        let resource = [ConfigResource::Topic(topic.to_owned())];
        for broker in (NODE_ID..).take(self.addresses.len()) {
            let found = self
                .client
                .settings(broker, &resource, &[key])
                .await
                .ok()?
                .pop()?
                .ok()?
                .pop()?;
            (value.is_none() || found.value.as_deref() == value).then_some(())?;
        }
        Some(())
    }

    pub async fn set(&self, topic: &str, key: &str, value: &str) {
        let edits = edits(&BTreeMap::new(), &[(key.to_owned(), value.to_owned())].into());
        self.client.alter_topic(topic, &edits, false).await.unwrap();
        until("an edit", async || {
            self.is_everywhere(topic, key, Some(value)).await
        })
        .await;
    }

    /// Appends one batch, and returns its base offset. After a lost response it may be there more than once.
    pub async fn produce(&self, topic: &str, timestamps: &[i64], bytes: usize) -> i64 {
        let records: Vec<_> = timestamps
            .iter()
            .map(|ms| ClientRecord::new(*ms, vec![0; bytes]))
            .collect();
        until("a leader", async || {
            self.leader(topic).await?.produce(topic, 0, &records).await.ok()
        })
        .await
    }

    /// Offsets 0 to 9 are 10.5 to 1.5 days old, a batch each: six are older than five days.
    pub async fn days(&self, topic: &str, config: &[(&str, &str)], position: i64) {
        self.create(topic, config).await;
        for days in (1..=10).rev() {
            self.produce(topic, &[now_ms() - days * DAY - DAY / 2], 100).await;
        }
        self.commit("billing", topic, position).await;
    }

    pub async fn commit(&self, group: &str, topic: &str, position: i64) {
        until("a coordinator", async || {
            let Some(mut wire) = self.leader(OFFSETS_TOPIC).await else {
                // The first request for a group creates its coordinator.
                let _offsets = self.client.committed_offsets(&[group.into()].into()).await;
                return None;
            };
            wire.commit(group, topic, 0, position).await.ok()
        })
        .await;
    }

    /// As a consumer commits it, with the leader epoch of its last record.
    pub async fn commit_in_epoch(&self, group: &str, topic: &str, position: i64, leader_epoch: i32) {
        let position = OffsetCommitRequestPartition::default()
            .with_committed_offset(position)
            .with_committed_leader_epoch(leader_epoch);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(name(topic))
            .with_partitions(vec![position]);
        let request = m::OffsetCommitRequest::default()
            .with_group_id(m::GroupId(StrBytes::from_string(group.to_owned())))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        until("a coordinator", async || {
            let response = self.leader(OFFSETS_TOPIC).await?.call(7, &request).await.ok()?;
            (response.topics[0].partitions[0].error_code == 0).then_some(())
        })
        .await;
    }

    /// On a single broker.
    pub async fn delete_group(&self, group: &str) {
        let id = m::GroupId(StrBytes::from_string(group.to_owned()));
        let request = m::DeleteGroupsRequest::default().with_groups_names(vec![id]);
        let mut wire = Client::connect(&self.addresses[0], "test").await.unwrap();
        assert_eq!(wire.call(2, &request).await.unwrap().results[0].error_code, 0);
    }

    pub async fn delete_below(&self, topic: &str, offset: i64) {
        let below = BTreeMap::from([(first_partition(topic), offset)]);
        until("a deletion", async || {
            self.metadata(topic).await?;
            self.client.delete_records(&below).await.pop_first()?.1.ok()
        })
        .await;
    }

    pub async fn offset(&self, topic: &str, at: OffsetAt) -> i64 {
        let asked = BTreeMap::from([(first_partition(topic), at)]);
        until("an offset", async || {
            Some(
                self.client
                    .list_offsets(&asked)
                    .await
                    .pop_first()?
                    .1
                    .ok()??
                    .offset,
            )
        })
        .await
    }

    pub async fn log_start(&self, topic: &str) -> i64 {
        self.offset(topic, OffsetAt::Earliest).await
    }

    /// Asks for another leader of each topic, and does not wait for it.
    pub async fn move_leaders(&self, topics: &[String]) -> Option<()> {
        move_leaders(&self.client, &self.addresses[0], topics, |replicas| {
            replicas.rotate_left(1)
        })
        .await
    }

    /// Appends one record in a transaction that stays open, on a single broker. The request commits it.
    pub async fn open_transaction(&self, topic: &str, timestamp_ms: i64) -> m::EndTxnRequest {
        let records = [ClientRecord::new(timestamp_ms, "open")];
        until("an open transaction", async || {
            open_transaction(&mut self.leader(topic).await?, topic, &records).await
        })
        .await
    }

    /// Ends it, and waits until the log is stable up to `end`.
    pub async fn end_transaction(&self, topic: &str, request: &m::EndTxnRequest, end: i64) {
        let partitions = BTreeSet::from([first_partition(topic)]);
        until("a marker", async || {
            self.leader(topic).await?.call(3, request).await.ok()?;
            let stable = self.client.last_stable_offsets(&partitions).await.pop_first()?.1;
            (stable == Ok(end)).then_some(())
        })
        .await;
    }
}

/// Asks the broker at `address` to reorder the replicas of all partitions of each topic, and to elect the first.
/// It does not wait for that.
pub async fn move_leaders(
    client: &KafkaClient,
    address: &str,
    topics: &[String],
    reorder: impl Fn(&mut [i32]),
) -> Option<()> {
    let (mut reassigned, mut elected) = (Vec::new(), Vec::new());
    for topic in topics {
        let mut found = client
            .metadata(Some(&[topic.as_str().into()].into()))
            .await
            .ok()?;
        let partitions = found.remove(topic.as_str())?.ok()?.partitions;
        elected.push(
            TopicPartitions::default()
                .with_topic(name(topic))
                .with_partitions(partitions.keys().copied().collect()),
        );
        let partitions = partitions.into_iter().map(|(index, mut partition)| {
            reorder(&mut partition.replicas);
            ReassignablePartition::default()
                .with_partition_index(index)
                .with_replicas(Some(partition.replicas.into_iter().map(m::BrokerId).collect()))
        });
        reassigned.push(
            ReassignableTopic::default()
                .with_name(name(topic))
                .with_partitions(partitions.collect()),
        );
    }
    let mut wire = Client::connect(address, "test").await.ok()?;
    let reassignment = m::AlterPartitionReassignmentsRequest::default().with_topics(reassigned);
    wire.call(0, &reassignment).await.ok()?;
    let election = m::ElectLeadersRequest::default().with_topic_partitions(Some(elected));
    wire.call(2, &election).await.ok().map(drop)
}
