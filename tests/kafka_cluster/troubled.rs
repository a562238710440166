//! Three real brokers, of which the second and the third can lag, be cut off, stand still or die. The first is the
//! controller, and tells the test the truth.
use std::collections::BTreeSet;
use std::time::Duration;

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId, TopicName};
use kafka_protocol::protocol::StrBytes;
use rustix::process::Signal;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, PartitionMetadata};
use tidemark_protocol::client::Client;
use tokio_util::task::AbortOnDropHandle;

use crate::managing::until;
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::relay::Relay;
use crate::trim::peers::{Peers, move_leaders};

pub struct TroubledCluster {
    pub relay: Relay,
    pub peers: Peers,
    brokers: [Kafka; 3],
    _committing: AbortOnDropHandle<()>,
}

impl TroubledCluster {
    pub async fn start(properties: &[(&str, &str)]) -> Self {
        let of_all = [
            ("offsets.topic.replication.factor", "3"),
            ("default.replication.factor", "3"),
            ("auto.leader.rebalance.enable", "false"),
            ("broker.session.timeout.ms", "6000"),
        ];
        let (relay, brokers) = Kafka::start_behind_relay(&[&of_all, properties].concat());
        let mut peers = Peers::for_brokers(&brokers.each_ref());
        peers.client = KafkaClient::new(Connector::new([brokers[0].bootstrap()]));
        peers.days("busy", &[], 10).await;
        let addresses = peers.addresses.clone();
        // A new coordinator can miss that its followers have caught up. It then passes no barrier until its next commit.
        let committing = tokio::spawn(async move {
            for address in addresses.iter().cycle() {
                let commit = async {
                    let mut wire = Client::connect(address, "test").await.ok()?;
                    wire.commit("busy", "busy", 0, 10).await.ok()
                };
                let pause = Duration::from_secs(1);
                let _at_the_coordinator = tokio::time::timeout(pause, commit).await;
                tokio::time::sleep(pause).await;
            }
        });
        Self {
            relay,
            peers,
            brokers,
            _committing: AbortOnDropHandle::new(committing),
        }
    }

    pub fn address(&self, id: i32) -> &str {
        &self.peers.addresses[(id - NODE_ID) as usize]
    }

    /// A client that has its metadata from this broker.
    pub fn client_of(&self, id: i32) -> KafkaClient {
        KafkaClient::new(Connector::new([self.address(id)]))
    }

    pub fn broker(&mut self, id: i32) -> &mut Kafka {
        &mut self.brokers[(id - NODE_ID) as usize]
    }

    pub fn pause(&mut self, id: i32) {
        self.broker(id).process().signal(Signal::STOP);
    }

    pub fn resume(&mut self, id: i32) {
        self.broker(id).process().signal(Signal::CONT);
    }

    /// Whether every partition of a topic is so. One that does not exist has none.
    async fn has(&self, topic: &str, is_so: impl Fn(&PartitionMetadata) -> bool) -> Option<()> {
        let mut found = self
            .peers
            .client
            .metadata(Some(&[topic.into()].into()))
            .await
            .ok()?;
        let found = found.remove(topic)?;
        let mut partitions = found.iter().flat_map(|topic| topic.partitions.values());
        partitions.all(is_so).then_some(())
    }

    /// Returns when the controller has made this broker the leader, whether it knows that or not.
    pub async fn elect(&self, topic: &str, id: i32) {
        until("an election", async || {
            let first = |replicas: &mut [i32]| replicas.sort_by_key(|replica| *replica != id);
            move_leaders(
                &self.peers.client,
                self.address(NODE_ID),
                &[topic.to_owned()],
                first,
            )
            .await;
            self.has(topic, |partition| partition.leader == Ok(id)).await
        })
        .await;
    }

    pub async fn until_in_sync(&self, topic: &str, replicas: &[i32]) {
        let wanted = BTreeSet::from_iter(replicas);
        until(&format!("{replicas:?} to be in sync"), async || {
            self.has(topic, |partition| {
                BTreeSet::from_iter(&partition.in_sync) == wanted
            })
            .await
        })
        .await;
    }

    pub async fn until_fenced(&self, id: i32) {
        until("a broker to be fenced", async || {
            let cluster = self.peers.client.describe_cluster().await.ok()?;
            cluster.brokers.iter().all(|broker| broker.id != id).then_some(())
        })
        .await;
    }

    /// Leaves the first partition of a topic on these brokers.
    pub async fn keep_on(&self, topic: &str, replicas: &[i32]) {
        let ids = replicas.iter().copied().map(BrokerId).collect();
        let moved = ReassignableTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(vec![ReassignablePartition::default().with_replicas(Some(ids))]);
        let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![moved]);
        let mut wire = Client::connect(self.address(NODE_ID), "test").await.unwrap();
        wire.call(0, &request).await.unwrap();
        self.until_in_sync(topic, replicas).await;
    }
}
