//! TLS to brokers, with certificates as PEM.
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

use super::pem::{certificates, private_key, trusted, trusted_by_system};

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
    let provider = Arc::new(ring::default_provider());
    let roots = Arc::new(match roots {
        Some(pem) => trusted(pem)?,
        None => trusted_by_system()?,
    });
    let verifier = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
    let verifier = verifier.build().map_err(|error| error.to_string())?;
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(match check_host {
            true => verifier,
            false => Arc::new(AnyHost(verifier)),
        });
    let config = match client {
        None => builder.with_no_client_auth(),
        Some(client) => {
            let key = private_key(client.key)?;
            let with_certificate = builder.with_client_auth_cert(certificates(client.chain)?, key);
            with_certificate.map_err(|error| format!("the client certificate: {error}"))?
        }
    };
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Checks a certificate in all but the name of the host.
#[derive(Debug)]
struct AnyHost(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for AnyHost {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        status: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // The name is what the verifier checks last.
        match self.0.verify_server_cert(certificate, chain, name, status, now) {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Ok(ServerCertVerified::assertion()),
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
