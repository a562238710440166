//! Renders each overlay with the real kustomize, and finds where its topics are written.
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use tidemark_core::text::{self, shell_word};
use tidemark_operator::source::directory::scan;
use tidemark_resource::manifest::contents::{self, ManifestEntry, Meaning, ReadOptions, TopicKind};

use super::files::{self, FileRole, SourceFile};
use super::overlay::{LoadRestrictor, Overlay, RenderObstacle, folder, identity};
use super::sandbox;
use super::unjudged::{FileNames, Unjudged};
use super::{DeploymentId, WITH_BASE};
use crate::output::shown_path;
use crate::plan::declared::ManifestError;

/// The programs that render, with the word for it. The first that is installed is run.
const PROGRAMS: [(&str, &str); 2] = [("kustomize", "build"), ("kubectl", "kustomize")];
/// The most characters that are kept of the error message of such a program.
const MAX_MESSAGE: usize = 600;

/// What the kustomizations mean for a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Inclusion {
    /// The file counts as a part of what is rendered.
    Used,
    /// The file is below a kustomization, and no overlay leads to it.
    LeftOut,
    Outside,
}

/// What one overlay deploys.
#[derive(Debug)]
pub struct Rendering {
    pub deployment: DeploymentId,
    /// The number of the path on the command line that has it.
    pub input: usize,
    pub folder: String,
    /// Each with the file that messages name for it.
    pub entries: Result<Vec<(String, ManifestEntry)>, RenderFailure>,
    pub unjudged: Unjudged,
}

#[derive(Debug)]
pub struct RenderFailure {
    pub error: Box<ManifestError>,
    /// Equal in a base in which the overlay is the same; `None` where that does not make it harmless.
    pub fingerprint: Option<u64>,
}

impl Rendering {
    /// Whether it declares a topic, or may be meant to.
    pub fn is_about_topics(&self) -> bool {
        match &self.entries {
            Ok(entries) => {
                entries.iter().any(|(_, entry)| files::is_declaration(entry)) || self.unjudged.has_cluster()
            }
            Err(_) => true,
        }
    }
}

#[derive(Debug)]
struct FoundOverlay {
    overlay: Overlay,
    /// The canonical path of its file.
    identity: PathBuf,
    input: usize,
    /// Its folder within the path that was named.
    within: PathBuf,
}

impl FoundOverlay {
    fn deployment(&self) -> DeploymentId {
        DeploymentId::Overlay(self.input, self.within.clone())
    }

    /// Two that lead to each other are both rendered, so that kustomize reports the circle.
    fn is_part_of(&self, other: &Self) -> bool {
        !other.overlay.is_component
            && other.overlay.used.contains(&self.identity)
            && !self.overlay.used.contains(&other.identity)
    }
}

/// The kustomizations among some files.
#[derive(Debug)]
pub struct Kustomizations {
    /// The kustomizations that are deployed: each that was named, and each that is no part of another.
    deployed: Vec<FoundOverlay>,
    pub all: BTreeSet<DeploymentId>,
    folders: BTreeSet<PathBuf>,
    /// The files that the deployed ones lead to.
    used: BTreeSet<PathBuf>,
}

impl Kustomizations {
    /// Finds the kustomizations among the files that were read at `paths`.
    pub fn find(files: &[SourceFile], paths: &[PathBuf], restrictor: LoadRestrictor) -> Self {
        let kustomizations = files
            .iter()
            .filter(|file| matches!(file.role, FileRole::Kustomization));
        let found: Vec<FoundOverlay> = kustomizations
            .map(|file| {
                let within = file
                    .path
                    .strip_prefix(&paths[file.input])
                    .ok()
                    .and_then(Path::parent);
                FoundOverlay {
                    overlay: Overlay::from_file(&file.path, restrictor),
                    identity: identity(&file.path),
                    input: file.input,
                    within: within.unwrap_or(Path::new("")).to_owned(),
                }
            })
            .collect();
        let is_deployed = |one: &FoundOverlay| {
            let is_named = one.within.as_os_str().is_empty();
            !one.overlay.is_component && (is_named || !found.iter().any(|other| one.is_part_of(other)))
        };
        let marks: Vec<bool> = found.iter().map(is_deployed).collect();
        let all = found.iter().map(FoundOverlay::deployment).collect();
        let folders = found
            .iter()
            .map(|one| identity(folder(&one.overlay.file)))
            .collect();
        let marked = found.into_iter().zip(marks);
        let deployed: Vec<FoundOverlay> = marked
            .filter_map(|(one, is_deployed)| is_deployed.then_some(one))
            .collect();
        let used = deployed.iter().flat_map(|one| one.overlay.used.iter().cloned());
        Self {
            used: used.collect(),
            deployed,
            all,
            folders,
        }
    }

