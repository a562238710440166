use super::*;

const DAY: i64 = 86_400_000;

fn values(values: &[(&str, &str)]) -> Overrides {
    let owned = values
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    owned.collect()
}

fn limits(own: &[(&str, &str)]) -> RetentionLimits {
    let week = values(&[(AGE, "604800000"), (SIZE, "-1"), (POLICY, "delete")]);
    let day = values(&[(AGE, "86400000"), (SIZE, "-1"), (POLICY, "delete")]);
    let known = TopicLimits {
        defaults: [(1, week), (2, day)].into(),
        topics: [("orders".into(), values(own))].into(),
        ..TopicLimits::default()
    };
    known.get("orders").unwrap()
}

#[test]
fn the_tightest_default_applies_unless_the_topic_has_its_own() {
    let of = |own| {
        let limits = limits(own);
        (limits.age_ms, limits.size_bytes)
    };
    assert_eq!(of(&[]), (Some(DAY), None));
    assert_eq!(of(&[(AGE, "172800000")]), (Some(2 * DAY), None));
    assert_eq!(of(&[(AGE, "-1"), (SIZE, "1000")]), (None, Some(1_000)));
    assert_eq!(of(&[(POLICY, "compact"), (SIZE, "1000")]), (None, None));
}

#[test]
fn one_limit_that_is_tighter_is_a_lowering() {
    let wide = limits(&[(AGE, "172800000")]);
    assert!(limits(&[]).is_lower_than(wide));
    assert!(!wide.is_lower_than(limits(&[])) && !wide.is_lower_than(wide));
    let mixed = limits(&[(AGE, "-1"), (SIZE, "1000")]);
    assert!(mixed.is_lower_than(wide) && wide.is_lower_than(mixed));
}
