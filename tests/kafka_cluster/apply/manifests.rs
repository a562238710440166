//! `tidemark apply -f` does what `tidemark plan -f` shows.
use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::ClusterClient as _;

use super::{DAY, Scene, commands};
use crate::support::kafka::tool_on;
use crate::support::shell::ends_with;
use crate::support::wait::{TIMEOUT, until};

const KAFKA: &str = "--kafka localhost:9092";

impl Scene {
    fn declare(&self, topic: &str, spec: &str) {
        let manifest = format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {topic}}}, spec: {spec}}}"
        );
        std::fs::write(self.shell.join(&format!("topics/{topic}.yaml")), manifest).unwrap();
    }

    /// Applies the manifests, which must end as their plan does.
    #[track_caller]
    fn apply_as_planned(&self, flags: &str, code: i32, text: &str) -> String {
        let plan = self.run(&format!("tidemark plan {KAFKA} -f topics {flags}"), code, "");
        let printed = self.run(
            &format!("tidemark apply {KAFKA} -f topics --yes {flags}"),
            code,
            text,
        );
        assert_eq!(printed.lines().next(), plan.lines().next());
        printed
    }

    /// `None` where there is no such topic.
    fn partitions(&self, topic: &str) -> Option<usize> {
        let mut topics = self.runtime.block_on(self.client.metadata(None)).unwrap();
        topics.remove(topic).map(|found| found.unwrap().partitions.len())
    }

    fn days(&self, topic: &str) -> Option<i64> {
        let ms = self.overrides(topic).remove("retention.ms");
        ms.map(|ms| ms.parse::<i64>().unwrap() / DAY)
    }
}

pub(super) fn are_applied_once(scene: &Scene, apply: &str) {
    scene.shell.run("mkdir topics");
    scene.fill(
        "invoices",
        &[("segment.ms", DAY), ("retention.ms", 20 * DAY)],
        10 * DAY,
        100,
    );
    creates_grows_and_lowers(scene, apply);
    resets_a_removed_setting_only_with_a_base(scene);
    deletes_no_topic(scene);
    applies_nothing_of_a_doubtful_directory(scene);
    trims_once(scene);
    two_jobs_apply_one_directory(scene);
    spends_an_acceptance(scene);
}

fn two_jobs_apply_one_directory(scene: &Scene) {
    for (partitions, days) in [(1, 20), (3, 30)] {
        for topic in ["a", "b", "c", "d"] {
            scene.declare(
                topic,
                &format!("{{partitions: {partitions}, config: {{retention.ms: {days}d}}}}"),
            );
        }
        let script = format!("tidemark apply {KAFKA} -f topics --yes");
        // The controller knows the topics of the other job before the brokers list them, and a job then asks for another try.
        let job = || {
            if let Err(why) = ends_with(&scene.shell.start(&script), 0, "") {
                assert!(why.contains("do not list it yet"), "{why}");
                scene.run(&script, 0, "");
            }
        };
        std::thread::scope(|scope| [scope.spawn(job), scope.spawn(job)].map(|job| job.join().unwrap()));
        assert_eq!(
            (scene.partitions("d"), scene.days("d")),
            (Some(partitions), Some(days))
        );
    }
    scene.shell.run("rm topics/?.yaml");
}

fn spends_an_acceptance(scene: &Scene) {
    scene.fill("returns", &[("retention.ms", 20 * DAY)], 10 * DAY, 100);
    scene.commit("returns", 300);
    let declare = |value: &str| {
        let manifest = format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, spec: {{config: {{retention.ms: 1h}}}}, \
             metadata: {{name: returns, annotations: {{tidemark.dev/accept-loss: '{value}'}}}}}}"
        );
        std::fs::write(scene.shell.join("topics/returns.yaml"), manifest).unwrap();
    };
    declare("true");
    scene.apply_as_planned("", 2, "does not fit: it lacks retention.ms=3600000");
    declare("retention.ms=1h");
    let acls = |edit: &str| {
        let rule = [
            "--force",
            "--deny-principal",
            "User:*",
            "--operation",
            "Write",
            "--topic",
            "__tidemark_rules",
        ];
        let everything = [
            "--force",
            "--allow-principal",
            "User:*",
            "--operation",
            "All",
            "--topic",
            "__tidemark_rules",
        ];
        for rule in [rule, everything] {
            tool_on(scene.kafka.bootstrap(), "org.apache.kafka.tools.AclCommand")
                .arg(edit)
                .args(rule)
                .run();
        }
    };
    acls("--add");
    scene.run(
        &format!("tidemark apply {KAFKA} -f topics/returns.yaml --yes --strict"),
        1,
        "cannot be recorded as spent",
    );
    assert_eq!(scene.days("returns"), Some(20));
    acls("--remove");
    let printed = scene.apply_as_planned("", 0, "returns: retention.ms=1h is in force");
    assert!(printed.contains("skips to the end") && !printed.contains("cannot be recorded"));

    scene.run(
        &format!("tidemark apply {KAFKA} --topic returns --set retention.ms=20d --yes"),
        0,
        "in force",
    );
    scene.commit("returns", 1_000);
    scene.produce("returns", [SystemClock::new().wall_ms() - 10 * DAY], 100);
    scene.apply_as_planned("", 2, "is spent");
    assert_eq!(scene.days("returns"), Some(20));
    declare("retention.ms=1h again=2");
    scene.apply_as_planned("", 0, "returns: retention.ms=1h is in force");
    scene.shell.run("rm topics/returns.yaml");
}

