//! Brokers that answer from an old state without an error. `tests/simulation` mixes the same faults at random.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidemark_core::contract::{DeleteTopic, DeletionPolicy, EventKind};
use tidemark_core::reason::Reason;
use tidemark_core::retention::PositionState;
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::ClusterState;
use tidemark_kafka::edits;
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient};
use tokio::sync::Notify;

use super::cures;
use super::peers::{OFFSETS_TOPIC, now_ms};
use super::scenes::{FLOOR, events};
use super::{HEADROOM_MS, MONTH, TrimProcess, desired};
use crate::interfering::{Interfering, Moment};
use crate::managing::{DAY, until};
use crate::support::manual_clock::ManualClock;
use crate::troubled::TroubledCluster;

const ALL: [i32; 3] = [1, 2, 3];

/// No retention pass runs, so whatever moves a log start is trim.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: takes minutes"]
async fn one_brokers_word_deletes_nothing() {
    let cluster = &mut TroubledCluster::start(&[("log.initial.task.delay.ms", "86400000")]).await;
    a_coordinator_that_lags_hides_no_group(cluster).await;
    a_reset_just_before_an_election_counts(cluster).await;
    a_deposed_coordinator_is_not_believed(cluster).await;
    a_raise_leaves_a_broker_that_has_lost_the_controller(cluster).await;
    a_trim_that_stood_still_spares_a_new_topic(cluster).await;
    offsets_that_are_used_twice_are_not_read(cluster).await;
    cures::an_outdated_epoch_is_cured_without_a_rewind(cluster).await;
    cures::a_commit_for_a_stalled_coordinator_makes_no_reader(cluster).await;
    cures::an_absent_replica_blocks_only_its_topic(cluster).await;
}

fn process<C: ClusterClient>(client: C) -> TrimProcess<C> {
    TrimProcess::start(client, &Arc::new(ManualClock::at(now_ms())))
}

/// Ten records, of which six are old, on the first broker; and every group at `coordinator`.
async fn prepare(cluster: &TroubledCluster, topic: &str, position: i64, coordinator: i32) {
    cluster.peers.days(topic, &[], position).await;
    for (topic, leader) in [(topic, 1), (OFFSETS_TOPIC, coordinator)] {
        cluster.until_in_sync(topic, &ALL).await;
        cluster.elect(topic, leader).await;
    }
}

/// Polls across several safety margins, whatever comes of it.
async fn poll_on(process: &TrimProcess<KafkaClient>) {
    for _ in 0..3 {
        process.clock.advance_ms(HEADROOM_MS);
        let _any = process.storage.poll().await;
    }
}

async fn a_coordinator_that_lags_hides_no_group(cluster: &TroubledCluster) {
    const TOPIC: &str = "hidden";
    prepare(cluster, TOPIC, 2, 1).await;
    let (process, mut wanted) = (process(cluster.client_of(2)), desired(TOPIC, None));
    wanted.config = [("retention.ms".to_owned(), (3 * DAY).to_string())].into();
    process.apply(TOPIC, &wanted).await;
    process.settle().await;

    cluster.relay.hold_news(2);
    cluster.elect(OFFSETS_TOPIC, 2).await;
    until("no broker to list the group", async || {
        for broker in ALL {
            cluster
                .peers
                .client
                .list_groups(broker)
                .await
                .ok()?
                .is_empty()
                .then_some(())?;
        }
        Some(())
    })
    .await;
    poll_on(&process).await;
    let page = process.metrics.encode(Exposition::Text);
    assert!(
        page.contains("tidemark_readers_complete{cluster=\"test\"} 0"),
        "{page}"
    );
    let deletion = DeleteTopic {
        owner: TOPIC.to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    };
    for _ in 0..2 {
        let _any = process.storage.delete(TOPIC, &deletion).await;
        process.clock.advance_ms(2 * HEADROOM_MS);
    }
    cluster.relay.release();
    process.settle().await;
    let month = MONTH.to_string();
    let is_unchanged = cluster.peers.is_everywhere(TOPIC, "retention.ms", Some(&month));
    assert!(is_unchanged.await.is_some());
    assert_eq!(events(&process, EventKind::ReaderVanished), [""; 0]);
}

/// A new coordinator serves the commit before the last until its followers have fetched.
async fn a_reset_just_before_an_election_counts(cluster: &TroubledCluster) {
    let topic: Arc<str> = "reset".into();
    prepare(cluster, &topic, 10, 1).await;
    let (client, topics) = (cluster.client_of(1), [Arc::clone(&topic)].into());
    for coordinator in ALL.into_iter().cycle().skip(1).take(8) {
        cluster.until_in_sync(OFFSETS_TOPIC, &ALL).await;
        cluster.peers.commit("billing", &topic, 10).await;
        cluster.peers.commit("billing", &topic, 3).await;
        cluster.elect(OFFSETS_TOPIC, coordinator).await;
        let readers = until("a complete poll", async || {
            let state = ClusterState::observe(&client, Some(&topics)).await.ok()?;
            (state.groups.incomplete.is_empty() && !state.logs_of(&topic).is_empty())
                .then(|| state.readers(&topic))
        })
        .await;
        let positions: Vec<_> = readers.iter().map(|reader| reader.position(0).state).collect();
        assert_eq!(positions, [PositionState::At(3)], "at broker {coordinator}");
    }
}

