//! Offsets in transactions, and what the guard makes of them.
use kafka_protocol::messages::*;
use tidemark_broker::apis::{text, topic_name};
use tidemark_core::contract::Outcome;
use tidemark_protocol::error_code::ErrorCode::*;

use super::producer::*;
use super::{address, initialized, with_topics};
use crate::scene::{DAY, Desired, Scene};

async fn stable(scene: &mut Scene, group: &str) -> CodeResult<i64> {
    committed_offset(&mut scene.kafka, group, "in", true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offset_is_pending_until_its_transaction_ends_also_over_a_restart() {
    let mut scene = with_topics(Scene::new().await).await;
    scene.kafka.commit("g", "in", 0, 1).await.unwrap();
    let mut producer = initialized(&scene, "a").await;
    for (commit, after) in [(false, 1), (true, 3)] {
        producer.offset("g", "in", 2).await.unwrap();
        producer.offset("g", "in", 3).await.unwrap();
        for _ in 0..2 {
            assert_eq!(committed_offset(&mut scene.kafka, "g", "in", false).await, Ok(1));
            assert_eq!(stable(&mut scene, "g").await, Err(UnstableOffsetCommit));
            assert_eq!(committed_offset(&mut scene.kafka, "g", "out", true).await, Ok(-1));
            scene.restart(|_| {}).await;
        }
        producer = producer.again(&address(&scene)).await;
        producer.end(commit).await.unwrap();
        assert_eq!(stable(&mut scene, "g").await, Ok(after));
    }
    scene.restart(|_| {}).await;
    assert_eq!(stable(&mut scene, "g").await, Ok(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_commits_the_one_that_was_sent_later_holds() {
    let mut scene = with_topics(Scene::new().await).await;
    let (mut a, mut b) = (initialized(&scene, "a").await, initialized(&scene, "b").await);
    a.offset("plain", "in", 1).await.unwrap();
    scene.kafka.commit("plain", "in", 0, 2).await.unwrap();
    a.offset("b-later", "in", 1).await.unwrap();
    b.offset("b-later", "in", 2).await.unwrap();
    b.offset("a-later", "in", 1).await.unwrap();
    scene.restart(|_| {}).await;
    let (mut a, mut b) = (a.again(&address(&scene)).await, b.again(&address(&scene)).await);
    a.offset("a-later", "in", 2).await.unwrap();
    b.end(true).await.unwrap();
    a.end(true).await.unwrap();
    for group in ["plain", "b-later", "a-later"] {
        assert_eq!(stable(&mut scene, group).await, Ok(2), "{group}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_group_or_its_offset_drops_what_is_pending() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = initialized(&scene, "a").await;
    for group in ["deleted", "reset", "kept"] {
        producer.offset(group, "in", 5).await.unwrap();
    }
    let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text("deleted"))]);
    assert_eq!(
        scene.kafka.call(2, &request).await.unwrap().results[0].error_code,
        0
    );
    let topic = offset_delete_request::OffsetDeleteRequestTopic::default()
        .with_name(topic_name("in"))
        .with_partitions(vec![Default::default()]);
    let request = OffsetDeleteRequest::default()
        .with_group_id(GroupId(text("reset")))
        .with_topics(vec![topic]);
    assert_eq!(
        scene.kafka.call(0, &request).await.unwrap().topics[0].partitions[0].error_code,
        0
    );
    assert_eq!(stable(&mut scene, "reset").await, Ok(-1));
    scene.restart(|_| {}).await;
    producer.again(&address(&scene)).await.end(true).await.unwrap();
    for (group, offset) in [("deleted", -1), ("reset", -1), ("kept", 5)] {
        assert_eq!(stable(&mut scene, group).await, Ok(offset), "{group}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn member_generation_partition_and_metadata_are_checked() {
    let mut scene = with_topics(Scene::new().await).await;
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("member"))
        .with_rebalance_timeout_ms(300_000)
        .with_topic_partitions(Some(Vec::new()))
        .with_subscribed_topic_names(Some(vec![topic_name("in")]));
    let epoch = scene.kafka.call(1, &join).await.unwrap().member_epoch;
    let mut producer = initialized(&scene, "a").await;
    for group in ["g", "absent"] {
        producer.add_group(group).await.unwrap();
    }
    let by = |group: &str, member: &str, generation| {
        let request = producer.offset_request(group, "in", 0);
        request
            .with_member_id(text(member))
            .with_generation_id_or_member_epoch(generation)
    };
    let mut large = by("g", "member", epoch);
    large.topics[0].partitions[0].committed_metadata = Some(text("m".repeat(4_097)));
    let refused = [
        (by("g", "stranger", epoch), UnknownMemberId),
        (by("g", "member", epoch + 1), IllegalGeneration),
        (by("absent", "member", 1), IllegalGeneration),
        (producer.offset_request("g", "absent", 0), UnknownTopicOrPartition),
        (large, OffsetMetadataTooLarge),
    ];
    let accepted = [by("g", "member", epoch), by("g", "", -1)];
    for (request, code) in refused {
        assert_eq!(producer.send_offsets(&request).await, Err(code));
    }
    assert_eq!(stable(&mut scene, "g").await, Ok(-1));
    for request in accepted {
        producer.send_offsets(&request).await.unwrap();
    }
    producer.end(true).await.unwrap();
    assert_eq!(stable(&mut scene, "g").await, Ok(0));
}

fn keeping(days: i64) -> Desired {
    Desired::new().set("retention.ms", days * DAY)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_higher_pending_offset_releases_a_change_only_once_it_is_committed() {
    let mut scene = Scene::read_to("g", 10, &keeping(30)).await;
    let mut producer = initialized(&scene, "a").await;
    producer.offset("g", "t", 100).await.unwrap();
    scene
        .apply_expecting("t", &keeping(5), Outcome::Refused, "SlowReader")
        .await;
    producer.end(false).await.unwrap();
    scene
        .apply_expecting("t", &keeping(4), Outcome::Refused, "SlowReader")
        .await;
    producer.offset("g", "t", 100).await.unwrap();
    producer.end(true).await.unwrap();
    scene.resumed("t").await;
    assert_eq!(scene.in_force("t", "retention.ms").await, (4 * DAY).to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_pending_offset_blocks_a_change_until_it_is_dropped() {
    let mut scene = Scene::read_to("g", 100, &keeping(30)).await;
    let mut producer = initialized(&scene, "a").await;
    producer.offset("g", "t", 10).await.unwrap();
    scene.restart(|_| {}).await;
    let verdict = scene
        .apply_expecting("t", &keeping(5), Outcome::Refused, "SlowReader")
        .await;
    assert_eq!(verdict.readers_at_risk[0].position, Some(10));
    producer.again(&address(&scene)).await.end(false).await.unwrap();
    scene.resumed("t").await;
}
