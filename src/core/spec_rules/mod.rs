//! The rules for a desired state that need no look at records or readers: who may declare a topic, what a
//! storage cannot do, and what changes beside the settings.
//!
//! Every planner and every apply, on the engine and on a Kafka cluster, collects [`SpecFacts`] and asks here, so
//! that a plan cannot approve what an apply rejects.
mod changes;
mod deletion;
mod streams;
mod trim;
mod warnings;

pub use changes::policy_changes;
pub use deletion::DeletionEffect;
pub use streams::stateful_streams_warning;
pub use trim::{MAX_AGE_MS, MIN_AGE_MS, OLDER_THAN_MS, trim_conflict, trim_needs_delete};
pub(crate) use warnings::DeclaredCeiling;
pub use warnings::trim_summary;

use std::sync::Arc;

use crate::access::AccessRule;
use crate::contract::{
    DesiredTopic, MAX_ACCEPTANCE_BYTES, NotApplied, Owner, SettingChange, TopicPolicy, Verdict, Warning,
};
use crate::reason::Reason;
use crate::state_topics::StateOwner;

/// What stores a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageKind {
    Engine,
    Kafka,
}

/// A topic that exists.
#[derive(Debug, Clone)]
pub struct CurrentTopic<'a> {
    /// The resource that declares it.
    pub owner: Option<&'a Owner>,
    /// The deleted resource that it was kept for.
    pub retained_for: Option<&'a Owner>,
    pub partitions: i32,
    /// Replicas of the partition that has fewest; `None` on the engine.
    pub replicas: Option<i16>,
    /// What was declared last; `None` where that is not known.
    pub policy: Option<Arc<TopicPolicy>>,
    pub access: &'a [AccessRule],
}

/// What the rules need to know of a storage.
#[derive(Debug, Clone)]
pub struct SpecFacts<'a> {
    /// The topic that the desired state names.
    pub name: &'a str,
    pub storage: StorageKind,
    /// `None` for a topic that would be created.
    pub current: Option<CurrentTopic<'a>>,
    /// The topic that the resource has instead of this one.
    pub owned_instead: Option<&'a str>,
    /// An existing topic whose name differs only in `.` and `_`, or in letter case on a disk that ignores it.
    pub collides_with: Option<&'a str>,
}

/// Why nothing of a desired state can be applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SpecRejection {
    #[error("{field} is not possible on a Kafka cluster")]
    EngineOnly { field: String },
    #[error(
        "spec.topicName changed from {from} to {to}: a topic cannot be renamed; set it back, or create another Topic"
    )]
    Renamed { from: String, to: String },
    #[error(
        "topic {name} belongs to Topic {}/{}; delete that one, or choose another spec.topicName",
        owner.namespace,
        owner.name
    )]
    Owned { name: String, owner: Owner },
    #[error(
        "topic {name} was kept when Topic {}/{} was deleted; to take it over with its records, set spec.adopt to true",
        owner.namespace,
        owner.name
    )]
    Retained { name: String, owner: Owner },
    #[error("{}", crate::names::describe_collision(name, other))]
    Collides { name: String, other: String },
    #[error("partitionConfig[{partition}]: the topic has {}", partitions_of(*count))]
    NoSuchPartition { partition: i32, count: i32 },
    #[error(
        "spec.replicas is {replicas}, but the number of brokers that are up is {brokers}; set it to at most {brokers}"
    )]
    TooFewBrokers { replicas: i16, brokers: usize },
    /// `field` is that of the desired state; the message names that of a manifest.
    #[error("{message}")]
    OutOfBounds { field: &'static str, message: String },
}

impl SpecRejection {
    /// The reason of the condition that reports it.
    pub fn reason(&self) -> Reason {
        match self {
            Self::EngineOnly { .. } | Self::TooFewBrokers { .. } => Reason::Unsupported,
            Self::Renamed { .. } => Reason::Immutable,
            Self::Owned { .. } | Self::Retained { .. } => Reason::Conflict,
            Self::Collides { .. } => Reason::NameCollision,
            Self::NoSuchPartition { .. } | Self::OutOfBounds { .. } => Reason::Invalid,
        }
    }

