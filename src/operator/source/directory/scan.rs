//! One reading of a directory of manifests.
//!
//! A folder that cannot be listed, or a file that cannot be read, proves no absence of a Topic.
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::OFlags;
use tidemark_core::text;
use tidemark_net::text::decode;
use tidemark_resource::manifest::contents;
use tidemark_resource::manifest::{self, Manifests, ValidationError};
use tidemark_resource::target::Target;
use tidemark_resource::topic::Topic;

use super::reading::DirectoryReader;
pub use tidemark_resource::manifest::Key;

/// Device and inode of a directory: another one is another place, whatever its path.
pub type DirectoryId = (u64, u64);

/// The most files and folders that are listed.
const MAX_ENTRIES: usize = 100_000;
/// The deepest folder in a folder that is listed.
const DEEPEST: usize = 16;

/// What a directory holds.
#[derive(Debug, Default)]
pub struct Scan {
    pub place: DirectoryId,
    /// For each Topic the files that declare it.
    pub declared: BTreeMap<Key, BTreeMap<String, FileEntry>>,
    /// Validation errors by file.
    pub errors: BTreeMap<String, Vec<ValidationError>>,
    /// Files and folders that may declare unknown Topics.
    pub unreadable: BTreeSet<String>,
    /// Files that hold anything but valid manifests, and links to nowhere.
    pub(super) unsound: Arc<BTreeSet<String>>,
    /// By file, the text in which a name may be meant as that of a topic.
    pub(super) texts: BTreeMap<String, Arc<str>>,
    /// The device of each folder, by the beginning of the names of its files.
    pub(super) devices: BTreeMap<String, u64>,
}

/// How a file declares a Topic.
#[derive(Debug, Clone, PartialEq)]
pub struct FileEntry {
    /// First line of its document; 0 where it has an error.
    pub line: usize,
    pub topic: Option<Topic>,
}

/// Reads every `*.yaml`, `*.yml` and `*.json` in `directory` and its folders, or the one file that it is.
///
/// # Errors
/// When the directory cannot be listed.
pub fn scan(directory: &Path, namespace: &str) -> io::Result<Scan> {
    scan_for(Target::Engine, directory, namespace)
}

/// As [`scan`], with the settings that `target` takes.
///
/// # Errors
/// When the directory cannot be listed.
pub fn scan_for(target: Target, directory: &Path, namespace: &str) -> io::Result<Scan> {
    let mut reader = DirectoryReader::new(directory.to_owned(), namespace.to_owned(), target);
    Ok(reader.read()?.scan)
}

/// The directory itself, or the one that the only file is in: an editor puts another file in its place.
pub fn folder(manifests: &Path) -> &Path {
    if manifests.is_dir() {
        return manifests;
    }
    match manifests.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    }
}

/// The manifests of a directory, by their names relative to it, and the folders that could not be listed,
/// with the reason.
#[derive(Debug, Default)]
pub struct Listing {
    /// Names and paths, in the order of names.
    pub files: BTreeMap<String, PathBuf>,
    /// Folders that cannot be listed, with the reason.
    pub unreadable: BTreeMap<String, String>,
    others: BTreeMap<String, PathBuf>,
    hidden_folders: BTreeSet<PathBuf>,
    pub(super) devices: BTreeMap<String, u64>,
    entries: usize,
    folders: HashSet<DirectoryId>,
}

/// Lists the manifests of a directory and its folders. What is hidden, as editors and Kubernetes' mounts
/// leave it (`..data`), passes by; links are followed, because in such a mount every file is one.
///
/// # Errors
/// When the directory itself cannot be listed.
pub fn list(directory: &Path) -> io::Result<Listing> {
    let mut listing = Listing::default();
    if directory.is_dir() {
        listing.folder(directory, "", 0)?;
    } else {
        let name = directory.file_name().map(shown).unwrap_or_default();
        listing.files.insert(name, directory.to_owned());
    }
    Ok(listing)
}

impl Listing {
    /// The files that are no manifests by their names.
    pub fn others(&self) -> &BTreeMap<String, PathBuf> {
        &self.others
    }

    /// The folders that were left out because their names begin with a dot.
    pub fn hidden_folders(&self) -> &BTreeSet<PathBuf> {
        &self.hidden_folders
    }

    fn folder(&mut self, folder: &Path, prefix: &str, depth: usize) -> io::Result<()> {
        let metadata = fs::metadata(folder)?;
        if !self.folders.insert((metadata.dev(), metadata.ino())) {
            return Ok(());
        }
        self.devices.insert(prefix.to_owned(), metadata.dev());
        if depth > DEEPEST {
            return Err(io::Error::other(format!(
                "it is more than {DEEPEST} folders deep"
            )));
        }
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.file_name().map(shown).unwrap_or_default();
            self.entries += 1;
            if self.entries > MAX_ENTRIES {
                return Err(io::Error::other(format!(
                    "there are more than {MAX_ENTRIES} files"
                )));
            }
            let is_hidden = name.starts_with('.');
            let extension = path.extension().unwrap_or_default();
            let name = format!("{prefix}{name}");
            if fs::metadata(&path).is_ok_and(|metadata| metadata.is_dir()) {
                if is_hidden {
                    self.hidden_folders.insert(path);
                } else if let Err(error) = self.folder(&path, &format!("{name}/"), depth + 1) {
                    self.unreadable.insert(name, format!("cannot be listed: {error}"));
                }
            } else if !is_hidden && (extension == "yaml" || extension == "yml" || extension == "json") {
                self.files.insert(name, path);
            } else {
                self.others.insert(name, path);
            }
        }
        Ok(())
    }
}

