//! A cluster as one broker describes it.
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, MetadataRequest, MetadataResponse,
};
use tokio::time::Instant;

use super::ClusterError;
use super::broker::BrokerClient;
use super::connector::Connector;
use super::requests::TypedRequest as _;

/// The last version of `Metadata` that has what a client may do to the cluster; KIP-700 moved that into
/// `DescribeCluster`.
const METADATA_WITH_OPERATIONS: i16 = 10;

impl BrokerClient {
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
