use serde_json::json;

use super::*;

fn object(annotations: &Json, spec: &Json) -> Json {
    json!({
        "apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "spec": spec,
        "metadata": {"name": "orders", "uid": "u", "labels": {CLUSTER_LABEL: "prod"}, "annotations": annotations},
    })
}

fn errors(annotations: &Json, spec: &Json) -> String {
    let errors = read(&object(annotations, spec), "kafka").expect_err("invalid");
    errors
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}

#[test]
fn values_are_what_strimzi_passes_to_kafka() {
    let config = json!({
        "retention.ms": 2.592e9, "retention.bytes": " 10 ", "segment.bytes": 1000, "cleanup.policy": ["compact", "delete"],
        "remote.storage.enable": true, "confluent.tier.local.hotset.ms": "1d",
    });
    let spec = json!({"topicName": "__consumer_offsets", "replicas": 3, "config": config});
    let read = read(&object(&json!({}), &spec), "kafka").expect("valid");
    let values: Vec<&str> = read.desired.config.values().map(String::as_str).collect();
    assert_eq!(
        values,
        ["compact,delete", "1d", "true", "10", "2592000000", "1000"]
    );
    assert_eq!(read.handling.cluster.as_deref(), Some("prod"));
    assert_eq!(read.desired.readers.when_none, WhenNone::Refuse);

    let none = json!({});
    let unit = errors(&none, &json!({"config": {"retention.ms": "20d"}}));
    assert!(
        unit.contains("Strimzi passes it to Kafka as it is") && unit.ends_with("write 1728000000"),
        "{unit}"
    );
    assert!(
        errors(&none, &json!({"deletionPolicy": "Retain"}))
            .contains("valid fields are config, partitions, replicas, topicName")
    );
    assert!(errors(&none, &json!({"readers": {}})).contains("into the annotation tidemark.dev/readers"));
}

#[test]
fn annotations_say_what_is_applied_and_deleted() {
    for (annotations, applies, deletes) in [
        (json!({}), true, true),
        (json!({PAUSE_ANNOTATION: "TRUE"}), false, true),
        (json!({PAUSE_ANNOTATION: "false"}), true, true),
        (json!({MANAGED_ANNOTATION: "false"}), false, false),
        (json!({MANAGED_ANNOTATION: "False"}), true, true),
        (json!({PAUSED_ANNOTATION: "true"}), true, true),
    ] {
        let read = read(&object(&annotations, &Json::Null), "kafka").expect("valid");
        let is_deleted = read.topic.deletion_policy() == DeletionPolicy::Delete;
        assert_eq!(
            (read.handling.why_not_applied().is_none(), is_deleted),
            (applies, deletes),
            "{annotations}"
        );
        assert!(!read.topic.is_paused());
    }
    let mut renamed = object(&json!({}), &json!({"topicName": "other"}));
    renamed["status"] = json!({"topicName": "orders"});
    let handling = StrimziHandling::from_object(&renamed);
    assert!(handling.why_not_applied().is_some() && !handling.deletes_topic());
}

#[test]
fn the_annotation_for_readers_is_read_with_line_and_cause() {
    let of = |yaml: &str| json!({READERS_ANNOTATION: yaml});
    let yaml = "whenNone: Allow\nheadroom: 1h\nrequired: [billing]\nignored:\n- group: scratch-*\n";
    let policy = read(&object(&of(yaml), &json!({})), "kafka")
        .expect("valid")
        .desired
        .readers;
    assert_eq!(
        (policy.when_none, policy.headroom_ms),
        (WhenNone::Allow, Some(3_600_000))
    );
    assert_eq!(
        (policy.required[0].as_str(), policy.ignored[0].group.as_str()),
        ("billing", "scratch-*")
    );
    for (yaml, error) in [
        (
            "headroom: 1h\nrequierd: [a]",
            "line 2 of the annotation: requierd: is not a field: did you mean required?",
        ),
        (
            "required: [a]\n\nheadroom: 1.5h",
            "line 3 of the annotation: headroom: \"1.5h\": is not a whole number",
        ),
        (
            "ignored:\n- reason: x",
            "line 2 of the annotation: ignored[0].group: is required",
        ),
        (
            "onLoss: Allow",
            "line 1 of the annotation: onLoss: Allow: is not possible",
        ),
        (
            "onLoss: Clamp",
            "line 1 of the annotation: onLoss: Clamp: is not possible",
        ),
        ("required: [a", "is not valid YAML"),
        ("billing", "line 1 of the annotation: \"billing\": must be a map"),
        (
            "required: [a]\n---\nrequired: [b]",
            "line 3 of the annotation: begins a second document",
        ),
    ] {
        let found = errors(&of(yaml), &json!({}));
        assert!(
            found.starts_with("metadata.annotations.tidemark.dev/readers: ") && found.contains(error),
            "{found}"
        );
    }
    assert!(
        errors(&json!({"tidemark.io/reader": ""}), &json!({})).contains("did you mean tidemark.dev/readers?")
    );
}
