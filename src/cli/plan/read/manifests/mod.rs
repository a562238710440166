//! What the files of one side of a change declare, as they are deployed.
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use tidemark_core::contract::DesiredTopic;
use tidemark_core::text;
use tidemark_operator::preview;
use tidemark_operator::source::directory::scan::Key;
use tidemark_resource::desired;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::manifest::contents::{self, ManifestEntry, Meaning, ReadOptions, TopicKind};
use tidemark_resource::manifest::skipped::{Skipped, SkippedKind, Subject};
use tidemark_resource::target::Target;

use self::files::{FileRole, PlanSource, SourceFile};
use self::kustomize::{Kustomizations, Rendering};
use self::unchecked::SkippedManifest;
use self::unjudged::Unjudged;
use super::containers::Container;
use super::defaults::StrimziKafka;
use super::kafka_clusters::WrittenCluster;
use super::limits::WrittenLimits;
use super::mentions::keys::names_other_service;
use crate::output::shown_path;
use crate::plan::declared::{Declared, ManifestError, Origin};

pub(crate) mod files;
mod kustomize;
mod overlay;
mod sandbox;
pub(crate) mod unchecked;
mod unjudged;

pub(crate) use self::overlay::LoadRestrictor;

/// Ends the advice to pipe manifests in: without a base, no deletion shows.
const WITH_BASE: &str =
    "--base FILE, with what the base renders in FILE; in CI, `render` or PLAN_RENDER does both";

/// Which resources can be planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kinds {
    /// Topics, which are the engine's unless they name a cluster.
    Topic,
    /// Topics and KafkaTopics of Strimzi, all on a Kafka cluster.
    TopicAndKafkaTopic,
}

impl Kinds {
    /// `namespace` is that of manifests that name none.
    pub fn options(self, namespace: &str) -> ReadOptions<'_> {
        let target = match self {
            Self::Topic => Target::Engine,
            Self::TopicAndKafkaTopic => Target::Kafka,
        };
        ReadOptions { namespace, target }
    }
}

/// What is applied together. The same on both sides of a change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeploymentId {
    /// The files outside kustomizations.
    Files,
    /// A kustomization, by the number of the path that was named and its folder in there.
    Overlay(usize, PathBuf),
}

/// A resource in its deployment. A KafkaTopic that gives way to a Topic of its name is deleted all the same.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceId {
    pub deployment: DeploymentId,
    pub kind: TopicKind,
    pub key: Key,
}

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
    /// Whether it is a kustomization that is not rendered.
    pub is_overlay: bool,
}

/// Well-formed YAML that is no manifest.
#[derive(Debug)]
pub struct ForeignFile {
    pub path: PathBuf,
    pub fingerprint: u64,
    /// Whether it was named, and not found in a directory.
    pub is_named: bool,
}

/// The output of `terraform show -json`, or something like it.
#[derive(Debug)]
pub struct TerraformFile {
    pub file: String,
    pub source: PlanSource,
    /// The number of the path on the command line that has it.
    pub input: usize,
    /// Whether it is that path itself.
    pub is_named: bool,
}

/// What the manifests declare.
#[derive(Debug, Default)]
pub struct Read {
    pub valid: BTreeMap<ResourceId, ValidManifest>,
    /// Every resource that is named, valid or not.
    pub named: BTreeSet<ResourceId>,
    pub invalid: Vec<InvalidManifest>,
    pub skipped: Vec<SkippedManifest>,
    /// What may contain topics, with what deploys it.
    pub containers: Vec<(DeploymentId, Container)>,
    /// The Kafkas of Strimzi, with what deploys them.
    pub kafkas: Vec<(DeploymentId, StrimziKafka)>,
    /// The KafkaClusters, with what deploys them.
    pub clusters: Vec<(DeploymentId, WrittenCluster)>,
    /// The limits in what is not checked, with what deploys them.
    pub limits: Vec<(DeploymentId, WrittenLimits)>,
    /// The namespace of manifests that name none.
    pub namespace: String,
    pub foreign: Vec<ForeignFile>,
    pub terraform: Vec<TerraformFile>,
    /// Charts by which something else is applied than what the files say.
    pub unrendered: Vec<ManifestError>,
    /// Every kustomization, also those that are only a part of another.
    pub kustomizations: BTreeSet<DeploymentId>,
    /// The kustomizations that are deployed, and the plain files if they declare a topic.
    pub deployments: BTreeSet<DeploymentId>,
    /// Paths that are not there.
    pub absent: Vec<PathBuf>,
    /// Paths without a Topic.
    pub empty: Vec<PathBuf>,
}

/// Where an entry is written, and what deploys it.
#[derive(Clone, Copy)]
struct EntryPlace<'a> {
    file: &'a str,
    deployment: &'a DeploymentId,
    overlay: Option<&'a str>,
}

