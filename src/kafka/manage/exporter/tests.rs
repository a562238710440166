use tidemark_core::telemetry::clock::SystemClock;
use tidemark_core::telemetry::exposition::Exposition;

use super::*;
use crate::fake_client::{FakeClient, group};

const HOUR: i64 = 3_600_000;

/// The metrics and the problem after one poll.
async fn polled(mut client: FakeClient) -> (String, String) {
    for (key, value) in [("cleanup.policy", "delete"), ("retention.bytes", "-1")] {
        client.settings.entry(key).or_insert_with(|| value.to_owned());
    }
    let metrics = ClusterMetrics::new("prod \"a\"", Arc::default());
    let mut exporter = Exporter::new(client, metrics, Arc::new(SystemClock::new()));
    exporter.poll().await;
    let text = exporter.storage.cluster().metrics.encode(Exposition::Text);
    (text, exporter.last_problem)
}

fn value(text: &str, series: &str) -> Option<f64> {
    let line = text.lines().find(|line| line.starts_with(series))?;
    line.rsplit(' ').next()?.parse().ok()
}

#[tokio::test]
async fn readers_have_every_figure_and_those_that_are_done_are_safe() {
    let now_ms = SystemClock::new().wall_ms();
    let hourly = (1..=10).rev().map(|hours| now_ms - hours * HOUR).collect();
    let groups = vec![group("billing", 7), group("audit", 10)];
    let (text, _) = polled(FakeClient::new(hourly, groups)).await;
    let of = |name: &str, group: &str| {
        let labels =
            format!(r#"cluster="prod \"a\"",topic="orders",partition="0",reader="{group}",kind="group""#);
        value(&text, &format!("tidemark_{name}{{{labels}}}"))
            .unwrap_or_else(|| panic!("{name} of {group}: {text}"))
    };
    assert_eq!(of("reader_lag_records", "billing"), 3.0);
    let age = of("reader_behind_seconds", "billing");
    assert!((10_800.0..10_900.0).contains(&age), "{age}");
    let headroom = of("reader_headroom_seconds", "billing");
    assert!(
        (165.0 * 3600.0 - 100.0..=165.0 * 3600.0).contains(&headroom),
        "{headroom}"
    );
    assert_eq!(of("reader_behind_seconds", "audit"), 0.0);
    assert_eq!(of("reader_headroom_seconds", "audit"), f64::INFINITY);
    assert_eq!(of("reader_headroom_bytes", "billing"), f64::INFINITY);
    for (series, expected) in [
        ("tidemark_cluster_up{", 1.0),
        ("tidemark_readers_complete{", 1.0),
        ("tidemark_topic_size_bytes{", 1_000.0),
        ("tidemark_retention_limit_seconds{", 604_800.0),
        // A job that is three hours behind and not seen to commit has stopped.
        ("tidemark_lowest_safe_retention_seconds{", 27.0 * 3600.0),
        (
            r#"tidemark_reader_lost_records_total{cluster="prod \"a\"",topic="orders",reader="billing",kind="group"}"#,
            0.0,
        ),
        (
            r#"tidemark_retention_lowered_outside_total{cluster="prod \"a\"",topic="orders"}"#,
            0.0,
        ),
    ] {
        assert_eq!(value(&text, series), Some(expected), "{series}: {text}");
    }
}

#[tokio::test]
async fn a_missing_right_is_a_metric() {
    let mut client = FakeClient::new(vec![0; 10], vec![group("billing", 7)]);
    client.may_describe = false;
    let (text, problem) = polled(client).await;
    assert_eq!(value(&text, "tidemark_cluster_up{"), Some(1.0));
    assert_eq!(value(&text, "tidemark_readers_complete{"), Some(0.0));
    assert!(problem.contains("kafka-acls.sh"), "{problem}");
}

#[tokio::test]
async fn an_unknown_position_has_its_cause_and_no_lag() {
    let (text, _) = polled(FakeClient::new(vec![0; 10], vec![group("billing", 99)])).await;
    assert!(
        text.contains(r#"reader="billing",kind="group",cause="position"} 1"#),
        "{text}"
    );
    assert_eq!(value(&text, "tidemark_reader_lag_records{"), None);
    assert_eq!(value(&text, "tidemark_lowest_safe_retention_seconds{"), None);
}

#[tokio::test]
async fn a_reader_of_a_partition_without_offsets_is_unknown_and_not_missing() {
    let client = FakeClient::new(vec![0; 10], vec![group("billing", 7)]);
    client
        .leader_changes
        .store(100, std::sync::atomic::Ordering::SeqCst);
    let (text, problem) = polled(client).await;
    assert!(
        text.contains(r#"partition="0",reader="billing",kind="group",cause="offsets"} 1"#),
        "{text}"
    );
    assert_eq!(value(&text, "tidemark_reader_lag_records{"), None);
    assert_eq!(value(&text, "tidemark_reader_headroom_seconds{"), None);
    assert!(problem.contains("orders, partition 0"), "{problem}");
}
