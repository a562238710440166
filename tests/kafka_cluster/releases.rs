//! The two promises on a Kafka cluster: the JSON of the commands, the metrics of the exporter, and the `./data` of
//! `run --kafka` that each release stored.
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tidemark_core::names::format_id;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::{TopicRecords, overrides};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::many_topics::{commit_all, produce};
use crate::support::ports::free_port;
use crate::support::process::ProcessGuard;
use crate::support::releases::{
    Build, Facts, RULES_FILE, WIDE_GROUPS, WIDE_PARTITIONS, add_facts, commit_as_monthly, create_wide,
    delete_monthly, has_bounds, has_gone_readers, has_lifetimes, hold, metrics, pack, recording, records,
    shape, unpack, values,
};
use crate::support::temp::TempDir;
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, eventually, until};

const DAY_MS: i64 = 86_400_000;
const RECORDS: i64 = 10;
const TOPICS: [&str; 4] = ["blocked", "clamped", "kept", "paused"];
/// From 0.4.0 on: with a `minAge` in its manifest, and with one from [`RULES`].
const WITH_MIN_AGE: [&str; 2] = ["aged", "ruled"];
/// From 0.7.1 on: a directory with a job that has yet to begin a partition that was added to [`GROWN`].
const ADDED_PARTITION: &str = "added-partition.tar.zst";
const GROWN: &str = "grown";
/// The file of `--readers`.
const RULES: &str = "- {topics: ['rule*'], minAge: 5d, readers: {required: [billing]}}\n";

struct Scene {
    kafka: Kafka,
    client: KafkaClient,
    runtime: Runtime,
    home: TempDir,
}

