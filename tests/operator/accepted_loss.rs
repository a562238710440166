//! One loss that a Topic of a real Kafka cluster accepts by its annotation.
use serde_json::json;
use tokio::runtime::Runtime;

use crate::running::{Operator, TIMEOUT, apply, event, kubectl, notes, ready, topic};
use crate::support::kube::KubeApi;
use crate::support::plan_table::fill;
use crate::support::wait::until;

const DAY: &str = "retention.ms=86400000";

/// On the KafkaCluster `prod`.
pub fn is_spent_once_on_a_cluster(kube: &KubeApi, operator: &mut Operator, bootstrap: &str) {
    let declare = |retention: &str| {
        let spec = format!("{{clusterRef: {{name: prod}}, config: {{retention.ms: {retention}}}}}");
        apply(kube, "lossy", &spec);
    };
    let annotate = |edit: &str| {
        let annotation = format!("tidemark.dev/accept-loss{edit}");
        kubectl(kube, ["annotate", "--overwrite", "topic", "lossy", &annotation]).run();
    };
    let block_offers = |value: &str| {
        declare("30d");
        ready(kube, "lossy", "True/Applied");
        fill(&Runtime::new().unwrap(), bootstrap, "lossy", "billing");
        declare("1d");
        let status = ready(kube, "lossy", "False/SlowReader")["status"].to_string();
        assert!(
            status.contains(&format!(r#"accept-loss=\"{value}\""#)),
            "{status}"
        );
    };
    block_offers(DAY);

    // The next process verifies the interrupted change under the same acceptance.
    operator.arm("cluster::altered");
    annotate(&format!("={DAY}"));
    operator.wait_for_death("cluster::altered");
    operator.start_again();
    let applied = ready(kube, "lossy", "True/Applied");
    assert_eq!(applied["status"]["retention"], "1d");
    assert_eq!(applied["status"]["spentAcceptances"], json!([DAY]));
    assert_eq!(notes(kube, "lossy", "RolledBack"), [""; 0]);

    annotate("-");
    operator.kill();
    operator.start_again();
    annotate("=retention.ms=1d");
    block_offers(&format!("again=2 {DAY}"));
    annotate(&format!("=again=2 {DAY}"));
    assert!(event(kube, "lossy", "LossAccepted").contains("billing"));
    until("the lowering", TIMEOUT, || {
        topic(kube, "lossy")["status"]["retention"] == "1d"
    });
    kubectl(kube, ["delete", "topic", "lossy"]).run();
}
