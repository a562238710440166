//! All that is outside Tidemark. Whatever changes the cluster goes through here, so that the ledger sees it.
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::EngineEvent;
use tidemark_core::random::Random;
use tidemark_core::settings::Overrides;
use tidemark_kafka::StoredTopic;
use tidemark_resource::topic::Topic;
use uuid::Uuid;

use crate::cluster::{
    BEGIN_MS, Cluster, Commit, GROUPS, Groups, OFFSETS_RETENTION_MS, PARTITIONS, Partition, TOPICS,
    coordinator_of, partitions,
};
use crate::expiry::Membership;
use crate::faults::Network;
use crate::hidden::HiddenReaders;
use crate::ledger::{Checked, Ledger, Totals, Violation};
use crate::log::{DAY_MS, Limits, RETENTION_MS};
use crate::process::ProcessFacts;
use crate::register::RegisterLog;
use crate::spec::{Rule, Spec, Terms};

pub type Shared = Arc<parking_lot::Mutex<World>>;

/// A Topic as the API server has it.
#[derive(Debug, Clone)]
pub struct Resource {
    pub topic: Topic,
    /// What it declares, if that is valid, and it is neither paused nor deleted.
    pub spec: Option<Spec>,
    /// What it declared when it last was so.
    pub last_valid: Spec,
}

pub struct World {
    pub(crate) random: Random,
    pub cluster: Cluster,
    pub(crate) hidden: HiddenReaders,
    pub network: Network,
    pub register: RegisterLog,
    /// These three are by topic.
    pub(crate) ledgers: [Ledger; TOPICS.len()],
    pub resources: [Option<Resource>; TOPICS.len()],
    pub stored: [Option<StoredTopic>; TOPICS.len()],
    pub(crate) rule: Option<Rule>,
    /// The longest `minAge` that was ever declared.
    pub(crate) longest_min_age_days: i64,
    pub observes_only: bool,
    /// The group that commits the first leader epoch with every offset, as some clients for Go do.
    pub outdated_group: Option<&'static str>,
    /// The group that commits the last record that it has read, and not the next.
    pub last_read_group: Option<&'static str>,
    /// A group that has had members also reads the partitions on which it has no commit.
    pub membership: Membership,
    /// By group, when its last member left. A consumer joins for each commit, and leaves at once.
    left_ms: BTreeMap<Arc<str>, i64>,
    /// Whether managers hold a lease, as operators do.
    pub has_election: bool,
    /// Every process that ever ran, and which of them is the last manager.
    pub(crate) processes: Vec<ProcessFacts>,
    pub(crate) leader: usize,
    pub events: Vec<EngineEvent>,
    /// Steps, writes and events, in their order; `None` where nobody will read them.
    pub trace: Option<Vec<String>>,
    pub(crate) violation: Option<Violation>,
    pub(crate) totals: Totals,
}

impl fmt::Debug for World {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("World")
    }
}

impl World {
    pub(crate) fn new(seed: u64, is_traced: bool) -> Self {
        Self {
            random: Random::seeded(seed),
            cluster: Cluster::new(),
            hidden: HiddenReaders::default(),
            network: Network::default(),
            register: RegisterLog::default(),
            ledgers: Default::default(),
            resources: Default::default(),
            stored: Default::default(),
            rule: None,
            longest_min_age_days: 0,
            observes_only: false,
            outdated_group: None,
            last_read_group: None,
            membership: Membership::None,
            left_ms: BTreeMap::new(),
            has_election: false,
            processes: Vec::new(),
            leader: 0,
            events: Vec::new(),
            trace: is_traced.then(Vec::new),
            violation: None,
            totals: Totals::default(),
        }
    }

    /// The true time.
    pub fn now_ms(&self) -> i64 {
        self.cluster.now_ms()
    }

    pub fn note(&mut self, what: impl fmt::Display) {
        if let Some(trace) = &mut self.trace {
            let seconds = (self.cluster.now_ms() - BEGIN_MS) as f64 / 1e3;
            trace.push(format!("{seconds:9.3} {what}"));
        }
    }

    /// Keeps the first violation.
    pub(crate) fn check(&mut self, topic: usize, checked: Checked) {
        if let (Err(mut violation), None) = (checked, &self.violation) {
            violation.detail = format!("{}: {}", TOPICS[topic], violation.detail);
            self.note(&violation);
            self.violation = Some(violation);
        }
    }