impl Scene {
    fn start() -> Self {
        // No retention pass comes between a change and what the test does about it.
        let kafka = Kafka::start(&[("log.initial.task.delay.ms", "3600000")]);
        let home = TempDir::new("release");
        std::fs::create_dir(home.join("topics")).unwrap();
        Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            runtime: Runtime::new().unwrap(),
            kafka,
            home,
        }
    }

    /// A topic with records that are two days old, of which `billing` has read three.
    fn create(&self, name: &str, retention_ms: &str) {
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(1),
            config: vec![("retention.ms".to_owned(), Some(retention_ms.to_owned()))],
            made_by: None,
        };
        self.runtime
            .block_on(self.client.create_topic(&topic, Some(1)))
            .unwrap();
        let record = ClientRecord::new(SystemClock::new().wall_ms() - 2 * DAY_MS, "unread");
        let batch = vec![record; RECORDS as usize];
        eventually("a leader", TIMEOUT, || {
            self.runtime.block_on(async {
                let mut wire = Client::connect(self.kafka.bootstrap(), "app").await?;
                wire.produce(name, 0, &batch).await
            })
        });
        self.commit(name, 3);
    }

    fn commit(&self, topic: &str, offset: i64) {
        let groups = BTreeSet::from([Arc::from("billing")]);
        eventually("a coordinator", TIMEOUT, || {
            self.runtime.block_on(async {
                // The first request for a group creates its coordinator.
                let _offsets = self.client.committed_offsets(&groups).await;
                let mut wire = Client::connect(self.kafka.bootstrap(), "app").await?;
                wire.commit("billing", topic, 0, offset).await
            })
        });
    }

    /// Adds partition 1 to [`GROWN`], with records that are two days old.
    fn add_partition(&self) {
        self.runtime
            .block_on(self.client.create_partitions(GROWN, 2))
            .unwrap();
        let record = ClientRecord::new(SystemClock::new().wall_ms() - 2 * DAY_MS, "unread");
        let (partitions, batch) = (BTreeSet::from([(GROWN, 1)]), vec![record; RECORDS as usize]);
        self.runtime.block_on(produce(&self.client, partitions, &batch));
    }

    fn commit_on_wide(&self, worker: usize, offset: i64) {
        let (group, topics) = (format!("worker-{worker}"), ["wide".to_owned()]);
        let commit = commit_all(&self.client, &group, &topics, WIDE_PARTITIONS, offset);
        self.runtime.block_on(commit);
    }

    fn catch_up_on_wide(&self, workers: Range<usize>) {
        workers.for_each(|worker| self.commit_on_wide(worker, RECORDS));
    }

    fn retention_ms(&self, topic: &str) -> Option<i64> {
        let resource = [ConfigResource::Topic(topic.to_owned())];
        let mut settings = self
            .runtime
            .block_on(self.client.settings(NODE_ID, &resource, &[]))
            .unwrap();
        let own = overrides(&settings.remove(0).unwrap()).remove("retention.ms")?;
        Some(own.parse().unwrap())
    }

    fn run(&self, build: &Build) -> ProcessGuard {
        let mut run = build.tidemark(["run", "--kafka", self.kafka.bootstrap()]);
        if has_lifetimes(self.home.path()) {
            run = run.args(["--readers", RULES_FILE]);
        }
        run.directory(self.home.path()).spawn(self.home.path())
    }

    /// The store of a `run` that is not running.
    fn store(&self) -> TopicRecords {
        eventually("the writer of a dropped store to close it", TIMEOUT, || {
            TopicRecords::open(&self.home.join("data/cluster.store"))
        })
    }

    /// Gives the stored record of a topic the id that the topic has now. A deletion and positions hold only for
    /// their id, and only brokers choose ids.
    fn store_id(&self, name: &str) {
        let names = BTreeSet::from([Arc::from(name)]);
        let found = self.runtime.block_on(self.client.metadata(Some(&names))).unwrap();
        let id = Some(format_id(found[name].as_ref().unwrap().id));
        let store = self.store();
        let mut managed = tidemark_kafka::StoredTopic::from(&*store.get(name));
        managed.remembered.topic_id = managed.remembered.topic_id.and(id.clone());
        managed.remembered.declared_topic_id = managed.remembered.declared_topic_id.and(id);
        self.runtime.block_on(store.store(name, &managed.into())).unwrap();
    }

    /// Changes `retention.ms` in a manifest, and nothing else of it.
    fn set_retention(&self, name: &str, retention: &str) {
        let text = std::fs::read(self.home.join(format!("topics/{name}.yaml"))).unwrap();
        let mut spec = serde_json::from_slice::<Value>(&text).unwrap()["spec"].take();
        spec["config"]["retention.ms"] = json!(retention);
        self.declare(name, false, spec);
    }

    fn declare(&self, name: &str, is_paused: bool, spec: Value) {
        let metadata = json!({"name": name, "annotations": {"tidemark.dev/paused": is_paused.to_string()}});
        let topic = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
            "metadata": metadata, "spec": spec});
        std::fs::write(self.home.join("next"), topic.to_string()).unwrap();
        std::fs::rename(
            self.home.join("next"),
            self.home.join(format!("topics/{name}.yaml")),
        )
        .unwrap();
    }

    fn status(&self, name: &str) -> Option<Value> {
        let text =
            std::fs::read_to_string(self.home.join(format!("data/status/default/{name}.yaml"))).ok()?;
        Some(serde_saphyr::from_str::<Value>(&text).unwrap()["status"].take())
    }

    #[track_caller]
    fn until_reason(&self, name: &str, kind: &str, reason: &str) {
        eventually(&format!("{kind} of {name} to be {reason}"), TIMEOUT, || {
            let status = self.status(name).unwrap_or_default();
            let mut conditions = status["conditions"].as_array().into_iter().flatten();
            let found =
                conditions.any(|condition| condition["type"] == kind && condition["reason"] == reason);
            found.then_some(()).ok_or_else(|| status.to_string())
        });
    }
}

fn spec(retention: &str, on_loss: &str) -> Value {
    json!({"config": {"retention.ms": retention}, "readers": {"onLoss": on_loss}})
}

#[test]
fn commands_keep_their_output_and_a_job_its_added_partition() {
    let mut scene = Scene::start();
    commands_and_exporter_keep_their_output(&scene);
    scene.create(GROWN, &(7 * DAY_MS).to_string());
    scene.commit(GROWN, RECORDS);
    if let Some((build, folder)) = recording() {
        return record_added_partition(&scene, &build, &folder);
    }
    scene.add_partition();
    // The brokers do not show that the job reads the added partition. Only the directory does.
    let plan = ["plan", "--topic", GROWN, "--set", "retention.ms=1d", "--kafka"];
    Build::current()
        .tidemark(plan)
        .args([scene.kafka.bootstrap()])
        .run();
    for archive in records(ADDED_PARTITION) {
        scene.home = TempDir::new("release");
        unpack(&archive, scene.home.path());
        the_job_blocks_a_lowering(&scene);
    }
}

/// Whether `billing` is stored without a commit on the added partition.
fn is_job_stored(scene: &Scene) -> bool {
    let positions = scene.store().get(GROWN).remembered().positions.clone();
    let mut offsets = positions
        .iter()
        .map(|at| (at.group.as_str(), at.partition, at.offset));
    offsets.any(|stored| stored == ("billing", 1, -1))
}

