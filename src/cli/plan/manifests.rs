//! Reads the manifests that a plan is asked for.
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use tidemark_core::contract::DesiredTopic;
use tidemark_core::keys;
use tidemark_operator::preview;
use tidemark_operator::resource::manifest::{Manifests, ValidationError};
use tidemark_operator::resource::topic::Topic;
use tidemark_operator::resource::{desired, manifest, strimzi};
use tidemark_operator::source::directory::scan;
use tidemark_operator::source::directory::scan::Key;

/// The name that stands for standard input.
const STANDARD_INPUT: &str = "-";

/// A Topic in a manifest.
#[derive(Debug, Clone)]
pub struct Declared {
    /// The resource.
    pub topic: Topic,
    /// What it asks for.
    pub desired: DesiredTopic,
    /// The manifest.
    pub file: String,
    /// First line of its document.
    pub line: usize,
    /// Lines of its settings, by key.
    pub setting_lines: BTreeMap<String, usize>,
    /// Whether what applies it removes every setting that it does not name, as Strimzi's operator does.
    pub removes_others: bool,
}

/// Why a manifest, or a Topic in it, has no verdict.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{file}: {error}")]
pub struct ManifestError {
    pub file: String,
    pub error: ValidationError,
}

impl ManifestError {
    pub fn new(file: &str, line: usize, message: String) -> Self {
        Self {
            file: file.to_owned(),
            error: ValidationError {
                line,
                ..ValidationError::of_file(message)
            },
        }
    }
}

/// Which resources are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kinds {
    /// Topics.
    Topic,
    /// Topics, and KafkaTopics of Strimzi.
    TopicAndKafkaTopic,
}

/// What the manifests declare.
#[derive(Debug, Default)]
pub struct Read {
    /// Valid Topics, by namespace and name.
    pub topics: BTreeMap<Key, Declared>,
    /// Every Topic that is named, valid or not.
    pub named: Vec<Key>,
    /// Validation errors, each with file and line.
    pub errors: Vec<ManifestError>,
    /// Whether an error hides which Topics are declared.
    pub hidden: bool,
    /// Paths that are not there, and files without a Topic.
    pub missing: Vec<String>,
}

/// Reads files, directories with their folders, and `-` for standard input.
///
/// # Errors
/// A directory cannot be listed; a path that does not exist is only noted.
pub fn read(paths: &[PathBuf], kinds: Kinds, namespace: &str) -> anyhow::Result<Read> {
    let mut read = Read::default();
    for path in paths {
        let shown = path.display();
        let before = (read.named.len(), read.errors.len());
        let is_missing = |error: io::Error| error.kind() == io::ErrorKind::NotFound;
        if path.as_os_str() != STANDARD_INPUT && std::fs::symlink_metadata(path).is_err_and(is_missing) {
            read.missing.push(format!("{shown}: No such file or directory"));
            continue;
        }
        for file in files(path)? {
            let shown = file.display().to_string();
            let text = match text(&file) {
                Ok(text) => text,
                Err(error) => {
                    read.error(&shown, 0, error.to_string());
                    read.hidden = true;
                    continue;
                }
            };
            read.take((&shown, &text), manifest::read(&text, namespace), false);
            if kinds == Kinds::TopicAndKafkaTopic {
                read.take((&shown, &text), strimzi::read(&text, namespace), true);
            }
        }
        if before == (read.named.len(), read.errors.len()) {
            read.missing.push(format!(
                "there is no Topic in {shown}: a manifest is a .yaml, .yml or .json file with `kind: Topic`"
            ));
        }
    }
    Ok(read)
}

fn files(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let listing = scan::list(path).with_context(|| format!("list {}", path.display()))?;
    if let Some((folder, why)) = listing.unreadable.first_key_value() {
        bail!("{}: {why}", path.join(folder).display());
    }
    Ok(listing.files.into_values().collect())
}

