//! The certificate of the webhook: made in memory, or read from files that another program renews.
//!
//! The private key of a certificate that is made here leaves the process only where replicas share it.
//! API servers trust its authority through `caBundle`, see
//! [`registration`](super::registration).
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use k8s_openapi::jiff::tz::TimeZone;
use k8s_openapi::jiff::{Span, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose,
};
use serde::{Deserialize, Serialize};
use tidemark_core::telemetry::clock::Clock;
use tidemark_net::tls::pem;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{Error as TlsError, ServerConfig};

/// The certificate and the key that a `kubernetes.io/tls` Secret holds.
const FILES: [&str; 2] = ["tls.crt", "tls.key"];

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The certificate cannot be made.
    #[error("make a certificate: {0}")]
    Make(#[from] rcgen::Error),
    /// A file cannot be read.
    #[error("{0}")]
    File(String),
    /// Key and certificate are not usable together.
    #[error("use a certificate: {0}")]
    Use(#[from] TlsError),
}

/// A certificate of our own, and the authority that signed it.
#[derive(Debug, Clone)]
pub struct Issued {
    /// The authority, PEM.
    pub authority: String,
    certified: Arc<CertifiedKey>,
}

impl Issued {
    /// Makes a certificate for the DNS name `host`, and an authority that signs nothing else. Both are valid
    /// for `lasts` from now on; to the day, with a day more at each end for clocks that differ.
    ///
    /// # Errors
    /// `host` is no DNS name, or there are no random numbers.
    pub fn new(host: &str, lasts: Duration, clock: &dyn Clock) -> Result<Self, CertificateError> {
        PemCertificate::new(host, lasts, clock)?.issued()
    }
}

/// A certificate of our own as it is stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PemCertificate {
    pub host: String,
    pub issued_ms: i64,
    pub authority: String,
    certificate: String,
    key: String,
}

impl PemCertificate {
    /// As [`Issued::new`].
    pub fn new(host: &str, lasts: Duration, clock: &dyn Clock) -> Result<Self, CertificateError> {
        let limited = |mut params: CertificateParams| {
            let day = |ms: i64, days: i64| {
                let at = Timestamp::from_millisecond(ms)
                    .unwrap_or_default()
                    .to_zoned(TimeZone::UTC);
                let date = at.date().saturating_add(Span::new().days(days));
                // Within one to twelve and one to 31.
                let part = |number: i8| u8::try_from(number).unwrap_or(1);
                rcgen::date_time_ymd(i32::from(date.year()), part(date.month()), part(date.day()))
            };
            let now_ms = clock.wall_ms();
            params.not_before = day(now_ms, -1);
            params.not_after = day(
                now_ms.saturating_add(tidemark_core::telemetry::clock::millis(lasts)),
                2,
            );
            params
        };
        let mut authority = limited(CertificateParams::default());
        authority
            .distinguished_name
            .push(DnType::CommonName, "Tidemark admission");
        authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
        let mut leaf = limited(CertificateParams::new(vec![host.to_owned()])?);
        leaf.distinguished_name
            .push(DnType::CommonName, "Tidemark admission webhook");
        leaf.use_authority_key_identifier_extension = true;
        leaf.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::generate()?;
        let certificate = leaf.signed_by(&key, &authority)?;
        Ok(Self {
            host: host.to_owned(),
            issued_ms: clock.wall_ms(),
            authority: authority.pem(),
            certificate: certificate.pem(),
            key: key.serialize_pem(),
        })
    }

    /// This certificate, ready to be shown.
    pub(crate) fn issued(&self) -> Result<Issued, CertificateError> {
        let no_pem = |error| CertificateError::File(format!("a stored certificate is no PEM: {error}"));
        let certificate = CertificateDer::from_pem_slice(self.certificate.as_bytes()).map_err(no_pem)?;
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).map_err(no_pem)?;
        Ok(Issued {
            authority: self.authority.clone(),
            certified: certified(vec![certificate], key)?,
        })
    }
}

fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<Arc<CertifiedKey>, CertificateError> {
    Ok(Arc::new(CertifiedKey::from_der(
        chain,
        key,
        &tidemark_net::tls::provider(),
    )?))
}

/// Reads `tls.crt` and `tls.key` of a directory, as a mounted Secret has them.
fn mounted(directory: &Path) -> Result<Arc<CertifiedKey>, CertificateError> {
    let [chain, key] = FILES.map(|name| {
        let path = directory.join(name);
        std::fs::read(&path)
            .map_err(|error| CertificateError::File(format!("read {}: {error}", path.display())))
    });
    let no_pem = |name: &str| {
        let path = directory.join(name);
        move |error| CertificateError::File(format!("{} is no PEM: {error}", path.display()))
    };
    let chain = pem::certificates(&chain?);
    let key = pem::private_key(&key?).map_err(no_pem(FILES[1]))?;
    certified(chain.map_err(no_pem(FILES[0]))?, key)
}

/// The certificate that new connections get; it can be replaced at any time. Without one, no connection comes
/// about.
#[derive(Debug, Clone, Default)]
pub struct ShownCertificate(Arc<ArcSwapOption<CertifiedKey>>);