    pub fn produce(&mut self, partition: impl Into<Partition>, count: usize, age_days: i64) {
        self.produce_aged(partition, count, age_days * DAY_MS);
    }

    pub fn produce_aged(&mut self, partition: impl Into<Partition>, count: usize, age_ms: i64) {
        self.cluster
            .produce(partition.into(), count, self.now_ms() - age_ms);
    }

    /// From now on, the cluster has had a transaction.
    pub fn allow_transactions(&mut self) {
        self.cluster.has_transactions = true;
        self.ledgers.iter_mut().for_each(Ledger::allow_transactions);
    }

    /// Appends the records of a transaction, and its markers.
    pub fn transact(&mut self, partition: impl Into<Partition>, records: usize, markers: usize) {
        let partition = partition.into();
        self.allow_transactions();
        self.produce(partition, records, 0);
        let first = self.cluster.log(partition).end();
        self.produce(partition, markers, 0);
        for offset in first..self.cluster.log(partition).end() {
            self.cluster.log_mut(partition).records[offset as usize].is_marker = true;
            self.ledgers[partition.topic].add_marker(partition.number, offset);
        }
    }

    /// Appends records without a timestamp.
    pub fn produce_unstamped(&mut self, partition: impl Into<Partition>, count: usize) {
        self.cluster.produce(partition.into(), count, -1);
    }

    /// Commits an offset of the log for groups of one coordinator. A consumer commits an epoch, a tool does not.
    pub fn commit(
        &mut self,
        groups: &[Arc<str>],
        partition: impl Into<Partition>,
        offset: i64,
        has_epoch: bool,
    ) {
        let partition = partition.into();
        let committed = offset - self.read_ahead(&groups[0]);
        if committed < 0 || self.cluster.acting_leader(partition).is_none() {
            return;
        }
        let last = offset
            .checked_sub(1)
            .and_then(|last| self.cluster.log(partition).records.get(last as usize));
        let is_outdated = self.outdated_group == Some(&groups[0]);
        let commit = Commit {
            offset: committed,
            epoch: last
                .map(|last| if is_outdated { 0 } else { last.epoch })
                .filter(|_| has_epoch),
            at_ms: self.now_ms(),
        };
        let has_member = has_epoch || self.cluster.commits_of(&groups[0]).is_none();
        let is_taken = self.cluster.write_groups(coordinator_of(&groups[0]), |all| {
            for group in groups {
                all.entry(Arc::clone(group))
                    .or_default()
                    .insert(partition, commit);
            }
        });
        for group in groups.iter().filter(|_| is_taken) {
            self.has_read(group, partition, offset);
            if self.groups_subscribe() {
                self.assign_uncommitted(group, partition.topic);
                self.ledgers[partition.topic].has_members = true;
            }
            if has_member {
                self.left_ms.insert(Arc::clone(group), commit.at_ms);
            }
        }
    }

    /// The member that tails `orders` leaves its group.
    pub fn end_tail(&mut self) {
        if let Some(group) = self.cluster.tailed_by.take() {
            self.left_ms.insert(group.into(), self.now_ms());
        }
    }

    pub(crate) fn groups_subscribe(&self) -> bool {
        self.membership != Membership::None
    }

    /// How long the offsets of a group last from now on.
    pub fn time_to_expiry(&self, group: &str) -> Duration {
        let commits = self.cluster.commits_of(group).into_iter().flatten();
        let left_ms = commits.map(|(_, commit)| {
            self.membership.renewed_at(self.left_ms[group], commit.at_ms) + OFFSETS_RETENTION_MS
                - self.now_ms()
        });
        Duration::from_millis(left_ms.fold(0, i64::max) as u64)
    }

    /// Returns the group, partition and offset of each `served` commit that has since been replaced or removed.
    pub(crate) fn stale_commits(
        &self,
        served: &Groups,
        asked: &[&Arc<str>],
    ) -> Vec<(Arc<str>, Partition, i64)> {
        let mut stale = Vec::new();
        for (group, commits) in asked.iter().filter_map(|group| served.get_key_value(*group)) {
            let current = |partition| Some(self.cluster.commits_of(group)?.get(partition)?.offset);
            let former = commits
                .iter()
                .filter(|(partition, commit)| current(*partition) != Some(commit.offset));
            stale.extend(former.map(|(partition, commit)| (Arc::clone(group), *partition, commit.offset)));
        }
        stale
    }

