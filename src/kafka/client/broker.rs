//! One broker and the one connection to it.
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::protocol::Request;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout, timeout_at};

use super::ClusterError;
use super::connection::{BrokerConnection, LARGEST_ANSWER};
use super::options::ConnectOptions;
use super::requests::{Api, Ask, decode};

/// How long a connection may take to be ready, credentials included; another broker may answer meanwhile.
const CONNECT: Duration = Duration::from_secs(10);

/// A broker. Requests to it go one after the other over one connection, which is made when it is needed.
pub(super) struct BrokerClient {
    /// `host:port`.
    pub address: String,
    /// The node id by which the cluster advertises this address.
    id: Option<i32>,
    connection: Mutex<Option<BrokerConnection>>,
}

impl fmt::Debug for BrokerClient {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Broker({})", self.address)
    }
}

impl BrokerClient {
    /// Does not connect yet.
    pub fn new(address: String, id: Option<i32>) -> Self {
        Self {
            address,
            id,
            connection: Mutex::default(),
        }
    }

    /// Whether there is a connection, or a request that is making one.
    pub fn is_connected(&self) -> bool {
        self.connection
            .try_lock()
            .map_or(true, |connection| connection.is_some())
    }

    /// Connects unless there is a connection. A write that follows has then not been sent yet if this fails.
    pub async fn connect(&self, options: &ConnectOptions, deadline: Instant) -> Result<(), ClusterError> {
        let connected = timeout_at(deadline, async {
            let mut slot = self.connection.lock().await;
            let connection = self.usable(slot.take(), options).await?;
            *slot = Some(connection);
            Ok(())
        });
        connected.await.unwrap_or_else(|_| Err(self.no_connection()))
    }

    /// Sends a request and reads its answer.
    pub async fn ask<R: Ask>(
        &self,
        options: &ConnectOptions,
        deadline: Instant,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        let body = self
            .exchange(options, deadline, (&R::API, LARGEST_ANSWER), request)
            .await?;
        decode::<R>(body).map_err(|problem| self.invalid(R::API.name, problem))
    }

    /// Sends a request and returns the body of its answer, which may have so many bytes, as it came.
    pub async fn exchange<R: Request + Sync>(
        &self,
        options: &ConnectOptions,
        deadline: Instant,
        (api, limit): (&Api, usize),
        request: &R,
    ) -> Result<Bytes, ClusterError> {
        let exchanged = timeout_at(deadline, async {
            let mut slot = self.connection.lock().await;
            let mut connection = self.usable(slot.take(), options).await?;
            options.traffic.asked();
            let answer = connection.exchange_within(limit, api, request).await;
            // After any other error, or when this call is dropped, what comes next on the connection is not
            // known.
            if matches!(answer, Ok(_) | Err(ClusterError::Unsupported { .. })) {
                *slot = Some(connection);
            }
            answer
        });
        exchanged.await.unwrap_or_else(|_| {
            Err(ClusterError::TimedOut {
                broker: self.address.clone(),
                api: api.name,
                after_ms: u64::try_from(options.deadline.as_millis()).unwrap_or(u64::MAX),
            })
        })
    }

    async fn usable(
        &self,
        connection: Option<BrokerConnection>,
        options: &ConnectOptions,
    ) -> Result<BrokerConnection, ClusterError> {
        if let Some(mut connection) = connection
            && connection.is_usable(options).await
        {
            return Ok(connection);
        }
        let opened = timeout(CONNECT, BrokerConnection::open(&self.address, options)).await;
        opened
            .unwrap_or_else(|_| Err(self.no_connection()))
            .map_err(|error| match (error, self.id) {
                (ClusterError::Unreachable { broker, problem }, Some(id)) => ClusterError::Unreachable {
                    broker,
                    problem: format!("{problem} (the cluster advertises this address for broker {id})"),
                },
                (error, _) => error,
            })
    }

    fn no_connection(&self) -> ClusterError {
        ClusterError::Unreachable {
            broker: self.address.clone(),
            problem: "it does not answer".to_owned(),
        }
    }

    /// An answer that cannot be used.
    pub fn invalid(&self, api: &'static str, problem: impl Into<String>) -> ClusterError {
        ClusterError::Answer {
            broker: self.address.clone(),
            api,
            problem: problem.into(),
        }
    }
}
