//! The sizes of replicas, which some services deny and some never report.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName};
use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use super::requests::text;
use super::routing::Routing;
use super::{Answers, ClusterError, NeededAcl, ReplicaOnDisk, TopicPartition};

/// How long sizes are not requested from a cluster that has only ever let the request time out.
const BACKOFF: Duration = Duration::from_secs(300);

/// One log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirectory {
    /// The size of its volume and what is free of it, bytes. Brokers report them from Kafka 3.3 on.
    pub volume: Option<(i64, i64)>,
    pub replicas: Vec<ReplicaOnDisk>,
}

impl LogDirectory {
    fn from_response(directory: DescribeLogDirsResult) -> Result<Self, ClusterError> {
        ClusterError::check(directory.error_code, None)?;
        let mut replicas = Vec::new();
        for topic in directory.topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            replicas.extend(topic.partitions.into_iter().map(|partition| ReplicaOnDisk {
                partition: TopicPartition::new(&name, partition.partition_index),
                bytes: partition.partition_size,
                future: partition.is_future_key,
            }));
        }
        let (total, free) = (directory.total_bytes, directory.usable_bytes);
        Ok(Self {
            volume: (total > 0 && free >= 0).then_some((total, free)),
            replicas,
        })
    }
}

/// Reads sizes, and spares each poll the timeout where they never come.
#[derive(Debug, Default)]
pub(super) struct SizeReader(Mutex<SizeSupport>);

#[derive(Debug, Default, Clone)]
enum SizeSupport {
    #[default]
    Unknown,
    /// A broker has responded, so a timeout is an outage.
    Responds,
    Silent {
        since: Instant,
        error: ClusterError,
    },
}

impl SizeReader {
    /// Forgets whether sizes come, which another address or login can change.
    pub fn reset(&self) {
        *self.0.lock() = SizeSupport::Unknown;
    }

    pub async fn read(
        &self,
        routing: &Routing,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, LogDirectory>, ClusterError> {
        let topic = |(name, partitions): (&Arc<str>, &Vec<i32>)| {
            DescribableLogDirTopic::default()
                .with_topic(TopicName(text(name)))
                .with_partitions(partitions.clone())
        };
        let topics = topics.map(|topics| topics.iter().map(topic).collect());
        let request = DescribeLogDirsRequest::default().with_topics(topics);
        let answer = self.send(routing, broker, &request).await?;
        // Every broker has a directory. Before version 3, none is how Kafka denies the request.
        let is_denied = answer.error_code == 0 && answer.results.is_empty();
        let code = if is_denied {
            ErrorCode::ClusterAuthorizationFailed.code()
        } else {
            answer.error_code
        };
        ClusterError::check(code, None).map_err(|error| error.needing(NeededAcl::Cluster("Describe")))?;
        let read =
            |found: DescribeLogDirsResult| (found.log_dir.to_string(), LogDirectory::from_response(found));
        Ok(answer.results.into_iter().map(read).collect())
    }

    async fn send(
        &self,
        routing: &Routing,
        broker: i32,
        request: &DescribeLogDirsRequest,
    ) -> Result<DescribeLogDirsResponse, ClusterError> {
        let known = self.0.lock().clone();
        if let SizeSupport::Silent { since, error } = known
            && since.elapsed() < BACKOFF
        {
            return Err(error);
        }
        let broker = routing.broker(broker, routing.deadline()).await?;
        let response = routing.send(&broker, request).await;
        let mut support = self.0.lock();
        match &response {
            Ok(_) => *support = SizeSupport::Responds,
            Err(error) if error.is_timeout() && !matches!(*support, SizeSupport::Responds) => {
                *support = SizeSupport::Silent {
                    since: Instant::now(),
                    error: error.clone(),
                };
            }
            Err(_) => {}
        }
        response
    }
}
