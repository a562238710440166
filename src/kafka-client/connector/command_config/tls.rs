//! The `ssl.*` properties.
use std::path::Path;

use tidemark_net::secret::read_small;
use tidemark_net::text::decode;
use tidemark_net::tls::client::{CertificateCheck, ClientCertificate, tls_connector_with};
use tidemark_net::tls::store::{self, KeyAndChain, KeystoreError, Passwords};
use tokio_rustls::TlsConnector;

use super::{CommandConfigError, ConfigFiles, UnusedProperties};
use crate::connector::properties::Property;

/// Files of a directory of CAs that are read.
const MAX_CA_FILES: usize = 2_000;

/// A store, and the property that holds or names it.
struct Source {
    property: Property,
    content: Vec<u8>,
}

impl UnusedProperties<'_> {
    pub(super) fn tls(&mut self) -> Result<TlsConnector, CommandConfigError> {
        // The content tells the format.
        self.discard(&["ssl.truststore.type", "ssl.keystore.type"]);
        let verification = self.verification()?;
        let roots = self.roots()?;
        let trusted = roots.as_ref().map(|roots| roots.content.as_slice());
        // Without the client's certificate first, so that an error names the right key.
        let anonymous = tls_connector_with(trusted, None, verification).map_err(|problem| match &roots {
            Some(roots) => self.error(&roots.property, format!("is invalid: {problem}")),
            None => self.missing("ssl.truststore.location", &problem),
        })?;
        let Some((property, identity)) = self.identity()? else {
            return Ok(anonymous);
        };
        let client = ClientCertificate {
            chain: &identity.chain,
            key: &identity.key,
        };
        tls_connector_with(trusted, Some(client), verification)
            .map_err(|problem| self.error(&property, format!("is invalid: {problem}")))
    }

    fn verification(&mut self) -> Result<CertificateCheck, CommandConfigError> {
        let algorithm = self.take(&["ssl.endpoint.identification.algorithm"])?;
        if let Some(enabled) = self.take(&["enable.ssl.certificate.verification"])?
            && ["false", "f", "0"].contains(&enabled.value.to_ascii_lowercase().as_str())
        {
            let warning = self.error(&enabled, "is off: anybody on the network can pose as a broker");
            self.warnings.push(warning.to_string());
            return Ok(CertificateCheck::Off);
        }
        let Some(algorithm) = algorithm else {
            return Ok(CertificateCheck::Full);
        };
        match algorithm.value.to_ascii_lowercase().as_str() {
            "https" => Ok(CertificateCheck::Full),
            "" | "none" => Ok(CertificateCheck::AnyHost),
            _ => Err(self.error(&algorithm, "is neither https nor empty")),
        }
    }

    /// The trusted certificates as PEM; `None` for those of the system.
    fn roots(&mut self) -> Result<Option<Source>, CommandConfigError> {
        const PASSWORD: &str = "ssl.truststore.password";
        // librdkafka's word for the certificates of the system.
        self.properties
            .retain(|key, property| key != "ssl.ca.location" || property.value != "probe");
        let password = self.take_value(&[PASSWORD])?;
        let source = self.source(
            &["ssl.truststore.location", "ssl.ca.location"],
            &["ssl.truststore.certificates", "ssl.ca.pem"],
        )?;
        let Some(source) = source else { return Ok(None) };
        let content = store::certificates(&source.content, password.as_deref());
        let content =
            content.map_err(|error| self.error(&source.property, error.explain(PASSWORD, PASSWORD)))?;
        Ok(Some(Source { content, ..source }))
    }

    fn identity(&mut self) -> Result<Option<(Property, KeyAndChain)>, CommandConfigError> {
        const STORE_PASSWORD: &str = "ssl.keystore.password";
        const KEY_PASSWORD: &str = "ssl.key.password";
        let (of_store, of_key) = (
            self.take_value(&[STORE_PASSWORD])?,
            self.take_value(&[KEY_PASSWORD])?,
        );
        let passwords = Passwords {
            store: of_store.as_deref(),
            key: of_key.as_deref(),
        };
        let chain = self.source(
            &["ssl.keystore.location", "ssl.certificate.location"],
            &["ssl.keystore.certificate.chain", "ssl.certificate.pem"],
        )?;
        let key = self.source(&["ssl.key.location"], &["ssl.keystore.key", "ssl.key.pem"])?;
        let failed = |source: &Source, error: KeystoreError| {
            self.error(&source.property, error.explain(STORE_PASSWORD, KEY_PASSWORD))
        };
        let (chain, identity) = match (chain, key) {
            (None, None) => return Ok(None),
            (None, Some(key)) => {
                let problem =
                    "has no certificate; set ssl.keystore.certificate.chain or ssl.certificate.location";
                return Err(self.error(&key.property, problem));
            }
            (Some(both), None) => {
                let identity =
                    store::identity(&both.content, passwords).map_err(|error| failed(&both, error))?;
                (both, identity)
            }
            (Some(chain), Some(key)) => {
                let identity = KeyAndChain {
                    chain: store::certificates(&chain.content, passwords.store)
                        .map_err(|error| failed(&chain, error))?,
                    key: store::private_key(&key.content, passwords).map_err(|error| failed(&key, error))?,
                };
                (chain, identity)
            }
        };
        Ok(Some((chain.property, identity)))
    }

    /// What is at the first of `locations`, or else in the first of `inline`.
    fn source(&mut self, locations: &[&str], inline: &[&str]) -> Result<Option<Source>, CommandConfigError> {
        if let Some(property) = self.take_set(locations)? {
            let content = read_location(Path::new(&property.value), &mut self.files);
            let content =
                content.map_err(|problem| self.error(&property, format!("is invalid: {problem}")))?;
            return Ok(Some(Source { property, content }));
        }
        Ok(self.take_set(inline)?.map(|property| Source {
            content: property.value.clone().into_bytes(),
            property,
        }))
    }
}

/// A file, or all files of a directory one after the other.
pub(super) fn read_location(path: &Path, files: &mut ConfigFiles) -> Result<Vec<u8>, String> {
    if path.to_string_lossy().contains("-----BEGIN") {
        // Not quoted: it may be a private key.
        return Err("it holds PEM where the name of a file belongs".to_owned());
    }
    if !path.is_dir() {
        return files.read(path);
    }
    let entries =
        std::fs::read_dir(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let files = entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|file| file.is_file());
    let contents: Vec<_> = files
        .take(MAX_CA_FILES)
        .filter_map(|file| Some(decode(&read_small(&file).ok()?).into_owned()))
        .collect();
    // The line end keeps a binary file from passing for the format of all.
    Ok(contents
        .iter()
        .flat_map(|content| [b"\n", content.as_bytes()])
        .flatten()
        .copied()
        .collect())
}
