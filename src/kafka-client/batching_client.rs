//! A client that sends what many topics ask at the same time in one request.
//!
//! A connection carries one request at a time. With this, changes that run side by side cost about as many
//! requests as one.
#![allow(clippy::disallowed_methods, reason = "it passes calls on")]
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::batcher::Batcher;
use super::dynamic::DynClient;
use super::{
    Answers, Cache, ChangeRequest, ClusterClient, ClusterDescription, ClusterError, Commits, Coordinators,
    FetchedBatches, GroupDescription, GroupListing, GroupType, ListedOffset, LogDirectory, OffsetAt,
    Positions, ReplicaOnDisk, Setting, ShareProgress, TopicMetadata, TopicPartition,
};

type TopicsOrError = Result<Answers<Arc<str>, TopicMetadata>, ClusterError>;
type OffsetsQuery = BTreeMap<TopicPartition, OffsetAt>;
type ListedOffsets = Answers<TopicPartition, Option<ListedOffset>>;
type SettingsOrError = Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError>;
type PartitionsByTopic = BTreeMap<Arc<str>, Vec<i32>>;
type DirectoriesOrError = Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError>;
type TopicEdits = (Arc<str>, Vec<ConfigEdit>);

#[derive(Debug, Clone)]
struct SettingsQuery {
    resources: Arc<[ConfigResource]>,
    keys: Arc<[String]>,
}

/// The requests for one broker: one that does not answer delays no other.
#[derive(Debug, Default)]
struct BrokerBatchers {
    settings: Batcher<SettingsQuery, SettingsOrError>,
    directories: Batcher<PartitionsByTopic, DirectoriesOrError>,
}

/// Joins concurrent calls of another client. Groups, fetches and writes are passed on as they are.
#[derive(Debug)]
pub struct BatchingClient {
    /// The client that sends.
    inner: Arc<dyn DynClient>,
    cluster: Batcher<(), Result<ClusterDescription, ClusterError>>,
    metadata: Batcher<BTreeSet<Arc<str>>, TopicsOrError>,
    offsets: Batcher<OffsetsQuery, ListedOffsets>,
    validations: Batcher<TopicEdits, Result<(), ClusterError>>,
    brokers: Mutex<HashMap<i32, Arc<BrokerBatchers>>>,
}

impl BatchingClient {
    /// Joins the calls of `inner`.
    pub fn new(inner: Arc<impl ClusterClient>) -> Self {
        Self {
            inner,
            cluster: Batcher::default(),
            metadata: Batcher::default(),
            offsets: Batcher::default(),
            validations: Batcher::default(),
            brokers: Mutex::default(),
        }
    }

    fn broker(&self, id: i32) -> Arc<BrokerBatchers> {
        Arc::clone(self.brokers.lock().entry(id).or_default())
    }

    async fn send_metadata(&self, queries: Vec<BTreeSet<Arc<str>>>) -> Vec<TopicsOrError> {
        if let [only] = queries.as_slice() {
            return vec![self.inner.metadata(Some(only)).await];
        }
        let all: BTreeSet<Arc<str>> = queries.iter().flatten().cloned().collect();
        let found = self.inner.metadata(Some(&all)).await;
        let part = |topics: BTreeSet<Arc<str>>| Ok(selected(found.as_ref().map_err(Clone::clone)?, topics));
        queries.into_iter().map(part).collect()
    }

    async fn send_offsets(&self, queries: Vec<OffsetsQuery>) -> Vec<ListedOffsets> {
        if let [only] = queries.as_slice() {
            return vec![self.inner.list_offsets(only).await];
        }
        let (requests, places) = packed(&queries);
        let responses = join_all(requests.iter().map(|request| self.inner.list_offsets(request))).await;
        let parts = queries.into_iter().zip(places);
        parts
            .map(|(query, place)| selected(&responses[place], query.into_keys()))
            .collect()
    }

