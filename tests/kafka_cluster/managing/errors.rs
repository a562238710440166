//! Errors of a broker that the simulation lacks: a rejected value, an unreadable disk and a failed lookup.
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_kafka_client::ClusterError;
use tidemark_protocol::error_code::ErrorCode;

use crate::interfering::Moment;
use crate::orders::{FIRST_NEW, HOUR, Orders, declared};

const WEEK: i64 = 168 * HOUR;

/// Counting what is unread proves nothing without the size of the log, from which the rate of arrivals comes.
pub async fn a_limit_by_size_needs_the_size(orders: &Orders) {
    let desired = declared(&[("retention.ms", 168 * HOUR), ("retention.bytes", 1 << 20)]);
    for (fails, expected) in [
        (false, (Outcome::Applied, Reason::Applied)),
        (true, (Outcome::Refused, Reason::LogUnknown)),
    ] {
        let storage = orders.storage(move |moment| {
            Box::pin(async move {
                match moment {
                    Moment::BeforeSizes if fails => Err(ClusterError::from(ErrorCode::KafkaStorageError)),
                    _ => Ok(()),
                }
            })
        });
        let verdict = storage.plan("orders", &desired).await.unwrap();
        assert_eq!((verdict.verdict, verdict.reason), expected, "{}", verdict.message);
        assert_eq!(
            verdict.message.contains("KAFKA_STORAGE_ERROR"),
            fails,
            "{}",
            verdict.message
        );
    }
}

/// The topic keeps a week before and after it.
pub async fn a_pending_change_fetches_nothing_and_yields_to_a_rejected_one(orders: &Orders) {
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    let poll = async || {
        orders.until("a poll", async || storage.poll().await.ok()).await;
        let found = storage.observe("orders").await.unwrap().unwrap();
        found.pending.map(|pending| pending.verdict.reason)
    };
    orders.commit(0).await;
    assert_eq!(
        orders.retain(&storage, 24 * HOUR).await.reason,
        Reason::SlowReader
    );
    let traffic = storage.client().traffic();
    let without_fetch = async || {
        let before = traffic.fetches();
        assert_eq!(poll().await, Some(Reason::SlowReader));
        (traffic.fetches() == before).then_some(())
    };
    orders
        .until("a poll without a fetch, as nothing moves", without_fetch)
        .await;

    // An edit that the broker rejects still replaces the pending change.
    let rejected = declared(&[("retention.ms", WEEK), ("max.message.bytes", -5)]);
    assert!(storage.apply("orders", &rejected).await.is_err());
    assert_eq!(poll().await, None);
    orders.retain(&storage, WEEK).await;
}

pub async fn a_topic_that_cannot_be_looked_up_is_not_gone(orders: &Orders) {
    let request = DeleteTopic {
        owner: "1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    };
    orders.commit(2 * FIRST_NEW).await;
    let storage = orders.storage(|moment| {
        Box::pin(async move {
            match moment {
                Moment::AfterLookUp => Err(ClusterError::from(ErrorCode::LeaderNotAvailable)),
                _ => Ok(()),
            }
        })
    });
    let answer = storage.delete("orders", &request).await;
    assert!(answer.is_err(), "{answer:?}");
    drop(storage);
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    let verdict = storage.delete("orders", &request).await.unwrap();
    assert_eq!(
        verdict.reason,
        Reason::DeletionUnconfirmed,
        "it is still known: {}",
        verdict.message
    );
    assert_eq!(orders.log_start().await, 0);
}
