//! Real, healthy clients beside `run --kafka` with trim and the exporter raise no alarm. Then each is overtaken.
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use tidemark_core::contract::{EventKind, EventList};
use tidemark_kafka_client::OffsetAt;

use super::metric;
use super::mirrors::Mirror;
use super::peers::{Peers, now_ms};
use crate::commands::until_printed;
use crate::managing::DAY;
use crate::support::kafka::{CONSOLE_CONSUMER, CONSUMER_GROUPS, Kafka, jvm, tool_on};
use crate::support::peers as installed;
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

/// Each reader with its topic, which has trim.
const READERS: [(&str, &str); 4] = [
    ("counter", "words"),
    ("workers", "queue"),
    ("job", "events"),
    ("dr", "orders"),
];
const REPARTITION: &str = "counter-counts-repartition";
const SHARE_GROUPS: &str = "org.apache.kafka.tools.consumer.group.ShareGroupCommand";
/// Three polls of `run`.
const SCRAPES: usize = 15;

/// Both processes, and the pages that Prometheus would have of them.
struct Watchers {
    bootstrap: String,
    run: String,
    exporter: String,
    began_s: f64,
    scrapes: Vec<[String; 2]>,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn healthy_clients_raise_no_alarm_and_each_loss_is_reported_once() {
    let mut kafka = Kafka::start(&[("log.retention.bytes", "1000000000")]);
    let (peers, home) = (&Peers::for_brokers(&[&kafka]), TempDir::new("healthy"));
    let bootstrap = kafka.bootstrap().to_owned();
    fill(peers, &home).await;
    let jars = ["kafka", "kafka-streams"].map(|peer| format!("{}/*", installed::folder(peer).display()));
    let applications = jvm("applications")
        .args(["-cp", &jars.join(":")])
        .arg(installed::source("tests/kafka_cluster/trim/Healthy.java"))
        .arg(&bootstrap)
        .directory(home.path())
        .spawn(home.path());
    let stop = |name: &str| {
        std::fs::write(home.join(format!("stop-{name}")), "").unwrap();
        until("a stop", TIMEOUT, || {
            applications.log().contains(&format!("{name} has stopped"))
        });
    };
    let target_home = TempDir::new("target");
    let target = Tidemark::engine(target_home.path(), &[]);
    let mirror = Mirror {
        source: peers,
        target: target.bootstrap(),
        home: &home,
    };
    let mut mirror = mirror.start_with("replication.policy.separator=_");
    let _tail = tool_on(&bootstrap, CONSOLE_CONSUMER)
        .args(["--topic", "logs"])
        .spawn(home.path());
    let mut watchers = Watchers {
        bootstrap: bootstrap.clone(),
        run: format!("127.0.0.1:{}", free_port()),
        exporter: format!("127.0.0.1:{}", free_port()),
        began_s: now_ms() as f64 / 1e3,
        scrapes: Vec::new(),
    };
    watchers.until_rows("every reader to have begun", |rows| {
        let has_begun = |(reader, topic): &(&str, &str)| {
            row(rows, reader, topic).is_some_and(|row| row["position"].as_i64() > Some(100))
        };
        READERS.iter().all(has_begun) && rows.iter().any(|row| row["topic"] == "logs")
    });
    let command = |line: &str| watchers.command(line).directory(home.path());
    let _run = command(&format!("run --control {}", watchers.run)).spawn(home.path());
    let exporter = command(&format!("exporter --poll 2s --listen {}", watchers.exporter)).spawn(home.path());
    for (_, topic) in READERS {
        crate::managing::until("trim", async || {
            (peers.log_start(topic).await == 100).then_some(())
        })
        .await;
    }
    watchers.until_healthy();
    watchers.scrape(SCRAPES);
    watchers.assert_no_alert();
    kafka.stop();
    watchers.scrape(2);
    kafka.start_again();
    watchers.scrape(SCRAPES);
    watchers.assert_no_alert();
    watchers.until_healthy();
    watchers.scrape(SCRAPES);
    watchers.assert_no_alert();
    assert!(peers.log_start(REPARTITION).await > 0);

    until_printed(&watchers.command("readers --below 1h"), 0, "console-consumer");
    let findings = watchers.json("topics")["findings"].take();
    let is_harmless = |finding: &Value| {
        ["ReadByAll", "NoReaders", "PastRetention"]
            .map(Value::from)
            .contains(&finding["kind"])
    };
    assert!(
        findings.as_array().unwrap().iter().all(is_harmless),
        "{findings:#}"
    );
    assert_eq!(watchers.warnings(), Vec::<String>::new());
    let log = exporter.log();
    assert!(
        !log.contains("RecordsLost") && !log.contains("HeadroomLow"),
        "{log}"
    );
    let manifest =
        "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: words}, spec: {partitions: 2}}";
    std::fs::write(home.join("wider.yaml"), manifest).unwrap();
    until_printed(
        &watchers.command("plan -f wider.yaml").directory(home.path()),
        0,
        "concerns group counter",
    );

    stop("producer");
    watchers.until_rows("every reader to have read all", |rows| {
        rows.iter().all(|row| row["lag"] == 0 || row["topic"] == "logs")
    });
    for (done, (reader, topic)) in READERS.into_iter().enumerate() {
        watchers.assert_lag(reader, topic, 0);
        match reader {
            "dr" => _ = mirror.stop(),
            _ => stop(reader),
        }
        peers.produce(topic, &[now_ms(); 30], 10).await;
        watchers.assert_lag(reader, topic, 30);
        peers
            .delete_below(topic, peers.offset(topic, OffsetAt::Latest).await - 10)
            .await;
        until("the loss", TIMEOUT, || watchers.warnings().len() > done);
    }
    watchers.scrape(SCRAPES);
    let (warnings, log) = (watchers.warnings(), exporter.log());
    assert_eq!(
        (warnings.len(), log.matches("RecordsLost").count()),
        (4, 4),
        "{warnings:?}\n{log}"
    );
    for ((reader, topic), warning) in READERS.into_iter().zip(warnings) {
        assert!(
            warning.contains(&format!("{reader}, partition 0: ")) && warning.contains(" 20 unread records"),
            "{warning}"
        );
        for page in watchers.pages() {
            assert_eq!(
                metric(&page, "reader_lost_records_total", topic),
                Some(20.0),
                "{topic}"
            );
        }
    }
}

/// Creates the topics with their manifests. The first record of `logs` is past its limit, and stays with its segment.
async fn fill(peers: &Peers, home: &TempDir) {
    std::fs::create_dir(home.join("topics")).unwrap();
    for topic in ["words", "queue", "events", "orders", "idle", "logs"] {
        peers.create(topic, &[("segment.ms", "31536000000")]).await;
        let mut spec = json!({"config": {"retention.ms": "30d"}, "readers": {"headroom": "1s"}, "trim": {"olderThan": "1d"}});
        if topic == "logs" {
            peers.produce(topic, &[now_ms() - 31 * DAY, now_ms()], 10).await;
            peers.produce(topic, &[now_ms()], 10).await;
        } else {
            peers.produce(topic, &[now_ms() - 2 * DAY; 100], 1_000).await;
        }
        if topic == "orders" {
            spec["readers"]["required"] = json!(["dr"]);
        }
        let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": topic}, "spec": spec});
        std::fs::write(home.join(format!("topics/{topic}.yaml")), manifest.to_string()).unwrap();
    }
    peers.commit("archive", "idle", 100).await;
}

fn row<'a>(rows: &'a [Value], reader: &str, topic: &str) -> Option<&'a Value> {
    rows.iter()
        .find(|row| row["reader"] == reader && row["topic"] == topic)
}

