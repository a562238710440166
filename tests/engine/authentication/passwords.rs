//! PLAIN and SCRAM, and the session that follows.
use std::path::Path;
use std::time::{Duration, Instant};

use kafka_protocol::messages::{ApiVersionsRequest, SaslHandshakeRequest};
use tidemark_protocol::client::Client;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::peer::*;
use crate::support::issuer::claims;
use crate::support::secured::{PASSWORD, Secured, mount};

const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

/// What can be read as text in all files below `path`.
fn text_of_files(path: &Path) -> String {
    if !path.is_dir() {
        // The engine runs, so a temporary file may be gone by now.
        return String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned();
    }
    let entries = std::fs::read_dir(path).unwrap();
    entries
        .map(|entry| text_of_files(&entry.unwrap().path()))
        .collect()
}

#[tokio::test]
async fn only_the_right_password_is_accepted_and_no_secret_is_kept() {
    let mut secured = Secured::start(&["--log", "trace"]);
    let open = async || Client::new(encrypt(&secured.sasl_ssl, &secured.authority, None).await, "peer");
    for mechanism in MECHANISMS {
        let mut client = open().await;
        client.call(0, &ApiVersionsRequest::default()).await.unwrap();
        let response = log_in(&mut client, mechanism, "alice", PASSWORD).await;
        assert_eq!(
            (response.error_code, response.session_lifetime_ms),
            (0, 3_600_000)
        );
        create(&mut client, mechanism).await;
        let mut client = open().await;
        let began = Instant::now();
        let wrong = log_in(&mut client, mechanism, "alice", "wrong-horse").await;
        // A lower bound holds on any machine.
        assert!(began.elapsed() >= Duration::from_millis(100));
        assert_eq!(wrong.error_code, FAILED);
        assert!(!is_served(&mut client).await);
        assert_eq!(
            log_in(&mut open().await, mechanism, PASSWORD, PASSWORD).await,
            wrong
        );
        assert_eq!(
            secured.metric(&format!("{FAILURES}{{mechanism=\"{mechanism}\"")),
            2
        );
    }
    let tokens = [600, -600].map(|seconds| secured.issuer.sign(&claims("app", seconds)));
    for token in &tokens {
        present(&mut open().await, token).await.unwrap();
    }
    let shown = ["/metrics", "/v1/events/history"].map(|path| secured.engine.http("GET", path, None).body);
    let shown = shown.concat() + &secured.engine.process().log();
    assert!(shown.contains("User:alice") && shown.contains("wrong password of user"));
    let stored = text_of_files(&secured.engine.data());
    assert!(stored.contains("SCRAM-SHA-512"), "the name of a topic is stored");
    let key = std::fs::read_to_string(secured.home.join("tls/tls.key")).unwrap();
    let parts = tokens.iter().flat_map(|token| token.split('.'));
    // The last two are "horse" in hexadecimal and as a list of bytes.
    for secret in parts.chain([
        key.lines().nth(2).unwrap(),
        "horse",
        "n=alice",
        "686f727365",
        "104, 111, 114, 115, 101",
    ]) {
        assert!(!shown.contains(secret), "{secret}");
        assert!(!stored.contains(secret), "{secret}");
    }
}

#[tokio::test]
async fn users_are_added_changed_and_removed_without_a_restart() {
    const HEALTHY: &str = "tidemark_credentials_healthy{source=\"users\"}";
    let secured = Secured::start(&[]);
    let address = &secured.sasl_plaintext;
    let is_accepted = async |user, password| {
        connect(address)
            .await
            .authenticate_plain(user, password)
            .await
            .is_ok()
    };
    let mut early = connect(address).await;
    early.authenticate_plain("alice", PASSWORD).await.unwrap();
    mount(
        &secured.home,
        "users",
        &[("alice", "new"), ("b,o=b", "his\r\n"), ("eve", "")],
    );
    becomes(true, async || {
        is_accepted("alice", "new").await && is_accepted("b,o=b", "his").await
    })
    .await;
    assert!(!is_accepted("alice", PASSWORD).await && !is_accepted("eve", "").await);
    assert_eq!(
        log_in(&mut connect(address).await, "SCRAM-SHA-256", "b,o=b", "his")
            .await
            .error_code,
        0
    );
    secured.await_metric(HEALTHY, |found| found == 0);

    mount(&secured.home, "users", &[("b,o=b", "his")]);
    becomes(false, async || is_accepted("alice", "new").await).await;
    secured.await_metric(HEALTHY, |found| found == 1);
    assert!(is_served(&mut early).await, "its session has not ended");
    assert!(early.authenticate_plain("alice", "new").await.is_err());
    assert!(!is_served(&mut early).await);
}

