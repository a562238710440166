//! Trim and `maxAge` as annotations of a KafkaTopic.
use serde_json::{Value, json};

use super::{DAY, MONTH, annotated, apply, behind, dry_run, events, retaining, retention, until_cluster};
use crate::running::{self, Operator, TIMEOUT};
use crate::support::operator::strimzi::Strimzi;
use crate::support::tidemark::tidemark;
use crate::support::wait::{eventually, until};

const TOPIC: &str = "trimmed";
const TRIM: &str = "tidemark.dev/trim-older-than";
const MAX_AGE: &str = "tidemark.dev/max-age";

fn until_status(strimzi: &Strimzi, annotation: &str, reason: Option<&str>) {
    eventually(&format!("{annotation} to be {reason:?}"), TIMEOUT, || {
        let annotations = strimzi.kafka_topic(TOPIC)["metadata"]["annotations"].clone();
        let status = annotations[format!("tidemark.dev/{annotation}")].as_str();
        let is_it = status.and_then(|status| status.split(':').next()) == reason;
        is_it.then_some(()).ok_or(annotations.to_string())
    });
}

/// Waits until trim keeps records for a reader, and says or does not say that a group is gone.
fn until_kept(strimzi: &Strimzi, is_gone: bool) {
    eventually(&format!("a group to be gone: {is_gone}"), TIMEOUT, || {
        let status =
            strimzi.kafka_topic(TOPIC)["metadata"]["annotations"]["tidemark.dev/trim-status"].to_string();
        let is_it = status.contains("KeptForReader") && status.contains("are gone") == is_gone;
        is_it.then_some(()).ok_or(status)
    });
}

/// What `tidemark plan` prints of a manifest, and its exit code.
fn plan(strimzi: &Strimzi, manifest: &Value) -> (Option<i32>, String) {
    let file = strimzi.kube.home().join("trimmed.json");
    std::fs::write(&file, manifest.to_string()).unwrap();
    let output = tidemark(["plan", "--kafka", strimzi.kafka.bootstrap(), "-f"])
        .arg(&file)
        .output();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (
        output.status.code(),
        printed.split_whitespace().collect::<Vec<_>>().join(" "),
    )
}

/// The KafkaCluster has the mode Observe; `manage` changes that.
pub fn annotations_trim_and_check(strimzi: &Strimzi, operator: &mut Operator, manage: impl FnOnce()) {
    for topic in [TOPIC, "ledger"] {
        behind(strimzi, topic);
        // Before the topic is watched, so that the group counts as expired when it is gone.
        strimzi.commit("nightly", topic, 3);
    }
    let plain = annotated(retaining(TOPIC, MONTH), "tidemark.dev/readers", "headroom: 1s");
    apply(strimzi, &plain);
    a_min_age_that_an_earlier_leader_has_stored_is_missed(strimzi);
    for (name, value, words) in [
        (TRIM, "30d", "must be below retention.ms"),
        (TRIM, "soon", TRIM),
        (MAX_AGE, "0", MAX_AGE),
        ("tidemark.dev/trim-olderthan", "1d", "did you mean"),
    ] {
        // The webhook is not asked about an edit of annotations that it does not know.
        let manifest = annotated(
            annotated(plain.clone(), name, value),
            "tidemark.dev/accept-loss",
            "deletion",
        );
        let denial = dry_run(strimzi, &manifest).unwrap_err();
        assert!(denial.contains(words), "{denial}");
        let (code, printed) = plan(strimzi, &manifest);
        assert!(code != Some(0) && printed.contains(words), "{printed}");
    }

    let trimming = annotated(annotated(plain.clone(), TRIM, "1d"), MAX_AGE, "20d");
    let (_, warnings) = dry_run(strimzi, &trimming).unwrap();
    let (code, printed) = plan(strimzi, &trimming);
    for words in ["billing", "maxAge is 20d"] {
        assert!(
            warnings.contains(words) && printed.contains(words),
            "{warnings}\n{printed}"
        );
    }
    assert_eq!(code, Some(2), "{printed}");
    apply(strimzi, &trimming);
    until_status(strimzi, "trim-status", Some("ObserveOnly"));
    until_status(strimzi, "max-age-status", Some("WorstCaseExceedsMaxAge"));
    assert_eq!(strimzi.log_start(TOPIC), 0);

    manage();
    until("what is read to be trimmed", TIMEOUT, || {
        strimzi.log_start(TOPIC) == 3
    });
    until_status(strimzi, "trim-status", Some("KeptForReader"));
    assert!(events(strimzi, TOPIC, "KeptForReader")[0].contains("billing"));
    assert_eq!(strimzi.settings(TOPIC), Some(retention(30 * DAY)));

    records_that_only_memory_keeps_are_named(strimzi);
    move_with_a_restart(strimzi, operator, &trimming);
    // At the end of the log it would count as having skipped, so it first comes back where it stood.
    until_kept(strimzi, true);
    strimzi.commit("nightly", TOPIC, 3);
    until_kept(strimzi, false);
    strimzi.commit("nightly", TOPIC, 10);

    apply(strimzi, &annotated(trimming.clone(), super::PAUSE, "true"));
    until_status(strimzi, "trim-status", Some("Paused"));
    strimzi.commit("billing", TOPIC, 10);
    assert_eq!(strimzi.log_start(TOPIC), 3);
    an_unreadable_memory_blocks_until_it_is_removed(strimzi, &trimming);
    until("all to be trimmed", TIMEOUT, || strimzi.log_start(TOPIC) == 10);

    let status = json!({"status": {"topicId": "AAAAAAAAAAAAAAAAAAAAAQ"}}).to_string();
    strimzi
        .kubectl(&[
            "patch",
            "kafkatopic",
            TOPIC,
            "--subresource=status",
            "--type=merge",
            "-p",
            &status,
        ])
        .run();
    until_status(strimzi, "trim-status", Some("IdentityMismatch"));

    apply(strimzi, &plain);
    until_status(strimzi, "trim-status", None);
    until_status(strimzi, "max-age-status", None);
}

