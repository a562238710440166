//! Trim, `maxAge` and compacted logs in `tidemark plan`, `topics`, `readers` and `import`.
use std::path::Path;

use insta::assert_snapshot;
use serde_json::{Value, json};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::snapshot::redacted;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, until};

const DAY_MS: i64 = 86_400_000;
const FORMATS: [&str; 5] = ["table", "markdown", "github", "sarif", "junit"];

/// A topic with ten segments of 100 records, from 10.5 to 1.5 days old, of which `billing` has read 250.
async fn fill(engine: &Tidemark, topic: &str, mut desired: Value) {
    desired["owner"] = json!({"uid": topic, "namespace": "default", "name": topic});
    desired["config"]["retention.ms"] = json!((30 * DAY_MS).to_string());
    desired["config"]["segment.ms"] = json!("3600000");
    engine
        .http("PUT", &format!("/v1/topics/{topic}"), Some(&desired.to_string()))
        .json(200);
    let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
    let now_ms = jiff::Timestamp::now().as_millisecond();
    for days in (1..=10).rev() {
        let records = (0..100).map(|number| ClientRecord {
            key: Some(format!("{days:02}-{number:02}").into()),
            ..ClientRecord::new(now_ms - days * DAY_MS - DAY_MS / 2, "an order")
        });
        client
            .produce(topic, 0, &records.collect::<Vec<_>>())
            .await
            .unwrap();
    }
    client.commit("billing", topic, 0, 250).await.unwrap();
}

