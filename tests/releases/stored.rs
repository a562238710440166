//! What a release stored opens whole.
//!
//! Records age and commits expire, so a directory is opened in this process, with a clock that stands at the
//! time of its recording.
use std::path::Path;
use std::sync::Arc;

use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::{
    DescribeProducersRequest, ListGroupsRequest, MetadataRequest, OffsetFetchRequest, TopicName,
};
use serde_json::{Value, json};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_kafka::TopicRecords;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::reconcile::due_deletions::request_due;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::reader_rules::ReaderRules;
use tidemark_resource::topic::Topic;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

use crate::clients::{Connection, DAY_MS, text};
use crate::site::{Site, declare, manifest, status_file, until_reason};
use crate::support::manual_clock::ManualClock;
use crate::support::power_loss::set_page_cache;
use crate::support::releases::{
    Build, CLOCK_FILE, Facts, RESOURCES, RULES_FILE, WIDE_GROUPS, WIDE_PARTITIONS, add_facts, assert_finds,
    assert_finds_but, has_bounds, has_gone_readers, has_lifetimes, leaves, pack, read_resources, recording,
    records, unpack, values,
};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, until};
use crate::{format_two, gaps, gone_readers, lifetimes, per_partition};

const OUT_OF_ORDER_SEQUENCE_NUMBER: i16 = 45;
pub const POLICY_VIOLATION: i16 = 44;

/// Fields that are for people, or computed from other fields, the clock or the machine.
const NOT_STORED: &[&str] = &[
    "atMs",
    "behindMs",
    "finding",
    "freeBytes",
    "headroomBytes",
    "headroomMs",
    "leastHeadroomMs",
    "message",
    "nextPassMs",
    "slowest",
    "totalBytes",
    "volumeBytes",
];

/// This build's engine on a directory of a release.
pub struct Opened {
    runtime: Runtime,
    pub engine: Arc<Engine>,
    pub clock: Arc<ManualClock>,
    stop: CancellationToken,
    pub kafka: Connection,
    pub home: TempDir,
}

impl Opened {
    /// As on the machine that the release ran on, without a reboot.
    pub fn new(archive: &Path) -> Self {
        let home = TempDir::new("stored");
        let page_cache = tidemark_platform::page_cache_id(home.path()).unwrap();
        Self::with_page_cache(archive, home, &page_cache)
    }

    pub fn after_a_reboot(archive: &Path) -> Self {
        Self::with_page_cache(archive, TempDir::new("stored"), "another-boot")
    }

    fn with_page_cache(archive: &Path, home: TempDir, page_cache: &str) -> Self {
        unpack(archive, home.path());
        set_page_cache(&home.join("data"), page_cache);
        let recorded_ms = std::fs::read_to_string(home.join(CLOCK_FILE)).unwrap();
        let clock = Arc::new(ManualClock::at(recorded_ms.trim().parse().unwrap()));
        let mut config = EngineConfig::new(home.join("data"));
        config.listen = ([127, 0, 0, 1], 0).into();
        config.control = Some(([127, 0, 0, 1], 0).into());
        config.clock = clock.clone();
        let runtime = Runtime::new().unwrap();
        let engine = runtime.block_on(Engine::start(config)).unwrap();
        Self {
            kafka: Connection::open(&engine.listening().unwrap().to_string()),
            stop: CancellationToken::new(),
            runtime,
            engine,
            clock,
            home,
        }
    }

    /// Reconciles the manifests from here on, as `tidemark run` does.
    pub fn start_operator(&self) {
        let mut settings = DirectorySettings::new(self.home.join("topics"), self.home.join("data/status"));
        if let Ok(rules) = std::fs::read_to_string(self.home.join(RULES_FILE)) {
            settings.rules = ReaderRules::read(&rules).unwrap();
        }
        let _entered = self.runtime.enter();
        let storage = Arc::new(ControlClient::new(&self.control(), None).unwrap());
        let source = DirectorySource::new(settings, storage, self.clock.clone(), Arc::new(drop));
        self.runtime.spawn(source.run(self.stop.clone()));
    }

