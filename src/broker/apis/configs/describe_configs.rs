//! DescribeConfigs (32): every key with value, source and synonyms. Tools that read, change and write back
//! depend on the list being complete.
use std::sync::Arc;

use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use tidemark_core::access::Operation;

use crate::api_error::ApiError;
use crate::apis::configs::config_resources::{authorize, resource};
use crate::apis::{once, text, weight};
use crate::broker::{Broker, ConfigEntry};
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let (synonyms, documentation) = (request.include_synonyms, request.include_documentation);
    let resources = once(request.resources, |asked| {
        (asked.resource_type, asked.resource_name.clone())
    });
    let results = resources.into_iter().map(|asked| {
        let result = DescribeConfigsResult::default()
            .with_resource_type(asked.resource_type)
            .with_resource_name(asked.resource_name.clone());
        match describe(&*broker, &call, &asked) {
            Ok(entries) => result.with_error_message(None).with_configs(
                entries
                    .into_iter()
                    .map(|entry| encode(entry, synonyms, documentation))
                    .collect(),
            ),
            Err(error) => result
                .with_error_code(error.code.code())
                .with_error_message(Some(text(error.message))),
        }
    });
    let results = results.take_while(|result| call.answer.take(weight(result, call.version)));
    DescribeConfigsResponse::default().with_results(results.collect())
}

fn describe<S: Broker>(
    broker: &S,
    call: &Call,
    asked: &DescribeConfigsResource,
) -> Result<Vec<ConfigEntry>, ApiError> {
    authorize(
        &call.permissions,
        Operation::DescribeConfigs,
        asked.resource_type,
        &asked.resource_name,
    )?;
    let resource = resource(broker, asked.resource_type, &asked.resource_name)?;
    let mut entries = broker.describe_config(&resource)?;
    // No list and an empty one both mean all.
    if let Some(keys) = asked.configuration_keys.as_ref().filter(|keys| !keys.is_empty()) {
        entries.retain(|entry| keys.iter().any(|key| **key == *entry.name));
    }
    Ok(entries)
}

fn encode(entry: ConfigEntry, synonyms: bool, documentation: bool) -> DescribeConfigsResourceResult {
    let synonyms = entry.synonyms.into_iter().filter(|_| synonyms).map(|synonym| {
        DescribeConfigsSynonym::default()
            .with_name(text(synonym.name))
            .with_value(synonym.value.map(text))
            .with_source(synonym.source as i8)
    });
    DescribeConfigsResourceResult::default()
        .with_name(text(entry.name))
        .with_value(entry.value.map(text))
        .with_read_only(entry.read_only)
        .with_config_source(entry.source as i8)
        .with_synonyms(synonyms.collect())
        .with_config_type(entry.kind as i8)
        .with_documentation(documentation.then(|| text(entry.documentation)))
}
