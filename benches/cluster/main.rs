//! What the readers of a Kafka cluster cost: `cargo bench --bench cluster [-- [PART] TOPICS]`, by
//! default 1,000 Topics. The parts `trim`, `moving`, `batches`, `quota`, `far` and `probation` are each measured alone.
//!
//! Three real brokers, 12 partitions a topic, a group for every second topic that reads two of them. Requests
//! are checked; times and memory are printed. First a directory of Topics adopts them and lowers them all,
//! as under `tidemark run --kafka`.
#![allow(
    clippy::disallowed_methods,
    reason = "it plays the other clients of a cluster"
)]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

mod moving;
mod probation;
mod slow;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::StrBytes;
use support::kafka::{Kafka, NODE_ID};
use support::manual_clock::ManualClock;
use support::many_topics::{addresses, commit_all, create_topics, produce};
use support::temp::TempDir;
use tidemark_core::contract::{DesiredTopic, IgnoredReader, Owner, TrimPolicy, WhenNone};
use tidemark_core::storage::Backend as _;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::manage::Exporter;
use tidemark_kafka::{ClusterState, TopicRecord, TopicRecords, edits, overrides, plan};
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, TopicPartition, Traffic};
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource, Reporter};
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit as support;
use tokio_util::sync::CancellationToken;

const PARTITIONS: i32 = 12;
/// Requests of a poll besides fetches.
const MOST_REQUESTS: u64 = 30;
/// The first one reads the ages of records too.
const MAX_FIRST_REQUESTS: u64 = 45;
/// One that trims, up to 1,000 topics.
const MAX_TRIM_REQUESTS: u64 = 60;
const POLLS: usize = 5;
const VERDICTS: usize = 20;
/// Who polls and which brokers. Each polls in a process of its own, so that the memory is its own.
const POLLING: &str = "TIDEMARK_BENCH_POLLING";

fn main() {
    let asked = std::env::args()
        .skip(1)
        .find_map(|argument| argument.parse().ok());
    let topics: usize = asked.unwrap_or(1_000);
    let names: Vec<String> = (0..topics).map(|number| format!("topic-{number:05}")).collect();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let Ok(polling) = std::env::var(POLLING) else {
        return runtime.block_on(measure(&names));
    };
    let (who, bootstrap) = polling.split_once(' ').unwrap();
    let bootstrap: Vec<String> = bootstrap.split(',').map(str::to_owned).collect();
    runtime.block_on(async {
        let client = KafkaClient::new(Connector::new(&bootstrap));
        match who {
            "exporter" => as_the_exporter(client).await,
            _ => as_the_operator(client, &names).await,
        }
    });
}

async fn measure(names: &[String]) {
    let parts = ["trim", "moving", "batches", "quota", "far", "probation"];
    let part = std::env::args().find(|argument| parts.contains(&argument.as_str()));
    let wants = |name: &str| part.as_ref().is_none_or(|part| part == name);
    if wants("batches") {
        moving::large_batches().await;
    }
    if wants("quota") {
        slow::under_a_quota().await;
    }
    if wants("far") {
        slow::far_away().await;
    }
    if wants("probation") {
        probation::polls(names).await;
    }
    if wants("trim") || wants("moving") {
        many_topics(names, part.as_deref()).await;
    }
}

async fn many_topics(names: &[String], part: Option<&str>) {
    let topics = names.len();
    let of_all = [
        ("offsets.topic.num.partitions", "12"),
        ("log.retention.check.interval.ms", "300000"),
        // A pass would take the record for whose sake an outside lowering is set back.
        ("log.initial.task.delay.ms", "86400000"),
    ];
    let brokers = Kafka::start_cluster(&of_all, [&[], &[], &[]]);
    let bootstrap = brokers.each_ref().map(|broker| broker.bootstrap().to_owned());
    let client = KafkaClient::new(Connector::new(&bootstrap));
    create(&client, names).await;
    if part == Some("trim") {
        return trim(&client, KafkaClient::new(Connector::new(&bootstrap)), names).await;
    }
    read(&client, names).await;
    if part == Some("moving") {
        return moving::many_groups(&client, &bootstrap, names).await;
    }
    adopt_and_lower(&client, KafkaClient::new(Connector::new(&bootstrap)), names).await;

    println!(
        "{topics} topics with {PARTITIONS} partitions, {} groups, 3 brokers",
        topics / 2
    );
    for who in ["exporter", "operator"] {
        let polled = std::process::Command::new(std::env::current_exe().unwrap())
            .arg(topics.to_string())
            .env(POLLING, format!("{who} {}", bootstrap.join(",")))
            .status();
        assert!(polled.unwrap().success());
    }

    let client = KafkaClient::new(Connector::new(&bootstrap));
    let mut times = Vec::new();
    for name in names.iter().cycle().take(VERDICTS) {
        times.push(verdict(&client, name).await);
    }
    times.sort();
    println!(
        "verdict on one topic: median {} ms, longest {} ms",
        times[VERDICTS / 2].as_millis(),
        times[VERDICTS - 1].as_millis()
    );
    trim(&client, KafkaClient::new(Connector::new(&bootstrap)), names).await;
    moving::many_groups(&client, &bootstrap, names).await;
}

