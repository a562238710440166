//! What is scraped of readers, in the order of what must not be left out.
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::{CountedReader, PositionState};
use tidemark_core::telemetry::metrics::MOST_SERIES;
use tidemark_log::partition::PartitionLog;

use crate::readers::TopicReaders;
use crate::readers::positions::position_of;
use crate::topics::catalog::{Catalog, TopicState};

/// One reader on one partition.
#[derive(Debug, Clone)]
pub(crate) struct ReaderSeries {
    pub reader: Arc<str>,
    pub kind: ReaderKind,
    pub topic: Arc<str>,
    pub partition: i32,
    /// Whether a resource owns the topic: changes of it are checked against this reader.
    pub guarded: bool,
    /// The first offset that it has not read.
    pub next: i64,
    /// The committed offset of a group.
    pub committed: Option<i64>,
    /// Records that it has not read; `None` where its position is unknown.
    pub lag: Option<i64>,
    /// How long it may stop; unknown if its position is.
    pub headroom_ms: Option<i64>,
    pub headroom_bytes: Option<i64>,
    /// Unread records that the next pass takes.
    pub at_risk: Option<i64>,
    /// With `trim`: what is older than `olderThan` and kept for it.
    pub kept_bytes: Option<i64>,
}

/// What a scrape reports about the readers that count.
#[derive(Debug, Default)]
pub(crate) struct ReadersScraped {
    /// For each reader and each of its topics the partition where it is closest to a loss. Those that are
    /// guarded come first and are all there; among them those closest to a loss.
    pub closest: Vec<ReaderSeries>,
    /// Their other partitions, as far as there may be more series.
    pub others: Vec<ReaderSeries>,
    /// Readers on a partition that have none.
    pub left_out: i64,
    /// By topic, the lowest `retention.ms` under which no reader loses a record by age.
    pub safe_retention_ms: BTreeMap<Arc<str>, i64>,
    /// How many of `closest` are guarded.
    guarded: usize,
}

impl ReaderSeries {
    fn for_partition(
        readers: &TopicReaders,
        topic: &TopicState,
        name: &Arc<str>,
        log: &PartitionLog,
        counted: &CountedReader,
        now_ms: i64,
    ) -> Option<Self> {
        let (reader, partition) = (&counted.reader, log.partition());
        let bounds = log.bounds();
        let position = counted.counted_position(partition, bounds.log_end)?;
        let next = position.next_offset(bounds.log_start);
        let committed = match reader.position(partition).state {
            PositionState::At(committed) if reader.kind.is_group() => Some(committed),
            _ => None,
        };
        let figures = position_of(readers, topic, partition, counted, now_ms)?;
        let at_risk = (!figures.is_assumed()).then(|| {
            let rules = (&*log.settings()).into();
            log.records_at_most(next..log.plan(now_ms, &rules).new_log_start)
        });
        Some(Self {
            reader: Arc::clone(&reader.name),
            kind: reader.kind,
            topic: Arc::clone(name),
            partition,
            guarded: topic.record.is_guarded(),
            next,
            committed,
            lag: figures.lag,
            headroom_ms: figures.headroom_ms.filter(|_| !figures.is_assumed()),
            headroom_bytes: figures.headroom_bytes.filter(|_| !figures.is_assumed()),
            at_risk,
            kept_bytes: figures.kept_bytes,
        })
    }

    /// Smaller is closer to a loss.
    fn urgency(&self) -> (Reverse<i64>, i64, i64, Reverse<i64>) {
        let never = |left: Option<i64>| left.unwrap_or(i64::MAX);
        (
            Reverse(self.at_risk.unwrap_or(0)),
            never(self.headroom_ms),
            never(self.headroom_bytes),
            Reverse(self.lag.unwrap_or(i64::MAX)),
        )
    }
}