#[tokio::test]
async fn reauthentication_keeps_principal_and_mechanism() {
    let secured = Secured::start(&["--sasl-max-reauth", "0"]);
    let token = |user| secured.issuer.sign(&claims(user, 600));
    let mut client = connect(&secured.sasl_plaintext).await;
    for (user, code) in [("alice", 0), ("alice", 0), ("bob", FAILED)] {
        let response = present(&mut client, &token(user)).await.unwrap();
        assert_eq!((response.error_code, response.session_lifetime_ms), (code, 0));
        assert_eq!(is_served(&mut client).await, code == 0);
    }
    let mut client = connect(&secured.sasl_plaintext).await;
    client.authenticate_plain("alice", PASSWORD).await.unwrap();
    assert_eq!(
        step(&mut client, "again").await.error_code,
        34,
        "ILLEGAL_SASL_STATE"
    );
    assert_eq!(
        present(&mut client, &token("alice")).await.unwrap().error_code,
        FAILED
    );
}

#[tokio::test]
async fn every_version_authenticates() {
    let secured = Secured::start(&[]);
    let plain = format!("alice\0alice\0{PASSWORD}");
    for version in 0..=2 {
        let mut client = connect(&secured.sasl_plaintext).await;
        handshake(&mut client, 1, "PLAIN").await;
        assert_eq!(
            client.call(version, &message(&plain)).await.unwrap().error_code,
            0
        );
        assert!(is_served(&mut client).await);
    }
    for (bare, response) in [(plain.as_str(), Some(0)), ("\0alice\0wrong", None)] {
        let mut socket = TcpStream::connect(&secured.sasl_plaintext).await.unwrap();
        handshake(&mut Client::new(&mut socket, "old"), 0, "PLAIN").await;
        socket.write_u32(bare.len() as u32).await.unwrap();
        socket.write_all(bare.as_bytes()).await.unwrap();
        assert_eq!(socket.read_u32().await.ok(), response);
        assert_eq!(
            is_served(&mut Client::new(socket, "old")).await,
            response.is_some()
        );
    }
}

#[tokio::test]
async fn malformed_messages_and_other_mechanisms_are_rejected() {
    let secured = Secured::start(&[]);
    let mut client = connect(&secured.sasl_plaintext).await;
    let response = client
        .call(
            1,
            &SaslHandshakeRequest::default().with_mechanism("GSSAPI".into()),
        )
        .await
        .unwrap();
    assert_eq!((response.error_code, response.mechanisms.len()), (33, 4));
    assert!(!is_served(&mut client).await);
    let token = secured.issuer.sign(&claims("alice", 600));
    for (mechanism, first) in [
        ("PLAIN", ""),
        ("PLAIN", &format!("admin\0alice\0{PASSWORD}")),
        ("SCRAM-SHA-256", "n,a,n"),
        ("SCRAM-SHA-256", "n,a=admin,n=alice,r=x"),
        ("SCRAM-SHA-256", "p=tls-unique,,n=alice,r=x"),
        ("SCRAM-SHA-256", &format!("n,,n=alice,r={}", "x".repeat(2_048))),
        (
            "OAUTHBEARER",
            &format!("n,a=admin,\x01auth=Bearer {token}\x01\x01"),
        ),
    ] {
        let mut client = connect(&secured.sasl_plaintext).await;
        handshake(&mut client, 1, mechanism).await;
        assert_eq!(step(&mut client, first).await.error_code, FAILED, "{first:?}");
    }
}

/// Time until the challenge, and its salt and iterations.
async fn challenge(address: &str, user: &str) -> (Duration, String) {
    let socket = TcpStream::connect(address).await.unwrap();
    // Ten thousand ports in TIME_WAIT would be missed by other tests.
    socket.set_zero_linger().unwrap();
    let mut client = Client::new(socket, "peer");
    handshake(&mut client, 1, "SCRAM-SHA-512").await;
    let began = Instant::now();
    let challenge = step(&mut client, format!("n,,n={user},r=x")).await.auth_bytes;
    (
        began.elapsed(),
        str::from_utf8(&challenge)
            .unwrap()
            .split_once(',')
            .unwrap()
            .1
            .to_owned(),
    )
}

/// The challenge is the only response that comes without the delay of a failure.
#[tokio::test]
async fn an_unknown_user_gets_a_challenge_like_a_known_one() {
    let secured = Secured::start(&[]);
    let address = &secured.sasl_plaintext;
    let mut tries = [("alice", Vec::new()), ("alica", Vec::new())];
    for _ in 0..std::env::var_os("TIDEMARK_LONG").map_or(1_000, |_| 10_000) {
        let (user, results) = &mut tries[fastrand::usize(..2)];
        results.push(challenge(address, user).await);
    }
    let (_, other) = challenge(address, "other").await;
    for (user, mut results) in tries {
        results.sort();
        let salt = &results[0].1;
        assert!(results.iter().all(|(_, again)| again == salt));
        assert!(*salt != other && salt.len() == other.len() && salt.ends_with(",i=4096"));
        let quartiles = [1, 2, 3].map(|quarter| results[results.len() * quarter / 4].0);
        println!("{user}: quartiles of {} challenges: {quartiles:?}", results.len());
    }
}
