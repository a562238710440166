//! What one client can make a running engine hold: memory below a limit of 1 GiB, files below the limit of
//! the process.
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, DescribeGroupsRequest, GroupId, MetadataRequest,
    OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
};
use rustix::process::{Resource, getrlimit, setrlimit};
use tidemark_broker::apis::{text, topic_name};
use tidemark_broker::broker::Broker;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::record::batch::{BatchHeader, attributes, encode};
use tidemark_log::record::compression::{Codec, compress};
use tidemark_log::record::records::RecordWriter;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_protocol::creator::Creator;

use crate::scene::{Desired, Scene};
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};
use crate::support::wait::eventually;

/// Only a hang takes so long.
const DEADLINE: Duration = Duration::from_secs(300);

/// Many machines start a process with 1,024 files, fewer than the connections of a test.
fn allow_many_files() {
    let mut files = getrlimit(Resource::Nofile);
    files.current = files.maximum;
    setrlimit(Resource::Nofile, files).unwrap();
}

/// The most memory that the process has had so far.
fn peak_mib(engine: &mut Tidemark) -> u64 {
    let pid = engine.process().pid();
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
}

fn topic(name: &str, partitions: i32, settings: &[(&str, &str)]) -> CreatableTopic {
    let configs = settings.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(text(*key))
            .with_value(Some(text(*value)))
    });
    CreatableTopic::default()
        .with_name(topic_name(name))
        .with_num_partitions(partitions)
        .with_replication_factor(1)
        .with_configs(configs.collect())
}

async fn create(client: &mut Client, topics: Vec<CreatableTopic>) {
    let request = CreateTopicsRequest::default()
        .with_topics(topics)
        .with_timeout_ms(30_000);
    for topic in client.call(5, &request).await.unwrap().topics {
        assert_eq!(topic.error_code, 0, "{:?}", topic.error_message);
    }
}

async fn commit(client: &mut Client, group: &str, topic: &str, partitions: i32, metadata: &str) {
    let positions = (0..partitions).map(|partition| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(0)
            .with_committed_metadata(Some(text(metadata)))
    });
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(positions.collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    let answer = client.call(7, &request).await.unwrap();
    assert!(
        answer.topics[0]
            .partitions
            .iter()
            .all(|partition| partition.error_code == 0)
    );
}

/// A few thousand bytes that decompress to 30 MB.
fn bomb() -> Bytes {
    batch(Codec::Zstd, 30 << 20, -1)
}

/// The first batch of a producer, with one record of so many zeros.
fn batch(codec: Codec, bytes: usize, producer_id: i64) -> Bytes {
    let mut writer = RecordWriter::default();
    writer.push(0, Some(b"key"), Some(&vec![0; bytes]), 0, &[]);
    let now = SystemClock::new().wall_ms();
    let header = BatchHeader {
        base_offset: 0,
        size: 0,
        leader_epoch: -1,
        magic: 2,
        crc: 0,
        attributes: attributes(codec, false, false, false),
        last_offset_delta: 0,
        base_timestamp: now,
        max_timestamp: now,
        producer_id,
        producer_epoch: -i16::from(producer_id < 0),
        base_sequence: -i32::from(producer_id < 0),
        record_count: 1,
    };
    let packed = compress(codec, &writer.into_bytes(), None).unwrap();
    encode(&header, &packed).into()
}

fn produce(topic: &str, records: Bytes) -> ProduceRequest {
    let data = PartitionProduceData::default()
        .with_index(0)
        .with_records(Some(records));
    let data = TopicProduceData::default()
        .with_name(topic_name(topic))
        .with_partition_data(vec![data]);
    ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![data])
}

