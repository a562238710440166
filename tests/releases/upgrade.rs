//! Replacing the binary, in either direction, deletes nothing.
use std::path::Path;

use redb::{ReadableDatabase as _, ReadableTable as _, TableDefinition};
use serde_json::Value;
use tidemark_log::store::{Batch, Store, Table};

use crate::site::{Site, manifest, until_reason};
use crate::stored::Opened;
use crate::support::peers::source;
use crate::support::releases::{Build, unpack};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const FORMAT: TableDefinition<'_, &str, u32> = TableDefinition::new("format");

/// `1beea8c` read no folders, and did not note which file declares a Topic.
#[test]
fn a_stale_copy_that_the_release_ignored_lowers_nothing() {
    let opened = Opened::new(&source("tests/releases/1beea8c/stopped.tar.zst"));
    let (home, copy) = (opened.home.path(), opened.home.join("topics/archive/orders.yaml"));
    std::fs::create_dir(home.join("topics/archive")).unwrap();
    std::fs::write(&copy, manifest("orders", "1d", "Refuse").to_string()).unwrap();
    opened.start_operator();
    let ready = until_reason(home, "orders", "Ready", "Conflict");
    assert_eq!(opened.retained("orders"), (30, 0));
    let message = ready["message"].as_str().unwrap();
    assert!(
        message.contains("orders.yaml and archive/orders.yaml"),
        "{message}"
    );
    let status = tidemark(["status", "orders", "--data", "data"])
        .directory(home)
        .run();
    assert!(
        status.contains("Conflict") && status.contains("archive/orders.yaml"),
        "{status}"
    );

    std::fs::remove_file(copy).unwrap();
    until_reason(home, "orders", "Ready", "Applied");
    assert_eq!(opened.retained("orders"), (30, 0));
}

#[test]
fn every_file_gets_a_format_version_and_a_newer_one_is_refused() {
    let mut site = Site::start(&Build::current());
    site.run.stop();
    let home = site.home.path();
    let run = "run --topics topics --data data --listen 127.0.0.1:0 --control 127.0.0.1:0";
    let plan = "plan -f topics/orders.yaml --data data";
    for (file, version, commands) in [
        ("identity.json", 2, &[run, plan][..]),
        ("events.jsonl", 1, &[run]),
        ("status/format.json", 1, &[run, "status --data data"]),
    ] {
        let path = home.join("data").join(file);
        let written = std::fs::read_to_string(&path).unwrap();
        let first = serde_json::Deserializer::from_str(&written)
            .into_iter::<Value>()
            .next();
        assert_eq!(first.unwrap().unwrap()["formatVersion"], version, "{file}");
        let newer = "{\"formatVersion\": 9, \"anything\": \"else\"}\n";
        std::fs::write(&path, newer).unwrap();
        commands
            .iter()
            .for_each(|command| is_refused(home, command, file));
        assert_eq!(std::fs::read_to_string(&path).unwrap(), newer);
        std::fs::write(&path, written).unwrap();
    }
    let store = home.join("data/state.redb");
    assert_eq!(version_of(&store), Some(1));
    set_version(&store, 9);
    is_refused(home, run, "state.redb");
    is_refused(home, plan, "state.redb");
    assert_eq!(version_of(&store), Some(9));

    set_version(&store, 1);
    site.run.start_again();
    assert!(site.run.get("/v1/topics/blocked")["pending"].is_object());
}

#[test]
fn a_start_writes_the_present_format_versions() {
    let home = TempDir::new("unversioned");
    unpack(&source("tests/releases/fba6dad/stopped.tar.zst"), home.path());
    let store = home.join("data/state.redb");
    let of_identity = || {
        let identity = std::fs::read(home.join("data/identity.json")).unwrap();
        serde_json::from_slice::<Value>(&identity).unwrap()["formatVersion"].as_u64()
    };
    assert_eq!((version_of(&store), of_identity()), (None, Some(1)));
    Tidemark::engine(home.path(), &[]).stop();
    assert_eq!((version_of(&store), of_identity()), (Some(1), Some(2)));
}

#[tokio::test]
async fn a_setting_of_a_newer_release_is_not_called_corrupt() {
    let home = TempDir::new("newer-record");
    unpack(&source("tests/releases/b9f905b3/stopped.tar.zst"), home.path());
    let store = Store::open(&home.join("data/state.redb")).unwrap();
    let (key, record) = store.scan(Table::Topics).unwrap().remove(0);
    let mut record: Value = serde_json::from_slice(&record).unwrap();
    record["readers"]["ofALaterRelease"] = true.into();
    let mut batch = Batch::new();
    batch.put_json(Table::Topics, key, &record);
    store.write(batch).await.unwrap();
    store.close();
    drop(store);
    let engine = Tidemark::engine_unready(home.path(), &[]);
    eventually("the reason", TIMEOUT, || {
        let reply =
            request(engine.control(), "GET", "/v1/topics", None, None).map_err(|error| error.to_string())?;
        let is_named = reply.body.contains("NewerRelease") && reply.body.contains("ofALaterRelease");
        is_named.then_some(()).ok_or(reply.body)
    });
}

#[test]
fn a_partition_file_of_a_newer_release_is_rejected_and_a_malformed_one_is_not() {
    for file in ["deleted-markers", "reserved-offsets"] {
        let home = TempDir::new("newer-file");
        let mut engine = Tidemark::engine(home.path(), &[]);
        engine.http("PUT", "/v1/topics/t", Some("{}")).json(200);
        assert!(engine.stop().success());
        let path = home.join("data/logs/t-0").join(file);
        std::fs::write(&path, "1\nof a later release\n").unwrap();
        let engine = Tidemark::engine_unready(home.path(), &[]);
        eventually("the reason", TIMEOUT, || {
            let reply = request(engine.control(), "GET", "/v1/topics", None, None)
                .map_err(|error| error.to_string())?;
            let is_named = reply.body.contains("NewerRelease") && reply.body.contains(file);
            is_named.then_some(()).ok_or(reply.body)
        });
        drop(engine);
        assert!(std::fs::read_to_string(&path).unwrap().starts_with("1\n"));
        std::fs::write(&path, "0\nof no release\n").unwrap();
        Tidemark::engine(home.path(), &[])
            .http("GET", "/v1/topics/t", None)
            .json(200);
    }
}

#[track_caller]
fn is_refused(home: &Path, command: &str, file: &str) {
    let output = tidemark(command.split(' ')).directory(home).output();
    let error = String::from_utf8_lossy(&output.stderr);
    let error = error.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(output.status.code(), Some(1), "{command}: {error}");
    assert!(
        error.contains(file) && error.contains("format version 9") && error.contains("newer release"),
        "{command}: {error}"
    );
}

fn version_of(store: &Path) -> Option<u32> {
    let database = redb::Database::open(store).unwrap();
    let table = database.begin_read().unwrap().open_table(FORMAT).ok()?;
    table.get("version").unwrap().map(|version| version.value())
}

fn set_version(store: &Path, version: u32) {
    let database = redb::Database::open(store).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction
        .open_table(FORMAT)
        .unwrap()
        .insert("version", version)
        .unwrap();
    transaction.commit().unwrap();
}
