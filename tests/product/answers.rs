//! Verdicts and tables as people read them: twelve partitions, long names, and many topics.
use insta::assert_snapshot;
use serde_json::json;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::units::{DAY_MS, HOUR_MS, MINUTE_MS};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::snapshot::redacted;
use crate::support::peer::commit_all;
use crate::support::temp::TempDir;
use crate::support::terminal::left_on_a_terminal;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::transactions::{
    assert_open_ones_are_named_and_aborted_ones_are_no_lag, open_transaction,
};
use crate::support::wait::{TIMEOUT, until};

const LONG_TOPIC: &str = "payments.eu-central-1.settlement.completed.by-merchant-and-currency.v2";
const LONG_GROUP: &str = "reconciliation-service.settlement-consumer.eu-central-1.production";

struct Shop {
    engine: Tidemark,
    runtime: Runtime,
    home: TempDir,
    /// Half an hour ago, so that ages are shown alike for that long.
    now_ms: i64,
}

impl Shop {
    fn new(name: &str) -> Self {
        let home = TempDir::new(name);
        for folder in ["old", "new"] {
            std::fs::create_dir(home.join(folder)).unwrap();
        }
        Self {
            engine: Tidemark::engine(home.path(), &[]),
            runtime: Runtime::new().unwrap(),
            home,
            now_ms: SystemClock::new().wall_ms() - 30 * MINUTE_MS,
        }
    }

    fn with_four_topics() -> Self {
        let shop = Self::new("answers");
        shop.topic(
            "orders",
            12,
            &[19, 5, 0],
            &[("analytics", 1), ("nightly-finance-export", 0), ("billing", 3)],
        );
        shop.topic("clicks", 12, &[3, 0], &[("export", 0)]);
        shop.topic("legacy", 12, &[3], &[("billing", 1)]);
        shop.topic(LONG_TOPIC, 12, &[20, 1], &[(LONG_GROUP, 1)]);
        shop
    }

    /// A topic that keeps 30 days, with three records of each age in days on every partition. A reader has read those
    /// of so many ages.
    fn topic(&self, name: &str, partitions: i32, ages: &[i64], readers: &[(&str, i64)]) {
        let desired = json!({
            "owner": {"uid": name, "namespace": "default", "name": name},
            "partitions": partitions,
            "deletionPolicy": "Delete",
            "config": {"retention.ms": (30 * DAY_MS).to_string(), "segment.ms": HOUR_MS.to_string()},
        });
        self.engine
            .http("PUT", &format!("/v1/topics/{name}"), Some(&desired.to_string()))
            .json(200);
        self.runtime.block_on(async {
            let mut client = Client::connect(self.engine.bootstrap(), "test").await.unwrap();
            for partition in 0..partitions {
                for age in ages {
                    let records = vec![ClientRecord::new(self.now_ms - age * DAY_MS, vec![0; 1_000]); 3];
                    client.produce(name, partition, &records).await.unwrap();
                }
            }
            // A group whose commits grow from sample to sample would be live.
            for (group, read) in readers {
                commit_all(&mut client, group, name, partitions, read * 3).await;
            }
        });
        self.declare("old", name, "30d");
    }

    /// A status names the slowest reader of the engine's last sample, which may be older than the first commit.
    fn await_slowest(&self, topic: &str, reader: &str) {
        let path = format!("/v1/topics/{topic}");
        until(&format!("{reader} to be the slowest"), TIMEOUT, || {
            self.engine.get(&path)["readers"]["slowest"]["name"] == reader
        });
    }

    fn declare(&self, folder: &str, name: &str, retention: &str) {
        let text = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  deletionPolicy: Delete\n  \
             config:\n    segment.ms: 1h\n    retention.ms: {retention}\n"
        );
        std::fs::write(self.home.join(format!("{folder}/{name}.yaml")), text).unwrap();
    }

    fn on_a_terminal(&self, columns: usize, line: &str) -> String {
        let control = format!("http://{}", self.engine.control());
        let line = format!("{line} --control {control}");
        let text = left_on_a_terminal(self.home.path(), columns as u32, &line);
        // A plan that took a while leaves its count.
        let text = match text.split_once('\n') {
            Some((first, rest)) if first.starts_with("planned ") => rest,
            _ => &text,
        };
        // What is to be copied stays on one line.
        let is_copied = |line: &str| line.starts_with("    tidemark plan ") || line.contains("accept-loss=");
        let fits = |line: &str| line.chars().count() <= columns || is_copied(line);
        assert!(text.lines().all(fits), "{text}");
        redacted(text).replace(self.engine.control(), "127.0.0.1:[PORT]")
    }
}