fn record_added_partition(scene: &Scene, build: &Build, folder: &Path) {
    std::fs::write(scene.home.join(RULES_FILE), "[]\n").unwrap();
    scene.declare(GROWN, false, spec("7d", "Refuse"));
    let run_until = |what: &str, is_stored: &dyn Fn() -> bool| {
        // The store cannot be read while it is in use, and a poll writes it.
        until(what, TIMEOUT, || {
            let mut run = scene.run(build);
            std::thread::sleep(Duration::from_secs(12));
            assert!(run.stop().success());
            is_stored()
        });
    };
    run_until("the number of partitions to be stored", &|| {
        scene.store().get(GROWN).remembered().partitions == Some(1)
    });
    scene.add_partition();
    run_until("the job to be stored", &|| is_job_stored(scene));
    pack(scene.home.path(), &folder.join(ADDED_PARTITION));
}

fn the_job_blocks_a_lowering(scene: &Scene) {
    assert!(is_job_stored(scene));
    scene.store_id(GROWN);
    scene.set_retention(GROWN, "1d");
    let mut run = scene.run(&Build::current());
    eventually("the job to block the change", TIMEOUT, || {
        let status = scene.status(GROWN).unwrap().to_string();
        let is_blocked =
            status.contains("blocked: group billing ") && status.contains("10 unread records on partition 1");
        is_blocked.then_some(()).ok_or(status)
    });
    assert!(run.stop().success());
    assert_eq!(scene.retention_ms(GROWN), Some(7 * DAY_MS));
    assert!(is_job_stored(scene));
}

fn commands_and_exporter_keep_their_output(scene: &Scene) {
    hold("kafka.txt", |build| {
        scene.create("orders", &(7 * DAY_MS).to_string());
        let mut facts = Facts::new();
        for line in [
            "plan --topic orders --set retention.ms=1d -o json",
            "plan --topic orders --set retention.ms=9d -o json",
            "readers -o json",
            "readers --below 100d -o json",
        ] {
            let command = build
                .tidemark(line.split(' '))
                .args(["--kafka", scene.kafka.bootstrap()]);
            let (subject, output) = (format!("tidemark {line} --kafka"), command.output());
            facts.insert(format!("{subject}: {}", output.status));
            facts.extend(shape(&subject, &serde_json::from_slice(&output.stdout).unwrap()));
        }
        let listen = format!("127.0.0.1:{}", free_port());
        let exporter = build.tidemark([
            "exporter",
            "--kafka",
            scene.kafka.bootstrap(),
            "--listen",
            &listen,
        ]);
        let _exporter = exporter.spawn(scene.home.path());
        let page = eventually("a poll", TIMEOUT, || {
            let reply = request(&listen, "GET", "/metrics", None, None).ok();
            // The ages of records are read after the readers are shown.
            let awaited = [
                "billing",
                "oldest_record_timestamp_seconds{",
                "worst_case_seconds{",
            ];
            reply
                .filter(|reply| awaited.iter().all(|text| reply.body.contains(text)))
                .ok_or("no reader or no ages yet")
        });
        facts.extend(metrics(&page.body));
        facts
    });
}

