//! Every rule against every action, on the engine and on Kafka, through `plan`, `apply`, `run`, a Topic and a KafkaTopic.
use std::path::Path;
use std::process::Output;

use serde_json::{Value, json};
use tidemark_core::decision::Rule;
use tidemark_operator::source::directory::status_files::StatusFiles;

use self::case::{Case, cases};
use self::storage::Storage;
use self::table::Action;
use crate::running::{NAMESPACE, Operator, TIMEOUT, kubectl, manifest, notes};
use crate::strimzi::{answered, patch_cluster, until_cluster};
use crate::support::operator::strimzi::Strimzi;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{attempt, eventually};

mod case;
mod storage;
mod table;

/// The cells that do not hold, with what was found.
type Failures = Vec<String>;

#[test]
#[ignore = "long: takes minutes"]
fn every_rule_holds_on_every_path() {
    let strimzi = &Strimzi::start();
    let homes = ["rules-run", "rules-run-kafka", "rules-engine"].map(TempDir::new);
    let often = ["--check-interval", "1s"];
    let (run, engine) = (
        Tidemark::run(homes[0].path(), &often),
        Tidemark::engine(homes[2].path(), &often),
    );
    let bootstrap = strimzi.kafka.bootstrap();
    std::fs::create_dir(homes[1].join("topics")).unwrap();
    let control = format!("127.0.0.1:{}", free_port());
    let run_kafka = tidemark(["run", "--kafka", bootstrap, "--control", &control]).directory(homes[1].path());
    let _run_kafka = run_kafka.spawn(homes[1].path());
    let port = free_port();
    let flags = [
        "--admission-secret=tidemark-generated",
        "--admission",
        &format!("0.0.0.0:{port}"),
    ];
    let rights = strimzi.kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let _operator = Operator::start_with(&strimzi.kube, engine.control(), rights, "operator", &flags);
    strimzi.route_to(port);
    patch_cluster(strimzi, &json!({"mode": "Manage"}));
    until_cluster(strimzi, "True/Healthy", "its mode is Manage");

    let of_engine = |engine: &Tidemark| Storage::new(engine.bootstrap(), "--control", engine.control());
    let kafka = || Storage::new(bootstrap, "--kafka", bootstrap);
    let failures = std::thread::scope(|scope| {
        let paths = [
            scope.spawn(|| plan_and_run("run-engine", homes[0].path(), &of_engine(&run))),
            scope.spawn(|| plan_and_run("run-kafka", homes[1].path(), &kafka())),
            scope.spawn(|| apply("apply-engine", &of_engine(&engine))),
            scope.spawn(|| apply("apply-kafka", &kafka())),
            scope.spawn(|| topics("topic-engine", strimzi, None, &of_engine(&engine))),
            scope.spawn(|| topics("topic-kafka", strimzi, Some("prod"), &kafka())),
            scope.spawn(|| kafka_topics(strimzi, &kafka())),
        ];
        paths.map(|path| path.join().unwrap()).concat()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

fn printed(output: &Output) -> String {
    let text = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether an answer is the one of its cell.
fn judge(case: &Case, is_blocked: bool, text: &str) -> Result<(), String> {
    let holds = is_blocked == case.blocks && text.contains(case.words);
    holds.then_some(()).ok_or(format!(
        "blocked is {is_blocked}, and '{}' is expected in: {text}",
        case.words
    ))
}

fn failure(case: &Case, result: Result<(), String>) -> Option<String> {
    result.err().map(|why| format!("{}: {why}", case.topic))
}

/// Waits until every case has held once.
fn awaited(cases: &[Case], mut look: impl FnMut(&[&Case]) -> Vec<Result<(), String>>) -> Failures {
    let mut left = Vec::from_iter(cases);
    let held = attempt(TIMEOUT, || {
        let failures = Vec::from_iter(
            left.iter()
                .zip(look(&left))
                .map(|(case, result)| failure(case, result)),
        );
        let mut each = failures.iter();
        left.retain(|_| each.next().unwrap().is_some());
        left.is_empty()
            .then_some(())
            .ok_or(Vec::from_iter(failures.into_iter().flatten()))
    });
    held.err().unwrap_or_default()
}

/// The same of the status of a Topic.
fn judge_status(case: &Case, topic: &Value, storage: &Storage) -> Result<(), String> {
    let conditions = topic["status"]["conditions"].as_array().ok_or("no status")?;
    let is_stopped = |condition: &Value| {
        ["Ready", "TrimActive"].contains(&condition["type"].as_str().unwrap())
            && condition["status"] != "True"
            && condition["reason"] != "DeletionUnconfirmed"
    };
    judge(
        case,
        conditions.iter().any(is_stopped),
        &json!(conditions).to_string(),
    )?;
    storage.agrees_with(case)
}

fn plan_and_run(path: &str, home: &Path, storage: &Storage) -> Failures {
    let cases = cases(path);
    let file = |folder: &str, case: &Case| home.join(format!("{folder}/{}.json", case.topic));
    let write = |folder: &str, case: &Case, is_after: bool| {
        std::fs::create_dir_all(home.join(folder)).unwrap();
        if is_after && case.action == Action::Delete {
            let _absent = std::fs::remove_file(file(folder, case));
            return;
        }
        std::fs::write(file(folder, case), case.manifest(is_after, None).to_string()).unwrap();
    };
    cases.iter().for_each(|case| write("topics", case, false));
    cases.iter().for_each(|case| storage.fill(case));
    let mut failures = Failures::new();
    for case in &cases {
        let [before, after] = ["before", "after"].map(|folder| format!("{folder}-{}", case.topic));
        write(&before, case, false);
        write(&after, case, true);
        // A plan takes no folder without a Topic.
        for folder in [&before, &after] {
            std::fs::write(home.join(folder).join("other.yaml"), manifest("other", "{}")).unwrap();
        }
        let plan = tidemark(["plan", "-f", &after, "--base", &before]).args(&storage.flags);
        let output = plan.directory(home).output();
        let text = printed(&output);
        // A trim that has to wait is applied all the same.
        let is_blocked = !output.status.success() || (case.blocks && text.contains("deletes nothing now"));
        failures.extend(failure(
            case,
            judge(case, is_blocked, &text).map_err(|why| format!("plan: {why}")),
        ));
    }
    let statuses = StatusFiles::new(home.join("data/status"));
    let look = |case: &&Case| match statuses.read(&("default".to_owned(), case.topic.clone())) {
        Some(topic) => judge_status(case, &json!(topic), storage),
        None => {
            let log = std::fs::read_to_string(home.join("tidemark.log")).unwrap();
            judge(
                case,
                false,
                &String::from_iter(log.lines().filter(|line| line.contains(&case.topic))),
            )
        }
    };
    // No manifest counts as removed while another one is invalid.
    let (deletions, edits): (Vec<Case>, Vec<Case>) =
        cases.into_iter().partition(|case| case.action == Action::Delete);
    for cases in [deletions, edits] {
        cases.iter().for_each(|case| write("topics", case, true));
        failures.extend(awaited(&cases, |cases| cases.iter().map(look).collect()));
    }
    failures
}

fn apply(path: &str, storage: &Storage) -> Failures {
    let (home, mut cases) = (TempDir::new(path), cases(path));
    // The command deletes no topic, and a topic without a Topic has no `minAge` to weaken.
    cases.retain(|case| case.action != Action::Delete && case.rule != Rule::MinAgeWeakened);
    let rules = json!(Vec::from_iter(cases.iter().map(Case::rule_entry)));
    std::fs::write(home.join("rules.json"), rules.to_string()).unwrap();
    let results = cases.iter().map(|case| {
        storage.create(case);
        storage.fill(case);
        let settings = case
            .settings()
            .into_iter()
            .flat_map(|setting| ["--set".to_owned(), setting]);
        let apply = tidemark([
            "apply",
            "--yes",
            "--readers",
            "rules.json",
            "--topic",
            &case.topic,
        ]);
        let output = apply
            .args(&storage.flags)
            .args(settings)
            .directory(home.path())
            .output();
        let judged = judge(case, !output.status.success(), &printed(&output));
        failure(case, judged.and_then(|()| storage.agrees_with(case)))
    });
    results.flatten().collect()
}

fn list(manifests: impl Iterator<Item = Value>) -> Value {
    json!({"apiVersion": "v1", "kind": "List", "items": Vec::from_iter(manifests)})
}

fn topics(path: &str, strimzi: &Strimzi, cluster: Option<&str>, storage: &Storage) -> Failures {
    let (kube, cases) = (&strimzi.kube, cases(path));
    let apply = |manifests: Value| {
        let output = kubectl(kube, ["apply", "-f", "-"]).output_with(manifests.to_string().as_bytes());
        (output.status.success(), printed(&output))
    };
    let (is_applied, text) = apply(list(cases.iter().map(|case| case.manifest(false, cluster))));
    assert!(is_applied, "{text}");
    cases.iter().for_each(|case| storage.fill(case));
    let listed = || {
        let all: Value = serde_json::from_str(&kubectl(kube, ["get", "topics", "-o", "json"]).run()).unwrap();
        move |case: &Case| {
            let mut items = all["items"].as_array().unwrap().iter();
            items
                .find(|one| one["metadata"]["name"] == case.topic)
                .cloned()
                .unwrap_or_default()
        }
    };
    eventually("every Topic to have a status", TIMEOUT, || {
        let topic = listed();
        let is_ready = |case: &Case| crate::running::condition(&topic(case), "Ready").starts_with("True");
        cases.iter().all(is_ready).then_some(()).ok_or("not yet")
    });
    let (mut failures, mut stored) = (Failures::new(), Vec::new());
    for case in cases {
        let (is_stored, text) = match case.action {
            Action::Delete => (
                true,
                kubectl(kube, ["delete", "topic", &case.topic, "--wait=false"]).run(),
            ),
            _ => apply(case.manifest(true, cluster)),
        };
        match is_stored {
            true => stored.push(case),
            false => failures.extend(failure(&case, judge(&case, true, &text))),
        }
    }
    let look = |cases: &[&Case]| {
        let topic = listed();
        cases
            .iter()
            .map(|case| match topic(case) {
                Value::Null => judge(case, false, &notes(kube, &case.topic, "Deleted").concat()),
                topic => judge_status(case, &topic, storage),
            })
            .collect()
    };
    [failures, awaited(&stored, look)].concat()
}

fn kafka_topics(strimzi: &Strimzi, storage: &Storage) -> Failures {
    let cases = cases("kafkatopic");
    let apply = |manifest: &Value| answered(strimzi, &["apply", "--server-side", "-f", "-"], manifest, true);
    for case in &cases {
        storage.create(case);
        storage.fill(case);
    }
    let applied = apply(&list(cases.iter().map(|case| case.kafka_topic(false))));
    assert!(applied.status.success(), "{}", printed(&applied));
    strimzi.reconcile();
    let mut failures = Failures::new();
    for case in &cases {
        let output = match case.action {
            Action::Delete => answered(
                strimzi,
                &["delete", "kafkatopic", &case.topic, "--dry-run=server"],
                &Value::Null,
                true,
            ),
            _ => {
                // A write whose check has timed out may be stored all the same, and its repetition is not checked.
                let edited = case.kafka_topic(true);
                let dry_run = ["apply", "--server-side", "--dry-run=server", "-f", "-"];
                let output = answered(strimzi, &dry_run, &edited, true);
                apply(&edited);
                output
            }
        };
        let text = printed(&output);
        let is_blocked = !output.status.success()
            || text.contains("held: ")
            || (case.blocks && text.contains("deletes nothing now"));
        failures.extend(failure(case, judge(case, is_blocked, &text)));
    }
    strimzi.reconcile();
    let look = |cases: &[&Case]| cases.iter().map(|case| storage.agrees_with(case)).collect();
    let events = [
        "get",
        "events",
        "--field-selector=reason=MinAgeWeakened,type=Warning",
    ];
    let has_event = || strimzi.kubectl(&events).run().contains("minageweakened-alter");
    crate::support::wait::until("the event MinAgeWeakened", TIMEOUT, has_event);
    [failures, awaited(&cases, look)].concat()
}
