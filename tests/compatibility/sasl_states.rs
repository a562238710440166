//! The same SASL requests, in and out of order, to Apache Kafka and to the engine.
use kafka_protocol::messages::{
    ApiVersionsRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use tidemark_broker::apis::text;
use tidemark_protocol::client::{Client, ClientError};

use crate::support::kafka::Kafka;
use crate::support::ports::free_port;
use crate::support::secured::{PASSWORD, Secured};
use crate::support::wait::{TIMEOUT, eventually};

/// Error code and session lifetime of the response to one step of a script.
async fn send(client: &mut Client, step: &str) -> Result<(i16, i64), ClientError> {
    let message = match step {
        "versions" => {
            return Ok((
                client.call(0, &ApiVersionsRequest::default()).await?.error_code,
                0,
            ));
        }
        "metadata" => return client.call(9, &MetadataRequest::default()).await.map(|_| (0, 0)),
        "PLAIN" | "GSSAPI" => {
            let request = SaslHandshakeRequest::default().with_mechanism(text(step));
            return Ok((client.call(1, &request).await?.error_code, 0));
        }
        plain => plain.replace('/', "\0").replace("right", PASSWORD),
    };
    let response = client
        .call(
            2,
            &SaslAuthenticateRequest::default().with_auth_bytes(message.into()),
        )
        .await?;
    Ok((response.error_code, response.session_lifetime_ms))
}

/// `None` where the connection is closed.
async fn play(address: &str, script: &str) -> Vec<Option<(i16, i64)>> {
    let (mut client, mut responses) = (Client::connect(address, "states").await.unwrap(), Vec::new());
    for step in script.split(' ') {
        responses.push(send(&mut client, step).await.ok());
    }
    responses
}

#[tokio::test]
async fn error_codes_and_lifetimes_are_kafkas() {
    let theirs = format!("127.0.0.1:{}", free_port());
    let users = format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"{PASSWORD}\";"
    );
    let kafka = Kafka::start(&[
        ("listeners", &format!(",SASL://{theirs}")),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("connections.max.reauth.ms", "3600000"),
        ("listener.name.sasl.plain.sasl.jaas.config", &users),
    ]);
    let ours = Secured::start(&[]);
    eventually("Kafka's second listener", TIMEOUT, || {
        std::net::TcpStream::connect(&theirs)
    });
    let mut differences = Vec::new();
    for script in [
        "versions PLAIN /alice/right metadata versions",
        "PLAIN alice/alice/right /alice/right metadata",
        "PLAIN /alice/wrong metadata",
        "PLAIN /nobody/right metadata",
        "PLAIN admin/alice/right metadata",
        "PLAIN malformed metadata",
        "GSSAPI PLAIN",
        "metadata",
        "/alice/right",
        "PLAIN /alice/right PLAIN /alice/right metadata",
        "PLAIN /alice/right PLAIN /alice/wrong metadata",
    ] {
        let (found, expected) = (
            play(&ours.sasl_plaintext, script).await,
            play(&theirs, script).await,
        );
        if found != expected {
            differences.push(format!("{script}: {found:?}, Kafka {expected:?}"));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
    let without_sasl = "PLAIN /alice/right metadata";
    assert_eq!(
        play(ours.engine.bootstrap(), without_sasl).await,
        play(kafka.bootstrap(), without_sasl).await
    );
}
