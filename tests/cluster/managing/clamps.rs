//! `onLoss: Clamp` beside a lost record, an inherited limit, and compaction.
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, DesiredTopic, EventKind, OnLoss, Outcome};
use tidemark_core::reason::Reason;
use tidemark_kafka::apply::clamp_mark::is_clamp;
use tidemark_kafka::client::KafkaClient;
use tidemark_operator::backend::storage::Storage as _;

use super::{AGE, Broker, DAY, Manager};
use crate::orders::{HOUR, declared};

fn clamped_to_a_day() -> DesiredTopic {
    let mut desired = declared(&[(AGE, DAY)]);
    desired.readers.on_loss = OnLoss::Clamp;
    desired
}

async fn release(manager: &Manager<KafkaClient>, topic: &str) {
    let request = DeleteTopic {
        owner: "1".to_owned(),
        policy: Some(DeletionPolicy::Retain),
        ..DeleteTopic::default()
    };
    manager.storage.delete(topic, &request).await.unwrap();
    manager.poll().await;
}

pub async fn a_clamp_whose_record_is_lost_goes_on_protecting(broker: &Broker) {
    let topic = "lost-record";
    broker.days(topic, &[(AGE, 30 * DAY)], 3).await;
    let verdict = broker.manager().apply(topic, &clamped_to_a_day()).await;
    assert_eq!(verdict.reason, Reason::Clamped, "{}", verdict.message);

    let manager = broker.manager();
    assert_eq!(
        manager.apply(topic, &clamped_to_a_day()).await.reason,
        Reason::Clamped
    );
    assert!(manager.events(EventKind::TopicChanged, topic)[0].contains("the record of that is lost"));
    // The reader's next record is seven days old, and ages.
    for hours in 1..=3 {
        manager.clock.advance_ms(HOUR);
        manager.poll().await;
        let (age_ms, in_force) = (7 * DAY + hours * HOUR, broker.retention_ms(topic).await.unwrap());
        assert!(
            (age_ms..age_ms + HOUR).contains(&in_force) && is_clamp(in_force),
            "{hours} h: {in_force}"
        );
    }

    // Where it cannot go on, it does not stay as a limit.
    let manager = broker.manager();
    assert_eq!(
        manager.apply(topic, &declared(&[(AGE, DAY)])).await.reason,
        Reason::SlowReader
    );
    manager.poll().await;
    assert_eq!(broker.retention_ms(topic).await, Some(-1));
    broker.commit(topic, 11).await;
    manager.poll().await;
    assert_eq!(broker.retention_ms(topic).await, Some(DAY));
}

pub async fn a_clamp_stays_below_an_inherited_limit(broker: &Broker) {
    let (topic, manager) = ("inherits-a-week", broker.manager());
    broker.days(topic, &[], 0).await;
    assert_eq!(
        manager.apply(topic, &clamped_to_a_day()).await.reason,
        Reason::Clamped
    );
    assert_eq!(
        broker.retention_ms(topic).await,
        None,
        "ten days are more than the default"
    );

    let clamps_to = async |days: i64| {
        manager.poll().await;
        let in_force = broker.retention_ms(topic).await.unwrap();
        assert!((days * DAY..days * DAY + HOUR).contains(&in_force), "{in_force}");
    };
    broker.commit(topic, 7).await;
    clamps_to(3).await;
    manager.clock.advance_ms(5 * DAY);
    manager.poll().await;
    assert_eq!(broker.retention_ms(topic).await, None, "and so are eight");

    broker.commit(topic, 10).await;
    manager.clock.advance_ms(HOUR / 4);
    clamps_to(5).await;
    release(&manager, topic).await;
    assert_eq!(broker.retention_ms(topic).await, None);
}

pub async fn no_clamp_is_tried_against_compaction(broker: &Broker) {
    let (topic, manager) = ("to-be-compacted", broker.manager());
    broker.days(topic, &[(AGE, 30 * DAY)], 3).await;
    let mut desired = clamped_to_a_day();
    desired
        .config
        .insert("cleanup.policy".to_owned(), "compact,delete".to_owned());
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
