//! ListTransactions (66): the transactional ids that pass every filter.
use std::collections::HashSet;
use std::sync::Arc;

use kafka_protocol::messages::list_transactions_response::TransactionState as ListedTransaction;
use kafka_protocol::messages::{
    ListTransactionsRequest, ListTransactionsResponse, ProducerId, TransactionalId,
};
use tidemark_core::access::Operation;

use crate::apis::{once, text, weight};
use crate::broker::Broker;
use crate::groups::consumer::compile_pattern;
use crate::registry::Call;
use crate::transactions::metadata::TransactionState;

/// States of Kafka that no id has here.
const UNUSED_STATES: [&str; 2] = ["Dead", "PrepareEpochFence"];

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: ListTransactionsRequest,
) -> ListTransactionsResponse {
    let response = ListTransactionsResponse::default();
    let Some(transactions) = broker.transactions() else {
        return response;
    };
    let pattern = request
        .transactional_id_pattern
        .filter(|pattern| !pattern.is_empty());
    let pattern = match pattern.as_deref().map(compile_pattern).transpose() {
        Ok(pattern) => pattern,
        Err(error) => return response.with_error_code(error.code.code()),
    };
    let known = TransactionState::ALL.map(TransactionState::as_str);
    let (states, unknown): (Vec<_>, Vec<_>) = once(request.state_filters, Clone::clone)
        .into_iter()
        .partition(|name| known.contains(&name.as_str()) || UNUSED_STATES.contains(&name.as_str()));
    let any_state = states.is_empty() && unknown.is_empty();
    let producers: HashSet<i64> = request.producer_id_filters.iter().map(|id| id.0).collect();
    let now_ms = broker.clock().wall_ms();
    let passing = transactions.list().into_iter().filter(|(id, metadata)| {
        (any_state || states.iter().any(|name| name.as_str() == metadata.state.as_str()))
            && (producers.is_empty() || producers.contains(&metadata.producer.id))
            && (request.duration_filter < 0
                || now_ms.saturating_sub(metadata.started_ms) > request.duration_filter)
            && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
            && call
                .permissions
                .may_transactional_id(Operation::Describe, id, || transactions.topics_of(id))
    });
    let listed = passing.map(|(id, metadata)| {
        ListedTransaction::default()
            .with_transactional_id(TransactionalId(text(&*id)))
            .with_producer_id(ProducerId(metadata.producer.id))
            .with_transaction_state(text(metadata.state.as_str()))
    });
    let listed = listed.take_while(|listed| call.answer.take(weight(listed, call.version)));
    response
        .with_transaction_states(listed.collect())
        .with_unknown_state_filters(unknown)
}
