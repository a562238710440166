//! A storage in memory that can be slow, away, lying or guarded, for tests of the reconciliations.
use std::collections::BTreeMap;

use futures::stream::{self, BoxStream, StreamExt as _};
use parking_lot::Mutex;
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EngineEvent, Health, InForce, ObservedPartition,
    ObservedTopic, OnLoss, Outcome, OwnedTopic, Owner, PartitionInForce, PendingChange, ProblemCode,
    ReaderAtRisk, ReaderKind, ReadersSummary, Verdict, Volume,
};
use tidemark_core::reason::Reason;
use tidemark_core::settings;
use tidemark_core::settings::{Overrides, ValueSource};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Backend, Storage, StorageError};

/// How the storage behaves.
#[derive(Debug, Default)]
pub struct Behaviour {
    /// The fake stands for a Kafka cluster.
    pub is_kafka: bool,
    /// The engine is unreachable.
    pub away: bool,
    /// Changes are made, but the reply is lost.
    pub replies_lost: bool,
    /// Success is answered, and the old settings stay.
    pub lies: bool,
    /// Position of a reader called `billing` that a lowering must not pass: while it is set, lowerings wait.
    pub reader_at: Option<i64>,
    /// Such a lowering is answered with `Progressing`, as on a Kafka cluster.
    pub queues: bool,
    /// Topics whose names collide with everything.
    pub collides: bool,
    /// The size that the file system reports, if a test overrides the default.
    pub volume_bytes: Option<i64>,
}

/// See the module.
#[derive(Debug, Default)]
pub struct FakeStorage {
    /// How it behaves.
    pub behaviour: Mutex<Behaviour>,
    /// What it holds.
    pub topics: Mutex<BTreeMap<String, ObservedTopic>>,
    /// Every change that was asked for.
    pub calls: Mutex<Vec<String>>,
    /// By topic, whether its Topic was last reported as valid.
    pub confirmed: Mutex<BTreeMap<String, bool>>,
}

fn retention_ms(config: &Overrides) -> i64 {
    let text = config.get("retention.ms").map_or("604800000", String::as_str);
    text.parse().ok().filter(|ms| *ms >= 0).unwrap_or(i64::MAX)
}

fn in_force(desired: &DesiredTopic) -> InForce {
    let all = settings::in_force(&[(ValueSource::Topic, &desired.config)]);
    let shown = |key: &str| ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"].contains(&key);
    InForce {
        config: all
            .into_iter()
            .filter(|(key, value)| value.source == ValueSource::Topic || shown(key))
            .collect(),
        partition_config: desired
            .partition_config
            .iter()
            .map(|entry| PartitionInForce {
                partition: entry.partition,
                config: settings::in_force(&[(ValueSource::Partition, &entry.config)])
                    .into_iter()
                    .filter(|(_, value)| value.source == ValueSource::Partition)
                    .collect(),
            })
            .collect(),
    }
}

/// A verdict with nothing in it.
pub fn verdict(outcome: Outcome, reason: Reason, message: &str) -> Verdict {
    serde_json::from_value(serde_json::json!({
        "verdict": outcome, "reason": reason, "message": message, "readersChecked": 1,
    }))
    .expect("a verdict")
}

impl FakeStorage {
    fn present(&self) -> Result<(), StorageError> {
        if self.behaviour.lock().away {
            Err(StorageError::Unreachable("connection refused".to_owned()))
        } else {
            Ok(())
        }
    }

    fn answer(&self, verdict: Verdict) -> Result<Verdict, StorageError> {
        if self.behaviour.lock().replies_lost {
            return Err(StorageError::Unreachable("no answer within 10 s".to_owned()));
        }
        Ok(verdict)
    }

    /// The reader catches up: the pending change is applied, as in the engine.
    pub fn catch_up(&self) {
        self.behaviour.lock().reader_at = None;
        let mut topics = self.topics.lock();
        topics.retain(|_, topic| {
            topic.paused || topic.pending.as_ref().is_none_or(|pending| !pending.deletion)
        });
        for topic in topics.values_mut().filter(|topic| !topic.paused) {
            if let Some(pending) = topic.pending.take() {
                let desired = DesiredTopic {
                    config: pending.config,
                    partition_config: pending.partition_config,
                    ..DesiredTopic::default()
                };
                topic.in_force = in_force(&desired);
            }
        }
    }

