//! PLAIN (RFC 4616).
use std::sync::LazyLock;

use tidemark_net::secret::Secret;
use tokio::sync::Semaphore;

use super::gs2;
use super::scram_keys::ScramHash;
use super::users::{LONGEST_PASSWORD, Users};
use crate::authentication::authentication_error::AuthenticationError;

/// Any client can trigger a key derivation, so derivations get half of the cores at most.
static DERIVATIONS: LazyLock<Semaphore> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Semaphore::new(cores.div_ceil(2))
});

/// Checks the client's message; returns its user.
pub(super) async fn check(users: &Users, message: &[u8]) -> Result<String, AuthenticationError> {
    let [identity, user, password] = parse(message).ok_or(AuthenticationError::Malformed)?;
    gs2::check_identity(identity, user)?;
    let permit = DERIVATIONS.acquire().await;
    let (account, password) = (users.account(user, ScramHash::Sha256), Secret::new(password));
    let checked = tokio::task::spawn_blocking(move || {
        let matches = account.keys.matches_password(password.expose().as_bytes());
        drop(permit);
        account.admit_if(matches)
    });
    checked
        .await
        .map_err(|_| AuthenticationError::Unavailable("the server is shutting down"))?
}

fn parse(message: &[u8]) -> Option<[&str; 3]> {
    let (identity, rest) = str::from_utf8(message).ok()?.split_once('\0')?;
    let (user, password) = rest.split_once('\0')?;
    (password.len() <= LONGEST_PASSWORD && !password.contains('\0')).then_some([identity, user, password])
}
