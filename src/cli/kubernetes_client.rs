//! A client of the API server that takes a proxy where kubectl does.
//!
//! `kube` reads `HTTPS_PROXY` too, but unlike kubectl it sends requests for loopback addresses through it, applies
//! `NO_PROXY` to the `proxy-url` of a kubeconfig, and does not let a domain in that list cover its subdomains.
use std::time::Duration;

use anyhow::Context as _;
use http::{Request, Response, Uri};
use hyper_util::client::proxy::matcher::Matcher;
use kube::client::Body;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use tidemark_net::web::is_loopback;

/// The time for a whole answer, or for the start of a watch. The API server gives up a request after a minute.
const DEADLINE: Duration = Duration::from_secs(65);

/// The configuration of a context of the kubeconfig; of the current one without a name.
pub(crate) async fn config(kubeconfig: Kubeconfig, context: Option<String>) -> anyhow::Result<Config> {
    let own_proxy = proxy_of_cluster(&kubeconfig, context.as_deref()).map(str::to_owned);
    let options = KubeConfigOptions {
        context,
        ..KubeConfigOptions::default()
    };
    let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
    let proxy = own_proxy.or_else(|| {
        let excluded = variable("NO_PROXY");
        variable("HTTPS_PROXY").filter(|_| is_proxied(&config.cluster_url, excluded.as_deref().unwrap_or("")))
    });
    config.proxy_url = proxy.as_deref().map(proxy_url).transpose()?;
    Ok(config)
}

/// A client of the kubeconfig's current context, else of the pod that this process runs in.
pub(crate) async fn infer() -> anyhow::Result<Client> {
    let mut config = match Kubeconfig::read() {
        Ok(kubeconfig) if kubeconfig.current_context.is_some() => config(kubeconfig, None).await?,
        _ => Config::infer().await?,
    };
    config.apply_debug_overrides();
    Ok(with_deadlines(
        Client::try_from(config).context("create a Kubernetes client")?,
    ))
}

/// `kube` waits for an answer for ever, and a timeout of its connections would end quiet watches too.
fn with_deadlines(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    let send = move |request: Request<Body>| {
        let client = client.clone();
        async move {
            let mut parameters = request.uri().query().unwrap_or_default().split('&');
            let is_watch = parameters.any(|parameter| parameter == "watch=true");
            let answer = async {
                let response = client.send(request).await?;
                if is_watch {
                    return Ok(response);
                }
                let (head, body) = response.into_parts();
                Ok(Response::from_parts(
                    head,
                    Body::from(body.collect_bytes().await?),
                ))
            };
            let late = |_| {
                let why = format!("the API server has not answered within {} s", DEADLINE.as_secs());
                Err(kube::Error::Service(why.into()))
            };
            tokio::time::timeout(DEADLINE, answer).await.unwrap_or_else(late)
        }
    };
    Client::new(tower::service_fn(send), namespace)
}

/// `proxy-url` of the context's cluster, to which `NO_PROXY` does not apply.
fn proxy_of_cluster<'a>(kubeconfig: &'a Kubeconfig, context: Option<&str>) -> Option<&'a str> {
    let name = context.or(kubeconfig.current_context.as_deref())?;
    let context = kubeconfig.contexts.iter().find(|context| context.name == name)?;
    let name = &context.context.as_ref()?.cluster;
    let cluster = kubeconfig.clusters.iter().find(|cluster| cluster.name == *name)?;
    let proxy = cluster.cluster.as_ref()?.proxy_url.as_deref();
    proxy.filter(|proxy| !proxy.is_empty())
}

fn variable(name: &str) -> Option<String> {
    let mut values = [name, &name.to_lowercase()]
        .map(std::env::var)
        .into_iter()
        .flatten();
    values.find(|value| !value.is_empty())
}

/// Whether requests for `server` go through the proxy of the environment, given `NO_PROXY`.
fn is_proxied(server: &Uri, excluded: &str) -> bool {
    let Some(host) = server.host() else { return false };
    if is_loopback(host) {
        return false;
    }
    // Go's forms that the matcher lacks: `*` for addresses, `*.example.com`, and `host:port`.
    let port = format!(":{}", server.port_u16().unwrap_or(443));
    let mut hosts = Vec::new();
    for entry in excluded.split(',').map(str::trim) {
        if entry == "*" {
            return false;
        }
        let entry = entry.trim_start_matches('*');
        hosts.push(entry.strip_suffix(&port).unwrap_or(entry));
    }
    let matcher = Matcher::builder()
        .all("http://proxy")
        .no(hosts.join(","))
        .build_lossy();
    matcher.intercept(server).is_some()
}

/// A proxy without a scheme speaks HTTP. The error leaves out the address, which may hold a password.
fn proxy_url(proxy: &str) -> anyhow::Result<Uri> {
    let scheme = if proxy.contains("://") { "" } else { "http://" };
    let url = format!("{scheme}{proxy}").parse();
    url.context("HTTPS_PROXY or proxy-url of the kubeconfig is not a URL such as http://HOST:PORT")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_about_the_api_server() {
        for (server, excluded, expected) in [
            ("https://api.example.com", "", true),
            ("https://api.example.com", "other.example.com,proxy", true),
            ("https://api.example.com", "*", false),
            ("https://192.0.2.7:6443", "*", false),
            ("https://api.example.com", "localhost, example.com", false),
            ("https://api.example.com", "*.example.com", false),
            ("https://api.example.com:6443", "api.example.com:6443", false),
            ("https://api.example.com:6443", "api.example.com:443", true),
            ("https://192.0.2.7:6443", "192.0.2.0/24", false),
            ("https://127.0.0.1:6443", "", false),
            ("https://[::1]:6443", "", false),
            ("https://localhost:6443", "", false),
        ] {
            let is_proxied = is_proxied(&server.parse().unwrap(), excluded);
            assert_eq!(is_proxied, expected, "{server} with NO_PROXY={excluded}");
        }
    }
}
