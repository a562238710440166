//! OAUTHBEARER: forged tokens, and keys that come from a server.
use std::fs;
use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode, Uri};
use parking_lot::Mutex;
use ring::hmac;
use serde_json::{Value, json};
use tidemark_broker::authentication::sasl::jwks_source::JwksSource;
use tidemark_broker::authentication::sasl::token_verifier::{OauthConfig, TokenVerifier};
use tidemark_net::http::serve_connection;
use tidemark_net::tls::server_tls::{ServerTls, ServerTlsConfig};
use tokio_rustls::TlsAcceptor;

use super::peer::*;
use crate::support::authority::Authority;
use crate::support::issuer::{ISSUER, Issuer, claims, token};
use crate::support::ports::free_port;
use crate::support::secured::Secured;
use crate::support::tidemark::tidemark;

async fn code(secured: &Secured, token: &str) -> Option<i16> {
    let mut client = connect(&secured.sasl_plaintext).await;
    let code = present(&mut client, token)
        .await
        .map(|response| response.error_code);
    assert_eq!(is_served(&mut client).await, code == Some(0));
    code
}

#[tokio::test]
async fn forged_and_foreign_tokens_are_rejected() {
    let secured = Secured::start(&[]);
    let (issuer, valid) = (&secured.issuer, claims("app", 900));
    let with = |claim: &str, value: Value| {
        let mut claims = valid.clone();
        claims[claim] = value;
        claims
            .as_object_mut()
            .unwrap()
            .retain(|_, value| !value.is_null());
        issuer.sign(&claims)
    };
    let now = jiff::Timestamp::now().as_second();
    let public = hmac::Key::new(hmac::HMAC_SHA256, issuer.public_key());
    let header = |algorithm| json!({"alg": algorithm, "kid": "first"});
    for (what, token) in [
        ("no algorithm", token(&header("none"), &valid, |_| "")),
        ("no signature", token(&header("ES256"), &valid, |_| "")),
        (
            "the public key as a secret",
            token(&header("HS256"), &valid, |text| hmac::sign(&public, text)),
        ),
        ("a wrong key", Issuer::new("first").sign(&valid)),
        ("the key of another issuer", Issuer::new("foreign").sign(&valid)),
        ("another issuer", with("iss", json!("https://other.example"))),
        ("another audience", with("aud", json!("kubernetes"))),
        ("no audience", with("aud", Value::Null)),
        ("no expiry", with("exp", Value::Null)),
        ("no subject", with("sub", json!(""))),
        ("a clock that is behind", with("exp", json!(now - 32))),
        ("a clock that is ahead", with("nbf", json!(now + 600))),
    ] {
        assert_eq!(code(&secured, &token).await, Some(FAILED), "{what}");
    }
    assert_eq!(secured.metric(FAILURES), 12);
    let skewed = with("nbf", json!(jiff::Timestamp::now().as_second() + 25));
    let response = present(&mut connect(&secured.sasl_plaintext).await, &skewed)
        .await
        .unwrap();
    assert!(
        (1..=930_000).contains(&response.session_lifetime_ms),
        "{response:?}"
    );
}

/// Serves `keys` and the issuer over TLS to clients with the token `second`.
async fn serve_keys(secured: &Secured, port: u16, keys: Arc<Mutex<String>>) {
    let routes = axum::Router::new().fallback(async move |uri: Uri, headers: HeaderMap| match uri.path() {
        _ if headers["authorization"] != "Bearer second" => Err(StatusCode::UNAUTHORIZED),
        "/.well-known/openid-configuration" => Ok(json!({"issuer": ISSUER}).to_string()),
        _ => Ok(keys.lock().clone()),
    });
    let tls = ServerTls::load(ServerTlsConfig {
        certificate: secured.home.join("tls/tls.crt"),
        key: secured.home.join("tls/tls.key"),
        mutual: None,
    });
    let acceptor = TlsAcceptor::from(tls.unwrap().one_way());
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", port)).await.unwrap();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            if let Ok(stream) = acceptor.accept(socket).await {
                tokio::spawn(serve_connection(stream, routes.clone(), Default::default()));
            }
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_and_issuer_come_from_a_server_that_starts_later() {
    let (mut secured, port) = (Secured::start(&[]), free_port());
    let (authorities, own_token) = (secured.home.join("ca.pem"), secured.home.join("token"));
    fs::write(&own_token, "first\n").unwrap();
    fs::write(&authorities, Authority::new().pem()).unwrap();
    let flags = format!(
        "--listener b=SASL_PLAINTEXT://{} --oauth-jwks https://localhost:{port}/openid/v1/jwks \
         --oauth-jwks-ca ca.pem --oauth-jwks-token-file token",
        secured.sasl_plaintext
    );
    secured.engine.stop();
    secured
        .engine
        .change(tidemark(["engine"]), &flags.split(' ').collect::<Vec<_>>());
    secured.engine.start_again();
    create(&mut connect(secured.engine.bootstrap()).await, "t").await;
    let valid = secured.issuer.sign(&claims("app", 3_600));
    let fails_with = async |problem: &str| {
        assert_eq!(code(&secured, &valid).await, None, "a client is to try again");
        assert_eq!(secured.metric("tidemark_credentials_healthy"), 0);
        becomes(true, async || {
            secured.engine.get("/v1/topics/t")["health"]
                .to_string()
                .contains(problem)
        })
        .await;
    };
    fails_with("refused").await;
    let keys = Arc::new(Mutex::new(secured.issuer.jwks()));
    serve_keys(&secured, port, Arc::clone(&keys)).await;
    fails_with("invalid peer certificate").await;
    fs::write(authorities, secured.authority.pem()).unwrap();
    fails_with("401").await;
    fs::write(own_token, "second\n").unwrap();
    becomes(Some(0), async || code(&secured, &valid).await).await;

    let next = Issuer::new("next");
    let rotated = next.sign(&claims("app", 3_600));
    *keys.lock() = " ".repeat(2 << 20) + &next.jwks();
    assert_eq!(code(&secured, &rotated).await, None, "the answer is too large");
    assert_eq!(code(&secured, &valid).await, Some(0), "known keys stay");
    *keys.lock() = next.jwks();
    assert_eq!(code(&secured, &rotated).await, Some(0));
}