impl ShownCertificate {
    /// Shows this one from now on.
    pub fn show(&self, issued: &Issued) {
        self.0.store(Some(Arc::clone(&issued.certified)));
    }

    /// Shows the one in a directory from now on. If that cannot be used, the present one stays.
    pub fn load(&self, directory: &Path) {
        match mounted(directory) {
            Ok(found)
                if self
                    .0
                    .load()
                    .as_ref()
                    .is_some_and(|shown| shown.cert == found.cert) => {}
            Ok(found) => {
                self.0.store(Some(found));
                tracing::info!(directory = %directory.display(), "certificate of the admission webhook loaded");
            }
            Err(error) => tracing::warn!(%error, "cannot load the certificate of the admission webhook"),
        }
    }

    /// TLS for a listener that shows it.
    ///
    /// # Errors
    /// None that is known: the versions of TLS are the library's own.
    pub fn tls(&self) -> Result<Arc<ServerConfig>, CertificateError> {
        let builder = ServerConfig::builder_with_provider(Arc::new(tidemark_net::tls::provider()));
        let builder = builder.with_safe_default_protocol_versions()?;
        let resolver: Arc<dyn ResolvesServerCert> = Arc::new(self.clone());
        Ok(Arc::new(
            builder.with_no_client_auth().with_cert_resolver(resolver),
        ))
    }
}

impl ResolvesServerCert for ShownCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.load_full()
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::telemetry::clock::SystemClock;
    use tokio_rustls::rustls::client::WebPkiServerVerifier;
    use tokio_rustls::rustls::client::danger::ServerCertVerifier as _;
    use tokio_rustls::rustls::pki_types::{ServerName, UnixTime};
    use tokio_rustls::rustls::{CertificateError as Rejected, RootCertStore};

    use super::*;

    /// What a client makes of the certificate in so many days.
    fn checked(issued: &Issued, authorities: &str, host: &str, days: u64) -> Result<(), TlsError> {
        let mut roots = RootCertStore::empty();
        for authority in CertificateDer::pem_slice_iter(authorities.as_bytes()) {
            roots.add(authority.unwrap()).unwrap();
        }
        let provider = Arc::new(tidemark_net::tls::provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider)
            .build()
            .unwrap();
        let at = UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs() + days * 86_400));
        let host = ServerName::try_from(host.to_owned()).unwrap();
        let certificate = &issued.certified.cert[0];
        verifier
            .verify_server_cert(certificate, &[], &host, &[], at)
            .map(|_| ())
    }

    #[test]
    fn clients_accept_it_for_its_name_and_time_only() {
        let host = "tidemark-admission.tidemark.svc";
        let month = Duration::from_secs(30 * 86_400);
        let issue = || Issued::new(host, month, &SystemClock::new()).unwrap();
        let (first, second) = (issue(), issue());
        let both = format!("{}{}", first.authority, second.authority);
        for issued in [&first, &second] {
            for days in [0, 29] {
                checked(issued, &both, host, days).unwrap();
            }
        }
        let rejected = |result: Result<(), TlsError>| match result.unwrap_err() {
            TlsError::InvalidCertificate(rejected) => rejected,
            other => panic!("{other}"),
        };
        // Both authorities have the same name, and only one of them has signed it.
        assert_eq!(
            rejected(checked(&first, &second.authority, host, 0)),
            Rejected::BadSignature
        );
        assert!(matches!(
            rejected(checked(&first, &both, host, 40)),
            Rejected::Expired | Rejected::ExpiredContext { .. }
        ));
        assert!(matches!(
            rejected(checked(&first, &both, "tidemark.tidemark.svc", 0)),
            Rejected::NotValidForName | Rejected::NotValidForNameContext { .. }
        ));
    }

    #[test]
    fn a_renewed_secret_is_shown_and_a_broken_one_is_not() {
        let directory = tempfile::tempdir().unwrap();
        let write = |pair: &rcgen::CertifiedKey<KeyPair>| {
            std::fs::write(directory.path().join(FILES[0]), pair.cert.pem()).unwrap();
            std::fs::write(directory.path().join(FILES[1]), pair.signing_key.serialize_pem()).unwrap();
        };
        let pair = || rcgen::generate_simple_self_signed(["webhook".to_owned()]).unwrap();
        let shown = ShownCertificate::default();
        let now = || shown.0.load().as_ref().map(|shown| shown.cert[0].clone());
        shown.load(directory.path());
        assert_eq!(now(), None, "the Secret may come later");
        let (first, second) = (pair(), pair());
        for pair in [&first, &second] {
            write(pair);
            shown.load(directory.path());
            assert_eq!(now().as_ref(), Some(pair.cert.der()));
        }
        // Half renewed: the certificate of the first with the key of the second.
        std::fs::write(directory.path().join(FILES[0]), first.cert.pem()).unwrap();
        shown.load(directory.path());
        assert_eq!(now().as_ref(), Some(second.cert.der()));
    }
}
