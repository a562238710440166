//! A Topic on the engine accepts one loss by its annotation.
use std::path::PathBuf;

use serde_json::{Value, json};
use tidemark_operator::source::directory::status_files::StatusFiles;
use tokio::runtime::Runtime;

use crate::support::plan_table;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

const DAY: &str = "retention.ms=86400000";

/// The topic `orders` keeps 30 days, and `billing` has read none of its records. No pass deletes any.
struct Scene {
    run: Tidemark,
    home: TempDir,
}

impl Scene {
    fn new(annotation: &str) -> Self {
        let home = TempDir::new("accepted-loss");
        let run = Tidemark::run(home.path(), &["--check-interval", "1h"]);
        let scene = Self { run, home };
        // Nothing is deleted for an emptied directory.
        let other = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: other}, spec: {}}";
        std::fs::write(scene.home.join("topics/other.yaml"), other).unwrap();
        scene.reaches(&keeping("30d"), annotation, "Applied", "");
        plan_table::fill(
            &Runtime::new().unwrap(),
            scene.run.bootstrap(),
            "orders",
            "billing",
        );
        scene
    }

    fn write(&self, file: &str, spec: &Value, annotation: &str) -> PathBuf {
        let mut topic = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": "orders"}, "spec": spec});
        if !annotation.is_empty() {
            topic["metadata"]["annotations"] = json!({"tidemark.dev/accept-loss": annotation});
        }
        let (draft, path) = (self.home.join("unfinished"), self.home.join(file));
        std::fs::write(&draft, topic.to_string()).unwrap();
        std::fs::rename(draft, &path).unwrap();
        path
    }

    /// Waits until the record of the Topic `is_it`, with a status of its generation that has this reason and these words.
    #[track_caller]
    fn until_ready(&self, reason: &str, words: &str, is_it: impl Fn(&Value) -> bool) -> Value {
        let key = ("default".to_owned(), "orders".to_owned());
        eventually(&format!("{reason} with {words:?}"), TIMEOUT, || {
            let topic = json!(StatusFiles::new(self.home.join("data/status")).read(&key));
            let conditions = topic["status"]["conditions"]
                .as_array()
                .cloned()
                .unwrap_or_default();
            let is_ready = |one: &Value| {
                one["type"] == "Ready"
                    && one["reason"] == reason
                    && one["observedGeneration"] == topic["metadata"]["generation"]
            };
            let says = |one: &Value| one["message"].as_str().unwrap().contains(words);
            match is_it(&topic) && conditions.iter().any(is_ready) && conditions.iter().any(says) {
                true => Ok(topic["status"].clone()),
                false => Err(topic),
            }
        })
    }

    #[track_caller]
    fn reaches(&self, spec: &Value, annotation: &str, reason: &str, words: &str) -> Value {
        self.write("topics/orders.json", spec, annotation);
        self.until_ready(reason, words, |topic| {
            let written = topic["metadata"]["annotations"]["tidemark.dev/accept-loss"].as_str();
            topic["spec"] == *spec && written.unwrap_or_default() == annotation
        })
    }

    /// The reason and the message of a plan with these flags.
    fn plan(&self, spec: &Value, annotation: &str, flags: [&str; 2]) -> (String, String) {
        let plan = tidemark(["plan", "-o", "json", "-f"]).arg(self.write("draft.json", spec, annotation));
        let planned: Value = serde_json::from_slice(&plan.args(flags).output().stdout).unwrap();
        let text = |field: &str| planned[0][field].as_str().unwrap().to_owned();
        (text("reason"), text("message"))
    }
}

fn keeping(retention: &str) -> Value {
    json!({"deletionPolicy": "Delete", "config": {"retention.ms": retention}})
}

fn offer(value: &str) -> String {
    format!("tidemark.dev/accept-loss=\"{value}\"")
}

#[test]
fn an_acceptance_covers_one_change_whatever_comes_back() {
    let mut scene = Scene::new("");
    let (day, control) = (keeping("1d"), scene.run.control().to_owned());
    let (reason, message) = scene.plan(&day, "", ["--control", &control]);
    assert!(
        reason == "SlowReader" && message.contains(&offer(DAY)),
        "{message}"
    );
    assert_eq!(scene.plan(&day, DAY, ["--control", &control]).0, "LossAccepted");

    scene.reaches(
        &keeping("2d"),
        DAY,
        "SlowReader",
        &offer("retention.ms=172800000"),
    );
    let mut protected = day.clone();
    protected["minAge"] = "20d".into();
    scene.reaches(&protected, DAY, "BelowMinAge", "");
    scene.reaches(&day, "", "SlowReader", &offer(DAY));
    let applied = scene.reaches(&day, DAY, "Applied", "billing");
    assert_eq!(applied["spentAcceptances"], json!([DAY]));
    assert_eq!(
        scene.run.get("/v1/topics/orders")["readersPolicy"]["onLoss"],
        "Refuse"
    );

    scene.reaches(&keeping("30d"), "", "Applied", "");
    scene.run.kill();
    let (data, again) = (scene.run.data().display().to_string(), format!("again=2 {DAY}"));
    let (reason, message) = scene.plan(&day, DAY, ["--data", &data]);
    assert!(
        reason == "SlowReader" && message.contains(&offer(&again)),
        "{message}"
    );
    assert_eq!(scene.plan(&day, &again, ["--data", &data]).0, "LossAccepted");
    scene.run.start_again();
    scene.reaches(&day, "retention.ms=1d", "SlowReader", &offer(&again));
    assert_eq!(scene.reaches(&day, &again, "Applied", "")["retention"], "1d");
}

#[test]
fn a_deletion_needs_an_acceptance_that_is_younger_than_the_topic() {
    let scene = Scene::new("deletion");
    let manifest = scene.home.join("topics/orders.json");
    std::fs::remove_file(&manifest).unwrap();
    scene.until_ready("SlowReader", &offer("again=2 deletion"), |_| true);

    scene.reaches(&keeping("30d"), "again=2 deletion", "Applied", "");
    std::fs::remove_file(&manifest).unwrap();
    until("the topic to go", TIMEOUT, || {
        scene.run.http("GET", "/v1/topics/orders", None).status == 404
    });
}