impl ReadersScraped {
    /// Every reader that counts, as far as there may be series.
    pub fn read(catalog: &Catalog, readers: &TopicReaders, now_ms: i64) -> Self {
        let mut all = Self::default();
        for topic in catalog.snapshot().iter() {
            let name: Arc<str> = topic.record.name.as_str().into();
            let (policy, activities) = (&topic.record.readers, readers.activities(topic));
            let running_ms = readers.headroom_ms(policy).max(0);
            for counted in readers.counted(topic) {
                let on = |log| ReaderSeries::for_partition(readers, topic, &name, log, &counted, now_ms);
                let of_reader: Vec<ReaderSeries> = topic.logs().filter_map(|(_, log)| on(log)).collect();
                let activity = activities.of(&counted);
                let lagging = of_reader.iter().filter(|one| one.lag != Some(0));
                let safe_ms = lagging.filter_map(|one| {
                    let log = topic.log(one.partition)?;
                    let lowest_ms =
                        |at_ms| log.with_pass_view(at_ms, |view| view.lowest_safe_retention_ms(one.next));
                    // A scrape reads no record, so the age of its segment stands in for that of the next one.
                    let margin_ms =
                        activity(one.partition).margin_ms(policy, running_ms, || lowest_ms(now_ms));
                    lowest_ms(now_ms.saturating_add(margin_ms))
                });
                // No limit is safe for a reader from the start.
                if !of_reader.is_empty() && topic.record.readers.readers_from_start().next().is_none() {
                    let safe_ms = safe_ms.max().unwrap_or(0);
                    let of_topic = all.safe_retention_ms.entry(Arc::clone(&name)).or_default();
                    *of_topic = safe_ms.max(*of_topic);
                }
                all.add(of_reader);
            }
        }
        all.finish();
        all
    }

    fn add(&mut self, mut of_reader: Vec<ReaderSeries>) {
        let closest =
            (0..of_reader.len()).min_by_key(|index| of_reader.get(*index).map(ReaderSeries::urgency));
        let Some(closest) = closest else { return };
        let closest = of_reader.swap_remove(closest);
        self.guarded += usize::from(closest.guarded);
        self.closest.push(closest);
        // Memory for a bounded number, however many groups read unguarded topics.
        if self.closest.len() >= 2 * MOST_SERIES.max(self.guarded) {
            self.keep_closest();
        }
        let free = MOST_SERIES.saturating_sub(self.others.len());
        self.leave_out(of_reader.len().saturating_sub(free));
        self.others.extend(of_reader.into_iter().take(free));
    }

    fn keep_closest(&mut self) {
        self.closest
            .sort_by_cached_key(|one| (Reverse(one.guarded), one.urgency()));
        let most = MOST_SERIES.max(self.guarded);
        self.leave_out(self.closest.len().saturating_sub(most));
        self.closest.truncate(most);
    }

    /// Other partitions have the series that are left.
    fn finish(&mut self) {
        self.keep_closest();
        let free = MOST_SERIES.saturating_sub(self.closest.len());
        self.leave_out(self.others.len().saturating_sub(free));
        self.others.truncate(free);
    }

    fn leave_out(&mut self, count: usize) {
        self.left_out += i64::try_from(count).unwrap_or(i64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(reader: &str, partition: i32, headroom_ms: i64, guarded: bool) -> ReaderSeries {
        ReaderSeries {
            reader: reader.into(),
            kind: ReaderKind::Group,
            topic: "t".into(),
            partition,
            guarded,
            next: 1,
            committed: Some(1),
            lag: Some(1),
            headroom_ms: Some(headroom_ms),
            headroom_bytes: None,
            at_risk: Some(0),
            kept_bytes: None,
        }
    }

    #[test]
    fn no_reader_is_left_out_for_another_ones_partitions() {
        let mut all = ReadersScraped::default();
        for reader in 0..10 {
            let on = |partition| {
                let headroom_ms = if partition == 4_000 { 1_000 - reader } else { 5_000 };
                series(&format!("group-{reader}"), partition, headroom_ms, false)
            };
            all.add((0..5_000).map(on).collect());
        }
        all.finish();
        let closest: Vec<(&str, i32)> = all
            .closest
            .iter()
            .map(|one| (&*one.reader, one.partition))
            .collect();
        assert_eq!(closest.len(), 10);
        assert_eq!((closest[0], closest[9]), (("group-9", 4_000), ("group-0", 4_000)));
        assert_eq!(all.others.len(), MOST_SERIES - 10);
        assert_eq!(all.left_out, 50_000 - 10_000);
    }

    #[test]
    fn guarded_readers_are_all_there_whatever_else_reads() {
        let mut all = ReadersScraped::default();
        for reader in 0..50_000 {
            let guarded = reader % 4 == 0;
            let headroom_ms = if guarded { 5_000 } else { 1 };
            all.add(vec![series(&reader.to_string(), 0, headroom_ms, guarded)]);
        }
        all.finish();
        assert_eq!(all.closest.len(), 12_500);
        assert!(all.closest.iter().all(|one| one.guarded));
        assert_eq!((all.others.len(), all.left_out), (0, 37_500));
    }
}
