//! Groups as the engine has them: the coordinator itself, with every record durable at once. Readers of the
//! topic come from it, so a reader that it forgets is one that the guard does not ask.
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, GroupId, OffsetCommitRequest};
use tidemark_broker::apis::{text, topic_name};
use tidemark_broker::group_coordinator::{ClientIdentity, RequestContext};
use tidemark_broker::groups::consumer::ConsumerHeartbeat;
use tidemark_broker::groups::record::{
    CommittedOffset, CoordinatorRecord, FormerPosition, GroupSnapshot, Interest, PositionKey,
};
use tidemark_broker::groups::step::{CoordinatorStep, Now};
use tidemark_broker::groups::topics::TopicImage;
use tidemark_broker::groups::{Coordinator, GroupConfig};
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::Reader;
use uuid::Uuid;

/// How long commits last, ms.
pub const RETENTION: i64 = 600;
const TOPIC: &str = "t";

/// What the engine's store holds of groups.
#[derive(Debug, Default)]
struct Kept {
    commits: BTreeMap<PositionKey, CommittedOffset>,
    former: BTreeMap<PositionKey, FormerPosition>,
    interests: BTreeMap<(Arc<str>, Arc<str>), Interest>,
    groups: BTreeMap<Arc<str>, GroupSnapshot>,
}

impl Kept {
    fn keep(&mut self, record: CoordinatorRecord) {
        match record {
            CoordinatorRecord::Commit { key, value } => _ = self.commits.insert(key, value),
            CoordinatorRecord::RemoveCommit { key, former } => {
                self.commits.remove(&key);
                self.former.extend(former.map(|former| (key, former)));
            }
            CoordinatorRecord::RemoveFormer { key } => _ = self.former.remove(&key),
            CoordinatorRecord::Interest {
                group,
                topic,
                interest,
            } => {
                self.interests.remove(&(Arc::clone(&group), Arc::clone(&topic)));
                self.interests
                    .extend(interest.map(|interest| ((group, topic), interest)));
            }
            CoordinatorRecord::Group { group, snapshot } => _ = self.groups.insert(group, snapshot),
            CoordinatorRecord::RemoveGroup { group, remove_former } => {
                self.groups.remove(&group);
                self.commits.retain(|key, _| key.group != group);
                self.interests.retain(|(own, _), _| *own != group);
                self.former.retain(|key, _| !remove_former || key.group != group);
            }
        }
    }
}

#[derive(Debug)]
pub struct Groups {
    coordinator: Coordinator,
    kept: Kept,
    topic: TopicImage,
    /// Epoch of each group's only member, which is called like the group.
    members: HashMap<String, i32>,
}

fn config() -> GroupConfig {
    GroupConfig {
        offsets_retention_ms: RETENTION,
        // No member here sends heartbeats.
        consumer_session_timeout_ms: i64::MAX / 2,
        ..GroupConfig::default()
    }
}

fn at(now: i64) -> Now {
    Now {
        monotonic_ms: 0,
        wall_ms: now,
    }
}

fn context(version: i16) -> RequestContext {
    let client = ClientIdentity {
        id: "client".into(),
        host: "/192.0.2.1".into(),
        connection: 1,
        principal: tidemark_net::principal::Principal::anonymous(),
    };
    RequestContext {
        permissions: Default::default(),
        version,
        client: Arc::new(client),
    }
}

impl Groups {
    pub fn shared(partitions: usize) -> Rc<RefCell<Self>> {
        let topic = TopicImage {
            name: TOPIC.into(),
            id: Uuid::from_u128(1),
            partitions: i32::try_from(partitions).unwrap(),
        };
        let mut coordinator = Coordinator::new(config());
        coordinator.set_topic(topic.clone());
        Rc::new(RefCell::new(Self {
            coordinator,
            kept: Kept::default(),
            topic,
            members: HashMap::new(),
        }))
    }

