//! Compacted topics. All records of [`Lab::days`] have one key, so the cleaner leaves only the last that it may
//! touch.
use tidemark_core::contract::{OnLoss, Outcome, ReadersPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::edits;
use tidemark_kafka::{CheckedChange, can_clamp};

use super::lab::{DAY, Lab, assert_says, config, policy, until, verdict_of};

const COMPACT: &str = "cleanup.policy=compact min.compaction.lag.ms=30d";

pub async fn the_lag_is_an_age_limit(lab: &mut Lab) {
    lab.days("lag", COMPACT, Some(0)).await;
    let verdict = lab.verdict("lag", "min.compaction.lag.ms=1h").await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "lag: min.compaction.lag.ms 30d → 1h blocked",
    );
    assert_says(
        &verdict,
        Reason::SlowReader,
        "at most 10 unread records (0-9) may be deleted by compaction",
    );
    let clamping = ReadersPolicy {
        on_loss: OnLoss::Clamp,
        ..ReadersPolicy::default()
    };
    assert!(!can_clamp(&verdict, &clamping));
    let timing = "min.cleanable.dirty.ratio=0.1 max.compaction.lag.ms=31d";
    assert_says(&lab.verdict("lag", timing).await, Reason::Applied, "allowed");
    let removal = edits(&config("min.compaction.lag.ms=30d"), &Overrides::new());
    let verdict = verdict_of(&lab.client, "lag", CheckedChange::Proposed(&removal), &policy()).await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "Waiting helps only if the reader reads to the end",
    );

    lab.days("switched", "", Some(5)).await;
    let verdict = lab.verdict("switched", "cleanup.policy=compact").await;
    assert_says(&verdict, Reason::SlowReader, "may be deleted by compaction");
    lab.commit("lag", 5).await;
    let week = "cleanup.policy=compact min.compaction.lag.ms=7d";
    assert_says(
        &lab.verdict("switched", week).await,
        Reason::Applied,
        "every record without a key",
    );
    for topic in ["lag", "switched"] {
        assert_says(&lab.verdict(topic, week).await, Reason::Applied, "allowed");
        lab.alter(topic, week).await;
        until("the cleaner", async || {
            lab.records(topic, 0, 1).await.is_empty().then_some(())
        })
        .await;
        assert_eq!(lab.records(topic, 5, 11).await, (5..11).collect());
    }
}

pub async fn tombstones_have_an_age_limit(lab: &mut Lab) {
    lab.create("tombstone", 200, "cleanup.policy=compact delete.retention.ms=30d")
        .await;
    lab.produce("tombstone", &[lab.record("gone", 2 * DAY, None)])
        .await;
    lab.commit("tombstone", 0).await;
    let verdict = lab.verdict("tombstone", "delete.retention.ms=1d").await;
    assert_says(&verdict, Reason::SlowReader, "older than delete.retention.ms");
    assert_says(
        &lab.verdict("tombstone", "delete.retention.ms=3d").await,
        Reason::Applied,
        "allowed",
    );
    lab.commit("tombstone", 1).await;
    assert_says(
        &lab.verdict("tombstone", "delete.retention.ms=0").await,
        Reason::Applied,
        "allowed",
    );
}

pub async fn delete_is_not_added_to_compacted_data(lab: &mut Lab) {
    lab.days("changelog", COMPACT, Some(11)).await;
    let with = |on_loss| ReadersPolicy { on_loss, ..policy() };
    // As Kafka's tools take it.
    for value in ["delete", "compact, delete"] {
        let edits = edits(
            &Overrides::new(),
            &[("cleanup.policy".to_owned(), value.to_owned())].into(),
        );
        let change = CheckedChange::Proposed(&edits);
        for (topic, on_loss) in [
            ("changelog", OnLoss::Refuse),
            ("changelog", OnLoss::Clamp),
            ("__consumer_offsets", OnLoss::Refuse),
        ] {
            let verdict = verdict_of(&lab.client, topic, change, &with(on_loss)).await;
            assert_says(&verdict, Reason::CompactedData, "waiting does not help");
            assert_eq!(verdict.verdict, Outcome::Refused);
        }
        let verdict = verdict_of(&lab.client, "changelog", change, &with(OnLoss::Allow)).await;
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Applied, Reason::LossAccepted)
        );
    }
    let removal = edits(&config("cleanup.policy=compact"), &Overrides::new());
    let verdict = verdict_of(
        &lab.client,
        "changelog",
        CheckedChange::Proposed(&removal),
        &policy(),
    )
    .await;
    assert_says(&verdict, Reason::CompactedData, "cleanup.policy compact → delete");
    let unlimited = lab
        .verdict("changelog", "cleanup.policy=delete retention.ms=-1")
        .await;
    assert_says(&unlimited, Reason::Applied, "allowed");
    lab.create("empty", 200, "cleanup.policy=compact retention.ms=1d")
        .await;
    lab.commit("empty", 0).await;
    assert_says(
        &lab.verdict("empty", "cleanup.policy=delete").await,
        Reason::Applied,
        "allowed",
    );
}

pub async fn both_policies_need_every_unread_record_to_be_young(lab: &mut Lab) {
    lab.days(
        "both",
        "cleanup.policy=compact,delete min.compaction.lag.ms=30d",
        Some(3),
    )
    .await;
    assert_says(
        &lab.verdict("both", "retention.ms=29d").await,
        Reason::Applied,
        "allowed",
    );
    let together = lab
        .verdict("both", "cleanup.policy=compact retention.ms=1h")
        .await;
    assert_says(
        &together,
        Reason::SlowReader,
        "Remove delete from cleanup.policy first",
    );
    let first = lab.verdict("both", "cleanup.policy=compact").await;
    assert_says(&first, Reason::Applied, "allowed");
    // The cleaner may take the young record of this batch, and the time rule then the old one.
    let mixed = [
        lab.record("a", 0, Some(1)),
        lab.record("b", 29 * DAY + DAY / 2, Some(1)),
    ];
    lab.produce("both", &mixed).await;
    // What brokers will stamp says nothing about what is stored.
    for change in [
        "retention.ms=29d",
        "retention.ms=29d message.timestamp.type=LogAppendTime",
    ] {
        assert_says(
            &lab.verdict("both", change).await,
            Reason::SlowReader,
            "timestamps are out of order",
        );
    }
}
