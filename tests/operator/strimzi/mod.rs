//! The guard on Strimzi's KafkaTopics, installed by the chart, on a real API server and a real broker.
use std::process::Output;

use serde_json::{Value, json};
use tidemark_core::settings::Overrides;

use crate::running::{NAMESPACE, TIMEOUT, condition};
use crate::support::operator::strimzi::{Strimzi, kafka_topic};
use crate::support::wait::eventually;

mod as_run;
mod gitops;
mod holds;
mod outages;
mod rollback;
mod same_as_plan;
mod tenants;
mod trim;

const MONTH: i64 = 30 * DAY;
const DAY: i64 = 86_400_000;
const PAUSE: &str = "strimzi.io/pause-reconciliation";
const HELD: &str = "tidemark.dev/held";

fn retaining(name: &str, retention_ms: i64) -> Value {
    kafka_topic(name, &json!({"retention.ms": retention_ms}), &json!({}))
}

fn annotated(mut manifest: Value, name: &str, value: &str) -> Value {
    manifest["metadata"]["annotations"][name] = json!(value);
    manifest
}

fn retention(retention_ms: i64) -> Overrides {
    [("retention.ms".to_owned(), retention_ms.to_string())].into()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs kubectl until an operator has answered; also until Kafka has, if it `is_reachable`.
#[track_caller]
pub fn answered(strimzi: &Strimzi, args: &[&str], input: &Value, is_reachable: bool) -> Output {
    eventually("an answer of the webhook", TIMEOUT, || {
        let output = strimzi.kubectl(args).output_with(input.to_string().as_bytes());
        let text = stderr(&output);
        let is_unanswered = text.contains("failed calling webhook") || text.contains("try again");
        let is_unchecked = text.contains("cannot be checked") || text.contains("live topic was not checked");
        if is_unanswered || (is_reachable && is_unchecked) {
            return Err(text);
        }
        Ok(output)
    })
}

/// What a server-side apply would store, with its warnings; or why it is denied.
#[track_caller]
fn dry_run(strimzi: &Strimzi, manifest: &Value) -> Result<(Value, String), String> {
    let args = [
        "apply",
        "--server-side",
        "--dry-run=server",
        "-o",
        "json",
        "-f",
        "-",
    ];
    let output = answered(strimzi, &args, manifest, true);
    let stored = serde_json::from_slice(&output.stdout).map_err(|_| stderr(&output))?;
    Ok((stored, stderr(&output)))
}

#[track_caller]
fn apply(strimzi: &Strimzi, manifest: &Value) {
    let output = answered(strimzi, &["apply", "--server-side", "-f", "-"], manifest, false);
    assert!(output.status.success(), "{}", stderr(&output));
}

/// Applies a manifest that is stored as it is.
#[track_caller]
fn passes(strimzi: &Strimzi, manifest: &Value) {
    let (stored, warnings) = dry_run(strimzi, manifest).unwrap();
    let annotations = |object: &Value| {
        let mut all = object["metadata"]["annotations"]
            .as_object()
            .cloned()
            .unwrap_or_default();
        // The leader writes this one, and not the webhook.
        all.remove("tidemark.dev/remembered");
        all
    };
    assert_eq!(annotations(&stored), annotations(manifest), "{warnings}");
    apply(strimzi, manifest);
    until_held(strimzi, manifest["metadata"]["name"].as_str().unwrap(), None);
}

/// Waits until a KafkaTopic is held for this reason, or is not held.
#[track_caller]
fn until_held(strimzi: &Strimzi, name: &str, reason: Option<&str>) -> Value {
    eventually(&format!("{name} to be held for {reason:?}"), TIMEOUT, || {
        let object = strimzi.kafka_topic(name);
        let annotations = object["metadata"]["annotations"].clone();
        (annotations[HELD].as_str() == reason)
            .then_some(object)
            .ok_or(annotations)
    })
}

/// Waits until the status of the KafkaCluster has this `Ready` and this text.
#[track_caller]
pub fn until_cluster(strimzi: &Strimzi, ready: &str, text: &str) {
    let get = strimzi
        .kube
        .kubectl(["-n", NAMESPACE, "get", "kafkacluster", "prod", "-o", "json"]);
    eventually(
        &format!("the KafkaCluster to be {ready} with '{text}'"),
        TIMEOUT,
        || {
            let cluster: Value = serde_json::from_str(&get.run()).unwrap();
            let status = cluster["status"].to_string();
            (condition(&cluster, "Ready").starts_with(ready) && status.contains(text))
                .then_some(())
                .ok_or(status)
        },
    );
}

/// A topic that keeps ten old records for a month, and the group `billing` at offset 3.
fn behind(strimzi: &Strimzi, topic: &str) {
    strimzi.set_topic(topic, &retention(MONTH));
    strimzi.fill(topic);
    strimzi.commit("billing", topic, 3);
}

/// The notes of the events with this reason, once there is one.
#[track_caller]
fn events(strimzi: &Strimzi, name: &str, reason: &str) -> Vec<String> {
    let selector =
        format!("--field-selector=involvedObject.kind=KafkaTopic,involvedObject.name={name},reason={reason}");
    let notes = r#"jsonpath={range .items[*]}{.message}{.series.count}{"\n"}{end}"#;
    eventually(&format!("the event {reason} of {name}"), TIMEOUT, || {
        let notes = strimzi.kubectl(&["get", "events", &selector, "-o", notes]).run();
        let notes: Vec<String> = notes.lines().map(str::to_owned).collect();
        (!notes.is_empty()).then_some(notes).ok_or("none")
    })
}

pub fn patch_cluster(strimzi: &Strimzi, spec: &Value) {
    let patch = json!({"spec": spec}).to_string();
    strimzi
        .kube
        .kubectl([
            "-n",
            NAMESPACE,
            "patch",
            "kafkacluster",
            "prod",
            "--type=merge",
            "-p",
            &patch,
        ])
        .run();
}
