//! Secrets, certificates and keys in files as editors on Windows save them.
use std::fs;

use tidemark_core::contract::TopicList;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_protocol::client::Client;

use super::peer::*;
use crate::support::issuer::claims;
use crate::support::secured::{PASSWORD, Secured};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request, tidemark};

/// UTF-8 and both kinds of UTF-16, each with its byte order mark and with CRLF.
fn saved(text: &str) -> [Vec<u8>; 3] {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect();
    [
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
        marked.clone().into_bytes(),
    ]
}

async fn code(secured: &Secured, user: &str, password: &str) -> i16 {
    let mut client = Client::new(encrypt(&secured.sasl_ssl, &secured.authority, None).await, "peer");
    log_in(&mut client, "SCRAM-SHA-512", user, password)
        .await
        .error_code
}

#[tokio::test]
async fn passwords_certificates_and_keys_are_those_of_the_clean_files() {
    let mut secured = Secured::start(&[]);
    let files = ["users/alice", "tls/tls.crt", "tls/tls.key", "ca.pem", "jwks.json"]
        .map(|name| secured.home.join(name));
    let variants = files
        .each_ref()
        .map(|file| saved(&fs::read_to_string(file).unwrap()));
    for variant in 0..3 {
        secured.engine.stop();
        for (file, contents) in files.iter().zip(&variants) {
            fs::write(file, &contents[variant]).unwrap();
        }
        secured.engine.start_again();
        assert_eq!(code(&secured, "alice", PASSWORD).await, 0);
        assert_eq!(
            code(&secured, "alice", &format!("\u{feff}{PASSWORD}")).await,
            FAILED
        );
        let token = secured.issuer.sign(&claims("app", 900));
        let response = present(&mut connect(&secured.sasl_plaintext).await, &token).await;
        assert_eq!(response.unwrap().error_code, 0);
        let shown = secured.authority.sign("app", &[], 2100);
        let stream = encrypt(&secured.ssl, &secured.authority, Some(&shown)).await;
        assert!(is_served(&mut Client::new(stream, "peer")).await);
    }
}

#[tokio::test]
async fn blank_lines_are_not_part_of_a_password_and_blanks_are() {
    let mut secured = Secured::start(&[]);
    secured.engine.stop();
    let users: [(&str, &[u8]); 2] = [("lines", b"horse\n\r\n \n"), ("blanks", b" horse \n")];
    for (user, content) in users {
        fs::write(secured.home.join("users").join(user), content).unwrap();
    }
    secured.engine.start_again();
    for (user, password, expected) in [
        ("lines", "horse", 0),
        ("blanks", " horse ", 0),
        ("blanks", "horse", FAILED),
    ] {
        assert_eq!(
            code(&secured, user, password).await,
            expected,
            "{user}: {password:?}"
        );
    }
}

#[tokio::test]
async fn a_control_token_is_that_of_the_clean_file() {
    for content in saved("t0ken\n") {
        let home = TempDir::new("token");
        fs::write(home.join("token"), content).unwrap();
        let program = tidemark(["engine"]).env("TIDEMARK_CONTROL_TOKEN_FILE", "token");
        let engine = Tidemark::engine_by(program, home.path(), &[]);
        let status = |token| {
            request(engine.control(), "GET", "/v1/topics", Some(token), None)
                .unwrap()
                .status
        };
        assert_eq!([status("t0ken"), status("other")], [200, 401]);
        let client = ControlClient::new(engine.control(), Some(home.join("token"))).unwrap();
        client.get::<TopicList>("/v1/topics").await.unwrap();
    }
}
