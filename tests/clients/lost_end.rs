//! A consumer that has read an end of the log which a power loss took, and whose offsets were reused: it
//! reads what is there now.
use serde_json::json;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::adapter::{Adapter, Cell};
use crate::matrix::{java, python};
use crate::support::power_loss::{forget_flushes, lose_end_of_log};
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

#[test]
fn java_4_4_0() {
    reads_what_took_the_place_of_a_lost_end(&java("kafka")).unwrap();
}

#[test]
fn confluent_kafka() {
    reads_what_took_the_place_of_a_lost_end(&python("confluent-kafka")).unwrap();
}

fn produce(engine: &Tidemark, what: &str, count: usize) {
    let records: Vec<ClientRecord> = (0..count)
        .map(|nth| ClientRecord::new(1_700_000_000_000, format!("{what}-{nth}")))
        .collect();
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(async {
            let mut client = Client::connect(engine.bootstrap(), "producer").await.unwrap();
            client.produce("t", 0, &records).await.unwrap();
        });
}

fn reads_what_took_the_place_of_a_lost_end(start: &Start) -> Cell {
    let home = TempDir::new("lost-end");
    let mut engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    let body = r#"{"partitions": 1, "config": {"retention.ms": "-1"}}"#;
    engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
    let log = engine.partition("t", 0).join("00000000000000000000.log");
    produce(&engine, "kept", 50);
    let kept = std::fs::metadata(&log).unwrap().len();
    produce(&engine, "lost", 50);
    let mut client = Adapter::start(&start.clone().arg(engine.bootstrap()));
    client.open("reader", "t", 0, json!("beginning"), "earliest")?;
    assert_eq!(client.take("reader", 100)?.len(), 100);
    engine.kill();
    lose_end_of_log(&engine.partition("t", 0), kept);
    forget_flushes(&engine.data());
    engine.start_again();
    produce(&engine, "new", 80);
    // Not from 100 on, where it stood, but from where its log and this one parted.
    let read = client.take("reader", 80)?;
    let expected: Vec<(i64, String)> = (50..130)
        .map(|offset| (offset, format!("new-{}", offset - 50)))
        .collect();
    assert_eq!(read, expected);
    client.close("reader")
}
