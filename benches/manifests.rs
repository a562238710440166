//! What manifests cost: `cargo bench --bench manifests [-- [plan | run | terraform] TOPICS…]`, by default all
//! parts with 1,000 and 10,000, and `terraform` with 500 and 5,000.
//!
//! `plan` has them in one file: against a base in which one differs, so that reading is all of the work, and then
//! without a base on an engine. `run` has a file for each, and gets one more when all are Ready. `terraform` checks a
//! plan that lowers every topic and has three other resources for each, on the Kafka port of an engine. The goal is
//! ten times the input at no more than twelve times the processor time.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::{Tidemark, tidemark};

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let runs = |part: &str| is_named(part) || !["plan", "run", "terraform"].into_iter().any(is_named);
    let given: Vec<usize> = arguments.iter().filter_map(|size| size.parse().ok()).collect();
    let sizes = |default: [usize; 2]| {
        if given.is_empty() {
            default.to_vec()
        } else {
            given.clone()
        }
    };
    if runs("plan") {
        let sizes = sizes([1_000, 10_000]);
        compare("plan --base", &sizes, |topics| {
            plan(topics, &["--base", "old.yaml"])
        });
        compare("plan", &sizes, |topics| plan(topics, &[]));
    }
    if runs("run") {
        compare("run", &sizes([1_000, 10_000]), run);
    }
    if runs("terraform") {
        compare("terraform", &sizes([500, 5_000]), terraform);
    }
}

fn compare(name: &str, sizes: &[usize], measure: impl Fn(usize) -> f64) {
    let mut before: Option<(usize, f64)> = None;
    for &topics in sizes {
        let seconds = measure(topics);
        let growth = before
            .replace((topics, seconds))
            .map_or_else(String::new, |(fewer, less)| {
                format!(", {:.1} times that of {fewer}", seconds / less)
            });
        println!("{name}, {topics} Topics: {seconds:.2} CPU-seconds{growth}");
    }
}

fn manifest(number: usize) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: t{number}}}\nspec:\n  config: {{retention.ms: 7d}}\n"
    )
}

/// User and system time from `/proc/PROCESS/stat`, in steps of 10 ms: of the process at the fields from 11, of
/// its children that have ended at those from 13.
fn cpu_seconds(process: &str, first_field: usize) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    let fields = stat.rsplit(')').next().unwrap().split_whitespace();
    fields
        .skip(first_field)
        .take(2)
        .map(|ticks| ticks.parse::<f64>().unwrap() / 100.0)
        .sum()
}

/// The time of the command, without that of the engine; the mean of as many runs as make 30,000 Topics.
fn plan(topics: usize, flags: &[&str]) -> f64 {
    let home = TempDir::new("plan");
    let engine = Tidemark::engine(home.path(), &[]);
    let text = (0..topics).map(manifest).collect::<Vec<_>>().join("---\n");
    std::fs::write(home.join("old.yaml"), text.replacen("7d", "8d", 1)).unwrap();
    std::fs::write(home.join("new.yaml"), text).unwrap();
    let plan = tidemark(["plan", "-f", "new.yaml", "--control", engine.control()]);
    let plan = plan.args(flags.iter().copied()).directory(home.path());
    let (runs, before) = (30_000_usize.div_ceil(topics), cpu_seconds("self", 13));
    (0..runs).for_each(|_| _ = plan.run());
    (cpu_seconds("self", 13) - before) / runs as f64
}

/// A plan with each resource three times, as Terraform prints it: changed, planned, and in the prior state.
fn terraform_plan(topics: usize) -> Value {
    let change = |number: usize| {
        let kind = if number < topics {
            "kafka_topic"
        } else {
            "kafka_acl"
        };
        let values = |retention_ms: &str| json!({"name": format!("t{number}"), "partitions": 1, "replication_factor": 1, "config": {"retention.ms": retention_ms}});
        json!({
            "address": format!("{kind}.all[\"t{number}\"]"),
            "mode": "managed",
            "type": kind,
            "provider_name": "example.org/mongey/kafka",
            "change": {"actions": ["update"], "before": values("604800000"), "after": values("86400000"), "after_unknown": {}},
        })
    };
    let changes: Vec<Value> = (0..4 * topics).map(change).collect();
    json!({"format_version": "1.2", "planned_values": changes, "prior_state": changes, "resource_changes": changes})
}

/// The time of the command, without that of the engine. One group has not read the one record of each topic.
fn terraform(topics: usize) -> f64 {
    let home = TempDir::new("terraform");
    let engine = Tidemark::engine(home.path(), &[]);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut client = Client::connect(engine.bootstrap(), "bench").await.unwrap();
        let record = [ClientRecord::new(
            jiff::Timestamp::now().as_millisecond(),
            "a record",
        )];
        for name in (0..topics).map(|number| format!("t{number}")) {
            let desired = r#"{"config": {"retention.ms": "604800000"}}"#;
            engine.http("PUT", &format!("/v1/topics/{name}"), Some(desired));
            client.produce(&name, 0, &record).await.unwrap();
            client.commit("billing", &name, 0, 0).await.unwrap();
        }
    });
    std::fs::write(home.join("plan.json"), terraform_plan(topics).to_string()).unwrap();
    let plan = tidemark(["plan", "-f", "plan.json", "--kafka", engine.bootstrap()]).directory(home.path());
    let runs = 2_000_usize.div_ceil(topics);
    let before = cpu_seconds("self", 13);
    (0..runs).for_each(|_| assert!(plan.run().contains(&format!("{topics} topics apply safely"))));
    (cpu_seconds("self", 13) - before) / runs as f64
}

/// The time of engine and operator together, until every Topic is Ready and the process is quiet.
fn run(topics: usize) -> f64 {
    let home = TempDir::new("run");
    let write =
        |number| std::fs::write(home.join(format!("topics/t{number}.yaml")), manifest(number)).unwrap();
    std::fs::create_dir(home.join("topics")).unwrap();
    (0..topics).for_each(write);
    let began = Instant::now();
    let mut running = Tidemark::run(home.path(), &[]);
    let process = running.process().pid().to_string();
    (0..topics).for_each(|number| wait_until_ready(home.path(), number));
    let (all, added) = (began.elapsed().as_secs_f64(), Instant::now());
    write(topics);
    wait_until_ready(home.path(), topics);
    println!(
        "run, {topics} Topics: Ready after {all:.1} s, one more after {:.2} s",
        added.elapsed().as_secs_f64()
    );
    loop {
        let before = cpu_seconds(&process, 11);
        std::thread::sleep(Duration::from_secs(1));
        if cpu_seconds(&process, 11) - before < 0.03 {
            running.kill();
            return before;
        }
    }
}

fn wait_until_ready(home: &Path, number: usize) {
    let record = home.join(format!("data/status/default/t{number}.yaml"));
    while !std::fs::read_to_string(&record).is_ok_and(|status| status.contains("reason: Applied")) {
        std::thread::sleep(Duration::from_millis(20));
    }
}