    /// Requests the deletions whose delay is over, as an operator does. Returns whether there was any.
    pub fn request_due_deletions(&self) -> bool {
        self.runtime.block_on(async {
            let storage = ControlClient::new(&self.control(), None).unwrap();
            !request_due(&storage, |_| async { Ok(Default::default()) })
                .await
                .is_empty()
        })
    }

    /// A topic as the control API shows it, if it exists.
    pub fn topic(&self, name: &str) -> Option<Value> {
        let reply = request(&self.control(), "GET", &format!("/v1/topics/{name}"), None, None).unwrap();
        (reply.status != 404).then(|| reply.json(200))
    }

    fn control(&self) -> String {
        self.engine.control_address().unwrap().to_string()
    }

    /// Runs a retention pass, and returns `retention.ms` in whole days and the log start of partition 0.
    pub fn retained(&self, topic: &str) -> (i64, i64) {
        let pass = request(&self.control(), "POST", "/v1/retention/pass", None, None).unwrap();
        assert_eq!(pass.json(200)["held"], Value::Null);
        let topic = get(&self.control(), &format!("/v1/topics/{topic}"));
        let in_force = &topic["inForce"];
        let is_overridden = in_force["partitionConfig"][0]["partition"] == 0;
        let layer = if is_overridden {
            &in_force["partitionConfig"][0]
        } else {
            in_force
        };
        let retention = layer["config"]["retention.ms"]["value"].as_str().unwrap();
        let log_start = topic["partitions"][0]["logStart"].as_i64().unwrap();
        (retention.parse::<i64>().unwrap() / DAY_MS, log_start)
    }
}

impl Drop for Opened {
    fn drop(&mut self) {
        self.stop.cancel();
        self.runtime.block_on(self.engine.shutdown());
    }
}

fn get(control: &str, path: &str) -> Value {
    request(control, "GET", path, None, None).unwrap().json(200)
}

#[test]
fn data_directories_of_a_clean_stop_open_whole() {
    open_whole("stopped.tar.zst", |run| assert!(run.stop().success()));
}

#[test]
fn data_directories_of_a_kill_open_whole() {
    open_whole("killed.tar.zst", Tidemark::kill);
}

fn open_whole(name: &str, end: fn(&mut Tidemark)) {
    if let Some((build, folder)) = recording() {
        return record(&build, &folder.join(name), end);
    }
    for archive in records(name) {
        // Reading makes a reader, so each part has a copy of its own.
        let mut opened = Opened::new(&archive);
        let found = content(&opened.control(), &mut opened.kafka);
        assert_finds_but(&archive, opened.home.path(), &found, is_not_stored);
        let mut opened = Opened::new(&archive);
        the_producer_goes_on(&mut opened);
        pending_changes_wait_for_their_readers(&mut opened);
        the_kept_topic_is_guarded_and_handed_back(&mut opened);
        if format_two::is_recorded(&opened) {
            let mut opened = Opened::new(&archive);
            format_two::transactions_go_on(&mut opened);
            format_two::trim_waits_for_its_reader(&mut opened);
            format_two::compaction_goes_on(&mut opened);
        }
        if has_lifetimes(opened.home.path()) {
            lifetimes::min_age_still_blocks(&mut Opened::new(&archive));
            lifetimes::the_deletion_waits_for_its_delay_and_its_reader(&mut Opened::new(&archive));
        }
        if per_partition::is_recorded(&opened) {
            per_partition::changes_stay_pending_until_their_reader_has_caught_up(&mut Opened::new(&archive));
        }
        if has_gone_readers(opened.home.path()) {
            gone_readers::changes_stay_blocked_until_their_readers_are_ignored(&Opened::new(&archive));
        }
        if gaps::is_recorded(&opened) {
            gaps::a_group_in_the_gap_has_the_records_after_it_to_read(&mut Opened::new(&archive));
            if name.starts_with("killed") {
                gaps::only_reserved_offsets_are_skipped(&archive);
            }
        }

        let home = TempDir::new("at-rest");
        unpack(&archive, home.path());
        tidemark(["inspect", "data", "--verify"])
            .directory(home.path())
            .run();
    }
}