/// The text of a file that is named on the command line: it may be a pipe (`-f <(helm template .)`), but not
/// without end.
fn text(file: &Path) -> io::Result<String> {
    if file.as_os_str() == STANDARD_INPUT {
        return scan::text(io::stdin().lock());
    }
    scan::text(std::fs::File::open(file)?)
}

impl Read {
    /// Reports the Topics that are removed and were invalid in `base`: what their deletion does is unknown.
    pub fn check_removed(&mut self, base: &Self) {
        // So is which Topics an unreadable file had.
        self.errors
            .extend(base.errors.iter().filter(|_| base.hidden).cloned());
        for key in base.named.iter().filter(|key| !base.topics.contains_key(*key)) {
            if !self.named.contains(key) {
                let message = format!(
                    "{}/{} is removed, and its deletion cannot be planned because it was invalid; correct it first",
                    key.0, key.1
                );
                self.error("--base", 0, message);
            }
        }
    }

    fn error(&mut self, file: &str, line: usize, message: String) {
        self.errors.push(ManifestError::new(file, line, message));
    }

    fn take(&mut self, (file, text): (&str, &str), manifests: Manifests, removes_others: bool) {
        let errors = manifests.errors.into_iter();
        self.errors.extend(errors.map(|error| ManifestError {
            file: file.to_owned(),
            error,
        }));
        self.hidden |= manifests.hidden;
        self.named.extend(manifests.named);
        for located in manifests.topics {
            let (topic, line) = (located.topic, located.line);
            let namespace = topic.metadata.namespace.clone().unwrap_or_default();
            let name = topic.metadata.name.clone().unwrap_or_default();
            let key = (namespace, name);
            if let Some(first) = self.topics.get(&key) {
                let message = format!("{}/{} is declared in {} too", key.0, key.1, first.file);
                self.error(file, line, message);
                continue;
            }
            match desired::desired(&topic, preview::owner(&topic)) {
                Ok(desired) => {
                    let declared = Declared {
                        setting_lines: setting_lines(text, line, &desired),
                        topic,
                        desired,
                        file: file.to_owned(),
                        line,
                        removes_others,
                    };
                    self.topics.insert(key, declared);
                }
                Err(violations) => {
                    for violation in violations {
                        self.error(file, line, violation.to_string());
                    }
                }
            }
        }
    }
}

/// The first line of the document from `line` on that names each setting.
fn setting_lines(text: &str, line: usize, desired: &DesiredTopic) -> BTreeMap<String, usize> {
    let rest = || (line..).zip(text.lines().skip(line.saturating_sub(1)));
    let document = || rest().take_while(move |(number, text)| *number == line || !text.starts_with("---"));
    let names = |text: &str, key: &str| {
        let name = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '-';
        text.split(|c| !name(c)).any(|word| word == key)
    };
    let own = desired
        .partition_config
        .iter()
        .flat_map(|entry| entry.config.keys());
    let keys = desired
        .config
        .keys()
        .chain(own)
        .filter(|key| keys::find(key).is_ok());
    keys.filter_map(|key| {
        let (number, _) = document().find(|(_, text)| names(text, key))?;
        Some((key.clone(), number))
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_found_in_their_own_document() {
        let text = "kind: A\n---\napiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec:\n  config:\n    \
                    segment.ms: 1h\n    \"retention.ms\": 5d\n---\nretention.bytes: 1\n";
        let mut read = Read::default();
        read.take(("t.yaml", text), manifest::read(text, "default"), false);
        let declared = &read.topics[&("default".to_owned(), "t".to_owned())];
        let lines: Vec<(&str, usize)> = declared
            .setting_lines
            .iter()
            .map(|(key, line)| (key.as_str(), *line))
            .collect();
        assert_eq!(lines, [("retention.ms", 9), ("segment.ms", 8)]);
        assert_eq!(
            (
                declared.desired.owner.as_ref().unwrap().name.as_str(),
                read.errors.len()
            ),
            ("t", 0)
        );
    }
}
