use super::*;

const DAY: i64 = 86_400_000;

fn values(values: &[(&str, &str)]) -> Overrides {
    let owned = values
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    owned.collect()
}

/// Broker 1 keeps a week and broker 2 a day.
fn on(brokers: &[i32], own: &[(&str, &str)]) -> EffectiveRetention {
    let week = values(&[(AGE, "604800000"), (SIZE, "-1"), (POLICY, "delete")]);
    let day = values(&[(AGE, "86400000"), (SIZE, "-1"), (POLICY, "delete")]);
    effective(
        values(own),
        &brokers.iter().copied().collect(),
        &[(1, week), (2, day)].into(),
    )
    .unwrap()
}

#[test]
fn the_tightest_default_of_a_replica_applies_unless_the_topic_has_its_own() {
    let of = |own| {
        let limits = on(&[1, 2], own).limits;
        (limits.age_ms, limits.size_bytes)
    };
    assert_eq!(of(&[]), (Some(DAY), None));
    assert_eq!(of(&[(AGE, "172800000")]), (Some(2 * DAY), None));
    assert_eq!(of(&[(AGE, "-1"), (SIZE, "1000")]), (None, Some(1_000)));
    assert_eq!(of(&[(POLICY, "compact"), (SIZE, "1000")]), (None, None));
    assert_eq!(on(&[1], &[]).limits.age_ms, Some(7 * DAY));
}

#[test]
fn a_limit_that_is_not_returned_is_unknown() {
    let defaults = [(1, values(&[(SIZE, "-1"), (POLICY, "delete")]))].into();
    let error = effective(Overrides::new(), &[1].into(), &defaults).unwrap_err();
    assert!(
        error.to_string().contains("does not return retention.ms"),
        "{error}"
    );
}

#[test]
fn one_limit_that_is_tighter_is_a_lowering() {
    let lowered = |before, now| lowering(&"orders".into(), on(&[2], before), &on(&[2], now)).is_some();
    let (wide, mixed) = (&[(AGE, "172800000")][..], &[(AGE, "-1"), (SIZE, "1000")][..]);
    assert!(lowered(wide, &[]));
    assert!(!lowered(&[], wide) && !lowered(wide, wide));
    assert!(lowered(wide, mixed) && lowered(mixed, wide));
}

#[test]
fn a_lowered_default_has_the_former_one_as_the_value_before() {
    let lowered = lowering(&"orders".into(), on(&[1], &[]), &on(&[2], &[])).unwrap();
    assert_eq!(
        (lowered.before, lowered.now),
        (values(&[(AGE, "604800000")]), values(&[]))
    );
}
