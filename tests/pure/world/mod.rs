//! A topic in miniature: partitions with real records, readers of every kind, a guard before every change,
//! passes, a clock that is stepped and a process that is killed. It drives the core as the engine does and
//! asserts nothing; [`histories`](crate::histories) watches it.
mod door;
mod groups;
mod happening;
mod readers;

use std::cell::RefCell;
use std::rc::Rc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::newtypes::Offset;
use tidemark_core::retention::{PassView, Promise, Promises, Rules, Watch, counted_readers};

use self::groups::{Groups, RETENTION};
pub use self::happening::{Action, Crash, Event, Stamp, To};
use crate::partition::{Partition, Record};

#[derive(Debug, Clone, Copy)]
pub struct Commit {
    pub offset: i64,
    /// When it was made, or when the topic went that it was made on.
    pub at: i64,
    /// On a topic of the same name that is no more.
    pub earlier: bool,
    pub expired: bool,
    /// The log was shorter than that, once.
    pub beyond: bool,
}

#[derive(Debug, Clone)]
pub struct Client {
    pub kind: ReaderKind,
    pub name: String,
    pub commits: Vec<Option<Commit>>,
    /// It is a group with a member.
    pub subscribed: bool,
    /// When its member left.
    pub left: Option<i64>,
    /// How many partitions there were at its first commit.
    pub knew: Option<usize>,
}

#[derive(Debug, Clone)]
pub struct Pending {
    pub asked: Vec<Rules>,
    /// The settings that a change began from of which part is in force.
    before: Option<Vec<Rules>>,
    watch: Watch,
}

/// What a lowering owes to readers until its headroom is over.
#[derive(Debug, Clone)]
struct Owed {
    until: i64,
    before: Vec<Rules>,
    ends: Vec<i64>,
}

#[derive(Debug, Clone)]
pub struct World {
    pub now: i64,
    pub partitions: Vec<Partition>,
    pub in_force: Vec<Rules>,
    pub policy: ReadersPolicy,
    pub headroom: i64,
    pub clients: Vec<Client>,
    pub pending: Option<Pending>,
    /// What lowerings that went in owe to readers.
    owed: Vec<Owed>,
    /// The same for every copy of the world: only the world itself asks.
    groups: Rc<RefCell<Groups>>,
    copied: Vec<Partition>,
    events: Vec<Event>,
}

impl World {
    pub fn new(partitions: usize, clients: &[(ReaderKind, &str)], rules: Rules) -> Self {
        let now = 1_000_000;
        let client = |(kind, name): &(ReaderKind, &str)| Client {
            kind: *kind,
            name: (*name).to_owned(),
            commits: vec![None; partitions],
            subscribed: false,
            left: None,
            knew: None,
        };
        Self {
            now,
            partitions: vec![Partition::new(now); partitions],
            in_force: vec![rules; partitions],
            policy: ReadersPolicy::default(),
            headroom: 0,
            clients: clients.iter().map(client).collect(),
            pending: None,
            owed: Vec::new(),
            groups: Groups::shared(partitions),
            copied: Vec::new(),
            events: Vec::new(),
        }
    }

