//! A [`ClusterClient`] as a trait object, so that the code above it is compiled once for all clients.
#![allow(clippy::disallowed_methods, reason = "it passes calls on")]
use futures::future::BoxFuture;

use super::*;

type Names = BTreeSet<Arc<str>>;
type ByPartition<T> = BTreeMap<TopicPartition, T>;
type Response<T> = Result<T, ClusterError>;

macro_rules! dyn_client {
    (
        $(fn $getter:ident($($key:ident: $key_type:ty),*) -> $value:ty;)*
        $(async fn $call:ident($($argument:ident: $type:ty),*) -> $response:ty;)*
    ) => {
        pub(crate) trait DynClient: Debug + Send + Sync {
            $(fn $getter(&self, $($key: $key_type),*) -> $value;)*
            $(fn $call<'a>(&'a self, $($argument: $type),*) -> BoxFuture<'a, $response>;)*
        }

        impl<C: ClusterClient> DynClient for C {
            $(fn $getter(&self, $($key: $key_type),*) -> $value {
                ClusterClient::$getter(self, $($key),*)
            })*
            $(fn $call<'a>(&'a self, $($argument: $type),*) -> BoxFuture<'a, $response> {
                Box::pin(ClusterClient::$call(self, $($argument),*))
            })*
        }
    };
}

dyn_client! {
    fn cache() -> Option<&Cache>;
    fn has_loaded_groups(coordinators: &Coordinators) -> bool;
    fn has_stable_reads() -> bool;
    fn fetch_quota() -> Option<ClusterError>;
    async fn describe_cluster() -> Response<ClusterDescription>;
    async fn metadata(topics: Option<&'a Names>) -> Response<Answers<Arc<str>, TopicMetadata>>;
    async fn metadata_at(broker: i32, topics: &'a Names) -> Response<Answers<Arc<str>, TopicMetadata>>;
    async fn list_offsets(at: &'a ByPartition<OffsetAt>) -> Answers<TopicPartition, Option<ListedOffset>>;
    async fn log_directories(broker: i32, topics: Option<&'a BTreeMap<Arc<str>, Vec<i32>>>)
        -> Response<Answers<String, Vec<ReplicaOnDisk>>>;
    async fn log_volumes(broker: i32) -> Response<Answers<String, LogDirectory>>;
    async fn settings(broker: i32, resources: &'a [ConfigResource], keys: &'a [&'a str])
        -> Response<Vec<Response<Vec<Setting>>>>;
    async fn list_groups(broker: i32) -> Response<Vec<GroupListing>>;
    async fn load_groups(coordinators: &'a Coordinators) -> Response<()>;
    async fn describe_groups(groups: &'a BTreeMap<Arc<str>, GroupType>) -> Answers<Arc<str>, GroupDescription>;
    async fn committed_offsets(groups: &'a Names) -> Answers<Arc<str>, Positions>;
    async fn commits(groups: &'a Names) -> Answers<Arc<str>, Commits>;
    async fn stable_commits(groups: &'a Names) -> Answers<Arc<str>, Commits>;
    async fn epoch_ends(epochs: &'a ByPartition<i32>) -> Answers<TopicPartition, Option<i64>>;
    async fn share_group_progress(groups: &'a Names) -> Answers<Arc<str>, ShareProgress>;
    async fn fetch(partition: &'a TopicPartition, offset: i64, max_bytes: i32) -> Response<FetchedBatches>;
    async fn fetch_each(offsets: &'a ByPartition<i64>, max_bytes: i32) -> Answers<TopicPartition, FetchedBatches>;
    async fn check_request(request: ChangeRequest) -> Response<()>;
    async fn alter_topic(topic: &'a str, edits: &'a [ConfigEdit], validate_only: bool) -> Response<()>;
    async fn alter_topics(edits: &'a BTreeMap<Arc<str>, Vec<ConfigEdit>>, validate_only: bool)
        -> Answers<Arc<str>, ()>;
    async fn create_topic(topic: &'a NewTopic, replicas: Option<i16>) -> Response<Uuid>;
    async fn validate_topic(topic: &'a NewTopic, replicas: Option<i16>) -> Response<()>;
    async fn create_partitions(topic: &'a str, count: i32) -> Response<()>;
    async fn delete_topic(id: Uuid) -> Response<()>;
    async fn produce(partition: &'a TopicPartition, batch: &'a [u8]) -> Response<()>;
    async fn last_stable_offsets(partitions: &'a BTreeSet<TopicPartition>) -> Answers<TopicPartition, i64>;
    async fn delete_records(below: &'a ByPartition<i64>) -> Answers<TopicPartition, ()>;
    async fn delete_records_at(leader: i32, below: &'a ByPartition<i64>) -> Answers<TopicPartition, ()>;
}