    /// How far the next record of a group lies above its commit.
    fn read_ahead(&self, group: &str) -> i64 {
        i64::from(self.last_read_group == Some(group))
    }

    /// A group has yet to begin the partitions of a topic on which it has no commit.
    fn assign_uncommitted(&mut self, group: &Arc<str>, topic: usize) {
        let (cluster, commits) = (&self.cluster, self.cluster.commits_of(group).unwrap());
        for partition in partitions(topic)
            .into_iter()
            .take(cluster.partition_count(topic))
            .filter(|one| !commits.contains_key(one))
        {
            let start = cluster.log(partition).start;
            let first = (start, cluster.serial_at(partition, start));
            self.ledgers[topic].assign(group, partition.number, first, cluster.now_ms());
        }
    }

    /// A reader has read the records of a partition below `offset`.
    pub(crate) fn has_read(&mut self, reader: &Arc<str>, partition: Partition, offset: i64) {
        let (next, now_ms) = (self.cluster.serial_at(partition, offset), self.now_ms());
        self.ledgers[partition.topic].commit(reader, partition.number, (offset, next), now_ms);
    }

    /// A group commits the end of each log of a topic.
    pub fn catch_up(&mut self, group: &str, topic: usize) {
        for partition in partitions(topic) {
            self.commit(
                &[group.into()],
                partition,
                self.cluster.log(partition).end(),
                true,
            );
        }
    }

    /// A group reads nothing, and commits the end.
    pub fn look(&mut self, group: &str, topic: usize) {
        self.ledgers[topic].looks.insert(group.into());
        self.catch_up(group, topic);
    }

    /// Removes groups of one coordinator with their commits on all topics.
    pub fn remove_groups(&mut self, groups: &[Arc<str>], have_expired: bool) {
        let exists = |group: &&Arc<str>| self.cluster.commits_of(group).is_some();
        let (groups, now_ms) = (Vec::from_iter(groups.iter().filter(exists)), self.now_ms());
        let Some(first) = groups.first() else { return };
        let remove = |all: &mut Groups| groups.iter().for_each(|group| _ = all.remove(*group));
        if self.cluster.write_groups(coordinator_of(first), remove) {
            for (ledger, logs) in self.ledgers.iter_mut().zip(&self.cluster.logs) {
                groups
                    .iter()
                    .for_each(|group| ledger.remove_group(group, have_expired, logs, now_ms));
            }
        }
    }

    /// Another client deletes the records below `offset`.
    pub fn purge(&mut self, partition: impl Into<Partition>, offset: i64) {
        let partition = partition.into();
        if self.cluster.acting_leader(partition).is_some() {
            self.move_start(partition, offset, None);
        }
    }

    /// Every leader makes a retention pass.
    pub fn pass(&mut self) {
        for partition in (0..TOPICS.len()).flat_map(partitions) {
            if let Some(kept) = self.cluster.kept_by_pass(partition) {
                self.move_start(partition, kept, None);
                self.cluster.log_mut(partition).on_disk_from = kept;
            }
        }
    }

    /// The same after a calm minute, in which a manager has had time to bring former limits back.
    pub fn watched_pass(&mut self) {
        for partition in (0..TOPICS.len()).flat_map(partitions) {
            if let Some((term, limits)) = self.cluster.leader_with_limits(partition) {
                let (log, now_ms) = (self.cluster.log(partition), self.now_ms());
                let kept_under = |limits| log.kept_by_pass(term.leader, limits, now_ms);
                let ledger = &self.ledgers[partition.topic];
                let checked = ledger.check_probation((partition.number, log), limits, kept_under, now_ms);
                self.check(partition.topic, checked);
            }
        }
        self.pass();
    }

