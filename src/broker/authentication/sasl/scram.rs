//! The messages of SCRAM (RFC 5802, KIP-84).
//!
//! The crate `rsasl` (2.3) does not fit: it panics on an attribute of less than two bytes, compares keys
//! in variable time, and rejects the nonce of older librdkafka.
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use uuid::Uuid;

use super::gs2;
use super::scram_keys::{ITERATIONS, ScramHash};
use super::users::{Account, Users};
use crate::authentication::authentication_error::AuthenticationError;

/// The longest first message, bytes. Copies of it are kept until the second one.
const LONGEST_MESSAGE: usize = 2 << 10;

/// An exchange that waits for the client's proof.
pub(super) struct ScramExchange {
    account: Account,
    /// The header of the first message in base64, which the second one repeats.
    binding: String,
    nonce: String,
    /// The messages so far, which proof and signature are about.
    transcript: String,
}

impl ScramExchange {
    /// Takes the client's first message and returns the challenge, the same way whether the user exists or
    /// not.
    pub(super) fn start(
        users: &Users,
        hash: ScramHash,
        message: &[u8],
    ) -> Result<(Self, String), AuthenticationError> {
        let text = str::from_utf8(message)
            .ok()
            .filter(|text| text.len() <= LONGEST_MESSAGE);
        let (identity, bare) = text.and_then(gs2::split).ok_or(AuthenticationError::Malformed)?;
        let (user, client_nonce) = attribute_and_nonce(bare, "n=").ok_or(AuthenticationError::Malformed)?;
        let user = gs2::unescape(user);
        gs2::check_identity(&identity, &user)?;
        let account = users.account(&user, hash);
        let nonce = format!("{client_nonce}{}", Uuid::new_v4().simple());
        let challenge = format!(
            "r={nonce},s={},i={ITERATIONS}",
            BASE64_STANDARD.encode(account.keys.salt)
        );
        let exchange = Self {
            account,
            binding: BASE64_STANDARD.encode(&message[..message.len() - bare.len()]),
            nonce,
            transcript: format!("{bare},{challenge}"),
        };
        Ok((exchange, challenge))
    }

    /// Checks the client's proof; returns its user and the last message.
    pub(super) fn finish(self, message: &[u8]) -> Result<(String, String), AuthenticationError> {
        let (signed, proof) = self.split_proof(message).ok_or(AuthenticationError::Malformed)?;
        let (keys, transcript) = (&self.account.keys, format!("{},{signed}", self.transcript));
        let signature = BASE64_STANDARD.encode(keys.server_signature(transcript.as_bytes()));
        let matches = keys.matches_proof(transcript.as_bytes(), &proof);
        Ok((self.account.admit_if(matches)?, format!("v={signature}")))
    }

    fn split_proof<'a>(&self, message: &'a [u8]) -> Option<(&'a str, Vec<u8>)> {
        let (signed, proof) = str::from_utf8(message).ok()?.rsplit_once(",p=")?;
        let (binding, nonce) = attribute_and_nonce(signed, "c=")?;
        // Older librdkafka puts its own nonce in front once more.
        let is_this_exchange = binding == self.binding && nonce.ends_with(&self.nonce);
        is_this_exchange.then_some((signed, BASE64_STANDARD.decode(proof).ok()?))
    }
}

/// The values of the first attribute, which begins with `prefix`, and of the nonce. Extensions may follow.
fn attribute_and_nonce<'a>(message: &'a str, prefix: &str) -> Option<(&'a str, &'a str)> {
    let mut attributes = message.split(',');
    let first = attributes.next()?.strip_prefix(prefix)?;
    let nonce = attributes.next()?.strip_prefix("r=")?;
    (!nonce.is_empty()).then_some((first, nonce))
}
