//! What `tidemark run --kafka` publishes on a real cluster, and what commands and its successor make of it.
mod resources;
mod unread;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use serde_json::Value;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::commands::until_printed;
use crate::managing::{AGE, Broker, DAY, append, until};
use crate::support::kafka::Kafka;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;

const LEDGER: &str = "{minAge: 30d, config: {retention.ms: 45d}}";
const BELOW_MIN_AGE: &str = "plan --topic ledger --set retention.ms=5d";

struct Site {
    bootstrap: String,
    broker: Broker,
    client: KafkaClient,
    home: TempDir,
}

impl Site {
    /// Each topic has a record of each of the last ten days, and `billing` has read them all.
    async fn with_topics(bootstrap: &str, topics: &[&str]) -> Self {
        let site = Self {
            bootstrap: bootstrap.to_owned(),
            broker: Broker::at(bootstrap),
            client: KafkaClient::new(Connector::new([bootstrap])),
            home: TempDir::new("register"),
        };
        std::fs::create_dir(site.home.join("topics")).unwrap();
        for topic in topics {
            let config = [(AGE, 45 * DAY), ("segment.ms", DAY / 2)];
            site.broker.days(topic, &config, 11).await;
        }
        site
    }

    fn write(&self, file: &str, metadata: &str, spec: &str) {
        let manifest = format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{{metadata}}}, spec: {spec}}}"
        );
        std::fs::write(self.home.join(file), manifest).unwrap();
    }

    fn declare(&self, topic: &str, spec: &str) {
        self.write(&format!("topics/{topic}.yaml"), &format!("name: {topic}"), spec);
    }

    fn command(&self, line: &str) -> Start {
        tidemark(line.split(' '))
            .args(["--kafka", &self.bootstrap])
            .directory(self.home.path())
    }

    fn run(&self, flags: &str) -> ProcessGuard {
        self.command(&format!("run --control 127.0.0.1:0 {flags}"))
            .spawn(self.home.path())
    }

    #[track_caller]
    fn prints(&self, line: &str, code: i32, words: &str) -> String {
        until_printed(&self.command(line), code, words)
    }

    /// One run of a command ends with `code`, and prints these words.
    #[track_caller]
    fn prints_now(&self, line: &str, code: i32, words: &str) -> String {
        let output = self.command(line).output();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(
            output.status.code() == Some(code) && text.contains(words),
            "{line}: {}: {text}",
            output.status
        );
        text
    }

    /// Runs the `tidemark withdraw` that a message names.
    #[track_caller]
    fn withdraw_as_advised(&self, message: &str) {
        let advised = message
            .split('`')
            .find_map(|part| part.strip_prefix("tidemark withdraw --kafka HOST:PORT"));
        let line = format!("withdraw{}", advised.unwrap_or_else(|| panic!("{message}")));
        self.prints_now(&line, 1, "add --yes");
        self.prints_now(&format!("{line} --yes"), 0, "Withdrew");
    }

    /// The entries of a topic that count: the last value of each key.
    async fn entries(&self, topic: &str) -> Vec<Value> {
        let last = BTreeMap::from_iter(self.records(topic).await);
        Vec::from_iter(
            last.into_values()
                .flatten()
                .map(|value| serde_json::from_slice(&value).unwrap()),
        )
    }

    /// Waits until the status of a Topic in this data directory has these words.
    async fn status(&self, data: &str, topic: &str, words: &str) -> String {
        let file = self.home.join(format!("{data}/status/default/{topic}.yaml"));
        let read = async || {
            std::fs::read_to_string(&file)
                .ok()
                .filter(|text| text.contains(words))
        };
        until(&format!("{words} in {}", file.display()), read).await
    }

    async fn has_register(&self) -> bool {
        let topics = self.client.metadata(None).await.unwrap();
        topics.contains_key(REGISTER_TOPIC)
    }

    /// The key of each record of the register about `topic`, with its value.
    async fn records(&self, topic: &str) -> Vec<(String, Option<Vec<u8>>)> {
        let partition = TopicPartition::new(&Arc::from(REGISTER_TOPIC), 0);
        let fetched = self.client.fetch(&partition, 0, 1 << 20).await.unwrap();
        let mut records = Vec::new();
        for batch in batches(&fetched.batches) {
            let opened = OpenBatch::open(&batch.unwrap(), 1 << 20).unwrap();
            for record in opened.records().map(Result::unwrap) {
                let key = String::from_utf8_lossy(record.key.unwrap()).into_owned();
                records.push((key, record.value.map(<[u8]>::to_vec)));
            }
        }
        records.retain(|(key, _)| key.starts_with(&format!("{topic}/")));
        records
    }
}

