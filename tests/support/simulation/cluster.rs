//! Three brokers with some topics. The controller has the truth, and each broker answers from a view of its own.
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::settings::Overrides;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;
use uuid::Uuid;

use crate::log::{Limits, Log};

/// A topic goes by its place in this list.
pub const TOPICS: [&str; 3] = ["orders", "payments", "clicks"];
/// The topic of a scene that needs only one.
pub const ORDERS: usize = 0;
/// The group of somebody who tails `orders`: it has a member, and commits nothing.
pub const TAIL: &str = "console-consumer-1";
/// The partitions of a topic, unless it begins with one.
pub const PARTITIONS: usize = 2;
/// The groups of a history. They have different coordinators.
pub const GROUPS: [&str; 2] = ["billing", "audit"];
pub const BROKERS: [i32; 3] = [1, 2, 3];
/// The partitions of `__consumer_offsets`.
pub const COORDINATORS: usize = 2;
pub const OFFSETS_RETENTION_MS: i64 = 60_000;
/// The wall time at which every history begins.
pub const BEGIN_MS: i64 = 1_800_000_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition {
    pub topic: usize,
    pub number: usize,
}

/// One leader of a partition, from one election to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Term {
    pub leader: i32,
    pub epoch: i32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicImage {
    pub id: Uuid,
    /// One for each partition that it has.
    pub terms: Vec<Term>,
    pub overrides: Overrides,
}

/// The metadata of the cluster, as the controller has it or as a broker has last heard it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    pub topics: [Option<TopicImage>; TOPICS.len()],
    pub coordinators: [Term; COORDINATORS],
    pub fenced: BTreeSet<i32>,
    pub defaults: Limits,
}

#[derive(Debug, Clone, Copy)]
pub struct Commit {
    pub offset: i64,
    /// A tool that resets a group commits none.
    pub epoch: Option<i32>,
    pub at_ms: i64,
}

/// Commits by group and partition.
pub type Groups = BTreeMap<Arc<str>, BTreeMap<Partition, Commit>>;

type Logs = [[Log; PARTITIONS]; TOPICS.len()];

/// A partition of `__consumer_offsets`.
#[derive(Debug, Default)]
struct Coordinator {
    groups: Groups,
    /// The groups at the high watermark of its followers, which hear of the last commit one fetch late.
    before_last: Option<Groups>,
    /// Until when a new leader serves those.
    stale_until_ms: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    Up,
    /// It hears no news, but sends heartbeats and passes changes on.
    Lagging,
    /// It has lost the controller and was fenced, and still answers its clients.
    CutOff,
    /// It accepts connections and answers nothing.
    Frozen,
    Down,
}

#[derive(Debug)]
pub struct Broker {
    pub health: Health,
    pub image: Image,
    /// What it had when it was deposed.
    logs: Logs,
    groups: [Groups; COORDINATORS],
}

#[derive(Debug)]
pub struct Cluster {
    began: Instant,
    pub image: Image,
    pub logs: Logs,
    coordinators: [Coordinator; COORDINATORS],
    brokers: [Broker; 3],
    /// The group whose member is assigned `orders`, and never commits.
    pub tailed_by: Option<&'static str>,
    /// Whether the brokers know `require_stable`.
    pub has_stable_reads: bool,
    /// Whether the brokers know `OffsetForLeaderEpoch`.
    pub has_epoch_ends: bool,
    /// Whether the brokers deny that `__consumer_offsets` exists, as those of some services do.
    pub hides_offsets_topic: bool,
    pub(crate) has_transactions: bool,
    /// How long a quota holds up each fetch.
    pub(crate) fetch_throttle: Option<Duration>,
    /// Until when the brokers list no topic.
    starting_until_ms: i64,
    pub next_serial: u64,
    topics_made: u64,
    /// The last moment of any fault or election so far. That of a fault which lasts may be still to come.
    unrest_until_ms: i64,
}

/// The partition of `__consumer_offsets` that has a group.
pub fn coordinator_of(group: &str) -> usize {
    usize::from(group.as_bytes()[0]) % COORDINATORS
}

/// No history has a UUID. A scene in which one comes back asserts by itself that it counts.
pub(crate) fn is_throwaway(group: &str) -> bool {
    group.starts_with("console-consumer-") || uuid::Uuid::try_parse(group).is_ok()
}

pub fn topic_named(name: &str) -> Option<usize> {
    TOPICS.iter().position(|topic| *topic == name)
}

