//! One broker and the connections to it.
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, DescribeLogDirsRequest, FetchRequest, MetadataRequest,
    MetadataResponse,
};
use kafka_protocol::protocol::Request;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::connection::BrokerConnection;
use super::connector::Connector;
use super::deadline::check_deadline;
use super::requests::{Api, RawResponse, TypedRequest, decode};
use super::throttle::throttle_time;
use super::{ClusterError, ClusterErrorKind};

/// The last version of `Metadata` that has what a client may do to the cluster; KIP-700 moved that into
/// `DescribeCluster`.
const METADATA_WITH_OPERATIONS: i16 = 10;
/// How long a connection may take to be ready, credentials included; another broker may answer meanwhile.
const CONNECT: Duration = Duration::from_secs(10);

/// Requests that are sent before the first response is read. They have to fit into the buffers of the connection.
const MAX_IN_FLIGHT: usize = 100;

/// A broker. Requests go one after the other over a connection, which is made when it is needed.
#[derive(Debug, Default)]
pub(super) struct BrokerClient {
    /// `host:port`.
    pub address: String,
    /// The node id by which the cluster advertises this address.
    id: Option<i32>,
    connection: Mutex<Option<BrokerConnection>>,
    /// Records have their own, so that a quota on bytes, a slow remote read or a slow follower does not hold up a
    /// rollback.
    fetch_connection: Mutex<Option<BrokerConnection>>,
    /// So have sizes, which some services never report.
    size_connection: Mutex<Option<BrokerConnection>>,
    /// Whether the last attempt to connect has succeeded.
    has_connected: AtomicBool,
    /// When a change of settings has last timed out. A broker that has lost the controller still answers reads.
    pub change_timed_out_at: parking_lot::Mutex<Option<Instant>>,
}

impl BrokerClient {
    /// Does not connect yet.
    pub fn new(address: String, id: Option<i32>) -> Self {
        Self {
            address,
            id,
            ..Self::default()
        }
    }

    /// Whether there is a connection, idle or busy.
    pub(crate) fn is_connected(&self) -> bool {
        match self.connection.try_lock() {
            Ok(connection) => connection.is_some(),
            Err(_) => self.has_connected.load(Ordering::Relaxed),
        }
    }

    /// Connects unless there is a connection. A write that follows has then not been sent yet if this fails.
    pub async fn connect(&self, connector: &Connector, deadline: Instant) -> Result<(), ClusterError> {
        let connected = connector.throttle.timeout(deadline, async {
            let mut slot = self.connection.lock().await;
            *slot = Some(match usable(slot.take(), connector).await {
                Some(kept) => kept,
                None => self.open(connector).await?,
            });
            Ok(())
        });
        connected.await.unwrap_or_else(|| Err(self.no_connection()))
    }

    /// Sends a request in a version of `api` and reads its response. After [`ClusterErrorKind::Unsupported`]
    /// nothing was sent. Only a read is ever sent twice.
    pub async fn send<R: TypedRequest>(
        &self,
        connector: &Connector,
        deadline: Instant,
        api: Api,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        let response = self.exchange(connector, deadline, api, request).await?;
        decode::<R>(response).map_err(|problem| self.invalid(api.name, problem))
    }

    /// Sends a request, and returns the response as it came.
    pub async fn exchange<R: Request + Sync>(
        &self,
        connector: &Connector,
        deadline: Instant,
        api: Api,
        request: &R,
    ) -> Result<RawResponse, ClusterError> {
        let requests = std::slice::from_ref(request);
        let response = self.exchange_all(connector, deadline, api, requests).await?.pop();
        response.ok_or_else(|| self.invalid(api.name, "there is none"))
    }

    /// Sends small reads without waiting between them, so that they share round trips. Returns their responses in order.
    pub(crate) async fn send_all<R: TypedRequest>(
        &self,
        connector: &Connector,
        api: Api,
        requests: &[R],
    ) -> Result<Vec<R::Response>, ClusterError> {
        let mut all = Vec::new();
        for requests in requests.chunks(MAX_IN_FLIGHT) {
            let deadline = Instant::now() + connector.deadline;
            for response in self.exchange_all(connector, deadline, api, requests).await? {
                all.push(decode::<R>(response).map_err(|problem| self.invalid(api.name, problem))?);
            }
        }
        Ok(all)
    }

    /// Whether the broker has a version of `api`.
    pub(crate) async fn check_support(
        &self,
        connector: &Connector,
        deadline: Instant,
        api: Api,
    ) -> Result<(), ClusterError> {
        let none: &[FetchRequest] = &[];
        self.exchange_all(connector, deadline, api, none).await.map(drop)
    }

    async fn exchange_all<R: Request + Sync>(
        &self,
        connector: &Connector,
        deadline: Instant,
        api: Api,
        requests: &[R],
    ) -> Result<Vec<RawResponse>, ClusterError> {
        let slot = match api.key {
            FetchRequest::KEY | ProduceRequest::KEY => &self.fetch_connection,
            DescribeLogDirsRequest::KEY => &self.size_connection,
            _ => &self.connection,
        };
        let exchange = async {
            let mut slot = slot.lock().await;
            let mut kept = usable(slot.take(), connector).await;
            let (connection, responses) = loop {
                let was_idle = kept.is_some();
                let mut connection = match kept.take() {
                    Some(kept) => kept,
                    None => self.open(connector).await?,
                };
                if let Err(unsupported) = connection.version(&api) {
                    *slot = Some(connection);
                    return Err(unsupported);
                }
                if !api.is_read()
                    && let Err(expired) = check_deadline()
                {
                    *slot = Some(connection);
                    return Err(expired);
                }
                // After an error, or when this call is dropped, what comes next on the connection is not known.
                match self.converse(&mut connection, connector, api, requests).await {
                    // A load balancer that has dropped an idle connection resets it only when it is used.
                    Err(error) if error.is_unreachable() && was_idle && api.is_read() => {}
                    responses => break (connection, responses?),
                }
            };
            *slot = Some(connection);
            Ok(responses)
        };
        connector
            .throttle
            .timeout(deadline, exchange.boxed())
            .await
            .unwrap_or_else(|| Err(self.timed_out(api, connector)))
    }

