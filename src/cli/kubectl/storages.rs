//! The storages of one installation, as the read-only API of its operator has them: the engine and each
//! KafkaCluster.
use std::time::Duration;

use anyhow::{Context as _, bail};
use k8s_openapi::api::core::v1::Pod;
use kube::{Client, ResourceExt as _};
use tidemark_core::storage::StorageError;
use tidemark_core::text::{flag_with, shell_word};
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::read_api::clusters::{IndexedCluster, StorageIndex};

use super::forward;
use crate::flags::backend::announce;
use crate::flags::kubernetes::ClusterFlags;

/// The longest that an answer about a Kafka cluster may take: the first one surveys it.
const CLUSTER_DEADLINE: Duration = Duration::from_secs(60);

/// One pod of an installation, behind a forwarded port.
#[derive(Debug)]
pub(super) struct Installation {
    pub pod: Pod,
    /// Its `/api`.
    pub api: ControlClient,
    flags: ClusterFlags,
}

/// Where the topics are that a command is about.
#[derive(Debug)]
pub(super) struct SelectedStorages {
    pub engine: Option<ControlClient>,
    pub clusters: Vec<(IndexedCluster, ControlClient)>,
    pub is_leader: bool,
}

impl Installation {
    /// The read-only API of an installation, for as long as this process runs: of the pod that leads, else of the
    /// first that answers.
    pub async fn find(flags: &ClusterFlags) -> anyhow::Result<Self> {
        if flags.all_namespaces {
            bail!("-A is for `kubectl tidemark status`; an engine answers for all of its topics");
        }
        let config = flags.config().await?;
        let client = Client::try_from(config.clone()).context("create a Kubernetes client")?;
        let pods = forward::find(&client, &config.default_namespace, flags.engine.as_deref()).await?;
        let is_alone = pods.len() == 1;
        let (mut standby, mut silent) = (None, None);
        for pod in pods {
            let address = forward::to_pod(&client, &pod).await?;
            let installation = Self {
                pod,
                api: flags.read_api(&format!("http://{address}/api"))?,
                flags: flags.clone(),
            };
            if is_alone {
                return Ok(installation);
            }
            match installation.index().await {
                Ok(index) if index.leader => return Ok(installation),
                Ok(_) => standby = standby.or(Some(installation)),
                Err(_) => silent = silent.or(Some(installation)),
            }
        }
        standby.or(silent).context("find a pod of the operator")
    }

    /// Names the pod on standard error.
    #[must_use]
    pub fn announced(self) -> Self {
        let namespace = self.pod.namespace().unwrap_or_default();
        announce(&format!(
            "asking the operator in pod {namespace}/{}",
            self.pod.name_any()
        ));
        self
    }

    /// What runs `tidemark` in the engine's container, which alone has the control token.
    pub fn program_in_pod(&self, kubectl: &str) -> String {
        format!(
            "{kubectl} {} exec -it {} -c engine -- /tidemark",
            flag_with("namespace", &self.pod.namespace().unwrap_or_default()),
            shell_word(&self.pod.name_any())
        )
    }

    /// What the pod has.
    pub async fn index(&self) -> Result<StorageIndex, StorageError> {
        self.api.get("/v1/storages").await
    }

    /// The storages as they are now, or the one of `--kafka-cluster`.
    pub(crate) async fn storages(&self) -> anyhow::Result<SelectedStorages> {
        let mut index = self
            .index()
            .await
            .context("ask the operator for its KafkaClusters")?;
        if let Some(wanted) = &self.flags.kafka_cluster {
            index = only(index, wanted)?;
        }
        let client = |cluster: IndexedCluster| {
            let url = format!("{}{}", self.api.url(), cluster.path());
            let client = self.flags.read_api(&url)?;
            anyhow::Ok((cluster, client.with_deadline(CLUSTER_DEADLINE)))
        };
        Ok(SelectedStorages {
            engine: index.engine.then(|| self.api.clone()),
            clusters: index
                .clusters
                .into_iter()
                .map(client)
                .collect::<anyhow::Result<_>>()?,
            is_leader: index.leader,
        })
    }
}

/// The index with the one cluster that is called `NAME` or `NAMESPACE/NAME`.
fn only(mut index: StorageIndex, wanted: &str) -> anyhow::Result<StorageIndex> {
    let names = |index: &StorageIndex| {
        let names: Vec<String> = index
            .clusters
            .iter()
            .map(IndexedCluster::qualified_name)
            .collect();
        names.join(", ")
    };
    let all = names(&index);
    index.engine = false;
    index
        .clusters
        .retain(|cluster| cluster.name == wanted || cluster.qualified_name() == wanted);
    match index.clusters.len() {
        1 => Ok(index),
        0 if all.is_empty() => bail!("--kafka-cluster {wanted}: the operator has no KafkaCluster"),
        0 => bail!("--kafka-cluster {wanted}: the operator has no such KafkaCluster, only {all}"),
        _ => bail!("--kafka-cluster {wanted}: name one of {}", names(&index)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_named_with_its_namespace_where_that_is_needed() {
        let cluster = |(namespace, name): (&str, &str)| IndexedCluster {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            ..IndexedCluster::default()
        };
        let index = StorageIndex {
            engine: true,
            leader: true,
            clusters: [("a", "prod"), ("b", "prod"), ("b", "test")].map(cluster).into(),
        };
        let found = |wanted| only(index.clone(), wanted).map_err(|error| error.to_string());
        assert_eq!(found("test").unwrap().clusters, [cluster(("b", "test"))]);
        assert!(!found("a/prod").unwrap().engine);
        assert!(found("prod").unwrap_err().ends_with("name one of a/prod, b/prod"));
        assert!(found("dev").unwrap_err().ends_with("only a/prod, b/prod, b/test"));
    }
}
