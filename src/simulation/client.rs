//! The way from one process to the simulated brokers. Like the real client it keeps to one broker for metadata,
//! and sends the rest where that one has named the leader.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_kafka::LogMemory;
use tidemark_kafka::client::{
    Answers, ClusterClient, ClusterDescription, ClusterError, Commits, Coordinators, FetchedBatches,
    GroupDescription, GroupListing, GroupMember, GroupType, ListedOffset, Loaded, OffsetAt, Positions,
    ReplicaOnDisk, Setting, ShareProgress, TopicMetadata, TopicPartition, check_deadline,
};
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::answers;
use crate::cluster::{
    COORDINATORS, Health, ORDERS, Partition, TAIL, TOPICS, Term, coordinator_of, partitions, topic_named,
};
use crate::faults::Fault;
use crate::hidden::{SHARE_GROUP, SYNCS_TOPIC};
use crate::log::{Log, RECORD_BYTES};
use crate::world::{Shared, World};
use crate::writes::{Write, arrive};

/// The deadline of a request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a stable read waits for the followers.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct SimulatedClient {
    world: Shared,
    process: usize,
    memory: LogMemory,
    loaded: Loaded,
    names: [Arc<str>; TOPICS.len()],
    /// The broker that has last listed the groups of each partition of `__consumer_offsets`.
    listed_by: Mutex<[Option<i32>; COORDINATORS]>,
    /// The term of each partition, by the last metadata that had its topic.
    terms: Mutex<BTreeMap<Partition, Term>>,
}

fn timed_out(broker: i32) -> ClusterError {
    ClusterError::TimedOut {
        broker: format!("broker-{broker}"),
        api: "a request",
        after_ms: TIMEOUT.as_millis() as u64,
    }
}

/// The syncs of the mirror are with the leader of `orders`.
fn partition(key: &TopicPartition) -> Partition {
    Partition {
        topic: topic_named(&key.topic).unwrap_or(ORDERS),
        number: key.partition as usize,
    }
}

impl SimulatedClient {
    pub(crate) fn new(world: Shared, process: usize) -> Self {
        Self {
            world,
            process,
            memory: LogMemory::default(),
            loaded: Loaded::default(),
            names: TOPICS.map(Arc::from),
            listed_by: Mutex::default(),
            terms: Mutex::default(),
        }
    }

    fn key(&self, partition: Partition) -> TopicPartition {
        TopicPartition {
            topic: Arc::clone(&self.names[partition.topic]),
            partition: partition.number as i32,
        }
    }

    /// The broker that is asked whatever any broker knows. One that is down is left at once, one that is
    /// frozen only by the description with which a poll begins.
    fn connected(&self, leaves_frozen: bool) -> i32 {
        let world = &mut *self.world.lock();
        let id = &mut world.processes[self.process].connected;
        loop {
            match world.cluster.broker(*id).health {
                Health::Down => {}
                Health::Frozen if leaves_frozen => {}
                _ => return *id,
            }
            *id = *id % 3 + 1;
        }
    }