    async fn send_validations(&self, queries: Vec<TopicEdits>) -> Vec<Result<(), ClusterError>> {
        let queries: Vec<_> = queries.into_iter().map(|edits| BTreeMap::from([edits])).collect();
        let (requests, places) = packed(&queries);
        let mut responses = Vec::new();
        for request in &requests {
            responses.push(self.inner.alter_topics(request, true).await);
        }
        let part = |(query, place): (BTreeMap<Arc<str>, _>, usize)| {
            let response = selected(&responses[place], query.into_keys())
                .into_values()
                .next();
            response.unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()))
        };
        queries.into_iter().zip(places).map(part).collect()
    }

    /// One request for each list of keys.
    async fn send_settings(&self, broker: i32, queries: Vec<SettingsQuery>) -> Vec<SettingsOrError> {
        let mut responses: Vec<SettingsOrError> = vec![Ok(Vec::new()); queries.len()];
        let lists: BTreeSet<&[String]> = queries.iter().map(|query| &*query.keys).collect();
        for keys in lists {
            let same: Vec<usize> = (0..queries.len())
                .filter(|at| *queries[*at].keys == *keys)
                .collect();
            let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
            if let [only] = same[..] {
                responses[only] = self.inner.settings(broker, &queries[only].resources, &keys).await;
                continue;
            }
            let (resources, places) = distinct(same.iter().map(|at| &*queries[*at].resources));
            let found = self.inner.settings(broker, &resources, &keys).await;
            for (at, places) in same.into_iter().zip(places) {
                let part = |found: &Vec<_>| {
                    places
                        .iter()
                        .map_while(|place| found.get(*place).cloned())
                        .collect()
                };
                responses[at] = found.as_ref().map(part).map_err(Clone::clone);
            }
        }
        responses
    }

    async fn send_directories(
        &self,
        broker: i32,
        queries: Vec<PartitionsByTopic>,
    ) -> Vec<DirectoriesOrError> {
        if let [only] = queries.as_slice() {
            return vec![self.inner.log_directories(broker, Some(only)).await];
        }
        let mut all = PartitionsByTopic::new();
        for (topic, partitions) in queries.iter().flatten() {
            let known = all.entry(Arc::clone(topic)).or_default();
            known.extend(partitions);
            known.sort_unstable();
            known.dedup();
        }
        let found = self.inner.log_directories(broker, Some(&all)).await;
        let part = |query: &PartitionsByTopic| Ok(replicas_of(found.as_ref().map_err(Clone::clone)?, query));
        queries.iter().map(part).collect()
    }
}

/// The entries of these keys.
fn selected<K: Ord, V: Clone>(all: &BTreeMap<K, V>, keys: impl IntoIterator<Item = K>) -> BTreeMap<K, V> {
    let entry = |key| all.get(&key).cloned().map(|value| (key, value));
    keys.into_iter().filter_map(entry).collect()
}

/// Few requests in which no key has two values, and for each query the request that has it.
fn packed<K: Ord + Clone, V: Clone + PartialEq>(
    queries: &[BTreeMap<K, V>],
) -> (Vec<BTreeMap<K, V>>, Vec<usize>) {
    let mut requests: Vec<BTreeMap<K, V>> = Vec::new();
    let mut places = Vec::with_capacity(queries.len());
    for query in queries {
        let fits = |request: &BTreeMap<K, V>| {
            let mut entries = query.iter();
            entries.all(|(key, value)| request.get(key).is_none_or(|other| other == value))
        };
        let place = requests.iter().position(fits).unwrap_or(requests.len());
        if place == requests.len() {
            requests.push(BTreeMap::new());
        }
        requests[place].extend(query.clone());
        places.push(place);
    }
    (requests, places)
}

/// Each resource once, and for each query where its resources are.
fn distinct<'a>(
    queries: impl Iterator<Item = &'a [ConfigResource]>,
) -> (Vec<ConfigResource>, Vec<Vec<usize>>) {
    let (mut resources, mut known) = (Vec::new(), HashMap::new());
    let mut place = |resource: &'a ConfigResource| {
        let name = match resource {
            ConfigResource::Topic(topic) => topic.as_str(),
            ConfigResource::Broker | ConfigResource::BrokerDefaults => "",
        };
        *known
            .entry((std::mem::discriminant(resource), name))
            .or_insert_with(|| {
                resources.push(resource.clone());
                resources.len() - 1
            })
    };
    let places = queries
        .map(|query| query.iter().map(&mut place).collect())
        .collect();
    (resources, places)
}

/// Every directory, with the replicas that `query` names.
fn replicas_of(
    directories: &Answers<String, Vec<ReplicaOnDisk>>,
    query: &PartitionsByTopic,
) -> Answers<String, Vec<ReplicaOnDisk>> {
    let is_named = |replica: &&ReplicaOnDisk| {
        let partitions = query.get(&replica.partition.topic);
        partitions.is_some_and(|partitions| partitions.contains(&replica.partition.partition))
    };
    let named = |replicas: &Vec<ReplicaOnDisk>| replicas.iter().filter(is_named).cloned().collect();
    directories
        .iter()
        .map(|(path, replicas)| (path.clone(), replicas.as_ref().map(named).map_err(Clone::clone)))
        .collect()
}

/// Calls that are not joined.
macro_rules! pass_on {
    ($(fn $call:ident($($argument:ident: $type:ty),*) -> $response:ty;)*) => {
        $(async fn $call(&self, $($argument: $type),*) -> $response {
            self.inner.$call($($argument),*).await
        })*
    };
}

