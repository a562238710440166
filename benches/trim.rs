//! Trim on a real engine with a simulated clock: `cargo bench --bench trim [-- pass [TOPICS] | month]`, by default
//! both.
//!
//! * `pass`: the time of a retention pass over 100 topics of 12 partitions and three groups, with and without trim.
//! * `month`: bytes on disk over 30 days in which the reader is down for six, and the records that it loses.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tidemark_core::contract::{DesiredTopic, Owner, TrimPolicy};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_core::units::about_bytes;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit::manual_clock::ManualClock;
use tidemark_testkit::peer::commit_all;
use tidemark_testkit::temp::TempDir;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;
const PARTITIONS: i32 = 12;
const GROUPS: [&str; 3] = ["billing", "audit", "search"];
/// The load of the simulated month: records in each hour, and the days on which the reader is down.
const RECORDS_PER_HOUR: i64 = 32;
const OUTAGE: std::ops::Range<i64> = 10..16;

struct SimulatedEngine {
    engine: Arc<Engine>,
    clock: Arc<ManualClock>,
    control: ControlClient,
    kafka: Client,
    logs: PathBuf,
    _home: TempDir,
}

impl SimulatedEngine {
    async fn start() -> Self {
        let home = TempDir::new("trim-bench");
        let clock = Arc::new(ManualClock::at(1_700_000_000_000));
        let mut config = EngineConfig::new(home.path().join("data"));
        config.listen = ([127, 0, 0, 1], 0).into();
        config.control = Some(([127, 0, 0, 1], 0).into());
        config.clock = clock.clone();
        // Passes run only when they are asked for.
        config.check_interval = Duration::from_secs(1_000 * 24 * 3_600);
        let logs = config.data.join("logs");
        let engine = Engine::start(config).await.unwrap();
        let control = ControlClient::new(&engine.control_address().unwrap().to_string(), None).unwrap();
        Self {
            control: control.with_deadline(Duration::from_secs(120)),
            kafka: Client::connect(engine.listening().unwrap(), "bench")
                .await
                .unwrap(),
            engine,
            clock,
            logs,
            _home: home,
        }
    }

    /// A topic with a segment for each hour.
    async fn declare(&self, name: &str, partitions: i32, retention_days: i64, trim_days: Option<i64>) {
        let config = [
            ("retention.ms", retention_days * DAY),
            ("segment.ms", HOUR - 1),
            ("file.delete.delay.ms", 0),
        ];
        let mut desired = DesiredTopic {
            owner: Some(Owner {
                uid: name.to_owned(),
                namespace: "shop".to_owned(),
                name: name.to_owned(),
            }),
            partitions: Some(partitions),
            config: config.map(|(key, ms)| (key.to_owned(), ms.to_string())).into(),
            trim: trim_days.map(|days| TrimPolicy::older_than(days * DAY)),
            ..DesiredTopic::default()
        };
        desired.readers.headroom_ms = Some(HOUR);
        desired.readers.required = vec![GROUPS[0].to_owned()];
        self.control.apply(name, &desired).await.unwrap();
    }

    /// In seconds.
    fn time_of_pass(&self) -> f64 {
        let began = Instant::now();
        self.engine.retention_pass();
        began.elapsed().as_secs_f64()
    }

    /// Bytes of all files of the only partition of a topic, without the preallocated indexes.
    fn bytes_on_disk(&self, topic: &str) -> i64 {
        let files = std::fs::read_dir(self.logs.join(format!("{topic}-0"))).unwrap();
        let logs = files
            .flatten()
            .filter(|file| file.file_name().to_string_lossy().contains(".log"));
        let bytes: u64 = logs.filter_map(|file| Some(file.metadata().ok()?.len())).sum();
        bytes.try_into().unwrap()
    }
}

/// An engine whose records are two days old and half read, after trim's first headroom.
async fn filled(topics: usize, trim_days: Option<i64>) -> SimulatedEngine {
    let mut bench = SimulatedEngine::start().await;
    for name in (0..topics).map(|number| format!("topic-{number}")) {
        bench.declare(&name, PARTITIONS, 30, trim_days).await;
        let records = vec![ClientRecord::new(bench.clock.wall_ms() - 2 * DAY, "value"); 10];
        for partition in 0..PARTITIONS {
            bench.kafka.produce(&name, partition, &records).await.unwrap();
        }
        for group in GROUPS {
            commit_all(&mut bench.kafka, group, &name, PARTITIONS, 5).await;
        }
    }
    for _ in 0..2 {
        bench.clock.advance_ms(HOUR);
        bench.engine.retention_pass();
    }
    bench
}

