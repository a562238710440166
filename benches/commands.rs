//! How long users wait: `cargo bench --bench commands [-- [engine | kafka] TOPICS…]`, by default both backends with 10
//! and 5,000 topics.
//!
//! Each topic has one partition with one unread record, and each ten topics have a group. The figures are the medians
//! of three runs of `plan`, `apply`, `topics` and `readers`, of a scrape, and of the console's list of topics. On a real
//! broker, `tidemark exporter` is scraped and `tidemark console` serves the page.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{Connector, KafkaClient};
use tidemark_protocol::client::ClientRecord;
use tidemark_testkit::kafka::Kafka;
use tidemark_testkit::many_topics::{commit_all, create_topics, produce};
use tidemark_testkit::ports::free_port;
use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::{Tidemark, request, tidemark};
use tidemark_testkit::wait;

fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let mut sizes: Vec<usize> = arguments.iter().filter_map(|size| size.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![10, 5_000];
    }
    for size in sizes {
        let names = Vec::from_iter((0..size).map(|number| format!("topic-{number:05}")));
        if !is_named("kafka") {
            on_the_engine(&names);
        }
        if !is_named("engine") {
            on_kafka(&names);
        }
    }
}

fn on_the_engine(names: &[String]) {
    let (home, console) = (TempDir::new("commands"), local_address());
    let engine = Tidemark::run(home.path(), &["--console", &console]);
    fill(engine.bootstrap(), names);
    println!("{} topics on the engine", names.len());
    time_commands(home.path(), &["--control", engine.control()], names);
    time_page("scrape", engine.control(), "/metrics", &names[0]);
    time_page("console", &console, "/", &names[0]);
}

fn on_kafka(names: &[String]) {
    let (home, kafka) = (TempDir::new("commands"), Kafka::start(&[]));
    let backend = ["--kafka", kafka.bootstrap()];
    fill(kafka.bootstrap(), names);
    println!("{} topics on Kafka", names.len());
    time_commands(home.path(), &backend, names);
    let servers = [
        ("scrape", ["exporter", "--listen"], "/metrics"),
        ("console", ["console", "--console"], "/"),
    ];
    for (what, command, path) in servers {
        let address = local_address();
        let _server = tidemark(command).arg(&address).args(backend).spawn(home.path());
        time_page(what, &address, path, &names[0]);
    }
}

fn local_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

fn fill(bootstrap: &str, names: &[String]) {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        create_topics(bootstrap, names, 1).await;
        let client = KafkaClient::new(Connector::new([bootstrap]));
        let record = [ClientRecord::new(
            SystemClock::new().wall_ms() - 3_600_000,
            vec![0; 100],
        )];
        for names in names.chunks(500) {
            produce(
                &client,
                names.iter().map(|name| (name.as_str(), 0)).collect(),
                &record,
            )
            .await;
        }
        for names in names.chunks(10) {
            commit_all(&client, &format!("group-{}", names[0]), names, 1, 0).await;
        }
    });
}

fn time_commands(home: &Path, backend: &[&str], names: &[String]) {
    let run = |arguments: &[&str]| tidemark(arguments).args(backend).run();
    let mut manifests = String::new();
    for name in names {
        let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
        let spec = "{partitions: 1, config: {retention.ms: 6d}}";
        writeln!(manifests, "---\n{head}\nmetadata: {{name: {name}}}\nspec: {spec}").unwrap();
    }
    let file = home.join("topics.yaml");
    std::fs::write(&file, manifests).unwrap();
    time("plan of one", |_| {
        run(&["plan", "--topic", &names[0], "--set", "retention.ms=6d"]);
    });
    time("plan of all", |_| {
        run(&["plan", "-f", file.to_str().unwrap()]);
    });
    time("apply of one", |round| {
        run(&[
            "apply",
            "--yes",
            "--topic",
            &names[round],
            "--set",
            "retention.ms=6d",
        ]);
    });
    for command in ["topics", "readers"] {
        time(command, |_| assert!(run(&[command]).contains(&names[0])));
    }
}

/// Waits until the page names `topic`, and times it then.
fn time_page(what: &str, address: &str, path: &str, topic: &str) {
    let has_topic =
        || request(address, "GET", path, None, None).is_ok_and(|reply| reply.body.contains(topic));
    wait::until(what, Duration::from_secs(300), has_topic);
    time(what, |_| assert!(has_topic()));
}

fn time(what: &str, work: impl Fn(usize)) {
    let mut times = [0, 1, 2].map(|round| {
        let began = Instant::now();
        work(round);
        began.elapsed().as_secs_f64() * 1e3
    });
    times.sort_by(f64::total_cmp);
    let [least, median, most] = times;
    println!("  {what}: {median:.0} ms ({least:.0} to {most:.0})");
}
