//! Small requests that would cost the product of two of their parts, or leave something behind each time.
use kafka_protocol::messages::*;
use tidemark_broker::apis::{text, topic_name};
use tidemark_protocol::client::Client;

use crate::support::peer::create;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

#[tokio::test]
async fn a_long_name_is_not_repeated_for_every_partition() {
    let home = TempDir::new("long-names");
    let engine = Tidemark::engine(home.path(), &[]);
    let connect = async || Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    create(&mut connect().await, "orders").await;
    for (length, partitions, is_served) in [
        (249, 5_000, true),
        (32_767, 10, true),
        (32_767, 500, false),
        (32_768, 1, false),
    ] {
        let name = "n".repeat(length);
        let topic = offset_commit_request::OffsetCommitRequestTopic::default()
            .with_name(topic_name("orders"))
            .with_partitions(vec![Default::default(); partitions]);
        let commit = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(&name)))
            .with_topics(vec![topic]);
        let topic = produce_request::TopicProduceData::default()
            .with_name(topic_name(&name))
            .with_partition_data(vec![Default::default(); partitions]);
        let produce = ProduceRequest::default()
            .with_acks(1)
            .with_topic_data(vec![topic]);
        let topic = fetch_request::ForgottenTopic::default()
            .with_topic(topic_name(&name))
            .with_partitions(vec![0; partitions]);
        let fetch = FetchRequest::default().with_forgotten_topics_data(vec![topic]);
        let served = [
            connect().await.call(9, &commit).await.is_ok(),
            connect().await.call(9, &produce).await.is_ok(),
            connect().await.call(12, &fetch).await.is_ok(),
        ];
        assert_eq!(served, [is_served; 3], "{length} bytes, {partitions} partitions");
    }
}

#[tokio::test]
async fn heartbeats_leave_a_bounded_trace() {
    let home = TempDir::new("heartbeats");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut client = Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    let join = |member: &str, number: u32| {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text("g")))
            .with_member_id(text(member))
            .with_rebalance_timeout_ms(300_000)
            .with_topic_partitions(Some(Vec::new()))
            .with_instance_id(Some(text(format!("instance-{number}"))))
            .with_subscribed_topic_regex(Some(text(format!("topic-{number}"))))
    };
    for number in 0..110 {
        assert_eq!(
            client.call(1, &join("first", number)).await.unwrap().error_code,
            0
        );
    }
    let second = client.call(1, &join("second", 1)).await.unwrap();
    assert_eq!(second.error_code, 0, "a member holds one instance id");
    for (topic, readers) in [("topic-99", 1), ("topic-100", 0)] {
        create(&mut client, topic).await;
        let list = engine.get(&format!("/v1/topics/{topic}/readers"));
        assert_eq!(list["readers"].as_array().unwrap().len(), readers, "{topic}");
    }
}

#[tokio::test]
async fn what_is_named_twice_is_answered_once() {
    let home = TempDir::new("named-twice");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut client = Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    create(&mut client, "orders").await;
    let list = ListConfigResourcesRequest::default().with_resource_types(vec![2; 100]);
    assert_eq!(client.call(1, &list).await.unwrap().config_resources.len(), 1);
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text("g")); 100]);
    assert_eq!(client.call(2, &delete).await.unwrap().results.len(), 1);
}
