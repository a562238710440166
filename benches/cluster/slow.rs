//! The commands where the brokers are slow to answer: under a quota, and far away.
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, stream};
use tidemark_core::units::DAY_MS;
use tidemark_kafka::{describe_topic, edits, overrides};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};

use crate::moving::{BATCH, append};
use crate::support::kafka::{Kafka, NODE_ID, Release};
use crate::support::many_topics::{commit_all, create_topics};
use crate::support::stand_in::StandIn;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;

const NO_PASS: [(&str, &str); 2] = [
    ("log.initial.task.delay.ms", "86400000"),
    ("log.retention.check.interval.ms", "3600000"),
];
const MARGIN_S: u64 = 60;

/// The seconds until `holds`.
async fn seconds_until(what: &str, mut holds: impl AsyncFnMut() -> bool) -> f64 {
    let began = Instant::now();
    while !holds().await {
        assert!(began.elapsed() < Duration::from_secs(300), "waited for {what}");
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    began.elapsed().as_secs_f64()
}

/// Five groups lag on 60 partitions with batches of 0.9 MB, and move on. Tidemark may fetch 1 MiB a second.
pub async fn under_a_quota() {
    const PARTITIONS: i32 = 60;
    let kafka = Kafka::start(&NO_PASS);
    let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
    let (trimmed, repaired) = (["trimmed".to_owned()], ["repaired".to_owned()]);
    for (names, partitions) in [(&trimmed, PARTITIONS), (&repaired, 1)] {
        create_topics(kafka.bootstrap(), names, partitions).await;
        // A minute apart: where it cannot fetch, trim searches by time, and tells no batches of one second apart.
        for minutes in (0..7).rev() {
            append(
                &client,
                names,
                partitions,
                (900_000, 2 * DAY_MS + minutes * 60_000),
            )
            .await;
        }
    }
    commit_all(&client, "billing", &repaired, 1, 5).await;
    let read = async |records: i64| {
        for group in 0..5 {
            let position = (1 + group) * BATCH + records;
            commit_all(&client, &format!("group-{group}"), &trimmed, PARTITIONS, position).await;
        }
    };
    read(0).await;
    kafka.configs(
        "--alter --entity-type clients --entity-name tidemark --add-config consumer_byte_rate=1048576"
            .split(' '),
    );

    let home = TempDir::new("quota");
    let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
    let manifests = format!(
        "{head}\nmetadata: {{name: trimmed}}\nspec: {{trim: {{olderThan: 1h}}, readers: {{headroom: {MARGIN_S}s}}}}\n---\n\
         {head}\nmetadata: {{name: repaired}}\nspec: {{config: {{retention.ms: 7d}}}}\n"
    );
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("topics/all.yaml"), manifests).unwrap();
    let _running = tidemark("run --topics topics --data data --control 127.0.0.1:0 --kafka".split(' '))
        .arg(kafka.bootstrap())
        .directory(home.path())
        .spawn(home.path());

    let key = |partition| TopicPartition {
        topic: "trimmed".into(),
        partition,
    };
    let starts = BTreeMap::from_iter((0..PARTITIONS).map(|partition| (key(partition), OffsetAt::Earliest)));
    let began = Instant::now();
    let trim_s = seconds_until("trim", async || {
        read((began.elapsed().as_secs() as i64 / 5).min(19)).await;
        let mut found = client.list_offsets(&starts).await.into_values();
        found.all(|start| start.is_ok_and(|start| start.is_some_and(|start| start.offset > 0)))
    })
    .await;
    println!(
        "under a quota of 1 MiB/s, trim after {trim_s:.1} s (goal: a margin and two polls, {} s)",
        MARGIN_S + 20
    );

    let lowered = [("retention.ms".to_owned(), "1000".to_owned())].into();
    client
        .alter_topic("repaired", &edits(&BTreeMap::new(), &lowered), false)
        .await
        .unwrap();
    let mut was_lowered = false;
    let repair_s = seconds_until("the repair", async || {
        let is_lowered = overrides(
            &describe_topic(&client, &[NODE_ID], "repaired", &[])
                .await
                .unwrap(),
        ) == lowered;
        was_lowered |= is_lowered;
        was_lowered && !is_lowered
    })
    .await;
    println!("under that quota, a lowering by another client is set back after {repair_s:.1} s (goal: 20 s)");
}

/// Kafka 2.8 takes one group a request.
pub async fn far_away() {
    let kafka = Kafka::start_release(Release::V2_8, &NO_PASS);
    let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
    let names = ["orders".to_owned()];
    create_topics(kafka.bootstrap(), &names, 3).await;
    for age_ms in [2 * DAY_MS, 0] {
        append(&client, &names, 3, (1_000, age_ms)).await;
    }
    let commits = stream::iter(0..500).map(async |group| {
        commit_all(
            &client,
            &format!("group-{group}"),
            &names,
            3,
            BATCH + group % BATCH,
        )
        .await;
    });
    commits.buffer_unordered(8).collect::<Vec<()>>().await;
    let far = StandIn::start_far(kafka.bootstrap(), Duration::from_millis(80));
    for (command, goal_s) in [("plan", 5), ("apply --yes", 20)] {
        let began = Instant::now();
        let line = format!(
            "{command} --topic orders --set retention.ms=1d --kafka {}",
            far.bootstrap()
        );
        tidemark(line.split(' ')).run();
        let took = began.elapsed().as_secs_f64();
        println!("Kafka 2.8, 500 groups, a round trip of 80 ms: {command} in {took:.1} s (goal: {goal_s} s)");
    }
}
