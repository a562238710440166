//! What the world knows of each process of Tidemark, and the clock and the store that it gives one.
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tidemark_core::contract::EngineEvent;
use tidemark_core::contract::EventKind;
use tidemark_core::telemetry::clock::{Clock, Uptime};
use tidemark_kafka::{DurableTopics, NotDurable, TopicRecord};
use tidemark_kafka::{EventFacts, EventListener};
use tidemark_protocol::admin::ConfigEdit;
use tokio::time::{Instant, sleep};

use crate::client::SimulatedClient;
use crate::cluster::{BEGIN_MS, TOPICS, topic_named};
use crate::ledger::Reporter;
use crate::log::DAY_MS;
use crate::spec::Terms;
use crate::world::Shared;

#[derive(Debug, Default)]
pub struct ProcessFacts {
    /// Whether it is `tidemark apply`, which has no mode, no lease and no store.
    pub is_command: bool,
    pub is_running: bool,
    pub started_ms: i64,
    /// Whether it is a manager that has yet to fetch the register which the cluster had at its start.
    pub lacks_register: bool,
    /// The broker that it asks for metadata.
    pub connected: i32,
    /// How far its wall clock is ahead.
    pub ahead_ms: i64,
    /// When it was last set.
    pub clock_set_ms: i64,
    /// When one of its reads last met a fault.
    pub spoiled_read_ms: i64,
    /// Until when it waits for a write that has met a fault, or a fetch under a quota. It may store no positions meanwhile.
    pub waiting_until_ms: i64,
    pub polls: Vec<Poll>,
    pub topics: [TopicFacts; TOPICS.len()],
}

#[derive(Debug, Clone, Copy)]
pub struct Poll {
    pub began_ms: i64,
    /// By topic, when it ended, if it was complete.
    pub ended_ms: [Option<i64>; TOPICS.len()],
}

/// What a process knows of one topic.
#[derive(Debug, Default)]
pub struct TopicFacts {
    /// The declarations that it has read, each with when; `None` for one that is invalid, paused or deleted.
    declarations: Vec<(i64, Option<Terms>)>,
    /// When it last had the brokers validate edits, and which.
    pub validated: Option<(i64, Vec<ConfigEdit>)>,
}

impl ProcessFacts {
    /// When its last poll began.
    pub fn polled_ms(&self) -> i64 {
        self.polls.last().map_or(self.started_ms, |poll| poll.began_ms)
    }

    /// The beginning and end of each complete poll of a topic whose positions count at `since_ms` or later.
    pub fn complete_polls_since(&self, topic: usize, since_ms: i64) -> Vec<(i64, i64)> {
        let first = self.polls.iter().rposition(|poll| poll.began_ms <= since_ms);
        let polls = self.polls[first.unwrap_or(0)..].iter();
        polls
            .filter_map(|poll| Some((poll.began_ms, poll.ended_ms[topic]?)))
            .collect()
    }
}

impl TopicFacts {
    pub fn read(&mut self, terms: Option<Terms>, now_ms: i64) {
        if self.terms_now() != terms {
            self.declarations.push((now_ms, terms));
        }
    }

    pub fn terms_now(&self) -> Option<Terms> {
        self.declarations.last()?.1
    }

    /// The valid declarations that it has had at any moment since `since_ms`.
    pub fn terms_since(&self, since_ms: i64) -> Vec<Terms> {
        let first = self.declarations.iter().rposition(|(at_ms, _)| *at_ms < since_ms);
        let since = self.declarations[first.unwrap_or(0)..].iter();
        since.filter_map(|(_, terms)| *terms).collect()
    }
}

/// The surroundings of one process.
#[derive(Debug, Clone)]
pub struct Host {
    pub world: Shared,
    pub number: usize,
    started: Instant,
}

impl Host {
    pub fn new(shared: &Shared, is_command: bool) -> Self {
        let world = &mut *shared.lock();
        let facts = ProcessFacts {
            is_command,
            is_running: true,
            lacks_register: !is_command && world.register.exists,
            started_ms: world.now_ms(),
            connected: 1 + world.random.below(3) as i32,
            ..ProcessFacts::default()
        };
        world.processes.push(facts);
        Self {
            world: Arc::clone(shared),
            number: world.processes.len() - 1,
            started: Instant::now(),
        }
    }

    pub fn client(&self) -> SimulatedClient {
        SimulatedClient::new(Arc::clone(&self.world), self.number)
    }

    pub fn leads(&self) -> bool {
        self.number == self.world.lock().leader
    }

    /// The process has been killed.
    pub fn end(&self) {
        let mut world = self.world.lock();
        world.processes[self.number].is_running = false;
        world.cluster.unsettle(0);
    }
}

impl Clock for Host {
    fn wall_ms(&self) -> i64 {
        let world = self.world.lock();
        world.now_ms() + world.processes[self.number].ahead_ms
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }

    fn uptime(&self) -> Option<Uptime> {
        None
    }
}

impl crate::World {
    /// Has the ledger check an event of a process. Returns the number of debts that it pays.
    pub fn judge(
        &mut self,
        process: usize,
        topic: usize,
        kind: EventKind,
        facts: &EventFacts,
    ) -> Result<usize, crate::Violation> {
        let (young_from_ms, now_ms) = (BEGIN_MS - self.longest_min_age_days * DAY_MS, self.now_ms());
        let reporter = Reporter {
            process,
            leads: process == self.leader,
            outdated_group: self.outdated_group,
            groups_subscribe: self.groups_subscribe(),
            young_from_ms,
        };
        self.ledgers[topic].event(kind, facts, reporter, now_ms)
    }
}

impl EventListener for Host {
    fn emitted(&self, event: &EngineEvent, facts: &EventFacts) {
        let world = &mut *self.world.lock();
        world.note(format_args!("{:?}: {}", event.kind, event.message));
        if world.trace.is_some() {
            world.events.push(event.clone());
        }
        let Some(topic) = topic_named(&event.topic) else {
            return;
        };
        let paid = world.judge(self.number, topic, event.kind, facts);
        let counted = paid.map(|paid| world.totals.losses_reported += paid as u64);
        world.check(topic, counted);
    }
}

impl DurableTopics for Host {
    fn pin<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        async { Ok(()) }.boxed()
    }

    fn store<'a>(
        &'a self,
        topic: &'a str,
        _: Option<&'a TopicRecord>,
        after: Option<&'a TopicRecord>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        async move {
            sleep(Duration::from_millis(2)).await;
            // As the operator's records do.
            if !self.leads() {
                return Err(NotDurable("the lease has expired".to_owned()));
            }
            self.world
                .lock()
                .store(topic_named(topic).unwrap(), after.map(Into::into));
            sleep(Duration::from_millis(2)).await;
            Ok(())
        }
        .boxed()
    }
}
