//! One owner for a topic, whichever KafkaCluster leads to it.
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, NotApplied, Owner};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::SpecRejection;
use tidemark_core::storage::Storage as _;
use tidemark_kafka::TopicRecord;
use tidemark_resource::manifest::Key;
use tidemark_resource::owner;
use tidemark_resource::topic::Topic;

use super::connected_cluster::ConnectedCluster;
use super::same_brokers::{ANSWERS_WITHIN, ClusterHandle};
use super::{KafkaClusters, stored};
use crate::api_server::unlisted::Unlisted;
use crate::plan::may_succeed;

/// What another KafkaCluster of the same id knows of a topic that a Topic owns or has owned through it.
struct Claimant<'a> {
    handle: &'a ClusterHandle,
    owner: Owner,
    /// The Topic, unless it is gone.
    topic: Option<Arc<Topic>>,
    /// Whether it may exist although the watches lack it.
    is_forbidden: bool,
    topic_id: Option<String>,
    is_deletion_pending: bool,
    min_age_ms: Option<i64>,
}

/// The order of Topics that declare one topic: the least owns it. `false` comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Precedence {
    has_never_owned: bool,
    is_untrusted: bool,
    is_unclaimed: bool,
    created: Option<Timestamp>,
    uid: Option<String>,
}

impl Precedence {
    fn new(topic: &Topic, handle: &ClusterHandle) -> Self {
        let claimed = known(handle, topic.topic_name()).owner().cloned();
        Self {
            has_never_owned: topic.topic_id().is_none(),
            is_untrusted: !handle.is_trusted,
            is_unclaimed: handle.connected.is_some()
                && claimed.is_none_or(|claimed| Some(claimed.uid) != topic.uid()),
            created: topic.metadata.creation_timestamp.as_ref().map(|time| time.0),
            uid: topic.uid(),
        }
    }
}

fn known(handle: &ClusterHandle, topic: &str) -> Arc<TopicRecord> {
    match (&handle.connected, &handle.resource.status) {
        (Some(connected), _) => connected.storage().topics().get(topic),
        (None, Some(status)) => stored::restore_record(status, topic).into(),
        (None, None) => Arc::default(),
    }
}

/// Whether a Topic can be reconciled on its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Claim {
    /// No Topic of another KafkaCluster has the topic.
    Free,
    /// So it is from now on: these Topics have given way.
    Taken(Vec<Owner>),
    Refused(NotApplied),
    /// The first poll has not found out yet which brokers these are.
    Undecided,
}

impl KafkaClusters {
    /// Makes `topic` the owner of its topic on `cluster` if it has the right to, and no Topic of another KafkaCluster has.
    pub async fn claim(
        &self,
        cluster: &ConnectedCluster,
        topic: &Topic,
        exists: impl Fn(&Owner) -> bool,
    ) -> Claim {
        let (us, name) = (owner(topic), topic.topic_name());
        if let Some(owner) = cluster.awaited_owner(name, &us) {
            let is_forbidden = self.shared.watched.is_forbidden(&owner);
            return Claim::Refused(NotApplied::new(
                Reason::Conflict,
                owned(name.to_owned(), owner, is_forbidden),
            ));
        }
        let handles = self.handles();
        let ours = handles
            .iter()
            .find(|handle| topic.cluster().as_ref() == Some(&handle.key));
        let Some(ours) = ours.filter(|_| handles.len() > 1) else {
            cluster.claim(topic, &us, exists);
            return Claim::Free;
        };
        let mut our_id = None;
        if ours.cluster_id().is_none() || !self.claimants(&handles, ours, name).is_empty() {
            match Box::pin(cluster.storage().observe(name)).await {
                Err(error) => return Claim::Refused(error.not_applied()),
                Ok(_) if ours.cluster_id().is_none() => return Claim::Undecided,
                Ok(found) => our_id = found.map(|found| found.id),
            }
        }
        let claimants = {
            let _alone = self.claims.lock();
            let claimants = self.claimants(&handles, ours, name);
            if let Some(refused) = conflict(topic, ours, our_id.as_deref(), &claimants) {
                cluster.give_up(name, &us);
                return Claim::Refused(refused);
            }
            cluster.claim(topic, &us, exists);
            claimants
        };
        let mut former_owners = Vec::new();
        for claimant in claimants {
            let ids = (our_id.as_deref(), claimant.topic_id.as_deref());
            if !ours.shares_topic_with(claimant.handle, ids) {
                continue;
            }
            match &claimant.topic {
                Some(theirs) if Precedence::new(topic, ours) < Precedence::new(theirs, claimant.handle) => {
                    former_owners.push(claimant.owner);
                }
                Some(_) => {}
                None => {
                    if topic.topic_id().is_none() {
                        cluster
                            .storage()
                            .topics()
                            .inherit_min_age(name, claimant.min_age_ms);
                    }
                    claimant.forget(name).await;
                }
            }
        }
        match former_owners.is_empty() {
            true => Claim::Free,
            false => Claim::Taken(former_owners),
        }
    }

    /// Why [`Self::claim`] would refuse a Topic. Nothing is changed.
    pub(crate) async fn conflict(&self, topic: &Topic) -> Option<NotApplied> {
        let (handles, name) = (self.handles(), topic.topic_name());
        let ours = handles
            .iter()
            .find(|handle| topic.cluster().as_ref() == Some(&handle.key))?;
        let claimants = self.claimants(&handles, ours, name);
        claimants.first()?;
        conflict(topic, ours, ours.topic_id(name).await.as_deref(), &claimants)
    }

