//! One table of scenes on a real broker, each asked through every view of it: `--kafka`, `run --kafka`, the exporter,
//! the operator and the consoles. `kubectl tidemark` prints what the read-only API of the operator answers; the
//! tests on a node cover its way there.
use rustix::process::Signal;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::running::{NAMESPACE, Operator, TIMEOUT, event, install};
use crate::support::kafka::Kafka;
use crate::support::kcat::kcat;
use crate::support::kube::KubeApi;
use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{eventually, until};

const MINUTE: i64 = 60_000;
const DAY: i64 = 24 * 60 * MINUTE;

/// A topic of one partition, which the group of its name has not begun to read.
struct Scene {
    topic: &'static str,
    retention_ms: i64,
    config: &'static [(&'static str, &'static str)],
    /// What its Topic has beside the settings.
    spec: &'static str,
    /// The ages of the records of its first batch. A record of now follows.
    first_batch: &'static [i64],
    /// Behind by, and headroom, as the console shows them.
    shown: [&'static str; 2],
    /// What another client sets in the end.
    lowering: Option<(&'static str, &'static str)>,
}

const PLAIN: Scene = Scene {
    topic: "",
    retention_ms: 14 * DAY,
    config: &[],
    spec: "",
    first_batch: &[5 * DAY],
    shown: ["5d", "8d 23h"],
    lowering: None,
};

const SCENES: [Scene; 7] = [
    Scene {
        topic: "recent",
        first_batch: &[4 * MINUTE + 42_000],
        shown: ["m", "13d 23h"],
        ..PLAIN
    },
    Scene {
        topic: "wide-batch",
        first_batch: &[9 * DAY, DAY],
        shown: ["9d", "12d 23h"],
        ..PLAIN
    },
    Scene {
        topic: "trimmed",
        spec: ", trim: {olderThan: 1d}",
        ..PLAIN
    },
    Scene {
        topic: "required",
        spec: ", readers: {required: [mirror]}",
        ..PLAIN
    },
    Scene {
        topic: "compacted",
        lowering: Some(("cleanup.policy", "compact")),
        ..PLAIN
    },
    Scene {
        topic: "lagless",
        config: &[
            ("cleanup.policy", "compact,delete"),
            ("min.compaction.lag.ms", "604800000"),
        ],
        lowering: Some(("min.compaction.lag.ms", "0")),
        ..PLAIN
    },
    Scene {
        topic: "overtaken",
        config: &[("segment.ms", "86400000")],
        lowering: Some(("retention.ms", "86400000")),
        ..PLAIN
    },
];

impl Scene {
    fn settings(&self) -> Vec<(String, String)> {
        let own = self
            .config
            .iter()
            .map(|(key, value)| (key.to_string(), value.to_string()));
        own.chain([("retention.ms".to_owned(), self.retention_ms.to_string())])
            .collect()
    }

    fn manifest(&self, more: &str) -> String {
        let config = Value::from_iter(self.settings());
        format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {}, namespace: {NAMESPACE}}}, \
             spec: {{adopt: true, config: {config}{}{more}}}}}\n",
            self.topic, self.spec
        )
    }
}

struct Broker {
    kafka: Kafka,
    client: KafkaClient,
    runtime: Runtime,
    /// What the ages of the scenes count from, ms.
    began_ms: i64,
}

