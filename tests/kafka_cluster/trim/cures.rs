//! Trouble that blocks one topic or group, and the commands that are printed to end it.
use tidemark_kafka::{describe_topic, overrides};
use tidemark_kafka_client::ClusterClient as _;

use super::peers::{OFFSETS_TOPIC, now_ms};
use crate::managing::{DAY, until};
use crate::services::run;
use crate::support::kafka::{CONSUMER_GROUPS, tool_on};
use crate::troubled::TroubledCluster;

/// Repeats a command until it has this exit code and these words, and returns its output in one line.
async fn until_says(cluster: &TroubledCluster, line: &str, code: i32, words: &str) -> String {
    until(&format!("`{line}` to say {words}"), async || {
        let (found, text) = run(line, cluster.address(1));
        eprintln!("{text}");
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        (found == Some(code) && text.contains(words)).then_some(text)
    })
    .await
}

pub async fn an_outdated_epoch_is_cured_without_a_rewind(cluster: &TroubledCluster) {
    const TOPIC: &str = "outdated";
    cluster.peers.create(TOPIC, &[]).await;
    cluster.until_in_sync(TOPIC, &[1, 2, 3]).await;
    for (leader, age_ms) in [(1, 10 * DAY), (2, 10 * DAY), (1, 0)] {
        cluster.elect(TOPIC, leader).await;
        cluster.peers.produce(TOPIC, &[now_ms() - age_ms; 5], 10).await;
    }
    cluster.peers.commit_in_epoch("sarama", TOPIC, 12, 0).await;
    cluster.peers.client.create_partitions(TOPIC, 2).await.unwrap();
    let plan = "plan --topic outdated --set retention.ms=5d";
    let blocked = until_says(cluster, plan, 2, "ReaderUnknown").await;
    let (_, cure) = blocked.split_once("HOST:PORT ").unwrap();
    let (cure, _) = cure.split_once('`').unwrap();
    let lag = async |cluster: &TroubledCluster| {
        let listed = until_says(cluster, "readers outdated -o json", 0, "sarama").await;
        assert!(listed.contains("\"lag\": 3"), "{listed}");
    };
    lag(cluster).await;
    tool_on(cluster.address(1), CONSUMER_GROUPS)
        .args(cure.split(' '))
        .run();
    let commits = cluster
        .peers
        .client
        .committed_offsets(&["sarama".into()].into())
        .await;
    let offsets = Vec::from_iter(commits["sarama"].as_ref().unwrap().values());
    assert_eq!(offsets, [&Ok(Some(12))], "the new partition has no commit");
    until_says(cluster, plan, 0, TOPIC).await;
    lag(cluster).await;
}

pub async fn a_commit_for_a_stalled_coordinator_makes_no_reader(cluster: &TroubledCluster) {
    let cure = format!("--group probe --topic {OFFSETS_TOPIC}:0 --reset-offsets --to-latest --execute");
    tool_on(cluster.address(1), CONSUMER_GROUPS)
        .args(cure.split(' '))
        .run();
    let commits = cluster
        .peers
        .client
        .committed_offsets(&["probe".into()].into())
        .await;
    assert_eq!(commits["probe"].as_ref().unwrap().len(), 1);
    let listed = until_says(cluster, "readers", 0, "sarama").await;
    assert!(!listed.contains("probe"), "{listed}");
}

pub async fn an_absent_replica_blocks_only_its_topic(cluster: &mut TroubledCluster) {
    for (topic, replicas) in [
        ("part-whole", &[1, 2][..]),
        ("part-short", &[1, 3]),
        ("part-gone", &[3]),
    ] {
        cluster.peers.days(topic, &[], 10).await;
        cluster.keep_on(topic, replicas).await;
    }
    cluster.broker(3).kill();
    cluster.until_fenced(3).await;
    let change = "--topic part-* --set retention.ms=5d";
    let plan = until_says(cluster, &format!("plan {change}"), 2, "ReplicaOffline").await;
    assert!(!plan.contains("unreachable"), "{plan}");
    until_says(
        cluster,
        &format!("apply --yes --skip-blocked {change}"),
        2,
        "part-whole",
    )
    .await;
    for (topic, days) in [("part-whole", 5), ("part-short", 30), ("part-gone", 30)] {
        let settings = describe_topic(&cluster.peers.client, &[1], topic, &[])
            .await
            .unwrap();
        assert_eq!(
            overrides(&settings)["retention.ms"],
            (days * DAY).to_string(),
            "{topic}"
        );
    }
}
