//! DeleteTopics (20), by name or, from version 6, by id.
use std::sync::Arc;

use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::{text, topic_name};
use crate::broker::Broker;
use crate::registry::Call;

/// The first version whose topics are structures.
const WITH_IDS: i16 = 6;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DeleteTopicsRequest,
) -> DeleteTopicsResponse {
    let asked = if call.version >= WITH_IDS {
        request.topics
    } else {
        let by_name = request.topic_names.into_iter();
        by_name
            .map(|name| DeleteTopicState::default().with_name(Some(name)))
            .collect()
    };
    let mut results = Vec::with_capacity(asked.len());
    for topic in asked {
        results.push(delete(&*broker, &call, topic).await);
    }
    DeleteTopicsResponse::default().with_responses(results)
}

async fn delete<S: Broker>(broker: &S, call: &Call, asked: DeleteTopicState) -> DeletableTopicResult {
    let permissions = &call.permissions;
    let authorize =
        |operation, name: &str| permissions.check_topic(operation, name).map_err(ApiError::denied);
    let mut result = DeletableTopicResult::default()
        .with_name(asked.name.clone())
        .with_topic_id(asked.topic_id);
    let known = match (&asked.name, asked.topic_id.is_nil()) {
        (Some(_), false) => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "A topic is named by its name or by its id, not by both.",
        )),
        (None, true) => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "Neither topic name nor id were specified.",
        )),
        (Some(name), true) => authorize(Operation::Describe, name)
            .and_then(|()| broker.topic(name).ok_or_else(|| ApiError::unknown_topic(name))),
        (None, false) => broker.topic_by_id(asked.topic_id).ok_or_else(|| {
            ApiError::new(
                ErrorCode::UnknownTopicId,
                format!("No topic has the id {}.", asked.topic_id),
            )
        }),
    };
    let known = known.and_then(|topic| {
        if permissions.may_topic(Operation::Describe, &topic.name) {
            result.name = Some(topic_name(&topic.name));
        }
        authorize(Operation::Delete, &topic.name).map(|()| topic)
    });
    let outcome = match known {
        Ok(topic) => {
            let deleted = broker.delete_topic(&topic.name).await;
            if let Err(error) = &deleted
                && error.code == ErrorCode::PolicyViolation
            {
                broker.report_blocked(
                    &call.client,
                    "DeleteTopics",
                    TopicRef(&topic.name),
                    &error.message,
                );
            }
            deleted.map(|()| topic)
        }
        Err(error) => Err(error),
    };
    match outcome {
        Ok(topic) => result.with_topic_id(topic.id).with_error_message(None),
        Err(error) => result
            .with_error_code(error.code.code())
            .with_error_message(Some(text(error.message))),
    }
}
