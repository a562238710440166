//! On both backends, the figures, states and steps of the pages are those of the commands.
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use regex::Regex;
use serde_json::Value;
use tidemark_broker::apis::{text, topic_name};
use tidemark_core::units::{about_bytes, about_duration_ms, show_duration_ms};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::outage::every_page_ages_and_recovers;
use crate::scene::{DAY_MS, Scene, console_of, fresh, serving};
use crate::support::kafka::Kafka;
use crate::support::member::Member;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually, until};
use crate::whole_cluster::manifest;

/// Together they are larger than what a survey reads.
const LARGE: [&str; 5] = ["large-0", "large-1", "large-2", "large-3", "large-4"];
/// A topic, and the end of its spec before and after an edit, with the reason that follows.
const DECLARED: [(&str, &str, &str, &str); 7] = [
    (
        "orders",
        "{retention.ms: 30d}",
        "{retention.ms: 5d}",
        "SlowReader",
    ),
    ("removed", "{retention.ms: 30d}", "{}", "SlowReader"),
    ("lowered", "{retention.ms: 30d}", "{retention.ms: 20d}", "Applied"),
    (
        "partial",
        "{retention.ms: 30d}, readers: {required: [job], ignored: [{group: debug, reason: by hand}]}",
        "",
        "Applied",
    ),
    ("paused", "{retention.ms: 30d}", "", "Paused"),
    ("decreased", "{retention.ms: 30d}", "", "PartitionDecrease"),
    (
        "invalid",
        "{retention.ms: 30d}",
        "{retention.ms: soon}",
        "Invalid",
    ),
];

/// A `tidemark run` with its console.
struct Site<'a> {
    home: &'a TempDir,
    bootstrap: &'a str,
    console: &'a str,
    control: &'a str,
    /// A `retention.ms` that reaches the next record of `billing` within a day, but not now.
    too_close: &'a str,
}

/// The text of markup, with a space for each element.
fn text_of(markup: &str) -> String {
    let tags = Regex::new("<[^>]*>").unwrap();
    let text = tags.replace_all(&markup.replace("<wbr>", ""), " ").into_owned();
    let text = text
        .replace("&quot;", "\"")
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&amp;", "&");
    format!(" {} ", Vec::from_iter(text.split_whitespace()).join(" "))
}

fn has(text: &str, parts: impl IntoIterator<Item = String>) -> Result<(), String> {
    let missing = Vec::from_iter(parts.into_iter().filter(|part| !text.contains(part.as_str())));
    missing
        .is_empty()
        .then_some(())
        .ok_or_else(|| format!("no {missing:?} in {text}"))
}

fn shown(value: &Value, show: fn(i64) -> String) -> Option<String> {
    value
        .as_i64()
        .filter(|figure| *figure > 0)
        .map(|figure| format!(" {} ", show(figure)))
}

fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap_or_else(|| panic!("no list: {list}"))
}