/// The measure is what the release itself finds in the directory: what any restart forgets is not lost by an
/// upgrade. Only the topics of [`per_partition`] are measured before the stop, because 0.5.0 stores their pending
/// changes and cannot read them.
fn record(build: &Build, archive: &Path, end: fn(&mut Tidemark)) {
    let home = TempDir::new("release");
    gone_readers::populate(build, home.path());
    gaps::populate(build, home.path());
    let mut site = Site::with_rules(build, home, lifetimes::RULES);
    format_two::populate(&site);
    lifetimes::populate(&site);
    per_partition::populate(&site);
    site.remove_kept();
    lifetimes::until_deletion_is_pending(&site);
    site.run.pass();
    let split = |control: &str| -> Facts {
        let topics = per_partition::TOPICS.into_iter();
        topics
            .flat_map(|(topic, ..)| topic_facts(control, topic))
            .collect()
    };
    let mut before_stop = split(site.run.control());
    before_stop.retain(|fact| fact.contains(" .pending.") || fact.contains(" .inForce."));
    end(&mut site.run);
    let now_ms = SystemClock::new().wall_ms();
    std::fs::write(site.home.join(CLOCK_FILE), format!("{now_ms}\n")).unwrap();
    pack(site.home.path(), archive);
    let engine = Tidemark::engine_by(build.tidemark(["engine"]), site.home.path(), &[]);
    let after_start = split(engine.control());
    let mut content = content(engine.control(), &mut Connection::open(engine.bootstrap()));
    content.retain(|fact| !after_start.contains(fact));
    content.extend(before_stop);
    // Explanations are for people. They are not in `NOT_STORED`, because the record of 0.3.0 has some.
    content.retain(|fact| !fact.contains(".explanation."));
    add_facts(archive, &content);
}

/// All that an engine shows of its data directory.
fn content(control: &str, kafka: &mut Connection) -> Facts {
    let metadata = kafka.send(12, &MetadataRequest::default().with_topics(None));
    let mut facts = Facts::from([format!("cluster id {}", metadata.cluster_id.unwrap())]);
    let topics = metadata
        .topics
        .into_iter()
        .map(|topic| topic.name.unwrap().to_string());
    let topics: Vec<String> = topics.filter(|topic| !topic.starts_with("__")).collect();
    facts.extend(topics.iter().flat_map(|topic| topic_facts(control, topic)));
    for group in kafka.send(5, &ListGroupsRequest::default()).groups {
        let name = group.group_id.as_str();
        facts.insert(format!("group {name} has type {:?}", group.group_type.as_str()));
        facts.insert(format!(
            "group {name} has protocol type {:?}",
            group.protocol_type.as_str()
        ));
        let all = OffsetFetchRequest::default()
            .with_group_id(group.group_id.clone())
            .with_topics(None);
        for topic in kafka.send(7, &all).topics {
            for partition in &topic.partitions {
                let commit = json!([partition.committed_offset, partition.metadata.as_deref()]);
                let (topic, index) = (topic.name.as_str(), partition.partition_index);
                facts.insert(format!("group {name} on {topic}-{index} committed {commit}"));
            }
        }
    }
    facts.insert(format!("producer of wire {:?}", producer(kafka)));
    let metrics = request(control, "GET", "/metrics", None, None).unwrap().body;
    let losses = metrics
        .lines()
        .filter(|line| line.starts_with("tidemark_loss_accepted_records_total{"));
    facts.extend(losses.filter(|line| !line.ends_with(" 0")).map(str::to_owned));
    for topic in &topics {
        let log_start = get(control, &format!("/v1/topics/{topic}"))["partitions"][0]["logStart"].as_i64();
        facts.extend(batches(kafka, topic, log_start.unwrap()));
    }
    facts
}

/// What the control API shows of a topic and its readers.
fn topic_facts(control: &str, topic: &str) -> Facts {
    let mut facts = Facts::new();
    for (subject, path) in [("topic", ""), ("readers of", "/readers")] {
        let document = get(control, &format!("/v1/topics/{topic}{path}"));
        let leaves = leaves(&format!("{subject} {topic} "), &document);
        facts.extend(leaves.into_iter().filter_map(stored));
    }
    facts
}

/// Whether a path, or the fact that begins with it, is that of such a field.
fn is_not_stored(fact: &str) -> bool {
    let path = fact.split_once(" = ").map_or(fact, |(path, _)| path);
    path.split('.').any(|field| NOT_STORED.contains(&field))
}