fn a_min_age_that_an_earlier_leader_has_stored_is_missed(strimzi: &Strimzi) {
    let stored = format!("tidemark.dev/remembered={}", json!({"minAgeMs": 3 * DAY}));
    strimzi
        .kubectl(&["annotate", "--overwrite", "kafkatopic", TOPIC, &stored])
        .run();
    let events = strimzi.kubectl(&["get", "events", "--field-selector=reason=MinAgeWeakened"]);
    until("the event MinAgeWeakened", TIMEOUT, || {
        events.run().contains("minAge 3d is removed")
    });
}

/// Every group has read all of the paused topic, which `trimming` resumes.
fn an_unreadable_memory_blocks_until_it_is_removed(strimzi: &Strimzi, trimming: &Value) {
    let annotate = |edit: &str| {
        strimzi
            .kubectl(&["annotate", "--overwrite", "kafkatopic", TOPIC, edit])
            .run()
    };
    annotate("tidemark.dev/remembered={");
    until_status(strimzi, "trim-status", Some("ReadersIncomplete"));
    apply(strimzi, trimming);
    for (days, is_held) in [(2, true), (40, false)] {
        let mut edited = trimming.clone();
        edited["spec"]["config"]["retention.ms"] = json!(days * DAY);
        let (stored, warnings) = dry_run(strimzi, &edited).unwrap();
        assert_eq!(
            stored["metadata"]["annotations"][super::HELD].is_string(),
            is_held,
            "{warnings}"
        );
        assert!(!is_held || warnings.contains("then remove it"), "{warnings}");
    }
    let denial = strimzi
        .kubectl(&["delete", "--dry-run=server", "kafkatopic", TOPIC])
        .output();
    assert!(super::stderr(&denial).contains("then remove it"), "{denial:?}");
    assert_eq!(strimzi.log_start(TOPIC), 3);
    annotate("tidemark.dev/remembered-");
}

/// Leaves the Topic `ledger`, with trim and `maxAge`.
fn records_that_only_memory_keeps_are_named(strimzi: &Strimzi) {
    let spec = "{clusterRef: {name: prod}, config: {retention.ms: 30d}, trim: {olderThan: 1d}, maxAge: 90d, readers: {headroom: 1s}}";
    running::apply(&strimzi.kube, "ledger", spec);
    until("the Topic to be trimmed", TIMEOUT, || {
        strimzi.log_start("ledger") == 3
    });
    let delete = [
        "--bootstrap-server",
        strimzi.kafka.bootstrap(),
        "--delete",
        "--group",
        "nightly",
    ];
    strimzi.kafka.tool(
        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
        delete,
    );
    eventually("both statuses to name the group", TIMEOUT, || {
        let statuses = [
            strimzi.kafka_topic(TOPIC)["metadata"]["annotations"]["tidemark.dev/trim-status"].to_string(),
            running::topic(&strimzi.kube, "ledger")["status"]["conditions"].to_string(),
        ];
        let is_named = statuses
            .iter()
            .all(|status| status.contains("group nightly are gone, and only this resource"));
        is_named.then_some(()).ok_or(statuses.join("\n"))
    });
    only_the_gone_group_holds_a_lowering(strimzi);
}

/// Moves the KafkaTopic as Strimzi's manual says. Its successor has no annotation of ours.
fn move_with_a_restart(strimzi: &Strimzi, operator: &mut Operator, trimming: &Value) {
    until_cluster(strimzi, "", &format!("\"{TOPIC}\":{{"));
    apply(
        strimzi,
        &annotated(trimming.clone(), "strimzi.io/managed", "false"),
    );
    until_status(strimzi, "trim-status", None);
    strimzi
        .kubectl(&["delete", "kafkatopic", TOPIC, "--wait=false"])
        .run();
    strimzi.reconcile();
    operator.stop();
    operator.start_again();
    eventually("the webhook to reach the cluster", TIMEOUT, || {
        let (stored, warnings) = dry_run(strimzi, trimming)?;
        stored["metadata"]["annotations"][super::HELD]
            .is_null()
            .then_some(())
            .ok_or(warnings)
    });
    only_the_gone_group_holds_a_lowering(strimzi);
    apply(strimzi, trimming);
    until("the successor to store the group", TIMEOUT, || {
        strimzi.kafka_topic(TOPIC)["metadata"]["annotations"]["tidemark.dev/remembered"]
            .to_string()
            .contains("nightly")
    });
}

fn only_the_gone_group_holds_a_lowering(strimzi: &Strimzi) {
    let lowered = retaining(TOPIC, 2 * DAY);
    for (ignored, is_held) in [
        ("{group: billing}", true),
        ("{group: billing}, {group: nightly}", false),
    ] {
        let readers = format!("{{whenNone: Allow, ignored: [{ignored}]}}");
        let (stored, _) = dry_run(
            strimzi,
            &annotated(lowered.clone(), "tidemark.dev/readers", &readers),
        )
        .unwrap();
        let annotations = &stored["metadata"]["annotations"];
        assert_eq!(annotations[super::HELD].is_string(), is_held, "{annotations}");
        assert_eq!(
            annotations.to_string().contains("gone, last seen"),
            is_held,
            "{annotations}"
        );
    }
}
