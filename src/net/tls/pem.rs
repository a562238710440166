//! Certificates and keys in PEM. The parser's own errors are dropped, because they can quote a key.
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use crate::text::decode;

/// Files that were joined have a byte order mark each, which would hide the line that follows it.
fn text(pem: &[u8]) -> Zeroizing<String> {
    let mut text = Zeroizing::new(decode(pem).into_owned());
    text.retain(|character| character != '\u{feff}');
    text
}

pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text(pem).as_bytes()).collect();
    let certificates = certificates.map_err(|_| "a certificate is not valid PEM")?;
    if certificates.is_empty() {
        return Err("there is no certificate in it (-----BEGIN CERTIFICATE-----)".to_owned());
    }
    Ok(certificates)
}

pub fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    let pem = text(pem);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_files_may_each_have_a_byte_order_mark() {
        let file = |kind| format!("\u{feff}-----BEGIN {kind}-----\r\nAAAA\r\n-----END {kind}-----\r\n");
        let joined = ["CERTIFICATE", "PRIVATE KEY", "CERTIFICATE"].map(file).concat();
        let utf_16 = Vec::from_iter(joined.encode_utf16().flat_map(u16::to_le_bytes));
        for pem in [joined.as_bytes(), &utf_16] {
            assert_eq!(certificates(pem).unwrap().len(), 2);
            assert_eq!(private_key(pem).unwrap().secret_der(), [0; 3]);
        }
    }
}
