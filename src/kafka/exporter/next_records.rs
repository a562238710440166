//! The timestamps of the records that readers read next. They do not change, so each is fetched once.
use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt;

use crate::check::bounds::Unread;
use crate::check::unread::unread;
use crate::client::{ClusterClient, ClusterError, TopicPartition};

/// Positions that are fetched from in one go, with 16 KiB or a whole batch each.
const AT_ONCE: usize = 8;

/// What a fetch from a position found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextRecord {
    /// No data record below this high watermark: transaction markers only.
    NothingBelow(i64),
    /// The largest timestamp of the next record's batch, ms; negative where it has none.
    Stamped(i64),
}

/// A position on a partition with its high watermark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadFrom {
    /// The partition.
    pub partition: TopicPartition,
    /// The next offset.
    pub offset: i64,
    /// The high watermark.
    pub high_watermark: i64,
}

/// What was fetched, by partition and offset.
#[derive(Debug, Default)]
pub struct NextRecords(BTreeMap<TopicPartition, BTreeMap<i64, NextRecord>>);

impl NextRecords {
    /// The record at a position. Where that was not fetched, one further to the front stands for it:
    /// producers stamp in order for the most part, so the record is hardly older than it seems.
    pub fn get(&self, from: &UnreadFrom) -> Option<NextRecord> {
        self.known(from).map(|(_, record)| record)
    }

    fn known(&self, from: &UnreadFrom) -> Option<(i64, NextRecord)> {
        let (at, record) = self.0.get(&from.partition)?.range(..=from.offset).next_back()?;
        let is_outdated = matches!(record, NextRecord::NothingBelow(end) if *end < from.high_watermark);
        (!is_outdated).then_some((*at, *record))
    }

    /// Fetches what is not known of these positions, `most` of them at most: first where nothing is known,
    /// then where the record that stands for the next one is oldest. Forgets all others. A position that
    /// cannot be read stays unknown, and the first error is returned.
    pub async fn fetch(
        &mut self,
        client: &impl ClusterClient,
        wanted: &[UnreadFrom],
        most: usize,
    ) -> Option<ClusterError> {
        self.keep(wanted);
        let mut missing: Vec<(i64, UnreadFrom)> = Vec::new();
        let mut listed = BTreeSet::new();
        for from in wanted {
            if !self.is_known(from) && listed.insert((&from.partition, from.offset)) {
                missing.push((self.assumed_ms(from), from.clone()));
            }
        }
        missing.sort_by_key(|(assumed_ms, _)| *assumed_ms);
        missing.truncate(most);
        let fetches = futures::stream::iter(missing).map(|(_, from)| async move {
            let found = unread(client, &from.partition, from.offset, from.high_watermark, None).await;
            (from, found)
        });
        let mut fetches = std::pin::pin!(fetches.buffer_unordered(AT_ONCE));
        let mut failure = None;
        while let Some((from, found)) = fetches.next().await {
            let record = match found {
                Ok(Some(Unread::Data { max_timestamp, .. })) => NextRecord::Stamped(max_timestamp),
                Ok(Some(Unread::Nothing)) => NextRecord::NothingBelow(from.high_watermark),
                Ok(None) => continue,
                Err(error) => {
                    failure.get_or_insert(error);
                    continue;
                }
            };
            let of_partition = self.0.entry(from.partition.clone()).or_default();
            of_partition.insert(from.offset, record);
        }
        failure
    }

    fn is_known(&self, from: &UnreadFrom) -> bool {
        let known = self.known(from);
        known.is_some_and(|(at, record)| at == from.offset || matches!(record, NextRecord::NothingBelow(_)))
    }

    fn assumed_ms(&self, from: &UnreadFrom) -> i64 {
        match self.get(from) {
            Some(NextRecord::Stamped(ms)) => ms,
            Some(NextRecord::NothingBelow(_)) | None => i64::MIN,
        }
    }

    /// Keeps the entries that apply to a wanted position.
    fn keep(&mut self, wanted: &[UnreadFrom]) {
        let mut kept: BTreeMap<TopicPartition, BTreeMap<i64, NextRecord>> = BTreeMap::new();
        for from in wanted {
            let of_partition = self.0.get(&from.partition);
            let known = of_partition.and_then(|known| known.range(..=from.offset).next_back());
            if let Some((offset, record)) = known {
                kept.entry(from.partition.clone())
                    .or_default()
                    .insert(*offset, *record);
            }
        }
        self.0 = kept;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;
    use crate::fake_client::{FakeClient, orders};

    fn from(offset: i64) -> UnreadFrom {
        UnreadFrom {
            partition: orders(),
            offset,
            high_watermark: 10,
        }
    }

    #[tokio::test]
    async fn a_position_is_fetched_from_once() {
        let client = FakeClient::new((0..10).collect(), Vec::new());
        let mut known = NextRecords::default();
        known.fetch(&client, &[from(2), from(5), from(5)], 10).await;
        assert_eq!(client.fetches.swap(0, Ordering::SeqCst), 2);
        assert_eq!(known.get(&from(5)), Some(NextRecord::Stamped(5)));
        known.fetch(&client, &[from(2), from(5)], 10).await;
        assert_eq!(client.fetches.load(Ordering::SeqCst), 0);
        assert_eq!(known.get(&from(1)), None);
    }

    #[tokio::test]
    async fn an_earlier_record_stands_for_one_that_was_not_fetched() {
        let client = FakeClient::new((0..10).collect(), Vec::new());
        let mut known = NextRecords::default();
        known.fetch(&client, &[from(2), from(5)], 10).await;
        known.fetch(&client, &[from(3), from(7)], 1).await;
        assert_eq!(
            known.get(&from(3)),
            Some(NextRecord::Stamped(3)),
            "the oldest first"
        );
        assert_eq!(known.get(&from(7)), Some(NextRecord::Stamped(5)));
    }

    #[tokio::test]
    async fn markers_are_read_again_once_the_log_has_grown() {
        let mut client = FakeClient::new(vec![-1; 10], Vec::new());
        let mut known = NextRecords::default();
        known.fetch(&client, &[from(9)], 1).await;
        assert_eq!(known.get(&from(9)), Some(NextRecord::NothingBelow(10)));
        client.timestamps.push(-1);
        let grown = UnreadFrom {
            high_watermark: 11,
            ..from(9)
        };
        known.fetch(&client, &[grown], 1).await;
        assert_eq!(client.fetches.load(Ordering::SeqCst), 2);
    }
}
