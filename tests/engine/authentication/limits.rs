//! What a peer may do before it is authenticated, and for how long afterwards.
use std::sync::Arc;
use std::time::{Duration, Instant};

use kafka_protocol::messages::ApiVersionsRequest;
use rustix::process::{Resource, getrlimit, setrlimit};
use tidemark_broker::limits::UNAUTHENTICATED_BYTES;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::config::listener_config::ListenerConfig;
use tidemark_net::secret::Secret;
use tidemark_net::tls::client::tls_connector;
use tidemark_net::tls::server_tls::ServerTlsConfig;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConnection;

use super::peer::*;
use crate::support::authority::Authority;
use crate::support::manual_clock::ManualClock;
use crate::support::secured::{PASSWORD, Secured, mount};
use crate::support::temp::TempDir;

async fn send(address: &str, bytes: &[u8]) -> TcpStream {
    let mut socket = TcpStream::connect(address).await.unwrap();
    let _reset = socket.write_all(bytes).await;
    socket
}

#[tokio::test]
async fn no_other_api_is_served_and_failures_are_logged_once_a_second() {
    let mut secured = Secured::start(&[]);
    let (address, began) = (&secured.sasl_plaintext, Instant::now());
    let apis = connect(address)
        .await
        .call(0, &ApiVersionsRequest::default())
        .await
        .unwrap()
        .api_keys;
    let others = apis.iter().filter(|api| ![17, 18].contains(&api.api_key));
    let asked = futures::future::join_all(others.map(async |api| {
        let frame = [
            &[0, 0, 0, 64][..],
            &api.api_key.to_be_bytes(),
            &api.max_version.to_be_bytes(),
            &[0; 60],
        ];
        assert_eq!(rest(&mut send(address, &frame.concat()).await).await, b"");
    }))
    .await;
    assert_eq!(secured.metric(FAILURES), asked.len() as i64);
    let mut halfway = connect(address).await;
    handshake(&mut halfway, 1, "SCRAM-SHA-256").await;
    step(&mut halfway, "n,,n=alice,r=x").await;
    assert!(!is_served(&mut halfway).await);
    let lines = secured
        .engine
        .process()
        .log()
        .matches("authentication failed")
        .count();
    assert!(
        (1..=began.elapsed().as_secs() + 1).contains(&(lines as u64)),
        "{lines}"
    );
}

#[tokio::test]
async fn a_peer_may_send_64_kib() {
    let mut secured = Secured::start(&["--log", "debug"]);
    // With length and header each request has 1 KiB.
    let mut client = Client::connect(&secured.sasl_plaintext, &"i".repeat(1_010))
        .await
        .unwrap();
    for number in 1..=65 {
        assert_eq!(
            client.call(0, &ApiVersionsRequest::default()).await.is_ok(),
            number <= 64
        );
    }
    for length in [65_533, u32::MAX] {
        rest(&mut send(&secured.sasl_plaintext, &length.to_be_bytes()).await).await;
    }
    // A ClientHello of 65,000 bytes, a byte to a TLS record.
    let hello = [1, 0, 0xfd, 0xe8].into_iter().chain([0; 11_000]);
    let records: Vec<u8> = hello.flat_map(|byte| [22, 3, 1, 0, 1, byte]).collect();
    rest(&mut send(&secured.ssl, &records).await).await;
    let log = secured.engine.process().log();
    assert_eq!(log.matches("ended=more than 65536 bytes").count(), 4, "{log}");
}

#[tokio::test]
async fn a_password_may_have_1_kib_and_the_acknowledgement_of_a_failure_4_kib() {
    let mut secured = Secured::start(&[]);
    let longest = "p".repeat(1_024);
    mount(&secured.home, "users", &[("alice", &longest)]);
    secured.engine.kill();
    secured.engine.start_again();
    for (password, code) in [(longest.clone(), 0), (longest + "p", FAILED)] {
        let mut client = connect(&secured.sasl_plaintext).await;
        assert_eq!(
            log_in(&mut client, "PLAIN", "alice", &password).await.error_code,
            code
        );
    }
    for (bytes, is_answered) in [(4_000, true), (4_096, false)] {
        let mut client = connect(&secured.sasl_plaintext).await;
        handshake(&mut client, 1, "OAUTHBEARER").await;
        step(&mut client, "n,,\x01auth=Bearer wrong\x01\x01").await;
        let answer = client.call(2, &message(vec![1; bytes])).await;
        assert_eq!(answer.is_ok(), is_answered, "{bytes}");
    }
}

