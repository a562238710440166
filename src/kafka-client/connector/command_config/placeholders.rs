//! `${PROVIDER:[PATH:]KEY}` in a value (KIP-297, KIP-421), for the three providers that Kafka has.
use std::collections::BTreeMap;
use std::path::Path;

use tidemark_net::text::{decode, without_blank_lines};

use super::ConfigFiles;
use crate::connector::properties::{Property, properties};

const PACKAGE: &str = "org.apache.kafka.common.config.provider";

/// The classes, each with the name that is usually given to it.
const USUAL: [(&str, &str); 3] = [("env", ENVIRONMENT), ("file", FILE), ("directory", DIRECTORY)];
const ENVIRONMENT: &str = "EnvVarConfigProvider";
const FILE: &str = "FileConfigProvider";
const DIRECTORY: &str = "DirectoryConfigProvider";

/// The class of each provider that a file declares.
pub(super) struct Providers(BTreeMap<String, String>);

impl Providers {
    pub(crate) fn take_from(properties: &mut BTreeMap<String, Property>) -> Self {
        let mut take = |key: &str| properties.remove(key).map(|property| property.value);
        let names = take("config.providers").unwrap_or_default();
        let declared = names.split(',').map(str::trim).filter_map(|name| {
            let class = take(&format!("config.providers.{name}.class"))?;
            Some((name.to_owned(), class.trim().rsplit('.').next()?.to_owned()))
        });
        Self(declared.collect())
    }

    /// The value with its placeholders replaced. What only looks like one stays, as in Kafka.
    pub fn resolve(&self, value: &str, files: &mut ConfigFiles) -> Result<String, String> {
        let mut resolved = String::new();
        let mut rest = value;
        while let Some((before, after)) = rest.split_once("${")
            && let Some((inside, later)) = after.split_once('}')
        {
            resolved.push_str(before);
            match self.look_up(inside, files)? {
                Some(found) => resolved.push_str(&found),
                None => resolved.extend(["${", inside, "}"]),
            }
            rest = later;
        }
        Ok(resolved + rest)
    }

    fn look_up(&self, placeholder: &str, files: &mut ConfigFiles) -> Result<Option<String>, String> {
        let Some((name, rest)) = placeholder.split_once(':') else {
            return Ok(None);
        };
        let Some(class) = self.0.get(name) else {
            // Kafka would send the placeholder itself as the password.
            return match USUAL.iter().find(|(usual, _)| *usual == name) {
                Some((_, class)) => Err(format!(
                    "has a placeholder of the provider {name}, which is not declared; add config.providers={name} \
                     and config.providers.{name}.class={PACKAGE}.{class}"
                )),
                None => Ok(None),
            };
        };
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        let mut read = |file: &Path| {
            files
                .read(file)
                .map_err(|problem| format!("has a placeholder that fails: {problem}"))
        };
        let found = match class.as_str() {
            ENVIRONMENT => std::env::var(key)
                .map_err(|_| format!("needs the environment variable {key}, which is not set"))?,
            FILE => {
                let found = properties(&read(Path::new(path))?)
                    .into_iter()
                    .rfind(|property| property.key == key);
                found
                    .ok_or_else(|| format!("needs the key {key}, which {path} does not have"))?
                    .value
            }
            DIRECTORY => without_blank_lines(&decode(&read(&Path::new(path).join(key))?)).to_owned(),
            _ => {
                return Err(format!(
                    "has a placeholder of the provider {class}, which is not supported; use {ENVIRONMENT}, {FILE} \
                     or {DIRECTORY}"
                ));
            }
        };
        Ok(Some(found))
    }
}