impl Watchers {
    fn command(&self, line: &str) -> Start {
        tidemark(line.split(' ')).args(["--kafka", &self.bootstrap])
    }

    fn json(&self, line: &str) -> Value {
        let output = self.command(line).args(["-o", "json"]).output();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    #[track_caller]
    fn until_rows(&self, what: &str, is_so: impl Fn(&[Value]) -> bool) {
        eventually(what, TIMEOUT, || {
            let rows = self.json("readers");
            rows.as_array()
                .is_some_and(|rows| is_so(rows))
                .then_some(())
                .ok_or(rows)
        });
    }

    /// The lag is this one for Tidemark, and for Kafka's own tool, which a mirror has none of.
    #[track_caller]
    fn assert_lag(&self, reader: &str, topic: &str, lag: i64) {
        self.until_rows("the lag", |rows| {
            row(rows, reader, topic).is_some_and(|row| row["lag"] == lag)
        });
        let class = match reader {
            "dr" => return,
            "workers" => SHARE_GROUPS,
            _ => CONSUMER_GROUPS,
        };
        let table = tool_on(&self.bootstrap, class)
            .args(["--describe", "--group", reader])
            .run();
        let mut lines = table
            .lines()
            .map(|line| line.split_whitespace().collect::<Vec<_>>());
        let column = lines.find_map(|words| words.iter().position(|word| *word == "LAG"));
        let found = lines.find(|words| words.get(1) == Some(&topic)).zip(column);
        assert_eq!(
            found.map(|(words, column)| words[column]),
            Some(&*lag.to_string()),
            "{table}"
        );
    }

    fn pages(&self) -> [String; 2] {
        let page = |address| request(address, "GET", "/metrics", None, None).map(|page| page.body);
        [&self.run, &self.exporter].map(|address| eventually("a page", TIMEOUT, || page(address)))
    }

    fn until_healthy(&self) {
        eventually("complete polls and ready Topics", TIMEOUT, || {
            let pages = self.pages();
            let is_set = |page: &str, name: &str| {
                page.lines()
                    .any(|line| line.starts_with(name) && line.ends_with(" 1"))
            };
            let is_complete = pages.iter().all(|page| is_set(page, "tidemark_readers_complete"));
            (is_complete && !is_set(&pages[0], "tidemark_operator_topic_not_ready"))
                .then_some(())
                .ok_or(pages.concat())
        });
    }

    fn scrape(&mut self, times: usize) {
        for _ in 0..times {
            self.scrapes.push(self.pages());
            std::thread::sleep(Duration::from_secs(2));
        }
    }

    /// The warning events of `run`, without that of the outage.
    fn warnings(&self) -> Vec<String> {
        let list = request(&self.run, "GET", "/v1/events/history", None, None)
            .unwrap()
            .json(200);
        let mut events = serde_json::from_value::<EventList>(list).unwrap().events;
        events.sort_by_key(|event| event.sequence);
        events.retain(|event| event.kind.is_warning() && event.kind != EventKind::StorageChanged);
        events.into_iter().map(|event| event.message).collect()
    }

    /// By Prometheus' own evaluation of the shipped rules, no alert is pending at any scrape.
    #[track_caller]
    fn assert_no_alert(&self) {
        let mut samples: BTreeMap<String, BTreeMap<usize, String>> = BTreeMap::new();
        for (at, pages) in self.scrapes.iter().enumerate() {
            for (job, page) in ["run", "exporter"].into_iter().zip(pages) {
                for line in page
                    .lines()
                    .filter(|line| !line.starts_with('#') && !line.is_empty())
                {
                    let (series, value) = line.rsplit_once(' ').unwrap();
                    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
                    // Its clock begins at 0.
                    let value = match name.ends_with("_timestamp_seconds") {
                        true => (value.parse::<f64>().unwrap() - self.began_s).to_string(),
                        false => value.replace("inf", "Inf"),
                    };
                    let series = format!("{name}{{namespace=\"n\",job=\"{job}\",{labels}");
                    samples.entry(series).or_default().insert(at, value);
                }
            }
        }
        let times: BTreeSet<usize> = (0..self.scrapes.len()).collect();
        let input = samples.iter().map(|(series, values)| {
            let values = times
                .iter()
                .map(|at| values.get(at).map_or("stale", String::as_str));
            json!({"series": series, "values": values.collect::<Vec<_>>().join(" ")})
        });
        let queries = times
            .iter()
            .map(|at| json!({"expr": "ALERTS", "eval_time": format!("{}s", 2 * at), "exp_samples": []}));
        let test = json!({"interval": "2s", "input_series": input.collect::<Vec<_>>(), "promql_expr_test": queries.collect::<Vec<_>>()});
        let tests = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "2s", "tests": [test]});
        let rules =
            std::fs::read_to_string(installed::source("deploy/monitoring/prometheusrule.yaml")).unwrap();
        let rules: Value = serde_saphyr::from_str(&rules).unwrap();
        let folder = TempDir::new("alerts");
        std::fs::write(folder.join("rules.yaml"), rules["spec"].to_string()).unwrap();
        std::fs::write(folder.join("scrapes.yaml"), tests.to_string()).unwrap();
        Start::new("promtool", installed::executable("promtool"))
            .args(["test", "rules", "scrapes.yaml"])
            .directory(folder.path())
            .run();
    }
}
