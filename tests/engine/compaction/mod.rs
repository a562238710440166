//! Compaction in the engine: its doors, its guard, the cleaner, and what may go wrong under it.
mod cleaning;
mod faults;
mod guard;
mod requests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidemark_engine::config::EngineConfig;
use tidemark_log::record::batch;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::client::ClientRecord;

use crate::scene::{Desired, Scene};

/// Logs are cleaned when the test says so.
fn by_hand(config: &mut EngineConfig) {
    config.cleaner_backoff = Duration::from_secs(86_400);
}

/// A compacted topic that is due with any dirty byte.
fn compacted() -> Desired {
    Desired::new()
        .set("cleanup.policy", "compact")
        .set("min.cleanable.dirty.ratio", 0)
}

fn record(key: &str, value: Option<Vec<u8>>, timestamp_ms: i64) -> ClientRecord {
    ClientRecord {
        offset: 0,
        timestamp_ms,
        key: Some(key.to_owned().into()),
        value: value.map(Into::into),
    }
}

/// Produces a segment: a record for each word, `-KEY` for a tombstone, and one of the key `pad` that fills it.
async fn segment(scene: &mut Scene, topic: &str, timestamp_ms: i64, keys: &str) {
    let records = keys.split_whitespace().map(|word| match word.strip_prefix('-') {
        Some(key) => record(key, None, timestamp_ms),
        None => record(word, Some(vec![b'v']), timestamp_ms),
    });
    let pad = record("pad", Some(vec![b'p'; 3_100]), timestamp_ms);
    let records: Vec<_> = records.chain([pad]).collect();
    scene.kafka.produce(topic, 0, &records).await.unwrap();
}

async fn clean(scene: &Scene) -> usize {
    let engine = Arc::clone(&scene.engine);
    let round = tokio::task::spawn_blocking(move || engine.clean_logs());
    round.await.unwrap()
}

/// The files of partition 0 with this extension, by name.
fn files(data: &Path, topic: &str, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(data.join(format!("logs/{topic}-0"))).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    paths
}

/// `OFFSET:KEY` or `OFFSET:-KEY` of each record but the pads. From the files, because a fetch would be a reader.
fn stored(scene: &Scene, topic: &str) -> String {
    stored_in(&scene.config.data, topic)
}

fn stored_in(data: &Path, topic: &str) -> String {
    let mut words = Vec::new();
    for path in files(data, topic, "log") {
        for batch in batch::batches(&std::fs::read(path).unwrap()) {
            let batch = batch.unwrap();
            for record in OpenBatch::open(&batch, 1 << 20).unwrap().records() {
                let record = record.unwrap();
                let key = String::from_utf8_lossy(record.key.unwrap_or_default());
                let sign = if record.value.is_none() { "-" } else { "" };
                words.extend((key != "pad").then(|| format!("{}:{sign}{key}", record.offset)));
            }
        }
    }
    words.join(" ")
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in: {text}");
}
