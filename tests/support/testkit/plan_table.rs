//! One table of changes to manifests, with what each comes to on the engine and on a Kafka cluster. Every planner
//! and a real apply must give these results.
use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};
use tidemark_core::spec_rules::StorageKind;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::process::Start;
use crate::wait::{TIMEOUT, eventually};

const DAY_MS: i64 = 24 * 3600 * 1000;
/// Stands for every reason of a Topic that is ready.
const READY: &str = "Ready";

/// A Topic before and after a change, each on a topic of its own.
pub struct PlanCase {
    pub name: &'static str,
    /// `None` for a new Topic.
    pub before: Option<Value>,
    pub after: Value,
    /// Why it is not ready on the engine, and on a Kafka cluster of one broker.
    reasons: [&'static str; 2],
    /// The keys of `changes`, where it is ready.
    changes: &'static str,
}

/// A Topic of two partitions that keeps 30 days, with these fields in the place of its own.
fn manifest(name: &str, fields: &Value) -> Value {
    let mut spec = json!({"partitions": 2, "config": {"retention.ms": "30d", "segment.ms": "1h"}});
    for (field, value) in fields.as_object().unwrap() {
        spec[field] = value.clone();
    }
    json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": name}, "spec": spec})
}

#[rustfmt::skip]
pub fn cases() -> Vec<PlanCase> {
    let keeps = |retention: &str| json!({"retention.ms": retention, "segment.ms": "1h"});
    let lowered = |readers: Value| json!({"config": keeps("1d"), "readers": readers});
    let own_limit = |partition: i32| json!({"partitionConfig": [{"partition": partition, "config": {"retention.ms": "60d"}}]});
    let policies = json!({"deletionPolicy": "Delete", "readers": {"onLoss": "Allow", "ignored": [{"group": "billing"}]}});
    let beyond = json!({"partitions": null, "partitionConfig": own_limit(5)["partitionConfig"]});
    let edited = [
        ("same", json!({}), [READY; 2], ""),
        ("a.b", json!({}), [READY; 2], ""),
        ("raised", json!({"config": keeps("60d")}), [READY; 2], "retention.ms"),
        ("lowered", json!({"config": keeps("20d")}), [READY; 2], "retention.ms"),
        ("blocked", json!({"config": keeps("1d")}), ["SlowReader"; 2], ""),
        ("to-default", json!({"config": {"segment.ms": "1h"}}), ["SlowReader"; 2], ""),
        ("clamped", lowered(json!({"onLoss": "Clamp"})), ["Clamped"; 2], ""),
        ("allowed", lowered(json!({"onLoss": "Allow"})), [READY; 2], "retention.ms readers.onLoss"),
        ("unread", lowered(json!({"whenNone": "Refuse", "ignored": [{"group": "bill*"}]})), ["NoReadersKnown"; 2], ""),
        ("required", lowered(json!({"required": ["audit"], "ignored": [{"group": "billing"}]})), ["ReaderUnknown"; 2], ""),
        ("policies", policies, [READY; 2], "deletionPolicy readers.onLoss readers.ignored"),
        ("grown", json!({"partitions": 3}), [READY; 2], "partitions"),
        ("shrunk", json!({"partitions": 1}), ["PartitionDecrease"; 2], ""),
        ("own-limit", own_limit(1), [READY, "Unsupported"], "retention.ms"),
        ("no-such-partition", beyond.clone(), ["Invalid", "Unsupported"], ""),
        ("access", json!({"access": [{"principal": "User:a", "allow": ["Read"]}]}), [READY, "Unsupported"], "access"),
        ("unenforced", json!({"access": [{"principal": "User:a", "allow": ["Read"]}]}), ["AccessNotEnforced", "Unsupported"], ""),
        ("one-replica", json!({"replicas": 1}), [READY; 2], ""),
        ("three-replicas", json!({"replicas": 3}), [READY, "Unsupported"], ""),
        ("renamed", json!({"topicName": "another"}), ["Immutable"; 2], ""),
        ("paused", json!({"config": keeps("60d")}), ["Paused"; 2], ""),
    ];
    let new = [
        ("new", json!({}), [READY; 2], ""),
        ("new-five-replicas", json!({"replicas": 5}), [READY, "Unsupported"], ""),
        ("new-no-such-partition", beyond, ["Invalid", "Unsupported"], ""),
        ("twin", json!({"topicName": "a_b"}), ["NameCollision", "Unsupported"], ""),
        ("usurper", json!({"topicName": "same"}), ["Conflict"; 2], ""),
    ];
    let all = edited.map(|row| (true, row)).into_iter().chain(new.map(|row| (false, row)));
    all.map(|(exists, (name, fields, reasons, changes))| {
        let mut after = manifest(name, &fields);
        after["spec"].as_object_mut().unwrap().retain(|_, value| !value.is_null());
        // So that a plan with a base leaves none out.
        after["metadata"]["labels"] = json!({"version": "after"});
        if name == "paused" {
            after["metadata"]["annotations"] = json!({"tidemark.dev/paused": "true"});
        }
        if name == "access" {
            after["metadata"]["annotations"] = json!({"tidemark.dev/accept-unenforced-access": "true"});
        }
        PlanCase { name, before: exists.then(|| manifest(name, &json!({}))), after, reasons, changes }
    })
    .collect()
}

impl PlanCase {
    fn reason(&self, storage: StorageKind) -> &'static str {
        self.reasons[usize::from(storage == StorageKind::Kafka)]
    }
}

