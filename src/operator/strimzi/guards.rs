//! Which KafkaCluster guards which KafkaTopics, and where those are. Pure.
use std::sync::Arc;

use kube::ResourceExt as _;
use serde_json::Value;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::strimzi::spec::KafkaTopicScope;

/// The KafkaClusters that guard KafkaTopics: one for those of each Topic Operator.
#[derive(Debug, Clone, Default)]
pub(crate) struct Guards {
    clusters: Vec<(KafkaTopicScope, Arc<KafkaCluster>)>,
    trusted: Vec<String>,
}

impl Guards {
    /// One of a `trusted` namespace comes before any other, and then the oldest, so that a new one cannot weaken the
    /// guard. One that is being deleted gives way to its successor.
    pub(crate) fn among(all: &[Arc<KafkaCluster>], trusted: &[String]) -> Self {
        let mut guards = Self {
            clusters: Vec::new(),
            trusted: trusted.to_vec(),
        };
        let mut all = all.to_vec();
        all.sort_by_key(|cluster| {
            (
                !guards.trusts(cluster),
                cluster.metadata.deletion_timestamp.is_some(),
                cluster.creation_timestamp(),
                cluster.uid(),
            )
        });
        for cluster in all {
            if let Some(scope) = cluster.kafka_topic_scope()
                && guards.may_guard(&cluster, &scope)
                && guards.cluster_for(&scope).is_none()
            {
                guards.clusters.push((scope, cluster));
            }
        }
        guards
    }

    pub(crate) fn cluster_for(&self, scope: &KafkaTopicScope) -> Option<&Arc<KafkaCluster>> {
        self.all()
            .find(|(guarded, _)| *guarded == scope)
            .map(|(_, cluster)| cluster)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&KafkaTopicScope, &Arc<KafkaCluster>)> {
        self.clusters.iter().map(|(scope, cluster)| (scope, cluster))
    }

    /// Whether the operator may read the Kafka that `cluster` names on its behalf.
    pub(crate) fn may_read_kafka(&self, cluster: &KafkaCluster) -> bool {
        self.trusts(cluster) || cluster.strimzi_namespace() == cluster.namespace()
    }

    /// The KafkaTopics that `cluster` guards, or why it does not; `None` without `spec.strimzi`.
    pub(crate) fn scope_of(&self, cluster: &KafkaCluster) -> Option<Result<KafkaTopicScope, NotApplied>> {
        let scope = cluster.kafka_topic_scope()?;
        let KafkaTopicScope { namespace, kafka } = &scope;
        Some(match self.cluster_for(&scope) {
            _ if !self.may_guard(cluster, &scope) => {
                let own = cluster.namespace().unwrap_or_default();
                let message = format!(
                    "guards nothing: Kafka {kafka} or its KafkaTopics are in another namespace, which only a \
                     KafkaCluster in the operator's own namespace or in a trusted one may guard; remove spec.strimzi, \
                     or have {own} added to the operator's --trusted-namespace (chart: operator.trustedNamespaces)"
                );
                Err(NotApplied::new(Reason::NotAuthorized, message))
            }
            Some(guard) if guard.uid() == cluster.uid() => Ok(scope),
            Some(guard) => {
                let message = format!(
                    "guards nothing: KafkaCluster {} guards the KafkaTopics of Kafka {kafka} in {namespace}; remove \
                     spec.strimzi from one of them",
                    guard.qualified_name()
                );
                Err(NotApplied::new(Reason::Conflict, message))
            }
            None => Err(NotApplied::new(Reason::Progressing, "it has just been edited")),
        })
    }

    fn trusts(&self, cluster: &KafkaCluster) -> bool {
        cluster
            .namespace()
            .is_some_and(|namespace| self.trusted.contains(&namespace))
    }

    fn may_guard(&self, cluster: &KafkaCluster, scope: &KafkaTopicScope) -> bool {
        self.trusts(cluster)
            || (self.may_read_kafka(cluster) && cluster.namespace().as_ref() == Some(&scope.namespace))
    }
}

/// The namespace that the Topic Operator of a `kafka` watches, if it has one.
pub(crate) fn watched_namespace(cluster: &KafkaCluster, kafka: &Value) -> Option<String> {
    let operator = kafka.pointer("/spec/entityOperator/topicOperator")?;
    let watched = operator["watchedNamespace"].as_str().map(str::to_owned);
    watched.or_else(|| cluster.strimzi_namespace())
}

/// Checks that the KafkaTopics of `scope` are those that Strimzi applies to the Kafka, as far as that was read.
pub(crate) fn check_namespace(
    cluster: &KafkaCluster,
    scope: &KafkaTopicScope,
    kafka: Result<&Value, &NotApplied>,
) -> Result<(), NotApplied> {
    let is_named = cluster
        .spec
        .strimzi
        .as_ref()
        .is_some_and(|strimzi| strimzi.topic_namespace.is_some());
    let KafkaTopicScope {
        namespace,
        kafka: name,
    } = scope;
    let (reason, message) = match kafka.map(|kafka| watched_namespace(cluster, kafka)) {
        Ok(Some(watched)) if watched == *namespace => return Ok(()),
        Ok(None) | Err(_) if is_named => return Ok(()),
        Ok(Some(watched)) if is_named => (
            Reason::NotGuarded,
            format!(
                "the Topic Operator of Kafka {name} watches {watched}, and spec.strimzi.topicNamespace is {namespace}; \
                 remove that field"
            ),
        ),
        Ok(Some(watched)) => (
            Reason::Progressing,
            format!("the KafkaTopics of Kafka {name} are in {watched}"),
        ),
        Ok(None) => (
            Reason::NotGuarded,
            format!(
                "Kafka {name} has no spec.entityOperator.topicOperator; if its Topic Operator is deployed by itself, \
                 set spec.strimzi.topicNamespace to the namespace that it watches"
            ),
        ),
        Err(unread) => (
            unread.reason,
            format!("{}; or set spec.strimzi.topicNamespace", unread.message),
        ),
    };
    Err(NotApplied::new(reason, message))
}
