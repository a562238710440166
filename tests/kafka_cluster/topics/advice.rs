//! What `topics` recommends, against the guard and against what the broker then deletes.
use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use tidemark_core::contract::{DesiredTopic, Outcome, WhenNone};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::{ClusterState, plan};
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation};

use super::{DAY, HOUR, Site, lines};
use crate::commands::until_printed;
use crate::support::random::{Random, seed};

use crate::support::temp::TempDir;
use crate::support::terminal::left_on_a_terminal;
use crate::support::wait::{TIMEOUT, until};

const MONTH: (&str, &str) = ("retention.ms", "2592000000");

fn names(report: &Value) -> Vec<&str> {
    let topics = report["topics"].as_array().unwrap().iter();
    topics.map(|topic| topic["name"].as_str().unwrap()).collect()
}

fn finding<'a>(report: &'a Value, kind: &str) -> &'a Value {
    let mut findings = report["findings"].as_array().unwrap().iter();
    findings
        .find(|finding| finding["kind"] == kind)
        .unwrap_or_else(|| panic!("no {kind}: {report:#}"))
}

pub fn has_the_value_that_frees_what_it_says(site: &Site) {
    site.topic("days", 1, &[MONTH]);
    site.produce_days("days", 0);
    site.commit("billing", "days", 0, 7);
    site.commit("c0ffee00-0000-4000-8000-000000004711", "days", 0, 0);
    site.topic("archive", 1, &[("retention.ms", "-1")]);
    site.produce("archive", 0, [40 * DAY; 20]);
    // A timestamp ahead of the clock keeps the segments behind it.
    site.topic(
        "stuck",
        1,
        &[
            ("retention.ms", "86400000"),
            ("message.timestamp.after.max.ms", "9000000000"),
        ],
    );
    site.produce("stuck", 0, [0, -10 * DAY, 5 * DAY]);
    site.delete_records("stuck", 2);
    // Kafka finds no record by time until a pass has removed the segment below the log start.
    until_printed(&site.command("topics stuck -o json"), 0, "PastRetention");

    let all = site.json("topics days archive stuck");
    assert_eq!(
        names(&all),
        ["days", "archive", "stuck"],
        "the closest to a loss first"
    );
    let days = &all["topics"][0];
    assert_eq!(
        days["slowestReader"]["name"], "c0ffee00-0000-4000-8000-000000004711",
        "{days:#}"
    );
    assert_eq!(
        (&days["retentionMs"], &days["lowestSafeRetentionMs"]),
        (&json!(30 * DAY), &json!(241 * HOUR))
    );
    assert_eq!(days["estimatedSavingBytes"], 0);
    assert_eq!(
        days["proposedTrim"]["estimatedSavingBytes"], 0,
        "one reader has read nothing"
    );
    assert_eq!(
        finding(&all, "AbandonedGroup")["group"],
        "c0ffee00-0000-4000-8000-000000004711"
    );
    assert_eq!(finding(&all, "StoppedGroup")["group"], "billing");
    assert_eq!(finding(&all, "NoWrites")["topic"], "archive");
    assert_eq!(finding(&all, "PastRetention")["topic"], "stuck");
    assert_eq!(
        [&all["findings"][0], &all["findings"][1]],
        [finding(&all, "PastRetention"), finding(&all, "NoReaders")],
        "dangers first, then the most bytes"
    );
    for kind in ["NoWrites", "NoReaders"] {
        let next_step = finding(&all, kind)["nextStep"].as_str().unwrap();
        assert!(
            next_step.starts_with("nothing is advised: it has no limit"),
            "{next_step}"
        );
    }
    assert_eq!(all["topics"][1]["noSafeValue"], "no reader is known");
    assert_eq!(
        names(&site.json("topics days archive stuck --sort size")),
        ["archive", "days", "stuck"]
    );
    assert_eq!(
        names(&site.json("topics stuck days archive --sort name")),
        ["archive", "days", "stuck"]
    );
    assert!(!names(&site.json("topics")).contains(&"__consumer_offsets"));
    until_printed(&site.command("topics absent"), 1, "there is no topic absent");

    let line = "topics archive days --sort saving --ignore-group c0ffee00-*";
    let table = site.command(line).run();
    println!("{table}");
    assert_eq!(
        lines(&table)[1..3],
        [
            "days 10.9 KiB 30d billing, 3d behind 26d 23h 4d ≥6.9 KiB ≥6.9 KiB after 3d 11d -",
            "archive 19.9 KiB unlimited no readers - - - - state -",
        ]
    );
    let home = TempDir::new("narrow");
    let narrow = format!("topics archive days --kafka {}", site.bootstrap);
    let narrow = left_on_a_terminal(home.path(), 80, &narrow);
    let rows = narrow
        .lines()
        .skip_while(|line| !line.starts_with("TOPIC"))
        .take(3);
    assert!(
        narrow.contains("ADVISED") && !narrow.contains("LOWEST SAFE"),
        "{narrow}"
    );
    let fitting = rows.filter(|row| row.trim_end().chars().count() <= 80);
    assert_eq!(fitting.count(), 3, "{narrow}");
    // A stopped group may stay away for the week that its offsets last.
    for (outage, days) in [("1d", 11), ("9d", 13)] {
        let report = site.json(&format!("{line} --outage {outage}"));
        assert_eq!(report["topics"][0]["advisedRetentionMs"], days * DAY);
    }
    let report = site.json(line);

    let lower = ConfigEdit {
        name: "retention.ms".to_owned(),
        operation: ConfigOperation::Set,
        value: Some((96 * HOUR).to_string()),
    };
    site.runtime
        .block_on(site.client.alter_topic("days", &[lower], false))
        .unwrap();
    let bytes = |report: &Value, field: &str| report["topics"][0][field].as_i64().unwrap();
    let left = bytes(&report, "sizeBytes") - bytes(&report, "estimatedSavingBytes");
    until("a pass to free the estimated saving", TIMEOUT, || {
        (bytes(&site.json("topics days"), "sizeBytes") - left).abs() < 100
    });
    let billing = &site.json("readers days --group billing")[0];
    assert_eq!((&billing["lag"], &billing["lost"]), (&json!(4), &Value::Null));
}

