//! Which losses of the readers of a topic were reported, so that none is reported twice.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::ReaderKind;
use tidemark_core::seen_logs::ReportedLoss;
use tidemark_core::survey::{ReaderLoss, TopicSurvey};

/// The most bytes of JSON that are stored, and the bytes of one reader beside its name and offsets.
const MAX_BYTES: usize = 32 << 10;
const READER_BYTES: usize = 48;

/// By reader and partition, the last offsets that were reported without a gap.
#[derive(Debug, Default)]
pub(super) struct ReportedLosses(BTreeMap<(ReaderKind, String), BTreeMap<i32, Range<i64>>>);

impl ReportedLosses {
    pub fn restored(stored: &[ReportedLoss]) -> Self {
        let readers = stored.iter().map(|one| {
            let below = (0..).zip(&one.below).filter(|(_, end)| **end > 0);
            let offsets = below.map(|(partition, end)| (partition, 0..*end));
            ((one.kind, one.reader.clone()), offsets.collect())
        });
        Self(readers.collect())
    }

    /// Notes a loss, and returns the parts of it that were not reported before.
    pub fn add(&mut self, loss: &ReaderLoss) -> impl Iterator<Item = Range<i64>> + use<> {
        let Range { start, end } = loss.offsets;
        let of_reader = self
            .0
            .entry((loss.kind.or_group(), loss.reader.clone()))
            .or_default();
        let known = of_reader.entry(loss.partition).or_insert(start..start);
        let parts = [start..end.min(known.start), start.max(known.end)..end];
        if start > known.end {
            *known = start..end;
        } else if end >= known.start {
            *known = start.min(known.start)..end.max(known.end);
        }
        parts.into_iter().filter(|part| !part.is_empty())
    }

    /// A log has lost its offsets from `end` on, and other records get them.
    pub fn cut(&mut self, partition: i32, end: i64) {
        for known in self.0.values_mut().filter_map(|known| known.get_mut(&partition)) {
            *known = known.start.min(end)..known.end.min(end);
        }
    }

    /// Forgets the losses that readers have moved past, by a survey that hides none. A reader that it lacks may be one
    /// that `is_remembered`.
    ///
    /// A survey may have read a later commit than its poll. The next process goes by the position that is
    /// stored, so a loss stays until the `remembered_next` offset of its group has passed it too.
    pub fn forget_passed(
        &mut self,
        topic: &TopicSurvey,
        is_remembered: impl Fn(ReaderKind, &str) -> bool,
        remembered_next: impl Fn(&str, i32) -> Option<i64>,
    ) {
        if self.0.is_empty() {
            return;
        }
        let readers = topic.readers.iter();
        let shown = BTreeMap::from_iter(readers.map(|one| ((one.kind.or_group(), one.name.as_str()), one)));
        self.0.retain(|(kind, name), known| {
            let positions = shown
                .get(&(*kind, name.as_str()))
                .map_or(&[][..], |one| &one.positions);
            known.retain(|partition, offsets| {
                // What was deleted of a log that is unknown has yet to be compared with the positions.
                let Some(Ok(log)) = topic.partition(*partition).map(|log| &log.offsets) else {
                    return true;
                };
                let found = positions.binary_search_by_key(partition, |one| one.partition);
                let Some(one) = found.ok().and_then(|index| positions.get(index)) else {
                    return is_remembered(*kind, name);
                };
                if one.is_gone || one.position.is_none_or(|next| next < offsets.end) {
                    return true;
                }
                // Skipped records are still in the log, and a group that goes back to them can lose them.
                *offsets = offsets.start.min(log.log_start)..offsets.end.min(log.log_start);
                *kind == ReaderKind::Group
                    && remembered_next(name, *partition).is_some_and(|next| next < offsets.end)
            });
            !known.is_empty()
        });
    }

    /// As many readers as fit. The next process reports the losses of the others again.
    pub fn to_store(&self) -> Vec<ReportedLoss> {
        let mut room = MAX_BYTES;
        let readers = self.0.iter().filter_map(|((kind, reader), known)| {
            let partitions = 0..=*known.keys().next_back()?;
            let below =
                Vec::from_iter(partitions.map(|one| known.get(&one).map_or(0, |offsets| offsets.end)));
            let digits: usize = below
                .iter()
                .map(|end| end.checked_ilog10().unwrap_or(0) as usize + 2)
                .sum();
            room = room.checked_sub(READER_BYTES + reader.len() + digits)?;
            Some(ReportedLoss {
                kind: *kind,
                reader: reader.clone(),
                below,
            })
        });
        readers.collect()
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::survey::{OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey};

    use super::*;

    #[test]
    fn a_passed_loss_stays_while_the_remembered_position_is_below_its_deleted_records() {
        let log = OffsetSpan {
            log_start: 7,
            high_watermark: 10,
        };
        let mut position = PositionSurvey::default();
        position.move_to(10, log);
        let topic = TopicSurvey {
            partitions: vec![PartitionSurvey::new(0, Ok(log))],
            readers: vec![ReaderSurvey::new(ReaderKind::Group, "billing", vec![position])],
            ..TopicSurvey::new("orders")
        };
        // The group has lost the records below the log start, and may have skipped the others.
        let loss = ReaderLoss::possible("orders", 0, (ReaderKind::Group, "billing"), 4..10);
        for (remembered, unreported) in [(Some(4), 7..10), (Some(7), 4..10), (None, 4..10)] {
            let mut reported = ReportedLosses::default();
            assert_eq!(reported.add(&loss).count(), 1);
            reported.forget_passed(&topic, |_, _| true, |_, _| remembered);
            let mut restored = ReportedLosses::restored(&reported.to_store());
            assert_eq!(Vec::from_iter(restored.add(&loss)), [unreported]);
        }
    }
}
