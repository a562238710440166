//! Brokers that cut, lie about lengths, never answer, or are none.
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

/// What a listener does with a request whose API key and correlation id are given.
type Reply = fn(i16, i32) -> Option<Vec<u8>>;

/// Answers each request with what `reply` makes of it, and hangs up where it makes nothing.
async fn listener(reply: Reply) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, reply));
        }
    });
    address
}

async fn serve(mut stream: TcpStream, reply: Reply) -> std::io::Result<()> {
    loop {
        let length = stream.read_u32().await?;
        let mut request = vec![0; length as usize];
        stream.read_exact(&mut request).await?;
        let key = i16::from_be_bytes([request[0], request[1]]);
        let correlation = i32::from_be_bytes(request[4..8].try_into().unwrap());
        match reply(key, correlation) {
            Some(answer) => stream.write_all(&answer).await?,
            None => return Ok(()),
        }
    }
}

/// A whole frame. Headers of flexible versions end in tagged fields, except that of ApiVersions.
fn frame(key: i16, correlation: i32, body: &[u8]) -> Vec<u8> {
    let tags: &[u8] = if key == 18 { &[] } else { &[0] };
    let rest = [correlation.to_be_bytes().as_slice(), tags, body].concat();
    [(rest.len() as u32).to_be_bytes().as_slice(), &rest].concat()
}

/// All versions of DescribeCluster and Metadata up to `last`.
fn versions(last: u8) -> Vec<u8> {
    vec![
        0, 0, 3, 0, 60, 0, 0, 0, last, 0, 0, 3, 0, 0, 0, last, 0, 0, 0, 0, 0, 0,
    ]
}

async fn failure(reply: Reply) -> ClusterError {
    let mut options = Connector::new([listener(reply).await]);
    options.deadline = Duration::from_millis(1500);
    let started = Instant::now();
    let error = KafkaClient::new(options).describe_cluster().await.unwrap_err();
    assert!(
        started.elapsed() < Duration::from_secs(60),
        "no deadline was kept"
    );
    error
}

