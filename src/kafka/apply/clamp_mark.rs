//! The mark in the `retention.ms` of a clamp, by which it is recognised from the cluster alone.
//!
//! A clamp has to be raised as its reader falls behind. If the record of it is lost, it must not pass for a
//! limit that somebody chose.
use tidemark_core::units::MINUTE_MS;

/// A clamp is a whole number of minutes and so many ms. Clusters hold such values: it can never change.
pub(crate) const MARK_MS: i64 = 7_357;

/// The least value with the mark that is at least `retention_ms`.
pub fn marked(retention_ms: i64) -> i64 {
    let retention_ms = retention_ms.max(0);
    retention_ms.saturating_add((MARK_MS - retention_ms).rem_euclid(MINUTE_MS))
}

/// Whether a `retention.ms` is that of a clamp.
pub fn is_clamp(retention_ms: i64) -> bool {
    retention_ms > MINUTE_MS && retention_ms % MINUTE_MS == MARK_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_adds_less_than_a_minute() {
        for (value, expected) in [(600_000, 607_357), (607_357, 607_357), (607_358, 667_357)] {
            assert_eq!(marked(value), expected);
            assert!(is_clamp(expected));
        }
        assert_eq!(marked(i64::MAX), i64::MAX);
        for chosen in [-1, 0, MARK_MS, 1_000, 86_400_000, i64::MAX] {
            assert!(!is_clamp(chosen), "{chosen}");
        }
    }
}
