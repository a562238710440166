//! Positions and groups as bytes in the state store.
//!
//! Keys start with the group, so that a group's commits can be removed by prefix. Every name has its length
//! before it, so that no group's keys are a prefix of another's.
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tidemark_core::newtypes::TopicRef;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::groups::coordinator::Coordinator;
use crate::groups::coordinator::patterns::match_patterns;
use crate::groups::pending_offsets::PendingOffset;
use crate::groups::record::{CommittedOffset, CoordinatorRecord, GroupSnapshot, Interest, PositionKey};
use crate::groups::step::Now;

/// An entry that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("an entry of the table {table} cannot be read: {reason}")]
pub struct Unreadable {
    pub table: &'static str,
    pub reason: String,
}

/// Why positions could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum PositionsError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An entry is damaged. It is not dropped: the guard would not protect a reader that is missing.
    #[error("{0}")]
    Unreadable(#[from] Unreadable),
}

impl Unreadable {
    pub(super) fn new(table: Table, reason: impl ToString) -> Self {
        Self {
            table: table.name(),
            reason: reason.to_string(),
        }
    }
}

pub(super) fn to_json(table: Table, value: &impl Serialize) -> Result<Vec<u8>, Unreadable> {
    serde_json::to_vec(value).map_err(|error| Unreadable::new(table, error))
}

pub(super) fn from_json<T: DeserializeOwned>(table: Table, bytes: &[u8]) -> Result<T, Unreadable> {
    serde_json::from_slice(bytes).map_err(|error| Unreadable::new(table, error))
}

pub(super) fn put_name(bytes: &mut Vec<u8>, name: &str) {
    #[expect(
        clippy::expect_used,
        reason = "a name came in a request, which is far smaller"
    )]
    let len = u32::try_from(name.len()).expect("a name below 4 GiB");
    bytes.extend_from_slice(&len.to_be_bytes());
    bytes.extend_from_slice(name.as_bytes());
}

fn group_key(group: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(group.len() + 4);
    put_name(&mut bytes, group);
    bytes
}

pub(super) fn position_key(key: &PositionKey) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(key.group.len() + key.topic.len() + 12);
    put_name(&mut bytes, &key.group);
    put_name(&mut bytes, &key.topic);
    bytes.extend_from_slice(&key.partition.to_be_bytes());
    bytes
}

pub fn read_position_key(bytes: &[u8]) -> Option<PositionKey> {
    let (group, rest) = take_name(bytes)?;
    let (topic, rest) = take_name(rest)?;
    Some(PositionKey {
        group: Arc::from(group),
        topic: Arc::from(topic),
        partition: i32::from_be_bytes(rest.try_into().ok()?),
    })
}

fn take_name(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (len, rest) = bytes.split_first_chunk::<4>()?;
    let (name, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*len)).ok()?)?;
    Some((std::str::from_utf8(name).ok()?, rest))
}

fn interest_key(group: &str, TopicRef(topic): TopicRef<'_>) -> Vec<u8> {
    let mut bytes = group_key(group);
    put_name(&mut bytes, topic);
    bytes
}

pub fn read_interest(key: &[u8], value: &[u8]) -> Result<(Arc<str>, Arc<str>, Interest), Unreadable> {
    let names = take_name(key).and_then(|(group, rest)| Some((group, take_name(rest)?)));
    let Some((group, (topic, []))) = names else {
        let reason = "the key is not a group and a topic";
        return Err(Unreadable::new(Table::Interests, reason));
    };
    let interest = from_json(Table::Interests, value)?;
    Ok((Arc::from(group), Arc::from(topic), interest))
}

/// A commit: five numbers, then the metadata. Written thousands of times a second, so not JSON.
const COMMIT_BYTES: usize = 8 + 4 + 8 + 8 + 16;

/// A commit's expiry (-1 for never) is stored in this form, from -2 down, if the commit is beyond the log
/// end. Earlier versions read that as never. Applied twice, it gives the expiry again.
fn marked(expire_ms: i64) -> i64 {
    (-3_i64).saturating_sub(expire_ms)
}

pub(super) fn commit_value(value: &CommittedOffset) -> Vec<u8> {
    let expire_ms = value.expire_ms.unwrap_or(-1);
    let expire_ms = if value.beyond_end {
        marked(expire_ms)
    } else {
        expire_ms
    };
    let mut bytes = Vec::with_capacity(COMMIT_BYTES + value.metadata.len());
    bytes.extend_from_slice(&value.offset.to_be_bytes());
    bytes.extend_from_slice(&value.leader_epoch.to_be_bytes());
    bytes.extend_from_slice(&value.commit_ms.to_be_bytes());
    bytes.extend_from_slice(&expire_ms.to_be_bytes());
    bytes.extend_from_slice(value.topic_id.as_bytes());
    bytes.extend_from_slice(value.metadata.as_bytes());
    bytes
}

