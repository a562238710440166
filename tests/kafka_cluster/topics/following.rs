//! Every piece of advice, followed to the letter.
use regex::Regex;
use serde_json::Value;
use tidemark_kafka::edits;
use tidemark_kafka_client::ClusterClient as _;

use super::{DAY, HOUR, Site};
use crate::support::kafka::jvm;
use crate::support::peers;
use crate::support::process::ProcessGuard;
use crate::support::shell::{Shell, ends_with};
use crate::support::transactions::assert_open_ones_are_named_and_aborted_ones_are_no_lag;
use crate::support::wait::{TIMEOUT, eventually};

const MONTH: (&str, &str) = ("retention.ms", "2592000000");
/// Each looks like state, and its reader has read everything.
const STATE: [(&str, [(&str, &str); 2]); 6] = [
    (
        "shop.ledger",
        [("retention.ms", "220752000000"), ("cleanup.policy", "delete")],
    ),
    ("shop.orders.DLT", [MONTH, ("cleanup.policy", "delete")]),
    ("shop.balances", [MONTH, ("cleanup.policy", "compact,delete")]),
    (
        "shop.audit",
        [("retention.ms", "-1"), ("cleanup.policy", "delete")],
    ),
    ("shop.counts-changelog", [MONTH, ("cleanup.policy", "delete")]),
    ("shop.schema-history", [MONTH, ("cleanup.policy", "delete")]),
];

/// What follows `pattern` in a text.
fn advised(text: &str, pattern: &str) -> String {
    let found = Regex::new(pattern).unwrap().captures(text);
    found.unwrap_or_else(|| panic!("no {pattern} in {text}"))[1].to_owned()
}

impl Site {
    /// The report on one topic.
    fn report(&self, topic: &str) -> Value {
        self.json(&format!("topics {topic}"))["topics"][0].clone()
    }

    /// Waits until a topic is smaller than `before` by at least the `promised` bytes.
    fn assert_frees(&self, before: &Value, promised: &Value) {
        let (name, promised) = (before["name"].as_str().unwrap(), promised.as_i64().unwrap());
        eventually(&format!("{name} to free {promised} bytes"), TIMEOUT, || {
            let freed =
                before["sizeBytes"].as_i64().unwrap() - self.report(name)["sizeBytes"].as_i64().unwrap();
            (promised > 0 && freed >= promised).then_some(()).ok_or(freed)
        });
    }

    fn set_retention(&self, topic: &str, ms: i64) {
        let lowering = edits(&[].into(), &[("retention.ms".to_owned(), ms.to_string())].into());
        self.runtime
            .block_on(self.client.alter_topic(topic, &lowering, false))
            .unwrap();
    }
}

/// Starts an application without state, which reads its table from `shop.prices`.
fn start_table(site: &Site, shell: &Shell, name: &str) -> ProcessGuard {
    let jars = ["kafka", "kafka-streams"].map(|peer| format!("{}/*", peers::folder(peer).display()));
    jvm(name)
        .args(["-cp", &jars.join(":")])
        .arg(peers::source("tests/kafka_cluster/topics/Table.java"))
        .args([site.bootstrap.as_str(), "shop.prices", name])
        .directory(shell.join(""))
        .spawn(&shell.join(""))
}

fn until_it_has_every_key(table: &ProcessGuard) {
    eventually("the table", TIMEOUT, || {
        table.log().contains("11 keys").then_some(()).ok_or(table.log())
    });
}

