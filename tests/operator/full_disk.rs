//! A broker's disk fills up beside an operator, and its page is followed with the commands that are printed.
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::units::{DAY_MS, HOUR_MS};
use tidemark_engine::upkeep::health::file_system;
use tidemark_kafka::{describe_topic, overrides};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, event, events, install, manifest, ready, topic};
use crate::support::documentation::steps;
use crate::support::kafka::{Kafka, NODE_ID, tool_on};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::ports::free_port;
use crate::support::shell::{Shell, ends_with};
use crate::support::volume::Volume;
use crate::support::wait::{eventually, until};

/// Each topic has 1,000 records, of which the first 700 are old: its name, their age, the bytes of a record, and how many
/// of them `billing` has read.
const TOPICS: [(&str, i64, usize, i64); 6] = [
    // Nothing declares these three.
    ("clicks", 2 * HOUR_MS, 4_000, 700),
    ("views", 2 * HOUR_MS, 4_000, 700),
    ("logs", 5 * DAY_MS, 8_000, 0),
    // Its reader is slow, and blocks a lowering.
    ("orders", 5 * DAY_MS, 8_000, 500),
    // Its other reader has expired at `ARCHIVED`.
    ("payments", 5 * DAY_MS, 8_000, 1_000),
    // It has a minAge.
    ("ledger", 5 * DAY_MS, 8_000, 1_000),
];
const ARCHIVED: i64 = 300;
/// Where `shipping` stands on `orders`.
const SHIPPED: i64 = 300;

struct Site {
    runtime: Runtime,
    client: KafkaClient,
    shell: Shell,
    kube: KubeApi,
    kafka: Kafka,
    volume: Volume,
}

impl Site {
    fn start() -> Self {
        let volume = Volume::new("filling", 48);
        let kafka = Kafka::start_on(
            Some(volume.path()),
            &[
                ("log.segment.bytes", "1048576"),
                ("log.segment.delete.delay.ms", "1000"),
                ("log.retention.hours", "720"),
                ("offsets.retention.minutes", "1"),
                ("offsets.retention.check.interval.ms", "1000"),
            ],
        );
        Self {
            runtime: Runtime::new().unwrap(),
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            shell: Shell::new("full-disk").with_programs(&peers::folder("kubectl")),
            kube: KubeApi::start(),
            kafka,
            volume,
        }
    }

    fn fill(&self, topic: &str, age_ms: i64, record_bytes: usize) {
        let new = NewTopic {
            name: topic.to_owned(),
            partitions: Some(1),
            config: Vec::new(),
            made_by: None,
        };
        self.runtime
            .block_on(self.client.create_topic(&new, Some(1)))
            .unwrap();
        let mut wire = self
            .runtime
            .block_on(Client::connect(self.kafka.bootstrap(), "test"))
            .unwrap();
        let now_ms = SystemClock::new().wall_ms();
        for batch in 0..100 {
            let at_ms = if batch < 70 { now_ms - age_ms } else { now_ms };
            let records = Vec::from_iter((0..10).map(|_| ClientRecord::new(at_ms, vec![7; record_bytes])));
            eventually("a batch to be taken", TIMEOUT, || {
                self.runtime.block_on(wire.produce(topic, 0, &records))
            });
        }
    }

    fn commit(&self, group: &str, topic: &str, offset: i64) {
        eventually("the commit to be taken", TIMEOUT, || {
            self.runtime.block_on(async {
                // The topic of all commits comes into being with the first question for a group.
                let _offsets = self
                    .client
                    .committed_offsets(&BTreeSet::from([Arc::from(group)]))
                    .await;
                let mut wire = Client::connect(self.kafka.bootstrap(), "test").await?;
                wire.commit(group, topic, 0, offset).await
            })
        });
    }

    fn billing_commits(&self) {
        for (topic, _, _, read) in TOPICS {
            self.commit("billing", topic, read);
        }
    }