    /// Waits until a request can be handed to a broker, and returns what is to happen to it.
    async fn connect(&self, broker: i32, is_write: bool) -> Result<Option<Fault>, ClusterError> {
        let deadline = Instant::now() + TIMEOUT;
        let (fault, delay_ms) = {
            let mut world = self.world.lock();
            let fault = world.network.begin(is_write);
            if let Some(fault) = fault {
                let time = match fault {
                    Fault::Refused => Duration::from_millis(5),
                    Fault::SlowConnection(delay) | Fault::Late(delay) => delay + Duration::from_millis(5),
                    Fault::Lost | Fault::ResponseLost => TIMEOUT + Duration::from_secs(1),
                };
                world.cluster.unsettle(time.as_millis() as i64);
                world.note(format_args!(
                    "a request of process {} meets {fault:?}",
                    self.process
                ));
                if !is_write {
                    world.processes[self.process].spoiled_read_ms = world.now_ms();
                }
            }
            (fault, 1 + world.random.below(4))
        };
        sleep(match fault {
            Some(Fault::SlowConnection(delay)) => delay,
            _ => Duration::from_millis(delay_ms),
        })
        .await;
        loop {
            let health = self.world.lock().cluster.broker(broker).health;
            match (health, fault) {
                (Health::Down, _) => {
                    return Err(ClusterError::Unreachable {
                        broker: format!("broker-{broker}"),
                        problem: "connection refused".to_owned(),
                    });
                }
                (Health::Frozen, _) | (_, Some(Fault::Lost)) if Instant::now() >= deadline => {
                    return Err(timed_out(broker));
                }
                (Health::Frozen, _) | (_, Some(Fault::Lost)) => sleep(Duration::from_secs(1)).await,
                (_, Some(Fault::Refused)) => return Err(ErrorCode::BrokerNotAvailable.into()),
                _ => return Ok(fault),
            }
        }
    }

    async fn read<T>(&self, broker: i32, answer: impl FnOnce(&World) -> T) -> Result<T, ClusterError> {
        let fault = self.connect(broker, false).await?;
        let answer = answer(&self.world.lock());
        match fault {
            Some(Fault::ResponseLost) => sleep(TIMEOUT).await,
            Some(Fault::Late(delay)) => sleep(delay.min(TIMEOUT)).await,
            _ => {}
        }
        match fault {
            Some(Fault::ResponseLost) => Err(timed_out(broker)),
            Some(Fault::Late(delay)) if delay >= TIMEOUT => Err(timed_out(broker)),
            _ => Ok(answer),
        }
    }

    async fn write(&self, broker: i32, topic: usize, write: Write) -> Result<(), ClusterError> {
        let terms = self.world.lock().hand_over(self.process, topic, &write);
        let fault = self.connect(broker, true).await?;
        check_deadline()?;
        let in_flight = self.world.lock().send(self.process, topic, terms, write);
        let delay = match fault {
            Some(Fault::Late(delay)) => delay,
            _ => Duration::ZERO,
        };
        let world = Arc::clone(&self.world);
        let arrival = tokio::spawn(async move {
            sleep(delay).await;
            arrive(&world, broker, in_flight, delay < TIMEOUT)
        });
        if fault == Some(Fault::ResponseLost) || delay >= TIMEOUT {
            sleep(TIMEOUT).await;
            return Err(timed_out(broker));
        }
        arrival.await.unwrap()
    }

    fn term(&self, partition: Partition) -> Result<Term, ClusterError> {
        let (connected, world) = (self.connected(false), self.world.lock());
        let topic = world.cluster.broker(connected).image.topics[partition.topic].as_ref();
        let term = topic.and_then(|topic| topic.terms.get(partition.number));
        Ok(*term.ok_or(ErrorCode::UnknownTopicOrPartition)?)
    }

    /// As the real client, it looks for the leader again only if the one that it knows does not answer as such.
    fn known_term(&self, partition: Partition) -> Result<Term, ClusterError> {
        let known = self.terms.lock().get(&partition).copied();
        let answers = |term: &Term| {
            let cluster = &self.world.lock().cluster;
            cluster.broker(term.leader).health != Health::Down && cluster.log_in(*term, partition).is_ok()
        };
        known.filter(answers).map_or_else(|| self.term(partition), Ok)
    }

