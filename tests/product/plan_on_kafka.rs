//! `tidemark plan --kafka` on what other tools apply. The Kafka cluster is an engine, asked by Kafka's protocol.
use std::path::PathBuf;

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::plan_rules::assert_ends;
use crate::support::plan_table;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

const DAY_MS: i64 = 86_400_000;

/// A cluster whose topic `orders` keeps 90 days. Its records are 15, 7 and 3 days old, and `billing` has read none.
pub struct Cluster {
    engine: Tidemark,
    home: TempDir,
}

impl Cluster {
    pub fn start() -> Self {
        let home = TempDir::new("plan-on-kafka");
        let engine = Tidemark::engine(home.path(), &[]);
        let desired = json!({"config": {"retention.ms": (90 * DAY_MS).to_string(), "segment.ms": "3600000"}});
        engine
            .http("PUT", "/v1/topics/orders", Some(&desired.to_string()))
            .json(200);
        plan_table::fill(&Runtime::new().unwrap(), engine.bootstrap(), "orders", "billing");
        Self { engine, home }
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.home.join(file)
    }

    pub fn write(&self, file: &str, text: &str) {
        let path = self.path(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    pub fn plan(&self, flags: &str) -> Start {
        let plan = tidemark(["plan", "--kafka", self.engine.bootstrap()]);
        plan.args(flags.split(' ')).directory(self.home.path())
    }
}

pub fn kafka_topic(days: i64) -> String {
    format!(
        "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {{name: orders, labels: {{strimzi.io/cluster: main}}}}\n\
         spec: {{config: {{retention.ms: {}, segment.ms: 3600000}}}}\n",
        days * DAY_MS
    )
}

#[test]
fn a_kubectl_manifest_is_checked_like_the_manifest_in_it() {
    let cluster = Cluster::start();
    let attributes = |days| json!({"yaml_body": kafka_topic(days), "yaml_body_parsed": kafka_topic(days)});
    let plan = |actions: &str, before: &Value, after: &Value| {
        let change = json!({
            "actions": Vec::from_iter(actions.split(' ')),
            "before": before,
            "after": after,
            "after_unknown": {"uid": true, "yaml_body": *after == json!({})},
            "before_sensitive": {"yaml_body": true},
            "after_sensitive": {"yaml_body": !after.is_null()},
        });
        let entry = json!({"address": "kubectl_manifest.a", "mode": "managed", "type": "kubectl_manifest", "change": change});
        let plan = json!({"format_version": "1.2", "planned_values": {}, "resource_changes": [entry]});
        cluster.write("plan.json", &plan.to_string());
        cluster.plan("-f plan.json --strict")
    };
    let same = attributes(90);
    for (actions, after, code, text) in [
        ("delete create", attributes(90), 2, "comes back empty"),
        ("delete", Value::Null, 2, "which is blocked"),
        ("update", attributes(4), 2, "90d → 4d is blocked"),
        ("update", attributes(100), 0, "90d → 100d applies safely"),
        ("update", json!({}), 1, "its yaml_body is known only after"),
    ] {
        assert_ends(plan(actions, &same, &after), code, &[text]);
    }

    for body in [
        "kind: [KafkaTopic".to_owned(),
        format!("a: [\n---\n{}", kafka_topic(100)),
        String::new(),
    ] {
        let unreadable = json!({"yaml_body": body});
        assert_ends(plan("update", &same, &unreadable), 1, &["cannot be read"]);
        assert_ends(plan("delete create", &unreadable, &same), 1, &["cannot be read"]);
    }

    let with = |attribute: &str, value: Value| {
        let mut changed = attributes(90);
        changed[attribute] = value;
        changed
    };
    let kept = with("apply_only", true.into());
    assert_ends(plan("delete", &kept, &Value::Null), 0, &["nothing changes"]);
    assert_ends(
        plan("delete create", &kept, &attributes(100)),
        0,
        &["applies safely"],
    );
    let hidden = with("sensitive_fields", json!(["spec.config"]));
    let printed = assert_ends(
        plan("update", &hidden, &attributes(4)),
        2,
        &["(sensitive)", "Let it "],
    );
    assert!(!printed.contains("90d"), "{printed}");
}
