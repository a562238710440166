//! What may change topics without being the manifest of one: programs, values, and resources that deploy others.
use std::path::Path;

use tidemark_core::text::{escaped, shell_word, shortened};
use tidemark_operator::source::directory::scan;
use tidemark_resource::manifest::document::{self, Node, Value};
use tidemark_resource::manifest::skipped::Subject;

use crate::plan::input::PlanNote;
use crate::plan::read::terraform::document as terraform;

pub(crate) const THE_DOCUMENT: Subject = Subject::The("document");
pub(crate) const THE_FILE: Subject = Subject::The("file");

const OF_TERRAFORM: [&str; 7] = [
    ".tf",
    ".tf.json",
    ".tfvars",
    ".tfvars.json",
    ".tofu",
    ".tofu.json",
    ".hcl",
];
const OF_GENERATORS: [&str; 3] = [".jsonnet", ".libsonnet", ".cue"];

/// Fields by which a Kustomization of Flux applies something else than what its path renders.
const FLUX_TRANSFORMATIONS: [&str; 8] = [
    "patches",
    "patchesJson6902",
    "patchesStrategicMerge",
    "components",
    "postBuild",
    "namePrefix",
    "nameSuffix",
    "commonMetadata",
];
/// Fields that decide what a Kustomization of Flux applies and deletes.
const FLUX_SOURCE: [&str; 4] = ["path", "sourceRef", "prune", "targetNamespace"];

/// A document or a file that is not checked.
#[derive(Debug)]
pub struct SkippedManifest {
    pub file: String,
    /// 0 for a whole file.
    pub line: usize,
    pub subject: Subject,
    pub reason: String,
    pub fingerprint: u64,
    pub relevance: Relevance,
    /// See [`PlanNote::is_about_defaults`].
    pub is_about_defaults: bool,
}

/// When a plan with a base names what is skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relevance {
    IfChanged,
    /// Also if a topic changed, because it may alter that one.
    IfTopicsChange,
    /// If it changed, unless a plan of Terraform is given.
    WithoutTerraformPlan,
}

impl SkippedManifest {
    pub fn new(file: &str, line: usize, subject: Subject, reason: &str, fingerprint: u64) -> Self {
        Self {
            file: file.to_owned(),
            line,
            subject,
            reason: reason.to_owned(),
            fingerprint,
            relevance: Relevance::IfChanged,
            is_about_defaults: false,
        }
    }

    /// The subject, or the last part of the path where that has no name: the same on both sides of a change.
    pub fn name(&self) -> &str {
        match &self.subject {
            Subject::Named(name) => name,
            Subject::The(_) | Subject::Field(_) => self.file.rsplit('/').next().unwrap_or(&self.file),
        }
    }

    pub fn note(&self) -> PlanNote {
        let place = match self.line {
            0 => self.file.clone(),
            line => format!("{}:{line}", self.file),
        };
        let sentence = format!("{place}: {} is not checked: {}", self.subject, self.reason);
        PlanNote {
            is_about_defaults: self.is_about_defaults,
            ..PlanNote::new(self.name(), sentence)
        }
    }
}

fn of_file(path: &Path, text: &str, reason: &str) -> SkippedManifest {
    let file = escaped(&path.to_string_lossy());
    // Terraform loads `a.auto.tfvars` and not `a.tfvars`.
    let fingerprint = document::fingerprint((path.file_name(), text));
    SkippedManifest::new(&file, 0, THE_FILE, reason, fingerprint)
}

fn ends_with_any(path: &Path, endings: &[&str]) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !name.starts_with('.') && endings.iter().any(|ending| name.ends_with(ending))
}

/// Whether Flux or Argo CD reads it to decide what it applies.
fn steers_deployer(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name == ".sourceignore" || name.starts_with(".argocd-source")
}

pub(super) fn is_of_terraform(path: &Path) -> bool {
    ends_with_any(path, &OF_TERRAFORM)
}

/// A file that is no manifest by its name, with its text, if it can declare topics or take them out.
pub fn program(path: &Path) -> Option<(SkippedManifest, String)> {
    if !is_of_terraform(path) && !ends_with_any(path, &OF_GENERATORS) && !steers_deployer(path) {
        return None;
    }
    // What cannot be read counts as changed: the paths of the two sides differ.
    let text = scan::read(path).unwrap_or_else(|_| Some(path.to_string_lossy().into_owned()))?;
    Some((whole_file(path, &text)?, text))
}

