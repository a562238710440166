//! `tidemark plan --kafka` with the KafkaCluster of its Topics.
use serde_json::{Value, json};

use crate::plan_on_kafka::{Cluster, kafka_topic};
use crate::plan_rules::assert_ends;

const MIN_AGE: &str = "rules: [{topics: ['ord*'], minAge: 90d}]";
const IGNORED: &str = "readers: {whenNone: Allow, ignored: [{group: billing}]}";
const DECLARED: &str = "readers: {ignored: [{group: billing}], declared: [{name: spark, behindAtMost: 10d}]}";

fn kafka_cluster(fields: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: KafkaCluster\nmetadata: {{name: prod, namespace: kafka}}\n\
         spec: {{mode: Manage, strimzi: {{kafka: main}}, {fields}}}\n"
    )
}

fn topic(days: i64) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\n\
         spec: {{clusterRef: {{name: prod}}, deletionPolicy: Delete, config: {{retention.ms: {days}d, segment.ms: 1h}}}}\n"
    )
}

#[test]
fn its_readers_and_rules_count_for_topics_and_kafka_topics() {
    let cluster = Cluster::start();
    for manifest in [topic, kafka_topic] {
        cluster.write("old/orders.yaml", &manifest(90));
        for (fields, days, code, text) in [
            (MIN_AGE, 20, 2, "BelowMinAge"),
            ("rules: [{topics: [other], minAge: 90d}]", 20, 0, "applies safely"),
            (DECLARED, 4, 2, "spark"),
            (IGNORED, 4, 0, "90d → 4d applies"),
        ] {
            cluster.write("new/orders.yaml", &manifest(days));
            for folder in ["old", "new"] {
                cluster.write(&format!("{folder}/cluster.yaml"), &kafka_cluster(fields));
            }
            for flags in [
                "-f new --strict",
                "-f new --base old --strict",
                "-f new/orders.yaml --base old/orders.yaml --readers new/cluster.yaml",
            ] {
                let printed = assert_ends(cluster.plan(flags), code, &[text]);
                assert!(
                    !printed.contains("only with the flags") && !printed.contains("protects less"),
                    "{printed}"
                );
            }
        }
    }
    cluster.write("new/orders.yaml", &topic(20));
    let elsewhere = "readers and rules of KafkaCluster prod are not checked";
    assert_ends(cluster.plan("-f new/orders.yaml"), 0, &[elsewhere]);
    cluster.write("new/cluster.yaml", &kafka_cluster(MIN_AGE));
    let set = cluster.plan("--topic orders --set retention.ms=20d --readers new/cluster.yaml");
    assert_ends(set, 2, &["BelowMinAge"]);

    const UNUSED: &str = "not checked for Topics without spec.clusterRef";
    assert!(!assert_ends(cluster.plan("-f new"), 2, &["BelowMinAge"]).contains(UNUSED));
    cluster.write(
        "new/orders.yaml",
        &topic(20).replace("clusterRef: {name: prod}, ", ""),
    );
    assert_ends(cluster.plan("-f new"), 0, &[UNUSED]);
    assert!(!assert_ends(cluster.plan("-f new/orders.yaml"), 0, &[]).contains(UNUSED));
}

#[test]
fn an_edit_of_it_is_planned_and_warned_of_if_it_protects_less() {
    let cluster = Cluster::start();
    let plan = |before: &str, after: &str, flags: &str| {
        cluster.write("old/cluster.yaml", before);
        cluster.write("new/cluster.yaml", after);
        cluster.plan(&format!("-f new --base old {flags}"))
    };
    for folder in ["old", "new"] {
        cluster.write(&format!("{folder}/orders.yaml"), &topic(90));
    }
    let [none, min_age, ignored] = ["", MIN_AGE, IGNORED].map(kafka_cluster);
    for format in ["table", "json", "markdown", "github", "sarif", "junit"] {
        let expected = [
            "a KafkaCluster protects less",
            "KafkaCluster prod: group billing is ignored",
        ];
        assert_ends(
            plan(&none, &ignored, &format!("--strict -o {format}")),
            0,
            &expected,
        );
    }
    assert_ends(
        plan(&min_age, &none, "-v"),
        0,
        &["for ord*, minAge 90d is removed"],
    );
    let printed = assert_ends(plan(&none, &min_age, "--strict"), 0, &["minAge none → 90d"]);
    assert!(!printed.contains("protects less"), "{printed}");
    assert_ends(
        plan(&none, &min_age.replace("90d", "91d"), "-v"),
        2,
        &["BelowMinAge"],
    );
    assert_ends(plan(&min_age, &min_age, "--strict"), 0, &["nothing changes"]);
    let observing = min_age.replace("Manage", "Observe");
    assert_ends(
        plan(&none, &observing, "--strict"),
        1,
        &["has the mode Observe", "1 not checked"],
    );
    let misspelt = min_age.replace("rules", "rule");
    assert_ends(
        plan(&min_age, &misspelt, "-v"),
        1,
        &["spec.rule", "did you mean rules?"],
    );

    // The Topic is deleted under the readers of the same change.
    std::fs::remove_file(cluster.path("new/orders.yaml")).unwrap();
    assert_ends(plan(&none, &none, "-v"), 2, &["billing"]);
    assert_ends(plan(&none, &ignored, "-v"), 0, &["deletes the topic"]);
}

