//! The statuses that `tidemark run` writes to its data directory.
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use notify::{RecursiveMode, Watcher};
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_engine::state::data_directory;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::source::directory::status_files::{
    CONTROL, StatusFiles, VALIDATION_ERRORS, is_outdated, unreadable_record,
};
use tidemark_resource::conditions::{MAX_AGE_OK, READY, STORAGE_HEALTHY, TRIM_ACTIVE};
use tidemark_resource::manifest::{ManifestState, ValidationError};
use tidemark_resource::topic::Topic;

use super::screen::{Screen, Shown, shown};
use super::{StatusView, selects};
use crate::flags::backend::announce;
use crate::flags::shared::runtime;
use crate::live_topics::{mark_unknown, mark_unobserved_edit};
use crate::output;
use crate::output::{paragraph, show};

/// Timeout of a request to `tidemark run`.
const ANSWERS_WITHIN: Duration = Duration::from_secs(3);

/// The cure for a denied permission. Files get the group of the process that writes them, not that of the directory.
const GET_ACCESS: &str = "run this as the engine's user or as a member of the engine's group (those of the process \
                          `tidemark run`), or ask the running Tidemark with --control URL";

/// The conditions that hold only while a status is up to date.
const CONDITIONS: [&str; 4] = [READY, STORAGE_HEALTHY, TRIM_ACTIVE, MAX_AGE_OK];

/// The statuses of one data directory.
#[derive(Debug)]
pub struct StatusDirectory<'a> {
    data: &'a Path,
    directory: PathBuf,
    view: &'a StatusView,
}

impl<'a> StatusDirectory<'a> {
    /// The statuses of the data directory `data`.
    pub fn new(data: &'a Path, view: &'a StatusView) -> Self {
        let directory = data.join("status");
        Self {
            data,
            directory,
            view,
        }
    }

    /// Prints the statuses on standard output.
    ///
    /// # Errors
    /// When there is no status directory, a status cannot be read, or the named Topic is not there.
    pub fn show(&self) -> anyhow::Result<()> {
        self.print().map_err(|error| match error.downcast_ref() {
            Some(cause) if is_denied(cause) => error.context(output::Tip(GET_ACCESS.to_owned())),
            _ => error,
        })
    }

    fn print(&self) -> anyhow::Result<()> {
        let Self { directory, view, .. } = self;
        if let Err(error) = std::fs::read_dir(directory)
            && is_denied(&error)
        {
            return Err(error).with_context(|| format!("read {}", directory.display()));
        }
        if !directory.is_dir() {
            bail!(
                "there are no statuses in {}: `tidemark run` writes them; name its data directory with --data",
                directory.display()
            );
        }
        let files = StatusFiles::new(directory.clone());
        files.check_format()?;
        if view.show_overdue(files.overdue_deletions())? {
            return Ok(());
        }
        let shown = self.read()?;
        if let Some(name) = view.unmatched(&shown, &[]) {
            let errors = self.errors()?;
            bail!(
                "there is no Topic {name} in {}; `tidemark status` lists all of them{}{}",
                directory.display(),
                if errors.is_empty() { "" } else { "\n" },
                errors.trim_end()
            );
        }
        announce(&self.source());
        let for_people = view.is_for_people();
        if for_people && !self.is_running()? {
            let flag = if self.cluster().is_some() { " --kafka" } else { "" };
            output::note(&format!(
                "`tidemark run{flag}` is not running on {}; these are the last known statuses",
                self.data.display()
            ));
        }
        let none_taken = directory.join(VALIDATION_ERRORS).exists();
        if for_people && shown.is_empty() && !none_taken && !view.watch {
            output::note(
                "there is no Topic yet: add a manifest to the directory that `tidemark run` watches",
            );
            return Ok(());
        }
        let mut screen = Screen::new(view, false);
        let mut text = screen.text(&shown)?;
        if for_people {
            text.push_str(&self.errors()?);
        }
        if show(&text)? && view.watch {
            self.watch(screen, shown)?;
        }
        Ok(())
    }

    /// Where the statuses are, and of which Kafka cluster if `tidemark run --kafka` has written them.
    fn source(&self) -> String {
        let source = format!("reading the statuses in {}", self.data.display());
        match self.cluster() {
            Some(cluster) => format!("{source}, of the Kafka cluster {}", text::escaped(cluster.trim())),
            None => source,
        }
    }

    fn cluster(&self) -> Option<String> {
        std::fs::read_to_string(self.directory.join("kafka")).ok()
    }

