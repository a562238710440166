//! The files at a path, and what each of them is.
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use tidemark_net::text::decode;
use tidemark_operator::source::directory::{file_contents, scan};
use tidemark_resource::manifest::MOST_BYTES;
use tidemark_resource::manifest::contents::{self, ManifestEntry, Meaning, ReadOptions, TopicKind};
use tidemark_resource::manifest::{document, kustomization, skipped};

use super::unchecked;
use super::unjudged::{FileNames, Unjudged};
use crate::output::shown_path;
use crate::plan::read::terraform::document as terraform;

/// The name that stands for standard input.
pub(crate) const STANDARD_INPUT: &str = "-";
/// What Terragrunt calls the plan of each unit below its `--json-out-dir`.
const TERRAGRUNT_PLAN: &str = "tfplan.json";
/// What Terragrunt calls the plan of each unit below its `--out-dir`.
const TERRAGRUNT_SAVED_PLAN: &str = "tfplan.tfplan";
/// The folder of the units of a `terragrunt.stack.hcl`.
const TERRAGRUNT_STACK: &str = ".terragrunt-stack";

#[derive(Debug)]
pub struct SourceFile {
    pub path: PathBuf,
    /// The number of the path on the command line that has it.
    pub input: usize,
    /// Whether it is that path itself.
    pub is_named: bool,
    pub role: FileRole,
    /// What may change topics in it without declaring one.
    pub unjudged: Unjudged,
}

#[derive(Debug)]
pub enum FileRole {
    Manifests(Vec<ManifestEntry>),
    /// With the reason.
    Unreadable(String),
    /// Well-formed YAML that is no manifest.
    Foreign {
        fingerprint: u64,
    },
    Kustomization,
    /// A template of the Helm chart in this folder.
    Template {
        chart: PathBuf,
        has_topic: bool,
    },
    /// What Terraform printed.
    Terraform(PlanSource),
}

/// Where a plan of Terraform is. One can have hundreds of MiB, so it is read when its turn comes.
#[derive(Debug)]
pub enum PlanSource {
    File(PathBuf),
    /// What a pipe has given.
    Text(String),
}

impl PlanSource {
    /// # Errors
    /// The file cannot be read, or is too large.
    pub fn text(&self) -> io::Result<Cow<'_, str>> {
        match self {
            Self::File(path) => named_text(path).map(Cow::Owned),
            Self::Text(text) => Ok(Cow::Borrowed(text)),
        }
    }
}

impl SourceFile {
    fn names_topic(&self) -> bool {
        matches!(&self.role, FileRole::Manifests(entries) if entries.iter().any(|entry| declared_name(entry).is_some()))
    }

    /// Whether it declares a topic, or may be meant to.
    pub fn is_about_topics(&self) -> bool {
        match &self.role {
            FileRole::Manifests(entries) => entries.iter().any(is_declaration) || self.unjudged.has_cluster(),
            FileRole::Template { has_topic, .. } => *has_topic,
            FileRole::Unreadable(_) | FileRole::Terraform(_) => true,
            FileRole::Foreign { .. } | FileRole::Kustomization => false,
        }
    }
}

/// Whether it declares a topic, or may be meant to.
pub(crate) fn is_declaration(entry: &ManifestEntry) -> bool {
    matches!(
        entry.meaning,
        Meaning::Topic(_) | Meaning::KafkaTopic(_) | Meaning::Invalid(_)
    )
}

/// Kind and name of a Topic or KafkaTopic, valid or not.
pub(crate) fn declared_name(entry: &ManifestEntry) -> Option<(TopicKind, String)> {
    match &entry.meaning {
        Meaning::Topic(topic) => Some((TopicKind::Topic, contents::key(topic).1)),
        Meaning::KafkaTopic(strimzi) => Some((TopicKind::KafkaTopic, contents::key(&strimzi.topic).1)),
        Meaning::Invalid(invalid) => Some((invalid.kind?, invalid.key.clone()?.1)),
        _ => None,
    }
}

