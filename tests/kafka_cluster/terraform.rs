//! Plans of Terraform and OpenTofu against a real broker.
//!
//! `plan-opentofu.json` and `plan-terraform.json` are what the two printed for one change of fourteen topics of
//! Mongey/kafka, and `plan-two-clusters.json` for a module with a provider alias; only the host in `provider_name` is
//! replaced. `plan-services-composed.json` is composed from the schemas of the other providers.
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::commands::until_printed;
use crate::orders::{HOUR, Orders};
use crate::support::documentation::{overlay, steps};
use crate::support::kafka::Kafka;
use crate::support::peers;
use crate::support::process::Start;
use crate::support::shell::Shell;

mod composed;

const DAY: i64 = 24 * HOUR;
/// The topics whose real apply deleted a record that `billing` had not read, without `unknown`.
const LOST: [&str; 9] = [
    "drifted",
    "gone",
    "imported",
    "key-removed",
    "lowered",
    "no-config",
    "relabelled",
    "renamed",
    "shrunk",
];
const KEPT: [&str; 4] = ["forgotten", "moved", "raised", "same"];
/// What the plans hold beside names and settings.
const SECRETS: [&str; 5] = [
    "made-up",
    "must-not-be-printed",
    "lkc-00000",
    "111122223333",
    "example.invalid",
];