    pub(crate) fn inclusion(&self, file: &Path) -> Inclusion {
        if self.folders.is_empty() || file.as_os_str() == files::STANDARD_INPUT {
            return Inclusion::Outside;
        }
        if self.used.contains(&identity(file)) {
            return Inclusion::Used;
        }
        if identity(folder(file))
            .ancestors()
            .any(|above| self.folders.contains(above))
        {
            return Inclusion::LeftOut;
        }
        Inclusion::Outside
    }

    /// What each overlay deploys.
    pub fn render(&self, files: &[SourceFile], options: ReadOptions<'_>) -> Vec<Rendering> {
        if self.deployed.is_empty() {
            return Vec::new();
        }
        let manifests = files
            .iter()
            .filter(|file| matches!(file.role, FileRole::Manifests(_)));
        let read: BTreeSet<PathBuf> = manifests.map(|file| identity(&file.path)).collect();
        let render = |found: &FoundOverlay| {
            let mut unjudged = Unjudged::default();
            Rendering {
                deployment: found.deployment(),
                input: found.input,
                folder: shown_path(folder(&found.overlay.file)),
                entries: entries(&found.overlay, &read, options, &mut unjudged),
                unjudged,
            }
        };
        self.deployed.iter().map(render).collect()
    }
}

/// The entries of an overlay. `read` has the files that were read as manifests.
fn entries(
    overlay: &Overlay,
    read: &BTreeSet<PathBuf>,
    options: ReadOptions<'_>,
    unjudged: &mut Unjudged,
) -> Result<Vec<(String, ManifestEntry)>, RenderFailure> {
    let file = shown_path(&overlay.file);
    let flag = if overlay.needs_helm { "--enable-helm " } else { "" };
    let command = format!(
        "kubectl kustomize {flag}{} | tidemark plan -f - {WITH_BASE}",
        shell_word(&folder(&overlay.file).to_string_lossy())
    );
    if let Some(RenderObstacle { file, line, why }) = &overlay.obstacle {
        let message = format!("{why}; correct it, or plan what it renders: {command}");
        return Err(RenderFailure {
            error: Box::new(ManifestError::new(&shown_path(file), *line, message)),
            fingerprint: overlay.fingerprint,
        });
    }
    let texts = overlay
        .resources
        .iter()
        .filter_map(|path| Some((shown_path(path), scan::read(path).ok()??)));
    let mut written = Vec::new();
    let texts: Vec<(String, String)> = texts.collect();
    for (file, text) in &texts {
        let mut entries = contents::read(text, options);
        files::explain_no_break_space(text, &mut entries);
        written.extend(entries.into_iter().map(|entry| (file.clone(), entry)));
    }
    // Never as untouched: what fails here may render where it is deployed.
    let rendered = match run(overlay) {
        Ok(rendered) => rendered,
        Err(KustomizeError::CannotConfine | KustomizeError::NotInstalled)
            if overlay.only_lists
                && overlay
                    .resources
                    .iter()
                    .all(|path| read.contains(&identity(path))) =>
        {
            for (shown, text) in &texts {
                unjudged.extend(Unjudged::of_documents(FileNames { shown, within: "" }, text));
            }
            return Ok(written);
        }
        Err(error) => {
            return Err(RenderFailure {
                error: Box::new(ManifestError::new(&file, 0, error.message(&command))),
                fingerprint: None,
            });
        }
    };
    let mut sources = EntrySources::new();
    for (file, entry) in &written {
        if let Some(name) = files::declared_name(entry) {
            sources.entry(name).or_default().push((file.as_str(), entry));
        }
    }
    let mut entries = Vec::new();
    // One by one, and without CRDs: all together may be far beyond the limits of a file.
    let is_definition = |document: &str| {
        document
            .lines()
            .any(|line| line == "kind: CustomResourceDefinition")
    };
    for document in rendered.split("\n---\n") {
        let names = FileNames {
            shown: &file,
            within: "",
        };
        if is_definition(document) {
            let head = document.split("\nspec:").next().unwrap_or_default();
            unjudged.extend(Unjudged::of_documents(names, head));
            continue;
        }
        let mut found = Unjudged::of_documents(names, document);
        found.skipped.iter_mut().for_each(|skipped| skipped.line = 0);
        found.kafkas.iter_mut().for_each(|kafka| kafka.line = 0);
        for cluster in &mut found.clusters {
            let errors = cluster.manifest.cluster.as_mut().err();
            errors.into_iter().flatten().for_each(|error| error.line = 0);
        }
        unjudged.extend(found);
        let found = contents::read(document, options).into_iter();
        entries.extend(found.map(|entry| located(entry, &sources, &file)));
    }
    Ok(entries)
}

/// Why kustomize has rendered nothing.
#[derive(Debug)]
enum KustomizeError {
    CannotConfine,
    NotInstalled,
    NotStarted {
        program: &'static str,
        error: std::io::Error,
    },
    Failed {
        command: String,
        output: std::process::Output,
    },
}

