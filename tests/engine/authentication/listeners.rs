//! Several listeners, what is reported about them, and TLS on the control API.
use std::fs;

use kafka_protocol::messages::{DescribeClusterRequest, FindCoordinatorRequest, MetadataRequest};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpSocket;

use super::peer::*;
use crate::support::authority::Authority;
use crate::support::ports::free_port;
use crate::support::secured::{PASSWORD, mount};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, until};

const PAIR: &str = "--tls-cert tls/crt --tls-key tls/key";

fn prepare() -> (TempDir, Authority) {
    let (home, authority) = (TempDir::new("listeners"), Authority::new());
    let server = authority.sign("broker", &[], 2100);
    let folded = server.key.replace('\n', " ") + "x";
    mount(
        &home,
        "tls",
        &[
            ("crt", &server.certificate),
            ("key", &server.key),
            ("folded", &folded),
        ],
    );
    mount(&home, "users", &[("alice", PASSWORD)]);
    (home, authority)
}

#[tokio::test]
async fn each_listener_advertises_its_own_address() {
    let (home, address) = (TempDir::new("listeners"), format!("127.0.0.1:{}", free_port()));
    let outside = format!("outside=PLAINTEXT://{address},advertise=kafka.example:30092");
    let engine = Tidemark::engine(home.path(), &["--listener", &outside]);
    for (asked, expected) in [
        (engine.bootstrap(), engine.bootstrap()),
        (&address, "kafka.example:30092"),
    ] {
        let mut client = connect(asked).await;
        let metadata = &client.call(9, &MetadataRequest::default()).await.unwrap().brokers[0];
        let cluster = &client
            .call(0, &DescribeClusterRequest::default())
            .await
            .unwrap()
            .brokers[0];
        let group = client
            .call(2, &FindCoordinatorRequest::default().with_key("g".into()))
            .await
            .unwrap();
        for (host, port) in [
            (&metadata.host, metadata.port),
            (&cluster.host, cluster.port),
            (&group.host, group.port),
        ] {
            assert_eq!(format!("{host}:{port}"), expected);
        }
    }
}

#[tokio::test]
async fn an_exposed_listener_is_reported_and_plain_needs_encryption() {
    let ((home, _), port) = (prepare(), free_port());
    let flags = format!(
        "--listener open=PLAINTEXT://:0;sasl=SASL_PLAINTEXT://:{port};mutual=SSL://:0 {PAIR} \
         --tls-client-ca tls/crt --users users"
    );
    let mut running = Tidemark::run(home.path(), &flags.split(' ').collect::<Vec<_>>());
    let manifest =
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec: {partitions: 1}";
    fs::write(home.join("topics/t.yaml"), manifest).unwrap();
    until("the condition", TIMEOUT, || {
        let status = tidemark(["status", "-o", "json"]).directory(home.path()).output();
        let status = String::from_utf8_lossy(&status.stdout);
        status.contains("\"Exposed\"") && status.contains("without authentication on listener open\"")
    });
    let metrics = running.http("GET", "/metrics", None).body;
    let series: Vec<_> = metrics
        .lines()
        .filter(|line| line.starts_with("tidemark_listener_exposed"))
        .collect();
    assert_eq!(series.len(), 4);
    assert!(
        series
            .iter()
            .all(|line| line.ends_with(" 1") == line.contains("\"open\"")),
        "{series:?}"
    );
    assert_eq!(running.process().log().matches("listener is exposed").count(), 1);

    let address = format!("127.0.0.1:{port}");
    let refused = connect(&address)
        .await
        .authenticate_plain("alice", PASSWORD)
        .await;
    assert!(refused.unwrap_err().to_string().contains("code 33"));
    assert_eq!(
        log_in(&mut connect(&address).await, "SCRAM-SHA-256", "alice", PASSWORD)
            .await
            .error_code,
        0
    );
}

#[test]
fn settings_that_would_not_protect_are_errors() {
    let (home, _) = prepare();
    for (flags, expected) in [
        ("--listener SSL://:0", "NAME=PROTOCOL://IP:PORT"),
        ("--listener a=TLS://:0", "not one of PLAINTEXT, SSL"),
        ("--listener a=SSL://:0", "needs --tls-cert"),
        ("--listener a=SASL_PLAINTEXT://:0", "needs --users or"),
        ("--listener a=PLAINTEXT://:0;A=PLAINTEXT://:0", "two listeners"),
        ("--listener a=PLAINTEXT://:0 --advertise b", ",advertise="),
        (
            "--listener a=SASL_PLAINTEXT://:0 --users nowhere",
            "--users nowhere",
        ),
        (
            "--listener a=SASL_PLAINTEXT://:0 --oauth-jwks f",
            "--oauth-issuer",
        ),
        ("--users users", "need a --listener"),
        (
            "--control 0.0.0.0:0 --control-token-file users/alice",
            "--tls-cert and --tls-key, or --control-plaintext",
        ),
        ("--oauth-jwks http://issuer.example/keys", "https://"),
        ("--tls-client-auth required", "--tls-client-ca"),
        (&format!("{PAIR} --tls-client-ca tls/crt"), "--listener with SSL"),
        (
            "--tls-cert tls/crt --tls-key tls/folded",
            "no private key in it\n",
        ),
    ] {
        let output = tidemark(["engine"])
            .args(flags.split(' '))
            .directory(home.path())
            .output();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(expected),
            "{flags}: {error}"
        );
    }
}

async fn status(mut stream: impl Stream, host: &str, token: &str) -> String {
    let head = format!("host: {host}\r\nauthorization: Bearer {token}\r\nconnection: close");
    stream
        .write_all(format!("GET /v1/topics HTTP/1.1\r\n{head}\r\n\r\n").as_bytes())
        .await
        .unwrap();
    String::from_utf8_lossy(&rest(&mut stream).await[9..12]).into_owned()
}

#[tokio::test]
async fn the_control_api_takes_plaintext_from_other_addresses_only_on_request() {
    for (ip, flags, expected) in [
        ("0.0.0.0", PAIR, ["403", "403"]),
        ("0.0.0.0", "--control-plaintext", ["200", "200"]),
        ("127.0.0.1", PAIR, ["200", "403"]),
    ] {
        let ((home, authority), port) = (prepare(), free_port());
        let line =
            format!("engine --listen 127.0.0.1:0 --control {ip}:{port} --control-token-file users/alice");
        let engine = tidemark(line.split(' '))
            .args(flags.split(' '))
            .directory(home.path())
            .spawn(home.path());
        let address = format!("127.0.0.1:{port}");
        until("plaintext from its own address", TIMEOUT, || {
            request(&address, "GET", "/readyz", None, None).is_ok_and(|reply| reply.status == 200)
        });
        assert!(
            !engine.log().contains("the control API has no TLS"),
            "{ip} {flags}"
        );
        for (host, expected) in ["localhost", "tidemark.example"].into_iter().zip(expected) {
            let other = TcpSocket::new_v4().unwrap();
            other.bind(([127, 0, 0, 2], 0).into()).unwrap();
            let other = other.connect(address.parse().unwrap()).await.unwrap();
            assert_eq!(
                status(other, host, PASSWORD).await,
                expected,
                "{ip} {flags} {host}"
            );
        }
        if flags == PAIR {
            for (token, expected) in [(PASSWORD, "200"), ("wrong", "401")] {
                assert_eq!(
                    status(encrypt(&address, &authority, None).await, "localhost", token).await,
                    expected
                );
            }
        }
    }
}