    /// The Topic, as `namespace/name`, that has had a topic of `cluster` through another KafkaCluster, and has left it there.
    pub(crate) fn kept_elsewhere(&self, cluster: &Key, topic: &str) -> Option<String> {
        let handles = self.handles();
        let ours = handles.iter().find(|handle| handle.key == *cluster)?;
        let our_id = known(ours, topic).remembered().declared_topic_id.clone();
        let claimant = self
            .claimants(&handles, ours, topic)
            .into_iter()
            .find(|claimant| {
                let ids = (claimant.topic_id.as_deref(), our_id.as_deref());
                claimant.topic.is_none() && claimant.handle.shares_topic_with(ours, ids)
            })?;
        Some(claimant.owner.qualified_name())
    }

    fn claimants<'a>(
        &self,
        handles: &'a [ClusterHandle],
        ours: &ClusterHandle,
        name: &str,
    ) -> Vec<Claimant<'a>> {
        let id = ours.cluster_id();
        let others = handles
            .iter()
            .filter(|handle| handle.key != ours.key && id.is_some() && handle.cluster_id() == id);
        let claimant = |handle: &'a ClusterHandle| {
            let known = known(handle, name);
            let is_released = handle.connected.is_some() && known.owner().is_none();
            let min_age_ms = known.last_min_age_ms();
            let owner = known.last_owner()?.clone();
            let topic = self
                .shared
                .watched
                .topic(&owner.namespace, &owner.name)
                .filter(|topic| {
                    !is_released
                        && topic.cluster().as_ref() == Some(&handle.key)
                        && topic.topic_name() == name
                        && handle.resource.check_allowed(topic).is_ok()
                });
            let in_status = topic.as_deref().and_then(Topic::topic_id).map(str::to_owned);
            Some(Claimant {
                handle,
                is_forbidden: self.shared.watched.is_forbidden(&owner),
                owner,
                topic,
                topic_id: in_status.or_else(|| known.remembered().declared_topic_id.clone()),
                is_deletion_pending: known.deletion_due_ms().is_some(),
                min_age_ms,
            })
        };
        others.filter_map(claimant).collect()
    }
}

/// Why `topic` does not get the topic that has this id on its own KafkaCluster.
fn conflict(
    topic: &Topic,
    ours: &ClusterHandle,
    our_id: Option<&str>,
    claimants: &[Claimant<'_>],
) -> Option<NotApplied> {
    let (us, name) = (owner(topic), topic.topic_name().to_owned());
    let claimant = claimants.iter().find(|claimant| {
        let has_right = match &claimant.topic {
            Some(theirs) => Precedence::new(theirs, claimant.handle) < Precedence::new(topic, ours),
            None if claimant.is_forbidden => true,
            None => {
                our_id.is_some() && !may_succeed(topic, &us, &claimant.owner) && topic.topic_id().is_none()
            }
        };
        has_right
            && claimant
                .handle
                .shares_topic_with(ours, (claimant.topic_id.as_deref(), our_id))
    })?;
    let owner = claimant.owner.clone();
    // Who only claims an id learns no names by it.
    let may_know = ours.is_trusted || ours.key.0 == claimant.handle.key.0;
    let message = match (claimant.topic.is_some() || claimant.is_forbidden, may_know) {
        (true, true) => format!(
            "KafkaCluster {} leads to the same brokers, and {}",
            claimant.handle.resource.qualified_name(),
            owned(name, owner, claimant.is_forbidden)
        ),
        (false, true) => SpecRejection::Retained { name, owner }.to_string(),
        (true, false) => {
            format!("topic {name} belongs to a Topic of another KafkaCluster with the same cluster id")
        }
        (false, false) => format!(
            "topic {name} was kept by another KafkaCluster with the same cluster id; to take it over with its records, \
             set spec.adopt to true"
        ),
    };
    Some(NotApplied::new(Reason::Conflict, message))
}

/// Names the owner of a topic, with the cure if its namespace `is_forbidden`.
fn owned(name: String, owner: Owner, is_forbidden: bool) -> String {
    if !is_forbidden {
        return SpecRejection::Owned { name, owner }.to_string();
    }
    let why = Unlisted::Forbidden.describe(&owner.namespace);
    format!(
        "topic {name} belongs to Topic {}/{}, and {why}",
        owner.namespace, owner.name
    )
}

impl Claimant<'_> {
    /// Ends what is left of a Topic that is gone. A pending deletion that cannot be ended now is ended when it is due.
    async fn forget(&self, topic: &str) {
        let Some(connected) = &self.handle.connected else {
            return;
        };
        if self.is_deletion_pending {
            let request = DeleteTopic {
                owner: self.owner.uid.clone(),
                policy: Some(DeletionPolicy::Retain),
                ..DeleteTopic::default()
            };
            let released = Box::pin(connected.storage().delete(topic, &request));
            if !matches!(tokio::time::timeout(ANSWERS_WITHIN, released).await, Ok(Ok(_))) {
                return tracing::warn!(topic, "cannot end the pending deletion of another KafkaCluster");
            }
        }
        connected.give_up(topic, &self.owner);
    }
}
