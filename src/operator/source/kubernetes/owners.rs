//! Which resources exist, and why one is being deleted, according to the API server.
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Api, Patch, PatchParams, PostParams};
use kube::{CustomResourceExt as _, ResourceExt as _};
use serde_json::json;
use thiserror::Error;
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Backend;
use tidemark_resource::MANAGER;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::conditions::READY;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::{API_VERSION, Topic};

use super::Context;
use super::work_queue::Lane;
use crate::api_error;
use crate::api_server::unlisted::Unlisted;
use crate::cluster::TopicClaim;
use crate::plan::{DELAY_LABEL, may_be_delayed};
use crate::reconcile::{Existence, Owners, Removal};

/// With more waiting Topics than a Kafka cluster lowers at a time, the source counts as backlogged.
const MAX_BACKLOG: usize = 200;

impl<S: Backend> Owners for Context<S> {
    fn is_backlogged(&self, topic: &Topic) -> bool {
        let lane = topic.cluster().map_or(Lane::Default, Lane::Cluster);
        self.queue.lock().backlog(&lane) > MAX_BACKLOG
    }

    async fn exists(&self, owner: &Owner) -> Existence {
        match self.by_name(owner).await {
            Ok(Some(found)) if found.metadata.uid.as_ref() == Some(&owner.uid) => Existence::Exists,
            Ok(_) => Existence::Gone,
            Err(error) => Existence::Unknown(api_error::describe(&error)),
        }
    }

    async fn is_hidden(&self, owner: &Owner) -> bool {
        // In a watched namespace a missing right is an outage, which a Topic outlasts.
        !self.settings.watches(&owner.namespace)
            && self
                .by_name(owner)
                .await
                .is_err_and(|error| api_error::is_forbidden(&error))
    }

    async fn removal(&self, owner: &Owner) -> Removal {
        match self.cause_of_removal(owner).await {
            Removal::Requested => {}
            Removal::Unconfirmed(why) => {
                return Removal::Unconfirmed(format!(
                    "{why}; install deploy/cluster, which allows the operator to check"
                ));
            }
            removal => return removal,
        }
        if self.has_lost_cluster(owner).await {
            return Removal::Uninstall("its KafkaCluster is deleted");
        }
        match self.other_declaration(owner).await {
            Ok(Successor::Declares(other)) => Removal::Moved(other),
            Ok(Successor::None | Successor::IsDeleted(_)) => Removal::Requested,
            Ok(Successor::MayDeclare(why)) => Removal::Unconfirmed(format!(
                "{why}. If you remove that Topic before you create the right one, this deletion goes on"
            )),
            Err(error) => Removal::Unconfirmed(format!(
                "cannot check whether another Topic declares the topic: {error}"
            )),
        }
    }

    async fn record_delay(&self, topic: &Topic) -> Result<(), NotApplied> {
        let api: Api<Bounded<Topic>> =
            Api::namespaced(self.client.clone(), &topic.namespace().unwrap_or_default());
        // With the version, every later edit of the spec has the label too.
        let metadata =
            json!({"resourceVersion": topic.resource_version(), "labels": {DELAY_LABEL: "requested"}});
        let patch = Patch::Merge(json!({ "metadata": metadata }));
        let patched = api
            .patch(&topic.name_any(), &PatchParams::default(), &patch)
            .await;
        self.metrics.request("finalizer", patched.is_ok());
        patched
            .map(drop)
            .map_err(|error| NotApplied::new(Reason::DeletionUnconfirmed, api_error::describe(&error)))
    }

    fn how_to_keep(&self, Owner { namespace, name, .. }: &Owner) -> Option<String> {
        Some(format!(
            "A revert in Git does not stop this deletion. To keep the topic, run: kubectl -n {namespace} patch \
             topics.tidemark.dev {name} --type=merge -p '{{\"spec\":{{\"deletionPolicy\":\"Retain\"}}}}'"
        ))
    }
}

const DEFINITION_REMOVED: &str = "the Topic CRD is being removed";

/// Another Topic of a topic that is about to be deleted, as `namespace/name`.
pub(super) enum Successor {
    None,
    Declares(String),
    /// The successor is being deleted itself.
    IsDeleted(String),
    /// A sentence with its name, and why that is not certain.
    MayDeclare(String),
}

