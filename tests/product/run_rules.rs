//! `tidemark run` goes by its manifests and its file of rules as they are now.
use std::path::PathBuf;

use serde_json::{Value, json};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, TopicPartition};
use tidemark_operator::source::directory::status_files::StatusFiles;
use tokio::runtime::Runtime;

use crate::support::plan_table;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

const KEEPS_ALL: &str = "- {topics: [orders], minAge: 20d}";

/// The topic `orders` keeps 30 days, and its only group is ignored.
struct Scene {
    run: Tidemark,
    home: TempDir,
}

impl Scene {
    fn new(check_interval: &str) -> Self {
        let home = TempDir::new("run-rules");
        std::fs::write(home.join("rules.yaml"), "- {topics: [other], minAge: 1d}").unwrap();
        let flags = ["--readers", "rules.yaml", "--check-interval", check_interval];
        let run = Tidemark::run(home.path(), &flags);
        let scene = Self { run, home };
        // Nothing is deleted for an emptied directory.
        let other = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: other}, spec: {}}";
        std::fs::write(scene.home.join("topics/other.yaml"), other).unwrap();
        scene.declare("30d", &json!({}));
        scene.until_ready("Applied", "");
        plan_table::fill(&Runtime::new().unwrap(), scene.run.bootstrap(), "orders", "etl");
        scene
    }

    fn manifest(&self) -> PathBuf {
        self.home.join("topics/orders.json")
    }

    fn declare(&self, retention: &str, more: &Value) {
        let mut spec = json!({"deletionPolicy": "Delete", "config": {"retention.ms": retention}, "readers": {"ignored": [{"group": "etl"}]}});
        spec.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        let topic = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": "orders"}, "spec": spec});
        std::fs::write(self.manifest(), topic.to_string()).unwrap();
    }

    fn write_rules(&self, text: &str) {
        std::fs::write(self.home.join("rules.yaml"), text).unwrap();
    }

    fn status(&self) -> Value {
        let key = ("default".to_owned(), "orders".to_owned());
        json!(StatusFiles::new(self.home.join("data/status")).read(&key))
    }

    #[track_caller]
    fn until_ready(&self, reason: &str, words: &str) {
        eventually(&format!("Ready to be {reason}"), TIMEOUT, || {
            let conditions = self.status()["status"]["conditions"].clone();
            let mut all = conditions.as_array().into_iter().flatten();
            let is_it = all.any(|one| one["type"] == "Ready" && one["reason"] == reason);
            (is_it && conditions.to_string().contains(words))
                .then_some(())
                .ok_or(conditions)
        });
    }

    fn topic(&self) -> Value {
        self.run.get("/v1/topics/orders")
    }

    fn days(&self) -> i64 {
        let value = &self.topic()["inForce"]["config"]["retention.ms"]["value"];
        value.as_str().unwrap().parse::<i64>().unwrap() / 86_400_000
    }

    /// Whether a Kafka client may delete the first record, which is 15 days old.
    #[expect(clippy::disallowed_methods, reason = "it plays another client")]
    fn can_purge(&self) -> bool {
        let partition = TopicPartition {
            topic: "orders".into(),
            partition: 0,
        };
        Runtime::new().unwrap().block_on(async {
            let client = KafkaClient::new(Connector::new([self.run.bootstrap()]));
            client
                .delete_records(&[(partition, 1)].into())
                .await
                .values()
                .all(Result::is_ok)
        })
    }

    fn protect(&self) {
        self.write_rules(KEEPS_ALL);
        until("the rule to be in force", TIMEOUT, || {
            !self.topic()["readersPolicy"]["minAgeMs"].is_null()
        });
    }
}

#[test]
fn a_rule_is_in_force_without_a_restart_and_a_broken_file_lifts_nothing() {
    let scene = Scene::new("1s");
    scene.protect();
    scene.declare("1d", &json!({}));
    scene.until_ready("BelowMinAge", "minAge 20d");

    scene.write_rules("- {topics: [orders");
    scene.until_ready("Invalid", "rules.yaml");
    std::fs::remove_file(scene.home.join("rules.yaml")).unwrap();
    scene.until_ready("Invalid", "rules.yaml is missing");
    assert_eq!(scene.days(), 30);

    scene.write_rules("- {topics: [other], minAge: 1d}");
    until("the lowering", TIMEOUT, || scene.days() == 1);
}

#[test]
fn a_raise_does_not_wait_for_a_broken_file() {
    let scene = Scene::new("1s");
    scene.protect();
    scene.declare("1d", &json!({}));
    scene.until_ready("BelowMinAge", "minAge 20d");
    scene.write_rules("- {topics: [orders");
    scene.until_ready("Invalid", "rules.yaml");

    scene.declare("40d", &json!({}));
    until("the raise that replaces a blocked change", TIMEOUT, || {
        scene.days() == 40
    });
    scene.declare(
        "50d",
        &json!({"config": {"retention.ms": "50d", "retention.bytes": "1Gi"}}),
    );
    until("the raise beside a lowering", TIMEOUT, || {
        scene.days() == 50 && scene.topic()["paused"] == true
    });
    assert_eq!(
        scene.topic()["inForce"]["config"]["retention.bytes"]["value"],
        "-1"
    );
    assert!(!scene.can_purge());
}