pub fn every_value_is_one_that_the_guard_accepts(site: &Site) {
    let mut random = Random::seeded(seed(28));
    let names: Vec<String> = (0..24).map(|number| format!("random-{number}")).collect();
    for (number, name) in names.iter().enumerate() {
        let kind = [
            ("cleanup.policy", "delete"),
            ("cleanup.policy", "compact,delete"),
            ("retention.bytes", "9000"),
            ("retention.bytes", "1000000000"),
        ];
        site.topic(name, 1, &[MONTH, kind[number % kind.len()]]);
        let mut ages: Vec<i64> = (0..8).map(|_| random.between(0, 20 * 24) * HOUR).collect();
        if number < 12 {
            ages.sort_by_key(|age| -age);
        }
        site.produce(name, 0, ages);
        for group in ["one", "other"] {
            site.commit(&format!("{name}-{group}"), name, 0, random.between(0, 8));
        }
    }
    let report = site.json(&format!("topics {}", names.join(" ")));
    let asked: BTreeSet<Arc<str>> = names.iter().map(|name| name.as_str().into()).collect();
    let state = site
        .runtime
        .block_on(ClusterState::observe(&site.client, Some(&asked)))
        .unwrap();
    let mut recommended = 0;
    for topic in report["topics"].as_array().unwrap() {
        let Some(lowest_ms) = topic["lowestSafeRetentionMs"].as_i64() else {
            println!("{}", topic["noSafeValue"]);
            continue;
        };
        let mut desired = DesiredTopic {
            config: [("retention.ms".to_owned(), lowest_ms.to_string())].into(),
            ..DesiredTopic::default()
        };
        desired.readers.when_none = WhenNone::Refuse;
        let (name, now) = (
            topic["name"].as_str().unwrap().into(),
            SystemClock::new().wall_ms(),
        );
        let verdict = site
            .runtime
            .block_on(plan(&site.client, &state, &name, &desired, now))
            .unwrap();
        assert_eq!(
            verdict.verdict,
            Outcome::Applied,
            "{topic:#}\n{}",
            verdict.message
        );
        recommended += 1;
    }
    assert!(recommended >= 12, "at least the ordered ones: {report:#}");
}
