//! What is held, denied and let through.
use serde_json::{Value, json};

use super::{
    DAY, HELD, MONTH, PAUSE, annotated, answered, apply, behind, dry_run, events, gitops, passes,
    patch_cluster, retaining, retention, same_as_plan, stderr, until_cluster, until_held,
};
use crate::alerts::{KAFKA_CLUSTER, panel_queries, table_query};
use crate::running::{Operator, TIMEOUT, ready};
use crate::scraped::{Scraped, each_gives_series};
use crate::support::documentation::steps;
use crate::support::operator::strimzi::{Strimzi, kafka_topic};
use crate::support::ports::free_port;
use crate::support::tidemark::{binary, request};
use crate::support::wait::{eventually, until};

const LAG: &str =
    r#"tidemark_reader_lag_records{cluster="tidemark/prod",topic="orders",partition="0",reader="billing""#;

#[test]
fn a_change_waits_for_its_reader_and_a_deletion_is_denied() {
    let strimzi = &Strimzi::start();
    let [_install, dry_run_of_a_lowering, status, list_holds, _end_a_hold] = steps("how-to/strimzi.md");
    std::os::unix::fs::symlink(binary(), strimzi.kube.home().join("kubectl-tidemark")).unwrap();
    let (port, api) = (free_port(), format!("127.0.0.1:{}", free_port()));
    let mut operator = strimzi.operator("operator", port, &["--read-api", &api]);
    strimzi.route_to(port);
    until_cluster(strimzi, "True/Healthy", "");

    passes(strimzi, &retaining("orders", MONTH));
    strimzi.reconcile();
    behind(strimzi, "orders");
    strimzi.commit("console-consumer-4711", "orders", 0);
    passes(strimzi, &retaining("orders", 20 * DAY));
    strimzi.reconcile();
    assert_eq!(strimzi.settings("orders"), Some(retention(20 * DAY)));
    // A hold replaces the admitted spec, so a whole poll has to see that first.
    for offset in [2, 3] {
        strimzi.commit("billing", "orders", offset);
        until("a poll", TIMEOUT, || operator.metric(LAG) == (10 - offset) as f64);
    }

    let shown = stderr(&strimzi.shell(&dry_run_of_a_lowering).output());
    assert!(shown.contains("billing") && shown.contains("held: "), "{shown}");
    a_lowering_is_held(strimzi, &status);
    the_topic_is_reported(&operator, &api);
    let listed: Value =
        serde_json::from_str(&strimzi.shell(&format!("{} -o json", status.trim())).run()).unwrap();
    assert_eq!(listed["kafkaTopics"][0]["reason"], "SlowReader", "{listed}");
    let named = |names: &str| strimzi.shell(&format!("{} {names}", status.trim()));
    assert!(named("orders 'ord*'").run().contains("held"));
    let unmatched = stderr(&named("orders order").output());
    assert!(unmatched.contains("there is no Topic order;"), "{unmatched}");
    let [who_blocks] = steps("how-to/gitops.md#health-checks");
    let shown = strimzi.shell(&who_blocks).run();
    assert!(
        shown.contains("billing") && shown.contains("guards 1 KafkaTopic"),
        "{shown}"
    );
    a_hold_is_stable(strimzi);
    deletions_are_denied(strimzi);
    strimzi.commit("billing", "orders", 10);
    assert!(until_held(strimzi, "orders", None)["metadata"]["annotations"][PAUSE].is_null());
    strimzi.reconcile();
    assert_eq!(strimzi.settings("orders"), Some(retention(DAY)));
    assert_eq!(events(strimzi, "orders", "Resumed").len(), 1);
    assert!(
        answered(
            strimzi,
            &["delete", "kafkatopic", "orders", "--wait=false"],
            &Value::Null,
            true
        )
        .status
        .success()
    );
    strimzi.reconcile();
    assert_eq!(strimzi.settings("orders"), None);

    a_look_does_not_release_a_denied_deletion(strimzi);
    other_ways_to_lower_are_held(strimzi);
    annotations_steer_the_guard(strimzi);
    other_effects(strimzi);
    let _garbage_collector = gitops::begin_to_delete_the_application(strimzi);
    same_as_plan::compare(strimzi);
    a_lowering_around_the_guard_is_reported(strimzi);
    super::trim::annotations_trim_and_check(strimzi, &mut operator, || {
        patch_cluster(strimzi, &json!({"mode": "Manage"}))
    });
    a_topic_of_ours_is_a_conflict(strimzi);

    apply(strimzi, &retaining("clicks", DAY));
    until_held(strimzi, "clicks", Some("SlowReader"));
    every_panel_has_data(strimzi, &operator);
    gitops::the_guard_outlasts_what_needs_it(strimzi, &mut operator);
    strimzi
        .shell("helm uninstall tidemark -n tidemark --no-hooks")
        .run();
    let listed = strimzi.shell(&list_holds).run();
    assert!(
        listed.contains("clicks: ") && listed.contains("group billing"),
        "{listed}"
    );
    strimzi.reconcile();
    assert_eq!(strimzi.settings("clicks"), Some(retention(MONTH)));
}

