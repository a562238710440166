//! Plans that are composed for one rule each. Every topic keeps 30 days, and has unread records of nine days ago.
use serde_json::{Value, json};

use super::{prints, write};
use crate::commands::until_printed;
use crate::support::peers;
use crate::support::shell::Shell;

const MONTH: &str = "2592000000";
const LONGER: &str = "3456000000";
const DAY: &str = "86400000";

fn entry(address: &str, actions: &[&str], before: Value, after: Value) -> Value {
    let kind = address.rsplit('.').nth(1).unwrap();
    json!({"address": address, "mode": "managed", "type": kind, "change": {"actions": actions, "before": before, "after": after}})
}

fn plan(entries: &[Value]) -> Value {
    json!({"format_version": "1.2", "planned_values": {}, "resource_changes": entries})
}

fn topic(name: &str, retention: &str) -> Value {
    json!({"name": name, "config": {"retention.ms": retention, "segment.ms": "3600000"}})
}

fn update(address: &str, name: &str, retention: &str) -> Value {
    entry(address, &["update"], topic(name, MONTH), topic(name, retention))
}

#[track_caller]
fn planned(shell: &Shell, entries: &[Value], flags: &str, code: i32, text: &str) -> String {
    write(shell, "one.json", plan(entries));
    prints(shell, &format!("-f one.json {flags}"), code, text)
}

pub fn all(shell: &Shell) {
    what_reaches_every_topic(shell);
    keys_that_are_reset(shell);
    manifests(shell);
    addresses(shell);
    terragrunt(shell);
    sensitive_values(shell);
}

fn what_reaches_every_topic(shell: &Shell) {
    let same = entry(
        "kafka_topic.same",
        &["no-op"],
        topic("same", MONTH),
        topic("same", MONTH),
    );
    let aiven = |hours: Value| json!({"kafka_user_config": [{"kafka": [{"log_retention_hours": hours}]}]});
    let msk = |arn: &str| json!({"configuration_info": [{"arn": arn, "revision": 1}]});
    let mut unknown = entry(
        "aiven_kafka.a",
        &["update"],
        aiven(Value::Null),
        aiven(Value::Null),
    );
    unknown["change"]["after_unknown"] = aiven(true.into());
    for (change, why) in [
        (unknown, "it has log_retention_hours"),
        (
            entry("aws_msk_cluster.a", &["update"], msk("made-up"), msk("made-up-2")),
            "its configuration_info changes",
        ),
        (
            entry("aws_msk_cluster.a", &["create", "delete"], json!({}), json!({})),
            "a cluster is deleted",
        ),
    ] {
        let printed = planned(shell, &[change, same.clone()], "--strict", 1, why);
        assert!(
            printed.contains("does to 1 other topic of the plan is not checked"),
            "{printed}"
        );
        assert!(!printed.contains("changes nothing"), "{printed}");
    }
    let mut script = plan(&[entry("null_resource.a", &["create"], Value::Null, json!({}))]);
    let command = json!({"command": {"constant_value": "kafka-configs.sh --alter made-up"}});
    script["configuration"]["root_module"]["resources"] = json!([{"address": "null_resource.a", "provisioners": [{"type": "local-exec", "expressions": command}]}]);
    write(shell, "one.json", script);
    prints(
        shell,
        "-f one.json --strict",
        1,
        "in a provisioner, it runs kafka-configs",
    );
}

/// The resource never had `retention.ms`: somebody set it by hand.
fn keys_that_are_reset(shell: &Shell) {
    let [before, after] = ["3600000", "7200000"].map(|ms| json!({"segment.ms": ms}));
    let redpanda = |config: &Value| json!({"name": "same", "configuration": config});
    let msk = |config: &Value| json!({"name": "same", "configs": config.to_string()});
    for change in [
        entry(
            "redpanda_topic.a",
            &["update"],
            redpanda(&before),
            redpanda(&after),
        ),
        entry("aws_msk_topic.a", &["update"], msk(&before), msk(&after)),
    ] {
        planned(shell, &[change], "", 2, "retention.ms 30d → 7d");
    }
    let removed = json!({"name": "same", "config": before});
    let removed = [entry("kafka_topic.a", &["update"], topic("same", MONTH), removed)];
    let readable = "retention.ms=default segment.ms=3600000";
    planned(
        shell,
        &removed,
        "--verbose",
        2,
        &format!("acceptLoss: \"{readable}\""),
    );
    for (words, code) in [
        (readable, 0),
        ("segment.ms=3600000", 0),
        ("retention.bytes=default segment.ms=3600000", 2),
    ] {
        write(
            shell,
            "readers.yaml",
            format!("- {{topics: [same], acceptLoss: {words}}}"),
        );
        planned(shell, &removed, "--readers readers.yaml", code, "30d → 7d");
    }
}