async fn a_deposed_coordinator_is_not_believed(cluster: &TroubledCluster) {
    const TOPIC: &str = "deposed";
    prepare(cluster, TOPIC, 10, 2).await;
    let process = process(cluster.client_of(2));
    process.apply(TOPIC, &desired(TOPIC, FLOOR)).await;
    process.poll_after(0).await;

    cluster.relay.cut_off(2);
    cluster.until_fenced(2).await;
    cluster.peers.commit("billing", TOPIC, 3).await;
    let stale = cluster
        .client_of(2)
        .committed_offsets(&["billing".into()].into())
        .await;
    let mut stale = stale["billing"].as_ref().unwrap().iter();
    assert!(stale.any(|(key, offset)| &*key.topic == TOPIC && *offset == Ok(Some(10))));
    poll_on(&process).await;
    assert!(cluster.peers.log_start(TOPIC).await <= 3);
    cluster.relay.release();
    cluster.until_in_sync(OFFSETS_TOPIC, &ALL).await;
    process.settle().await;
    assert_eq!(cluster.peers.log_start(TOPIC).await, 3);
}

/// Such a broker answers every read, but cannot pass a change on.
async fn a_raise_leaves_a_broker_that_has_lost_the_controller(cluster: &TroubledCluster) {
    const TOPIC: &str = "raised";
    cluster.peers.days(TOPIC, &[], 10).await;
    let mut options = Connector::new([cluster.address(2)]);
    options.deadline = Duration::from_secs(10);
    let client = KafkaClient::new(options);
    let raise = edits(&[].into(), &[("retention.ms".to_owned(), "-1".to_owned())].into());
    let poll_and_raise = async || {
        // The first broker is left out, because the client would prefer it, and it cannot be cut off.
        for broker in [2, 3] {
            until("a connection", async || client.list_groups(broker).await.ok()).await;
        }
        client.alter_topic(TOPIC, &raise, false).await
    };

    cluster.relay.cut_off(2);
    assert!(poll_and_raise().await.is_err());
    assert_eq!(poll_and_raise().await, Ok(()));
    cluster.relay.release();
    cluster.until_in_sync(OFFSETS_TOPIC, &ALL).await;
    let is_raised = async || {
        cluster
            .peers
            .is_everywhere(TOPIC, "retention.ms", Some("-1"))
            .await
    };
    until("the raise to show", is_raised).await;
}

async fn a_trim_that_stood_still_spares_a_new_topic(cluster: &TroubledCluster) {
    const TOPIC: &str = "frozen";
    let peers = &cluster.peers;
    prepare(cluster, TOPIC, 10, 1).await;
    let (stands, goes_on) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let is_armed = Arc::new(AtomicBool::new(false));
    let (signals, trap) = ((Arc::clone(&stands), Arc::clone(&goes_on)), Arc::clone(&is_armed));
    let process = process(Interfering::new(cluster.client_of(1), move |moment| {
        let is_it = moment == Moment::BeforeDelete && trap.swap(false, Ordering::SeqCst);
        let (stands, goes_on) = signals.clone();
        Box::pin(async move {
            if is_it {
                stands.notify_one();
                goes_on.notified().await;
            }
            Ok(())
        })
    }));
    process.apply(TOPIC, &desired(TOPIC, FLOOR)).await;
    process.poll_after(0).await;
    is_armed.store(true, Ordering::SeqCst);
    let replace = async {
        stands.notified().await;
        // Longer than the lookup before a trim lasts.
        let expired = tokio::time::sleep(Duration::from_secs(6));
        peers
            .client
            .delete_topic(peers.metadata(TOPIC).await.unwrap().id)
            .await
            .unwrap();
        until("the topic to be gone", async || {
            peers.metadata(TOPIC).await.is_none().then_some(())
        })
        .await;
        peers.create(TOPIC, &[]).await;
        cluster.elect(TOPIC, 1).await;
        peers.produce(TOPIC, &[now_ms(); 20], 10).await;
        expired.await;
        goes_on.notify_one();
    };
    let polls = async {
        process.poll_after(HEADROOM_MS).await;
        process.settle().await;
    };
    tokio::join!(polls, replace);
    assert_eq!(peers.log_start(TOPIC).await, 0);
}

/// An unclean election cuts the log from 11 to 3, and it grows to 14 before the next poll.
async fn offsets_that_are_used_twice_are_not_read(cluster: &mut TroubledCluster) {
    const TOPIC: &str = "unclean";
    let old = |count| vec![now_ms() - 10 * DAY; count];
    cluster
        .peers
        .create(TOPIC, &[("unclean.leader.election.enable", "true")])
        .await;
    cluster.keep_on(TOPIC, &[2, 3]).await;
    cluster.elect(TOPIC, 2).await;
    cluster.peers.produce(TOPIC, &old(3), 10).await;

    cluster.pause(3);
    cluster.until_in_sync(TOPIC, &[2]).await;
    cluster.peers.produce(TOPIC, &old(8), 10).await;
    let epoch = cluster.peers.metadata(TOPIC).await.unwrap().partitions[&0].leader_epoch;
    cluster.peers.commit_in_epoch("billing", TOPIC, 11, epoch).await;
    cluster.pause(2);
    cluster.until_fenced(2).await;
    cluster.resume(3);
    cluster.until_in_sync(TOPIC, &[3]).await;
    assert_eq!(cluster.peers.produce(TOPIC, &old(11), 10).await, 3);
    cluster.resume(2);
    cluster.until_in_sync(TOPIC, &[2, 3]).await;

    let process = process(cluster.client_of(1));
    process.apply(TOPIC, &desired(TOPIC, FLOOR)).await;
    process.settle().await;
    process.settle().await;
    process.expect(TOPIC, Reason::ReaderUnknown, "billing").await;
    assert_eq!(cluster.peers.log_start(TOPIC).await, 0);
}
