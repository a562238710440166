//! Produce requests that are sent without waiting for the responses to earlier ones.
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use kafka_protocol::messages::{ApiVersionsRequest, ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::Decodable;
use tidemark_log::open_log::Durability;
use tidemark_protocol::client::Client;
use tidemark_protocol::error_code::ErrorCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::broker::ServedTopic;
use crate::limits::{ELEMENT_BYTES, Limits};
use crate::test_broker::TestBroker;
use crate::test_requests::{batch, codes, produce_request, until};

pub(crate) const VERSION: i16 = 7;
/// Only a hang takes so long.
const DEADLINE: Duration = Duration::from_secs(240);

/// A request with one record of `bytes`.
async fn request(topic: &ServedTopic, acks: i16, bytes: usize) -> Vec<u8> {
    frame_of(&produce_request(topic, VERSION, acks, vec![(0, batch(1, bytes))])).await
}

pub(crate) async fn frame_of(request: &ProduceRequest) -> Vec<u8> {
    let mut frame = Vec::new();
    let mut client = Client::new(Cursor::new(&mut frame), "tests");
    client.send(VERSION, request).await.unwrap();
    frame
}

pub(crate) async fn next_response(stream: &mut TcpStream) -> ProduceResponse {
    let length = tokio::time::timeout(DEADLINE, stream.read_u32()).await;
    let mut frame = vec![0; length.expect("no response").unwrap() as usize];
    stream.read_exact(&mut frame).await.unwrap();
    let mut frame = Bytes::from(frame);
    let _correlation_id = frame.get_i32();
    ProduceResponse::decode(&mut frame, VERSION).unwrap()
}

fn appended(topic: &ServedTopic) -> i64 {
    topic.partition(0).unwrap().log().unwrap().log_end()
}

/// Sends `requests` at once, and expects acknowledgements of the offsets below `count`, in order.
async fn assert_acknowledged(broker: &Arc<TestBroker>, limits: Limits, requests: &[u8], count: i64) {
    let (address, _stop) = broker
        .serve(Limits {
            frame_deadline: DEADLINE * 2,
            ..limits
        })
        .await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(requests).await.unwrap();
    for offset in 0..count {
        assert_eq!(codes(&next_response(&mut stream).await), [(0, 0, offset)]);
    }
}

#[tokio::test]
async fn requests_of_any_size_are_acknowledged_in_order_with_and_without_a_reused_buffer() {
    let mut random = fastrand::Rng::with_seed(1);
    for (producer_buffer_bytes, unflushed_budget_bytes, durability) in [
        (0, 16 << 20, Durability::Ack),
        (32 << 20, 16 << 20, Durability::Ack),
        (32 << 20, 0, Durability::Ack),
        (32 << 20, 16 << 20, Durability::PageCache),
    ] {
        let broker = TestBroker::with(durability);
        let topic = broker.add("events", 1);
        let mut requests = Vec::new();
        for number in 0..400 {
            let most = 2 << random.u32(..=number / 22);
            requests.extend(request(&topic, 1, random.usize(..most)).await);
        }
        let limits = Limits {
            producer_buffer_bytes,
            unflushed_budget_bytes,
            ..Limits::default()
        };
        assert_acknowledged(&broker, limits, &requests, 400).await;
    }
}

#[tokio::test]
async fn each_of_many_requests_gets_the_outcomes_of_its_own_batches() {
    let mut random = fastrand::Rng::with_seed(1);
    let broker = TestBroker::new();
    let topic = broker.add("events", 3);
    let (mut requests, mut expected, mut ends) = (Vec::new(), Vec::new(), [0; 3]);
    for _ in 0..300 {
        let (mut partitions, mut outcomes) = (Vec::new(), Vec::new());
        for _ in 0..random.usize(1..4) {
            let (index, count) = (random.i32(0..3), random.usize(1..5));
            let mut records = batch(count, 1_500).to_vec();
            if random.u8(..20) == 0 {
                records[100] ^= 1;
                outcomes.push((index, ErrorCode::CorruptMessage.code(), -1));
            } else {
                outcomes.push((index, 0, ends[index as usize]));
                ends[index as usize] += count as i64;
            }
            partitions.push((index, records.into()));
        }
        requests.extend(frame_of(&produce_request(&topic, VERSION, 1, partitions)).await);
        expected.push(outcomes);
    }
    let (address, _stop) = broker.serve(Limits::default()).await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(&requests).await.unwrap();
    for outcomes in expected {
        assert_eq!(codes(&next_response(&mut stream).await), outcomes);
    }
}

#[tokio::test]
async fn an_acknowledgement_does_not_depend_on_the_request_after_it() {
    for after in ["not durable", "acks=0", "incomplete", "malformed"] {
        let broker = TestBroker::new();
        let (topic, stalled) = (broker.add("events", 1), broker.add("stalled", 1));
        let _stall = broker.files.hold_syncs("stalled");
        let valid = request(&topic, 1, 10).await;
        let last = match after {
            "not durable" => request(&stalled, 1, 10).await,
            "acks=0" => request(&topic, 0, 10).await,
            "incomplete" => valid[..30].to_vec(),
            _ => [&30_u32.to_be_bytes(), &valid[4..34]].concat(),
        };
        let requests = [valid.repeat(2), last].concat();
        assert_acknowledged(&broker, Limits::default(), &requests, 2).await;
    }
}

#[tokio::test]
async fn a_connection_whose_requests_never_wait_lets_other_tasks_run() {
    const COUNT: i64 = 500;
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let (address, _stop) = broker.serve(Limits::default()).await;
    let requests = request(&topic, 0, 1).await.repeat(COUNT as usize);
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(&requests).await.unwrap();
    until(|| appended(&topic) > 0).await;
    assert!(appended(&topic) < COUNT);
    until(|| appended(&topic) == COUNT).await;
}

#[tokio::test]
async fn the_partitions_of_a_request_are_charged_while_it_waits() {
    const COUNT: usize = 200;
    let broker = TestBroker::new();
    let topic = broker.add("events", 1);
    let _stall = broker.files.hold_syncs("");
    // Enough for the frames of two requests, and for the partitions of one.
    let limits = Limits {
        frame_budget_bytes: COUNT * ELEMENT_BYTES * 3 / 2,
        unflushed_budget_bytes: 0,
        ..Limits::default()
    };
    let (address, _stop) = broker.serve(limits).await;
    let request = produce_request(&topic, VERSION, 1, vec![(0, batch(1, 1)); COUNT]);
    let mut clients = Vec::new();
    for _ in 0..2 {
        let mut client = Client::connect(address, "many").await.unwrap();
        client.send(VERSION, &request).await.unwrap();
        clients.push(client);
    }
    until(|| appended(&topic) >= COUNT as i64).await;
    let mut later = Client::connect(address, "later").await.unwrap();
    later.call(0, &ApiVersionsRequest::default()).await.unwrap();
    assert_eq!(appended(&topic), COUNT as i64);
}
