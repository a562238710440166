//! The small rules of trim, case by case.
use tidemark_core::contract::TrimPolicy;
use tidemark_core::settings::CleanupPolicy;
use tidemark_core::trim::{InvalidTrim, PositionWindow, headroom_until_expiry, validate};

use crate::log::{DAY, HOUR};
use crate::support::random::{Random, rounds};

#[test]
fn older_than_is_at_least_zero_and_below_the_retention() {
    let check =
        |older_than_ms, retention_ms| validate(TrimPolicy::older_than(older_than_ms), retention_ms, None);
    assert_eq!(check(-1, None), Err(InvalidTrim::Negative(-1)));
    for (older_than, retention) in [(0, Some(1)), (DAY, Some(-1)), (i64::MAX, None)] {
        assert_eq!(check(older_than, retention), Ok(()));
    }
    assert_eq!(
        check(DAY, Some(DAY)).unwrap_err().to_string(),
        "spec.trim.olderThan is 1d: it must be below retention.ms, which is 1d; lower it or raise retention.ms"
    );
    for policy in ["compact", "compact,delete", ""] {
        let policy: CleanupPolicy = policy.parse().unwrap();
        let checked = validate(TrimPolicy::older_than(0), None, Some(policy));
        assert_eq!(checked, Err(InvalidTrim::CleanupPolicy));
    }
}

#[test]
fn the_headroom_of_a_group_that_can_expire_ends_at_the_later_time() {
    let ceiling = Some(30 * DAY);
    assert_eq!(
        headroom_until_expiry(ceiling, Some(DAY), Some(7 * DAY)),
        Some(7 * DAY)
    );
    assert_eq!(headroom_until_expiry(ceiling, Some(DAY), Some(-HOUR)), Some(DAY));
    assert_eq!(headroom_until_expiry(ceiling, Some(DAY), None), Some(DAY));
    assert_eq!(headroom_until_expiry(Some(HOUR), Some(0), Some(DAY)), Some(HOUR));
    assert_eq!(headroom_until_expiry(None, None, Some(DAY)), None);
}

/// Against a list of all observations. The window may store fewer, and is then behind by a little.
#[test]
fn the_window_never_answers_more_than_was_observed_in_it() {
    for seed in rounds(300, 30_000) {
        let mut random = Random::seeded(seed);
        let headroom = random.pick(&[0, 7, 100, 400]);
        let (mut window, mut all) = (PositionWindow::default(), Vec::new());
        let (mut now, mut offset) = (0, 0);
        for _ in 0..300 {
            now += random.between(0, 8);
            offset = (offset + random.pick(&[-20, 0, 1, 2, 3, 5, 8, 13])).max(0);
            window.observe(now, Some(offset), headroom);
            all.push((now, offset));
            let least_since = |from: i64| {
                let first = all.iter().rposition(|(at, _)| *at <= from)?;
                all[first..].iter().map(|(_, offset)| *offset).min()
            };
            let answer = window.least(now, headroom);
            assert!(answer <= least_since(now - headroom), "seed {seed}");
            assert!(
                answer >= least_since(now - headroom - headroom / 32 - 8),
                "seed {seed}"
            );
            assert_eq!(answer.is_none(), window.wait_ms(now, headroom) > 0, "seed {seed}");
        }
    }
}
