//! Plan, admission, status, readers and metrics agree on floor, ceiling and kept bytes of a trimmed topic.
use serde_json::{Value, json};
use tidemark_core::units::about_bytes;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::running::{
    NAMESPACE, Operator, TIMEOUT, apply, condition, delete, event, install, manifest, notes, pause, ready,
    topic,
};
use crate::support::kube::KubeApi;
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{eventually, until};

const DAY_MS: i64 = 86_400_000;
const TRIM: &str = ", trim: {olderThan: 5d}";

fn spec(more: &str) -> String {
    let config = "{retention.ms: 30d, retention.bytes: 3Gi, segment.ms: 1h}";
    format!("{{config: {config}, readers: {{headroom: 0}}{more}}}")
}

struct Scene {
    kube: KubeApi,
    engine: Tidemark,
    admission: String,
    runtime: tokio::runtime::Runtime,
    _operator: Operator,
    _home: TempDir,
}

impl Scene {
    fn start() -> Self {
        let (kube, home) = (KubeApi::start(), TempDir::new("trim"));
        install(&kube);
        let engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
        let admission = format!("127.0.0.1:{}", free_port());
        let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
        let flags = ["--admission", &admission];
        Self {
            _operator: Operator::start_with(&kube, engine.control(), rights, "operator", &flags),
            runtime: tokio::runtime::Runtime::new().unwrap(),
            kube,
            engine,
            admission,
            _home: home,
        }
    }

    /// Ten segments of 100 records, from 10.5 to 1.5 days old.
    fn fill(&self) {
        let now_ms = jiff::Timestamp::now().as_millisecond();
        self.runtime.block_on(async {
            let mut client = Client::connect(self.engine.bootstrap(), "test").await.unwrap();
            for days in (1..=10).rev() {
                let record = ClientRecord::new(now_ms - days * DAY_MS - DAY_MS / 2, "an order");
                client.produce("orders", 0, &vec![record; 100]).await.unwrap();
            }
        });
    }

    fn commit(&self, group: &str, offset: i64) {
        self.runtime.block_on(async {
            let mut client = Client::connect(self.engine.bootstrap(), "test").await.unwrap();
            client.commit(group, "orders", 0, offset).await.unwrap();
        });
    }

    fn command(&self, line: &str) -> Start {
        tidemark(line.split(' ')).args(["--control", self.engine.control()])
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.command(line).args(["-o", "json"]).run()).unwrap()
    }

    /// The warnings of the webhook, which is asked as an API server asks it.
    fn warnings(&self, name: &str, spec: &str) -> Vec<String> {
        let object: Value = serde_saphyr::from_str(&manifest(name, spec)).unwrap();
        let review = json!({
            "apiVersion": "admission.k8s.io/v1",
            "kind": "AdmissionReview",
            "request": {
                "uid": "1", "name": name, "namespace": NAMESPACE, "operation": "CREATE", "userInfo": {},
                "kind": {"group": "tidemark.dev", "version": "v1alpha1", "kind": "Topic"},
                "resource": {"group": "tidemark.dev", "version": "v1alpha1", "resource": "topics"},
                "object": object, "dryRun": true,
            },
        });
        // The certificate is for the name of the Service.
        let server = format!("--server=https://{}", self.admission);
        let post = self.kube.kubectl([
            &server,
            "--insecure-skip-tls-verify",
            "create",
            "--raw=/topics",
            "-f",
            "-",
        ]);
        eventually("an answer in time", TIMEOUT, || {
            let output = post.output_with(review.to_string().as_bytes());
            let answer: Value = serde_json::from_slice(&output.stdout).map_err(|_| format!("{output:?}"))?;
            assert_eq!(answer["response"]["allowed"], true, "{answer}");
            let warnings: Vec<String> =
                serde_json::from_value(answer["response"]["warnings"].clone()).unwrap_or_default();
            if warnings.concat().contains("did not answer within") {
                return Err(format!("{warnings:?}"));
            }
            Ok(warnings)
        })
    }

    fn metric(&self, series: &str) -> f64 {
        let page = self.engine.http("GET", "/metrics", None).body;
        let line = page.lines().find(|line| line.starts_with(series));
        let line = line.unwrap_or_else(|| panic!("no {series}:\n{page}"));
        line.rsplit(' ').next().unwrap().parse().unwrap()
    }

    /// Runs passes until the log starts at this offset and `TrimActive` is `STATUS/REASON`.
    fn trimmed_to(&self, log_start: i64, wanted: &str) -> Value {
        eventually(wanted, TIMEOUT, || {
            self.engine.pass();
            let start = self.engine.get("/v1/topics/orders")["partitions"][0]["logStart"].clone();
            let orders = topic(&self.kube, "orders");
            if start == log_start && condition(&orders, "TrimActive") == wanted {
                return Ok(orders);
            }
            Err(format!("log start {start}: {}", orders["status"]))
        })
    }
}

