//! Old releases of Kafka, stand-ins for other services, quotas, and brokers that move.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::ApiKey;
use tidemark_core::contract::Outcome;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::ClusterState;
use tidemark_kafka_client::{
    ClusterClient, ClusterError, ClusterErrorKind, Connector, GroupType, KafkaClient, OffsetAt,
    TopicPartition,
};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_protocol::error_code::ErrorCode;

use crate::orders::{FIRST_NEW, HOUR, Orders};
use crate::support::kafka::{Kafka, NODE_ID, Release};
use crate::support::kcat::kcat;
use crate::support::stand_in::{ABSENT, Quirks, StandIn};
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::transactions::commit_pending;

/// No retention pass deletes anything within a test.
const NO_PASS: (&str, &str) = ("log.retention.check.interval.ms", "3600000");

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: topic.into(),
        partition,
    }
}

fn new_topic(name: &str, config: &[(&str, &str)]) -> NewTopic {
    let config = config
        .iter()
        .map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned())));
    NewTopic {
        name: name.to_owned(),
        partitions: Some(1),
        config: config.collect(),
        made_by: None,
    }
}

fn client_of(address: &str) -> KafkaClient {
    KafkaClient::new(Connector::new([address]))
}

/// Exit code and output of `tidemark LINE --kafka ADDRESS`.
pub fn run(line: &str, address: &str) -> (Option<i32>, String) {
    let output = tidemark(line.split(' ')).args(["--kafka", address]).output();
    (
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

/// `billing` has read the records that are two days old, and none of those of now.
#[track_caller]
fn time_proofs_work(address: &str) -> String {
    let (code, text) = run("readers orders", address);
    assert!(code == Some(0) && text.contains("billing"), "{text}");
    let (code, text) = run("plan --topic orders --set retention.ms=1", address);
    assert!(code == Some(2) && text.contains("SlowReader"), "{text}");
    let (code, text) = run("plan --topic orders --set retention.ms=1d", address);
    assert_eq!(code, Some(0), "{text}");
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_works_on_kafka_2_8() {
    let kafka = Kafka::start_release(Release::V2_8, &[NO_PASS]);
    let orders = everything_works(&kafka).await;
    // The broker would take the code for a time, and respond with the first record.
    let wanted = BTreeMap::from([(partition("orders", 0), OffsetAt::MaxTimestamp)]);
    let listed = orders.client.list_offsets(&wanted).await.into_values().next();
    assert!(
        matches!(&listed, Some(Err(error)) if matches!(error.kind(), ClusterErrorKind::Unsupported { wanted: 7, .. })),
        "{listed:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a release between two that are tested"]
async fn everything_works_on_kafka_3_6() {
    everything_works(&Kafka::start_release(Release::V3_6, &[NO_PASS])).await;
}

async fn everything_works(kafka: &Kafka) -> Orders {
    let orders = Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await;
    let verdict = time_proofs_work(kafka.bootstrap());
    assert!(!verdict.contains("assum"), "{verdict}");
    for line in ["topics", "plan --topic orders --set retention.bytes=1Gi"] {
        let (code, text) = run(line, kafka.bootstrap());
        assert_eq!(code, Some(0), "{text}");
    }
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    let verdict = orders.retain(&storage, 24 * HOUR).await;
    assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
    orders.commit(FIRST_NEW - 5).await;
    let verdict = orders.retain(&storage, 12 * HOUR).await;
    assert_eq!(verdict.verdict, Outcome::Refused, "{}", verdict.message);

    let client = &orders.client;
    client
        .validate_topic(&new_topic("clicks", &[]), None)
        .await
        .unwrap();
    let invalid = client
        .validate_topic(&new_topic("clicks", &[("no.such.key", "1")]), None)
        .await;
    assert_eq!(invalid.unwrap_err().code(), Some(ErrorCode::InvalidConfig));
    let id = client
        .create_topic(&new_topic("clicks", &[]), None)
        .await
        .unwrap();
    orders
        .until("the topic to have a leader", async || {
            orders.leader_of("clicks").await
        })
        .await;
    client.create_partitions("clicks", 2).await.unwrap();
    let edit = |value: &str| {
        vec![ConfigEdit {
            name: "segment.ms".to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_owned()),
        }]
    };
    let edits = BTreeMap::from([
        (Arc::from("clicks"), edit("86400000")),
        (Arc::from("orders"), edit("soon")),
    ]);
    let altered = client.alter_topics(&edits, false).await;
    assert_eq!(
        altered.values().map(Result::is_ok).collect::<Vec<_>>(),
        [true, false]
    );
    let offsets = BTreeMap::from([(partition("orders", 0), 3), (partition("clicks", 0), 0)]);
    let fetched = client.fetch_each(&offsets, 1_000).await.into_values();
    assert_eq!(
        fetched
            .map(|fetched| fetched.unwrap().batches.is_empty())
            .collect::<Vec<_>>(),
        [true, false]
    );

    // A member without a commit counts only if its group is known to be classic.
    let logs = TempDir::new("member");
    let _member = kcat(
        kafka.bootstrap(),
        ["-G", "live", "-X", "enable.auto.commit=false", "clicks"],
    )
    .spawn(logs.path());
    orders
        .until("the member to be a reader", async || {
            let state = ClusterState::observe(client, None).await.ok()?;
            (state.groups.incomplete.is_empty() && state.readers(&"clicks".into()).len() == 1).then_some(())
        })
        .await;
    let groups = client.list_groups(NODE_ID).await.unwrap();
    assert!(
        groups.iter().all(|group| group.kind == Some(GroupType::Classic)),
        "{groups:?}"
    );
    client.delete_topic(id).await.unwrap();
    orders
}

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: takes minutes"]
async fn other_services_moves_and_quotas_break_nothing() {
    let kafka = Kafka::start(&[NO_PASS, ("quota.window.num", "3")]);
    let orders = Orders::create(vec![kafka.bootstrap().to_owned()], 1, 20_000).await;
    stand_ins(&kafka).await;
    a_plan_promises_no_request_that_is_missing(&kafka);
    another_hash_and_no_describe_cluster(&kafka).await;
    dropped_connections(&kafka).await;
    tokio::join!(moves(&kafka), sizes_that_never_come(&kafka));
    large_batch(&kafka, &orders).await;
    a_hidden_offsets_topic_is_named_and_a_transaction_stops_nothing(&kafka, &orders).await;
    quota(&kafka, &orders).await;
}

fn a_plan_promises_no_request_that_is_missing(kafka: &Kafka) {
    let service = StandIn::start(kafka.bootstrap(), Quirks::warpstream());
    for (setting, words, exit_code) in [
        ("retention.ms=1d", "IncrementalAlterConfigs", 2),
        ("trim.olderThan=1d", "nothing is trimmed: the broker", 0),
    ] {
        let (code, text) = run(
            &format!("plan --topic orders --set {setting}"),
            service.bootstrap(),
        );
        assert!(code == Some(exit_code) && text.contains(words), "{code:?} {text}");
    }
    for line in ["topics", "readers orders"] {
        let (code, text) = run(line, service.bootstrap());
        assert!(
            code == Some(0) && text.contains("orders") && !text.contains(" 0 B"),
            "{text}"
        );
    }
}

async fn a_hidden_offsets_topic_is_named_and_a_transaction_stops_nothing(kafka: &Kafka, orders: &Orders) {
    let pending = async || {
        let mut wire = Client::connect(kafka.bootstrap(), "test").await.ok()?;
        commit_pending(&mut wire, "billing", "orders", FIRST_NEW + 1).await
    };
    orders.until("an open transaction", pending).await;
    let service = StandIn::start(kafka.bootstrap(), Quirks::confluent_cloud());
    let groups = BTreeSet::from([Arc::from("billing")]);
    let stable = client_of(service.bootstrap()).stable_commits(&groups).await;
    let position = &stable["billing"].as_ref().unwrap().positions[&partition("orders", 0)];
    assert_eq!(
        position.as_ref().unwrap_err().code(),
        Some(ErrorCode::UnstableOffsetCommit)
    );
    for setting in ["retention.ms=1d", "trim.olderThan=1d"] {
        let (code, text) = run(
            &format!("plan --topic orders --set {setting}"),
            service.bootstrap(),
        );
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(
            code == Some(0) && text.contains("hide __consumer_offsets"),
            "{text}"
        );
    }
}

async fn stand_ins(kafka: &Kafka) {
    for quirks in [
        Quirks::confluent_cloud(),
        Quirks::redpanda(),
        Quirks::msk_serverless(),
    ] {
        let service = StandIn::start(kafka.bootstrap(), quirks.clone());
        let verdict = time_proofs_work(service.bootstrap());
        assert!(
            quirks.added_keys.is_empty() || verdict.contains("Apache Kafka"),
            "{verdict}"
        );
        // Without `list_groups` before it, the coordinator is looked up.
        let groups = BTreeSet::from([Arc::from("billing"), Arc::from("nobody")]);
        let committed = client_of(service.bootstrap()).committed_offsets(&groups).await;
        let counts: Vec<_> = committed
            .into_values()
            .map(|positions| positions.unwrap().len())
            .collect();
        assert_eq!(counts, [1, 0]);
    }

    let old_and_denying = StandIn::start(
        kafka.bootstrap(),
        Quirks {
            denies_sizes: true,
            ..Quirks::redpanda()
        },
    );
    let client = client_of(old_and_denying.bootstrap());
    assert!(
        client
            .log_directories(NODE_ID, None)
            .await
            .unwrap_err()
            .is_denied()
    );
    let topics = client.metadata(None).await.unwrap();
    let unknown_id = client
        .delete_topic(topics["orders"].as_ref().unwrap().id)
        .await
        .unwrap_err();
    assert!(unknown_id.to_string().contains("no topic ids"), "{unknown_id}");

    let event_hubs = StandIn::start(kafka.bootstrap(), Quirks::event_hubs());
    let error = client_of(event_hubs.bootstrap())
        .alter_topic("orders", &[], true)
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("has IncrementalAlterConfigs in no version"),
        "{error}"
    );

    let slow = StandIn::start(
        kafka.bootstrap(),
        Quirks {
            empty_fetches: 2,
            ..Quirks::default()
        },
    );
    let fetched = client_of(slow.bootstrap())
        .fetch(&partition("orders", 0), 0, 1)
        .await
        .unwrap();
    assert!(!fetched.batches.is_empty());
}

async fn another_hash_and_no_describe_cluster(kafka: &Kafka) {
    let expected = client_of(kafka.bootstrap()).describe_cluster().await.unwrap();
    let mut older = Quirks::redpanda();
    older.max_versions.insert(0, (ApiKey::DescribeCluster, ABSENT));
    for quirks in [Quirks::redpanda(), older] {
        let [first, _second] = &StandIn::start_pair(kafka.bootstrap(), &quirks);
        let cluster = client_of(first.bootstrap()).describe_cluster().await.unwrap();
        assert_eq!(
            (&cluster.id, cluster.brokers.len(), cluster.may_describe),
            (&expected.id, 2, true)
        );
        time_proofs_work(first.bootstrap());
    }
}

async fn dropped_connections(kafka: &Kafka) {
    let balancer = StandIn::start(kafka.bootstrap(), Quirks::default());
    let client = client_of(balancer.bootstrap());
    for _ in 0..2 {
        client.list_groups(NODE_ID).await.unwrap();
        client.log_directories(NODE_ID, None).await.unwrap();
        client.fetch(&partition("orders", 0), 0, 1).await.unwrap();
        balancer.drop_connections();
    }
    // Nothing tells whether a write has arrived, so it is not sent again.
    let altered = client.alter_topic("orders", &[], false).await;
    assert!(
        altered.as_ref().is_err_and(ClusterError::is_unreachable),
        "{altered:?}"
    );
}

async fn sizes_that_never_come(kafka: &Kafka) {
    let quirks = Quirks {
        ignored: vec![ApiKey::DescribeLogDirs],
        ..Quirks::default()
    };
    let service = StandIn::start(kafka.bootstrap(), quirks);
    let mut options = Connector::new([service.bootstrap()]);
    options.deadline = Duration::from_secs(15);
    let client = KafkaClient::new(options);
    client.list_groups(NODE_ID).await.unwrap();
    let (sizes, groups) = tokio::join!(client.log_directories(NODE_ID, None), client.list_groups(NODE_ID));
    assert!(sizes.as_ref().is_err_and(ClusterError::is_timeout), "{sizes:?}");
    groups.unwrap();
    let requests = client.traffic().requests();
    assert_eq!(client.log_directories(NODE_ID, None).await, sizes);
    assert_eq!(client.traffic().requests(), requests);
}

/// The broker that the client knows stays connected and silent, and the bootstrap address names another.
async fn moves(kafka: &Kafka) {
    let [silent, balancer, old, new] = [(); 4].map(|()| StandIn::start(kafka.bootstrap(), Quirks::default()));
    silent.fall_silent();
    balancer.advertise(&old);
    let mut options = Connector::new([silent.bootstrap(); 3]);
    options.bootstrap.push(balancer.bootstrap().to_owned());
    let client = KafkaClient::new(options);
    client.list_groups(NODE_ID).await.unwrap();
    old.fall_silent();
    balancer.advertise(&new);
    let state = ClusterState::observe(&client, None).await.unwrap();
    assert_eq!(state.groups.incomplete, []);
    assert!(
        new.bootstrap()
            .ends_with(&format!(":{}", state.cluster.brokers[0].port))
    );
}

async fn large_batch(kafka: &Kafka, orders: &Orders) {
    const BYTES: usize = 12 << 20;
    orders
        .client
        .create_topic(&new_topic("large", &[("max.message.bytes", "20000000")]), None)
        .await
        .unwrap();
    let record = [ClientRecord::new(SystemClock::new().wall_ms(), vec![0; BYTES])];
    orders
        .until("the topic to have a leader", async || {
            orders.leader_of("large").await
        })
        .await;
    let produce = async || {
        Client::connect(kafka.bootstrap(), "test")
            .await
            .ok()?
            .produce("large", 0, &record)
            .await
            .ok()
    };
    orders.until("the batch to be taken", produce).await;
    let fetched = orders
        .client
        .fetch(&partition("large", 0), 0, 1_000)
        .await
        .unwrap();
    assert!(fetched.batches.len() > BYTES);
}

/// Fetches until the broker has withheld records; each call brings its batches all the same.
async fn quota(kafka: &Kafka, orders: &Orders) {
    let limit = "--alter --entity-type clients --entity-name tidemark --add-config consumer_byte_rate=50000";
    kafka.configs(limit.split(' '));
    let client = client_of(kafka.bootstrap());
    let traffic = client.traffic();
    let is_throttled = async || {
        let before = traffic.fetches();
        let first = partition("orders", 0);
        for fetched in futures::future::join_all((0..8).map(|offset| client.fetch(&first, offset, 1))).await {
            assert!(!fetched.unwrap().batches.is_empty());
        }
        (traffic.fetches() - before > 8).then_some(())
    };
    orders.until("the quota to hold a fetch up", is_throttled).await;
    time_proofs_work(kafka.bootstrap());
}
