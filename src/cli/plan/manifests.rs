//! Reads the manifests that a plan is asked for.
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use tidemark_core::contract::DesiredTopic;
use tidemark_core::telemetry::text;
use tidemark_operator::preview;
use tidemark_operator::resource::contents::{self, ManifestEntry, Meaning, ReadOptions, TopicKind};
use tidemark_operator::resource::desired;
use tidemark_operator::resource::manifest::ValidationError;
use tidemark_operator::resource::skipped::{Mentions, Skipped};
use tidemark_operator::resource::target::Target;
use tidemark_operator::resource::topic::Topic;
use tidemark_operator::source::directory::scan::Key;
use tidemark_operator::source::directory::{file_contents, scan};

use self::kustomize::{Inclusion, Kustomizations};

mod kustomize;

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

/// Which resources can be planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kinds {
    /// Topics, which are the engine's unless they name a cluster.
    Topic,
    /// Topics and KafkaTopics of Strimzi, all on a Kafka cluster.
    TopicAndKafkaTopic,
}

/// Kind, namespace and name. A KafkaTopic that gives way to a Topic of its name is deleted all the same.
pub type ResourceId = (TopicKind, Key);

/// A valid Topic or KafkaTopic.
#[derive(Debug, Clone)]
pub struct ValidManifest {
    pub declared: Declared,
    /// Why Strimzi does not apply it, as a clause.
    pub not_applied: Option<String>,
    /// The fingerprints of its document, and of every other that declares it too.
    pub fingerprints: Vec<u64>,
}

/// A document or a file that cannot be planned.
#[derive(Debug)]
pub struct InvalidManifest {
    pub file: String,
    pub errors: Vec<ValidationError>,
    /// Equal in a base that has the same; `None` where that does not make it harmless.
    pub fingerprint: Option<u64>,
    /// Whether it is unknown which Topics it declares.
    pub hides: bool,
}

/// A document or a file that is not checked.
#[derive(Debug)]
pub struct SkippedManifest {
    /// File and line.
    pub place: String,
    pub subject: String,
    pub reason: String,
    pub fingerprint: u64,
}

/// What the manifests declare.
#[derive(Debug, Default)]
pub struct Read {
    pub valid: BTreeMap<ResourceId, ValidManifest>,
    /// Every resource that is named, valid or not.
    pub named: BTreeSet<ResourceId>,
    pub invalid: Vec<InvalidManifest>,
    pub skipped: Vec<SkippedManifest>,
    /// Kustomizations and charts by which something else is applied than what the files say.
    pub unrendered: Vec<ManifestError>,
    /// Paths that are not there, and files without a Topic.
    pub missing: Vec<String>,
    /// The folders of the Helm charts so far, and whether a template has a topic.
    charts: BTreeMap<PathBuf, bool>,
}

/// Reads files, directories with their folders, and `-` for standard input.
///
/// # Errors
/// A directory cannot be listed; a path that does not exist is only noted.
pub fn read(paths: &[PathBuf], kinds: Kinds, namespace: &str) -> anyhow::Result<Read> {
    let target = match kinds {
        Kinds::Topic => Target::Engine,
        Kinds::TopicAndKafkaTopic => Target::Kafka,
    };
    let (mut read, mut files) = (Read::default(), Vec::new());
    for path in paths {
        let is_missing = |error: io::Error| error.kind() == io::ErrorKind::NotFound;
        if path.as_os_str() != STANDARD_INPUT && std::fs::symlink_metadata(path).is_err_and(is_missing) {
            read.missing
                .push(format!("{}: No such file or directory", shown(path)));
            continue;
        }
        let before = (files.len(), read.findings());
        read.add_files(path, ReadOptions { namespace, target }, &mut files)?;
        let mut entries = files.iter().skip(before.0).flat_map(|(_, entries)| entries);
        let counts = |entry: &ManifestEntry| match &entry.meaning {
            Meaning::Topic(_) | Meaning::KafkaTopic(_) | Meaning::Invalid(_) => true,
            Meaning::Kustomization(kustomization) => kustomization.transformation.is_some(),
            Meaning::Skipped(_) | Meaning::Unrelated => false,
        };
        if !entries.any(counts) && read.findings() == before.1 {
            read.missing.push(format!(
                "there is no Topic in {}: a manifest is a .yaml, .yml or .json file with `kind: Topic`",
                shown(path)
            ));
        }
    }
    let kustomizations = Kustomizations::of(&files, &mut read);
    for (path, entries) in files {
        let (file, inclusion) = (shown(&path), kustomizations.inclusion(&path));
        entries
            .into_iter()
            .for_each(|entry| read.take(&file, entry, inclusion));
    }
    read.note_charts();
    Ok(read)
}

