//! Who a client is, and where its tokens come from.
mod aws_http;
mod aws_identity;
mod cached;
mod endpoints;
mod msk;
mod oauth;
pub(crate) mod sasl;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use tidemark_core::text::shortened;
use tidemark_net::secret::{Secret, read_token};

pub use self::aws_identity::{AwsCredentials, AwsIdentity};
pub use self::msk::{MskSigner, msk_region};
pub use self::oauth::{ClientCredentials, TokenEndpoint};
use self::sasl::PasswordMechanism;

/// Who a client is, by SASL.
#[derive(Debug, Clone)]
pub enum Login {
    /// A user with a password.
    Password {
        /// How the password is proved.
        mechanism: PasswordMechanism,
        /// The user's name.
        username: String,
        /// The user's password.
        password: Secret,
        /// Name and password are the id and HMAC of a delegation token (KIP-48).
        is_delegation_token: bool,
    },
    /// OAUTHBEARER.
    Bearer {
        /// Where the token comes from.
        source: TokenSource,
        /// What is sent with it.
        extensions: Extensions,
    },
}

impl Login {
    /// Why the broker at this address must not get the credentials, if so.
    pub(super) fn withheld_from(&self, broker: &str) -> Option<&'static str> {
        match self {
            Self::Bearer {
                source: TokenSource::Msk(signer),
                ..
            } => signer.withheld_from(broker),
            Self::Bearer { .. } | Self::Password { .. } => None,
        }
    }

    /// Shares the token of an `earlier` login if both get theirs in the same way. Its issuer may be unreachable now.
    pub(super) fn keep_token_of(&mut self, earlier: &Self) {
        let (Self::Bearer { source, .. }, Self::Bearer { source: earlier, .. }) = (self, earlier) else {
            return;
        };
        let is_same = match (&*source, earlier) {
            (TokenSource::Endpoint(one), TokenSource::Endpoint(other)) => one.has_settings_of(other),
            (TokenSource::Msk(one), TokenSource::Msk(other)) => one.has_settings_of(other),
            _ => false,
        };
        if is_same {
            source.clone_from(earlier);
        }
    }

    /// A broker refused the token, so the next connection gets a new one.
    pub(super) fn forget_token(&self) {
        let Self::Bearer { source, .. } = self else { return };
        match source {
            TokenSource::Endpoint(endpoint) => endpoint.forget(),
            TokenSource::Msk(signer) => signer.forget(),
            TokenSource::File(_) => {}
        }
    }
}

/// Where a token for OAUTHBEARER comes from.
#[derive(Debug, Clone)]
pub enum TokenSource {
    /// A file, which is read again each time.
    File(PathBuf),
    /// An OAuth 2 server.
    Endpoint(Arc<TokenEndpoint>),
    /// A signature with AWS credentials.
    Msk(Arc<MskSigner>),
}

impl TokenSource {
    pub(super) async fn token(&self) -> Result<Secret, String> {
        let token = match self {
            Self::File(file) => read_token(file)?,
            Self::Endpoint(endpoint) => endpoint.token().await?,
            Self::Msk(signer) => signer.token().await?,
        };
        if token.expose().is_empty() {
            return Err("the token is empty".to_owned());
        }
        Ok(token)
    }
}

/// SASL extensions (KIP-342), such as `logicalCluster` of Confluent Cloud.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extensions(BTreeMap<String, String>);

impl Extensions {
    /// # Errors
    /// Which of them RFC 7628 does not allow.
    pub fn new(extensions: BTreeMap<String, String>) -> Result<Self, String> {
        for (name, value) in &extensions {
            let is_name =
                !name.is_empty() && name != "auth" && name.bytes().all(|byte| byte.is_ascii_alphabetic());
            if !is_name || value.is_empty() || !value.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
                return Err(format!(
                    "has the invalid extension \"{}\": a name has only letters and is not auth, a value is \
                     printable ASCII",
                    shortened(name)
                ));
            }
        }
        Ok(Self(extensions))
    }

    pub(super) fn encoded(&self) -> String {
        self.0
            .iter()
            .flat_map(|(name, value)| [name.as_str(), "=", value.as_str(), "\x01"])
            .collect()
    }
}

/// When a token ends, if it is a JWT.
fn expiry(token: &str) -> Option<Timestamp> {
    let claims = URL_SAFE_NO_PAD
        .decode(token.split('.').nth(1)?.trim_end_matches('='))
        .ok()?;
    let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
    Timestamp::from_second(claims.get("exp")?.as_i64()?).ok()
}

/// What to tell of a refused token that has expired.
pub(super) fn expiry_hint(token: &str) -> Option<String> {
    let ended = expiry(token).filter(|end| *end <= Timestamp::now())?;
    Some(format!(
        "the token expired at {ended}: get a new one, or check the clock"
    ))
}