#[test]
fn every_view_shows_the_same_floor_ceiling_and_kept_bytes() {
    let scene = Scene::start();
    apply(&scene.kube, "orders", &spec(""));
    let untrimmed = ready(&scene.kube, "orders", "True/Applied");
    assert_eq!(condition(&untrimmed, "TrimActive"), "absent");
    scene.fill();
    scene.commit("billing", 250);
    scene.commit("audit", 1_000);
    let segments = scene.engine.get("/v1/topics/orders/partitions/0/segments");
    let segment = segments["segments"][0]["sizeBytes"].as_i64().unwrap();
    let (freed, kept) = (2 * segment, 4 * segment);

    before_the_apply(&scene, freed, kept);
    apply(&scene.kube, "orders", &spec(TRIM));
    after_the_apply(&scene, kept);
    conditions_follow_readers_and_edits(&scene);
    a_broken_max_age_is_reported_and_leaves_the_topic_ready(&scene);
    an_invalid_edit_stops_trim_and_a_move_keeps_the_records(&scene);
}

fn an_invalid_edit_stops_trim_and_a_move_keeps_the_records(scene: &Scene) {
    let kube = &scene.kube;
    let deleting = spec(", trim: {olderThan: 5d}, deletionPolicy: Delete");
    apply(kube, "orders", &deleting);
    let id = scene.trimmed_to(600, "True/Trimming")["status"]["topicId"].clone();
    // The API server does not know that the engine's default is shorter.
    apply(
        kube,
        "orders",
        &deleting.replace("retention.ms: 30d, ", "").replace("5d", "20d"),
    );
    scene.trimmed_to(600, "False/Invalid");
    assert_eq!(scene.engine.get("/v1/topics/orders")["paused"], true);

    apply(kube, "sales", &spec(", topicName: orders, adopt: true"));
    ready(kube, "sales", "False/Conflict");
    delete(kube, "orders");
    assert_eq!(ready(kube, "sales", "True/Applied")["status"]["topicId"], id);
}

fn before_the_apply(scene: &Scene, freed: i64, kept: i64) {
    let proposed = &scene.json("topics orders --trim-older-than 5d")["topics"][0]["proposedTrim"];
    assert_eq!(proposed["estimatedSavingBytes"], freed, "{proposed}");

    let plan = scene.command("plan -f - -o json");
    let plan: Value =
        serde_json::from_str(&plan.run_with(manifest("orders", &spec(TRIM)).as_bytes())).unwrap();
    let trim = &plan[0]["trim"];
    let shown = [
        "olderThanMs",
        "retentionMs",
        "worstCaseBytes",
        "keptBytes",
        "readers",
    ]
    .map(|key| &trim[key]);
    let readers = json!([
        {"kind": "Group", "name": "billing", "bytes": kept},
        {"kind": "Group", "name": "audit", "bytes": 0},
    ]);
    assert_eq!(
        json!(shown),
        json!([5 * DAY_MS, 30 * DAY_MS, 4_i64 << 30, kept, readers])
    );
    let first = &trim["partitions"][0];
    assert_eq!(json!([first["startAfter"], first["bytes"]]), json!([200, freed]));

    let warnings = scene.warnings("orders", &spec(TRIM));
    let warnings = Vec::from_iter(warnings.iter().map(|one| one.strip_prefix("orders: ").unwrap()));
    assert_eq!(json!(warnings), plan[0]["warnings"]);
    let (freed, kept) = (about_bytes(freed), about_bytes(kept));
    assert_eq!(
        warnings,
        [
            &format!(
                "trim after 5d deletes 200 records ({freed}) that every counted reader has read, and keeps {kept} for group billing"
            ),
            "counted readers: group billing, group audit; unread records stay for up to 30d; worst-case size 4.0 GiB",
            "a consumer that starts later may find only the last 5d",
        ]
    );
}