#[tokio::test]
async fn short_requests_for_long_answers_stay_within_the_memory_there_is() {
    /// The limit configured for the engine, less what a development build and its allocator need more.
    const MOST_MIB: u64 = 600;
    let home = TempDir::new("long-answers");
    let mut engine = Tidemark::engine(home.path(), &["--memory", "1Gi"]);
    let mut client = Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    let topics = vec![
        topic("wide", 500, &[]),
        topic("packed", 1, &[("compression.type", "gzip")]),
    ];
    create(&mut client, topics).await;
    commit(&mut client, "g", "wide", 200, &"m".repeat(4_000)).await;

    let same = MetadataRequestTopic::default().with_name(Some(topic_name("wide")));
    let request = MetadataRequest::default().with_topics(Some(vec![same; 10_000]));
    let answer = client.call(9, &request).await.unwrap();
    let partitions: Vec<usize> = answer.topics.iter().map(|topic| topic.partitions.len()).collect();
    assert_eq!(partitions, [500], "as in Kafka, equal names are answered once");
    assert!(
        peak_mib(&mut engine) < MOST_MIB,
        "Metadata: {}",
        peak_mib(&mut engine)
    );

    let same = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text("g")))
        .with_topics(None);
    let request = OffsetFetchRequest::default().with_groups(vec![same; 2_000]);
    let answer = client.call(8, &request).await.unwrap();
    assert_eq!(answer.groups.len(), 1);
    assert_eq!(answer.groups[0].topics[0].partitions.len(), 200);
    assert!(
        peak_mib(&mut engine) < MOST_MIB,
        "OffsetFetch: {}",
        peak_mib(&mut engine)
    );

    let request = DescribeGroupsRequest::default().with_groups(vec![GroupId(text("g")); 50_000]);
    assert_eq!(client.call(5, &request).await.unwrap().groups.len(), 1);
    let same = DescribeConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text("wide"))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default()
        .with_include_synonyms(true)
        .with_include_documentation(true)
        .with_resources(vec![same; 50_000]);
    assert_eq!(client.call(4, &request).await.unwrap().results.len(), 1);
    assert!(
        peak_mib(&mut engine) < MOST_MIB,
        "Describe: {}",
        peak_mib(&mut engine)
    );

    // Names that differ are each answered, and only the first ones with all their settings.
    let new = (0..60_000).map(|number| topic(&format!("new-{number}"), 1, &[]));
    let request = CreateTopicsRequest::default()
        .with_validate_only(true)
        .with_topics(new.collect());
    let answer = client.call(5, &request).await.unwrap();
    assert_eq!(answer.topics.len(), 60_000);
    assert!(answer.topics.iter().all(|topic| topic.error_code == 0));
    assert!(answer.topics[0].configs.is_some() && answer.topics[59_999].configs.is_none());
    assert!(
        peak_mib(&mut engine) < MOST_MIB,
        "CreateTopics: {}",
        peak_mib(&mut engine)
    );

    let bomb = bomb();
    assert!(bomb.len() < 8_000, "{}", bomb.len());
    let bombs = (0..8).map(|_| async {
        let mut client = Client::connect(engine.bootstrap(), "bomber").await.unwrap();
        let answer = client.call(9, &produce("packed", bomb.clone())).await.unwrap();
        answer.responses[0].partition_responses[0].error_code
    });
    assert_eq!(
        futures::future::join_all(bombs).await,
        [0; 8],
        "they are valid records"
    );
    assert!(
        peak_mib(&mut engine) < MOST_MIB,
        "bombs: {}",
        peak_mib(&mut engine)
    );
}

