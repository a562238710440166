//! Offsets that a real broker lets expire, after a minute.
use std::collections::BTreeMap;
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::client::Client;
use tidemark_simulation::Membership;

use super::forgotten::with;
use super::peers::Peers;
use super::scenes::{events, ignored, process};
use crate::managing::until;
use crate::support::kafka::Kafka;
use crate::support::member::Member;

#[tokio::test(flavor = "multi_thread")]
async fn groups_expire_as_in_the_simulation_and_go_on_blocking() {
    let kafka = Kafka::start(&[
        ("offsets.retention.minutes", "1"),
        ("offsets.retention.check.interval.ms", "1000"),
    ]);
    let peers = &Peers::for_brokers(&[&kafka]);
    tokio::join!(
        a_lowering_stays_blocked(peers),
        a_reset_renews_only_some_groups(peers, kafka.bootstrap())
    );
}

async fn has_offsets(peers: &Peers, group: &str) -> bool {
    until("the offsets of a group", async || {
        let found = peers
            .client
            .committed_offsets(&[group.into()].into())
            .await
            .remove(group)?
            .ok()?;
        Some(found.values().any(|offset| matches!(offset, Ok(Some(_)))))
    })
    .await
}

/// Three groups stop and are reset later. A fourth commits in between, so the order in which they expire shows from
/// which of the two moments each has counted.
async fn a_reset_renews_only_some_groups(peers: &Peers, bootstrap: &str) {
    const TOPIC: &str = "replayed";
    const GROUPS: [(&str, Membership); 3] = [
        ("classic", Membership::Classic),
        ("consumer", Membership::Consumer),
        ("simple", Membership::None),
    ];
    peers.days(TOPIC, &[], 10).await;
    for (group, _) in GROUPS {
        peers.commit(group, TOPIC, 3).await;
    }
    let process = process(peers);
    process.apply(TOPIC, &with(TOPIC, None, &[])).await;
    let client = &mut Client::connect(bootstrap, "member").await.unwrap();
    Member::join_consumer(client, "consumer", TOPIC)
        .await
        .leave(client)
        .await;
    Member::join_classic(client, "classic", TOPIC)
        .await
        .leave(client)
        .await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    peers.commit("between", TOPIC, 10).await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    process.poll_after(0).await;
    for (group, _) in GROUPS {
        peers.commit(group, TOPIC, 2).await;
    }
    process.poll_after(1_000).await;

    let mut went_in_round = BTreeMap::new();
    for round in 0..300 {
        for group in ["simple", "consumer", "between", "classic"] {
            if !has_offsets(peers, group).await {
                went_in_round.entry(group).or_insert(round);
            }
        }
        if went_in_round.len() > GROUPS.len() {
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let between = went_in_round["between"];
    for (group, membership) in GROUPS {
        let rounds = membership.renewed_at(0..=between, between..=i32::MAX);
        assert!(rounds.contains(&went_in_round[group]), "{went_in_round:?}");
    }

    // By the clock of this process the reset is two seconds old, so only the classic group can have expired.
    process.poll_after(1_000).await;
    let lowered = with(TOPIC, None, &[("retention.ms", "432000000")]);
    let verdict = process.storage.apply(TOPIC, &lowered).await.unwrap();
    assert!(
        verdict.readers.iter().any(|reader| reader.name == "classic") && verdict.is_blocked_by_gone_reader(),
        "{verdict:?}"
    );
}

/// `billing` keeps committing.
async fn a_lowering_stays_blocked(peers: &Peers) {
    const TOPIC: &str = "orders";
    peers.days(TOPIC, &[], 10).await;
    peers.commit("stopped", TOPIC, 2).await;
    let (process, mut lowered) = (
        process(peers),
        with(TOPIC, None, &[("retention.ms", "432000000")]),
    );
    process.apply(TOPIC, &lowered).await;
    for polls in 0.. {
        assert!(polls < 150, "the offsets do not expire");
        tokio::time::sleep(Duration::from_secs(2)).await;
        peers.commit("billing", TOPIC, 10).await;
        process.poll_after(2_000).await;
        if !events(&process, EventKind::ReaderVanished).is_empty() {
            break;
        }
    }

    let process = process.restart(peers.connect());
    let verdict = process.storage.apply(TOPIC, &lowered).await.unwrap();
    assert_eq!(verdict.reason, Reason::SlowReader, "{verdict:?}");
    assert!(
        verdict
            .message
            .contains("group stopped, partition 0: next offset 2 (gone, last seen "),
        "{verdict:?}"
    );
    lowered.readers.ignored = vec![ignored("stopped")];
    process.apply(TOPIC, &lowered).await;
    until("the lowering", async || {
        peers
            .is_everywhere(TOPIC, "retention.ms", Some("432000000"))
            .await
    })
    .await;
}
