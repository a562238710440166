//! What is known of the readers at risk beside their losses: how far behind they are, and whether an open
//! transaction stops them.
use std::sync::Arc;

use tidemark_core::contract::{ReaderTotal, Remedy};
use tidemark_core::decision::Facts;
use tidemark_core::retention::Activity;
use tidemark_kafka_client::ClusterClient;

use crate::observe::fetch_limit::FetchLimit;
use crate::observe::next_records::{NextRecord, NextRecords, UnreadFrom};
use crate::observe::positions::{self, unread_from};
use crate::observe::progress::SurveyProgress;
use crate::observe::state::ClusterState;

/// Adds that to `facts`. What cannot be fetched stays unknown.
pub(crate) async fn describe_readers(
    client: &impl ClusterClient,
    state: &ClusterState,
    facts: &mut Facts,
    now_ms: i64,
) {
    let (topic, readers) = (&Arc::from(facts.topic.as_str()), &mut facts.readers);
    if readers.listed.is_empty() {
        return;
    }
    let surveyed = positions::topic(state, topic, &facts.policy);
    let unread_of = |total: &ReaderTotal| -> Vec<UnreadFrom> {
        let named = surveyed.counted().filter(|reader| reader.name == total.name);
        let positions = named.flat_map(|reader| &reader.positions);
        let unread = positions.filter_map(|position| unread_from(topic, &surveyed.partitions, position));
        unread.take(ReaderTotal::MAX_AGED_PARTITIONS).collect()
    };
    let unread: Vec<Vec<UnreadFrom>> = readers.listed.iter().map(unread_of).collect();
    let mut known = NextRecords::default();
    known
        .fetch(
            &FetchLimit::brief(client),
            &[&**topic].into(),
            &unread.concat(),
            usize::MAX,
            &SurveyProgress::default(),
        )
        .await;
    let mut transaction = None;
    for (total, unread) in readers.listed.iter_mut().zip(&unread) {
        // The age of some of its next records is no figure for all.
        if unread
            .iter()
            .any(|from| known.is_bound(from) && !known.failures.contains_key(&from.partition))
        {
            continue;
        }
        for from in unread {
            if let Some(NextRecord::Stamped { at, .. }) = known.get(from)
                && at.record_ms >= 0
            {
                total.behind_ms = total
                    .behind_ms
                    .max(Some(now_ms.saturating_sub(at.record_ms).max(0)));
            }
            if let Some(open) = known.open_transaction(from).filter(|_| total.kind.is_group()) {
                transaction.get_or_insert(Remedy::EndTransaction {
                    open,
                    topic: topic.to_string(),
                    partition: from.partition.partition,
                    kind: total.kind,
                    name: total.name.clone(),
                });
            }
        }
        // The age of its next record decides whether a reader that has not left has stopped.
        let named = surveyed.counted().filter(|reader| reader.name == total.name);
        let mut positions = named.flat_map(|reader| &reader.positions);
        if positions.any(|position| position.activity == Activity::Unseen) {
            total.is_stopped &= Activity::Unseen.has_stopped(|| total.behind_ms);
        }
    }
    let steps = &mut readers.remarks.remedies;
    steps.extend(transaction.filter(|step| !steps.contains(step)));
}