pub fn every_advice_costs_no_record_in_an_outage(site: &Site) {
    let shell = Shell::new("following");
    let kafka = format!("--kafka {}", site.bootstrap);
    site.topic("shop.prices", 1, &[MONTH]);
    site.produce_days("shop.prices", 0);
    let mut table = start_table(site, &shell, "table");
    for (name, partitions) in [("shop.orders", 3), ("shop.clicks", 2), ("shop.returns", 1)] {
        site.topic(name, partitions, &[MONTH]);
        for partition in 0..partitions {
            site.produce(name, partition, (0..20).rev().map(|days| days * DAY + HOUR));
            site.commit("shipping", name, partition, 15);
            site.commit("c0ffee00-0000-4000-8000-000000004711", name, partition, 20);
        }
    }
    // All is read and old, in the active segment, which no trim frees.
    site.topic("shop.small", 1, &[MONTH]);
    site.produce("shop.small", 0, [5 * DAY; 10]);
    site.commit("shipping", "shop.small", 0, 10);
    for (name, config) in STATE {
        site.topic(name, 1, &config);
        site.produce_days(name, 0);
        site.commit("shipping", name, 0, 11);
    }

    until_it_has_every_key(&table);
    eventually("the commit of the table", TIMEOUT, || {
        let rows = site.json("readers shop.prices");
        (rows[0]["position"] == 11).then_some(()).ok_or(rows)
    });

    let all = site.json("topics shop.*");
    let positions = site.json("readers shop.*");
    for name in STATE.map(|(name, _)| name).into_iter().chain(["shop.prices"]) {
        let report = site.report(name);
        assert!(
            report["advisedRetentionMs"].is_null() && report["proposedTrim"].is_null(),
            "{report:#}"
        );
        let blocked =
            format!("tidemark plan {kafka} --topic {name} --set retention.ms=1h --require-group absent");
        assert!(
            !ends_with(&shell.start(&blocked), 2, "")
                .unwrap()
                .contains("choose retention.ms")
        );
    }
    assert_eq!(
        site.report("shop.small")["proposedTrim"]["estimatedSavingBytes"],
        0
    );

    // What is not advised gets no plain tick either.
    site.topic("half-read", 2, &[MONTH]);
    (0..2).for_each(|partition| site.produce_days("half-read", partition));
    site.commit("assigning", "half-read", 0, 11);
    assert!(site.report("half-read")["advisedRetentionMs"].is_null());
    for (name, warning) in [
        ("half-read", "no reader of partition 1"),
        ("shop.balances", "looks like state"),
        ("shop.prices", "restores a table"),
    ] {
        let planned = shell.run(&format!(
            "tidemark plan {kafka} --topic {name} --set retention.ms=3d"
        ));
        assert!(
            planned.contains(warning) && !planned.contains("safely"),
            "{planned}"
        );
    }

    // The advised retention of `topics`, and that of a plan that is blocked.
    let mut findings = all["findings"].as_array().unwrap().iter();
    let finding = findings
        .find(|one| one["kind"] == "ReadByAll" && one["topic"] == "shop.orders")
        .unwrap();
    let checked = shell.run(&advised(
        finding["nextStep"].as_str().unwrap(),
        "(tidemark plan .*)",
    ));
    assert!(checked.contains("applies safely"), "{checked}");
    let orders = site.report("shop.orders");
    let orders_ms = orders["advisedRetentionMs"].as_i64().unwrap();
    site.set_retention("shop.orders", orders_ms);
    site.assert_frees(&orders, &orders["advisedSavingBytes"]);
    let plan = format!("tidemark plan {kafka} --topic shop.returns --set retention.ms");
    let blocked = ends_with(&shell.start(&format!("{plan}=1d")), 2, "is blocked").unwrap();
    let days: i64 = advised(&blocked, r"choose retention.ms (\d+)d").parse().unwrap();
    assert!(shell.run(&format!("{plan}={days}d")).contains("applies safely"));

    // The proposed trim, pasted into the imported manifest.
    let clicks = site.report("shop.clicks");

    let lines = advised(
        &shell.run(&format!(
            "tidemark topics shop.clicks --ignore-group c0ffee00-0000-4000-8000-000000004711 {kafka}"
        )),
        "(?s)spec of its Topic:\n(.*)",
    );
    assert!(
        lines.contains("- 'shipping'") && lines.contains("{group: 'c0ffee00-0000-4000-8000-000000004711'"),
        "{lines}"
    );
    shell.run(&format!("tidemark import shop.clicks --out topics {kafka}"));
    let manifest = shell.read("topics/shop.clicks.yaml") + &lines;
    std::fs::write(shell.join("topics/shop.clicks.yaml"), manifest).unwrap();
    let tried = shell.run(&format!(
        "tidemark plan {kafka} --topic shop.clicks --set trim.olderThan=3d"
    ));
    for planned in [tried, shell.run(&format!("tidemark plan {kafka} -f topics"))] {
        assert!(planned.contains("trim after 3d deletes 30 records"), "{planned}");
    }
    let _run = shell.serve(&format!("tidemark run {kafka} --topics topics"));
    site.assert_frees(&clicks, &clicks["proposedTrim"]["estimatedSavingBytes"]);

    follow_statuses(site, &shell);

    // The trim of an invalid manifest stops, and no view calls it applied.
    let misspelt = shell
        .read("topics/shop.clicks.yaml")
        .replace("retention.ms", "retension.ms");
    std::fs::write(shell.join("topics/shop.clicks.yaml"), misspelt).unwrap();
    shell.until(
        &format!("tidemark status --control http://{}", shell.control),
        "Unknown",
    );

    // A broker's clock cannot be moved. With limits that are a week lower, it deletes what it would in the week
    // that a stopped group may stay away.
    site.set_retention("shop.orders", orders_ms - 7 * DAY);
    site.set_retention("shop.returns", (days - 7) * DAY);
    for name in ["shop.orders", "shop.returns"] {
        eventually("a pass", TIMEOUT, || {
            let report = site.report(name);
            let size = report["sizeBytes"].as_i64().unwrap() / report["partitions"].as_i64().unwrap();
            (size < 6_000).then_some(()).ok_or(report)
        });
    }
    let lags = |rows: &Value| -> Vec<String> {
        let rows = rows.as_array().unwrap().iter();
        rows.map(|row| {
            format!(
                "{} {} {} {}",
                row["topic"], row["reader"], row["lag"], row["lost"]
            )
        })
        .collect()
    };
    assert_eq!(lags(&site.json("readers shop.*")), lags(&positions));
    table.stop();
    eventually("the table to have left", TIMEOUT, || {
        let rows = site.json("readers shop.prices");
        (rows[0]["live"] == false).then_some(()).ok_or(rows)
    });
    assert!(site.report("shop.prices")["looksLikeState"].is_string());
    until_it_has_every_key(&start_table(site, &shell, "restored"));
    for (name, _) in STATE {
        let read = shell.run(&format!(
            "kcat -b {} -t {name} -C -e -q -f '%k\\n'",
            site.bootstrap
        ));
        assert_eq!(read.lines().count(), 11, "{name}");
    }
}

