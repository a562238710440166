//! The public keys of an issuer (JWKS, RFC 7517), and the check of a token against them.
use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header, Validation};
use serde_json::Value;

use super::signatures;

/// How far the issuer's clock may be from this one, as `sasl.oauthbearer.clock.skew.seconds` by default.
pub(super) const CLOCK_SKEW: Duration = Duration::from_secs(30);

/// The reason for what cannot be read as a token.
pub(super) const MALFORMED: &str = "it is not a signed JWT";

#[derive(Debug)]
pub(super) struct KeySet {
    issuer: String,
    keys: Vec<IssuerKey>,
}

#[derive(Debug)]
struct IssuerKey {
    id: Option<String>,
    algorithm: Option<KeyAlgorithm>,
    key: DecodingKey,
}

impl IssuerKey {
    /// `None` for anything but a public key for signatures.
    fn parse(key: &Value) -> Option<Self> {
        let jwk: Jwk = serde::Deserialize::deserialize(key).ok()?;
        let key = DecodingKey::from_jwk(&jwk).ok()?;
        let signs = matches!(jwk.common.public_key_use, None | Some(PublicKeyUse::Signature));
        (signs && key.family() != AlgorithmFamily::Hmac).then_some(Self {
            id: jwk.common.key_id,
            algorithm: jwk.common.key_algorithm,
            key,
        })
    }
}

impl KeySet {
    /// Keys of other kinds are ignored (RFC 7517, 5).
    pub(super) fn parse(issuer: String, document: &[u8]) -> Result<Self, String> {
        signatures::install();
        let document: Value =
            serde_json::from_slice(document).map_err(|error| format!("it is not JSON: {error}"))?;
        let keys = document["keys"]
            .as_array()
            .ok_or("it is not a JWKS: the list \"keys\" is missing")?;
        let keys = keys.iter().filter_map(IssuerKey::parse).collect();
        Ok(Self { issuer, keys })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(super) fn has_key_for(&self, header: &Header) -> bool {
        self.key_for(header).is_some()
    }

    /// A token need not name its key where there is only one (OpenID Connect Core, 10.1).
    fn key_for(&self, header: &Header) -> Option<&IssuerKey> {
        match (&header.kid, &self.keys[..]) {
            (None, [only]) => Some(only),
            (id, keys) => keys.iter().find(|key| key.id == *id),
        }
    }

    /// The claims of a token that this issuer signed for `audience` and that is valid now.
    pub(super) fn claims(&self, token: &str, header: &Header, audience: &str) -> Result<Value, &'static str> {
        let key = self.key_for(header).ok_or("its key is not in --oauth-jwks")?;
        if key
            .algorithm
            .is_some_and(|only| only != KeyAlgorithm::from(header.alg))
        {
            return Err(reason(&ErrorKind::InvalidAlgorithm));
        }
        let mut validation = Validation::new(header.alg);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.set_issuer(&[&self.issuer]);
        validation.set_audience(&[audience]);
        validation.validate_nbf = true;
        validation.leeway = CLOCK_SKEW.as_secs();
        let decoded = jsonwebtoken::decode(token, &key.key, &validation);
        Ok(decoded.map_err(|error| reason(error.kind()))?.claims)
    }
}

/// The library's own messages can quote the token.
fn reason(error: &ErrorKind) -> &'static str {
    match error {
        ErrorKind::InvalidSignature => "its signature is wrong",
        ErrorKind::InvalidAlgorithm => "its algorithm is not that of its key",
        ErrorKind::ExpiredSignature => "it has expired",
        ErrorKind::ImmatureSignature => "it is not valid yet",
        ErrorKind::InvalidIssuer => "its issuer is not --oauth-issuer",
        ErrorKind::InvalidAudience => "its audience is not --oauth-audience",
        ErrorKind::MissingRequiredClaim(_) => "one of the claims exp, iss and aud is missing",
        _ => MALFORMED,
    }
}
