//! `tidemark run --kafka`: probes, metrics, events and API of an observer, and the opt-in for other brokers.
use serde_json::json;

use crate::managing::{AGE, Broker, DAY, counter};
use crate::support::kafka::{CLUSTER_ID, Kafka};
use crate::support::ports::free_port;
use crate::support::stand_in::{Quirks, StandIn};
use crate::support::temp::{TempDir, open_to_others};
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

const TOPIC: &str = "watched";

pub async fn an_observer_reports_and_changes_nothing(kafka: &Kafka) {
    let broker = Broker::at(kafka.bootstrap());
    // A segment for each record.
    broker
        .days(TOPIC, &[(AGE, 30 * DAY), ("segment.ms", DAY / 2)], 3)
        .await;
    let home = TempDir::new("observer");
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("token"), "a-token-of-this-test").unwrap();
    for (name, retention) in [(TOPIC, "20d"), ("absent", "1d")] {
        let topic = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": name},
            "spec": {"config": {"retention.ms": retention, "min.insync.replicas": 2}}});
        std::fs::write(home.join(format!("topics/{name}.yaml")), topic.to_string()).unwrap();
    }
    let control = format!("127.0.0.1:{}", free_port());
    let api = ["--control", &control, "--control-token-file", "token"];
    let command = |words: &[&str]| tidemark(words.iter().copied()).directory(home.path());
    let run = command(&[
        "run",
        "--kafka",
        kafka.bootstrap(),
        "--mode",
        "observe",
        "--durability",
        "ack",
    ])
    .args(api);
    let console = format!("127.0.0.1:{}", free_port());
    let run = run.args(["--console", &console]);
    let mut running = run.spawn(home.path());
    let get = |path: &str| request(&control, "GET", path, Some("a-token-of-this-test"), None).unwrap();

    let status = eventually("both statuses", TIMEOUT, || {
        let output = command(&["status"]).output();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let is_there = text.contains("would be applied") && text.contains("is not created");
        if is_there { Ok(text) } else { Err(text) }
    });
    assert!(status.contains(CLUSTER_ID), "{status}");
    assert!(
        !status.contains("is not running") && !status.contains("one copy"),
        "{status}"
    );
    assert!(running.log().contains("--durability has no effect with --kafka"));
    for probe in ["/healthz", "/readyz"] {
        assert_eq!(
            request(&control, "GET", probe, None, None).unwrap().json(200)["reason"],
            "Healthy"
        );
    }
    for guarded in ["/metrics", "/v1/topics"] {
        assert_eq!(request(&control, "GET", guarded, None, None).unwrap().status, 401);
    }
    for (token, status) in [(None, 401), (Some("a-token-of-this-test"), 200)] {
        for path in ["/", "/api/v1/topics"] {
            assert_eq!(
                request(&console, "GET", path, token, None).unwrap().status,
                status
            );
        }
    }
    assert_eq!(open_to_others(&home.join("data")), "");
    let path = format!("/v1/topics/{TOPIC}");
    assert_eq!(
        get(&path).json(200)["pending"]["verdict"]["reason"],
        "ObserveOnly"
    );
    let changed = request(&control, "PUT", &path, Some("a-token-of-this-test"), Some("{}")).unwrap();
    assert_eq!(changed.json(405)["code"], "methodNotAllowed");
    assert_eq!(broker.retention_ms(TOPIC).await, Some(30 * DAY));

    // The broker's pass comes within a second, and the poll within ten.
    broker.set_retention_ms(TOPIC, 5 * DAY + DAY / 2).await;
    until("the loss to be counted", TIMEOUT, || {
        let page = get("/metrics").body;
        counter(&page, "tidemark_reader_lost_records_total", TOPIC) == 2
            && counter(&page, "tidemark_retention_lowered_outside_total", TOPIC) == 1
    });
    assert!(get("/metrics").body.contains("tidemark_operator_topics{"));
    let events = || command(&["events", TOPIC]).args(api).output().stdout;
    let has_loss = || String::from_utf8(events()).unwrap().contains("RecordsLost");
    until("the event", TIMEOUT, has_loss);
    assert_eq!(broker.retention_ms(TOPIC).await, Some(5 * DAY + DAY / 2));

    let second = command(&["run", "--kafka", kafka.bootstrap(), "--control", "127.0.0.1:0"]).output();
    let refusal = String::from_utf8(second.stderr).unwrap();
    assert!(
        refusal.contains("another process uses this directory"),
        "{refusal}"
    );

    // The history outlasts the process.
    let before = events();
    assert!(running.stop().success());
    let stopped = String::from_utf8(command(&["status"]).output().stderr).unwrap();
    assert!(stopped.contains("is not running"), "{stopped}");
    let mut running = run.spawn(home.path());
    until("the earlier events", TIMEOUT, || events().starts_with(&before));
    assert!(running.stop().success());
}

pub async fn other_brokers_are_managed_only_on_request(kafka: &Kafka) {
    let broker = Broker::at(kafka.bootstrap());
    for (topic, quirks, found) in [
        ("platform", Quirks::confluent_platform(), "not Apache Kafka"),
        ("cloud", Quirks::confluent_cloud(), "hide __consumer_offsets"),
    ] {
        broker.create(topic, &[(AGE, DAY)]).await;
        let stand_in = StandIn::start(kafka.bootstrap(), quirks);
        let home = TempDir::new("foreign");
        std::fs::create_dir(home.join("topics")).unwrap();
        let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
            "metadata": {"name": topic}, "spec": {"config": {"retention.ms": "2d"}}});
        std::fs::write(home.join("topics/topic.yaml"), manifest.to_string()).unwrap();
        let run = || {
            tidemark(["run", "--kafka", stand_in.bootstrap(), "--control", "127.0.0.1:0"])
                .directory(home.path())
        };

        // Where only the settings of a topic show what the brokers are, the status of its Topic says it.
        let mut running = run().spawn(home.path());
        eventually("the cure", TIMEOUT, || {
            let status =
                std::fs::read_to_string(home.join("data/status/default").join(format!("{topic}.yaml")));
            let text = match running.ended() {
                Some(ended) if ended.code() == Some(1) => running.log(),
                _ => status.unwrap_or_default(),
            };
            let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
            let has_cure = words.contains(found) && words.contains("--assume-apache-kafka");
            if has_cure { Ok(()) } else { Err(text) }
        });
        drop(running);
        assert_eq!(broker.retention_ms(topic).await, Some(DAY));

        let _running = run().arg("--assume-apache-kafka").spawn(home.path());
        let is_raised = async || (broker.retention_ms(topic).await == Some(2 * DAY)).then_some(());
        crate::managing::until("the raise", is_raised).await;
    }
}