    /// The answer to a plan.
    pub fn verdict(&self) -> Verdict {
        Verdict::blocked(self.reason(), self.to_string())
    }
}

impl From<SpecRejection> for NotApplied {
    fn from(rejection: SpecRejection) -> Self {
        Self::new(rejection.reason(), rejection.to_string())
    }
}

/// What becomes of a desired state, apart from its settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Review {
    pub topic: String,
    /// The number of partitions after the apply. For a new topic that declares none it is 1, which a Kafka
    /// cluster replaces with its default.
    pub partitions: i32,
    /// Whether a topic that exists gets more partitions.
    pub adds_partitions: bool,
    /// What changes beside the settings, by its path below `spec`.
    pub changes: Vec<SettingChange>,
    /// Parts that stay as they are while the rest is applied.
    pub not_applied: Vec<NotApplied>,
    pub warnings: Vec<Warning>,
    /// Present with `trim`.
    pub ceiling: Option<DeclaredCeiling>,
    /// `spec.minAge`, ms.
    pub min_age_ms: Option<i64>,
    /// Whether a Topic declares it, whose status would report what is not applied.
    pub has_owner: bool,
    /// Present where the Topic would not be ready although all of it is applied.
    pub unenforced_access: Option<NotApplied>,
}

impl SpecFacts<'_> {
    /// Reviews a request to apply `desired`.
    ///
    /// # Errors
    /// The first rule that it breaks, in the order in which a status reports them.
    pub fn review(&self, desired: &DesiredTopic) -> Result<Review, SpecRejection> {
        let name = || self.name.to_owned();
        if let Some(from) = self.owned_instead {
            let from = from.to_owned();
            return Err(SpecRejection::Renamed { from, to: name() });
        }
        match (&self.current, self.collides_with) {
            (Some(current), _) => current.check_owner(self.name, desired)?,
            (None, Some(other)) => {
                let other = other.to_owned();
                return Err(SpecRejection::Collides { name: name(), other });
            }
            (None, None) => {}
        }
        if self.storage == StorageKind::Kafka {
            check_kafka_support(desired)?;
        }
        let now = self.current.as_ref().map(|current| current.partitions);
        let partitions = desired.partitions.max(now).unwrap_or(1);
        check_partition_config(desired, partitions)?;
        trim::check(desired)?;
        if self.current.is_none() {
            trim::check_new(desired)?;
        }
        deletion::check_delay("deletionDelayMs", desired.deletion_delay_ms)?;
        check_acceptance(desired)?;
        let not_applied = self.current.iter().flat_map(|current| {
            let decrease = partition_decrease(desired.partitions, current.partitions);
            decrease
                .into_iter()
                .chain(replica_change(desired.replicas, current.replicas))
        });
        let warnings = single_copy(desired).filter(|_| self.storage == StorageKind::Engine);
        let min_age_ms = self
            .current
            .as_ref()
            .and_then(|current| current.policy.as_ref()?.readers.min_age_ms);
        let brief_min_age = warnings::brief_min_age(min_age_ms, desired.readers.min_age_ms);
        let odd_retention = warnings::odd_retention(desired).filter(|_| self.current.is_none());
        let state = StateOwner::of_topic(self.name).and_then(|owner| {
            let mut unmet = now.map_or_else(|| owner.unmet_by_new(&desired.config), |_| Vec::new());
            if partitions > now.unwrap_or(1) && owner.needs_one_partition(self.name) {
                unmet.push("a single partition".to_owned());
            }
            owner.complaint(&unmet)
        });
        let ceiling = desired.trim.map(|trim| {
            let is_known = desired.partitions.or(now).is_some() || self.storage == StorageKind::Engine;
            let before = self
                .current
                .as_ref()
                .and_then(|current| current.policy.as_ref()?.trim);
            DeclaredCeiling::new(desired, is_known.then_some(partitions), before == Some(trim))
        });
        Ok(Review {
            topic: name(),
            partitions,
            adds_partitions: now.is_some_and(|now| partitions > now),
            ceiling,
            min_age_ms: desired.readers.min_age_ms,
            unenforced_access: None,
            has_owner: desired.owner.is_some(),
            changes: changes::setting_changes(self.current.as_ref(), desired),
            not_applied: not_applied.collect(),
            warnings: warnings
                .into_iter()
                .chain(brief_min_age)
                .chain(odd_retention)
                .chain(state)
                .collect(),
        })
    }

    /// Reviews a plan, and returns `desired` as the resource itself would request it: a manifest that is only
    /// planned has no uid, so its owner is known by namespace and name. Without an owner the question is what
    /// the settings would do, whoever owns the topic.
    ///
    /// # Errors
    /// As [`Self::review`].
    pub fn preview(&self, desired: &DesiredTopic) -> Result<(Review, DesiredTopic), SpecRejection> {
        let mut requested = desired.clone();
        match (
            &mut requested.owner,
            self.current.as_ref().and_then(|current| current.owner),
        ) {
            (Some(asking), Some(owner)) if asking.uid.is_empty() && asking.has_name_of(owner) => {
                asking.uid.clone_from(&owner.uid);
            }
            (None, Some(owner)) => requested.owner = Some(owner.clone()),
            _ => {}
        }
        if requested.takes_over.as_deref() == Some("") {
            let former = self.current.as_ref().and_then(|current| current.retained_for);
            requested.takes_over = former.map(|former| former.uid.clone());
        }
        let review = Review {
            changes: changes::setting_changes(self.current.as_ref(), desired),
            has_owner: desired.owner.is_some(),
            ..self.review(&requested)?
        };
        Ok((review, requested))
    }
}