fn a_lowering_is_held(strimzi: &Strimzi, status: &str) {
    let (_, warnings) = dry_run(strimzi, &retaining("orders", DAY)).unwrap();
    assert!(
        warnings.contains("billing") && warnings.contains("held: "),
        "{warnings}"
    );
    assert!(strimzi.kafka_topic("orders")["metadata"]["annotations"][HELD].is_null());
    apply(strimzi, &retaining("orders", DAY));
    until_held(strimzi, "orders", Some("SlowReader"));
    strimzi.reconcile();
    assert_eq!(strimzi.settings("orders"), Some(retention(20 * DAY)));
    until("the event", TIMEOUT, || {
        events(strimzi, "orders", "Held")
            .concat()
            .contains("group billing")
    });
    for shown in [
        strimzi.kubectl(&["describe", "kafkatopic", "orders"]).run(),
        strimzi.shell(status).run(),
    ] {
        let words = shown.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in [
            "SlowReader",
            "blocked: group billing ",
            "7 unread records on partition 0",
        ] {
            assert!(words.contains(part), "{part}: {shown}");
        }
        assert!(!shown.contains("group console-consumer"), "{shown}");
    }
}

fn the_topic_is_reported(operator: &Operator, api: &str) {
    until("the lag in the metrics", TIMEOUT, || operator.metric(LAG) == 7.0);
    let held =
        r#"tidemark_kafka_topic_held{cluster="tidemark/prod",topic="orders",kafka_topic="kafka/orders""#;
    until("the hold in the metrics", TIMEOUT, || {
        operator.metric(held) == 1.0
    });
    // The lowering to twenty days was admitted.
    let outside = r#"tidemark_retention_lowered_outside_total{cluster="tidemark/prod",topic="orders"}"#;
    assert_eq!(operator.metric(outside), 0.0);
    for path in ["/api/v1/storages", "/api/clusters/tidemark/prod/v1/overview"] {
        eventually(path, TIMEOUT, || {
            let body = request(api, "GET", path, None, None)
                .map_err(|error| error.to_string())?
                .body;
            body.contains("\"orders\"").then_some(()).ok_or(body)
        });
    }
}

fn a_hold_is_stable(strimzi: &Strimzi) {
    let manifest = retaining("orders", DAY);
    for _ in 0..2 {
        apply(strimzi, &manifest);
        // The leader may renew the figures between the two reads of a diff.
        eventually("no diff", TIMEOUT, || {
            let diff = strimzi
                .kubectl(&["diff", "--server-side", "-f", "-"])
                .output_with(manifest.to_string().as_bytes());
            diff.status
                .success()
                .then_some(())
                .ok_or_else(|| format!("{diff:?}"))
        });
    }
    let unpause = [
        "annotate",
        "kafkatopic",
        "orders",
        &format!("{PAUSE}-"),
        "-o",
        "json",
    ];
    let stored: Value =
        serde_json::from_slice(&answered(strimzi, &unpause, &Value::Null, false).stdout).unwrap();
    assert_eq!(stored["metadata"]["annotations"][PAUSE], "True");
    until_held(strimzi, "orders", Some("SlowReader"));
}

fn deletions_are_denied(strimzi: &Strimzi) {
    let collection = "--raw=/apis/kafka.strimzi.io/v1/namespaces/kafka/kafkatopics";
    let controller = [
        "--as=system:serviceaccount:kube-system:namespace-controller",
        "--as-group=system:masters",
    ];
    for args in [
        &["delete", "kafkatopic", "orders", "--wait=false"][..],
        &["delete", collection],
        &["delete", collection, controller[0], controller[1]],
        &["delete", "namespace", "kafka", "--wait=false"],
    ] {
        let denial = stderr(&answered(strimzi, args, &Value::Null, true));
        assert!(
            denial.contains("denied the request") && denial.contains("group billing"),
            "{args:?}: {denial}"
        );
    }
    strimzi.reconcile();
    assert!(strimzi.settings("orders").is_some());
}