/// Why it is unknown whether a Topic has a successor.
#[derive(Debug, Error)]
enum SuccessorError {
    #[error("the Topics have not been listed")]
    NotListed,
    #[error("{}", Unlisted::Forbidden.describe(.0))]
    Forbidden(String),
    #[error("{}", api_error::describe(.0.as_ref()))]
    Api(Box<kube::Error>),
}

impl<S: Backend> Context<S> {
    /// Reads the Topic with the namespace and name of `owner` from the API server.
    pub(super) async fn by_name(&self, owner: &Owner) -> Result<Option<Topic>, kube::Error> {
        let api: Api<Bounded<Topic>> = Api::namespaced(self.client.clone(), &owner.namespace);
        let found = api.get_opt(&owner.name).await;
        self.metrics.request("owner", found.is_ok());
        match found {
            Ok(found) => Ok(found.map(|found| found.0)),
            Err(error) if !api_error::is_forbidden(&error) => Err(error),
            Err(error) => match Unlisted::find_cause(&self.client, &self.metrics, &owner.namespace).await {
                Unlisted::Removed => Ok(None),
                Unlisted::Forbidden => Err(error),
            },
        }
    }

    /// Which of `others`, whose topics have the same name, takes the place of `deleted` on a cluster or on the engine.
    pub(super) async fn successor(
        &self,
        others: &[Arc<Topic>],
        cluster: Option<&Key>,
        deleted: &Owner,
    ) -> Successor {
        let mut found = Successor::None;
        for other in others {
            let name = tidemark_resource::owner(&**other).qualified_name();
            let is_deleted = other.metadata.deletion_timestamp.is_some();
            match (
                self.clusters
                    .declaration(other, cluster, &deleted.namespace)
                    .await,
                is_deleted,
            ) {
                (TopicClaim::Same, false) => return Successor::Declares(name),
                (TopicClaim::Possible(why), false) => {
                    found = Successor::MayDeclare(format!("Topic {name} may declare the topic, but {why}"));
                }
                (TopicClaim::Same, true) if matches!(found, Successor::None) => {
                    found = Successor::IsDeleted(name)
                }
                _ => {}
            }
        }
        found
    }

    /// Whether a Topic would wait for ever: a delay is stored in its KafkaCluster, and in a namespace that is being removed
    /// nobody can create one again.
    async fn has_lost_cluster(&self, owner: &Owner) -> bool {
        let Some((topic, (namespace, name))) = self
            .cached(owner)
            .and_then(|topic| Some((topic.clone(), topic.cluster()?)))
        else {
            return false;
        };
        let api: Api<KafkaCluster> = Api::namespaced(self.client.clone(), &namespace);
        let found = api.get_metadata_opt(&name).await;
        self.metrics.request("removal", found.is_ok());
        let is_delayed = topic.spec.deletion_delay.is_some() || may_be_delayed(&topic);
        match found {
            Ok(Some(cluster)) => is_delayed && cluster.metadata.deletion_timestamp.is_some(),
            Ok(None) => is_delayed || self.is_terminating(&owner.namespace).await,
            Err(_) => false,
        }
    }

    /// The operator may not read namespaces. One that is being removed refuses a new event, also in a dry run.
    async fn is_terminating(&self, namespace: &str) -> bool {
        let event = json!({
            "metadata": {"generateName": "tidemark-"},
            "regarding": {"namespace": namespace},
            "eventTime": "2000-01-01T00:00:00.000000Z",
            "type": "Normal", "reason": "Deleted", "action": "Delete",
            "reportingController": MANAGER, "reportingInstance": MANAGER,
        });
        let Ok(event) = serde_json::from_value(event) else {
            return false;
        };
        let dry_run = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        let api: Api<Event> = Api::namespaced(self.client.clone(), namespace);
        let Err(kube::Error::Api(refused)) = api.create(&dry_run, &event).await else {
            return false;
        };
        let mut causes = refused.details.iter().flat_map(|details| &details.causes);
        causes.any(|cause| cause.reason == "NamespaceTerminating")
    }

