//! A client of a real cluster that lets a test act between two calls, and fail one.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use tidemark_kafka_client::*;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use uuid::Uuid;

/// A moment in which the test may act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// Topics were looked up. An error takes the place of each topic's answer.
    AfterLookUp,
    /// The cluster reported whether it would take a change.
    AfterAsk,
    /// A change is about to be sent.
    BeforeAlter,
    /// A change was taken. An error takes the place of the answer.
    AfterAlter,
    /// Settings were read.
    AfterSettings,
    /// Sizes of logs are about to be read.
    BeforeSizes,
    /// Records are about to be deleted.
    BeforeDelete,
}

/// A rule of trim that is as good as left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trap {
    /// −1 for a time counts as the log end: every largest timestamp is old.
    NoAnswerIsTheEnd,
    /// What `retention.ms` deletes after a trim is not checked: there seems to be no limit.
    CeilingIsIgnored,
    /// The present position counts, not the least of a headroom. The test declares a headroom of 0.
    ResetCountsAtOnce,
}

/// What an act comes to.
pub type Acted = BoxFuture<'static, Result<(), ClusterError>>;

/// Calls `act` at every moment.
pub struct Interfering {
    client: KafkaClient,
    trap: Option<Trap>,
    act: Box<dyn Fn(Moment) -> Acted + Send + Sync>,
}

impl fmt::Debug for Interfering {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.client.fmt(formatter)
    }
}

impl Interfering {
    /// What it has asked so far.
    pub fn traffic(&self) -> Arc<Traffic> {
        self.client.traffic()
    }

    pub fn new(client: KafkaClient, act: impl Fn(Moment) -> Acted + Send + Sync + 'static) -> Self {
        Self {
            client,
            trap: None,
            act: Box::new(act),
        }
    }

    pub fn with_trap(self, trap: Option<Trap>) -> Self {
        Self { trap, ..self }
    }
}

impl ClusterClient for Interfering {
    async fn describe_cluster(&self) -> Result<ClusterDescription, ClusterError> {
        self.client.describe_cluster().await
    }

    async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let mut found = self.client.metadata(topics).await?;
        if let Err(error) = (self.act)(Moment::AfterLookUp).await {
            found.values_mut().for_each(|topic| *topic = Err(error.clone()));
        }
        Ok(found)
    }

    async fn metadata_at(
        &self,
        broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        self.client.metadata_at(broker, topics).await
    }

    async fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Answers<TopicPartition, Option<ListedOffset>> {
        let mut listed = self.client.list_offsets(partitions).await;
        for (partition, listed) in listed
            .iter_mut()
            .filter(|_| self.trap == Some(Trap::NoAnswerIsTheEnd))
        {
            if let (OffsetAt::MaxTimestamp, Ok(Some(largest))) = (partitions[partition], listed) {
                largest.timestamp_ms = Some(1);
            }
        }
        listed
    }

    async fn log_directories(
        &self,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        (self.act)(Moment::BeforeSizes).await?;
        self.client.log_directories(broker, topics).await
    }

    async fn settings(
        &self,
        broker: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError> {
        let mut settings = self.client.settings(broker, resources, keys).await;
        for setting in settings.iter_mut().flatten().flatten().flatten() {
            if setting.name == "retention.ms" && self.trap == Some(Trap::CeilingIsIgnored) {
                setting.value = Some("-1".to_owned());
            }
        }
        (self.act)(Moment::AfterSettings).await?;
        settings
    }

    async fn list_groups(&self, broker: i32) -> Result<Vec<GroupListing>, ClusterError> {
        self.client.list_groups(broker).await
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.client.has_loaded_groups(coordinators)
    }

    async fn load_groups(&self, coordinators: &Coordinators) -> Result<(), ClusterError> {
        self.client.load_groups(coordinators).await
    }

    async fn describe_groups(
        &self,
        groups: &BTreeMap<Arc<str>, GroupType>,
    ) -> Answers<Arc<str>, GroupDescription> {
        self.client.describe_groups(groups).await
    }

    async fn committed_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        self.client.committed_offsets(groups).await
    }

    async fn commits(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits> {
        self.client.commits(groups).await
    }

    async fn epoch_ends(
        &self,
        epochs: &BTreeMap<TopicPartition, i32>,
    ) -> Answers<TopicPartition, Option<i64>> {
        self.client.epoch_ends(epochs).await
    }

    async fn share_group_progress(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, ShareProgress> {
        self.client.share_group_progress(groups).await
    }

    async fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> Result<FetchedBatches, ClusterError> {
        self.client.fetch(partition, offset, max_bytes).await
    }

    async fn alter_topic(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> Result<(), ClusterError> {
        if validate_only {
            self.client.alter_topic(topic, edits, true).await?;
            return (self.act)(Moment::AfterAsk).await;
        }
        (self.act)(Moment::BeforeAlter).await?;
        self.client.alter_topic(topic, edits, false).await?;
        (self.act)(Moment::AfterAlter).await
    }

    async fn create_topic(&self, topic: &NewTopic, replicas: Option<i16>) -> Result<Uuid, ClusterError> {
        self.client.create_topic(topic, replicas).await
    }

    async fn create_partitions(&self, topic: &str, count: i32) -> Result<(), ClusterError> {
        self.client.create_partitions(topic, count).await
    }

    async fn delete_topic(&self, id: Uuid) -> Result<(), ClusterError> {
        self.client.delete_topic(id).await
    }

    async fn last_stable_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Answers<TopicPartition, i64> {
        self.client.last_stable_offsets(partitions).await
    }

    async fn delete_records(&self, below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()> {
        if let Err(error) = (self.act)(Moment::BeforeDelete).await {
            return below
                .keys()
                .map(|key| (key.clone(), Err(error.clone())))
                .collect();
        }
        self.client.delete_records(below).await
    }
}
