//! The only code that changes a Kafka cluster; clippy forbids the calls elsewhere.
//!
//! [`permit`] says why each write is allowed. A [`Sender`] checks at the last moment what can have changed since:
//! the cluster's id, the topic's id and leaders, the values that are replaced, the mode, a pause, a competing writer, the lease
//! and the deadline. A process that only reads has no [`Writer`], and so no sender.
#![allow(clippy::disallowed_methods, reason = "this is where writes are sent")]
pub(crate) mod error;
pub(crate) mod permit;
pub(crate) mod register;
mod replaced;
pub(crate) mod retry;
pub(crate) mod sent;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_core::contract::NotApplied;
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::{
    Answers, Batcher, ClusterClient, ClusterDescription, ClusterError, NeededAcl, TopicMetadata,
    TopicPartition, has_passed, send_by,
};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use self::error::{ChangeError, confirm_cluster};
use self::permit::{Permit, Write, WriteConditions};
use self::replaced::ReplacedValues;
use self::retry::RollbackRetry;
use self::sent::SentWrites;
use crate::leadership::Leadership;
use crate::observe::state::leader_changed;
use crate::topic::store::TopicRecords;

/// How long a leader's word on a topic lasts for `DeleteRecords`, which names neither an id nor an epoch.
const LOOKUP_LASTS: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub(crate) enum WriteError {
    /// Nothing was sent, and nothing will be while this is so.
    Refused(NotApplied),
    Failed(ChangeError),
}

impl From<ClusterError> for WriteError {
    fn from(error: ClusterError) -> Self {
        Self::Failed(error.into())
    }
}

/// Knows the present conditions for a write to a topic.
pub(crate) trait Authority: Sync {
    fn write_conditions(&self, topic: &str) -> WriteConditions;

    /// Reads the time that the check of a lowering goes by, ms. The conditions may depend on that very reading.
    fn time_of_check(&self, clock: &dyn Clock) -> i64 {
        clock.wall_ms()
    }
}

/// What a process that may write keeps between its writes.
#[derive(Debug, Default)]
pub(crate) struct Writer {
    /// `None` where there is no election.
    pub leadership: Option<Leadership>,
    pub sent: Mutex<SentWrites>,
    pub rollback: RollbackRetry,
    /// Alterations that are due at the same time share their requests.
    alterations: Batcher<Permit, Result<(), WriteError>>,
}

pub(crate) struct Sender<'a, C> {
    pub client: &'a C,
    pub topics: &'a TopicRecords,
    pub writer: &'a Writer,
    pub authority: &'a dyn Authority,
}

/// By partition, whether `DeleteRecords` was carried out.
pub(crate) type Trimmed = BTreeMap<TopicPartition, Result<(), WriteError>>;

type Lookup = Result<Answers<Arc<str>, TopicMetadata>, ClusterError>;