#[test]
fn a_safe_change_that_deletes_most_of_its_topic_is_named_among_many() {
    let shop = Shop::new("most");
    let names = Vec::from_iter((0..12).map(|number| format!("t{number:02}")));
    for name in &names {
        let ages: &[i64] = if name == "t07" {
            &[19, 18, 17, 1]
        } else {
            &[19, 3, 2, 1]
        };
        shop.topic(name, 1, ages, &[("billing", 4)]);
        shop.declare("new", name, "10d");
    }
    let plan = |format| {
        let plan = tidemark(["plan", "-f", "new", "--base", "old", "-o", format]);
        let plan = plan.args(["--control", shop.engine.control()]);
        plan.directory(shop.home.path()).run()
    };
    let table = plan("table");
    let is_named = |line: &str| line.contains("t07") && line.contains("75 % of the topic");
    assert!(table.lines().any(is_named), "{table}");
    assert!(table.contains("11 other topics apply safely"), "{table}");
    assert!(!table.contains("t03"), "{table}");
    let comment = plan("markdown");
    let (open, _) = comment.split_once("<details").unwrap();
    assert!(open.lines().any(is_named) && !open.contains("t03"), "{comment}");

    for name in &names[..8] {
        shop.declare("new", name, "3d");
    }
    let table = plan("table");
    assert!(table.contains("50 % or more in 8 topics (t07, "), "{table}");
}

#[test]
fn a_blocked_a_warned_a_deleting_and_a_safe_change_in_each_format() {
    let shop = Shop::with_four_topics();
    for (name, retention) in [("orders", "3d"), ("clicks", "76h"), (LONG_TOPIC, "7d")] {
        shop.declare("new", name, retention);
    }
    let files = [
        "json=plan.json",
        "markdown=plan.md",
        "github=plan.txt",
        "sarif=plan.sarif",
        "junit=plan.xml",
    ];
    let control = format!("http://{}", shop.engine.control());
    let plan = tidemark([
        "plan",
        "-f",
        "new",
        "--base",
        "old",
        "--control",
        &control,
        "-o",
        "table",
    ]);
    let planned = plan
        .args(files.iter().flat_map(|file| ["-o", file]))
        .directory(shop.home.path())
        .output();
    assert_eq!(planned.status.code(), Some(2), "{planned:?}");
    // The warned reader has less than four hours, which are shown with their minutes.
    let minutes = regex::Regex::new(r"in 3h \d+m").unwrap();
    let stable = |text: &str| minutes.replace_all(&redacted(text), "in 3h MM").into_owned();
    assert_snapshot!("table", stable(&String::from_utf8_lossy(&planned.stdout)));
    for (format, file) in files.map(|output| output.split_once('=').unwrap()) {
        let mut text = std::fs::read_to_string(shop.home.join(file)).unwrap();
        if format == "json" {
            // Without the partitions, whose form `plan_changes` has.
            let fields = [
                "topic",
                "attention",
                "message",
                "explanation",
                "readers",
                "closestReader",
                "advisedRetentionMs",
            ];
            let mut list: Vec<serde_json::Map<String, serde_json::Value>> =
                serde_json::from_str(&text).unwrap();
            list.iter_mut()
                .for_each(|one| one.retain(|field, _| fields.contains(&field.as_str())));
            text = serde_json::to_string_pretty(&list).unwrap();
        }
        assert_snapshot!(format, stable(&text));
    }
}

