//! Which Topic is reconciled next. Pure; no operation depends on the number of Topics by more than its logarithm.
//!
//! The controller of `kube` has neither priorities nor a limit for each backend, and polls every waiting
//! reconciliation whenever one of them ends.
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use kube::runtime::reflector::ObjectRef;
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::Topic;
use tokio::time::Instant;

/// Topics of one Kafka cluster that are reconciled at a time.
const MAX_CONCURRENT_ON_CLUSTER: usize = 32;
const MAX_WAIT: Duration = Duration::from_secs(180 * 86_400);

/// The Topics that share a limit, so that a slow backend delays no other.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Lane {
    /// The Topics of the engine, and those whose Kafka cluster is not connected.
    Default,
    Cluster(Key),
}

/// The order within a lane. Topics of one priority take turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// An edit that lowers nothing. It may have to save records from the next retention pass.
    Raise,
    /// The result of a change that the backend has queued.
    Result,
    Routine,
}

/// What follows a reconciliation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Requeue {
    /// When the Topic is due, unless it is woken earlier.
    pub at: Instant,
    /// Whether the backend will wake it with the result of a queued change.
    pub awaits_result: bool,
}

impl Requeue {
    pub fn after(wait: Duration) -> Self {
        // A resync interval may be beyond what an `Instant` can hold.
        let at = Instant::now() + wait.min(MAX_WAIT);
        Self {
            at,
            awaits_result: false,
        }
    }
}

/// A Topic has one entry however often it is woken, and one reconciliation at a time.
#[derive(Debug)]
pub(super) struct WorkQueue {
    entries: HashMap<ObjectRef<Topic>, Entry>,
    lanes: HashMap<Lane, LaneState>,
    timers: BTreeMap<(Instant, Ticket), ObjectRef<Topic>>,
    last_ticket: Ticket,
    /// Topics of [`Lane::Default`] that are reconciled at a time.
    default_limit: usize,
}

/// A serial number, which orders what is otherwise equal.
type Ticket = u64;

#[derive(Debug)]
enum Entry {
    Idle(Requeue, Ticket),
    Waiting(Lane, Priority, Ticket),
    Running {
        lane: Lane,
        /// Where it waits next, if it has been woken meanwhile.
        woken: Option<Box<(Lane, Priority)>>,
    },
}

#[derive(Debug, Default)]
struct LaneState {
    waiting: BTreeMap<(Priority, Ticket), ObjectRef<Topic>>,
    running: usize,
}

impl WorkQueue {
    pub fn new(default_limit: usize) -> Self {
        Self {
            entries: HashMap::new(),
            lanes: HashMap::new(),
            timers: BTreeMap::new(),
            last_ticket: 0,
            default_limit,
        }
    }

    /// Makes a Topic wait for its turn. One that waits already keeps its place, or moves up.
    pub fn push(&mut self, topic: ObjectRef<Topic>, lane: Lane, mut priority: Priority) {
        let mut ticket = self.next_ticket();
        match self.entries.get_mut(&topic) {
            Some(Entry::Running { woken, .. }) => {
                let earlier = woken.as_ref().map_or(priority, |woken| woken.1);
                *woken = Some(Box::new((lane, priority.min(earlier))));
                return;
            }
            Some(Entry::Waiting(former_lane, former_priority, former_ticket)) => {
                if let Some(former) = self.lanes.get_mut(former_lane) {
                    former.waiting.remove(&(*former_priority, *former_ticket));
                }
                (priority, ticket) = (priority.min(*former_priority), *former_ticket);
            }
            Some(Entry::Idle(requeue, timer)) => {
                self.timers.remove(&(requeue.at, *timer));
                if requeue.awaits_result {
                    priority = priority.min(Priority::Result);
                }
            }
            None => {}
        }
        let state = self.lanes.entry(lane.clone()).or_default();
        state.waiting.insert((priority, ticket), topic.clone());
        self.entries.insert(topic, Entry::Waiting(lane, priority, ticket));
    }

    /// Takes the first Topic of a lane that is below its limit.
    pub fn start(&mut self) -> Option<ObjectRef<Topic>> {
        self.lanes
            .retain(|_, state| state.running > 0 || !state.waiting.is_empty());
        self.lanes.iter_mut().find_map(|(lane, state)| {
            let limit = match lane {
                Lane::Default => self.default_limit,
                Lane::Cluster(_) => MAX_CONCURRENT_ON_CLUSTER,
            };
            if state.running >= limit {
                return None;
            }
            let (_, topic) = state.waiting.pop_first()?;
            state.running += 1;
            let (lane, woken) = (lane.clone(), None);
            self.entries.insert(topic.clone(), Entry::Running { lane, woken });
            Some(topic)
        })
    }