    fn check_readers(&self, topic: &ObservedTopic, desired: &DesiredTopic) -> Option<Verdict> {
        let position = self.behaviour.lock().reader_at?;
        let now = topic
            .in_force
            .config
            .iter()
            .map(|(key, value)| (key.clone(), value.value.clone()))
            .collect();
        if retention_ms(&desired.config) >= retention_ms(&now) || desired.readers.on_loss == OnLoss::Allow {
            return None;
        }
        let mut refused = verdict(
            Outcome::Refused,
            Reason::SlowReader,
            &format!("billing is at {position} of partition 0 and would lose 10"),
        );
        refused.pending = true;
        if self.behaviour.lock().queues {
            refused.reason = Reason::Progressing;
            return Some(refused);
        }
        refused.readers_at_risk = vec![ReaderAtRisk {
            kind: ReaderKind::Group,
            name: "billing".to_owned(),
            partition: 0,
            position: Some(position),
            records_at_risk: 10,
            records_at_least: None,
            behind_ms: None,
            detail: None,
            certain: true,
        }];
        Some(refused)
    }
}

impl Backend for FakeStorage {
    fn kind(&self) -> StorageKind {
        match self.behaviour.lock().is_kafka {
            true => StorageKind::Kafka,
            false => StorageKind::Engine,
        }
    }

    fn confirm_trim(&self, topic: &str, _: &Owner, desired: Option<&DesiredTopic>) {
        self.confirmed.lock().insert(topic.to_owned(), desired.is_some());
    }
}

