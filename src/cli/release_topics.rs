//! `tidemark release-topics`: the chart's pre-delete hook.
//!
//! Without an operator, a Topic with a finalizer blocks the deletion of its namespace for good. The operator
//! that still runs adds a finalizer once for each generation, so it does not undo this.
use anyhow::Context;
use clap::Args;
use kube::api::{Api, ListParams, Patch, PatchParams};
use kube::{Client, ResourceExt as _};
use serde_json::json;
use tidemark_operator::resource::topic::{FINALIZER, Topic};

use super::ExitStatus;
use super::output::show;
use crate::flags::shared::runtime;

/// Topics in one answer of the API server.
const PAGE: u32 = 500;

/// Remove Tidemark's finalizer from Topics before an uninstall; no Topic and no data is deleted
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark release-topics --namespace shop --selector engine=blue")]
pub struct ReleaseTopics {
    /// Namespaces of the Topics
    #[arg(
        long = "namespace",
        value_name = "NS",
        value_delimiter = ',',
        required_unless_present = "all_namespaces"
    )]
    namespaces: Vec<String>,
    /// The Topics of all namespaces
    #[arg(long, conflicts_with = "namespaces")]
    all_namespaces: bool,
    /// Only Topics with these labels, as in `kubectl get -l`
    #[arg(long, value_name = "LABELS")]
    selector: Option<String>,
}

impl ReleaseTopics {
    /// Releases the Topics and names each. It can be repeated.
    ///
    /// # Errors
    /// When the API server does not answer, or refuses.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        runtime()?.block_on(async {
            let client = crate::kubernetes_client::infer()
                .await
                .context("find a Kubernetes API server")?;
            if self.all_namespaces {
                self.release_all(&client, Api::all(client.clone())).await?;
            }
            for namespace in &self.namespaces {
                self.release_all(&client, Api::namespaced(client.clone(), namespace))
                    .await?;
            }
            Ok(ExitStatus::Done)
        })
    }

    async fn release_all(&self, client: &Client, topics: Api<Topic>) -> anyhow::Result<()> {
        let mut list = ListParams::default().limit(PAGE);
        list.label_selector.clone_from(&self.selector);
        loop {
            let page = match topics.list(&list).await {
                // Without the definition there are no Topics.
                Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
                page => page.context("list Topics")?,
            };
            for topic in &page.items {
                release(client, topic).await?;
            }
            list.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
            if list.continue_token.is_none() {
                return Ok(());
            }
        }
    }
}

async fn release(client: &Client, topic: &Topic) -> anyhow::Result<()> {
    let (ours, others): (Vec<_>, Vec<_>) = topic.finalizers().iter().partition(|name| *name == FINALIZER);
    if ours.is_empty() {
        return Ok(());
    }
    let (namespace, name) = (topic.namespace().unwrap_or_default(), topic.name_any());
    // The version protects a finalizer that another controller adds meanwhile; the Job tries again.
    let patch = json!({"metadata": {"resourceVersion": topic.resource_version(), "finalizers": others}});
    Api::<Topic>::namespaced(client.clone(), &namespace)
        .patch(&name, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .with_context(|| format!("release Topic {namespace}/{name}"))?;
    show(&format!("{namespace}/{name} released\n"))?;
    Ok(())
}