#[test]
fn the_sentences_of_a_verdict_tell_long_names_of_readers_apart() {
    let shop = Shop::new("long-readers");
    let groups = ["north", "south"].map(|word| format!("{LONG_GROUP}.{word}.{LONG_GROUP}"));
    shop.topic("orders", 1, &[19, 5], &[(&groups[0], 0), (&groups[1], 1)]);
    let plan = |change: &str| {
        tidemark([
            "plan",
            "--topic",
            "orders",
            "--set",
            change,
            "--control",
            shop.engine.control(),
        ])
    };
    let shortened = ["…north…", "…south…"];
    crate::plan_rules::assert_ends(plan("retention.ms=3d").args(["-o", "json"]), 2, &shortened);
    crate::plan_rules::assert_ends(plan("trim.olderThan=3d"), 0, &shortened);
}

#[test]
fn a_size_limit_below_what_is_unread_is_blocked() {
    let shop = Shop::new("beyond-size");
    shop.topic("idle", 1, &[1], &[("export", 0)]);
    let plan = |bytes: &str| {
        let change = format!("retention.bytes={bytes}");
        tidemark([
            "plan",
            "--topic",
            "idle",
            "--set",
            &change,
            "--headroom",
            "0s",
            "--control",
            shop.engine.control(),
        ])
    };
    crate::plan_rules::assert_ends(
        plan("2Ki"),
        2,
        &[
            "SlowReader",
            "may lose up to 2 unread records on partition 0 at the next writes",
        ],
    );
    assert!(!plan("1Gi").run().contains("at the next writes"));
}

#[test]
fn an_open_transaction_is_named_and_aborted_records_are_no_lag() {
    let shop = Shop::new("open-transaction");
    shop.topic("copies", 1, &[], &[]);
    shop.runtime.block_on(async {
        let mut client = Client::connect(shop.engine.bootstrap(), "test").await.unwrap();
        client
            .produce(
                "copies",
                0,
                &[ClientRecord::new(shop.now_ms - 11 * DAY_MS, "read")],
            )
            .await
            .unwrap();
        client.commit("billing", "copies", 0, 1).await.unwrap();
    });
    let backend = ["--control", shop.engine.control()];
    assert_open_ones_are_named_and_aborted_ones_are_no_lag(shop.engine.bootstrap(), "copies", backend);
}

#[test]
fn aborted_records_at_the_end_are_no_lag_in_metrics_and_no_loss_once_deleted() {
    let shop = Shop::new("aborted-tail");
    shop.topic("copies", 1, &[2], &[("billing", 1)]);
    shop.runtime.block_on(async {
        let mut client = Client::connect(shop.engine.bootstrap(), "test").await.unwrap();
        let records = [ClientRecord::new(shop.now_ms, "aborted")];
        let end = open_transaction(&mut client, "copies", &records).await.unwrap();
        assert_eq!(
            client
                .call(3, &end.with_committed(false))
                .await
                .unwrap()
                .error_code,
            0
        );
    });
    let get = |path: &str| shop.engine.http("GET", path, None);
    let lag = r#"tidemark_reader_lag_records{topic="copies",partition="0",reader="billing",kind="group"} 0"#;
    assert!(get("/metrics").body.contains(lag));

    let desired = json!({
        "owner": {"uid": "copies", "namespace": "default", "name": "copies"},
        "config": {"retention.ms": "1"},
        "readers": {"headroomMs": 0},
    });
    shop.engine
        .http("PUT", "/v1/topics/copies", Some(&desired.to_string()))
        .json(200);
    until("a pass to delete the marker", TIMEOUT, || {
        shop.engine.pass();
        get("/v1/topics/copies").json(200)["partitions"][0]["logStart"] == 5
    });
    let readers = tidemark(["readers", "--control", shop.engine.control()]).run();
    assert!(
        readers.contains("billing") && !readers.contains("lost"),
        "{readers}"
    );
    let events = tidemark(["events", "--control", shop.engine.control()]).run();
    assert!(!events.contains("RecordsLost"), "{events}");
}

mod needs_peers {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    #[ignore = "needs script"]
    fn tables_fit_80_and_160_columns() {
        let shop = Shop::with_four_topics();
        shop.await_slowest("orders", "nightly-finance-export");
        shop.await_slowest("clicks", "export");
        shop.await_slowest(LONG_TOPIC, LONG_GROUP);
        for columns in [80, 160] {
            let lines = [
                "plan --topic orders --set retention.ms=3d",
                "topics",
                "readers",
                "status",
            ];
            let screens =
                lines.map(|line| format!("$ tidemark {line}\n{}", shop.on_a_terminal(columns, line)));
            assert_snapshot!(format!("{columns}_columns"), screens.join("\n"));
        }
        let matching = shop.on_a_terminal(160, "readers 'payments.*' 'cl*'");
        assert!(
            matching.contains("reconciliation-service") && !matching.contains("orders"),
            "{matching}"
        );
    }