fn creates_grows_and_lowers(scene: &Scene, apply: &str) {
    scene.declare("invoices", "{partitions: 2, config: {retention.ms: 7d}}");
    scene.declare(
        "refunds",
        "{partitions: 3, config: {retention.ms: 2d}, deletionPolicy: Delete}",
    );
    let state = || {
        (
            scene.days("invoices"),
            ["invoices", "refunds"].map(|topic| scene.partitions(topic)),
        )
    };
    scene.run(apply, 1, "add --yes");
    let moves_back = || scene.commit("invoices", 300);
    let said = ["Create 1 topic and change 1 topic?", "is blocked (SlowReader)"];
    scene.confirm(apply, moves_back, 2, &said);
    scene.apply_as_planned("", 2, "--skip-blocked applies the rest: 1 topic");
    assert_eq!(state(), (Some(20), [Some(1), None]));

    // A clamp needs a process that follows the reader.
    scene.declare(
        "invoices",
        "{partitions: 2, config: {retention.ms: 7d}, readers: {onLoss: Clamp}}",
    );
    let skipping = format!("{apply} --yes --skip-blocked");
    let printed = scene.run(&skipping, 2, "refunds: the topic is created");
    assert!(printed.contains("no part of a Topic whose plan fails: invoices"));
    assert_eq!(state(), (Some(20), [Some(1), Some(3)]));
    assert_eq!(scene.days("refunds"), Some(2));

    scene.commit("invoices", 700);
    scene.declare(
        "invoices",
        "{partitions: 2, config: {retention.ms: 7d}, minAge: 8d}",
    );
    scene.apply_as_planned("", 2, "minAge");
    scene.declare(
        "invoices",
        "{partitions: 2, config: {retention.ms: 7d}, readers: {required: [ledger]}}",
    );
    scene.apply_as_planned("", 2, "ledger");
    assert_eq!(state(), (Some(20), [Some(1), Some(3)]));

    scene.declare("invoices", "{partitions: 2, config: {retention.ms: 7d}}");
    let printed = scene.apply_as_planned("", 0, "invoices: partitions=2 is in force");
    assert!(commands(&printed)[0].contains("--topic invoices --set retention.ms=20d"));
    assert_eq!(state(), (Some(7), [Some(2), Some(3)]));
    scene.apply_as_planned("", 0, "There is nothing to apply");
}

fn resets_a_removed_setting_only_with_a_base(scene: &Scene) {
    let unknown = || {
        let plan = scene
            .shell
            .run(&format!("tidemark plan {KAFKA} -f topics/refunds.yaml -o json"));
        let plan: Value = serde_json::from_str(&plan).unwrap();
        plan[0]["notChecked"].to_string()
    };
    assert!(!unknown().contains("removed from the manifest"));
    scene.shell.run("cp -r topics applied");
    scene.declare("refunds", "{partitions: 3, deletionPolicy: Delete}");
    assert!(unknown().contains("the operator would reset them; compare with --base): retention.ms"));
    scene.run(&format!("tidemark apply {KAFKA} -f topics --yes"), 0, "they stay");
    assert_eq!(scene.days("refunds"), Some(2));

    scene.declare("invoices", "{partitions: 2}");
    scene.apply_as_planned("--base applied", 0, "refunds: retention.ms=default is in force");
    // No manifest has ever declared segment.ms.
    assert_eq!(
        Vec::from_iter(scene.overrides("invoices").into_keys()),
        ["segment.ms"]
    );
    assert_eq!(scene.days("refunds"), None);
}