fn after_the_apply(scene: &Scene, kept: i64) {
    let orders = scene.trimmed_to(200, "True/KeptForReader");
    assert_eq!(condition(&orders, "Ready"), "True/Applied");
    let status = &orders["status"];
    let kept_for = json!([{"kind": "Group", "name": "billing", "bytes": kept}]);
    assert_eq!(
        status["trim"],
        json!({"olderThan": "5d", "keptBytes": kept, "keptFor": kept_for})
    );
    assert_eq!(
        json!([status["retention"], status["capacity"]["worstCaseBytes"]]),
        json!(["30d", 4_i64 << 30])
    );
    assert_eq!(
        event(&scene.kube, "orders", "KeptForReader"),
        "TrimActive is True: records older than 5d are kept for group billing"
    );
    let printed = scene.command("status").run();
    let sentence = format!(
        "orders: trim after 5d, retention 30d or 3Gi; {} kept for group billing\n",
        about_bytes(kept)
    );
    assert!(printed.ends_with(&sentence), "{printed}");

    let rows = scene.json("readers orders");
    let rows: Vec<Value> = rows
        .as_array()
        .unwrap()
        .iter()
        .map(|row| json!([row["reader"], row["keptBytes"]]))
        .collect();
    assert_eq!(json!(rows), json!([["audit", 0], ["billing", kept]]));
    let table = scene.command("readers orders").run();
    assert!(
        table.contains("   KEPT   ") && table.contains(&about_bytes(kept)),
        "{table}"
    );

    for (series, value) in [
        (
            r#"tidemark_reader_kept_bytes{topic="orders",partition="0",reader="billing""#,
            kept,
        ),
        (
            r#"tidemark_reader_kept_bytes{topic="orders",partition="0",reader="audit""#,
            0,
        ),
        (r#"tidemark_trim_older_than_seconds{topic="orders""#, 5 * 86_400),
        (r#"tidemark_retention_limit_seconds{topic="orders""#, 30 * 86_400),
        (r#"tidemark_trimmed_records_total{topic="orders""#, 200),
    ] {
        assert_eq!(scene.metric(series).to_string(), value.to_string(), "{series}");
    }
    assert_eq!(scene.warnings("orders", &spec(TRIM)), [""; 0], "nothing is new");
}

fn conditions_follow_readers_and_edits(scene: &Scene) {
    let kube = &scene.kube;
    pause(kube, "orders", true);
    scene.trimmed_to(200, "False/Paused");
    scene.commit("billing", 1_000);
    scene.engine.pass();
    let paused = scene.trimmed_to(200, "False/Paused");
    assert_eq!(condition(&paused, "Ready"), "True/Applied");
    pause(kube, "orders", false);
    scene.trimmed_to(600, "True/Trimming");
    event(kube, "orders", "Trimming");
    assert_eq!(notes(kube, "orders", "KeptForReader").len(), 1);

    apply(kube, "orders", &spec(""));
    assert_eq!(scene.trimmed_to(600, "absent")["status"].get("trim"), None);

    apply(kube, "orders", &spec(TRIM));
    scene.trimmed_to(600, "True/Trimming");
    delete(kube, "orders");
    until("trim to end with its Topic", TIMEOUT, || {
        scene.engine.get("/v1/topics/orders").get("trim").is_none()
    });
}

fn a_broken_max_age_is_reported_and_leaves_the_topic_ready(scene: &Scene) {
    let (kube, broken) = (&scene.kube, "{config: {retention.ms: 1d}, maxAge: 24h}");
    let warnings = scene.warnings("visits", broken);
    assert!(
        warnings[0].starts_with("visits: records can stay 8d 2h 1m, maxAge is 24h; set "),
        "{warnings:?}"
    );
    apply(kube, "visits", broken);
    let visits = ready(kube, "visits", "True/Applied");
    assert_eq!(condition(&visits, "MaxAgeOk"), "False/WorstCaseExceedsMaxAge");
    assert_eq!(
        visits["status"]["maxAge"],
        json!({"declared": "24h", "worstCase": "8d 2h 1m"})
    );
    assert_eq!(
        event(kube, "visits", "WorstCaseExceedsMaxAge"),
        warnings[0].replacen("visits", "MaxAgeOk is False", 1)
    );
    apply(
        kube,
        "visits",
        "{config: {retention.ms: 18h, segment.ms: 2h}, maxAge: 24h}",
    );
    let visits = ready(kube, "visits", "True/Applied");
    assert_eq!(condition(&visits, "MaxAgeOk"), "True/WithinMaxAge");
    event(kube, "visits", "WithinMaxAge");
}
