//! What a poll makes of commits after an election, on brokers that another test has started.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, TopicName};
use tidemark_core::retention::PositionState;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::ClusterState;
use tidemark_kafka::client::ClusterClient as _;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::orders::{FIRST_NEW, Orders};
use crate::trim::peers::move_leaders;

const OFFSETS: &str = "__consumer_offsets";

impl Orders {
    /// Where a poll has `billing`; `None` if it does not claim to know.
    async fn polled_position(&self) -> Option<PositionState> {
        let topic: Arc<str> = "orders".into();
        let topics = BTreeSet::from([Arc::clone(&topic)]);
        let state = ClusterState::observe(&self.client, Some(&topics)).await.ok()?;
        if !state.groups.incomplete.is_empty() || state.logs_of(&topic).is_empty() {
            return None;
        }
        let readers = state.readers(&topic);
        assert_eq!(readers.len(), 1, "a complete poll has the group");
        Some(readers[0].position(0).state)
    }

    async fn leader_epoch(&self, topic: &str) -> i32 {
        self.until("the metadata", async || {
            let mut found = self.client.metadata(Some(&[topic.into()].into())).await.ok()?;
            Some(found.remove(topic)?.ok()?.partitions.remove(&0)?.leader_epoch)
        })
        .await
    }

    /// Returns once a broker knows of another leader.
    async fn elect(&self, topic: &str) {
        let leader = async || self.leader_of(topic).await;
        let (before, address) = self.until("a leader", leader).await;
        self.until("another leader", async || {
            move_leaders(&self.client, &address, &[topic.to_owned()]).await?;
            leader().await.filter(|(now, _)| *now != before)
        })
        .await;
    }

    async fn commit_in_epoch(&self, offset: i64, leader_epoch: i32) {
        let position = OffsetCommitRequestPartition::default()
            .with_committed_offset(offset)
            .with_committed_leader_epoch(leader_epoch);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName("orders".into()))
            .with_partitions(vec![position]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId("billing".into()))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        self.until("the commit to be taken", async || {
            let mut wire = Client::connect(self.leader_of(OFFSETS).await?.1, "test")
                .await
                .ok()?;
            let response = wire.call(7, &request).await.ok()?;
            (response.topics[0].partitions[0].error_code == 0).then_some(())
        })
        .await;
    }
}

/// A new coordinator serves the commit before the last until its followers have fetched.
pub async fn a_reset_just_before_an_election_counts(orders: &Orders) {
    for round in 0..8 {
        orders.commit(2 * FIRST_NEW).await;
        orders.commit(FIRST_NEW).await;
        orders.elect(OFFSETS).await;
        let position = orders
            .until("a complete poll", async || orders.polled_position().await)
            .await;
        assert_eq!(position, PositionState::At(FIRST_NEW), "round {round}");
    }
}

/// The log and the commit are as an unclean election leaves them: the commit's epoch ends before its offset, and
/// a later leader has given that offset to another record.
pub async fn a_commit_beyond_the_end_of_its_epoch_is_no_position(orders: &Orders) {
    let (end, former_epoch) = (2 * FIRST_NEW, orders.leader_epoch("orders").await);
    orders.elect("orders").await;
    let records = vec![ClientRecord::new(SystemClock::new().wall_ms(), "unread"); 5];
    orders
        .until("records to be taken", async || {
            let mut wire = Client::connect(orders.leader_of("orders").await?.1, "test")
                .await
                .ok()?;
            wire.produce("orders", 0, &records).await.ok()
        })
        .await;
    for (offset, expected) in [
        (end + 3, PositionState::BeyondEnd(end + 3)),
        (end, PositionState::At(end)),
    ] {
        orders.commit_in_epoch(offset, former_epoch).await;
        let position = orders
            .until("a complete poll", async || orders.polled_position().await)
            .await;
        assert_eq!(position, expected);
    }
    orders.commit(FIRST_NEW).await;
}