/// Two polls that trim every partition: to a reader that is behind, which takes a fetch, then to the floor.
async fn trim(other: &KafkaClient, client: KafkaClient, names: &[String]) {
    const HOUR: i64 = 3_600_000;
    const GROUP: &str = "trimming";
    let clock = Arc::new(ManualClock::at(SystemClock::new().wall_ms()));
    let (old_ms, young_ms) = (clock.wall_ms() - 12 * HOUR, clock.wall_ms());
    let records = [old_ms, old_ms, young_ms].map(|ms| ClientRecord::new(ms, vec![0; 100]));
    let partitions = names
        .iter()
        .flat_map(|name| (0..PARTITIONS).map(move |partition| (name.as_str(), partition)));
    produce(other, partitions.collect(), &records).await;

    let home = TempDir::new("trimmed");
    let (topics, traffic) = (
        TopicRecords::open(&home.join("cluster.store")).unwrap(),
        client.traffic(),
    );
    let storage = ClusterStorage::new(client, topics, Arc::<ManualClock>::clone(&clock));
    let mut desired = DesiredTopic {
        trim: Some(TrimPolicy::older_than(HOUR)),
        ..DesiredTopic::default()
    };
    desired.readers.ignored.push(IgnoredReader {
        group: "group-*".to_owned(),
        reason: String::new(),
    });
    for name in names {
        let owner = owner(name);
        storage.confirm_trim(name, &owner, Some(&desired));
        let managed = TopicRecord::new(Some(owner), (&desired).into(), [].into());
        storage.topics().restore(name, managed);
    }
    for (position, to) in [(1, "a reader that is behind"), (3, "the floor")] {
        commit_all(other, GROUP, names, PARTITIONS, position).await;
        // The position counts a headroom after it is observed.
        clock.advance_ms(60_000);
        let before = storage.poll().await.unwrap();
        clock.advance_ms(360_000);
        let (requests, fetches, cpu, began) = (
            traffic.requests(),
            traffic.fetches(),
            cpu_seconds(),
            Instant::now(),
        );
        storage.poll().await.unwrap();
        let (took, used, fetches) = (
            began.elapsed().as_secs_f64(),
            cpu_seconds() - cpu,
            traffic.fetches() - fetches,
        );
        let requests = traffic.requests() - requests - fetches;
        let after = ClusterState::observe(other, None).await.unwrap();
        let start = |state: &ClusterState, key: &TopicPartition| state.logs[key].as_ref().unwrap().log_start;
        let moved = before
            .logs
            .keys()
            .filter(|key| start(&after, key) > start(&before, key))
            .count();
        println!(
            "a poll that trims {moved} partitions to {to}: {took:.1} s (goal for 12,000: 5 s), {used:.1} s of CPU, \
             {requests} requests, {fetches} fetches"
        );
        // A topic that the other measurements have written to begins with a young record.
        assert!(moved >= before.logs.len() - names.len().div_ceil(10));
        assert!(requests <= MAX_TRIM_REQUESTS + 4 * (names.len() / 1_000) as u64);
    }
}

fn owner(name: &str) -> Owner {
    Owner {
        uid: name.to_owned(),
        namespace: "default".to_owned(),
        name: name.to_owned(),
    }
}