impl Site<'_> {
    fn command(&self, words: &[&str]) -> String {
        let output = tidemark(words.iter().copied())
            .directory(self.home.path())
            .output();
        String::from_utf8(output.stdout).unwrap()
    }

    fn json(&self, words: &[&str]) -> Result<Value, String> {
        serde_json::from_str(&self.command(&[words, &["-o", "json"]].concat()))
            .map_err(|error| format!("{words:?}: {error}"))
    }

    fn page(&self, path: &str) -> String {
        text_of(&fresh(self.console, path).body)
    }

    /// The row of a page that begins with these cells.
    fn row(&self, path: &str, start: &str) -> Result<String, String> {
        let page = fresh(self.console, path).body;
        let mut rows = page
            .split("<tr>")
            .map(|row| text_of(row.split("</tr>").next().unwrap()));
        rows.find(|row| row.starts_with(&format!(" {start} ")))
            .ok_or_else(|| format!("no row {start} in {}", text_of(&page)))
    }

    fn declare(&self, topic: &str, partitions: i32, config: &str) {
        let manifest = manifest(topic, &format!("{{partitions: {partitions}, config: {config}}}"));
        std::fs::write(self.home.join(format!("topics/{topic}.yaml")), manifest).unwrap();
    }

    fn until_states(&self, expected: impl Fn(&'static str) -> &'static str) {
        eventually("the states", TIMEOUT, || {
            let status = self.json(&["status"])?;
            for (topic, .., reason) in DECLARED {
                let found = items(&status["items"])
                    .iter()
                    .find(|item| item["metadata"]["name"] == topic);
                let conditions = found
                    .and_then(|item| item["status"]["conditions"].as_array())
                    .ok_or(status.to_string())?;
                let kind = if expected(reason) == "Paused" {
                    "Paused"
                } else {
                    "Ready"
                };
                let ready = conditions.iter().find(|condition| condition["type"] == kind);
                has(
                    &format!("{topic}: {ready:?}"),
                    [format!("\"{}\"", expected(reason))],
                )?;
                has(&self.row("/", topic)?, [format!(" {} ", expected(reason))])?;
                has(
                    &self.page(&format!("/topics/{topic}")),
                    [format!(" {} 3 partitions", expected(reason))],
                )?;
            }
            Ok::<_, String>(())
        });
    }

    fn fill(&self) {
        for (topic, config, ..) in DECLARED {
            self.declare(topic, 3, config);
        }
        self.until_states(|_| "Applied");
        let runtime = Runtime::new().unwrap();
        let mut wire = runtime.block_on(Client::connect(self.bootstrap, "test")).unwrap();
        let setting = |(key, value)| {
            CreatableTopicConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        };
        let large = LARGE.map(|name| {
            CreatableTopic::default()
                .with_name(topic_name(name))
                .with_num_partitions(1)
                .with_replication_factor(1)
                .with_configs(
                    [("retention.ms", "2592000000"), ("segment.bytes", "8388608")]
                        .map(setting)
                        .into(),
                )
        });
        let request = CreateTopicsRequest::default()
            .with_topics(large.into())
            .with_timeout_ms(60_000);
        let created = runtime.block_on(wire.call(4, &request)).unwrap();
        assert!(
            created.topics.iter().all(|topic| topic.error_code == 0),
            "{created:?}"
        );

        let now_ms = jiff::Timestamp::now().as_millisecond() - DAY_MS / 48;
        let mut produce = |topic: &str, partition, records: i64, bytes| {
            for left in (0..records).rev() {
                let record = [ClientRecord::new(
                    now_ms - left * 20 * DAY_MS / records,
                    vec![b'x'; bytes],
                )];
                until("a leader", TIMEOUT, || {
                    runtime.block_on(wire.produce(topic, partition, &record)).is_ok()
                });
            }
        };
        LARGE
            .into_iter()
            .for_each(|topic| produce(topic, 0, 60, 1_000_000));
        for (topic, partition) in [
            ("orders", 0),
            ("removed", 0),
            ("lowered", 0),
            ("partial", 0),
            ("partial", 1),
        ] {
            produce(topic, partition, 10, 10);
        }
        let client = KafkaClient::new(Connector::new([self.bootstrap]));
        let mut commit = |group: &str, topic: &str, offset| {
            until("a coordinator", TIMEOUT, || {
                // The first question for a coordinator creates it.
                let _offsets = runtime.block_on(client.committed_offsets(&[group.into()].into()));
                runtime.block_on(wire.commit(group, topic, 0, offset)).is_ok()
            });
        };
        LARGE.into_iter().for_each(|topic| commit("sink", topic, 60));
        for (group, topic, offset) in [
            ("slow", "large-0", 10),
            ("billing", "removed", 2),
            ("sink", "lowered", 10),
            ("job", "partial", 4),
            ("debug", "partial", 0),
        ] {
            commit(group, topic, offset);
        }
        // A group whose member has left has stopped, however fresh its commit is.
        runtime.block_on(async {
            let member = Member::join_classic(&mut wire, "billing", "orders").await;
            member.commit(&mut wire, 2).await;
            member.leave(&mut wire).await;
        });

        for (topic, _, edited, _) in DECLARED
            .into_iter()
            .filter(|(_, _, edited, _)| !edited.is_empty())
        {
            self.declare(topic, 3, edited);
        }
        self.declare("decreased", 2, "{retention.ms: 30d}");
        let paused = self.home.join("topics/paused.yaml");
        let manifest = std::fs::read_to_string(&paused).unwrap();
        std::fs::write(
            paused,
            manifest.replace(
                "name: paused",
                "name: paused, annotations: {tidemark.dev/paused: 'true'}",
            ),
        )
        .unwrap();
    }

    fn agrees(&self) {
        self.until_states(|reason| reason);
        eventually("the topics and findings", TIMEOUT, || {
            let report = self.json(&["topics", "--control", self.control])?;
            assert_eq!(items(&report["topics"]).len(), LARGE.len() + DECLARED.len());
            for topic in items(&report["topics"]) {
                let figures = [
                    shown(&topic["sizeBytes"], about_bytes),
                    shown(&topic["retentionMs"], show_duration_ms),
                    shown(&topic["headroomMs"], about_duration_ms),
                    shown(&topic["advisedRetentionMs"], show_duration_ms),
                    shown(&topic["advisedSavingBytes"], about_bytes),
                    shown(&topic["proposedTrim"]["estimatedSavingBytes"], about_bytes),
                    topic["slowestReader"]["name"].as_str().map(str::to_owned),
                    shown(&topic["slowestReader"]["lag"], |lag| format!("lag {lag}")),
                ];
                has(
                    &self.row("/", topic["name"].as_str().unwrap())?,
                    figures.into_iter().flatten(),
                )?;
            }
            let findings = items(&report["findings"]).iter();
            assert_ne!(findings.len(), 0);
            has(
                &self.page("/findings"),
                findings.map(|one| one["message"].as_str().unwrap().to_owned()),
            )
        });
        eventually("the readers", TIMEOUT, || {
            for reader in items(&self.json(&["readers", "--control", self.control])?) {
                let place = format!("{} {}", reader["topic"].as_str().unwrap(), reader["partition"]);
                let row = self.row(&format!("/groups/{}", reader["reader"].as_str().unwrap()), &place)?;
                let [position, lag] =
                    ["position", "lag"].map(|figure| reader[figure].to_string().replace("null", "unknown"));
                let times =
                    ["behindMs", "headroomMs"].map(|figure| shown(&reader[figure], about_duration_ms));
                has(
                    &row,
                    times
                        .into_iter()
                        .flatten()
                        .chain([format!("{place} {position} {lag} ")]),
                )?;
            }
            Ok::<_, String>(())
        });
        for (path, start, part) in [
            ("/", "orders", "retention.ms 30d → 5d"),
            ("/", "removed", "retention.ms 30d → "),
            ("/", "lowered", "on probation until"),
            ("/", "partial", "lag ≤ 16"),
            ("/readers", "sink lowered", " 20d "),
            ("/readers?q=debug", "debug", "ignored: by hand"),
        ] {
            eventually(part, TIMEOUT, || has(&self.row(path, start)?, [part.to_owned()]));
        }
        assert!(!self.page("/findings").contains("HOST:PORT") && !self.page("/disks").contains("HOST:PORT"));
        has(
            &self.page("/topics/paused/what-if?retention.ms=40d"),
            ["The Topic is Paused".to_owned()],
        )
        .unwrap();
        // A stopped reader has a longer safety margin than the next pass.
        has(
            &self.page(&format!("/topics/orders/what-if?retention.ms={}", self.too_close)),
            ["is blocked", "within a reader's safety margin"].map(str::to_owned),
        )
        .unwrap();
    }
}

