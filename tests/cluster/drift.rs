//! Settings that other clients change on the cluster.
use tidemark_core::reason::Reason;
use tidemark_operator::backend::storage::Storage;

use crate::orders::{FIRST_NEW, HOUR, Orders, declared};

const WEEK: i64 = 168 * HOUR;

/// The topic keeps a week before and after it. No retention pass may run.
pub async fn what_the_guard_refuses_is_set_back(orders: &Orders) {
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

    // Making the blocked change by hand is no way past the guard.
    orders.set("retention.ms", 24 * HOUR).await;
    assert_eq!(poll().await, Some(Reason::SlowReader));
    assert_eq!(orders.retention_ms().await, WEEK);

    // An edit that the broker rejects still replaces the pending change.
    let rejected = declared(&[("retention.ms", WEEK), ("max.message.bytes", -5)]);
    assert!(storage.apply("orders", &rejected).await.is_err());
    assert_eq!(poll().await, None);

    // A key that the Topic does not declare is guarded too.
    orders.retain(&storage, WEEK).await;
    orders.set("retention.bytes", 1).await;
    assert_eq!(
        (poll().await, orders.setting("retention.bytes").await),
        (None, None)
    );
    orders.set("retention.bytes", 1 << 30).await;
    assert_eq!(
        (poll().await, orders.setting("retention.bytes").await),
        (None, Some(1 << 30)),
        "harmless"
    );

    storage.set_paused("orders", true);
    orders.set("retention.bytes", 1).await;
    assert_eq!(
        (poll().await, orders.setting("retention.bytes").await),
        (None, Some(1))
    );
    orders.set("retention.bytes", -1).await;
    storage.set_paused("orders", false);

    // The third flip. From now on limits are only raised, even where no reader would lose a record.
    orders.set("retention.ms", HOUR).await;
    assert_eq!(
        (poll().await, orders.retention_ms().await),
        (Some(Reason::Conflict), WEEK)
    );
    orders.commit(FIRST_NEW).await;
    for (theirs, in_force) in [(2 * WEEK, 2 * WEEK), (WEEK / 2, WEEK)] {
        orders.set("retention.ms", theirs).await;
        assert_eq!(orders.retain(&storage, WEEK).await.reason, Reason::Conflict);
        assert_eq!(orders.retention_ms().await, in_force);
    }
}
