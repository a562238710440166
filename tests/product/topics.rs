//! `tidemark topics` and `tidemark readers` on an engine.
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

/// Offsets 0-9 are ten days to one day old and offset 10 is new, a segment each. `billing` is at 7, an abandoned
/// group at 0, and `mimir`, which commits the last record that it has read, is done.
async fn days(home: &TempDir) -> Tidemark {
    let engine = Tidemark::engine(home.path(), &[]);
    let desired = json!({
        "owner": {"uid": "1", "namespace": "shop", "name": "days"},
        "partitions": 1,
        "config": {"retention.ms": (30 * DAY).to_string(), "segment.ms": HOUR.to_string()},
        "readers": {"commitLastRead": ["mimir"]},
    });
    engine
        .http("PUT", "/v1/topics/days", Some(&desired.to_string()))
        .json(200);
    let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
    let now = SystemClock::new().wall_ms();
    for age in (0..=10).rev() {
        client
            .produce("days", 0, &[ClientRecord::new(now - age * DAY, vec![0; 1_000])])
            .await
            .unwrap();
    }
    for (group, offset) in [
        ("billing", 7),
        ("c0ffee00-0000-4000-8000-000000004711", 0),
        ("mimir", 10),
    ] {
        client.commit(group, "days", 0, offset).await.unwrap();
    }
    engine
}

