use tidemark_core::contract::{Outcome, ValueSource};
use tidemark_core::settings::Overrides;

use super::*;

fn overrides(pairs: &[(&str, &str)]) -> Overrides {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

fn layered() -> Layers {
    Layers {
        engine_defaults: overrides(&[("retention.ms", "1000"), ("segment.ms", "50")]),
        config: overrides(&[("retention.ms", "2000")]),
        partition_config: [(3, overrides(&[("retention.ms", "3000")]))].into(),
    }
}

#[test]
fn the_highest_layer_wins_and_says_where_it_is() {
    let layers = layered();
    assert_eq!(layers.settings(0).unwrap().retention_ms, 2000);
    assert_eq!(layers.settings(3).unwrap().retention_ms, 3000);
    assert_eq!(layers.settings(3).unwrap().segment_ms, 50);
    let shown = layers.in_force();
    let sources: Vec<_> = shown
        .config
        .iter()
        .map(|(key, value)| (key.as_str(), value.value.as_str(), value.source))
        .collect();
    assert_eq!(
        sources,
        [
            ("retention.bytes", "-1", ValueSource::Default),
            ("retention.ms", "2000", ValueSource::Topic),
            ("segment.bytes", "1073741824", ValueSource::Default),
            ("segment.ms", "50", ValueSource::EngineDefault),
        ]
    );
    assert_eq!(shown.partition_config.len(), 1);
    assert_eq!(shown.partition_config[0].config["retention.ms"].value, "3000");
}

#[test]
fn a_record_survives_the_store() {
    let mut record = TopicRecord::new("orders", Uuid::new_v4(), 3, layered(), 7);
    record.directories = 3;
    assert_eq!(
        TopicRecord::decode(&serde_json::to_vec(&record).unwrap()).unwrap(),
        record
    );
    assert!(TopicRecord::decode(b"{}").is_err());
}

#[test]
fn only_a_repeated_old_request_is_answered_from_memory() {
    let verdict = |message: &str| {
        Verdict::of(
            Outcome::Applied,
            tidemark_core::reason::Reason::Applied,
            message.to_owned(),
        )
    };
    let mut record = TopicRecord::new("orders", Uuid::new_v4(), 1, Layers::default(), 0);
    record.answered("", &verdict("no id"));
    assert_eq!(record.requests.len(), 0);
    record.answered("1", &verdict("one"));
    assert_eq!(record.stale_answer("1"), None);
    record.answered("2", &verdict("two"));
    assert_eq!(
        record.stale_answer("1").map(|found| found.message.as_str()),
        Some("one")
    );
    assert_eq!(record.stale_answer("2"), None);
    assert_eq!(record.stale_answer("3"), None);
    for number in 3..100 {
        record.answered(&number.to_string(), &verdict("more"));
    }
    assert_eq!(record.requests.len(), REQUESTS_KEPT);
    assert_eq!(record.stale_answer("1"), None);
}

#[test]
fn a_record_without_the_mark_is_adopted_only_if_nobody_has_made_or_limited_its_topic() {
    use serde_json::{Value, json};

    let layers = Layers {
        config: overrides(&[("retention.ms", "-1"), ("retention.bytes", "-1")]),
        ..Layers::default()
    };
    let is_adopted = |edit: &dyn Fn(&mut Value)| {
        let mut stored = json!(TopicRecord::new("orders", Uuid::nil(), 1, layers.clone(), 7));
        assert_eq!(
            stored.as_object_mut().unwrap().remove("adopted"),
            Some(false.into())
        );
        edit(&mut stored);
        TopicRecord::decode(stored.to_string().as_bytes())
            .unwrap()
            .adopted
    };
    assert!(is_adopted(&|_| {}));
    for (key, value, expected) in [
        ("segment.ms", "1000", true),
        ("retention.ms", "1000", false),
        ("cleanup.policy", "compact", false),
    ] {
        assert_eq!(
            is_adopted(&|stored| stored["layers"]["config"][key] = value.into()),
            expected,
            "{key}"
        );
    }
    for (field, value) in [
        ("adopted", json!(false)),
        ("madeBy", json!(Creator::Principal("User:shop".to_owned()))),
        (
            "owner",
            json!({"uid": "u", "namespace": "shop", "name": "orders"}),
        ),
        (
            "retainedFor",
            json!({"uid": "u", "namespace": "shop", "name": "orders"}),
        ),
    ] {
        assert!(!is_adopted(&|stored| stored[field] = value.clone()), "{field}");
    }
}
