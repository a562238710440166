//! The rules of trim, one by one, on a broker whose retention passes run every second.
use std::sync::Arc;

use tidemark_core::contract::TrimPolicy;
use tidemark_core::contract::{
    DeclaredReader, DeleteTopic, DesiredTopic, EventKind, IgnoredReader, OnLoss, Outcome,
};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Backend as _, Storage as _};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::manage::{Declarations, WatchedTopic};
use tidemark_kafka_client::{ClusterClient as _, KafkaClient};

use super::peers::{Peers, now_ms};
use super::{HEADROOM_MS, MONTH, TrimProcess, desired};
use crate::managing::{DAY, until};
use crate::support::manual_clock::ManualClock;

pub const FLOOR: Option<i64> = Some(5 * DAY);

pub fn process(peers: &Peers) -> TrimProcess<KafkaClient> {
    TrimProcess::start(peers.connect(), &Arc::new(ManualClock::at(now_ms())))
}

pub fn events(process: &TrimProcess<KafkaClient>, kind: EventKind) -> Vec<String> {
    process.storage.read_event_history(|history| {
        let events = history.after(0).filter(|event| event.kind == kind);
        events.map(|event| event.message.clone()).collect()
    })
}

pub async fn a_plan_shows_the_first_trim(peers: &Peers) {
    peers.days("planned", &[], 2).await;
    peers.commit("audit", "planned", 10).await;
    let process = process(peers);
    process.poll_after(0).await;
    let verdict = process
        .storage
        .plan("planned", &desired("planned", FLOOR))
        .await
        .unwrap();
    let trim = verdict.trim.expect("a first trim");
    let first = &trim.partitions[0];
    assert_eq!(
        (first.log_start, first.start_after, first.floor_offset),
        (0, 2, 6),
        "{trim:?}"
    );
    assert_eq!(
        (trim.reason, trim.retention_ms),
        (Reason::KeptForReader, Some(MONTH))
    );
    assert_eq!(
        (trim.readers.len(), trim.slowest().unwrap().name.as_str()),
        (2, "billing")
    );
    assert!(first.bytes >= 200 && first.kept_bytes >= 400, "{trim:?}");
    assert_eq!(peers.log_start("planned").await, 0);

    // Only the brokers know the limit that a topic has, or would inherit.
    for (topic, limit) in [("planned", "30d"), ("to-be-created", "7d")] {
        let verdict = process
            .storage
            .plan(topic, &desired(topic, Some(MONTH)))
            .await
            .unwrap();
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, Reason::Invalid),
            "{verdict:?}"
        );
        assert!(
            verdict
                .message
                .contains(&format!("below retention.ms, which is {limit}")),
            "{verdict:?}"
        );
    }
}

