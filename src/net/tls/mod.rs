//! TLS 1.2 and 1.3 by `rustls`, which has no older version and no renegotiation.
pub mod client;
mod ec_key;
pub mod pem;
pub mod principal_field;
pub mod server_tls;
pub mod store;
mod subject;
mod verifier;

use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// The cryptography of every TLS connection.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but the other provider is a large build in C"
)]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}
