//! A member of a group of the consumer protocol, and how it is moved towards its target.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::assignor::Partitions;
use crate::group_coordinator::ClientIdentity;
use crate::groups::memory_budget::{MEMBER, PARTITION, TEXT, sum};

/// Epoch of a member that joins.
pub(super) const JOINING: i32 = 0;
/// Epoch with which a member leaves.
pub(super) const LEAVING: i32 = -1;
/// Epoch with which a static member leaves for a while.
pub(super) const AWAY: i32 = -2;

/// How far a member is from its target assignment (Kafka's `MemberState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MemberState {
    Stable,
    /// The member must revoke partitions first (`UNREVOKED_PARTITIONS`).
    Unrevoked,
    /// Partitions of its target still belong to other members (`UNRELEASED_PARTITIONS`).
    Unreleased,
}

#[derive(Debug, Clone)]
pub struct ConsumerMember {
    pub(super) id: Arc<str>,
    pub(super) instance_id: Option<Arc<str>>,
    pub(super) rack_id: Option<String>,
    pub(super) client: Arc<ClientIdentity>,
    pub(super) epoch: i32,
    pub(super) previous_epoch: i32,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) topics: BTreeSet<String>,
    pub(super) regex: Option<String>,
    /// Topics the pattern matches.
    pub(super) matched: BTreeSet<String>,
    pub(super) assignor: Option<String>,
    pub(super) assigned: Partitions,
    pub(super) revoking: Partitions,
    pub(super) state: MemberState,
    /// When it is removed unless it sends a heartbeat, monotonic.
    pub(super) session_deadline_ms: i64,
    /// When it is removed unless it has revoked its surplus partitions, monotonic.
    pub(super) revoke_deadline_ms: Option<i64>,
}

impl ConsumerMember {
    pub(in crate::groups) fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub(in crate::groups) fn client(&self) -> &Arc<ClientIdentity> {
        &self.client
    }

    /// Bytes it holds in memory.
    pub(in crate::groups) fn weight(&self) -> usize {
        let texts = [Some(&self.id), self.instance_id.as_ref(), Some(&self.client.id)];
        let texts = texts.into_iter().flatten().map(|text| TEXT + text.len());
        let settings = [&self.rack_id, &self.regex, &self.assignor].into_iter().flatten();
        let settings = settings.chain(&self.topics).chain(&self.matched);
        let partitions = self.assigned.values().chain(self.revoking.values());
        let partitions = partitions.map(|partitions| TEXT + PARTITION * partitions.len());
        MEMBER
            + sum(texts
                .chain(settings.map(|text| TEXT + text.len()))
                .chain(partitions))
    }

    /// Topics it subscribes to, by name or by pattern.
    pub(super) fn subscribed(&self) -> impl Iterator<Item = &String> {
        self.topics.union(&self.matched)
    }

    /// Partitions it may still be reading.
    pub(in crate::groups) fn owned(&self) -> impl Iterator<Item = (Uuid, i32)> {
        self.assigned.iter().chain(&self.revoking).flat_map(pairs)
    }
}

fn pairs((topic, partitions): (&Uuid, &BTreeSet<i32>)) -> impl Iterator<Item = (Uuid, i32)> + use<> {
    let topic = *topic;
    partitions
        .clone()
        .into_iter()
        .map(move |partition| (topic, partition))
}

pub(super) fn contains(partitions: &Partitions, topic: Uuid, partition: i32) -> bool {
    partitions.get(&topic).is_some_and(|own| own.contains(&partition))
}

pub(super) fn is_subset(part: &Partitions, whole: &Partitions) -> bool {
    part.iter()
        .flat_map(pairs)
        .all(|(topic, partition)| contains(whole, topic, partition))
}

fn split(partitions: &Partitions, keep: impl Fn(Uuid, i32) -> bool) -> (Partitions, Partitions) {
    let (mut kept, mut rest) = (Partitions::new(), Partitions::new());
    for (topic, partition) in partitions.iter().flat_map(pairs) {
        let side = if keep(topic, partition) {
            &mut kept
        } else {
            &mut rest
        };
        side.entry(topic).or_default().insert(partition);
    }
    (kept, rest)
}

fn overlap(left: &Partitions, right: &Partitions) -> bool {
    left.iter()
        .flat_map(pairs)
        .any(|(topic, partition)| contains(right, topic, partition))
}

/// The member that owns each partition: it is assigned to it, or not revoked yet.
pub(super) type PartitionOwners = HashMap<(Uuid, i32), Arc<str>>;

impl ConsumerMember {
    /// Takes one step towards `target` of `epoch` (Kafka's `CurrentAssignmentBuilder`). `owned` is what the
    /// member reports to own, `None` if it did not report.
    ///
    /// A member gets a partition only once its previous owner has confirmed the revocation, and its epoch
    /// grows only once it has revoked all surplus partitions itself.
    pub(super) fn reconcile(
        &mut self,
        target: &Partitions,
        epoch: i32,
        owned: Option<&Partitions>,
        owners: &mut PartitionOwners,
        now_ms: i64,
    ) {
        match self.state {
            MemberState::Stable if self.epoch == epoch => return,
            MemberState::Unrevoked if owned.is_none_or(|owned| overlap(owned, &self.revoking)) => return,
            MemberState::Stable | MemberState::Unrevoked | MemberState::Unreleased => {}
        }
        for pair in self.revoking.iter().flat_map(pairs) {
            owners.remove(&pair);
        }
        self.revoking.clear();
        self.revoke_deadline_ms = None;
        let (kept, surplus) = split(&self.assigned, |topic, partition| {
            contains(target, topic, partition)
        });
        let has_surplus = owned.is_none_or(|owned| overlap(owned, &surplus));
        self.assigned = kept;
        if !surplus.is_empty() && has_surplus {
            self.revoking = surplus;
            self.state = MemberState::Unrevoked;
            self.revoke_deadline_ms = Some(now_ms.saturating_add(i64::from(self.rebalance_timeout_ms)));
            return;
        }
        for pair in surplus.iter().flat_map(pairs) {
            owners.remove(&pair);
        }
        self.state = MemberState::Stable;
        for pair in target.iter().flat_map(pairs) {
            match owners.get(&pair) {
                Some(owner) if *owner != self.id => self.state = MemberState::Unreleased,
                _ => {
                    owners.insert(pair, Arc::clone(&self.id));
                    self.assigned.entry(pair.0).or_default().insert(pair.1);
                }
            }
        }
        if self.epoch != epoch {
            self.previous_epoch = self.epoch;
            self.epoch = epoch;
        }
    }
}
