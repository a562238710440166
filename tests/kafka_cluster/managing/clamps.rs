//! `onLoss: Clamp` beside compaction, and a cleanup policy that others change.
use tidemark_core::contract::{DesiredTopic, OnLoss, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::Storage as _;
use tidemark_kafka::edits;
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::admin::ConfigResource;

use super::{AGE, Broker, DAY};
use crate::orders::{HOUR, Orders, declared};

const WEEK: i64 = 7 * DAY;
const POLICY: &str = "cleanup.policy";

fn clamped_to_a_day() -> DesiredTopic {
    let mut desired = declared(&[(AGE, DAY)]);
    desired.readers.on_loss = OnLoss::Clamp;
    desired
}

pub async fn no_clamp_is_tried_against_compaction(broker: &Broker) {
    let (topic, manager) = ("to-be-compacted", broker.manager());
    broker.days(topic, &[(AGE, 30 * DAY)], 3).await;
    let mut desired = clamped_to_a_day();
    desired
        .config
        .insert(POLICY.to_owned(), "compact,delete".to_owned());
    let planned = manager.storage.plan(topic, &desired).await.unwrap();
    for verdict in [planned, manager.apply(topic, &desired).await] {
        let found = (verdict.verdict, verdict.reason);
        assert_eq!(
            found,
            (Outcome::Refused, Reason::SlowReader),
            "{}",
            verdict.message
        );
    }
    assert_eq!(broker.retention_ms(topic).await, Some(30 * DAY));
}

/// The topic keeps a week before and after it.
pub async fn the_settings_from_before_return(orders: &Orders) {
    orders.commit(0).await;
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    let poll = async || orders.until("a poll", async || storage.poll().await.ok()).await;
    let mut desired = clamped_to_a_day();
    assert_eq!(
        storage.apply("orders", &desired).await.unwrap().reason,
        Reason::Clamped
    );
    poll().await;
    assert!((71 * HOUR..73 * HOUR).contains(&orders.retention_ms().await));
    desired
        .config
        .insert(POLICY.to_owned(), "compact,delete".to_owned());
    let verdict = storage.apply("orders", &desired).await;
    poll().await;
    assert_eq!(orders.retention_ms().await, WEEK, "{verdict:?}");

    let policy = async || {
        let resource = [ConfigResource::Topic("orders".to_owned())];
        let mut found = orders.client.settings(1, &resource, &[POLICY]).await.unwrap();
        found.remove(0).unwrap().remove(0).value.unwrap()
    };
    orders.retain(&storage, WEEK).await;
    let compact = edits(
        &Overrides::new(),
        &[(POLICY.to_owned(), "compact".to_owned())].into(),
    );
    orders
        .client
        .alter_topic("orders", &compact, false)
        .await
        .unwrap();
    orders
        .until("the policy to change", async || {
            (policy().await == "compact").then_some(())
        })
        .await;
    poll().await;
    assert_eq!(policy().await, "delete");
}
