//! A cluster whose Topics are reconciled, and which Topic owns each of its topics.
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt as _;
use parking_lot::Mutex;
use tidemark_core::contract::{DesiredTopic, Outcome, Owner, PendingChange, ReadersPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::apply::managed::{ClampedLimits, ManagedTopic};
use tidemark_kafka::client::KafkaClient;
use tokio::sync::Semaphore;

use crate::backend::kafka::ClusterStorage;
use crate::reconcile::Reconciler;
use crate::resource::conditions::RETENTION_APPLIED;
use crate::resource::desired;
use crate::resource::topic::Topic;

/// Topics of one cluster that are reconciled at a time.
const AT_ONCE: usize = 4;

/// Bytes of names in `status.topicOwners` at most; a whole resource may have 1.5 MiB.
const MOST_OWNER_BYTES: usize = 512 << 10;

/// A cluster that has topics of Topics.
pub struct ServedCluster {
    /// Reconciles its Topics.
    pub reconciler: Reconciler<ClusterStorage<KafkaClient>>,
    /// Bounds how many at a time.
    pub permits: Semaphore,
    /// By topic, when its first owner was created. Only from that one can an older Topic take it.
    first_owners: Mutex<BTreeMap<String, Option<Timestamp>>>,
}

impl ServedCluster {
    pub(super) fn new(storage: ClusterStorage<KafkaClient>, clock: Arc<dyn Clock>) -> Self {
        Self {
            reconciler: Reconciler::new(Arc::new(storage), clock),
            permits: Semaphore::new(AT_ONCE),
            first_owners: Mutex::default(),
        }
    }

    /// Gives each topic its owner after a start: the `recorded` one, else the oldest of its `topics`.
    pub(super) fn restore(&self, recorded: &BTreeMap<String, String>, mut topics: Vec<Arc<Topic>>) {
        for (topic, owner) in recorded {
            let retained_for = owner.split_once('/').map(|(namespace, name)| Owner {
                uid: String::new(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            });
            let kept = ManagedTopic {
                retained_for,
                ..ManagedTopic::default()
            };
            self.reconciler.storage().topics().recall(topic, kept);
        }
        topics.sort_by_cached_key(|topic| {
            let is_recorded = recorded.get(topic.topic_name()) == Some(&qualified(&owner(&**topic)));
            (!is_recorded, created(topic), topic.uid())
        });
        for topic in topics {
            self.claim(&topic, &owner(&*topic), |_| true);
        }
    }

    /// What [`Self::restore`] needs. Where not all fit, the topics whose Topic is gone come first.
    pub(super) fn owners(&self) -> BTreeMap<String, String> {
        let mut topics = self.reconciler.storage().topics().all();
        topics.sort_by_key(|(_, managed)| managed.owner.is_some());
        let owners = topics.into_iter().filter_map(|(topic, managed)| {
            Some((topic, qualified(&managed.owner.or(managed.retained_for)?)))
        });
        let mut bytes = 0;
        let fitting = owners.take_while(|(topic, owner)| {
            bytes += topic.len() + owner.len();
            bytes <= MOST_OWNER_BYTES
        });
        fitting.collect()
    }

    /// Makes `topic` the owner of its topic if it has the right to, with what its status has kept. Of Topics
    /// that come together the oldest has it, then the least uid. A topic that was kept for another Topic
    /// takes `spec.adopt`.
    pub fn claim(&self, topic: &Topic, us: &Owner, exists: impl Fn(&Owner) -> bool) {
        let (name, topics) = (topic.topic_name(), self.reconciler.storage().topics());
        let mut first_owners = self.first_owners.lock();
        match topics.get(name).owner {
            Some(owner) if owner.uid == us.uid => return,
            // One of the same name and another uid is its successor.
            Some(owner) if owner.is_namesake_of(us) || !exists(&owner) => topics.release(name),
            Some(owner)
                if first_owners
                    .get(name)
                    .is_none_or(|since| (*since, &owner.uid) < (created(topic), &us.uid)) =>
            {
                return;
            }
            _ => {}
        }
        let former = topics.get(name);
        // The record of owners may be a poll behind.
        let has_owned = topic
            .status
            .as_ref()
            .is_some_and(|status| !status.owned_keys.is_empty());
        match former.retained_for {
            Some(former) if !former.is_namesake_of(us) && topic.spec.adopt != Some(true) && !has_owned => {
                return;
            }
            Some(_) => first_owners.remove(name),
            None => first_owners.insert(name.to_owned(), created(topic)),
        };
        let mut managed = recalled(topic, us);
        managed.note = managed.note.or(former.note);
        topics.recall(name, managed);
    }

    pub(super) fn forget_missing(&self, exists: impl Fn(&Owner) -> bool) {
        let topics = self.reconciler.storage().topics();
        let mut first_owners = self.first_owners.lock();
        for (name, managed) in topics.all() {
            if managed.owner.is_some_and(|owner| !exists(&owner)) {
                topics.release(&name);
            }
        }
        first_owners.retain(|name, _| topics.get(name).owner.is_some());
    }
}

fn created(topic: &Topic) -> Option<Timestamp> {
    topic.metadata.creation_timestamp.as_ref().map(|time| time.0)
}

fn qualified(owner: &Owner) -> String {
    format!("{}/{}", owner.namespace, owner.name)
}

/// What a cluster does not store about the topic of a Topic, from the Topic and its status.
fn recalled(topic: &Topic, us: &Owner) -> ManagedTopic {
    let status = topic.status.clone().unwrap_or_default();
    let desired = desired::checked(topic, us.clone());
    // An invalid spec declares nothing. As a pending change, that would reset every setting.
    let is_current = desired.is_ok() && status.observed_generation == topic.metadata.generation;
    let desired = desired.unwrap_or_else(|_| {
        // Its readers are unknown, and a required one without a position blocks every lowering.
        let required = vec!["(the readers of an invalid spec)".to_owned()];
        DesiredTopic {
            readers: ReadersPolicy {
                required,
                ..ReadersPolicy::default()
            },
            ..DesiredTopic::default()
        }
    });
    let ms = |time: Option<&String>| Some(time?.parse::<Timestamp>().ok()?.as_millisecond());
    // A pending change is checked again with the next poll; until then the last verdict stands.
    let plan = status.plan.as_ref().filter(|_| is_current);
    let pending = plan.map(|plan| {
        let blocked = topic.condition(RETENTION_APPLIED);
        let (reason, message) = blocked.map_or((Reason::Progressing, String::new()), |blocked| {
            (blocked.known_reason(), blocked.message.clone())
        });
        PendingChange {
            request_id: String::new(),
            since_ms: ms(plan.since.as_ref()).unwrap_or(0),
            deletion: false,
            config: desired.config.clone(),
            partition_config: Vec::new(),
            verdict: Verdict::of(Outcome::Refused, reason, message),
        }
    });
    ManagedTopic {
        owner: Some(us.clone()),
        readers: desired.readers,
        deletion_policy: desired.deletion_policy,
        paused: topic.is_paused(),
        owned_keys: status.owned_keys,
        note: status.note,
        clamped: status
            .clamped_from
            .map(|before| ClampedLimits { at_ms: 0, before }),
        pending,
        last_applied_ms: ms(status.last_applied_time.as_ref()),
        ..ManagedTopic::default()
    }
}

/// A resource as an owner.
pub fn owner<K: kube::Resource>(resource: &K) -> Owner {
    Owner {
        uid: resource.uid().unwrap_or_default(),
        namespace: resource.namespace().unwrap_or_default(),
        name: resource.name_any(),
    }
}
