//! How often a change was found safe or not, and why, for metrics.
use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::check::bounds::ReaderVerdict;
use crate::check::prover::Grounds;

/// Verdicts on single positions.
#[derive(Debug, Default)]
pub struct VerdictCounts(Mutex<BTreeMap<(&'static str, &'static str), u64>>);

impl VerdictCounts {
    /// Counts one.
    pub fn add(&self, verdict: ReaderVerdict) {
        let labels = match verdict {
            ReaderVerdict::Safe(proof) => ("Safe", proof.as_str()),
            ReaderVerdict::Loses(_) => ("Loses", ""),
            ReaderVerdict::MayLose => ("MayLose", ""),
        };
        *self.0.lock().entry(labels).or_default() += 1;
    }

    /// Counts a position that is safe.
    pub(crate) fn add_safe(&self, grounds: Grounds) {
        *self.0.lock().entry(("Safe", grounds.as_str())).or_default() += 1;
    }

    /// All since the beginning, by verdict and proof.
    pub fn all(&self) -> BTreeMap<(&'static str, &'static str), u64> {
        // From 0, so that the first refusal shows as an increase.
        let mut all = BTreeMap::from([(("Loses", ""), 0), (("MayLose", ""), 0)]);
        all.extend(self.0.lock().iter());
        all
    }
}
