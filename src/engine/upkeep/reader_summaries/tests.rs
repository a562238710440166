use tidemark_core::contract::{DesiredTopic, Owner};
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_protocol::client::{Client, ClientRecord};

use super::*;
use crate::Engine;
use crate::config::EngineConfig;

const T: i64 = 1_700_000_000_000;

/// An engine with the topic `t`, and what declares that.
async fn engine(home: &std::path::Path, clock: Arc<ManualClock>) -> (Arc<Engine>, DesiredTopic) {
    let mut config = EngineConfig::new(home.join("data"));
    config.listen = ([127, 0, 0, 1], 0).into();
    config.control = None;
    config.clock = clock;
    let engine = Engine::start(config).await.unwrap();
    let desired = DesiredTopic {
        owner: Some(Owner {
            uid: "uid-1".to_owned(),
            namespace: "shop".to_owned(),
            name: "orders".to_owned(),
        }),
        partitions: Some(1),
        ..DesiredTopic::default()
    };
    engine.guard.apply("t", &desired).unwrap();
    (engine, desired)
}

/// One record a second; `h` commits each, `g` every fifth until it stops after 20 s.
#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_stops_is_the_slowest_ten_seconds_later() {
    let home = tempfile::tempdir().unwrap();
    let clock = Arc::new(ManualClock::at(T));
    let (engine, _) = engine(home.path(), clock.clone()).await;
    let address = engine.listening().unwrap();
    let mut kafka = Client::connect(address, "test").await.unwrap();
    for second in 1..=30 {
        let record = ClientRecord::new(T, "v");
        kafka.produce("t", 0, &[record]).await.unwrap();
        kafka.commit("h", "t", 0, second).await.unwrap();
        if second % 5 == 0 && second <= 20 {
            kafka.commit("g", "t", 0, second).await.unwrap();
        }
        clock.advance_ms(1_000);
        engine.housekeeping.reports.refresh();
        let topic = engine.topics.catalog.by_name("t").unwrap();
        let slowest = engine
            .housekeeping
            .reports
            .summary_of(&topic, &engine.housekeeping.reports.readers.counted(&topic))
            .slowest
            .map(|slowest| slowest.name);
        match second {
            15..=20 => assert_eq!(slowest, None, "second {second}: every reader keeps up"),
            30 => assert_eq!(slowest.as_deref(), Some("g")),
            _ => {}
        }
    }
    engine.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_that_change_back_after_an_observation_are_reported_again() {
    let home = tempfile::tempdir().unwrap();
    let (engine, mut desired) = engine(home.path(), Arc::new(ManualClock::at(T))).await;
    desired.readers.required = vec!["billing".to_owned()];
    engine.guard.apply("t", &desired).unwrap();
    let topic = engine.topics.catalog.by_name("t").unwrap();
    let readers = engine.housekeeping.reports.readers.counted(&topic);

    let summaries = ReaderSummaries::default();
    assert!(summaries.note(&topic, &readers, false, Duration::ZERO));
    summaries.observed(&topic, &readers);
    assert!(!summaries.note(&topic, &readers, false, Duration::ZERO));
    summaries.observed(&topic, &[]);
    assert!(summaries.note(&topic, &readers, false, Duration::ZERO));
    engine.shutdown().await;
}