/// Writes the manifests before the change to `home/topics` and `home/before`, and those after it to `home/after`.
pub fn write(home: &Path) {
    for case in cases() {
        for (folder, manifest) in [
            ("topics", case.before.as_ref()),
            ("before", case.before.as_ref()),
            ("after", Some(&case.after)),
        ] {
            std::fs::create_dir_all(home.join(folder)).unwrap();
            if let Some(manifest) = manifest {
                std::fs::write(
                    home.join(format!("{folder}/{}.json", case.name)),
                    manifest.to_string(),
                )
                .unwrap();
            }
        }
    }
}

/// Makes the change in `home/topics`.
pub fn change(home: &Path) {
    for case in cases() {
        let file = |folder: &str| home.join(format!("{folder}/{}.json", case.name));
        std::fs::copy(file("after"), file("topics")).unwrap();
    }
}

/// Gives partition 0 of a topic records that are 15, 7 and 3 days old, of which `group` has read none.
pub fn fill(runtime: &tokio::runtime::Runtime, bootstrap: &str, topic: &str, group: &str) {
    let mut client = runtime.block_on(Client::connect(bootstrap, "test")).unwrap();
    for age in [15, 7, 3] {
        let record = [ClientRecord::new(
            jiff::Timestamp::now().as_millisecond() - age * DAY_MS,
            "a record",
        )];
        eventually("a leader", TIMEOUT, || {
            runtime.block_on(client.produce(topic, 0, &record))
        });
    }
    eventually("a coordinator", TIMEOUT, || {
        runtime.block_on(client.commit(group, topic, 0, 0))
    });
}

/// Waits until the statuses in `home/data` are those of the manifests before the change, and fills their topics.
pub fn prepare(runtime: &tokio::runtime::Runtime, home: &Path, bootstrap: &str) {
    for case in cases() {
        if let Some(before) = &case.before {
            await_reason(home, before, READY);
            fill(runtime, bootstrap, case.name, "billing");
        }
    }
}

/// Waits until the statuses in `home/data` are those of the table.
pub fn assert_applied(home: &Path, storage: StorageKind) {
    for case in cases() {
        await_reason(home, &case.after, case.reason(storage));
    }
}

fn await_reason(home: &Path, manifest: &Value, expected: &str) {
    let name = manifest["metadata"]["name"].as_str().unwrap();
    let statuses = StatusFiles::new(home.join("data/status"));
    eventually(&format!("{name} to be {expected}"), TIMEOUT, || {
        let topic = statuses
            .read(&("default".to_owned(), name.to_owned()))
            .ok_or("no status")?;
        let ready = topic.condition("Ready").ok_or("no condition")?;
        let spec = serde_json::to_value(&topic.spec).unwrap();
        let mut fields = manifest["spec"].as_object().unwrap().iter();
        // A source may add defaults to `readers`.
        let is_current = fields.all(|(field, value)| spec[field] == *value || field == "readers")
            && Some(ready.observed_generation) == topic.metadata.generation;
        let reason = if ready.status == "True" {
            READY
        } else {
            &ready.reason
        };
        (is_current && reason == expected)
            .then_some(())
            .ok_or(format!("{ready:?} of {spec}"))
    });
}

/// The verdicts of `tidemark plan` on the change in `home`, by the name of the case.
pub fn planned(plan: Start, home: &Path) -> BTreeMap<String, Value> {
    let output = plan
        .args(["-f", "after", "--base", "before", "-o", "json"])
        .directory(home)
        .output();
    assert_eq!(
        output.status.code(),
        Some(2),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let verdicts: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let name = |verdict: &Value| {
        Some(
            Path::new(verdict["file"].as_str()?)
                .file_stem()?
                .to_str()?
                .to_owned(),
        )
    };
    verdicts
        .into_iter()
        .map(|verdict| (name(&verdict).unwrap(), verdict))
        .collect()
}

/// Compares the verdicts of one planner with the table, except for the cases in `left_out`.
#[track_caller]
pub fn assert_planned(
    planner: &str,
    verdicts: &BTreeMap<String, Value>,
    storage: StorageKind,
    left_out: &[&str],
) {
    let mut wrong = Vec::new();
    for case in cases().iter().filter(|case| !left_out.contains(&case.name)) {
        let verdict = &verdicts[case.name];
        let changes = verdict["changes"].as_array().into_iter().flatten();
        let keys: Vec<&str> = changes.filter_map(|change| change["key"].as_str()).collect();
        let is_unchanged = case.before.is_some() && case.changes.is_empty();
        let is_right = match case.reason(storage) {
            READY if is_unchanged => verdict["verdict"] == "Unchanged" && keys.is_empty(),
            READY => verdict["verdict"] == "Applied" && keys.join(" ") == case.changes,
            "Clamped" => verdict["verdict"] == "Clamped",
            reason => verdict["verdict"] == "Refused" && verdict["reason"] == reason,
        };
        if !is_right {
            wrong.push(format!(
                "{}: expected {}: {verdict}",
                case.name,
                case.reason(storage)
            ));
        }
    }
    assert!(wrong.is_empty(), "{planner}:\n{}", wrong.join("\n"));
}
