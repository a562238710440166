//! `retention.ms` and `retention.bytes`.
use std::time::Duration;

use tidemark_core::contract::Outcome;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::CheckedChange;
use tidemark_kafka::edits;
use tidemark_kafka_client::OffsetAt;
use tidemark_protocol::client::Client;

use super::lab::{DAY, HEADROOM, HOUR, Lab, assert_says, config, policy, verdict_of};

pub async fn the_bounds_are_what_the_broker_deletes(lab: &mut Lab) {
    lab.days("days", "", Some(0)).await;
    assert_says(
        &lab.verdict("days", "retention.ms=12d").await,
        Reason::Applied,
        "allowed",
    );
    let hour = lab.verdict("days", "retention.ms=1h").await;
    assert_says(
        &hour,
        Reason::SlowReader,
        "new log start 10, 10 unread records (0-9) would be deleted",
    );
    let verdict = lab.verdict("days", "retention.ms=204h").await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "new log start 2, 2 unread records (0-1) would be deleted",
    );
    assert_says(
        &verdict,
        Reason::SlowReader,
        "Partition 0 blocks the change: the next unread record is older",
    );
    assert_says(
        &verdict,
        Reason::SlowReader,
        "Waiting helps if the reader advances",
    );
    let segment = std::fs::metadata(lab.kafka.partition("days", 0).join(format!("{:020}.log", 0)));
    let bytes = i64::try_from(segment.unwrap().len()).unwrap();
    assert_eq!(verdict.partitions[0].bytes_freed, 2 * bytes);

    let lowest = verdict.lowest_safe[0].value;
    assert!(
        (10 * DAY + HEADROOM..10 * DAY + HOUR).contains(&lowest),
        "{lowest}"
    );
    let sized = lab
        .verdict_under(
            "days",
            &format!("retention.bytes={}", 3 * bytes),
            &without_headroom(),
        )
        .await;
    assert_says(
        &sized,
        Reason::SlowReader,
        "new log start 8, 8 unread records (0-7) would be deleted",
    );
    let lowest = format!("retention.bytes={}", sized.lowest_safe[0].value);
    assert_eq!(lowest, format!("retention.bytes={}", 11 * bytes));
    assert_says(
        &lab.verdict_under("days", &lowest, &without_headroom()).await,
        Reason::Applied,
        "allowed",
    );

    lab.alter("days", "retention.ms=204h").await;
    lab.pass().await;
    assert_eq!(lab.offset("days", OffsetAt::Earliest).await, 2);

    // Three records a segment: the young one keeps its segment, but a follower may have divided the log otherwise.
    lab.create("coarse", 600, "").await;
    for days in (0..=10).rev() {
        lab.produce("coarse", &[lab.record("key", days * DAY, Some(100))])
            .await;
    }
    lab.commit("coarse", 0).await;
    let verdict = lab.verdict("coarse", "retention.ms=132h").await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "at least 3 and at most 5 unread records (0-4)",
    );
}

/// Nothing arrives within it.
fn without_headroom() -> tidemark_core::contract::ReadersPolicy {
    tidemark_core::contract::ReadersPolicy {
        headroom_ms: Some(0),
        ..policy()
    }
}

pub async fn a_removed_setting_is_a_change_to_the_default(lab: &mut Lab) {
    lab.days("reset", "", Some(0)).await;
    let removal = edits(&config("retention.ms=30d"), &Overrides::new());
    let verdict = verdict_of(&lab.client, "reset", CheckedChange::Proposed(&removal), &policy()).await;
    assert_says(&verdict, Reason::SlowReader, "retention.ms 30d → 7d blocked");
}

pub async fn a_safe_change_says_how_long_the_closest_reader_has(lab: &mut Lab) {
    lab.days("closest", "", Some(7)).await;
    let verdict = lab.verdict("closest", "retention.ms=5d").await;
    assert_says(
        &verdict,
        Reason::Applied,
        "Closest to a loss: group reads-closest, partition 0",
    );
    let left = verdict.closest_reader.unwrap().headroom_ms;
    assert!((2 * DAY - HOUR..=2 * DAY).contains(&left), "{left}");
    assert_eq!(verdict.warnings, [""; 0]);
    lab.commit("closest", 11).await;
    let verdict = lab.verdict("closest", "retention.ms=5m").await;
    assert_says(
        &verdict,
        Reason::Applied,
        "that is shorter than the safety margin",
    );
}