pub fn partitions(topic: usize) -> [Partition; PARTITIONS] {
    std::array::from_fn(|number| Partition { topic, number })
}

/// A number alone names a partition of [`ORDERS`].
impl From<usize> for Partition {
    fn from(number: usize) -> Self {
        Self {
            topic: ORDERS,
            number,
        }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", TOPICS[self.topic], self.number)
    }
}

impl Image {
    pub(crate) fn term(&self, partition: Partition) -> Option<(Uuid, Term)> {
        let topic = self.topics[partition.topic].as_ref()?;
        Some((topic.id, *topic.terms.get(partition.number)?))
    }

    pub fn limits(&self, topic: usize) -> Option<Limits> {
        Some(
            self.defaults
                .with(&self.topics[topic].as_ref()?.overrides)
                .effective(),
        )
    }
}

impl Cluster {
    pub fn new() -> Self {
        let image = Image {
            topics: Default::default(),
            coordinators: [2, 3].map(|leader| Term { leader, epoch: 0 }),
            fenced: BTreeSet::new(),
            defaults: Limits::DEFAULT,
        };
        Self {
            began: Instant::now(),
            brokers: BROKERS.map(|_| Broker {
                health: Health::Up,
                image: image.clone(),
                logs: Default::default(),
                groups: Default::default(),
            }),
            image,
            logs: Default::default(),
            coordinators: Default::default(),
            tailed_by: None,
            has_stable_reads: true,
            has_epoch_ends: true,
            hides_offsets_topic: false,
            has_transactions: false,
            fetch_throttle: None,
            starting_until_ms: 0,
            next_serial: 0,
            topics_made: 0,
            unrest_until_ms: 0,
        }
    }

    /// The true time.
    pub fn now_ms(&self) -> i64 {
        BEGIN_MS + self.began.elapsed().as_millis() as i64
    }

    pub fn broker(&self, id: i32) -> &Broker {
        &self.brokers[id as usize - 1]
    }

    pub fn log(&self, partition: Partition) -> &Log {
        &self.logs[partition.topic][partition.number]
    }

    pub fn log_mut(&mut self, partition: Partition) -> &mut Log {
        &mut self.logs[partition.topic][partition.number]
    }

    /// The serial number of the record at an offset, or else of the next record that is produced.
    pub(crate) fn serial_at(&self, partition: Partition, offset: i64) -> u64 {
        let record = self.log(partition).records.get(offset as usize);
        record.map_or(self.next_serial, |record| record.serial)
    }

    /// Something is out of order from now on, for so many ms.
    pub fn unsettle(&mut self, for_ms: i64) {
        self.unrest_until_ms = self.unrest_until_ms.max(self.now_ms() + for_ms);
    }

    /// Whether there has been no fault and no election since this time.
    pub fn is_calm_since(&self, since_ms: i64) -> bool {
        self.unrest_until_ms < since_ms
            && self.fetch_throttle.is_none()
            && self.brokers.iter().all(|broker| broker.health == Health::Up)
    }

    /// The brokers list no topic for so many ms, as those with ZooKeeper do when they start after a stop of all.
    pub fn start_empty(&mut self, for_ms: i64) {
        self.starting_until_ms = self.now_ms() + for_ms;
        self.unsettle(for_ms);
    }

    /// Sets or lifts a quota that holds up each fetch for so long.
    pub fn throttle(&mut self, time: Option<Duration>) {
        if let Some(former) = std::mem::replace(&mut self.fetch_throttle, time) {
            self.unsettle(former.as_millis() as i64);
        }
    }

    pub fn is_starting(&self) -> bool {
        self.now_ms() < self.starting_until_ms
    }

    /// Changes the metadata. Only healthy brokers hear of it.
    fn publish(&mut self, change: impl FnOnce(&mut Image)) {
        for broker in self.brokers.iter_mut().filter(|one| one.health != Health::Up) {
            for partition in (0..TOPICS.len()).flat_map(partitions) {
                if broker.image.term(partition) == self.image.term(partition) {
                    let Partition { topic, number } = partition;
                    broker.logs[topic][number].clone_from(&self.logs[topic][number]);
                }
            }
            for (number, coordinator) in self.coordinators.iter().enumerate() {
                if broker.image.coordinators[number] == self.image.coordinators[number] {
                    broker.groups[number] = coordinator.groups.clone();
                }
            }
        }
        change(&mut self.image);
        for broker in self.brokers.iter_mut().filter(|one| one.health == Health::Up) {
            broker.image = self.image.clone();
        }
    }

