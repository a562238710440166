//! `tidemark run` of some build, with a topic in each state that can be stored.
use std::path::Path;

use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::{Connection, DAY_MS};
use crate::support::releases::{Build, RULES_FILE};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, eventually, until};

pub struct Site {
    pub run: Tidemark,
    pub home: TempDir,
}

impl Site {
    /// Each topic but `wire` has 100 records of ten days.
    ///
    /// | topic | reader | state |
    /// |---|---|---|
    /// | `orders` | none | 30d, three partitions, overrides |
    /// | `blocked` | classic group `billing` at 25 | 30d to 5d is pending |
    /// | `clamped` | KIP-848 group `reports` at 25 | the same, in force in part |
    /// | `paused` | `audit`, which has caught up | the same, paused |
    /// | `fetched` | a consumer without a group at 25 | the same |
    /// | `allowed` | `late` at 25 | 5d, with an accepted loss |
    /// | `kept` | `archive` at 25 | 30d; see [`Self::remove_kept`] |
    /// | `wire` | none | created by a client; three records of an idempotent producer |
    pub fn start(build: &Build) -> Self {
        Self::start_in(build, TempDir::new("release"), &[])
    }

    /// The same in `home`, with this text as the file of `--readers`.
    pub fn with_rules(build: &Build, home: TempDir, rules: &str) -> Self {
        std::fs::write(home.join(RULES_FILE), rules).unwrap();
        Self::start_in(build, home, &["--readers", RULES_FILE])
    }

    fn start_in(build: &Build, home: TempDir, flags: &[&str]) -> Self {
        std::fs::create_dir_all(home.join("topics")).unwrap();
        let run = Tidemark::engine_by(build.tidemark(["run", "--topics", "topics"]), home.path(), flags);
        let site = Self { run, home };
        site.populate();
        site
    }

    fn populate(&self) {
        let (home, now_ms) = (self.home.path(), SystemClock::new().wall_ms());
        let mut kafka = Connection::open(self.run.bootstrap());
        let mut orders = manifest("orders", "30d", "Refuse");
        orders["spec"]["partitions"] = json!(3);
        orders["spec"]["config"]["retention.bytes"] = json!("8Mi");
        orders["spec"]["config"]["segment.bytes"] = json!("2Mi");
        orders["spec"]["partitionConfig"] = json!([{"partition": 1, "config": {"retention.ms": "20d"}}]);
        orders["spec"]["readers"] =
            json!({"headroom": "20m", "ignored": [{"group": "tmp-*", "reason": "ad hoc"}]});
        declare(home, &orders);
        for topic in ["blocked", "clamped", "paused", "fetched", "allowed", "kept"] {
            declare(home, &manifest(topic, "30d", "Refuse"));
        }
        for topic in [
            "orders", "blocked", "clamped", "paused", "fetched", "allowed", "kept",
        ] {
            until_reason(home, topic, "Ready", "Applied");
            kafka.fill(topic, now_ms);
        }
        kafka.create_topic("wire", 40 * DAY_MS);
        let producer = kafka.new_producer_id();
        for sequence in 0..3 {
            kafka
                .produce_in_sequence("wire", producer, sequence, now_ms)
                .unwrap();
        }

        kafka.commit_as_classic_member("billing", "blocked", 25);
        kafka.commit_as_consumer_member("reports", "clamped", 25);
        for (group, topic) in [("audit", "paused"), ("late", "allowed"), ("archive", "kept")] {
            kafka.commit(group, topic, 25);
        }
        kafka.fetch("fetched", 25);
        for (topic, on_loss, reason) in [
            ("blocked", "Refuse", "SlowReader"),
            ("paused", "Refuse", "SlowReader"),
            ("fetched", "Refuse", "SlowReader"),
            ("clamped", "Clamp", "Clamped"),
        ] {
            declare(home, &manifest(topic, "5d", on_loss));
            until_reason(home, topic, "Ready", reason);
        }
        declare(home, &manifest("allowed", "5d", "Allow"));
        until("the loss to be accepted", TIMEOUT, || {
            status_file(home, "allowed").is_some_and(|topic| topic["status"]["retention"] == "5d")
        });

        let mut paused = manifest("paused", "5d", "Refuse");
        paused["metadata"]["annotations"] = json!({"tidemark.dev/paused": "true"});
        declare(home, &paused);
        until_reason(home, "paused", "Paused", "Paused");
        until("the pause", TIMEOUT, || {
            self.run.get("/v1/topics/paused")["paused"] == true
        });
        kafka.commit("audit", "paused", 100);
        self.run.pass();
    }

    /// Removes the manifest of `kept`, and waits out the grace after which its topic is released.
    pub fn remove_kept(&self) {
        std::fs::remove_file(self.home.join("topics/kept.yaml")).unwrap();
        until("the Topic to go", TIMEOUT, || {
            status_file(self.home.path(), "kept").is_none()
        });
    }
}

pub fn manifest(name: &str, retention: &str, on_loss: &str) -> Value {
    json!({
        "apiVersion": "tidemark.dev/v1alpha1",
        "kind": "Topic",
        "metadata": {"name": name},
        "spec": {"config": {"retention.ms": retention, "segment.ms": "1h"}, "readers": {"onLoss": on_loss}},
    })
}

/// Replaces `home/topics/NAME.yaml` in one step.
pub fn declare(home: &Path, manifest: &Value) {
    let name = manifest["metadata"]["name"].as_str().unwrap();
    std::fs::write(home.join("next"), manifest.to_string()).unwrap();
    std::fs::rename(home.join("next"), home.join(format!("topics/{name}.yaml"))).unwrap();
}

pub fn status_file(home: &Path, name: &str) -> Option<Value> {
    let text = std::fs::read_to_string(home.join(format!("data/status/default/{name}.yaml"))).ok()?;
    Some(serde_saphyr::from_str(&text).unwrap())
}

/// Waits until a condition of a Topic has this reason; returns the condition.
#[track_caller]
pub fn until_reason(home: &Path, name: &str, kind: &str, reason: &str) -> Value {
    eventually(&format!("{kind} of {name} to be {reason}"), TIMEOUT, || {
        let status = status_file(home, name).unwrap_or_default()["status"].take();
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        let found = conditions.find(|condition| condition["type"] == kind && condition["reason"] == reason);
        found.cloned().ok_or_else(|| status.to_string())
    })
}
