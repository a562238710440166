//! `tidemark import` from an engine, and what it does to a directory that is not empty.
use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use crate::plan_rules::assert_ends;
use crate::support::plan_table;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

fn contents(directory: &Path) -> BTreeMap<String, String> {
    let files = std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
    files
        .map(|path| (path.file_name().unwrap().display().to_string(), read(&path)))
        .collect()
}

fn engine(home: &TempDir) -> Tidemark {
    let engine = Tidemark::engine(home.path(), &[]);
    let owned = json!({
        "owner": {"uid": "1", "namespace": "shop", "name": "sales"},
        "partitions": 2,
        "config": {"retention.ms": "129600000", "retention.bytes": "1073741824", "min.cleanable.dirty.ratio": "0.25"},
        "partitionConfig": [{"partition": 1, "config": {"retention.ms": "-1"}}],
        "readers": {"onLoss": "Clamp", "headroomMs": 600_000, "ignored": [{"group": "*-test", "reason": "a: #1\nb"}]},
        "access": [{"principal": "User:a", "allow": ["Read"]}],
        "acceptsUnenforcedAccess": true,
    });
    for (name, desired) in [
        ("orders", owned),
        ("no", json!({})),
        ("Clicks_v1", json!({})),
        ("kustomization", json!({})),
    ] {
        engine
            .http("PUT", &format!("/v1/topics/{name}"), Some(&desired.to_string()))
            .json(200);
    }
    engine
}

#[test]
fn the_plan_of_what_is_imported_is_no_change() {
    let home = TempDir::new("import");
    let engine = engine(&home);
    let typed = |line: &str| {
        tidemark(line.split(' '))
            .args(["--control", engine.control()])
            .directory(home.path())
    };
    assert_ends(
        typed("import orders --out a/b"),
        0,
        &["wrote 1 Topic to a/b; asked the engine at"],
    );
    let expected = r#"apiVersion: tidemark.dev/v1alpha1
kind: Topic
metadata:
  name: sales
  namespace: shop
  annotations:
    tidemark.dev/accept-unenforced-access: "true"
spec:
  topicName: orders
  partitions: 2
  config:
    min.cleanable.dirty.ratio: 0.25
    retention.bytes: 1Gi
    retention.ms: 36h
  partitionConfig:
    - partition: 1
      config:
        retention.ms: -1
  readers:
    onLoss: Clamp
    headroom: 10m
    ignored:
      - group: "*-test"
        reason: "a: #1\nb"
  access:
    - principal: "User:a"
      allow:
        - Read
  deletionPolicy: Retain
"#;
    let parsed = |text: &str| serde_saphyr::from_str::<serde_json::Value>(text).unwrap();
    assert_eq!(
        parsed(&contents(&home.join("a/b"))["shop_sales.yaml"]),
        parsed(expected)
    );

    // A topic that is declared is known wherever its manifest is.
    assert_ends(
        typed("import --out a"),
        0,
        &["wrote 3 Topics to a, which declares 1 already"],
    );
    let files = contents(&home.join("a"));
    assert!(files["no.yaml"].contains("name: \"no\"\n"), "{files:?}");
    let (name, clicks) = files
        .iter()
        .find(|(name, _)| name.starts_with("clicks-v1-"))
        .unwrap();
    assert!(clicks.contains("topicName: Clicks_v1\n"), "{name}: {clicks}");
    assert_ends(typed("plan -f a"), 0, &["4 unchanged"]);
    assert_ends(typed("import --out a"), 0, &["wrote 0 Topics"]);
    assert_eq!(contents(&home.join("a")), files);
}

#[test]
fn a_clamp_does_not_become_a_declared_limit() {
    let home = TempDir::new("import-clamp");
    let engine = Tidemark::engine(home.path(), &[]);
    let declare = |retention_ms: i64| {
        let config = json!({"retention.ms": retention_ms.to_string(), "segment.ms": "3600000"});
        let desired = json!({"config": config, "readers": {"onLoss": "Clamp"}}).to_string();
        engine.http("PUT", "/v1/topics/orders", Some(&desired)).json(200)
    };
    declare(30 * 86_400_000);
    plan_table::fill(
        &tokio::runtime::Runtime::new().unwrap(),
        engine.bootstrap(),
        "orders",
        "billing",
    );
    assert_eq!(declare(86_400_000)["verdict"], "Clamped");
    let import = tidemark(["import", "--out", "out", "--control", engine.control()]);
    let expected = [
        "a change is pending",
        "next: tidemark plan -f out --control 127.0.0.1",
    ];
    assert_ends(import.directory(home.path()), 0, &expected);
    let manifest = &contents(&home.join("out"))["orders.yaml"];
    assert!(
        manifest.contains("retention.ms: 1d\n") && !manifest.contains("partitionConfig"),
        "{manifest}"
    );
}

#[test]
fn an_import_that_fails_writes_nothing() {
    let home = TempDir::new("import-fails");
    let engine = engine(&home);
    std::fs::create_dir(home.join("out")).unwrap();
    std::fs::write(home.join("out/no.yaml"), "# mine\n").unwrap();
    let before = contents(&home.join("out"));
    for (flags, error) in [
        ("--out out", "out/no.yaml exists and declares something else"),
        ("orders order --out out", "has no topic order"),
        ("../up --out out", "../up"),
        ("__consumer_offsets --out out", "internal topic"),
        ("--out out/no.yaml", "is no directory"),
        ("--out out/no.yaml/below", "out/no.yaml/below"),
        (
            "orders --out out --cluster-ref main",
            "--cluster-ref is for topics of a Kafka cluster",
        ),
        ("orders --out out --cluster-ref Main", "lower case"),
    ] {
        let import = tidemark(["import", "--control", engine.control()]).args(flags.split(' '));
        assert_ends(import.directory(home.path()), 1, &[error]);
        assert_eq!(contents(&home.join("out")), before, "{flags}");
    }
    // No file can have this name, which shows only when the others are in place.
    let owner = json!({"owner": {"uid": "2", "namespace": "n".repeat(63), "name": "z".repeat(250)}});
    engine
        .http("PUT", "/v1/topics/zebras", Some(&owner.to_string()))
        .json(200);
    let import = tidemark([
        "import",
        "orders",
        "zebras",
        "--out",
        "out",
        "--control",
        engine.control(),
    ]);
    assert_ends(import.directory(home.path()), 1, &["nothing is written to out"]);
    assert_eq!(contents(&home.join("out")), before);
}
