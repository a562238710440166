//! What is proved of a topic, against the log start that a real broker takes. `TIDEMARK_LONG=1` tries ten
//! times as many topics, and the oldest release as well.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, FindCoordinatorRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::{DeclaredReader, DesiredTopic, Outcome, WhenNone};
use tidemark_core::retention::PositionState;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::{ClusterState, plan};
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, NewTopic};
use tidemark_protocol::client::{Client, ClientError, ClientRecord, encode_batch};

use crate::support::kafka::{Kafka, Release};
use crate::support::random::{Random, seed};
use crate::support::tidemark::tidemark;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
/// Longer than the passes of a test take.
const HEADROOM: i64 = MINUTE;

struct Cluster {
    client: KafkaClient,
    wire: Client,
    now: i64,
    release: Release,
}

type Config = Vec<(&'static str, i64)>;

impl Cluster {
    async fn connect(kafka: &Kafka, release: Release) -> Self {
        Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            wire: Client::connect(kafka.bootstrap(), "test").await.unwrap(),
            release,
            now: SystemClock::new().wall_ms(),
        }
    }

    /// A topic without limits. Each record is a batch of its own, so many bytes long and so many ms old.
    async fn topic(&mut self, name: &str, segment_bytes: i64, records: &[(usize, i64)]) {
        let segment_key = match self.release {
            Release::Newest => "internal.segment.bytes",
            _ => "segment.bytes",
        };
        let config = [
            (segment_key, segment_bytes),
            ("segment.ms", i64::MAX),
            ("message.timestamp.after.max.ms", i64::MAX),
            ("retention.ms", -1),
        ];
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(1),
            made_by: None,
            config: config
                .map(|(key, value)| (key.to_owned(), Some(value.to_string())))
                .to_vec(),
        };
        self.client.create_topic(&topic, Some(1)).await.unwrap();
        for (bytes, age) in records {
            self.produce(name, *bytes, *age).await;
        }
    }

    async fn produce(&mut self, topic: &str, bytes: usize, age: i64) {
        let record = |value: usize| [ClientRecord::new(self.now - age, vec![0; value])];
        // No value gives a batch one byte longer than where its length takes another byte.
        let fits = |value: &usize| encode_batch(&record(*value)).unwrap().len() <= bytes;
        let value = (bytes.saturating_sub(80)..bytes).rev().find(fits).unwrap();
        let records = record(value);
        // A topic that was just created may not have its leader yet.
        while let Err(error) = self.wire.produce(topic, 0, &records).await {
            assert!(
                matches!(error, ClientError::Broker { code: 3 | 6, .. }),
                "{topic}: {error}"
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn commit(&mut self, topic: &str, position: i64) {
        let group = format!("reads-{topic}");
        self.wire.commit(&group, topic, 0, position).await.unwrap();
    }

    /// The broker makes the topic of all commits when it is first asked who coordinates a group, and takes
    /// them once that is there.
    async fn coordinate(&mut self) {
        let group = StrBytes::from_static_str("reads-expires");
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![group]);
        self.wire.call(4, &request).await.unwrap();
        while self.wire.commit("reads-expires", "expires", 0, 0).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
            self.wire.call(4, &request).await.unwrap();
        }
    }

    /// Whether the change is proved to be safe.
    async fn is_safe(&self, state: &ClusterState, topic: &str, config: &Config) -> bool {
        let config = config
            .iter()
            .map(|(key, value)| ((*key).to_owned(), value.to_string()));
        let mut desired = DesiredTopic {
            config: config.collect(),
            ..DesiredTopic::default()
        };
        desired.readers.headroom_ms = Some(HEADROOM);
        desired.readers.when_none = WhenNone::Refuse;
        let now = SystemClock::new().wall_ms();
        let verdict = plan(&self.client, state, &topic.into(), &desired, now)
            .await
            .unwrap();
        assert_eq!(verdict.readers_checked, 1, "{topic}: {}", verdict.message);
        verdict.verdict == Outcome::Applied
    }

    async fn is_safe_at(&mut self, topic: &str, position: i64, config: &Config) -> bool {
        self.commit(topic, position).await;
        let state = ClusterState::observe(&self.client, None).await.unwrap();
        assert_eq!(state.groups.incomplete, []);
        self.is_safe(&state, topic, config).await
    }

    async fn alter(&self, topic: &str, config: &Config) {
        let edit = |(key, value): &(&str, i64)| ConfigEdit {
            name: (*key).to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_string()),
        };
        let edits: Vec<ConfigEdit> = config.iter().map(edit).collect();
        self.client.alter_topic(topic, &edits, false).await.unwrap();
    }

    async fn log_starts(&self, topics: &[&str]) -> Vec<i64> {
        let partition = |topic: &&str| TopicPartition {
            topic: Arc::from(*topic),
            partition: 0,
        };
        let asked: BTreeMap<_, _> = topics
            .iter()
            .map(|topic| (partition(topic), OffsetAt::Earliest))
            .collect();
        let found = self.client.list_offsets(&asked).await;
        let start = |topic| found[&partition(topic)].clone().unwrap().unwrap().offset;
        topics.iter().map(start).collect()
    }

    /// Waits until a pass that began after this call has visited every topic. A record that is past its limit
    /// goes with the next visit of its topic: the first may be in a pass under way, the second ends the pass
    /// that began after that, and the third the one after.
    async fn pass(&mut self) {
        for _ in 0..3 {
            let end = self.log_starts(&["expires"]).await[0] + 1;
            self.produce("expires", 100, 2 * HOUR).await;
            while self.log_starts(&["expires"]).await[0] < end {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn no_reader_that_is_proved_safe_is_below_the_log_start_that_the_broker_takes() {
    if std::env::var_os("TIDEMARK_LONG").is_none() {
        return against(Release::Newest, 40).await;
    }
    against(Release::Newest, 400).await;
    against(Release::Oldest, 400).await;
}

async fn against(release: Release, topics: usize) {
    let kafka = Kafka::start_release(release, &[]);
    let mut cluster = Cluster::connect(&kafka, release).await;
    cluster.topic("expires", 1_000, &[]).await;
    cluster.alter("expires", &vec![("retention.ms", HOUR)]).await;
    cluster.coordinate().await;
    size_takes_the_segment_that_stopped_time(&mut cluster).await;
    deleted_records_hide_the_first_that_is_kept(&mut cluster).await;
    random_topics(&mut cluster, &kafka, topics).await;
    commands(kafka.bootstrap());
}

/// Group `reads-deleted` is at offset 3 of 12, where records are two hours old.
fn commands(bootstrap: &str) {
    let run = |arguments: &[&str]| {
        let output = tidemark(arguments.iter().copied())
            .env("TIDEMARK_KAFKA", bootstrap)
            .output();
        let printed = String::from_utf8(output.stdout).unwrap() + &String::from_utf8(output.stderr).unwrap();
        (output.status.code(), printed)
    };
    let plan = |setting| run(&["plan", "--topic", "deleted", "--set", setting, "--verbose"]);
    let (code, text) = plan("retention.ms=50m");
    assert_eq!(code, Some(2), "{text}");
    assert!(text.contains("is blocked (SlowReader)"), "{text}");
    assert!(
        text.contains("group reads-deleted, partition 0: committed offset 3"),
        "{text}"
    );
    let (code, text) = plan("retention.ms=30d");
    assert_eq!(code, Some(0), "{text}");
    let (code, text) = run(&["plan", "--topic", "absent", "--set", "retention.ms=1d"]);
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains("has no topic absent"), "{text}");

    let (code, text) = run(&["readers", "deleted", "-o", "json"]);
    // What follows the JSON is from standard error.
    let lags = serde_json::Deserializer::from_str(&text)
        .into_iter::<serde_json::Value>()
        .next();
    let lags = lags.and_then(Result::ok).unwrap_or_else(|| panic!("{text}"));
    assert_eq!(
        (code, lags.as_array().map(Vec::len)),
        (Some(0), Some(1)),
        "{text}"
    );
    assert_eq!(
        (&lags[0]["position"], &lags[0]["lag"]),
        (&3.into(), &9.into()),
        "{text}"
    );
    let (code, text) = run(&["readers", "deleted", "--below", "1h"]);
    assert_eq!(code, Some(2), "{text}");
}

async fn size_takes_the_segment_that_stopped_time(cluster: &mut Cluster) {
    let ages = [(3, -10 * HOUR), (9, 2 * HOUR), (3, 0)];
    let records: Vec<_> = ages
        .iter()
        .flat_map(|(count, age)| vec![(870, *age); *count])
        .collect();
    cluster.topic("future", 3 * 870, &records).await;
    let change = vec![("retention.ms", HOUR), ("retention.bytes", 10_440)];
    assert!(cluster.is_safe_at("future", 12, &change).await);
    assert!(!cluster.is_safe_at("future", 6, &change).await);
    cluster.alter("future", &change).await;
    cluster.pass().await;
    assert_eq!(cluster.log_starts(&["future"]).await, [12]);
}

async fn deleted_records_hide_the_first_that_is_kept(cluster: &mut Cluster) {
    let ages = [(1, 0), (5, 2 * HOUR), (6, 0)];
    let records: Vec<_> = ages
        .iter()
        .flat_map(|(count, age)| vec![(870, *age); *count])
        .collect();
    cluster.topic("deleted", 3 * 870, &records).await;
    let partition = DeleteRecordsPartition::default()
        .with_partition_index(0)
        .with_offset(1);
    let topic = DeleteRecordsTopic::default()
        .with_name(TopicName(StrBytes::from_static_str("deleted")))
        .with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default()
        .with_timeout_ms(10_000)
        .with_topics(vec![topic]);
    cluster.wire.call(2, &request).await.unwrap();
    let change = vec![("retention.ms", HOUR)];
    assert!(cluster.is_safe_at("deleted", 6, &change).await);
    assert!(
        !cluster.is_safe_at("deleted", 3, &change).await,
        "without need: m(t) is hidden"
    );
    // The same answer, −1, must not put a declared reader at the end of the log.
    let state = ClusterState::observe(&cluster.client, None).await.unwrap();
    for (behind_at_most_ms, position) in [(HOUR, 1), (0, 12)] {
        let name = "spark".to_owned();
        let declared = [(
            "deleted".into(),
            vec![DeclaredReader {
                name,
                behind_at_most_ms,
            }],
        )]
        .into();
        let mut state = state.clone();
        state
            .read_declared(&cluster.client, &declared, cluster.now + 1)
            .await;
        assert_eq!(
            state.declared["deleted"].as_ref().unwrap()[0].position(0).state,
            PositionState::At(position)
        );
    }
    cluster.alter("deleted", &change).await;
    cluster.pass().await;
    assert_eq!(cluster.log_starts(&["deleted"]).await, [1]);
}

/// Ages are whole hours and limits half hours, so that the time a test takes decides nothing.
async fn random_topics(cluster: &mut Cluster, kafka: &Kafka, count: usize) {
    cluster.now = SystemClock::new().wall_ms();
    let mut random = Random::seeded(seed(1));
    let mut below = |bound| random.between(0, bound);
    let (mut topics, mut in_order) = (Vec::new(), Vec::new());
    for number in 0..count {
        let name = format!("random-{number}");
        let length = 4 + below(16);
        let (ordered, future) = (below(3) > 0, below(3) == 0);
        let records = (0..length).map(|offset| {
            let hours = if ordered { length - offset } else { below(length) };
            let ahead = if future && below(6) == 0 { 60 * HOUR } else { 0 };
            (usize::try_from(100 + below(800)).unwrap(), hours * HOUR - ahead)
        });
        let records: Vec<_> = records.collect();
        cluster.topic(&name, 1_000 + below(2_000), &records).await;
        let position = below(length + 1);
        cluster.commit(&name, position).await;
        let bytes = if below(2) == 0 { -1 } else { below(length * 500) };
        let change = vec![
            ("retention.ms", below(length) * HOUR + HOUR / 2),
            ("retention.bytes", bytes),
        ];
        in_order.extend((ordered && !future).then(|| name.clone()));
        topics.push((name, position, change));
    }
    let state = ClusterState::observe(&cluster.client, None).await.unwrap();
    let mut safe = Vec::new();
    for (name, _, change) in &topics {
        safe.push(cluster.is_safe(&state, name, change).await);
    }
    for (name, _, change) in &topics {
        cluster.alter(name, change).await;
    }
    cluster.pass().await;
    let names: Vec<&str> = topics.iter().map(|(name, ..)| name.as_str()).collect();
    let starts = cluster.log_starts(&names).await;
    let (mut proved, mut lost, mut in_vain) = (0, 0, 0);
    for (((name, position, change), safe), start) in topics.iter().zip(safe).zip(starts) {
        let loses = *position < start;
        assert!(
            !(safe && loses),
            "{name} at {position}, log start {start}, under {change:?}"
        );
        if !safe && in_order.contains(name) {
            let second = kafka.base_offsets(name).into_iter().find(|base| *base > start);
            assert!(
                second.is_none_or(|second| *position < second),
                "{name} is refused beyond its first segment"
            );
        }
        proved += usize::from(safe);
        lost += usize::from(loses);
        in_vain += usize::from(!safe && !loses);
    }
    println!(
        "{:?}, {count} topics: {proved} proved safe, {lost} lost records, {in_vain} refused without need",
        cluster.release
    );
    assert!(proved > 0 && lost > 0);
}