impl Broker {
    fn with_scenes() -> Self {
        let kafka = Kafka::start(&[]);
        let broker = Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            runtime: Runtime::new().unwrap(),
            began_ms: SystemClock::new().wall_ms(),
            kafka,
        };
        SCENES.iter().for_each(|scene| broker.fill(scene));
        broker
    }

    fn fill(&self, scene: &Scene) {
        let Self { client, runtime, .. } = self;
        let config = scene
            .settings()
            .into_iter()
            .map(|(key, value)| (key, Some(value)));
        let new = NewTopic {
            name: scene.topic.to_owned(),
            partitions: Some(1),
            config: config.collect(),
            made_by: None,
        };
        runtime.block_on(client.create_topic(&new, Some(1))).unwrap();
        let connected = Client::connect(self.kafka.bootstrap(), "test");
        let mut wire = runtime.block_on(connected).unwrap();
        for ages in [scene.first_batch, &[0]] {
            let record = |age: &i64| ClientRecord {
                key: Some(age.to_string().into()),
                ..ClientRecord::new(self.began_ms - age, "unread")
            };
            let batch: Vec<_> = ages.iter().map(record).collect();
            eventually("a leader", TIMEOUT, || {
                runtime.block_on(wire.produce(scene.topic, 0, &batch))
            });
        }
        eventually("a coordinator", TIMEOUT, || {
            // The first question for a coordinator creates it.
            let _offsets = runtime.block_on(client.committed_offsets(&[scene.topic.into()].into()));
            runtime.block_on(wire.commit(scene.topic, scene.topic, 0, 0))
        });
    }

    fn set(&self, topic: &str, key: &str, value: &str) {
        let edit = [ConfigEdit {
            name: key.to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_owned()),
        }];
        let altered = self.client.alter_topic(topic, &edit, false);
        self.runtime.block_on(altered).unwrap();
    }
}

/// The views of one broker.
struct Views {
    /// The flags that lead a command to each: the cluster itself, `run --kafka`, the operator.
    flags: [String; 3],
    /// Where the exporter and `run --kafka` serve metrics.
    metrics: [String; 2],
    /// The address of each console, and the query of its pages.
    consoles: [(String, &'static str); 2],
    operator: Operator,
}

impl Views {
    fn metric_pages(&self) -> [String; 3] {
        let [exporter, run] = self.metrics.each_ref().map(|address| page(address, "/metrics"));
        [exporter, run, self.operator.get("/metrics").body]
    }
}

fn address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Empty while nothing listens.
fn page(address: &str, path: &str) -> String {
    request(address, "GET", path, None, None).map_or_else(|_| String::new(), |reply| reply.body)
}

/// Null while the view does not answer.
fn json_of(words: &[&str]) -> Value {
    let output = tidemark(words.iter().copied()).arg("--output=json").output();
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// The value of the series of this name that has these labels.
fn series(page: &str, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let has = |line: &str, (label, value): &(&str, &str)| line.contains(&format!("{label}=\"{value}\""));
    let mut lines = page.lines().filter(|line| line.starts_with(&format!("{name}{{")));
    let line = lines.find(|line| labels.iter().all(|label| has(line, label)))?;
    line.rsplit(' ').next()?.parse().ok()
}

#[test]
#[ignore = "long: takes minutes"]
fn every_view_of_a_cluster_gives_the_same_figures() {
    let (broker, kube, home) = (Broker::with_scenes(), KubeApi::start(), TempDir::new("views"));
    let bootstrap = broker.kafka.bootstrap();
    let member = ["-G", "trimmed", "-X", "enable.auto.offset.store=false", "trimmed"];
    let _member = kcat(bootstrap, member).spawn(home.path());
    let [exporter, control, console, api, operator_console] = [(); 5].map(|()| address());

    let manifests = |more| SCENES.map(|scene| scene.manifest(more)).join("---\n");
    std::fs::write(home.join("topics.yaml"), manifests("")).unwrap();
    let run = tidemark(["run", "--topics=topics.yaml", "--kafka", bootstrap])
        .args(["--control", &control, "--console", &console])
        .directory(home.path());
    let mut running = run.spawn(home.path());
    let exporting = tidemark([
        "exporter",
        "--poll=1s",
        "--kafka",
        bootstrap,
        "--listen",
        &exporter,
    ])
    .named("exporter")
    .spawn(home.path());

    install(&kube);
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE},
        "spec": {"bootstrapServers": [bootstrap], "mode": "Observe", "poll": "1s"}});
    kube.apply(&format!(
        "{cluster}\n---\n{}",
        manifests(", clusterRef: {name: prod}")
    ));
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let flags = ["--read-api", &api, "--console", &operator_console];
    let views = Views {
        flags: [
            format!("--kafka={bootstrap}"),
            format!("--control=http://{control}"),
            format!("--control=http://{api}/api/clusters/{NAMESPACE}/prod"),
        ],
        metrics: [exporter, control],
        operator: Operator::start_with(&kube, "off", rights, "operator", &flags),
        consoles: [(console, ""), (operator_console, "?cluster=tidemark%2Fprod")],
    };