fn kafka_topic(retention: &str) -> Value {
    let metadata = json!({"name": "same", "annotations": {"helm.sh/resource-policy": "keep"}});
    let spec = json!({"config": topic("same", retention)["config"]});
    json!({"manifest": {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": metadata, "spec": spec}})
}

fn manifests(shell: &Shell) {
    let address = "kubernetes_manifest.a";
    let title = "same (one.json, in kubernetes_manifest.a): retention.ms 30d → 1d is blocked";
    for (actions, after, code, text) in [
        (&["update"][..], kafka_topic(DAY), 2, title),
        (&["update"], kafka_topic(LONGER), 0, "applies safely"),
        (&["update"], kafka_topic("1d"), 1, "write 86400000"),
        (&["delete"], Value::Null, 2, "which is blocked"),
        (&["delete", "create"], kafka_topic(MONTH), 2, "comes back empty"),
    ] {
        planned(
            shell,
            &[entry(address, actions, kafka_topic(MONTH), after)],
            "--strict",
            code,
            text,
        );
    }
    let mut unknown = entry(address, &["update"], kafka_topic(MONTH), kafka_topic(LONGER));
    unknown["change"]["after_unknown"] = json!({"manifest": {"spec": {"config": {"retention.bytes": true}}}});
    planned(
        shell,
        &[unknown],
        "",
        1,
        "its manifest is known only after the apply",
    );
}

/// The instances of a provider with `for_each` have one key.
fn addresses(shell: &Shell) {
    let both = [
        update(r#"module.topics["dev"].kafka_topic.a"#, "same", DAY),
        update(r#"module.topics["prod"].kafka_topic.a"#, "same", LONGER),
    ];
    let [dev, prod] = ["dev", "prod"].map(|key| format!("--selector 'address=*[\"{key}\"]*'"));
    planned(shell, &both, "", 1, &format!("{dev} or {prod}"));
    planned(
        shell,
        &both,
        &format!("{prod} --strict"),
        0,
        "30d → 40d applies safely",
    );
    planned(shell, &both, &dev, 2, "SlowReader");
    planned(shell, &both, "-l 'address!=*prod*'", 2, "SlowReader");
    planned(
        shell,
        &both,
        "-l 'address=*prdo*'",
        1,
        "matches none of its topics",
    );
}

fn terragrunt(shell: &Shell) {
    let units =
        [("raised", LONGER), ("lowered", DAY)].map(|(name, ms)| plan(&[update("kafka_topic.a", name, ms)]));
    write(shell, "lines.json", format!("{}\n{}\n", units[0], units[1]));
    prints(shell, "-f - <lines.json", 2, "1 blocked, 1 safe");
    shell.run("mkdir -p plans/a plans/b/c");
    write(shell, "plans/a/tfplan.json", &units[0]);
    write(shell, "plans/b/c/tfplan.json", &units[1]);
    let script = peers::source("deploy/ci/plan");
    let job = shell.start(&format!(
        "TIDEMARK_KAFKA=localhost:9092 '{}' '' '' output",
        script.display()
    ));
    let on_kafka = |plan: &str| job.clone().env("PLAN_TERRAFORM", plan);
    until_printed(&on_kafka("plans"), 2, "1 blocked, 1 safe");
    write(shell, "plans/b/c/tfplan.json", "");
    until_printed(&on_kafka("plans"), 1, "plans/b/c/tfplan.json: is empty");
    until_printed(&on_kafka("output"), 1, "has no tfplan.json");
    shell.run("iconv -t UTF-16 lines.json >wide.json");
    until_printed(&on_kafka("wide.json"), 2, "1 blocked, 1 safe");
}

fn sensitive_values(shell: &Shell) {
    const SECRET: &str = "86412345";
    let marked = |mut change: Value, marks: Value| {
        change["change"]["after_sensitive"] = marks;
        [change]
    };
    let formats = "-v -o table -o json -o markdown -o github -o sarif -o junit";
    let of_topic = |value: &str| {
        marked(
            update("kafka_topic.a", "same", value),
            json!({"config": {"retention.ms": true}}),
        )
    };
    let of_manifest = |value: &str| {
        let change = entry(
            "kubernetes_manifest.a",
            &["update"],
            kafka_topic(MONTH),
            kafka_topic(value),
        );
        marked(change, json!({"manifest": {"spec": {"config": true}}}))
    };
    let named = marked(update("kafka_topic.a", SECRET, DAY), json!({"name": true}));
    for (entries, code, text) in [
        (of_topic(SECRET), 2, "billing"),
        (
            of_topic(&format!("{SECRET}00")),
            0,
            "retention.ms (sensitive) → (sensitive)",
        ),
        (of_topic(&format!("{SECRET}x")), 1, "is invalid, and is not shown"),
        (of_manifest(SECRET), 2, "billing"),
        (of_manifest(&format!("{SECRET}x")), 1, "its manifest is invalid"),
        (named, 1, "nonsensitive()"),
    ] {
        let printed = planned(shell, &entries, formats, code, text);
        assert!(!printed.contains(SECRET), "{printed}");
    }
}
