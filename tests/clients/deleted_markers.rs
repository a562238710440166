//! A consumer whose position is a transaction's marker, which has been deleted. Kafka answers that it is out of range.
use serde_json::json;

use crate::adapter::{Adapter, Cell};
use crate::cells::{expected, values};
use crate::matrix::{go, java, python};
use crate::support::kcat::kcat;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

const MARKER: i64 = 2;

#[test]
fn java_4_4_0() {
    reads_on(&java("kafka")).unwrap();
}

#[test]
fn confluent_kafka() {
    reads_on(&python("confluent-kafka")).unwrap();
}

#[test]
fn kafka_python() {
    reads_on(&python("kafka-python")).unwrap();
}

#[test]
fn franz_go() {
    reads_on(&go("franz")).unwrap();
}

fn reads_on(start: &Start) -> Cell {
    let home = TempDir::new("deleted-markers");
    let engine = Tidemark::engine(home.path(), &[]);
    let bootstrap = engine.bootstrap();
    let mut client = Adapter::start(&start.clone().arg(bootstrap));
    client.create("t", 1, &[])?;
    kcat(bootstrap, ["-P", "-t", "t", "-X", "transactional.id=mine"])
        .args(["-X", "transaction.timeout.ms=600000"])
        .run_with(b"one\ntwo");
    until("the marker", TIMEOUT, || {
        kcat(bootstrap, ["-Q", "-t", "t:0:-1"]).run() == "t [0] offset 3\n"
    });
    client.ask(json!({"do": "delete-records", "topic": "t", "partition": 0, "before": MARKER + 1}))?;

    // The log is empty, so only the marker that stands in for the deleted one takes kcat to its end.
    let to_the_end = |isolation: &str| {
        kcat(bootstrap, ["-C", "-q", "-e", "-t", "t", "-p", "0", "-f", "%o\n"])
            .args(["-o", &MARKER.to_string()])
            .args(["-X", "auto.offset.reset=error", "-X", "check.crcs=true"])
            .args(["-X", &format!("isolation.level={isolation}")])
            .run()
    };
    assert_eq!(["read_committed", "read_uncommitted"].map(to_the_end), ["", ""]);
    client.open("waiting", "t", 0, json!(MARKER), "none")?;
    assert_eq!(client.poll("waiting")?, []);

    let young = values("young", 3);
    client.produce("t", 0, &young)?;
    assert_eq!(client.take("waiting", 3)?, expected(MARKER + 1, &young));
    client.close("waiting")?;
    assert_eq!(
        client.read("t", 0, json!(MARKER), 3)?,
        expected(MARKER + 1, &young)
    );
    assert_eq!(to_the_end("read_committed"), "3\n4\n5\n");
    Ok(())
}
