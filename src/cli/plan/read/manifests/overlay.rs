//! What a kustomization leads to, found without rendering it: which files and kustomizations are parts of another,
//! and what could not be rendered without a network. It is the sandbox that keeps kustomize from fetching.
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use clap::ValueEnum;
use tidemark_core::text::shortened;
use tidemark_operator::source::directory::scan;
use tidemark_resource::manifest::document::{self, Node};
use tidemark_resource::manifest::kustomization::FILE_NAMES;

/// Fields whose values kustomize never loads, so a URL in them is only text. In lower case, as it compares them.
const DATA_FIELDS: [&str; 9] = [
    "annotations",
    "commonannotations",
    "generatoroptions",
    "images",
    "labels",
    "literals",
    "metadata",
    "options",
    "patch",
];
/// Kustomize leaves a resource with this annotation out.
const LOCAL_CONFIG: &str = "config.kubernetes.io/local-config";

/// They end a line for kustomize, and not for our parser.
const LINE_SEPARATORS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// Which files a kustomization may load, in the words of kustomize.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LoadRestrictor {
    /// Files in or below its own folder
    #[value(name = "LoadRestrictionsRootOnly")]
    RootOnly,
    /// Files anywhere in its git repository
    #[value(name = "LoadRestrictionsNone")]
    None,
}

impl LoadRestrictor {
    /// Ours and that of kustomize.
    pub(crate) const FLAG: &str = "--load-restrictor LoadRestrictionsNone";
}

/// A kustomization with all that it leads to.
#[derive(Debug)]
pub struct Overlay {
    pub file: PathBuf,
    /// Whether it is a part that cannot be rendered by itself.
    pub is_component: bool,
    /// The files that are listed as resources.
    pub resources: Vec<PathBuf>,
    /// Every file that it leads to, other kustomizations among them, by its [`identity`].
    pub used: BTreeSet<PathBuf>,
    /// Whether it renders those resources as they are.
    pub only_lists: bool,
    /// The first reason not to render it.
    pub obstacle: Option<RenderObstacle>,
    /// Whether that reason is a Helm chart.
    pub needs_helm: bool,
    /// A hash of all that the kustomization leads to; `None` if a part of that was not read.
    pub fingerprint: Option<u64>,
    pub restrictor: LoadRestrictor,
    /// The git repository around it, else the working directory.
    repository: PathBuf,
    /// The folders that are in the fingerprint as a whole.
    folders: BTreeSet<PathBuf>,
}

/// A kustomization that is still to be read.
struct Visit {
    file: PathBuf,
    /// The kustomization that takes its resources as the configuration of plug-ins.
    configures: Option<PathBuf>,
}

#[derive(Debug)]
pub struct RenderObstacle {
    pub file: PathBuf,
    pub line: usize,
    pub why: String,
}

/// The canonical path, which all paths of a file share; `path` itself if it cannot be resolved.
pub fn identity(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

pub fn folder(file: &Path) -> &Path {
    file.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// The path without `a/..`, where that is the same file: `a` may be a link.
fn simplified(path: PathBuf) -> PathBuf {
    let mut simple = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir if simple.file_name().is_some() => _ = simple.pop(),
            other => simple.push(other),
        }
    }
    if identity(&simple) == identity(&path) {
        simple
    } else {
        path
    }
}

/// The repository of a submodule is the one around it.
fn repository(file: &Path) -> PathBuf {
    let folder = identity(folder(file));
    let mut found = None;
    for above in folder.ancestors().filter(|above| above.join(".git").exists()) {
        found = Some(above);
        let link = scan::read(&above.join(".git")).ok().flatten();
        if !link.is_some_and(|link| link.contains("/modules/")) {
            break;
        }
    }
    found.map_or_else(|| identity(Path::new(".")), Path::to_owned)
}

fn is_url(text: &str) -> bool {
    let scheme = text
        .split_once(':')
        .map(|(scheme, _)| scheme.to_ascii_lowercase());
    matches!(scheme.as_deref(), Some("http" | "https"))
}

impl Overlay {
    pub(crate) fn from_file(file: &Path, restrictor: LoadRestrictor) -> Self {
        let mut overlay = Self {
            file: file.to_owned(),
            is_component: false,
            resources: Vec::new(),
            used: BTreeSet::new(),
            only_lists: true,
            obstacle: None,
            needs_helm: false,
            fingerprint: Some(0),
            restrictor,
            repository: repository(file),
            folders: BTreeSet::new(),
        };
        let mut unvisited = vec![Visit {
            file: file.to_owned(),
            configures: None,
        }];
        let mut visited = BTreeSet::new();
        while let Some(next) = unvisited.pop() {
            if visited.insert((identity(&next.file), next.configures.as_deref().map(identity))) {
                overlay.visit(&next, &mut unvisited);
            } else {
                // A circle or a repetition, which is for kustomize to judge.
                overlay.only_lists = false;
            }
        }
        overlay
    }