#[test]
fn the_pages_of_an_engine_agree_with_the_commands() {
    let mut scene = Scene::open(&[]);
    let [bootstrap, control] = [scene.tidemark.bootstrap(), scene.tidemark.control()].map(str::to_owned);
    let site = Site {
        home: &scene.home,
        bootstrap: &bootstrap,
        console: &scene.console,
        too_close: "298h",
        control: &control,
    };
    site.fill();
    site.agrees();
    scene.tidemark.kill();
    scene.tidemark.start_again();
    site.agrees();
    eventually("the savings", TIMEOUT, || {
        let report = site.json(&["topics", "large-*", "--control", &control])?;
        items(&report["topics"]).iter().try_for_each(|topic| {
            let saving =
                shown(&topic["diagnosis"]["step"]["freesBytes"], about_bytes).ok_or(topic.to_string())?;
            has(&site.row("/disks", topic["name"].as_str().unwrap())?, [saving])
        })
    });

    let (_console, address) = console_of(&control, scene.home.path());
    every_page_ages_and_recovers(&address, scene.tidemark.process());
}

/// The bytes that a process has written, to files and sockets.
fn written_by(pid: u32) -> u64 {
    let counts = std::fs::read_to_string(format!("/proc/{pid}/io")).unwrap();
    counts
        .lines()
        .find_map(|line| line.strip_prefix("wchar: ")?.parse().ok())
        .unwrap()
}