/// Reads files, directories with their folders, and `-` for standard input.
///
/// # Errors
/// A directory cannot be listed; a path that does not exist is only noted.
pub fn read(paths: &[PathBuf], options: ReadOptions<'_>, restrictor: LoadRestrictor) -> anyhow::Result<Read> {
    let mut read = Read {
        namespace: options.namespace.to_owned(),
        ..Read::default()
    };
    let mut files = Vec::new();
    let mut without_topics = BTreeSet::new();
    for (input, path) in paths.iter().enumerate() {
        if files::is_absent(path) {
            read.absent.push(path.clone());
            continue;
        }
        let found = files::read(input, path, options)?;
        if !found.iter().any(SourceFile::is_about_topics) {
            without_topics.insert(input);
        }
        files.extend(found);
    }
    let kustomizations = Kustomizations::find(&files, paths, restrictor);
    read.kustomizations.clone_from(&kustomizations.all);
    for rendering in kustomizations.render(&files, options) {
        if rendering.is_about_topics() {
            without_topics.remove(&rendering.input);
        }
        read.take_rendering(rendering);
    }
    read.empty = without_topics.iter().map(|input| paths[*input].clone()).collect();
    read.note_charts(&files);
    for file in files {
        match kustomizations.inclusion(&file.path) {
            kustomize::Inclusion::Used => {}
            kustomize::Inclusion::LeftOut => read.take_left_out(file),
            kustomize::Inclusion::Outside => read.take_file(file),
        }
    }
    Ok(read)
}

/// The Topic or KafkaTopic that a text holds, which is a part of `file`.
///
/// # Errors
/// The first error in it.
pub fn read_one(file: &str, text: &str, options: ReadOptions<'_>) -> Result<ValidManifest, ValidationError> {
    let mut read = Read::default();
    let place = EntryPlace {
        file,
        deployment: &DeploymentId::Files,
        overlay: None,
    };
    let entries = contents::read(text, options);
    entries.into_iter().for_each(|entry| read.take(place, entry));
    read.valid.into_values().next().ok_or_else(|| {
        let mut errors = read.invalid.into_iter().flat_map(|invalid| invalid.errors);
        errors
            .next()
            .unwrap_or_else(|| ValidationError::of_file("declares no topic"))
    })
}

impl Read {
    fn take_unjudged(&mut self, deployment: &DeploymentId, unjudged: Unjudged) {
        fn deployed<T>(by: &DeploymentId, all: Vec<T>) -> impl Iterator<Item = (DeploymentId, T)> {
            all.into_iter().map(|one| (by.clone(), one))
        }
        self.skipped.extend(unjudged.skipped);
        self.kafkas.extend(deployed(deployment, unjudged.kafkas));
        self.clusters.extend(deployed(deployment, unjudged.clusters));
        self.limits.extend(deployed(deployment, unjudged.limits));
        self.containers.extend(deployed(deployment, unjudged.containers));
    }

    fn take_rendering(&mut self, rendering: Rendering) {
        self.deployments.insert(rendering.deployment.clone());
        self.take_unjudged(&rendering.deployment, rendering.unjudged);
        match rendering.entries {
            Ok(entries) => {
                for (file, entry) in entries {
                    let place = EntryPlace {
                        file: &file,
                        deployment: &rendering.deployment,
                        overlay: Some(&rendering.folder),
                    };
                    self.take(place, entry);
                }
            }
            Err(failure) => self.invalid.push(InvalidManifest {
                file: failure.error.file,
                errors: vec![failure.error.error],
                fingerprint: failure.fingerprint,
                hides: true,
                is_overlay: true,
            }),
        }
    }

    fn take_file(&mut self, source: SourceFile) {
        let file = shown_path(&source.path);
        self.take_unjudged(&DeploymentId::Files, source.unjudged);
        match source.role {
            FileRole::Manifests(entries) => {
                let place = EntryPlace {
                    file: &file,
                    deployment: &DeploymentId::Files,
                    overlay: None,
                };
                entries.into_iter().for_each(|entry| self.take(place, entry));
            }
            FileRole::Unreadable(why) => self.invalid.push(InvalidManifest {
                file,
                errors: vec![ValidationError::of_file(why)],
                fingerprint: None,
                hides: true,
                is_overlay: false,
            }),
            FileRole::Foreign { fingerprint } => self.foreign.push(ForeignFile {
                path: source.path,
                fingerprint,
                is_named: source.is_named,
            }),
            FileRole::Terraform(plan) => self.terraform.push(TerraformFile {
                file,
                source: plan,
                input: source.input,
                is_named: source.is_named,
            }),
            FileRole::Kustomization | FileRole::Template { .. } => {}
        }
    }