pub async fn each_obstacle_stops_trim_and_is_named(peers: &Peers) {
    const TOPIC: &str = "obstacles";
    peers.days(TOPIC, &[], 10).await;
    let (process, wanted) = (process(peers), desired(TOPIC, FLOOR));
    let (storage, owner) = (&process.storage, wanted.owner.as_ref().unwrap());
    let stops = async |reason: Reason, words: &str| {
        process.settle().await;
        process.expect(TOPIC, reason, words).await;
        assert_eq!(peers.log_start(TOPIC).await, 0, "{reason}");
    };
    storage.set_manages(false);
    process.apply(TOPIC, &wanted).await;
    stops(Reason::ObserveOnly, "the mode is Observe").await;
    assert_eq!(process.trim(TOPIC).await.partitions[0].start_after, 6);
    storage.set_manages(true);

    process
        .apply(
            TOPIC,
            &DesiredTopic {
                paused: true,
                ..wanted.clone()
            },
        )
        .await;
    stops(Reason::Paused, "paused").await;
    process.apply(TOPIC, &wanted).await;

    // As after a start, before its Topic is read.
    storage.confirm_trim(TOPIC, owner, None);
    stops(Reason::Progressing, "its Topic").await;
    storage.confirm_trim(TOPIC, owner, Some(&desired(TOPIC, Some(9 * DAY))));
    stops(Reason::Progressing, "its Topic").await;
    storage.confirm_trim(TOPIC, owner, Some(&wanted));

    storage.set_kafka_topics([(TOPIC.to_owned(), "kafka/obstacles".to_owned())].into());
    stops(Reason::Conflict, "KafkaTopic").await;
    storage.set_kafka_topics([].into());

    process.clock.step_wall_ms(2 * DAY);
    stops(Reason::ClockInDoubt, "jumped").await;
    process.clock.step_wall_ms(-2 * DAY);

    let mut edited = wanted.clone();
    edited.readers.required = vec!["absent".to_owned()];
    process.apply(TOPIC, &edited).await;
    stops(Reason::ReaderUnknown, "absent").await;
    edited.readers.required.clear();
    edited.readers.ignored = vec![ignored("*")];
    process.apply(TOPIC, &edited).await;
    stops(Reason::NoReadersKnown, "no reader").await;
    assert_eq!(process.trim(TOPIC).await.last_success_ms, None);

    process.apply(TOPIC, &desired(TOPIC, Some(MONTH))).await;
    stops(Reason::Invalid, "below retention.ms").await;

    peers.commit("billing", TOPIC, 11).await;
    process.apply(TOPIC, &wanted).await;
    stops(Reason::ReaderUnknown, "billing").await;

    // Another topic of the same name begins with a whole headroom.
    peers.commit("billing", TOPIC, 10).await;
    process.poll_after(1_000).await;
    peers
        .client
        .delete_topic(peers.metadata(TOPIC).await.unwrap().id)
        .await
        .unwrap();
    until("the topic to be gone", async || {
        peers.metadata(TOPIC).await.is_none().then_some(())
    })
    .await;
    peers.days(TOPIC, &[], 10).await;
    process.poll_after(HEADROOM_MS).await;
    assert_eq!(peers.log_start(TOPIC).await, 0);

    let release = DeleteTopic {
        owner: owner.uid.clone(),
        ..DeleteTopic::default()
    };
    storage.delete(TOPIC, &release).await.unwrap();
    process.settle().await;
    assert_eq!(peers.log_start(TOPIC).await, 0);

    let takes_over = Some(owner.uid.clone());
    process
        .apply(
            TOPIC,
            &DesiredTopic {
                takes_over,
                ..wanted.clone()
            },
        )
        .await;
    // The offsets of the earlier topic may have been dropped after this one had its commit.
    peers.commit("billing", TOPIC, 10).await;
    process.settle().await;
    assert_eq!(peers.log_start(TOPIC).await, 6);
}

pub fn ignored(group: &str) -> IgnoredReader {
    IgnoredReader {
        group: group.to_owned(),
        reason: String::new(),
    }
}

pub async fn a_young_segment_goes_on_shielding_unread_ones(peers: &Peers) {
    peers.create("shield", &[("segment.bytes", "1048576")]).await;
    for days in [5, 40, 40, 0] {
        peers.produce("shield", &[now_ms() - days * DAY], 600_000).await;
    }
    peers.commit("billing", "shield", 1).await;
    let process = process(peers);
    process.apply("shield", &desired("shield", Some(3 * DAY))).await;
    process.settle().await;
    process
        .expect("shield", Reason::TrimBlocked, "partition 0 is not trimmed")
        .await;
    assert_eq!(peers.log_start("shield").await, 0);

    // What trim would have caused.
    peers.delete_below("shield", 1).await;
    until("a pass", async || {
        (peers.log_start("shield").await == 3).then_some(())
    })
    .await;
}

pub async fn an_open_transaction_stays_and_markers_are_not_kept(peers: &Peers) {
    let old_ms = now_ms() - 10 * DAY;
    peers.create("open", &[]).await;
    peers.produce("open", &[old_ms; 2], 10).await;
    let commit = peers.open_transaction("open", old_ms).await;
    peers.produce("open", &[old_ms; 2], 10).await;
    peers.commit("billing", "open", 5).await;
    let process = process(peers);
    process.apply("open", &desired("open", Some(0))).await;
    process.settle().await;
    assert_eq!(peers.log_start("open").await, 2);
    process
        .expect("open", Reason::TrimBlocked, "a transaction is open")
        .await;

    // The reader stands before the marker for ever.
    peers.end_transaction("open", &commit, 6).await;
    process.poll_after(DAY).await;
    assert_eq!(peers.log_start("open").await, 5);
    process.poll_after(1_000).await;
    process.expect("open", Reason::Trimming, "").await;
}