/// A name of a file as text that does nothing to a terminal.
fn shown(name: &std::ffi::OsStr) -> String {
    text::escaped(&name.to_string_lossy())
}

/// The text of a manifest in a directory; `None` if it is gone meanwhile. Only regular files are read: a pipe
/// would block until a writer opens it, and a device may never end.
///
/// # Errors
/// When it is no regular file or too large, and those of the file system. A link to nowhere is not
/// gone.
pub fn read(path: &Path) -> io::Result<Option<String>> {
    let gone =
        |error: &io::Error| error.kind() == io::ErrorKind::NotFound && fs::symlink_metadata(path).is_err();
    let regular = |metadata: &fs::Metadata| match metadata.file_type() {
        kind if kind.is_file() => Ok(()),
        kind if kind.is_fifo() => Err(io::Error::other("it is a pipe, not a regular file")),
        _ => Err(io::Error::other("it is not a regular file")),
    };
    let checked = fs::metadata(path).and_then(|metadata| regular(&metadata));
    let file = match checked.and_then(|()| open(path)) {
        Ok(file) => file,
        Err(error) if gone(&error) => return Ok(None),
        Err(error) => return Err(error),
    };
    regular(&file.metadata()?)?;
    text(file).map(Some)
}

/// A regular file may have become something else since; opened like this, a pipe does not wait either.
pub(super) fn open(path: &Path) -> io::Result<fs::File> {
    let flags = i32::try_from(OFlags::NONBLOCK.bits()).unwrap_or(0);
    fs::OpenOptions::new().read(true).custom_flags(flags).open(path)
}

/// The text of a manifest, never more than [`manifest::MOST_BYTES`] of it. It is decoded as `kubectl` does: as
/// UTF-16 after such a byte order mark, else as UTF-8, with U+FFFD for what is neither.
///
/// # Errors
/// When it is larger, and those of the source.
pub fn text(source: impl io::Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(manifest::MOST_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > manifest::MOST_BYTES {
        let most = manifest::MOST_BYTES >> 20;
        return Err(io::Error::other(format!(
            "it is larger than {most} MiB; split it"
        )));
    }
    Ok(decode(&bytes).into_owned())
}

/// Whether a file has text, by its first bytes, so that an image or a data directory costs little.
pub fn is_text(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = |file: fs::File| file.take(512).read_to_end(&mut start);
    path.is_file() && open(path).and_then(read).is_ok() && !decode(&start).contains('\0')
}

impl Scan {
    /// The first file and line that has one of these names as a word.
    pub(super) fn naming(&self, names: [&str; 2]) -> Option<String> {
        let has_name = |line: &str| {
            let mut words = line.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '_' | '-'));
            words.any(|word| names.contains(&word) || names.contains(&word.trim_end_matches('.')))
        };
        self.texts.iter().find_map(|(file, text)| {
            let index = text.lines().position(has_name)?;
            Some(format!("{file}:{}", index + 1))
        })
    }

    /// The device of the nearest folder that exists on the way to a file.
    pub(super) fn device_of(&self, file: &str) -> Option<u64> {
        let ends = file.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]);
        let mut folders = ends.filter_map(|end| file.get(..end));
        folders.find_map(|folder| self.devices.get(folder).copied())
    }

    pub(super) fn cannot_read(&mut self, name: &str, why: String) {
        self.unreadable.insert(name.to_owned());
        self.error(name, ValidationError::of_file(why));
    }

    fn error(&mut self, file: &str, error: ValidationError) {
        self.errors.entry(file.to_owned()).or_default().push(error);
    }

    pub(super) fn take(&mut self, file: &str, manifests: Manifests) {
        if manifests.resources == 0 && manifests.errors.is_empty() {
            // The file may be half written, or was when the disk became full or the power failed.
            let message = "declares nothing; to remove the Topics that it declared, remove the file";
            self.cannot_read(file, message.to_owned());
            return;
        }
        for key in manifests.named {
            let declaration = FileEntry { line: 0, topic: None };
            self.declared
                .entry(key)
                .or_default()
                .insert(file.to_owned(), declaration);
        }
        for located in manifests.topics {
            let key = contents::key(&located.topic);
            let files = self.declared.entry(key.clone()).or_default();
            let line = located.line;
            if let Some(first) = files.get(file).filter(|first| first.topic.is_some()) {
                let first = first.line;
                let error = declared(
                    &key,
                    line,
                    format!("is declared in line {first} already, which takes precedence"),
                );
                self.error(file, error);
                continue;
            }
            let topic = Some(located.topic);
            files.insert(file.to_owned(), FileEntry { line, topic });
        }
        if manifests.hidden {
            self.unreadable.insert(file.to_owned());
        }
        for error in manifests.errors {
            self.error(file, error);
        }
    }
}

/// The error of a Topic whose declaration does not count, because another one does.
pub fn declared(key: &Key, line: usize, message: String) -> ValidationError {
    ValidationError {
        line,
        field: "metadata.name".to_owned(),
        value: key.1.clone(),
        message,
        topic: Some(format!("{}/{}", key.0, key.1)),
    }
}

/// The error of a Topic whose topic is on a Kafka cluster: an engine must not create it.
pub(crate) fn needs_a_cluster((namespace, name): &Key, topic: &Topic) -> Option<ValidationError> {
    topic.spec.cluster_ref.as_ref()?;
    Some(ValidationError {
        field: "spec.clusterRef".to_owned(),
        topic: Some(format!("{namespace}/{name}")),
        ..ValidationError::of_file(
            "names a KafkaCluster, which only the operator on Kubernetes has; `tidemark run --kafka HOST:PORT` applies Topics to a cluster",
        )
    })
}

#[cfg(test)]
mod tests;
