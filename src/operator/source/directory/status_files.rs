//! Topics of a directory with their statuses, as files: what an API server would store.
//!
//! A file holds what a manifest does not: generation, deletion mark, finalizer and status. It is replaced
//! atomically by a rename. Nothing is written or removed through a link.
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::thread;

use parking_lot::Mutex;
use tidemark_log::fs::private;
use tidemark_log::store::format;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::overdue_deletion::OverdueDeletion;
use tidemark_resource::topic::Topic;

use super::scan::Key;
use crate::backend::engine::ControlClient;

/// The validation errors of manifests, beside the records: an object of lists, by the name of the file.
pub const VALIDATION_ERRORS: &str = "faults.json";

/// The deletions that are due and wait, beside the records.
const OVERDUE_DELETIONS: &str = "overdue.json";

/// Annotation of a record: the file that declares the Topic. It keeps priority over copies.
pub(crate) const MANIFEST_ANNOTATION: &str = "tidemark.dev/manifest";

/// The file with the URL of the process that writes the records.
pub const CONTROL: &str = "control";

/// The file with the format version of the directory. No namespace has a dot in its name.
const FORMAT: &str = "format.json";
const FORMAT_VERSION: u32 = 1;

/// The extension of a file that is being written.
const TEMPORARY: &str = "tmp";
/// The extension that it gets if it was to replace a record, and cannot be written.
const UNWRITTEN: &str = "unwritten";

const RECORDS_PER_THREAD: usize = 4;

/// The records of a data directory: `DATA/status/<namespace>/<name>.yaml`.
#[derive(Debug)]
pub struct StatusFiles {
    root: PathBuf,
}

impl StatusFiles {
    /// Records under `root`.
    pub fn new(root: PathBuf) -> Self {
        Self { root }
    }

    /// Checks that this release can read the records.
    ///
    /// # Errors
    /// When they have a newer format version.
    pub fn check_format(&self) -> io::Result<()> {
        let path = self.root.join(FORMAT);
        format::check_json(&fs::read(&path).unwrap_or_default(), FORMAT_VERSION)
            .map_err(|newer| io::Error::other(format!("{} cannot be read: {newer}", path.display())))
    }

    /// Checks that every record can be read. Without its record, a Topic whose manifest is missing is not paused, and
    /// one whose manifest is there counts as edited, which sets back a manual raise.
    ///
    /// # Errors
    /// It names the first one that cannot.
    pub fn check_records(&self) -> io::Result<()> {
        match self.paths().find(|path| read(path).is_none()) {
            None => Ok(()),
            Some(path) => Err(io::Error::other(unreadable_record(&path))),
        }
    }

    /// Every record that can be read; see [`Self::check_records`].
    pub fn load(&self) -> BTreeMap<Key, Topic> {
        let mut records = BTreeMap::new();
        for path in self.paths() {
            let Some(topic) = read(&path) else {
                tracing::warn!(path = %path.display(), "cannot read status file; the status is computed again");
                continue;
            };
            if let (Some(namespace), Some(name)) =
                (topic.metadata.namespace.clone(), topic.metadata.name.clone())
            {
                records.insert((namespace, name), topic);
            }
        }
        records
    }

