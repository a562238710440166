//! TxnOffsetCommit (28): offsets of a group that are committed if the transaction is.
use std::sync::Arc;

use kafka_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;

use super::{coordinator, for_client};
use crate::apis::take_denied;
use crate::broker::Broker;
use crate::registry::Call;

/// The first version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 4;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    mut request: TxnOffsetCommitRequest,
) -> TxnOffsetCommitResponse {
    let transactions =
        coordinator(&*broker, &call, Operation::Write, &request.transactional_id).and_then(|transactions| {
            call.check_group(&**broker.groups(), Operation::Read, &request.group_id)?;
            Ok(transactions)
        });
    let denied = take_denied(&call, &mut request.topics, |topic| {
        transactions?;
        call.permissions.check_topic(Operation::Read, &topic.name)?;
        call.permissions
            .check_reader(Operation::Read, &request.group_id, TopicRef(topic.name.as_str()))
    });
    let committed = match transactions {
        Ok(transactions) => transactions.commit_offsets(&call.context(), &request).await,
        Err(code) => Err(code),
    };
    let mut response = committed.unwrap_or_else(|code| {
        let code = match code {
            ErrorCode::InvalidTxnState if call.version >= ABORTABLE_SINCE => ErrorCode::TransactionAbortable,
            code => for_client(code, false),
        };
        let topics = request.topics.into_iter().map(|topic| failed((topic, code)));
        TxnOffsetCommitResponse::default().with_topics(topics.collect())
    });
    response.topics.extend(denied.into_iter().map(failed));
    response
}

fn failed((topic, code): (TxnOffsetCommitRequestTopic, ErrorCode)) -> TxnOffsetCommitResponseTopic {
    let partitions = topic.partitions.iter().map(|partition| {
        TxnOffsetCommitResponsePartition::default()
            .with_partition_index(partition.partition_index)
            .with_error_code(code.code())
    });
    TxnOffsetCommitResponseTopic::default()
        .with_partitions(partitions.collect())
        .with_name(topic.name)
}
