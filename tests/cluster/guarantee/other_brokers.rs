//! Tiered storage, and brokers that are not Apache Kafka or do not show all of it.
use tidemark_core::contract::{Outcome, ReadersPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::OffsetAt;
use tidemark_kafka::{Assumption, CheckedChange, assumptions};

use super::disguised::{Disguise, Disguised};
use super::lab::{DAY, HOUR, Lab, assert_says, config, observe, policy, until, verdict_of};

const REMOTE: &str = "remote.storage.enable";

async fn verdict(lab: &Lab, disguise: Disguise, topic: &str, settings: &str) -> Verdict {
    let (client, edits) = (
        Disguised(lab.new_client(), disguise),
        edits(&Overrides::new(), &config(settings)),
    );
    // Nothing arrives within it, so that only the size of the log decides.
    let policy = ReadersPolicy {
        headroom_ms: Some(0),
        ..policy()
    };
    verdict_of(&client, topic, CheckedChange::Proposed(&edits), &policy).await
}

async fn assumed(lab: &Lab, disguise: Disguise) -> Vec<Assumption> {
    let client = Disguised(lab.new_client(), disguise);
    assumptions(&client, &observe(&client, &["tiered"]).await)
        .await
        .unwrap()
}

/// Leaves `tiered` with ten of its eleven segments in remote storage only, and its reader at 3.
pub async fn a_tiered_log_has_no_size(lab: &mut Lab) {
    let settings = "remote.storage.enable=true local.retention.ms=12h retention.bytes=100Gi";
    lab.days("tiered", settings, Some(10)).await;
    until("remote storage", async || {
        (lab.offset("tiered", OffsetAt::EarliestLocal).await == 10).then_some(())
    })
    .await;
    assert_says(
        &lab.verdict("tiered", "retention.ms=6d").await,
        Reason::Applied,
        "allowed",
    );
    lab.commit("tiered", 3).await;
    assert_says(
        &lab.verdict("tiered", "retention.ms=8d").await,
        Reason::Applied,
        "allowed",
    );
    let verdict = lab.verdict("tiered", "retention.ms=132h").await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "new log start 5, 2 unread records (3-4) would be deleted",
    );
    let verdict = lab.verdict("tiered", "retention.bytes=1Gi").await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "part of the log is in remote storage. Waiting helps only if",
    );
    let verdict = lab
        .verdict(
            "tiered",
            "remote.storage.enable=false remote.log.delete.on.disable=true",
        )
        .await;
    assert_says(
        &verdict,
        Reason::SlowReader,
        "7 unread records (3-9) would be deleted",
    );
    assert_says(
        &lab.verdict("tiered", "local.retention.ms=1h").await,
        Reason::Applied,
        "allowed",
    );
    let state = observe(&lab.client, &["tiered"]).await;
    assert_eq!(assumptions(&lab.client, &state).await.unwrap(), []);
}

pub async fn a_foreign_broker_has_no_size(lab: &mut Lab) {
    let foreign = Disguise::Renames(REMOTE, "confluent.tier.enable");
    let assumes = "(they report confluent.tier.enable), and the check assumes Apache Kafka's rules";
    // The local segment fits, the log does not.
    let sized = verdict(lab, foreign, "tiered", "retention.bytes=500").await;
    assert_says(
        &sized,
        Reason::SlowReader,
        "these brokers may keep part of the log elsewhere",
    );
    assert_says(&sized, Reason::SlowReader, assumes);
    assert_says(
        &verdict(lab, foreign, "tiered", "retention.ms=8d").await,
        Reason::Applied,
        assumes,
    );
    assert_says(
        &verdict(lab, foreign, "tiered", "retention.ms=40d").await,
        Reason::Applied,
        assumes,
    );
    assert_eq!(
        assumed(lab, foreign).await,
        [Assumption::Foreign("confluent.tier.enable".to_owned())]
    );

    lab.create("ahead", 200, "retention.ms=30d").await;
    lab.produce("ahead", &[lab.record("key", -10 * HOUR, Some(100))])
        .await;
    lab.produce("ahead", &[lab.record("key", 2 * DAY, Some(100))])
        .await;
    lab.commit("ahead", 0).await;
    assert_says(
        &lab.verdict("ahead", "retention.ms=1d").await,
        Reason::Applied,
        "allowed",
    );
    assert_says(
        &verdict(lab, foreign, "ahead", "retention.ms=1d").await,
        Reason::SlowReader,
        "stamped in the future",
    );
}

pub async fn an_unreported_setting_blocks(lab: &mut Lab) {
    let sized = verdict(
        lab,
        Disguise::Renames(REMOTE, "tiering.enable"),
        "tiered",
        "retention.bytes=500",
    )
    .await;
    assert_says(
        &sized,
        Reason::SlowReader,
        "the brokers do not report remote.storage.enable",
    );
    for key in ["retention.bytes", "retention.ms", "cleanup.policy"] {
        let verdict = verdict(lab, Disguise::Omits(key), "tiered", "retention.ms=29d").await;
        assert_says(
            &verdict,
            Reason::LogUnknown,
            &format!("the brokers do not report {key}"),
        );
        assert_eq!(verdict.verdict, Outcome::Refused);
    }
    let raise = verdict(
        lab,
        Disguise::Omits("retention.bytes"),
        "tiered",
        "retention.ms=31d",
    )
    .await;
    assert_says(&raise, Reason::Applied, "allowed");
}

pub async fn time_is_proved_where_sizes_and_offsets_are_hidden(lab: &mut Lab) {
    lab.days("hidden", "retention.bytes=250Gi", Some(3)).await;
    let safe = verdict(lab, Disguise::Hides, "hidden", "retention.ms=8d").await;
    assert_says(
        &safe,
        Reason::Applied,
        "hide __consumer_offsets, and the check assumes that they list every group",
    );
    assert_says(&safe, Reason::Applied, "hide the sizes of logs");
    assert_says(
        &verdict(lab, Disguise::Hides, "hidden", "retention.ms=1d").await,
        Reason::SlowReader,
        "blocked",
    );
    let sized = verdict(lab, Disguise::Hides, "hidden", "retention.bytes=1Gi").await;
    assert_says(&sized, Reason::LogUnknown, "The size of partition 0 is unknown");
    assert_eq!(
        assumed(lab, Disguise::Hides).await,
        [Assumption::HiddenOffsets, Assumption::HiddenSizes]
    );
}
