//! The HTTP client of AWS's providers, which reaches STS only with TLS.
//!
//! Variables and profiles can name another endpoint, often one for a stand-in of S3, and STS gets a token and answers with
//! keys. Only STS is sent a POST. The endpoints of containers and instances have no TLS, and AWS's providers check those.
use aws_smithy_http_client::tls::Provider;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_runtime_api::client::http::{
    HttpClient as _, HttpConnector, HttpConnectorFuture, SharedHttpClient, SharedHttpConnector,
    http_client_fn,
};
use aws_smithy_runtime_api::client::orchestrator::HttpRequest;
use aws_smithy_runtime_api::client::result::ConnectorError;
use http::Uri;
use tidemark_net::web::is_loopback;

const NEEDS_TLS: &str = "the endpoint of STS needs https, except on loopback; set AWS_ENDPOINT_URL_STS if AWS_ENDPOINT_URL is meant for another service";

pub(super) fn client() -> SharedHttpClient {
    let https = aws_smithy_http_client::Builder::new()
        .tls_provider(Provider::Rustls(CryptoMode::Ring))
        .build_https();
    http_client_fn(move |settings, components| {
        SharedHttpConnector::new(StsWithTls(https.http_connector(settings, components)))
    })
}

#[derive(Debug)]
struct StsWithTls(SharedHttpConnector);

impl HttpConnector for StsWithTls {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        if !is_allowed(request.method(), request.uri()) {
            return HttpConnectorFuture::ready(Err(ConnectorError::user(NEEDS_TLS.into())));
        }
        self.0.call(request)
    }
}

fn is_allowed(method: &str, uri: &str) -> bool {
    let is_private = |uri: Uri| uri.scheme_str() == Some("https") || uri.host().is_some_and(is_loopback);
    method != "POST" || uri.parse().is_ok_and(is_private)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sts_needs_tls() {
        assert!(is_allowed("POST", "https://sts.example.org/") && is_allowed("POST", "http://[::1]:4566/"));
        assert!(
            is_allowed("GET", "http://192.0.2.1/credentials") && is_allowed("PUT", "http://192.0.2.1/token")
        );
        assert!(!is_allowed("POST", "http://minio.example.org:9000/"));
    }
}
