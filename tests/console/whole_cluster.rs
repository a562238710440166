//! `tidemark console --kafka` in Chromium: a cluster of which nothing, or only a part, is declared.
//!
//! `TIDEMARK_PICTURES=DIR` keeps a picture of each page.
use serde_json::json;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::chromium::Browser;
use crate::scene::{DAY_MS, HOSTILE, assert_shows, serving};
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::ports::free_port;
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, until};

/// Name, partitions and `retention.ms` in days.
const TOPICS: [(&str, i32, i64); 5] = [
    ("orders", 3, 30),
    ("payments", 2, 14),
    ("clicks", 6, 90),
    ("audit-log", 1, 365),
    ("wide", 120, 7),
];

/// Group, topic, and the offset on each partition.
const COMMITS: [(&str, &str, &[i64]); 7] = [
    ("billing", "orders", &[9, 2, 10]),
    ("shipping", "orders", &[10, 10, 9]),
    ("billing", "payments", &[1, 8]),
    ("analytics", "clicks", &[9, 9, 10, 10, 8, 10]),
    ("debug-4711", "clicks", &[0]),
    (HOSTILE, "payments", &[10, 10]),
    ("a/b?c", "payments", &[10, 10]),
];

pub struct Cluster {
    pub kafka: Kafka,
    client: KafkaClient,
    runtime: Runtime,
}

impl Cluster {
    fn start() -> Self {
        let kafka = Kafka::start(&[]);
        let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
        let cluster = Self {
            kafka,
            client,
            runtime: Runtime::new().unwrap(),
        };
        for (name, partitions, days) in TOPICS {
            cluster.create(name, partitions, days);
        }
        for (group, topic, offsets) in COMMITS {
            for (partition, offset) in (0..).zip(offsets) {
                cluster.commit(group, topic, partition, *offset);
            }
        }
        cluster
    }

    /// Each partition, but those of `wide`, has a record and a segment for each of the last ten days.
    pub fn create(&self, name: &str, partitions: i32, days: i64) {
        let now_ms = jiff::Timestamp::now().as_millisecond();
        let config = [("retention.ms", days * DAY_MS), ("segment.ms", DAY_MS / 2)];
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            made_by: None,
            config: config
                .map(|(key, value)| (key.to_owned(), Some(value.to_string())))
                .into(),
        };
        self.runtime
            .block_on(self.client.create_topic(&topic, None))
            .unwrap();
        let mut wire = self.wire();
        for partition in (0..partitions).filter(|_| name != "wide") {
            for day in (0..10).rev() {
                let record = [ClientRecord::new(
                    now_ms - day * DAY_MS - DAY_MS / 2,
                    vec![b'x'; 100_000],
                )];
                until("a leader", TIMEOUT, || {
                    self.runtime
                        .block_on(wire.produce(name, partition, &record))
                        .is_ok()
                });
            }
        }
    }

    fn wire(&self) -> Client {
        self.runtime
            .block_on(Client::connect(self.kafka.bootstrap(), "test"))
            .unwrap()
    }

    pub fn commit(&self, group: &str, topic: &str, partition: i32, offset: i64) {
        until("a coordinator", TIMEOUT, || {
            // The first question for a coordinator creates it.
            let _offsets = self
                .runtime
                .block_on(self.client.committed_offsets(&[group.into()].into()));
            let mut wire = self.wire();
            self.runtime
                .block_on(wire.commit(group, topic, partition, offset))
                .is_ok()
        });
    }

    fn settings(&self) -> String {
        let topics = TOPICS.map(|(name, ..)| ConfigResource::Topic(name.to_owned()));
        format!(
            "{:?}",
            self.runtime
                .block_on(self.client.settings(NODE_ID, &topics, &[]))
                .unwrap()
        )
    }
}

pub fn manifest(name: &str, spec: &str) -> String {
    format!("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n")
}

/// [`shows_rows`], and the page is accessible.
#[track_caller]
fn has_rows(browser: &mut Browser, picture: &str, rows: &[(&str, &[&str])]) {
    shows_rows(browser, picture, rows);
    browser.is_accessible();
}

/// The page that is open has these rows, and is kept as a picture where that is asked for.
#[track_caller]
pub fn shows_rows(browser: &mut Browser, picture: &str, rows: &[(&str, &[&str])]) {
    for (table, cells) in rows {
        let cells: String = cells.iter().map(|cell| format!(":has-text('{cell}')")).collect();
        browser.on("find", &format!("{table}{cells}"));
    }
    if let Ok(folder) = std::env::var("TIDEMARK_PICTURES") {
        browser.ask(json!({"command": "picture", "file": format!("{folder}/{picture}.png"), "on": "#page"}));
    }
}

