//! `deploy/monitoring` against the definitions of the Prometheus operator, and everything that speaks of
//! metrics against a real scrape.
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;

use regex::Regex;
use serde_json::Value;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::{ClusterMetrics, HeldTopic};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::alerts::{ENGINE, dashboard_queries, made_up_series, panel_queries, rules};
use crate::running::{Operator, TIMEOUT, apply, install, kubectl, ready};
use crate::scraped::{Scraped, each_gives_series, is_openmetrics, promtool};
use crate::support::documentation::{pages, script};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::secured::Secured;
use crate::support::tidemark::Tidemark;
use crate::support::wait::until;

/// Labels that every scrape adds, whatever it is called.
const OF_THE_SCRAPE: [&str; 3] = ["namespace", "job", "instance"];
const HOUR_MS: i64 = 3_600_000;

/// The page that lists all metrics.
const REFERENCE: &str = "docs/reference/metrics.md";

#[test]
fn monitoring_is_taken_and_names_what_there_is() {
    let kube = KubeApi::start();
    install(&kube);
    let definitions = peers::folder("prometheus-crds").display().to_string();
    kube.kubectl(["apply", "--server-side", "-f", &definitions]).run();
    kube.until_crds_are_served();
    let folder = peers::source("deploy/monitoring").display().to_string();
    let output = kubectl(&kube, ["apply", "--validate=strict", "-k", &folder]).output();
    let reported = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && reported.is_empty(), "{reported}");
    kube.shell(&script("apply -k deploy/monitoring"));
    the_service_is_found(&kube);

    let Secured { home, engine, .. } = Secured::start(&[]);
    let operator = Operator::start(&kube, engine.control());
    everything_happens_once(&kube, &engine);
    until("Topics to be counted", TIMEOUT, || {
        operator.metric("tidemark_operator_topics{ready=\"False\"") >= 1.0
    });
    let page = |path: &str| {
        let reply = operator.get(path);
        assert!(reply.head.contains("text/plain; version=0.0.4"), "{}", reply.head);
        promtool(home.path())
            .args(["check", "metrics"])
            .run_with(reply.body.as_bytes());
        is_openmetrics(&operator.get_as(path, "application/openmetrics-text").body);
        Scraped::read(&reply.body)
    };
    let (of_engine, of_operator) = (page("/engine/metrics"), page("/metrics"));
    let of_cluster = ClusterMetrics::new("any", Arc::default());
    of_cluster.count_lowering(&"orders".into(), false);
    of_cluster.set_holds(vec![HeldTopic {
        topic: "orders".into(),
        resource: "kafka/orders".into(),
        reason: "SlowReader".into(),
    }]);
    let of_cluster = Scraped::read(&of_cluster.encode(Exposition::Text));
    let jobs = [
        ("tidemark-exporter", &of_cluster),
        ("tidemark-engine", &of_engine),
        ("tidemark-operator", &of_operator),
    ];
    each_gives_series(&jobs, &dashboard_queries());
    each_gives_series(&jobs[1..], &panel_queries(ENGINE));

    let mut series = of_engine.series();
    series.extend(of_operator.series());
    // Every series of a Kafka cluster has the label `cluster`, also those that are empty before a poll.
    for (name, labels) in of_cluster.series() {
        let known = series.entry(name).or_default();
        known.extend(labels.into_iter().chain(["cluster".to_owned()]));
    }
    // Only a poll gives it a series, which has the labels of a position.
    let of_positions = series["tidemark_reader_kept_bytes"].clone();
    let near_limit = series.get_mut("tidemark_reader_near_limit").expect("a gauge");
    near_limit.extend(of_positions);
    alerts_name_what_is_scraped(&series);
    documentation_names_what_is_scraped(&series);
    the_reference_is_complete(&of_engine, &of_operator);
}

/// The ServiceMonitor selects exactly the Service with the metrics, and its ports are there.
fn the_service_is_found(kube: &KubeApi) {
    let monitor = get(kube, "servicemonitor", "tidemark");
    let labels: Vec<String> = monitor["spec"]["selector"]["matchLabels"]
        .as_object()
        .expect("labels")
        .iter()
        .map(|(name, value)| format!("{name}={}", value.as_str().expect("text")))
        .collect();
    let services = kubectl(kube, ["get", "services", "-l", &labels.join(","), "-o", "name"]).run();
    assert_eq!(services.trim(), "service/tidemark-metrics");
    let service = get(kube, "service", "tidemark-metrics");
    let ports = names(&service["spec"]["ports"], "name");
    for port in names(&monitor["spec"]["endpoints"], "port") {
        assert!(ports.contains(&port), "{port}: {ports:?}");
    }
    // One that is down must not look like the other one that is up.
    let endpoints = monitor["spec"]["endpoints"].as_array().expect("a list");
    let jobs: BTreeSet<String> = endpoints
        .iter()
        .map(|endpoint| endpoint["relabelings"][0]["replacement"].to_string())
        .collect();
    assert_eq!(jobs.len(), endpoints.len());
}

