//! Readers that the cluster does not show as they are.
use tidemark_core::contract::{DeclaredReader, OnLoss, Outcome};
use tidemark_core::reason::Reason;
use tidemark_kafka::{CheckedChange, can_clamp};

use super::lab::{DAY, Lab, assert_says, policy, verdict_of};

pub async fn a_reader_from_the_start_blocks_every_lowering(lab: &mut Lab) {
    lab.days(
        "schemas",
        "cleanup.policy=compact,delete min.compaction.lag.ms=30d",
        Some(11),
    )
    .await;
    let mut policy = policy();
    policy.on_loss = OnLoss::Clamp;
    policy.declared = vec![DeclaredReader {
        name: "registry".to_owned(),
        behind_at_most_ms: -1,
    }];
    for lowering in [
        "retention.ms=29d",
        "retention.ms=1d",
        "retention.bytes=1Ti",
        "min.compaction.lag.ms=29d",
    ] {
        let verdict = lab.verdict_under("schemas", lowering, &policy).await;
        assert_says(&verdict, Reason::SlowReader, "Waiting does not help");
        assert!(verdict.verdict == Outcome::Refused && !can_clamp(&verdict, &policy));
    }
    let deletion = verdict_of(&lab.client, "schemas", CheckedChange::Deletion, &policy).await;
    assert_says(&deletion, Reason::SlowReader, "declared reader registry");
    assert_says(
        &lab.verdict_under("schemas", "retention.ms=31d", &policy).await,
        Reason::Applied,
        "allowed",
    );
    policy.declared[0].behind_at_most_ms = 2 * DAY + DAY / 2;
    assert_says(
        &lab.verdict_under("schemas", "retention.ms=3d", &policy).await,
        Reason::Applied,
        "2 readers",
    );
    assert_says(
        &lab.verdict_under("schemas", "retention.ms=1d", &policy).await,
        Reason::SlowReader,
        "registry",
    );
}

pub async fn the_first_limit_counts_for_when_none(lab: &mut Lab) {
    lab.days("for-ever", "retention.ms=-1", None).await;
    let verdict = lab.verdict("for-ever", "retention.ms=365d").await;
    assert_eq!(
        (verdict.verdict, verdict.reason),
        (Outcome::Refused, Reason::NoReadersKnown)
    );
    let note = "Not checked: readers without commits, unless readers.declared names them";
    assert_eq!(verdict.message.matches(note).count(), 1, "{}", verdict.message);
    lab.alter("for-ever", "retention.ms=364d").await;
    assert_says(
        &lab.verdict("for-ever", "retention.ms=300d").await,
        Reason::Applied,
        note,
    );
}

pub async fn a_group_may_commit_the_last_record_read(lab: &mut Lab) {
    lab.create("idle", 200, "retention.ms=30d").await;
    lab.produce("idle", &[lab.record("key", 2 * DAY, Some(100))])
        .await;
    lab.commit("idle", 0).await;
    assert_says(
        &lab.verdict("idle", "retention.ms=1d").await,
        Reason::SlowReader,
        "1 unread record",
    );
    let mut policy = policy();
    policy.commit_last_read = vec!["reads-*".to_owned()];
    assert_says(
        &lab.verdict_under("idle", "retention.ms=1d", &policy).await,
        Reason::Applied,
        "allowed",
    );
}
