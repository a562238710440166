//! Objects that the API server stores and that cannot be parsed as a whole.
use serde_json::{Value, json};

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, delete, gone, kubectl, patch, ready, topic};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::wait::until;

fn nested(levels: usize) -> Value {
    (0..levels).fold(json!({}), |inner, _| json!({"f:a": inner}))
}

pub fn no_object_stops_the_operator(kube: &KubeApi) {
    apply(kube, "managed", "{deletionPolicy: Delete}");
    // Only a Topic of a Kafka cluster may have settings that the schema does not know.
    apply(kube, "deep", "{clusterRef: {name: absent}}");
    apply(kube, "plain", "{}");
    kube.apply(&format!(
        "{{apiVersion: tidemark.dev/v1alpha1, kind: KafkaCluster, metadata: {{name: managed, namespace: {NAMESPACE}}}, \
         spec: {{bootstrapServers: ['127.0.0.1:1']}}}}"
    ));
    let entry = json!({"manager": "other", "operation": "Update", "apiVersion": "tidemark.dev/v1alpha1",
        "fieldsType": "FieldsV1", "fieldsV1": nested(200)});
    let managed = json!({"metadata": {"managedFields": [entry]}}).to_string();
    for kind in ["topic", "kafkacluster"] {
        let patch = [
            "patch",
            kind,
            "managed",
            "--type=merge",
            "-p",
            &managed,
            "-o",
            "json",
            "--show-managed-fields",
        ];
        assert_eq!(kubectl(kube, patch).run().matches("f:a").count(), 200);
    }
    patch(
        kube,
        "deep",
        &json!({"spec": {"config": {"nested": nested(100)}}}).to_string(),
    );

    let stub = Stub::start();
    let _operator = Operator::start(kube, &stub.control());
    ready(kube, "plain", "True/Applied");
    ready(kube, "managed", "True/Applied");
    let status = ready(kube, "deep", "False/Invalid")["status"].to_string();
    assert!(
        status.contains("spec.config is nested more than 64 levels deep"),
        "{status}"
    );
    let cluster = [
        "-n",
        NAMESPACE,
        "get",
        "kafkacluster",
        "managed",
        "-o",
        "jsonpath={.status}",
    ];
    kube.eventually("the KafkaCluster to be served", TIMEOUT, cluster, |status| {
        status.contains("ClusterUnreachable")
    });

    patch(kube, "deep", r#"{"spec": {"config": null}}"#);
    ready(kube, "deep", "Unknown/ClusterUnreachable");
    delete(kube, "managed");
    gone(kube, "managed");
    kubectl(kube, ["delete", "kafkacluster", "managed"]).run();
}

/// The Topic `wide` of the KafkaCluster `prod` has bounds of positions. They get a state that only the CRD of another
/// release would admit.
pub fn stored_positions_stay_until_they_are_corrected(kube: &KubeApi, operator: &mut Operator) {
    let set_state = |state: &str| {
        let edit = json!([{"op": "replace", "path": "/status/remembered/positionBounds/0/standing", "value": state}]).to_string();
        let patch = kubectl(
            kube,
            [
                "patch",
                "topic",
                "wide",
                "--subresource=status",
                "--type=json",
                "-p",
                &edit,
            ],
        );
        until("the status to be stored", TIMEOUT, || {
            patch.output().status.success()
        });
    };
    operator.stop();
    let states = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/remembered/properties/\
                  positionBounds/items/properties/standing/enum/-";
    let edit = json!([{"op": "add", "path": states, "value": "Later"}]).to_string();
    kubectl(
        kube,
        ["patch", "crd", "topics.tidemark.dev", "--type=json", "-p", &edit],
    )
    .run();
    set_state("Later");
    let stored = topic(kube, "wide")["status"]["remembered"].clone();
    operator.start_again();
    ready(kube, "wide", "False/Invalid");
    apply(
        kube,
        "witness",
        "{clusterRef: {name: prod}, readers: {declared: [{name: job, behindAtMost: 1h}]}}",
    );
    until("a poll to store what it remembers", TIMEOUT, || {
        topic(kube, "witness")["status"]["remembered"]["logEnds"].is_array()
    });
    let status = ready(kube, "wide", "False/Invalid")["status"].clone();
    assert_eq!(status["remembered"], stored);
    let conditions = status["conditions"].to_string();
    assert!(
        conditions.contains("status.remembered cannot be read")
            && conditions.contains("correct or remove it"),
        "{conditions}"
    );
    set_state("Committed");
    ready(kube, "wide", "True/Applied");
}