/// The brokers of the recording are gone. These have its cluster id, and get its topics again.
#[test]
fn run_goes_on_with_the_directory_of_a_release() {
    if let Some((build, folder)) = recording() {
        return record(&build, &folder);
    }
    for archive in records("run-kafka.tar.zst") {
        let scene = Scene::start();
        unpack(&archive, scene.home.path());
        for topic in TOPICS {
            let in_force = scene
                .status(topic)
                .map(|mut status| status["inForce"]["config"]["retention.ms"].take());
            let week = (7 * DAY_MS).to_string();
            let in_force = in_force.map(|value| value["value"].to_string().replace('"', ""));
            scene.create(topic, &in_force.unwrap_or(week));
        }
        scene.commit("paused", RECORDS);
        let due_ms = has_lifetimes(scene.home.path()).then(|| {
            for topic in WITH_MIN_AGE {
                scene.create(topic, &(7 * DAY_MS).to_string());
                scene.commit(topic, RECORDS);
            }
            scene.create("delayed", &(7 * DAY_MS).to_string());
            scene.store_id("delayed");
            scene
                .store()
                .get("delayed")
                .deletion_due_ms()
                .expect("a pending deletion")
        });
        let wide_since = has_bounds(scene.home.path()).then(|| {
            scene
                .runtime
                .block_on(create_wide(scene.kafka.bootstrap(), "wide", 1));
            scene.catch_up_on_wide(2..WIDE_GROUPS);
            scene.store_id("wide");
            scene.status("wide").unwrap()["plan"]["since"]
                .as_str()
                .unwrap()
                .to_owned()
        });
        if has_gone_readers(scene.home.path()) {
            scene.create("expired", &(7 * DAY_MS).to_string());
            scene.commit("expired", RECORDS);
            scene.store_id("expired");
        }
        let mut run = scene.run(&Build::current());

        let mut heir = spec("7d", "Refuse");
        heir["topicName"] = json!("kept");
        scene.declare("heir", false, heir);
        scene.until_reason("heir", "Ready", "Conflict");
        assert_eq!(scene.retention_ms("blocked"), Some(7 * DAY_MS));
        assert!((2 * DAY_MS..4 * DAY_MS).contains(&scene.retention_ms("clamped").unwrap()));

        for topic in ["blocked", "clamped"] {
            scene.commit(topic, RECORDS);
        }
        for topic in ["blocked", "clamped"] {
            scene.until_reason(topic, "Ready", "Applied");
            assert_eq!(scene.retention_ms(topic), Some(DAY_MS));
        }
        assert_eq!(scene.retention_ms("paused"), Some(7 * DAY_MS));
        // Only the directory knows that this override is the Topic's, and so goes with its line.
        scene.declare("paused", false, json!({}));
        until("the override to go", TIMEOUT, || {
            scene.retention_ms("paused").is_none()
        });

        if let Some(since) = wide_since {
            bounds_keep_a_vanished_group(&scene, &since);
        }
        if has_gone_readers(scene.home.path()) {
            the_gone_group_blocks_until_it_is_ignored(&scene);
        }
        if due_ms.is_some() {
            min_age_still_blocks(&scene);
            assert!(run.stop().success());
            // Once the delay is over, `billing` keeps the topic, so this holds on any date.
            assert_eq!(scene.store().get("delayed").deletion_due_ms(), due_ms);
            assert_eq!(scene.retention_ms("delayed"), Some(7 * DAY_MS));
        }
    }
}

/// `worker-0` is still behind. `worker-1` has no commits on these brokers, so only the stored bounds name it.
fn bounds_keep_a_vanished_group(scene: &Scene, since: &str) {
    eventually("trim to keep records for both", TIMEOUT, || {
        let status = scene.status("wide").unwrap();
        let readers = status["trim"]["keptFor"].as_array().into_iter().flatten();
        let names = BTreeSet::from_iter(readers.filter_map(|reader| reader["name"].as_str()));
        let are_both = names == BTreeSet::from(["worker-0", "worker-1"]);
        are_both.then_some(()).ok_or_else(|| status.to_string())
    });
    scene.until_reason("wide", "Ready", "SlowReader");
    assert_eq!(scene.status("wide").unwrap()["plan"]["since"], since);
    scene.catch_up_on_wide(0..1);
    // At the end of the log `worker-1` would count as having skipped, so it first comes back to its records.
    scene.commit_on_wide(1, 3);
    eventually("its commit to be seen", TIMEOUT, || {
        let status = scene.status("wide").unwrap();
        let mut readers = status["plan"]["readersAtRisk"].as_array().into_iter().flatten();
        let is_back = readers.any(|one| {
            one["name"] == "worker-1"
                && one["position"] == 3
                && one["detail"]
                    .as_str()
                    .is_none_or(|detail| !detail.starts_with("gone"))
        });
        is_back.then_some(()).ok_or_else(|| status.to_string())
    });
    scene.catch_up_on_wide(1..2);
    scene.until_reason("wide", "Ready", "Applied");
    assert_eq!(scene.retention_ms("wide"), Some(DAY_MS));
}

/// `billing` has caught up. `monthly` has no commits on these brokers.
fn the_gone_group_blocks_until_it_is_ignored(scene: &Scene) {
    scene.set_retention("expired", "12h");
    eventually("the gone group to block a new change", TIMEOUT, || {
        let status = scene.status("expired").unwrap().to_string();
        let is_blocked = status.contains("12h") && status.contains("group monthly is gone");
        is_blocked.then_some(()).ok_or(status)
    });
    assert_eq!(scene.retention_ms("expired"), Some(7 * DAY_MS));
    let mut ignoring = spec("1d", "Refuse");
    ignoring["readers"]["ignored"] = json!([{"group": "monthly", "reason": "retired"}]);
    scene.declare("expired", false, ignoring);
    scene.until_reason("expired", "Ready", "Applied");
    assert_eq!(scene.retention_ms("expired"), Some(DAY_MS));
}