/// A file that is not read as manifests, although it may declare topics.
pub(crate) fn whole_file(path: &Path, text: &str) -> Option<SkippedManifest> {
    let of_terraform = |reason: String| SkippedManifest {
        relevance: Relevance::WithoutTerraformPlan,
        ..of_file(path, text, &reason)
    };
    if is_of_terraform(path) {
        let command = terraform::COMMAND;
        return Some(of_terraform(format!(
            "it is for Terraform or OpenTofu; check their plan: {command}"
        )));
    }
    if ends_with_any(path, &OF_GENERATORS) {
        let reason = "it is a program that may print manifests; pipe those into `tidemark plan -f -`";
        return Some(of_file(path, text, reason));
    }
    if steers_deployer(path) {
        let reason = "Flux or Argo CD reads it, and prunes the topics that it leaves out or renames";
        return Some(of_file(path, text, reason));
    }
    if terraform::is_output(text) {
        let file = shell_word(&path.to_string_lossy());
        return Some(of_terraform(format!(
            "it is an output of Terraform, which is read only by name: -f {file}"
        )));
    }
    let name = path.file_name()?.to_string_lossy();
    if name != "Chart.yaml" && !name.starts_with("values") {
        return None;
    }
    let chart = scan::read(&path.with_file_name("Chart.yaml")).ok()??;
    let has_dependencies = chart.lines().any(|line| line.starts_with("dependencies:"));
    let reason =
        "it configures a Helm chart whose dependencies may have topics; plan what `helm template` prints";
    (has_dependencies || path.with_file_name("charts").is_dir()).then(|| of_file(path, text, reason))
}

/// A file that looks like what a failed download or an interrupted write leaves: `404: Not Found`, or mere text.
pub(crate) fn remnant(path: &Path, text: &str) -> Option<SkippedManifest> {
    let is_remnant = |node: &Node| match &node.value {
        Value::Scalar { .. } => !node.is_null(),
        Value::Map(fields) => matches!(fields.as_slice(), [only] if only.name.parse::<u16>().is_ok()),
        Value::List(_) => false,
    };
    let reason =
        "it is no manifest, and may be what a failed download or an interrupted write has left of one";
    let mut documents = document::documents(text).into_iter().flatten();
    documents
        .any(|node| is_remnant(&node))
        .then(|| of_file(path, text, reason))
}

/// A resource of Flux or Argo CD, which renders and applies what is elsewhere.
pub(crate) fn deployer(file: &str, node: &Node) -> Option<SkippedManifest> {
    let group = node.text("apiVersion")?.split('/').next()?;
    let kind = node.text("kind")?;
    let spec = node.at(&["spec"])?;
    let name = node.metadata("name");
    let subject = Subject::Named(shortened(format!("{kind} {name}").trim_end()));
    let skipped = |reason: &str, fingerprint| {
        SkippedManifest::new(file, node.line, subject.clone(), reason, fingerprint)
    };
    let whole = document::fingerprint((name, spec.fingerprint()));
    match (group, kind) {
        ("helm.toolkit.fluxcd.io", "HelmRelease") | ("helm.cattle.io", "HelmChart") => Some(skipped(
            "its chart may have topics; plan what `helm template` prints for its values",
            whole,
        )),
        ("argoproj.io", "Application" | "ApplicationSet") => Some(skipped(
            "Argo CD renders its source, which may have topics; plan what `argocd app manifests` prints",
            whole,
        )),
        ("source.toolkit.fluxcd.io", _) => Some(skipped(
            "Flux prunes the topics that its ignore leaves out",
            document::fingerprint((name, spec.at(&["ignore"])?.fingerprint())),
        )),
        ("kustomize.toolkit.fluxcd.io", "Kustomization") => {
            let fields = FLUX_TRANSFORMATIONS.iter().chain(&FLUX_SOURCE);
            let values: Vec<_> = fields
                .map(|field| spec.at(&[field]).map(Node::fingerprint))
                .collect();
            let fingerprint = document::fingerprint((name, values));
            let cure = "plan what `flux build kustomization` prints";
            let mut transformations = FLUX_TRANSFORMATIONS.iter();
            let Some(field) = transformations.find(|field| spec.at(&[field]).is_some()) else {
                let reason = format!("Flux applies and prunes what its path has; {cure}");
                return Some(skipped(&reason, fingerprint));
            };
            let reason = format!("Flux applies its {field}, which may change topics; {cure}");
            Some(SkippedManifest {
                relevance: Relevance::IfTopicsChange,
                ..skipped(&reason, fingerprint)
            })
        }
        _ => None,
    }
}