#[test]
fn a_rule_that_disappears_counts_for_one_more_safety_margin() {
    let scene = Scene::new("1h");
    scene.protect();
    scene.write_rules("- {topics: [orders], readers: {required: [audit]}}");
    until("the edit to be read", TIMEOUT, || {
        scene.topic()["readersPolicy"]["required"][0] == "audit"
    });
    scene.declare("1d", &json!({}));
    scene.until_ready("BelowMinAge", "minAge 20d");
}

#[test]
fn a_manifest_that_is_removed_while_it_is_invalid_deletes_nothing() {
    let scene = Scene::new("1s");
    scene.declare("30 dayz", &json!({"minAge": "20d"}));
    scene.until_ready("Invalid", "dayz");
    std::fs::remove_file(scene.manifest()).unwrap();
    scene.until_ready("Paused", "its last manifest was invalid");
    assert_eq!(scene.topic()["partitions"][0]["logEnd"], 3);
}

#[test]
fn clients_are_held_to_a_min_age_that_makes_its_topic_invalid() {
    let scene = Scene::new("1h");
    scene.declare("30d", &json!({"trim": {"olderThan": "16d"}}));
    until("the trim", TIMEOUT, || !scene.topic()["trim"].is_null());
    scene.protect();
    scene.until_ready("Invalid", "at least minAge");
    assert!(!scene.can_purge());
    scene.declare("30d", &json!({"trim": {"olderThan": "20d"}}));
    scene.until_ready("Applied", "");
    assert_eq!(scene.topic()["paused"], false);
}

#[test]
fn clients_are_held_to_a_rule_during_a_delay_while_it_exists() {
    let scene = Scene::new("1s");
    scene.declare("30d", &json!({"deletionDelay": "1d"}));
    until("the delay to be declared", TIMEOUT, || {
        !scene.topic()["deletionDelayMs"].is_null()
    });
    std::fs::remove_file(scene.manifest()).unwrap();
    until("the delay", TIMEOUT, || !scene.topic()["deletionDueMs"].is_null());
    let due = scene.topic()["deletionDueMs"].clone();
    scene.protect();
    assert!(!scene.can_purge());
    scene.write_rules("- {topics: [other], minAge: 1d}");
    until("the rule to end", TIMEOUT, || scene.can_purge());
    assert_eq!(scene.topic()["deletionDueMs"], due);
}

#[test]
fn an_overdue_deletion_has_a_row_with_its_reason() {
    let scene = Scene::new("1s");
    scene.declare("30d", &json!({"deletionDelay": "1s", "minAge": "20d"}));
    until("the delay to be declared", TIMEOUT, || {
        !scene.topic()["deletionDelayMs"].is_null()
    });
    std::fs::remove_file(scene.manifest()).unwrap();
    let data = scene.home.join("data").display().to_string();
    for flags in [["--data", &data], ["--control", scene.run.control()]] {
        eventually("the row", TIMEOUT, || {
            let table = tidemark(["status"]).args(flags).run();
            let is_row = |line: &str| line.contains("default/") && line.ends_with("BelowMinAge");
            (table.starts_with("OVERDUE DELETION") && table.lines().any(is_row))
                .then_some(())
                .ok_or(table)
        });
    }
}

#[test]
fn a_plan_for_a_topic_without_a_manifest_goes_by_the_rules() {
    let scene = Scene::new("1s");
    scene.run.http("PUT", "/v1/topics/loose", Some("{}")).json(200);
    let plan = [
        "plan",
        "--topic",
        "loose",
        "--set",
        "retention.ms=5d",
        "--control",
        scene.run.control(),
    ];
    tidemark(plan).run();
    scene.write_rules("- {topics: [loose], minAge: 6d}");
    until("the rule to block it", TIMEOUT, || {
        String::from_utf8_lossy(&tidemark(plan).output().stdout).contains("BelowMinAge")
    });
}

#[test]
fn a_topic_without_a_manifest_is_not_trimmed_while_the_rules_are_invalid() {
    let scene = Scene::new("1s");
    let created = scene.run.http("PUT", "/v1/topics/loose", Some("{}")).json(200);
    let request = json!({"topicId": created["topicId"], "olderThanMs": 0, "readers": {}, "below": {"0": 1}})
        .to_string();
    let trim = || scene.run.http("POST", "/v1/topics/loose/trim", Some(&request));
    trim().json(200);
    scene.write_rules("- {topics: [loose], minAge:6d}");
    until("the trim to be refused", TIMEOUT, || trim().status != 200);
    assert_eq!(trim().json(409)["reason"], "Invalid");
}

#[test]
fn a_typo_in_the_rules_is_refused_with_its_cause() {
    let home = TempDir::new("typos");
    for (text, cause) in [
        ("- topics: [a]\n  minAge:20d\n", "a colon needs a space"),
        ("- {topics: [a], minAge:20d}\n", "a colon needs a space"),
        (
            "- topics: [a]\n  minAge:\u{a0}20d\n",
            "line 2 has a no-break space",
        ),
        ("- topics: [*]\n  minAge: 20d\n", "needs quotes"),
    ] {
        std::fs::write(home.join("rules.yaml"), text).unwrap();
        let output = tidemark(["run", "--topics", ".", "--readers", "rules.yaml"])
            .directory(home.path())
            .output();
        let error = String::from_utf8_lossy(&output.stderr)
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert!(error.contains(cause), "{error}");
    }
}