impl ClusterClient for BatchingClient {
    pass_on! {
        fn metadata_at(broker: i32, topics: &BTreeSet<Arc<str>>)
            -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError>;
        fn log_volumes(broker: i32) -> Result<Answers<String, LogDirectory>, ClusterError>;
        fn list_groups(broker: i32) -> Result<Vec<GroupListing>, ClusterError>;
        fn load_groups(coordinators: &Coordinators) -> Result<(), ClusterError>;
        fn describe_groups(groups: &BTreeMap<Arc<str>, GroupType>) -> Answers<Arc<str>, GroupDescription>;
        fn committed_offsets(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions>;
        fn commits(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits>;
        fn stable_commits(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits>;
        fn check_request(request: ChangeRequest) -> Result<(), ClusterError>;
        fn epoch_ends(epochs: &BTreeMap<TopicPartition, i32>) -> Answers<TopicPartition, Option<i64>>;
        fn share_group_progress(groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, ShareProgress>;
        fn fetch(partition: &TopicPartition, offset: i64, max_bytes: i32)
            -> Result<FetchedBatches, ClusterError>;
        fn fetch_each(offsets: &BTreeMap<TopicPartition, i64>, max_bytes_each: i32)
            -> Answers<TopicPartition, FetchedBatches>;
        fn alter_topics(edits: &BTreeMap<Arc<str>, Vec<ConfigEdit>>, validate_only: bool)
            -> Answers<Arc<str>, ()>;
        fn create_topic(topic: &NewTopic, replicas: Option<i16>) -> Result<Uuid, ClusterError>;
        fn validate_topic(topic: &NewTopic, replicas: Option<i16>) -> Result<(), ClusterError>;
        fn create_partitions(topic: &str, count: i32) -> Result<(), ClusterError>;
        fn delete_topic(id: Uuid) -> Result<(), ClusterError>;
        fn produce(partition: &TopicPartition, batch: &[u8]) -> Result<(), ClusterError>;
        fn last_stable_offsets(partitions: &BTreeSet<TopicPartition>) -> Answers<TopicPartition, i64>;
        fn delete_records(below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()>;
        fn delete_records_at(leader: i32, below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()>;
    }

    fn cache(&self) -> Option<&Cache> {
        self.inner.cache()
    }

    async fn describe_cluster(&self) -> Result<ClusterDescription, ClusterError> {
        let send = |calls: Vec<()>| async move { vec![self.inner.describe_cluster().await; calls.len()] };
        self.cluster.call((), send).await
    }

    async fn metadata(&self, topics: Option<&BTreeSet<Arc<str>>>) -> TopicsOrError {
        let Some(topics) = topics else {
            return self.inner.metadata(None).await;
        };
        self.metadata
            .call(topics.clone(), |queries| self.send_metadata(queries))
            .await
    }

    async fn list_offsets(&self, partitions: &OffsetsQuery) -> ListedOffsets {
        if partitions.is_empty() {
            return Answers::new();
        }
        self.offsets
            .call(partitions.clone(), |queries| self.send_offsets(queries))
            .await
    }

    async fn log_directories(&self, broker: i32, topics: Option<&PartitionsByTopic>) -> DirectoriesOrError {
        let Some(topics) = topics else {
            return self.inner.log_directories(broker, None).await;
        };
        let batchers = self.broker(broker);
        let send = |queries| self.send_directories(broker, queries);
        batchers.directories.call(topics.clone(), send).await
    }

    async fn settings(&self, broker: i32, resources: &[ConfigResource], keys: &[&str]) -> SettingsOrError {
        let query = SettingsQuery {
            resources: resources.into(),
            keys: keys.iter().map(ToString::to_string).collect(),
        };
        let batchers = self.broker(broker);
        batchers
            .settings
            .call(query, |queries| self.send_settings(broker, queries))
            .await
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.inner.has_loaded_groups(coordinators)
    }

    fn has_stable_reads(&self) -> bool {
        self.inner.has_stable_reads()
    }

    fn fetch_quota(&self) -> Option<ClusterError> {
        self.inner.fetch_quota()
    }

    async fn alter_topic(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> Result<(), ClusterError> {
        if !validate_only {
            return self.inner.alter_topic(topic, edits, false).await;
        }
        let send = |queries| self.send_validations(queries);
        self.validations
            .call((Arc::from(topic), edits.to_vec()), send)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_questions_about_one_key_go_into_two_requests() {
        let queries = [
            vec![(1, 'a'), (2, 'a')],
            vec![(2, 'b')],
            vec![(3, 'c'), (1, 'a')],
            vec![(2, 'b')],
        ];
        let (requests, places) = packed(&queries.map(BTreeMap::from_iter));
        let expected = [vec![(1, 'a'), (2, 'a'), (3, 'c')], vec![(2, 'b')]];
        assert_eq!(requests, expected.map(BTreeMap::from_iter));
        assert_eq!(places, [0, 1, 0, 1]);
    }

    #[test]
    fn a_resource_that_several_ask_for_is_named_once() {
        let topic = |name: &str| ConfigResource::Topic(name.to_owned());
        let queries = [
            [topic("a"), ConfigResource::Broker],
            [topic("b"), ConfigResource::Broker],
        ];
        let (resources, places) = distinct(queries.iter().map(|query| query.as_slice()));
        assert_eq!(resources, [topic("a"), ConfigResource::Broker, topic("b")]);
        assert_eq!(places, [[0, 1], [2, 1]]);
    }
}
