//! How often a change was found safe or not, and why, for metrics.
use std::collections::BTreeMap;

use parking_lot::Mutex;

/// Verdicts on single positions.
#[derive(Debug, Default)]
pub struct VerdictCounts(Mutex<BTreeMap<(&'static str, &'static str), u64>>);

impl VerdictCounts {
    /// Counts a position that is safe by this proof.
    pub(crate) fn add_safe(&self, proof: &'static str) {
        self.add(("Safe", proof));
    }

    /// Counts a position whose reader loses records, or may.
    pub(crate) fn add_loss(&self, is_certain: bool) {
        self.add((if is_certain { "Loses" } else { "MayLose" }, ""));
    }

    fn add(&self, labels: (&'static str, &'static str)) {
        *self.0.lock().entry(labels).or_default() += 1;
    }

    /// All since the beginning, by verdict and proof.
    pub fn all(&self) -> BTreeMap<(&'static str, &'static str), u64> {
        // From 0, so that the first refusal shows as an increase.
        let mut all = BTreeMap::from([(("Loses", ""), 0), (("MayLose", ""), 0)]);
        all.extend(self.0.lock().iter());
        all
    }
}
