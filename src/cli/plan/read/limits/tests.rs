use tidemark_resource::manifest::document::documents;

use super::*;

/// Whether the change of a file of this name may lower a limit. An empty text stands for no file.
fn is_lowered(name: &str, before: &str, after: &str) -> bool {
    let read = |text: &str| {
        let found = match name.rsplit('.').next() {
            _ if text.is_empty() => None,
            Some("tf" | "tfvars") => WrittenLimits::in_terraform(name, name, text),
            Some("yaml") => WrittenLimits::in_document(name, name, documents(text)[0].as_ref().unwrap()),
            _ => WrittenLimits::in_text(name, name, text),
        };
        Read {
            limits: Vec::from_iter(found.map(|found| (DeploymentId::Files, found))),
            ..Read::default()
        }
    };
    !lowered(&read(before), &read(after)).is_empty()
}

fn resource(name: &str, ms: &str) -> String {
    format!(
        "resource \"kafka_topic\" \"{name}\" {{\n  partitions = 3\n  config = {{\n    \"retention.ms\" = {ms}\n  }}\n}}\n"
    )
}

fn alter(topic: &str, ms: &str) -> String {
    format!(
        "kafka-configs.sh --bootstrap-server a:9092 --alter \\\n  --entity-name {topic} --add-config retention.ms={ms},segment.ms=5\n"
    )
}

#[test]
fn a_lower_value_counts_in_every_spelling_and_a_higher_one_in_none() {
    for (name, text) in [
        ("a.sh", alter("orders", "777")),
        ("a.sh", format!("export MS=777\n{}", alter("orders", "$MS"))),
        (
            "a.sh",
            format!("DAYS=${{DAYS:-777}}\n{}", alter("orders", "\"$DAYS\"")),
        ),
        (
            "a.sh",
            format!("DAYS=777\n{}", alter("orders", "$((DAYS * 86400000))")),
        ),
        (
            "a.sh",
            "rpk topic alter-config orders --set retention.bytes=777".to_owned(),
        ),
        (
            "a.sh",
            "kafkactl alter topic orders --retention-ms 777".to_owned(),
        ),
        ("server.properties", "log.retention.hours = 777".to_owned()),
        ("main.tf", resource("orders", "\"777\" # a week")),
        ("main.tf", resource("orders", "777 * 24 * 3600000")),
        (
            "main.tf",
            format!("locals {{\n  week = 777\n}}\n{}", resource("a", "local.week")),
        ),
        (
            "main.tf",
            format!(
                "{}variable \"age\" {{\n  default = 777\n}}",
                resource("a", "var.age")
            ),
        ),
        (
            "variables.tf",
            "variable \"retention_ms\" { default = 777 }".to_owned(),
        ),
        (
            "prod.tfvars",
            "topics = {\n  a = { retention_days = 777 }\n}".to_owned(),
        ),
        ("a.yaml", "topics: [{name: a, retention: 777h}]".to_owned()),
        (
            "a.yaml",
            "env: [{name: KAFKA_LOG_RETENTION_HOURS, value: '777'}]".to_owned(),
        ),
        (
            "a.yaml",
            "args: [kafka-configs, --alter, --add-config, retention.ms=777]".to_owned(),
        ),
    ] {
        assert!(is_lowered(name, &text, &text.replace("777", "99")), "{text}");
        assert!(!is_lowered(name, &text, &text.replace("777", "1000")), "{text}");
        assert!(!is_lowered(name, &text, &format!("# new\n{text}\n")), "{text}");
    }
}

#[test]
fn a_higher_number_in_another_unit_counts() {
    let topics = |setting: &str| format!("topics = {{\n  a = {{ {setting} }}\n}}");
    let [days, hours] = ["retention_days = 7", "retention_hours = 24"].map(topics);
    assert!(is_lowered("prod.tfvars", &days, &hours));
    assert!(is_lowered(
        "server.properties",
        "log.retention.hours=168",
        "log.retention.ms=60000"
    ));
}

#[test]
fn a_command_counts_when_it_is_new_for_a_topic_that_may_exist() {
    let script = alter("orders", "777");
    let delete = "kafka-topics.sh --delete --topic old\n";
    for (after, expected) in [
        (format!("{script}{}", alter("clicks", "777")), true),
        (alter("clicks", "777"), true),
        (alter("orders", "$ELSEWHERE"), true),
        (format!("{script}{delete}"), true),
        (
            format!("{script}kafka-configs --alter --topic a --delete-config retention.ms"),
            true,
        ),
        (
            format!("{script}kafka-configs --alter --topic a --add-config cleanup.policy=delete"),
            true,
        ),
        (format!("{script}{}", alter("clicks", "-1")), false),
        (
            format!("{script}kafka-topics.sh --create --topic a --config retention.ms=1"),
            false,
        ),
        (
            format!("set -e\n{script}kafka-configs --describe | grep retention.ms"),
            false,
        ),
        (format!("if true; then\n  {script}fi"), false),
        (script.replace("a:9092", "b:9093"), false),
        (String::new(), false),
    ] {
        assert_eq!(is_lowered("a.sh", &script, &after), expected, "{after}");
    }
    assert!(is_lowered("a.sh", "", &script));
    assert!(!is_lowered("a.sh", delete, &format!("echo\n{delete}")));
}

#[test]
fn a_setting_of_terraform_is_compared_with_that_of_its_own_resource() {
    let (a, b) = (resource("a", "7"), resource("b", "30"));
    let bare = |name: &str| format!("resource \"kafka_topic\" \"{name}\" {{\n  partitions = 3\n}}\n");
    let logs = |days: u32| {
        format!("resource \"aws_cloudwatch_log_group\" \"kafka\" {{\n  retention_in_days = {days}\n}}\n")
    };
    let before = format!("{a}{b}{}{}", bare("c"), logs(30));
    for (from, to, expected) in [
        (format!("{a}{b}"), resource("a", "30") + &resource("b", "7"), true),
        (b.clone(), bare("b"), true),
        (b.clone(), String::new(), true),
        (b.clone(), resource("renamed", "30"), true),
        (bare("c"), resource("c", "7"), true),
        (format!("{a}{b}"), format!("{b}{a}"), false),
        (b.clone(), b.clone() + &resource("new", "1"), false),
        (b.clone(), b.replace("= 3\n", "= 6\n"), false),
        (logs(30), logs(1), false),
    ] {
        let after = before.replace(&from, &to);
        assert_eq!(is_lowered("main.tf", &before, &after), expected, "{after}");
    }
}

#[test]
fn a_topic_that_leaves_the_settings_that_it_shares_counts() {
    let in_resource = |config: &str| format!("resource \"kafka_topic\" \"a\" {{\n  config = {config}\n}}\n");
    let in_map = |config: &str| format!("locals {{\n  topics = {{\n    a   = {config}\n  }}\n}}\n");
    let (lower, other) = (
        r#"merge(local.month, { "retention.ms" = "1" })"#,
        r#"merge(local.month, { "max.message.bytes" = "1" })"#,
    );
    for (config, expected) in [(lower, true), (other, false)] {
        assert_eq!(
            is_lowered("main.tf", &in_resource("local.month"), &in_resource(config)),
            expected,
            "{config}"
        );
        assert_eq!(
            is_lowered("main.tf", &in_map("local.month"), &in_map(config)),
            expected,
            "{config}"
        );
    }
    let [month, day] = ["local.month", "local.day"].map(in_resource);
    assert!(is_lowered("main.tf", &month, &day));
    assert!(!is_lowered("main.tf", "", &day));
}
