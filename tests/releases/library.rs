//! Each item that `src/lib.rs` lists, used as its page says.
use kube::Resource as _;
use serde_json::json;
use tidemark::contract::{DesiredTopic, Outcome, ProblemCode};
use tidemark::{
    ConfigValue, ControlClient, InvalidUnit, KafkaCluster, KafkaClusterSpec, LocatedTopic, Manifests, Reason,
    Storage as _, StorageError, Topic, TopicSpec, TopicStatus, ValidationError, parse_bytes,
    parse_duration_ms, read_manifests,
};

use crate::site::manifest;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

#[test]
fn resources_manifests_and_units() {
    let Manifests { topics, errors, .. } =
        read_manifests(&manifest("orders", "7d", "Refuse").to_string(), "shop");
    assert!(errors.is_empty());
    let LocatedTopic { topic, .. } = &topics[0];
    let TopicSpec { config, .. } = &topic.spec;
    let retention: &ConfigValue = &config.as_ref().unwrap()["retention.ms"];
    assert_eq!(parse_duration_ms(&retention.text()), Ok(604_800_000));
    assert_eq!(topic.status, None::<TopicStatus>);

    let invalid = read_manifests(&manifest("orders", "7 days", "Refuse").to_string(), "shop");
    let error: &ValidationError = &invalid.errors[0];
    assert!(error.to_string().contains("retention.ms"), "{error}");

    assert_eq!(parse_bytes("2Gi"), Ok(2 << 30));
    let error: InvalidUnit = parse_bytes("two").unwrap_err();
    assert!(!error.to_string().is_empty());

    let spec: KafkaClusterSpec = serde_json::from_value(json!({"bootstrapServers": ["kafka:9092"]})).unwrap();
    assert_eq!(
        KafkaCluster::new("prod", spec).meta().name.as_deref(),
        Some("prod")
    );
    assert_eq!(
        [Topic::kind(&()), KafkaCluster::kind(&())],
        ["Topic", "KafkaCluster"]
    );
}

#[tokio::test]
async fn an_engine_is_asked_for_a_plan() {
    let home = TempDir::new("library");
    let engine = Tidemark::engine(home.path(), &[]);
    let client = ControlClient::new(engine.control(), None).unwrap();
    let desired = DesiredTopic {
        partitions: Some(3),
        ..Default::default()
    };
    let verdict = client.plan("orders", &desired).await.unwrap();
    assert_eq!(
        (verdict.verdict, verdict.reason),
        (Outcome::Applied, Reason::Applied)
    );
    assert!(client.observe("orders").await.unwrap().is_none());

    let error: StorageError = client.get::<()>("/v1/topics/orders").await.unwrap_err();
    assert_eq!(error.code(), Some(ProblemCode::TopicNotFound));
}
