//! `--command-config FILE`: the client properties that Kafka's own tools take.
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use thiserror::Error;
use tidemark_net::secret::{Secret, read_small};
use tidemark_net::tls::client::{ClientCertificate, tls_connector};

use super::options::ConnectOptions;
use super::properties::{Property, properties};
use super::sasl::{Credentials, PasswordMechanism};

/// The connection settings of a properties file.
#[derive(Debug, Clone)]
pub struct CommandConfig {
    /// How to connect.
    pub options: ConnectOptions,
    /// Keys without an effect here, each as `FILE:LINE: KEY`; a warning is due for them.
    pub ignored: Vec<String>,
}

/// A value that cannot be used. The value itself is not in the message, for it may be a secret.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}{}: {problem}", file.display(), line.map(|line| format!(":{line}")).unwrap_or_default())]
pub struct CommandConfigError {
    /// The file.
    pub file: PathBuf,
    /// The line of the key; `None` where the file as a whole, or a key that is missing, is the problem.
    pub line: Option<usize>,
    /// The key, and why its value is invalid.
    pub problem: String,
}

/// The properties that were not used yet.
struct UnusedProperties<'a> {
    file: &'a Path,
    properties: BTreeMap<String, Property>,
}

impl CommandConfig {
    /// Reads `file` for the cluster at `bootstrap` (`host:port`, several with commas).
    ///
    /// # Errors
    /// When the file cannot be read, or a value is invalid or not supported.
    pub fn read(bootstrap: &str, file: &Path) -> Result<Self, CommandConfigError> {
        let content = read_small(file).map_err(|problem| CommandConfigError {
            file: file.to_owned(),
            line: None,
            problem,
        })?;
        let properties = properties(&content)
            .into_iter()
            .map(|property| (property.key.clone(), property))
            .collect();
        let mut unread = UnusedProperties { file, properties };
        let mut options = ConnectOptions::new(bootstrap.split(',').map(str::trim));
        unread.protocol(&mut options)?;
        if let Some(timeout) = unread.take("default.api.timeout.ms") {
            let parsed = timeout.value.trim().parse().ok().filter(|ms| *ms > 0);
            let ms =
                parsed.ok_or_else(|| unread.error(&timeout, "is not a positive number of milliseconds"))?;
            options.deadline = Duration::from_millis(ms);
        }
        let ignored = unread.properties.values();
        let ignored = ignored.map(|left| format!("{}:{}: {}", file.display(), left.line, left.key));
        Ok(Self {
            options,
            ignored: ignored.collect(),
        })
    }
}