    fn electable(&self) -> Vec<i32> {
        let ids = BROKERS.into_iter();
        ids.filter(|id| !self.image.fenced.contains(id)).collect()
    }

    /// The term after `term`, at the next broker that is not fenced.
    fn successor(&self, term: Term) -> Term {
        let electable = self.electable();
        let next = electable.iter().find(|id| **id > term.leader);
        Term {
            leader: *next.unwrap_or(&electable[0]),
            epoch: term.epoch + 1,
        }
    }

    pub fn troubled(&self) -> Vec<i32> {
        let ids = BROKERS.into_iter();
        ids.filter(|id| self.broker(*id).health != Health::Up).collect()
    }

    /// A broker that is down or cut off is fenced, and others lead in its place.
    pub fn set_health(&mut self, id: i32, health: Health) {
        self.unsettle(0);
        self.brokers[id as usize - 1].health = health;
        let is_fenced = matches!(health, Health::CutOff | Health::Down);
        self.publish(|image| match is_fenced {
            true => _ = image.fenced.insert(id),
            false => _ = image.fenced.remove(&id),
        });
        if !is_fenced {
            return;
        }
        for number in 0..COORDINATORS {
            if self.image.coordinators[number].leader == id {
                self.elect_coordinator(number, 0);
            }
        }
        for partition in (0..TOPICS.len()).flat_map(partitions) {
            if self
                .image
                .term(partition)
                .is_some_and(|(_, term)| term.leader == id)
            {
                self.elect_leader(partition);
            }
        }
    }

    /// The new coordinator serves the commit before the last until `stale_until_ms`.
    pub fn elect_coordinator(&mut self, number: usize, stale_until_ms: i64) {
        let term = self.successor(self.image.coordinators[number]);
        self.publish(|image| image.coordinators[number] = term);
        self.coordinators[number].stale_until_ms = stale_until_ms;
        self.unsettle((stale_until_ms - self.now_ms()).max(0));
    }

    pub fn elect_leader(&mut self, partition: Partition) {
        if let Some((_, term)) = self.image.term(partition) {
            let term = self.successor(term);
            self.publish(|image| {
                image.topics[partition.topic].as_mut().unwrap().terms[partition.number] = term
            });
            self.unsettle(0);
        }
    }

    /// Elects a replica that has only the records below `end`.
    pub(crate) fn elect_unclean(&mut self, partition: Partition, end: i64) {
        self.elect_leader(partition);
        self.log_mut(partition).records.truncate(end as usize);
    }

    fn first_terms(&self, topic: usize, numbers: Range<usize>) -> Vec<Term> {
        let electable = self.electable();
        let term = |number: usize| Term {
            leader: electable[(topic + number) % electable.len()],
            epoch: 0,
        };
        numbers.map(term).collect()
    }

    pub(crate) fn create_topic(&mut self, topic: usize, overrides: Overrides, partitions: usize) -> Uuid {
        self.topics_made += 1;
        let id = Uuid::from_u64_pair(self.topics_made, topic as u64);
        let terms = self.first_terms(topic, 0..partitions);
        self.publish(|image| image.topics[topic] = Some(TopicImage { id, terms, overrides }));
        self.unsettle(0);
        id
    }

    /// It is 0 for a topic that does not exist.
    pub fn partition_count(&self, topic: usize) -> usize {
        self.image.topics[topic]
            .as_ref()
            .map_or(0, |present| present.terms.len())
    }

    pub(crate) fn add_second_partition(&mut self, topic: usize) {
        let terms = self.first_terms(topic, 1..PARTITIONS);
        self.publish(|image| image.topics[topic].as_mut().unwrap().terms.extend(terms));
        self.unsettle(0);
    }

    /// The commits on it go with it.
    pub(crate) fn delete_topic(&mut self, topic: usize) {
        self.publish(|image| image.topics[topic] = None);
        self.logs[topic] = Default::default();
        for coordinator in &mut self.coordinators {
            for groups in coordinator
                .before_last
                .iter_mut()
                .chain([&mut coordinator.groups])
            {
                groups.retain(|_, commits| {
                    commits.retain(|partition, _| partition.topic != topic);
                    !commits.is_empty()
                });
            }
        }
        self.unsettle(0);
    }

    /// Gives the brokers this default `retention.bytes`.
    pub fn set_default_retention_bytes(&mut self, bytes: i64) {
        self.publish(|image| image.defaults.retention_bytes = bytes);
    }

