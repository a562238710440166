//! Tokens from an OAuth 2 server, by the client credentials grant (RFC 6749, 4.4; KIP-768).
use std::fmt;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{Request, StatusCode, Uri};
use jiff::Timestamp;
use serde_json::Value;
use tidemark_net::secret::Secret;
use tidemark_net::web::is_loopback;

use super::cached::Cached;
use super::endpoints::{form, send, shown, url_encoded};
use super::expiry;

/// The errors of RFC 6749, 5.2. Nothing else of a response is quoted: it may repeat the request.
const ERRORS: [&str; 6] = [
    "invalid_request",
    "invalid_client",
    "invalid_grant",
    "unauthorized_client",
    "unsupported_grant_type",
    "invalid_scope",
];

/// The lifetime of a token that states none.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60);

/// What a client presents to get a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCredentials {
    /// The client's id.
    pub id: String,
    /// Its secret.
    pub secret: Secret,
    /// The scope to request.
    pub scope: Option<String>,
    /// The audience to request.
    pub audience: Option<String>,
    /// Whether id and secret are URL-encoded, as the RFC has it. By default Kafka's clients do not.
    pub url_encoded: bool,
}

/// A token endpoint, with the token that it issued last.
pub struct TokenEndpoint {
    url: Uri,
    client: ClientCredentials,
    roots: Option<Vec<u8>>,
    token: Cached<Secret>,
}

impl fmt::Debug for TokenEndpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "TokenEndpoint({})", shown(&self.url))
    }
}

impl TokenEndpoint {
    /// `roots` are the PEM certificates to trust instead of those of the system.
    ///
    /// # Errors
    /// Why the URL is invalid, worded to follow its name.
    pub fn new(url: &str, client: ClientCredentials, roots: Option<Vec<u8>>) -> Result<Self, String> {
        let url = url.parse::<Uri>().unwrap_or_default();
        match url.scheme_str() {
            Some("https") => {}
            Some("http") if url.host().is_some_and(is_loopback) => {}
            Some("http") => return Err("would send the client secret in clear text; use https".to_owned()),
            _ => return Err("is not a URL such as https://HOST/PATH".to_owned()),
        }
        Ok(Self {
            url,
            client,
            roots,
            token: Cached::default(),
        })
    }

    pub(super) async fn token(&self) -> Result<Secret, String> {
        self.token.get(self.request()).await
    }

    pub(super) fn has_settings_of(&self, other: &Self) -> bool {
        (&self.url, &self.client, &self.roots) == (&other.url, &other.client, &other.roots)
    }

    pub(super) fn forget(&self) {
        self.token.forget();
    }

    async fn request(&self) -> Result<(Secret, Duration), String> {
        let client = &self.client;
        let encoded = |text: &str| {
            if client.url_encoded {
                url_encoded(text)
            } else {
                text.to_owned()
            }
        };
        let basic = BASE64.encode(format!(
            "{}:{}",
            encoded(&client.id),
            encoded(client.secret.expose())
        ));
        let request = Request::post(&self.url)
            .header(AUTHORIZATION, format!("Basic {basic}"))
            .header(ACCEPT, "application/json")
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut fields = vec![("grant_type", "client_credentials")];
        fields.extend(client.scope.as_deref().map(|scope| ("scope", scope)));
        fields.extend(client.audience.as_deref().map(|audience| ("audience", audience)));
        let (status, body) = send(request, form(&fields), self.roots.as_deref()).await?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        let url = shown(&self.url);
        if !status.is_success() {
            let error = ERRORS.iter().find(|error| response["error"] == **error);
            let error = error.map(|error| format!(" ({error})")).unwrap_or_default();
            let cure = if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
                "try again later"
            } else {
                "check the URL, client id, secret and scope"
            };
            return Err(format!(
                "the token endpoint {url} responds {status}{error}; {cure}"
            ));
        }
        let token = response["access_token"]
            .as_str()
            .or(response["id_token"].as_str());
        let token = token
            .ok_or_else(|| format!("the response of {url} has no access_token; is it a token endpoint?"))?;
        let stated = response["expires_in"].as_u64().map(Duration::from_secs);
        let claimed = expiry(token).map(|end| {
            Timestamp::now()
                .duration_until(end)
                .try_into()
                .unwrap_or_default()
        });
        Ok((
            Secret::new(token),
            stated
                .into_iter()
                .chain(claimed)
                .min()
                .unwrap_or(DEFAULT_LIFETIME),
        ))
    }
}
