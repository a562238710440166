//! ListConfigResources (74, KIP-1142): what settings can be asked about.
use std::sync::Arc;

use kafka_protocol::messages::list_config_resources_response::ConfigResource;
use kafka_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::apis::configs::config_resources::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use crate::apis::{once, text};
use crate::broker::Broker;
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    if let Err(code) = call.permissions.check_cluster(Operation::DescribeConfigs) {
        return ListConfigResourcesResponse::default().with_error_code(code.code());
    }
    // Version 0 knew client metrics alone; from version 1 on no type means all of them.
    let kinds = match (call.version, request.resource_types.as_slice()) {
        (0, _) => vec![CLIENT_METRICS],
        (_, []) => vec![TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP],
        (_, kinds) => once(kinds.iter().copied(), |kind| *kind),
    };
    let mut resources = Vec::new();
    for kind in kinds {
        let named = |name: String| {
            ConfigResource::default()
                .with_resource_name(text(name))
                .with_resource_type(kind)
        };
        match kind {
            TOPIC => resources.extend(broker.topics().iter().map(|topic| named(topic.name.to_string()))),
            BROKER => resources.push(named(broker.node_id().to_string())),
            BROKER_LOGGER | CLIENT_METRICS | GROUP => {}
            _ => {
                return ListConfigResourcesResponse::default()
                    .with_error_code(ErrorCode::UnsupportedVersion.code());
            }
        }
    }
    ListConfigResourcesResponse::default().with_config_resources(resources)
}
