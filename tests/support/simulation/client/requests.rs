//! How a request finds its broker, and what the network does to it.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemark_kafka_client::{
    Answers, ClusterError, ClusterErrorKind, Commits, TopicPartition, check_deadline,
};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};

use super::{SimulatedClient, partition};
use crate::cluster::{Health, Partition, Term};
use crate::faults::Fault;
use crate::log::Log;
use crate::world::World;
use crate::writes::{Write, arrive};

/// The deadline of a request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a stable read waits for the followers.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

fn timed_out(broker: i32) -> ClusterError {
    ClusterError::from(ClusterErrorKind::TimedOut {
        broker: format!("broker-{broker}"),
        api: "a request",
        after_ms: TIMEOUT.as_millis() as u64,
    })
}

impl SimulatedClient {
    /// The broker that is asked whatever any broker knows. One that is down is left at once, one that is
    /// frozen only by the description with which a poll begins.
    pub(super) fn connected(&self, leaves_frozen: bool) -> i32 {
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
                let now_ms = world.now_ms();
                let process = &mut world.processes[self.process];
                match is_write {
                    true => process.waiting_until_ms = now_ms + time.min(TIMEOUT).as_millis() as i64,
                    false => process.spoiled_read_ms = now_ms,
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
                    return Err(ClusterError::from(ClusterErrorKind::Unreachable {
                        broker: format!("broker-{broker}"),
                        problem: "connection refused".to_owned(),
                    }));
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

    pub(super) async fn read<T>(
        &self,
        broker: i32,
        answer: impl FnOnce(&World) -> T,
    ) -> Result<T, ClusterError> {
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

    pub(super) async fn write(&self, broker: i32, topic: usize, write: Write) -> Result<(), ClusterError> {
        let terms = self.world.lock().hand_over(self.process, topic, &write);
        let fault = self.connect(broker, true).await?;
        check_deadline()?;
        let mut in_flight = self.world.lock().send(self.process, topic, terms, write);
        in_flight.loses_response = fault == Some(Fault::ResponseLost);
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
    pub(super) async fn by_leader<'a, V>(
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

    /// Asks the leader of the register.
    pub(super) async fn at_register<T>(&self, answer: impl FnOnce(&World) -> T) -> Result<T, ClusterError> {
        let connected = self.connected(false);
        let leader = self.world.lock().cluster.broker(connected).image.coordinators[0].leader;
        let at_leader = |world: &World| {
            let is_online = world.register.offline_until_ms <= world.now_ms();
            let leads = is_online && world.cluster.image.coordinators[0].leader == leader;
            leads.then(|| answer(world)).ok_or(ErrorCode::NotLeaderOrFollower)
        };
        Ok(self.read(leader, at_leader).await??)
    }

    /// An `OffsetFetch` with `require_stable`, which waits a while for the followers of a new coordinator.
    pub(super) async fn read_stable(&self, broker: i32, number: usize) -> Result<(), ClusterError> {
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

    /// The broker that is asked about the groups in one partition of `__consumer_offsets`.
    pub(super) fn coordinator(&self, number: usize) -> i32 {
        let (connected, listed_by) = (self.connected(false), self.listed_by.lock()[number]);
        let named = self.world.lock().cluster.broker(connected).image.coordinators[number];
        listed_by.unwrap_or(named.leader)
    }

    /// The commits of those of `groups` that are in one partition of `__consumer_offsets`.
    pub(super) async fn commits_in(
        &self,
        number: usize,
        groups: &[&Arc<str>],
    ) -> Result<Vec<Commits>, ClusterError> {
        let broker = self.coordinator(number);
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
            Ok::<_, ClusterError>((
                groups.iter().map(of_group).collect(),
                world.stale_commits(all, groups),
            ))
        };
        let (commits, stale) = self.read(broker, at_coordinator).await??;
        let world = &mut *self.world.lock();
        let now_ms = world.now_ms();
        for (group, Partition { topic, number }, offset) in stale {
            world.ledgers[topic].serve_former_commit(&group, number, offset, now_ms);
        }
        Ok(commits)
    }
}