    /// Asks the leader of each partition, with one request for each leader.
    async fn by_leader<'a, V>(
        &self,
        keys: impl Iterator<Item = &'a TopicPartition>,
        answer: impl Fn(&TopicPartition, &Log, i32) -> Result<V, ClusterError>,
    ) -> Answers<TopicPartition, V> {
        let (mut answers, mut led) = (Answers::new(), BTreeMap::<i32, Vec<_>>::new());
        for key in keys {
            match self.known_term(partition(key)) {
                Ok(term) => led.entry(term.leader).or_default().push((key, term)),
                Err(error) => _ = answers.insert(key.clone(), Err(error)),
            }
        }
        for (leader, keys) in led {
            let at_leader = |world: &World| {
                let log = |key, term| world.cluster.log_in(term, partition(key));
                Vec::from_iter(
                    keys.iter()
                        .map(|&(key, term)| answer(key, log(key, term)?, leader)),
                )
            };
            let found = self.read(leader, at_leader).await;
            let names = keys.iter().map(|(key, _)| (*key).clone());
            match found {
                Ok(found) => answers.extend(names.zip(found)),
                Err(error) => answers.extend(names.map(|key| (key, Err(error.clone())))),
            }
        }
        answers
    }

    /// An `OffsetFetch` with `require_stable`, which waits a while for the followers of a new coordinator.
    async fn read_stable(&self, broker: i32, number: usize) -> Result<(), ClusterError> {
        let is_stale = |world: &World| {
            world
                .cluster
                .groups_at(broker, number)
                .ok_or(ErrorCode::NotCoordinator)?;
            Ok::<_, ClusterError>(world.cluster.has_stable_reads && world.cluster.is_stale(broker, number))
        };
        if self.read(broker, is_stale).await?? {
            sleep(BARRIER_TIMEOUT).await;
            if is_stale(&self.world.lock())? {
                return Err(ErrorCode::CoordinatorNotAvailable.into());
            }
        }
        Ok(())
    }

    /// The commits of those of `groups` that are in one partition of `__consumer_offsets`.
    async fn commits_in(&self, number: usize, groups: &[&Arc<str>]) -> Result<Vec<Commits>, ClusterError> {
        let (connected, listed_by) = (self.connected(false), self.listed_by.lock()[number]);
        let named = self.world.lock().cluster.broker(connected).image.coordinators[number];
        let broker = listed_by.unwrap_or(named.leader);
        let at_coordinator = |world: &World| {
            let all = world.cluster.groups_at(broker, number);
            let all = all.ok_or(ErrorCode::NotCoordinator)?;
            let of_group = |group: &&Arc<str>| {
                let mut commits = Commits::default();
                for (partition, commit) in all.get(*group).into_iter().flatten() {
                    commits
                        .positions
                        .insert(self.key(*partition), Ok(Some(commit.offset)));
                    commits
                        .leader_epochs
                        .extend(commit.epoch.map(|epoch| (self.key(*partition), epoch)));
                }
                commits
            };
            Ok(groups.iter().map(of_group).collect())
        };
        self.read(broker, at_coordinator).await?
    }
}

impl ClusterClient for SimulatedClient {
    fn memory(&self) -> Option<&LogMemory> {
        Some(&self.memory)
    }

    async fn describe_cluster(&self) -> Result<ClusterDescription, ClusterError> {
        let broker = self.connected(true);
        self.read(broker, |world| {
            answers::description(&world.cluster.broker(broker).image)
        })
        .await
    }