/// The fact of a field, unless it is not stored or says nothing.
fn stored((path, value): (String, &Value)) -> Option<String> {
    if is_not_stored(&path) || value.is_null() {
        return None;
    }
    // The limit of a clamp follows the clock.
    let limit = value.as_str().and_then(|text| text.parse::<i64>().ok());
    if let Some(ms) = limit.filter(|ms| path.contains("retention.ms") && *ms > 0 && ms % DAY_MS != 0) {
        return Some(format!("{path} in whole days = {}", ms / DAY_MS));
    }
    Some(format!("{path} = {value}"))
}

/// The records of partition 0, ten to a fact.
fn batches(kafka: &mut Connection, topic: &str, log_start: i64) -> Facts {
    let mut records = kafka.fetch(topic, log_start);
    while let Some(next) = records.last().map(|last| last.offset + 1) {
        match kafka.fetch(topic, next) {
            more if more.is_empty() => break,
            more => records.extend(more),
        }
    }
    let shown = |bytes: &Option<bytes::Bytes>| bytes.as_deref().unwrap_or(b"-").escape_ascii().to_string();
    let fact = |batch: &[tidemark_protocol::client::ClientRecord]| {
        let pairs = batch
            .iter()
            .map(|record| format!("{}: {}", shown(&record.key), shown(&record.value)));
        let (first, pairs) = (&batch[0], pairs.collect::<Vec<_>>().join(", "));
        format!(
            "records of {topic} from {:02} at {}: {pairs}",
            first.offset, first.timestamp_ms
        )
    };
    records.chunks(10).map(fact).collect()
}

/// Id and last sequence of the idempotent producer.
fn producer(kafka: &mut Connection) -> (i64, i32) {
    let topic = TopicRequest::default()
        .with_name(TopicName(text("wire")))
        .with_partition_indexes(vec![0]);
    let response = kafka.send(0, &DescribeProducersRequest::default().with_topics(vec![topic]));
    let producer = &response.topics[0].partitions[0].active_producers[0];
    (producer.producer_id.0, producer.last_sequence)
}

fn the_producer_goes_on(opened: &mut Opened) {
    let (kafka, now_ms) = (&mut opened.kafka, opened.clock.wall_ms());
    let (id, _) = producer(kafka);
    let results = [2, 3, 9].map(|sequence| kafka.produce_in_sequence("wire", id, sequence, now_ms));
    assert_eq!(results, [Ok(2), Ok(3), Err(OUT_OF_ORDER_SEQUENCE_NUMBER)]);
    assert!(kafka.new_producer_id() > id);
}

fn pending_changes_wait_for_their_readers(opened: &mut Opened) {
    let home = opened.home.path().to_owned();
    let identity = |topic| {
        let metadata = status_file(&home, topic).unwrap()["metadata"].take();
        ["uid", "generation", "creationTimestamp"].map(|field| metadata[field].clone())
    };
    let before = ["orders", "blocked", "clamped"].map(identity);
    // From 0.8.0 on, a clamp includes the day of a stopped reader.
    let clamped = opened.retained("clamped");
    assert!(matches!(clamped, (7 | 8, 20)), "{clamped:?}");
    opened.start_operator();
    // Once a later Topic is reconciled, the stored ones have been too.
    declare(&home, &manifest("z", "1d", "Refuse"));
    until_reason(&home, "z", "Ready", "Applied");
    assert_eq!(
        ["blocked", "paused"].map(|topic| opened.retained(topic)),
        [(30, 0); 2]
    );
    assert_eq!(opened.retained("clamped"), clamped);

    std::thread::scope(|scope| {
        let member = scope.spawn(|| opened.kafka.commit_as_classic_member("billing", "blocked", 100));
        until("the delay of the first rebalance to pass", TIMEOUT, || {
            opened.clock.advance_ms(200);
            member.is_finished()
        });
    });
    opened.kafka.commit_as_consumer_member("reports", "clamped", 100);
    declare(&home, &manifest("paused", "5d", "Refuse"));
    for topic in ["blocked", "clamped", "paused"] {
        until("the change to be applied", TIMEOUT, || {
            opened.clock.advance_ms(1_000);
            opened.retained(topic) == (5, 50)
        });
        until_reason(&home, topic, "Ready", "Applied");
    }
    assert_eq!(["orders", "blocked", "clamped"].map(identity), before);
}

