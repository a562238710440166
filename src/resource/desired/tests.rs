use tidemark_core::contract::{DeletionPolicy, OnLoss};

use super::*;

fn owner() -> Owner {
    Owner {
        uid: "u".to_owned(),
        namespace: "n".to_owned(),
        name: "orders".to_owned(),
    }
}

fn topic(spec: &str) -> Topic {
    let yaml =
        format!("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\nspec: {spec}\n");
    serde_saphyr::from_str(&yaml).expect("a Topic")
}

fn errors(spec: &str) -> Vec<String> {
    desired(&topic(spec), owner())
        .expect_err(spec)
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[test]
fn the_example_of_the_documentation() {
    let topic = topic(
        "{topicName: Orders.v1, partitions: 12, config: {retention.ms: 3d, retention.bytes: 2Gi, segment.bytes: 268435456},
          partitionConfig: [{partition: 3, config: {retention.ms: 1d}}, {partition: 1}],
          readers: {onLoss: Clamp, headroom: 10m, required: [billing], ignored: [{group: 'scratch-*', reason: ad hoc}],
            declared: [{name: spark, behindAtMost: 2d}]},
          deletionPolicy: Delete}",
    );
    let desired = desired(&topic, owner()).expect("valid");
    assert_eq!(topic.topic_name(), "Orders.v1");
    assert_eq!(
        desired.config.get("retention.ms").map(String::as_str),
        Some("259200000")
    );
    assert_eq!(
        desired.config.get("retention.bytes").map(String::as_str),
        Some("2147483648")
    );
    assert_eq!(
        desired.partition_config.len(),
        1,
        "an override without settings is none"
    );
    assert_eq!(desired.readers.headroom_ms, Some(600_000));
    assert_eq!(desired.readers.on_loss, OnLoss::Clamp);
    assert_eq!(desired.readers.declared[0].behind_at_most_ms, 172_800_000);
    assert_eq!(desired.deletion_policy, DeletionPolicy::Delete);
}

#[test]
fn an_integer_and_its_string_are_the_same_state() {
    let plain = desired(&topic("{config: {retention.ms: 86400000}}"), owner());
    assert_eq!(
        plain,
        desired(&topic("{config: {retention.ms: '86400000'}}"), owner())
    );
    assert_eq!(plain, desired(&topic("{config: {retention.ms: 1d}}"), owner()));
}

#[test]
fn every_fault_is_named_with_field_value_and_bound() {
    assert_eq!(
        errors(
            "{partitions: 0, config: {retention.ms: 1.5d, segment.bytes: 1000, log.retention.ms: 1, preallocate: yep}}"
        ),
        [
            "spec.partitions: 0: must be from 1 to 100000",
            "spec.config.log.retention.ms: is not a topic setting: that is the broker's name, on a topic write retention.ms",
            "spec.config.preallocate: \"yep\": Expected value to be either true or false",
            "spec.config.retention.ms: \"1.5d\": is not a whole number; write 36h; allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h",
            "spec.config.segment.bytes: 1000: is too low; allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi",
        ]
    );
    assert_eq!(
        errors(
            "{partitions: 2, partitionConfig: [{partition: 2}, {partition: 1, config: {retention.ms: 6.048e+08}}, {partition: 1}]}"
        ),
        [
            "spec.partitionConfig[0].partition: 2: must be below spec.partitions, which is 2; partitions are counted from 0",
            "spec.partitionConfig[1].config.retention.ms: 604800000.0: is not a whole number; write 7d; allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h",
            "spec.partitionConfig[2].partition: 1: is listed twice",
        ]
    );
    // A template's number may come with or without quotes.
    for written in ["6.048e+08", "2.16e+07", "1.000000012e+09"] {
        let quoted = errors(&format!("{{config: {{retention.ms: '{written}'}}}}"));
        assert!(quoted[0].contains(written), "{quoted:?}");
        let bare = errors(&format!("{{config: {{retention.ms: {written}}}}}"));
        assert!(bare[0].contains("is not a whole number; write "), "{bare:?}");
    }
    assert!(errors("{config: {retention.ms: 1.5}}")[0].contains("1.5: is not a whole number; allowed"));
    assert!(errors("{config: {retention.ms: '007'}}")[0].contains("octal; write 7ms"));
    assert_eq!(errors("{topicName: 'a b'}").len(), 1);
    assert_eq!(errors("{topicName: __consumer_offsets}").len(), 1);
    assert!(
        errors("{config: {retention.bytes: -5}}")[0]
            .contains("-5: is too low; allowed is a whole number from -1 to")
    );
    assert!(
        errors("{readers: {headroom: -1}}")[0]
            .contains("spec.readers.headroom: -1: is too low; allowed is a whole number from 0")
    );
    assert!(
        errors("{config: {min.compaction.lag.ms: 2d, max.compaction.lag.ms: 1d}}")[0]
            .contains("min.compaction.lag.ms")
    );
    assert!(
        errors("{config: {retention.ms: 18446744073709551615}}")[0].contains("more than 9223372036854775807")
    );
}