    /// 22 topics with a stopped reader each, and three that are read to the end and would free the most.
    #[test]
    #[ignore = "needs script"]
    fn the_rows_of_many_similar_topics_differ_and_have_the_largest_savings() {
        let shop = Shop::new("similar");
        let name = |word: &str| format!("com.acme.platform.{word}.lifecycle.created.avro.v12");
        let teams = Vec::from_iter((0..22).map(|number| {
            let group = format!("com.acme.analytics.export{number}.warehouse.production");
            (name(&format!("team{number}")), group)
        }));
        for (topic, group) in &teams {
            shop.topic(topic, 1, &[3], &[(group.as_str(), 0)]);
        }
        let read = ["orders", "payments", "shipments"];
        for word in read {
            shop.topic(&name(word), 1, &[20, 10, 0], &[("billing", 3)]);
        }
        for (topic, group) in &teams {
            shop.await_slowest(topic, group);
        }
        let table = |screen: &str| -> Vec<Vec<String>> {
            let lines = screen.lines().skip(1).take_while(|line| !line.is_empty());
            let cells = |line: &str| {
                line.split("   ")
                    .map(|cell| cell.trim().to_owned())
                    .collect::<Vec<_>>()
            };
            let rows = lines.map(|line| cells(line).into_iter().filter(|cell| !cell.is_empty()).collect());
            rows.collect()
        };
        for (line, column, different) in [
            ("topics", 0, 20),
            ("status", 0, 25),
            ("status '*.team*'", 4, 22),
            ("readers", 0, 23),
            ("readers", 1, 25),
        ] {
            let screen = shop.on_a_terminal(80, line);
            let cells: BTreeSet<_> = table(&screen)[1..]
                .iter()
                .map(|row| row[column].clone())
                .collect();
            assert_eq!(cells.len(), different, "{screen}");
        }
        let screen = shop.on_a_terminal(80, "topics");
        assert_snapshot!("similar", screen);
        for word in read {
            assert!(table(&screen).iter().any(|row| row[0].contains(word)), "{screen}");
        }
        for (sort, header) in [("size", "SIZE"), ("saving", "FREES"), ("trim", "TRIM SAVES")] {
            let screen = shop.on_a_terminal(80, &format!("topics --sort {sort}"));
            assert!(table(&screen)[0].iter().any(|cell| cell == header), "{screen}");
        }
        assert!(shop.on_a_terminal(80, "events").contains("TopicCreated"));

        let all = shop.on_a_terminal(300, "topics --all");
        let json = tidemark(["topics", "-o", "json", "--control", shop.engine.control()]).run();
        assert_eq!(json.matches("nextStep").count(), 25, "{json}");
        assert_eq!(all.matches("    next: ").count(), 25, "{all}");
        assert!(
            all.contains("com.acme.analytics.export21.warehouse.production, 3d behind"),
            "{all}"
        );
    }

    #[test]
    #[ignore = "needs script"]
    fn a_plan_of_80_changes_with_three_blocked_fits_one_screen() {
        let shop = Shop::new("eighty");
        for number in 0..80 {
            let name = format!("t{number}");
            match number {
                40..43 => shop.topic(&name, 12, &[19, 5], &[("analytics", 1), ("export", 0)]),
                _ => shop.topic(&name, 1, &[19, 2, 1], &[("analytics", 3)]),
            }
            shop.declare("new", &name, "3d");
        }
        let screen = shop.on_a_terminal(80, "plan -f new --base old");
        assert!(screen.lines().count() <= 24, "{screen}");
        let of_one = shop.on_a_terminal(80, "plan -f new/t40.yaml --verbose");
        assert!(of_one.contains("tidemark.dev/accept-loss="), "{of_one}");
        assert!(
            screen.contains("77 other topics apply safely") && screen.contains("3 blocked, 77 safe"),
            "{screen}"
        );
    }
}
