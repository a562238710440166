//! `maxAge` by the settings and timestamps of a real broker, whose check interval is a second.
use std::sync::Arc;

use tidemark_core::contract::{DesiredTopic, ObservedMaxAge};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::Exporter;
use tidemark_kafka_client::KafkaClient;

use super::peers::{Peers, now_ms};
use super::scenes::process;
use super::{MONTH, TrimProcess, desired, metric};
use crate::managing::DAY;
use crate::orders::HOUR;

const AHEAD: &str = "message.timestamp.after.max.ms";
/// The check interval and `file.delete.delay.ms`.
const DELAYS_MS: i64 = 61_000;

fn promising(topic: &str, max_age_ms: i64) -> DesiredTopic {
    DesiredTopic {
        max_age_ms: Some(max_age_ms),
        ..desired(topic, None)
    }
}

async fn checked(process: &TrimProcess<KafkaClient>, topic: &str, wanted: &DesiredTopic) -> ObservedMaxAge {
    process.apply(topic, wanted).await;
    process.poll_after(1_000).await;
    process
        .storage
        .observe(topic)
        .await
        .unwrap()
        .unwrap()
        .max_age
        .unwrap()
}

pub async fn settings_and_records_give_the_reason(peers: &Peers) {
    let process = process(peers);
    let (short, rolled) = (("retention.ms", "10000"), ("segment.ms", "20000"));
    let stamped = ("message.timestamp.type", "LogAppendTime");
    let (exceeds, within) = (Reason::WorstCaseExceedsMaxAge, Reason::WithinMaxAge);
    for (topic, config, reason, worst_case_ms) in [
        (
            "unrolled",
            vec![short],
            exceeds,
            Some(10_000 + 7 * DAY + HOUR + DELAYS_MS),
        ),
        (
            "ahead",
            vec![short, rolled],
            exceeds,
            Some(30_000 + HOUR + DELAYS_MS),
        ),
        (
            "rolled",
            vec![short, rolled, stamped],
            within,
            Some(30_000 + DELAYS_MS),
        ),
        (
            "merged",
            vec![short, rolled, stamped, ("cleanup.policy", "compact,delete")],
            exceeds,
            None,
        ),
    ] {
        peers.create(topic, &config).await;
        let wanted = promising(topic, 600_000);
        let planned = process
            .storage
            .plan(topic, &wanted)
            .await
            .unwrap()
            .max_age
            .unwrap();
        let found = checked(&process, topic, &wanted).await;
        assert_eq!(
            (found.reason, found.worst_case_ms),
            (reason, worst_case_ms),
            "{found:?}"
        );
        assert_eq!(*planned, found);
        let seconds = worst_case_ms.map(|ms| ms as f64 / 1_000.0);
        assert_eq!(process.metric("retention_worst_case_seconds", topic), seconds);
        assert_eq!(process.metric("max_age_seconds", topic), Some(600.0));
    }

    // A young record keeps the old one before it in their segment.
    let hourly = [("retention.ms", "36000000"), ("segment.ms", "3600000")];
    let old_ms = now_ms() - 2 * DAY;
    peers.create("overdue", &hourly).await;
    peers.produce("overdue", &[old_ms, now_ms()], 10).await;
    let found = checked(&process, "overdue", &promising("overdue", DAY)).await;
    assert_eq!(
        (found.reason, found.oldest_record_ms),
        (Reason::Overdue, Some(old_ms)),
        "{found:?}"
    );
    assert_eq!(peers.log_start("overdue").await, 0);
    peers.delete_below("overdue", 1).await;
    assert_eq!(
        checked(&process, "overdue", &promising("overdue", DAY))
            .await
            .reason,
        within
    );

    peers
        .create("future", &[hourly[0], hourly[1], (AHEAD, "9223372036854775807")])
        .await;
    peers.produce("future", &[now_ms(), now_ms() + 2 * DAY], 10).await;
    let found = checked(&process, "future", &promising("future", DAY)).await;
    assert_eq!((found.reason, found.worst_case_ms), (exceeds, None), "{found:?}");
    peers.set("future", AHEAD, "3600000").await;
    let found = checked(&process, "future", &promising("future", DAY)).await;
    assert!(
        found.reason == Reason::Overdue && found.message.contains("further ahead"),
        "{found:?}"
    );
}

pub async fn a_blocked_change_names_its_reader(peers: &Peers) {
    peers.days("blocked", &[("segment.ms", "3600000")], 0).await;
    let (process, mut wanted) = (process(peers), promising("blocked", 20 * DAY));
    wanted.config.insert("retention.ms".to_owned(), DAY.to_string());
    let planned = process
        .storage
        .plan("blocked", &wanted)
        .await
        .unwrap()
        .max_age
        .unwrap();
    for found in [*planned, checked(&process, "blocked", &wanted).await] {
        assert_eq!(found.reason, Reason::WorstCaseExceedsMaxAge);
        assert!(
            found.message.contains("billing") && found.message.contains("onLoss: Allow"),
            "{found:?}"
        );
    }
}

pub async fn the_exporter_has_the_ages_of_every_topic(peers: &Peers) {
    // The log start is the end of the first segment, which stays until a pass, and in which a search for a time
    // finds nothing.
    let first_ms = now_ms() - DAY;
    peers.create("exported", &[("segment.ms", "3600000")]).await;
    peers.produce("exported", &[first_ms - DAY], 10).await;
    peers.produce("exported", &[first_ms], 10).await;
    let metrics = ClusterMetrics::new("test", Arc::default());
    let mut exporter = Exporter::new(
        peers.connect(),
        Arc::clone(&metrics),
        Arc::new(SystemClock::new()),
    );
    peers.delete_below("exported", 1).await;
    exporter.poll().await;
    let page = metrics.encode(Exposition::Text);
    for (name, ms) in [
        ("oldest_record_timestamp_seconds", Some(first_ms)),
        ("retention_worst_case_seconds", Some(MONTH + 2 * HOUR + DELAYS_MS)),
        ("max_age_seconds", None),
    ] {
        assert_eq!(
            metric(&page, name, "exported"),
            ms.map(|ms| ms as f64 / 1_000.0),
            "{name}"
        );
    }
}
