//! The principal of a client certificate.
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use super::subject;
use crate::principal::Principal;

/// The field of a client certificate that names its principal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum PrincipalField {
    /// The common name of the subject
    #[default]
    Cn,
    /// The whole subject, such as CN=billing,O=Shop
    Dn,
    /// The only URI among the alternative names, such as a SPIFFE ID
    SanUri,
}

impl PrincipalField {
    /// The principal of a verified certificate in DER; `None` where the field is missing or empty.
    pub fn principal(self, certificate: &[u8]) -> Option<Principal> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let signed = certificate.tbs_certificate();
        let name = match self {
            Self::Cn => subject::common_name(signed.subject())?,
            Self::Dn => subject::as_in_java(signed.subject())?,
            Self::SanUri => only_uri(&signed.get_extension::<SubjectAltName>().ok()??.1)?,
        };
        Some(Principal::user(&name)).filter(|principal| !name.is_empty() && !principal.is_anonymous())
    }
}

/// SPIFFE rejects a certificate with several URIs: it is not clear which one the authority vouches for.
fn only_uri(names: &SubjectAltName) -> Option<String> {
    let mut uris = names.0.iter().filter_map(|name| match name {
        GeneralName::UniformResourceIdentifier(uri) => Some(uri.to_string()),
        _ => None,
    });
    uris.next().filter(|_| uris.next().is_none())
}
