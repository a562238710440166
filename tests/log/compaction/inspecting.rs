//! `tidemark inspect` on compacted logs.
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::*;

/// The output of `tidemark inspect --verify --batches`, which must find nothing wrong.
fn inspect(directory: &Path, format: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_tidemark"))
        .args(["inspect", "--verify", "--batches", "-o", format])
        .arg(directory)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn partition(directory: &Path) -> Value {
    serde_json::from_str::<Value>(&inspect(directory, "json")).unwrap()["partitions"][0].take()
}

#[test]
fn gaps_empty_batches_and_horizons_are_shown_as_what_they_are() {
    let mut log = CompactedLog::new(&[("index.interval.bytes", "1")]);
    log.produce(7, keyed("a=1", NOW));
    log.segment(&["a=2", "a=3 b=- a=4", "c=1"]);
    log.clean();
    let logs = scratch();
    let directory = logs.path().join("t-0");
    std::fs::create_dir(&directory).unwrap();
    for name in log.names().iter().filter(|name| !name.ends_with(".deleted")) {
        std::fs::copy(log.file(name), directory.join(name)).unwrap();
    }
    std::fs::write(logs.path().join("cleaner-offset-checkpoint"), "0\n1\nt 0 6\n").unwrap();
    let text = inspect(&directory, "text");
    let horizon = "2023-11-14T22:13:20.100Z";
    for expected in [
        &format!(
            "\n  compacted below offset 6: 3 records in 6 offsets, 1 empty batch, 1 batch with a delete horizon, \
             the first at {horizon}\n"
        ),
        &format!("  delete horizon {horizon}\n"),
        &format!("  ..{NOW} CreateTime"),
        "  empty\n",
    ] {
        assert!(text.contains(expected), "{expected} is not in\n{text}");
    }
    let report = partition(&directory);
    assert_eq!(
        report["compaction"],
        json!({"firstDirtyOffset": 6, "offsets": 6, "records": 3, "thinnedBatches": 1, "emptyBatches": 1,
            "horizonBatches": 1, "firstHorizonMs": NOW + RETENTION})
    );
    assert_eq!(
        report["segments"][0]["batches"][1]["deleteHorizonMs"],
        NOW + RETENTION
    );

    // Before Kafka 4.0, a cleaning made one entry for a run of batches: its last offset and first position.
    std::fs::write(
        directory.join("00000000000000000000.index"),
        [0, 0, 0, 5, 0, 0, 0, 61],
    )
    .unwrap();
    assert_eq!(
        partition(&directory)["segments"][0]["offsetIndex"]["state"],
        "Sound"
    );
}

#[test]
fn a_swap_that_was_interrupted_is_shown_as_the_next_start_will_finish_it() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1 b=1"]).segment(&["a=2"]);
    log.clean();
    let rename = |from: &str, to: &str| std::fs::rename(log.file(from), log.file(to)).unwrap();
    for kind in ["log", "index", "timeindex"] {
        rename(&format!("{:020}.{kind}", 0), &format!("{:020}.{kind}.swap", 0));
        rename(&format!("{:020}.{kind}.deleted", 2), &format!("{:020}.{kind}", 2));
    }
    let report = partition(log.path());
    let segments = report["segments"].as_array().unwrap().iter();
    let segments: Vec<_> = segments
        .map(|segment| json!([segment["baseOffset"], segment["recordCount"]]))
        .collect();
    assert_eq!(
        json!([report["logStart"], segments]),
        json!([0, [[0, 2], [3, 0]]])
    );
    assert_eq!(log.crash().segments().len(), 2);
}
