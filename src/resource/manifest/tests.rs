use super::*;

const TWO: &str = "\
# Topics of the shop.
apiVersion: tidemark.dev/v1alpha1
kind: Topic
metadata:
  name: orders
spec:
  partitions: 12
  config:
    retention.ms: 3d
    log.retention.bytes: 5
  partitionConfig:
    - partition: 3
      config:
        retention.ms: 1.5d
    - {partition: 30, config: {segment.bytes: 1000}}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: tidemark.dev/v1alpha1
kind: Topic
metadata: {name: clicks, namespace: web}
spec: {partitions: 1}
";

fn errors(text: &str) -> Vec<String> {
    read(text, "default")
        .errors
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[test]
fn every_fault_has_its_line_and_the_other_documents_go_on() {
    let manifests = read(TWO, "default");
    assert_eq!(manifests.topics.len(), 1);
    assert_eq!(manifests.topics[0].line, 21);
    assert_eq!(
        manifests.topics[0].topic.metadata.namespace.as_deref(),
        Some("web")
    );
    let ms = "allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h";
    let bytes = "allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi";
    assert_eq!(
        errors(TWO),
        [
            "line 10: spec.config.log.retention.bytes: is not a topic setting: that is the broker's name, on a topic write retention.bytes".to_owned(),
            format!("line 14: spec.partitionConfig[0].config.retention.ms: \"1.5d\": is not a whole number; write 36h; {ms}"),
            "line 15: spec.partitionConfig[1].partition: 30: must be below spec.partitions, which is 12; partitions are counted from 0".to_owned(),
            format!("line 15: spec.partitionConfig[1].config.segment.bytes: 1000: is too low; {bytes}"),
        ]
    );
    assert_eq!(manifests.errors[0].topic.as_deref(), Some("default/orders"));
}

#[test]
fn errors_of_form_name_line_field_and_what_is_allowed() {
    assert!(errors("apiVersion: [\n")[0].contains("is not valid YAML"));
    assert!(errors("just text\n")[0].starts_with("line 1: is not a Kubernetes manifest"));
    let head = "---\napiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec:\n";
    for (spec, reported) in [
        (
            "  partition: 3\n  partitions: three\n",
            vec![
                "line 6: spec.partition: is not a field: did you mean partitions?",
                "line 7: spec.partitions: \"three\": must be a whole number from 1 to 100000",
            ],
        ),
        (
            "  partitions: 010\n",
            vec![
                "line 6: spec.partitions: 010: begins with a zero, so kubectl reads it as the octal number 8; remove the zero",
            ],
        ),
        (
            "  readers:\n    onloss: Allow\n",
            vec!["line 7: spec.readers.onloss: is not a field: did you mean onLoss?"],
        ),
        (
            "  readers:\n    grace: 1h\n",
            vec![
                "line 7: spec.readers.grace: is not a field: valid fields are commitLastRead, declared, headroom, ignored, onLoss, required, whenNone",
            ],
        ),
        // Beside an unknown field too, each has its own line.
        (
            "  oops: 1\n  deletionPolicy: Deletes\n",
            vec![
                "line 6: spec.oops: is not a field: valid fields are access, adopt, clusterRef, config, deletionDelay, deletionPolicy, maxAge, minAge, partitionConfig, partitions, readers, replicas, topicName, trim",
                "line 7: spec.deletionPolicy: \"Deletes\": must be one of Retain, Delete; did you mean Delete?",
            ],
        ),
        // A setting is given in both forms at once.
        (
            "  config: {retention.ms: 7d, retention.ms: 604800000}\n",
            vec![
                "line 6: spec.config.retention.ms: is given twice, again in line 6; merge them or remove one",
            ],
        ),
        (
            "  config:\n    retention.ms:\n    retention.bytes: null\n",
            vec![
                "line 8: spec.config.retention.bytes: has no value: write one, or remove the line",
                "line 7: spec.config.retention.ms: has no value: write one, or remove the line",
            ],
        ),
        (
            "  readers: {ignored: [billing]}\n",
            vec!["line 6: spec.readers.ignored[0]: \"billing\": must be a map of fields, such as {group: …}"],
        ),
        (
            "  readers: {required: [a, a], ignored: [{reason: why}]}\n",
            vec![
                "line 6: spec.readers.ignored[0].group: is required in the map at line 6",
                "line 6: spec.readers.required[1]: \"a\": is listed twice",
            ],
        ),
        (
            "  topicName: \u{43e}rders\n",
            vec![
                "line 6: spec.topicName: topic name \"\u{43e}rders\" is refused: character 1 is '\u{43e}', U+043E; allowed are ASCII letters, digits, '.', '_' and '-'",
            ],
        ),
        (
            "  config: {retenti\u{43e}n.ms: 1d}\n",
            vec![
                "line 6: spec.config.retenti\u{43e}n.ms: is not a topic setting (character 8 is '\u{43e}', U+043E): did you mean retention.ms?",
            ],
        ),
    ] {
        let mut found = errors(&format!("{head}{spec}"));
        let mut reported: Vec<String> = reported.into_iter().map(str::to_owned).collect();
        found.sort();
        reported.sort();
        assert_eq!(found, reported);
    }
    let old = head.replace("v1alpha1", "v1");
    assert!(errors(&format!("{old}  partitions: 3\n"))[0].contains("expected tidemark.dev/v1alpha1"));
}

/// An annotation that is not read as one would be a pause that does not hold.
#[test]
fn labels_and_annotations_are_text() {
    let of = |annotations: &str| {
        let metadata = format!("{{name: t, labels: null, annotations: {annotations}}}");
        errors(&format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {metadata}\nspec: {{}}\n"
        ))
    };
    assert!(of("{tidemark.dev/paused: 'true'}").is_empty());
    assert_eq!(
        of("{tidemark.dev/paused: true}"),
        ["line 3: metadata.annotations.tidemark.dev/paused: true: must be text: put it in quotes"]
    );
    assert_eq!(
        of("[a]"),
        ["line 3: metadata.annotations: must be a map of fields"]
    );
}

