//! For random manifests and states, the verdict of `tidemark plan` is the condition that an apply then sets.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const DAY_MS: i64 = 24 * 3600 * 1000;
/// Stands for every reason of a Topic that is ready.
const READY: &str = "Ready";

/// An engine, and an operator on a directory that does not wait long for a manifest to come back.
struct Installation {
    runtime: Runtime,
    engine: Tidemark,
    home: TempDir,
}

impl Installation {
    fn start() -> Self {
        let (home, runtime) = (TempDir::new("plan-against-apply"), Runtime::new().unwrap());
        let engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
        std::fs::create_dir(home.join("topics")).unwrap();
        let mut settings = DirectorySettings::new(home.join("topics"), home.join("status"));
        settings.quiet = Duration::from_millis(5);
        settings.removal_after = Duration::from_millis(5);
        let client = Arc::new(ControlClient::new(engine.control(), None).unwrap());
        let source = DirectorySource::new(settings, client, Arc::new(SystemClock::new()), Arc::new(drop));
        runtime.spawn(source.run(CancellationToken::new()));
        let installation = Self {
            runtime,
            engine,
            home,
        };
        // A directory that becomes empty deletes nothing.
        installation.apply(&manifest("stays", &json!({})));
        installation
    }

    /// Why each Topic would not be ready, which the exit code must agree with.
    fn plan(&self, flags: &[&str], manifests: &[&Value]) -> Vec<String> {
        let documents: Vec<String> = manifests.iter().map(ToString::to_string).collect();
        let plan = tidemark(["plan", "-R", "-o", "json", "--control", self.engine.control()]);
        let output = plan.args(flags).output_with(documents.join("\n---\n").as_bytes());
        let verdicts: Vec<Value> =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{documents:?}: {output:?}"));
        let reason = |verdict: &Value| match verdict["verdict"].as_str().unwrap() {
            "Applied" | "Unchanged" => READY.to_owned(),
            _ => verdict["reason"].as_str().unwrap().to_owned(),
        };
        let reasons: Vec<String> = verdicts.iter().map(reason).collect();
        let code = if reasons.iter().all(|reason| reason == READY) {
            0
        } else {
            2
        };
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        reasons
    }

    /// Exit code, standard output and standard error of a plan of these files against those that are applied.
    fn plan_files(&self, files: &[&[u8]], flags: &[&str]) -> (i32, String, String) {
        let new = TempDir::new("planned");
        for (number, bytes) in files.iter().enumerate() {
            std::fs::write(new.join(format!("{number}.yaml")), bytes).unwrap();
        }
        let base = self.home.join("topics");
        let plan = tidemark([
            "plan",
            "-f",
            ".",
            "--base",
            base.to_str().unwrap(),
            "--control",
            self.engine.control(),
        ]);
        let output = plan.args(flags).directory(new.path()).output();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (
            output.status.code().unwrap(),
            text(output.stdout),
            text(output.stderr),
        )
    }

    /// The reason of the first status after `generation`; `None` once a Topic that had one is gone.
    fn reported(&self, name: &str, generation: i64) -> Option<String> {
        eventually(name, TIMEOUT, || {
            let Some((observed, reason)) = self.status(name) else {
                return if generation > 0 {
                    Ok(None)
                } else {
                    Err("no status".to_owned())
                };
            };
            if observed > generation && reason != "Progressing" {
                Ok(Some(reason))
            } else {
                Err(reason)
            }
        })
    }

    fn status(&self, name: &str) -> Option<(i64, String)> {
        let topic =
            StatusFiles::new(self.home.join("status")).read(&("default".to_owned(), name.to_owned()))?;
        let ready = topic.condition("Ready")?;
        let reason = if ready.status == "True" {
            READY
        } else {
            &ready.reason
        };
        Some((ready.observed_generation, reason.to_owned()))
    }

    fn apply(&self, manifest: &Value) -> String {
        let name = manifest["metadata"]["name"].as_str().unwrap();
        let generation = self.status(name).map_or(0, |(generation, _)| generation);
        std::fs::write(self.home.join("next"), manifest.to_string()).unwrap();
        std::fs::rename(
            self.home.join("next"),
            self.home.join(format!("topics/{name}.json")),
        )
        .unwrap();
        self.reported(name, generation).unwrap()
    }

    fn remove(&self, name: &str) {
        std::fs::remove_file(self.home.join(format!("topics/{name}.json"))).unwrap();
        assert_eq!(self.reported(name, i64::MAX), None);
    }