    async fn converse<R: Request + Sync>(
        &self,
        connection: &mut BrokerConnection,
        connector: &Connector,
        api: Api,
        requests: &[R],
    ) -> Result<Vec<RawResponse>, ClusterError> {
        for request in requests {
            connector.traffic.asked();
            connection.begin(&api, request).await?;
        }
        let mut responses = Vec::new();
        for later in (0..requests.len()).rev() {
            let response = connection.receive::<R>(&api, later).await?;
            connector.traffic.received(response.body.len());
            let muted = match api.key {
                // Only this response has it at its end.
                ProduceRequest::KEY => throttle_time(response.body.last_chunk::<4>().unwrap_or(&[0; 4])),
                _ => throttle_time(&response.body),
            };
            if !muted.is_zero() {
                tracing::debug!(
                    broker = self.address,
                    api = api.name,
                    ?muted,
                    "throttled by a quota"
                );
                connection.mute(muted);
                connector.throttle.record(muted);
            }
            responses.push(response);
        }
        Ok(responses)
    }

    /// No response by the deadline.
    pub fn timed_out(&self, api: Api, connector: &Connector) -> ClusterError {
        ClusterError::from(ClusterErrorKind::TimedOut {
            broker: self.address.clone(),
            api: api.name,
            after_ms: u64::try_from(connector.deadline.as_millis()).unwrap_or(u64::MAX),
        })
    }

    /// Boxes its future, or the type of every caller's would hold a TLS handshake and an HTTP client.
    async fn open(&self, connector: &Connector) -> Result<BrokerConnection, ClusterError> {
        self.has_connected.store(false, Ordering::Relaxed);
        let opened = timeout(CONNECT, BrokerConnection::open(&self.address, connector).boxed()).await;
        self.has_connected
            .store(matches!(opened, Ok(Ok(_))), Ordering::Relaxed);
        opened
            .unwrap_or_else(|_| Err(self.no_connection()))
            .map_err(|error| match (error.kind(), self.id) {
                (ClusterErrorKind::Unreachable { broker, problem }, Some(id)) => ClusterError::unreachable(
                    broker,
                    format!("{problem} (the cluster advertises this address for broker {id})"),
                ),
                _ => error,
            })
    }

    fn no_connection(&self) -> ClusterError {
        ClusterError::unreachable(&self.address, "it does not answer")
    }

    /// An answer that cannot be used.
    pub fn invalid(&self, api: &'static str, problem: impl Into<String>) -> ClusterError {
        ClusterError::from(ClusterErrorKind::Answer {
            broker: self.address.clone(),
            api,
            problem: problem.into(),
        })
    }

    /// By `DescribeCluster`, or by `Metadata` where the broker lacks that.
    pub async fn describe_cluster(
        &self,
        connector: &Connector,
        deadline: Instant,
    ) -> Result<DescribeClusterResponse, ClusterError> {
        let description = self.ask_for_description(connector, deadline).await?;
        if description.error_code == 0 && description.brokers.is_empty() {
            return Err(self.is_starting());
        }
        Ok(description)
    }

    /// The error of a response without brokers. A broker with ZooKeeper sends those until it hears from the controller.
    pub fn is_starting(&self) -> ClusterError {
        ClusterError::unreachable(&self.address, "it is starting, and knows no broker yet")
    }

    async fn ask_for_description(
        &self,
        connector: &Connector,
        deadline: Instant,
    ) -> Result<DescribeClusterResponse, ClusterError> {
        let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        let unsupported = match self
            .send(connector, deadline, DescribeClusterRequest::API, &request)
            .await
        {
            Err(unsupported) if unsupported.lacks_api() => unsupported,
            response => return response,
        };
        let request = MetadataRequest::default()
            .with_topics(Some(Vec::new()))
            .with_allow_auto_topic_creation(false)
            .with_include_cluster_authorized_operations(true);
        let api = MetadataRequest::API.until(METADATA_WITH_OPERATIONS);
        match self.send(connector, deadline, api, &request).await {
            Err(error) if error.lacks_api() => Err(unsupported),
            response => response.map(description),
        }
    }
}

/// The connection, if it can take a request.
async fn usable(connection: Option<BrokerConnection>, connector: &Connector) -> Option<BrokerConnection> {
    let mut connection = connection?;
    let is_usable = connection.is_usable(connector).boxed().await;
    is_usable.then_some(connection)
}

fn description(metadata: MetadataResponse) -> DescribeClusterResponse {
    let brokers = metadata.brokers.into_iter().map(|broker| {
        DescribeClusterBroker::default()
            .with_broker_id(broker.node_id)
            .with_host(broker.host)
            .with_port(broker.port)
    });
    DescribeClusterResponse::default()
        .with_cluster_id(metadata.cluster_id.unwrap_or_default())
        .with_controller_id(metadata.controller_id)
        .with_brokers(brokers.collect())
        .with_cluster_authorized_operations(metadata.cluster_authorized_operations)
}