pub fn read_commit_value(bytes: &[u8]) -> Option<CommittedOffset> {
    let (offset, rest) = bytes.split_first_chunk()?;
    let (leader_epoch, rest) = rest.split_first_chunk()?;
    let (commit_ms, rest) = rest.split_first_chunk()?;
    let (expire_ms, rest) = rest.split_first_chunk()?;
    let (topic_id, metadata) = rest.split_first_chunk()?;
    let expire_ms = i64::from_be_bytes(*expire_ms);
    let beyond_end = expire_ms < -1;
    let expire_ms = if beyond_end { marked(expire_ms) } else { expire_ms };
    Some(CommittedOffset {
        offset: i64::from_be_bytes(*offset),
        leader_epoch: i32::from_be_bytes(*leader_epoch),
        metadata: Arc::from(std::str::from_utf8(metadata).ok()?),
        commit_ms: i64::from_be_bytes(*commit_ms),
        expire_ms: (expire_ms >= 0).then_some(expire_ms),
        topic_id: Uuid::from_bytes(*topic_id),
        beyond_end,
    })
}

pub fn read_group(key: &[u8], value: &[u8]) -> Result<(String, GroupSnapshot), Unreadable> {
    let id = match take_name(key) {
        Some((id, [])) => id.to_owned(),
        _ => return Err(Unreadable::new(Table::Groups, "the key is not a group id")),
    };
    let snapshot = from_json(Table::Groups, value)?;
    Ok((id, snapshot))
}

/// The records as one batch, in their order. Of several snapshots of one group only the last is written.
pub fn batch<'a>(
    records: impl DoubleEndedIterator<Item = &'a CoordinatorRecord>,
) -> Result<Batch, Unreadable> {
    let mut written = std::collections::BTreeSet::new();
    let mut batched: Vec<&CoordinatorRecord> = records
        .rev()
        .filter(|record| match record {
            CoordinatorRecord::Group { group, .. } => written.insert(Arc::clone(group)),
            // A snapshot before the removal is that of an earlier group of the same name.
            CoordinatorRecord::RemoveGroup { group, .. } => {
                written.insert(Arc::clone(group));
                true
            }
            _ => true,
        })
        .collect();
    batched.reverse();
    let mut batch = Batch::new();
    for record in batched {
        add(&mut batch, record)?;
    }
    Ok(batch)
}

fn add(batch: &mut Batch, record: &CoordinatorRecord) -> Result<(), Unreadable> {
    match record {
        CoordinatorRecord::Commit { key, value } => {
            batch.put(Table::CommittedOffsets, position_key(key), commit_value(value));
        }
        CoordinatorRecord::RemoveCommit { key, former } => {
            batch.remove(Table::CommittedOffsets, position_key(key));
            if let Some(former) = former {
                // Rare, so JSON.
                let former = to_json(Table::FormerPositions, former)?;
                batch.put(Table::FormerPositions, position_key(key), former);
            }
        }
        CoordinatorRecord::RemoveFormer { key } => {
            batch.remove(Table::FormerPositions, position_key(key));
        }
        CoordinatorRecord::Interest {
            group,
            topic,
            interest,
        } => {
            let key = interest_key(group, TopicRef(topic));
            match interest {
                Some(interest) => batch.put(Table::Interests, key, to_json(Table::Interests, interest)?),
                None => batch.remove(Table::Interests, key),
            };
        }
        CoordinatorRecord::Group { group, snapshot } => {
            let value = to_json(Table::Groups, snapshot)?;
            batch.put(Table::Groups, group_key(group), value);
        }
        CoordinatorRecord::RemoveGroup { group, remove_former } => {
            batch.remove(Table::Groups, group_key(group));
            batch.remove_prefix(Table::CommittedOffsets, group_key(group));
            batch.remove_prefix(Table::Interests, group_key(group));
            if *remove_former {
                batch.remove_prefix(Table::FormerPositions, group_key(group));
            }
        }
    }
    Ok(())
}

pub(super) fn load(store: &Store, coordinator: &mut Coordinator, now: Now) -> Result<(), PositionsError> {
    let damaged = |table| Unreadable::new(table, "the entry is too short or not UTF-8");
    for (key, value) in store.scan(Table::CommittedOffsets)? {
        let commit = read_position_key(&key).zip(read_commit_value(&value));
        let (key, value) = commit.ok_or_else(|| damaged(Table::CommittedOffsets))?;
        coordinator.load_commit(&key, value, now);
    }
    for (key, value) in store.scan(Table::FormerPositions)? {
        let key = read_position_key(&key).ok_or_else(|| damaged(Table::FormerPositions))?;
        coordinator.load_former(&key, from_json(Table::FormerPositions, &value)?);
    }
    for (key, value) in store.scan(Table::Interests)? {
        let (group, topic, interest) = read_interest(&key, &value)?;
        coordinator.load_interest(&group, TopicRef(&topic), interest, now);
    }
    let matching = match_patterns(coordinator.patterns_left(), coordinator.topics());
    coordinator.set_matching(&matching);
    for (key, value) in store.scan(Table::Groups)? {
        let (id, snapshot) = read_group(&key, &value)?;
        coordinator.load_group(&id, snapshot, now);
    }
    for (key, value) in store.scan(Table::PendingOffsets)? {
        let offset = PendingOffset::read(&key, &value).ok_or_else(|| damaged(Table::PendingOffsets))?;
        coordinator.load_pending_offset(offset, now);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