    /// Prints changes until standard output is closed.
    fn watch(&self, mut screen: Screen, mut shown: Shown) -> anyhow::Result<()> {
        let (sender, changes) = std::sync::mpsc::channel();
        let mut watcher = notify::recommended_watcher(sender).context("watch the status directory")?;
        watcher
            .watch(&self.directory, RecursiveMode::Recursive)
            .context("watch the status directory")?;
        loop {
            // Changes between the first read and the watch are found by this one.
            let now = self.read()?;
            if !screen.show_changes(&shown, &now)? {
                return Ok(());
            }
            shown = now;
            let Ok(change) = changes.recv() else { return Ok(()) };
            change.context("watch the status directory")?;
            while changes.try_recv().is_ok() {}
        }
    }

    /// The validation errors of manifests, as paragraphs.
    fn errors(&self) -> anyhow::Result<String> {
        let path = self.directory.join(VALIDATION_ERRORS);
        let Ok(text) = std::fs::read_to_string(&path) else {
            return Ok(String::new());
        };
        let errors: BTreeMap<String, Vec<ValidationError>> =
            serde_json::from_str(&text).with_context(|| format!("read {}", path.display()))?;
        let names = &self.view.names;
        let asked = |error: &&ValidationError| match &error.topic {
            _ if names.is_empty() => true,
            Some(topic) => {
                let (namespace, name) = topic.split_once('/').unwrap_or(("", topic));
                names.iter().any(|pattern| selects(pattern, namespace, name))
            }
            None => false,
        };
        let mut text = String::new();
        for (file, errors) in &errors {
            for error in errors.iter().filter(asked) {
                text.push('\n');
                text.push_str(&paragraph(&format!("{file}: "), &described(error)));
            }
        }
        Ok(text)
    }

    fn read(&self) -> anyhow::Result<Shown> {
        let (mut found, is_running) = (Vec::new(), self.is_running()?);
        for namespace in entries(&self.directory)? {
            for file in entries(&namespace)? {
                if file.extension().is_none_or(|extension| extension != "yaml") {
                    continue;
                }
                let text = match std::fs::read_to_string(&file) {
                    Ok(text) => text,
                    Err(error) if is_denied(&error) => {
                        return Err(error).with_context(|| format!("read {}", file.display()));
                    }
                    // A status that goes between the listing and the read is a Topic that went.
                    Err(_) => continue,
                };
                let mut topic: Topic =
                    serde_saphyr::from_str(&text).with_context(|| unreadable_record(&file))?;
                if is_running && is_outdated(&file) {
                    let why =
                        "`tidemark run` cannot write this status to its volume (--control asks it instead)";
                    mark_unknown(&mut topic, &CONDITIONS, Reason::Corrupt, why);
                }
                if self.view.wants_topic(&topic) {
                    found.push(topic);
                }
            }
        }
        found.iter_mut().for_each(mark_unobserved_edit);
        let mut topics = shown(found);
        if is_running && let Some((reason, why)) = self.why_stale() {
            topics
                .values_mut()
                .for_each(|topic| mark_unknown(topic, &CONDITIONS, reason, &why));
        }
        Ok(topics)
    }

    fn is_running(&self) -> anyhow::Result<bool> {
        data_directory::is_in_use(self.data).with_context(|| {
            let data = self.data.display();
            format!("cannot find out whether `tidemark run` is running on {data}; --control asks it instead")
        })
    }

    /// Why the statuses may be out of date although `tidemark run` is running.
    fn why_stale(&self) -> Option<(Reason, String)> {
        if rustix::fs::statvfs(&self.directory)
            .is_ok_and(|volume| volume.f_blocks > 0 && volume.f_bavail == 0)
        {
            let why =
                "the volume is full, so `tidemark run` cannot write statuses (--control asks it instead)";
            return Some((Reason::DiskFull, why.to_owned()));
        }
        let control = std::fs::read_to_string(self.directory.join(CONTROL)).ok()?;
        let error = answers(&control).err()?;
        Some((
            Reason::EngineUnreachable,
            format!("`tidemark run` does not answer at {control}: {error}"),
        ))
    }
}

fn is_denied(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::PermissionDenied
}

/// An error with the words that say what it means for its manifest.
fn described(error: &ValidationError) -> String {
    match error.manifest_state() {
        ManifestState::Missing => error.to_string(),
        ManifestState::NotApplied => format!("not applied: {error}"),
        ManifestState::Invalid => format!("invalid: {error}"),
    }
}

/// Checks that the process that writes the statuses answers: a process that hangs cannot report it.
fn answers(control: &str) -> anyhow::Result<()> {
    let client = ControlClient::new(control, None)?.with_deadline(ANSWERS_WITHIN);
    runtime()?.block_on(client.text("/healthz"))?;
    Ok(())
}

/// What is in a directory, in the order of names.
fn entries(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !directory.is_dir() {
        return Ok(Vec::new());
    }
    let listing = std::fs::read_dir(directory).with_context(|| format!("list {}", directory.display()))?;
    let mut paths = listing
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<Vec<_>, _>>()?;
    paths.sort();
    Ok(paths)
}