    fn visit(&mut self, visit: &Visit, unvisited: &mut Vec<Visit>) {
        let file = visit.file.as_path();
        let text = self.read(file).unwrap_or_default();
        if let Some(index) = text.split('\n').position(|line| line.contains(LINE_SEPARATORS)) {
            let why = "has U+0085, U+2028 or U+2029, which ends a line for kustomize only";
            return self.refuse_unread(file, index + 1, why.to_owned());
        }
        let documents = document::documents(&text);
        let node = match documents.as_slice() {
            [Ok(node)] if !node.fields().is_empty() => node,
            [Err(invalid), ..] => return self.refuse_unread(file, invalid.line, invalid.message.clone()),
            _ => return self.refuse_unread(file, 0, "cannot be read as one kustomization".to_owned()),
        };
        if file == self.file {
            self.is_component = node.text("kind") == Some("Component");
        }
        self.only_lists &= node.repeated().is_none();
        for field in node.fields() {
            let name = field.name.to_lowercase();
            match name.as_str() {
                "apiversion" | "kind" | "metadata" => continue,
                "resources" | "bases" | "components" => {
                    for item in field.node.items() {
                        unvisited.extend(self.resource(visit, item));
                    }
                }
                "generators" | "transformers" | "validators" => {
                    for item in field.node.items() {
                        unvisited.extend(self.plug_in(file, item));
                    }
                }
                "helmcharts" | "helmchartinflationgenerator" => {
                    self.needs_helm |= self.obstacle.is_none();
                    self.refuse(
                        file,
                        field.line,
                        "its Helm charts are not rendered unasked".to_owned(),
                    );
                    self.mentioned(file, &field.node);
                    self.mentioned_folders(file, node);
                    self.read_folder(&folder(file).join("charts"));
                }
                name if DATA_FIELDS.contains(&name) => {}
                _ => self.mentioned(file, &field.node),
            }
            let is_list = field.node.is_null() || matches!(field.node.value, document::Value::List(_));
            self.only_lists &= is_list && matches!(name.as_str(), "resources" | "bases");
        }
    }

    /// Takes an entry of `resources`; returns its kustomization if it is a folder.
    fn resource(&mut self, visit: &Visit, item: &Node) -> Option<Visit> {
        let file = visit.file.as_path();
        let written = item.as_text().unwrap_or_default();
        let path = simplified(folder(file).join(written));
        if is_url(written) || !path.exists() {
            // A URL can hold a password.
            let what = match written.rsplit_once('@') {
                Some((_, rest)) => format!("…@{rest}"),
                None => written.to_owned(),
            };
            let why = format!(
                "{} is no file or folder here, and nothing is fetched unasked",
                shortened(&what)
            );
            self.refuse(file, item.line, why);
            return None;
        }
        if path.is_dir() {
            let file = self.kustomization_in(&path, file, item)?;
            let configures = visit.configures.clone();
            return Some(Visit { file, configures });
        }
        let text = self.read(&path);
        match &visit.configures {
            Some(user) => self.configuration(user, 0, &text.unwrap_or_default()),
            None => {
                self.only_lists &= text.is_some_and(|text| !text.contains(LOCAL_CONFIG));
                self.resources.push(path);
            }
        }
        None
    }

    /// The kustomization of the folder which `item` of `file` names.
    fn kustomization_in(&mut self, path: &Path, file: &Path, item: &Node) -> Option<PathBuf> {
        let mut names = FILE_NAMES.iter().map(|name| path.join(name));
        let found = names.find(|file| file.is_file());
        if found.is_none() {
            let written = shortened(item.as_text().unwrap_or_default());
            self.refuse(file, item.line, format!("{written} has no kustomization"));
            self.read_folder(path);
        }
        found
    }

    /// Takes the configuration of plug-ins: in place, in a file, or in a folder, whose kustomization it returns.
    fn plug_in(&mut self, file: &Path, item: &Node) -> Option<Visit> {
        let written = item.as_text().unwrap_or_default();
        let path = simplified(folder(file).join(written));
        if path.is_dir() && !is_url(written) {
            return Some(Visit {
                file: self.kustomization_in(&path, file, item)?,
                configures: Some(file.to_owned()),
            });
        }
        let text = if path.is_file() && !is_url(written) {
            self.read(&path).unwrap_or_default()
        } else {
            written.to_owned()
        };
        self.configuration(file, item.line, &text);
        None
    }