    fn log_start(&self, topic: &str) -> i64 {
        let asked = BTreeMap::from([(TopicPartition::new(&Arc::from(topic), 0), OffsetAt::Earliest)]);
        let (_, listed) = self
            .runtime
            .block_on(self.client.list_offsets(&asked))
            .pop_first()
            .unwrap();
        listed.unwrap().unwrap().offset
    }

    fn retention_ms(&self, topic: &str) -> i64 {
        let settings = describe_topic(&self.client, &[NODE_ID], topic, &[]);
        overrides(&self.runtime.block_on(settings).unwrap())["retention.ms"]
            .parse()
            .unwrap()
    }

    fn free_bytes(&self) -> i64 {
        i64::try_from(file_system(self.volume.path()).unwrap().free_bytes).unwrap()
    }

    /// What a script prints, if it ends with `code` and prints `text`.
    fn try_run(&self, script: &str, code: i32, text: &str) -> Result<String, String> {
        let start = self.shell.start(script).env("KUBECONFIG", self.kube.kubeconfig());
        ends_with(&start.env("HOME", self.kube.home()), code, text)
    }

    #[track_caller]
    fn run(&self, script: &str, code: i32, text: &str) -> String {
        let printed = self
            .try_run(script, code, text)
            .unwrap_or_else(|why| panic!("{script}: {why}"));
        println!("$ {script}\n{printed}");
        printed
    }
}

/// Kafka's console consumer with its defaults, as the group `shipping`. It stands still until its output is read.
struct SlowConsumer(Child);

impl SlowConsumer {
    fn start(site: &Site) -> Self {
        site.commit("shipping", "orders", SHIPPED);
        let start = tool_on(
            site.kafka.bootstrap(),
            "org.apache.kafka.tools.consumer.ConsoleConsumer",
        );
        let mut command = start.args(["--topic", "orders", "--group", "shipping"]).command();
        Self(command.stdout(Stdio::piped()).spawn().unwrap())
    }

    /// Lets it go on. The count is that of the records that it has got.
    fn resume(&mut self) -> Arc<AtomicI64> {
        let (output, got) = (
            BufReader::new(self.0.stdout.take().unwrap()),
            Arc::<AtomicI64>::default(),
        );
        let count = Arc::clone(&got);
        std::thread::spawn(move || {
            output
                .lines()
                .map_while(Result::ok)
                .for_each(|_| _ = count.fetch_add(1, Ordering::Relaxed))
        });
        got
    }
}

impl Drop for SlowConsumer {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn spec(fields: &str) -> String {
    format!("{{clusterRef: {{name: prod}}, {fields}}}")
}

/// The commands that lose nothing, and those that come last.
fn commands(printed: &str) -> [Vec<&str>; 2] {
    let parts: [&str; 2] = printed
        .split_once("DELETE UNREAD RECORDS")
        .unwrap_or((printed, ""))
        .into();
    parts.map(|part| {
        let lines = part.lines().map(str::trim);
        lines
            .filter(|line| line.starts_with("tidemark ") || line.starts_with("kubectl "))
            .collect()
    })
}

#[test]
#[ignore = "long: takes minutes"]
fn the_page_frees_the_disk_and_only_the_accepted_loss_happens() {
    let site = &Site::start();
    for (topic, age_ms, record_bytes, _) in TOPICS {
        site.fill(topic, age_ms, record_bytes);
    }
    site.billing_commits();
    std::thread::scope(|scope| {
        // Its offsets would expire too. The sender is also dropped by a panic.
        let (_running, ended) = channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_secs(3)) == Err(RecvTimeoutError::Timeout) {
                site.billing_commits();
            }
        });
        let api = format!("127.0.0.1:{}", free_port());
        let _operator = manage(site, &api);
        let control = format!("--control http://{api}/api/clusters/{NAMESPACE}/prod");
        manifests_are_planned_at_the_address_of_their_cluster(site, &control);
        follow_the_page(site, &control);
    });
}