    /// A manager has lowered the `former` limits of a topic under any of these `terms`.
    pub(crate) fn begin_probation(&mut self, topic: usize, former: Limits, terms: &[Terms]) {
        let is_declared = self.resources[topic].as_ref().and_then(|resource| resource.spec);
        let terms = Vec::from_iter(
            terms
                .iter()
                .copied()
                .chain(is_declared.map(|spec| spec.under(self.rule, topic))),
        );
        if is_declared.is_none() || !former.deletes {
            return;
        }
        let mut read_to = BTreeMap::new();
        for group in GROUPS
            .into_iter()
            .filter(|group| terms.iter().all(|terms| terms.protects(group)))
        {
            let commits = self.cluster.commits_of(group).into_iter().flatten();
            // A commit that has come since the check may be the first of its group.
            let is_checked = |at_ms: i64| at_ms < self.now_ms();
            for (partition, commit) in
                commits.filter(|(on, commit)| on.topic == topic && is_checked(commit.at_ms))
            {
                let next = commit.offset + self.read_ahead(group);
                if next <= self.cluster.log(*partition).end() {
                    read_to.insert(
                        (group.into(), partition.number),
                        self.cluster.serial_at(*partition, next),
                    );
                }
            }
        }
        let now_ms = self.now_ms();
        self.ledgers[topic].begin_probation(former, read_to, now_ms);
    }

    pub(crate) fn move_start(&mut self, partition: Partition, offset: i64, author: Option<usize>) {
        let (log, now_ms) = (self.cluster.log(partition), self.now_ms());
        if offset > log.start {
            self.ledgers[partition.topic].move_start((partition.number, log), offset, author, now_ms);
            self.cluster.log_mut(partition).start = offset;
            self.note(format_args!("{partition} starts at {offset}"));
        }
    }

    /// Another client sets `retention.ms`.
    pub fn alter(&mut self, topic: usize, days: i64) {
        self.set(topic, RETENTION_MS, days * DAY_MS);
    }

    /// Another client changes a setting.
    pub fn set(&mut self, topic: usize, key: &str, value: impl fmt::Display) {
        if let Some(present) = &self.cluster.image.topics[topic] {
            let mut overrides = present.overrides.clone();
            overrides.insert(key.to_owned(), value.to_string());
            self.note(format_args!(
                "another client sets {key} of {} to {value}",
                TOPICS[topic]
            ));
            self.ledgers[topic].end_probations();
            self.set_overrides(topic, overrides, None);
        }
    }

    /// Somebody raises `retention.ms` by hand, to save a reader.
    pub fn raise_by_hand(&mut self, topic: usize, days: i64) {
        let declared = self.resources[topic].as_ref().and_then(|resource| resource.spec);
        self.ledgers[topic].manual_raise = Some((days * DAY_MS, declared));
        self.alter(topic, days);
    }

    pub(crate) fn set_overrides(&mut self, topic: usize, overrides: Overrides, author: Option<usize>) {
        let now_ms = self.now_ms();
        self.ledgers[topic].set_overrides(overrides.clone(), author, now_ms);
        self.cluster.set_overrides(topic, overrides);
    }

    pub fn create_topic(&mut self, topic: usize, overrides: Overrides) -> Uuid {
        self.create_topic_of(topic, overrides, PARTITIONS)
    }

    pub fn create_topic_of(&mut self, topic: usize, overrides: Overrides, partitions: usize) -> Uuid {
        let now_ms = self.now_ms();
        self.ledgers[topic].create_topic(overrides.clone(), now_ms);
        self.cluster.create_topic(topic, overrides, partitions)
    }

    /// Gives a topic of one partition its second. Returns whether it had one.
    pub fn add_partition(&mut self, topic: usize) -> bool {
        if self.cluster.partition_count(topic) != 1 {
            return false;
        }
        self.cluster.add_second_partition(topic);
        self.note(format_args!("{} gets a partition", TOPICS[topic]));
        let (first, now_ms) = (self.cluster.next_serial, self.now_ms());
        for group in self.ledgers[topic].add_partition() {
            let commits = self.cluster.commits_of(&group);
            if !commits.is_some_and(|commits| commits.keys().any(|one| one.topic == topic)) {
                continue;
            }
            match self.groups_subscribe() {
                true => self.assign_uncommitted(&group, topic),
                false => self.ledgers[topic].await_job(&group, first, now_ms),
            }
        }
        true
    }

    /// Another client deletes a topic. Returns its overrides.
    pub fn delete_topic(&mut self, topic: usize) -> Option<Overrides> {
        self.end_topic(topic, false)
    }

    /// Another client deletes a topic and creates it again, empty.
    pub fn replace_topic(&mut self, topic: usize) {
        let partitions = self.cluster.partition_count(topic);
        if let Some(overrides) = self.delete_topic(topic) {
            self.create_topic_of(topic, overrides, partitions);
        }
    }

