//! AlterConfigs (33) and IncrementalAlterConfigs (44, KIP-339): the first replaces the whole set of
//! overrides, the second sets and deletes single keys, or changes them as lists.
use std::collections::HashSet;
use std::sync::Arc;

use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use kafka_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, alter_configs_response, incremental_alter_configs_response,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::access::Operation;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation};
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::configs::config_resources::{authorize, resource, setting};
use crate::apis::{repeated, text};
use crate::broker::{Broker, ConfigChange};
use crate::registry::Call;

/// The response to `$outcomes`; the two APIs have equal structs of different types.
macro_rules! response {
    ($outcomes:expr, $messages:ident, $response:ident) => {{
        let responses = $outcomes.into_iter().map(|(kind, name, outcome)| {
            let response = $messages::AlterConfigsResourceResponse::default()
                .with_resource_type(kind)
                .with_resource_name(name);
            match outcome {
                Ok(()) => response.with_error_message(None),
                Err(error) => response
                    .with_error_code(error.code.code())
                    .with_error_message(Some(text(error.message))),
            }
        });
        $response::default().with_responses(responses.collect())
    }};
}

pub(in crate::apis) async fn replace<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: AlterConfigsRequest,
) -> AlterConfigsResponse {
    let asked = request.resources.into_iter().map(|asked| {
        let settings = asked
            .configs
            .into_iter()
            .map(|config| setting(config.name, config.value));
        (
            asked.resource_type,
            asked.resource_name,
            Ok(ConfigChange::Replace(settings.collect())),
        )
    });
    let outcomes = alter(&*broker, &call, asked.collect(), request.validate_only).await;
    response!(outcomes, alter_configs_response, AlterConfigsResponse)
}

pub(in crate::apis) async fn edit<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let asked = request.resources.into_iter().map(|asked| {
        let change = edits(asked.configs).map(ConfigChange::Edit);
        (asked.resource_type, asked.resource_name, change)
    });
    let outcomes = alter(&*broker, &call, asked.collect(), request.validate_only).await;
    response!(
        outcomes,
        incremental_alter_configs_response,
        IncrementalAlterConfigsResponse
    )
}

/// Type and name of a resource, and what is asked for it or came of it.
type OfResource<T> = (i8, StrBytes, Result<T, ApiError>);

/// Alters the resources one by one. One that is named twice is an error; an error does not affect the others.
async fn alter<S: Broker>(
    broker: &S,
    call: &Call,
    asked: Vec<OfResource<ConfigChange>>,
    validate_only: bool,
) -> Vec<OfResource<()>> {
    let repeated = repeated(asked.iter().map(|(kind, name, _)| (*kind, name.clone())));
    let mut outcomes = Vec::with_capacity(asked.len());
    for (kind, name, change) in asked {
        let outcome = if repeated.contains(&(kind, name.clone())) {
            Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Each resource must appear at most once.",
            ))
        } else {
            let allowed = authorize(&call.permissions, Operation::AlterConfigs, kind, &name);
            match (allowed.and_then(|()| resource(broker, kind, &name)), change) {
                (Ok(resource), Ok(change)) => broker.alter_config(resource, change, validate_only).await,
                (Err(error), _) | (_, Err(error)) => Err(error),
            }
        };
        outcomes.push((kind, name, outcome));
    }
    outcomes
}

fn edits(configs: Vec<AlterableConfig>) -> Result<Vec<ConfigEdit>, ApiError> {
    let mut names = HashSet::new();
    let mut edits = Vec::with_capacity(configs.len());
    for config in configs {
        let name = config.name.to_string();
        if !names.insert(name.clone()) {
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!("Error due to duplicate config keys: {name}"),
            ));
        }
        let operation = match config.config_operation {
            0 => ConfigOperation::Set,
            1 => ConfigOperation::Delete,
            2 => ConfigOperation::Append,
            3 => ConfigOperation::Subtract,
            other => {
                return Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    format!(
                        "Unknown operation {other} for {name}; 0 to 3 are SET, DELETE, APPEND and SUBTRACT."
                    ),
                ));
            }
        };
        if operation != ConfigOperation::Delete && config.value.is_none() {
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!("Null value not supported for : {name}"),
            ));
        }
        edits.push(ConfigEdit {
            name,
            operation,
            value: config.value.map(|value| value.to_string()),
        });
    }
    Ok(edits)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(name: &str, operation: i8, value: Option<&str>) -> AlterableConfig {
        AlterableConfig::default()
            .with_name(text(name))
            .with_config_operation(operation)
            .with_value(value.map(text))
    }

    #[test]
    fn operations_are_distinguished_and_invalid_ones_refused() {
        let all = edits(vec![
            config("a", 0, Some("1")),
            config("b", 1, None),
            config("c", 2, Some("x")),
            config("d", 3, Some("y")),
        ]);
        let operations: Vec<_> = all.unwrap().into_iter().map(|edit| edit.operation).collect();
        use ConfigOperation::{Append, Delete, Set, Subtract};
        assert_eq!(operations, [Set, Delete, Append, Subtract]);
        for refused in [
            vec![config("a", 4, Some("1"))],
            vec![config("a", -1, Some("1"))],
            vec![config("a", 0, None)],
            vec![config("a", 2, None)],
            vec![config("a", 0, Some("1")), config("a", 1, None)],
        ] {
            assert_eq!(edits(refused).unwrap_err().code, ErrorCode::InvalidRequest);
        }
    }
}