    /// The files of the records. No Topic begins with a dot, but what macOS and editors put beside a file does.
    fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let all = entries(&self.root)
            .into_iter()
            .flat_map(|namespace| entries(&namespace));
        all.filter(|path| {
            path.extension().is_some_and(|extension| extension == "yaml")
                && path
                    .file_name()
                    .is_some_and(|name| !name.as_encoded_bytes().starts_with(b"."))
        })
    }

    /// One record, if there is one that can be read.
    pub fn read(&self, key: &Key) -> Option<Topic> {
        read(&self.path(key))
    }

    fn path(&self, key: &Key) -> PathBuf {
        self.root.join(&key.0).join(format!("{}.yaml", key.1))
    }

    /// Replaces a record.
    ///
    /// # Errors
    /// When the file system fails; the old record stays.
    pub fn write(&self, key: &Key, topic: &Topic) -> io::Result<()> {
        let text = serde_saphyr::to_string(topic).map_err(io::Error::other)?;
        let path = self.path(key);
        self.replace(&path, text.as_bytes()).inspect_err(|_| {
            // A disk that fails flushes still lets a file be renamed, and readers see that.
            let _ = fs::rename(path.with_extension(TEMPORARY), path.with_extension(UNWRITTEN));
        })?;
        remove_if_there(&path.with_extension(UNWRITTEN))?;
        let format = self.root.join(FORMAT);
        if format.exists() {
            return Ok(());
        }
        self.replace(
            &format,
            format!("{{\"formatVersion\": {FORMAT_VERSION}}}\n").as_bytes(),
        )
    }

    /// Replaces several records, and returns those that keep their old content. They are written side by side, so that
    /// they share the flushes of the disk.
    pub(super) fn write_all<'a>(&self, records: &[(&'a Key, &Topic)]) -> Vec<(&'a Key, io::Error)> {
        let write = |records: &[(&'a Key, &Topic)]| -> Vec<_> {
            records
                .iter()
                .filter_map(|(key, topic)| Some((*key, self.write(key, topic).err()?)))
                .collect()
        };
        // The first one writes the format too.
        let (first, others) = records.split_at(records.len().min(1));
        let failed = Mutex::new(write(first));
        let write = |records| {
            let errors = write(records);
            failed.lock().extend(errors);
        };
        thread::scope(|scope| {
            for part in others.chunks(RECORDS_PER_THREAD) {
                if thread::Builder::new()
                    .spawn_scoped(scope, move || write(part))
                    .is_err()
                {
                    write(part);
                }
            }
        });
        failed.into_inner()
    }

    /// Replaces the list of validation errors; without errors there is no file.
    ///
    /// # Errors
    /// When the file system fails; the old list stays.
    pub(crate) fn write_errors(&self, errors: &BTreeMap<String, Vec<ValidationError>>) -> io::Result<()> {
        let path = self.root.join(VALIDATION_ERRORS);
        if errors.is_empty() {
            return remove_if_there(&path);
        }
        self.replace(&path, &serde_json::to_vec_pretty(errors)?)
    }

    /// The validation errors of the last reading, by file.
    pub fn errors(&self) -> BTreeMap<String, Vec<ValidationError>> {
        let text = fs::read(self.root.join(VALIDATION_ERRORS)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    /// Replaces the list of overdue deletions; without any there is no file.
    pub(super) fn write_overdue(&self, deletions: &[OverdueDeletion]) -> io::Result<()> {
        let path = self.root.join(OVERDUE_DELETIONS);
        if deletions.is_empty() {
            return remove_if_there(&path);
        }
        self.replace(&path, &serde_json::to_vec_pretty(deletions)?)
    }

    /// The deletions that were due and had to wait at the last try.
    pub fn overdue_deletions(&self) -> Vec<OverdueDeletion> {
        let text = fs::read(self.root.join(OVERDUE_DELETIONS)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    /// Writes the URL of the process that writes these records.
    ///
    /// # Errors
    /// When the file system fails.
    pub fn write_control(&self, client: &ControlClient) -> io::Result<()> {
        self.replace(&self.root.join(CONTROL), client.url().as_bytes())
    }

    /// Removes a record; one that is not there is removed.
    ///
    /// # Errors
    /// When the file system fails.
    pub fn remove(&self, key: &Key) -> io::Result<()> {
        let path = self.path(key);
        for folder in [Some(self.root.as_path()), path.parent()].into_iter().flatten() {
            if !is_folder(folder)? {
                return Ok(());
            }
        }
        remove_if_there(&path.with_extension(UNWRITTEN))?;
        remove_if_there(&path)
    }

    /// Readers find the old content or the new, whole, also after a power loss.
    fn replace(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        if let Some(data) = self.root.parent() {
            private::create_dir_all(data)?;
        }
        for folder in [Some(self.root.as_path()), path.parent()].into_iter().flatten() {
            if !is_folder(folder)? {
                // Unlike `create_dir`, it accepts that another thread was first.
                private::create_dir_all(folder)?;
            }
        }
        let temporary = path.with_extension(TEMPORARY);
        remove_if_there(&temporary)?;
        let mut file = private::create_file(&temporary)?;
        file.write_all(content)?;
        file.sync_data()?;
        drop(file);
        fs::rename(temporary, path)
    }
}

/// Whether a folder is there; a link or a file in its place is an error.
fn is_folder(path: &Path) -> io::Result<bool> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => Ok(true),
        Ok(_) => Err(io::Error::new(
            io::ErrorKind::NotADirectory,
            format!(
                "{} is not a directory; links inside a data directory are not followed",
                path.display()
            ),
        )),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

fn remove_if_there(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Whether the last attempt to replace this record has failed.
pub fn is_outdated(record: &Path) -> bool {
    record.with_extension(UNWRITTEN).exists()
}

/// The error about a record that cannot be read, with its cure.
pub fn unreadable_record(path: &Path) -> String {
    format!(
        "the status file {} is unreadable; check that the manifest of its Topic exists and is up to date, then \
         remove the status file",
        path.display()
    )
}

fn read(path: &Path) -> Option<Topic> {
    serde_saphyr::from_str(&fs::read_to_string(path).ok()?).ok()
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let Ok(listing) = fs::read_dir(folder) else {
        return Vec::new();
    };
    let mut paths: Vec<PathBuf> = listing.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.sort();
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_record_is_written_or_removed_through_a_link() {
        let home = tempfile::tempdir().unwrap();
        let (data, elsewhere) = (home.path().join("data"), home.path().join("elsewhere"));
        fs::create_dir_all(data.join("status")).unwrap();
        fs::create_dir(&elsewhere).unwrap();
        fs::write(elsewhere.join("orders.yaml"), "theirs").unwrap();
        std::os::unix::fs::symlink(&elsewhere, data.join("status/shop")).unwrap();
        let records = StatusFiles::new(data.join("status"));
        let key = ("shop".to_owned(), "orders".to_owned());
        assert!(records.replace(&records.path(&key), b"ours").is_err());
        assert!(records.remove(&key).is_err());
        assert_eq!(fs::read(elsewhere.join("orders.yaml")).unwrap(), b"theirs");
        assert_eq!(fs::read_dir(&elsewhere).unwrap().count(), 1);
        let own = ("own".to_owned(), "orders".to_owned());
        records.replace(&records.path(&own), b"ours").unwrap();
        assert_eq!(fs::read(records.path(&own)).unwrap(), b"ours");
        records.remove(&own).unwrap();
        assert!(!records.path(&own).exists());
    }
}
