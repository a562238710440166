//! What a SASL listener offers.
use std::sync::Arc;
use std::time::Duration;

use super::mechanism::Mechanism;
use super::token_verifier::TokenVerifier;
use super::users::Users;

/// The credentials that one listener accepts.
#[derive(Debug, Clone)]
pub struct Authenticator {
    pub users: Option<Arc<Users>>,
    pub tokens: Option<Arc<TokenVerifier>>,
    /// Whether a password is protected in transit: there is TLS, or the listener is on loopback.
    pub is_confidential: bool,
    /// How long an authentication holds (`connections.max.reauth.ms`); `None` is as long as the connection.
    pub max_session: Option<Duration>,
}

impl Authenticator {
    /// The mechanisms that are enabled.
    pub(crate) fn mechanisms(&self) -> impl Iterator<Item = Mechanism> + use<> {
        let has_users = self.users.is_some();
        let all = [
            (Mechanism::ScramSha512, has_users),
            (Mechanism::ScramSha256, has_users),
            (Mechanism::Plain, has_users && self.is_confidential),
            (Mechanism::OauthBearer, self.tokens.is_some()),
        ];
        all.into_iter()
            .filter_map(|(mechanism, is_enabled)| is_enabled.then_some(mechanism))
    }
}