#[tokio::test]
async fn an_answer_that_lies_is_an_error_that_names_the_broker() {
    let cases: [(Reply, &str); 8] = [
        (
            |_, _| None,
            "it closed the connection at ApiVersions; if this listener uses TLS",
        ),
        (
            |_, _| Some(vec![0x7f, 0xff, 0xff, 0xff]),
            "answers ApiVersions with 2147483647 bytes",
        ),
        (
            |_, _| Some(vec![0x15, 3, 3, 0, 2, 2, 80]),
            "this listener uses TLS",
        ),
        (
            |_, _| Some(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()),
            "web server",
        ),
        (
            |key, correlation| Some(frame(key, correlation + 1, &versions(12))),
            "response to request 2",
        ),
        (
            |key, correlation| Some(frame(key, correlation, &[0, 0, 1, 0, 0, 0, 0, 0])),
            "has DescribeCluster in no version",
        ),
        (
            |key, correlation| match key {
                18 => Some(frame(key, correlation, &versions(12))),
                // Two billion brokers, and no byte of them.
                _ => Some(frame(
                    key,
                    correlation,
                    &[
                        0, 0, 0, 0, 0, 0, 0, 1, 2, b'x', 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 7,
                    ],
                )),
            },
            "invalid answer to DescribeCluster: the message ends",
        ),
        (
            |key, correlation| match key {
                18 => Some(frame(key, correlation, &versions(12))),
                // Cut in the middle.
                _ => Some(frame(key, correlation, &[0; 40])[..20].to_vec()),
            },
            "did not answer DescribeCluster within 1500 ms",
        ),
    ];
    for (reply, expected) in cases {
        let error = failure(reply).await.to_string();
        assert!(
            error.contains(expected) && error.contains("127.0.0.1:"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_broker_that_never_answers_costs_no_more_than_the_deadline() {
    let error = failure(|_, _| Some(Vec::new())).await;
    let timed_out = error.is_timeout() || error.is_unreachable();
    assert!(timed_out, "{error:?}");
}

#[tokio::test]
async fn an_advertised_address_that_cannot_be_reached_is_named() {
    let error = {
        let mut options = Connector::new([listener(|key, correlation| {
            Some(match key {
                18 => frame(key, correlation, &versions(12)),
                // One broker with id 7 at localhost:1.
                _ => {
                    let mut body = vec![0, 0, 0, 0, 0, 0, 0, 1, 2, b'x', 0, 0, 0, 7, 2, 0, 0, 0, 7, 10];
                    body.extend(b"localhost\0\0\0\x01\0\0\0\0\0\0\0");
                    frame(key, correlation, &body)
                }
            })
        })
        .await]);
        options.deadline = Duration::from_secs(5);
        KafkaClient::new(options).list_groups(7).await.unwrap_err()
    };
    let text = error.to_string();
    assert!(
        text.contains("localhost:1") && text.contains("advertises this address for broker 7"),
        "{text}"
    );
}

#[tokio::test]
async fn only_a_description_follows_the_bootstrap_address_to_another_cluster() {
    static CLUSTER: std::sync::atomic::AtomicU8 = std::sync::atomic::AtomicU8::new(b'x');
    let address = listener(|key, correlation| {
        // Its broker is never connected, so that every call bootstraps.
        let broker = [&[2, 0, 0, 0, 7, 10][..], b"localhost", &[0, 0, 0, 1, 0, 0]].concat();
        let id = CLUSTER.load(std::sync::atomic::Ordering::SeqCst);
        match key {
            18 => Some(frame(key, correlation, &versions(12))),
            60 => Some(frame(
                key,
                correlation,
                &[&[0, 0, 0, 0, 0, 0, 0, 1, 2, id, 0, 0, 0, 7][..], &broker, &[0; 5]].concat(),
            )),
            _ => None,
        }
    });
    let client = KafkaClient::new(Connector::new([address.await]));
    assert_eq!(client.describe_cluster().await.unwrap().id, "x");
    CLUSTER.store(b'y', std::sync::atomic::Ordering::SeqCst);
    #[allow(clippy::disallowed_methods, reason = "the client itself is tested")]
    let error = client.alter_topic("orders", &[], false).await.unwrap_err();
    assert!(
        error.to_string().contains("another cluster than before"),
        "{error}"
    );
    assert_eq!(client.describe_cluster().await.unwrap().id, "y");
}

/// Written by Kafka 4.4's own message class: one group with a topology and a member, and one that is gone.
#[test]
fn streams_groups_are_read() {
    let hex = "0000000003000000026707537461626c650000000300000003010000000102023003076f7264657273097061796d656e7473020573696e6b020a6368616e67656c6f670000000000000100020c7265706172746974696f6e00000002000102026b02760000000002026d00000003026900046170700a2f31302e302e302e3100000001027001026800090002026b0276000202300000000100000000000000050001020230020000000100020230020000000700010001010100000080000000000045096e6f2067726f757005676f6e65010000000000000000ff01800000000000";
    let body: Vec<u8> = (0..hex.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
        .collect();
    let groups = streams_groups::read(&body).unwrap();
    assert_eq!(
        groups[&Arc::from("gone")].as_ref().unwrap_err().code(),
        Some(tidemark_protocol::error_code::ErrorCode::GroupIdNotFound)
    );
    let group = groups[&Arc::from("g")].as_ref().unwrap();
    let read: Vec<String> = group.members[0]
        .assigned
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(read, ["orders-1", "payments-1", "repartition-1"]);
    for cut in 0..body.len() {
        assert!(
            streams_groups::read(&body[..cut]).is_err(),
            "passes when cut to {cut}"
        );
    }
}

/// 24 kB that assign 4,000 partitions of 4,000 topics.
#[test]
fn the_assignments_of_streams_groups_are_bounded() {
    let count = [0xa1, 0x1f];
    let group = [&[0, 0, 0, 0, 2, 0, 0, 0, 2, b'g', 1][..], &[0; 8]].concat();
    let topology = [
        &[1, 0, 0, 0, 0, 2, 1][..],
        &count,
        &[2, b't'].repeat(4_000),
        &[1, 1, 1, 0, 0],
    ]
    .concat();
    let member = [2, 1, 0, 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 1, 0xff, 1, 1, 1];
    let tasks = [&[2, 1][..], &count, &[0; 4].repeat(4_000), &[0]].concat();
    let error = streams_groups::read(&[&group[..], &topology, &member, &tasks].concat()).unwrap_err();
    assert!(error.to_string().contains("holds more than"), "{error}");
}