    pub fn act(&mut self, action: &Action) -> Vec<Event> {
        match *action {
            Action::Append {
                partition,
                count,
                timestamp,
                size,
                marker,
            } => {
                self.append(partition, count, timestamp, size, marker);
            }
            Action::Commit {
                client,
                partition,
                to,
            } => self.commit(client, partition, to),
            Action::Join { client } => self.join(client),
            Action::Leave { client } => self.leave(client),
            Action::Expire => self.expire(),
            Action::Grow => self.grow(),
            Action::Copy => self.copied.clone_from(&self.partitions),
            Action::Restore => self.restore(),
            Action::Edit {
                ref rules,
                ref policy,
                headroom,
                crash,
            } => self.edit(rules, policy, headroom, crash),
            Action::Pass { killed_after, late } => self.pass(killed_after, late),
            Action::IdleRoll => {
                let due = |world: &Self, partition: &Partition, rules: &Rules| {
                    partition
                        .active_since()
                        .is_some_and(|since| world.now.saturating_sub(since) > rules.segment_ms)
                };
                for index in 0..self.partitions.len() {
                    if due(self, &self.partitions[index], &self.in_force[index]) {
                        self.partitions[index].roll(self.now);
                    }
                }
                self.recheck_pending();
            }
            Action::Advance { ms } => {
                self.now += ms;
                let now = self.now;
                self.recheck_if(|watch| watch.wake_at_ms().is_some_and(|at| at <= now));
            }
            Action::StepClock { ms } => {
                self.now += ms;
                self.events.push(Event::Upset);
                self.recheck_pending();
            }
            Action::DeleteRecords { partition, offset } => self.delete_records(partition, offset),
            Action::Restart => self.restart(),
            Action::Recreate => {
                let now = self.now;
                for partition in &mut self.partitions {
                    *partition = Partition::new(now);
                }
                self.owed.clear();
                self.copied.clear();
                self.groups.borrow_mut().recreate(now);
                self.clients
                    .iter_mut()
                    .flat_map(|client| client.commits.iter_mut().flatten())
                    .filter(|commit| !commit.earlier && !commit.expired)
                    .for_each(|commit| {
                        commit.earlier = true;
                        commit.at = now;
                    });
                self.events.push(Event::Upset);
                self.recheck_pending();
            }
        }
        std::mem::take(&mut self.events)
    }

    /// What one needs to see of it to understand a failure.
    pub fn describe(&self) -> String {
        let logs = self
            .partitions
            .iter()
            .map(|log| format!("{:?} since {:?}", log.naive(), log.active_since()));
        let logs: Vec<String> = logs.collect();
        let readers = self.readers();
        format!(
            "now {} headroom {}\n{}\n{readers:?}",
            self.now,
            self.headroom,
            logs.join("\n")
        )
    }

    /// What a pass takes now from `partition`, if it takes anything: the core's word, as the engine would use
    /// it.
    pub fn plan(&self, partition: usize) -> tidemark_core::retention::Plan {
        let log = &self.partitions[partition];
        let view = PassView {
            profile: &log.profile,
            log_start: log.start,
            high_watermark: log.end,
            log_end: log.end,
            now_ms: self.now,
        };
        view.plan_keeping(&self.in_force[partition], &self.promises(partition))
    }

    fn promises(&self, index: usize) -> Promises {
        let log = &self.partitions[index];
        let number = i32::try_from(index).unwrap();
        let read_to = counted_readers(self.readers(), &self.policy)
            .iter()
            .filter_map(|counted| counted.counted_position(number, log.end))
            .map(|counted_position| counted_position.next_offset(log.start))
            .min();
        let in_part = self.before().map(|before| Promise {
            before: before[index],
            covers_to: i64::MAX,
        });
        let owed = self.owed.iter().filter(|owed| self.now <= owed.until);
        let owed = owed.map(|owed| Promise {
            before: owed.before[index],
            covers_to: owed.ends[index],
        });
        Promises {
            promises: owed.chain(in_part).collect(),
            read_to: read_to.unwrap_or(i64::MAX),
        }
    }

    /// What changes are checked against: the settings in force, or those before a change that is in force in
    /// part.
    pub fn baseline(&self) -> &[Rules] {
        self.before().unwrap_or(&self.in_force)
    }

    /// The settings before a change that is in force in part.
    pub fn before(&self) -> Option<&[Rules]> {
        self.pending.as_ref()?.before.as_deref()
    }

    fn client(&mut self, client: usize) -> &mut Client {
        let client = client % self.clients.len();
        &mut self.clients[client]
    }

    fn append(&mut self, partition: usize, count: usize, timestamp: Stamp, size: i64, marker: bool) {
        let index = partition % self.partitions.len();
        let timestamp = match timestamp {
            Stamp::Now(by) => (self.now + by).max(0),
            Stamp::At(at) => at,
        };
        for _ in 0..count {
            let partition = &mut self.partitions[index];
            let segments = partition.segments.len();
            let record = Record {
                offset: partition.end,
                timestamp,
                size,
                marker,
            };
            partition.append(record, self.now, &self.in_force[index]);
            let rolled = partition.segments.len() > segments;
            let (bytes, end) = (partition.profile.total_bytes(), partition.end);
            let number = i32::try_from(index).unwrap();
            self.recheck_if(|watch| rolled || watch.appended(number, bytes, Offset(end)));
        }
    }

