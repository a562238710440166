//! TLS to brokers, with certificates as PEM.
use std::io;
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{AlertDescription, CertificateError, ClientConfig, Error};
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};

use super::ec_key;
use super::pem::{certificates, private_key, trusted, trusted_by_system};
use super::verifier::Verifier;

/// How much of a server's certificate is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateCheck {
    /// Its issuer, its dates and the name of the host.
    Full,
    /// Not the name: any host with a certificate of these roots passes for the server.
    AnyHost,
    /// Nothing: anybody passes for the server.
    Off,
}

/// The certificate that this client shows (mutual TLS).
#[derive(Clone, Copy)]
pub struct ClientCertificate<'a> {
    /// The certificate and those above it, as PEM.
    pub chain: &'a [u8],
    /// Its private key, as PEM and not encrypted.
    pub key: &'a [u8],
}

impl std::fmt::Debug for ClientCertificate<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ClientCertificate")
    }
}

/// TLS that trusts the PEM certificates of `roots`, or those of the system.
///
/// `check_host` is off only where a user turned it off: then any host with a certificate of these roots
/// passes for a broker.
///
/// # Errors
/// Why the certificates or the key are invalid, without any of their bytes.
pub fn tls_connector(
    roots: Option<&[u8]>,
    client: Option<ClientCertificate<'_>>,
    check_host: bool,
) -> Result<TlsConnector, String> {
    let verification = if check_host {
        CertificateCheck::Full
    } else {
        CertificateCheck::AnyHost
    };
    tls_connector_with(roots, client, verification)
}

/// As [`tls_connector`], with any [`CertificateCheck`].
///
/// # Errors
/// Why the certificates or the key are invalid, without any of their bytes.
pub fn tls_connector_with(
    roots: Option<&[u8]>,
    client: Option<ClientCertificate<'_>>,
    verification: CertificateCheck,
) -> Result<TlsConnector, String> {
    let provider = Arc::new(crate::tls::provider());
    let (anchors, truststore) = match roots {
        Some(pem) => (trusted(pem)?, certificates(pem)?),
        None => (trusted_by_system()?, Vec::new()),
    };
    let web = WebPkiServerVerifier::builder_with_provider(Arc::new(anchors), Arc::clone(&provider));
    let verifier = Verifier {
        web: web.build().map_err(|error| error.to_string())?,
        truststore,
        algorithms: provider.signature_verification_algorithms,
        verification,
    };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let config = match client {
        None => builder.with_no_client_auth(),
        Some(client) => {
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified(client, &provider)?)))
        }
    };
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Compares key and certificate here, because `rustls` would refuse one of X.509 version 1.
fn certified(client: ClientCertificate<'_>, provider: &CryptoProvider) -> Result<CertifiedKey, String> {
    const MISMATCH: &str = "the private key is not that of the client certificate";
    const UNSUPPORTED: &str = "the private key is not supported; use RSA of 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519";
    let key = private_key(client.key)?;
    let chain = certificates(client.chain)?;
    let load = |key| provider.key_provider.load_private_key(key);
    let key = match ec_key::completed(&key, &chain) {
        Some(completed) => load(completed).map_err(|_| MISMATCH)?,
        None => load(key).map_err(|_| UNSUPPORTED)?,
    };
    let certificate = chain.first().and_then(|der| Certificate::from_der(der).ok());
    let certified =
        certificate.and_then(|parsed| parsed.tbs_certificate().subject_public_key_info().to_der().ok());
    if certified
        .zip(key.public_key())
        .is_some_and(|(certified, own)| certified != own.as_ref())
    {
        return Err(MISMATCH.to_owned());
    }
    Ok(CertifiedKey::new(chain, key))
}

/// An error of a connection to a broker; one of TLS with its cure.
pub fn explain_failure(error: &io::Error) -> String {
    let cure = match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::General(problem)) => return problem.clone(),
        Some(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => {
            "connect by a name that the certificate has, or issue it again with this name as a subjectAltName"
        }
        Some(Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => "renew the broker's certificate",
        Some(Error::InvalidCertificate(_)) => {
            "the broker's CA, or its own certificate if that is self-signed, must be in ssl.truststore.location \
             (KafkaCluster: spec.tls.caSecretRef)"
        }
        Some(Error::AlertReceived(
            AlertDescription::BadCertificate
            | AlertDescription::CertificateRequired
            | AlertDescription::CertificateUnknown
            | AlertDescription::CertificateExpired
            | AlertDescription::UnknownCA,
        )) => {
            "the broker needs a valid client certificate that it trusts in ssl.keystore.location (KafkaCluster: \
             spec.tls.clientSecretRef)"
        }
        _ => return error.to_string(),
    };
    format!("{error}; {cure}")
}
