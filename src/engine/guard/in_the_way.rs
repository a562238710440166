//! What a verdict says of the readers at risk beside their losses: whether they run, how far behind they are, and
//! whether an open transaction stops them.
use tidemark_core::contract::{MOST_READERS_LISTED, ReaderTotal, Verdict};
use tidemark_core::retention::GuardVerdict;

use crate::observe::positions::open_transaction_at;
use crate::readers::TopicReaders;
use crate::topics::catalog::TopicState;

#[derive(Debug, Default)]
pub(crate) struct ReadersInTheWay {
    totals: Vec<ReaderTotal>,
    /// Of the first reader that stands before an open transaction.
    transaction: Option<String>,
}

impl ReadersInTheWay {
    pub fn observe(readers: &TopicReaders, topic: &TopicState, verdict: &GuardVerdict, now_ms: i64) -> Self {
        let mut found = Self::default();
        for total in verdict.losses.totals().into_iter().take(MOST_READERS_LISTED) {
            let mut total = total.clone();
            total.live = readers.is_live(topic, total.kind, &total.name);
            let losses = verdict.losses.iter().filter(|loss| **loss.name == *total.name);
            for loss in losses.take(ReaderTotal::MAX_AGED_PARTITIONS) {
                let Some(log) = topic.log(loss.partition) else {
                    continue;
                };
                let next = log.next_record_from(loss.from).filter(|next| next.record_ms >= 0);
                total.behind_ms = total
                    .behind_ms
                    .max(next.map(|next| now_ms.saturating_sub(next.record_ms).max(0)));
                if found.transaction.is_none() && total.kind.is_group() {
                    found.transaction = open_transaction_at(log, loss.from).map(|open| {
                        open.sentence(&topic.record.name, total.kind, &total.name, loss.partition)
                    });
                }
            }
            found.totals.push(total);
        }
        found
    }

    pub fn add_to(&self, verdict: &mut Verdict) {
        for (listed, total) in verdict.readers.iter_mut().zip(&self.totals) {
            listed.clone_from(total);
        }
        if let Some(sentence) = &self.transaction {
            verdict.add_next_step(sentence);
        }
    }
}
