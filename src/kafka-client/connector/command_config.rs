//! `--command-config FILE`: the client properties that Kafka's own tools and kcat take.
mod files;
mod jaas;
mod login;
mod placeholders;
mod tls;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tidemark_core::text::escaped;

pub(super) use self::files::ConfigFiles;
use self::placeholders::Providers;
use super::Connector;
use super::properties::{Property, properties};
use crate::address::bootstrap_addresses;

/// The longest `default.api.timeout.ms`, as in Java.
const MAX_TIMEOUT_MS: u64 = i32::MAX as u64;

/// A properties file of Kafka's tools or of kcat, with any login.
#[derive(Debug, Clone)]
pub struct ClientProperties {
    /// How to connect.
    pub connector: Connector,
    /// Keys and JAAS options without an effect here, each as `FILE:LINE: KEY`.
    pub ignored: Vec<String>,
    /// What the user should know of a setting that has an effect.
    pub warnings: Vec<String>,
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

impl CommandConfigError {
    fn in_file(file: &Path, problem: impl Into<String>) -> Self {
        Self {
            file: file.to_owned(),
            line: None,
            problem: problem.into(),
        }
    }
}

/// The properties that were not used yet.
struct UnusedProperties<'a> {
    file: &'a Path,
    properties: BTreeMap<String, Property>,
    providers: Providers,
    files: ConfigFiles,
    /// Options of `sasl.jaas.config` that the login has not used, as in [`ClientProperties::ignored`].
    options: Vec<String>,
    warnings: Vec<String>,
}

impl ClientProperties {
    /// Reads `file` for the cluster at `bootstrap`; if that is empty, at the file's `bootstrap.servers`.
    ///
    /// # Errors
    /// When the file cannot be read, or a value is invalid or not supported.
    pub fn read(bootstrap: &str, file: &Path) -> Result<Self, CommandConfigError> {
        Self::read_with(bootstrap, file, ConfigFiles::default())
    }

    pub(super) fn read_with(
        bootstrap: &str,
        file: &Path,
        files: ConfigFiles,
    ) -> Result<Self, CommandConfigError> {
        let mut unused = UnusedProperties::read(file, files)?;
        let addresses = if bootstrap.trim().is_empty() {
            let own = unused.bootstrap_servers()?;
            own.ok_or_else(|| unused.missing(BOOTSTRAP_KEYS[0], "set it, or name a broker with --kafka"))?
        } else {
            unused.discard(&BOOTSTRAP_KEYS);
            bootstrap_addresses(bootstrap).map_err(|problem| CommandConfigError::in_file(file, problem))?
        };
        let mut connector = Connector::new(addresses);
        let (has_tls, has_sasl) = unused.protocol()?;
        if has_tls {
            connector.tls = Some(unused.tls()?);
        }
        if has_sasl {
            connector.login = Some(unused.login(&connector.bootstrap)?);
        }
        if let Some(timeout) = unused.take(&["default.api.timeout.ms"])? {
            let ms = timeout
                .value
                .parse()
                .ok()
                .filter(|ms| (1..=MAX_TIMEOUT_MS).contains(ms));
            let problem = format!("is not a positive number of milliseconds up to {MAX_TIMEOUT_MS}");
            connector.deadline = Duration::from_millis(ms.ok_or_else(|| unused.error(&timeout, problem))?);
        }
        connector.config_files = Arc::new(unused.files);
        let ignored = unused
            .properties
            .values()
            .map(|left| format!("{}:{}: {}", file.display(), left.line, shown_key(&left.key)));
        Ok(Self {
            connector,
            ignored: ignored.chain(unused.options).collect(),
            warnings: unused.warnings,
        })
    }

    /// The addresses that `file` names, if any.
    ///
    /// # Errors
    /// When the file cannot be read, or an address is invalid.
    pub fn bootstrap_servers(file: &Path) -> Result<Option<Vec<String>>, CommandConfigError> {
        UnusedProperties::read(file, ConfigFiles::default())?.bootstrap_servers()
    }
}

/// Its two bytes in UTF-8, as properties are read.
const NO_BREAK_SPACE: [char; 2] = ['\u{c2}', '\u{a0}'];

const BOOTSTRAP_KEYS: [&str; 2] = ["bootstrap.servers", "metadata.broker.list"];

