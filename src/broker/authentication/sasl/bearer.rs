//! OAUTHBEARER (RFC 7628, KIP-255).
use std::time::Duration;

use super::gs2;
use super::token_verifier::TokenVerifier;
use crate::authentication::authentication_error::AuthenticationError;

/// What a client gets whose token is rejected (RFC 7628, 3.2.2).
pub(super) const REJECTION: &str = r#"{"status":"invalid_token"}"#;

/// Checks the client's message; returns its user, and how long its token is still valid.
pub(super) async fn check(
    tokens: &TokenVerifier,
    message: &[u8],
) -> Result<(String, Duration), AuthenticationError> {
    let (identity, token) = parse(message).ok_or(AuthenticationError::Malformed)?;
    let (user, lifetime) = tokens.verify(token).await?;
    gs2::check_identity(&identity, &user)?;
    Ok((user, lifetime))
}

/// Authorization identity and token. Extensions (KIP-342) are ignored.
fn parse(message: &[u8]) -> Option<(String, &str)> {
    let (identity, pairs) = gs2::split(str::from_utf8(message).ok()?)?;
    let mut pairs = pairs
        .strip_prefix('\x01')?
        .strip_suffix("\x01\x01")?
        .split('\x01');
    let (scheme, token) = pairs
        .find_map(|pair| pair.strip_prefix("auth="))?
        .split_once(' ')?;
    scheme
        .eq_ignore_ascii_case("bearer")
        .then(|| (identity, token.trim()))
}