/// Half of a frame costs no more than a few KiB, however many there are.
#[tokio::test]
async fn half_frames_are_not_kept_without_room_for_them() {
    allow_many_files();
    let home = TempDir::new("half-frames");
    let mut engine = Tidemark::engine(home.path(), &["--memory", "1Gi"]);
    let mut client = Client::connect(engine.bootstrap(), "honest").await.unwrap();
    create(&mut client, vec![topic("t", 1, &[])]).await;
    let before = peak_mib(&mut engine);
    let mut frame = 60_000_u32.to_be_bytes().to_vec();
    frame.extend([0, 0, 0, 9, 0, 0, 0, 1, 0xff, 0xff]);
    frame.resize(59_000, 0);
    let held: Vec<TcpStream> = (0..3_000)
        .map(|_| {
            let mut connection = TcpStream::connect(engine.bootstrap()).unwrap();
            connection.set_nonblocking(true).unwrap();
            // What the engine does not take stays in the kernel's buffers.
            let _ = connection.write(&frame);
            connection
        })
        .collect();
    let now = SystemClock::new().wall_ms();
    let record = ClientRecord::new(now, "value");
    let records = [record];
    let served = client.produce("t", 0, &records);
    let served = tokio::time::timeout(DEADLINE, served).await;
    served.expect("an honest client is not served").unwrap();
    let grown = peak_mib(&mut engine) - before;
    assert!(grown < 100, "{grown} MiB for {} half frames", held.len());
}

#[tokio::test]
async fn one_byte_after_a_large_request_does_not_keep_its_buffer() {
    let home = TempDir::new("kept-buffers");
    let mut engine = Tidemark::engine(home.path(), &["--memory", "1Gi"]);
    let request = produce("unknown", vec![1; 16 << 20].into());
    let before = peak_mib(&mut engine);
    let mut connections = Vec::new();
    for _ in 0..40 {
        let mut connection = tokio::net::TcpStream::connect(engine.bootstrap()).await.unwrap();
        Client::new(&mut connection, "greedy")
            .call(9, &request)
            .await
            .unwrap();
        tokio::io::AsyncWriteExt::write_u8(&mut connection, 0)
            .await
            .unwrap();
        connections.push(connection);
    }
    let grown = peak_mib(&mut engine) - before;
    assert!(grown < 300, "{grown} MiB for {} bytes", connections.len());
}

/// With 1,024 files at the most, as many connections as can be had and ever new segments, partitions go on
/// taking records.
#[tokio::test]
async fn partitions_take_records_however_few_files_a_process_may_have() {
    const PARTITIONS: i32 = 60;
    allow_many_files();
    let home = TempDir::new("few-files");
    let limited = r#"ulimit -Sn 256 && ulimit -Hn 1024 && exec "$0" "$@""#;
    let program = Start::new("tidemark", "sh").args(["-c", limited, binary(), "engine"]);
    let mut engine = Tidemark::engine_by(program, home.path(), &["--check-interval", "1s"]);
    let mut client = Client::connect(engine.bootstrap(), "writer").await.unwrap();
    create(&mut client, vec![topic("t", PARTITIONS, &[("segment.ms", "1")])]).await;
    let connections: Vec<TcpStream> = (0..1_100)
        .filter_map(|_| TcpStream::connect(engine.bootstrap()).ok())
        .collect();
    let now = SystemClock::new().wall_ms();
    for round in 0..20 {
        for partition in 0..PARTITIONS {
            // Each one is further than segment.ms from the one before it.
            let record = ClientRecord::new(now + 10 * round, "value");
            let offset = client.produce("t", partition, &[record]).await.unwrap();
            assert_eq!(offset, round);
        }
    }
    engine.pass();
    for partition in 0..PARTITIONS {
        let record = ClientRecord::new(now + 1_000, "value");
        assert_eq!(client.produce("t", partition, &[record]).await.unwrap(), 20);
    }
    assert_eq!(engine.http("GET", "/readyz", None).status, 200);
    drop(connections);
    eventually("a new client to be let in", DEADLINE, || {
        let mut connection = TcpStream::connect(engine.bootstrap()).map_err(|error| error.to_string())?;
        let ask = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
        connection.write_all(&ask).map_err(|error| error.to_string())?;
        let mut length = [0; 4];
        std::io::Read::read_exact(&mut connection, &mut length).map_err(|error| error.to_string())
    });
    assert!(engine.stop().success());
}

