//! A directory of manifests as the console shows it: what it declares, and which files are invalid.
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidemark_operator::source::directory::scan;
use tidemark_resource::target::Target;
use tidemark_resource::topic::Topic;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The least time for which a reading is used.
const MIN_REREAD_INTERVAL: Duration = Duration::from_secs(1);
/// A large directory is read less often: for this many times as long as it took.
const REREAD_FACTOR: u32 = 20;
/// The namespace of manifests that name none, as in `tidemark run`.
const NAMESPACE: &str = "default";

/// A directory of manifests, or one file. It is read when a page needs it.
#[derive(Debug)]
pub struct ManifestFolder {
    path: PathBuf,
    target: Target,
    /// The last reading, and until when it is used.
    last: Mutex<Option<(Instant, Arc<FolderReading>)>>,
}

/// What a directory held.
#[derive(Debug, Default)]
pub struct FolderReading {
    /// What the names of its files are relative to.
    directory: PathBuf,
    /// By the name of its topic, each valid Topic with its file.
    pub topics: BTreeMap<String, (String, Topic)>,
    /// The names of the Topics that are invalid.
    pub invalid: BTreeSet<String>,
    /// File and validation error, by file.
    pub errors: Vec<(String, String)>,
}

impl FolderReading {
    /// The absolute path of the valid manifest of a topic.
    pub(crate) fn path_of(&self, topic: &str) -> Option<String> {
        let (file, _) = self.topics.get(topic)?;
        Some(
            std::path::absolute(self.directory.join(file))
                .ok()?
                .display()
                .to_string(),
        )
    }
}

impl ManifestFolder {
    /// Its manifests are validated for `target`.
    pub fn new(path: &Path, target: Target) -> Self {
        Self {
            target,
            path: path.to_owned(),
            last: Mutex::default(),
        }
    }

    /// What it holds. A directory that cannot be listed is one error.
    pub async fn read(&self) -> Arc<FolderReading> {
        let mut last = self.last.lock().await;
        if let Some((_, reading)) = last.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return Arc::clone(reading);
        }
        let (began, path, target) = (Instant::now(), self.path.clone(), self.target);
        let read = tokio::task::spawn_blocking(move || read(&path, target)).await;
        let read = read.map_err(std::io::Error::other).and_then(|read| read);
        let reading = Arc::new(read.unwrap_or_else(|error| FolderReading {
            errors: vec![(
                self.path.display().to_string(),
                format!("cannot be read: {error}"),
            )],
            ..FolderReading::default()
        }));
        let until = Instant::now() + MIN_REREAD_INTERVAL.max(began.elapsed() * REREAD_FACTOR);
        *last = Some((until, Arc::clone(&reading)));
        reading
    }
}

fn read(path: &Path, target: Target) -> std::io::Result<FolderReading> {
    let scan = scan::scan_for(target, path, NAMESPACE)?;
    let mut reading = FolderReading {
        directory: scan::folder(path).to_owned(),
        ..FolderReading::default()
    };
    for ((_, name), files) in scan.declared {
        let mut valid = files
            .into_iter()
            .filter_map(|(file, declaration)| Some((file, declaration.topic?)));
        if let Some((file, topic)) = valid.next() {
            reading
                .topics
                .entry(topic.topic_name().to_owned())
                .or_insert((file, topic));
        } else {
            reading.invalid.insert(name);
        }
    }
    for (file, errors) in scan.errors {
        reading
            .errors
            .extend(errors.iter().map(|error| (file.clone(), error.to_string())));
    }
    Ok(reading)
}