impl KustomizeError {
    /// What is said of the overlay. `by_hand` is the command that plans what it renders.
    fn message(&self, by_hand: &str) -> String {
        match self {
            Self::CannotConfine => format!(
                "is rendered by kustomize, which is run only on Linux, where it can be kept from the network; \
                 if you trust these files, plan what it renders: {by_hand}"
            ),
            Self::NotInstalled => format!(
                "is rendered by kustomize or kubectl, and neither is on the PATH; install one, or plan what it \
                 renders: {by_hand}"
            ),
            Self::NotStarted { program, error } => format!(
                "{program} cannot be started: {error}; render it yourself, and pipe that into `tidemark plan -f -`"
            ),
            Self::Failed { command, output } => {
                let complaint = complaint(&String::from_utf8_lossy(&output.stderr));
                format!("`{command}` fails on it ({}): {complaint}", output.status)
            }
        }
    }
}

/// What kustomize prints for an overlay.
fn run(overlay: &Overlay) -> Result<String, KustomizeError> {
    if !tidemark_platform::CAN_CONFINE {
        return Err(KustomizeError::CannotConfine);
    }
    let installed = PROGRAMS
        .iter()
        .find_map(|&(name, word)| Some((sandbox::find(name)?, name, word)));
    let (path, program, word) = installed.ok_or(KustomizeError::NotInstalled)?;
    let not_started = |error| KustomizeError::NotStarted { program, error };
    // An absolute path is neither a flag nor a URL.
    let folder = std::path::absolute(folder(&overlay.file)).map_err(not_started)?;
    let mut arguments = vec![OsString::from(word), folder.into()];
    let readable = (overlay.restrictor == LoadRestrictor::None).then_some(&overlay.used);
    if readable.is_some() {
        arguments.push(LoadRestrictor::FLAG.replace(' ', "=").into());
    }
    let output = sandbox::output(&path, &arguments, readable).map_err(not_started)?;
    if !output.status.success() {
        let command = format!("{program} {word}");
        return Err(KustomizeError::Failed { command, output });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The error that kustomize has printed, with the cure where one is known.
fn complaint(stderr: &str) -> String {
    // Warnings on deprecated fields come first.
    let lines: Vec<&str> = stderr.lines().filter(|line| !line.starts_with('#')).collect();
    let said = text::escaped(&text::truncated(
        without_values(&lines.join(" ")).trim(),
        MAX_MESSAGE,
    ))
    .to_string();
    if stderr.contains("is not in or below") {
        format!(
            "{said}; {} lets it read files elsewhere in the repository",
            LoadRestrictor::FLAG
        )
    } else if stderr.contains("socket: operation not permitted") {
        format!("{said}; it runs without a network, so nothing is fetched")
    } else {
        said
    }
}

/// Kustomize quotes all values of a generator when it cannot read one.
fn without_values(message: &str) -> String {
    match message.split_once("loading KV pairs") {
        Some((place, _)) => format!(
            "{place}a configMapGenerator or secretGenerator has a literal or a line that is not KEY=VALUE in UTF-8, \
             or a file that cannot be read"
        ),
        None => message.to_owned(),
    }
}

/// The declarations in the files of an overlay, by kind and name.
type EntrySources<'a> = BTreeMap<(TopicKind, String), Vec<(&'a str, &'a ManifestEntry)>>;

/// A rendered entry with the file and the lines that have its settings. If the overlay has changed them, it is at
/// the `kustomization`, without lines.
fn located(
    mut entry: ManifestEntry,
    sources: &EntrySources<'_>,
    kustomization: &str,
) -> (String, ManifestEntry) {
    let name = files::declared_name(&entry);
    let mut candidates = name
        .as_ref()
        .and_then(|name| sources.get(name))
        .into_iter()
        .flatten();
    let source = candidates.find(|(_, source)| match (&source.meaning, &entry.meaning) {
        (Meaning::Topic(source), Meaning::Topic(topic)) => source.spec.config == topic.spec.config,
        (Meaning::KafkaTopic(source), Meaning::KafkaTopic(topic)) => {
            source.desired.config == topic.desired.config
        }
        (Meaning::Invalid(_), Meaning::Invalid(_)) => true,
        _ => false,
    });
    if let Some((file, source)) = source {
        entry.line = source.line;
        entry.setting_lines.clone_from(&source.setting_lines);
        if let (Meaning::Invalid(invalid), Meaning::Invalid(source)) = (&mut entry.meaning, &source.meaning) {
            invalid.errors.clone_from(&source.errors);
        }
        return ((*file).to_owned(), entry);
    }
    entry.line = 0;
    entry.setting_lines.clear();
    if let Meaning::Invalid(invalid) = &mut entry.meaning {
        let what = name.map_or_else(
            || "a document".to_owned(),
            |(kind, name)| format!("{kind:?} {name}"),
        );
        for error in &mut invalid.errors {
            error.line = 0;
            error.message = format!("{} (in {what}, as it is rendered)", error.message);
        }
    }
    (kustomization.to_owned(), entry)
}
