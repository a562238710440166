//! Real clients over TLS with every way to authenticate.
use std::collections::HashSet;
use std::fs;

use serde_json::json;

use crate::adapter::Adapter;
use crate::cells::{expected, same, values};
use crate::matrix::{go, java, node, python};
use crate::support::documentation;
use crate::support::issuer::claims;
use crate::support::kcat;
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::secured::{PASSWORD, Secured, mount};
use crate::support::temp::TempDir;
use crate::support::tidemark::{binary, request};
use crate::support::wait::{TIMEOUT, until};

const FAILURES: &str = "tidemark_authentication_failures_total";

#[test]
fn librdkafka() {
    run(&python("confluent-kafka"));
}

#[test]
fn kafka_python() {
    run(&python("kafka-python"));
}

#[test]
fn java_4_4_0() {
    run(&java("kafka"));
}

#[test]
fn franz_go() {
    run(&go("franz"));
}

#[test]
fn kafkajs() {
    run(&node());
}

fn run(program: &Start) {
    let mut secured = start(&[]);
    no_request_fails_while_the_certificate_is_renewed(&secured, program);
    every_mechanism_writes(&secured, program);
    assert_eq!(secured.metric(FAILURES), 0);
    only_current_credentials_write(&mut secured, program);
    a_consumer_authenticates_again(&mut start(&["--sasl-max-reauth", "2s"]), program);
}