    eventually("a member, and trim in force", TIMEOUT, || {
        let row = json_of(&["readers", "trimmed", &views.flags[1]])[0].clone();
        (row["live"] == true && row["keptBytes"].is_number())
            .then_some(())
            .ok_or(row)
    });
    for scene in &SCENES {
        agree_on_the_reader(&views, scene, broker.began_ms);
        if scene.topic != "required" {
            agree_on_the_lowest_safe_value(&views, scene, &home);
        }
    }
    a_required_group_has_its_cause_once(&views);

    // A process that manages would set back what the others are to see.
    assert!(running.stop().success());
    let running = run.arg("--mode=observe").spawn(home.path());
    agree_on_the_reader(&views, &SCENES[6], broker.began_ms);
    agree_on_lowerings(&views, &broker, &kube, [&exporting, &running]);
}

/// Ages go on while the views are asked. So each has to lie between the true one at the start and that after the
/// answer.
fn agree_on_the_reader(views: &Views, scene: &Scene, began_ms: i64) {
    let Scene {
        topic, first_batch, ..
    } = *scene;
    let lag = first_batch.len() as i64 + 1;
    let headroom_ms = scene.retention_ms - first_batch[first_batch.len() - 1];
    let agrees = |[found_lag, behind, headroom]: [Option<i64>; 3]| {
        // Metrics have whole seconds.
        let passed = -1000..=SystemClock::new().wall_ms() - began_ms + 1000;
        found_lag == Some(lag)
            && behind.is_some_and(|behind| passed.contains(&(behind - first_batch[0])))
            && headroom.is_some_and(|headroom| passed.contains(&(headroom_ms - headroom)))
    };
    for flag in &views.flags {
        eventually(&format!("{topic} through {flag}"), TIMEOUT, || {
            let row = json_of(&["readers", topic, "--group", topic, flag])[0].clone();
            let figures = ["lag", "behindMs", "headroomMs"].map(|field| row[field].as_i64());
            (agrees(figures) && row["atRisk"] == false)
                .then_some(())
                .ok_or(row)
        });
    }
    eventually(&format!("the metrics of {topic}"), TIMEOUT, || {
        let figures = views.metric_pages().map(|page| {
            [
                ("lag_records", 1.0),
                ("behind_seconds", 1e3),
                ("headroom_seconds", 1e3),
            ]
            .map(|(name, unit)| {
                let labels = [("topic", topic), ("reader", topic)];
                series(&page, &format!("tidemark_reader_{name}"), &labels).map(|value| (value * unit) as i64)
            })
        });
        figures
            .into_iter()
            .all(agrees)
            .then_some(())
            .ok_or(format!("{figures:?}"))
    });
    for (console, query) in &views.consoles {
        eventually(&format!("{topic} on the console at {console}"), TIMEOUT, || {
            let page = page(console, &format!("/topics/{topic}{query}"));
            let readers = page.split("Readers of partition").nth(1).unwrap_or_default();
            let readers = readers.split("</table>").next().unwrap_or_default();
            let agrees = scene.shown.iter().all(|figure| readers.contains(figure));
            (agrees && !readers.contains("at risk")).then_some(()).ok_or(page)
        });
    }
}

