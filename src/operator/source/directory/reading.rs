//! Repeated readings of a directory, which parse only the files that have changed.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use kube::ResourceExt as _;
use tidemark_resource::manifest::Manifests;
use tidemark_resource::manifest::contents::{self, ManifestEntry, Meaning, ReadOptions, TopicKind};
use tidemark_resource::manifest::skipped::{Mentions, Skipped, SkippedKind, Subject};
use tidemark_resource::target::Target;
use tidemark_resource::topic::Topic;

use super::file_contents;
use super::rules::{self, RulesReading};
use super::scan::{self, Scan};

/// One reading: what the directory declares, and what else is in it.
#[derive(Debug, Default)]
pub struct DirectoryReading {
    pub scan: Scan,
    pub unapplied: Unapplied,
    /// The file of rules, where there is one. It is read after the manifests, so it is never older than they are.
    pub rules: Option<RulesReading>,
}

/// What `run` does not apply although it may bear on topics.
#[derive(Debug, Default)]
pub struct Unapplied {
    /// A sentence for each, with file and line.
    pub notes: Vec<String>,
    /// For each name that one of them mentions, the first such note.
    by_name: BTreeMap<String, usize>,
    /// The first that may be about any name.
    about_any: Option<usize>,
}

impl Unapplied {
    /// The note on something that could still be meant to declare the Topic.
    pub(crate) fn mentioning(&self, topic: &Topic) -> Option<&str> {
        let named = self
            .by_name
            .get(&topic.name_any())
            .or_else(|| self.by_name.get(topic.topic_name()));
        self.notes
            .get(named.copied().or(self.about_any)?)
            .map(String::as_str)
    }

    fn add(&mut self, file: &str, entry: &ManifestEntry) {
        let Some(skipped) = skipped(&entry.meaning) else {
            return;
        };
        let Skipped { subject, reason, .. } = &skipped;
        let index = self.notes.len();
        let line = if entry.line == 0 {
            String::new()
        } else {
            format!(":{}", entry.line)
        };
        self.notes
            .push(format!("{file}{line}: {subject} is not applied: {reason}"));
        match skipped.mentions {
            Mentions::Any => _ = self.about_any.get_or_insert(index),
            Mentions::Names(names) => names
                .into_iter()
                .for_each(|name| _ = self.by_name.entry(name).or_insert(index)),
        }
    }
}

fn skipped(meaning: &Meaning) -> Option<Skipped> {
    let kafka_topic = |name: &str, mentions| Skipped {
        subject: Subject::Named(format!("KafkaTopic {name}").trim_end().to_owned()),
        reason: "Strimzi applies KafkaTopics; `tidemark plan --kafka` checks them".to_owned(),
        mentions,
        kind: SkippedKind::Other,
    };
    match meaning {
        Meaning::Skipped(skipped) | Meaning::KafkaCluster(skipped) => Some(skipped.clone()),
        Meaning::KafkaTopic(strimzi) => {
            let (name, topic_name) = (strimzi.topic.name_any(), strimzi.handling.topic_name.clone());
            Some(kafka_topic(
                &name,
                Mentions::Names([name.clone(), topic_name].into()),
            ))
        }
        // Its topic may have any name.
        Meaning::Invalid(invalid) if invalid.kind == Some(TopicKind::KafkaTopic) => Some(kafka_topic(
            invalid.key.as_ref().map_or("", |(_, name)| name),
            Mentions::Any,
        )),
        Meaning::Kustomization(kustomization) => Some(Skipped {
            subject: Subject::Field(kustomization.transformation.as_ref()?.0.to_string()),
            reason: "the manifests count as they are; to apply it, run on the output of `kubectl kustomize`"
                .to_owned(),
            mentions: Mentions::none(),
            kind: SkippedKind::Other,
        }),
        _ => None,
    }
}

/// Reads one directory again and again.
#[derive(Debug)]
pub struct DirectoryReader {
    directory: PathBuf,
    namespace: String,
    target: Target,
    rules_file: Option<PathBuf>,
    hasher: RandomState,
    /// Each file at the last reading.
    parsed: HashMap<String, ParsedFile>,
}