fn the_kept_topic_is_guarded_and_handed_back(opened: &mut Opened) {
    assert_eq!(opened.kafka.delete_topic("kept"), POLICY_VIOLATION);
    declare(opened.home.path(), &manifest("kept", "31d", "Refuse"));
    until_reason(opened.home.path(), "kept", "Ready", "Applied");
    assert_eq!(opened.retained("kept"), (31, 0));
    // A topic that no Topic ever declared is its clients' own.
    opened.kafka.commit("slow", "wire", 0);
    assert_eq!(opened.kafka.delete_topic("wire"), 0);
}

/// `tests/kafka_cluster/releases.rs` records these directories, and runs on them.
#[test]
fn directories_of_run_with_kafka_are_read_whole() {
    for archive in records("run-kafka.tar.zst") {
        let home = TempDir::new("run-kafka");
        unpack(&archive, home.path());
        let status = tidemark(["status", "--data", "data", "-o", "json"]).directory(home.path());
        let status = serde_json::from_str(&status.run()).unwrap();
        assert_finds(&archive, home.path(), &values("", &status));

        let managed = TopicRecords::open(&home.join("data/cluster.store")).unwrap();
        let stored = |topic: &str| tidemark_kafka::StoredTopic::from(&*managed.get(topic));
        assert!(stored("blocked").pending.is_some());
        assert!(stored("blocked").owned_keys.contains("retention.ms"));
        assert!(stored("clamped").clamped.is_some());
        assert!(stored("paused").paused);
        assert_eq!(stored("kept").retained_for.unwrap().name, "kept");
        if has_lifetimes(home.path()) {
            for topic in ["aged", "ruled"].map(stored) {
                assert_eq!(topic.readers.min_age_ms, Some(5 * DAY_MS));
                assert_eq!(topic.pending.unwrap().verdict.reason, Reason::BelowMinAge);
            }
            assert_eq!(stored("aged").deletion_delay_ms, Some(DAY_MS));
            assert_eq!(stored("ruled").readers.required, ["billing"]);
            let delayed = stored("delayed");
            assert!(delayed.deletion_due_ms.is_some() && delayed.remembered.declared_topic_id.is_some());
            assert_eq!(managed.get("delayed").guarded_for().unwrap().name, "delayed");
            assert_eq!(delayed.readers.required, ["billing"]);
        }
        if has_bounds(home.path()) {
            let wide = stored("wide");
            let bounds = &wide.remembered.position_bounds[0];
            assert_eq!(bounds.groups.len(), WIDE_GROUPS);
            assert_eq!(bounds.least, [3; WIDE_PARTITIONS as usize]);
            assert_eq!(bounds.spreads, [2; WIDE_PARTITIONS as usize]);
            assert!(wide.remembered.positions.is_empty() && wide.pending.is_some());
        }
        if has_gone_readers(home.path()) {
            let expired = stored("expired");
            assert_eq!(Vec::from_iter(expired.remembered.vanished_groups()), ["monthly"]);
            assert_eq!(expired.pending.unwrap().verdict.reason, Reason::SlowReader);
        }
    }
}

/// `tests/operator/releases.rs` records these resources, and has an API server and an operator take them.
#[test]
fn stored_resources_are_read_whole() {
    for file in records(RESOURCES) {
        let resources: Vec<Value> = serde_json::from_str(&read_resources(&file)).unwrap();
        for stored in resources {
            let read = if stored["kind"] == "Topic" {
                json!(serde_json::from_value::<Topic>(stored.clone()).unwrap())
            } else {
                json!(serde_json::from_value::<KafkaCluster>(stored.clone()).unwrap())
            };
            let mut lost = &values("", &stored) - &values("", &read);
            lost.retain(|fact| !fact.ends_with(" = null") && fact != ".status.ownedKeys = []");
            assert!(lost.is_empty(), "{}: {lost:#?}", file.display());
        }
    }
}
