//! Real applications that need compacted topics or transactions. Each is killed once, and the engine once, and
//! the results must be exact. The ignored ones need the peers of `tests/run --long`.
mod connect;
mod counting;
mod debezium;
mod topic;

use std::path::Path;
use std::time::Duration;

use self::counting::{Counting, Guarantee, Input};
use crate::broker::Broker;
use crate::support::kafka::jvm;
use crate::support::peers::{folder, source};
use crate::support::process::Start;

/// Longer than other waits: a start takes up to ten CPU-seconds.
const TIMEOUT: Duration = Duration::from_secs(480);

/// A JVM with Kafka's jars, those of further peers, and the classes of `kafka/`.
fn kafka_jvm(name: &str, peers: &[&str]) -> Start {
    let jars = ["kafka"]
        .iter()
        .chain(peers)
        .map(|peer| format!("{}/*", folder(peer).display()));
    let path: Vec<_> = jars
        .chain([folder("applications").display().to_string()])
        .collect();
    let archive = folder("kafka-classes").join("tools.jsa");
    jvm(name)
        .arg("-Xlog:disable")
        .arg(format!("-XX:SharedArchiveFile={}", archive.display()))
        .args(["-cp", &path.join(":")])
}

/// Removes the local stores, so that the next start reads the changelog. The files beside them stay: Kafka
/// Streams derives its transactional id from one.
fn lose_stores(home: &Path) {
    for entry in std::fs::read_dir(home.join("state/count")).unwrap().flatten() {
        if entry.path().is_dir() {
            std::fs::remove_dir_all(entry.path()).unwrap();
        }
    }
}

fn streams(guarantee: Guarantee) {
    let counting = Counting::new(Broker::start(), guarantee, Input::Topic);
    let name = match guarantee {
        Guarantee::AtLeastOnce => "at-least-once",
        Guarantee::ExactlyOnce => "exactly-once",
    };
    let start = kafka_jvm("streams", &["kafka-streams", "rocksdb"]).args([
        "StreamsCount",
        counting.bootstrap(),
        name,
    ]);
    let process = counting.spawn(&start);
    counting.run(process, &start, Some("count-counts-changelog"), lose_stores);
}

#[test]
fn streams_at_least_once() {
    streams(Guarantee::AtLeastOnce);
}

#[test]
fn streams_exactly_once() {
    streams(Guarantee::ExactlyOnce);
}

/// The sink's transactions have a timeout of an hour.
#[test]
#[ignore = "long: needs Flink"]
fn flink_exactly_once() {
    let broker = Broker::start_with(&["--max-transaction-timeout", "1h"]);
    let counting = Counting::new(broker, Guarantee::ExactlyOnce, Input::Topic);
    let path = format!(
        "{}/*:{}",
        folder("flink").display(),
        folder("flink-job").display()
    );
    let start = jvm("flink").args(["-cp", &path, "FlinkCount", counting.bootstrap()]);
    let process = counting.spawn(&start);
    counting.run(process, &start, None, |_| {});
}

#[test]
#[ignore = "long: needs Quix Streams"]
fn quix_exactly_once() {
    let counting = Counting::new(Broker::start(), Guarantee::ExactlyOnce, Input::Topic);
    let start = Start::new("quix", folder("quix").join("bin/python"))
        .arg(source("tests/clients/applications/quix_count.py"))
        .arg(counting.bootstrap());
    let process = counting.spawn(&start);
    counting.run(
        process,
        &start,
        Some("changelog__count--input--default"),
        lose_stores,
    );
}
