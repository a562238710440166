//! Tiered storage, and brokers that are not Apache Kafka or do not show all of it.
use tidemark_core::contract::{Outcome, ReadersPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::edits;
use tidemark_kafka::{Assumption, CheckedChange, ClusterState, assumptions, check};
use tidemark_kafka_client::{Connector, KafkaClient, OffsetAt};
use tidemark_protocol::error_code::ErrorCode;

use super::lab::{DAY, HOUR, Lab, assert_says, config, observe, policy, until, verdict_of};
use crate::support::stand_in::{Quirks, StandIn};

const REMOTE: &str = "remote.storage.enable";

fn renaming(lab: &Lab, key: &'static str, name: &'static str) -> StandIn {
    let quirks = Quirks {
        renamed_keys: vec![(key, name)],
        ..Quirks::default()
    };
    StandIn::start(lab.kafka.bootstrap(), quirks)
}

fn connect(service: &StandIn) -> KafkaClient {
    KafkaClient::new(Connector::new([service.bootstrap()]))
}

async fn verdict(service: &StandIn, topic: &str, settings: &str) -> Verdict {
    let (client, edits) = (connect(service), edits(&Overrides::new(), &config(settings)));
    // Nothing arrives within it, so that only the size of the log decides.
    let policy = ReadersPolicy {
        headroom_ms: Some(0),
        ..policy()
    };
    verdict_of(&client, topic, CheckedChange::Proposed(&edits), &policy).await
}

async fn assumed(service: &StandIn) -> Vec<Assumption> {
    let client = connect(service);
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
    let foreign = &StandIn::start(lab.kafka.bootstrap(), Quirks::confluent_platform());
    let assumes = "(they report confluent.tier.enable), and the check assumes Apache Kafka's rules";
    // The local segment fits, the log does not.
    let sized = verdict(foreign, "tiered", "retention.bytes=500").await;
    assert_says(
        &sized,
        Reason::SlowReader,
        "these brokers may keep part of the log elsewhere",
    );
    assert_says(&sized, Reason::SlowReader, assumes);
    assert_says(
        &verdict(foreign, "tiered", "retention.ms=8d").await,
        Reason::Applied,
        assumes,
    );
    assert_says(
        &verdict(foreign, "tiered", "retention.ms=40d").await,
        Reason::Applied,
        assumes,
    );
    assert_eq!(
        assumed(foreign).await,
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
        &verdict(foreign, "ahead", "retention.ms=1d").await,
        Reason::SlowReader,
        "stamped in the future",
    );
}

pub async fn an_unreported_setting_blocks(lab: &mut Lab) {
    let sized = verdict(
        &renaming(lab, REMOTE, "tiering.enable"),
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
        let verdict = verdict(&renaming(lab, key, "other"), "tiered", "retention.ms=29d").await;
        assert_says(
            &verdict,
            Reason::LogUnknown,
            &format!("the brokers do not report {key}"),
        );
        assert_eq!(verdict.verdict, Outcome::Refused);
    }
    let raise = verdict(
        &renaming(lab, "retention.bytes", "other"),
        "tiered",
        "retention.ms=31d",
    )
    .await;
    assert_says(&raise, Reason::Applied, "allowed");
}

pub async fn time_is_proved_where_sizes_and_offsets_are_hidden(lab: &mut Lab) {
    let quirks = Quirks {
        added_keys: Vec::new(),
        ..Quirks::confluent_cloud()
    };
    let hiding = &StandIn::start(lab.kafka.bootstrap(), quirks);
    lab.days("hidden", "retention.bytes=250Gi", Some(3)).await;
    let safe = verdict(hiding, "hidden", "retention.ms=8d").await;
    assert_says(
        &safe,
        Reason::Applied,
        "hide __consumer_offsets, and the check assumes that they list every group",
    );
    assert_says(&safe, Reason::Applied, "hide the sizes of logs");
    assert_says(
        &verdict(hiding, "hidden", "retention.ms=1d").await,
        Reason::SlowReader,
        "blocked",
    );
    let sized = verdict(hiding, "hidden", "retention.bytes=1Gi").await;
    assert_says(&sized, Reason::LogUnknown, "The size of partition 0 is unknown");
    assert_eq!(
        assumed(hiding).await,
        [Assumption::HiddenOffsets, Assumption::HiddenSizes]
    );

    // On Apache Kafka a denial is a permission that can be granted.
    for (added_keys, reason) in [
        (Quirks::confluent_cloud().added_keys, Reason::Applied),
        (Vec::new(), Reason::ReadersIncomplete),
    ] {
        let quirks = Quirks {
            hidden_offsets_topic: Some(ErrorCode::TopicAuthorizationFailed),
            added_keys,
            ..Quirks::default()
        };
        let service = StandIn::start(lab.kafka.bootstrap(), quirks);
        let (client, edits) = (
            connect(&service),
            edits(&Overrides::new(), &config("retention.ms=8d")),
        );
        let state = ClusterState::observe(&client, Some(&["hidden".into()].into()))
            .await
            .unwrap();
        let change = (&"hidden".into(), CheckedChange::Proposed(&edits));
        assert_says(
            &check(&client, &state, change, &policy(), lab.now).await.unwrap(),
            reason,
            "__consumer_offsets",
        );
    }
}