fn deletes_no_topic(scene: &Scene) {
    scene.declare(
        "refunds",
        "{partitions: 3, deletionPolicy: Delete, readers: {whenNone: Allow}}",
    );
    scene.shell.run("cp topics/* applied; rm topics/refunds.yaml");
    let flags = format!("{KAFKA} -f topics --base applied");
    scene.run(&format!("tidemark plan {flags}"), 0, "deletes the topic");
    let printed = scene.run(
        &format!("tidemark apply {flags} --yes"),
        0,
        "deletes no topic. Left as they are: refunds",
    );
    assert!(
        !printed.contains("deletes the topic") && !printed.contains("1 deletion"),
        "{printed}"
    );
    assert_eq!(scene.partitions("refunds"), Some(3));
}

fn applies_nothing_of_a_doubtful_directory(scene: &Scene) {
    let apply = format!("tidemark apply {KAFKA} -f topics --yes --skip-blocked");
    scene.declare("quotes", "{}");
    scene.declare("other", "{config: {retention.ms: 1.5d}}");
    scene.run(&apply, 1, "manifests that cannot be planned");
    scene.declare("other", "{clusterRef: {name: staging}}");
    scene.run(&apply, 1, "differ in spec.clusterRef (none, default/staging)");
    scene.shell.run("rm topics/other.yaml topics/quotes.yaml");
    assert_eq!(
        ["quotes", "other"].map(|topic| scene.partitions(topic)),
        [None; 2]
    );

    let kafka_topic =
        "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: quotes}, spec: {}}";
    let piped = format!("echo '{kafka_topic}' | tidemark apply {KAFKA} -f - --yes");
    scene.run(&piped, 0, "Left to Strimzi or Terraform: quotes");
    assert_eq!(scene.partitions("quotes"), None);

    // What another client creates during the question is not taken for the planned topic.
    scene.declare("quotes", "{config: {retention.ms: 2d}}");
    let creates = || scene.fill("quotes", &[], 0, 1);
    let asking = format!("tidemark apply {KAFKA} -f topics/quotes.yaml");
    scene.confirm(
        &asking,
        creates,
        2,
        &["another client has created the topic since the plan"],
    );
    assert_eq!(scene.days("quotes"), None);
    scene.shell.run("rm topics/quotes.yaml");
}

fn trims_once(scene: &Scene) {
    scene.fill("receipts", &[("retention.ms", 20 * DAY)], 10 * DAY, 100);
    scene.commit("receipts", 700);
    scene.declare("invoices", "{partitions: 3}");
    scene.declare("receipts", "{partitions: 3, trim: {olderThan: 1d}}");
    let apply = format!("tidemark apply {KAFKA} -f topics --yes --headroom 1s");
    scene.run(&apply, 0, "receipts: deleted 700 records");
    assert_eq!(
        (scene.log_start("receipts"), scene.partitions("receipts")),
        (700, Some(3))
    );
    scene.run(&apply, 0, "There is nothing to apply");
    scene.shell.run("rm topics/receipts.yaml");
}

pub(super) fn are_left_to_their_manager(scene: &Scene) {
    scene.declare("invoices", "{config: {retention.ms: 20d}}");
    scene.shell.run("cp -r topics managed");
    let run = format!("tidemark run {KAFKA} --topics managed --control 127.0.0.1:9097");
    let mut running = scene.shell.serve(&run);
    until("the manifest to be applied", TIMEOUT, || {
        scene.days("invoices") == Some(20)
    });

    // Without a base, the plan knows the removed key from its manager.
    scene.declare("invoices", "{}");
    let plan = format!("tidemark plan {KAFKA} -f topics");
    let printed = scene.shell.until(&plan, "retention.ms 20d → 30d");
    assert!(!printed.contains("removed from the manifest"), "{printed}");
    let apply = format!("tidemark apply {KAFKA} -f topics --yes");
    for spec in [
        "{}",
        "{config: {retention.ms: 15d}}",
        "{config: {retention.ms: 25d}}",
        "{partitions: 4, config: {retention.ms: 20d}}",
    ] {
        scene.declare("invoices", spec);
        scene.run(&apply, 2, "manages the topic");
    }
    assert_eq!(
        (scene.days("invoices"), scene.partitions("invoices")),
        (Some(20), Some(3))
    );
    scene.run(
        &format!("tidemark apply {KAFKA} -f managed"),
        0,
        "There is nothing to apply",
    );

    scene.declare("invoices", "{}");
    scene.shell.run("cp topics/* managed");
    until("the manager to do as planned", TIMEOUT, || {
        scene.days("invoices").is_none()
    });
    assert_eq!(
        Vec::from_iter(scene.overrides("invoices").into_keys()),
        ["segment.ms"]
    );
    assert!(running.stop().success());
}
