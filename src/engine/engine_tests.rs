use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{DesiredTopic, PartitionConfig};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_log::fs::names;
use tidemark_log::store::{Batch, Store, Table};

use crate::Engine;
use crate::config::EngineConfig;
use crate::offline::AtRest;

fn config(data: &Path) -> EngineConfig {
    let mut config = EngineConfig::new(data.to_path_buf());
    config.listen = ([127, 0, 0, 1], 0).into();
    config.control = None;
    config
}

/// A data directory after a clean stop.
async fn stopped() -> tempfile::TempDir {
    let data = tempfile::tempdir().unwrap();
    let engine = Engine::start(config(data.path())).await.unwrap();
    engine.shutdown().await;
    data
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_number_in_the_state_store_prevents_the_start() {
    for (table, key, value) in [
        (Table::LogStarts, concat!("orders\0", "3"), "many"),
        (Table::LogStarts, "orders", "250"),
        (Table::Engine, "next-producer-id-block", "many"),
        (Table::Engine, "state-generation", "many"),
    ] {
        let data = stopped().await;
        let store = Store::open(&data.path().join("state.redb")).unwrap();
        let mut batch = Batch::new();
        batch.put(table, key, value);
        store.write(batch).await.unwrap();
        store.close();
        let error = Engine::start(config(data.path())).await.map(drop).unwrap_err();
        assert_eq!(error.reason(), Some(Reason::Corrupt), "{error}");
        assert!(error.to_string().contains(table.name()), "{error}");
        let marker = data.path().join("logs").join(names::CLEAN_SHUTDOWN);
        assert!(marker.exists(), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offline_plan_accepts_a_missing_identity_but_no_unreadable_one() {
    let data = stopped().await;
    let identity = data.path().join("identity.json");
    // A child process of another test could inherit the lock, and keep it between the two calls.
    std::fs::remove_file(data.path().join("lock")).unwrap();
    let open = || {
        let scratch = tempfile::tempdir().unwrap();
        let clock = Arc::new(ManualClock::at(0));
        AtRest::open(data.path(), scratch.path(), Duration::from_secs(300), clock).map(drop)
    };
    std::fs::write(&identity, "{").unwrap();
    let error = open().unwrap_err().to_string();
    assert!(error.contains("identity.json"), "{error}");
    std::fs::remove_file(&identity).unwrap();
    open().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_declaration_adds_no_partitions() {
    let data = tempfile::tempdir().unwrap();
    let engine = Engine::start(config(data.path())).await.unwrap();
    let partitions = || engine.topics.catalog.by_name("t").unwrap().record.partitions;
    let overriding = |partition| DesiredTopic {
        partitions: Some(3),
        partition_config: vec![PartitionConfig {
            partition,
            config: [("retention.ms".to_owned(), "864000000".to_owned())].into(),
        }],
        ..DesiredTopic::default()
    };
    engine.guard.apply("t", &DesiredTopic::default()).unwrap();
    engine.guard.apply("t", &overriding(3)).unwrap_err();
    assert_eq!(partitions(), 1);
    engine.guard.apply("t", &overriding(2)).unwrap();
    assert_eq!(partitions(), 3);
    engine.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metrics_registry_does_not_keep_a_dropped_engine_alive() {
    let data = tempfile::tempdir().unwrap();
    let engine = Engine::start(config(data.path())).await.unwrap();
    let _metrics = engine.metrics.clone();
    let scrape = Arc::downgrade(&engine.scrape);
    let directory = Arc::downgrade(&engine.directory);
    engine.shutdown().await;
    drop(engine);
    assert_eq!((scrape.strong_count(), directory.strong_count()), (0, 0));
}
