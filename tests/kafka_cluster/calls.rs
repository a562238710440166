//! Every call of the client against one broker.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tidemark_core::contract::ReaderKind;
use tidemark_kafka::ClusterState;
use tidemark_kafka_client::{
    ClusterClient, ClusterError, Connector, GroupType, KafkaClient, OffsetAt, TopicPartition,
};
use tidemark_log::record::batch;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource, ConfigSource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_protocol::error_code::ErrorCode;

use crate::managing::append;
use crate::support::kafka::{CLUSTER_ID, CONSOLE_CONSUMER, Kafka, NODE_ID, tool_on};
use crate::support::process::ProcessGuard;
use crate::support::temp::TempDir;
use crate::support::wait::TIMEOUT;

/// Between two polls of groups that are still joining.
const PAUSE: Duration = Duration::from_millis(200);

/// The time of the first record, ms, a minute ago; each next one is a second younger.
fn first() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    i64::try_from(now.as_millis()).unwrap() - 60_000
}

fn name(name: &str) -> Arc<str> {
    Arc::from(name)
}

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: name(topic),
        partition,
    }
}

fn code<T>(answer: &Result<T, ClusterError>) -> Option<ErrorCode> {
    answer.as_ref().err().and_then(ClusterError::code)
}

/// A console consumer of `orders`, in the group that is named like its protocol.
fn consumer(kafka: &Kafka, logs: &TempDir, protocol: &str) -> ProcessGuard {
    tool_on(kafka.bootstrap(), CONSOLE_CONSUMER)
        .named(protocol)
        .args(["--topic", "orders", "--group", protocol])
        .args(["--command-property", &format!("group.protocol={protocol}")])
        .spawn(logs.path())
}

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn every_call_answers_as_the_broker_does() {
    let mut kafka = Kafka::start(&[("log.retention.ms", "86400000")]);
    let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
    let id = topics(&client).await;
    records(&kafka, &client).await;
    let logs = TempDir::new("consumers");
    let _members = ["classic", "consumer"].map(|protocol| consumer(&kafka, &logs, protocol));
    let _sharing = tool_on(
        kafka.bootstrap(),
        "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    )
    .named("share")
    .args(["--topic", "orders", "--group", "share"])
    .spawn(logs.path());
    settings(&client).await;
    groups(&kafka, &client).await;
    reads_name_the_leader_epoch(&mut kafka).await;

    client.delete_topic(id).await.unwrap();
    assert_eq!(
        code(&client.delete_topic(id).await),
        Some(ErrorCode::UnknownTopicId)
    );
}

/// After a restart the same broker leads in a later epoch, and refuses each read that names the former one.
async fn reads_name_the_leader_epoch(kafka: &mut Kafka) {
    let (topics, orders) = (BTreeSet::from([name("orders")]), partition("orders", 0));
    let epoch = async |client: &KafkaClient| {
        let found = client.metadata(Some(&topics)).await.ok()?.remove("orders")?;
        Some(found.ok()?.term(0)?.epoch)
    };
    let clients = [(); 4].map(|()| KafkaClient::new(Connector::new([kafka.bootstrap()])));
    let mut former = None;
    for client in &clients {
        former = epoch(client).await;
    }
    kafka.stop();
    kafka.start_again();
    let (latest, until) = (
        [(orders.clone(), OffsetAt::Latest)].into(),
        Instant::now() + TIMEOUT,
    );
    while epoch(&clients[3]).await <= former || clients[3].list_offsets(&latest).await[&orders].is_err() {
        assert!(Instant::now() < until, "no later epoch than {former:?}");
        tokio::time::sleep(PAUSE).await;
    }
    for (call, client) in clients[..3].iter().enumerate() {
        // This connects again, and learns no leader.
        client.describe_cluster().await.unwrap();
        let before = client.traffic().requests();
        match call {
            0 => assert!(client.list_offsets(&latest).await[&orders].is_ok()),
            1 => assert!(client.epoch_ends(&[(orders.clone(), 0)].into()).await[&orders].is_ok()),
            _ => assert!(client.fetch(&orders, 0, 1_000).await.is_ok()),
        }
        // The refused read, the metadata, and the read again.
        assert_eq!(client.traffic().requests() - before, 3, "call {call}");
    }
}

async fn topics(client: &KafkaClient) -> uuid::Uuid {
    let cluster = client.describe_cluster().await.unwrap();
    assert_eq!(
        (cluster.id.as_str(), cluster.controller),
        (CLUSTER_ID, Some(NODE_ID))
    );
    assert_eq!(cluster.brokers.len(), 1);
    assert!(cluster.may_describe);

    let topic = NewTopic {
        name: "orders".to_owned(),
        partitions: Some(1),
        made_by: None,
        config: vec![("segment.bytes".to_owned(), Some("1048576".to_owned()))],
    };
    let id = client.create_topic(&topic, Some(1)).await.unwrap();
    let again = client.create_topic(&topic, None).await;
    assert_eq!(code(&again), Some(ErrorCode::TopicAlreadyExists));
    assert!(again.unwrap_err().to_string().contains("orders"));
    client.create_partitions("orders", 2).await.unwrap();
    let fewer = client.create_partitions("orders", 1).await;
    assert_eq!(code(&fewer), Some(ErrorCode::InvalidPartitions));

    let asked = BTreeSet::from([name("orders"), name("absent")]);
    let deadline = Instant::now() + TIMEOUT;
    // Brokers learn of a change a moment after the controller has taken it.
    let found = loop {
        let found = client.metadata(Some(&asked)).await.unwrap();
        let orders = found[&name("orders")].as_ref();
        if orders.is_ok_and(|orders| orders.partitions.len() == 2) {
            break found;
        }
        assert!(Instant::now() < deadline, "{found:?}");
        tokio::time::sleep(PAUSE).await;
    };
    assert_eq!(
        code(&found[&name("absent")]),
        Some(ErrorCode::UnknownTopicOrPartition)
    );
    let orders = found[&name("orders")].as_ref().unwrap();
    assert_eq!((orders.id, orders.internal), (id, false));
    let first = &orders.partitions[&0];
    assert_eq!(
        (&first.leader, &first.replicas, &first.in_sync),
        (&Ok(NODE_ID), &vec![NODE_ID], &vec![NODE_ID])
    );
    assert!(client.metadata(None).await.unwrap().contains_key(&name("orders")));
    id
}

async fn records(kafka: &Kafka, client: &KafkaClient) {
    let first = first();
    for number in 0..10 {
        let record = [ClientRecord::new(first + number * 1000, vec![b'v'; 1000])];
        append(kafka.bootstrap(), "orders", &record).await;
    }
    let orders = partition("orders", 0);
    for (at, offset) in [
        (OffsetAt::Earliest, Some(0)),
        (OffsetAt::EarliestLocal, Some(0)),
        (OffsetAt::Latest, Some(10)),
        (OffsetAt::Time(first + 2500), Some(3)),
        // Kafka's −1: no record is that young.
        (OffsetAt::Time(first + 10_000), None),
    ] {
        let asked = BTreeMap::from([(orders.clone(), at), (partition("absent", 0), at)]);
        let found = client.list_offsets(&asked).await;
        let listed = found[&orders].as_ref().unwrap();
        assert_eq!(listed.map(|listed| listed.offset), offset, "{at:?}");
        let absent = code(&found[&partition("absent", 0)]);
        assert_eq!(absent, Some(ErrorCode::UnknownTopicOrPartition));
    }
    let negative = BTreeMap::from([(orders.clone(), OffsetAt::Time(-2))]);
    assert_eq!(
        code(&client.list_offsets(&negative).await[&orders]),
        Some(ErrorCode::InvalidTimestamp)
    );

    // At least one batch comes, whatever is allowed.
    let fetched = client.fetch(&orders, 7, 1).await.unwrap();
    let offsets = |bytes: &[u8]| -> Vec<i64> {
        let whole = batch::batches(bytes).map_while(Result::ok);
        whole.map(|batch| batch.header.base_offset).collect()
    };
    assert_eq!(offsets(&fetched.batches), [7]);
    assert_eq!((fetched.log_start, fetched.high_watermark), (0, 10));
    let fetched = client.fetch(&orders, 7, 1 << 20).await.unwrap();
    assert_eq!(offsets(&fetched.batches), [7, 8, 9]);
    assert!(
        client
            .fetch(&orders, 10, 1 << 20)
            .await
            .unwrap()
            .batches
            .is_empty()
    );
    let beyond = client.fetch(&orders, 11, 1 << 20).await;
    assert_eq!(code(&beyond), Some(ErrorCode::OffsetOutOfRange));

    let only = BTreeMap::from([(name("orders"), vec![0])]);
    for topics in [None, Some(&only)] {
        let directories = client.log_directories(NODE_ID, topics).await.unwrap();
        let replicas: Vec<_> = directories.into_values().flat_map(Result::unwrap).collect();
        let replica = replicas
            .iter()
            .find(|replica| replica.partition == orders)
            .unwrap();
        assert!(
            (10_000..12_000).contains(&replica.bytes) && !replica.future,
            "{replica:?}"
        );
    }
}

async fn settings(client: &KafkaClient) {
    let resources = [ConfigResource::Topic("orders".to_owned()), ConfigResource::Broker];
    let edit = |value: &str| ConfigEdit {
        name: "retention.ms".to_owned(),
        operation: ConfigOperation::Set,
        value: Some(value.to_owned()),
    };
    client.alter_topic("orders", &[edit("1000")], true).await.unwrap();
    let refused = client.alter_topic("orders", &[edit("many")], true).await;
    assert_eq!(code(&refused), Some(ErrorCode::InvalidConfig));
    for (change, value, source) in [
        (None, "86400000", ConfigSource::StaticBroker),
        (Some(edit("7000000")), "7000000", ConfigSource::DynamicTopic),
    ] {
        if let Some(change) = change {
            client.alter_topic("orders", &[change], false).await.unwrap();
        }
        let keys = ["retention.ms", "log.retention.check.interval.ms"];
        let deadline = Instant::now() + TIMEOUT;
        // The broker learns of a change a little after the controller has confirmed it.
        let found = loop {
            let found = client.settings(NODE_ID, &resources, &keys).await.unwrap();
            if found[0].as_ref().unwrap()[0].source == Some(source) || Instant::now() > deadline {
                break found;
            }
            tokio::time::sleep(PAUSE).await;
        };
        let topic = found[0].as_ref().unwrap();
        assert_eq!(topic.len(), 1);
        assert_eq!(
            (topic[0].value.as_deref(), topic[0].source),
            (Some(value), Some(source))
        );
        let broker = found[1].as_ref().unwrap();
        assert_eq!(broker[0].value.as_deref(), Some("1000"));
    }
    let absent = [ConfigResource::Topic("absent".to_owned())];
    let absent = client.settings(NODE_ID, &absent, &[]).await.unwrap();
    assert_eq!(code(&absent[0]), Some(ErrorCode::UnknownTopicOrPartition));
}

async fn groups(kafka: &Kafka, client: &KafkaClient) {
    let mut committer = Client::connect(kafka.bootstrap(), "committer").await.unwrap();
    let deadline = Instant::now() + TIMEOUT;
    // The first group makes Kafka create the topic of its coordinators.
    while let Err(error) = committer.commit("only-commits", "orders", 0, 4).await {
        assert!(Instant::now() < deadline, "{error}");
        tokio::time::sleep(PAUSE).await;
    }
    let expected = BTreeMap::from([
        (name("classic"), GroupType::Classic),
        (name("consumer"), GroupType::Consumer),
        (name("only-commits"), GroupType::Classic),
        (name("share"), GroupType::Share),
    ]);
    let both = BTreeSet::from([partition("orders", 0), partition("orders", 1)]);
    loop {
        let listed = client.list_groups(NODE_ID).await.unwrap();
        let listed: BTreeMap<_, _> = listed
            .into_iter()
            .filter_map(|group| Some((group.id, group.kind?)))
            .collect();
        let described = client.describe_groups(&listed).await;
        let assigned: BTreeSet<_> = described
            .iter()
            .filter(|(_, group)| {
                let members = group.iter().flat_map(|group| &group.members);
                members
                    .flat_map(|member| member.assigned.clone())
                    .collect::<BTreeSet<_>>()
                    == both
            })
            .map(|(group, _)| &**group)
            .collect();
        if listed == expected && assigned == BTreeSet::from(["classic", "consumer", "share"]) {
            break;
        }
        assert!(Instant::now() < deadline, "{described:#?}");
        tokio::time::sleep(PAUSE).await;
    }
    let gone = BTreeMap::from([
        (name("gone"), GroupType::Classic),
        (name("gone-too"), GroupType::Consumer),
        (name("gone-as-well"), GroupType::Share),
        (name("gone-at-last"), GroupType::Streams),
    ]);
    for (group, described) in client.describe_groups(&gone).await {
        assert_eq!(code(&described), Some(ErrorCode::GroupIdNotFound), "{group}");
    }

    let asked = BTreeSet::from([name("only-commits"), name("share"), name("gone")]);
    let committed = client.committed_offsets(&asked).await;
    let position = BTreeMap::from([(partition("orders", 0), Ok(Some(4)))]);
    assert_eq!(committed[&name("only-commits")], Ok(position));
    assert_eq!(committed[&name("share")], Ok(BTreeMap::new()));
    assert_eq!(committed[&name("gone")], Ok(BTreeMap::new()));
    // A share group that has read nothing yet has no position.
    let asked = BTreeSet::from([name("share")]);
    let position = loop {
        let record = ClientRecord::new(first(), vec![b'v']);
        committer.produce("orders", 0, &[record]).await.unwrap();
        let shared = client.share_group_progress(&asked).await;
        let shared = &shared[&name("share")].as_ref().unwrap().positions;
        if let Some(Ok(Some(position))) = shared.get(&partition("orders", 0)) {
            break *position;
        }
        assert!(Instant::now() < deadline, "{shared:?}");
        tokio::time::sleep(PAUSE).await;
    };
    assert!(position >= 10, "it began at {position}, not at the end");
    let state = ClusterState::observe(client, None).await.unwrap();
    let readers = state.readers(&name("orders"));
    let kinds: BTreeMap<&str, ReaderKind> = readers
        .iter()
        .map(|reader| (&*reader.name, reader.kind))
        .collect();
    assert_eq!(
        (kinds.get("share"), kinds.get("classic")),
        (Some(&ReaderKind::Share), Some(&ReaderKind::Group))
    );
}
