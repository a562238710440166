use serde_json::{Value, json};

use super::*;

fn object(retention_ms: i64, annotations: &Value) -> DynamicObject {
    let metadata = json!({"name": "orders", "namespace": "kafka", "labels": {CLUSTER_LABEL: "prod"}, "annotations": annotations});
    let object = json!({"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": metadata,
        "spec": {"config": {"retention.ms": retention_ms}}});
    serde_json::from_value(object).unwrap()
}

fn annotations(value: Value) -> Annotations {
    serde_json::from_value(value).unwrap()
}

fn hold(message: &str) -> Value {
    json!({PAUSE_ANNOTATION: "True", HELD: "SlowReader", VERDICT: message})
}

fn update<'a>(old: &'a DynamicObject, new: &'a DynamicObject) -> KafkaTopicWrite<'a> {
    KafkaTopicWrite { old: Some(old), new }
}

#[test]
fn what_strimzi_does_not_apply_needs_no_check() {
    let old = object(7, &json!({}));
    for (retention_ms, written, expected) in [
        (7, json!({"team": "shop"}), Some(ReviewOutcome::Allow)),
        (1, json!({PAUSE_ANNOTATION: "TRUE"}), Some(ReviewOutcome::Allow)),
        (
            1,
            json!({MANAGED_ANNOTATION: "false"}),
            Some(ReviewOutcome::Allow),
        ),
        (1, json!({MANAGED_ANNOTATION: "False"}), None),
        (1, json!({PAUSE_ANNOTATION: "yes"}), None),
        (7, json!({READERS_ANNOTATION: "required: [billing]"}), None),
        (1, hold("written by hand"), None),
    ] {
        let new = object(retention_ms, &written);
        assert_eq!(update(&old, &new).without_check(), expected, "{written}");
    }
}

#[test]
fn a_user_who_pauses_a_held_topic_owns_the_pause() {
    let (old, mut written) = (object(1, &hold("billing")), hold("billing"));
    written[PAUSE_ANNOTATION] = json!("true");
    let kept = annotations(json!({PAUSE_ANNOTATION: "true"}));
    assert_eq!(
        update(&old, &object(1, &written)).without_check(),
        Some(ReviewOutcome::Release(kept))
    );
}

#[test]
fn a_verdict_holds_denies_or_ends_a_hold() {
    let blocked = Verdict::blocked(Reason::SlowReader, "now".to_owned());
    let safe = Verdict::applied(String::new());
    let old = object(1, &hold("before"));
    let (unpaused, edited) = (object(1, &json!({})), object(2, &hold("before")));
    for (new, verdict, effect, expected) in [
        (
            &unpaused,
            &blocked,
            StrimziEffect::Hold,
            ReviewOutcome::Hold(annotations(hold("before"))),
        ),
        (
            &edited,
            &blocked,
            StrimziEffect::Hold,
            ReviewOutcome::Hold(annotations(hold("now"))),
        ),
        (&edited, &blocked, StrimziEffect::Deny, ReviewOutcome::Deny),
        (
            &edited,
            &blocked,
            StrimziEffect::Warn,
            ReviewOutcome::Release(Annotations::new()),
        ),
        (
            &edited,
            &safe,
            StrimziEffect::Hold,
            ReviewOutcome::Release(Annotations::new()),
        ),
        (&unpaused, &safe, StrimziEffect::Deny, ReviewOutcome::Allow),
    ] {
        assert_eq!(update(&old, new).outcome_of(verdict, effect), expected);
    }
}

#[test]
fn managing_a_terminating_topic_again_is_a_deletion() {
    let terminating = |annotations: Value| {
        let mut object = object(7, &annotations);
        object.metadata.deletion_timestamp = serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
        object
    };
    let (unmanaged, managed) = (
        terminating(json!({MANAGED_ANNOTATION: "false"})),
        terminating(json!({})),
    );
    assert!(update(&unmanaged, &managed).is_late_deletion());
    assert!(!update(&managed, &unmanaged).is_late_deletion());
    assert!(!update(&managed, &managed).is_late_deletion());
}

#[test]
fn a_held_topic_goes_unnoticed_only_in_the_background_and_without_a_finalizer() {
    let mut held = object(1, &hold("billing"));
    let unnoticed = |object: &DynamicObject, mut options: Value| {
        options["kind"] = json!("DeleteOptions");
        goes_unnoticed(object, &[], Propagation::from_delete_options(Some(&options)))
    };
    assert!(unnoticed(&held, json!({})));
    assert!(unnoticed(&held, json!({"propagationPolicy": "Background"})));
    assert!(!unnoticed(&held, json!({"propagationPolicy": "Foreground"})));
    assert!(!unnoticed(&held, json!({"propagationPolicy": "Orphan"})));
    assert!(!unnoticed(&held, json!({"orphanDependents": true})));
    assert!(!goes_unnoticed(
        &held,
        &[],
        Propagation::from_delete_options(None)
    ));
    held.finalizers_mut().push("example.com/backup".to_owned());
    assert!(!unnoticed(&held, json!({})));
}

#[test]
fn a_held_spec_is_no_measure_for_a_raise() {
    let (applied, held, new) = (object(1, &json!({})), object(1, &hold("")), object(2, &json!({})));
    assert!(update(&applied, &new).applied_before().is_some());
    assert!(update(&held, &new).applied_before().is_none());
}

#[test]
fn the_match_condition_names_what_a_review_depends_on() {
    let webhook = include_str!("../../../../deploy/strimzi/strimzi-webhook.yaml");
    for name in REVIEWED_ANNOTATIONS {
        assert!(webhook.contains(&format!("'{name}'")), "{name}");
    }
}

#[test]
fn only_a_plain_raise_needs_no_kafka_cluster() {
    for (before, retention_ms, written, expected) in [
        (json!({}), 8, json!({}), true),
        (json!({}), 6, json!({}), false),
        (json!({MIN_AGE_ANNOTATION: "1d"}), 8, json!({}), false),
        (hold("billing"), 8, json!({}), false),
        (hold("billing"), 8, hold("billing"), false),
    ] {
        let (old, new) = (object(7, &before), object(retention_ms, &written));
        assert_eq!(
            update(&old, &new).only_raises_limits(),
            expected,
            "{before} {retention_ms}"
        );
    }
}
