//! Keys of `config` that are not topic settings: refused when they are new, kept when they are stored.
use serde_json::{Value, json};
use tidemark_resource::crd;

use crate::running::{Operator, TIMEOUT, apply, delete, gone, kubectl, manifest, patch, ready, topic};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::wait::eventually;

pub fn misspelt_settings_are_refused(kube: &KubeApi) {
    new_ones_are_refused(kube);
    a_kafka_cluster_has_settings_of_its_own(kube);
    a_stored_one_blocks_no_update(kube);
}

/// What the API server refuses a Topic with; empty if it takes it. Without strict validation, as most
/// clients other than kubectl send it.
fn refusal(kube: &KubeApi, name: &str, spec: &str) -> String {
    let output = kube
        .kubectl(["apply", "--dry-run=server", "--validate=ignore", "-f", "-"])
        .output_with(manifest(name, spec).as_bytes());
    let reported = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.success(), reported.is_empty(), "{reported}");
    reported
}

fn new_ones_are_refused(kube: &KubeApi) {
    apply(
        kube,
        "edited",
        "{config: {retention.ms: 7d, segment.ms: 1d}, partitionConfig: [{partition: 0, config: {segment.ms: 1h}}]}",
    );
    for (setting, words) in [
        ("retention.hours: 5", "is not a topic setting: write retention.ms"),
        (
            "log.retention.ms: 5",
            "is not a topic setting: that is the broker's name",
        ),
        ("retension.ms: 7d", "retension.ms"),
        ("retension.bytes: 5", "did you mean retention.bytes?"),
        ("log.preallocate: true", "on a topic write preallocate"),
        (
            "retention.sm: 7d",
            "config: Forbidden: has a key that is not a topic setting",
        ),
        (
            "message.format.version: '3.0'",
            "config: Forbidden: has a key that is not a topic setting",
        ),
    ] {
        let config = format!("config: {{preallocate: true, retention.bytes: 1Gi, {setting}}}");
        for spec in [
            format!("{{{config}}}"),
            format!("{{partitionConfig: [{{partition: 0, {config}}}]}}"),
        ] {
            for name in ["new", "edited"] {
                let reported = refusal(kube, name, &spec);
                assert!(reported.contains(words), "{name} {spec}: {reported}");
            }
        }
    }
    kubectl(kube, ["delete", "topic", "edited"]).run();
}

fn a_kafka_cluster_has_settings_of_its_own(kube: &KubeApi) {
    let config = json!({"confluent.value.schema.validation": true, "message.format.version": "3.0"});
    let spec = json!({"clusterRef": {"name": "prod"}, "config": config});
    apply(kube, "foreign", &spec.to_string());
    assert_eq!(topic(kube, "foreign")["spec"], spec);
    let reported = refusal(
        kube,
        "new",
        "{clusterRef: {name: prod}, config: {retention.hours: 5}}",
    );
    assert!(
        reported.contains("spec.config.retention.hours: Forbidden"),
        "{reported}"
    );
    kubectl(kube, ["delete", "topic", "foreign"]).run();
}

/// The release `fba6dad` stored any key, with a value of any type.
fn a_stored_one_blocks_no_update(kube: &KubeApi) {
    let config = json!({
        "retention.hours": 5, "log.preallocate": true, "log.retention.ms": [1], "retention.sm": "7d", "retention.ms": "7d",
    });
    let spec = json!({"config": config, "partitionConfig": [{"partition": 0, "config": config}]});
    let current = serde_json::to_value(crd::definition()).expect("JSON");
    let mut lax = current.clone();
    remove_rules_on_keys(&mut lax);
    let replace = |definition: &Value, refuses: bool| {
        kube.kubectl(["replace", "-f", "-"])
            .run_with(definition.to_string().as_bytes());
        eventually("the schema to be in force", TIMEOUT, || {
            let reported = refusal(kube, "new", &spec.to_string());
            (reported.is_empty() != refuses).then_some(()).ok_or(reported)
        });
    };
    replace(&lax, false);
    apply(kube, "stored", &spec.to_string());
    replace(&current, true);

    let stub = Stub::start();
    let _operator = Operator::start(kube, &stub.control());
    let stored = ready(kube, "stored", "False/Invalid");
    assert_eq!(stored["spec"], spec, "no key is dropped");
    let reported = stored["status"]["conditions"].to_string();
    assert!(
        reported.contains("spec.config.log.retention.ms: is not a topic setting: that is the broker's name"),
        "{reported}"
    );

    patch(
        kube,
        "stored",
        r#"{"metadata": {"finalizers": ["example.org/other"]}}"#,
    );
    patch(
        kube,
        "stored",
        r#"{"spec": {"config": {"retention.ms": "8d", "retention.hours": null}}}"#,
    );
    ready(kube, "stored", "False/Invalid");
    let mut more = spec.clone();
    more["config"]["segment.sm"] = json!("1d");
    let reported = refusal(kube, "stored", &more.to_string());
    assert!(
        reported.contains("has a key that is not a topic setting"),
        "{reported}"
    );
    delete(kube, "stored");
    patch(kube, "stored", r#"{"metadata": {"finalizers": null}}"#);
    gone(kube, "stored");
}

fn remove_rules_on_keys(schema: &mut Value) {
    match schema {
        Value::Array(items) => {
            items.retain(|rule| rule["reason"] != "FieldValueForbidden");
            items.iter_mut().for_each(remove_rules_on_keys);
        }
        Value::Object(fields) => fields.values_mut().for_each(remove_rules_on_keys),
        _ => {}
    }
}
