//! Records that readers lost to changes whose loss was accepted. The sums are durable, so that they are those
//! of the topic and not of one process.
use std::collections::BTreeMap;

use parking_lot::Mutex;
use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::Losses;
use tidemark_core::telemetry::metrics::{MOST_SERIES, TopicReader};
use tidemark_log::store::{Batch, Store, StoreError, Table};

/// What readers lose by one change.
#[derive(Debug, Default)]
pub(crate) struct AcceptedLosses(BTreeMap<TopicReader, u64>);

impl AcceptedLosses {
    /// The sum of each reader.
    pub(crate) fn from_losses(topic: &str, losses: &Losses) -> Self {
        let mut readers = BTreeMap::new();
        for loss in losses.iter() {
            let label = TopicReader::new(topic, loss.name, loss.kind.label());
            let sum: &mut u64 = readers.entry(label).or_default();
            *sum = sum.saturating_add(u64::try_from(loss.records).unwrap_or(0));
        }
        Self(readers)
    }

    /// The new values of the `sums` that these losses change. Readers beyond [`MOST_SERIES`] share one sum.
    fn added_to(&self, sums: &BTreeMap<TopicReader, u64>) -> BTreeMap<TopicReader, u64> {
        let mut count = sums.len();
        let mut changed = BTreeMap::new();
        for (label, records) in &self.0 {
            let is_new = !sums.contains_key(label);
            count += usize::from(is_new);
            let label = if is_new && count >= MOST_SERIES {
                TopicReader::others()
            } else {
                label.clone()
            };
            let before = sums.get(&label).copied().unwrap_or(0);
            let sum = changed.entry(label).or_insert(before);
            *sum = sum.saturating_add(*records);
        }
        changed
    }
}

/// The sums of all changes, as they are in the store.
#[derive(Debug)]
pub(crate) struct LossLedger(Mutex<BTreeMap<TopicReader, u64>>);

/// Readers whose kind follows their name in a key; the others are groups.
const NO_GROUPS: [ReaderKind; 3] = [ReaderKind::Fetcher, ReaderKind::Share, ReaderKind::Declared];

pub fn key(label: &TopicReader) -> String {
    let TopicReader { topic, reader, kind } = label;
    match NO_GROUPS.iter().any(|other| other.label() == kind.0) {
        true => format!("{topic}\0{reader}\0{}", kind.0),
        false => format!("{topic}\0{reader}"),
    }
}

/// The labels of a key that [`key`] has made.
pub fn label(key: &str) -> Option<TopicReader> {
    let (topic, reader) = key.split_once('\0')?;
    if topic.is_empty() {
        return Some(TopicReader::others());
    }
    let with_kind = NO_GROUPS.iter().find_map(|kind| {
        let reader = reader.strip_suffix(kind.label())?.strip_suffix('\0')?;
        Some((reader, kind.label()))
    });
    let (reader, kind) = with_kind.unwrap_or((reader, ReaderKind::Group.label()));
    Some(TopicReader::new(topic, reader, kind))
}

impl LossLedger {
    /// Continues from what is stored.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn load(store: &Store) -> Result<Self, StoreError> {
        let mut sums = BTreeMap::new();
        for (key, value) in store.scan(Table::AcceptedLosses)? {
            let key = String::from_utf8_lossy(&key).into_owned();
            let records = std::str::from_utf8(&value)
                .ok()
                .and_then(|value| value.parse().ok());
            let (Some(label), Some(records)) = (label(&key), records) else {
                tracing::warn!(
                    key,
                    "an accepted loss in the state store is unreadable and not counted"
                );
                continue;
            };
            sums.insert(label, records);
        }
        Ok(Self(Mutex::new(sums)))
    }

    /// Adds the new sums to the write of the change that they belong to, so that a crash leaves both or
    /// neither. The caller holds the lock on changes until [`Self::add`].
    pub fn write(&self, losses: &AcceptedLosses, batch: &mut Batch) {
        for (label, sum) in &losses.added_to(&self.0.lock()) {
            batch.put(Table::AcceptedLosses, key(label), sum.to_string());
        }
    }

    /// Counts losses that are durable.
    pub fn add(&self, losses: &AcceptedLosses) {
        let mut sums = self.0.lock();
        let changed = losses.added_to(&sums);
        sums.extend(changed);
    }

    /// Records that each reader lost so far.
    pub(crate) fn sums(&self) -> BTreeMap<TopicReader, u64> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_beyond_the_limit_share_a_sum() {
        let loss = |number: usize| (TopicReader::new("t", &number.to_string(), "group"), 1);
        let losses = AcceptedLosses((0..MOST_SERIES + 4).map(loss).collect());
        let ledger = LossLedger(Mutex::default());
        ledger.add(&losses);
        ledger.add(&losses);
        let (sums, others) = (ledger.sums(), TopicReader::others());
        assert_eq!((sums.len(), sums[&others]), (MOST_SERIES, 10));
        assert_eq!(label(&key(&others)), Some(others));
    }
}
