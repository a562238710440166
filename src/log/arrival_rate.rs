//! How fast a partition grows: the bytes of the last ten minutes, for the guard's check of a size limit.
use tidemark_core::newtypes::Millis;

const MINUTE_MS: i64 = 60_000;
const MINUTES: usize = 10;
/// A shorter time than this gives no rate.
const MIN_ELAPSED_MS: i64 = 10_000;

/// Bytes appended, by minute of the wall clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct ArrivalRate {
    /// When the first of the bytes came, ms.
    since_ms: i64,
    /// The minute of the last append, since 1970.
    minute: i64,
    bytes: [i64; MINUTES],
}

impl ArrivalRate {
    /// Adds an append at wall time `now_ms`.
    pub fn append(&mut self, Millis(now_ms): Millis, bytes: i64) {
        let minute = now_ms.div_euclid(MINUTE_MS);
        if minute != self.minute {
            self.begin(minute, now_ms);
        }
        let bucket = &mut self.bytes[slot(minute)];
        *bucket = bucket.saturating_add(bytes);
    }

    fn begin(&mut self, minute: i64, now_ms: i64) {
        let gone_by = minute.saturating_sub(self.minute);
        if !(0..=MINUTES as i64).contains(&gone_by) {
            *self = Self {
                since_ms: now_ms,
                ..Self::default()
            };
        } else {
            for skipped in 1..=gone_by {
                self.bytes[slot(self.minute + skipped)] = 0;
            }
        }
        self.minute = minute;
    }

    /// Bytes per second over the last ten minutes, or since the first append where that is less; 0 after less
    /// than ten seconds.
    pub fn bytes_per_second(&self, now_ms: i64) -> i64 {
        let oldest = now_ms.div_euclid(MINUTE_MS) - (MINUTES as i64 - 1);
        let from_ms = self.since_ms.max(oldest.saturating_mul(MINUTE_MS));
        let elapsed_ms = now_ms.saturating_sub(from_ms);
        if elapsed_ms < MIN_ELAPSED_MS || self.minute < oldest {
            return 0;
        }
        let minutes = oldest.max(self.minute - (MINUTES as i64 - 1))..=self.minute;
        let bytes = minutes.fold(0_i64, |sum, minute| sum.saturating_add(self.bytes[slot(minute)]));
        bytes.saturating_mul(1_000) / elapsed_ms
    }
}

fn slot(minute: i64) -> usize {
    usize::try_from(minute.rem_euclid(MINUTES as i64)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: i64 = 1_700_000_000_000;

    #[test]
    fn the_rate_is_that_of_the_last_minutes() {
        let mut rate = ArrivalRate::default();
        assert_eq!(rate.bytes_per_second(T), 0);
        for second in 0..3_600 {
            rate.append(Millis(T + second * 1_000), 500);
        }
        let now_ms = T + 3_600_000;
        assert!((495..=505).contains(&rate.bytes_per_second(now_ms)), "{rate:?}");
        // Half of the window without an append halves it; all of it leaves nothing.
        assert!((200..=300).contains(&rate.bytes_per_second(now_ms + 5 * MINUTE_MS)));
        assert_eq!(rate.bytes_per_second(now_ms + 11 * MINUTE_MS), 0);
    }

    #[test]
    fn one_burst_is_no_rate() {
        let mut rate = ArrivalRate::default();
        rate.append(Millis(T), 1 << 40);
        assert_eq!(rate.bytes_per_second(T + 9_999), 0);
        assert!(rate.bytes_per_second(T + 10_000) > 0);
    }

    #[test]
    fn a_clock_that_is_set_starts_over() {
        let mut rate = ArrivalRate::default();
        for at_ms in [T, T - 400 * MINUTE_MS, T + 400 * MINUTE_MS, i64::MAX, i64::MIN, 0] {
            rate.append(Millis(at_ms), i64::MAX);
            rate.append(Millis(at_ms), i64::MAX);
            assert_eq!(rate.bytes_per_second(at_ms), 0);
        }
    }
}
