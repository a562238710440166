//! Requests to servers that hand out credentials, and a cache for what they hand out.
use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{StatusCode, Uri, request};
use http_body_util::{BodyExt as _, Full, Limited};
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tidemark_net::http_client::http_client;
use tidemark_net::secret::LARGEST_FILE;
use tokio::time::{Instant, timeout};

/// Shorter than the time in which a connection to a broker must be ready, so that the error names the server.
const TIMEOUT: Duration = Duration::from_secs(8);

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

pub(super) fn url_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// `name=value&…`.
pub(super) fn form(fields: &[(&str, &str)]) -> String {
    let fields: Vec<_> = fields
        .iter()
        .map(|(name, value)| format!("{name}={}", url_encoded(value)))
        .collect();
    fields.join("&")
}

pub(super) fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// A URL without its user and its query, which can hold secrets.
pub(super) fn shown(url: &Uri) -> String {
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    format!(
        "{}://{}{port}{}",
        url.scheme_str().unwrap_or_default(),
        url.host().unwrap_or_default(),
        url.path()
    )
}

/// Sends a request; `roots` are the PEM certificates to trust instead of those of the system.
pub(super) async fn send(
    request: request::Builder,
    body: String,
    roots: Option<&[u8]>,
) -> Result<(StatusCode, Bytes), String> {
    let request = request
        .body(Full::from(body))
        .map_err(|error| format!("an invalid request: {error}"))?;
    let url = shown(request.uri());
    let client = http_client(request.uri(), roots)?;
    let exchange = async {
        let response = client
            .request(request)
            .await
            .map_err(|error| root_cause(&error))?;
        let status = response.status();
        let body = Limited::new(response.into_body(), LARGEST_FILE).collect().await;
        Ok((status, body.map_err(|error| error.to_string())?.to_bytes()))
    };
    let response = timeout(TIMEOUT, exchange)
        .await
        .unwrap_or_else(|_| Err("it does not respond".to_owned()));
    response.map_err(|problem| format!("cannot reach {url}: {problem}"))
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

/// A value with a lifetime, which all connections share.
#[derive(Debug)]
pub(super) struct Cached<T> {
    value: Mutex<Option<(T, Instant)>>,
    /// Held while a new one is requested.
    renewal: tokio::sync::Mutex<()>,
}

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self {
            value: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        }
    }
}

impl<T: Clone> Cached<T> {
    /// The value, or a new one with its lifetime from `renew` once half of that is over.
    pub async fn get(&self, renew: impl Future<Output = Result<(T, Duration), String>>) -> Result<T, String> {
        const MAX_LIFETIME: Duration = Duration::from_secs(86_400);
        let _renewal = self.renewal.lock().await;
        let now = Instant::now();
        let fresh = self.value.lock().clone().filter(|(_, until)| now < *until);
        if let Some((value, _)) = fresh {
            return Ok(value);
        }
        let (value, lifetime) = renew.await?;
        *self.value.lock() = Some((value.clone(), now + lifetime.min(MAX_LIFETIME) / 2));
        Ok(value)
    }

    pub fn forget(&self) {
        *self.value.lock() = None;
    }
}
