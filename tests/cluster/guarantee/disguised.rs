//! A client of a real broker that shows it as a service does which is not Apache Kafka.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_kafka::client::*;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disguise {
    /// The first setting has the second name.
    Renames(&'static str, &'static str),
    /// This setting is not reported.
    Omits(&'static str),
    /// `__consumer_offsets` is unknown and `DescribeLogDirs` is denied.
    Hides,
}

#[derive(Debug)]
pub struct Disguised(pub KafkaClient, pub Disguise);

/// Calls that are passed on as they are.
macro_rules! passed_on {
    ($($name:ident($($argument:ident: $type:ty),*) -> $output:ty;)+) => {
        $(async fn $name(&self, $($argument: $type),*) -> $output {
            self.0.$name($($argument),*).await
        })+
    };
}

impl ClusterClient for Disguised {
    async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let mut found = self.0.metadata(topics).await?;
        if let (Disguise::Hides, Some(offsets)) = (self.1, found.get_mut("__consumer_offsets")) {
            *offsets = Err(ErrorCode::UnknownTopicOrPartition.into());
        }
        Ok(found)
    }

    async fn log_directories(
        &self,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        if self.1 == Disguise::Hides {
            return Err(ErrorCode::ClusterAuthorizationFailed.into());
        }
        self.0.log_directories(broker, topics).await
    }

    async fn settings(
        &self,
        broker: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError> {
        let mut answers = self.0.settings(broker, resources, keys).await?;
        for settings in answers.iter_mut().flatten() {
            settings.retain_mut(|setting| match self.1 {
                Disguise::Renames(name, other) if setting.name == name => {
                    other.clone_into(&mut setting.name);
                    true
                }
                Disguise::Omits(name) => setting.name != name,
                Disguise::Renames(..) | Disguise::Hides => true,
            });
        }
        Ok(answers)
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.0.has_loaded_groups(coordinators)
    }

    passed_on! {
        describe_cluster() -> Result<ClusterDescription, ClusterError>;
        list_offsets(partitions: &BTreeMap<TopicPartition, OffsetAt>)
            -> Answers<TopicPartition, Option<ListedOffset>>;
        list_groups(broker: i32) -> Result<Vec<GroupListing>, ClusterError>;
        load_groups(coordinators: &Coordinators, listed: &[(i32, GroupListing)]) -> Result<bool, ClusterError>;
        describe_groups(groups: &BTreeMap<Arc<str>, GroupType>) -> Answers<Arc<str>, GroupDescription>;
        committed_offsets(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions>;
        share_group_offsets(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions>;
        fetch(partition: &TopicPartition, offset: i64, max_bytes: i32) -> Result<FetchedBatches, ClusterError>;
        alter_topic(topic: &str, edits: &[ConfigEdit], validate_only: bool) -> Result<(), ClusterError>;
        create_topic(topic: &NewTopic, replicas: Option<i16>) -> Result<Uuid, ClusterError>;
        create_partitions(topic: &str, count: i32) -> Result<(), ClusterError>;
        delete_topic(id: Uuid) -> Result<(), ClusterError>;
    }
}