pub async fn declared_readers_count_and_ignored_ones_do_not(peers: &Peers) {
    peers.days("declared", &[], 10).await;
    peers.commit("console-consumer-1", "declared", 0).await;
    let (process, mut wanted) = (process(peers), desired("declared", FLOOR));
    wanted.readers.ignored = vec![ignored("console-*")];
    let mut declare = |behind_at_most_ms| {
        wanted.readers.declared = vec![DeclaredReader {
            name: "spark".to_owned(),
            behind_at_most_ms,
        }];
        wanted.clone()
    };
    for behind_at_most_ms in [DeclaredReader::FROM_START, 2 * DAY] {
        process.apply("declared", &declare(behind_at_most_ms)).await;
        process.settle().await;
        assert_eq!(
            peers.log_start("declared").await,
            0,
            "nobody knows when they arrived"
        );
        process.expect("declared", Reason::KeptForReader, "spark").await;
    }

    // A day later comes a backfill. Another day later, and after a restart, only that is unread.
    process.poll_after(DAY).await;
    peers.produce("declared", &[now_ms() - 9 * DAY; 3], 10).await;
    peers.commit("billing", "declared", 13).await;
    process.poll_after(1_000).await;
    let mut wanted = declare(2 * DAY);
    wanted.trim = Some(TrimPolicy::older_than(DAY));
    let process = process.restart(peers.connect());
    process.apply("declared", &wanted).await;
    process.poll_after(DAY).await;
    process.settle().await;
    assert_eq!(peers.log_start("declared").await, 10);
    wanted
        .config
        .insert("retention.ms".to_owned(), (6 * DAY).to_string());
    let verdict = process.storage.apply("declared", &wanted).await.unwrap();
    assert_eq!(verdict.readers_at_risk[0].name, "spark", "{}", verdict.message);
}

pub async fn the_end_of_compaction_is_blocked_beside_trim(peers: &Peers) {
    peers.create("table", &[("retention.ms", "-1")]).await;
    peers.produce("table", &[now_ms() - 10 * DAY; 3], 10).await;
    peers.commit("billing", "table", 3).await;
    peers.set("table", "cleanup.policy", "compact").await;
    let (process, mut wanted) = (process(peers), desired("table", FLOOR));
    wanted
        .config
        .insert("cleanup.policy".to_owned(), "delete".to_owned());
    for (on_loss, reason, start) in [
        (OnLoss::Refuse, Reason::CompactedData, 0),
        (OnLoss::Allow, Reason::LossAccepted, 3),
    ] {
        wanted.readers.on_loss = on_loss;
        assert_eq!(
            process.storage.plan("table", &wanted).await.unwrap().reason,
            reason
        );
        assert_eq!(
            process.storage.apply("table", &wanted).await.unwrap().reason,
            reason
        );
        until("the log start", async || {
            process.settle().await;
            (peers.log_start("table").await == start).then_some(())
        })
        .await;
    }
}

/// As for a KafkaTopic: what is remembered is stored by whoever declares the topic.
pub async fn a_group_that_can_expire_is_named_and_kept_on_a_watched_topic(peers: &Peers) {
    const TOPIC: &str = "expiring";
    peers.days(TOPIC, &[], 10).await;
    peers.commit("dormant", TOPIC, 2).await;
    let wanted = desired(TOPIC, FLOOR);
    let watch = |process: &TrimProcess<KafkaClient>, remembered| {
        let watched = WatchedTopic {
            policy: (&wanted).into(),
            remembered,
            ..WatchedTopic::default()
        };
        let watched = [(TOPIC.to_owned(), watched)].into();
        process.storage.declare(Declarations {
            watched,
            ..Declarations::default()
        });
    };
    let process = process(peers);
    watch(&process, Default::default());
    process.settle().await;
    // It never had members, so only commits that stand still show that it has stopped.
    process.poll_after(600_000).await;
    let warnings = events(&process, EventKind::HeadroomLow);
    assert!(
        warnings.len() == 1 && warnings[0].contains("group dormant has stopped, and its offsets expire 7d"),
        "{warnings:?}"
    );
    let page = process.metrics.encode(Exposition::Text);
    assert!(
        page.contains("tidemark_readers_expiring{cluster=\"test\"} 1"),
        "{page}"
    );

    let remembered = process.storage.to_remember(TOPIC).unwrap();
    let process = process.restart(peers.connect());
    peers.delete_group("dormant").await;
    watch(&process, remembered);
    process.settle().await;
    process.expect(TOPIC, Reason::KeptForReader, "dormant").await;
    assert_eq!(peers.log_start(TOPIC).await, 2);
}

pub async fn aborted_records_are_no_lag_in_a_status(peers: &Peers) {
    const TOPIC: &str = "aborted";
    peers.days(TOPIC, &[], 10).await;
    let commit = peers.open_transaction(TOPIC, now_ms()).await;
    peers
        .end_transaction(TOPIC, &commit.with_committed(false), 12)
        .await;
    let process = process(peers);
    process.apply(TOPIC, &desired(TOPIC, None)).await;
    process.poll_after(0).await;
    let readers = process.storage.observe(TOPIC).await.unwrap().unwrap().readers;
    assert_eq!((readers.checked, readers.slowest), (1, None));
}