#[test]
fn the_pages_of_a_cluster_agree_with_the_commands_and_fetch_only_what_has_changed() {
    let (mut kafka, home) = (Kafka::start(&[]), TempDir::new("console-agreement"));
    std::fs::create_dir(home.join("topics")).unwrap();
    let [console, control] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
    let bootstrap = kafka.bootstrap().to_owned();
    let run = tidemark([
        "run",
        "--kafka",
        &bootstrap,
        "--console",
        &console,
        "--control",
        &control,
    ])
    .directory(home.path());
    let mut running = serving(&run, &console, home.path());
    let site = Site {
        home: &home,
        bootstrap: &bootstrap,
        console: &console,
        too_close: "346h",
        control: &control,
    };
    site.fill();
    site.agrees();
    running.kill();
    let _running = serving(&run, &console, home.path());
    site.agrees();

    eventually("what the brokers tell a command", TIMEOUT, || {
        let by_broker = ["topics", "--kafka", &bootstrap, "--by", "broker", "--all"];
        let directory = &site.json(&by_broker)?["directories"][0];
        for topic in items(&directory["topics"])
            .iter()
            .filter(|topic| LARGE.iter().any(|name| topic["name"] == *name))
        {
            let figures =
                ["sizeBytes", "estimatedSavingBytes"].map(|figure| shown(&topic[figure], about_bytes));
            has(
                &site.row("/disks", topic["name"].as_str().unwrap())?,
                figures.into_iter().flatten(),
            )?;
        }
        let screen = site.command(&by_broker);
        let steps = screen
            .lines()
            .filter(|line| line.contains("tidemark apply") && line.contains("large-"));
        let steps = Vec::from_iter(steps.map(|line| line.trim().to_owned()));
        assert!(
            steps.iter().any(|step| step.contains("--ignore-group slow")) && steps.len() > 1,
            "{screen}"
        );
        has(&site.page("/disks"), steps)
    });

    let polled_at = || {
        let page = fresh(&console, "/").body;
        page.split("datetime=").nth(1).unwrap()[..22].to_owned()
    };
    let before = written_by(kafka.process().pid());
    for _ in 0..3 {
        let last = polled_at();
        until("the survey of another poll", TIMEOUT, || polled_at() != last);
    }
    let sent = written_by(kafka.process().pid()) - before;
    println!("the broker has written {sent} bytes during three polls");
    assert!(sent < 300_000, "{sent}");

    every_page_ages_and_recovers(&console, kafka.process());
}