/// A path as text that does nothing to a terminal or a log.
pub fn shown(path: &Path) -> String {
    text::escaped(&path.to_string_lossy())
}

/// The text of a file that is named on the command line: it may be a pipe (`-f <(helm template .)`), but not
/// without end.
fn named_text(file: &Path) -> io::Result<String> {
    if file.as_os_str() == STANDARD_INPUT {
        return scan::text(io::stdin().lock());
    }
    scan::text(std::fs::File::open(file)?)
}

impl Read {
    fn findings(&self) -> (usize, usize) {
        (
            self.invalid.len(),
            self.charts.values().filter(|has_topics| **has_topics).count(),
        )
    }

    /// Adds the files at `path` with their entries.
    fn add_files(
        &mut self,
        path: &Path,
        options: ReadOptions<'_>,
        files: &mut Vec<(PathBuf, Vec<ManifestEntry>)>,
    ) -> anyhow::Result<()> {
        if !path.is_dir() {
            files.extend(self.file(path, named_text(path), options));
            return Ok(());
        }
        let listing = scan::list(path).with_context(|| format!("list {}", shown(path)))?;
        if let Some((folder, why)) = listing.unreadable.first_key_value() {
            bail!("{}: {why}", shown(&path.join(folder)));
        }
        for path in listing.files.values() {
            files.extend(
                scan::read(path)
                    .transpose()
                    .and_then(|text| self.file(path, text, options)),
            );
        }
        let others = listing.others().values();
        files.extend(others.filter_map(|path| Some((path.clone(), vec![file_contents::unread(path)?]))));
        Ok(())
    }

    fn file(
        &mut self,
        path: &Path,
        text: io::Result<String>,
        options: ReadOptions<'_>,
    ) -> Option<(PathBuf, Vec<ManifestEntry>)> {
        let text = text.map_err(|error| {
            self.invalid.push(InvalidManifest {
                file: shown(path),
                errors: vec![ValidationError::of_file(error.to_string())],
                fingerprint: None,
                hides: true,
            });
        });
        let text = text.ok()?;
        let entries = file_contents::entries(path, &text, options);
        let Some(chart) = file_contents::chart_of_template(path, &text) else {
            return Some((path.to_owned(), entries));
        };
        let has_topic = |entry: &ManifestEntry| matches!(&entry.meaning, Meaning::Skipped(skipped) if skipped.mentions == Mentions::Any);
        *self.charts.entry(chart.to_owned()).or_default() |= entries.iter().any(has_topic);
        None
    }

    fn note_charts(&mut self) {
        for (chart, has_topics) in std::mem::take(&mut self.charts) {
            if has_topics {
                let message = format!(
                    "is a Helm chart with topics in its templates; plan what it renders: \
                     helm template {} | tidemark plan -f -",
                    text::shell_word(&chart.to_string_lossy())
                );
                self.unrendered
                    .push(ManifestError::new(&shown(&chart), 0, message));
                continue;
            }
            self.skipped.push(SkippedManifest {
                place: shown(&chart),
                subject: "the Helm chart".to_owned(),
                reason: "it has templates, which are not rendered here; none names the kind of a topic"
                    .to_owned(),
                fingerprint: 0,
            });
        }
    }