/// The time from a directory of manifests to a status `Ready` for each: unchanged, then all lowered at once.
/// Amid the lowerings `other` lowers one more topic behind its reader.
async fn adopt_and_lower(other: &KafkaClient, client: KafkaClient, names: &[String]) {
    const REPAIRED: &str = "repaired";
    let repaired = [REPAIRED.to_owned()];
    create(other, &repaired).await;
    read(other, &repaired).await;
    let home = TempDir::new("directory");
    std::fs::create_dir(home.join("topics")).unwrap();
    let declare = |file: &str, names: &[String], config: &str| {
        let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
        let manifest =
            |name| format!("---\n{head}\nmetadata: {{name: {name}}}\nspec: {{config: {{{config}}}}}\n");
        std::fs::write(home.join("next"), names.iter().map(manifest).collect::<String>()).unwrap();
        std::fs::rename(home.join("next"), home.join(format!("topics/{file}.yaml"))).unwrap();
    };
    declare(REPAIRED, &repaired, "");
    declare("all", names, "");

    // The retention of each Topic that is ready.
    let ready: Arc<Mutex<BTreeMap<String, String>>> = Arc::default();
    let statuses = Arc::clone(&ready);
    let reporter: Reporter = Arc::new(move |report| {
        if let SourceReport::Status { topic, status } = report
            && status
                .condition("Ready")
                .is_some_and(|ready| ready.status == "True")
        {
            statuses
                .lock()
                .unwrap()
                .insert(topic, status.retention.unwrap_or_default());
        }
    });
    let until_ready = async |retention: &str, count: usize, began: Instant| {
        while ready
            .lock()
            .unwrap()
            .values()
            .filter(|found| *found == retention)
            .count()
            < count
        {
            assert!(
                began.elapsed() < Duration::from_secs(900),
                "not all have {retention}"
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        began.elapsed().as_secs_f64()
    };
    let (traffic, clock, stop) = (
        client.traffic(),
        Arc::new(SystemClock::new()),
        CancellationToken::new(),
    );
    let topics = TopicRecords::open(&home.join("cluster.store")).unwrap();
    let metrics = ClusterMetrics::new("bench", Arc::clone(&traffic));
    let storage = Arc::new(ClusterStorage::new(client, topics, clock.clone()).with_metrics(metrics));
    let mut settings = DirectorySettings::new(home.join("topics"), home.join("status"));
    settings.when_none = Some(WhenNone::Refuse);
    let source = DirectorySource::new(settings, Arc::clone(&storage), clock, reporter);
    let (began, cpu, until) = (Instant::now(), cpu_seconds(), stop.clone());
    let running = [
        tokio::spawn(async move { storage.run(until).await }),
        tokio::spawn(source.run(stop.clone())),
    ];
    let took = until_ready("7d", names.len() + 1, began).await;
    let (count, requests, used) = (names.len(), traffic.requests(), cpu_seconds() - cpu);
    println!(
        "{count} unchanged Topics adopted: {took:.1} s (goal for 1,000: 20 s), {used:.1} s of CPU, {requests} requests"
    );

    let (began, cpu) = (Instant::now(), cpu_seconds());
    declare("all", names, "retention.ms: 1d");
    let repair = async {
        until_ready("1d", 1, began).await;
        let a_second = [("retention.ms".to_owned(), "1000".to_owned())].into();
        let lowering = edits(&BTreeMap::new(), &a_second);
        other.alter_topic(REPAIRED, &lowering, false).await.unwrap();
        let (lowered, resource) = (Instant::now(), [ConfigResource::Topic(REPAIRED.to_owned())]);
        for is_in_force in [true, false] {
            loop {
                let settings = other
                    .settings(NODE_ID, &resource, &[])
                    .await
                    .unwrap()
                    .remove(0)
                    .unwrap();
                if (overrides(&settings) == a_second) == is_in_force
                    || (is_in_force && lowered.elapsed().as_secs() > 1)
                {
                    break;
                }
                assert!(lowered.elapsed().as_secs() < 120, "the lowering was not set back");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        lowered.elapsed().as_secs_f64()
    };
    let (took, repair) = tokio::join!(until_ready("1d", count, began), repair);
    let (requests, used) = (traffic.requests() - requests, cpu_seconds() - cpu);
    println!(
        "{count} lowerings: {took:.1} s (goal for 1,000: 20 s), {used:.1} s of CPU, {requests} requests (goal: 1,500)"
    );
    println!("a lowering by another client, amid them: set back after {repair:.1} s (goal: one poll, 10 s)");
    stop.cancel();
    for task in running {
        task.await.unwrap();
    }
}

/// The CPU time of this process, without the brokers.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields = stat.rsplit(')').next().unwrap().split_whitespace();
    fields
        .skip(11)
        .take(2)
        .map(|ticks| ticks.parse::<f64>().unwrap() / 100.0)
        .sum()
}

async fn as_the_exporter(client: KafkaClient) {
    let traffic = client.traffic();
    let metrics = ClusterMetrics::new("bench", Arc::clone(&traffic));
    let mut exporter = Exporter::new(client, Arc::clone(&metrics), Arc::new(SystemClock::new()));
    polls("exporter", &traffic, &metrics, async || exporter.poll().await).await;
}

/// Polls with a Topic for every topic.
async fn as_the_operator(client: KafkaClient, names: &[String]) {
    let home = TempDir::new("managed");
    let traffic = client.traffic();
    let metrics = ClusterMetrics::new("bench", Arc::clone(&traffic));
    let storage = managing(client, names, &home).with_metrics(Arc::clone(&metrics));
    polls("operator", &traffic, &metrics, async || {
        drop(storage.poll().await.unwrap())
    })
    .await;
}

fn managing(client: KafkaClient, names: &[String], home: &TempDir) -> ClusterStorage<KafkaClient> {
    let topics = TopicRecords::open(&home.join("cluster.store")).unwrap();
    for name in names {
        topics.restore(
            name,
            TopicRecord::new(Some(owner(name)), Default::default(), [].into()),
        );
    }
    ClusterStorage::new(client, topics, Arc::new(SystemClock::new()))
}

async fn polls(who: &str, traffic: &Traffic, metrics: &Arc<ClusterMetrics>, mut poll: impl AsyncFnMut()) {
    for number in 1..=POLLS {
        let (requests, fetches, began) = (traffic.requests(), traffic.fetches(), Instant::now());
        poll().await;
        let (took_ms, fetches) = (began.elapsed().as_millis(), traffic.fetches() - fetches);
        let requests = traffic.requests() - requests - fetches;
        println!("{who}, poll {number}: {requests} requests, {fetches} fetches, {took_ms} ms");
        assert!(
            requests <= MAX_FIRST_REQUESTS && (number == 1 || (requests <= MOST_REQUESTS && fetches == 0))
        );
    }
    let text = metrics.encode(Exposition::Text);
    assert!(text.contains("tidemark_readers_complete{cluster=\"bench\"} 1"));
    println!("{who}, resident memory: {}", resident());
}

async fn create(client: &KafkaClient, names: &[String]) {
    let addresses = addresses(client).await;
    create_topics(addresses.values().next().unwrap(), names, PARTITIONS).await;
}

/// Every second topic has a group that reads it and the next one. Every tenth has an unread record.
async fn read(client: &KafkaClient, names: &[String]) {
    let addresses = addresses(client).await;
    let any = addresses.values().next().unwrap();
    let pairs: Vec<&[String]> = names.chunks(2).collect();
    let groups = stream::iter(pairs).map(async |pair| {
        let group = format!("group-{}", pair[0]);
        let request = FindCoordinatorRequest::default()
            .with_coordinator_keys(vec![StrBytes::from_string(group.clone())]);
        // The topic of all commits comes into being with the first question.
        let mut wire = loop {
            let found = Client::connect(any, "bench")
                .await
                .unwrap()
                .call(4, &request)
                .await
                .unwrap();
            if let Some(address) = addresses.get(&found.coordinators[0].node_id.0) {
                break Client::connect(address, "bench").await.unwrap();
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        for topic in pair {
            for partition in 0..PARTITIONS {
                while wire.commit(&group, topic, partition, 0).await.is_err() {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    });
    groups.buffer_unordered(8).collect::<Vec<()>>().await;
    let tenth = names.iter().step_by(10).map(|name| (name.as_str(), 0));
    let record = ClientRecord::new(SystemClock::new().wall_ms(), vec![0; 100]);
    produce(client, tenth.collect(), &[record]).await;
}

/// The time from the question to the verdict on a lowering.
async fn verdict(client: &KafkaClient, name: &str) -> Duration {
    let began = Instant::now();
    let topic: Arc<str> = name.into();
    let topics = BTreeSet::from([Arc::clone(&topic)]);
    let state = ClusterState::observe(client, Some(&topics)).await.unwrap();
    let desired = DesiredTopic {
        config: [("retention.ms".to_owned(), "43200000".to_owned())].into(),
        ..DesiredTopic::default()
    };
    plan(client, &state, &topic, &desired, SystemClock::new().wall_ms())
        .await
        .unwrap();
    began.elapsed()
}

fn resident() -> String {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.unwrap_or_default().trim().to_owned()
}
