//! What a server keeps of a password (RFC 5802, 3).
use std::num::NonZeroU32;

use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

/// Iterations of the key derivation: 4,096, Kafka's default.
pub(super) const ITERATIONS: NonZeroU32 = NonZeroU32::MIN.saturating_add(4_095);

#[derive(Debug, Clone, Copy)]
pub(super) enum ScramHash {
    Sha256,
    Sha512,
}

/// Enough to check a password or a proof, but not to authenticate with.
#[derive(Clone)]
pub(super) struct ScramKeys {
    hmac: hmac::Algorithm,
    derivation: pbkdf2::Algorithm,
    pub(super) salt: hmac::Tag,
    stored_key: digest::Digest,
    server_key: hmac::Tag,
}

impl ScramKeys {
    /// Takes about a millisecond. The password is not normalized, as in Kafka's `ScramFormatter`.
    pub(super) fn derive(hash: ScramHash, password: &[u8], salt: hmac::Tag) -> Self {
        match hash {
            ScramHash::Sha256 => Self::with(hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256, password, salt),
            ScramHash::Sha512 => Self::with(hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512, password, salt),
        }
    }

    fn with(hmac: hmac::Algorithm, derivation: pbkdf2::Algorithm, password: &[u8], salt: hmac::Tag) -> Self {
        let hash = hmac.digest_algorithm();
        let mut salted = Zeroizing::new(vec![0; hash.output_len()]);
        pbkdf2::derive(derivation, ITERATIONS, salt.as_ref(), password, &mut salted);
        let salted = hmac::Key::new(hmac, &salted);
        Self {
            hmac,
            derivation,
            salt,
            stored_key: digest::digest(hash, hmac::sign(&salted, b"Client Key").as_ref()),
            server_key: hmac::sign(&salted, b"Server Key"),
        }
    }

    /// Takes as long as [`Self::derive`].
    pub(super) fn matches_password(&self, password: &[u8]) -> bool {
        self.is_stored(Self::with(self.hmac, self.derivation, password, self.salt).stored_key)
    }

    /// Whether a client that knows the password made `proof` for the messages in `transcript`.
    pub(super) fn matches_proof(&self, transcript: &[u8], proof: &[u8]) -> bool {
        let signature = hmac::sign(&hmac::Key::new(self.hmac, self.stored_key.as_ref()), transcript);
        let pairs = proof.iter().zip(signature.as_ref());
        let client_key: Zeroizing<Vec<u8>> = Zeroizing::new(pairs.map(|(one, other)| one ^ other).collect());
        proof.len() == signature.as_ref().len()
            && self.is_stored(digest::digest(self.hmac.digest_algorithm(), &client_key))
    }

    /// Proves to the client that this server has the keys.
    pub(super) fn server_signature(&self, transcript: &[u8]) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(self.hmac, self.server_key.as_ref()), transcript)
    }

    fn is_stored(&self, key: digest::Digest) -> bool {
        key.as_ref().ct_eq(self.stored_key.as_ref()).into()
    }
}
