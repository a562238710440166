//! Which Topics of the manifests a plan is about.
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::bail;
use clap::Args;
use tidemark_operator::source::directory::scan::Key;

use super::manifests::{self, Declared, Kinds, ManifestError, Read};
use super::planner::Question;
use super::selector::{self, TopicSelector};
use crate::output;

/// Which manifests are planned.
#[derive(Debug, Args)]
pub struct ManifestFlags {
    /// Manifests, directories of them with their folders, or - for standard input
    #[arg(short, long = "file", num_args = 1.., value_name = "FILE", group = "subject")]
    files: Vec<PathBuf>,
    /// Accepted as in kubectl; folders are always read
    #[arg(short = 'R', long = "recursive")]
    _recursive: bool,
    /// The manifests before the change: Topics that did not change are left out, and those that are gone are
    /// planned as deletions
    #[arg(long, value_name = "PATH")]
    base: Vec<PathBuf>,
    /// Do not fail on files that do not exist or hold no Topic
    #[arg(long)]
    ignore_missing: bool,
}

/// What is asked about, and what is to be said of the rest.
#[derive(Debug, Default)]
pub struct Subject {
    pub questions: Vec<Question>,
    pub errors: Vec<ManifestError>,
    /// What was not checked, one sentence each.
    pub notes: Vec<String>,
    /// The Topics of the questions as the base has them; `None` without a base.
    pub before: Option<BTreeMap<Key, Declared>>,
}

impl Subject {
    /// Whether there is nothing to ask, because no manifest is valid.
    pub fn has_only_errors(&self) -> bool {
        self.questions.is_empty() && !self.errors.is_empty()
    }
}

impl ManifestFlags {
    /// What to plan: without a base every Topic, else those that changed or are gone.
    ///
    /// # Errors
    /// A path does not exist or cannot be listed.
    pub fn read(
        &self,
        kinds: Kinds,
        selector: Option<&TopicSelector>,
        namespace: &str,
    ) -> anyhow::Result<Subject> {
        let paths = self.files.iter().chain(&self.base);
        if paths.filter(|path| path.as_os_str() == "-").count() > 1 {
            bail!("standard input can be read once: name - for only one of --file and --base");
        }
        let mut read = manifests::read(&self.files, kinds, namespace)?;
        self.check_missing(&read)?;

        let base = manifests::read(&self.base, kinds, namespace)?;
        // A misspelt base would hide every deletion.
        self.check_missing(&base)?;
        read.check_removed(&base);
        let mut before: BTreeMap<Key, Declared> = base.topics;
        let mut earlier = BTreeMap::new();
        let mut questions = Vec::new();
        for (key, declared) in read.topics {
            let is_same = |before: &Declared| {
                before.topic.spec == declared.topic.spec
                    && before.topic.metadata.labels == declared.topic.metadata.labels
                    && before.topic.is_paused() == declared.topic.is_paused()
            };
            let was = before.remove(&key);
            if !was.as_ref().is_some_and(is_same) {
                earlier.extend(was.map(|was| (key, was)));
                questions.push(Question::Declared(declared));
            }
        }
        let gone = before
            .into_iter()
            .filter(|(key, _)| !read.hidden && !read.named.contains(key));
        questions.extend(gone.map(|(_, before)| {
            let file = self.removed_from(&before.file).unwrap_or(before.file);
            Question::Deleted(Declared { file, ..before })
        }));
        Ok(Subject {
            questions: selector::select(selector, questions, &mut read.errors),
            errors: read.errors,
            notes: Vec::new(),
            before: (!self.base.is_empty()).then_some(earlier),
        })
    }

    /// Where a file of the base was among the planned ones: the base is often a temporary copy.
    fn removed_from(&self, file: &str) -> Option<String> {
        let ([base], [now]) = (&self.base[..], &self.files[..]) else {
            return None;
        };
        let within = Path::new(file).strip_prefix(base).ok()?;
        let path = match base.is_dir() {
            true => now.join(within),
            false => now.clone(),
        };
        (now.as_os_str() != "-").then(|| path.display().to_string())
    }

    fn check_missing(&self, read: &Read) -> anyhow::Result<()> {
        for missing in &read.missing {
            if !self.ignore_missing {
                bail!("{missing}");
            }
            output::note(missing);
        }
        Ok(())
    }
}
