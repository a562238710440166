//! What the control API offers for the console, through the console's read-only `/api`.
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::scene::{DAY_MS, Scene, assert_shows, console_of};
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, until};

#[test]
fn a_plan_takes_a_later_time_and_names_the_lowest_safe_limits() {
    let scene = Scene::build();
    let plan = |at_ms: i64, mut desired: Value| {
        desired["config"]["segment.ms"] = json!("43200000");
        let path = format!("/api/v1/topics/orders/plan?atMs={at_ms}");
        request(&scene.console, "POST", &path, None, Some(&desired.to_string()))
            .unwrap()
            .json(200)
    };
    let age = |ms: i64| json!({"config": {"retention.ms": ms.to_string()}});
    let later_ms = jiff::Timestamp::now().as_millisecond() + 2 * DAY_MS;
    let start = |at_ms| plan(at_ms, age(5 * DAY_MS))["partitions"][0]["wouldBeStart"].clone();
    assert_eq!(
        [i64::MIN, 1, later_ms, i64::MAX].map(start),
        [600, 600, 800, 1_000]
    );

    let lowest = plan(later_ms, age(DAY_MS))["lowestSafe"][0]["value"]
        .as_i64()
        .unwrap();
    assert_eq!(plan(later_ms, age(lowest))["verdict"], "Applied");
    assert_eq!(plan(later_ms, age(lowest - 1))["verdict"], "Refused");
    let mut own = age(30 * DAY_MS);
    own["partitionConfig"] = json!([{"partition": 0, "config": {"retention.bytes": "1"}}]);
    let safe = &plan(0, own)["lowestSafe"][0];
    assert!(
        safe["key"] == "retention.bytes" && safe["partition"] == 0,
        "{safe}"
    );

    let segments = scene.get("/api/v1/topics/orders/partitions/0/segments").json(200);
    assert_eq!(segments["segments"][2]["nextOffset"], 300);
    for (method, path) in [
        ("PUT", "/api/v1/topics/orders"),
        ("POST", "/api/v1/retention/pass"),
    ] {
        let reply = request(&scene.console, method, path, None, Some("{}")).unwrap();
        assert!([404, 405].contains(&reply.status), "{path}: {reply:?}");
    }
    let topic = scene.tidemark.get("/v1/topics/orders");
    assert!(
        topic["pending"].is_null() && topic["inForce"]["config"]["retention.ms"]["value"] == "2592000000"
    );

    // As `kubectl tidemark console` does: every page over the read-only API alone.
    let (_console, address) = console_of(&format!("{}/api", scene.console), scene.home.path());
    for path in ["/", "/readers", "/topics/orders/what-if?retention.ms=5d"] {
        assert_shows(&address, path, 200, &["billing"]);
    }
}

#[test]
fn events_survive_a_stop_a_kill_and_a_torn_line() {
    let mut scene = Scene::build();
    scene.tidemark.stop();
    let file = scene.tidemark.data().join("events.jsonl");
    let stored = || std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, stored() + "{\"sequence\":7,\"at").unwrap();
    scene.tidemark.start_again();
    scene.declare("5d");
    until("the event to be stored", TIMEOUT, || stored().contains("Refused"));
    scene.tidemark.kill();
    scene.tidemark.start_again();
    assert_shows(&scene.console, "/events", 200, &["TopicCreated", "Refused"]);
    let first = scene.tidemark.get("/v1/events/history?topic=orders")["events"][0].clone();
    let later = assert_shows(
        &scene.console,
        &format!("/events?after={}", first["sequence"]),
        200,
        &["Refused"],
    );
    assert!(!later.contains("TopicCreated"));
}

#[test]
fn a_live_page_hears_of_its_own_topic_only_and_there_are_a_hundred_at_most() {
    let scene = Scene::build();
    let (mut own, mut days) = (listen(&scene.console, "orders", "200"), 30);
    // Repeated, because the console notifies every page when it has lost the engine's events.
    until("a change that only the topic's page hears of", TIMEOUT, || {
        days += 1;
        let mut other = listen(&scene.console, "clicks", "200");
        scene.declare(&format!("{days}d"));
        own.next().unwrap() == "data: changed" && other.next().unwrap() == "data: tick"
    });
    let (_console, address) = console_of(scene.tidemark.control(), scene.home.path());
    let _open: Vec<_> = (0..100).map(|_| listen(&address, "", "200")).collect();
    let _refused = listen(&address, "", "503");
}

/// The messages of `/live`, which answers with this status.
fn listen(address: &str, topic: &str, status: &str) -> impl Iterator<Item = String> + use<> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    write!(
        stream,
        "GET /live?topic={topic} HTTP/1.1\r\nhost: localhost\r\n\r\n"
    )
    .unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert!(lines.next().unwrap().contains(status));
    lines.filter(|line| line.starts_with("data: "))
}