pub(crate) fn is_absent(path: &Path) -> bool {
    path.as_os_str() != STANDARD_INPUT
        && fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// The file at `path`, or those in the directory and its folders.
///
/// # Errors
/// A directory cannot be listed.
pub fn read(input: usize, path: &Path, options: ReadOptions<'_>) -> anyhow::Result<Vec<SourceFile>> {
    let is_named = !path.is_dir();
    let source = |path: &Path, (role, unjudged): (FileRole, Unjudged)| SourceFile {
        path: path.to_owned(),
        input,
        is_named,
        role,
        unjudged,
    };
    if is_named {
        let text = named_text(path);
        let has_plan = text.as_deref().is_ok_and(terraform::has_plan);
        let as_plan = |text: String| {
            let is_file = path.as_os_str() != STANDARD_INPUT && path.is_file();
            let plan = if is_file {
                PlanSource::File(path.to_owned())
            } else {
                PlanSource::Text(text)
            };
            source(path, (FileRole::Terraform(plan), Unjudged::default()))
        };
        // The two sides of a change have different names.
        let as_manifests = |text| source(path, classify(path, "", text, options));
        return Ok(vec![match text {
            Ok(text) if terraform::is_output(&text) => as_plan(text),
            // A plan in a shape that is not read is an error, and no file without topics.
            Ok(text) if has_plan => Some(as_manifests(Ok(text.clone())))
                .filter(SourceFile::names_topic)
                .unwrap_or_else(|| as_plan(text)),
            text => as_manifests(text),
        }]);
    }
    let listing = listed(path)?;
    let plans = terragrunt_plans(&listing)?.into_iter();
    let mut files = Vec::from_iter(plans.map(|(path, role)| source(&path, (role, Unjudged::default()))));
    for (within, path) in &listing.files {
        if !path.ends_with(TERRAGRUNT_PLAN)
            && let Some(text) = scan::read(path).transpose()
        {
            files.push(source(path, classify(path, within, text, options)));
        }
    }
    for (within, path) in listing.others() {
        let found = if has_name_of_kustomization(path) {
            (FileRole::Kustomization, Unjudged::default())
        } else if let Some((skipped, text)) = unchecked::program(path) {
            let unjudged = Unjudged::search_skipped_file(skipped, path, within, &text);
            (FileRole::Manifests(Vec::new()), unjudged)
        } else if let Some(entry) = file_contents::unread(path) {
            (FileRole::Manifests(vec![entry]), Unjudged::default())
        } else {
            let shown = &shown_path(path);
            let unjudged = Unjudged::of_other(FileNames { shown, within }, path);
            if unjudged.skipped.is_empty() && unjudged.limits.is_empty() {
                continue;
            }
            (FileRole::Manifests(Vec::new()), unjudged)
        };
        files.push(source(path, found));
    }
    Ok(files)
}

fn listed(directory: &Path) -> anyhow::Result<scan::Listing> {
    let listing = scan::list(directory).with_context(|| format!("list {}", shown_path(directory)))?;
    if let Some((folder, why)) = listing.unreadable.first_key_value() {
        bail!("{}: {why}", shown_path(&directory.join(folder)));
    }
    Ok(listing)
}

/// The plan of each unit in a tree, also of those of its stacks. Nothing else is read of a stack.
fn terragrunt_plans(listing: &scan::Listing) -> anyhow::Result<Vec<(PathBuf, FileRole)>> {
    let json = listing
        .files
        .values()
        .filter(|path| path.ends_with(TERRAGRUNT_PLAN));
    let mut plans = Vec::from_iter(json.map(|path| match path.is_file() {
        true => (path.clone(), FileRole::Terraform(PlanSource::File(path.clone()))),
        false => (
            path.clone(),
            FileRole::Unreadable("it is not a regular file".to_owned()),
        ),
    }));
    for path in listing.others().values() {
        if path.ends_with(TERRAGRUNT_SAVED_PLAN) && !path.with_file_name(TERRAGRUNT_PLAN).exists() {
            let why = "is a saved plan, as Terragrunt's --out-dir writes it; give it --json-out-dir too, and name that folder";
            plans.push((path.clone(), FileRole::Unreadable(why.to_owned())));
        }
    }
    // A link could lead back to the tree.
    let is_stack = |folder: &&PathBuf| folder.ends_with(TERRAGRUNT_STACK) && !folder.is_symlink();
    for stack in listing.hidden_folders().iter().filter(is_stack) {
        plans.extend(terragrunt_plans(&listed(stack)?)?);
    }
    Ok(plans)
}

fn classify(
    path: &Path,
    within: &str,
    text: io::Result<String>,
    options: ReadOptions<'_>,
) -> (FileRole, Unjudged) {
    let text = match text {
        Ok(text) => text,
        Err(error) => return (FileRole::Unreadable(error.to_string()), Unjudged::default()),
    };
    let shown = &shown_path(path);
    let names = FileNames { shown, within };
    // A resource of Flux has the same kind, and often the same file name.
    let is_of_flux = |line: &str| line.starts_with("apiVersion") && line.contains("fluxcd.io");
    if has_name_of_kustomization(path) && !text.lines().any(is_of_flux) {
        return (FileRole::Kustomization, Unjudged::default());
    }
    if let Some(chart) = file_contents::chart_of_template(path, &text) {
        let has_topic = skipped::has_topic(&text);
        let unjudged = match has_topic {
            true => Unjudged::default(),
            false => of_template(names, chart, &text),
        };
        let chart = chart.to_owned();
        return (FileRole::Template { chart, has_topic }, unjudged);
    }
    let fingerprint = document::fingerprint(&text);
    if let Some(skipped) = unchecked::whole_file(path, &text) {
        let unjudged = Unjudged::search_skipped_file(skipped, path, within, &text);
        return (FileRole::Foreign { fingerprint }, unjudged);
    }
    let mut entries = file_contents::entries(path, &text, options);
    let mut unjudged = Unjudged::of_documents(names, &text);
    if !entries.is_empty() && is_foreign(&text) {
        if unjudged.skipped.is_empty() {
            unjudged.skipped.extend(unchecked::remnant(path, &text));
        }
        return (FileRole::Foreign { fingerprint }, unjudged);
    }
    explain_no_break_space(&text, &mut entries);
    (FileRole::Manifests(entries), unjudged)
}

/// A template takes its values from the files beside `Chart.yaml`, so a change of those is one of what it mentions.
fn of_template(names: FileNames<'_>, chart: &Path, text: &str) -> Unjudged {
    let mut unjudged = Unjudged::of_text(names, text);
    if unjudged.skipped.is_empty() {
        return unjudged;
    }
    let beside = fs::read_dir(chart).into_iter().flatten().flatten();
    let values: BTreeMap<_, _> = beside
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("values"))
        .map(|entry| (entry.file_name(), scan::read(&entry.path()).ok()))
        .collect();
    let values = document::fingerprint(values);
    for skipped in &mut unjudged.skipped {
        skipped.fingerprint = document::fingerprint((skipped.fingerprint, values));
    }
    unjudged
}