/// What kubectl prints with `get -o yaml`, and what `kubectl get --raw` does.
#[test]
fn a_list_declares_what_is_in_it() {
    let item = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: NAME, uid: u, creationTimestamp: null}, spec: {}, status: {x: 1}}";
    let item = |name: &str| item.replace("NAME", name);
    for (api_version, kind) in [("v1", "List"), ("tidemark.dev/v1alpha1", "TopicList")] {
        let text = format!(
            "apiVersion: {api_version}\nkind: {kind}\nmetadata: {{resourceVersion: ''}}\nitems:\n- {}\n- {{apiVersion: v1, kind: Secret}}\n- {}\n- {}\n",
            item("a"),
            item("b"),
            item("C")
        );
        let manifests = read(&text, "default");
        let names: Vec<_> = manifests
            .topics
            .iter()
            .map(|located| (located.line, located.topic.topic_name()))
            .collect();
        assert_eq!(names, [(5, "a"), (7, "b")], "{kind}");
        assert_eq!(manifests.errors.len(), 1, "{kind}: {:?}", manifests.errors);
        assert!(
            manifests.hidden,
            "{kind}: nobody knows which Topic has no valid name"
        );
    }
    assert_eq!(
        read("{kind: List, apiVersion: v1, items: []}", "default"),
        Manifests::default()
    );
}

#[test]
fn a_document_may_begin_with_a_byte_order_mark() {
    let text = "\u{feff}apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec: {}\n";
    assert_eq!(read(text, "default").topics.len(), 1, "{:?}", errors(text));
}

/// A quarter of a megabyte of unknown keys: each costs the same, and the first are named.
#[test]
fn a_hundred_thousand_errors_are_counted_and_the_first_are_named() {
    let keys: String = (0..100_000).map(|key| format!("    x{key}: 1\n")).collect();
    let text = format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: t}}\nspec:\n  config:\n{keys}"
    );
    let reported = errors(&text);
    assert_eq!(reported.len(), 51);
    assert_eq!(reported[50], "line 4: spec: has 99950 more validation errors");
}

#[test]
fn what_is_nearly_a_topic_is_a_fault_and_other_kinds_pass_by() {
    assert_eq!(
        errors("apiVersion: tidemark.dev/v1alpha1\nkind: topic\nmetadata: {name: t}\n"),
        ["line 2: kind: topic: is not known; expected Topic"]
    );
    assert_eq!(
        errors("---\nkind: Topic\nmetadata: {name: t}\n"),
        ["line 2: apiVersion: is required; it is tidemark.dev/v1alpha1"]
    );
    for other in [
        "apiVersion: kafka.example.com/v1\nkind: Topic\n",
        "apiVersion: v1\nkind: ConfigMap\n",
        "a: 1\n",
    ] {
        let found = read(other, "default");
        assert_eq!(
            (found.resources, found.named.len(), found.errors.len()),
            (1, 0, 0),
            "{other}"
        );
    }
}

#[test]
fn names_become_files_and_are_held_to_the_rules_of_kubernetes() {
    for name in ["../../etc/passwd", "Orders", "a_b", "-a", "a..b", ""] {
        let text = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: '{name}'}}\nspec: {{}}\n"
        );
        assert_eq!(read(&text, "default").errors.len(), 1, "{name}");
    }
    let text =
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: a, namespace: ../b}\nspec: {}\n";
    assert_eq!(read(text, "default").errors.len(), 1);
}
