//! The header that the first message of SCRAM and of OAUTHBEARER begins with (RFC 5801, 4).
use crate::authentication::authentication_error::AuthenticationError;

/// Splits a message into the authorization identity, which may be empty, and what follows the header.
/// `None` also where the client demands channel binding, which Kafka does not have.
pub(super) fn split(message: &str) -> Option<(String, &str)> {
    let rest = message.strip_prefix(['n', 'y'])?.strip_prefix(',')?;
    match rest.split_once(',')? {
        ("", rest) => Some((String::new(), rest)),
        (identity, rest) => Some((unescape(identity.strip_prefix("a=")?), rest)),
    }
}

/// The name that a `saslname` stands for.
pub(super) fn unescape(name: &str) -> String {
    name.replace("=2C", ",").replace("=3D", "=")
}

/// As in Kafka, a client may not act as another user.
pub(super) fn check_identity(requested: &str, user: &str) -> Result<(), AuthenticationError> {
    match requested.is_empty() || requested == user {
        true => Ok(()),
        false => Err(AuthenticationError::Impersonation),
    }
}
