//! A cluster whose Topics are reconciled, and which Topic owns each of its topics.
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tidemark_core::contract::Owner;
use tidemark_core::storage::Backend as _;
use tidemark_kafka::TopicRecord;
use tidemark_kafka::manage::{ClusterStorage, TopicCopy};
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::kafka_cluster::{KafkaCluster, KafkaClusterStatus};
use tidemark_resource::overdue_deletion::OverdueDeletion;
use tidemark_resource::owner;
use tidemark_resource::reader_rules::TopicDefaults;
use tidemark_resource::topic::Topic;
use tokio::sync::{RwLock, watch};

use super::{Shared, WatchedResources, WorkerRole, stored};
use crate::plan::may_succeed;
use crate::reconcile::Reconciler;

/// Bytes of names in `status.topicOwners` at most; a whole resource may have 1.5 MiB.
const MOST_OWNER_BYTES: usize = 512 << 10;
/// The names in `status.topicMinAges` have at most this many bytes.
const MAX_MIN_AGE_BYTES: usize = 64 << 10;
/// `status.topicReaders` has at most this many bytes.
const MAX_READER_BYTES: usize = 256 << 10;

/// A cluster that has topics of Topics.
pub struct ConnectedCluster {
    /// Reconciles its Topics.
    pub reconciler: Reconciler<ClusterStorage<KafkaClient>>,
    /// Each reconciliation holds it for reading, so that new defaults can wait for those that have begun.
    pub reconciling: RwLock<()>,
    /// By topic, when its first owner was created. Only from that one can an older Topic take it.
    first_owners: Mutex<BTreeMap<String, Option<Timestamp>>>,
    /// The fields of the status that have no room for all topics, so that each is logged once.
    full_fields: Mutex<BTreeSet<&'static str>>,
    resource: watch::Receiver<Arc<KafkaCluster>>,
    role: WorkerRole,
    watched: WatchedResources,
    trusted_namespaces: Vec<String>,
    /// The deletions that were due and had to wait at the last try.
    pub overdue: Mutex<Vec<OverdueDeletion>>,
}

impl ConnectedCluster {
    pub(super) fn new(
        storage: ClusterStorage<KafkaClient>,
        resource: watch::Receiver<Arc<KafkaCluster>>,
        shared: &Shared,
    ) -> Self {
        Self {
            reconciler: Reconciler::new(Arc::new(storage), Arc::clone(&shared.clock)),
            reconciling: RwLock::default(),
            first_owners: Mutex::default(),
            full_fields: Mutex::default(),
            resource,
            role: shared.role,
            watched: shared.watched.clone(),
            trusted_namespaces: shared.trusted_namespaces.clone(),
            overdue: Mutex::default(),
        }
    }

    pub(crate) fn storage(&self) -> &Arc<ClusterStorage<KafkaClient>> {
        self.reconciler.storage()
    }

    /// The KafkaCluster as it is now.
    pub fn resource(&self) -> Arc<KafkaCluster> {
        Arc::clone(&self.resource.borrow())
    }

    /// The other KafkaClusters of the same brokers whose rules hold here too.
    pub(super) fn ruling_clusters(&self) -> Vec<Arc<KafkaCluster>> {
        let id = self.storage().topics().cluster_id();
        id.map(|id| {
            self.watched
                .ruling(&self.resource(), &id, &self.trusted_namespaces)
        })
        .unwrap_or_default()
    }

    /// What `spec.rules` and `spec.readers` give a topic, with the protection that other KafkaClusters add.
    pub fn defaults_for(&self, topic: &str) -> TopicDefaults {
        let others = self.ruling_clusters();
        let others = others.iter().map(|other| other.defaults_for(topic));
        others.fold(
            self.resource().defaults_for(topic),
            TopicDefaults::with_protection_of,
        )
    }

