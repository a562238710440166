//! Manifests for a real Kafka 3.9: KafkaTopics by Strimzi's rules, settings that only the broker knows, and the
//! templates for CI.
use serde_json::Value;

use crate::commands::until_printed;
use crate::orders::Orders;
use crate::support::kafka::{Kafka, Release};
use crate::support::peers;
use crate::support::shell::Shell;

const PAUSED: &str = "strimzi.io/pause-reconciliation: 'True'";
const UNMANAGED: &str = "strimzi.io/managed: 'false'";
const OPTIONS: &str = "argocd.argoproj.io/sync-options";
const WEEK: &str = "retention.ms: 604800000";
const MINUTE: &str = "retention.ms: 60000";

fn kafka_topic(annotations: &str, config: &str) -> String {
    format!(
        "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {{name: orders, annotations: {{{annotations}}}}}\n\
         spec:\n  config: {{{config}}}\n"
    )
}

fn write(shell: &Shell, file: &str, text: &str) {
    std::fs::create_dir_all(shell.join(file).parent().unwrap()).unwrap();
    std::fs::write(shell.join(file), text).unwrap();
}

/// `orders` keeps a week, and `billing` has not read its records of two days ago. No retention pass runs.
#[tokio::test(flavor = "multi_thread")]
async fn manifests_are_read_by_the_rules_of_strimzi_and_of_the_broker() {
    let kafka = Kafka::start_release(Release::Oldest, &[("log.retention.check.interval.ms", "3600000")]);
    let orders = Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await;
    orders.commit(0).await;
    let shell = Shell::new("strimzi").replacing("BROKER", kafka.bootstrap());
    pull_requests(&shell);
    a_renamed_kafka_topic(&shell);
    templates(&shell);
    settings_of_the_broker(&shell, &kafka);
}

fn pull_requests(shell: &Shell) {
    let plan = shell.start("tidemark plan --kafka BROKER -f new --base old --ignore-missing");
    let ours =
        "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: orders}, spec: {}}".to_owned();
    let (week, minute) = (kafka_topic("", WEEK), kafka_topic("", MINUTE));
    let readers = |yaml: &str| kafka_topic(&format!("tidemark.dev/readers: '{yaml}'"), MINUTE);
    let with = |setting: &str| kafka_topic("", &format!("{WEEK}, {setting}"));
    let hook = kafka_topic("helm.sh/hook: 'pre-install,pre-upgrade'", WEEK);
    let forced = kafka_topic(&format!("{OPTIONS}: 'Force=true,Replace=true'"), WEEK);
    let of_offsets = |annotations: &str| kafka_topic(annotations, WEEK) + "  topicName: __consumer_offsets\n";
    let deleting = ours.replace("spec: {}", "spec: {deletionPolicy: Delete}");
    for (old, new, code, text) in [
        (
            &week,
            kafka_topic(PAUSED, MINUTE),
            0,
            "Strimzi does not apply it while it is paused",
        ),
        (&kafka_topic(PAUSED, MINUTE), minute.clone(), 2, "billing"),
        (&kafka_topic(UNMANAGED, MINUTE), minute.clone(), 2, "billing"),
        (
            &week,
            kafka_topic("tidemark.dev/paused: 'true'", MINUTE),
            2,
            "(SlowReader)",
        ),
        (&kafka_topic(PAUSED, WEEK), String::new(), 2, "which is blocked"),
        (
            &kafka_topic(UNMANAGED, WEEK),
            String::new(),
            0,
            "keeps its data (strimzi.io/managed: \"false\")",
        ),
        (
            &of_offsets("tidemark.dev/readers: 'whenNone: Allow'"),
            String::new(),
            2,
            "every group would lose its committed offsets",
        ),
        (
            &of_offsets("tidemark.dev/accept-loss: deletion"),
            String::new(),
            2,
            "strimzi.io/managed: \"false\"",
        ),
        (&of_offsets(UNMANAGED), String::new(), 0, "keeps its data"),
        (
            &minute,
            kafka_topic("tidemark.dev/accept-loss: retention.ms=60000", MINUTE),
            0,
            "billing",
        ),
        (&week, ours, 2, "which is blocked"),
        (
            &week,
            week.replace("name: orders", "name: orders, namespace: shop"),
            2,
            "which is blocked",
        ),
        (
            &week,
            hook.clone(),
            2,
            "deleted and comes back empty, because Helm deletes a hook at each upgrade",
        ),
        (
            &week,
            forced.clone(),
            2,
            "because Argo CD deletes a resource with Force=true,Replace=true",
        ),
        (&forced, forced.clone(), 0, "nothing changes"),
        (
            &forced,
            forced.replace("annotations: {", "annotations: {owner: shop, "),
            2,
            "comes back empty",
        ),
        (
            &week,
            kafka_topic(&format!("{OPTIONS}: Replace=true"), WEEK),
            0,
            "nothing changes",
        ),
        (
            &kafka_topic("helm.sh/resource-policy: keep", WEEK),
            String::new(),
            0,
            "it is kept by Helm",
        ),
        (
            &kafka_topic(&format!("{OPTIONS}: 'Delete=false,Prune=false'"), WEEK),
            String::new(),
            0,
            "it is kept by Argo CD",
        ),
        (
            &kafka_topic("kustomize.toolkit.fluxcd.io/prune: disabled", WEEK),
            String::new(),
            0,
            "it is kept by Flux",
        ),
        (
            &kafka_topic(&format!("{OPTIONS}: Prune=confirm"), WEEK),
            String::new(),
            2,
            "which is blocked",
        ),
        (&hook, hook.clone(), 0, "1 not checked (KafkaTopic orders)"),
        (
            &week,
            kafka_topic("helm.sh/hook: pre-install", WEEK),
            2,
            "leaves its release",
        ),
        (
            &week,
            format!("{week}  replicas: 3\n"),
            2,
            "the number of brokers that are up is 1",
        ),
        (&week, format!("{week}  replicas: 1\n"), 0, "changes nothing"),
        (
            &String::new(),
            format!("{week}  replicas: 3\n").replace("orders", "new"),
            2,
            "(Unsupported)",
        ),
        (
            &deleting,
            deleting.replace("name: orders", "name: orders, namespace: shop"),
            0,
            "handed over to shop/orders",
        ),
        (
            &week,
            readers("{ignored: [{group: billing}], whenNone: Allow}"),
            0,
            "7d → 1m",
        ),
        (
            &week,
            readers("{ignroed: []}"),
            1,
            "line 1 of the annotation: ignroed",
        ),
        (&week, kafka_topic("", "retention.ms: 20d"), 1, "write 1728000000"),
        (
            &week,
            kafka_topic("", "<<: {retention.ms: 2.592e+09}"),
            0,
            "7d → 30d",
        ),
        (
            &week,
            with("message.downconversion.enable: false, segment.index.bytes: 8"),
            0,
            "message.downconversion.enable",
        ),
        (
            &week,
            with("confluent.value.schema.validation: true"),
            2,
            "Unknown topic config name",
        ),
    ] {
        write(shell, "old/orders.yaml", old);
        write(shell, "new/orders.yaml", &new);
        until_printed(&plan, code, text);
    }
}

