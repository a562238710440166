//! Requests to servers that hand out credentials.
use std::error::Error;
use std::io;
use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};
use bytes::Bytes;
use http::{Request, StatusCode, Uri, request};
use http_body_util::{BodyExt as _, Full, Limited};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tidemark_net::http_client::{HttpClient, http_client};
use tidemark_net::secret::LARGEST_FILE;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_rustls::rustls;

/// Shorter than the time in which a connection to a broker must be ready, so that the error names the server.
pub(super) const TIMEOUT: Duration = Duration::from_secs(8);

/// The first backoff, which doubles as in Kafka's client, and as many retries as fit into [`TIMEOUT`].
const BACKOFF: Duration = Duration::from_millis(100);
const RETRIES: usize = 6;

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

/// Sends a request, and again after a failure that may pass. `roots` are the PEM certificates to trust instead of
/// those of the system.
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
    let deadline = Instant::now() + TIMEOUT;
    let mut backoffs = ExponentialBuilder::new()
        .with_min_delay(BACKOFF)
        .with_max_times(RETRIES)
        .build();
    loop {
        let Ok(response) = timeout_at(deadline, exchange(&client, request.clone())).await else {
            return Err(format!("cannot reach {url}: it does not respond"));
        };
        let may_pass = match &response {
            Ok((status, _)) => is_transient(*status),
            Err(error) => !is_of_tls(&**error),
        };
        match backoffs.next() {
            Some(backoff) if may_pass && Instant::now() + backoff < deadline => sleep(backoff).await,
            _ => return response.map_err(|error| format!("cannot reach {url}: {}", root_cause(&*error))),
        }
    }
}

async fn exchange(
    client: &HttpClient,
    request: Request<Full<Bytes>>,
) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
    let response = client.request(request).await?;
    let status = response.status();
    let body = Limited::new(response.into_body(), LARGEST_FILE).collect().await?;
    Ok((status, body.to_bytes()))
}

fn is_transient(status: StatusCode) -> bool {
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => true,
        StatusCode::NOT_IMPLEMENTED | StatusCode::HTTP_VERSION_NOT_SUPPORTED => false,
        _ => status.is_server_error(),
    }
}

fn is_of_tls(error: &(dyn Error + 'static)) -> bool {
    match error.downcast_ref::<io::Error>() {
        // Its `source` skips the error that it wraps.
        Some(error) => error.get_ref().is_some_and(|inner| is_of_tls(inner)),
        None => error.is::<rustls::Error>() || error.source().is_some_and(is_of_tls),
    }
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
