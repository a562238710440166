use super::*;
use crate::manifest::skipped::Mentions;

const ORDERS: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec:\n  config: {retention.ms: 7d}\n";
const OPTIONS: ReadOptions<'static> = ReadOptions {
    namespace: "default",
    target: Target::Engine,
};

/// The error by which it is unknown what the text declares.
fn hiding(text: &str) -> String {
    let entries = read(text, OPTIONS);
    match &entries[0].meaning {
        Meaning::Invalid(invalid) if invalid.key.is_none() => invalid.errors[0].to_string(),
        other => panic!("{text}: {other:?}"),
    }
}

#[test]
fn what_may_be_meant_as_a_topic_hides_what_is_declared() {
    let with = |from, to| ORDERS.replace(from, to);
    let strimzi = |version: &str, kind: &str| format!("apiVersion: {version}\nkind: {kind}\n");
    for (text, error) in [
        (
            ORDERS.repeat(2),
            "line 6: apiVersion: is given in line 1 already: is a line `---` missing",
        ),
        (
            format!("kind: ConfigMap\n{ORDERS}"),
            "line 3: kind: is given in line 1 already",
        ),
        (
            format!("{ORDERS}spec: {{}}\n"),
            "line 6: spec: is given in line 4 already, and kubectl would keep only the last",
        ),
        (
            with("orders", "orders, name: clicks"),
            "line 3: metadata.name: is given twice",
        ),
        (with("orders", "null"), "line 3: metadata.name: is required"),
        (with("orders", "no"), "line 3: metadata.name: false: must be text"),
        (
            with("tidemark.dev", "tidemark.io"),
            "line 1: apiVersion: tidemark.io/v1alpha1: is not known; expected tidemark.dev/v1alpha1",
        ),
        (
            with("tidemark.dev", "tidemrak.dev"),
            "line 1: apiVersion: tidemrak.dev/v1alpha1: is not known",
        ),
        (
            with("tidemark.dev/", ""),
            "line 1: apiVersion: v1alpha1: is not known",
        ),
        (
            with("apiVersion", "apiversion"),
            "line 1: apiVersion: is required",
        ),
        (with("kind", "Kind"), "line 1: kind: is required"),
        (
            strimzi("kafka.strimzi.io/v1", "Kafkatopic"),
            "line 2: kind: Kafkatopic: is not known; expected KafkaTopic",
        ),
        (
            strimzi("strimzi.io/v1", "KafkaTopic"),
            "line 1: apiVersion: strimzi.io/v1: is not known; expected kafka.strimzi.io/v1",
        ),
        (
            "spec: {config: {}}\n".to_owned(),
            "line 1: has no apiVersion and no kind",
        ),
        (
            "kind: List\nitems: {kind: Topic}\n".to_owned(),
            "line 2: items: must be a list",
        ),
    ] {
        let found = hiding(&text);
        assert!(found.starts_with(error), "{text}: {found}");
    }
    assert!(hiding("{{- if .Values.on }}\nkind: Topic\n{{- end }}\n").contains("Helm"));
}

#[test]
fn what_is_about_topics_in_another_way_is_named_with_what_it_mentions() {
    let indented = ORDERS.replace('\n', "\n    ");
    let kafka = "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: {name: prod}\nspec: {kafka: {config: {log.retention.hours: 24, a: b}}}\n";
    for (text, reason, mentions_orders) in [
        (
            ORDERS.replace("tidemark.dev", "cluster.redpanda.com"),
            "another operator (cluster.redpanda.com)",
            true,
        ),
        (
            format!("apiVersion: v1\nkind: ConfigMap\ndata:\n  a: |\n    {indented}"),
            "inside the document",
            true,
        ),
        (
            format!("{}status:\n    {indented}", ORDERS.replace("orders", "clicks")),
            "inside the document",
            true,
        ),
        (
            kafka.to_owned(),
            "defaults for all topics (log.retention.hours: 24)",
            false,
        ),
        ("replicas: 3\n".to_owned(), "it has no kind", false),
    ] {
        let Some(Meaning::Skipped(skipped)) = read(&text, OPTIONS).pop().map(|entry| entry.meaning) else {
            panic!("{text}");
        };
        assert!(skipped.reason.contains(reason), "{skipped:?}");
        assert_eq!(
            matches!(&skipped.mentions, Mentions::Names(names) if names.contains("orders")),
            mentions_orders,
            "{text}"
        );
    }
    assert_eq!(
        read("apiVersion: kafka.strimzi.io/v1\nkind: KafkaUser\n", OPTIONS)[0].meaning,
        Meaning::Unrelated
    );
}

#[test]
fn the_target_decides_which_settings_are_valid() {
    let text = ORDERS.replace(
        "retention.ms: 7d",
        "remote.storage.enable: true, confluent.placement.constraints: ''",
    );
    let is_valid = |text: &str, target| {
        matches!(
            read(text, ReadOptions { target, ..OPTIONS })[0].meaning,
            Meaning::Topic(_)
        )
    };
    assert!(is_valid(&text, Target::Kafka) && !is_valid(&text, Target::Engine));
    assert!(is_valid(
        &format!("{text}  clusterRef: {{name: prod}}\n"),
        Target::Engine
    ));
}

#[test]
fn settings_have_the_lines_of_their_own_document() {
    let text = format!(
        "kind: A\n---\n{ORDERS}  partitionConfig:\n  - {{partition: 0, config: {{segment.ms: 1h, retention.ms: 1d}}}}\n"
    );
    let lines = read(&text, OPTIONS).remove(1).setting_lines;
    assert_eq!(
        Vec::from_iter(lines),
        [("retention.ms".to_owned(), 7), ("segment.ms".to_owned(), 9)]
    );
}

#[test]
fn no_half_of_a_manifest_is_valid_wherever_a_separator_cuts_it() {
    let spec = "spec:\n  partitions: 2\n  config:\n    cleanup.policy: compact\n    retention.ms: -1\n  replicas: 1\n";
    let whole = |head: &str| format!("{head}\nmetadata:\n  name: orders\n{spec}");
    let topic = whole("apiVersion: tidemark.dev/v1alpha1\nkind: Topic");
    let list = format!(
        "kind: List\nitems:\n- {}\n",
        topic.trim_end().replace('\n', "\n  ")
    );
    let kafka_topic = whole("apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic");
    let valid = |text: &str| {
        let entries = read(text, OPTIONS).into_iter();
        entries
            .filter(|entry| matches!(entry.meaning, Meaning::Topic(_) | Meaning::KafkaTopic(_)))
            .count()
    };
    for text in [topic, kafka_topic, list] {
        assert_eq!(valid(&text), 1, "{text}");
        for (end, _) in text.trim_end().match_indices('\n') {
            let (first, second) = text.split_at(end + 1);
            for separator in ["---\n", "---\n# more\n---\n\n"] {
                let cut = format!("{first}{separator}{second}");
                assert_eq!(valid(&cut), 0, "{cut}");
                assert_eq!(valid(&format!("{ORDERS}---\n{cut}---\n{ORDERS}")), 2, "{cut}");
            }
        }
    }
}

#[test]
fn a_whole_manifest_stays_valid_before_other_documents() {
    let indented = format!("  {}", ORDERS.replace('\n', "\n  "));
    for next in [
        "",
        "# nothing\n",
        "kind: ConfigMap\n",
        "apiVersion: v1\nkind: [\n",
        &indented,
    ] {
        let entries = read(&format!("{ORDERS}---\n{next}"), OPTIONS);
        assert!(matches!(entries[0].meaning, Meaning::Topic(_)), "{next}");
    }
}
