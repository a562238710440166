//! The directory that gets the manifests. No file is overwritten, and none is ever seen half written: a running
//! `tidemark run` may watch it.
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use tidemark_operator::source::directory::scan;
use tidemark_platform::rename_new;
use tidemark_resource::manifest::contents::{self, Meaning, ReadOptions};
use tidemark_resource::target::Target;

use super::manifest::resource_name;
use super::source::ExistingTopic;

/// A manifest to write.
#[derive(Debug)]
pub struct NewFile {
    pub name: String,
    pub text: String,
}

/// A directory, which may not exist yet, and what its manifests declare.
#[derive(Debug)]
pub struct ManifestDirectory<'a> {
    path: &'a Path,
    topics: BTreeSet<String>,
    /// The names of its Topics, valid or not.
    resources: BTreeSet<String>,
    /// The names of the invalid ones, whose topic is not known.
    invalid: BTreeSet<String>,
}

impl<'a> ManifestDirectory<'a> {
    /// Reads the manifests that are there.
    ///
    /// # Errors
    /// It is no directory, or something in it cannot be read.
    pub fn read(path: &'a Path, target: Target) -> anyhow::Result<Self> {
        let mut directory = Self {
            path,
            topics: BTreeSet::new(),
            resources: BTreeSet::new(),
            invalid: BTreeSet::new(),
        };
        let flag = || format!("--out {}", path.display());
        if !path.try_exists().with_context(flag)? {
            return Ok(directory);
        }
        ensure!(
            path.is_dir(),
            "{} is no directory; name one, or a path that does not exist yet",
            flag()
        );
        let listing = scan::list(path).with_context(flag)?;
        let options = ReadOptions {
            namespace: "default",
            target,
        };
        for file in listing.files.values().filter(|file| file.is_file()) {
            let text = File::open(file).and_then(scan::text);
            let text = text.with_context(|| format!("read {}, which may declare a topic", file.display()))?;
            for entry in contents::read(&text, options) {
                directory.note(entry.meaning);
            }
        }
        Ok(directory)
    }

    fn note(&mut self, meaning: Meaning) {
        match meaning {
            Meaning::Topic(topic) => {
                self.topics.insert(topic.topic_name().to_owned());
                self.resources.extend(topic.metadata.name);
            }
            Meaning::KafkaTopic(strimzi) => _ = self.topics.insert(strimzi.handling.topic_name),
            Meaning::Invalid(invalid) => self.invalid.extend(invalid.key.map(|(_, name)| name)),
            _ => {}
        }
    }

    /// Whether a manifest declares this topic, or may be meant to.
    pub fn declares(&self, topic: &ExistingTopic) -> bool {
        self.topics.contains(&topic.name) || self.invalid.contains(&resource_name(topic))
    }

    /// Adds all files, or none.
    ///
    /// # Errors
    /// A name is taken, or a file cannot be written.
    pub fn add(&self, files: &[NewFile]) -> anyhow::Result<()> {
        if files.is_empty() {
            return Ok(());
        }
        self.check_names(files)?;
        let shown = self.path.display();
        fs::create_dir_all(self.path).with_context(|| format!("create {shown}"))?;
        // Hidden, and its files have no extension: what a kill leaves of it is no manifest to anyone.
        let staging = self.path.join(format!(".import-{}", uuid::Uuid::new_v4()));
        fs::create_dir(&staging).with_context(|| format!("write to {shown}"))?;
        let mut placed = Vec::with_capacity(files.len());
        let written = self.place(files, &staging, &mut placed);
        if written.is_err() {
            // The first error is the one to report.
            placed.iter().for_each(|path| _ = fs::remove_file(path));
        }
        _ = fs::remove_dir_all(&staging);
        written.with_context(|| format!("nothing is written to {shown}"))
    }

    fn check_names(&self, files: &[NewFile]) -> anyhow::Result<()> {
        for NewFile { name, .. } in files {
            let path = self.path.join(name);
            let resource = name.trim_end_matches(".yaml");
            let obstacle = if path.symlink_metadata().is_ok() {
                format!("{} exists and declares something else", path.display())
            } else if self.resources.contains(resource) {
                format!("{} has a Topic {resource} for another topic", self.path.display())
            } else {
                continue;
            };
            bail!(
                "nothing is written, because {obstacle}; rename it, name other topics, or choose another --out"
            );
        }
        Ok(())
    }

    fn place(&self, files: &[NewFile], staging: &Path, placed: &mut Vec<PathBuf>) -> anyhow::Result<()> {
        let staged = |number: usize| staging.join(number.to_string());
        for (number, file) in files.iter().enumerate() {
            write_durably(&staged(number), &file.text).with_context(|| format!("write {}", file.name))?;
        }
        for (number, file) in files.iter().enumerate() {
            let path = self.path.join(&file.name);
            rename_new(&staged(number), &path).with_context(|| format!("create {}", file.name))?;
            placed.push(path);
        }
        Ok(())
    }
}

fn write_durably(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_data()
}