    /// Three segments, days away from every limit that is drawn, and a reader at `position`.
    fn fill(&self, topic: &str, position: Option<i64>) {
        self.runtime.block_on(async {
            let mut client = Client::connect(self.engine.bootstrap(), "test").await.unwrap();
            for age in [15, 7, 3] {
                let written = jiff::Timestamp::now().as_millisecond() - age * DAY_MS;
                client
                    .produce(topic, 0, &[ClientRecord::new(written, "a record")])
                    .await
                    .unwrap();
            }
            if let Some(position) = position {
                client.commit("billing", topic, 0, position).await.unwrap();
            }
        });
    }
}

fn manifest(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": name}, "spec": spec})
}

fn accepting(mut manifest: Value) -> Value {
    manifest["metadata"]["annotations"] = json!({"tidemark.dev/accept-unenforced-access": "true"});
    manifest
}

fn draw(random: &mut Rng, name: &str, topic: &str) -> Value {
    let mut spec = json!({
        "topicName": if random.u8(..7) == 0 { topic.replace('.', "_") } else { topic.to_owned() },
        "adopt": random.bool(),
        "config": {"segment.ms": "1h", "retention.ms": random.choice(["1d", "5d", "10d", "30d"])},
        "readers": {
            "onLoss": random.choice(["Refuse", "Refuse", "Refuse", "Clamp", "Allow"]),
            "whenNone": random.choice(["Allow", "Refuse"]),
            "required": if random.u8(..6) == 0 { vec!["audit"] } else { vec![] },
            // Makes every edit a new generation.
            "ignored": [{"group": "scratch", "reason": format!("edit {}", random.u64(..))}],
        },
    });
    let partitions = random.i32(1..=3);
    if random.bool() {
        spec["partitions"] = partitions.into();
    }
    if random.u8(..3) == 0 {
        spec["partitionConfig"] = json!([{"partition": partitions - 1, "config": {"retention.bytes": 1}}]);
    }
    let mut manifest = manifest(name, &spec);
    if random.u8(..10) == 0 {
        manifest["metadata"]["annotations"] = json!({"tidemark.dev/paused": "true"});
    }
    manifest
}

#[test]
fn a_plan_reports_the_condition_of_the_apply() {
    let histories = if std::env::var_os("TIDEMARK_LONG").is_some() {
        300
    } else {
        20
    };
    let mut reasons = BTreeSet::new();
    for seed in 0..histories {
        let (installation, mut random) = (Installation::start(), Rng::with_seed(seed));
        let spec = json!({"topicName": "a.b", "config": {"segment.ms": "1h", "retention.ms": "30d"}});
        assert_eq!(installation.apply(&manifest("first", &spec)), READY);
        installation.fill("a.b", Some(random.i64(-1..=3)).filter(|position| *position >= 0));
        for step in 0..9 {
            if step == 6 && random.bool() {
                installation.remove("first");
            }
            let manifest = draw(&mut random, if step < 6 { "first" } else { "second" }, "a.b");
            let planned = installation.plan(&["-f", "-"], &[&manifest]);
            assert_eq!(
                planned,
                [installation.apply(&manifest)],
                "seed {seed}, step {step}: {manifest}"
            );
            reasons.extend(planned);
        }
    }
    assert_eq!(
        Vec::from_iter(reasons).join(" "),
        "Clamped Conflict Immutable Invalid NameCollision NoReadersKnown PartitionDecrease Paused ReaderUnknown Ready SlowReader"
    );
}

#[test]
fn topics_of_one_change_are_planned_together() {
    let installation = Installation::start();
    let named = |name, topic| manifest(name, &json!({"topicName": topic, "deletionPolicy": "Delete"}));
    let invalid = manifest(
        "a",
        &json!({"partitionConfig": [{"partition": 5, "config": {"retention.ms": "1d"}}]}),
    );
    let manifests = [
        &invalid,
        &named("b", "x.y"),
        &named("c", "x.y"),
        &named("d", "x_y"),
    ];
    let planned = installation.plan(&["-f", "-"], &manifests);
    assert_eq!(planned, ["Invalid", READY, "Conflict", "NameCollision"]);
    assert_eq!(planned, manifests.map(|manifest| installation.apply(manifest)));

    // Only the deletion of the owner deletes records.
    installation.fill("x.y", Some(0));
    let deleted = installation.plan(
        &["-f", "/dev/null", "--ignore-missing", "--base", "-"],
        &manifests[1..3],
    );
    assert_eq!(deleted, ["SlowReader", READY]);
    installation.remove("c");
}