fn a_renamed_kafka_topic(shell: &Shell) {
    let named = |name: &str, annotations: &str| {
        kafka_topic(annotations, WEEK).replace("name: orders", &format!("name: {name}"))
            + "  topicName: orders\n"
    };
    let plan = |annotations: &str| {
        write(shell, "before/orders.yaml", &named("orders", annotations));
        write(shell, "after/orders.yaml", &named("shop-orders", ""));
        let output = shell
            .start("tidemark plan --kafka BROKER -f after --base before")
            .output();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, printed) = plan("");
    assert_eq!(code, Some(2), "{printed}");
    assert!(
        printed.contains("first commit the annotation strimzi.io/managed: \"false\" on orders"),
        "{printed}"
    );
    for useless in ["Wait for", "accept-loss", "deletionPolicy"] {
        assert!(!printed.contains(useless), "{printed}");
    }
    let (code, printed) = plan(UNMANAGED);
    assert!(code == Some(0) && printed.contains("keeps its data"), "{printed}");
}

fn templates(shell: &Shell) {
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    write(
        shell,
        "topics/orders.yaml",
        &kafka_topic("", "retention.ms: VALUE"),
    );
    write(shell, "values/retention", "604800000");
    write(shell, "client.properties", "client.id=ci\n");
    shell.run("git init -b main; git add topics values; git -c user.name=test -c user.email=test@example.com commit -m base");
    let job = |file: &str, pointer: &str, variables: &str| {
        let template: Value = serde_saphyr::from_str(&shell.read(&format!("deploy/ci/{file}"))).unwrap();
        let script = template.pointer(pointer).unwrap().as_str().unwrap();
        let start = shell.start(&format!("export {variables}\n{script}"));
        start.env(
            "PLAN_RENDER",
            "sed \"s/VALUE/$(cat values/retention)/\" topics/orders.yaml",
        )
    };
    let github = "KAFKA=BROKER PLAN_BASE=main PLAN_PATH=topics GITHUB_ACTIONS=true GITHUB_ACTION_PATH=deploy/ci GITHUB_STEP_SUMMARY=summary";
    let github = job("action.yml", "/runs/steps/0/run", github);
    let gitlab = "TIDEMARK_KAFKA=BROKER TIDEMARK_COMMAND_CONFIG=client.properties CI_MERGE_REQUEST_DIFF_BASE_SHA=main TOPICS=topics";
    let gitlab = job("gitlab.yml", "/tidemark-plan/script/0", gitlab);
    until_printed(&gitlab, 0, "nothing changes");
    write(shell, "values/retention", "60000");
    until_printed(&gitlab, 2, "SlowReader");
    for (config, code, text) in [
        ("client.properties", 2, "::error file="),
        ("client.id=ci\nsecurity.protocol=PLAINTEXT", 2, "::error file="),
        ("security.protocol=NONSENSE", 1, "security.protocol"),
    ] {
        until_printed(&github.clone().env("COMMAND_CONFIG", config), code, text);
    }
}

fn settings_of_the_broker(shell: &Shell, kafka: &Kafka) {
    let topic = |name: &str, config: &str| {
        format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {name}}}, spec: {{config: {{{config}}}}}}}"
        )
    };
    let config =
        "message.downconversion.enable: false, cleanup.policy: 'compact, delete', segment.bytes: 100k";
    write(shell, "applied/old.yaml", &topic("old", config));
    write(
        shell,
        "applied/foreign.yaml",
        &topic("foreign", "confluent.value.schema.validation: true"),
    );
    write(shell, "applied/orders.yaml", &kafka_topic("", MINUTE));
    let running = shell.serve("tidemark run --kafka BROKER --topics applied");
    let status = shell.start("unset TIDEMARK_CONTROL; tidemark status || true");
    until_printed(&status, 0, "True Applied");
    until_printed(&status, 0, "False Unsupported");
    let described = kafka.configs(["--describe", "--entity-type", "topics", "--entity-name", "old"]);
    for setting in [
        "message.downconversion.enable=false",
        "cleanup.policy=compact,delete",
        "segment.bytes=100000",
    ] {
        assert!(described.contains(setting), "{described}");
    }
    assert!(
        running
            .log()
            .contains("orders.yaml:1: KafkaTopic orders is not applied"),
        "{}",
        running.log()
    );
}
