//! The way from one process to the simulated brokers. Like the real client it keeps to one broker for metadata,
//! and sends the rest where that one has named the leader.
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_kafka_client::{
    Answers, Cache, ClusterClient, ClusterDescription, ClusterError, Commits, Coordinators, FetchedBatches,
    GroupDescription, GroupListing, GroupMember, GroupType, ListedOffset, Loaded, OffsetAt, Positions,
    ReplicaOnDisk, Setting, ShareProgress, TopicMetadata, TopicPartition,
};
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::answers;
use crate::cluster::{
    COORDINATORS, ORDERS, Partition, TOPICS, Term, coordinator_of, partitions, topic_named,
};
use crate::expiry::Membership;
use crate::hidden::{SHARE_GROUP, SYNCS_TOPIC};
use crate::log::{Log, RECORD_BYTES};
use crate::world::{Shared, World};
use crate::writes::Write;

#[derive(Debug)]
pub struct SimulatedClient {
    world: Shared,
    process: usize,
    cache: Cache,
    loaded: Loaded,
    names: [Arc<str>; TOPICS.len()],
    /// The broker that has last listed the groups of each partition of `__consumer_offsets`.
    listed_by: Mutex<[Option<i32>; COORDINATORS]>,
    /// The term of each partition, by the last metadata that had its topic.
    terms: Mutex<BTreeMap<Partition, Term>>,
    /// When a quota has last held up a fetch.
    throttled_at: Mutex<Option<Instant>>,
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
            cache: Cache::default(),
            loaded: Loaded::default(),
            names: TOPICS.map(Arc::from),
            listed_by: Mutex::default(),
            terms: Mutex::default(),
            throttled_at: Mutex::default(),
        }
    }

    fn key(&self, partition: Partition) -> TopicPartition {
        TopicPartition {
            topic: Arc::clone(&self.names[partition.topic]),
            partition: partition.number as i32,
        }
    }
}