/// The manifest with the annotation that a denial names.
fn as_advised(manifest: Value, denial: &str) -> Value {
    let advice = regex::Regex::new(r#"annotate the KafkaTopic with (\S+?)="([^"]+)""#).unwrap();
    let advice = advice.captures(denial).unwrap_or_else(|| panic!("{denial}"));
    annotated(manifest, &advice[1], &advice[2])
}

/// The advice of the denial does.
fn a_look_does_not_release_a_denied_deletion(strimzi: &Strimzi) {
    let manifest = retaining("lake", MONTH);
    passes(strimzi, &manifest);
    strimzi.reconcile();
    strimzi.fill("lake");
    let delete = || {
        answered(
            strimzi,
            &["delete", "kafkatopic", "lake", "--wait=false"],
            &Value::Null,
            true,
        )
    };
    assert!(stderr(&delete()).contains("NoReadersKnown"));
    until("the record of the denial", TIMEOUT, || {
        strimzi.kafka_topic("lake")["metadata"]["annotations"]
            .to_string()
            .contains("NoReadersKnown")
    });
    strimzi.commit("debug", "lake", 10);
    let denial = stderr(&delete());
    assert!(denial.contains("may not be a lasting reader"), "{denial}");

    apply(strimzi, &as_advised(manifest, &denial));
    assert!(delete().status.success());
    strimzi.reconcile();
}

fn other_ways_to_lower_are_held(strimzi: &Strimzi) {
    behind(strimzi, "clicks");
    let held = |manifest: &Value| {
        apply(strimzi, manifest);
        until_held(strimzi, "clicks", Some("SlowReader"));
        strimzi.reconcile();
        assert_eq!(strimzi.settings("clicks"), Some(retention(MONTH)));
    };
    // A new KafkaTopic over an existing topic. A safe edit ends its hold.
    held(&retaining("clicks", DAY));
    passes(strimzi, &retaining("clicks", MONTH));

    // A removed key, under a default that is lower than the age of the records.
    let default = [
        "--alter",
        "--entity-type",
        "brokers",
        "--entity-default",
        "--add-config",
        "log.retention.ms=86400000",
    ];
    strimzi.kafka.configs(default);
    let bare = kafka_topic("clicks", &json!({}), &json!({}));
    until("the default to be in force", TIMEOUT, || {
        dry_run(strimzi, &bare).unwrap().1.contains("held: ")
    });
    held(&bare);

    // A user's pause takes the place of a hold. It stays when the reader catches up, and its end is checked.
    passes(strimzi, &annotated(retaining("clicks", DAY), PAUSE, "true"));
    strimzi.commit("billing", "clicks", 10);
    behind(strimzi, "views");
    apply(strimzi, &retaining("views", DAY));
    until_held(strimzi, "views", Some("SlowReader"));
    strimzi.commit("billing", "views", 10);
    until_held(strimzi, "views", None);
    assert_eq!(
        strimzi.kafka_topic("clicks")["metadata"]["annotations"][PAUSE],
        "true"
    );
    strimzi.commit("billing", "clicks", 3);
    held(&retaining("clicks", DAY));
    passes(strimzi, &retaining("clicks", MONTH));
}

fn annotations_steer_the_guard(strimzi: &Strimzi) {
    let is_held =
        |manifest: &Value| dry_run(strimzi, manifest).unwrap().0["metadata"]["annotations"][HELD].is_string();
    let with = |retention_ms, name, value| annotated(retaining("clicks", retention_ms), name, value);
    let (readers, waiver) = ("tidemark.dev/readers", "tidemark.dev/accept-loss");
    assert!(!is_held(&with(
        DAY,
        readers,
        "ignored: [{group: billing}]\nwhenNone: Allow"
    )));
    assert!(!is_held(&with(DAY, "strimzi.io/managed", "false")));
    assert!(!is_held(&with(DAY, waiver, "retention.ms=86400000")));
    assert!(is_held(&with(DAY - 1, waiver, "retention.ms=86400000")));
    assert!(is_held(&with(DAY, waiver, "deletion")));
    let denial = dry_run(strimzi, &with(MONTH, readers, "required: [billing]\nheadrom: 1h")).unwrap_err();
    assert!(
        denial.contains("line 2") && denial.contains("headroom"),
        "{denial}"
    );

    let mut of_another_kafka = retaining("clicks", DAY);
    of_another_kafka["metadata"]["labels"]["strimzi.io/cluster"] = json!("test");
    assert!(!is_held(&of_another_kafka));

    let delete = ["delete", "kafkatopic", "clicks", "--dry-run=server"];
    for (value, is_allowed) in [("deletion", true), ("retention.ms=2592000000", false)] {
        passes(strimzi, &with(MONTH, waiver, value));
        assert_eq!(
            answered(strimzi, &delete, &Value::Null, true).status.success(),
            is_allowed,
            "{value}"
        );
    }

    // Settings that have been in force spend their acceptance.
    passes(strimzi, &with(MONTH, waiver, "retention.ms=2592000000"));
    strimzi.reconcile();
    until("the acceptance to be spent", TIMEOUT, || {
        let remembered = &strimzi.kafka_topic("clicks")["metadata"]["annotations"]["tidemark.dev/remembered"];
        remembered.to_string().contains("retention.ms=2592000000")
    });
    passes(strimzi, &retaining("clicks", MONTH));
}

fn other_effects(strimzi: &Strimzi) {
    for (effect, expected) in [("Deny", "denied"), ("Warn", "warned"), ("Hold", "held")] {
        patch_cluster(strimzi, &json!({"strimzi": {"effect": effect}}));
        eventually(effect, TIMEOUT, || {
            let (found, text) = match dry_run(strimzi, &retaining("clicks", DAY)) {
                Err(denial) => ("denied", denial),
                Ok((stored, warnings)) if stored["metadata"]["annotations"][HELD].is_null() => {
                    ("warned", warnings)
                }
                Ok((_, warnings)) => ("held", warnings),
            };
            (found == expected && text.contains("billing"))
                .then_some(())
                .ok_or(text)
        });
    }
    patch_cluster(strimzi, &json!({"strimzi": {"effect": "Deny"}}));
    let denial = eventually("a denial", TIMEOUT, || {
        dry_run(strimzi, &retaining("clicks", DAY)).err().ok_or("none")
    });
    dry_run(strimzi, &as_advised(retaining("clicks", DAY), &denial)).unwrap();
    patch_cluster(strimzi, &json!({"strimzi": {"effect": "Hold"}}));
    eventually("a hold", TIMEOUT, || dry_run(strimzi, &retaining("clicks", DAY)));
}

fn a_lowering_around_the_guard_is_reported(strimzi: &Strimzi) {
    strimzi.set_topic("clicks", &retention(DAY));
    assert!(events(strimzi, "clicks", "LoweredBehindReader")[0].contains("billing"));
    assert!(events(strimzi, "clicks", "HeadroomLow")[0].contains("billing"));
    assert_eq!(strimzi.settings("clicks"), Some(retention(DAY)));
    strimzi.reconcile();
}

/// Strimzi's namespace is not one whose Topics the operator keeps.
fn a_topic_of_ours_is_a_conflict(strimzi: &Strimzi) {
    crate::running::apply(&strimzi.kube, "clicks", "{clusterRef: {name: prod}}");
    let conflict = ready(&strimzi.kube, "clicks", "False/Conflict").to_string();
    assert!(conflict.contains("KafkaTopic kafka/clicks"), "{conflict}");
}

/// A Topic is blocked, a KafkaTopic is held, a topic is trimmed, and a reader has lost records.
fn every_panel_has_data(strimzi: &Strimzi, operator: &Operator) {
    behind(strimzi, "visits");
    let spec = "{clusterRef: {name: prod}, config: {retention.ms: 1d}}";
    crate::running::apply(&strimzi.kube, "visits", spec);
    // The counter of trimmed records begins anew with each process.
    for group in ["billing", "nightly"] {
        strimzi.commit(group, "ledger", 5);
    }
    until("a further trim", TIMEOUT, || strimzi.log_start("ledger") == 5);
    // Below what trim has deleted.
    strimzi.commit("late", "ledger", 1);
    until("the series", TIMEOUT, || {
        [
            r#"tidemark_operator_topic_not_ready{topic_namespace="tidemark",name="visits",reason="SlowReader"}"#,
            r#"tidemark_kafka_topic_held{cluster="tidemark/prod",topic="clicks""#,
            r#"tidemark_trimmed_records_total{cluster="tidemark/prod",topic="ledger""#,
            r#"tidemark_reader_lost_records_total{cluster="tidemark/prod",topic="ledger",reader="late""#,
        ]
        .iter()
        .all(|series| operator.metric(series) > 0.0)
    });
    let mut queries = panel_queries(KAFKA_CLUSTER);
    for (kind, namespace, name) in [("Topic", "tidemark", "visits"), ("KafkaTopic", "kafka", "clicks")] {
        let mut row = "vector(1)".to_owned();
        for (label, value) in [
            ("kind", kind),
            ("topic_namespace", namespace),
            ("name", name),
            ("reason", "SlowReader"),
        ] {
            row = format!(r#"label_replace({row}, "{label}", "{value}", "", "")"#);
        }
        queries.push(format!("({}) and {row}", table_query()));
    }
    each_gives_series(
        &[(
            "tidemark-operator",
            &Scraped::read(&operator.get("/metrics").body),
        )],
        &queries,
    );
}