/// Leaves a lowering of `expired` that `monthly` blocks, and that group without its offsets.
fn record_gone_group(scene: &Scene, build: &Build) {
    let bootstrap = scene.kafka.bootstrap();
    scene.create("expired", &(7 * DAY_MS).to_string());
    scene.commit("expired", RECORDS);
    scene.runtime.block_on(commit_as_monthly(bootstrap, "expired"));
    scene.declare("expired", false, spec("1d", "Refuse"));
    let mut run = scene.run(build);
    scene.until_reason("expired", "Ready", "SlowReader");
    // The store cannot be read while it is in use, and a poll writes the position.
    until("the position of monthly to be stored", TIMEOUT, || {
        std::thread::sleep(Duration::from_secs(12));
        assert!(run.stop().success());
        let is_stored = scene.store().get("expired").remembered().has_positions();
        if !is_stored {
            run = scene.run(build);
        }
        is_stored
    });
    scene.runtime.block_on(delete_monthly(bootstrap));
}

/// The reader of these topics has caught up, and they allow losses.
fn min_age_still_blocks(scene: &Scene) {
    for topic in WITH_MIN_AGE {
        assert_eq!(scene.retention_ms(topic), Some(7 * DAY_MS), "{topic}");
    }
    for (retention, reason) in [("6d", "Applied"), ("4d", "BelowMinAge")] {
        for topic in WITH_MIN_AGE {
            scene.set_retention(topic, retention);
        }
        for topic in WITH_MIN_AGE {
            scene.until_reason(topic, "Ready", reason);
            assert_eq!(scene.retention_ms(topic), Some(6 * DAY_MS), "{topic}");
        }
    }
}

fn record(build: &Build, folder: &Path) {
    let scene = Scene::start();
    record_gone_group(&scene, build);
    for topic in TOPICS {
        scene.create(topic, &(6 * DAY_MS).to_string());
        scene.declare(topic, false, spec("7d", "Refuse"));
    }
    std::fs::write(scene.home.join(RULES_FILE), RULES).unwrap();
    let config = json!({"retention.ms": "7d"});
    let aged = json!({"config": config, "readers": {"onLoss": "Allow"}, "minAge": "5d",
        "deletionPolicy": "Delete", "deletionDelay": "24h"});
    let delayed = json!({"config": config, "readers": {"required": ["billing"]},
        "deletionPolicy": "Delete", "deletionDelay": "365d"});
    for (topic, spec) in [
        ("aged", aged),
        ("ruled", spec("7d", "Allow")),
        ("delayed", delayed),
    ] {
        scene.create(topic, &(6 * DAY_MS).to_string());
        scene.declare(topic, false, spec);
    }
    scene
        .runtime
        .block_on(create_wide(scene.kafka.bootstrap(), "wide", WIDE_GROUPS));
    let mut run = scene.run(build);
    for topic in TOPICS.into_iter().chain(WITH_MIN_AGE).chain(["delayed"]) {
        scene.until_reason(topic, "Ready", "Applied");
    }
    for topic in ["kept", "delayed"] {
        std::fs::remove_file(scene.home.join(format!("topics/{topic}.yaml"))).unwrap();
    }
    for topic in WITH_MIN_AGE {
        scene.set_retention(topic, "1d");
        scene.until_reason(topic, "Ready", "BelowMinAge");
    }
    for (topic, on_loss, reason) in [
        ("blocked", "Refuse", "SlowReader"),
        ("paused", "Refuse", "SlowReader"),
        ("clamped", "Clamp", "Clamped"),
    ] {
        scene.declare(topic, false, spec("1d", on_loss));
        scene.until_reason(topic, "Ready", reason);
    }
    // With trim, the positions of its readers are stored.
    let mut trimmed = spec("1d", "Refuse");
    trimmed["trim"] = json!({"olderThan": "12h"});
    for topic in ["blocked", "wide"] {
        scene.declare(topic, false, trimmed.clone());
        scene.until_reason(topic, "TrimActive", "TrimWaiting");
        scene.until_reason(topic, "Ready", "SlowReader");
    }
    scene.declare("paused", true, spec("1d", "Refuse"));
    scene.until_reason("paused", "Paused", "Paused");
    for topic in ["kept", "delayed"] {
        until("the Topic to go", TIMEOUT, || scene.status(topic).is_none());
    }
    assert!(run.stop().success());
    assert!(
        scene
            .store()
            .get("expired")
            .remembered()
            .vanished_groups()
            .contains("monthly")
    );
    pack(scene.home.path(), &folder.join("run-kafka.tar.zst"));
    let status = build
        .tidemark(["status", "-o", "json"])
        .directory(scene.home.path())
        .run();
    add_facts(
        &folder.join("run-kafka.tar.zst"),
        &values("", &serde_json::from_str(&status).unwrap()),
    );
}