    /// Ends the reconciliation of a Topic. Without a `requeue`, the Topic is forgotten until it is woken.
    pub fn finish(&mut self, topic: ObjectRef<Topic>, requeue: Option<Requeue>) {
        let Some(Entry::Running { lane, woken }) = self.entries.remove(&topic) else {
            return;
        };
        if let Some(state) = self.lanes.get_mut(&lane) {
            state.running -= 1;
        }
        if let Some(requeue) = requeue {
            let ticket = self.next_ticket();
            self.timers.insert((requeue.at, ticket), topic.clone());
            self.entries.insert(topic.clone(), Entry::Idle(requeue, ticket));
        }
        if let Some((lane, priority)) = woken.map(|woken| *woken) {
            self.push(topic, lane, priority);
        }
    }

    /// When the next idle Topic is due.
    pub fn next_due(&self) -> Option<Instant> {
        self.timers.first_key_value().map(|((at, _), _)| *at)
    }

    /// Takes the idle Topic that is due first out of the queue.
    pub fn pop_due(&mut self) -> Option<ObjectRef<Topic>> {
        let (_, topic) = self.timers.pop_first()?;
        self.entries.remove(&topic);
        Some(topic)
    }

    /// How many Topics wait in a lane.
    pub fn backlog(&self, lane: &Lane) -> usize {
        self.lanes.get(lane).map_or(0, |state| state.waiting.len())
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str) -> ObjectRef<Topic> {
        ObjectRef::new(name).within("shop")
    }

    fn requeue(seconds: u64, awaits_result: bool) -> Option<Requeue> {
        let at = Instant::now() + Duration::from_secs(seconds);
        Some(Requeue { at, awaits_result })
    }

    /// Reconciles what waits, one Topic at a time, and returns their names.
    fn drain(queue: &mut WorkQueue) -> Vec<String> {
        let next = || {
            let started = queue.start()?;
            queue.finish(started.clone(), None);
            Some(started.name)
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn a_raise_and_a_finished_change_are_served_before_the_topics_that_wait() {
        let mut queue = WorkQueue::new(1);
        for name in ["lowered", "settled", "first", "second", "raised", "third"] {
            queue.push(topic(name), Lane::Default, Priority::Routine);
        }
        for awaits_result in [true, false] {
            let started = queue.start().unwrap();
            queue.finish(started, requeue(600, awaits_result));
        }
        queue.push(topic("settled"), Lane::Default, Priority::Routine);
        queue.push(topic("lowered"), Lane::Default, Priority::Routine);
        queue.push(topic("raised"), Lane::Default, Priority::Raise);
        for name in ["raised", "first"] {
            queue.push(topic(name), Lane::Default, Priority::Routine);
        }
        assert_eq!(queue.backlog(&Lane::Default), 6);
        assert_eq!(
            drain(&mut queue),
            ["raised", "lowered", "first", "second", "third", "settled"]
        );
        assert_eq!(queue.next_due(), None);
    }

    #[test]
    fn a_result_that_comes_during_the_reconciliation_of_its_edit_goes_first_afterwards() {
        let mut queue = WorkQueue::new(2);
        queue.push(topic("lowered"), Lane::Default, Priority::Routine);
        let started = queue.start().unwrap();
        queue.push(topic("lowered"), Lane::Default, Priority::Routine);
        assert_eq!(queue.start(), None);
        queue.push(topic("other"), Lane::Default, Priority::Routine);
        queue.finish(started, requeue(600, true));
        assert_eq!(drain(&mut queue), ["lowered", "other"]);
    }

    #[test]
    fn a_full_lane_delays_no_other_and_a_topic_leaves_it_when_its_cluster_connects() {
        let mut queue = WorkQueue::new(1);
        let cluster = Lane::Cluster(("shop".to_owned(), "prod".to_owned()));
        for name in ["hanging", "behind", "connected"] {
            queue.push(topic(name), Lane::Default, Priority::Routine);
        }
        let hanging = queue.start().unwrap();
        queue.push(topic("connected"), cluster, Priority::Routine);
        assert_eq!(drain(&mut queue), ["connected"]);
        queue.finish(hanging, None);
        assert_eq!(drain(&mut queue), ["behind"]);
    }

    #[test]
    fn idle_topics_are_due_in_the_order_of_their_times() {
        let mut queue = WorkQueue::new(1);
        for (name, seconds) in [("late", 600), ("soon", 5)] {
            queue.push(topic(name), Lane::Default, Priority::Routine);
            let started = queue.start().unwrap();
            queue.finish(started, requeue(seconds, false));
        }
        let due = std::iter::from_fn(|| queue.pop_due().map(|topic| topic.name));
        assert_eq!(Vec::from_iter(due), ["soon", "late"]);
        assert!(queue.entries.is_empty());
    }
}
