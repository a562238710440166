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
    pub fn forget_passed(&mut self, topic: &TopicSurvey, is_remembered: impl Fn(ReaderKind, &str) -> bool) {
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
                if topic.partition(*partition).is_none_or(|log| log.offsets.is_err()) {
                    return true;
                }
                let found = positions.binary_search_by_key(partition, |one| one.partition);
                match found.ok().and_then(|index| positions.get(index)) {
                    Some(one) => one.is_gone || one.position.is_none_or(|next| next < offsets.end),
                    None => is_remembered(*kind, name),
                }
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
