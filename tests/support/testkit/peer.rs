//! The client's side of TLS and SASL, step by step.
use std::fmt::Debug;

use bytes::Bytes;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    CreateTopicsRequest, GroupId, MetadataRequest, OffsetCommitRequest, SaslAuthenticateRequest,
    SaslAuthenticateResponse, SaslHandshakeRequest,
};
use tidemark_broker::apis::{text, topic_name};
use tidemark_net::tls::client::{ClientCertificate, tls_connector};
use tidemark_protocol::client::{Client, ClientError};
use tidemark_protocol::scram_client::ScramClient;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use super::authority::{Authority, Signed};
use super::wait::TIMEOUT;

pub const FAILED: i16 = 58;
pub const FAILURES: &str = "tidemark_authentication_failures_total";

pub trait Stream: AsyncRead + AsyncWrite + Unpin {}
impl<S: AsyncRead + AsyncWrite + Unpin> Stream for S {}

pub async fn connect(address: &str) -> Client {
    Client::connect(address, "peer").await.unwrap()
}

pub async fn encrypt(address: &str, trusted: &Authority, shown: Option<&Signed>) -> TlsStream<TcpStream> {
    let shown = shown.map(|shown| ClientCertificate {
        chain: shown.certificate.as_bytes(),
        key: shown.key.as_bytes(),
    });
    let connector = tls_connector(Some(trusted.pem().as_bytes()), shown, true).unwrap();
    let socket = TcpStream::connect(address).await.unwrap();
    socket.set_nodelay(true).unwrap();
    connector
        .connect("localhost".try_into().unwrap(), socket)
        .await
        .unwrap()
}

pub async fn is_served(client: &mut Client<impl Stream>) -> bool {
    client.call(9, &MetadataRequest::default()).await.is_ok()
}

pub async fn create(client: &mut Client<impl Stream>, topic: &str) {
    let topic = CreatableTopic::default()
        .with_name(topic_name(topic))
        .with_num_partitions(1)
        .with_replication_factor(1);
    let response = client
        .call(5, &CreateTopicsRequest::default().with_topics(vec![topic]))
        .await;
    assert_eq!(response.unwrap().topics[0].error_code, 0);
}

/// Commits `offset` on every partition in one request.
pub async fn commit_all(client: &mut Client, group: &str, topic: &str, partitions: i32, offset: i64) {
    let position = OffsetCommitRequestPartition::default().with_committed_offset(offset);
    let positions = (0..partitions).map(|partition| position.clone().with_partition_index(partition));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(positions.collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group.to_owned())))
        .with_topics(vec![topic]);
    let response = client.call(7, &request).await.unwrap();
    let answers = &response.topics[0].partitions;
    assert!(answers.iter().all(|one| one.error_code == 0), "{answers:?}");
}

pub async fn handshake(client: &mut Client<impl Stream>, version: i16, mechanism: &str) {
    let request = SaslHandshakeRequest::default().with_mechanism(text(mechanism));
    assert_eq!(client.call(version, &request).await.unwrap().error_code, 0);
}

pub fn message(bytes: impl AsRef<[u8]>) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest::default().with_auth_bytes(Bytes::copy_from_slice(bytes.as_ref()))
}

pub async fn step(client: &mut Client<impl Stream>, bytes: impl AsRef<[u8]>) -> SaslAuthenticateResponse {
    client.call(2, &message(bytes)).await.unwrap()
}

#[allow(async_fn_in_trait, reason = "no test spawns it")]
pub trait AuthenticatePlain {
    /// Authenticates with SASL PLAIN, for the first time or again.
    async fn authenticate_plain(&mut self, user: &str, password: &str) -> Result<(), ClientError>;
}

impl<S: Stream> AuthenticatePlain for Client<S> {
    async fn authenticate_plain(&mut self, user: &str, password: &str) -> Result<(), ClientError> {
        let check = |code: i16, message: Option<String>| match code {
            0 => Ok(()),
            _ => Err(ClientError::Broker { code, message }),
        };
        let request = SaslHandshakeRequest::default().with_mechanism(text("PLAIN"));
        check(self.call(1, &request).await?.error_code, None)?;
        let response = self.call(2, &message(format!("\0{user}\0{password}"))).await?;
        check(
            response.error_code,
            response.error_message.as_ref().map(ToString::to_string),
        )
    }
}

/// A whole authentication; returns the last response. With SCRAM the server is checked too.
pub async fn log_in(
    client: &mut Client<impl Stream>,
    mechanism: &str,
    user: &str,
    password: &str,
) -> SaslAuthenticateResponse {
    handshake(client, 1, mechanism).await;
    if mechanism == "PLAIN" {
        return step(client, format!("\0{user}\0{password}")).await;
    }
    let (mut scram, first) = ScramClient::start(mechanism, user, password).unwrap();
    let challenge = step(client, first).await.auth_bytes;
    let last = step(client, scram.respond(&challenge).unwrap().unwrap()).await;
    if last.error_code == 0 {
        assert_eq!(scram.respond(&last.auth_bytes), Ok(None));
    }
    last
}

/// OAUTHBEARER; returns the last response, or `None` if the connection is closed without one.
pub async fn present(client: &mut Client<impl Stream>, token: &str) -> Option<SaslAuthenticateResponse> {
    handshake(client, 1, "OAUTHBEARER").await;
    let first = message(format!("n,,\x01auth=Bearer {token}\x01trace=7\x01\x01"));
    let response = client.call(2, &first).await.ok()?;
    match response.auth_bytes.is_empty() {
        true => Some(response),
        false => Some(step(client, "\x01").await),
    }
}

/// What arrives until the server closes or resets the connection.
pub async fn rest(stream: &mut impl Stream) -> Vec<u8> {
    let mut bytes = Vec::new();
    let _reset = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut bytes))
        .await
        .expect("it is closed");
    bytes
}

/// Asks until the answer is `wanted`.
pub async fn becomes<T: PartialEq + Debug>(wanted: T, mut ask: impl AsyncFnMut() -> T) {
    let mut ticks = tokio::time::interval(std::time::Duration::from_millis(50));
    let asking = async {
        while ask().await != wanted {
            ticks.tick().await;
        }
    };
    assert!(
        tokio::time::timeout(TIMEOUT, asking).await.is_ok(),
        "waited for {wanted:?}"
    );
}
