//! Which broker is asked: leaders, coordinators, the controller, or any.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};
use futures::future::join_all;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, FindCoordinatorRequest, MetadataRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};

use super::broker::BrokerClient;
use super::options::ConnectOptions;
use super::requests::Ask;
use super::{Answers, ClusterError, TopicMetadata, TopicPartition};

/// How often a key is asked for again while its broker moves, and the first pause; each pause is
/// twice the one before.
const RETRIES: usize = 3;
const PAUSE: Duration = Duration::from_millis(100);

/// Where things were when they were last asked for.
#[derive(Debug, Default)]
struct RouteCache {
    brokers: BTreeMap<i32, Arc<BrokerClient>>,
    leaders: HashMap<TopicPartition, i32>,
    coordinators: HashMap<Arc<str>, i32>,
}

/// Finds the broker for each request and asks again where it has moved.
#[derive(Debug)]
pub(super) struct Routing {
    options: Mutex<Arc<ConnectOptions>>,
    known: Mutex<RouteCache>,
}

impl Routing {
    pub fn new(options: ConnectOptions) -> Self {
        Self {
            options: Mutex::new(Arc::new(options)),
            known: Mutex::default(),
        }
    }

    /// How to connect.
    pub fn options(&self) -> Arc<ConnectOptions> {
        Arc::clone(&self.options.lock())
    }

    /// Forgets every connection and connects like this from now on.
    pub fn reconnect(&self, mut options: ConnectOptions) {
        options.traffic = Arc::clone(&self.options().traffic);
        *self.options.lock() = Arc::new(options);
        *self.known.lock() = RouteCache::default();
    }

