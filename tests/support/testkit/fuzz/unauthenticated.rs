//! What a peer can send before it is authenticated. The input is the bytes of one connection.
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tidemark_broker::authentication::sasl::authenticator::Authenticator;
use tidemark_broker::authentication::sasl::jwks_source::JwksSource;
use tidemark_broker::authentication::sasl::sasl_session::{SaslOutcome, SaslSession};
use tidemark_broker::authentication::sasl::token_verifier::{OauthConfig, TokenVerifier};
use tidemark_broker::authentication::sasl::users::Users;
use tidemark_broker::broker::Broker;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::config::listener_config::ListenerConfig;
use tidemark_net::tls::server_tls::ServerTlsConfig;
use tokio::runtime::Runtime;

/// The public key is the generator of P-256; no token of the corpus is signed for it.
const JWKS: &str = r#"{"keys": [{"kty": "EC", "crv": "P-256", "kid": "first",
    "x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY", "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]}"#;

/// A token with an unknown key waits for the next fetch of the keys; it is given up after this long.
const PARKED: Duration = Duration::from_millis(50);
/// Only a hang takes longer.
const HANG: Duration = Duration::from_secs(120);

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));

/// Deriving keys takes far longer than an input does, so all inputs share them.
static AUTHENTICATOR: LazyLock<Authenticator> = LazyLock::new(|| {
    let home = tempfile::tempdir().expect("a directory");
    write(home.path(), "users/alice", "secret");
    let tokens = TokenVerifier::new(oauth(home.path()));
    RUNTIME.block_on(tokens.refresh());
    assert_eq!(tokens.status().problem(), None);
    Authenticator {
        users: Some(Arc::new(Users::load(&home.path().join("users")).expect("users"))),
        tokens: Some(Arc::new(tokens)),
        is_confidential: true,
        max_session: Some(HANG),
    }
});

fn write(home: &Path, name: &str, content: &str) -> PathBuf {
    std::fs::create_dir_all(home.join("users")).expect("a directory");
    std::fs::write(home.join(name), content).expect("a file");
    home.join(name)
}

fn oauth(home: &Path) -> OauthConfig {
    OauthConfig {
        jwks: JwksSource::File(write(home, "jwks", JWKS)),
        jwks_authorities: None,
        jwks_token_file: None,
        issuer: Some("https://issuer.example".to_owned()),
        audience: "tidemark".to_owned(),
        principal_claim: "sub".to_owned(),
    }
}

/// Frames to one SASL session, also after it has failed. Only the password itself authenticates: a recorded
/// SCRAM exchange does not.
pub fn sasl_exchange(mut rest: &[u8]) {
    const CREDENTIALS: &[u8] = b"\0alice\0secret";
    let mut session = SaslSession::new(&AUTHENTICATOR, None);
    while let Some((length, behind)) = rest.split_first_chunk() {
        let (frame, behind) = behind.split_at(behind.len().min(u32::from_be_bytes(*length) as usize));
        let received = RUNTIME.block_on(async { tokio::time::timeout(PARKED, session.receive(frame)).await });
        let Ok((response, outcome)) = received else { return };
        assert!(response.len() <= frame.len() + 256);
        if let SaslOutcome::Authenticated(done) = outcome {
            assert_eq!(done.principal.as_str(), "User:alice");
            assert!(frame.windows(CREDENTIALS.len()).any(|part| part == CREDENTIALS));
        }
        rest = behind;
    }
}

/// The same bytes to a SASL_PLAINTEXT and a SASL_SSL listener of an engine without users. It must close both
/// connections, and have served nothing but ApiVersions.
pub fn before_authentication(bytes: &[u8]) {
    let home = tempfile::tempdir().expect("a directory");
    let engine = RUNTIME
        .block_on(Engine::start(engine_config(home.path())))
        .expect("an engine");
    for listener in engine.listeners() {
        let mut stream = TcpStream::connect(listener.address).expect("it listens");
        stream.set_read_timeout(Some(HANG)).expect("a socket");
        let _ = stream
            .write_all(bytes)
            .and_then(|()| stream.shutdown(Shutdown::Write));
        let ended = stream.read_to_end(&mut Vec::new());
        assert!(
            !ended.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock),
            "it hangs"
        );
    }
    RUNTIME.block_on(engine.shutdown());
    let metrics = engine.broker().expect("it served").metrics();
    assert_eq!(metrics.connections.get(), 0, "the task of a connection panicked");
    for line in metrics.encode(Exposition::Text).lines() {
        assert!(
            !line.starts_with("tidemark_requests_total") || line.contains("ApiVersions"),
            "{line}"
        );
        assert!(
            !line.starts_with("tidemark_authentications_total") || line.ends_with(" 0"),
            "{line}"
        );
    }
}

fn engine_config(home: &Path) -> EngineConfig {
    let pair = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let listeners = ["a=SASL_PLAINTEXT://127.0.0.1:0", "b=SASL_SSL://127.0.0.1:0"];
    let mut config = EngineConfig::new(home.join("data"));
    config.control = None;
    config.listeners = listeners.into_iter().flat_map(ListenerConfig::parse).collect();
    // Shorter than the delay of a failure, which would take most of the time.
    config.authentication.deadline = PARKED;
    config.authentication.users = Some(home.join("users"));
    config.authentication.oauth = Some(oauth(home));
    config.authentication.tls = Some(ServerTlsConfig {
        certificate: write(home, "certificate", &pair.cert.pem()),
        key: write(home, "key", &pair.signing_key.serialize_pem()),
        mutual: None,
    });
    config
}
