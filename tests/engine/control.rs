//! The control API as HTTP: who may ask, the error format, and the stream of events.
use futures::StreamExt as _;
use futures::stream::BoxStream;
use tidemark_core::contract::EngineEvent;
use tidemark_core::contract::{EventKind, Problem};
use tidemark_core::storage::{Storage, StorageError};
use tidemark_engine::{Engine, EngineError};
use tidemark_net::secret::Secret;
use tidemark_operator::backend::engine::ControlClient;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::scene::{DAY, Desired, HOUR, Scene, T};
use crate::support::wait::TIMEOUT;

async fn exchange(address: &str, request: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await.unwrap();
    reply
}

async fn ask(scene: &Scene, method: &str, path: &str, headers: &str, body: &str) -> String {
    let address = scene.engine.control_address().unwrap().to_string();
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n{body}"
    );
    exchange(&address, &request).await
}

fn problem(reply: &str) -> Problem {
    let (head, body) = reply.split_once("\r\n\r\n").unwrap();
    assert!(head.contains("content-type: application/problem+json"), "{head}");
    let problem: Problem = serde_json::from_str(body).unwrap();
    assert!(
        head.starts_with(&format!("HTTP/1.1 {}", problem.status)),
        "{head}"
    );
    problem
}

#[tokio::test(flavor = "multi_thread")]
async fn every_error_is_a_problem_with_a_stable_code() {
    let mut scene = Scene::new().await;
    scene.apply("a.b", &Desired::new()).await;
    let json = "content-type: application/json\r\n";
    for (method, path, headers, body, code) in [
        ("GET", "/v1/topics/nowhere", "", "", "topicNotFound"),
        (
            "GET",
            "/v1/topics/a.b/partitions/7/segments",
            "",
            "",
            "partitionNotFound",
        ),
        (
            "GET",
            "/v1/topics/a.b/partitions/x/segments",
            "",
            "",
            "invalidRequest",
        ),
        ("GET", "/v2/topics", "", "", "routeNotFound"),
        ("PATCH", "/v1/topics/a.b", "", "", "methodNotAllowed"),
        ("PUT", "/v1/topics/t", json, "{\"partitions\": ", "invalidRequest"),
        (
            "PUT",
            "/v1/topics/t",
            json,
            "{\"partitions\": 1, \"retention\": 5}",
            "invalid",
        ),
        ("PUT", "/v1/topics/t", json, "{\"partitions\": 0}", "invalid"),
        (
            "PUT",
            "/v1/topics/t",
            json,
            "{\"config\": {\"retention.ms\": \"1.5\"}}",
            "invalid",
        ),
        ("PUT", "/v1/topics/bad%20name", json, "{}", "invalid"),
        ("PUT", "/v1/topics/a_b", json, "{}", "nameCollision"),
        ("PUT", "/v1/topics/t", "", "{}", "invalidRequest"),
        ("DELETE", "/v1/topics/a.b?owner=somebody", "", "", "conflict"),
    ] {
        let reply = ask(&scene, method, path, headers, body).await;
        let problem = problem(&reply);
        assert_eq!(
            problem.code.to_string(),
            code,
            "{method} {path} {body}: {}",
            problem.detail
        );
    }
    let reply = ask(
        &scene,
        "PUT",
        "/v1/topics/t",
        json,
        "{\"config\": {\"log.retention.ms\": \"1\"}}",
    )
    .await;
    let problem = problem(&reply);
    assert_eq!(problem.field.as_deref(), Some("config.log.retention.ms"));
    assert!(problem.detail.contains("retention.ms"), "{}", problem.detail);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_asked_for_where_one_is_configured_and_required_where_others_can_reach() {
    let scene = Scene::with(|config| config.control_token = Some(Secret::new("secret"))).await;
    for (path, headers, status) in [
        ("/healthz", "", "200"),
        ("/readyz", "", "200"),
        ("/v1/topics", "", "401"),
        ("/metrics", "", "401"),
        ("/v1/topics", "authorization: Bearer wrong\r\n", "401"),
        ("/v1/topics", "authorization: Basic secret\r\n", "401"),
        ("/v1/topics", "authorization: Bearer secret\r\n", "200"),
        ("/metrics", "Authorization: bearer secret\r\n", "200"),
    ] {
        let reply = ask(&scene, "GET", path, headers, "").await;
        assert!(
            reply.starts_with(&format!("HTTP/1.1 {status}")),
            "{path} {headers}: {reply}"
        );
    }
    let reply = ask(&scene, "GET", "/v1/topics", "", "").await;
    assert_eq!(problem(&reply).code.to_string(), "unauthorized");
    let mut open = scene.config.clone();
    open.data = open.data.join("elsewhere");
    open.control = Some(([0, 0, 0, 0], 0).into());
    open.control_token = None;
    match Engine::start(open).await {
        Err(EngineError::TokenRequired { address }) => assert!(address.ip().is_unspecified()),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_page_of_another_site_may_ask_or_link() {
    let scene = Scene::new().await;
    for headers in [
        "origin: http://evil.example\r\n",
        "sec-fetch-site: cross-site\r\n",
        "sec-fetch-site: cross-site\r\nsec-fetch-mode: navigate\r\n",
    ] {
        let reply = ask(&scene, "GET", "/v1/topics", headers, "").await;
        assert!(reply.starts_with("HTTP/1.1 403"), "{headers}: {reply}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_head_may_have_32_kib() {
    let scene = Scene::with(|config| config.control_token = Some(Secret::new("secret"))).await;
    for (bytes, is_read) in [(31 << 10, true), (128 << 10, false)] {
        let address = scene.engine.control_address().unwrap();
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        let head = format!(
            "GET /v1/topics HTTP/1.1\r\nconnection: close\r\nx: {}\r\n\r\n",
            "x".repeat(bytes)
        );
        let _reset = stream.write_all(head.as_bytes()).await;
        let reply = crate::support::peer::rest(&mut stream).await;
        assert_eq!(reply.starts_with(b"HTTP/1.1 401"), is_read, "{bytes}");
    }
}

/// A status of `a` may have been written while `b` was too large, although no tick saw that.
#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_woken_when_another_has_exceeded_the_volume_for_a_moment() {
    let limited = |name: &str, bytes: i64| {
        let mut owner = crate::scene::owner(name);
        owner.name = name.to_owned();
        Desired::new()
            .set("retention.bytes", bytes)
            .change(|desired| desired.owner = Some(owner))
    };
    let mut scene = Scene::new().await;
    scene.apply("a", &limited("a", 1 << 20)).await;
    scene.engine.tick().await;
    let mut events = scene.control.watch().await.unwrap();
    let volume_bytes = scene.observe("a").await.volume.total_bytes;
    for bytes in [volume_bytes, 1 << 20] {
        scene.apply("b", &limited("b", bytes)).await;
    }
    scene.engine.tick().await;
    loop {
        let event = tokio::time::timeout(TIMEOUT, events.next()).await;
        let event = event.unwrap().unwrap().unwrap();
        if event.kind == EventKind::ReadersChanged && event.topic == "a" {
            break;
        }
    }
    scene.observe("a").await;
    assert!(scene.control.volume_demand().unwrap().demand.worst_case_bytes < volume_bytes);
}

/// The operator's wake-ups: a refusal, and that the change went in by itself.
#[tokio::test(flavor = "multi_thread")]
async fn events_report_a_refusal_and_its_end() {
    let mut scene = Scene::read_to("g", 0, &Desired::new()).await;
    let address = scene.engine.control_address().unwrap().to_string();
    let client = ControlClient::new(&address, None).unwrap();
    let mut events = client.watch().await.unwrap();
    scene
        .apply("t", &Desired::new().set("retention.ms", 4 * DAY))
        .await;
    scene.kafka.commit("g", "t", 0, 100).await.unwrap();
    let mut kinds = Vec::new();
    while kinds.last() != Some(&EventKind::Resumed) {
        let event = tokio::time::timeout(TIMEOUT, events.next())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        assert_eq!((event.topic.as_str(), event.at_ms), ("t", T));
        assert_eq!(event.owner, Some(crate::scene::owner("uid-1")));
        if event.kind != EventKind::ReadersChanged {
            kinds.push(event.kind);
        }
    }
    assert_eq!(kinds, [EventKind::Refused, EventKind::Resumed]);
    // What was missed is sent again from the number on that the listener knows.
    let reply = tokio::time::timeout(TIMEOUT, async {
        let mut stream = tokio::net::TcpStream::connect(&address).await.unwrap();
        let request = format!("GET /v1/events HTTP/1.1\r\nhost: {address}\r\nlast-event-id: 1\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut reply = String::new();
        while !reply.contains("Resumed") {
            let mut part = vec![0; 4096];
            let read = stream.read(&mut part).await.unwrap();
            reply.push_str(&String::from_utf8_lossy(&part[..read]));
        }
        reply
    })
    .await
    .unwrap();
    assert!(reply.contains("id: 2\n") && !reply.contains("id: 1\n"), "{reply}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_gets_each_event_of_a_run_once_whoever_else_listens() {
    let mut scene = Scene::new().await;
    scene.apply("before", &Desired::new()).await;
    let mut other = scene.control.watch().await.unwrap();
    scene.apply("meanwhile", &Desired::new()).await;
    assert_eq!(created_until(&mut other, "meanwhile").await, ["meanwhile"]);

    let mut operator = scene.control.watch_unreported().await.unwrap();
    assert_eq!(
        created_until(&mut operator, "meanwhile").await,
        ["before", "meanwhile"]
    );
    let mut successor = scene.control.watch_unreported().await.unwrap();
    scene.apply("later", &Desired::new()).await;
    assert_eq!(created_until(&mut successor, "later").await, ["later"]);

    scene.restart(|_| {}).await;
    scene.apply("restarted", &Desired::new()).await;
    let mut operator = scene.control.watch_unreported().await.unwrap();
    assert_eq!(created_until(&mut operator, "restarted").await, ["restarted"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_returns_gets_losses_and_lasting_dangers_but_none_that_is_over() {
    // The first segment expires within a second, and the second one a day later.
    let desired = Desired::new().set("retention.ms", 10 * DAY + 1_000);
    let mut scene = Scene::read_to("overtaken", 0, &desired).await;
    let (recovered, relapsed, lately) = ("recovered", "relapsed", "lately-recovered");
    for positions in [
        &[(recovered, 0), (relapsed, 0)][..],
        &[(recovered, 100), (relapsed, 100)],
    ] {
        for (group, offset) in positions {
            scene.kafka.commit(group, "t", 0, *offset).await.unwrap();
        }
        scene.pass().await;
    }
    scene.kafka.commit("overtaken", "t", 0, 5).await.unwrap();
    for group in [relapsed, lately, "lasting"] {
        scene.kafka.commit(group, "t", 0, 10).await.unwrap();
    }
    scene.clock.advance_ms(DAY);
    scene.pass().await;
    for group in [lately, "overtaken"] {
        scene.kafka.commit(group, "t", 0, 100).await.unwrap();
    }

    let in_danger = |events: &[EngineEvent]| {
        let dangers = events.iter().filter(|event| event.kind == EventKind::HeadroomLow);
        Vec::from_iter(dangers.map(|event| event.message.split(' ').next().unwrap().to_owned()))
    };
    let reported = unreported(&mut scene, "first").await;
    assert_eq!(in_danger(&reported), ["lasting", relapsed]);
    assert!(reported.iter().any(|event| event.kind == EventKind::RecordsLost));
    assert_eq!(
        in_danger(&scene.engine.recent_events(0)),
        ["overtaken", recovered, relapsed, "lasting", lately, relapsed]
    );

    // Its earlier danger was left out, so this one is new, although no pass in between has found it safe.
    scene.kafka.commit(lately, "t", 0, 10).await.unwrap();
    scene.pass().await;
    assert_eq!(in_danger(&unreported(&mut scene, "second").await), [lately]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_returns_gets_a_warning_of_expiry_only_while_the_group_is_stopped() {
    for (has_returned, warnings) in [(false, 1), (true, 0)] {
        let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
        scene.clock.advance_ms(4 * DAY);
        scene.pass().await;
        if has_returned {
            scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
        }
        let mut reported = unreported(&mut scene, "last").await;
        reported.retain(|event| event.kind == EventKind::HeadroomLow);
        assert_eq!(reported.len(), warnings, "{reported:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_returns_gets_a_warning_of_a_timestamp_only_while_that_is_in_the_future() {
    for (away_ms, has_pass, warnings) in [(HOUR, false, 1), (HOUR, true, 1), (DAY, false, 0), (DAY, true, 0)]
    {
        let mut scene = Scene::new().await;
        let desired = Desired::new()
            .set("retention.ms", 2 * DAY)
            .set("message.timestamp.after.max.ms", i64::MAX);
        scene.apply("t", &desired).await;
        scene.segment("t", 0, 10, T + 12 * HOUR).await;
        scene.segment("t", 0, 10, T).await;
        scene.pass().await;
        scene.clock.advance_ms(away_ms);
        if has_pass {
            scene.pass().await;
        }
        assert_eq!(
            warned(&mut scene, EventKind::RetentionBlocked).await,
            (1, warnings)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_returns_gets_a_warning_of_min_age_only_while_a_limit_cuts_into_it() {
    for (is_raised, warnings) in [(false, 1), (true, 0)] {
        let keeping = Desired::new().readers(|readers| readers.min_age_ms = Some(5 * DAY));
        let mut scene = Scene::read_to("billing", 100, &keeping.clone().set("retention.bytes", 7_000)).await;
        scene.segment("t", 0, 10, T).await;
        scene.pass().await;
        if is_raised {
            scene.apply("t", &keeping).await;
        }
        assert_eq!(warned(&mut scene, EventKind::MinAgeCut).await, (1, warnings));
    }
}

/// How many events of a kind the engine has emitted, and how many of them an operator gets that connects now.
async fn warned(scene: &mut Scene, kind: EventKind) -> (usize, usize) {
    let count = |events: Vec<EngineEvent>| events.iter().filter(|event| event.kind == kind).count();
    let emitted = count(scene.engine.recent_events(0));
    (emitted, count(unreported(scene, "last").await))
}

/// What an operator gets that connects now. The creation of the topic `last` marks the end.
async fn unreported(scene: &mut Scene, last: &str) -> Vec<EngineEvent> {
    let stream = scene.control.watch_unreported().await.unwrap();
    scene.apply(last, &Desired::new()).await;
    let events = stream
        .map(Result::unwrap)
        .take_while(|event| std::future::ready(event.topic != last));
    tokio::time::timeout(TIMEOUT, events.collect()).await.unwrap()
}

/// The topics whose creation a stream reports, up to the `last`.
async fn created_until(
    events: &mut BoxStream<'static, Result<EngineEvent, StorageError>>,
    last: &str,
) -> Vec<String> {
    let mut created = Vec::new();
    while created.last().is_none_or(|topic| topic != last) {
        let event = tokio::time::timeout(TIMEOUT, events.next()).await;
        let event = event.unwrap().unwrap().unwrap();
        created.extend((event.kind == EventKind::TopicCreated).then_some(event.topic));
    }
    created
}

/// The stop is not held up by those who listen.
#[tokio::test(flavor = "multi_thread")]
async fn a_stop_ends_the_streams_and_leaves_the_mark_of_a_clean_stop() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T).await;
    let mut events = scene.control.watch().await.unwrap();
    tokio::time::timeout(TIMEOUT, scene.engine.shutdown())
        .await
        .unwrap();
    assert!(events.next().await.is_none_or(|event| event.is_err()));
    assert!(scene.config.data.join("logs/.kafka_cleanshutdown").exists());
    scene.restart(|_| {}).await;
    assert!(!scene.config.data.join("logs/.kafka_cleanshutdown").exists());
    assert_eq!(scene.observe("t").await.partitions[0].log_end, 10);
}