/// Whatever has a series only once it has happened: losses, a blocked change, records from the future,
/// trim, a cleaning, a request that is not served.
fn everything_happens_once(kube: &KubeApi, engine: &Tidemark) {
    let (now, runtime) = (
        jiff::Timestamp::now().as_millisecond(),
        tokio::runtime::Runtime::new().expect("a runtime"),
    );
    let produce = |topic: &str, timestamp: i64| {
        runtime.block_on(async {
            let mut client = Client::connect(engine.bootstrap(), "billing")
                .await
                .expect("an engine");
            let record = ClientRecord {
                key: Some("a key".into()),
                ..ClientRecord::new(timestamp, "a record")
            };
            client.produce(topic, 0, &[record]).await.expect("an offset");
            client.commit("billing", topic, 0, 0).await.expect("a commit");
            client.fetch(topic, 0, 0, 0).await.is_ok()
        })
    };
    apply(kube, "orders", "{config: {retention.ms: 1h}}");
    apply(
        kube,
        "payments",
        "{config: {retention.ms: 30d, retention.bytes: 1Gi}}",
    );
    let anything = "message.timestamp.after.max.ms: 9223372036854775807";
    apply(
        kube,
        "future",
        &format!("{{config: {{retention.ms: 1h, {anything}}}}}"),
    );
    apply(
        kube,
        "trimmed",
        "{trim: {olderThan: 1h}, maxAge: 30d, minAge: 1h}",
    );
    apply(
        kube,
        "compacted",
        "{config: {cleanup.policy: compact, segment.ms: 1h}}",
    );
    apply(kube, "pruned", "{deletionPolicy: Delete, deletionDelay: 24h}");
    for topic in ["orders", "payments", "future", "trimmed", "compacted", "pruned"] {
        ready(kube, topic, "True/Applied");
    }
    kubectl(kube, ["delete", "topic", "pruned"]).run();
    // Ordinary retention passes a reader, which then asks for what has gone.
    assert!(produce("orders", now - 100 * HOUR_MS));
    assert!(produce("payments", now - 100 * HOUR_MS));
    assert!(produce("future", now + 100_000 * HOUR_MS));
    assert!(produce("trimmed", now - 100 * HOUR_MS));
    assert!(produce("compacted", now - 100 * HOUR_MS) && produce("compacted", now));
    until("a cleaning", TIMEOUT, || {
        let page = engine.http("GET", "/metrics", None).body;
        page.contains("tidemark_compaction_last_success_timestamp_seconds{")
    });
    engine.pass();
    assert!(!produce("orders", now - HOUR_MS / 2));
    // A loss that is wanted, and a change that is blocked.
    apply(
        kube,
        "orders",
        "{config: {retention.ms: 1m}, readers: {onLoss: Allow}}",
    );
    apply(
        kube,
        "payments",
        "{config: {retention.ms: 1h, retention.bytes: 1Gi}}",
    );
    ready(kube, "orders", "True/Applied");
    ready(kube, "payments", "False/SlowReader");

    let mut stream = TcpStream::connect(engine.bootstrap()).expect("an engine");
    stream
        .write_all(&[0, 0, 0, 10, 0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff])
        .expect("a request");
    assert_eq!(stream.read(&mut [0]).expect("the end"), 0);
}

/// Each alert asks for series that there are, and the series of its tests are like them.
fn alerts_name_what_is_scraped(scraped: &BTreeMap<String, BTreeSet<String>>) {
    let name = Regex::new("tidemark_[a-z_]+").expect("a pattern");
    for alert in rules() {
        let expression = alert["expr"].as_str().expect("text");
        let names: Vec<&str> = name.find_iter(expression).map(|found| found.as_str()).collect();
        assert!(!names.is_empty(), "anybody's series: {expression}");
        for name in names {
            assert!(scraped.contains_key(name), "{expression}: {name} is not scraped");
        }
    }
    let label = Regex::new(r#"([a-z_]+)=""#).expect("a pattern");
    for series in made_up_series() {
        let (name, labels) = series.split_once('{').expect("labels");
        let there = scraped
            .get(name)
            .unwrap_or_else(|| panic!("{name} is not scraped"));
        for found in label.captures_iter(labels) {
            let label = &found[1];
            assert!(
                there.contains(label) || OF_THE_SCRAPE.contains(&label),
                "{series}: {label}"
            );
        }
    }
}

/// Metrics that pages and manifests speak of are there.
fn documentation_names_what_is_scraped(scraped: &BTreeMap<String, BTreeSet<String>>) {
    let name = Regex::new("`((?:tidemark|process)_[a-z_]+)(?:`|\\{)").expect("a pattern");
    let mut found = 0;
    for (page, text) in pages() {
        for name in name.captures_iter(&text).map(|found| found[1].to_owned()) {
            // A histogram is spoken of by the name that its series begin with.
            let is_there = scraped.contains_key(&name) || scraped.contains_key(&format!("{name}_bucket"));
            assert!(is_there, "{page}: {name} is not scraped");
            found += 1;
        }
    }
    assert!(found > 50, "{found}");
}

/// The reference page has a row for each metric, as it is exported, and no other.
fn the_reference_is_complete(engine: &Scraped, operator: &Scraped) {
    let expected: BTreeSet<String> = engine.reference().chain(operator.reference()).collect();
    let page = std::fs::read_to_string(peers::source(REFERENCE)).expect("text");
    let rows = page.lines().filter(|line| {
        let name = line.strip_prefix("| `");
        name.is_some_and(|name| name.starts_with("tidemark_") || name.starts_with("process_"))
    });
    let written: BTreeSet<String> = rows.map(str::to_owned).collect();
    let list = |rows: Vec<&String>| rows.into_iter().fold(String::new(), |all, row| all + row + "\n");
    let missing = list(expected.difference(&written).collect());
    let stale = list(written.difference(&expected).collect());
    assert!(
        missing.is_empty() && stale.is_empty(),
        "{REFERENCE} lacks\n{missing}\nand has\n{stale}"
    );
}

fn get(kube: &KubeApi, kind: &str, name: &str) -> Value {
    let text = kubectl(kube, ["get", kind, name, "-o", "json"]).run();
    serde_json::from_str(&text).expect("JSON")
}

fn names(list: &Value, field: &str) -> Vec<String> {
    let all = list.as_array().expect("a list").iter();
    all.map(|item| item[field].as_str().expect("text").to_owned())
        .collect()
}