    fn take(&mut self, file: &str, entry: ManifestEntry, inclusion: Inclusion<'_>) {
        let ManifestEntry {
            line,
            fingerprint,
            setting_lines,
            meaning,
        } = entry;
        let place = || {
            if line == 0 {
                file.to_owned()
            } else {
                format!("{file}:{line}")
            }
        };
        let left_out = |kind: TopicKind, name: &str| SkippedManifest {
            place: place(),
            subject: format!("{kind:?} {name}"),
            reason: "it is not among the resources of the kustomization above it".to_owned(),
            fingerprint,
        };
        let (kind, mut topic, desired, not_applied) = match meaning {
            Meaning::Topic(topic) => (TopicKind::Topic, *topic, None, None),
            Meaning::KafkaTopic(strimzi) => {
                let not_applied = strimzi.handling.why_not_applied();
                (
                    TopicKind::KafkaTopic,
                    strimzi.topic,
                    Some(strimzi.desired),
                    not_applied,
                )
            }
            Meaning::Invalid(invalid) => {
                // Also an invalid one is deleted when it leaves the resources.
                if let (Inclusion::LeftOut, Some(kind), Some((_, name))) =
                    (inclusion, invalid.kind, &invalid.key)
                {
                    return self.skipped.push(left_out(kind, name));
                }
                let hides = invalid.key.is_none();
                let key = invalid
                    .key
                    .map(|(own, name)| (inclusion.namespace().map_or(own, str::to_owned), name));
                self.named.extend(invalid.kind.zip(key));
                let (file, errors, fingerprint) = (file.to_owned(), invalid.errors, Some(fingerprint));
                return self.invalid.push(InvalidManifest {
                    file,
                    errors,
                    fingerprint,
                    hides,
                });
            }
            Meaning::Skipped(Skipped { subject, reason, .. }) => {
                return self.skipped.push(SkippedManifest {
                    place: place(),
                    subject,
                    reason,
                    fingerprint,
                });
            }
            Meaning::Kustomization(_) | Meaning::Unrelated => return,
        };
        if inclusion == Inclusion::LeftOut {
            return self.skipped.push(left_out(kind, &contents::key(&topic).1));
        }
        if let Some(namespace) = inclusion.namespace() {
            topic.metadata.namespace = Some(namespace.to_owned());
        }
        let (id, owner) = ((kind, contents::key(&topic)), preview::owner(&topic));
        self.named.insert(id.clone());
        if let Some(first) = self.valid.get_mut(&id) {
            first.fingerprints.push(fingerprint);
            let message = format!(
                "{}/{} is declared in {} too",
                owner.namespace, owner.name, first.declared.file
            );
            let both = first
                .fingerprints
                .first()
                .map(|first| first.rotate_left(1) ^ fingerprint);
            return self.error(ManifestError::new(file, line, message), both);
        }
        let desired = match desired {
            Some(desired) => Ok(DesiredTopic {
                owner: Some(owner),
                ..desired
            }),
            None => desired::desired(&topic, owner),
        };
        match desired {
            Ok(desired) => {
                let (file, removes_others) = (file.to_owned(), kind == TopicKind::KafkaTopic);
                let declared = Declared {
                    topic,
                    desired,
                    file,
                    line,
                    setting_lines,
                    removes_others,
                };
                let fingerprints = vec![fingerprint];
                self.valid.insert(
                    id,
                    ValidManifest {
                        declared,
                        not_applied,
                        fingerprints,
                    },
                );
            }
            Err(violations) => {
                for violation in violations {
                    self.error(
                        ManifestError::new(file, line, violation.to_string()),
                        Some(fingerprint),
                    );
                }
            }
        }
    }

    fn error(&mut self, ManifestError { file, error }: ManifestError, fingerprint: Option<u64>) {
        self.invalid.push(InvalidManifest {
            file,
            errors: vec![error],
            fingerprint,
            hides: false,
        });
    }
}