    /// The Topic with those defaults under its own values. Under binding readers, trim goes by their headroom.
    pub fn with_defaults<'a>(&self, topic: &'a Topic) -> Cow<'a, Topic> {
        let mut topic = match self.defaults_for(topic.topic_name()) {
            defaults if defaults == TopicDefaults::default() => Cow::Borrowed(topic),
            defaults => Cow::Owned(defaults.under(topic.clone())),
        };
        if self
            .resource()
            .binds_readers_in(topic.metadata.namespace.as_deref())
            && let Some(trim) = &mut topic.to_mut().spec.trim
        {
            trim.read_for = None;
        }
        topic
    }

    /// Gives each topic its owner after a start: the `recorded` one, else the oldest of its `topics`.
    pub(super) fn restore(&self, recorded: &KafkaClusterStatus, topics: Vec<Arc<Topic>>) {
        for (topic, kept) in stored::all_of_cluster(recorded) {
            self.storage().topics().restore(&topic, kept);
        }
        for topic in by_precedence(recorded, topics) {
            self.claim(&self.with_defaults(&topic), &owner(&*topic), |_| true);
        }
    }

    /// Puts the present defaults into the readers of the topics that `topics` own, after the reconciliations that
    /// began under the former ones.
    pub(super) async fn renew_defaults(&self, topics: impl FnOnce() -> Vec<Arc<Topic>>) {
        let _alone = self.reconciling.write().await;
        let storage = self.storage();
        for topic in topics() {
            let us = owner(&*topic);
            storage.set_readers(
                topic.topic_name(),
                &us,
                stored::of_topic(&self.with_defaults(&topic), &us)
                    .policy()
                    .readers
                    .clone(),
            );
        }
    }

    /// Replaces what a standby knows of topics with what the leader has written into statuses.
    pub(super) fn mirror(&self, recorded: &KafkaClusterStatus, topics: Vec<Arc<Topic>>) {
        let mut mirrored = stored::all_of_cluster(recorded);
        for topic in by_precedence(recorded, topics) {
            let (us, known) = (
                owner(&*topic),
                mirrored.entry(topic.topic_name().to_owned()).or_default(),
            );
            if known.owner().is_none() && !needs_adoption(known, &topic, &us) {
                *known = succeeding(known, &self.with_defaults(&topic), &us);
            }
        }
        let records = self.storage().topics();
        for name in records
            .all()
            .keys()
            .filter(|name| !mirrored.contains_key(&***name))
        {
            records.forget(name);
        }
        for (name, topic) in mirrored {
            records.restore(&name, topic);
        }
    }

    /// What a review of `topic` asks. A standby is up to a poll behind, so its copy follows the Topic as the request
    /// says that it is `stored`. Any pod can send a request, so nothing of it enters the memory.
    pub fn copy_for_review(&self, topic: &Topic, stored: Option<&Topic>) -> TopicCopy<KafkaClient> {
        let storage = self.storage();
        let mut known = Arc::unwrap_or_clone(storage.topics().get(topic.topic_name()));
        if let Some(stored) = stored.filter(|_| self.role == WorkerRole::Standby) {
            let us = owner(stored);
            let is_ours = match known.owner() {
                Some(owner) => owner.has_name_of(&us),
                None => !needs_adoption(&known, stored, &us),
            };
            if is_ours && stored.topic_name() == topic.topic_name() {
                known = succeeding(&known, &self.with_defaults(stored), &us);
            }
        }
        TopicCopy::new(Arc::clone(storage), known)
    }

    /// What [`Self::restore`] needs.
    pub(super) fn owners(&self) -> BTreeMap<String, String> {
        let owner = |record: &TopicRecord| record.last_owner().map(Owner::qualified_name);
        self.fitting("topicOwners", MOST_OWNER_BYTES, owner, String::len)
    }

    /// Returns `status.topicMinAges`.
    pub(super) fn min_ages(&self) -> BTreeMap<String, i64> {
        self.fitting(
            "topicMinAges",
            MAX_MIN_AGE_BYTES,
            TopicRecord::last_min_age_ms,
            |_| 0,
        )
    }

    /// Returns `status.topicReaders`. A Topic stores its own, but may be deleted while no operator runs, so the groups
    /// that the brokers have forgotten are copied.
    pub(super) fn readers(&self) -> BTreeMap<String, Value> {
        let readers = |record: &TopicRecord| {
            let remembered = record.remembered();
            let is_in_topic = record.owner().is_some() && remembered.declared_topic_id.is_some();
            let is_needed = !is_in_topic || !remembered.vanished_groups().is_empty();
            let has_readers = remembered.has_positions() || !remembered.uncommitted.is_empty();
            (is_needed && record.deletion_due_ms().is_none() && has_readers)
                .then(|| json!(stored::positions(remembered.clone())))
        };
        let size = |value: &Value| value.to_string().len();
        self.fitting("topicReaders", MAX_READER_BYTES, readers, size)
    }

    /// A value of each topic that has one. Where not all fit, the topics whose resource is gone come first.
    fn fitting<T>(
        &self,
        field: &'static str,
        max_bytes: usize,
        value: fn(&TopicRecord) -> Option<T>,
        size: fn(&T) -> usize,
    ) -> BTreeMap<String, T> {
        let storage = self.storage();
        let topics = storage.topics().all().into_iter();
        let mut entries = Vec::from_iter(topics.filter_map(|(topic, record)| {
            Some((
                record.owner().is_some() || storage.is_watched(&topic),
                (topic.to_string(), value(&record)?),
            ))
        }));
        entries.sort_by_key(|(is_owned, _)| *is_owned);
        let (entries, mut bytes) = (entries.into_iter().map(|(_, entry)| entry), 0);
        let (fitting, left_out): (BTreeMap<_, _>, _) = entries.partition(|(topic, value)| {
            if bytes <= max_bytes {
                bytes += topic.len() + size(value);
            }
            bytes <= max_bytes
        });
        if left_out.is_empty() {
            self.full_fields.lock().remove(field);
        } else if self.full_fields.lock().insert(field) {
            tracing::warn!(
                cluster = self.resource().qualified_name(),
                left_out = left_out.len(),
                first = left_out.keys().next(),
                "status.{field} is full at {max_bytes} bytes; a restart forgets it for the topics that are left \
                 out and have no Topic, so declare those again"
            );
        }
        fitting
    }

    /// Makes `topic` the owner of its topic if it has the right to, with what its status has kept. Of Topics
    /// that come together the oldest has it, then the least uid. A topic that was kept for another Topic
    /// takes `spec.adopt`.
    pub fn claim(&self, topic: &Topic, us: &Owner, exists: impl Fn(&Owner) -> bool) {
        let (name, topics) = (topic.topic_name(), self.storage().topics());
        let mut first_owners = self.first_owners.lock();
        if self.awaited_owner(name, us).is_some() {
            return;
        }
        match topics.get(name).owner() {
            Some(owner) if owner.uid == us.uid => return,
            // One of the same name and another uid is its successor.
            Some(owner) if owner.has_name_of(us) || !exists(owner) => topics.release(name),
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
        let is_unreadable = stored::is_unreadable(topic);
        if needs_adoption(&former, topic, us) || (is_unreadable && former.former_owner() == Some(us)) {
            return;
        }
        match former.former_owner() {
            Some(_) => first_owners.remove(name),
            None => first_owners.insert(name.to_owned(), created(topic)),
        };
        let mut record = succeeding(&former, topic, us);
        record.inherit_intent(&former);
        if is_unreadable {
            // For an owner, any write of the stored fields would replace this one, and a corrected one would not be
            // read. So the topic is only kept for the Topic until the field is corrected or removed.
            record.retain();
        }
        topics.restore(name, record);
    }

    /// Returns the former owner of a topic if that Topic may still claim it: its namespace cannot be listed, or has only
    /// just been listed. `spec.adopt` takes nothing from it.
    pub(super) fn awaited_owner(&self, name: &str, us: &Owner) -> Option<Owner> {
        let known = self.storage().topics().get(name);
        let former = known
            .former_owner()
            .filter(|former| !former.has_name_of(us))?
            .clone();
        let is_about_to_claim = |topic: Arc<Topic>| {
            let cluster = self.resource();
            topic.topic_name() == name
                && topic.metadata.deletion_timestamp.is_none()
                && topic.cluster() == Some(tidemark_resource::key(&*cluster))
                && cluster.check_allowed(&topic).is_ok()
        };
        // An owner from `status.topicOwners` has no uid until it has claimed its topic.
        let is_awaited = self.watched.is_forbidden(&former)
            || (former.uid.is_empty()
                && self
                    .watched
                    .topic(&former.namespace, &former.name)
                    .is_some_and(is_about_to_claim));
        is_awaited.then_some(former)
    }

    /// Forgets that `former` has had a topic which belongs to a Topic of another KafkaCluster. A change that is in force
    /// in part, or not verified, is still ended.
    pub(super) fn give_up(&self, topic: &str, former: &Owner) {
        let storage = self.storage();
        let known = storage.topics().get(topic);
        if known.last_owner().is_none_or(|owner| owner.uid != former.uid) {
            return;
        }
        storage.confirm_trim(topic, former, None);
        storage.topics().release(topic);
        if known.intent().is_none() && known.clamped_from().is_none() {
            storage.topics().forget_unowned(topic);
        }
    }

    pub(super) fn forget_missing(&self, exists: impl Fn(&Owner) -> bool) {
        let topics = self.storage().topics();
        let mut first_owners = self.first_owners.lock();
        for (name, record) in topics.all() {
            if record.owner().is_some_and(|owner| !exists(owner)) {
                topics.release(&name);
            }
        }
        first_owners.retain(|name, _| topics.get(name).owner().is_some());
    }
}

