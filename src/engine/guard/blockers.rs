//! What is known of the readers at risk beside their losses: whether they run, how far behind they are, and whether
//! an open transaction stops them or only their commits are missing.
use std::cell::LazyCell;

use tidemark_core::contract::{ReaderTotal, Remedy};
use tidemark_core::decision::ReaderFacts;

use crate::readers::TopicReaders;
use crate::readers::positions::open_transaction_at;
use crate::topics::catalog::TopicState;

/// Adds that to `facts`.
pub(super) fn describe_readers(
    readers: &TopicReaders,
    topic: &TopicState,
    facts: &mut ReaderFacts,
    now_ms: i64,
) {
    let behind_ms = |partition: i32, offset: i64| {
        let next = topic.log(partition)?.next_record_from(offset)?;
        (next.record_ms >= 0).then(|| now_ms.saturating_sub(next.record_ms).max(0))
    };
    let at_risk = facts.impact.at_risk.iter();
    facts.behind_ms = at_risk
        .map(|risk| behind_ms(risk.partition, risk.lost.start))
        .collect();
    let mut transaction = None;
    for total in &mut facts.listed {
        total.live = readers.is_live(topic, total.kind, &total.name);
        let losses = facts
            .impact
            .losses
            .iter()
            .filter(|loss| **loss.name == *total.name);
        for loss in losses.take(ReaderTotal::MAX_AGED_PARTITIONS) {
            total.behind_ms = total.behind_ms.max(behind_ms(loss.partition, loss.from));
            if transaction.is_none() && total.kind.is_group() {
                let open = topic
                    .log(loss.partition)
                    .and_then(|log| open_transaction_at(log, loss.from));
                transaction = open.map(|open| Remedy::EndTransaction {
                    open,
                    topic: topic.record.name.clone(),
                    partition: loss.partition,
                    kind: total.kind,
                    name: total.name.clone(),
                });
            }
        }
    }
    facts.remarks.remedies.extend(transaction);
    let uncommitted = uncommitted_note(readers, topic, facts);
    facts.remarks.notes.extend(uncommitted);
}

/// A note on the first group at risk whose members have fetched all that it would lose on a partition.
fn uncommitted_note(readers: &TopicReaders, topic: &TopicState, facts: &ReaderFacts) -> Option<String> {
    let fetched = LazyCell::new(|| readers.fetched_by_groups(topic));
    let risk = facts.impact.at_risk.iter().find(|risk| {
        risk.kind.is_group()
            && !risk.lost.is_empty()
            && fetched.offset(&risk.name, risk.partition) >= Some(risk.lost.end)
    })?;
    Some(format!(
        "The {} has fetched past those records of partition {}, but they count as unread until it commits",
        risk.kind.named(&risk.name),
        risk.partition
    ))
}
