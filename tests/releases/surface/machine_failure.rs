//! How an engine reports the records that it has lost with its machine.
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::{Connection, DAY_MS};
use crate::support::power_loss::{lose_end_of_log, set_page_cache};
use crate::support::releases::{Build, Facts};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::TIMEOUT;

pub fn reports(build: &Build) -> Facts {
    let home = TempDir::new("machine-failure");
    let mut engine = Tidemark::engine_by(build.tidemark(["engine"]), home.path(), &[]);
    let mut kafka = Connection::open(engine.bootstrap());
    kafka.create_topic("orders", 30 * DAY_MS);
    kafka.fill("orders", SystemClock::new().wall_ms());
    kafka.commit("ledger", "orders", 100);
    engine.kill();
    lose_end_of_log(&engine.partition("orders", 0), 0);
    set_page_cache(&engine.data(), "another-boot");
    engine.start_again();

    let page = engine.http("GET", "/metrics", None).body;
    let losses = page
        .lines()
        .filter(|line| line.starts_with("tidemark_reader_lost_records_total{") && !line.ends_with(" 0"));
    let mut facts: Facts = losses.map(str::to_owned).collect();
    for (stream, last) in [("first", "one"), ("second", "two")] {
        let count = unreported_losses(&engine, last);
        facts.insert(format!(
            "GET /v1/events?unreported, {stream} stream: RecordsLost {count}"
        ));
    }
    facts
}

/// Counts the losses in a new stream. The creation of the topic `last` marks the end.
fn unreported_losses(engine: &Tidemark, last: &str) -> usize {
    let mut stream = TcpStream::connect(engine.control()).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    // The response to HTTP/1.0 has no chunks.
    let request = format!(
        "GET /v1/events?unreported HTTP/1.0\r\nhost: {}\r\n\r\n",
        engine.control()
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert!(lines.next().unwrap().contains(" 200 "));
    let owner = r#"{"owner": {"uid": "a", "namespace": "shop", "name": "a"}}"#;
    engine
        .http("PUT", &format!("/v1/topics/{last}"), Some(owner))
        .json(200);
    let events = lines.filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data:")?).ok());
    let before = events.take_while(|event| event["topic"] != last);
    before.filter(|event| event["kind"] == "RecordsLost").count()
}