    /// Another Topic that declares the same topic.
    ///
    /// The watch that has returned the deletion has returned all that came before it. The watches of other
    /// namespaces may be behind, so those are listed.
    async fn other_declaration(&self, owner: &Owner) -> Result<Successor, SuccessorError> {
        let (Some(topic), Some(stores)) = (self.cached(owner), self.topics.get()) else {
            return Err(SuccessorError::NotListed);
        };
        let mut others = self.index.declaring(topic.topic_name(), stores);
        let params = self.settings.listed();
        for namespace in self
            .settings
            .namespaces
            .iter()
            .filter(|name| **name != owner.namespace)
        {
            let listed = Api::<Bounded<Topic>>::namespaced(self.client.clone(), namespace)
                .list(&params)
                .await;
            self.metrics.request("removal", listed.is_ok());
            if listed.as_ref().is_err_and(api_error::is_forbidden) {
                match Unlisted::find_cause(&self.client, &self.metrics, namespace).await {
                    Unlisted::Removed => continue,
                    Unlisted::Forbidden => return Err(SuccessorError::Forbidden(namespace.clone())),
                }
            }
            others.extend(
                listed
                    .map_err(|error| SuccessorError::Api(Box::new(error)))?
                    .items
                    .into_iter()
                    .map(|item| Arc::new(item.0)),
            );
        }
        others.retain(|other| {
            other.metadata.uid != topic.metadata.uid && other.topic_name() == topic.topic_name()
        });
        // It has taken the topic over already, as when the former KafkaCluster is gone.
        let is_ready = |other: &Topic| other.condition(READY).is_some_and(|ready| ready.status == "True");
        let heir = others.iter().find(|other| {
            other.topic_id().is_some() && other.topic_id() == topic.topic_id() && is_ready(other)
        });
        if let Some(heir) = heir.filter(|heir| heir.metadata.deletion_timestamp.is_none()) {
            return Ok(Successor::Declares(
                tidemark_resource::owner(&**heir).qualified_name(),
            ));
        }
        Ok(self.successor(&others, topic.cluster().as_ref(), owner).await)
    }

    async fn cause_of_removal(&self, owner: &Owner) -> Removal {
        let definition = Topic::crd_name();
        match self.is_removed::<CustomResourceDefinition>(definition).await {
            Ok(false) => {}
            Ok(true) => return Removal::Uninstall(DEFINITION_REMOVED),
            // Removing all of deploy/cluster also removes the permission to read the definition.
            Err(_) if self.kind_is_removed().await => return Removal::Uninstall(DEFINITION_REMOVED),
            Err(error) => {
                let why = format!(
                    "cannot check whether the CRD {definition} is being removed: {}",
                    api_error::describe(&error)
                );
                return Removal::Unconfirmed(why);
            }
        }
        // The namespace of the engine is removed to uninstall it; another one because its Topics are no
        // longer wanted.
        if owner.namespace != self.settings.lease_namespace {
            return Removal::Requested;
        }
        match self.is_removed::<Namespace>(&owner.namespace).await {
            Ok(false) => Removal::Requested,
            Ok(true) => Removal::Uninstall("the namespace of the engine is being removed"),
            Err(error) => Removal::Unconfirmed(format!(
                "cannot check whether the namespace {} is being removed: {}",
                owner.namespace,
                api_error::describe(&error)
            )),
        }
    }

    /// Whether the API server no longer serves the creation of Topics. It updates this late, so `false`
    /// proves nothing.
    async fn kind_is_removed(&self) -> bool {
        match self.client.list_api_group_resources(API_VERSION).await {
            Ok(served) => {
                let mut topics = served.resources.iter().filter(|served| served.name == "topics");
                !topics.any(|served| served.verbs.iter().any(|verb| verb == "create"))
            }
            Err(kube::Error::Api(answer)) => answer.code == 404,
            Err(_) => false,
        }
    }

    /// Whether a cluster-scoped object is being deleted or no longer exists.
    async fn is_removed<K>(&self, name: &str) -> Result<bool, kube::Error>
    where
        K: kube::Resource<DynamicType = ()> + Clone + std::fmt::Debug + serde::de::DeserializeOwned,
    {
        let found = Api::<K>::all(self.client.clone()).get_metadata_opt(name).await;
        self.metrics.request("removal", found.is_ok());
        Ok(found?.is_none_or(|found| found.metadata.deletion_timestamp.is_some()))
    }
}
