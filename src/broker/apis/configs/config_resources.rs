//! What the configuration APIs have in common: resource types, names and settings.
use kafka_protocol::protocol::StrBytes;
use tidemark_core::access::Operation;
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::authorization::{GroupTopics, Permissions};
use crate::broker::Broker;

// Kafka's `ConfigResource.Type`.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
pub(crate) const BROKER_LOGGER: i8 = 8;
pub(crate) const CLIENT_METRICS: i8 = 16;
pub(crate) const GROUP: i8 = 32;

/// Checks `DescribeConfigs` or `AlterConfigs` on a resource, whether it exists or not.
pub(crate) fn authorize(
    permissions: &Permissions,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Result<(), ApiError> {
    let checked = match kind {
        TOPIC => permissions.check_topic(operation, name),
        GROUP => permissions.check_group(operation, name, GroupTopics::default),
        _ => permissions.check_cluster(operation),
    };
    checked.map_err(ApiError::denied)
}

/// What a type and a name mean here.
pub(crate) fn resource<S: Broker>(broker: &S, kind: i8, name: &str) -> Result<ConfigResource, ApiError> {
    match kind {
        TOPIC if name.is_empty() => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "Default topic resources are not allowed.",
        )),
        TOPIC => match tidemark_core::names::check(name) {
            Ok(()) => Ok(ConfigResource::Topic(name.to_owned())),
            Err(invalid) => Err(ApiError::new(
                ErrorCode::InvalidTopicException,
                invalid.to_string(),
            )),
        },
        BROKER if name.is_empty() => Ok(ConfigResource::BrokerDefaults),
        BROKER => {
            let node = broker.node_id();
            match name.parse::<i32>() {
                Ok(id) if id == node => Ok(ConfigResource::Broker),
                _ => Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    format!("Unexpected broker id, expected {node} or empty string, but received {name}"),
                )),
            }
        }
        BROKER_LOGGER | CLIENT_METRICS | GROUP => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            format!(
                "Settings of resource type {kind} are not kept by this server; topics (2) and brokers (4) are."
            ),
        )),
        _ => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            format!("Unsupported resource type {kind}."),
        )),
    }
}

/// A setting as [`ConfigChange::Replace`](crate::broker::ConfigChange::Replace) has it.
pub(crate) fn setting(name: StrBytes, value: Option<StrBytes>) -> (String, Option<String>) {
    (name.to_string(), value.map(|value| value.to_string()))
}
