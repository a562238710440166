//! The memory that groups and positions may hold, and the share of one principal or address.
//!
//! Kafka limits a group by the size of one record of its offsets topic and a broker by its heap, so a client
//! that creates groups without end takes it down. Here every group and position is weighed, and a request
//! that would exceed a limit is rejected before anything changes. What is stored already continues to work:
//! members renew their sessions, positions advance.
//!
//! Weights are estimates of what the structures take in memory, on the high side.
use std::collections::HashMap;
use std::sync::Arc;

use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, JoinGroupRequest};
use tidemark_net::connection_limit::ClientShares;
use tidemark_protocol::creator::Creator;

use crate::group_coordinator::ClientIdentity;
use crate::groups::config::GroupConfig;

/// A group without members, bytes.
pub(super) const GROUP: usize = 512;
/// A member without its texts, bytes.
pub(super) const MEMBER: usize = 512;
/// A text or byte string beyond its length, bytes.
pub(super) const TEXT: usize = 64;
/// A partition that is assigned to a member, bytes.
pub(super) const PARTITION: usize = 96;

pub(super) fn sum(weights: impl IntoIterator<Item = usize>) -> usize {
    weights.into_iter().fold(0, usize::saturating_add)
}

pub(super) fn texts<T: AsRef<[u8]>>(texts: impl IntoIterator<Item = T>) -> usize {
    let texts = texts.into_iter();
    sum(texts.map(|text| TEXT.saturating_add(text.as_ref().len())))
}

/// The weight of the member that a JoinGroup describes.
pub(super) fn weight_of_join(request: &JoinGroupRequest, client_id: &str) -> usize {
    let protocols = request.protocols.iter();
    sum([
        MEMBER,
        texts([client_id]),
        texts(request.group_instance_id.as_deref()),
        sum(protocols.map(|protocol| texts([&*protocol.name]).saturating_add(protocol.metadata.len()))),
    ])
}

/// The weight of what a member of the consumer protocol reports; it keeps what it does not report again.
pub(super) fn weight_of_heartbeat(request: &ConsumerGroupHeartbeatRequest) -> usize {
    let settings = [
        &request.instance_id,
        &request.rack_id,
        &request.subscribed_topic_regex,
    ];
    let topics = request.subscribed_topic_names.iter().flatten();
    sum([
        if request.member_epoch == 0 { MEMBER } else { 0 },
        texts(settings.into_iter().flatten().map(|text| &**text)),
        texts(topics.map(|name| name.as_str())),
    ])
}

#[derive(Debug, Default)]
struct GroupUsage {
    bytes: usize,
    /// Bytes that its positions have grown by since the start.
    positions: usize,
    /// Who created the group, or first used it after a restart.
    creator: Option<Creator>,
}

impl GroupUsage {
    fn total(&self) -> usize {
        self.bytes.saturating_add(self.positions)
    }
}

/// What all groups hold, and the limits.
#[derive(Debug)]
pub(super) struct MemoryBudget {
    config: Arc<GroupConfig>,
    groups: HashMap<Arc<str>, GroupUsage>,
    bytes: usize,
    created: ClientShares<Creator>,
    bytes_by_creator: ClientShares<Creator>,
}

impl MemoryBudget {
    pub fn new(config: Arc<GroupConfig>) -> Self {
        Self {
            config,
            groups: HashMap::new(),
            bytes: 0,
            created: ClientShares::default(),
            bytes_by_creator: ClientShares::default(),
        }
    }

    /// Bytes that all groups hold.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Sets what a group holds beside its id; `None` for a group that is gone.
    pub fn set(&mut self, id: &Arc<str>, weight: Option<usize>) {
        let Some(weight) = weight else {
            if let Some(usage) = self.groups.remove(id) {
                self.bytes = self.bytes.saturating_sub(usage.bytes);
                if let Some(creator) = &usage.creator {
                    self.created.resize(creator, 1, 0);
                    self.bytes_by_creator.resize(creator, usage.total(), 0);
                }
            }
            return;
        };
        let usage = self.groups.entry(Arc::clone(id)).or_default();
        let bytes = sum([GROUP, id.len(), weight]);
        self.bytes = self.bytes.saturating_sub(usage.bytes).saturating_add(bytes);
        if let Some(creator) = &usage.creator {
            self.bytes_by_creator.resize(creator, usage.bytes, bytes);
        }
        usage.bytes = bytes;
    }

    /// A change of the group's positions took the weight of all positions from `before` to `after`.
    pub(crate) fn resize_positions(&mut self, id: &str, before: usize, after: usize) {
        if before != after
            && let Some(usage) = self.groups.get_mut(id)
        {
            let positions = usage.positions.saturating_add(after).saturating_sub(before);
            if let Some(creator) = &usage.creator {
                self.bytes_by_creator.resize(creator, usage.positions, positions);
            }
            usage.positions = positions;
        }
    }

    /// Charges a group to the client that uses it, unless it is charged to another one.
    pub(crate) fn charge_to(&mut self, id: &Arc<str>, client: &ClientIdentity) {
        let usage = self.groups.entry(Arc::clone(id)).or_default();
        if usage.creator.is_none()
            && let Some(creator) = client.creator()
        {
            self.created.resize(&creator, 0, 1);
            self.bytes_by_creator.resize(&creator, 0, usage.total());
            usage.creator = Some(creator);
        }
    }

    /// The part of `free` bytes that a group may grow by; one that is not charged yet uses the share of
    /// `client`.
    pub fn share(&self, id: &str, client: Option<&ClientIdentity>, free: usize) -> usize {
        let left = |creator: &Creator| self.bytes_by_creator.left(creator, free);
        match self.groups.get(id).and_then(|usage| usage.creator.as_ref()) {
            Some(creator) => left(creator),
            None => client
                .and_then(ClientIdentity::creator)
                .as_ref()
                .map_or(free, left),
        }
    }

    /// Whether a group may hold `added` bytes more of its share of `free`. A request that adds
    /// nothing is always accepted.
    pub(crate) fn allows_growth(&self, id: &str, added: usize, free: usize) -> bool {
        let bytes = self.groups.get(id).map_or(0, |usage| usage.bytes);
        added == 0 || (bytes.saturating_add(added) <= self.config.max_group_bytes && added <= free)
    }

    /// Checks that a client may add `added` bytes to a group, which it creates if there is none;
    /// the error names the limit that is exceeded.
    pub fn check(&self, id: &str, client: &ClientIdentity, added: usize, free: usize) -> Result<(), String> {
        let (count, max) = (self.groups.len(), self.config.max_groups);
        let exists = self.groups.contains_key(id);
        let free_groups = max.saturating_sub(count);
        let allows = |creator: Creator| self.created.allows(&creator, free_groups);
        if !exists && !client.creator().map_or(free_groups > 0, allows) {
            return Err(format!(
                "There are {count} groups, of {max} that this server keeps for all clients together."
            ));
        }
        let free = self.share(id, Some(client), free);
        if (exists || GROUP.saturating_add(id.len()) <= free) && self.allows_growth(id, added, free) {
            return Ok(());
        }
        let (own, all) = (self.config.max_group_bytes, self.config.max_bytes);
        Err(format!(
            "The member needs {added} bytes: a group may hold {own} bytes and all groups together {all}, \
             of which {free} are left for this one."
        ))
    }
}

#[cfg(test)]
mod tests;