    /// A file below a kustomization that none leads to. Even an invalid Topic is deleted when it leaves the
    /// resources.
    fn take_left_out(&mut self, mut source: SourceFile) {
        let file = shown_path(&source.path);
        source.unjudged.containers.clear();
        source.unjudged.kafkas.clear();
        source.unjudged.clusters.clear();
        if let FileRole::Manifests(entries) = &mut source.role {
            for entry in std::mem::take(entries) {
                let subject = match (files::declared_name(&entry), &entry.meaning) {
                    (Some((kind, name)), _) => Subject::Named(format!("{kind:?} {name}")),
                    (None, Meaning::Invalid(_)) => unchecked::THE_DOCUMENT,
                    (None, _) => {
                        entries.push(entry);
                        continue;
                    }
                };
                let reason = "it is not among the resources of the kustomization above it";
                let skipped = SkippedManifest::new(&file, entry.line, subject, reason, entry.fingerprint);
                self.skipped.push(skipped);
            }
        }
        self.take_file(source);
    }

    fn note_charts(&mut self, files: &[SourceFile]) {
        let mut charts: BTreeMap<&Path, bool> = BTreeMap::new();
        for file in files {
            if let FileRole::Template { chart, has_topic } = &file.role {
                *charts.entry(chart.as_path()).or_default() |= *has_topic;
            }
        }
        for (chart, has_topics) in charts {
            let shown = shown_path(chart);
            if has_topics {
                let message = format!(
                    "is a Helm chart with topics in its templates; plan what it renders: \
                     helm template {} | tidemark plan -f - {WITH_BASE}",
                    text::shell_word(&chart.to_string_lossy())
                );
                self.unrendered.push(ManifestError::new(&shown, 0, message));
            } else {
                let reason = "it has templates, which are not rendered here; none names the kind of a topic";
                self.skipped.push(SkippedManifest::new(
                    &shown,
                    0,
                    Subject::The("Helm chart"),
                    reason,
                    0,
                ));
            }
        }
    }

    fn take(&mut self, place: EntryPlace<'_>, entry: ManifestEntry) {
        let ManifestEntry {
            line,
            fingerprint,
            setting_lines,
            meaning,
        } = entry;
        let file = place.file;
        let (kind, topic, strimzi) = match meaning {
            Meaning::Topic(topic) => (TopicKind::Topic, *topic, None),
            Meaning::KafkaTopic(strimzi) => (TopicKind::KafkaTopic, strimzi.topic.clone(), Some(strimzi)),
            Meaning::Invalid(invalid) => {
                let hides = invalid.key.is_none();
                if let Some((kind, key)) = invalid.kind.zip(invalid.key) {
                    self.name(place, kind, key);
                }
                return self.invalid.push(InvalidManifest {
                    file: file.to_owned(),
                    errors: invalid.errors,
                    fingerprint: Some(fingerprint),
                    hides,
                    is_overlay: false,
                });
            }
            Meaning::Skipped(Skipped {
                kind: SkippedKind::OtherTopic { group },
                ..
            }) if names_other_service(&group) => return,
            Meaning::Skipped(skipped) => {
                return self.skipped.push(SkippedManifest {
                    is_about_defaults: skipped.kind == SkippedKind::BrokerDefaults,
                    ..SkippedManifest::new(file, line, skipped.subject, &skipped.reason, fingerprint)
                });
            }
            Meaning::KafkaCluster(_) | Meaning::Kustomization(_) | Meaning::Unrelated => return,
        };
        let id = self.name(place, kind, contents::key(&topic));
        let owner = preview::owner(&topic);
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
        let (origin, desired) = match &strimzi {
            Some(strimzi) => {
                let desired = DesiredTopic {
                    owner: Some(owner),
                    ..strimzi.desired.clone()
                };
                (Origin::KafkaTopic, Ok(desired))
            }
            None => (Origin::Topic, desired::desired(&topic, owner)),
        };
        match desired {
            Ok(desired) => {
                let declared = Declared {
                    line,
                    setting_lines,
                    overlay: place.overlay.map(str::to_owned),
                    replicas: strimzi.as_ref().and_then(|strimzi| strimzi.replicas),
                    ..Declared::new(topic, desired, origin, file)
                };
                let valid = ValidManifest {
                    declared,
                    not_applied: strimzi.and_then(|strimzi| strimzi.handling.why_not_applied()),
                    fingerprints: vec![fingerprint],
                };
                self.valid.insert(id, valid);
            }
            Err(violations) => {
                for violation in violations {
                    let error = ManifestError::new(file, line, violation.to_string());
                    self.error(error, Some(fingerprint));
                }
            }
        }
    }

    fn name(&mut self, place: EntryPlace<'_>, kind: TopicKind, key: Key) -> ResourceId {
        let id = ResourceId {
            deployment: place.deployment.clone(),
            kind,
            key,
        };
        self.deployments.insert(id.deployment.clone());
        self.named.insert(id.clone());
        id
    }

    fn error(&mut self, ManifestError { file, error }: ManifestError, fingerprint: Option<u64>) {
        self.invalid.push(InvalidManifest {
            file,
            errors: vec![error],
            fingerprint,
            hides: false,
            is_overlay: false,
        });
    }
}
