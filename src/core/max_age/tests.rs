use super::*;
use crate::settings::Overrides;
use crate::units::parse_duration_ms;

const NOW: i64 = 1_800_000_000_000;
const CHECK_INTERVAL: i64 = 300_000;
const DAY: i64 = 86_400_000;

fn values(pairs: &[(&str, &str)]) -> Overrides {
    let canonical = |key, text| keys::parse_with_units(key, text).unwrap();
    pairs
        .iter()
        .map(|(key, text)| ((*key).to_owned(), canonical(key, text)))
        .collect()
}

fn settings(pairs: &[(&str, &str)]) -> AgeSettings {
    AgeSettings::from_values(&values(pairs), CHECK_INTERVAL)
}

fn good() -> AgeSettings {
    settings(&[("retention.ms", "20h"), ("segment.ms", "2h")])
}

fn check<'a>(max_age: &str, settings: &'a [AgeSettings]) -> MaxAgeCheck<'a> {
    MaxAgeCheck {
        topic: "orders",
        max_age_ms: parse_duration_ms(max_age).unwrap(),
        settings,
        trim_older_than_ms: None,
        blocked: None,
    }
}

fn message(check: MaxAgeCheck<'_>) -> String {
    check.observed(&[], NOW).unwrap().message
}

fn reason(settings: AgeSettings, first_ms: Option<i64>, largest_ms: Option<i64>) -> Reason {
    let timestamps = [PartitionTimestamps {
        partition: 3,
        first_ms,
        largest_ms,
    }];
    check("24h", &[settings])
        .observed(&timestamps, NOW)
        .unwrap()
        .reason
}

impl MaxAgeAdvice {
    /// `values` with the advised keys.
    fn applied_to(&self, values: &Overrides) -> Overrides {
        let advised = self
            .config
            .iter()
            .map(|(key, value)| ((*key).to_owned(), value.clone()));
        values.clone().into_iter().chain(advised).collect()
    }
}

#[test]
fn a_day_of_retention_does_not_keep_a_day() {
    assert_eq!(
        message(check("24h", &[settings(&[("retention.ms", "24h")])])),
        "orders: records can stay 8d 1h 6m, maxAge is 24h; set segment.ms: 2h and retention.ms: 20h"
    );
    assert_eq!(
        message(check("24h", &[good()])),
        "orders: records stay at most 23h 6m, maxAge is 24h"
    );
}

#[test]
fn the_bound_itself_is_kept() {
    assert!(check("1386m", &[good()]).observed(&[], NOW).unwrap().is_ok());
    assert!(!check("83159999", &[good()]).observed(&[], NOW).unwrap().is_ok());
}

#[test]
fn engine_and_broker_settings_agree() {
    for pairs in [
        &[][..],
        &[
            ("message.timestamp.type", "LogAppendTime"),
            ("file.delete.delay.ms", "1s"),
        ],
        &[
            ("cleanup.policy", "compact,delete"),
            ("tidemark.ignore.timestamps.ahead.ms", "1d"),
        ],
    ] {
        let resolved = TopicSettings::resolve(&[&values(pairs)]).unwrap();
        assert_eq!(AgeSettings::new(&resolved, CHECK_INTERVAL), settings(pairs));
    }
}

#[test]
fn some_settings_have_no_bound() {
    let ahead = "message.timestamp.after.max.ms";
    let forever = "9223372036854775807";
    for (key, value, cause) in [
        ("cleanup.policy", "compact", NoBound::Compacted),
        ("cleanup.policy", "compact,delete", NoBound::Compacted),
        ("cleanup.policy", "", NoBound::NoDeletePolicy),
        ("remote.storage.enable", "true", NoBound::Tiered),
        ("retention.ms", "-1", NoBound::Unlimited("retention.ms")),
        ("segment.ms", forever, NoBound::Unlimited("segment.ms")),
        (ahead, forever, NoBound::Unlimited(ahead)),
    ] {
        let both = [good(), settings(&[(key, value)])];
        assert_eq!(
            LongestStay::from_settings(&both),
            Some(LongestStay::Unbounded(cause))
        );
    }
    let stamped = settings(&[(ahead, forever), ("message.timestamp.type", "LogAppendTime")]);
    assert_eq!(stamped.longest_stay().to_string(), "14d 6m");
}

