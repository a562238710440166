//! Whether the cost of an engine grows faster than its input: `cargo bench --bench engine [-- [topics | partitions] COUNT…]`.
//!
//! `topics`, by default 1,000 and 10,000: the engine's processor time to create and to plan each Topic.
//! `partitions`, by default 10,000 and 100,000: a poll and `tidemark topics --kafka` with the engine as the broker;
//! 12 partitions a topic, and a group for every second topic that is behind on two of them.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::ops::Range;
use std::time::{Duration, Instant};

use tidemark_core::contract::{DesiredTopic, Owner};
use tidemark_kafka::ClusterState;
use tidemark_kafka::client::{ConnectOptions, KafkaClient};
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::storage::Storage as _;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::{Tidemark, tidemark};

const PARTITIONS: usize = 12;
/// Topics that are planned at each size.
const PLANNED: usize = 1_000;
/// Runs of which the cheapest counts.
const RUNS: usize = 3;

#[tokio::main]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let counts: Vec<usize> = arguments.iter().filter_map(|count| count.parse().ok()).collect();
    let or = |default: [usize; 2]| {
        if counts.is_empty() {
            default.to_vec()
        } else {
            counts.clone()
        }
    };
    if is_named("topics") || !is_named("partitions") {
        topics(&or([1_000, 10_000])).await;
    }
    if is_named("partitions") || !is_named("topics") {
        partitions(&or([10_000, 100_000])).await;
    }
}

/// An engine as a process of its own.
struct Measured {
    engine: Tidemark,
    control: ControlClient,
    pid: String,
    _home: TempDir,
}

impl Measured {
    fn start() -> Self {
        let home = TempDir::new("engine-bench");
        let mut engine = Tidemark::engine(home.path(), &[]);
        let control = ControlClient::new(engine.control(), None).unwrap();
        Self {
            control: control.with_deadline(Duration::from_secs(120)),
            pid: engine.process().pid().to_string(),
            engine,
            _home: home,
        }
    }

    async fn create(&self, numbers: Range<usize>, partitions: usize) {
        for number in numbers {
            let desired = desired(number, partitions, "604800000");
            assert!(self.control.apply(&name(number), &desired).await.unwrap().created);
        }
    }

    /// Wall time, processor time of this process with its ended children, and that of the engine, in seconds.
    async fn cost(&self, work: impl Future<Output = ()>) -> [f64; 3] {
        let (began, own, engine) = (Instant::now(), cpu_seconds("self"), cpu_seconds(&self.pid));
        work.await;
        [
            began.elapsed().as_secs_f64(),
            cpu_seconds("self") - own,
            cpu_seconds(&self.pid) - engine,
        ]
    }

    async fn cheapest(&self, work: impl AsyncFn()) -> [f64; 3] {
        let mut least = [f64::MAX; 3];
        for _ in 0..RUNS {
            let cost = self.cost(work()).await;
            least = std::array::from_fn(|index| least[index].min(cost[index]));
        }
        least
    }
}

/// Names share a part before a dot, as those of one team do: only such names can collide.
fn name(number: usize) -> String {
    format!("shop.topic-{number}")
}

fn desired(number: usize, partitions: usize, retention_ms: &str) -> DesiredTopic {
    DesiredTopic {
        owner: Some(Owner {
            uid: number.to_string(),
            namespace: "shop".to_owned(),
            name: name(number),
        }),
        partitions: partitions.try_into().ok(),
        config: [("retention.ms".to_owned(), retention_ms.to_owned())].into(),
        ..DesiredTopic::default()
    }
}

fn cpu_seconds(pid: &str) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
    // Behind the name: utime, stime, cutime and cstime, in hundredths of a second.
    let fields = stat.rsplit(')').next().unwrap().split_whitespace();
    fields
        .skip(11)
        .take(4)
        .map(|ticks| ticks.parse::<f64>().unwrap())
        .sum::<f64>()
        / 100.0
}

async fn topics(counts: &[usize]) {
    let measured = Measured::start();
    let (mut there, mut create_seconds) = (0, 0.0);
    for &count in counts {
        create_seconds += measured.cost(measured.create(there..count, 1)).await[2];
        there = count;
        // Every second one exists; the others are new.
        let plan = async || {
            for planned in 0..PLANNED {
                let number = planned * count / PLANNED + planned % 2 * count;
                let desired = desired(number, 1, "86400000");
                measured.control.plan(&name(number), &desired).await.unwrap();
            }
        };
        let plan_seconds = measured.cheapest(plan).await[2];
        println!(
            "{count} topics: CPU of the engine {:.2} ms for each created, {:.2} ms for each planned",
            create_seconds * 1e3 / count as f64,
            plan_seconds * 1e3 / PLANNED as f64
        );
    }
}

async fn partitions(counts: &[usize]) {
    let measured = Measured::start();
    let bootstrap = measured.engine.bootstrap();
    let client = KafkaClient::new(ConnectOptions::new(&[bootstrap.to_owned()]));
    let mut there = 0;
    for count in counts {
        let topics = count / PARTITIONS;
        measured.create(there..topics, PARTITIONS).await;
        fill(bootstrap, there..topics).await;
        there = topics;
        let poll = async || {
            let state = ClusterState::observe(&client, None).await.unwrap();
            assert_eq!(state.logs.values().flatten().count(), topics * PARTITIONS);
        };
        let list = async || {
            let listed = tidemark(["topics", "--kafka", bootstrap, "-o", "json"]).run();
            assert!(listed.contains(&name(topics - 1)));
        };
        for (what, [wall, own, engine]) in [
            ("poll", measured.cheapest(poll).await),
            ("topics", measured.cheapest(list).await),
        ] {
            println!("{count} partitions, {what}: {wall:.2} s; CPU {own:.2} s, of the engine {engine:.2} s");
        }
    }
}

async fn fill(bootstrap: &str, numbers: Range<usize>) {
    let mut client = Client::connect(bootstrap, "bench").await.unwrap();
    let now_ms = jiff::Timestamp::now().as_millisecond();
    let records = [2, 1].map(|hours| ClientRecord::new(now_ms - hours * 3_600_000, "record"));
    for number in numbers.filter(|number| number % 2 == 0) {
        for partition in 0..2 {
            client.produce(&name(number), partition, &records).await.unwrap();
            client
                .commit(&format!("group-{number}"), &name(number), partition, 1)
                .await
                .unwrap();
        }
    }
}
