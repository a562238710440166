//! Watched namespaces whose Topics the operator may not list.
//!
//! The API server responds with 403 both where the operator's Role is missing and where the whole namespace is. Only
//! the second proves that there are no Topics.
use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client};
use parking_lot::Mutex;

use crate::metrics::OperatorMetrics;

/// Why the Topics of a namespace cannot be listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unlisted {
    /// The namespace does not exist, or is being deleted with all its Topics.
    Removed,
    /// The namespace may have Topics.
    Forbidden,
}

impl Unlisted {
    /// Finds out why a request in `namespace` was forbidden.
    pub(crate) async fn find_cause(client: &Client, metrics: &OperatorMetrics, namespace: &str) -> Self {
        let found = Api::<Namespace>::all(client.clone())
            .get_metadata_opt(namespace)
            .await;
        metrics.request("removal", found.is_ok());
        match found {
            Ok(None) => Self::Removed,
            Ok(Some(found)) if found.metadata.deletion_timestamp.is_some() => Self::Removed,
            Ok(Some(_)) | Err(_) => Self::Forbidden,
        }
    }

    /// Returns the cause and the cure.
    pub(crate) fn describe(self, namespace: &str) -> String {
        let cause = match self {
            Self::Removed => format!("namespace {namespace} is missing or being deleted;"),
            Self::Forbidden => {
                format!(
                    "the operator may not list the Topics of namespace {namespace}; restore its RoleBinding there, or"
                )
            }
        };
        format!("{cause} remove {namespace} from operator.namespaces (TIDEMARK_NAMESPACE)")
    }
}

/// What the watches of one term have found. A namespace stays here until the cache has its Topics.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnlistedNamespaces(Arc<Mutex<BTreeMap<String, Unlisted>>>);

impl UnlistedNamespaces {
    /// Returns whether this is a change.
    pub(crate) fn set(&self, namespace: &str, cause: Option<Unlisted>) -> bool {
        let before = match cause {
            Some(cause) => self.0.lock().insert(namespace.to_owned(), cause),
            None => self.0.lock().remove(namespace),
        };
        before != cause
    }

    pub(crate) fn get(&self, namespace: &str) -> Option<Unlisted> {
        self.0.lock().get(namespace).copied()
    }

    /// Returns a namespace that may have Topics which the cache lacks.
    pub(crate) fn first_forbidden(&self) -> Option<String> {
        let all = self.0.lock();
        let found = all.iter().find(|(_, cause)| **cause == Unlisted::Forbidden);
        found.map(|(namespace, _)| namespace.clone())
    }
}
