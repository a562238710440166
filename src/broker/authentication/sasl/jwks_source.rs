//! Where the keys of an issuer come from.
use std::fmt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION};
use http::{Request, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use tidemark_net::http_client::http_client;
use tidemark_net::secret::{LARGEST_FILE, Secret, read_small};
use tidemark_net::text;
use tidemark_net::web::is_loopback;

/// A file or a URL with a JWKS.
#[derive(Debug, Clone)]
pub enum JwksSource {
    File(PathBuf),
    Url(Uri),
}

impl fmt::Display for JwksSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(file) => file.display().fmt(formatter),
            Self::Url(url) => url.fmt(formatter),
        }
    }
}

impl JwksSource {
    /// Reads a URL or a path.
    ///
    /// # Errors
    /// A URL whose answer others could forge, or one with credentials, which would be logged.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if !text.contains("://") {
            return Ok(Self::File(text.into()));
        }
        let url: Uri = text.parse().map_err(|_| "it is not a valid URL")?;
        if url
            .authority()
            .is_some_and(|authority| authority.as_str().contains('@'))
        {
            return Err("the URL must not hold credentials; use --oauth-jwks-token-file");
        }
        let is_local = url.host().is_some_and(is_loopback);
        match (url.scheme_str(), is_local) {
            (Some("https"), _) | (Some("http"), true) => Ok(Self::Url(url)),
            _ => Err("the URL must begin with https://, or with http:// for a loopback address"),
        }
    }

    /// Where the same server names its issuer (OpenID Connect Discovery, 4); `None` for a file.
    pub fn discovery(&self) -> Option<Self> {
        let Self::Url(url) = self else {
            return None;
        };
        let url = format!(
            "{}://{}/.well-known/openid-configuration",
            url.scheme()?,
            url.authority()?
        );
        url.parse().ok().map(Self::Url)
    }

    /// The document. A server must have a certificate of `authorities` or of the system's, and is sent
    /// `token`.
    pub(super) async fn fetch(
        &self,
        authorities: Option<&Path>,
        token: Option<&Secret>,
    ) -> Result<Bytes, String> {
        let url = match self {
            Self::File(file) => return Ok(text::decode(&read_small(file)?).into_owned().into()),
            Self::Url(url) => url,
        };
        let roots = authorities.map(read_small).transpose();
        let client = roots.and_then(|roots| http_client(url, roots.as_deref()));
        let client = client.map_err(|problem| format!("--oauth-jwks-ca: {problem}"))?;
        // The Kubernetes API server offers its keys in the first type only.
        let mut request = Request::get(url).header(ACCEPT, "application/jwk-set+json, application/json");
        if let Some(token) = token {
            request = request.header(AUTHORIZATION, format!("Bearer {}", token.expose()));
        }
        let request = request.body(Full::default());
        let request = request.map_err(|_| "--oauth-jwks-token-file does not hold a token")?;
        let response = client.request(request).await;
        let response = response.map_err(|error| format!("{:#}", anyhow::Error::new(error)))?;
        if !response.status().is_success() {
            return Err(format!("the server answers {}", response.status()));
        }
        let body = Limited::new(response.into_body(), LARGEST_FILE).collect().await;
        let unread = |error| format!("cannot read an answer of at most {LARGEST_FILE} bytes: {error}");
        Ok(body.map_err(unread)?.to_bytes())
    }
}
