//! The server's side of SASL (KIP-43, KIP-152, KIP-368), without a socket.
//!
//! [`sasl_session`] turns request frames into response frames. Passwords are checked against [`users`],
//! tokens by [`token_verifier`]. Every hash, key derivation and signature is computed by `ring`.
pub mod authenticator;
mod bearer;
mod gs2;
pub mod jwks_source;
mod key_set;
pub(crate) mod mechanism;
mod plain;
pub mod sasl_session;
mod scram;
mod scram_keys;
mod signatures;
pub mod token_verifier;
pub mod users;
