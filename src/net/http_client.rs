//! An HTTP/1.1 client, encrypted or not.
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Uri;
use http_body_util::Full;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::tls::pem;

/// Keeps connections for a while and follows no redirect.
pub type HttpClient = Client<HttpsConnector<HttpConnector>, Full<Bytes>>;

/// A client for `url` that trusts the PEM certificates of `roots`, or else those of the system, which the
/// variable `SSL_CERT_FILE` replaces.
///
/// # Errors
/// `roots` holds no valid certificate.
pub fn http_client(url: &Uri, roots: Option<&[u8]>) -> Result<HttpClient, String> {
    let roots = match roots {
        Some(roots) => pem::trusted(roots)?,
        // On a system without certificates each call fails with an unknown issuer.
        None if url.scheme_str() == Some("https") => {
            pem::trusted_by_system().unwrap_or_else(|_| RootCertStore::empty())
        }
        None => RootCertStore::empty(),
    };
    let tls = ClientConfig::builder_with_provider(Arc::new(crate::tls::provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    connector.set_connect_timeout(Some(Duration::from_secs(3)));
    connector.set_nodelay(true);
    Ok(Client::builder(TokioExecutor::new())
        // Sooner than the server closes it, or a request could meet the close.
        .pool_idle_timeout(crate::http::HEAD_TIME / 2)
        .build(HttpsConnector::from((connector, tls))))
}
