//! How close a lowering brings the slowest reader of each partition to a loss.
use tidemark_core::contract::ClosestReader;
use tidemark_core::decision::{ReaderFacts, UnreadBytes};
use tidemark_core::retention::{CountedReader, PartitionView, Proposed, counted_readers, is_short_headroom};

use super::ProposedChange;
use crate::guard::logs::bytes_from;
use crate::readers::slowest_of;

impl ProposedChange<'_> {
    /// Adds the reader with least time left, and what each of the slowest has unread under a size limit.
    pub(crate) fn add_slowest(&self, facts: &mut ReaderFacts) {
        let counted = counted_readers(self.readers.to_vec(), self.policy);
        let on = |partition| {
            self.logs.view(partition, |view| {
                self.slowest_on(view, &counted, &mut facts.unread)
            })?
        };
        let closest = ClosestReader::of((0..self.logs.record.partitions).filter_map(on));
        facts.closest = closest;
        let logs = (0..self.logs.record.partitions).filter_map(|partition| {
            self.logs
                .view(partition, |view| (partition, view.log_start..view.log_end))
        });
        let group = self.activities.running_by_name(&counted, logs);
        facts.running_by_name = group.map(|group| (group.kind, group.name.to_string()));
    }

    /// `None` unless the partition is lowered, and has a reader that may not stop for ever.
    fn slowest_on(
        &self,
        view: &PartitionView<'_>,
        readers: &[CountedReader],
        unread: &mut Vec<UnreadBytes>,
    ) -> Option<ClosestReader> {
        let (partition, end, data) = (view.partition, view.log_end, self.logs.data);
        let rules = match view.proposed {
            Proposed::Rules(rules) if view.in_force.is_lowered_by(&rules) => rules,
            _ => return None,
        };
        let (position, reader) = slowest_of(readers, partition, view.log_start..end)?;
        let has_unread = || position < end && data.last_data(partition, position..end).is_some();
        let size_limit = rules.size_limit_bytes().filter(|_| has_unread());
        unread.extend(size_limit.map(|limit| UnreadBytes {
            kind: reader.kind,
            name: reader.name.to_string(),
            partition,
            bytes: bytes_from(view, position),
            limit,
        }));
        let (headroom_ms, limit) = data.time_left(view, position, self.period.now_ms)?;
        let activity = self
            .activities
            .for_name(readers, reader.kind, &reader.name, partition);
        Some(ClosestReader {
            kind: reader.kind,
            name: reader.name.to_string(),
            partition,
            headroom_ms,
            limit: limit.to_owned(),
            is_endangered: is_short_headroom(headroom_ms, rules.age_limit_ms()) && has_unread(),
            live: None,
            is_stopped: activity.has_stopped(|| self.age_ms(partition, position)) && has_unread(),
        })
    }
}