/// Adds that cause to the first error.
pub(crate) fn explain_no_break_space(text: &str, entries: &mut [ManifestEntry]) {
    let mut errors = entries.iter_mut().filter_map(|entry| match &mut entry.meaning {
        Meaning::Invalid(invalid) => invalid.errors.first_mut(),
        _ => None,
    });
    if let Some(error) = errors.next() {
        error.message.extend(document::no_break_space(text));
    }
}

fn has_name_of_kustomization(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| kustomization::FILE_NAMES.iter().any(|known| name == *known))
}

/// What is malformed may be anything, so it is never taken for unrelated.
fn is_foreign(text: &str) -> bool {
    !text.contains("apiVersion")
        && !text.to_ascii_lowercase().contains("apiversion")
        && !skipped::has_topic(text)
        && document::is_well_formed(text)
}

/// The text of a file that is named on the command line: it may be a pipe (`-f <(helm template .)`), but not
/// without end. Its beginning decides which limit applies.
fn named_text(path: &Path) -> io::Result<String> {
    let (mut source, size): (Box<dyn io::Read>, u64) = if path.as_os_str() == STANDARD_INPUT {
        (Box::new(io::stdin().lock()), 0)
    } else {
        let file = File::open(path)?;
        let size = file.metadata()?.len();
        (Box::new(file), size)
    };
    let mut bytes = Vec::new();
    source.by_ref().take(MOST_BYTES + 1).read_to_end(&mut bytes)?;
    if !terraform::is_output(&decode(&bytes)) {
        return scan::text(bytes.as_slice());
    }
    if size <= terraform::MAX_BYTES {
        let rest = terraform::MAX_BYTES + 1 - bytes.len() as u64;
        source.take(rest).read_to_end(&mut bytes)?;
    }
    if size.max(bytes.len() as u64) > terraform::MAX_BYTES {
        return Err(io::Error::other(format!(
            "it is larger than {} MiB, the limit for a plan of Terraform; plan a part of it with -target",
            terraform::MAX_BYTES >> 20
        )));
    }
    Ok(decode(&bytes).into_owned())
}