impl UnusedProperties<'_> {
    fn take(&mut self, key: &str) -> Option<Property> {
        self.properties.remove(key)
    }

    fn error(&self, property: &Property, problem: impl AsRef<str>) -> CommandConfigError {
        CommandConfigError {
            file: self.file.to_owned(),
            line: Some(property.line),
            problem: format!("{} {}", property.key, problem.as_ref()),
        }
    }

    fn missing(&self, key: &str, why: &str) -> CommandConfigError {
        CommandConfigError {
            file: self.file.to_owned(),
            line: None,
            problem: format!("{key} is missing: {why}"),
        }
    }

    fn protocol(&mut self, options: &mut ConnectOptions) -> Result<(), CommandConfigError> {
        let protocol = self.take("security.protocol");
        let name = protocol
            .as_ref()
            .map_or("PLAINTEXT", |property| property.value.trim());
        let (tls, sasl) = match name.to_ascii_uppercase().as_str() {
            "PLAINTEXT" => (false, false),
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ => {
                let problem = "is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL";
                return Err(protocol.map_or_else(
                    || self.missing("security.protocol", problem),
                    |property| self.error(&property, problem),
                ));
            }
        };
        if tls {
            options.tls = Some(self.tls()?);
        }
        if sasl {
            options.credentials = Some(self.credentials()?);
        }
        Ok(())
    }

    fn tls(&mut self) -> Result<tokio_rustls::TlsConnector, CommandConfigError> {
        let roots = self.pem(
            "ssl.truststore",
            "certificates",
            "keytool -list -rfc -keystore FILE > FILE.pem",
        )?;
        let chain = self.pem(
            "ssl.keystore",
            "certificate.chain",
            "keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype PKCS12 && \
             openssl pkcs12 -in FILE.p12 -nodes -out FILE.pem",
        )?;
        let key = self.take("ssl.keystore.key");
        let check_host = self.take("ssl.endpoint.identification.algorithm");
        if let Some(algorithm) = &check_host
            && !["", "https"].contains(&algorithm.value.trim().to_ascii_lowercase().as_str())
        {
            return Err(self.error(algorithm, "is neither https nor empty"));
        }
        // One file holds both certificate and key.
        let client = chain.as_ref().map(|(_, chain)| ClientCertificate {
            chain,
            key: key.as_ref().map_or(chain.as_slice(), |key| key.value.as_bytes()),
        });
        let check_host = check_host.is_none_or(|algorithm| !algorithm.value.trim().is_empty());
        let trusted = roots.as_ref().map(|(_, pem)| pem.as_slice());
        // Each part by itself first, so that the error names the right key.
        if let Some((property, _)) = &roots {
            tls_connector(trusted, None, check_host).map_err(|problem| self.error(property, problem))?;
        }
        tls_connector(trusted, client, check_host).map_err(|problem| match &chain {
            Some((property, _)) => self.error(property, problem),
            None => self.missing("ssl.truststore.location", &problem),
        })
    }

    /// PEM from `STORE.location` or, inline, from `STORE.INLINE`.
    fn pem(
        &mut self,
        store: &str,
        inline: &str,
        conversion: &str,
    ) -> Result<Option<(Property, Vec<u8>)>, CommandConfigError> {
        let kind = self.take(&format!("{store}.type"));
        let location = self.take(&format!("{store}.location"));
        let inline = self.take(&format!("{store}.{inline}"));
        let is_pem = kind
            .as_ref()
            .is_some_and(|kind| kind.value.trim().eq_ignore_ascii_case("PEM"));
        let Some(property) = location else {
            return Ok(inline.map(|inline| (inline.clone(), inline.value.into_bytes())));
        };
        if !is_pem {
            let conversion = conversion.replace("FILE", property.value.trim());
            let problem = format!(
                "is not a PEM file according to {store}.type (JKS if unset); convert it with `{conversion}` and set {store}.type=PEM"
            );
            return Err(self.error(&property, problem));
        }
        let content = read_small(Path::new(property.value.trim()));
        let content = content.map_err(|problem| self.error(&property, format!(": {problem}")))?;
        Ok(Some((property, content)))
    }

    fn credentials(&mut self) -> Result<Credentials, CommandConfigError> {
        let offered = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER are supported";
        let Some(mechanism) = self.take("sasl.mechanism") else {
            return Err(self.missing("sasl.mechanism", &format!("its default is GSSAPI; {offered}")));
        };
        let mechanism = match mechanism.value.trim() {
            "PLAIN" => PasswordMechanism::Plain,
            "SCRAM-SHA-256" => PasswordMechanism::ScramSha256,
            "SCRAM-SHA-512" => PasswordMechanism::ScramSha512,
            "OAUTHBEARER" => return self.token_file(),
            _ => return Err(self.error(&mechanism, format!("is not supported; {offered}"))),
        };
        let Some(jaas) = self.take("sasl.jaas.config") else {
            return Err(self.missing("sasl.jaas.config", "it must hold the username and password"));
        };
        let mut options = jaas_options(&jaas.value);
        match (options.remove("username"), options.remove("password")) {
            (Some(username), Some(password)) => Ok(Credentials::Password {
                mechanism,
                username,
                password: Secret::new(password),
            }),
            _ => Err(self.error(
                &jaas,
                "has no username=\"…\" and password=\"…\" as PlainLoginModule and ScramLoginModule take them",
            )),
        }
    }

    fn token_file(&mut self) -> Result<Credentials, CommandConfigError> {
        self.take("sasl.jaas.config");
        self.take("sasl.login.callback.handler.class");
        let key = "sasl.oauthbearer.token.endpoint.url";
        let Some(url) = self.take(key) else {
            return Err(self.missing(key, "it must name the token file: file:///PATH"));
        };
        match url.value.trim().strip_prefix("file:") {
            Some(path) => {
                let path = format!("/{}", path.trim_start_matches('/'));
                Ok(Credentials::TokenFile(path.into()))
            }
            None => Err(self.error(&url, "is not a file:///PATH URL; tokens are read from files only")),
        }
    }
}

/// The options `name=value` or `name="value"` of a JAAS entry.
fn jaas_options(entry: &str) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let mut rest = entry;
    while let Some((before, after)) = rest.split_once('=') {
        let name = before.split_whitespace().next_back().unwrap_or_default();
        let mut value = String::new();
        let mut characters = after.trim_start().chars();
        let quote = characters
            .clone()
            .next()
            .filter(|first| matches!(first, '"' | '\''));
        if quote.is_some() {
            characters.next();
        }
        while let Some(character) = characters.next() {
            match character {
                _ if Some(character) == quote => break,
                ';' if quote.is_none() => break,
                _ if quote.is_none() && character.is_whitespace() => break,
                '\\' if quote.is_some() => value.extend(characters.next()),
                _ => value.push(character),
            }
        }
        options.insert(name.to_owned(), value);
        rest = characters.as_str();
    }
    options
}

#[cfg(test)]
mod tests;
