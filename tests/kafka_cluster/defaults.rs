//! A change of the brokers' defaults is checked like the same change of each topic that inherits them.
use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::commands::until_printed;
use crate::on_disk::site::{Site, commands};
use crate::orders::HOUR;
use crate::support::kafka::{Kafka, Release};
use crate::support::peers;
use crate::support::random::{Random, is_long, rounds, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

const DAY: i64 = 24 * HOUR;
/// The ages of the records of every topic, days. Each has a segment of its own.
const AGES: [i64; 5] = [25, 15, 9, 3, 0];

fn fill(site: &Site, topic: &str, config: &str, position: i64) {
    site.create(topic, 1, &format!("segment.ms={HOUR} {config}"));
    site.produce(topic, 0, 10, AGES.map(|days| days * DAY));
    site.commit(topic, 0, position);
}

#[track_caller]
fn prints(site: &Site, flags: &str, code: i32, text: &str) -> String {
    until_printed(
        &site.shell.start(&format!("tidemark plan {} {flags}", site.flags)),
        code,
        text,
    )
}

/// By topic, what the verdicts of a plan come to.
fn verdicts(site: &Site, flags: &str) -> BTreeMap<String, Value> {
    let output = site
        .shell
        .start(&format!("tidemark plan {} {flags} -o json", site.flags))
        .output();
    let all: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let core = |one: &Value| {
        let readers = one["readersAtRisk"].as_array().into_iter().flatten();
        let lost: Vec<_> = readers.map(|reader| &reader["recordsAtRisk"]).collect();
        json!([
            one["verdict"],
            one["reason"],
            one["changes"],
            one["partitions"],
            lost
        ])
    };
    all.iter()
        .map(|one| (one["topic"].as_str().unwrap().to_owned(), core(one)))
        .collect()
}

/// The position of the reader of each topic, and whether the topic inherits `retention.ms`.
fn random_topics(site: &Site, random: &mut Random) -> BTreeMap<String, (i64, bool)> {
    let topic = |number| {
        let (name, position) = (format!("topic-{number}"), random.pick(&[0, 1, 2, 3, 4, 5]));
        let config = random.pick(&["", "", "retention.bytes=1073741824", "retention.ms=2500000000"]);
        fill(site, &name, config, position);
        (name, (position, !config.contains("retention.ms")))
    };
    rounds(10, 60).map(topic).collect()
}

/// Follows the advice of the plan, after which it is safe.
fn equals_an_override(site: &Site, topics: &BTreeMap<String, (i64, bool)>, days: i64) {
    let flag = format!("--default log.retention.hours={}", days * 24);
    let inheriting = topics.iter().filter(|(_, (_, inherits))| *inherits);
    let named: String = inheriting.map(|(name, _)| format!("--topic {name} ")).collect();
    let mut of_default = verdicts(site, &flag);
    of_default.retain(|name, _| topics.contains_key(name));
    assert_eq!(
        of_default,
        verdicts(site, &format!("{named} --set retention.ms={days}d"))
    );
    let output = site
        .shell
        .start(&format!("tidemark plan {} {flag}", site.flags))
        .output();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    for command in commands(&printed) {
        site.shell.run(command);
    }
    prints(site, &flag, 0, "The new default reaches");
}

fn set_dynamic(kafka: &Kafka, entity: &str, change: &str) {
    let line = format!("--alter --entity-type brokers {entity} {change}");
    kafka.configs(line.split(' '));
}

#[test]
fn no_reader_that_was_called_safe_loses_a_record_by_a_default() {
    let kafka = Kafka::start(&[
        ("log.retention.hours", "720"),
        ("log.retention.check.interval.ms", "1000"),
        ("log.initial.task.delay.ms", "0"),
    ]);
    let site = Site::of_kafka(&kafka);
    fill(&site, "slow", "", 1);
    fill(&site, "done", "", 5);
    in_a_pull_request(&site);
    in_terraform(&site);
    prints(&site, "--topic slow --set minAge=3d", 1, "spec.minAge");
    under_run(&site);
    for (flag, code, text) in [
        (
            "log.retention.hours=720",
            0,
            "topics inherit retention.ms 30d already",
        ),
        ("log.retention.hours=default", 2, "30d → 7d"),
        ("log.retention.bytes=1", 2, "1 blocked"),
        ("log.cleanup.policy=compact", 2, "blocked"),
        (
            "log.retention.minutes=43200 --default log.retention.hours=1",
            0,
            "the new log.retention.minutes=43200 comes first",
        ),
        (
            "log.retention.hours=1 --ignore-group biling",
            2,
            "--ignore-group biling leaves out no reader",
        ),
        ("retention.ms=1d", 1, "did you mean log.retention.ms?"),
        (
            "log.retention.hours=1d",
            1,
            "log.retention.ms takes a value with a unit",
        ),
    ] {
        prints(&site, &format!("--default {flag}"), code, text);
    }

    let mut random = Random::seeded(seed(64));
    let (topics, days) = (random_topics(&site, &mut random), random.pick(&[2, 7, 12]));
    equals_an_override(&site, &topics, days);
    set_dynamic(
        &kafka,
        "--entity-default",
        &format!("--add-config log.retention.ms={}", days * DAY),
    );
    let first_segment =
        |topic: &str, offset: i64| kafka.logs().join(format!("{topic}-0/{offset:020}.log")).exists();
    until("a pass under the new default", TIMEOUT, || {
        !first_segment("done", 0)
    });
    for (topic, (position, _)) in topics.iter().chain([(&"slow".to_owned(), &(1, true))]) {
        assert!(
            (*position..5).all(|offset| first_segment(topic, offset)),
            "{topic} at {position}"
        );
    }

    prints(
        &site,
        "--default log.retention.hours=1",
        0,
        "the cluster's dynamic log.retention.ms=",
    );
    prints(&site, "--default log.retention.ms=default", 0, "→ 30d");
    set_dynamic(
        &kafka,
        "--entity-name 1",
        "--add-config log.retention.ms=999999999",
    );
    prints(
        &site,
        "--default log.retention.ms=1",
        0,
        "the broker's own dynamic log.retention.ms=999999999 comes first",
    );
}

#[test]
fn a_default_that_an_old_broker_may_not_use_is_not_relied_on() {
    let releases = [Release::V2_8]
        .into_iter()
        .chain(is_long().then_some(Release::V3_6));
    for release in releases {
        let kafka = Kafka::start_release(release, &[("log.retention.hours", "720")]);
        let site = Site::of_kafka(&kafka);
        fill(&site, "slow", "", 1);
        fill(&site, "pinned", &format!("retention.ms={}", 30 * DAY), 1);
        let unpin = "--topic pinned --set retention.ms=default";
        prints(&site, unpin, 0, "");
        prints(&site, "--default log.retention.hours=744", 0, "30d → 31d");
        prints(&site, "--default log.segment.bytes=2000000000", 2, "KAFKA-17584");

        set_dynamic(
            &kafka,
            "--entity-default",
            "--add-config log.segment.bytes=2000000000",
        );
        prints(&site, unpin, 2, "set log.retention.ms on the brokers");
        fill(&site, "recent", "", 4);
        site.shell
            .run(&format!("tidemark readers recent --below 1d {}", site.flags));
        let report = site.json("topics slow");
        assert_eq!(report["topics"][0]["retentionMs"], 7 * DAY);
        assert!(report["problems"].to_string().contains("KAFKA-17584"));
        until("the broker to keep only a week", TIMEOUT, || {
            site.records("slow", 1) == 2
        });

        set_dynamic(
            &kafka,
            "--entity-default",
            &format!("--add-config log.retention.ms={}", 30 * DAY),
        );
        assert!(!prints(&site, unpin, 0, "").contains("KAFKA-17584"));
        fill(&site, "cured", "", 1);
        prints(&site, "--default log.retention.ms=default", 2, "30d → 7d");
    }
}

/// `run` holds a plan for a topic without a manifest to its file of rules, as that is now.
fn under_run(site: &Site) {
    let shell = &site.shell;
    shell.run("mkdir none && echo '- {topics: [done], minAge: 1d}' > rules.yaml");
    let _run = shell.serve(&format!(
        "tidemark run {} --topics none --readers rules.yaml",
        site.flags
    ));
    let plan = format!(
        "tidemark plan --control {} --topic done --set retention.ms=5d",
        shell.control
    );
    until_printed(&shell.start(&plan), 0, "30d → 5d");
    shell.run("echo '- {topics: [done], minAge: 20d}' > rules.yaml");
    until_printed(&shell.start(&plan), 2, "BelowMinAge");
    shell.run("echo '- {topics: [done], minage: 20d}' > rules.yaml");
    until_printed(&shell.start(&plan.replace("5d", "25d")), 2, "--readers is mended");
    until_printed(&shell.start(&plan.replace("5d", "35d")), 0, "30d → 35d");
}

#[test]
fn a_default_of_the_engine_is_checked() {
    let home = TempDir::new("defaults");
    let engine = Tidemark::engine(home.path(), &["--default", "retention.ms=30d"]);
    let site = Site::of_engine(&engine);
    fill(&site, "slow", "", 1);
    prints(&site, "--default retention.ms=30d", 0, "reaches 0 of 1 topics");
    equals_an_override(&site, &random_topics(&site, &mut Random::seeded(seed(64))), 7);
}

fn in_a_pull_request(site: &Site) {
    let kafka = |name: &str, config: &str| {
        format!(
            "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: {{name: {name}}}\nspec: {{kafka: {{config: {{{config}}}}}}}\n---\n"
        )
    };
    let topic = |annotations: &str, config: &str| {
        format!(
            "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {{name: slow, labels: {{strimzi.io/cluster: prod}}, \
             annotations: {{{annotations}}}}}\nspec: {{config: {{segment.ms: {HOUR}, {config}}}}}\n"
        )
    };
    let (month, day) = (
        kafka("prod", "log.retention.hours: 720"),
        kafka("prod", "log.retention.hours: 24"),
    );
    let (plain, ignoring) = (
        topic("", ""),
        topic(
            "tidemark.dev/readers: '{ignored: [{group: billing}], whenNone: Allow}'",
            "",
        ),
    );
    let (pinned, edited) = (
        topic("", "retention.ms: 2592000000"),
        topic("", "max.message.bytes: 2000000"),
    );
    let other = kafka("test", "");
    let expiring = kafka("prod", "log.retention.hours: 744, offsets.retention.minutes: 1");
    for (before, after, flags, code, text) in [
        ("", day.clone(), "", 2, "Strimzi removes any other override"),
        ("", kafka("prod", ""), "", 2, "30d → 7d"),
        (
            &*plain,
            day.clone() + &plain,
            "",
            2,
            "retention.ms: 2592000000 into spec.config of the KafkaTopic of slow",
        ),
        (&ignoring, day.clone() + &ignoring, "", 0, "ignored"),
        (&plain, day.clone() + &pinned, "", 1, "merge the override first"),
        (&plain, day.clone() + &edited, "", 2, "retention.ms 30d → 1d"),
        (&other, day.clone() + &other, "", 1, "several clusters"),
        (
            &other,
            day.clone() + &other,
            "-l strimzi.io/cluster=prod",
            2,
            "1 blocked",
        ),
        (
            "",
            expiring,
            "",
            1,
            "does with offsets.retention.minutes is not checked",
        ),
    ] {
        std::fs::write(site.shell.join("old.yaml"), month.clone() + before).unwrap();
        std::fs::write(site.shell.join("new.yaml"), after).unwrap();
        prints(
            site,
            &format!("-f new.yaml --base old.yaml --strict {flags}"),
            code,
            text,
        );
    }
}

fn in_terraform(site: &Site) {
    let attributes = |kind: &str, hours: i64| match kind {
        "aws_msk_configuration" => {
            json!({"server_properties": format!("a=b\r\nlog.retention.hours = {hours}\r\n")})
        }
        "confluent_kafka_cluster_config" => {
            json!({"config": {"log.retention.ms": (hours * HOUR).to_string()}})
        }
        "aiven_kafka" => {
            json!({"kafka_user_config": [{"kafka": [{"log_retention_hours": hours, "log_roll_ms": null}]}]})
        }
        _ => {
            json!({"manifest": {"apiVersion": "kafka.strimzi.io/v1", "kind": "Kafka", "metadata": {"name": "prod"},
            "spec": {"kafka": {"config": {"log.retention.hours": hours}}}}})
        }
    };
    let plan = |kind: &str, hours| {
        let change =
            json!({"actions": ["update"], "before": attributes(kind, 720), "after": attributes(kind, hours)});
        json!({"format_version": "1.2", "planned_values": {}, "resource_changes": [
            {"address": format!("{kind}.a"), "mode": "managed", "type": kind, "change": change}]})
    };
    let write = |file: &str, text: String| std::fs::write(site.shell.join(file), text).unwrap();
    for kind in [
        "aws_msk_configuration",
        "confluent_kafka_cluster_config",
        "aiven_kafka",
        "kubernetes_manifest",
    ] {
        write("plan.json", plan(kind, 744).to_string());
        prints(site, "-f plan.json --strict", 0, "30d → 31d");
        let mut lowered = plan(kind, 24);
        write("plan.json", lowered.to_string());
        prints(site, "-f plan.json --strict", 2, "1 blocked");
        lowered["resource_changes"][0]["change"]["after_sensitive"] = true.into();
        write("plan.json", lowered.to_string());
        assert!(!prints(site, "-f plan.json --strict", 1, "is not checked").contains("→"));
    }

    // In whatever shape a plan is given to the job, it is judged or is an error.
    let (lowered, script) = (plan("aiven_kafka", 24), peers::source("deploy/ci/plan"));
    site.shell.run(
        "git init -q . && mkdir topics && git -c user.name=a -c user.email=a commit -q --allow-empty -m base",
    );
    let job = |plan: &str| {
        let job = site
            .shell
            .start(&format!("'{}' HEAD topics output", script.display()));
        job.env("TIDEMARK_KAFKA", site.flags.trim_start_matches("--kafka "))
            .env("PLAN_TERRAFORM", plan)
    };
    for (text, code, said) in [
        (format!("{:#}", json!([lowered])), 2, "1 blocked"),
        (format!("[prod] {lowered}"), 1, "has other text before the plan"),
        (
            format!("INFO done\n{lowered:#}"),
            1,
            "has other text before the plan",
        ),
        (serde_saphyr::to_string(&lowered).unwrap(), 1, "plan.json"),
        (json!(lowered.to_string()).to_string(), 1, "plan.json"),
        (json!({"data": lowered}).to_string(), 1, "plan.json"),
        ("wrote tfplan".to_owned(), 1, "is no plan"),
    ] {
        write("plan.json", text);
        until_printed(&job("plan.json"), code, said);
    }
    site.shell.run("mkdir -p tree/unit tree/.terragrunt-stack/a/.terragrunt-stack/b saved/unit && touch saved/unit/tfplan.tfplan");
    write("tree/unit/tfplan.json", plan("aiven_kafka", 720).to_string());
    write(
        "tree/.terragrunt-stack/a/.terragrunt-stack/b/tfplan.json",
        lowered.to_string(),
    );
    until_printed(&job("tree"), 2, "1 blocked");
    until_printed(&job("saved"), 1, "--json-out-dir");
}
