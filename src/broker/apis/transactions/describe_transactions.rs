//! DescribeTransactions (65): the state of transactional ids.
//!
//! The response has no partition for a transaction's groups, because the engine has no `__consumer_offsets`.
use std::sync::Arc;

use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use super::coordinator;
use crate::apis::{once, text, topic_name, weight};
use crate::broker::Broker;
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let states = once(request.transactional_ids, Clone::clone)
        .into_iter()
        .map(|id| {
            describe(&*broker, &call, &id)
                .unwrap_or_else(|code| TransactionState::default().with_error_code(code.code()))
                .with_transactional_id(id)
        });
    let states = states.take_while(|state| call.answer.take(weight(state, call.version)));
    DescribeTransactionsResponse::default().with_transaction_states(states.collect())
}

fn describe<S: Broker>(broker: &S, call: &Call, id: &str) -> Result<TransactionState, ErrorCode> {
    let transactions = coordinator(broker, call, Operation::Describe, id)?;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let metadata = transactions
        .describe(id)
        .ok_or(ErrorCode::TransactionalIdNotFound)?;
    let topics = metadata.partitions.iter().filter_map(|(topic, indexes)| {
        let topic = broker.topic_by_id(*topic)?;
        call.permissions
            .may_topic(Operation::Describe, &topic.name)
            .then(|| {
                TopicData::default()
                    .with_topic(topic_name(&topic.name))
                    .with_partitions(indexes.iter().copied().collect())
            })
    });
    Ok(TransactionState::default()
        .with_transaction_state(text(metadata.state.as_str()))
        .with_transaction_timeout_ms(metadata.timeout_ms)
        .with_transaction_start_time_ms(metadata.started_ms)
        .with_producer_id(ProducerId(metadata.producer.id))
        .with_producer_epoch(metadata.producer.epoch)
        .with_topics(topics.collect()))
}
