//! The flags by which the plugin finds Kubernetes, and an engine in it.
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::Args;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams};
use kube::config::Kubeconfig;
use kube::{Client, Config};
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::resource::topic::Topic;

use super::forward;
use crate::kubernetes_client;

/// The name under which kubectl asks for completions.
pub(super) const COMPLETER: &str = "kubectl_complete-tidemark";

/// Which cluster, as in every kubectl command, and which engine of it.
#[derive(Debug, Clone, Default, Args)]
pub struct ClusterFlags {
    /// Namespace; that of the context when left out
    #[arg(short, long, global = true, value_name = "NS")]
    namespace: Option<String>,
    /// All namespaces
    #[arg(short = 'A', long, global = true, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Context of the kubeconfig
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// The kubeconfig file
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The engine, where there are several: label app.kubernetes.io/instance of its pod
    #[arg(long, global = true, value_name = "NAME")]
    engine: Option<String>,
    /// A file with the bearer token of the read-only API, if it asks for one
    #[arg(
        long,
        env = "TIDEMARK_READ_API_TOKEN_FILE",
        global = true,
        value_name = "FILE"
    )]
    token_file: Option<PathBuf>,
}

/// The cluster that is named in the words that kubectl wants completed; `None` where it is not kubectl who
/// asks.
pub fn completed_cluster() -> Option<ClusterFlags> {
    let mut words = std::env::args_os();
    let name = words.next()?;
    if Path::new(&name).file_name()? != COMPLETER {
        return None;
    }
    let mut flags = ClusterFlags::default();
    while let Some(word) = words.next().and_then(|word| word.into_string().ok()) {
        let (flag, value) = match word.split_once('=') {
            Some((flag, value)) => (flag, Some(value.to_owned())),
            None => (word.as_str(), None),
        };
        let mut value = || value.clone().or_else(|| words.next()?.into_string().ok());
        match flag {
            "-n" | "--namespace" => flags.namespace = value(),
            "--context" => flags.context = value(),
            "--kubeconfig" => flags.kubeconfig = value().map(PathBuf::from),
            "-A" | "--all-namespaces" => flags.all_namespaces = true,
            _ => {}
        }
    }
    Some(flags)
}

impl ClusterFlags {
    pub(super) async fn config(&self) -> anyhow::Result<Config> {
        let kubeconfig = match &self.kubeconfig {
            Some(file) => Kubeconfig::read_from(file)
                .with_context(|| format!("--kubeconfig: read {}", file.display()))?,
            None => Kubeconfig::read().context("find a cluster in the kubeconfig")?,
        };
        let config = kubernetes_client::config(kubeconfig, self.context.clone()).await;
        let mut config = config.context("find a cluster in the kubeconfig")?;
        if let Some(namespace) = &self.namespace {
            config.default_namespace.clone_from(namespace);
        }
        Ok(config)
    }

    /// The Topics of the namespace, or of all.
    ///
    /// # Errors
    /// There is no cluster in the kubeconfig, or it does not answer.
    pub async fn topics(&self) -> anyhow::Result<Vec<Topic>> {
        let client = Client::try_from(self.config().await?).context("create a Kubernetes client")?;
        let topics: Api<Topic> = match self.all_namespaces {
            true => Api::all(client),
            false => Api::default_namespaced(client),
        };
        Ok(topics
            .list(&ListParams::default())
            .await
            .context("list Topics")?
            .items)
    }

    /// A client for the read-only API of the engine, for as long as this process runs, and its pod.
    pub(super) async fn engine(&self) -> anyhow::Result<(ControlClient, Pod)> {
        if self.all_namespaces {
            bail!("-A is for `kubectl tidemark status`; an engine answers for all of its topics");
        }
        let config = self.config().await?;
        let (address, pod) = forward::to_engine(&config, self.engine.as_deref()).await?;
        let client = ControlClient::new(&format!("http://{address}/api"), self.token_file.clone())?;
        Ok((client, pod))
    }
}
