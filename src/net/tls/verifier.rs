//! Which certificates of a server are accepted.
//!
//! The rules of the web, and for a truststore that the user names three more, as Java and OpenSSL have them:
//! a certificate that is itself in the store, one of X.509 version 1 that a certificate of the store signed,
//! and the common name as the host name where there is no alternative DNS name.
use std::sync::Arc;

use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{NameConstraints, SubjectAltName};
use x509_cert::{Certificate, Version};

use super::client::CertificateCheck;

#[derive(Debug)]
pub(super) struct Verifier {
    pub web: Arc<WebPkiServerVerifier>,
    /// The certificates of the user's truststore; none if those of the system are trusted.
    pub truststore: Vec<CertificateDer<'static>>,
    pub algorithms: WebPkiSupportedAlgorithms,
    pub verification: CertificateCheck,
}

impl Verifier {
    /// Checks all but the name.
    fn verify_chain(
        &self,
        der: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let is_pinned = self.truststore.iter().any(|trusted| trusted == der);
        let Some(certificate) = Certificate::from_der(der)
            .ok()
            .filter(|parsed| is_pinned || is_version_1(parsed))
        else {
            // The name is what this verifier checks last.
            return match self.web.verify_server_cert(der, chain, name, &[], now) {
                Ok(_)
                | Err(Error::InvalidCertificate(
                    CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
                )) => Ok(()),
                Err(error) => Err(error),
            };
        };
        if !is_pinned
            && !self
                .issuers()
                .any(|issuer| self.has_signed(&issuer, &certificate, der))
        {
            return Err(Error::General(
                "the server's certificate is of X.509 version 1, and is not signed directly by one in the \
                 truststore; add its issuer to the truststore, or issue it again with a subjectAltName"
                    .to_owned(),
            ));
        }
        let validity = certificate.tbs_certificate().validity();
        if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
            return Err(CertificateError::NotValidYet.into());
        }
        if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
            return Err(CertificateError::Expired.into());
        }
        Ok(())
    }

    /// The certificates of the truststore that may sign for any name.
    fn issuers(&self) -> impl Iterator<Item = Certificate> {
        let parsed = self
            .truststore
            .iter()
            .filter_map(|der| Certificate::from_der(der).ok());
        parsed.filter(|issuer| !has_name_constraints(issuer))
    }

    fn has_signed(&self, issuer: &Certificate, certificate: &Certificate, der: &[u8]) -> bool {
        let parts = yasna::parse_der(der, |reader| {
            reader.read_sequence(|fields| {
                let (signed, algorithm) = (fields.next().read_der()?, fields.next().read_tagged_der()?);
                Ok((signed, algorithm, fields.next().read_bitvec_bytes()?.0))
            })
        });
        let Ok((signed, algorithm, signature)) = parts else {
            return false;
        };
        let mut algorithms = self.algorithms.all.iter();
        issuer.tbs_certificate().subject() == certificate.tbs_certificate().issuer()
            && algorithms.any(|known| {
                known.signature_alg_id().as_ref() == algorithm.value()
                    && verifies(*known, issuer, &signed, &signature)
            })
    }

    fn verify_name(
        &self,
        der: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
    ) -> Result<(), Error> {
        let by_alternative_name = match version_1(der) {
            Some(_) => Err(CertificateError::NotValidForName.into()),
            None => verify_server_name(&ParsedCertificate::try_from(der)?, name),
        };
        // Constraints on names were checked for the alternative ones only.
        let is_constrained = || {
            let mut above = self
                .truststore
                .iter()
                .map(AsRef::as_ref)
                .chain(chain.iter().map(AsRef::as_ref));
            above.any(|der: &[u8]| Certificate::from_der(der).is_ok_and(|above| has_name_constraints(&above)))
        };
        by_alternative_name.or_else(|error| {
            let counts = !self.truststore.is_empty() && !is_constrained();
            if counts && has_common_name(der, name) {
                Ok(())
            } else {
                Err(error)
            }
        })
    }
}

fn is_version_1(certificate: &Certificate) -> bool {
    certificate.tbs_certificate().version() == Version::V1
}

/// The certificate, if it is of the version that the web's verifier cannot read.
fn version_1(der: &[u8]) -> Option<Certificate> {
    Certificate::from_der(der).ok().filter(is_version_1)
}

fn has_name_constraints(certificate: &Certificate) -> bool {
    !matches!(
        certificate.tbs_certificate().get_extension::<NameConstraints>(),
        Ok(None)
    )
}

/// Whether the key of `signer` is one for `algorithm`, and made this signature.
fn verifies(
    algorithm: &dyn SignatureVerificationAlgorithm,
    signer: &Certificate,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = signer.tbs_certificate().subject_public_key_info();
    let kind = key
        .algorithm
        .to_der()
        .ok()
        .and_then(|der| yasna::parse_der(&der, |kind| kind.read_tagged_der()).ok());
    kind.is_some_and(|kind| kind.value() == algorithm.public_key_alg_id().as_ref())
        && algorithm
            .verify_signature(key.subject_public_key.raw_bytes(), message, signature)
            .is_ok()
}

/// Whether a certificate without an alternative DNS name has `host` as its common name (RFC 6125, 6.4.4).
fn has_common_name(der: &[u8], host: &ServerName<'_>) -> bool {
    let (ServerName::DnsName(host), Ok(certificate)) = (host, Certificate::from_der(der)) else {
        return false;
    };
    let fields = certificate.tbs_certificate();
    let (Ok(alternatives), Ok(Some(name))) = (
        fields.get_extension::<SubjectAltName>(),
        fields.subject().common_name(),
    ) else {
        return false;
    };
    let mut alternatives = alternatives.iter().flat_map(|(_, names)| &names.0);
    if alternatives.any(|name| matches!(name, GeneralName::DnsName(_))) {
        return false;
    }
    let (name, host): (_, &str) = (name.value(), host.as_ref());
    match name.strip_prefix("*.") {
        Some(domain) => host
            .split_once('.')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => name.eq_ignore_ascii_case(host),
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.verification != CertificateCheck::Off {
            self.verify_chain(certificate, chain, name, now)?;
        }
        if self.verification == CertificateCheck::Full {
            self.verify_name(certificate, chain, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(signer) = version_1(certificate) else {
            return self.web.verify_tls12_signature(message, certificate, signature);
        };
        let of_scheme = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        let is_valid =
            algorithms.any(|algorithm| verifies(*algorithm, &signer, message, signature.signature()));
        is_valid
            .then(HandshakeSignatureValid::assertion)
            .ok_or(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(signer) = version_1(certificate) else {
            return self.web.verify_tls13_signature(message, certificate, signature);
        };
        let key = signer.tbs_certificate().subject_public_key_info().to_der();
        let key = key.map_err(|_| CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.web.supported_verify_schemes()
    }
}