    fn commit(&mut self, client: usize, partition: usize, to: To) {
        let partition = partition % self.partitions.len();
        let (end, now) = (self.partitions[partition].end, self.now);
        let (start, count) = (self.partitions[partition].start, self.partitions.len());
        let client = self.client(client);
        let before = client.commits[partition].filter(|commit| !commit.earlier && !commit.expired);
        let from = before.map_or(start, |commit| commit.offset);
        let offset = match to {
            To::By(by) => (from + by).min(end),
            To::End(short) => end - short,
            To::At(offset) => offset,
        };
        let is_group = client.kind == ReaderKind::Group;
        client.commits[partition] = Some(Commit {
            offset,
            at: now,
            earlier: false,
            expired: false,
            beyond: is_group && offset > end,
        });
        client.knew = client.knew.or(is_group.then_some(count));
        let (kind, name) = (client.kind, client.name.clone());
        if is_group {
            let mut groups = self.groups.borrow_mut();
            groups.commit(&name, partition, offset, now);
            groups.mark_beyond_end(&self.log_ends());
        }
        if before.is_none_or(|before| offset < before.offset) || !(0..=end).contains(&offset) {
            self.events.push(Event::Upset);
        }
        let number = i32::try_from(partition).unwrap();
        if self
            .pending
            .as_mut()
            .is_some_and(|pending| pending.watch.moved(kind, &name, number, offset))
        {
            self.recheck_pending();
        }
    }

    fn pass(&mut self, killed_after: Option<usize>, late: bool) {
        if self.before().is_some() && !late {
            self.recheck_pending();
        }
        let mut left = killed_after.unwrap_or(usize::MAX);
        for index in 0..self.partitions.len() {
            let plan = self.plan(index);
            if plan.is_empty() {
                continue;
            }
            self.events.push(Event::Deleted {
                partition: index,
                before: Box::new(self.partitions[index].clone()),
                start: plan.new_log_start,
                by: self.in_force[index],
                baseline: self.before().map(|baseline| baseline[index]),
            });
            let now = self.now;
            let partition = &mut self.partitions[index];
            if plan.rolls_active {
                partition.roll(now);
            }
            let count = plan.deleted().min(left);
            partition.segments.drain(..count);
            partition.profile.pop_front(count);
            partition.start = partition.start.max(plan.new_log_start);
            left -= count;
            if left == 0 {
                break;
            }
        }
        if killed_after.is_some() {
            self.restart();
        } else {
            self.recheck_pending();
        }
    }

    fn restart(&mut self) {
        self.partitions.iter_mut().for_each(Partition::restart);
        let mut groups = self.groups.borrow_mut();
        groups.restart(self.now);
        groups.mark_beyond_end(&self.log_ends());
        drop(groups);
        self.recheck_pending();
    }

    fn edit(&mut self, rules: &[Rules], policy: &Option<ReadersPolicy>, headroom: i64, crash: Crash) {
        if crash == Crash::BeforePersist {
            self.restart();
            return;
        }
        if let Some(policy) = policy {
            self.policy = policy.clone();
            self.events.push(Event::Upset);
        }
        self.headroom = headroom;
        let asked: Vec<Rules> = (0..self.partitions.len())
            .map(|index| rules[index % rules.len()])
            .collect();
        self.submit(asked);
        if crash == Crash::AfterPersist {
            self.restart();
        }
    }
}

impl Client {
    /// Whether it subscribes to the topic, or did until lately.
    pub fn reads_all(&self) -> bool {
        self.subscribed || self.left.is_some()
    }

    /// Whether anything is left that shows that it reads the topic; an expired commit is remembered for
    /// required groups.
    pub fn is_known(&self, policy: &ReadersPolicy) -> bool {
        let required = policy.required.contains(&self.name);
        self.reads_all()
            || self
                .commits
                .iter()
                .flatten()
                .any(|commit| required || !commit.expired)
    }
}