/// As [`stored::of_topic`]. A Topic that has stored nothing yet takes the positions and the `minAge` from the `former` record.
fn succeeding(former: &TopicRecord, topic: &Topic, us: &Owner) -> TopicRecord {
    let mut record = stored::of_topic(topic, us);
    if topic
        .status
        .as_ref()
        .is_none_or(|status| status.remembered.is_none())
    {
        record.inherit_readers(former);
    }
    record
}

/// The recorded owners first, then the oldest.
fn by_precedence(recorded: &KafkaClusterStatus, mut topics: Vec<Arc<Topic>>) -> Vec<Arc<Topic>> {
    topics.sort_by_cached_key(|topic| {
        let is_recorded =
            recorded.topic_owners.get(topic.topic_name()) == Some(&owner(&**topic).qualified_name());
        (!is_recorded, created(topic), topic.uid())
    });
    topics
}

/// Whether a topic was kept for another Topic, and this one does not ask to adopt it; or whether its deletion is
/// pending, which only an apply ends, under the lock of the topic and durably.
fn needs_adoption(kept: &TopicRecord, topic: &Topic, us: &Owner) -> bool {
    if kept.deletion_due_ms().is_some() {
        return true;
    }
    // The record of owners may be a poll behind.
    let has_owned = topic
        .status
        .as_ref()
        .is_some_and(|status| !status.owned_keys.is_empty());
    !has_owned
        && kept
            .former_owner()
            .is_some_and(|former| !may_succeed(topic, us, former))
}

fn created(topic: &Topic) -> Option<Timestamp> {
    topic.metadata.creation_timestamp.as_ref().map(|time| time.0)
}