impl ClusterClient for SimulatedClient {
    fn cache(&self) -> Option<&Cache> {
        Some(&self.cache)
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
            answers::metadata(world, broker, topics)
        })
        .await
    }

    async fn metadata_at(
        &self,
        broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        self.read(broker, |world| answers::metadata(world, broker, Some(topics)))
            .await
    }

    async fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Answers<TopicPartition, Option<ListedOffset>> {
        if let Some(key) = partitions.keys().find(|key| *key.topic == *REGISTER_TOPIC) {
            let start = self
                .at_register(|_| answers::offset(&Log::default(), OffsetAt::Earliest))
                .await;
            return Answers::from([(key.clone(), start)]);
        }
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
        let is_supported = self.world.lock().cluster.has_epoch_ends;
        self.by_leader(epochs.keys(), |key, log, _| match is_supported {
            true => Ok(Some(answers::epoch_end(log, epochs[key]))),
            false => Err(ErrorCode::UnsupportedVersion.into()),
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
        let throttle = self.world.lock().cluster.fetch_throttle;
        if let Some(throttle) = throttle {
            *self.throttled_at.lock() = Some(Instant::now());
            self.world.lock().keep_waiting(self.process, throttle);
            sleep(throttle).await;
        }
        if *partition.topic == *REGISTER_TOPIC {
            let fetched = self.at_register(|world| world.register.fetch(offset)).await?;
            self.world.lock().processes[self.process].lacks_register = false;
            return Ok(fetched);
        }
        let one = std::iter::once(partition);
        let mut fetched = self
            .by_leader(one, |_, log, leader| answers::batches(log, leader, offset))
            .await;
        fetched.remove(partition).unwrap()
    }

    async fn produce(&self, _: &TopicPartition, batch: &[u8]) -> Result<(), ClusterError> {
        self.at_register(|_| ()).await?;
        self.world.lock().register.append(batch);
        Ok(())
    }

    fn fetch_quota(&self) -> Option<ClusterError> {
        let is_recent = self
            .throttled_at
            .lock()
            .is_some_and(|at| at.elapsed().as_secs() < 60);
        is_recent.then(|| ErrorCode::ThrottlingQuotaExceeded.into())
    }

    async fn log_directories(
        &self,
        broker: i32,
        topics_wanted: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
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
            let of_offsets = ReplicaOnDisk {
                partition: TopicPartition {
                    topic: answers::OFFSETS_TOPIC.into(),
                    partition: 0,
                },
                bytes: 0,
                future: false,
            };
            let replicas = replicas.chain(topics_wanted.is_none().then_some(of_offsets));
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
                    kind: Some(match world.membership {
                        Membership::Consumer => GroupType::Consumer,
                        Membership::Classic | Membership::None => GroupType::Classic,
                    }),
                    state: "Empty".to_owned(),
                    subscribes: world.groups_subscribe(),
                }));
                if world.share_progress().is_some() && number == coordinator_of(SHARE_GROUP) {
                    listed.push(GroupListing {
                        id: SHARE_GROUP.into(),
                        kind: Some(GroupType::Share),
                        state: "Empty".to_owned(),
                        subscribes: true,
                    });
                }
                if let Some(group) = world
                    .cluster
                    .tailed_by
                    .filter(|group| number == coordinator_of(group))
                {
                    listed.push(GroupListing {
                        id: group.into(),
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

    async fn load_groups(&self, coordinators: &Coordinators) -> Result<(), ClusterError> {
        let read_stable = |groups: BTreeMap<Arc<str>, i32>| async move {
            let mut answers = Answers::new();
            for (group, number) in groups {
                let (broker, _) = coordinators[&number];
                answers.insert(group, self.read_stable(broker, number as usize).await);
            }
            answers
        };
        self.loaded.pass(coordinators, read_stable).await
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

    async fn stable_commits(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits> {
        let mut refusals = Answers::new();
        for group in groups {
            let number = coordinator_of(group);
            if let Err(error) = self.read_stable(self.coordinator(number), number).await {
                refusals.insert(Arc::clone(group), Err(error));
            }
        }
        self.commits(groups).await.into_iter().chain(refusals).collect()
    }

    async fn committed_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        let commits = self.commits(groups).await.into_iter();
        commits
            .map(|(group, commits)| (group, commits.map(|commits| commits.positions)))
            .collect()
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
        if new.name == REGISTER_TOPIC {
            self.read(self.connected(true), |_| ()).await?;
            let existed = std::mem::replace(&mut self.world.lock().register.exists, true);
            return if existed {
                Err(ErrorCode::TopicAlreadyExists.into())
            } else {
                Ok(Uuid::from_u128(3))
            };
        }
        let (topic, config) = (topic_named(&new.name).unwrap(), new.config.iter().cloned());
        let overrides = config.filter_map(|(key, value)| Some((key, value?))).collect();
        // A broker takes its default, `num.partitions`, for a request without a number.
        let partitions = new.partitions.unwrap_or(1) as usize;
        self.write(self.connected(true), topic, Write::Create(overrides, partitions))
            .await?;
        let world = self.world.lock();
        Ok(world.cluster.image.topics[topic]
            .as_ref()
            .map_or(Uuid::nil(), |created| created.id))
    }

    async fn create_partitions(&self, name: &str, _: i32) -> Result<(), ClusterError> {
        self.read(self.connected(true), |_| ()).await?;
        let is_added = self.world.lock().add_partition(topic_named(name).unwrap());
        is_added.then_some(()).ok_or(ErrorCode::InvalidPartitions.into())
    }

    async fn delete_topic(&self, id: Uuid) -> Result<(), ClusterError> {
        // The lower half of an id is the number of its topic.
        let topic = id.as_u64_pair().1 as usize;
        self.write(self.connected(true), topic, Write::DeleteTopic(id))
            .await
    }

    async fn delete_records_at(
        &self,
        leader: i32,
        below: &BTreeMap<TopicPartition, i64>,
    ) -> Answers<TopicPartition, ()> {
        let requests = below.iter().map(|(key, offset)| async move {
            let Partition { topic, number } = partition(key);
            let deleted = self.write(leader, topic, Write::DeleteRecords(number, *offset));
            (key.clone(), deleted.await)
        });
        futures::future::join_all(requests).await.into_iter().collect()
    }
}
