//! What Topics cost: `cargo bench --bench operator [-- [ready | costs | kafka | strimzi] TOPICS…]`, by default
//! the first two parts with 1,000 and 10,000. `kafka` takes 1,000 and 3,000 by default.
//!
//! A real API server and etcd, and the operator as a process under its Role. `ready` takes the time from each
//! Topic's creation to its Ready, with a real engine, and the processor time to create and to lower one. `costs` has
//! a control API in memory, so that the figures are the operator's own: requests and pages are checked; memory and
//! processor time are printed. `kafka` has the memory with the Topics on a real broker, and the times to lower
//! the first and all, and to raise one among them.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::collections::{HashMap, HashSet};
use std::io::{BufRead as _, BufReader, Read};
use std::process::Child;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use kube::ResourceExt as _;
use serde::Deserialize;
use serde_json::json;
use tidemark_resource::topic::Topic;
use tidemark_testkit as support;
use tidemark_testkit::operator::fleet;
use tidemark_testkit::operator::running;

use crate::running::{NAMESPACE, Operator};
use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::operator::strimzi::{Strimzi, kafka_topic};
use crate::support::tidemark::Tidemark;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_named = |part: &str| arguments.iter().any(|argument| argument == part);
    let mut sizes: Vec<usize> = arguments.iter().filter_map(|size| size.parse().ok()).collect();
    if is_named("strimzi") {
        return strimzi(sizes.first().copied().unwrap_or(1_000));
    }
    if sizes.is_empty() {
        sizes = vec![1_000, if is_named("kafka") { 3_000 } else { 10_000 }];
    }
    if is_named("kafka") {
        return sizes.into_iter().for_each(kafka);
    }
    if is_named("ready") || !is_named("costs") {
        sizes.iter().copied().for_each(ready);
    }
    if is_named("costs") || !is_named("ready") {
        costs(&sizes);
    }
}

/// Reviews of KafkaTopics on a real broker with half as many groups, as kubectl times its requests: the API
/// server's own work is in the figures.
fn strimzi(topics: usize) {
    const REVIEWS: usize = 200;
    let strimzi = Strimzi::start();
    let names: Vec<String> = (0..topics).map(|number| format!("topic-{number}")).collect();
    for name in &names[..topics / 2] {
        strimzi.set_topic(
            name,
            &[("retention.ms".to_owned(), "2592000000".to_owned())].into(),
        );
        strimzi.fill(name);
        strimzi.commit(&format!("of-{name}"), name, 3);
    }
    let manifests = |count: usize, retention_ms: i64| {
        let of = |name: &String| kafka_topic(name, &json!({"retention.ms": retention_ms}), &json!({}));
        let items: Vec<_> = names.iter().take(count).map(of).collect();
        json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
    };
    let port = support::ports::free_port();
    let operator = strimzi.operator("operator", port, &[]);
    strimzi.route_to(port);
    let usual_poll = [
        "-n",
        NAMESPACE,
        "patch",
        "kafkacluster",
        "prod",
        "--type=merge",
        r#"--patch={"spec": {"poll": null}}"#,
    ];
    strimzi.kube.kubectl(usual_poll).run();
    let apply = strimzi.kubectl(&["apply", "--server-side", "-f", "-"]);
    let unchanged = manifests(topics, 2_592_000_000);
    support::wait::until("all KafkaTopics", running::TIMEOUT, || {
        apply.output_with(unchanged.as_bytes()).status.success()
    });

    let reviews = || {
        let results = ["safe", "held", "denied", "warned"].into_iter();
        let series =
            results.map(|result| format!("tidemark_operator_admission_reviews_total{{result=\"{result}\"}}"));
        series.map(|series| operator.metric(&series)).sum::<f64>()
    };
    let before = reviews();
    apply.run_with(unchanged.as_bytes());
    println!(
        "a sync of {topics} unchanged KafkaTopics: {} reviews",
        reviews() - before
    );

    let lowered = manifests(REVIEWS.min(topics / 2), 86_400_000);
    let log = apply
        .args(["--dry-run=server", "-v=6"])
        .output_with(lowered.as_bytes())
        .stderr;
    let log = String::from_utf8_lossy(&log);
    let patches = log.lines().filter(|line| line.contains("PATCH"));
    let mut ms: Vec<u64> = patches
        .filter_map(|line| line.rsplit_once("milliseconds=")?.1.trim().parse().ok())
        .collect();
    ms.sort_unstable();
    let percentile = |share: usize| ms[(ms.len() * share).div_ceil(100) - 1];
    println!(
        "{} lowerings, {} held: median {} ms, 99th percentile {} ms",
        ms.len(),
        log.matches("Warning: blocked: of-").count(),
        percentile(50),
        percentile(99)
    );
}