/// The exit code and the output of the plan of one Topic.
fn plan(home: &Path, asked: [&str; 2], format: &str, name: &str, spec: &str) -> (i32, String) {
    let text =
        format!("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n{spec}");
    std::fs::write(home.join("topic.yaml"), text).unwrap();
    let output = tidemark(["plan", "-v", "-f", "topic.yaml", "-o", format])
        .args(asked)
        .directory(home)
        .output();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

const TRIMMED: &str = "  config: {retention.ms: 30d, segment.ms: 1h}\n  trim:\n    olderThan: 5d\n";
const TOO_LONG: &str = "  config: {retention.ms: 1d}\n  maxAge: 24h\n";
const BLOCKED: &str = "  config: {retention.ms: 20h, segment.ms: 1h}\n  maxAge: 24h\n";
const INHERITED: &str = "  trim: {olderThan: 8d}\n";

#[tokio::test(flavor = "multi_thread")]
async fn every_format_shows_the_first_trim_and_a_broken_max_age() {
    let home = TempDir::new("plan-trim");
    let home = home.path();
    let mut engine = Tidemark::engine(home, &[]);
    fill(&engine, "orders", json!({})).await;
    let control = format!("http://{}", engine.control());
    let running = ["--control", &control];
    for (snapshot, name, spec, code) in [("trim", "orders", TRIMMED, 0), ("max_age", "visits", TOO_LONG, 2)] {
        let outputs = FORMATS.map(|format| {
            let (exit, printed) = plan(home, running, format, name, spec);
            assert_eq!(exit, code, "{format}: {printed}");
            format!("--- {format}\n{printed}")
        });
        assert_snapshot!(snapshot, redacted(&outputs.concat()));
    }

    let kept = "  config: {retention.ms: 20h, segment.ms: 2h}\n  maxAge: 24h\n";
    let (code, printed) = plan(home, running, "table", "visits", kept);
    assert!(
        code == 0 && printed.contains("records stay at most 23h 6m"),
        "{printed}"
    );
    let (code, printed) = plan(home, running, "table", "orders", BLOCKED);
    let cure = "the change that keeps maxAge is blocked by group billing";
    assert!(
        code == 2 && printed.contains(cure) && printed.contains("onLoss: Allow"),
        "{printed}"
    );
    let (code, printed) = plan(home, running, "table", "visits", INHERITED);
    assert!(
        code == 2 && printed.contains("must be below retention.ms, which is 7d"),
        "{printed}"
    );

    let (_, printed) = plan(home, running, "table", "orders", &TRIMMED.replace("30d", "20d"));
    assert!(
        printed.contains("deletes 200 records") && !printed.contains("deletes no record"),
        "{printed}"
    );

    plan(home, running, "table", "orders", TRIMMED);
    let flagged = tidemark(["plan", "-f", "topic.yaml", "--require-group", "ledger"]);
    let flagged = flagged.args(running).directory(home).run();
    assert!(
        flagged.contains("without them, trim after 5d deletes 200 records"),
        "{flagged}"
    );

    let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
    let many =
        ["a", "b", "c", "d"].map(|name| format!("{head}\nmetadata: {{name: {name}}}\nspec:\n{TRIMMED}"));
    std::fs::write(home.join("many.yaml"), many.join("---\n")).unwrap();
    for format in ["table", "markdown"] {
        let printed = tidemark(["plan", "-f", "many.yaml", "-o", format])
            .args(running)
            .directory(home)
            .run();
        assert!(printed.contains("For 4 topics (a, b, c, …):"), "{printed}");
        assert_eq!(
            printed.matches("a consumer that starts later").count(),
            1,
            "{printed}"
        );
    }

    let cases = [
        ("orders", TRIMMED),
        ("visits", TOO_LONG),
        ("orders", BLOCKED),
        ("visits", INHERITED),
    ];
    let essence = |asked| {
        cases.map(|(name, spec)| {
            let (code, printed) = plan(home, asked, "json", name, spec);
            let verdict = serde_json::from_str::<Value>(&printed).unwrap()[0].take();
            let fields = ["verdict", "reason", "changes", "trim", "maxAge", "warnings"];
            json!([code, fields.map(|field| &verdict[field])])
        })
    };
    let of_engine = essence(running);
    assert!(engine.stop().success());
    assert_eq!(essence(["--data", "data"]), of_engine);
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_proposes_a_trim_whose_lines_plan_takes_and_import_keeps() {
    let home = TempDir::new("topics-trim");
    let home = home.path();
    let engine = Tidemark::engine(home, &[]);
    fill(&engine, "orders", json!({})).await;
    let declared = json!({"trim": {"olderThanMs": 20 * DAY_MS}, "maxAgeMs": 40 * DAY_MS});
    fill(&engine, "trimmed", declared).await;
    let running = ["--control", engine.control()];
    let run = |line: &str| tidemark(line.split(' ')).args(running).directory(home).run();

    let report: Value = serde_json::from_str(&run("topics --sort trim -o json")).unwrap();
    let (proposed, trimmed) = (&report["topics"][0]["proposedTrim"], &report["topics"][1]);
    assert_eq!(proposed["olderThanMs"], 3 * DAY_MS, "{report:#}");
    assert_eq!(
        json!([trimmed["trimOlderThanMs"], trimmed["proposedTrim"]]),
        json!([20 * DAY_MS, null])
    );
    let lines = proposed["manifest"]
        .as_str()
        .unwrap()
        .strip_prefix("spec:\n")
        .unwrap();
    let spec = format!("  config: {{retention.ms: 30d, segment.ms: 1h}}\n{lines}");
    let planned: Value = serde_json::from_str(&plan(home, running, "json", "orders", &spec).1).unwrap();
    let first = &planned[0]["trim"]["partitions"][0];
    assert_eq!(
        json!([first["startAfter"], first["bytes"]]),
        json!([200, proposed["estimatedSavingBytes"]])
    );
    let table = run("topics");
    for words in [
        " after 3d   16d ",
        "on, after 20d ",
        "its Topic:\n  trim:\n    olderThan: 3d\n",
    ] {
        assert!(table.contains(words), "{words}: {table}");
    }
    assert!(!run("readers orders").contains("KEPT"));

    run("import trimmed --out imported");
    let imported = std::fs::read_to_string(home.join("imported/trimmed.yaml")).unwrap();
    assert!(
        imported.contains("  trim:\n    olderThan: 20d\n  maxAge: 40d\n"),
        "{imported}"
    );
    assert!(run("plan -f imported").starts_with("✓ trimmed (imported/trimmed.yaml) changes nothing\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_of_a_compacted_log_are_upper_bounds_of_its_records() {
    let home = TempDir::new("plan-compacted");
    let engine = Tidemark::engine(home.path(), &[]);
    // The lag keeps the cleaner from merging the segments.
    let config =
        json!({"cleanup.policy": "compact,delete", "min.compaction.lag.ms": (20 * DAY_MS).to_string()});
    fill(&engine, "state", json!({"config": config})).await;
    let spec = "  config: {cleanup.policy: 'compact,delete', min.compaction.lag.ms: 20d, retention.ms: 5d, segment.ms: 1h}\n";
    let (code, printed) = plan(
        home.path(),
        ["--control", engine.control()],
        "table",
        "state",
        spec,
    );
    assert_eq!(code, 2, "{printed}");
    for bound in [
        "at most 600",
        "at least 1, at most 350",
        "numbers of records are upper bounds",
    ] {
        assert!(printed.contains(bound), "{bound}: {printed}");
    }
    let readers = tidemark(["readers", "--control", engine.control()]).run();
    assert!(readers.contains("compacted: lag is an upper bound"), "{readers}");
}

#[tokio::test(flavor = "multi_thread")]
async fn more_partitions_get_a_warning_only_where_keys_are_compacted() {
    let home = TempDir::new("plan-partitions");
    let mut engine = Tidemark::engine(home.path(), &[]);
    fill(&engine, "state", json!({"config": {"cleanup.policy": "compact"}})).await;
    fill(&engine, "orders", json!({})).await;
    let assert_warnings = |asked| {
        for (name, policy, partitions, is_warned) in [
            ("state", "compact", 2, true),
            ("state", "compact", 1, false),
            ("orders", "delete", 2, false),
            ("new", "compact", 2, false),
        ] {
            let spec = format!(
                "  partitions: {partitions}\n  config: {{cleanup.policy: {policy}, retention.ms: 30d, segment.ms: 1h}}\n"
            );
            let (code, printed) = plan(home.path(), asked, "table", name, &spec);
            let has_warning = printed.contains("move keys") && printed.contains("cannot be undone");
            assert!(code == 0 && has_warning == is_warned, "{printed}");
            assert!(!is_warned || !printed.contains("applies safely"), "{printed}");
        }
    };
    let control = engine.control().to_owned();
    assert_warnings(["--control", &control]);
    assert!(engine.stop().success());
    assert_warnings(["--data", "data"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_of_a_trim_beside_a_blocked_lowering_is_what_happens() {
    for on_loss in ["Refuse", "Clamp"] {
        let home = TempDir::new("plan-trim-blocked");
        let home = home.path();
        let mut engine = Tidemark::engine(home, &[]);
        fill(&engine, "orders", json!({})).await;
        let spec = format!(
            "  config: {{retention.ms: 6d, segment.ms: 1h}}\n  trim: {{olderThan: 5d}}\n  \
             readers: {{headroom: 0, onLoss: {on_loss}}}\n"
        );
        let assert_previewed = |asked| {
            let (code, printed) = plan(home, asked, "table", "orders", &spec);
            let is_previewed = printed.contains("trim after 5d deletes 200 records");
            assert!(code == 2 && is_previewed, "{on_loss}: {printed}");
        };
        assert!(engine.stop().success());
        assert_previewed(["--data", "data"]);
        engine.start_again();
        assert_previewed(["--control", engine.control()]);

        let desired = json!({
            "owner": {"uid": "orders", "namespace": "default", "name": "orders"},
            "config": {"retention.ms": (6 * DAY_MS).to_string(), "segment.ms": "3600000"},
            "trim": {"olderThanMs": 5 * DAY_MS},
            "readers": {"headroomMs": 0, "onLoss": on_loss},
        });
        engine.http("PUT", "/v1/topics/orders", Some(&desired.to_string()));
        until("the first trim", TIMEOUT, || {
            engine.pass();
            engine.get("/v1/topics/orders")["partitions"][0]["logStart"] == 200
        });
    }
}