#[tokio::test]
async fn a_fetch_that_is_dropped_is_made_again_for_those_who_wait() {
    let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let tokens = TokenVerifier::new(OauthConfig {
        jwks: JwksSource::parse(&format!("http://{}", server.local_addr().unwrap())).unwrap(),
        jwks_authorities: None,
        jwks_token_file: None,
        issuer: Some(ISSUER.to_owned()),
        audience: "tidemark".to_owned(),
        principal_claim: "sub".to_owned(),
    });
    let mut queue = [(); 3].map(|()| Box::pin(tokens.refresh()));
    for refresh in &mut queue {
        assert!(futures::poll!(refresh).is_pending());
    }
    for refresh in queue {
        tokio::select! {
            biased;
            _ = server.accept() => {}
            () = refresh => panic!("it returns without a fetch"),
        }
    }
}

mod needs_peers {
    use ring::signature::{Ed25519KeyPair, KeyPair, RsaKeyPair, RsaPublicKeyComponents};
    use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
    use tokio_rustls::rustls::pki_types::pem::PemObject;

    use super::*;
    use crate::support::issuer::base64;
    use crate::support::process::Start;

    #[tokio::test]
    #[ignore = "needs openssl"]
    async fn rsa_and_ed25519_keys_replace_a_withdrawn_one() {
        let mut secured = Secured::start(&[
            "--oauth-principal-claim",
            "client",
            "--oauth-audience",
            "kafka",
            "--log",
            "debug",
        ]);
        let mut valid = claims("app", 900);
        (valid["client"], valid["aud"]) = (json!("ledger"), json!("kafka"));
        assert_eq!(code(&secured, &secured.issuer.sign(&valid)).await, Some(0));
        let pem = Start::new("openssl", "openssl")
            .args(["genpkey", "-algorithm", "RSA"])
            .run();
        let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).unwrap();
        let rsa = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).unwrap();
        let RsaPublicKeyComponents::<Vec<u8>> { n, e } = rsa.public().into();
        let edwards = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
        let keys = json!({"keys": [
            {"kty": "future"},
            {"kty": "RSA", "kid": "r", "alg": "RS256", "use": "sig", "n": base64(n), "e": base64(e)},
            {"kty": "OKP", "kid": "e", "crv": "Ed25519", "x": base64(edwards.public_key())},
        ]});
        fs::write(secured.home.join("jwks.json"), keys.to_string()).unwrap();
        fs::write(secured.home.join("rsa.pem"), pem).unwrap();
        for (algorithm, hash, expected) in [("RS256", "-sha256", 0), ("RS512", "-sha512", FAILED)] {
            let sign = Start::new("openssl", "openssl")
                .args(["dgst", hash, "-sign"])
                .arg(secured.home.join("rsa.pem"));
            let token = token(&json!({"alg": algorithm, "kid": "r"}), &valid, |text| {
                sign.output_with(text).stdout
            });
            assert_eq!(code(&secured, &token).await, Some(expected), "{algorithm}");
        }
        let token = token(&json!({"alg": "EdDSA", "kid": "e"}), &valid, |text| {
            edwards.sign(text)
        });
        assert_eq!(code(&secured, &token).await, Some(0));
        assert_eq!(code(&secured, &secured.issuer.sign(&valid)).await, Some(FAILED));
        assert!(secured.engine.process().log().contains("User:ledger"));
    }
}