/// With a topic `t` of three partitions.
fn start(flags: &[&str]) -> Secured {
    let secured = Secured::start(&[&["--log", "tidemark=debug"], flags].concat());
    secured
        .engine
        .http("PUT", "/v1/topics/t", Some(r#"{"partitions": 3}"#))
        .json(200);
    secured
}

fn with_sasl(secured: &Secured, program: &Start, mechanism: &str) -> Start {
    let program = program.clone().arg(&secured.sasl_ssl);
    program
        .env("KAFKA_TLS_CA", secured.home.join("ca.pem"))
        .env("KAFKA_SASL_MECHANISM", mechanism)
}

fn with_password(secured: &Secured, program: &Start, mechanism: &str, user: &str) -> Start {
    with_sasl(secured, program, mechanism)
        .env("KAFKA_SASL_USERNAME", user)
        .env("KAFKA_SASL_PASSWORD", PASSWORD)
}

fn with_token(secured: &Secured, program: &Start, seconds: i64) -> Start {
    let file = secured.home.join("token");
    fs::write(&file, secured.issuer.sign(&claims("app", seconds))).unwrap();
    with_sasl(secured, program, "OAUTHBEARER").env("KAFKA_SASL_TOKEN_FILE", file)
}

/// SCRAM-SHA-512 and mutual TLS are used by the other steps.
fn every_mechanism_writes(secured: &Secured, program: &Start) {
    for (mechanism, program) in [
        ("PLAIN", with_password(secured, program, "PLAIN", "alice")),
        (
            "SCRAM-SHA-256",
            with_password(secured, program, "SCRAM-SHA-256", "alice"),
        ),
        ("OAUTHBEARER", with_token(secured, program, 3_600)),
    ] {
        Adapter::start(&program)
            .produce("t", 0, &values(mechanism, 1))
            .unwrap();
        assert!(
            secured.metric(&format!(
                "tidemark_authentications_total{{mechanism=\"{mechanism}\""
            )) > 0
        );
    }
}

/// The consumer keeps its connection, and each producer opens new ones.
fn no_request_fails_while_the_certificate_is_renewed(secured: &Secured, program: &Start) {
    let (own, file) = (
        secured.authority.sign("billing", &[], 2100),
        secured.home.join("client.pem"),
    );
    fs::write(&file, own.key + &own.certificate).unwrap();
    let program = program.clone().arg(&secured.ssl).env("KAFKA_TLS_CLIENT", file);
    let mut client = Adapter::start(&program.env("KAFKA_TLS_CA", secured.home.join("ca.pem")));
    client
        .open("reader", "t", 1, json!("beginning"), "earliest")
        .unwrap();
    let (batch, mut offsets) = (values("load", 500), (0..).step_by(500));
    let mut round = || {
        client.produce("t", 1, &batch).unwrap();
        same(
            &client.take("reader", 500).unwrap(),
            &expected(offsets.next().unwrap(), &batch),
        )
        .unwrap();
    };
    round();
    std::thread::scope(|scope| {
        let renewal = scope.spawn(|| secured.renew(2101));
        while !renewal.is_finished() {
            round();
        }
    });
    round();
}

fn only_current_credentials_write(secured: &mut Secured, program: &Start) {
    mount(
        &secured.home,
        "users",
        &[("bob", PASSWORD), ("carol", "another"), ("dave", "another")],
    );
    until("the new users", TIMEOUT, || {
        secured.engine.process().log().contains("users loaded users=3")
    });
    for (mechanism, program) in [
        ("PLAIN", with_password(secured, program, "PLAIN", "alice")),
        (
            "SCRAM-SHA-256",
            with_password(secured, program, "SCRAM-SHA-256", "carol"),
        ),
        ("OAUTHBEARER", with_token(secured, program, -60)),
    ] {
        // Some clients try again for minutes, so the engine is asked for the outcome.
        let mut client = Adapter::start(&program);
        client.begin(
            &json!({"do": "produce", "topic": "t", "partition": 2, "values": ["rejected"],
            "codec": "none", "acks": "all", "idempotent": false}),
        );
        secured.await_metric(&format!("{FAILURES}{{mechanism=\"{mechanism}\""), |count| {
            count > 0
        });
    }
    let mut added = Adapter::start(&with_password(secured, program, "SCRAM-SHA-512", "bob"));
    assert_eq!(added.produce("t", 2, &values("bob", 1)), Ok(0));
}

fn a_consumer_authenticates_again(secured: &mut Secured, program: &Start) {
    let mut client = Adapter::start(&with_password(secured, program, "SCRAM-SHA-512", "alice"));
    client
        .open("reader", "t", 0, json!("beginning"), "earliest")
        .unwrap();
    let (record, mut offsets) = (values("one", 1), 0..);
    until("a second authentication on one connection", TIMEOUT, || {
        let (log, mut peers) = (secured.engine.process().log(), HashSet::new());
        kcat::produce(secured.engine.bootstrap(), "t", 0, &record);
        same(
            &client.take("reader", 1).unwrap(),
            &expected(offsets.next().unwrap(), &record),
        )
        .unwrap();
        let mut lines = log
            .lines()
            .filter_map(|line| line.split_once("client authenticated"));
        lines.any(|(_, peer)| !peers.insert(peer.to_owned()))
    });
}

/// The librdkafka of kcat is an old one, whose SCRAM repeats the client's nonce.
#[test]
fn the_commands_of_the_page_work() {
    let home = TempDir::new("authentication");
    let (port, control) = (free_port().to_string(), format!("127.0.0.1:{}", free_port()));
    let shell = |script: String| {
        Start::new("page", "bash")
            .args(["-ec", &script.replace("9093", &port)])
            .directory(home.path())
    };
    shell(documentation::script("openssl rand -hex 24 > users/alice")).run();
    let binary = binary();
    let serve = documentation::script("--tls-key tls.key --users users").replacen(
        "tidemark",
        &format!("exec {binary}"),
        1,
    );
    let _engine = shell(serve).env("TIDEMARK_CONTROL", &control).spawn(home.path());
    until("the engine", TIMEOUT, || {
        request(&control, "GET", "/readyz", None, None).is_ok_and(|reply| reply.status == 200)
    });
    let list = documentation::script("-X sasl.username=alice").replacen("kcat", "kcat -m 240", 1);
    assert!(shell(list).run().contains(&format!("at localhost:{port}")));
}