/// Creates so many Topics with one command. How long kubectl takes for all is no part of a Topic's time.
fn ready(topics: usize) {
    let kube = KubeApi::start();
    running::install(&kube);
    let mut engine = Tidemark::engine(kube.home(), &[]);
    let operator = Operator::start(&kube, &format!("http://{}", engine.control()));
    let processes = [operator.pid(), engine.process().pid()];
    let (mut watch, events) = watch_topics(&kube);
    let watcher = std::thread::spawn(move || times_until_ready(events, topics));
    let mut times = Vec::new();
    let began = Instant::now();
    let to_create = processor_ms_each(processes, topics, || {
        fleet::create(&kube, 0..topics);
        times = watcher.join().expect("every Topic is ready");
    });
    let created = began.elapsed().as_secs_f64();
    watch.kill().and_then(|()| watch.wait()).expect("kubectl ends");
    let to_lower = processor_ms_each(processes, topics, || {
        fleet::lower(&kube, 0..topics, "partitions: 3");
        until_lowered(&kube, topics);
    });
    engine.kill();
    times.sort_unstable();
    let [p50, p99, most] = [50, 99, 100].map(|percent| times[(topics - 1) * percent / 100].as_secs_f64());
    println!(
        "{topics} Topics, created in {created:.0} s: from creation to Ready p50 {p50:.2} s, p99 {p99:.2} s, \
         at most {most:.2} s; ms of CPU in operator and engine: {to_create:.1?} to create one, {to_lower:.1?} to lower one"
    );
}

/// Starts a watch on the Topics, which begins with those that exist.
fn watch_topics(kube: &KubeApi) -> (Child, impl Read + Send + use<>) {
    let path = format!("/apis/tidemark.dev/v1alpha1/namespaces/{NAMESPACE}/topics?watch=1");
    let mut watch = kube.kubectl(["get", "--raw", &path]).piped();
    let events = watch.stdout.take().expect("piped");
    (watch, events)
}

/// The processor time of these processes during `work`, for each Topic.
fn processor_ms_each(processes: [u32; 2], topics: usize, work: impl FnOnce()) -> [f64; 2] {
    let before = processes.map(fleet::processor_time);
    work();
    let after = processes.map(fleet::processor_time);
    [0, 1].map(|index| (after[index] - before[index]).as_secs_f64() * 1e3 / topics as f64)
}

/// Waits until every status reports the limit of [`fleet::lower`].
fn until_lowered(kube: &KubeApi, topics: usize) {
    support::wait::until("the lowerings", fleet::FLEET_TIMEOUT, || {
        std::thread::sleep(Duration::from_secs(1));
        let lowered = running::kubectl(kube, ["get", "topics"])
            .run()
            .matches(" 5d ")
            .count();
        eprintln!("{lowered} of {topics} Topics are lowered");
        lowered == topics
    });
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
    for &topics in sizes {
        // An operator of its own: the last step leaves statuses that are written one by one.
        let mut fleet = fleet::Fleet::start();
        let figures = fleet.grow_to(topics, Duration::from_secs(60));
        println!("{figures}");
        let reported = fleet.hang_is_reported_after().as_secs_f64();
        println!(
            "{topics} Topics: all report an engine that hangs after {reported:.1} s, {}",
            fleet.memory()
        );
        let writes = fleet.writes_while_groups_take_turns();
        println!("{topics} Topics: {writes} writes in a minute while two groups take turns at being slowest");
        assert!(figures.requests_per_topic <= 3.0, "{figures}");
    }
}