#[test]
fn old_records_and_future_timestamps_are_overdue() {
    assert_eq!(reason(good(), None, None), Reason::WithinMaxAge);
    assert_eq!(reason(good(), Some(-1), Some(-1)), Reason::WithinMaxAge);
    assert_eq!(
        reason(good(), Some(NOW - DAY), Some(NOW + 3_600_000)),
        Reason::WithinMaxAge
    );
    assert_eq!(reason(good(), Some(NOW - DAY - 1), Some(NOW)), Reason::Overdue);
    assert_eq!(
        reason(settings(&[]), Some(NOW - DAY - 1), Some(NOW)),
        Reason::Overdue
    );
    assert_eq!(reason(good(), Some(NOW), Some(NOW + 9 * DAY)), Reason::Overdue);
    let ignoring = AgeSettings {
        ignore_ahead_ms: DAY,
        ..good()
    };
    assert_eq!(
        reason(ignoring, Some(NOW), Some(NOW + 9 * DAY)),
        Reason::WithinMaxAge
    );
}

#[test]
fn unknown_settings_are_not_reported_as_kept() {
    assert_eq!(check("24h", &[]).observed(&[], NOW), None);
}

#[test]
fn a_blocked_change_is_named_only_if_it_keeps_the_promise() {
    let in_force = [settings(&[])];
    let blocked = |declared: AgeSettings| {
        let blocked = Some(BlockedSettings {
            settings: &[declared],
            reader: Some("group billing"),
        });
        message(MaxAgeCheck {
            blocked,
            ..check("24h", &in_force)
        })
    };
    assert!(blocked(good()).contains("blocked by group billing"));
    assert!(blocked(good()).contains("onLoss: Allow"));
    assert!(blocked(settings(&[("retention.ms", "20h")])).ends_with("; set segment.ms: 2h"));
}

#[test]
fn the_advice_keeps_trim_valid() {
    let in_force = [settings(&[])];
    let trimmed = MaxAgeCheck {
        trim_older_than_ms: Some(3 * DAY),
        ..check("24h", &in_force)
    };
    assert!(message(trimmed).ends_with("retention.ms: 20h and trim.olderThan: 10h"));
}

#[test]
fn following_the_advice_keeps_the_promise() {
    let mut random = fastrand::Rng::with_seed(30);
    let duration = |random: &mut fastrand::Rng| {
        let bits = random.u32(1..63);
        random.i64(1..1 << bits)
    };
    for _ in 0..20_000 {
        let max_age_ms = duration(&mut random).max(MIN_MAX_AGE_MS);
        let mut brokers = Vec::new();
        for _ in 0..random.usize(1..4) {
            let mut values = Overrides::new();
            for key in [
                "retention.ms",
                "segment.ms",
                "message.timestamp.after.max.ms",
                "file.delete.delay.ms",
            ] {
                let ms = if random.u8(..8) == 0 {
                    i64::MAX
                } else {
                    duration(&mut random)
                };
                values.insert(key.to_owned(), ms.to_string());
            }
            let others = [
                ("retention.ms", "-1"),
                ("cleanup.policy", "compact"),
                ("remote.storage.enable", "true"),
                ("message.timestamp.type", "LogAppendTime"),
            ];
            let chosen = others.iter().filter(|_| random.u8(..5) == 0);
            values.extend(chosen.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
            brokers.push((values, duration(&mut random)));
        }
        let before: Vec<_> = brokers
            .iter()
            .map(|(values, ms)| AgeSettings::from_values(values, *ms))
            .collect();
        let advice = MaxAgeAdvice::new(&before, max_age_ms, None).unwrap();
        for (values, interval_ms) in &brokers {
            let interval_ms = advice.check_interval_ms.unwrap_or(*interval_ms);
            let stay = AgeSettings::from_values(&advice.applied_to(values), interval_ms).longest_stay();
            assert!(
                !stay.exceeds(max_age_ms),
                "{stay} > {max_age_ms} after {advice} on {values:?}"
            );
        }
        for (key, value) in &advice.config {
            assert_eq!(
                &keys::parse_with_units(key, &keys::shown(key, value)).unwrap(),
                value
            );
        }
    }
}