#[test]
#[ignore = "long: takes minutes"]
fn every_topic_partition_and_group_of_a_cluster_is_shown_and_nothing_is_changed() {
    let (mut cluster, home) = (Cluster::start(), TempDir::new("whole-cluster"));
    let before = cluster.settings();
    std::fs::create_dir(home.join("topics")).unwrap();
    let write = |file: &str, text: &str| std::fs::write(home.join(format!("topics/{file}")), text).unwrap();
    write(
        "orders.yaml",
        &manifest(
            "orders",
            "{config: {retention.ms: 5d}, readers: {required: [archive]}}",
        ),
    );
    write(
        "clicks.yaml",
        &manifest("clicks", "{config: {retention.ms: 5 days}}"),
    );
    let address = format!("127.0.0.1:{}", free_port());
    let console = |topics: &str| {
        let flags = [
            "--topics",
            topics,
            "--ignore-group=debug-*",
            "--console",
            &address,
        ];
        tidemark(["console", "--kafka", cluster.kafka.bootstrap()])
            .args(flags)
            .directory(home.path())
    };
    ends_with(&console("nowhere"), 1, "--topics: read nowhere").unwrap();
    let _console = serving(&console("topics"), &address, home.path());
    let mut browser = Browser::start(&address);

    // The next record of `analytics` is 36 hours old, and each partition has eight older ones.
    browser.open("/", json!({"width": 1280}));
    let rows: [(&str, &[&str]); 6] = [
        (
            "#topics tr",
            &[
                "clicks",
                "invalid manifest",
                "90d",
                "analytics",
                "9d",
                "frees ≥ 58",
            ],
        ),
        (
            "#topics tr:first-child",
            &["payments", "billing", "lag 11", "≥ 5d 11h"],
        ),
        ("#topics tr", &["orders", "billing", "lag 9", "unknown"]),
        ("#topics tr", &["audit-log", "not declared", "none known"]),
        ("#invalid li", &["clicks.yaml", "retention.ms"]),
        ("#findings li", &["payments", "raise retention.ms to"]),
    ];
    has_rows(&mut browser, "topics", &rows);
    let page = assert_shows(&address, "/?sort=saving", 200, &["5</strong>", "1 declared"]);
    assert!(!page.contains("__consumer_offsets"), "{page}");
    let (_, table) = page.split_once("<table").unwrap();
    assert!(
        table.find("/topics/clicks") < table.find("/topics/orders"),
        "{page}"
    );

    browser.on("click", "#topics tr:has-text('clicks') a:text-is('9d')");
    browser.sees("ignored group debug-4711 would lose 1 unread record");
    browser.on("find", "#partitions tr.chosen:has(a:text-is('4'))");
    browser.on("click", "#partitions a:text-is('0')");
    has_rows(
        &mut browser,
        "safe",
        &[("#readers tr", &["debug-4711", "ignored"])],
    );
    browser.open("/topics/orders", json!({"width": 1280, "scheme": "dark"}));
    let unknown: &[&str] = &["archive", "no committed offset", "unknown"];
    has_rows(
        &mut browser,
        "topic",
        &[("#partitions tr.chosen", &["billing"]), ("#readers tr", unknown)],
    );
    browser.on("click", "a:text('Check it')");
    browser.sees("is blocked");

    browser.open("/readers", json!({"width": 1280}));
    has_rows(
        &mut browser,
        "readers",
        &[("tr", &["archive", "partition 0: required group"])],
    );
    browser.on("click", "a:text('billing')");
    has_rows(
        &mut browser,
        "group",
        &[
            ("#positions tr", &["orders", "7d 12h"]),
            ("#totals div", &["Lag", "20"]),
        ],
    );
    cluster.commit("billing", "payments", 0, 10);
    browser.on("find", "#totals div:has-text('Lag') strong:text-is('11')");
    write("clicks.yaml", &manifest("clicks", "{}"));
    for name in ["alert(1)", "a/b?c"] {
        browser.open("/readers", json!({}));
        browser.on("click", &format!("a:has-text('{name}')"));
        browser.on("find", &format!("h1:has-text('{name}')"));
    }
    browser.open("/", json!({"width": 390}));
    browser.on("find", "#page:not(:has(#invalid))");
    has_rows(&mut browser, "narrow", &[("#totals div", &["2 declared"])]);
    browser.had_no_problems();

    assert_shows(
        &address,
        "/topics/wide?partitions=1",
        200,
        &["Page 2 of 2", "Partition 119"],
    );
    let command = "--topic payments --set retention.ms=9d";
    assert_shows(
        &address,
        "/topics/payments/what-if?retention.ms=9d",
        200,
        &[command, "not declared", "Copy apply"],
    );
    browser.open("/disks", json!({"width": 1280}));
    let disks: [(&str, &[&str]); 4] = [
        ("#brokers tr", &["%"]),
        ("#steps .copy", &["--topic payments", "trim.olderThan"]),
        ("section tr", &["clicks", "90d", "retention.ms"]),
        ("#steps p", &["90d", "keeps records for months"]),
    ];
    has_rows(&mut browser, "disks", &disks);
    browser.is_accessible();
    browser.open("/", json!({}));
    assert_shows(&address, "/groups/nobody", 404, &["No reader nobody is known"]);
    assert_shows(&address, "/events", 200, &["records nothing"]);
    assert_shows(&address, "/api/v1/topics", 200, &["audit-log"]);
    let deleted = request(&address, "DELETE", "/api/v1/topics/audit-log", None, None).unwrap();
    assert_eq!(deleted.status, 200, "{}", deleted.body);
    assert_eq!(cluster.settings(), before);

    crate::long_names::are_shown_under_run(&cluster);
    cluster.kafka.kill();
    browser.sees("The storage does not answer");
}