    async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let broker = self.connected(false);
        self.read(broker, |world| {
            let image = &world.cluster.broker(broker).image;
            let asked =
                (0..TOPICS.len()).filter(|topic| topics.is_none_or(|all| all.contains(TOPICS[*topic])));
            let terms = asked
                .flat_map(partitions)
                .filter_map(|one| Some((one, image.term(one)?.1)));
            self.terms.lock().extend(terms);
            answers::metadata(image, world.has_syncs(), topics)
        })
        .await
    }

    async fn metadata_at(
        &self,
        broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        self.read(broker, |world| {
            answers::metadata(
                &world.cluster.broker(broker).image,
                world.has_syncs(),
                Some(topics),
            )
        })
        .await
    }

    async fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Answers<TopicPartition, Option<ListedOffset>> {
        self.by_leader(partitions.keys(), |key, log, _| {
            // Only the start of the syncs is asked for.
            let log = if *key.topic == *SYNCS_TOPIC {
                &Log::default()
            } else {
                log
            };
            Ok(answers::offset(log, partitions[key]))
        })
        .await
    }

    async fn last_stable_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Answers<TopicPartition, i64> {
        self.by_leader(partitions.iter(), |_, log, _| Ok(log.end())).await
    }

    async fn epoch_ends(
        &self,
        epochs: &BTreeMap<TopicPartition, i32>,
    ) -> Answers<TopicPartition, Option<i64>> {
        self.by_leader(epochs.keys(), |key, log, _| {
            Ok(Some(answers::epoch_end(log, epochs[key])))
        })
        .await
    }

    async fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        _: i32,
    ) -> Result<FetchedBatches, ClusterError> {
        if *partition.topic == *SYNCS_TOPIC {
            return self
                .read(self.connected(false), |world| world.syncs_from(offset))
                .await;
        }
        let one = std::iter::once(partition);
        let mut fetched = self
            .by_leader(one, |_, log, leader| answers::batches(log, leader, offset))
            .await;
        fetched.remove(partition).unwrap()
    }

    async fn log_directories(
        &self,
        broker: i32,
        _: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        self.read(broker, |world| {
            let topics = (0..TOPICS.len()).filter(|topic| world.cluster.image.topics[*topic].is_some());
            let replicas = topics.flat_map(partitions).map(|partition| {
                let log = world.cluster.log(partition);
                ReplicaOnDisk {
                    partition: self.key(partition),
                    bytes: (log.end() - log.on_disk_from) * RECORD_BYTES,
                    future: false,
                }
            });
            Answers::from([("/logs".to_owned(), Ok(replicas.collect()))])
        })
        .await
    }

    async fn settings(
        &self,
        broker: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError> {
        self.read(broker, |world| {
            let of = |resource| answers::settings(&world.cluster.broker(broker).image, resource, keys);
            resources.iter().map(of).collect()
        })
        .await
    }

    async fn list_groups(&self, broker: i32) -> Result<Vec<GroupListing>, ClusterError> {
        self.read(broker, |world| {
            let mut listed = Vec::new();
            for number in 0..COORDINATORS {
                let Some(groups) = world.cluster.groups_at(broker, number) else {
                    continue;
                };
                self.listed_by.lock()[number] = Some(broker);
                listed.extend(groups.keys().map(|id| GroupListing {
                    id: Arc::clone(id),
                    kind: Some(GroupType::Classic),
                    state: "Empty".to_owned(),
                    subscribes: false,
                }));
                if world.share_progress().is_some() && number == coordinator_of(SHARE_GROUP) {
                    listed.push(GroupListing {
                        id: SHARE_GROUP.into(),
                        kind: Some(GroupType::Share),
                        state: "Empty".to_owned(),
                        subscribes: true,
                    });
                }
                if world.cluster.is_tailed && number == coordinator_of(TAIL) {
                    listed.push(GroupListing {
                        id: TAIL.into(),
                        kind: Some(GroupType::Classic),
                        state: "Stable".to_owned(),
                        subscribes: true,
                    });
                }
            }
            listed
        })
        .await
    }

    fn has_stable_reads(&self) -> bool {
        self.world.lock().cluster.has_stable_reads
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.loaded.are(coordinators)
    }

    async fn load_groups(
        &self,
        coordinators: &Coordinators,
        listed: &[(i32, GroupListing)],
    ) -> Result<bool, ClusterError> {
        let read_stable = |groups: BTreeMap<Arc<str>, i32>| async move {
            let mut answers = Answers::new();
            for (group, number) in groups {
                let (broker, _) = coordinators[&number];
                answers.insert(group, self.read_stable(broker, number as usize).await);
            }
            answers
        };
        self.loaded.pass(coordinators, listed, read_stable).await
    }

    async fn describe_groups(
        &self,
        groups: &BTreeMap<Arc<str>, GroupType>,
    ) -> Answers<Arc<str>, GroupDescription> {
        let tailing = GroupDescription {
            changelogs: BTreeSet::new(),
            state: "Stable".to_owned(),
            members: vec![GroupMember {
                client_id: "console-consumer".to_owned(),
                host: "127.0.0.1".to_owned(),
                assigned: partitions(ORDERS).map(|partition| self.key(partition)).into(),
            }],
        };
        groups
            .keys()
            .map(|id| (Arc::clone(id), Ok(tailing.clone())))
            .collect()
    }

    async fn commits(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits> {
        let mut answers = Answers::new();
        for number in 0..COORDINATORS {
            let here: Vec<_> = groups.iter().filter(|id| coordinator_of(id) == number).collect();
            if here.is_empty() {
                continue;
            }
            let names = here.iter().map(|id| Arc::clone(id));
            match self.commits_in(number, &here).await {
                Ok(commits) => answers.extend(names.zip(commits.into_iter().map(Ok))),
                Err(error) => answers.extend(names.map(|id| (id, Err(error.clone())))),
            }
        }
        answers
    }

    async fn committed_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        let commits = self.commits(groups).await.into_iter();
        commits
            .map(|(group, commits)| (group, commits.map(|commits| commits.positions)))
            .collect()
    }

    async fn share_group_offsets(&self, _: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        Answers::new()
    }

    async fn share_group_progress(&self, _: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, ShareProgress> {
        let progress = self.read(self.connected(false), World::share_progress).await;
        Answers::from([(SHARE_GROUP.into(), progress.map(Option::unwrap_or_default))])
    }

    async fn alter_topic(
        &self,
        name: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> Result<(), ClusterError> {
        let (broker, topic) = (self.connected(false), topic_named(name).unwrap());
        if !validate_only {
            return self.write(broker, topic, Write::Alter(edits.to_vec())).await;
        }
        self.read(broker, |_| ()).await?;
        let mut world = self.world.lock();
        world.processes[self.process].topics[topic].validated = Some((world.now_ms(), edits.to_vec()));
        Ok(())
    }

    /// The real client sends all in one request.
    #[allow(clippy::disallowed_methods, reason = "it passes a call on")]
    async fn alter_topics(
        &self,
        edits: &BTreeMap<Arc<str>, Vec<ConfigEdit>>,
        validate_only: bool,
    ) -> Answers<Arc<str>, ()> {
        let requests = edits.iter().map(|(topic, edits)| async move {
            (
                Arc::clone(topic),
                self.alter_topic(topic, edits, validate_only).await,
            )
        });
        futures::future::join_all(requests).await.into_iter().collect()
    }

    async fn create_topic(&self, new: &NewTopic, _: Option<i16>) -> Result<Uuid, ClusterError> {
        let (topic, config) = (topic_named(&new.name).unwrap(), new.config.iter().cloned());
        let overrides = config.filter_map(|(key, value)| Some((key, value?))).collect();
        self.write(self.connected(true), topic, Write::Create(overrides))
            .await?;
        let world = self.world.lock();
        Ok(world.cluster.image.topics[topic]
            .as_ref()
            .map_or(Uuid::nil(), |created| created.id))
    }

    async fn create_partitions(&self, _: &str, _: i32) -> Result<(), ClusterError> {
        Err(ErrorCode::InvalidPartitions.into())
    }

    async fn delete_topic(&self, id: Uuid) -> Result<(), ClusterError> {
        // The lower half of an id is the number of its topic.
        let topic = id.as_u64_pair().1 as usize;
        self.write(self.connected(true), topic, Write::DeleteTopic(id))
            .await
    }

    async fn delete_records(&self, below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()> {
        let requests = below.iter().map(|(key, offset)| async move {
            let Partition { topic, number } = partition(key);
            let deleted = match self.term(partition(key)) {
                Ok(Term { leader, .. }) => {
                    self.write(leader, topic, Write::DeleteRecords(number, *offset))
                        .await
                }
                Err(error) => Err(error),
            };
            (key.clone(), deleted)
        });
        futures::future::join_all(requests).await.into_iter().collect()
    }
}
