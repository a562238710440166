//! A disk that takes its time with an fsync keeps those waiting who asked for one, and no others.
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{CreateTopicsRequest, OffsetCommitRequest};
use tidemark_broker::apis::{text, topic_name};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::task::JoinSet;

use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

const NOW: i64 = 1_700_000_000_000;
/// More than an engine has threads for its connections.
const PRODUCERS: i32 = 32;

pub async fn create(engine: &Tidemark, name: &str, partitions: i32, settings: &[(&str, &str)]) {
    let configs = settings.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(text(*key))
            .with_value(Some(text(*value)))
    });
    let topic = CreatableTopic::default()
        .with_name(topic_name(name))
        .with_num_partitions(partitions)
        .with_replication_factor(1)
        .with_configs(configs.collect());
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(30_000);
    let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
    assert_eq!(client.call(5, &request).await.unwrap().topics[0].error_code, 0);
}

#[tokio::test]
async fn a_flush_that_hangs_keeps_no_other_connection_waiting() {
    let home = TempDir::new("slow-disk");
    let engine = Tidemark::engine(
        home.path(),
        &["--check-interval", "1h", "--durability", "page-cache"],
    );
    create(&engine, "flushed", PRODUCERS, &[("flush.messages", "1")]).await;
    create(&engine, "plain", 1, &[]).await;
    let hold = engine.http("PUT", "/v1/failpoints/log::before-fsync", None);
    assert_eq!(hold.status, 204, "{}", hold.body);

    let mut producers = JoinSet::new();
    for partition in 0..PRODUCERS {
        let address = engine.bootstrap().to_owned();
        producers.spawn(async move {
            let mut client = Client::connect(&*address, "flushed").await.unwrap();
            let record = ClientRecord::new(NOW, "value");
            client.produce("flushed", partition, &[record]).await.unwrap()
        });
    }
    // Every producer is in the middle of it once each record is in its log.
    let all_wait = async {
        let mut client = Client::connect(engine.bootstrap(), "looks").await.unwrap();
        for partition in 0..PRODUCERS {
            while client
                .fetch("flushed", partition, 0, 100)
                .await
                .unwrap()
                .is_empty()
            {}
        }
        let mut other = Client::connect(engine.bootstrap(), "plain").await.unwrap();
        let record = ClientRecord::new(NOW, "value");
        other.produce("plain", 0, &[record]).await.unwrap();
        assert_eq!(other.fetch("plain", 0, 0, 100).await.unwrap().len(), 1);
    };
    tokio::time::timeout(TIMEOUT, all_wait)
        .await
        .expect("other connections wait for a flush that is not theirs");
    // None of them got an acknowledgement before its record is on the disk.
    assert!(producers.try_join_next().is_none());
    let release = engine.http("DELETE", "/v1/failpoints/log::before-fsync", None);
    assert_eq!(release.status, 204, "{}", release.body);
    while let Some(offset) = producers.join_next().await {
        assert_eq!(offset.unwrap(), 0);
    }
}

#[tokio::test]
async fn an_interval_of_flushes_goes_on_while_a_retention_pass_hangs() {
    let home = TempDir::new("interval");
    let engine = Tidemark::engine(
        home.path(),
        &["--check-interval", "100ms", "--durability", "interval=50ms"],
    );
    create(&engine, "t", 1, &[("retention.ms", "-1")]).await;
    let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
    let record = [ClientRecord::new(NOW, "value")];
    client.produce("t", 0, &record).await.unwrap();
    let hold = engine.http("PUT", "/v1/failpoints/housekeeping::before-pass", None);
    assert_eq!(hold.status, 204, "{}", hold.body);
    // For longer than the pass takes to begin.
    for _ in 0..20 {
        let before = metric(&engine, "tidemark_flush_duration_seconds_count");
        client.produce("t", 0, &record).await.unwrap();
        until("the next flush", TIMEOUT, || {
            metric(&engine, "tidemark_flush_duration_seconds_count") > before
        });
    }
}

/// The value of a series without labels.
pub fn metric(engine: &Tidemark, name: &str) -> f64 {
    let page = engine.http("GET", "/metrics", None).body;
    let value = page
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("no {name}")).parse().unwrap()
}

#[tokio::test]
async fn commits_that_arrive_together_share_their_flushes_and_keep_their_order() {
    const COMMITS: i32 = 500;
    let home = TempDir::new("commits");
    let engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    create(&engine, "t", 1, &[]).await;
    let flushes = || metric(&engine, "tidemark_flush_duration_seconds_count");
    let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
    client.commit("billing", "t", 0, 0).await.unwrap();
    let before = flushes();
    let hold = engine.http("PUT", "/v1/failpoints/store::before-commit", None);
    assert_eq!(hold.status, 204, "{}", hold.body);
    for offset in 1..=COMMITS {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset.into());
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name("t"))
            .with_partitions(vec![partition]);
        let commit = OffsetCommitRequest::default()
            .with_group_id(text("billing").into())
            .with_topics(vec![topic]);
        client.send(8, &commit).await.unwrap();
    }
    assert_eq!(
        engine
            .http("DELETE", "/v1/failpoints/store::before-commit", None)
            .status,
        204
    );
    for later in (0..COMMITS).rev() {
        client.receive::<OffsetCommitRequest>(8, later).await.unwrap();
    }
    println!("{} flushes", flushes() - before);
    assert!(flushes() - before <= 25.0, "{}", flushes() - before);
    let readers = engine.get("/v1/topics/t/readers").to_string();
    assert!(readers.contains("offset 500"), "{readers}");
}