#[tokio::test]
async fn others_are_served_beside_5000_half_done_handshakes() {
    const PEERS: usize = 5_000;
    let mut files = getrlimit(Resource::Nofile);
    files.current = files.maximum;
    setrlimit(Resource::Nofile, files).unwrap();
    let mut secured = Secured::start(&["--memory", "8Gi"]);
    let status = format!("/proc/{}/statm", secured.engine.process().pid());
    let resident = || {
        let pages = std::fs::read_to_string(&status).unwrap();
        pages.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4_096
    };
    let connector = tls_connector(Some(secured.authority.pem().as_bytes()), None, true).unwrap();
    let state = ClientConnection::new(Arc::clone(connector.config()), "localhost".try_into().unwrap());
    let mut hello = Vec::new();
    state.unwrap().write_tls(&mut hello).unwrap();
    let (before, mut held) = (resident(), Vec::new());
    for number in 0..PEERS {
        // One in ten stops after the server's answer, the others within their own hello.
        let is_whole = number % 10 == 9;
        let mut socket = send(&secured.sasl_ssl, &hello[..hello.len() - usize::from(!is_whole)]).await;
        if is_whole {
            assert_eq!(socket.read_u8().await.unwrap(), 22);
        }
        held.push(socket);
    }
    let each = resident().saturating_sub(before) / PEERS;
    println!(
        "{each} bytes for each of {} connections",
        secured.metric("tidemark_connections ")
    );
    assert!(each < UNAUTHENTICATED_BYTES);
    let mut client = Client::new(encrypt(&secured.sasl_ssl, &secured.authority, None).await, "peer");
    client.authenticate_plain("alice", PASSWORD).await.unwrap();
    create(&mut client, "t").await;
    client
        .produce("t", 0, &[ClientRecord::new(1, "served")])
        .await
        .unwrap();
    assert_eq!(secured.metric("tidemark_connections_refused"), 0);
    assert!(secured.engine.stop().success());
}

/// An engine in this process, with the addresses of its SASL_PLAINTEXT and SSL listeners.
async fn embedded(home: &TempDir, set_up: impl FnOnce(&mut EngineConfig)) -> (Arc<Engine>, [String; 2]) {
    let server = Authority::new().sign("broker", &[], 2100);
    mount(home, "users", &[("alice", PASSWORD)]);
    mount(home, "tls", &[("crt", &server.certificate), ("key", &server.key)]);
    let mut config = EngineConfig::new(home.join("data"));
    config.control = None;
    config.control_token = Some(Secret::new(PASSWORD));
    let listeners = ["a=SASL_PLAINTEXT://127.0.0.1:0", "b=SSL://127.0.0.1:0"];
    config.listeners = listeners.map(|text| ListenerConfig::parse(text).unwrap()).into();
    config.authentication.users = Some(home.join("users"));
    config.authentication.tls = Some(ServerTlsConfig {
        certificate: home.join("tls/crt"),
        key: home.join("tls/key"),
        mutual: None,
    });
    set_up(&mut config);
    assert!(!format!("{config:?}").contains(PASSWORD));
    let engine = Engine::start(config).await.unwrap();
    let addresses = [0, 1].map(|at| engine.listeners()[at].address.to_string());
    (engine, addresses)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_does_not_authenticate_in_time_is_disconnected() {
    let home = TempDir::new("deadline");
    let (engine, [sasl, tls]) = embedded(&home, |config| {
        config.authentication.deadline = Duration::from_millis(100)
    })
    .await;
    for (address, bytes) in [
        (&sasl, &[][..]),
        (&sasl, &[0, 0, 1, 0, 0]),
        (&tls, &[]),
        (&tls, &[22, 3, 1]),
    ] {
        assert_eq!(rest(&mut send(address, bytes).await).await, b"");
    }
    engine.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_ends_unless_it_is_renewed() {
    let (home, clock) = (TempDir::new("session"), Arc::new(ManualClock::at(1_000)));
    let (engine, [sasl, _]) = embedded(&home, |config| config.clock = clock.clone()).await;
    let (mut renewing, mut expiring) = (connect(&sasl).await, connect(&sasl).await);
    renewing.authenticate_plain("alice", PASSWORD).await.unwrap();
    expiring.authenticate_plain("alice", PASSWORD).await.unwrap();
    clock.advance_ms(3_600_000);
    assert!(is_served(&mut expiring).await);
    clock.advance_ms(1);
    assert!(!is_served(&mut expiring).await);
    renewing.authenticate_plain("alice", PASSWORD).await.unwrap();
    assert!(is_served(&mut renewing).await);
    engine.shutdown().await;
}
