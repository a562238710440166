//! The bytes of a poll while producers write and groups move.
use std::sync::Arc;

use futures::{StreamExt as _, stream};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::Exporter;
use tidemark_kafka_client::{Connector, KafkaClient};
use tidemark_protocol::client::ClientRecord;

use crate::support::kafka::Kafka;
use crate::support::many_topics::{commit_all, create_topics, produce};
use crate::support::temp::TempDir;
use crate::{PARTITIONS, POLLS, managing};

/// Records in a batch.
pub const BATCH: i64 = 10;

/// Appends a batch of so many bytes to each partition. A request has at most 50 of them, if they are large.
pub async fn append(client: &KafkaClient, names: &[String], partitions: i32, (bytes, age_ms): (usize, i64)) {
    let at_ms = SystemClock::new().wall_ms() - age_ms;
    let records =
        Vec::from_iter((0..BATCH).map(|_| ClientRecord::new(at_ms, vec![0; bytes / BATCH as usize])));
    let all = names
        .iter()
        .flat_map(|name| (0..partitions).map(move |number| (name.as_str(), number)));
    for some in Vec::from_iter(all).chunks(45_000_000 / bytes) {
        produce(client, some.iter().copied().collect(), &records).await;
    }
}

/// The most bytes that a poll of the exporter and one of the operator receive, after the first of each. `step` comes
/// before each poll.
async fn most_bytes(bootstrap: &[String], names: &[String], mut step: impl AsyncFnMut(i64)) -> [u64; 2] {
    let [watching, managed] = [(); 2].map(|()| KafkaClient::new(Connector::new(bootstrap)));
    let traffics = [watching.traffic(), managed.traffic()];
    let metrics = ClusterMetrics::new("bench", Arc::default());
    let mut exporter = Exporter::new(watching, metrics, Arc::new(SystemClock::new()));
    let home = TempDir::new("moving");
    let storage = managing(managed, names, &home).with_metrics(ClusterMetrics::new("bench", Arc::default()));
    let mut most = [0; 2];
    for round in 0..=POLLS as i64 {
        step(round).await;
        let before = traffics.each_ref().map(|traffic| traffic.received_bytes());
        exporter.poll().await;
        storage.poll().await.unwrap();
        for who in (0..2).filter(|_| round > 0) {
            most[who] = most[who].max(traffics[who].received_bytes() - before[who]);
        }
    }
    most
}

fn megabytes([exporter, operator]: [u64; 2]) -> String {
    format!("{:.2} / {:.2} MB", exporter as f64 / 1e6, operator as f64 / 1e6)
}

/// Four groups follow a producer at different distances, each in the middle of a batch.
pub async fn large_batches() {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let bootstrap = [kafka.bootstrap().to_owned()];
    let client = KafkaClient::new(Connector::new(&bootstrap));
    for (partitions, bytes) in [(200, 100_000), (40, 900_000)] {
        let names = [format!("batches-{bytes}")];
        create_topics(kafka.bootstrap(), &names, partitions).await;
        for _ in 0..4 {
            append(&client, &names, partitions, (bytes, 0)).await;
        }
        let step = async |round: i64| {
            append(&client, &names, partitions, (bytes, 0)).await;
            for group in 0..4 {
                let position = (round + group) * BATCH + 5;
                commit_all(&client, &format!("group-{group}"), &names, partitions, position).await;
            }
        };
        let most = megabytes(most_bytes(&bootstrap, &names, step).await);
        println!(
            "a poll with four moving groups on {partitions} partitions, batches of {bytes} B, exporter / operator: {most} (goal: 1 MB)"
        );
    }
}

/// Each group reads two topics, one batch behind their producers.
pub async fn many_groups(client: &KafkaClient, bootstrap: &[String], names: &[String]) {
    let step = async |round: i64| {
        append(client, names, PARTITIONS, (1_000, 0)).await;
        let commits = stream::iter(names.chunks(2)).map(async |pair| {
            commit_all(
                client,
                &format!("group-{}", pair[0]),
                pair,
                PARTITIONS,
                round * BATCH + 5,
            )
            .await;
        });
        commits.buffer_unordered(8).collect::<Vec<()>>().await;
    };
    step(0).await;
    let at_rest = most_bytes(bootstrap, names, async |_| ()).await;
    let moving = most_bytes(bootstrap, names, async |round| step(round + 1).await).await;
    let ratio = |who: usize| moving[who] as f64 / at_rest[who] as f64;
    println!(
        "a poll with {} moving groups, exporter / operator: {}, at rest {}: {:.2}x / {:.2}x (goal: 2x)",
        names.len() / 2,
        megabytes(moving),
        megabytes(at_rest),
        ratio(0),
        ratio(1)
    );
}
