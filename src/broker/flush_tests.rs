//! Produce requests and the flushes that they wait for. The disk stalls, so the tests count rounds and not time.
use std::net::SocketAddr;
use std::sync::Arc;

use kafka_protocol::messages::ApiVersionsRequest;
use tidemark_core::settings::TopicSettings;
use tidemark_log::fs::faulty_files::{Effect, Fault, Operation};
use tidemark_log::open_log::Durability;
use tidemark_log::partition::PartitionLog;
use tidemark_protocol::client::Client;
use tidemark_protocol::error_code::ErrorCode;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::broker::ServedTopic;
use crate::limits::Limits;
use crate::pipelining_tests::{VERSION, frame_of, next_response};
use crate::test_broker::TestBroker;
use crate::test_requests::{Ask, batch, codes, produce, produce_request, sizes, until};

fn log(topic: &ServedTopic, partition: i32) -> &Arc<PartitionLog> {
    topic.partition(partition).unwrap().log().unwrap()
}

/// Sends a request with one record of `bytes`.
async fn send(stream: &mut TcpStream, topic: &ServedTopic, partition: i32, acks: i16, bytes: usize) {
    let request = produce_request(topic, VERSION, acks, vec![(partition, batch(1, bytes))]);
    stream.write_all(&frame_of(&request).await).await.unwrap();
}

/// Gives each partition one record of 600 bytes, and so its leader epoch.
async fn begin(address: SocketAddr, topic: &ServedTopic) -> Client {
    let mut client = Client::connect(address, "tests").await.unwrap();
    let partitions = topic
        .partitions
        .iter()
        .map(|partition| (partition.index(), batch(1, 600)));
    let response = produce(&mut client, topic, VERSION, partitions.collect()).await;
    assert!(codes(&response).iter().all(|(_, code, _)| *code == 0));
    client
}

fn with_small_segments() -> TopicSettings {
    TopicSettings {
        segment_bytes: 1_000,
        ..TopicSettings::default()
    }
}

fn has_no_response(stream: &TcpStream) -> bool {
    stream.try_read(&mut [0]).is_err()
}

#[tokio::test]
async fn the_partitions_of_one_connection_are_flushed_side_by_side() {
    let broker = TestBroker::new();
    let topic = broker.add("events", 64);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut reader = begin(address, &topic).await;
    let stall = broker.files.hold_syncs("");
    let mut stream = TcpStream::connect(address).await.unwrap();
    for partition in 0..64 {
        // Each arrives while the one before waits.
        send(&mut stream, &topic, partition, 1, 10).await;
        until(|| stall.waiting().len() > partition as usize).await;
    }
    assert!(has_no_response(&stream));
    let unflushed = Ask::new(12, vec![(&topic, 0, 1)]).send(&mut reader).await;
    assert_eq!(sizes(&unflushed), [(0, 0, 0)]);
    stall.release_waiting();
    for partition in 0..64 {
        assert_eq!(codes(&next_response(&mut stream).await), [(partition, 0, 1)]);
    }
}

#[tokio::test]
async fn requests_that_arrive_during_a_flush_share_the_next_and_precede_other_responses() {
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut client = begin(address, &topic).await;
    let stall = broker.files.hold_syncs("");
    let request = produce_request(&topic, VERSION, 1, vec![(0, batch(1, 10))]);
    for count in 1..=50 {
        client.send(VERSION, &request).await.unwrap();
        until(|| log(&topic, 0).log_end() > count && stall.waiting().len() == 1).await;
    }
    client.send(0, &ApiVersionsRequest::default()).await.unwrap();
    for high_watermark in [2, 51] {
        until(|| stall.waiting().len() == 1).await;
        stall.release_waiting();
        until(|| log(&topic, 0).high_watermark() == high_watermark).await;
    }
    for later in (1..=50).rev() {
        let response = client.receive::<kafka_protocol::messages::ProduceRequest>(VERSION, later);
        response.await.unwrap();
    }
    client.receive::<ApiVersionsRequest>(0, 0).await.unwrap();
}