fn manage(site: &Site, api: &str) -> Operator {
    let kube = &site.kube;
    install(kube);
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let operator = Operator::start_with(kube, "off", rights, "operator", &["--read-api", api]);
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE},
        "spec": {"bootstrapServers": [site.kafka.bootstrap()], "mode": "Manage", "poll": "1s",
            "readers": {"headroom": "3s"}, "rules": [{"topics": ["payments"], "minAge": "1d"}]}});
    kube.apply(&cluster.to_string());
    apply(kube, "payments", &spec("config: {retention.ms: 30d}"));
    ready(kube, "payments", "True/Applied");
    site.commit("archive", "payments", ARCHIVED);
    apply(kube, "ledger", &spec("minAge: 30d, config: {retention.ms: 45d}"));
    apply(kube, "orders", &spec("config: {retention.ms: 30d}"));
    ready(kube, "ledger", "True/Applied");
    ready(kube, "orders", "True/Applied");
    apply(kube, "orders", &spec("config: {retention.ms: 1h}"));
    ready(kube, "orders", "False/SlowReader");
    operator
}

fn manifests_are_planned_at_the_address_of_their_cluster(site: &Site, control: &str) {
    let plan = |spec: &str, code, text| {
        std::fs::write(site.shell.join("payments.yaml"), manifest("payments", spec)).unwrap();
        site.run(&format!("tidemark plan -f payments.yaml {control}"), code, text);
    };
    plan(&spec("config: {retention.ms: 40d}"), 0, "40d");
    // Only the KafkaCluster has this rule.
    plan(&spec("config: {retention.ms: 1h}"), 2, "minAge");
    plan(
        "{clusterRef: {name: test}}",
        1,
        "it is on the KafkaCluster tidemark/test",
    );
}