impl CurrentTopic<'_> {
    /// A topic may be changed by its owner, by a resource that takes it over explicitly, or by one of the name
    /// that its data was kept for.
    fn check_owner(&self, name: &str, desired: &DesiredTopic) -> Result<(), SpecRejection> {
        let takes_over = |owner: &Owner| desired.takes_over.as_deref() == Some(&owner.uid);
        match (self.owner, self.retained_for, &desired.owner) {
            (Some(owner), _, Some(asking)) if asking.uid == owner.uid || takes_over(owner) => Ok(()),
            (Some(owner), _, _) => Err(SpecRejection::Owned {
                name: name.to_owned(),
                owner: owner.clone(),
            }),
            (None, Some(former), Some(asking)) if !asking.has_name_of(former) && !takes_over(former) => {
                Err(SpecRejection::Retained {
                    name: name.to_owned(),
                    owner: former.clone(),
                })
            }
            _ => Ok(()),
        }
    }
}

impl Review {
    /// The answer to a plan, from the verdict on the settings: what an apply would report as a Topic that is
    /// not ready is a refusal here, with its reason. All that is said of the settings stays.
    pub fn planned(mut self, mut verdict: Verdict) -> Verdict {
        let mut below = warnings::unkept_min_age(self.min_age_ms, &verdict);
        // Where no status is to be predicted, a step towards `minAge` is not held back.
        let is_raised = !self.has_owner && warnings::raises_retention(&verdict);
        self.warnings
            .extend(below.take_if(|_| is_raised).map(|part| Warning::BelowMinAge {
                finding: part.message,
            }));
        let parts = self.not_applied.into_iter().chain(below);
        for part in parts.chain(self.unenforced_access.filter(|_| self.has_owner)) {
            if !verdict.not_applied.contains(&part) {
                verdict.not_applied.push(part);
            }
        }
        if let Some(deleted) = verdict.deleted_by_lowering() {
            verdict.add_sentence(&format!("It {deleted}"));
        }
        if self.adds_partitions && warnings::is_compacted_after(&verdict) {
            self.warnings.push(Warning::KeysMove);
        }
        for warning in self.warnings {
            verdict.add_warning(warning);
        }
        if let Some(ceiling) = &self.ceiling {
            ceiling.describe(&mut verdict);
        }
        warnings::describe_max_age(&self.topic, &mut verdict);
        warnings::bound_losses(&mut verdict);
        verdict.refuse_part();
        verdict.with_changes(self.changes)
    }
}