#[tokio::test]
async fn rolls_take_two_rounds_of_flushes_and_keep_no_other_client_waiting() {
    let broker = TestBroker::new();
    let topic = broker.add_with("events", 8, with_small_segments());
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut other = begin(address, &topic).await;
    let stall = broker.files.hold_syncs("");
    let mut stream = TcpStream::connect(address).await.unwrap();
    for partition in 0..8 {
        send(&mut stream, &topic, partition, -1, 600).await;
    }
    // Both logs, two indexes and the directory; then the directory again.
    for files in [5, 1] {
        until(|| stall.waiting().len() == 8 * files).await;
        let fetched = Ask::new(12, vec![(&topic, 0, 0)]).send(&mut other).await;
        assert!(sizes(&fetched)[0].2 > 600);
        assert!(has_no_response(&stream));
        stall.release_waiting();
    }
    for partition in 0..8 {
        assert_eq!(codes(&next_response(&mut stream).await), [(partition, 0, 1)]);
        assert_eq!(log(&topic, partition).segments().len(), 2);
    }
}

#[tokio::test]
async fn an_append_that_needs_an_fsync_keeps_its_place_and_no_other_client_waiting() {
    let broker = TestBroker::with(Durability::PageCache);
    let topic = broker.add("events", 1);
    let (address, _stop) = broker.serve(Limits::default()).await;
    // The first append reserves offsets.
    let stall = broker.files.hold_syncs("");
    let mut requests = Vec::new();
    for count in 1..=3 {
        requests.extend(frame_of(&produce_request(&topic, VERSION, 1, vec![(0, batch(count, 10))])).await);
    }
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(&requests).await.unwrap();
    until(|| !stall.waiting().is_empty()).await;
    let mut other = Client::connect(address, "other").await.unwrap();
    assert_eq!(
        sizes(&Ask::new(12, vec![(&topic, 0, 0)]).send(&mut other).await),
        [(0, 0, 0)]
    );
    drop(stall);
    for offset in [0, 1, 3] {
        assert_eq!(codes(&next_response(&mut stream).await), [(0, 0, offset)]);
    }
}

#[tokio::test]
async fn a_failed_flush_is_the_error_of_its_partition_alone() {
    let broker = TestBroker::new();
    let topic = broker.add("events", 3);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut client = begin(address, &topic).await;
    broker
        .files
        .inject(Fault::every(Operation::Sync, Effect::Eio).on("events-1"));
    let partitions = (0..3).map(|partition| (partition, batch(1, 10))).collect();
    let response = produce(&mut client, &topic, 9, partitions).await;
    let failed = ErrorCode::KafkaStorageError.code();
    assert_eq!(codes(&response), [(0, 0, 1), (1, failed, -1), (2, 0, 1)]);
    let fetched = Ask::new(12, vec![(&topic, 1, 0)]).send(&mut client).await;
    assert_eq!(sizes(&fetched), [(1, 0, batch(1, 600).len())]);
    assert_eq!(log(&topic, 1).damage(), []);
}

#[tokio::test]
async fn records_without_acks_are_flushed_and_readable_without_a_further_request() {
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    send(&mut stream, &topic, 0, 0, 10).await;
    until(|| log(&topic, 0).high_watermark() == 1).await;
    assert!(has_no_response(&stream));
}

#[tokio::test]
async fn a_connection_stops_reading_once_the_unflushed_records_exceed_their_budget() {
    const RECORD_BYTES: usize = 64 << 10;
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let limits = Limits {
        unflushed_budget_bytes: 64 << 10,
        producer_buffer_bytes: 0,
        ..Limits::default()
    };
    let (address, _stop) = broker.serve(limits).await;
    let mut other = begin(address, &topic).await;
    let stall = broker.files.hold_syncs("");
    let request = frame_of(&produce_request(
        &topic,
        VERSION,
        1,
        vec![(0, batch(1, RECORD_BYTES))],
    ))
    .await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    let sending = tokio::spawn(async move {
        stream.write_all(&request.repeat(100)).await.unwrap();
        stream
    });
    // One is free, twelve fit, and one is beyond.
    until(|| log(&topic, 0).log_end() > 14).await;
    for _ in 0..200 {
        other.call(0, &ApiVersionsRequest::default()).await.unwrap();
    }
    assert_eq!(log(&topic, 0).log_end(), 15);
    drop(stall);
    let mut stream = sending.await.unwrap();
    for offset in 1..=100 {
        assert_eq!(codes(&next_response(&mut stream).await), [(0, 0, offset)]);
    }
}

