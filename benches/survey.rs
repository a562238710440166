//! What `tidemark topics` and a poll of the exporter cost: `cargo bench --bench survey -- kafka|engine [TOPICS]`.
//!
//! `kafka`: three real brokers, 1,000 topics of 12 partitions, and 500 groups that read two topics each. Every
//! partition holds an unread record. `plan --default` is measured there too, with a default that every topic inherits.
//!
//! `engine`: our own engine as the broker, with 1,000 topics of 100 partitions against a tenth of them. A group
//! for every second topic has a position on each partition; every tenth partition holds an unread record.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{FindCoordinatorRequest, GroupId, OffsetCommitRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::Exporter;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit::kafka::Kafka;
use tidemark_testkit::many_topics::create_topics;
use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::{Tidemark, binary};

const ROUNDS: usize = 3;
const RETRY: Duration = Duration::from_millis(200);

/// Seconds on the clock, and of the processor.
#[derive(Debug, Clone, Copy)]
struct Cost {
    wall: f64,
    cpu: f64,
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let topics = arguments
        .iter()
        .find_map(|argument| argument.parse().ok())
        .unwrap_or(1_000);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    if arguments.iter().any(|argument| argument == "engine") {
        runtime.block_on(on_the_engine(topics));
    } else {
        runtime.block_on(on_kafka(topics));
    }
}