#[test]
fn a_topic_that_moves_in_one_change_is_handed_over() {
    for (policy, retention, expected) in [
        ("Retain", "30d", READY),
        ("Retain", "1d", "SlowReader"),
        ("Delete", "30d", READY),
        ("Delete", "1d", "SlowReader"),
    ] {
        let installation = Installation::start();
        let config = |retention| json!({"segment.ms": "1h", "retention.ms": retention});
        let old = manifest(
            "old",
            &json!({"topicName": "t", "deletionPolicy": policy, "config": config("30d")}),
        );
        let mut new = manifest("new", &json!({"topicName": "t", "config": config(retention)}));
        installation.apply(&old);
        installation.fill("t", Some(0));
        let base = installation.home.join("topics/old.json");
        let flags = ["-f", "-", "--base", base.to_str().unwrap()];
        assert_eq!(
            installation.plan(&flags, &[&new]),
            [expected, READY],
            "{old} to {new}"
        );
        if policy == "Retain" {
            // In two changes, it has to adopt the topic.
            installation.remove("old");
            new["spec"]["adopt"] = true.into();
            assert_eq!(installation.apply(&new), expected);
        }
    }
}

#[test]
fn unhealthy_storage_is_part_of_a_plan() {
    let mut installation = Installation::start();
    installation.engine.stop();
    std::fs::remove_dir_all(installation.home.join("data/logs/stays-0")).unwrap();
    installation.engine.start_again();
    let edited = manifest("stays", &json!({"config": {"retention.ms": "30d"}}));
    assert_eq!(installation.plan(&["-f", "-"], &[&edited]), ["Corrupt"]);
    assert_eq!(installation.apply(&edited), "Corrupt");
}

#[test]
fn rules_that_nothing_enforces_are_applied_and_not_ready() {
    const UNENFORCED: &str = "AccessNotEnforced";
    let mut installation = Installation::start();
    let access = json!([{"principal": "User:a", "allow": ["Read"]}]);
    let ruled = manifest(
        "ruled",
        &json!({"config": {"retention.ms": "30d"}, "access": access}),
    );
    let (code, text, _) = installation.plan_files(&[ruled.to_string().as_bytes()], &[]);
    assert!(code == 2 && text.contains("--authorization"), "{text}");
    assert_eq!(installation.apply(&ruled), UNENFORCED);
    let found = installation.engine.get("/v1/topics/ruled");
    assert_eq!(found["access"], access);
    assert_eq!(found["inForce"]["config"]["retention.ms"]["value"], "2592000000");
    // A question about a setting predicts no status.
    let setting = ["plan", "--topic=ruled", "--set=retention.ms=40d", "--control"];
    tidemark(setting).arg(installation.engine.control()).run();

    let becomes = |installation: &Installation, manifest: &Value, reason: &str| {
        eventually(reason, TIMEOUT, || match installation.status("ruled") {
            Some((_, found)) if found == reason => Ok(()),
            other => Err(format!("{other:?}")),
        });
        assert_eq!(installation.plan(&["-f", "-"], &[manifest]), [reason]);
        let shown = tidemark(["status", "--control", installation.engine.control()]).output();
        let shown = String::from_utf8_lossy(&shown.stdout);
        assert_eq!(shown.contains(UNENFORCED), reason == UNENFORCED, "{shown}");
    };
    // An annotation makes no new generation.
    for (manifest, reason) in [(&accepting(ruled.clone()), READY), (&ruled, UNENFORCED)] {
        std::fs::write(installation.home.join("next"), manifest.to_string()).unwrap();
        let [next, file] = ["next", "topics/ruled.json"].map(|file| installation.home.join(file));
        std::fs::rename(next, file).unwrap();
        becomes(&installation, manifest, reason);
    }
    let (code, text, _) = {
        let meant = accepting(ruled.clone()).to_string();
        installation.plan_files(&[meant.as_bytes()], &[])
    };
    assert_eq!(code, 0, "{text}");

    installation.engine.stop();
    let enforcing = ["--check-interval=1h", "--authorization=declared"];
    installation.engine.change(tidemark(["engine"]), &enforcing);
    installation.engine.start_again();
    becomes(&installation, &ruled, READY);
}