    pub(crate) fn end_topic(&mut self, topic: usize, is_ours: bool) -> Option<Overrides> {
        let (overrides, now_ms) = (
            self.cluster.image.topics[topic].as_ref()?.overrides.clone(),
            self.now_ms(),
        );
        self.ledgers[topic].end_topic(&self.cluster.logs[topic], is_ours, now_ms);
        self.cluster.delete_topic(topic);
        Some(overrides)
    }

    /// An unclean election leaves the records below `end`. `groups` are all that may have a commit on the log.
    pub fn cut(&mut self, partition: impl Into<Partition>, end: i64, groups: &[Arc<str>]) {
        let (partition, now_ms) = (partition.into(), self.now_ms());
        let beyond = groups.iter().filter_map(|group| {
            let commit = self.cluster.commits_of(group)?.get(&partition)?;
            let offset = commit.offset + self.read_ahead(group);
            (offset > end).then(|| (Arc::clone(group), Commit { offset, ..*commit }))
        });
        let beyond: Vec<_> = beyond.collect();
        let last_kept = self.cluster.log(partition).between(0, end).last().copied();
        self.ledgers[partition.topic].cut(partition.number, last_kept, &beyond, now_ms);
        self.cluster.elect_unclean(partition, end);
    }

    /// A broker holds up a request, which may be one of a change.
    pub(crate) fn keep_waiting(&mut self, process: usize, time: Duration) {
        let until_ms = self.now_ms() + time.as_millis() as i64;
        let facts = &mut self.processes[process];
        facts.waiting_until_ms = facts.waiting_until_ms.max(until_ms);
    }

    pub(crate) fn store(&mut self, topic: usize, managed: Option<StoredTopic>) {
        // A topic that no Topic declares is not guarded.
        if managed.as_ref().is_none_or(|managed| managed.owner.is_none()) {
            self.ledgers[topic].forgive();
            self.ledgers[topic].end_probations();
        }
        if managed
            .as_ref()
            .is_none_or(|managed| managed.owner.is_none() && managed.deletion_due_ms.is_none())
        {
            self.ledgers[topic].forget_polls();
        }
        let now_ms = self.now_ms();
        match &managed {
            None => self.ledgers[topic].forget_positions(now_ms),
            Some(managed) if managed.owner.is_none() || managed.trim.is_none() => {
                self.ledgers[topic].end_trim()
            }
            Some(_) => {}
        }
        let min_age = |managed: &Option<StoredTopic>| managed.as_ref().map(|one| one.readers.min_age_ms);
        if min_age(&managed) != min_age(&self.stored[topic]) {
            self.ledgers[topic].redeclare();
        }
        let readers = managed.as_ref().map(|managed| &managed.readers);
        let ignored = readers.and_then(|readers| {
            Some(&readers.ignored.first()?.group).filter(|group| !readers.required.contains(group))
        });
        self.ledgers[topic].ignore(ignored.map(|group| group.as_str().into()), now_ms);
        if managed.as_ref().is_none_or(|managed| managed.owner.is_none()) {
            self.ledgers[topic].forget_arrivals(now_ms);
        }
        if let Some(owner) = managed.as_ref().and_then(|managed| managed.owner.as_ref()) {
            let terms = self.processes[self.leader].topics[topic].terms_now();
            let owned = self.ledgers[topic].own(&owner.name, terms);
            self.check(topic, owned);
        }
        if managed.as_ref().is_some_and(|managed| managed.note.is_some()) {
            self.may_be_in_force(self.leader, topic);
        }
        self.stored[topic] = managed;
    }

    /// Sets the wall clock of the manager so many ms ahead of the true time.
    pub fn set_clock_ahead(&mut self, ahead_ms: i64) {
        self.processes[self.leader].clock_set_ms = self.now_ms();
        self.processes[self.leader].ahead_ms = ahead_ms;
        self.ledgers.iter_mut().for_each(Ledger::redeclare);
        self.ledgers.iter_mut().for_each(Ledger::end_probations);
    }

    /// The manager asks this broker for metadata from now on.
    pub fn connect_to(&mut self, broker: i32) {
        self.processes[self.leader].connected = broker;
    }
}