/// The verdict on a topic that does not exist yet; `partitions` is `None` for a cluster's default.
pub fn would_be_created(name: &str, partitions: Option<i32>) -> Verdict {
    let count = partitions.map_or_else(|| "the default number of partitions".to_owned(), partitions_of);
    let message = format!("{name}: topic would be created with {count}");
    Verdict::applied(message)
}

fn partitions_of(count: i32) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

fn check_acceptance(desired: &DesiredTopic) -> Result<(), SpecRejection> {
    match desired.accept_loss.as_ref().map_or(0, String::len) {
        ..=MAX_ACCEPTANCE_BYTES => Ok(()),
        bytes => Err(SpecRejection::OutOfBounds {
            field: "acceptLoss",
            message: format!("acceptLoss has {bytes} bytes: it may have up to {MAX_ACCEPTANCE_BYTES}"),
        }),
    }
}

/// Rejects what only the engine can do.
///
/// # Errors
/// The first such field.
pub fn check_kafka_support(desired: &DesiredTopic) -> Result<(), SpecRejection> {
    let own_key = desired.config.keys().find(|key| key.starts_with("tidemark."));
    let field = match own_key {
        _ if !desired.partition_config.is_empty() => "partitionConfig",
        Some(key) => key,
        None if !desired.access.is_empty() => "access",
        None => return Ok(()),
    };
    let field = field.to_owned();
    Err(SpecRejection::EngineOnly { field })
}

/// Checks that a topic of `count` partitions has all that `partitionConfig` names.
///
/// # Errors
/// The first partition that it does not have.
pub fn check_partition_config(desired: &DesiredTopic, count: i32) -> Result<(), SpecRejection> {
    let named = desired.partition_config.iter().map(|entry| entry.partition);
    match named.filter(|partition| *partition >= count).min() {
        Some(partition) => Err(SpecRejection::NoSuchPartition { partition, count }),
        None => Ok(()),
    }
}

/// Checks that `brokers` can hold the replicas of a new topic. Only for a cluster that cannot be asked: one may
/// also place replicas on brokers that are down.
///
/// # Errors
/// There are too few.
pub fn check_brokers(desired: &DesiredTopic, brokers: usize) -> Result<(), SpecRejection> {
    match desired.replicas {
        Some(replicas) if usize::try_from(replicas).is_ok_and(|replicas| replicas > brokers) => {
            Err(SpecRejection::TooFewBrokers { replicas, brokers })
        }
        _ => Ok(()),
    }
}

/// Why a topic of `count` partitions cannot have the declared number; `None` if it can.
pub fn partition_decrease(declared: Option<i32>, count: i32) -> Option<NotApplied> {
    let declared = declared.filter(|declared| *declared < count)?;
    let message = format!(
        "spec.partitions is {declared}, the topic has {count}: partitions cannot be removed; set spec.partitions to {count}"
    );
    Some(NotApplied::new(Reason::PartitionDecrease, message))
}

/// Why a topic of a Kafka cluster does not get the declared number of replicas; `None` if it has it.
pub fn replica_change(declared: Option<i16>, count: Option<i16>) -> Option<NotApplied> {
    let (declared, count) = declared
        .zip(count)
        .filter(|(declared, count)| declared != count)?;
    let message = format!(
        "spec.replicas is {declared}, the topic has {count}: Tidemark does not move replicas; reassign them with \
         kafka-reassign-partitions.sh, or set spec.replicas to {count}"
    );
    Some(NotApplied::new(Reason::Unsupported, message))
}

/// The warning about replicas that are declared for the engine.
pub fn single_copy(desired: &DesiredTopic) -> Option<Warning> {
    let replicas = desired.replicas.filter(|replicas| *replicas > 1)?;
    Some(Warning::SingleCopy { replicas })
}