fn follow_the_page(site: &Site, control: &str) {
    let kube = &site.kube;
    let [look, trim, edit, accept, restore] = steps("how-to/full-disk.md").map(|step| {
        let step = step.trim().replace("localhost:9092", site.kafka.bootstrap());
        step.replace("shop", NAMESPACE)
    });
    event(kube, "payments", "ReaderVanished");
    let mut shipping = SlowConsumer::start(site);
    let specs = || ["orders", "payments", "ledger"].map(|name| topic(kube, name)["spec"].clone());
    let printed = eventually("the expired group to be published", TIMEOUT, || {
        site.try_run(&look, 0, "group archive would lose up to 400 records")
    });
    println!("{printed}");
    let [lossless, lossy] = commands(&printed);
    assert!(lossless.contains(&&*trim) && lossless.contains(&&*edit) && lossy.contains(&&*accept));
    assert_eq!((lossless.len(), lossy.len()), (3, 3));
    assert!(printed.contains("group billing would lose up to 200 records"));
    assert!(printed.contains(
        "group shipping would lose up to 400 records, or all 700 unread ones if it skips to the end"
    ));
    assert!(
        lossless
            .iter()
            .chain(&lossy)
            .all(|command| !command.contains("ledger"))
    );

    // The operator advises the same for its Topics, and names no other topic.
    let edits = [&lossless, &lossy].map(|all| {
        Vec::from_iter(
            all.iter()
                .copied()
                .filter(|command| command.starts_with("kubectl")),
        )
    });
    // It fetches only for a few seconds, and promises less if that is not enough.
    let shown = eventually("the same edits", TIMEOUT, || {
        let shown = site.try_run(
            &format!("tidemark topics --by broker {control}"),
            0,
            "no resource declares",
        )?;
        let is_same = commands(&shown) == edits;
        if is_same { Ok(shown) } else { Err(shown) }
    });
    assert!(!shown.contains("clicks") && !shown.contains("--headroom"));

    let report = site.shell.run(&format!("{look} -o json"));
    let directory = serde_json::from_str::<Value>(&report).unwrap()["directories"][0].take();
    let mut topics = directory["topics"].as_array().unwrap().iter();
    let by_loss = &topics.find(|topic| topic["name"] == "orders").unwrap()["lossyStep"]["freesBytes"];
    let [promised, by_loss] =
        [&directory["estimatedSavingBytes"], by_loss].map(|bytes| bytes.as_i64().unwrap());
    assert!(promised > 6 << 20 && by_loss > 1 << 20, "{directory:#}");
    let free_before = site.free_bytes();
    let has_freed = |bytes: i64| {
        // Commits and published rules take a little meanwhile.
        until("the space to be free", TIMEOUT, || {
            site.free_bytes() - free_before >= bytes - (256 << 10)
        });
    };

    a_trim_that_waits_is_the_cause(site, &look, control);
    let before = specs();
    for command in &lossless {
        match command.starts_with("kubectl") {
            true => site.run(command, 0, "patched"),
            false => site.run(&format!("{command} --yes"), 0, "deleted 700 records"),
        };
    }
    has_freed(promised);
    let log_starts = || TOPICS.map(|(topic, ..)| site.log_start(topic));
    assert_eq!(log_starts(), [700, 700, 0, SHIPPED, ARCHIVED, 0]);
    ready(kube, "orders", "False/SlowReader");

    // The losses that are not taken would pass too.
    for command in lossy.iter().filter(|command| **command != accept) {
        match command.starts_with("kubectl") {
            true => site.run(&format!("{command} --dry-run=server"), 0, "patched"),
            false => site.run(&command.replace(" apply ", " plan "), 0, "logs"),
        };
    }
    site.run(&accept, 0, "patched");
    event(kube, "orders", "LossAccepted");
    has_freed(promised + by_loss);
    assert_eq!(site.retention_ms("orders"), 3 * DAY_MS);

    let got = shipping.resume();
    let findings = format!("tidemark topics --kafka {} orders", site.kafka.bootstrap());
    eventually("the skip to be found", TIMEOUT, || {
        site.try_run(&findings, 0, "group shipping may have skipped")
    });
    let missed = 1_000 - SHIPPED - got.load(Ordering::Relaxed);
    assert!((401..=700).contains(&missed), "{missed}");

    let taken = lossless
        .iter()
        .copied()
        .filter(|command| command.starts_with("kubectl"))
        .chain([&*accept]);
    let undos = Vec::from_iter(taken.map(|command| {
        let (_, below) = printed.split_once(command).unwrap();
        below
            .lines()
            .nth(1)
            .unwrap()
            .trim()
            .strip_prefix("undo: ")
            .unwrap()
    }));
    // Its Topic declares the lowering that is blocked.
    assert_eq!(undos.last(), Some(&&*restore.replace("30d", "1h")));
    for undo in undos.iter().rev() {
        site.run(undo, 0, "patched");
    }
    assert_eq!(specs(), before);
    ready(kube, "orders", "False/SlowReader");
    let [clicks, views, logs, orders, payments, ledger] = log_starts();
    assert_eq!(
        [clicks, views, logs, payments, ledger],
        [700, 700, 0, ARCHIVED, 0]
    );
    assert!((SHIPPED + 1..=700).contains(&orders), "{orders}");
    for topic in ["orders", "payments", "ledger"] {
        let reasons = events(kube, topic);
        let is_foreign = |reason: &String| reason.contains("Drift") || reason == "LoweredBehindReader";
        assert!(!reasons.iter().any(is_foreign), "{topic}: {reasons:?}");
    }
}

/// No step has this `olderThan`, so both surveys have to know the declared one.
fn a_trim_that_waits_is_the_cause(site: &Site, look: &str, control: &str) {
    let waiting = "config: {retention.ms: 30d}, trim: {olderThan: 2d}, readers: {headroom: 1h}";
    apply(&site.kube, "payments", &spec(waiting));
    for look in [look.to_owned(), format!("tidemark topics --by broker {control}")] {
        let printed = eventually("the trim to be the cause", TIMEOUT, || {
            site.try_run(
                &look,
                0,
                "payments: the declared trim has yet to delete read records",
            )
        });
        assert!(printed.contains("a pending trim"), "{printed}");
    }
    apply(&site.kube, "payments", &spec("config: {retention.ms: 30d}"));
    ready(&site.kube, "payments", "True/Applied");
}