#[test]
fn a_topic_that_it_does_not_allow_or_whose_cluster_is_in_doubt_does_not_pass() {
    let cluster = Cluster::start();
    let of_tenant = topic(20)
        .replace("{name: orders}", "{name: orders, namespace: shop}")
        .replace("{name: prod}", "{name: prod, namespace: kafka}");
    cluster.write("new/orders.yaml", &of_tenant);
    for (fields, code, text) in [
        ("", 2, "NotAuthorized"),
        ("topicsFrom: [shop]", 0, "applies safely"),
        (
            "topicsFrom: All, topicNames: {shop: [carts]}",
            2,
            "does not give topic orders",
        ),
    ] {
        cluster.write("new/cluster.yaml", &kafka_cluster(fields));
        assert_ends(cluster.plan("-f new"), code, &[text]);
    }
    cluster.write("new/other.yaml", &kafka_cluster(MIN_AGE));
    assert_ends(
        cluster.plan("-f new"),
        1,
        &["several manifests of KafkaCluster prod"],
    );
}

#[test]
fn another_kafka_cluster_adds_its_protection_if_it_has_the_same_brokers() {
    const UNCHECKED: &str = "KafkaCluster audit are not checked for the Topics of other KafkaClusters";
    let cluster = Cluster::start();
    let (strimzi, address) = ("strimzi: {kafka: main}", "bootstrapServers: ['kafka:9092']");
    let elsewhere = "bootstrapServers: ['other:9092']";
    cluster.write("new/orders.yaml", &topic(20));
    for (ours, theirs, fields, code, is_remarked) in [
        (strimzi, strimzi, MIN_AGE, 2, false),
        (address, address, MIN_AGE, 2, false),
        (
            address,
            address,
            "rules: [{topics: [other], minAge: 90d}]",
            0,
            false,
        ),
        (address, elsewhere, MIN_AGE, 0, true),
        (address, elsewhere, IGNORED, 0, false),
    ] {
        cluster.write("new/cluster.yaml", &kafka_cluster("").replace(strimzi, ours));
        let other = kafka_cluster(fields)
            .replace(strimzi, theirs)
            .replace("prod", "audit");
        cluster.write("new/other.yaml", &other);
        let printed = assert_ends(cluster.plan("-f new --strict"), code, &[]);
        assert_eq!(printed.contains(UNCHECKED), is_remarked, "{printed}");
    }
}

#[test]
fn one_in_a_plan_of_terraform_counts_too() {
    let cluster = Cluster::start();
    let entry = |name: &str, action: &str, manifests: [String; 2], is_hidden: bool| {
        let hidden = Vec::from_iter(is_hidden.then_some("spec.rules"));
        let [before, after] = manifests.map(|body| json!({"yaml_body": body, "sensitive_fields": hidden}));
        let change = json!({"actions": [action], "before": before, "after": after});
        json!({"address": format!("kubectl_manifest.{name}"), "mode": "managed", "type": "kubectl_manifest", "change": change})
    };
    let plan = |of_cluster: Value, manifest: fn(i64) -> String| {
        let entries = [
            entry("orders", "update", [90, 20].map(manifest), false),
            of_cluster,
        ];
        let plan = json!({"format_version": "1.2", "planned_values": {}, "resource_changes": entries});
        cluster.write("plan.json", &plan.to_string());
        cluster.plan("-f plan.json --strict")
    };
    for manifest in [topic, kafka_topic] {
        for (action, fields, is_hidden, code, text) in [
            ("no-op", [MIN_AGE; 2], false, 2, "BelowMinAge"),
            ("no-op", [""; 2], false, 0, "applies safely"),
            ("no-op", [MIN_AGE; 2], true, 1, "has sensitive values"),
            ("update", [MIN_AGE, ""], false, 1, "minAge 90d is removed"),
        ] {
            let of_cluster = entry("prod", action, fields.map(kafka_cluster), is_hidden);
            assert_ends(plan(of_cluster, manifest), code, &[text]);
        }
    }
}
