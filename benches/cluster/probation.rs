//! What a poll costs more while every Topic is on probation, with readers that stay one batch behind their producers.
use std::sync::Arc;

use futures::{StreamExt as _, stream};
use tidemark_core::contract::DesiredTopic;
use tidemark_core::storage::Storage as _;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka_client::{Connector, KafkaClient};

use crate::moving::{BATCH, append};
use crate::support::kafka::Kafka;
use crate::support::many_topics::{commit_all, create_topics};
use crate::support::temp::TempDir;
use crate::{cpu_seconds, managing, owner};

const PARTITIONS: i32 = 1;
const TOPICS_OF_A_GROUP: usize = 10;
const POLLS: i64 = 10;

/// One manager lowers every topic, and a second one finds them lowered. Then they poll in turns.
pub async fn polls(names: &[String]) {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let connect = || KafkaClient::new(Connector::new(&[kafka.bootstrap().to_owned()]));
    let other = connect();
    create_topics(kafka.bootstrap(), names, PARTITIONS).await;
    let commit = async |position: i64| {
        for some in names.chunks(TOPICS_OF_A_GROUP) {
            commit_all(&other, &format!("group-{}", some[0]), some, PARTITIONS, position).await;
        }
    };
    commit(0).await;

    let homes = ["lowering", "finding"].map(TempDir::new);
    let clients = [connect(), connect()];
    let traffics = clients.each_ref().map(KafkaClient::traffic);
    let mut clients = clients.into_iter();
    let managers = homes.each_ref().map(|home| {
        managing(clients.next().unwrap(), names, home)
            .with_metrics(ClusterMetrics::new("bench", Arc::default()))
    });
    managers[0].poll().await.unwrap();
    let lowerings = stream::iter(names).map(|name| lower(&managers[0], name));
    lowerings.buffer_unordered(512).collect::<Vec<()>>().await;

    let mut costs = [(0, 0.0); 2];
    for round in 0..=POLLS {
        append(&other, names, PARTITIONS, (1_000, 0)).await;
        commit(round * BATCH).await;
        for who in 0..2 {
            let (requests, cpu) = (traffics[who].requests(), cpu_seconds());
            managers[who].poll().await.unwrap();
            if round > 0 {
                costs[who].0 += traffics[who].requests() - requests;
                costs[who].1 += cpu_seconds() - cpu;
            }
        }
    }
    for (manager, is_on_probation) in managers.iter().zip([true, false]) {
        for name in names.iter().step_by(100) {
            let found = manager.observe(name).await.unwrap().unwrap();
            assert_eq!(found.probation.is_some(), is_on_probation, "{name}");
        }
    }
    let [(requests, cpu), (usual_requests, usual_cpu)] = costs;
    println!(
        "{POLLS} polls of {} Topics, on probation / not: {requests} / {usual_requests} requests, {cpu:.2} / {usual_cpu:.2} s \
         of CPU: {:.2}x and {:.2}x (goal: 1.2x)",
        names.len(),
        requests as f64 / usual_requests as f64,
        cpu / usual_cpu
    );
}

async fn lower(manager: &ClusterStorage<KafkaClient>, name: &str) {
    let desired = DesiredTopic {
        owner: Some(owner(name)),
        config: [("retention.ms".to_owned(), "86400000".to_owned())].into(),
        ..DesiredTopic::default()
    };
    manager.apply(name, &desired).await.unwrap();
}