/// And each view lets that value pass.
fn agree_on_the_lowest_safe_value(views: &Views, scene: &Scene, home: &TempDir) {
    let topic = scene.topic;
    let lowest_ms = eventually(&format!("one lowest safe value of {topic}"), TIMEOUT, || {
        let reports = views
            .flags
            .each_ref()
            .map(|flag| json_of(&["topics", topic, flag]));
        let values = reports
            .each_ref()
            .map(|report| report["topics"][0]["lowestSafeRetentionMs"].as_i64());
        let agreed = values[0].filter(|_| values.iter().all(|value| *value == values[0]));
        agreed.ok_or_else(|| json!(reports))
    });
    let lowered = Scene {
        retention_ms: lowest_ms,
        spec: "",
        ..*scene
    };
    let file = home.join("lowered.yaml");
    std::fs::write(&file, lowered.manifest("")).unwrap();
    for flag in &views.flags[..2] {
        tidemark(["plan", flag, "-f"]).arg(&file).run();
        let source = json_of(&["topics", topic, flag])["source"].to_string();
        assert!(source.contains("Kafka") && !source.contains("engine"), "{source}");
    }
}

/// `--kafka` has it from the register.
fn a_required_group_has_its_cause_once(views: &Views) {
    for flag in &views.flags {
        let row = json_of(&["readers", "required", "--group=mirror", flag])[0].clone();
        let cause = row["unknown"].as_str().unwrap_or_default();
        assert_eq!(cause.matches("counted from the log start").count(), 1, "{row}");
        assert!(row["lag"].is_null(), "{row}");
        let topic = json_of(&["topics", "required", flag])["topics"][0].clone();
        assert!(
            topic["lowestSafeRetentionMs"].is_null() && topic["noSafeValue"].is_string(),
            "{topic}"
        );
    }
}

/// The exporter and `run` stand still until a retention pass has overtaken a reader.
fn agree_on_lowerings(views: &Views, broker: &Broker, kube: &KubeApi, [exporter, run]: [&ProcessGuard; 2]) {
    let lowerings = || {
        SCENES
            .iter()
            .filter_map(|scene| Some((scene.topic, scene.lowering?)))
    };
    [exporter, run]
        .iter()
        .for_each(|process| process.signal(Signal::STOP));
    lowerings().for_each(|(topic, (key, value))| broker.set(topic, key, value));
    until("a retention pass", TIMEOUT, || {
        json_of(&["readers", "overtaken", &views.flags[0]])[0]["lost"] == 1
    });
    [exporter, run]
        .iter()
        .for_each(|process| process.signal(Signal::CONT));

    let events = |topic: &str| -> Start { tidemark(["events", topic, &views.flags[1]]) };
    for (topic, (key, _)) in lowerings() {
        eventually(&format!("the lowering of {topic} to count once"), TIMEOUT, || {
            let counts = views.metric_pages().map(|page| {
                series(
                    &page,
                    "tidemark_retention_lowered_outside_total",
                    &[("topic", topic)],
                )
            });
            (counts == [Some(1.0); 3])
                .then_some(())
                .ok_or(format!("{counts:?}"))
        });
        let is_report = |line: &str| {
            ["LoweredBehindReader", topic, key]
                .iter()
                .all(|word| line.contains(word))
        };
        eventually(&format!("the reports on {topic}"), TIMEOUT, || {
            let texts = [exporter.log(), events(topic).run()];
            let is_reported = texts.iter().all(|text| text.lines().any(is_report));
            is_reported.then_some(()).ok_or(texts.join("\n"))
        });
        event(kube, topic, "LoweredBehindReader");
    }
    eventually("the loss to count once", TIMEOUT, || {
        let counts = views.metric_pages().map(|page| {
            series(
                &page,
                "tidemark_reader_lost_records_total",
                &[("topic", "overtaken")],
            )
        });
        (counts == [Some(1.0); 3])
            .then_some(())
            .ok_or(format!("{counts:?}"))
    });
    let log = exporter.log();
    assert!(!log.contains("does not block"), "{log}");
}