/// A block for want of a reader, and a rescue, under the `run` of that shell.
fn follow_statuses(site: &Site, shell: &Shell) {
    site.topic("refunds", 1, &[MONTH]);
    site.produce_days("refunds", 0);
    let declare = |retention: &str, readers: &str| {
        let manifest = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: refunds}}\nspec:\n  readers: {{headroom: 5m, {readers}}}\n  \
             config:\n    {retention}\n"
        );
        std::fs::write(shell.join("topics/refunds.yaml"), manifest).unwrap();
    };
    let status = |text: &str| shell.until("tidemark status refunds -o json", text);
    declare("retention.ms: 108h", "");
    status("NoReadersKnown");
    assert!(
        shell
            .run("tidemark explain NoReadersKnown")
            .contains("readers.required")
    );
    declare("retention.ms: 108h", "required: [refunding]");
    status("refunding");
    assert_eq!(site.report("refunds")["retentionMs"], 30 * DAY);
    site.commit("refunding", "refunds", 0, 6);
    // Its message depends on whether the commit came before the first check of this manifest.
    status(r#""reason": "Applied""#);
    assert_eq!(site.report("refunds")["retentionMs"], 108 * HOUR);

    site.set_retention("refunds", 9 * DAY);
    let line = advised(&status("RaiseKept"), r"(retention\.ms: \w+)");
    declare(&line, "required: [refunding]");
    eventually("the line to end it", TIMEOUT, || {
        let status = status("refunds");
        (!status.contains("RaiseKept")).then_some(()).ok_or(status)
    });
    assert_eq!(site.report("refunds")["retentionMs"], 9 * DAY);
    assert!(site.json("readers refunds")[0]["lost"].is_null());
}