impl<C: ClusterClient> Sender<'_, C> {
    /// Makes the write of a permit.
    pub async fn send(&self, permit: Permit) -> Result<(), WriteError> {
        let topic = permit.topic();
        match permit.write() {
            Write::Alter(..) => {
                let alter = |permits| self.alter(permits);
                self.writer.alterations.call(permit, alter).await
            }
            Write::Create(new, replicas) => {
                let deadline = self.confirm(&permit).await?;
                send_by(deadline, self.client.create_topic(new, *replicas)).await?;
                Ok(())
            }
            Write::AddPartitions(count) => {
                let deadline = self.confirm(&permit).await?;
                Ok(send_by(deadline, self.client.create_partitions(topic, *count)).await?)
            }
            // The request names the id, so the controller checks that.
            Write::DeleteTopic => {
                let (deadline, id) = (self.admit(&permit)?, permit.seen().map(|seen| seen.id));
                let deleted = send_by(deadline, self.client.delete_topic(id.unwrap_or_default())).await;
                Ok(deleted.map_err(|error| error.needing(NeededAcl::Topic("Delete", topic)))?)
            }
            Write::Trim(..) => self.trim(&[permit]).await.into_values().collect(),
        }
    }

    /// The last check, with no await after it but that of the write. Returns by when that has to be sent.
    fn admit(&self, permit: &Permit) -> Result<Instant, WriteError> {
        let (topic, grounds) = (permit.topic(), permit.grounds());
        let lease = self
            .writer
            .leadership
            .as_ref()
            .filter(|_| !Defence::Lease.is_removed());
        let Some(leads_until) = lease.map_or(Some(permit.deadline()), Leadership::held_until) else {
            let why = "this process no longer holds the lease";
            return Err(WriteError::Refused(NotApplied::new(Reason::Progressing, why)));
        };
        let conditions = self.authority.write_conditions(topic);
        permit.admit(&conditions).map_err(WriteError::Refused)?;
        if has_passed(permit.deadline()) {
            return Err(ClusterError::not_sent("what it rests on was read more than a minute ago").into());
        }
        tracing::debug!(%topic, write = ?permit.write(), grounds, "writing");
        Ok(permit.deadline().min(leads_until))
    }

    async fn confirm(&self, permit: &Permit) -> Result<Instant, WriteError> {
        let (_, present) = self.look_up(std::slice::from_ref(permit)).await?;
        find_seen(permit, &present)?;
        self.admit(permit)
    }

    /// Checks that the address still leads to the same cluster, and looks up the topics whose ids matter.
    async fn look_up(&self, permits: &[Permit]) -> Result<(ClusterDescription, Lookup), WriteError> {
        let cluster = self.client.describe_cluster().await?;
        let confirmed = confirm_cluster(self.topics, &cluster.id).await;
        confirmed.map_err(WriteError::Failed)?;
        let with_ids = permits.iter().filter(|permit| permit.seen().is_some());
        let names: BTreeSet<Arc<str>> = with_ids.map(|permit| Arc::clone(permit.topic())).collect();
        let present = match names.is_empty() {
            true => Ok(Answers::new()),
            false => self.client.metadata(Some(&names)).await,
        };
        Ok((cluster, present))
    }

    /// One request for all that are admitted. A topic has one change at a time.
    async fn alter(&self, permits: Vec<Permit>) -> Vec<Result<(), WriteError>> {
        let (cluster, present) = match self.look_up(&permits).await {
            Ok(found) => found,
            Err(error) => return vec![Err(error); permits.len()],
        };
        let replaced = match ReplacedValues::read(self.client, &cluster, &permits).await {
            Ok(replaced) => replaced,
            Err(error) => return vec![Err(error.into()); permits.len()],
        };
        let mut edits = BTreeMap::new();
        let admit = |permit: &Permit| {
            find_seen(permit, &present)?;
            let deadline = self.admit(permit)?;
            let outdated =
                || ClusterError::not_sent("another client has changed the settings since they were read");
            edits.insert(
                Arc::clone(permit.topic()),
                replaced.edits(permit).ok_or_else(outdated)?,
            );
            Ok(deadline.min(replaced.deadline.unwrap_or(deadline)))
        };
        let admitted: Vec<Result<Instant, WriteError>> = permits.iter().map(admit).collect();
        let mut altered = match admitted.iter().flatten().min() {
            Some(deadline) => send_by(*deadline, self.client.alter_topics(&edits, false)).await,
            None => Answers::new(),
        };
        let mut sent = self.writer.sent.lock();
        let result = |(permit, admitted): (&Permit, Result<Instant, WriteError>)| {
            admitted?;
            let topic = permit.topic();
            // Not a refusal: whether it is in force is read back.
            let result = altered
                .remove(topic)
                .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()));
            sent.altered(topic, permit.edits(), &result, Instant::now());
            Ok(result?)
        };
        permits.iter().zip(admitted).map(result).collect()
    }

    /// Trims many topics, with two requests for each leader. One that is slow delays no other.
    pub async fn trim(&self, permits: &[Permit]) -> Trimmed {
        let mut by_leader: BTreeMap<Option<i32>, Vec<(&Permit, i32, i64)>> = BTreeMap::new();
        for permit in permits {
            if let (Write::Trim(below, _), Some(seen)) = (permit.write(), permit.seen()) {
                for (partition, offset) in below {
                    let leader = seen.term(*partition).map(|term| term.leader);
                    let of_leader = by_leader.entry(leader).or_default();
                    of_leader.push((permit, *partition, *offset));
                }
            }
        }
        let mut requests = Vec::new();
        for (leader, deletions) in &by_leader {
            requests.push(self.trim_at(*leader, deletions));
        }
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// The leader itself is asked, because it deletes by its own view of the topic.
    async fn trim_at(&self, leader: Option<i32>, deletions: &[(&Permit, i32, i64)]) -> Trimmed {
        let names = deletions.iter().map(|(permit, ..)| Arc::clone(permit.topic()));
        let mut deadline = Instant::now() + LOOKUP_LASTS;
        let present = match leader {
            Some(leader) => self.client.metadata_at(leader, &names.collect()).await,
            None => Err(leader_changed()),
        };
        let (mut trimmed, mut below, mut ids) = (Trimmed::new(), BTreeMap::new(), BTreeMap::new());
        let mut admissions = BTreeMap::new();
        for &(permit, partition, offset) in deletions {
            let key = TopicPartition::new(permit.topic(), partition);
            let admission = admissions
                .entry(permit.topic())
                .or_insert_with(|| self.admit(permit));
            let admitted = admission
                .clone()
                .and_then(|by| match find_seen(permit, &present)? {
                    Some((seen, now)) if seen.term(partition) == now.term(partition) => Ok((by, seen.id)),
                    _ => Err(leader_changed().into()),
                });
            match admitted {
                Ok((by, id)) => {
                    deadline = deadline.min(by);
                    ids.insert(permit.topic(), id);
                    below.insert(key, offset);
                }
                Err(error) => _ = trimmed.insert(key, Err(error)),
            }
        }
        let Some(leader) = leader.filter(|_| !below.is_empty()) else {
            return trimmed;
        };
        for (key, result) in send_by(deadline, self.client.delete_records_at(leader, &below)).await {
            if let (Some(id), Some(offset)) = (ids.get(&key.topic), below.get(&key)) {
                let mut sent = self.writer.sent.lock();
                sent.trimmed(&key, *id, *offset, &result, Instant::now());
            }
            trimmed.insert(key, result.map_err(WriteError::from));
        }
        trimmed
    }
}

/// The topic of a permit as it was seen and as it is now, if it is still the same one.
fn find_seen<'a>(
    permit: &'a Permit,
    present: &'a Lookup,
) -> Result<Option<(&'a TopicMetadata, &'a TopicMetadata)>, WriteError> {
    let Some(seen) = permit.seen() else {
        return Ok(None);
    };
    match present.as_ref().map_err(Clone::clone)?.get(permit.topic()) {
        Some(Ok(now)) if now.id == seen.id => Ok(Some((seen, now))),
        Some(Err(error)) => Err(error.clone().into()),
        _ => Err(ClusterError::not_sent("the topic was created again since it was read").into()),
    }
}