/// Three records a topic, of which `billing` has read the first; the second is older than the brokers' default.
async fn create(orders: &Orders, bootstrap: &str, name: &str) {
    let (days, ages) = if name == "drifted" {
        (90, [41, 40, 0])
    } else {
        (30, [10, 9, 0])
    };
    let config = [("retention.ms", days * DAY), ("segment.ms", HOUR)];
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: Some(if name == "shrunk" { 2 } else { 1 }),
        config: config
            .map(|(key, value)| (key.to_owned(), Some(value.to_string())))
            .into(),
        made_by: None,
    };
    orders.client.create_topic(&topic, Some(1)).await.unwrap();
    let mut wire = Client::connect(bootstrap, "test").await.unwrap();
    for age in ages {
        let record = [ClientRecord::new(
            SystemClock::new().wall_ms() - age * DAY,
            "a record",
        )];
        let produce = async || {
            Client::connect(bootstrap, "test")
                .await
                .ok()?
                .produce(name, 0, &record)
                .await
                .ok()
        };
        orders.until("a record to be taken", produce).await;
    }
    wire.commit("billing", name, 0, 1).await.unwrap();
    if name == "shrunk" {
        wire.commit("export", name, 0, 0).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_is_checked_against_readers() {
    let kafka = Kafka::start(&[("log.retention.check.interval.ms", "3600000")]);
    let bootstrap = kafka.bootstrap();
    let orders = Orders::create(vec![bootstrap.to_owned()], 1, 100).await;
    orders.commit(0).await;
    for name in LOST.iter().chain(&KEPT).chain(&["unknown", "orders-eu"]) {
        create(&orders, bootstrap, name).await;
    }
    let shell = Shell::new("terraform")
        .with_programs(&peers::folder("tofu"))
        .replacing("localhost:9092", bootstrap)
        .replacing(
            "RECORDED",
            peers::source("tests/kafka_cluster/terraform").to_str().unwrap(),
        );
    recorded_plans(&shell);
    several_clusters(&shell);
    other_providers(&shell);
    a_removed_topic_of_an_unknown_alias(&shell);
    a_file_of_readers(&shell);
    composed::all(&shell);
    real_output(&shell);
    pipelines(&shell);
}

fn plan(shell: &Shell, flags: &str) -> Start {
    shell.start(&format!("tidemark plan --kafka localhost:9092 {flags}"))
}

#[track_caller]
fn prints(shell: &Shell, flags: &str, code: i32, text: &str) -> String {
    let printed = until_printed(&plan(shell, flags), code, text);
    assert!(
        !SECRETS.iter().any(|secret| printed.contains(secret)),
        "{printed}"
    );
    printed
}

fn write(shell: &Shell, file: &str, text: impl ToString) {
    std::fs::write(shell.join(file), text.to_string()).unwrap();
}

fn recorded(file: &str) -> Value {
    let text = std::fs::read_to_string(peers::source("tests/kafka_cluster/terraform").join(file));
    serde_json::from_str(&text.unwrap()).unwrap()
}

/// Writes `one.json`: a recorded plan with only the resource at this address, after an edit of its change.
fn write_one(shell: &Shell, file: &str, address: &str, edit: impl FnOnce(&mut Value)) {
    let mut plan = recorded(file);
    let changes = plan["resource_changes"].as_array_mut().unwrap();
    changes.retain(|change| change["address"] == address);
    edit(&mut changes[0]["change"]);
    write(shell, "one.json", plan);
}

fn recorded_plans(shell: &Shell) {
    for file in ["plan-opentofu.json", "plan-terraform.json"] {
        let flags = format!("-f - -o table -o json=verdicts.json <'RECORDED/{file}'");
        let printed = prints(shell, &flags, 1, "9 blocked, 1 safe, 3 unchanged");
        for text in [
            "kafka_topic.unknown is not planned: its config is known only after the apply",
            r#"kafka_topic.each["key-removed"] (-): retention.ms 30d → 7d"#,
            r#"kafka_topic.each["shrunk"] (-): deleted and comes back empty"#,
            r#"kafka_topic.each["renamed"] (-): deleted, and renamed-v2 is created empty"#,
            "comes back empty, because the plan creates it as kafka_topic.new_label",
        ] {
            assert!(printed.contains(text), "{text}: {printed}");
        }
        let verdicts: Vec<Value> = serde_json::from_str(&shell.read("verdicts.json")).unwrap();
        let with = |reason: &str| {
            let found = verdicts
                .iter()
                .filter(|one| one["reason"] == reason && one["address"].is_string());
            let mut topics: Vec<&str> = found.map(|one| one["topic"].as_str().unwrap()).collect();
            topics.sort_unstable();
            topics
        };
        assert_eq!(with("SlowReader"), LOST);
        assert_eq!(with("Applied"), KEPT);
    }
    let raised = r#"kafka_topic.each["raised"]"#;
    let edited = |edit: &dyn Fn(&mut Value), code, text| {
        write_one(shell, "plan-opentofu.json", raised, edit);
        prints(shell, "-f one.json", code, text);
    };
    edited(
        &|change| change["actions"] = json!(["shred"]),
        1,
        "an action that this release does not know",
    );
    edited(
        &|change| change["after"]["config"]["retention.ms"] = "60d".into(),
        1,
        "write 5184000000",
    );
    edited(
        &|change| change["after"]["replication_factor"] = 3.into(),
        2,
        "(Unsupported)",
    );
    let create = |change: &mut Value| {
        change["actions"] = json!(["create"]);
        change["after"]["name"] = "fresh".into();
    };
    edited(&create, 0, "fresh: topic would be created with 1 partition");
    // As PowerShell redirects it.
    let units = std::iter::once(0xfeff).chain(shell.read("one.json").encode_utf16().collect::<Vec<_>>());
    std::fs::write(
        shell.join("one.json"),
        units.flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
    )
    .unwrap();
    prints(shell, "-f one.json", 0, "would be created");
}

fn several_clusters(shell: &Shell) {
    let flags = "-f 'RECORDED/plan-two-clusters.json'";
    prints(
        shell,
        flags,
        1,
        "--selector provider=kafka.staging for that of module.orders",
    );
    let printed = prints(
        shell,
        &format!("{flags} -l provider=kafka.staging --strict"),
        2,
        "SlowReader",
    );
    assert!(
        printed.contains(r#"module.orders["eu"].kafka_topic.this"#) && printed.contains("1 not checked"),
        "{printed}"
    );
    prints(
        shell,
        &format!("{flags} -l provider=kafka"),
        1,
        "has read topic audit-v1, and the Kafka cluster has none",
    );
    prints(
        shell,
        &format!("{flags} -l provider=kafka.stage"),
        1,
        "matches none of its topics",
    );

    // A resource that has left the configuration may be of either.
    let mut plan = recorded("plan-two-clusters.json");
    plan["configuration"]["root_module"]["module_calls"] = json!({});
    plan["resource_changes"][1]["change"]["actions"] = json!(["delete"]);
    plan["resource_changes"][0]["change"] = json!({"actions": ["no-op"], "before": {"name": "same"}});
    write(shell, "one.json", plan);
    prints(shell, "-f one.json -l provider=kafka", 2, "which is blocked");
}

fn other_providers(shell: &Shell) {
    let file = "plan-services-composed.json";
    let flags = format!("-f 'RECORDED/{file}'");
    prints(shell, &flags, 1, "has topics of 5 clusters");
    for selector in [
        "provider=confluent",
        "project=shop,provider=aiven",
        "provider=redpanda",
        "location=eu-west-1",
        "location=europe-west1,cluster=prod",
    ] {
        let printed = prints(
            shell,
            &format!("{flags} -l {selector}"),
            2,
            "retention.ms 7d → 1d",
        );
        assert!(
            printed
                .contains("1 blocked, 3 not checked (aws_msk_configuration.orders, azurerm_eventhub.orders"),
            "{printed}"
        );
    }
    // Without the key, the topic falls from 30 days to the brokers' seven.
    for (kind, name, settings, none, code) in [
        ("confluent_kafka_topic", "topic_name", "config", json!({}), 2),
        (
            "aiven_kafka_topic",
            "topic_name",
            "config",
            json!([{"retention_ms": null}]),
            0,
        ),
        ("redpanda_topic", "name", "configuration", Value::Null, 2),
        ("aws_msk_topic", "name", "configs", json!("{}"), 2),
        ("google_managed_kafka_topic", "topic_id", "configs", json!({}), 2),
    ] {
        write_one(shell, file, &format!("{kind}.orders"), |change| {
            change["before"][name] = "same".into();
            change["after"][name] = "same".into();
            change["after"][settings] = none;
        });
        prints(
            shell,
            "-f one.json",
            code,
            if code == 2 {
                "30d → 7d"
            } else {
                "changes nothing"
            },
        );
    }
}

/// A plan does not say which alias a removed resource had, so only the labels of its cluster can leave it out.
fn a_removed_topic_of_an_unknown_alias(shell: &Shell) {
    let mut plan = recorded("plan-services-composed.json");
    let changes = plan["resource_changes"].as_array().unwrap();
    let is_confluent = |change: &&Value| change["type"] == "confluent_kafka_topic";
    let mut removed = changes.iter().find(is_confluent).unwrap().clone();
    let mut kept = removed.clone();
    removed["change"]["actions"] = json!(["delete"]);
    removed["change"]["after"] = Value::Null;
    kept["address"] = "confluent_kafka_topic.kept".into();
    kept["change"]["actions"] = json!(["no-op"]);
    kept["change"]["before"]["topic_name"] = "same".into();
    kept["change"]["after"] = kept["change"]["before"].clone();
    let provider = json!({"full_name": kept["provider_name"]});
    plan["configuration"] = json!({
        "provider_config": {"confluent.prod": provider, "confluent.test": provider},
        "root_module": {"resources": [{"address": kept["address"], "provider_config_key": "confluent.prod"}]},
    });

    for (cluster, selector, code, text) in [
        ("lkc-00000", "provider=confluent.prod", 2, "which is blocked"),
        (
            "lkc-11111",
            "provider=confluent.prod",
            1,
            "has topics of 2 clusters",
        ),
        (
            "lkc-11111",
            "provider=confluent.prod,cluster!=lkc-11111",
            0,
            "because of the selector",
        ),
    ] {
        removed["change"]["before"]["kafka_cluster"][0]["id"] = cluster.into();
        plan["resource_changes"] = json!([removed, kept]);
        write(shell, "one.json", &plan);
        prints(shell, &format!("-f one.json --strict -l {selector}"), code, text);
    }
}

fn a_file_of_readers(shell: &Shell) {
    let with = |readers: &str, flags: &str, code, text| {
        write(shell, "readers.yaml", readers);
        prints(shell, &format!("{flags} --readers readers.yaml"), code, text)
    };
    write_one(
        shell,
        "plan-opentofu.json",
        r#"kafka_topic.each["lowered"]"#,
        |_| {},
    );
    let entry = r#"- {topics: ["lowered"], acceptLoss: "retention.ms=86400000 segment.ms=3600000"}"#;
    with(&overlay("readers.yaml"), "-f one.json --verbose", 2, entry);
    with(entry, "-f one.json", 0, "deletes unread records (LossAccepted)");
    with(
        &entry.replace("86400000", "86400001"),
        "-f one.json",
        2,
        "SlowReader",
    );
    with(
        &entry.replace("lowered", "low*"),
        "-f one.json",
        1,
        "line 1: [0].acceptLoss: needs an entry with one topic",
    );
    with(
        "- {topics: [a], readers: {onLoss: Allow}}",
        "-f one.json",
        1,
        "[0].readers.onLoss",
    );
    with(
        "- topics: [a]\n  readers: {requierd: [b]}",
        "-f one.json",
        1,
        "line 2: [0].readers.requierd",
    );

    let kafka_topic = "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: lowered}, spec: {config: {retention.ms: 86400000}}}";
    write(shell, "lowered.yaml", kafka_topic);
    let ignoring = "- {topics: ['low*'], readers: {ignored: [{group: billing}], whenNone: Allow}}";
    let set = "--topic lowered --set retention.ms=1d";
    for flags in ["-f one.json", "-f lowered.yaml", set] {
        with(ignoring, flags, 0, "NoReadersKnown");
        with(&ignoring.replace("low*", "other"), flags, 2, "SlowReader");
        with(
            ignoring,
            &format!("{flags} --when-none refuse"),
            2,
            "NoReadersKnown",
        );
    }
    for flags in ["-f lowered.yaml", set] {
        with(
            "- {topics: [lowered], acceptLoss: retention.ms=86400000}",
            flags,
            0,
            "deletes unread records",
        );
    }
    write_one(
        shell,
        "plan-opentofu.json",
        r#"kafka_topic.each["shrunk"]"#,
        |_| {},
    );
    let table = "comes back empty, which is blocked (SlowReader) READER STATE BEHIND PARTITIONS WOULD LOSE";
    prints(shell, "-f one.json", 2, table);
    with(
        "- {topics: [shrunk], acceptLoss: deletion}",
        "-f one.json",
        0,
        "comes back empty",
    );
}

/// No provider of topics can be installed, so `terraform_data`, which is built in, holds their attributes.
fn real_output(shell: &Shell) {
    let module = r#"
        variable "topic" {}
        resource "terraform_data" "this" {
          input            = var.topic
          triggers_replace = var.topic.partitions
        }"#;
    let root = |retention: &str, partitions: u32, more: &str| {
        format!(
            r#"
            resource "terraform_data" "later" {{ input = "{retention}" }}
            module "topics" {{
              source   = "./topic"
              for_each = {{
                lowered = {{ partitions = 1, retention = "{retention}" }}
                shrunk  = {{ partitions = {partitions}, retention = "2592000000" }}
                unknown = {{ partitions = 1, retention = terraform_data.later.output }}
                {more}
              }}
              topic = {{ name = each.key, partitions = each.value.partitions, config = {{ "retention.ms" = each.value.retention }} }}
            }}"#
        )
    };
    shell.run("mkdir topic");
    write(shell, "topic/main.tf", module);
    write(
        shell,
        "main.tf",
        root(
            "2592000000",
            2,
            r#"gone = { partitions = 1, retention = "2592000000" }"#,
        ),
    );
    shell.run("tofu init && tofu apply -auto-approve");
    write(shell, "main.tf", root("86400000", 1, ""));
    let [how_to] = steps("how-to/pull-requests.md#terraform-and-opentofu");
    until_printed(
        &shell.start(&how_to),
        0,
        "terraform_data.this is not checked: it has retention.ms",
    );
    for (command, what) in [
        ("tofu show -json", "is a state, not a plan"),
        ("tofu plan -json", "is the log that `plan -json` prints"),
        ("cat plan.bin", "is a saved plan"),
    ] {
        let printed = prints(shell, &format!("-f <({command}) --ignore-missing"), 1, what);
        assert!(
            printed.contains("tofu show -json plan.bin | tidemark plan"),
            "{printed}"
        );
    }
    let mut plan: Value = serde_json::from_str(&shell.run("tofu show -json plan.bin")).unwrap();
    for entry in plan["resource_changes"].as_array_mut().unwrap() {
        if entry["name"] == "this" {
            entry["type"] = "kafka_topic".into();
            for side in ["before", "after", "after_unknown"] {
                entry["change"][side] = entry["change"][side]["input"].clone();
            }
        }
    }
    write(shell, "one.json", plan);
    let printed = prints(shell, "-f one.json", 1, "3 blocked");
    for text in [
        "comes back empty",
        "which is blocked",
        "retention.ms 30d → 1d",
        r#"["unknown"].terraform_data.this is not planned"#,
    ] {
        assert!(printed.contains(text), "{text}: {printed}");
    }
}

/// The examples of the how-to, and the job for GitLab.
fn pipelines(shell: &Shell) {
    let yaml = |text: &str| serde_saphyr::from_str::<Value>(text).unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    let steps = yaml(&overlay("steps.yaml"));
    let action = &yaml(&shell.read("deploy/ci/action.yml"))["runs"]["steps"][0];
    let mut exports = "export GITHUB_ACTION_PATH=deploy/ci GITHUB_STEP_SUMMARY=summary".to_owned();
    for (input, value) in steps[1]["with"].as_object().unwrap() {
        let mut variables = action["env"].as_object().unwrap().iter();
        let (variable, _) = variables
            .find(|(_, from)| text(from).contains(&format!("inputs.{input} ")))
            .unwrap();
        exports += &format!(" {variable}={}", text(value));
    }
    let github = shell.start(&format!("{exports}\n{}", text(&action["run"])));
    shell.run(&text(&steps[0]["run"]));
    until_printed(&github, 0, "4 not checked");
    write(shell, "plan.json", "");
    until_printed(&github, 1, "'plan.json' is no plan");

    write_one(shell, "plan-opentofu.json", r#"kafka_topic.each["gone"]"#, |_| {});
    shell.run("mv one.json plan.json");
    until_printed(&github, 2, "gone: ");
    let atlantis = &yaml(&overlay("repos.yaml"))["workflows"]["default"]["plan"]["steps"][3];
    until_printed(
        &shell.start(&text(&atlantis["run"])).env("SHOWFILE", "plan.json"),
        2,
        "SlowReader",
    );
    let gitlab = text(&yaml(&shell.read("deploy/ci/gitlab.yml"))["tidemark-plan"]["script"][0]);
    write(shell, "readers.yaml", "- {topics: [gone], acceptLoss: deletion}");
    let variables = "export TIDEMARK_KAFKA=localhost:9092 PLAN_TERRAFORM=plan.json PLAN_READERS=readers.yaml";
    until_printed(
        &shell.start(&format!("{variables}\n{gitlab}")),
        0,
        "deletes unread records",
    );
}