fn ask(engine: &Tidemark, line: &str) -> Value {
    let command = tidemark(line.split(' ')).args(["-o", "json", "--control", engine.control()]);
    serde_json::from_str(&command.run()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lowest_safe_value_is_accepted_and_frees_what_topics_says() {
    let home = TempDir::new("topics");
    let engine = days(&home).await;
    let all = ask(&engine, "topics");
    assert_eq!(all["topics"][0]["lowestSafeRetentionMs"], 241 * HOUR, "{all:#}");
    assert_eq!(all["findings"][0]["kind"], "AbandonedGroup", "{all:#}");
    let page = tidemark(["topics", "--control", engine.control()]).run();
    assert!(!page.contains("undeclared"), "{page}");

    let report = ask(&engine, "topics days --ignore-group c0ffee00-*");
    let topic = &report["topics"][0];
    assert_eq!(
        (&topic["slowestReader"]["name"], &topic["readers"]),
        (&json!("billing"), &json!(2))
    );
    assert_eq!(topic["lowestSafeRetentionMs"], 73 * HOUR);
    let desired = json!({
        "config": {"retention.ms": (73 * HOUR).to_string(), "segment.ms": HOUR.to_string()},
        "readers": {"ignored": [{"group": "c0ffee00-*"}]},
    });
    let verdict = engine
        .http("POST", "/v1/topics/days/plan", Some(&desired.to_string()))
        .json(200);
    assert_eq!(verdict["verdict"], "Applied", "{verdict:#}");
    assert_eq!(
        verdict["partitions"][0]["bytesFreed"],
        topic["estimatedSavingBytes"]
    );

    // A stopped group may stay away for the week that its offsets last.
    assert_eq!(topic["advisedRetentionMs"], 11 * DAY);
    let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
    client.commit("billing", "days", 0, 11).await.unwrap();
    let report = ask(&engine, "topics days --ignore-group c0ffee00-*");
    let topic = &report["topics"][0];
    assert_eq!(topic["advisedRetentionMs"], 8 * DAY);
    let advised = ask(
        &engine,
        "plan --topic days --set retention.ms=8d --ignore-group c0ffee00-*",
    );
    assert_eq!(
        advised[0]["partitions"][0]["bytesFreed"],
        topic["advisedSavingBytes"]
    );

    let mut findings = report["findings"].as_array().unwrap().iter();
    let next_step = findings.find(|finding| finding["kind"] == "ReadByAll").unwrap()["nextStep"]
        .as_str()
        .unwrap()
        .replace('\'', "");
    let (_, plan) = next_step.split_once("tidemark ").unwrap();
    assert!(plan.contains(engine.control()), "{plan}");
    tidemark(plan.split(' ')).run();
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_goes_by_the_limits_of_a_partition() {
    let home = TempDir::new("partition-limits");
    let engine = Tidemark::engine(home.path(), &[]);
    let limit = |days: i64| json!({"retention.ms": (days * DAY).to_string()});
    let desired = json!({"partitions": 1, "config": limit(7), "partitionConfig": [{"partition": 0, "config": limit(30)}]});
    engine
        .http("PUT", "/v1/topics/audit", Some(&desired.to_string()))
        .json(200);
    let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
    let record = [ClientRecord::new(
        SystemClock::new().wall_ms() - 10 * DAY,
        vec![0; 600_000],
    )];
    for _ in 0..3 {
        client.produce("audit", 0, &record).await.unwrap();
    }
    let diagnosis = &ask(&engine, "topics")["topics"][0]["diagnosis"];
    assert_eq!(
        json!([diagnosis["keptBy"], diagnosis["step"]]),
        json!(["RetentionMs", null])
    );

    client.commit("billing", "audit", 0, 3).await.unwrap();
    let topic = &ask(&engine, "topics")["topics"][0];
    assert_eq!(topic["headroomMs"], 30 * DAY);
    // Scripts append the JSON's lines to a spec that has `config`.
    let trim = &topic["proposedTrim"];
    assert!(!trim["manifest"].as_str().unwrap().contains("config"), "{trim}");
    assert_eq!(trim["segmentMs"], DAY);
    let page = tidemark(["topics", "--control", engine.control()]).run();
    assert!(page.contains("  config:\n    segment.ms: 1d\n"), "{page}");
    assert!(page.contains(" 30d ") && !page.contains(" 7d"), "{page}");
    assert!(page.contains("undeclared: audit.\n"), "{page}");
    assert_eq!(topic["advisedRetentionMs"], Value::Null);

    let mut desired = desired;
    desired["config"] = limit(2);
    desired["partitionConfig"][0]["config"] = json!({"retention.ms": "-1", "retention.bytes": "4000000"});
    engine
        .http("PUT", "/v1/topics/audit", Some(&desired.to_string()))
        .json(200);
    client.commit("billing", "audit", 0, 1).await.unwrap();
    let page = tidemark(["topics", "--control", engine.control()]).run();
    assert!(
        !page.contains("olderThan") && !page.contains("retention.ms"),
        "{page}"
    );
    assert!(
        page.contains("raise retention.bytes to 8000000 for partition 0 in"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_deletion_is_shown_by_topics_and_the_console() {
    let home = TempDir::new("deletion");
    let console = format!("127.0.0.1:{}", free_port());
    let running = Tidemark::run(home.path(), &["--console", &console]);
    let desired = json!({"owner": {"uid": "1", "namespace": "shop", "name": "days"}}).to_string();
    running.http("PUT", "/v1/topics/days", Some(&desired)).json(200);
    let path = format!("/v1/topics/days?owner=1&policy=Retain&delayMs={DAY}");
    running.http("DELETE", &path, None).json(200);
    let due_ms = running.get("/v1/topics/days")["deletionDueMs"].as_i64().unwrap();
    assert_eq!(ask(&running, "topics")["topics"][0]["deletionDueMs"], due_ms);
    let table = tidemark(["topics", "--control", running.control()]).run();
    assert!(
        table.contains("Pending deletions") && table.contains("days: its Topic is gone"),
        "{table}"
    );
    for (path, text) in [
        ("/", "pending deletion"),
        ("/topics/days", "takes it back with its records"),
    ] {
        until(text, TIMEOUT, || {
            request(&console, "GET", path, None, None).is_ok_and(|reply| reply.body.contains(text))
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_of_an_engine_shows_advice_a_blocked_deletion_and_few_green_ticks() {
    let home = TempDir::new("console-advice");
    let engine = days(&home).await;
    let address = format!("127.0.0.1:{}", free_port());
    let console = tidemark(["console", "--control", engine.control(), "--console", &address]);
    let _console = console.named("console").spawn(home.path());
    let shows = |path: &str, texts: &[&str]| {
        eventually(path, TIMEOUT, || {
            let page = request(&address, "GET", path, None, None)
                .map(|reply| reply.body)
                .unwrap_or_default();
            texts
                .iter()
                .all(|text| page.contains(text))
                .then_some(())
                .ok_or(page)
        });
    };
    let delete = |policy: &str| {
        engine.http(
            "DELETE",
            &format!("/v1/topics/days?owner=1&policy={policy}"),
            None,
        )
    };
    delete("Delete");
    shows("/", &["pending deletion", "SlowReader"]);
    shows("/topics/days", &["pending deletion", "deleted with the topic"]);

    delete("Retain").json(200);
    let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
    for group in ["billing", "c0ffee00-0000-4000-8000-000000004711"] {
        client.commit(group, "days", 0, 11).await.unwrap();
    }
    for path in ["/", "/findings"] {
        shows(path, &["d would free at least", "<code>tidemark plan "]);
    }
    shows(
        "/events",
        &["✓</span> TopicCreated", "\"mark plain\">TopicChanged"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_are_filtered_and_those_below_come_first() {
    let home = TempDir::new("readers");
    let engine = days(&home).await;
    let mimir = ask(&engine, "readers --group mi*");
    assert_eq!(
        (mimir.as_array().unwrap().len(), &mimir[0]["lag"]),
        (1, &json!(0)),
        "{mimir:#}"
    );
    let below = |flags: &[&str]| {
        let command = tidemark(["readers", "--below", "21d", "--control", engine.control()]);
        let output = command.args(flags.iter().copied()).output();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, table) = below(&[]);
    let first = table.lines().nth(1).unwrap();
    assert!(
        code == Some(2)
            && first.contains("c0ffee00-0000-4000-8000-000000004711")
            && first.contains("below 21d"),
        "{table}"
    );
    let (code, table) = below(&["--ignore-group", "c0ffee00-*"]);
    assert!(code == Some(0) && !table.contains("c0ffee00"), "{table}");
}