pub fn min_age_and_unread_bytes_block_what_a_pass_would_not_take_yet(site: &Site) {
    let shell = Shell::new("keeping");
    site.topic("journal", 1, &[MONTH]);
    site.produce_days("journal", 0);
    site.commit("auditing", "journal", 0, 10);
    std::fs::write(shell.join("rules.yaml"), "- {topics: [journal], minAge: 108h}\n").unwrap();
    let plan = |words: &str, code: i32, expected: &str| {
        let line = format!(
            "tidemark plan --kafka {} --topic journal --set {words}",
            site.bootstrap
        );
        let planned = ends_with(&shell.start(&line), code, "").unwrap();
        assert!(planned.contains(expected), "{planned}");
    };
    plan("retention.bytes=1 --set segment.ms=1000", 2, "SlowReader");
    for change in [
        "retention.ms=4d",
        "retention.bytes=3000",
        "cleanup.policy=compact",
    ] {
        plan(&format!("{change} --readers rules.yaml"), 2, "BelowMinAge");
    }
    plan("retention.bytes=3000", 0, "% of the topic");
    plan("retention.bytes=8000 --readers rules.yaml", 0, "% of the topic");
    plan("retention.ms=5d --readers rules.yaml", 0, "% of the topic");
}

pub fn advice_for_a_kafka_topic_is_accepted(site: &Site) {
    let shell = Shell::new("following-strimzi");
    site.topic("invoices", 1, &[MONTH]);
    site.produce_days("invoices", 0);
    site.commit("shipping", "invoices", 0, 7);
    let plan = |annotations: &str, config: &str, code: i32| {
        let manifest = format!(
            "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata:\n  name: invoices\n  labels: {{strimzi.io/cluster: main}}\n  \
             annotations: {{{annotations}}}\nspec:\n  config: {{{config}}}\n"
        );
        std::fs::write(shell.join("invoices.yaml"), manifest).unwrap();
        let command = shell.start(&format!(
            "tidemark plan -f invoices.yaml --kafka {}",
            site.bootstrap
        ));
        ends_with(&command, code, "").unwrap()
    };
    let acceptance = |blocked: &str| {
        advised(blocked, r#"annotate the KafkaTopic with (\S+="[^"]+")"#).replacen('=', ": ", 1)
    };
    let blocked = plan("", "retention.ms: 86400000", 2);
    plan(
        "",
        &format!(
            "retention.ms: {}",
            advised(&blocked, r"choose retention.ms (\d+) ")
        ),
        0,
    );
    plan(&acceptance(&blocked), "retention.ms: 86400000", 0);

    let ignoring = r#"tidemark.dev/readers: "{ignored: [{group: shipping, reason: gone}]}""#;
    let blocked = plan(ignoring, "retention.ms: 86400000", 2);
    assert!(blocked.contains("NoReadersKnown"), "{blocked}");
    let waiver = acceptance(&blocked);
    plan(&format!("{ignoring}, {waiver}"), "retention.ms: 86400000", 0);

    let max_age = "tidemark.dev/max-age: 10d";
    let cure = advised(&plan(max_age, "retention.ms: 2592000000", 2), "; set (.*)");
    let setting = Regex::new(r"[a-z.]+\.ms: \d+\b").unwrap();
    let settings: Vec<&str> = setting.find_iter(&cure).map(|found| found.as_str()).collect();
    plan(max_age, &settings.join(", "), 0);
}

pub fn open_transactions_are_named_and_aborted_ones_are_no_lag(site: &Site) {
    site.topic("copies", 1, &[MONTH]);
    site.produce("copies", 0, [11 * DAY]);
    site.commit("billing", "copies", 0, 1);
    assert_open_ones_are_named_and_aborted_ones_are_no_lag(
        &site.bootstrap,
        "copies",
        ["--kafka", &site.bootstrap],
    );
}