/// An idle connection is not kept, and there are places for others meanwhile.
#[test]
fn idle_connections_do_not_close_the_control_api() {
    allow_many_files();
    let home = TempDir::new("idle-control");
    let engine = Tidemark::engine(home.path(), &[]);
    let idle: Vec<TcpStream> = (0..500)
        .filter_map(|number| {
            let mut connection = TcpStream::connect(engine.control()).ok()?;
            if number % 2 == 0 {
                let _ = connection.write_all(b"GET /healthz HTTP/1.1\r\nx-slow: ");
            }
            Some(connection)
        })
        .collect();
    eventually("a probe to be answered", DEADLINE, || {
        let reply = crate::support::tidemark::request(engine.control(), "GET", "/readyz", None, None);
        let reply = reply.map_err(|error| error.to_string())?;
        (reply.status == 200).then_some(()).ok_or(reply.body)
    });
    drop(idle);
}

/// An address is refused while there are partitions left for clients elsewhere, over a restart too; declared
/// topics have theirs always.
#[tokio::test(flavor = "multi_thread")]
async fn one_address_leaves_partitions_for_the_others() {
    let mut scene = Scene::with(|config| config.max_partitions = 80).await;
    let mut made = 0;
    let refusal = loop {
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic(&format!("greedy{made}"), 1, &[])])
            .with_timeout_ms(30_000);
        let answer = scene.kafka.call(5, &request).await.unwrap().topics.remove(0);
        if answer.error_code != 0 {
            break answer.error_message.unwrap();
        }
        made += 1;
    };
    // One address gets 45 of the 60 partitions that all clients share.
    assert_eq!(made, 45);
    assert!(refusal.contains("127.0.0.1, which created 45"), "{refusal}");
    scene.restart(|_| {}).await;
    let new = |name: &str, address: &str, partitions| NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        config: Vec::new(),
        made_by: Some(Creator::Address(address.parse().unwrap())),
    };
    let again = new("again", "127.0.0.1", 1);
    assert!(
        scene
            .engine
            .broker()
            .unwrap()
            .create_topic(again, false)
            .await
            .is_err()
    );
    let other = new("other", "192.0.2.1", 3);
    scene
        .engine
        .broker()
        .unwrap()
        .create_topic(other, false)
        .await
        .unwrap();
    let other = Some(Creator::Address("192.0.2.1".parse().unwrap()));
    assert!(
        scene
            .engine
            .broker()
            .unwrap()
            .create_partitions("other", 15, other.clone(), false)
            .await
            .is_err()
    );
    scene
        .engine
        .broker()
        .unwrap()
        .create_partitions("other", 5, other, false)
        .await
        .unwrap();
    scene.apply("declared", &Desired::new().partitions(30)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_principal_leaves_partitions_for_the_others_over_a_restart() {
    let create = async |scene: &Scene, user: &str, partitions: i32| {
        let topic = NewTopic {
            name: format!("{user}-{partitions}"),
            partitions: Some(partitions),
            config: Vec::new(),
            made_by: Some(Creator::Principal(format!("User:{user}"))),
        };
        scene.engine.broker().unwrap().create_topic(topic, false).await
    };
    let mut scene = Scene::with(|config| config.max_partitions = 16).await;
    create(&scene, "greedy", 9).await.unwrap();
    scene.restart(|_| {}).await;
    let refusal = format!("{:?}", create(&scene, "greedy", 1).await.unwrap_err());
    assert!(refusal.contains("User:greedy, which created 9"), "{refusal}");
    create(&scene, "honest", 2).await.unwrap();
}

#[tokio::test]
async fn the_work_and_the_answer_of_a_produce_request_are_bounded() {
    const REQUEST_TIMED_OUT: i16 = 7;
    let home = TempDir::new("costly-produce");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut client = Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    create(&mut client, vec![topic("t", 1, &[])]).await;
    let mut repeated = async |records, times| {
        let mut request = produce("t", records);
        let partitions = &mut request.topic_data[0].partition_data;
        partitions.resize(times, partitions[0].clone());
        client
            .call(9, &request)
            .await
            .unwrap()
            .responses
            .remove(0)
            .partition_responses
    };

    let answers = repeated(bomb(), 20).await;
    assert_eq!(answers[0].error_code, 0);
    assert!(
        answers[1..]
            .iter()
            .all(|answer| answer.error_code == REQUEST_TIMED_OUT)
    );

    let future = vec![ClientRecord::new(i64::MAX / 2, ""); 100];
    let answers = repeated(tidemark_protocol::client::encode_batch(&future).unwrap(), 2_000).await;
    let (first, last) = (&answers[0], &answers[1_999]);
    assert_eq!((first.record_errors.len(), last.record_errors.len()), (100, 0));
    assert_eq!(first.error_code, last.error_code);
}

#[test]
fn a_request_without_its_body_is_not_waited_for() {
    let home = TempDir::new("no-body");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut connection = TcpStream::connect(engine.control()).unwrap();
    connection.set_read_timeout(Some(DEADLINE)).unwrap();
    let head = "PUT /v1/topics/t HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n";
    connection.write_all(head.as_bytes()).unwrap();
    let answer = std::io::read_to_string(connection).unwrap();
    assert!(answer.contains("body did not arrive"), "{answer}");
}

#[tokio::test]
async fn producer_ids_on_one_topic_do_not_end_idempotence_on_another() {
    let home = TempDir::new("producer-ids");
    let engine = Tidemark::engine(home.path(), &["--memory", "128Mi"]);
    let mut client = Client::connect(engine.bootstrap(), "greedy").await.unwrap();
    let names = [
        "junk-1", "junk-2", "junk-3", "junk-4", "junk-5", "junk-6", "orders",
    ];
    create(&mut client, names.map(|name| topic(name, 1, &[])).into()).await;
    let mut offset_of = async |topic, ids: std::ops::Range<i64>| {
        let mut request = produce(topic, Bytes::new());
        let of = |id| PartitionProduceData::default().with_records(Some(batch(Codec::None, 1, id)));
        request.topic_data[0].partition_data = ids.map(of).collect();
        let answer = client.call(9, &request).await.unwrap();
        let answer = &answer.responses[0].partition_responses[0];
        assert_eq!(answer.error_code, 0, "{answer:?}");
        answer.base_offset
    };
    for first in [0, 10_000, 20_000] {
        offset_of("junk-1", first..first + 10_000).await;
    }
    for (junk, count) in names[1..6].iter().zip([4_000, 500, 100, 100, 100]) {
        offset_of(junk, 0..count).await;
    }
    assert_eq!(offset_of("orders", 0..20).await, 0);
    assert_eq!(offset_of("orders", 0..1).await, 0, "a retry is a duplicate");
    assert_eq!(
        offset_of("junk-1", 0..1).await,
        30_000,
        "the oldest id is forgotten"
    );
}

/// The figures to compare with the pod's grace period are printed.
#[test]
fn an_engine_with_many_partitions_stops_cleanly() {
    let topics = if std::env::var_os("TIDEMARK_LONG").is_some() {
        98
    } else {
        1
    };
    let home = TempDir::new("many-partitions");
    let mut engine = Tidemark::engine(home.path(), &[]);
    for number in 0..topics {
        let owner =
            serde_json::json!({"uid": format!("{number}"), "namespace": "n", "name": format!("t{number}")});
        let body = serde_json::json!({"owner": owner, "partitions": 1_000}).to_string();
        let path = format!("/v1/topics/t{number}");
        let reply =
            crate::support::tidemark::request(engine.control(), "PUT", &path, None, Some(&body)).unwrap();
        assert_eq!(reply.status, 200, "{}", reply.body);
    }
    let began = std::time::Instant::now();
    engine.stop();
    println!("{topics},000 partitions stopped in {:?}", began.elapsed());
    assert!(
        home.join("data/logs")
            .join(tidemark_log::fs::names::CLEAN_SHUTDOWN)
            .exists()
    );
}