/// Topics of one partition on a KafkaCluster: settled, lowered, and after all have reported that its broker is down.
fn kafka(topics: usize) {
    // With the limit of the Topics as the broker's default, their adoption lowers nothing.
    let mut kafka = Kafka::start(&[("log.retention.bytes", "1073741824")]);
    let kube = KubeApi::start();
    running::install(&kube);
    let names: Vec<String> = (0..topics).map(|number| format!("topic-{number}")).collect();
    let created = support::many_topics::create_topics(kafka.bootstrap(), &names, 1);
    tokio::runtime::Runtime::new()
        .expect("a runtime")
        .block_on(created);
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE},
        "spec": {"bootstrapServers": [kafka.bootstrap()], "mode": "Manage"}});
    kube.apply(&cluster.to_string());
    fleet::create_with(&kube, 0..topics, "clusterRef: {name: prod}");
    let mut operator = Operator::start(&kube, "off");
    let timeout = fleet::FLEET_TIMEOUT.max(Duration::from_secs(topics as u64));
    let when_all_are = |operator: &Operator, ready: &str, reason: &str| {
        let series = format!("tidemark_operator_topics{{ready=\"{ready}\",reason=\"{reason}\"}}");
        support::wait::until(&series, timeout, || {
            // A scrape of so many topics is no small work.
            std::thread::sleep(Duration::from_secs(15));
            operator.metric(&series) >= topics as f64
        });
        println!(
            "{topics} Topics on a KafkaCluster, {reason}: {}",
            fleet::Memory::measure(operator)
        );
    };
    when_all_are(&operator, "True", "Applied");
    // The edits wait for the next process, which lowers all at once.
    operator.stop();
    fleet::lower(&kube, 0..topics, "clusterRef: {name: prod}");
    time_lowerings(&kube, &mut operator, topics);
    when_all_are(&operator, "True", "Applied");
    kafka.kill();
    when_all_are(&operator, "Unknown", "ClusterUnreachable");
}

/// Starts the operator on Topics that are all lowered. When the first is reported, raises one that still waits.
fn time_lowerings(kube: &KubeApi, operator: &mut Operator, topics: usize) {
    let (mut watch, events) = watch_topics(kube);
    let (sender, reports) = mpsc::channel();
    std::thread::spawn(move || {
        for line in BufReader::new(events).lines().map_while(Result::ok) {
            let Ok(WatchEvent { object }) = serde_json::from_str(&line) else {
                return;
            };
            let retention = object.status.as_ref().and_then(|status| status.retention.clone());
            let is_ready = object
                .condition("Ready")
                .is_some_and(|ready| ready.status == "True");
            let report = (object.name_any(), retention.filter(|_| is_ready), Instant::now());
            if sender.send(report).is_err() {
                return;
            }
        }
    });
    let next_report = || {
        reports
            .recv_timeout(fleet::FLEET_TIMEOUT)
            .expect("an event of the watch")
    };
    let mut waiting: HashSet<String> = (0..topics).map(|_| next_report().0).collect();

    let began = Instant::now();
    operator.start_again();
    let listed = began.elapsed();
    let (mut first, mut raise, mut raised_after) = (None, None::<(String, Instant)>, Duration::ZERO);
    while !waiting.is_empty() {
        let (name, retention, at) = next_report();
        match (retention.as_deref(), &raise) {
            (Some("30d"), Some((_, sent))) if waiting.remove(&name) => raised_after = at - *sent,
            (Some("5d"), _) if raise.as_ref().is_none_or(|(raised, _)| *raised != name) => {
                waiting.remove(&name);
            }
            _ => continue,
        }
        if first.is_none() {
            first = Some(at - began);
            raise = waiting.iter().max().map(|name| {
                let patch = r#"--patch={"spec": {"config": {"retention.ms": "30d"}}}"#;
                running::kubectl(kube, ["patch", "topic", name.as_str(), "--type=merge", patch]).run();
                (name.clone(), Instant::now())
            });
        }
    }
    let [listed, first, all, raised] =
        [listed, first.unwrap_or_default(), began.elapsed(), raised_after].map(|time| time.as_secs_f64());
    watch.kill().and_then(|()| watch.wait()).expect("kubectl ends");
    println!(
        "{topics} lowerings, from the start of the operator: Topics listed after {listed:.1} s, the first reported after \
         {first:.1} s, all after {all:.0} s; a raise among them took {raised:.1} s; {} leases lost",
        operator.log().matches("lease expired").count()
    );
}