    /// When a call that begins now ends.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.options().deadline
    }

    /// Asks brokers in turn until one answers, those with a connection first.
    pub async fn any<R: Ask>(&self, deadline: Instant, request: &R) -> Result<R::Response, ClusterError> {
        self.connected(deadline)
            .await?
            .ask(&self.options(), deadline, request)
            .await
    }

    /// The cluster and its brokers, which are remembered.
    pub async fn describe(&self) -> Result<DescribeClusterResponse, ClusterError> {
        let deadline = self.deadline();
        let Some(broker) = self.connect_to_known(deadline).await else {
            return Ok(self.bootstrap(deadline).await?.1);
        };
        let answer = broker.ask(&self.options(), deadline, &describe_cluster()).await?;
        self.learn_brokers(&answer, None)?;
        Ok(answer)
    }

    /// Any broker that is connected by now.
    pub async fn connected(&self, deadline: Instant) -> Result<Arc<BrokerClient>, ClusterError> {
        match self.connect_to_known(deadline).await {
            Some(broker) => Ok(broker),
            None => Ok(self.bootstrap(deadline).await?.0),
        }
    }

    async fn connect_to_known(&self, deadline: Instant) -> Option<Arc<BrokerClient>> {
        let mut brokers: Vec<_> = self.known.lock().brokers.values().cloned().collect();
        brokers.sort_by_cached_key(|broker| !broker.is_connected());
        for broker in brokers {
            if broker.connect(&self.options(), deadline).await.is_ok() {
                return Some(broker);
            }
        }
        None
    }

    /// Learns the brokers from the first bootstrap address that answers.
    async fn bootstrap(
        &self,
        deadline: Instant,
    ) -> Result<(Arc<BrokerClient>, DescribeClusterResponse), ClusterError> {
        let mut failure = ClusterError::Unreachable {
            broker: "(none)".to_owned(),
            problem: "no bootstrap address is given".to_owned(),
        };
        let options = self.options();
        for address in &options.bootstrap {
            let seed = Arc::new(BrokerClient::new(address.clone(), None));
            match seed.ask(&options, deadline, &describe_cluster()).await {
                Ok(answer) => {
                    self.learn_brokers(&answer, Some(&seed))?;
                    return Ok((seed, answer));
                }
                // The other addresses would refuse it as well, and may lock the user out.
                Err(error @ ClusterError::Authentication { .. }) => return Err(error),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Takes over the brokers that a cluster names, and keeps connections to addresses that stay.
    fn learn_brokers(
        &self,
        answer: &DescribeClusterResponse,
        seed: Option<&Arc<BrokerClient>>,
    ) -> Result<(), ClusterError> {
        ClusterError::check(answer.error_code, answer.error_message.as_ref())?;
        let mut known = self.known.lock();
        let before = mem::take(&mut known.brokers);
        for broker in &answer.brokers {
            let address = address(&broker.host, broker.port);
            let same = before
                .get(&broker.broker_id.0)
                .or(seed)
                .filter(|same| same.address == address);
            let broker_id = broker.broker_id.0;
            let broker = same
                .cloned()
                .unwrap_or_else(|| Arc::new(BrokerClient::new(address, Some(broker_id))));
            known.brokers.insert(broker_id, broker);
        }
        Ok(())
    }

    /// The broker with this node id.
    pub async fn broker(&self, id: i32, deadline: Instant) -> Result<Arc<BrokerClient>, ClusterError> {
        let known = |routing: &Self| routing.known.lock().brokers.get(&id).cloned();
        if let Some(broker) = known(self) {
            return Ok(broker);
        }
        let answer = self.any(deadline, &describe_cluster()).await?;
        self.learn_brokers(&answer, None)?;
        known(self).ok_or_else(|| ClusterError::Unreachable {
            broker: format!("(broker {id})"),
            problem: "it is not among the live brokers of the cluster".to_owned(),
        })
    }

    /// Asks for each key the broker that `route` names, all brokers at once, and again where something has
    /// moved. `route` takes whether what is known may be out of date.
    pub async fn by_broker<K, V, Route, Routed, Asker, Asked>(
        &self,
        keys: Vec<K>,
        route: Route,
        ask: Asker,
    ) -> Answers<K, V>
    where
        K: Ord + Clone,
        Route: Fn(Vec<K>, bool) -> Routed,
        Routed: Future<Output = Answers<K, i32>>,
        Asker: Fn(Arc<BrokerClient>, Vec<K>) -> Asked,
        Asked: Future<Output = Result<Answers<K, V>, ClusterError>>,
    {
        let deadline = self.deadline();
        // A broker that is gone must not hold up what the others have answered.
        let retry_until = Instant::now() + self.options().deadline / 4;
        let mut answers = Answers::new();
        let mut open = keys;
        let mut pauses = ExponentialBuilder::new()
            .with_min_delay(PAUSE)
            .with_max_times(RETRIES)
            .build();
        let mut is_retry = false;
        loop {
            let mut asked: BTreeMap<i32, Vec<K>> = BTreeMap::new();
            let mut failed = Vec::new();
            for (key, broker) in route(mem::take(&mut open), is_retry).await {
                match broker {
                    Ok(broker) => asked.entry(broker).or_default().push(key),
                    // Reported by a cluster that was just asked, not by a broker that may lag behind.
                    Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                        answers.insert(key, Err(error));
                    }
                    Err(error) => failed.push((key, error)),
                }
            }
            let parts = asked
                .into_iter()
                .map(|(id, keys)| self.ask_broker(id, keys, &ask, deadline));
            for (key, answer) in join_all(parts).await.into_iter().flatten() {
                match answer {
                    Ok(answer) => drop(answers.insert(key, Ok(answer))),
                    Err(error) => failed.push((key, error)),
                }
            }
            for (key, error) in failed {
                if has_moved(&error) {
                    open.push(key.clone());
                }
                answers.insert(key, Err(error));
            }
            match pauses.next() {
                Some(pause) if !open.is_empty() && Instant::now() + pause < retry_until => sleep(pause).await,
                _ => return answers,
            }
            is_retry = true;
        }
    }

    /// The answer of one broker for each key.
    async fn ask_broker<K: Ord + Clone, V, Asked>(
        &self,
        id: i32,
        keys: Vec<K>,
        ask: &impl Fn(Arc<BrokerClient>, Vec<K>) -> Asked,
        deadline: Instant,
    ) -> Answers<K, V>
    where
        Asked: Future<Output = Result<Answers<K, V>, ClusterError>>,
    {
        let mut answered = match self.broker(id, deadline).await {
            Ok(broker) => ask(Arc::clone(&broker), keys.clone())
                .await
                .map(|part| (part, broker)),
            Err(error) => Err(error),
        };
        let answer = |key: K| {
            let answer = match &mut answered {
                Ok((part, broker)) => part
                    .remove(&key)
                    .unwrap_or_else(|| Err(broker.invalid("a request", "a requested entry is missing"))),
                Err(error) => Err(error.clone()),
            };
            (key, answer)
        };
        keys.into_iter().map(answer).collect()
    }

    /// The leader of each partition.
    pub async fn leaders(
        &self,
        partitions: Vec<TopicPartition>,
        refresh: bool,
    ) -> Answers<TopicPartition, i32> {
        let known = |partition: &TopicPartition| self.known.lock().leaders.get(partition).copied();
        if refresh || !partitions.iter().all(|partition| known(partition).is_some()) {
            let topics = partitions
                .iter()
                .map(|partition| Arc::clone(&partition.topic))
                .collect();
            let topics = match self.metadata(Some(&topics)).await {
                Ok(topics) => topics,
                Err(error) => {
                    return partitions
                        .into_iter()
                        .map(|key| (key, Err(error.clone())))
                        .collect();
                }
            };
            let leader = |key: &TopicPartition| match topics.get(&key.topic) {
                Some(Ok(topic)) => topic.partitions.get(&key.partition).map_or_else(
                    || Err(ClusterError::from(ErrorCode::UnknownTopicOrPartition)),
                    |partition| partition.leader.clone(),
                ),
                Some(Err(error)) => Err(error.clone()),
                None => Err(ErrorCode::UnknownTopicOrPartition.into()),
            };
            return partitions
                .into_iter()
                .map(|key| (key.clone(), leader(&key)))
                .collect();
        }
        partitions
            .into_iter()
            .map(|key| {
                let leader = known(&key).ok_or(ErrorCode::LeaderNotAvailable.into());
                (key, leader)
            })
            .collect()
    }

    /// Topics by name, or all; their leaders are remembered.
    pub async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let named = |name: &Arc<str>| MetadataRequestTopic::default().with_name(Some(TopicName(text(name))));
        let request = MetadataRequest::default()
            .with_topics(topics.map(|topics| topics.iter().map(named).collect()))
            .with_allow_auto_topic_creation(false);
        let answer = self.any(self.deadline(), &request).await?;
        let is_all = topics.is_none();
        let topics = TopicMetadata::all(answer);
        let mut known = self.known.lock();
        if is_all {
            // Or deleted topics would stay for ever.
            known.leaders.clear();
        }
        for (name, topic) in &topics {
            for (number, partition) in topic.iter().flat_map(|topic| &topic.partitions) {
                let key = TopicPartition {
                    topic: Arc::clone(name),
                    partition: *number,
                };
                match &partition.leader {
                    Ok(leader) => known.leaders.insert(key, *leader),
                    Err(_) => known.leaders.remove(&key),
                };
            }
        }
        Ok(topics)
    }

    /// The coordinator of each group.
    pub async fn coordinators(&self, groups: Vec<Arc<str>>, refresh: bool) -> Answers<Arc<str>, i32> {
        let (known, unknown): (Vec<_>, Vec<_>) = {
            let known = self.known.lock();
            groups
                .into_iter()
                .map(|group| {
                    (
                        known.coordinators.get(&group).copied().filter(|_| !refresh),
                        group,
                    )
                })
                .partition(|(broker, _)| broker.is_some())
        };
        let mut answers: Answers<_, _> = known
            .into_iter()
            .filter_map(|(broker, group)| Some((group, Ok(broker?))))
            .collect();
        if unknown.is_empty() {
            return answers;
        }
        let keys = unknown.iter().map(|(_, group)| text(group)).collect();
        let request = FindCoordinatorRequest::default().with_coordinator_keys(keys);
        let found = self.any(self.deadline(), &request).await;
        let mut remembered = self.known.lock();
        for (_, group) in unknown {
            let coordinator = match &found {
                Err(error) => Err(error.clone()),
                Ok(found) => match found.coordinators.iter().find(|found| *found.key == *group) {
                    None => Err(ErrorCode::CoordinatorNotAvailable.into()),
                    Some(found) => ClusterError::check(found.error_code, found.error_message.as_ref())
                        .map(|()| found.node_id.0),
                },
            };
            if let Ok(broker) = coordinator {
                remembered.coordinators.insert(Arc::clone(&group), broker);
            }
            answers.insert(group, coordinator);
        }
        answers
    }

    /// These groups, and no others, have `broker` as their coordinator.
    pub fn learn_coordinator(&self, broker: i32, groups: impl Iterator<Item = Arc<str>>) {
        let mut known = self.known.lock();
        known.coordinators.retain(|_, coordinator| *coordinator != broker);
        known.coordinators.extend(groups.map(|group| (group, broker)));
    }
}

/// The request that names the brokers and the rights on the cluster.
fn describe_cluster() -> DescribeClusterRequest {
    DescribeClusterRequest::default()
        .with_include_cluster_authorized_operations(true)
        .with_endpoint_type(1)
}

/// Text as the protocol crate holds it.
pub(super) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn address(host: &str, port: i32) -> String {
    match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

/// Whether another broker, or the same one a moment later, may answer.
fn has_moved(error: &ClusterError) -> bool {
    match error {
        ClusterError::Unreachable { .. } => true,
        error => matches!(
            error.code(),
            Some(
                ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::LeaderNotAvailable
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::ReplicaNotAvailable
                    | ErrorCode::OffsetNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::NotCoordinator
            )
        ),
    }
}
