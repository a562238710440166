//! What Topics cost: `cargo bench --bench operator [-- [ready | costs] TOPICS…]`, by default
//! both parts with 1,000 and 10,000.
//!
//! A real API server and etcd, and the operator as a process under its Role. `ready` takes the time from each
//! Topic's creation to its Ready, with a real engine. `costs` has a control API in memory, so that the figures
//! are the operator's own: requests and pages are checked; memory and processor time are printed.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Read};
use std::time::{Duration, Instant};

use kube::ResourceExt as _;
use serde::Deserialize;
use tidemark_operator::resource::topic::Topic;

use crate::running::{NAMESPACE, Operator};
use crate::support::kube::KubeApi;
use crate::support::tidemark::Tidemark;

use tidemark_testkit as support;
use tidemark_testkit::operator::fleet;
use tidemark_testkit::operator::running;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let mut sizes: Vec<usize> = arguments.iter().filter_map(|size| size.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![1_000, 10_000];
    }
    if is_named("ready") || !is_named("costs") {
        sizes.iter().copied().for_each(ready);
    }
    if is_named("costs") || !is_named("ready") {
        costs(&sizes);
    }
}

/// Creates so many Topics with one command. How long kubectl takes for all is no part of a Topic's time.
fn ready(topics: usize) {
    let kube = KubeApi::start();
    running::install(&kube);
    let mut engine = Tidemark::engine(kube.home(), &[]);
    let _operator = Operator::start(&kube, &format!("http://{}", engine.control()));
    let path = format!("/apis/tidemark.dev/v1alpha1/namespaces/{NAMESPACE}/topics?watch=1");
    let mut watch = kube.kubectl(["get", "--raw", &path]).piped();
    let events = watch.stdout.take().expect("piped");
    let watcher = std::thread::spawn(move || times_until_ready(events, topics));
    let began = Instant::now();
    fleet::create(&kube, 0..topics);
    let created = began.elapsed().as_secs_f64();
    let mut times = watcher.join().expect("every Topic is ready");
    watch.kill().and_then(|()| watch.wait()).expect("kubectl ends");
    engine.kill();
    times.sort_unstable();
    let [p50, p99, most] = [50, 99, 100].map(|percent| times[(topics - 1) * percent / 100].as_secs_f64());
    println!(
        "{topics} Topics, created in {created:.0} s: from creation to Ready p50 {p50:.2} s, p99 {p99:.2} s, \
         at most {most:.2} s"
    );
}

/// For each Topic, the time between the event of a watch that adds it and the first in which it is Ready.
/// The timestamps in the resource would not do: they are whole seconds, and taken before the write.
fn times_until_ready(events: impl Read, topics: usize) -> Vec<Duration> {
    let (mut added, mut took) = (HashMap::new(), HashMap::new());
    for line in BufReader::new(events).lines() {
        let event: WatchEvent = serde_json::from_str(&line.expect("a line")).expect("an event");
        let name = event.object.name_any();
        let since = *added.entry(name.clone()).or_insert_with(Instant::now);
        let conditions = event.object.status.and_then(|status| status.conditions);
        if conditions
            .iter()
            .flatten()
            .any(|one| one.kind == "Ready" && one.status == "True")
        {
            took.entry(name).or_insert_with(|| since.elapsed());
        }
        if took.len() == topics {
            return took.into_values().collect();
        }
    }
    panic!("the watch ended after {} of {topics} Topics", took.len());
}

#[derive(Deserialize)]
struct WatchEvent {
    object: Topic,
}

fn costs(sizes: &[usize]) {
    let mut fleet = fleet::Fleet::start();
    for &topics in sizes {
        let figures = fleet.grow_to(topics, Duration::from_secs(60));
        println!("{figures}");
        let reported = fleet.hang_is_reported_after().as_secs_f64();
        println!("{topics} Topics: all report an engine that hangs after {reported:.1} s");
        assert!(figures.requests_per_topic <= 3.0, "{figures}");
    }
}
