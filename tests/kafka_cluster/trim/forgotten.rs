//! What the cluster forgets, and a process remembers over its restart.

use tidemark_core::contract::{DesiredTopic, EventKind, OnLoss};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;

use super::desired;
use super::peers::{Peers, now_ms};
use super::scenes::{FLOOR, events, ignored, process};
use crate::managing::{DAY, until};

pub async fn a_group_that_is_deleted_on_purpose_or_ignored_holds_nothing(peers: &Peers) {
    const TOPIC: &str = "abandoned";
    peers.days(TOPIC, &[], 10).await;
    peers.commit("deleted", TOPIC, 0).await;
    peers.commit("forgotten", TOPIC, 3).await;
    let (process, mut wanted) = (process(peers), desired(TOPIC, FLOOR));
    process.apply(TOPIC, &wanted).await;
    process.poll_after(0).await;
    peers.commit("deleted", TOPIC, 1).await;
    process.poll_after(1_000).await;
    peers.delete_group("deleted").await;
    peers.delete_group("forgotten").await;
    process.settle().await;
    assert_eq!(peers.log_start(TOPIC).await, 3);
    wanted.readers.ignored = vec![ignored("forgotten")];
    process.apply(TOPIC, &wanted).await;
    process.settle().await;
    assert_eq!(peers.log_start(TOPIC).await, 6);
}

pub fn with(topic: &str, older_than_ms: Option<i64>, config: &[(&str, &str)]) -> DesiredTopic {
    let config = config
        .iter()
        .map(|(key, value)| (key.to_string(), value.to_string()));
    DesiredTopic {
        config: config.collect(),
        ..desired(topic, older_than_ms)
    }
}

/// A table of young keys, all of which `billing` has read.
async fn table(peers: &Peers, topic: &str) {
    peers.create(topic, &[("retention.ms", "-1")]).await;
    peers.produce(topic, &[now_ms() - DAY; 3], 10).await;
    peers.commit("billing", topic, 3).await;
    peers.set(topic, "cleanup.policy", "compact").await;
}

pub async fn a_table_gets_no_first_limit_in_however_many_edits(peers: &Peers) {
    for (topic, policy) in [("table-both", "compact,delete"), ("table-once", "delete")] {
        table(peers, topic).await;
        let unlimited = [("cleanup.policy", policy), ("retention.ms", "-1")];
        let process = process(peers);
        process.apply(topic, &with(topic, None, &unlimited)).await;
        peers.set(topic, "cleanup.policy", policy).await;
        let process = process.restart(peers.connect());
        let mut limited = with(
            topic,
            None,
            &[("cleanup.policy", policy), ("retention.ms", "900000")],
        );
        let trimmed = with(
            topic,
            Some(0),
            &[("cleanup.policy", "delete"), ("retention.ms", "-1")],
        );
        for wanted in [&limited, &trimmed] {
            let planned = process.storage.plan(topic, wanted).await.unwrap();
            let applied = process.storage.apply(topic, wanted).await.unwrap();
            assert_eq!(
                [planned.reason, applied.reason],
                [Reason::CompactedData; 2],
                "{topic}"
            );
            process.settle().await;
            assert_eq!(peers.log_start(topic).await, 0);
        }
        limited.readers.on_loss = OnLoss::Allow;
        let applied = process.storage.apply(topic, &limited).await.unwrap();
        assert_eq!(applied.reason, Reason::LossAccepted, "{topic}");
    }
}

pub async fn what_was_applied_is_restored_after_a_restart(peers: &Peers) {
    const TOPIC: &str = "wiped";
    table(peers, TOPIC).await;
    peers.commit("billing", TOPIC, 0).await;
    peers.set(TOPIC, "retention.ms", "604800000").await;
    let process = process(peers);
    process
        .apply(TOPIC, &with(TOPIC, None, &[("cleanup.policy", "compact")]))
        .await;
    let process = process.restart(peers.connect());
    peers.set(TOPIC, "cleanup.policy", "delete").await;
    process.poll_after(0).await;
    let restored = events(&process, EventKind::LoweredBehindReader).join("\n");
    assert!(restored.contains("were restored"), "{restored}");
    until("the policy", async || {
        peers
            .is_everywhere(TOPIC, "cleanup.policy", Some("compact"))
            .await
    })
    .await;
}
