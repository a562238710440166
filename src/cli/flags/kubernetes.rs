//! The flags by which the plugin finds Kubernetes, and an engine in it.
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use kube::api::{Api, DynamicObject, ListParams};
use kube::config::Kubeconfig;
use kube::{Client, Config};
use tidemark_core::text::flag_with;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::strimzi;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::topic::Topic;

use crate::kubernetes_client;
use crate::live_topics::mark_unobserved_edit;

/// The name under which kubectl asks for completions.
pub(crate) const COMPLETER: &str = "kubectl_complete-tidemark";

/// Which cluster, as in every kubectl command, and which engine of it.
#[derive(Debug, Clone, Default, Args)]
pub struct ClusterFlags {
    /// Namespace; that of the context when left out
    #[arg(short, long, global = true, value_name = "NS")]
    namespace: Option<String>,
    /// All namespaces
    #[arg(short = 'A', long, global = true, conflicts_with = "namespace")]
    pub(crate) all_namespaces: bool,
    /// Context of the kubeconfig
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// The kubeconfig file
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The engine or operator, where there are several: label app.kubernetes.io/instance of its pods
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) engine: Option<String>,
    /// Only the topics of this KafkaCluster
    #[arg(long, global = true, value_name = "[NS/]NAME")]
    pub(crate) kafka_cluster: Option<String>,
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
pub(crate) fn completed_cluster() -> Option<ClusterFlags> {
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
    pub(crate) async fn config(&self) -> anyhow::Result<Config> {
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

    /// `kubectl`, with the flags that lead it to the same Kubernetes cluster.
    pub(crate) fn kubectl(&self) -> String {
        let file = self
            .kubeconfig
            .iter()
            .map(|file| flag_with("kubeconfig", &file.to_string_lossy()));
        let context = self.context.iter().map(|name| flag_with("context", name));
        Vec::from_iter(std::iter::once("kubectl".to_owned()).chain(file).chain(context)).join(" ")
    }

    /// A client of the read-only API at this URL.
    pub(crate) fn read_api(&self, url: &str) -> anyhow::Result<ControlClient> {
        Ok(ControlClient::new(url, self.token_file.clone())?.with_token_flag("--token-file"))
    }

    /// Strimzi's KafkaTopics in the same namespaces; none for a user who may not list them.
    pub(crate) async fn kafka_topics(&self) -> anyhow::Result<Vec<DynamicObject>> {
        let client = Client::try_from(self.config().await?).context("create a Kubernetes client")?;
        let namespace = (!self.all_namespaces).then(|| client.default_namespace());
        match strimzi::api::kafka_topics(&client, namespace).await {
            Err(kube::Error::Api(answer)) if answer.code == 403 => Ok(Vec::new()),
            listed => listed.context("list Topics and KafkaTopics"),
        }
    }

    /// The Topics of the namespace, or of all. A status of an earlier generation is marked as unknown.
    ///
    /// # Errors
    /// There is no cluster in the kubeconfig, or it does not answer.
    pub async fn topics(&self) -> anyhow::Result<Vec<Topic>> {
        let client = Client::try_from(self.config().await?).context("create a Kubernetes client")?;
        let topics: Api<Bounded<Topic>> = match self.all_namespaces {
            true => Api::all(client),
            false => Api::default_namespaced(client),
        };
        let listed = topics.list(&ListParams::default()).await.context("list Topics")?;
        let mut topics = Vec::from_iter(listed.into_iter().map(|item| item.0));
        topics.iter_mut().for_each(mark_unobserved_edit);
        Ok(topics)
    }
}
