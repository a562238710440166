//! A port of this machine that leads to the read-only API of an operator's pod.
use std::collections::BTreeSet;
use std::net::SocketAddr;

use anyhow::{Context, bail};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt as _};
use tokio::net::{TcpListener, TcpStream};

/// The port of the read-only API, on the loopback address of the pod.
const PORT: u16 = 9096;
/// The pods of engines, and of operators without one.
const PODS: &str = "app.kubernetes.io/name=tidemark,app.kubernetes.io/component in (engine,operator)";

/// Forwards a free port until the process ends.
///
/// # Errors
/// There is no free port.
pub(super) async fn to_pod(client: &Client, pod: &Pod) -> anyhow::Result<SocketAddr> {
    let name = pod.name_any();
    let pods: Api<Pod> = Api::namespaced(client.clone(), &pod.namespace().unwrap_or_default());
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .context("listen on a free port")?;
    let address = listener.local_addr().context("listen on a free port")?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (pods, name) = (pods.clone(), name.clone());
            tokio::spawn(async move {
                if let Err(error) = forward(&pods, &name, stream).await {
                    let why = tidemark_operator::api_error::describe(&*error);
                    super::super::output::note(&format!("forward to pod {name}: {why}"));
                }
            });
        }
    });
    Ok(address)
}

async fn forward(pods: &Api<Pod>, name: &str, mut stream: TcpStream) -> anyhow::Result<()> {
    let mut forwarder = pods.portforward(name, &[PORT]).await?;
    let mut remote = forwarder.take_stream(PORT).context("open the stream")?;
    let refused = forwarder.take_error(PORT);
    // Either side may end it; what the pod answers to that is no error.
    let _ended = tokio::io::copy_bidirectional(&mut stream, &mut remote).await;
    drop(remote);
    forwarder.abort();
    if let Some(refused) = refused
        && let Some(Some(message)) = futures::FutureExt::now_or_never(refused)
    {
        bail!("{message}");
    }
    Ok(())
}

/// The pods of the one installation in the namespace, else in the whole cluster.
pub(super) async fn find(client: &Client, namespace: &str, name: Option<&str>) -> anyhow::Result<Vec<Pod>> {
    let labels = match name {
        Some(name) => format!("{PODS},app.kubernetes.io/instance={name}"),
        None => PODS.to_owned(),
    };
    let list = ListParams::default().labels(&labels);
    let own: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let mut found = own.list(&list).await.context("list the pods of engines")?.items;
    if found.is_empty() {
        let everywhere = Api::<Pod>::all(client.clone()).list(&list).await;
        found = everywhere
            .with_context(|| {
                format!("there is no engine in namespace {namespace}; name that of the engine with -n")
            })?
            .items;
    }
    // Further pods of a StatefulSet that was scaled up run no engine.
    found.retain(|pod| {
        let index = pod.labels().get("apps.kubernetes.io/pod-index");
        index.is_none_or(|index| index == "0")
    });
    let installations: BTreeSet<String> = found.iter().map(described).collect();
    if installations.len() > 1 {
        let names: Vec<String> = installations.into_iter().collect();
        bail!(
            "there are several engines: {}; name one with --engine, or its namespace with -n",
            names.join(", ")
        );
    }
    if found.is_empty() {
        bail!("there is no engine of Tidemark in this cluster, and no operator without one");
    }
    // Running pods come first.
    found.sort_by_key(|pod| {
        let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
        phase != Some("Running") || pod.metadata.deletion_timestamp.is_some()
    });
    Ok(found)
}

pub(super) fn has_engine(pod: &Pod) -> bool {
    pod.labels()
        .get("app.kubernetes.io/component")
        .is_some_and(|component| component == "engine")
}

fn described(pod: &Pod) -> String {
    let instance = pod.labels().get("app.kubernetes.io/instance");
    let instance = instance.map_or_else(|| pod.name_any(), Clone::clone);
    format!("{instance} in namespace {}", pod.namespace().unwrap_or_default())
}

/// The label selector of the pod's operator; empty for all Topics.
pub(super) fn selector(pod: &Pod) -> &str {
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let mut variables = containers.flat_map(|container| container.env.iter().flatten());
    let found = variables.find(|variable| variable.name == "TIDEMARK_SELECTOR");
    found.and_then(|variable| variable.value.as_deref()).unwrap_or("")
}
