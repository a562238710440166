//! DescribeLogDirs (35): the one log directory, its volume, and what each partition takes of it.
use std::sync::Arc;

use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use tidemark_core::access::Operation;

use crate::apis::{once, text, topic_name, weight};
use crate::broker::{Broker, ServedTopic};
use crate::partition::Partition;
use crate::registry::Call;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
    if let Err(code) = call.permissions.check_cluster(Operation::Describe) {
        return DescribeLogDirsResponse::default().with_error_code(code.code());
    }
    let fits = |topic: &DescribeLogDirsTopic| call.answer.take(weight(topic, call.version));
    let topics = match request.topics {
        None => {
            let all = broker.topics();
            all.iter()
                .map(|topic| describe(topic, topic.partitions.iter()))
                .take_while(fits)
                .collect()
        }
        // As in Kafka, what is not here is left out.
        Some(asked) => once(asked, |asked| asked.topic.clone())
            .into_iter()
            .filter_map(|asked| {
                let topic = broker.topic(&asked.topic)?;
                Some(describe(
                    &topic,
                    once(asked.partitions, |index| *index)
                        .into_iter()
                        .filter_map(|index| topic.partition(index)),
                ))
            })
            .take_while(fits)
            .collect(),
    };
    let directory = broker.log_directory();
    DescribeLogDirsResponse::default().with_results(vec![
        DescribeLogDirsResult::default()
            .with_error_code(directory.error.map_or(0, |code| code.code()))
            .with_log_dir(text(directory.path))
            .with_topics(topics)
            .with_total_bytes(directory.total_bytes)
            .with_usable_bytes(directory.usable_bytes),
    ])
}

fn describe<'a>(
    topic: &ServedTopic,
    partitions: impl Iterator<Item = &'a Arc<Partition>>,
) -> DescribeLogDirsTopic {
    let partitions = partitions.map(|partition| {
        DescribeLogDirsPartition::default()
            .with_partition_index(partition.index())
            .with_partition_size(partition.log().map_or(0, |log| log.size_bytes()))
    });
    DescribeLogDirsTopic::default()
        .with_name(topic_name(&topic.name))
        .with_partitions(partitions.collect())
}