    /// Gives the brokers a default `retention.bytes`, which no log comes near.
    pub fn limit_size(&mut self) {
        self.set_default_retention_bytes(1_000_000_000);
    }

    pub(crate) fn set_overrides(&mut self, topic: usize, overrides: Overrides) {
        self.publish(|image| image.topics[topic].as_mut().unwrap().overrides = overrides);
    }

    fn serves(&self, id: i32) -> bool {
        matches!(self.broker(id).health, Health::Up | Health::Lagging)
    }

    /// The leader of a partition, if it runs and knows that it leads.
    pub fn acting_leader(&self, partition: Partition) -> Option<Term> {
        let (id, term) = self.image.term(partition)?;
        let knows = self.broker(term.leader).image.term(partition) == Some((id, term));
        (knows && self.serves(term.leader)).then_some(term)
    }

    /// The log that a broker serves, if it believes that it leads the partition.
    pub fn log_at(&self, id: i32, partition: Partition) -> Option<&Log> {
        let broker = self.broker(id);
        let believed = broker
            .image
            .term(partition)
            .filter(|(_, term)| term.leader == id)?;
        Some(match self.image.term(partition) == Some(believed) {
            true => self.log(partition),
            false => &broker.logs[partition.topic][partition.number],
        })
    }

    /// The log that a read gets which names the epoch of `term` (KIP-320).
    pub fn log_in(&self, term: Term, partition: Partition) -> Result<&Log, ErrorCode> {
        let believed = self.broker(term.leader).image.term(partition);
        match believed.map(|(_, believed)| believed.epoch.cmp(&term.epoch)) {
            Some(Ordering::Less) => Err(ErrorCode::UnknownLeaderEpoch),
            Some(Ordering::Greater) => Err(ErrorCode::FencedLeaderEpoch),
            _ => self
                .log_at(term.leader, partition)
                .ok_or(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// The groups that a broker serves, if it believes that it coordinates them.
    pub fn groups_at(&self, id: i32, number: usize) -> Option<&Groups> {
        let (broker, coordinator) = (self.broker(id), &self.coordinators[number]);
        let believed = Some(broker.image.coordinators[number]).filter(|term| term.leader == id)?;
        Some(match &coordinator.before_last {
            _ if believed != self.image.coordinators[number] => &broker.groups[number],
            Some(before) if self.is_stale(id, number) => before,
            _ => &coordinator.groups,
        })
    }

    /// Whether a broker waits for its followers. One that was deposed does not know of any to wait for.
    pub fn is_stale(&self, id: i32, number: usize) -> bool {
        self.broker(id).image.coordinators[number] == self.image.coordinators[number]
            && self.now_ms() < self.coordinators[number].stale_until_ms
    }

    pub fn commits_of(&self, group: &str) -> Option<&BTreeMap<Partition, Commit>> {
        self.coordinators[coordinator_of(group)].groups.get(group)
    }

    /// Changes the groups of one coordinator; `false` if none acts.
    pub(crate) fn write_groups(&mut self, number: usize, change: impl FnOnce(&mut Groups)) -> bool {
        let term = self.image.coordinators[number];
        if !self.serves(term.leader) || self.broker(term.leader).image.coordinators[number] != term {
            return false;
        }
        let coordinator = &mut self.coordinators[number];
        (coordinator.before_last, coordinator.stale_until_ms) = (Some(coordinator.groups.clone()), 0);
        change(&mut coordinator.groups);
        true
    }

    /// The acting leader of a partition, and the limits that it has heard of.
    pub(crate) fn leader_with_limits(&self, partition: Partition) -> Option<(Term, Limits)> {
        let term = self.acting_leader(partition)?;
        Some((term, self.broker(term.leader).image.limits(partition.topic)?))
    }

    pub(crate) fn produce(&mut self, partition: Partition, count: usize, timestamp_ms: i64) {
        let Some((term, limits)) = self.leader_with_limits(partition) else {
            return;
        };
        for _ in 0..count {
            let (id, now_ms) = ((self.next_serial, term.epoch), self.now_ms());
            self.log_mut(partition)
                .append(id, timestamp_ms, now_ms, limits.segment_ms);
            self.next_serial += 1;
        }
    }

    /// The first record that a retention pass of the leader leaves on disk.
    pub(crate) fn kept_by_pass(&self, partition: Partition) -> Option<i64> {
        let (term, limits) = self.leader_with_limits(partition)?;
        Some(
            self.log(partition)
                .kept_by_pass(term.leader, limits, self.now_ms()),
        )
    }
}
