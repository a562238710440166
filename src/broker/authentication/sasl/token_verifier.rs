//! Checks tokens (JWT, RFC 7519) against the keys of one issuer, and keeps those keys up to date.
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use serde_json::Value;
use tidemark_net::reload_status::ReloadStatus;
use tidemark_net::secret::{Secret, read_token};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::jwks_source::JwksSource;
use super::key_set::{CLOCK_SKEW, KeySet, MALFORMED};
use crate::authentication::authentication_error::AuthenticationError;

/// The least time between two fetches, however many tokens name unknown keys.
const LEAST_INTERVAL: Duration = Duration::from_secs(1);
/// The time after a fetch from a URL that failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The time after one that succeeded: so long a key is accepted that the issuer has withdrawn.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// How long a fetch may take.
const DEADLINE: Duration = Duration::from_secs(10);

/// Which tokens are accepted.
#[derive(Debug, Clone)]
pub struct OauthConfig {
    pub jwks: JwksSource,
    /// Authorities in PEM that the server of the JWKS is checked against; `None` means those of the system.
    pub jwks_authorities: Option<PathBuf>,
    /// A bearer token for that server, read for each fetch.
    pub jwks_token_file: Option<PathBuf>,
    /// The claim `iss`; `None` means the one at [`JwksSource::discovery`].
    pub issuer: Option<String>,
    /// Must be among the claim `aud`.
    pub audience: String,
    /// The claim that names the user.
    pub principal_claim: String,
}

/// Checks the tokens of clients.
#[derive(Debug)]
pub struct TokenVerifier {
    config: OauthConfig,
    keys: ArcSwapOption<KeySet>,
    /// Held during a fetch.
    last_fetch: Mutex<Option<KeyFetch>>,
    status: ReloadStatus,
}

#[derive(Debug, Clone, Copy)]
struct KeyFetch {
    began: Instant,
    /// A fetch is dropped with the connection that started it, which must not cost others theirs.
    is_finished: bool,
}

impl TokenVerifier {
    /// Has no keys yet, so that an issuer that is down does not keep a server from starting.
    pub fn new(config: OauthConfig) -> Self {
        Self {
            config,
            keys: ArcSwapOption::empty(),
            last_fetch: Mutex::default(),
            status: ReloadStatus::new("jwks"),
        }
    }

    pub fn status(&self) -> &ReloadStatus {
        &self.status
    }

    /// Fetches the keys again and again; never returns.
    pub async fn keep_fresh(&self) {
        loop {
            self.refresh().await;
            let due = Instant::now() + REFRESH_INTERVAL;
            // A file is read as often as `refresh` allows.
            while matches!(self.config.jwks, JwksSource::Url(_)) && Instant::now() < due {
                tokio::time::sleep(RETRY_INTERVAL).await;
                if self.status.problem().is_some() {
                    break;
                }
            }
        }
    }

    /// The user of a valid token, and how long the token stays valid.
    pub(super) async fn verify(&self, token: &str) -> Result<(String, Duration), AuthenticationError> {
        use AuthenticationError::{InvalidToken, Unavailable};
        let header = jsonwebtoken::decode_header(token).map_err(|_| InvalidToken(MALFORMED))?;
        let has_key = |keys: &Arc<KeySet>| keys.has_key_for(&header);
        // The issuer may have a new key, and clients do not try again after a rejection.
        if !self.keys.load_full().as_ref().is_some_and(has_key) {
            self.refresh().await;
        }
        let keys = self
            .keys
            .load_full()
            .filter(|keys| has_key(keys) || self.status.problem().is_none());
        let keys = keys.ok_or(Unavailable("--oauth-jwks cannot be loaded"))?;
        let claims = keys
            .claims(token, &header, &self.config.audience)
            .map_err(InvalidToken)?;
        let user = claims[&self.config.principal_claim]
            .as_str()
            .filter(|user| !user.is_empty());
        let user = user.ok_or(InvalidToken("--oauth-principal-claim is not among its claims"))?;
        Ok((user.to_owned(), lifetime(&claims)))
    }

    /// Returns after a fetch that began after this call did.
    pub async fn refresh(&self) {
        let asked = Instant::now();
        let mut last_fetch = self.last_fetch.lock().await;
        match *last_fetch {
            Some(last) if last.is_finished && last.began > asked => return,
            Some(last) => tokio::time::sleep_until(last.began + LEAST_INTERVAL).await,
            None => {}
        }
        let this = last_fetch.insert(KeyFetch {
            began: Instant::now(),
            is_finished: false,
        });
        let fetched = tokio::time::timeout(DEADLINE, self.fetch()).await;
        this.is_finished = true;
        let fetched = fetched.unwrap_or_else(|_| Err(format!("no answer within {DEADLINE:?}")));
        self.status
            .record(fetched.map_err(|problem| format!("--oauth-jwks {}: {problem}", self.config.jwks)));
    }

    async fn fetch(&self) -> Result<(), String> {
        let config = &self.config;
        let token = config.jwks_token_file.as_deref().map(read_token).transpose()?;
        let document = config
            .jwks
            .fetch(config.jwks_authorities.as_deref(), token.as_ref())
            .await?;
        let issuer = match &config.issuer {
            Some(issuer) => issuer.clone(),
            None => discover_issuer(config, token.as_ref()).await?,
        };
        let keys = Arc::new(KeySet::parse(issuer, &document)?);
        self.keys.store(Some(Arc::clone(&keys)));
        match keys.is_empty() {
            true => Err("it has no RSA, EC or Ed25519 key for signatures".to_owned()),
            false => Ok(()),
        }
    }
}

async fn discover_issuer(config: &OauthConfig, token: Option<&Secret>) -> Result<String, String> {
    let source = config.jwks.discovery().ok_or("a file needs --oauth-issuer")?;
    let failed = |problem: &str| format!("{source}: {problem}; set --oauth-issuer");
    let document = source.fetch(config.jwks_authorities.as_deref(), token).await;
    let document = document.map_err(|problem| failed(&problem))?;
    let document: Value = serde_json::from_slice(&document).unwrap_or_default();
    let issuer = document["issuer"].as_str().map(str::to_owned);
    issuer.ok_or_else(|| failed("it names no issuer"))
}

/// Until the token would be rejected, which is checked in whole seconds.
fn lifetime(claims: &Value) -> Duration {
    let expiry = claims["exp"]
        .as_f64()
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let now = Duration::from_secs(jsonwebtoken::get_current_timestamp());
    let left = expiry
        .unwrap_or_default()
        .saturating_add(CLOCK_SKEW)
        .saturating_sub(now);
    left.max(Duration::from_secs(1))
}