async fn pass(topics: usize) {
    let cases = [
        ("without trim", filled(topics, None).await),
        (
            "with trim, readers within olderThan",
            filled(topics, Some(3)).await,
        ),
        (
            "with trim, records kept for every reader",
            filled(topics, Some(1)).await,
        ),
    ];
    // The cases take turns, so that a change in the speed of the machine meets all of them.
    let rounds: Vec<[f64; 3]> = (0..201)
        .map(|_| cases.each_ref().map(|(_, bench)| bench.time_of_pass()))
        .collect();
    let median = |of: &dyn Fn(&[f64; 3]) -> f64| {
        let mut values: Vec<f64> = rounds.iter().map(of).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    println!(
        "a pass over {topics} topics of {PARTITIONS} partitions and {} groups",
        GROUPS.len()
    );
    for (index, (case, bench)) in cases.iter().enumerate() {
        let (seconds, ratio) = (
            median(&|round| round[index]),
            median(&|round| round[index] / round[0]),
        );
        println!("  {case:<42} {:>8.2} ms  {ratio:.2}x", seconds * 1e3);
        bench.engine.shutdown().await;
    }
}

/// One topic of the month, with its reader.
#[derive(Default)]
struct MonthFigures {
    position: i64,
    lost: i64,
    /// Bytes on disk at each hour.
    sizes: Vec<i64>,
}

/// Fetches and commits all that there is; a record that is gone counts as lost.
async fn catch_up(bench: &mut SimulatedEngine, topic: &str, end: i64, figures: &mut MonthFigures) {
    let log_start = bench.engine.observe(topic).unwrap().partitions[0].log_start;
    figures.lost += (log_start - figures.position).max(0);
    figures.position = figures.position.max(log_start);
    while figures.position < end {
        for record in bench.kafka.fetch(topic, 0, figures.position, 0).await.unwrap() {
            assert_eq!(record.offset, figures.position);
            figures.position += 1;
        }
    }
    bench.kafka.commit(GROUPS[0], topic, 0, end).await.unwrap();
}

async fn month() {
    let mut bench = SimulatedEngine::start().await;
    let cases = [
        ("long", "retention.ms 30d", 30, None),
        ("short", "retention.ms 3d", 3, None),
        ("trimmed", "retention.ms 30d, trim.olderThan 3d", 30, Some(3)),
    ];
    for (topic, _, retention_days, trim_days) in cases {
        bench.declare(topic, 1, retention_days, trim_days).await;
    }
    let mut all: [MonthFigures; 3] = Default::default();
    // A month before the measured one fills the topics.
    for hour in -30 * 24..30 * 24_i64 {
        let records =
            vec![ClientRecord::new(bench.clock.wall_ms(), vec![b'v'; 1_000]); RECORDS_PER_HOUR as usize];
        for ((topic, ..), figures) in cases.iter().zip(&mut all) {
            let end = bench.kafka.produce(topic, 0, &records).await.unwrap() + RECORDS_PER_HOUR;
            if !OUTAGE.contains(&hour.div_euclid(24)) {
                catch_up(&mut bench, topic, end, figures).await;
            }
        }
        bench.clock.advance_ms(HOUR);
        bench.engine.retention_pass();
        for ((topic, ..), figures) in cases.iter().zip(&mut all).filter(|_| hour >= 0) {
            figures.sizes.push(bench.bytes_on_disk(topic));
        }
    }
    let mean = |figures: &MonthFigures| figures.sizes.iter().sum::<i64>() / figures.sizes.len() as i64;
    println!("30 days, the reader down for {}", OUTAGE.end - OUTAGE.start);
    for ((_, settings, ..), figures) in cases.iter().zip(&all) {
        let share = |bytes: i64| {
            format!(
                "{:>9} ({:>5.1}%)",
                about_bytes(bytes),
                100.0 * bytes as f64 / mean(&all[0]) as f64
            )
        };
        println!(
            "  {settings:<36} on disk: mean {}, peak {}, at the end {}; {} records lost",
            share(mean(figures)),
            share(*figures.sizes.iter().max().unwrap()),
            share(*figures.sizes.last().unwrap()),
            figures.lost
        );
    }
    assert_eq!(all[2].lost, 0, "trim took unread records");
    bench.engine.shutdown().await;
}

#[tokio::main]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |name: &str| arguments.iter().any(|argument| argument == name);
    if !is_named("month") {
        pass(
            arguments
                .iter()
                .find_map(|count| count.parse().ok())
                .unwrap_or(100),
        )
        .await;
    }
    if !is_named("pass") {
        month().await;
    }
}
