//! The certificate that listeners show, from files that are replaced while they serve.
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use zeroize::Zeroizing;

use super::pem;
use super::principal_field::PrincipalField;
use crate::reload_status::ReloadStatus;
use crate::secret::read_small;

/// The files of a server, all in PEM.
#[derive(Debug, Clone)]
pub struct ServerTlsConfig {
    /// The certificate, followed by those above it.
    pub certificate: PathBuf,
    /// Its private key, not encrypted.
    pub key: PathBuf,
    /// `None` where clients are not asked for a certificate.
    pub mutual: Option<MutualTls>,
}

/// How clients authenticate with a certificate.
#[derive(Debug, Clone)]
pub struct MutualTls {
    /// The authorities that sign client certificates.
    pub authorities: PathBuf,
    /// Whether a client without a certificate is refused; otherwise it is anonymous.
    pub is_required: bool,
    pub principal: PrincipalField,
}

/// TLS for new connections, from the last files that were valid together.
pub struct ServerTls {
    config: ServerTlsConfig,
    loaded: ArcSwap<LoadedTls>,
    status: ReloadStatus,
}

#[derive(PartialEq)]
struct PemFiles {
    certificate: Vec<u8>,
    key: Zeroizing<Vec<u8>>,
    authorities: Vec<u8>,
}

struct LoadedTls {
    files: PemFiles,
    one_way: Arc<ServerConfig>,
    mutual: Arc<ServerConfig>,
    expiry_seconds: i64,
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.config.fmt(formatter)
    }
}

impl ServerTls {
    /// Reads the files. Blocks.
    ///
    /// # Errors
    /// Which file is invalid and why, without any of its bytes.
    pub fn load(config: ServerTlsConfig) -> Result<Self, String> {
        Ok(Self {
            loaded: ArcSwap::from_pointee(config.parse(config.read()?)?),
            config,
            status: ReloadStatus::new("tls"),
        })
    }

    /// Reads the files again. If they are invalid the certificate in use stays. Blocks.
    pub fn reload(&self) {
        // The files are not read in one step, so a renewal can come between two of them.
        let result = self.replace_if_changed().or_else(|_| self.replace_if_changed());
        let explain = |problem| format!("{problem}; the previous certificate stays in use");
        self.status.record(result.map_err(explain));
    }

    fn replace_if_changed(&self) -> Result<(), String> {
        let files = self.config.read()?;
        if files != self.loaded.load().files {
            self.loaded.store(Arc::new(self.config.parse(files)?));
            tracing::info!(file = %self.config.certificate.display(), "certificate reloaded");
        }
        Ok(())
    }

    pub fn status(&self) -> &ReloadStatus {
        &self.status
    }

    /// For a connection whose client authenticates by other means than a certificate.
    pub fn one_way(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.loaded.load().one_way)
    }

    /// For a connection whose client is asked for a certificate, if that is configured.
    pub fn mutual(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.loaded.load().mutual)
    }

    pub fn principal_field(&self) -> PrincipalField {
        let mutual = self.config.mutual.as_ref();
        mutual.map(|mutual| mutual.principal).unwrap_or_default()
    }

    /// When the first certificate of the chain in use expires, seconds since 1970.
    pub fn expiry_seconds(&self) -> i64 {
        self.loaded.load().expiry_seconds
    }
}

impl ServerTlsConfig {
    fn read(&self) -> Result<PemFiles, String> {
        let read = |flag, file| read_small(file).map_err(|problem| format!("{flag}: {problem}"));
        Ok(PemFiles {
            certificate: read("--tls-cert", &self.certificate)?,
            key: Zeroizing::new(read("--tls-key", &self.key)?),
            authorities: match &self.mutual {
                Some(mutual) => read("--tls-client-ca", &mutual.authorities)?,
                None => Vec::new(),
            },
        })
    }

    fn parse(&self, files: PemFiles) -> Result<LoadedTls, String> {
        let (of_chain, of_key) = (
            naming("--tls-cert", &self.certificate),
            naming("--tls-key", &self.key),
        );
        let chain = pem::certificates(&files.certificate).map_err(&of_chain)?;
        let key = pem::private_key(&files.key).map_err(&of_key)?;
        let key = super::ec_key::completed(&key, &chain).unwrap_or(key);
        let expiry = chain.iter().try_fold(i64::MAX, |first, certificate| {
            expiry_seconds(certificate).map(|expiry| expiry.min(first))
        });
        let expiry_seconds = expiry.map_err(&of_chain)?;
        let provider = Arc::new(crate::tls::provider());
        let server = |verifier| {
            let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
            let builder = builder.with_safe_default_protocol_versions()?;
            let builder = builder.with_client_cert_verifier(verifier);
            builder
                .with_single_cert(chain.clone(), key.clone_key())
                .map(without_resumption)
        };
        let unfit = |error| {
            of_key(format!(
                "it is not a key of {}: {error}",
                self.certificate.display()
            ))
        };
        let one_way = server(WebPkiClientVerifier::no_client_auth()).map_err(unfit)?;
        let mutual = match &self.mutual {
            Some(mutual) => server(mutual.verifier(&files.authorities, &provider)?).map_err(unfit)?,
            None => Arc::clone(&one_way),
        };
        Ok(LoadedTls {
            files,
            one_way,
            mutual,
            expiry_seconds,
        })
    }
}

impl MutualTls {
    fn verifier(
        &self,
        pem: &[u8],
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<dyn ClientCertVerifier>, String> {
        let named = naming("--tls-client-ca", &self.authorities);
        let roots = Arc::new(pem::trusted(pem).map_err(&named)?);
        let mut builder = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(provider));
        if !self.is_required {
            builder = builder.allow_unauthenticated();
        }
        builder.build().map_err(|error| named(error.to_string()))
    }
}

fn naming(flag: &str, file: &Path) -> impl Fn(String) -> String {
    move |problem| format!("{flag} {}: {problem}", file.display())
}

/// A resumed session would accept a client certificate that has expired since.
fn without_resumption(mut config: ServerConfig) -> Arc<ServerConfig> {
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}

fn expiry_seconds(certificate: &[u8]) -> Result<i64, String> {
    let certificate = Certificate::from_der(certificate);
    let certificate = certificate.map_err(|error| format!("a certificate is malformed: {error}"))?;
    let expiry = certificate.tbs_certificate().validity().not_after;
    Ok(i64::try_from(expiry.to_unix_duration().as_secs()).unwrap_or(i64::MAX))
}
