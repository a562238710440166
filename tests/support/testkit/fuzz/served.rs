//! A whole engine as its clients reach it, under requests in a row.
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;

use super::NOW;
use crate::manual_clock::ManualClock;

/// A request that waits for others, or for records, is given up after this long; so is one that needs no
/// answer.
const PARKED: Duration = Duration::from_millis(20);
/// Only a hang takes longer.
const HANG: Duration = Duration::from_secs(120);
/// What an answer may take, bytes: so many, and so many more for each byte of the request.
const ANSWER: usize = 64 << 10;
const ANSWER_PER_BYTE: usize = 2 << 10;

/// Requests to an engine with a topic `events`, which must serve the next client afterwards.
///
/// The input is a row of requests, each a byte that selects the API, a length of two bytes, and so much
/// content: a Kafka request without its length, or, where the byte is odd, `METHOD PATH`, a line feed and the
/// body for the control API.
pub fn engine_requests(bytes: &[u8]) {
    let Ok(home) = tempfile::tempdir() else { return };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let Ok(runtime) = runtime else { return };
    let mut config = EngineConfig::new(home.path().join("data"));
    config.listen = ([127, 0, 0, 1], 0).into();
    config.control = Some(([127, 0, 0, 1], 0).into());
    config.clock = Arc::new(ManualClock::at(NOW));
    config.auto_create_topics = true;
    config.max_partitions = 20;
    let engine = runtime.block_on(async { Engine::start(config).await.map_err(|error| error.to_string()) });
    let engine = engine.unwrap_or_else(|error| panic!("no engine: {error}"));
    let doors = engine.listening().zip(engine.control_address());
    let (kafka, control) = doors.unwrap_or_else(|| panic!("the engine listens nowhere"));
    ask_control(control, b"PUT /v1/topics/events\n{\"partitions\":2}");
    requests(bytes, kafka, control);
    // ApiVersions 0.
    let asked = [0, 18, 0, 0, 0, 0, 0, 9, 0xff, 0xff];
    let answered = exchange(&mut None, kafka, &asked, HANG);
    assert!(answered, "the engine serves nobody any more");
    runtime.block_on(engine.shutdown());
}

fn requests(mut rest: &[u8], kafka: SocketAddr, control: SocketAddr) {
    let mut connection = None;
    while let Some((head, behind)) = rest.split_first_chunk::<3>() {
        let [door, high, low] = *head;
        let length = usize::from(u16::from_be_bytes([high, low])).min(behind.len());
        let (content, behind) = behind.split_at(length);
        if door & 1 == 0 {
            exchange(&mut connection, kafka, content, PARKED);
        } else {
            ask_control(control, content);
        }
        rest = behind;
    }
}

/// Sends a request on the connection, or a new one; whether it was answered. Without an answer the connection
/// is given up.
fn exchange(
    connection: &mut Option<TcpStream>,
    address: SocketAddr,
    request: &[u8],
    timeout: Duration,
) -> bool {
    let stream = connection.take().or_else(|| TcpStream::connect(address).ok());
    let Some(mut stream) = stream else { return false };
    let _ = stream.set_read_timeout(Some(timeout));
    let size = u32::try_from(request.len()).unwrap_or(0).to_be_bytes();
    let mut length = [0; 4];
    let sent = stream.write_all(&[&size, request].concat());
    if sent.and_then(|()| stream.read_exact(&mut length)).is_err() {
        return false;
    }
    let length = u32::from_be_bytes(length) as usize;
    let most = request
        .len()
        .saturating_mul(ANSWER_PER_BYTE)
        .saturating_add(ANSWER);
    assert!(
        length <= most,
        "{length} bytes answer a request of {}",
        request.len()
    );
    let _ = stream.set_read_timeout(Some(HANG));
    let mut answer = vec![0; length];
    let whole = stream.read_exact(&mut answer);
    assert!(whole.is_ok(), "an answer of {length} bytes ends early: {whole:?}");
    *connection = Some(stream);
    true
}

fn ask_control(address: SocketAddr, content: &[u8]) {
    let split = content
        .iter()
        .position(|byte| *byte == b'\n')
        .unwrap_or(content.len());
    let (line, body) = content.split_at(split);
    let body = body.get(1..).unwrap_or_default();
    let Ok(mut stream) = TcpStream::connect(address) else {
        return;
    };
    let _ = stream.set_read_timeout(Some(HANG));
    let head = format!(
        " HTTP/1.1\r\nHost: fuzzed\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    if stream.write_all(&[line, head.as_bytes(), body].concat()).is_err() {
        return;
    }
    let mut status = [0; 12];
    match stream.read_exact(&mut status) {
        Ok(()) => assert_ne!(&status[9..], b"500", "{}", String::from_utf8_lossy(content)),
        Err(error) => assert!(
            !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut),
            "no answer to {}",
            String::from_utf8_lossy(content)
        ),
    }
}