fn names(numbers: std::ops::Range<usize>) -> Vec<String> {
    numbers.map(|number| format!("topic-{number:05}")).collect()
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

async fn on_kafka(topics: usize) {
    let of_all = [
        ("offsets.topic.num.partitions", "12"),
        ("log.retention.check.interval.ms", "300000"),
    ];
    let brokers = Kafka::start_cluster(&of_all, [&[], &[], &[]]);
    let (bootstrap, names) = (brokers[0].bootstrap(), names(0..topics));
    create_topics(bootstrap, &names, 12).await;
    fill(bootstrap, &names, 12, 1).await;
    println!(
        "{topics} topics with 12 partitions, {} groups, 3 brokers",
        topics / 2
    );
    measure(bootstrap, topics).await;
    for _ in 0..ROUNDS {
        let (_, printed) = run(&[
            "plan",
            "--default",
            "log.retention.hours=24",
            "--kafka",
            bootstrap,
        ]);
        assert!(
            printed.contains(&format!("reaches {topics} of {topics} topics")),
            "{printed}"
        );
    }
}

async fn on_the_engine(topics: usize) {
    let home = TempDir::new("survey");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut costs = Vec::new();
    for numbers in [0..topics / 10, topics / 10..topics] {
        let (count, names) = (numbers.end, names(numbers));
        for name in &names {
            let desired =
                json!({"owner": {"uid": name, "namespace": "bench", "name": name}, "partitions": 100});
            engine
                .http("PUT", &format!("/v1/topics/{name}"), Some(&desired.to_string()))
                .json(200);
        }
        fill(engine.bootstrap(), &names, 100, 10).await;
        println!(
            "{} partitions, {} groups, the engine as broker",
            count * 100,
            count / 2
        );
        costs.push(measure(engine.bootstrap(), count).await);
    }
    for (index, what) in ["topics", "a poll"].iter().enumerate() {
        let (small, large) = (costs[0][index], costs[1][index]);
        let (wall, cpu) = (large.wall / small.wall, large.cpu / small.cpu);
        println!(
            "{what}, ten times the partitions: {wall:.1} times as long, {cpu:.1} times the CPU (goal: 12)"
        );
    }
}

/// Appends a record to every `step`th partition, and commits offset 0 on all for a group for each two topics.
async fn fill(bootstrap: &str, names: &[String], partitions: i32, step: usize) {
    let client = KafkaClient::new(Connector::new([bootstrap]));
    let mut wires = BTreeMap::new();
    for broker in client.describe_cluster().await.unwrap().brokers {
        wires.insert(
            broker.id,
            Client::connect((broker.host, broker.port), "bench")
                .await
                .unwrap(),
        );
    }
    let record = [ClientRecord::new(
        SystemClock::new().wall_ms() - 3_600_000,
        vec![0; 100],
    )];
    for name in names {
        let asked = BTreeSet::from([Arc::from(name.as_str())]);
        let topic = loop {
            match client
                .metadata(Some(&asked))
                .await
                .map(|mut found| found.remove(name.as_str()))
            {
                Ok(Some(Ok(topic))) => break topic,
                _ => tokio::time::sleep(RETRY).await,
            }
        };
        for (number, partition) in topic.partitions.iter().step_by(step) {
            let wire = wires.get_mut(&partition.replicas[0]).unwrap();
            while wire.produce(name, *number, &record).await.is_err() {
                tokio::time::sleep(RETRY).await;
            }
        }
    }
    for pair in names.chunks(2) {
        while !commit(&mut wires, pair, partitions).await {
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Whether the coordinator took the offsets of the group of these topics.
async fn commit(wires: &mut BTreeMap<i32, Client>, topics: &[String], partitions: i32) -> bool {
    let group = text(&format!("group-{}", topics[0]));
    let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![group.clone()]);
    let found = wires.values_mut().next().unwrap().call(4, &find).await.unwrap();
    let Some(wire) = wires.get_mut(&found.coordinators[0].node_id.0) else {
        return false;
    };
    let position = |number| OffsetCommitRequestPartition::default().with_partition_index(number);
    let topic = |name: &String| {
        let topic = OffsetCommitRequestTopic::default().with_name(TopicName(text(name)));
        topic.with_partitions((0..partitions).map(position).collect())
    };
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(group))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.iter().map(topic).collect());
    let response = wire.call(7, &request).await.unwrap();
    let mut codes = response
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .map(|partition| partition.error_code);
    let code = codes.find(|code| *code != 0);
    // These error codes mean that a topic or a coordinator is not ready yet.
    assert!(
        matches!(code, None | Some(3 | 7 | 14..=16)),
        "a commit failed with error {code:?}"
    );
    code.is_none()
}

/// The least costs of `topics` and of a poll.
async fn measure(bootstrap: &str, topics: usize) -> [Cost; 2] {
    let least = |costs: Vec<Cost>| {
        let lesser = |one: Cost, other: Cost| Cost {
            wall: one.wall.min(other.wall),
            cpu: one.cpu.min(other.cpu),
        };
        costs.into_iter().reduce(lesser).unwrap()
    };
    let commands = (0..ROUNDS).map(|_| command(bootstrap, topics)).collect();
    let client = KafkaClient::new(Connector::new([bootstrap]));
    let traffic = client.traffic();
    let metrics = ClusterMetrics::new("bench", Arc::clone(&traffic));
    let mut exporter = Exporter::new(client, Arc::clone(&metrics), Arc::new(SystemClock::new()));
    let mut polls = Vec::new();
    for _ in 0..ROUNDS {
        let (requests, cpu, began) = (traffic.requests(), cpu_seconds(OWN), Instant::now());
        exporter.poll().await;
        let cost = Cost {
            wall: began.elapsed().as_secs_f64(),
            cpu: cpu_seconds(OWN) - cpu,
        };
        println!(
            "  poll: {:.2} s, {:.2} CPU s, {} requests",
            cost.wall,
            cost.cpu,
            traffic.requests() - requests
        );
        polls.push(cost);
    }
    assert!(
        metrics
            .encode(Exposition::Text)
            .contains("tidemark_readers_complete{cluster=\"bench\"} 1")
    );
    [least(commands), least(polls)]
}

/// Runs a command, which must succeed. Returns its cost and what it has printed.
fn run(arguments: &[&str]) -> (Cost, String) {
    let home = TempDir::new("output");
    let (cpu, began) = (cpu_seconds(OF_CHILDREN), Instant::now());
    let mut child = Command::new(binary())
        .args(arguments)
        .stdout(std::fs::File::create(home.join("output")).unwrap())
        .stderr(Stdio::from(std::fs::File::create(home.join("errors")).unwrap()))
        .spawn()
        .unwrap();
    let mut peak_kib: u64 = 0;
    while child.try_wait().unwrap().is_none() {
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let peak = status.lines().find_map(|line| {
            line.strip_prefix("VmHWM:")?
                .trim()
                .strip_suffix(" kB")?
                .parse()
                .ok()
        });
        peak_kib = peak.unwrap_or(peak_kib);
        std::thread::sleep(Duration::from_millis(5));
    }
    let cost = Cost {
        wall: began.elapsed().as_secs_f64(),
        cpu: cpu_seconds(OF_CHILDREN) - cpu,
    };
    println!(
        "  {}: {:.2} s, {:.2} CPU s, {} MiB",
        arguments[0],
        cost.wall,
        cost.cpu,
        peak_kib / 1024
    );
    let read = |file: &str| std::fs::read_to_string(home.join(file)).unwrap();
    assert!(child.wait().unwrap().success(), "{}", read("errors"));
    (cost, read("output"))
}

/// Runs `tidemark topics`, which must recommend a value for every topic.
fn command(bootstrap: &str, topics: usize) -> Cost {
    let (cost, printed) = run(&["topics", "-o", "json", "--kafka", bootstrap]);
    let report: Value = serde_json::from_str(&printed).unwrap();
    let advised = report["topics"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|topic| topic["estimatedSavingBytes"].is_i64());
    assert_eq!(
        advised.count(),
        topics,
        "{} {}",
        report["problems"],
        report["topics"][0]
    );
    cost
}

/// Places in `/proc/self/stat`, after the name, of the user time of this process and of its ended children. The
/// system time follows each.
const OWN: usize = 11;
const OF_CHILDREN: usize = 13;

fn cpu_seconds(place: usize) -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields = stat.rsplit_once(") ").unwrap().1.split(' ').skip(place).take(2);
    fields.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / 100.0
}
