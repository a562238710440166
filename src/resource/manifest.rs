//! Topics in files: several documents a file, every validation error with its line.
//!
//! The API server's part of the checks (unknown fields, types, ranges) is done here for manifests that never
//! see one, by the same schema. An error in one document never hides the others.
pub(crate) mod check;
pub mod contents;
pub mod document;
pub mod kustomization;
pub(crate) mod object;
pub mod skipped;

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use self::contents::{ManifestEntry, Meaning, ReadOptions, TopicKind};
use super::target::Target;
use super::topic::Topic;

/// A validation error in a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidationError {
    /// Line, counted from 1; 0 where there is none.
    pub line: usize,
    pub field: String,
    /// The value as written, where it is about one.
    pub value: String,
    /// Why it is invalid, with the bound.
    pub message: String,
    /// `namespace/name` of the Topic, where it has one.
    pub topic: Option<String>,
}

impl ValidationError {
    pub fn of_file(message: impl Into<String>) -> Self {
        Self::at(0, message)
    }

    pub fn at(line: usize, message: impl Into<String>) -> Self {
        Self {
            line,
            field: String::new(),
            value: String::new(),
            message: message.into(),
            topic: None,
        }
    }

    /// What the error means for its manifest.
    pub fn manifest_state(&self) -> ManifestState {
        if self.line == 0 && self.field.is_empty() && self.topic.is_some() {
            ManifestState::Missing
        } else if self.field == "metadata.name" {
            ManifestState::NotApplied
        } else {
            ManifestState::Invalid
        }
    }
}

/// What has become of a manifest for which an error is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ManifestState {
    /// Its file no longer has it.
    Missing,
    /// The manifest cannot have its name. It may be valid, and wait for another file to give the name up.
    NotApplied,
    Invalid,
}

impl fmt::Display for ValidationError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(formatter, "line {}: ", self.line)?;
        }
        if !self.field.is_empty() {
            write!(formatter, "{}: ", self.field)?;
        }
        if !self.value.is_empty() {
            write!(formatter, "{}: ", self.value)?;
        }
        formatter.write_str(&self.message)
    }
}

/// `namespace/name` of a Topic.
pub type Key = (String, String);

/// A Topic with its line.
#[derive(Debug, Clone, PartialEq)]
pub struct LocatedTopic {
    /// The Topic, with its namespace filled in.
    pub topic: Topic,
    pub line: usize,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Manifests {
    pub topics: Vec<LocatedTopic>,
    /// Validation errors of the others.
    pub errors: Vec<ValidationError>,
    /// Every Topic that is declared, valid or not.
    pub named: BTreeSet<Key>,
    /// Whether an error hides which Topics are declared.
    pub hidden: bool,
    pub resources: usize,
}

/// The largest manifest file that is read, bytes.
pub const MOST_BYTES: u64 = 4 << 20;
/// The most errors of one file.
const MAX_ERRORS: usize = 200;

/// Reads the Topics of a file, those in a `List` (as `kubectl get -o yaml` prints one) too. Resources of
/// other kinds pass by; Topics without a namespace get `namespace`.
pub fn read(text: &str, namespace: &str) -> Manifests {
    let options = ReadOptions {
        namespace,
        target: Target::Engine,
    };
    Manifests::from_entries(&contents::read(text, options), TopicKind::Topic)
}

impl Manifests {
    /// The resources of one kind among the entries of a file. Errors that may be of any kind count for Topics.
    pub fn from_entries(entries: &[ManifestEntry], kind: TopicKind) -> Self {
        let mut manifests = Self::default();
        for entry in entries {
            let topic = match &entry.meaning {
                Meaning::Topic(topic) if kind == TopicKind::Topic => Some(&**topic),
                Meaning::KafkaTopic(strimzi) if kind == TopicKind::KafkaTopic => Some(&strimzi.topic),
                Meaning::Invalid(invalid) if invalid.kind.unwrap_or(TopicKind::Topic) == kind => {
                    manifests.hidden |= invalid.key.is_none();
                    manifests.named.extend(invalid.key.clone());
                    invalid.errors.iter().for_each(|error| manifests.error(error));
                    None
                }
                _ => None,
            };
            if let Some(topic) = topic {
                manifests.named.insert(contents::key(topic));
                let (topic, line) = (topic.clone(), entry.line);
                manifests.topics.push(LocatedTopic { topic, line });
            }
            let is_resource = !matches!(&entry.meaning, Meaning::Invalid(invalid) if invalid.kind.is_none());
            manifests.resources += usize::from(is_resource);
        }
        manifests
    }

    fn error(&mut self, error: &ValidationError) {
        match self.errors.len() {
            MAX_ERRORS => self.errors.push(ValidationError::of_file(
                "has more validation errors than are listed here",
            )),
            count if count < MAX_ERRORS => self.errors.push(error.clone()),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