pub async fn an_unchanged_size_limit_blocks_no_shorter_time(lab: &mut Lab) {
    for (topic, old) in [("full", None), ("disordered", Some(18))] {
        lab.create(topic, 200, "retention.ms=7d retention.bytes=1000")
            .await;
        for offset in 0..20 {
            let age_ms = if old == Some(offset) { 6 * DAY + HOUR } else { 0 };
            lab.produce(topic, &[lab.record("key", age_ms, Some(100))]).await;
        }
        lab.commit(topic, 15).await;
    }
    lab.pass().await;
    assert_says(
        &lab.verdict("full", "retention.ms=6d").await,
        Reason::Applied,
        "allowed",
    );
    // The size rule may take the young records before the old one, which the time rule then takes at once.
    let verdict = lab.verdict("disordered", "retention.ms=6d").await;
    assert_says(&verdict, Reason::SlowReader, "timestamps are out of order");
}

pub async fn a_backfill_counts_by_the_growth_of_the_log(lab: &mut Lab) {
    lab.create("backfill", 1 << 20, "").await;
    let batch = [lab.record("key", 2 * HOUR, Some(20_000))];
    lab.produce("backfill", &batch).await;
    lab.commit("backfill", 0).await;
    let mut policy = policy();
    policy.headroom_ms = Some(HOUR);
    let idle = lab
        .verdict_under("backfill", "retention.bytes=6Mi", &policy)
        .await;
    assert_says(&idle, Reason::Applied, "allowed");
    let mut producer = Client::connect(lab.kafka.bootstrap(), "backfill").await.unwrap();
    let backfill = async {
        loop {
            producer.produce("backfill", 0, &batch).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    // On a busy machine the producer may stand still for a whole check.
    let blocked = super::lab::until("the backfill to be seen", async || {
        let verdict = lab
            .verdict_under("backfill", "retention.bytes=6Mi", &policy)
            .await;
        (verdict.verdict == Outcome::Refused && verdict.message.contains("may arrive on")).then_some(verdict)
    });
    let verdict = tokio::select! {
        () = backfill => unreachable!(),
        verdict = blocked => verdict,
    };
    assert_says(
        &verdict,
        Reason::SlowReader,
        "more than retention.bytes may arrive within readers.headroom",
    );
}

pub async fn a_reader_far_behind_is_proved_by_what_it_has_read(lab: &mut Lab) {
    lab.create("far", 1 << 20, "").await;
    let batch = [lab.record("key", DAY, Some((1 << 19) - 100))];
    for _ in 0..2 * 110 {
        lab.produce("far", &batch).await;
    }
    lab.commit("far", 2 * (110 - 67)).await;
    let (client, lowering) = (
        lab.new_client(),
        edits(&Overrides::new(), &config("retention.bytes=100Mi")),
    );
    let mut fetched = Vec::new();
    for _ in 0..2 {
        let verdict = verdict_of(&client, "far", CheckedChange::Proposed(&lowering), &policy()).await;
        assert_says(&verdict, Reason::Applied, "allowed");
        assert_eq!(verdict.partitions[0].would_be_start, 20);
        fetched.push(client.traffic().fetched_bytes() >> 20);
    }
    assert!(fetched[0] < 30 && fetched[1] < fetched[0] + 5, "{fetched:?} MiB");
    let verdict = lab.verdict("far", "retention.bytes=50Mi").await;
    assert_says(&verdict, Reason::SlowReader, "exceed retention.bytes");
}

pub async fn an_unknown_setting_is_not_checked(lab: &mut Lab) {
    lab.days("unknown", "", Some(0)).await;
    let verdict = lab.verdict("unknown", "retention.records=1").await;
    assert_says(
        &verdict,
        Reason::Applied,
        "Not checked: what retention.records deletes",
    );
    assert!(
        !verdict.message.contains("no unread record"),
        "{}",
        verdict.message
    );
    assert_eq!(
        lab.verdict("unknown", "compression.type=zstd").await.not_checked,
        [""; 0]
    );
}