    /// Plug-ins that are built in only load files, from the folder of the kustomization that uses them.
    fn configuration(&mut self, file: &Path, line: usize, text: &str) {
        let documents = document::documents(text);
        let is_built_in = |node: &Node| {
            node.text("apiVersion") == Some("builtin")
                && node.text("kind") != Some("HelmChartInflationGenerator")
                && node.field("items").is_none()
        };
        let parsed: Vec<&Node> = documents.iter().flatten().collect();
        parsed.iter().for_each(|node| self.mentioned(file, node));
        let why = "its plug-ins are not run unasked".to_owned();
        if parsed.len() < documents.len() || text.contains(LINE_SEPARATORS) {
            self.refuse_unread(file, line, why);
        } else if parsed.is_empty() || !parsed.iter().all(|node| is_built_in(node)) {
            self.refuse(file, line, why);
            // Such a program runs in this folder.
            self.read_folder(folder(file));
            parsed.iter().for_each(|node| self.mentioned_folders(file, node));
        }
    }

    /// Takes the folders that a chart or a plug-in may read.
    fn mentioned_folders(&mut self, file: &Path, node: &Node) {
        if let Some(written) = node.as_text().filter(|written| !written.is_empty()) {
            let path = folder(file).join(written);
            if Path::new(written).is_relative() && path.is_dir() {
                self.read_folder(&path);
            }
        }
        let fields = node
            .fields()
            .iter()
            .filter(|field| !["resources", "bases"].contains(&field.name.as_str()));
        for inner in fields.map(|field| &field.node).chain(node.items()) {
            self.mentioned_folders(file, inner);
        }
    }

    /// Adds all files of a folder to the fingerprint, because it is not known which of them count.
    fn read_folder(&mut self, path: &Path) {
        if !path.is_dir() || self.fingerprint.is_none() || !self.folders.insert(identity(path)) {
            return;
        }
        let is_near = self.is_in_repository(path) || identity(path).starts_with(identity(folder(&self.file)));
        let listing = is_near.then(|| scan::list(path).ok()).flatten();
        let Some(listing) = listing.filter(|listing| listing.unreadable.is_empty()) else {
            self.fingerprint = None;
            return;
        };
        let files = listing.files.iter().chain(listing.others());
        for (name, path) in files.filter(|(_, path)| !path.ends_with(".git")) {
            let text = scan::read(path).ok().flatten().map(|text| (name, text));
            self.fingerprint = self.fingerprint.zip(text).map(document::fingerprint);
        }
    }

    /// Git keeps the credentials of a job in its own folder.
    fn is_in_repository(&self, path: &Path) -> bool {
        let path = identity(path);
        let within = path.strip_prefix(&self.repository);
        within.is_ok_and(|within| within.iter().all(|name| name != ".git"))
    }

    /// Takes every value that names a file for one that is loaded, whatever its field.
    fn mentioned(&mut self, file: &Path, node: &Node) {
        if let Some(written) = node.as_text() {
            // A generator takes `KEY=FILE`.
            for written in std::iter::once(written).chain(written.split_once('=').map(|(_, path)| path)) {
                let path = folder(file).join(written);
                if is_url(written) {
                    self.refuse(
                        file,
                        node.line,
                        "it names a URL, and nothing is fetched unasked".to_owned(),
                    );
                } else if path.is_file() {
                    self.read(&path);
                }
            }
        }
        let fields = node.fields().iter();
        let loaded = fields.filter(|field| !DATA_FIELDS.contains(&field.name.to_lowercase().as_str()));
        for inner in loaded.map(|field| &field.node).chain(node.items()) {
            self.mentioned(file, inner);
        }
    }

    fn read(&mut self, path: &Path) -> Option<String> {
        if self.restrictor == LoadRestrictor::None && !self.is_in_repository(path) {
            let (file, name) = (self.file.clone(), shortened(&path.to_string_lossy()));
            let why =
                format!("it leads to {name}, and --load-restrictor opens only the files of its repository");
            self.refuse_unread(&file, 0, why);
            return None;
        }
        self.used.insert(identity(path));
        if !path.is_file() {
            // Kustomize would wait for a pipe.
            self.refuse(path, 0, "is not a regular file".to_owned());
        }
        let text = scan::read(path).ok().flatten();
        self.fingerprint = self.fingerprint.zip(text.as_ref()).map(document::fingerprint);
        text
    }

    /// What such a file leads to is not known, so no change is known to leave it alone.
    fn refuse_unread(&mut self, file: &Path, line: usize, why: String) {
        self.fingerprint = None;
        self.refuse(file, line, why);
    }

    fn refuse(&mut self, file: &Path, line: usize, why: String) {
        self.obstacle.get_or_insert(RenderObstacle {
            file: file.to_owned(),
            line,
            why,
        });
    }
}
