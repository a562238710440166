//! Which resources exist, and why one is being deleted, according to the API server.
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt as _;
use kube::api::Api;
use tidemark_core::contract::Owner;

use super::Context;
use crate::backend::storage::Storage;
use crate::reconcile::{Existence, Owners, Removal};
use crate::resource::topic::{API_VERSION, Topic};

impl<S: Storage> Owners for Context<S> {
    async fn exists(&self, owner: &Owner) -> Existence {
        let api: Api<Topic> = Api::namespaced(self.client.clone(), &owner.namespace);
        let found = api.get_metadata_opt(&owner.name).await;
        self.metrics.request("owner", found.is_ok());
        match found {
            Ok(Some(found)) if found.metadata.uid.as_ref() == Some(&owner.uid) => Existence::Exists,
            Ok(_) => Existence::Gone,
            Err(error) => Existence::Unknown(error.to_string()),
        }
    }

    async fn removal(&self, owner: &Owner) -> Removal {
        let definition = Topic::crd_name();
        match self.is_removed::<CustomResourceDefinition>(definition).await {
            Ok(false) => {}
            Ok(true) => return Removal::Uninstall(DEFINITION_REMOVED),
            // Removing all of deploy/cluster also removes the permission to read the definition.
            Err(_) if self.kind_is_removed().await => return Removal::Uninstall(DEFINITION_REMOVED),
            Err(error) => {
                let why = format!("cannot check whether the CRD {definition} is being removed: {error}");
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
                "cannot check whether the namespace {} is being removed: {error}",
                owner.namespace
            )),
        }
    }
}

const DEFINITION_REMOVED: &str = "the Topic CRD is being removed";

impl<S: Storage> Context<S> {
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
