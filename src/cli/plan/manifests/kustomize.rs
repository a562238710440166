//! Which of the files kustomize would apply as they are.
//!
//! `resources` and `namespace` are followed. For anything else that may reach a topic, a verdict on the files
//! would not be one on what is applied, so the plan asks for the rendered output.
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use tidemark_core::keys::shortened;
use tidemark_core::telemetry::text::shell_word;
use tidemark_operator::resource::contents::{ManifestEntry, Meaning};
use tidemark_operator::resource::kustomization::Kustomization;

use super::{ManifestError, Read, SkippedManifest, shown};

/// What the kustomizations mean for a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Inclusion<'a> {
    /// It is applied, in this namespace if they set one.
    Applied(Option<&'a str>),
    /// It is below a kustomization, and none leads to it.
    LeftOut,
}

impl<'a> Inclusion<'a> {
    pub fn namespace(self) -> Option<&'a str> {
        match self {
            Self::Applied(namespace) => namespace,
            Self::LeftOut => None,
        }
    }
}

#[derive(Debug, Default)]
pub struct Kustomizations {
    /// The folders that have one.
    folders: BTreeSet<PathBuf>,
    /// What they lead to, with the namespaces that it gets; `None` stands for its own.
    resources: BTreeMap<PathBuf, BTreeSet<Option<String>>>,
}

impl Kustomizations {
    /// Of the files that were read. What cannot be followed is added to `read`.
    pub fn of(files: &[(PathBuf, Vec<ManifestEntry>)], read: &mut Read) -> Self {
        let mut all: BTreeMap<PathBuf, (&Path, &ManifestEntry, &Kustomization)> = BTreeMap::new();
        for (path, entries) in files {
            if let [
                entry @ ManifestEntry {
                    meaning: Meaning::Kustomization(kustomization),
                    ..
                },
            ] = entries.as_slice()
            {
                all.insert(normalized(folder(path)), (path, entry, kustomization));
            }
        }
        if all.is_empty() {
            return Self::default();
        }
        let known: BTreeSet<PathBuf> = files.iter().map(|(path, _)| normalized(path)).collect();
        let mut listed = BTreeSet::new();
        for (own, (path, entry, kustomization)) in &all {
            if let Some((field, line)) = &kustomization.transformation {
                read.unrendered
                    .push(unrendered(path, *line, &format!("{field} may change topics")));
            }
            let mut unknown = Vec::new();
            for resource in &kustomization.resources {
                let target = normalized(&own.join(resource));
                if !known.contains(&target) && !all.contains_key(&target) {
                    unknown.push(shortened(resource));
                }
                listed.insert(target);
            }
            if !unknown.is_empty() {
                read.skipped.push(SkippedManifest {
                    place: shown(path),
                    subject: "a part of its resources".to_owned(),
                    reason: format!("it is not among the files that are read ({})", unknown.join(", ")),
                    fingerprint: entry.fingerprint,
                });
            }
        }
        let mut found = Self {
            folders: all.keys().cloned().collect(),
            ..Self::default()
        };
        let roots = all
            .keys()
            .filter(|own| !listed.contains(*own) && !found.is_below_one(own));
        let mut unvisited: Vec<(PathBuf, Option<String>)> = roots.map(|root| (root.clone(), None)).collect();
        while let Some((path, namespace)) = unvisited.pop() {
            let is_new = found
                .resources
                .entry(path.clone())
                .or_default()
                .insert(namespace.clone());
            if let Some((_, _, kustomization)) = all.get(&path).filter(|_| is_new) {
                // That of the outermost counts.
                let namespace = namespace.or_else(|| kustomization.namespace.clone());
                let resources = kustomization.resources.iter();
                unvisited
                    .extend(resources.map(|resource| (normalized(&path.join(resource)), namespace.clone())));
            }
        }
        found
    }

    fn is_below_one(&self, path: &Path) -> bool {
        path.ancestors()
            .skip(1)
            .any(|folder| self.folders.contains(folder))
    }

    pub fn inclusion(&self, file: &Path) -> Inclusion<'_> {
        if self.folders.is_empty() || file.as_os_str() == super::STANDARD_INPUT {
            return Inclusion::Applied(None);
        }
        let file = normalized(file);
        match self.resources.get(&file) {
            Some(namespaces) if namespaces.len() == 1 => {
                Inclusion::Applied(namespaces.first().and_then(Option::as_deref))
            }
            // Overlays put it into several namespaces; which is meant is for `--namespace` to say.
            Some(_) => Inclusion::Applied(None),
            None if self.is_below_one(&file) => Inclusion::LeftOut,
            None => Inclusion::Applied(None),
        }
    }
}

fn unrendered(file: &Path, line: usize, why: &str) -> ManifestError {
    let folder = shell_word(&folder(file).to_string_lossy());
    let message = format!("{why}; plan what it renders: kubectl kustomize {folder} | tidemark plan -f -");
    ManifestError::new(&shown(file), line, message)
}

fn folder(file: &Path) -> &Path {
    file.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// Absolute, and without `..`. Links are not followed: the files have the names under which they were listed.
fn normalized(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::new();
    for component in std::path::absolute(path).as_deref().unwrap_or(path).components() {
        match component {
            Component::ParentDir => _ = normalized.pop(),
            other => normalized.push(other),
        }
    }
    normalized
}