/// A line of a password or a PEM key that lacks its backslash is read as a key, and must not be shown.
fn shown_key(key: &str) -> &str {
    let is_setting = (key.contains('.') || ["acks", "retries", "debug"].contains(&key))
        && key
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-".contains(&byte));
    if is_setting { key } else { "this line" }
}

impl<'a> UnusedProperties<'a> {
    fn read(file: &'a Path, mut files: ConfigFiles) -> Result<Self, CommandConfigError> {
        let content = files
            .read(file)
            .map_err(|problem| CommandConfigError::in_file(file, problem))?;
        let read = properties(&content);
        if read.iter().any(|property| property.key.contains('\0')) {
            let problem = "it is not a text file of properties; a store belongs into ssl.truststore.location";
            return Err(CommandConfigError::in_file(file, problem));
        }
        let mut properties = read
            .into_iter()
            // A key that was copied from a web page may have no-break spaces around it.
            .map(|property| (property.key.trim_matches(NO_BREAK_SPACE).to_owned(), property))
            .collect();
        let providers = Providers::take_from(&mut properties);
        Ok(Self {
            file,
            properties,
            providers,
            files,
            options: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// The first of these keys that is there, with placeholders resolved and, as in Kafka, trimmed.
    fn take(&mut self, keys: &[&str]) -> Result<Option<Property>, CommandConfigError> {
        let found = keys.iter().find_map(|key| self.properties.remove(*key));
        self.discard(keys);
        let Some(mut property) = found else {
            return Ok(None);
        };
        let resolved = self.providers.resolve(&property.value, &mut self.files);
        resolved
            .map_err(|problem| self.error(&property, problem))?
            .trim()
            .clone_into(&mut property.value);
        Ok(Some(property))
    }

    /// Takes the first of these keys that is there, where an empty value is as good as none.
    fn take_set(&mut self, keys: &[&str]) -> Result<Option<Property>, CommandConfigError> {
        Ok(self.take(keys)?.filter(|property| !property.value.is_empty()))
    }

    fn take_value(&mut self, keys: &[&str]) -> Result<Option<String>, CommandConfigError> {
        Ok(self.take_set(keys)?.map(|property| property.value))
    }

    /// These keys are understood, and not needed.
    fn discard(&mut self, keys: &[&str]) {
        self.properties.retain(|key, _| !keys.contains(&key.as_str()));
    }

    fn error(&self, property: &Property, problem: impl AsRef<str>) -> CommandConfigError {
        let cause = if property.value.contains('\u{a0}') || property.value.ends_with(NO_BREAK_SPACE) {
            " (it has a no-break space, U+00A0; type a plain space there)"
        } else if property.value.starts_with(['"', '\'']) {
            " (in a file of properties, quotes are part of the value; take them out)"
        } else {
            ""
        };
        CommandConfigError {
            file: self.file.to_owned(),
            line: Some(property.line),
            problem: escaped(&format!("{} {}{cause}", property.key, problem.as_ref())),
        }
    }

    fn missing(&self, key: &str, why: &str) -> CommandConfigError {
        CommandConfigError::in_file(self.file, format!("{key} is missing: {why}"))
    }

    fn bootstrap_servers(&mut self) -> Result<Option<Vec<String>>, CommandConfigError> {
        let Some(list) = self.take_set(&BOOTSTRAP_KEYS)? else {
            return Ok(None);
        };
        let addresses = bootstrap_addresses(&list.value);
        addresses
            .map(Some)
            .map_err(|problem| self.error(&list, format!("is invalid: {problem}")))
    }

    /// Whether there is TLS, and whether there is SASL.
    fn protocol(&mut self) -> Result<(bool, bool), CommandConfigError> {
        let Some(protocol) = self.take(&["security.protocol"])? else {
            return Ok((false, false));
        };
        match protocol.value.to_ascii_uppercase().as_str() {
            "PLAINTEXT" => Ok((false, false)),
            "SSL" => Ok((true, false)),
            "SASL_PLAINTEXT" => Ok((false, true)),
            "SASL_SSL" => Ok((true, true)),
            _ => Err(self.error(
                &protocol,
                "is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL",
            )),
        }
    }
}

#[cfg(test)]
mod tests;