#[tokio::test]
async fn a_streaming_producer_gets_every_answer_in_order_and_a_waiting_one_its_own() {
    const PARTITIONS: i32 = 100;
    let broker = TestBroker::new();
    let topic = broker.add("events", PARTITIONS);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut waiting = begin(address, &topic).await;
    // Behind this flush the requests pile up, so those of the other partitions linger.
    let stall = broker.files.hold_syncs("events-0");
    let mut stream = TcpStream::connect(address).await.unwrap();
    for request in 0..3 * PARTITIONS {
        send(&mut stream, &topic, request % PARTITIONS, -1, 16 << 10).await;
    }
    let last = PARTITIONS - 1;
    until(|| log(&topic, last).log_end() == 4).await;
    let response = produce(&mut waiting, &topic, VERSION, vec![(last, batch(1, 10))]).await;
    assert_eq!(codes(&response), [(last, 0, 4)]);
    until(|| (1..PARTITIONS).all(|partition| log(&topic, partition).high_watermark() >= 4)).await;
    assert!(has_no_response(&stream));
    drop(stall);
    for request in 0..3 * PARTITIONS {
        let expected = (request % PARTITIONS, 0, i64::from(1 + request / PARTITIONS));
        assert_eq!(codes(&next_response(&mut stream).await), [expected]);
    }
}

#[tokio::test]
async fn a_producer_with_five_requests_in_flight_gets_no_answer_or_record_before_their_flush_also_if_it_fails()
 {
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut reader = begin(address, &topic).await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    for (round, fails) in (0..).zip([false, false, false, true]) {
        let (stall, first) = (broker.files.hold_syncs(""), 1 + 5 * round);
        for _ in 0..5 {
            send(&mut stream, &topic, 0, -1, 10).await;
        }
        until(|| log(&topic, 0).log_end() == first + 5 && !stall.waiting().is_empty()).await;
        let unflushed = Ask::new(12, vec![(&topic, 0, first)]).send(&mut reader).await;
        assert_eq!(sizes(&unflushed), [(0, 0, 0)]);
        assert!(has_no_response(&stream) && log(&topic, 0).high_watermark() == first);
        if fails {
            broker
                .files
                .inject(Fault::every(Operation::Sync, Effect::Eio).on("events-0"));
        }
        drop(stall);
        let mut answered = Vec::new();
        for _ in 0..5 {
            answered.extend(
                codes(&next_response(&mut stream).await)
                    .into_iter()
                    .filter(|(_, code, _)| *code == 0),
            );
        }
        assert_eq!(answered.len() < 5, fails);
        assert_eq!(log(&topic, 0).high_watermark(), first + answered.len() as i64);
    }
}

#[tokio::test]
async fn producers_that_leave_while_the_disk_stalls_free_their_slots_and_take_bounded_memory() {
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let limits = Limits {
        max_connections: 8,
        unflushed_budget_bytes: 4 << 10,
        ..Limits::default()
    };
    let (address, _stop) = broker.serve(limits).await;
    drop(begin(address, &topic).await);
    let stall = broker.files.hold_syncs("");
    let served = async || loop {
        if let Ok(mut client) = Client::connect(address, "tests").await
            && client.call(0, &ApiVersionsRequest::default()).await.is_ok()
        {
            return client;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    };
    let request = produce_request(&topic, VERSION, -1, vec![(0, batch(1, 10))]);
    let leave = async {
        for _ in 0..30 {
            served().await.send(VERSION, &request).await.unwrap();
        }
        served().await
    };
    let mut client = tokio::time::timeout(std::time::Duration::from_secs(120), leave)
        .await
        .unwrap();
    assert!(
        (2..25).contains(&log(&topic, 0).log_end()),
        "{}",
        log(&topic, 0).log_end()
    );
    drop(stall);
    let response = produce(&mut client, &topic, VERSION, vec![(0, batch(1, 10))]).await;
    assert_eq!(codes(&response)[0].1, 0);
}