/// A step for a broker of any release.
pub async fn a_min_age_is_published(bootstrap: &str) {
    let site = Site::with_topics(bootstrap, &["ledger"]).await;
    site.declare("ledger", LEDGER);
    let mut running = site.run("--data data");
    site.prints(BELOW_MIN_AGE, 2, "has published minAge 30d");
    assert!(running.stop().success());
    site.prints(
        BELOW_MIN_AGE,
        2,
        "which sends no heartbeat, has published minAge 30d",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_and_a_successor_know_what_a_manager_knows() {
    let kafka = Kafka::start(&[
        ("log.initial.task.delay.ms", "86400000"),
        ("auto.create.topics.enable", "true"),
    ]);
    let site = Site::with_topics(kafka.bootstrap(), &["ledger", "feed", "jobs", "lowered"]).await;
    let mut wire = Client::connect(kafka.bootstrap(), "test").await.unwrap();
    wire.commit("archive", "jobs", 0, 3).await.unwrap();
    site.declare("ledger", LEDGER);
    site.declare("feed", "{readers: {declared: [{name: spark, behindAtMost: 8d}]}}");
    site.declare("jobs", "{config: {retention.ms: 2d}}");

    site.declare("lowered", "{config: {retention.ms: 20d}}");

    let printed = site.prints(BELOW_MIN_AGE, 0, "applies");
    assert!(!printed.contains("publish"), "{printed}");
    assert!(!site.has_register().await);

    let mut running = site.run("--data first");
    site.status("first", "jobs", "SlowReader").await;
    rules_block_and_are_not_advised_against(&site);
    let end = probation_end(&site.status("first", "lowered", " until:").await);
    site.prints(
        "plan -f topics/lowered.yaml",
        0,
        &format!("on probation until {end}"),
    );
    // It is no entry, and hides none.
    let junk = ClientRecord {
        key: Some("no key of ours".into()),
        ..ClientRecord::new(1, "junk")
    };
    append(kafka.bootstrap(), REGISTER_TOPIC, &[junk]).await;
    a_managed_topic_is_edited_or_paused(&site).await;

    // Its commit is older than the manager, so that this cannot be told from an expiry.
    let deletion = DeleteGroupsRequest::default().with_groups_names(vec![GroupId("archive".into())]);
    assert_eq!(wire.call(1, &deletion).await.unwrap().results[0].error_code, 0);
    let lowering = "plan --topic jobs --set retention.ms=2d";
    site.prints(lowering, 2, "has published the last position of group archive");
    site.prints(&format!("{lowering} --ignore-group archive"), 0, "applies");
    site.prints(lowering, 2, "plan its manifest with --file");
    site.prints("readers jobs", 0, "archive");
    a_spent_acceptance_lifts_no_plan(&site).await;
    assert!(running.stop().success());
    site.prints(
        "apply --topic feed --set retention.ms=40d --yes",
        0,
        "in force and verified",
    );

    let mut successor = site.run("--data second");
    assert!(
        site.status("second", "jobs", "SlowReader")
            .await
            .contains("archive")
    );
    assert_eq!(
        probation_end(&site.status("second", "lowered", " until:").await),
        end
    );
    let is_replaced = async || {
        site.records("jobs")
            .await
            .iter()
            .any(|(_, value)| value.is_none())
            .then_some(())
    };
    until("the entry of the first to be removed", is_replaced).await;
    let printed = site.prints(lowering, 2, "has published the last position of group archive");
    assert!(!printed.contains("no heartbeat"), "{printed}");
    assert_eq!(site.broker.retention_ms("jobs").await, Some(45 * DAY));

    another_manager_has_entries_of_its_own(&site).await;
    assert!(successor.stop().success());
    let written = site.records("feed").await;
    let distinct = BTreeSet::from_iter(&written);
    assert!(
        written.len() >= 2 && distinct.len() == written.len(),
        "no poll writes an entry again"
    );
}

fn probation_end(status: &str) -> String {
    let topic: Value = serde_saphyr::from_str(status).unwrap();
    topic["status"]["probation"]["until"].as_str().unwrap().to_owned()
}

fn rules_block_and_are_not_advised_against(site: &Site) {
    let printed = site.prints(
        BELOW_MIN_AGE,
        2,
        "has published minAge 30d for Topic default/ledger",
    );
    for words in ["(BelowMinAge)", "`tidemark run` on", "--ignore-published"] {
        assert!(printed.contains(words), "{printed}");
    }
    let printed = site.prints(&format!("{BELOW_MIN_AGE} --ignore-published"), 0, "applies");
    assert!(printed.contains("has published minAge 30d"), "{printed}");
    let printed = site.prints(
        "apply --topic ledger --set retention.ms=5d",
        2,
        "make any change there",
    );
    assert!(!printed.contains("Instead"), "{printed}");
    site.prints(
        "apply --topic ledger --set trim.olderThan=3d --yes",
        2,
        "(BelowMinAge)",
    );
    site.prints(
        "plan --topic feed --set retention.ms=5d",
        2,
        "has published the declared reader spark",
    );

    let lowered = "{topicName: ledger, config: {retention.ms: 5d}}";
    site.write("edited.yaml", "name: ledger", lowered);
    site.prints("plan -f edited.yaml", 0, "minAge");
    site.write("edited.yaml", "name: another", lowered);
    site.prints("plan -f edited.yaml", 2, "(BelowMinAge)");

    site.prints("import ledger feed --out imported", 0, "copy its spec.readers");
    let imported = |topic| std::fs::read_to_string(site.home.join(format!("imported/{topic}.yaml"))).unwrap();
    assert!(
        imported("ledger").contains("minAge: 30d"),
        "{}",
        imported("ledger")
    );
    assert!(!imported("feed").contains("spark"), "{}", imported("feed"));
    let by_broker = site.command("topics --by broker -o json").run();
    assert!(
        by_broker.contains("ledger") && !by_broker.contains(REGISTER_TOPIC),
        "{by_broker}"
    );
    let report: Value = serde_json::from_str(&site.command("topics -o json").run()).unwrap();
    let topics = report["topics"].as_array().unwrap();
    let ledger = topics.iter().find(|topic| topic["name"] == "ledger").unwrap();
    assert_eq!(topics.len(), 4, "{report:#}");
    assert_eq!(ledger["managedBy"]["kind"], "Manifest", "{ledger:#}");
    assert_eq!(ledger["lowestSafeRetentionMs"], 30 * DAY, "{ledger:#}");
    assert!(
        ledger["proposedTrim"]["olderThanMs"]
            .as_i64()
            .is_none_or(|ms| ms >= 30 * DAY),
        "{ledger:#}"
    );
}

async fn a_managed_topic_is_edited_or_paused(site: &Site) {
    let lowering = "apply --topic ledger --set retention.ms=40d --yes";
    let printed = site.prints(lowering, 2, "(Conflict)");
    let edit = "set `retention.ms=40d` under `spec.config` in the Topic default/ledger";
    assert!(printed.contains(edit), "{printed}");
    site.prints(
        "apply --topic ledger --set retention.ms=50d",
        1,
        "may set it back",
    );
    site.prints(
        "apply --topic ledger --set max.message.bytes=2000000 --yes",
        0,
        "in force",
    );
    assert_eq!(site.broker.retention_ms("ledger").await, Some(45 * DAY));

    let paused = "name: ledger, annotations: {tidemark.dev/paused: 'true'}";
    site.write("topics/ledger.yaml", paused, LEDGER);
    site.prints(lowering, 0, "in force and verified");
    site.prints(
        "apply --topic ledger --set retention.ms=5d --yes",
        2,
        "(BelowMinAge)",
    );
}

/// The broker runs no retention pass, so the same records are at stake again.
async fn a_spent_acceptance_lifts_no_plan(site: &Site) {
    let accepting = "name: feed, annotations: {tidemark.dev/accept-loss: retention.ms=5d}";
    let readers = "{declared: [{name: spark, behindAtMost: 8d}]}";
    let spec = |days: u8| format!("{{config: {{retention.ms: {days}d}}, readers: {readers}}}");
    site.write("edited.yaml", accepting, &spec(5));
    site.prints("plan -f edited.yaml", 0, "spark");
    site.write("topics/feed.yaml", accepting, &spec(5));
    site.status("first", "feed", "spentAcceptances").await;
    site.write("topics/feed.yaml", accepting, &spec(45));
    let is_raised = async || (site.broker.retention_ms("feed").await == Some(45 * DAY)).then_some(());
    until("the raise", is_raised).await;
    site.prints("plan -f edited.yaml", 2, "again=2");
}

/// Its Topic has the same name and no `minAge`.
async fn another_manager_has_entries_of_its_own(site: &Site) {
    // A Topic that is paused from the start takes no topic.
    site.declare("ledger", LEDGER);
    site.prints("apply --topic ledger --set retention.ms=40d", 2, "(Conflict)");
    std::fs::create_dir(site.home.join("others")).unwrap();
    let spec = "{topicName: ledger, config: {retention.ms: 5d}}";
    site.write("others/ledger.yaml", "name: ledger", spec);
    let mut other = site.run("--data other --topics others");
    site.status("other", "ledger", "BelowMinAge").await;
    assert!(other.stop().success());
    site.prints(
        BELOW_MIN_AGE,
        2,
        "has published minAge 30d for Topic default/ledger",
    );
    assert_eq!(site.broker.retention_ms("ledger").await, Some(45 * DAY));
}