impl Storage for FakeStorage {
    async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        self.present()?;
        let mut found = self.topics.lock().get(topic).cloned();
        if let (Some(topic), Some(bytes)) = (&mut found, self.behaviour.lock().volume_bytes) {
            topic.volume.total_bytes = bytes;
        }
        Ok(found)
    }

    async fn plan(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        self.present()?;
        Ok(verdict(Outcome::Unchanged, Reason::Applied, ""))
    }

    async fn apply(&self, name: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        self.present()?;
        self.calls.lock().push(format!("apply {name}"));
        if self.behaviour.lock().collides {
            return Err(StorageError::refused(
                ProblemCode::NameCollision,
                "collides with a.b_c",
            ));
        }
        let mut topics = self.topics.lock();
        let count = topics.len();
        let new = !topics.contains_key(name);
        let topic = topics
            .entry(name.to_owned())
            .or_insert_with(|| observed(name, &format!("id-{count}"), desired));
        if let (Some(owner), Some(asks)) = (&topic.owner, &desired.owner)
            && owner.uid != asks.uid
            && desired.takes_over.as_ref() != Some(&owner.uid)
        {
            return Err(StorageError::refused(ProblemCode::Conflict, "somebody else's"));
        }
        topic.owner.clone_from(&desired.owner);
        topic.retained_for = None;
        topic.readers_policy = desired.readers.clone();
        topic.access.clone_from(&desired.access);
        topic.accepts_unenforced_access = desired.accepts_unenforced_access;
        topic.deletion_policy = desired.deletion_policy;
        (topic.deletion_delay_ms, topic.deletion_due_ms) = (desired.deletion_delay_ms, None);
        topic.paused = desired.paused;
        if desired.paused {
            topic.pending.take_if(|pending| pending.deletion);
            return self.answer(verdict(Outcome::Refused, Reason::Paused, "the topic is paused"));
        }
        let asked = usize::try_from(desired.partitions.unwrap_or(1)).expect("positive");
        while topic.partitions.len() < asked {
            let partition = i32::try_from(topic.partitions.len()).expect("few");
            topic.partitions.push(partition_of(partition));
        }
        if !new && let Some(refused) = self.check_readers(topic, desired) {
            topic.pending = Some(PendingChange {
                request_id: desired.request_id.clone(),
                since_ms: 1_000,
                deletion: false,
                config: desired.config.clone(),
                partition_config: desired.partition_config.clone(),
                verdict: refused.clone(),
            });
            return self.answer(refused);
        }
        topic.pending = None;
        if !self.behaviour.lock().lies {
            topic.in_force = in_force(desired);
        }
        self.answer(verdict(
            Outcome::Applied,
            Reason::Applied,
            "all readers keep what they have not read",
        ))
    }

    async fn delete(&self, name: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        self.present()?;
        self.calls
            .lock()
            .push(format!("delete {name} {:?}", request.policy));
        let mut topics = self.topics.lock();
        let Some(topic) = topics.get_mut(name) else {
            return self.answer(verdict(Outcome::Unchanged, Reason::Applied, "not there"));
        };
        let deleting = topic.deletion_due_ms.and(topic.retained_for.as_ref());
        if topic
            .owner
            .as_ref()
            .or(deleting)
            .is_none_or(|owner| owner.uid != request.owner)
        {
            return Err(StorageError::refused(ProblemCode::Conflict, "somebody else's"));
        }
        if request.policy == Some(DeletionPolicy::Retain) {
            topic.retained_for = topic.owner.take().or(topic.retained_for.take());
            topic.deletion_due_ms = request.delay_ms;
            return self.answer(verdict(Outcome::Applied, Reason::Applied, "released"));
        }
        if self.behaviour.lock().reader_at.is_some() {
            let refused = verdict(Outcome::Refused, Reason::SlowReader, "billing would lose 10");
            topic.pending = Some(PendingChange {
                request_id: request.request_id.clone(),
                since_ms: 1_000,
                deletion: true,
                config: Overrides::new(),
                partition_config: Vec::new(),
                verdict: refused.clone(),
            });
            return self.answer(refused);
        }
        topics.remove(name);
        self.answer(verdict(Outcome::Applied, Reason::Applied, "deleted"))
    }

    /// Every delay is over at once.
    async fn due_deletions(&self) -> Result<Vec<OwnedTopic>, StorageError> {
        self.present()?;
        let due = |topic: &ObservedTopic| {
            Some(OwnedTopic {
                topic: topic.name.clone(),
                owner: topic.deletion_due_ms.and(topic.retained_for.clone())?,
            })
        };
        Ok(self.topics.lock().values().filter_map(due).collect())
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        self.present()?;
        Ok(stream::pending().boxed())
    }
}

fn partition_of(partition: i32) -> ObservedPartition {
    serde_json::from_value(serde_json::json!({
        "partition": partition, "logStart": 0, "highWatermark": 100, "logEnd": 100, "sizeBytes": 1000, "segments": 1,
    }))
    .expect("a partition")
}

fn observed(name: &str, id: &str, desired: &DesiredTopic) -> ObservedTopic {
    ObservedTopic {
        unpublished: None,
        name: name.to_owned(),
        id: id.to_owned(),
        owner: None,
        retained_for: None,
        unmanaged: BTreeMap::new(),
        readers_policy: desired.readers.clone(),
        access: desired.access.clone(),
        acceptances: tidemark_core::contract::Acceptances::default(),
        access_enforced: false,
        accepts_unenforced_access: desired.accepts_unenforced_access,
        deletion_policy: desired.deletion_policy,
        deletion_delay_ms: desired.deletion_delay_ms,
        deletion_due_ms: None,
        paused: false,
        probation: None,
        in_force: in_force(desired),
        pending: None,
        partitions: vec![partition_of(0)],
        replicas: None,
        readers: ReadersSummary {
            least_headroom_ms: None,
            unknown: None,
            checked: 1,
            slowest: None,
        },
        health: Health::healthy(),
        exposed_listeners: Vec::new(),
        volume: Volume {
            total_bytes: 100 << 30,
            free_bytes: 50 << 30,
        },
        last_applied_ms: 5_000,
        next_pass_ms: 0,
        trim: None,
        max_age: None,
    }
}