    fn step<T>(&mut self, now: i64, run: impl FnOnce(&mut Coordinator, &mut CoordinatorStep) -> T) -> T {
        let mut step = CoordinatorStep::at(at(now));
        let result = run(&mut self.coordinator, &mut step);
        self.coordinator.written(&step.records, true);
        let records = step.records.into_iter();
        records.for_each(|record| self.kept.keep(record));
        result
    }

    fn beat(&mut self, group: &str, epoch: i32, now: i64) -> i32 {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_member_id(text(group))
            .with_member_epoch(epoch)
            .with_rebalance_timeout_ms(60_000)
            .with_subscribed_topic_names(Some(vec![topic_name(TOPIC)]))
            .with_topic_partitions(Some(Vec::new()));
        let heartbeat = ConsumerHeartbeat {
            context: context(1),
            request,
            new_id: String::new(),
        };
        let response = self.step(now, |groups, step| {
            groups.consumer_group_heartbeat(&heartbeat, step)
        });
        response.unwrap().member_epoch
    }

    pub fn join(&mut self, group: &str, now: i64) {
        let epoch = self.beat(group, 0, now);
        self.members.insert(group.to_owned(), epoch);
    }

    pub fn leave(&mut self, group: &str, now: i64) {
        if self.members.remove(group).is_some() {
            self.beat(group, -1, now);
        }
    }

    /// A commit of the group's member, or without a member id where it has none.
    pub fn commit(&mut self, group: &str, partition: usize, offset: i64, now: i64) {
        let member = self.members.get(group);
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(i32::try_from(partition).unwrap())
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(TOPIC))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id_or_member_epoch(member.copied().unwrap_or(-1))
            .with_member_id(text(member.map_or("", |_| group)))
            .with_retention_time_ms(1)
            .with_topics(vec![topic]);
        let response = self.step(now, |groups, step| {
            groups.commit_offsets(&context(9), request, step)
        });
        assert_eq!(
            response.topics[0].partitions[0].error_code, 0,
            "a commit of {group}"
        );
    }

    /// Compares every commit with the ends of the logs.
    pub fn mark_beyond_end(&mut self, log_ends: &[i64]) {
        self.step(0, |groups, step| {
            let log_end =
                |_: &str, partition: i32| log_ends.get(usize::try_from(partition).unwrap()).copied();
            groups.mark_beyond_end(log_end, step);
        });
    }

    pub fn expire(&mut self, required: &[String], now: i64) {
        let required: HashSet<_> = required
            .iter()
            .map(|group| (TOPIC.to_owned(), group.clone()))
            .collect();
        self.step(now, |groups, step| groups.expire(&required, step));
    }

    pub fn grow(&mut self) {
        self.topic.partitions += 1;
        self.coordinator.set_topic(self.topic.clone());
    }

    /// The topic is deleted and recreated.
    pub fn recreate(&mut self, now: i64) {
        self.step(now, |groups, step| groups.remove_topic(TOPIC, step));
        self.topic.id = Uuid::from_u128(self.topic.id.as_u128() + 1);
        self.coordinator.set_topic(self.topic.clone());
    }

    /// A start with what was kept.
    pub fn restart(&mut self, now: i64) {
        self.coordinator = Coordinator::new(config());
        self.coordinator.set_topic(self.topic.clone());
        for (key, value) in &self.kept.commits {
            self.coordinator.load_commit(key, value.clone(), at(now));
        }
        for (key, former) in &self.kept.former {
            self.coordinator.load_former(key, former.clone());
        }
        for ((group, topic), interest) in &self.kept.interests {
            self.coordinator
                .load_interest(group, TopicRef(topic), interest.clone(), at(now));
        }
        for (group, snapshot) in &self.kept.groups {
            self.coordinator.load_group(group, snapshot.clone(), at(now));
        }
    }

    pub fn readers(&self) -> Vec<Reader> {
        let groups = self.coordinator.readers_of(TOPIC);
        let readers = groups
            .iter()
            .map(|group| group.reader(self.topic.id, self.topic.partitions));
        readers.collect()
    }
}
