//! Certificates and keys in PEM. The parser's own errors are dropped, because they can quote a key.
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use crate::text::decode;

pub(crate) fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(decode(pem).as_bytes()).collect();
    let certificates = certificates.map_err(|_| "a certificate is not valid PEM")?;
    if certificates.is_empty() {
        return Err("there is no certificate in it (-----BEGIN CERTIFICATE-----)".to_owned());
    }
    Ok(certificates)
}

pub(crate) fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    let pem = Zeroizing::new(decode(pem).into_owned());
    if pem.contains("BEGIN ENCRYPTED PRIVATE KEY") {
        return Err(
            "the private key is encrypted; decrypt it with: openssl pkey -in FILE -out KEY.pem".to_owned(),
        );
    }
    PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| "there is no private key in it".to_owned())
}

pub(crate) fn trusted(pem: &[u8]) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(pem)? {
        roots
            .add(certificate)
            .map_err(|error| format!("a certificate cannot be trusted: {error}"))?;
    }
    Ok(roots)
}

pub(crate) fn trusted_by_system() -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    let found = rustls_native_certs::load_native_certs();
    if roots.add_parsable_certificates(found.certs).0 == 0 {
        return Err("this system has no trusted certificates; name those of the cluster".to_owned());
    }
    Ok(roots)
}
