//! What manifests cost: `cargo bench --bench manifests [-- [plan | run] TOPICS…]`, by default both parts with
//! 1,000 and 10,000.
//!
//! `plan` has them in one file: against a base in which one differs, so that reading is all of the work, and then
//! without a base on an engine. `run` has a file for each, and gets one more when all are Ready. The goal is ten
//! times the input at no more than twelve times the processor time.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::path::Path;
use std::time::{Duration, Instant};

use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::{Tidemark, tidemark};

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let mut sizes: Vec<usize> = arguments.iter().filter_map(|size| size.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![1_000, 10_000];
    }
    if is_named("plan") || !is_named("run") {
        compare("plan --base", &sizes, |topics| {
            plan(topics, &["--base", "old.yaml"])
        });
        compare("plan", &sizes, |topics| plan(topics, &[]));
    }
    if is_named("run") || !is_named("plan") {
        compare("run", &sizes, run);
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