#[derive(Debug)]
struct ParsedFile {
    /// A hash of what the other fields depend on. Times of files would miss two edits within one tick of
    /// their clock.
    hash: u64,
    entries: Vec<ManifestEntry>,
    /// Whether the file holds nothing but valid manifests.
    is_sound: bool,
    /// Its text; only the comments where all of it are valid Topics, whose topics are known.
    text: Arc<str>,
}

impl ParsedFile {
    fn new(hash: u64, text: &str, entries: Vec<ManifestEntry>) -> Self {
        let all = |is: fn(&Meaning) -> bool| entries.iter().all(|entry| is(&entry.meaning));
        let has_only_topics = all(|meaning| matches!(meaning, Meaning::Topic(_)));
        let is_sound = has_only_topics
            || all(|meaning| matches!(meaning, Meaning::Kustomization(_)))
            || all(|meaning| !matches!(meaning, Meaning::Invalid(_))) && contents::has_only_resources(text);
        let text = if has_only_topics {
            let comments = text
                .lines()
                .map(|line| line.split_once('#').map_or("", |(_, comment)| comment));
            comments.collect::<Vec<_>>().join("\n").into()
        } else {
            text.into()
        };
        Self {
            hash,
            entries,
            is_sound,
            text,
        }
    }
}

impl DirectoryReader {
    pub fn new(directory: PathBuf, namespace: String, target: Target) -> Self {
        Self {
            directory,
            namespace,
            target,
            rules_file: None,
            hasher: RandomState::new(),
            parsed: HashMap::new(),
        }
    }

    /// This reader, which reads this file of rules too.
    pub fn with_rules(self, rules_file: Option<PathBuf>) -> Self {
        Self { rules_file, ..self }
    }

    /// # Errors
    /// When the directory cannot be listed.
    pub fn read(&mut self) -> io::Result<DirectoryReading> {
        std::fs::metadata(&self.directory)?;
        let metadata = std::fs::metadata(scan::folder(&self.directory))?;
        let listing = scan::list(&self.directory)?;
        let mut reading = DirectoryReading::default();
        reading.scan.place = (metadata.dev(), metadata.ino());
        for (folder, error) in &listing.unreadable {
            reading.scan.cannot_read(folder, error.clone());
        }
        let options = ReadOptions {
            namespace: &self.namespace,
            target: self.target,
        };
        let mut before = std::mem::take(&mut self.parsed);
        let mut unsound = BTreeSet::new();
        for (name, path) in &listing.files {
            let text = match scan::read(path) {
                Ok(Some(text)) => text,
                Ok(None) => continue,
                Err(error) => {
                    reading.scan.cannot_read(name, format!("cannot be read: {error}"));
                    continue;
                }
            };
            let hash = self
                .hasher
                .hash_one((&text, file_contents::chart_of_template(path, &text)));
            let same = before.remove(name).filter(|known| known.hash == hash);
            let parsed = same.unwrap_or_else(|| {
                ParsedFile::new(hash, &text, file_contents::entries(path, &text, options))
            });
            reading
                .scan
                .take(name, Manifests::from_entries(&parsed.entries, TopicKind::Topic));
            for entry in &parsed.entries {
                reading.unapplied.add(name, entry);
            }
            if !parsed.is_sound {
                unsound.insert(name.clone());
            }
            if !parsed.text.trim().is_empty() {
                reading.scan.texts.insert(name.clone(), Arc::clone(&parsed.text));
            }
            self.parsed.insert(name.clone(), parsed);
        }
        for (name, path) in listing.others() {
            if let Some(entry) = file_contents::unread(path) {
                reading.unapplied.add(name, &entry);
            } else if path.is_symlink() && !path.exists() {
                // It may have led to a folder.
                unsound.insert(name.clone());
            }
        }
        reading.scan.unsound = Arc::new(unsound);
        reading.scan.devices = listing.devices;
        reading.rules = self.rules_file.as_deref().map(rules::read);
        Ok(reading)
    }
}
