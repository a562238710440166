//! What GitOps tools make of a Topic: kstatus by its own library, Argo CD by our health script.
use serde_json::{Value, json};
use tidemark_core::reason::{Progress, Reason};

use crate::support::peers;
use crate::support::process::Start;

fn ask(object: &Value, script: Option<&str>) -> (String, String) {
    let mut start = Start::new("kstatus", peers::executable("kstatus"));
    if let Some(script) = script {
        start = start.arg(peers::source(script));
    }
    let answer: Value = serde_json::from_str(&start.run_with(object.to_string().as_bytes())).expect("JSON");
    let text = |field: &str| answer[field].as_str().unwrap_or_default().to_owned();
    (text("status"), text("message"))
}

/// kstatus of an object: Current, InProgress, Failed, Terminating, …
pub fn kstatus(object: &Value) -> String {
    ask(object, None).0
}

/// Health by `deploy/argocd/health.lua`: Healthy, Progressing, Degraded, Suspended.
pub fn argocd(object: &Value) -> String {
    ask(object, Some("deploy/argocd/health.lua")).0
}

#[test]
fn argocd_shows_why_a_kafka_topic_is_held() {
    let script = "deploy/argocd/kafkatopic-health.lua";
    let read = |path: &str| std::fs::read_to_string(peers::source(path)).expect("a file of the tree");
    let map: Value = serde_saphyr::from_str(&read("deploy/argocd/argocd-cm.yaml")).expect("YAML");
    assert_eq!(
        map["data"]["resource.customizations.health.kafka.strimzi.io_KafkaTopic"],
        read(script)
    );
    let held = json!({"tidemark.dev/held": "SlowReader", "tidemark.dev/verdict": "billing is behind"});
    let paused = json!({"strimzi.io/pause-reconciliation": "true"});
    for (annotations, observed, condition, expected) in [
        (
            held,
            1,
            "ReconciliationPaused",
            ("Degraded", "held by Tidemark: billing is behind"),
        ),
        (paused, 1, "ReconciliationPaused", ("Suspended", "paused")),
        (
            json!({}),
            1,
            "Ready",
            ("Progressing", "waiting for Strimzi's Topic Operator"),
        ),
        (json!({}), 2, "Ready", ("Healthy", "done")),
    ] {
        let object = json!({"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic",
            "metadata": {"name": "orders", "generation": 2, "annotations": annotations},
            "status": {"observedGeneration": observed, "conditions": [{"type": condition, "status": "True", "message": "done"}]}});
        let (health, message) = ask(&object, Some(script));
        assert_eq!((health.as_str(), message.as_str()), expected);
    }
}

/// The script is in two files; they are the same.
#[test]
fn the_config_map_holds_the_health_script() {
    let read = |path: &str| std::fs::read_to_string(peers::source(path)).expect("a file of the tree");
    let map: Value = serde_saphyr::from_str(&read("deploy/argocd/argocd-cm.yaml")).expect("YAML");
    for kind in ["Topic", "KafkaCluster"] {
        assert_eq!(
            map["data"][format!("resource.customizations.health.tidemark.dev_{kind}")],
            read("deploy/argocd/health.lua")
        );
    }
}

#[test]
fn argocd_knows_the_mode_observe_and_kafka_clusters() {
    for (kind, ready, reason, health) in [
        ("Topic", "False", Reason::ObserveOnly, "Healthy"),
        ("Topic", "False", Reason::SlowReader, "Degraded"),
        ("KafkaCluster", "True", Reason::Healthy, "Healthy"),
        (
            "KafkaCluster",
            "Unknown",
            Reason::ClusterUnreachable,
            "Progressing",
        ),
        ("KafkaCluster", "False", Reason::NotAuthorized, "Degraded"),
    ] {
        let condition = |kind, status| json!({"type": kind, "status": status, "reason": reason.as_str()});
        let mut conditions = vec![condition("Ready", ready)];
        match reason.progress() {
            Progress::Settled => {}
            Progress::Reconciling => conditions.push(condition("Reconciling", "True")),
            Progress::Stalled => conditions.push(condition("Stalled", "True")),
        }
        let mut object = json!({
            "apiVersion": "tidemark.dev/v1alpha1", "kind": kind, "metadata": {"name": "any", "generation": 1},
            "status": {"observedGeneration": 1, "conditions": conditions},
        });
        assert_eq!(argocd(&object), health, "{object}");
        object["metadata"]["generation"] = 2.into();
        assert_eq!(argocd(&object), "Progressing", "{object}");
    }
}

/// The expressions of `deploy/flux`, by the library that Flux evaluates them with.
#[test]
fn flux_fails_on_a_held_kafka_topic() {
    let text = std::fs::read_to_string(peers::source("deploy/flux/kustomizations.yaml"))
        .expect("a file of the tree");
    let steps: Vec<Value> = text
        .split("\n---\n")
        .map(|document| serde_saphyr::from_str(document).expect("YAML"))
        .collect();
    for pair in steps.windows(2) {
        assert_eq!(pair[0]["spec"]["wait"], true);
        assert_eq!(
            pair[1]["spec"]["dependsOn"][0]["name"],
            pair[0]["metadata"]["name"]
        );
    }
    let check = &steps[2]["spec"]["healthCheckExprs"][0];
    let expressions = ["failed", "current"].map(|name| check[name].as_str().expect("text"));
    let held = json!({"tidemark.dev/held": "SlowReader", "strimzi.io/pause-reconciliation": "True"});
    let paused = json!({"strimzi.io/pause-reconciliation": "true"});
    for (annotations, condition, expected) in [
        (Some(&held), None, "Failed"),
        (Some(&held), Some(("Ready", "True")), "Failed"),
        (Some(&held), Some(("ReconciliationPaused", "True")), "Failed"),
        (Some(&paused), Some(("ReconciliationPaused", "True")), "Current"),
        // The hold has just ended.
        (None, Some(("ReconciliationPaused", "True")), "InProgress"),
        (None, Some(("Ready", "True")), "Current"),
        (None, Some(("Unmanaged", "True")), "Current"),
        (None, Some(("Ready", "False")), "Failed"),
        (None, None, "Unknown"),
    ] {
        let mut object =
            json!({"apiVersion": check["apiVersion"], "kind": check["kind"], "metadata": {"name": "orders"}});
        if let Some(annotations) = annotations {
            object["metadata"]["annotations"] = annotations.clone();
        }
        if let Some((kind, status)) = condition {
            object["status"] = json!({"conditions": [{"type": kind, "status": status}]});
        }
        let answer = Start::new("kstatus", peers::executable("kstatus"))
            .args(expressions)
            .run_with(object.to_string().as_bytes());
        let answer: Value = serde_json::from_str(&answer).expect("JSON");
        assert_eq!(answer["status"], expected, "{object}: {answer}");
    }
}