#[test]
fn a_plan_calls_unenforced_rules_neither_blocked_nor_not_applied() {
    let installation = Installation::start();
    installation.apply(&manifest("ruled", &json!({"config": {"retention.ms": "30d"}})));
    installation.fill("ruled", Some(0));
    let lowered = |to: &str| {
        let access = json!([{"principal": "User:a", "allow": ["Read"]}]);
        manifest(
            "ruled",
            &json!({"config": {"retention.ms": to}, "access": access}),
        )
    };
    let plan = |to: &str, format: &str| {
        let both = format!("{}\n---\n{}", lowered(to), manifest("stays", &json!({})));
        let (code, text, errors) = installation.plan_files(&[both.as_bytes()], &["-o", format]);
        assert_eq!(code, 2, "{text}{errors}");
        text
    };
    for format in ["table", "markdown"] {
        let blocked = plan("5d", format);
        assert!(
            blocked.contains("Stored all the same, but not ready: spec.access"),
            "{blocked}"
        );
        assert!(!blocked.contains("Not applied"), "{blocked}");
    }
    assert!(plan("5d", "markdown").contains("plan: 1 blocked"));
    assert!(plan("25d", "markdown").contains("plan: 1 not ready"));
    for format in ["table", "markdown", "json", "github", "junit", "sarif"] {
        let safe = plan("25d", format);
        assert!(
            safe.contains("applied all the same") && !safe.contains("blocked"),
            "{safe}"
        );
    }
    assert!(plan("25d", "json").contains("\"notReady\""));
    let spec = json!({"topicName": "new", "access": lowered("25d")["spec"]["access"]});
    let twins = ["first", "second"].map(|name| manifest(name, &spec));
    let reasons = installation.plan(&["-f", "-"], &[&twins[0], &twins[1]]);
    assert_eq!(reasons, ["AccessNotEnforced", "Conflict"]);
    assert_eq!(installation.apply(&lowered("5d")), "SlowReader");
    assert_eq!(
        installation.engine.get("/v1/topics/ruled")["access"],
        spec["access"]
    );
    assert_eq!(installation.apply(&lowered("25d")), "AccessNotEnforced");
    let found = installation.engine.get("/v1/topics/ruled");
    assert_eq!(found["inForce"]["config"]["retention.ms"]["value"], "2160000000");
}

#[test]
fn a_plan_shows_changes_beside_the_settings() {
    let readers = json!({"onLoss": "Allow", "ignored": [{"group": "billing", "reason": "none"}]});
    let edited = manifest(
        "stays",
        &json!({"partitions": 12, "deletionPolicy": "Delete", "readers": readers}),
    );
    let new = accepting(manifest(
        "new",
        &json!({"access": [{"principal": "User:*", "allow": ["Delete"]}]}),
    ));
    let (code, text, _) =
        Installation::start().plan_files(&[format!("{edited}\n---\n{new}").as_bytes()], &[]);
    for change in [
        "partitions 1 → 12, deletionPolicy Retain → Delete, readers.onLoss Refuse → Allow",
        "readers.ignored (new) → billing",
        "access (new) → User:* may Delete",
        "2 safe",
    ] {
        assert!(code == 0 && text.contains(change), "{text}");
    }
}

#[test]
fn an_unreadable_file_hides_no_verdict_and_is_no_deletion() {
    let (installation, new) = (Installation::start(), manifest("new", &json!({})).to_string());
    for unreadable in [&b"kind: \0"[..], b"kind: [Topic"] {
        let (code, text, _) =
            installation.plan_files(&[unreadable, new.as_bytes()], &["-o=table", "-o=github"]);
        assert!(
            code == 1 && text.contains("would be created") && !text.contains("stays"),
            "{text}"
        );
        assert!(text.contains("::error file=./0.yaml"), "{text}");
    }
    std::fs::write(installation.home.join("topics/invalid.json"), b"{\"kind").unwrap();
    assert_eq!(
        installation.plan_files(&[new.as_bytes()], &[]).0,
        1,
        "an unreadable base"
    );
    let invalid = manifest("invalid", &json!({"partitions": 0})).to_string();
    std::fs::write(installation.home.join("topics/invalid.json"), invalid).unwrap();
    let (code, _, error) = installation.plan_files(&[new.as_bytes()], &[]);
    assert!(
        code == 1 && error.contains("default/invalid is removed"),
        "{error}"
    );
}

#[test]
fn a_topic_of_another_engine_is_not_taken_for_new() {
    let (installation, mut blue) = (Installation::start(), manifest("blue", &json!({})));
    blue["metadata"]["labels"] = json!({"tidemark.dev/engine": "blue"});
    let plan = |flags| installation.plan_files(&[blue.to_string().as_bytes()], flags);
    let (code, _, error) = plan(&[]);
    assert!(code == 1 && error.contains("--selector"), "{error}");
    let (_, text, note) = plan(&["-l", "!tidemark.dev/engine"]);
    assert!(
        !text.contains("blue") && note.contains("is not planned"),
        "{text}{note}"
    );
    assert!(
        plan(&["-l", "tidemark.dev/engine=blue"])
            .1
            .contains("would be created")
    );
}
