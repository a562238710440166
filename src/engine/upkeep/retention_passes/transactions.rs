//! A pass stops at a transaction that is open, or a `read_committed` consumer would get only a part of it.
use tidemark_broker::transactions::Transactions;
use tidemark_core::retention::{Promise, Rules};
use tidemark_log::partition::PartitionLog;

/// The first offset of the oldest transaction on a log that is open and within its timeout.
pub(super) fn first_open(transactions: &Transactions, log: &PartitionLog, now_ms: i64) -> Option<i64> {
    log.bounds().first_unstable_offset()?;
    let all = transactions.list();
    let in_time = all.iter().map(|(_, one)| one);
    let in_time = in_time.filter(|one| now_ms.saturating_sub(one.started_ms) <= one.timeout_ms.into());
    let producers = Vec::from_iter(in_time.map(|one| one.producer.id));
    log.with_producers(|states| {
        let open = states
            .producers()
            .iter()
            .filter(|(id, _)| producers.contains(*id));
        open.filter_map(|(_, entry)| entry.open_txn_from).min()
    })
}

/// The promise that keeps every record from `offset` on.
pub(super) fn keeping_from(offset: i64) -> Promise {
    Promise {
        before: Rules::unlimited(),
        covers_to: i64::MAX,
        read_to: offset,
        smaller_from: None,
    }
}
