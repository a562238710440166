//! The Topics of a directory that are not applied as they are declared. No storage knows them: it may never have
//! taken their topics, and a manifest that was removed is still in force there.
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::reason::Reason;
use tidemark_core::survey::Survey;
use tidemark_operator::resource::conditions::READY;
use tidemark_operator::resource::manifest::{ManifestState, ValidationError};
use tidemark_operator::resource::status::TopicStatus;
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tokio::sync::OnceCell;

use super::manifests::FolderReading;

/// The reasons of `Ready` that are about a Topic itself. The list of topics shows those of the guard and the storage.
const LISTED_REASONS: [Reason; 11] = [
    Reason::Conflict,
    Reason::DeletionUnconfirmed,
    Reason::Immutable,
    Reason::Invalid,
    Reason::NameCollision,
    Reason::NewerRelease,
    Reason::NotAuthorized,
    Reason::PartitionDecrease,
    Reason::Paused,
    Reason::TopicMissing,
    Reason::Unsupported,
];

/// Why a Topic is not applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TopicState {
    NotReady(Reason),
    /// Its manifest is gone, and that does not count as a deletion yet.
    Removed,
    /// The cluster lacks its topic, and this process creates none.
    Absent,
}

/// A Topic that is not applied as it is declared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnappliedTopic {
    pub name: String,
    pub state: TopicState,
    pub message: String,
}

impl UnappliedTopic {
    /// The valid manifests whose topics a cluster does not list.
    pub fn absent_from(survey: &Survey, folder: &FolderReading) -> Vec<Self> {
        let absent = folder
            .topics
            .iter()
            .filter(|(topic, _)| survey.topic(topic).is_none());
        let describe = |(topic, (file, _)): (&String, &(String, _))| Self {
            name: topic.clone(),
            state: TopicState::Absent,
            message: format!("{file} declares it; `tidemark plan` shows whether the cluster would take it"),
        };
        absent.map(describe).collect()
    }

    /// `key` is `namespace/name`.
    fn not_ready(key: &str, status: &TopicStatus) -> Option<Self> {
        let ready = status
            .conditions
            .iter()
            .flatten()
            .find(|condition| condition.kind == READY)?;
        let reason = Reason::named(&ready.reason);
        LISTED_REASONS.contains(&reason).then(|| Self {
            name: key.to_owned(),
            state: TopicState::NotReady(reason),
            message: ready.message.clone(),
        })
    }

    fn removed(file: &str, error: &ValidationError) -> Option<Self> {
        let is_missing = error.manifest_state() == ManifestState::Missing;
        Some(Self {
            name: error.topic.clone().filter(|_| is_missing)?,
            state: TopicState::Removed,
            message: format!("{file} {error}"),
        })
    }
}

/// Follows the statuses of the Topics that this process applies.
#[derive(Debug)]
pub struct TopicStates {
    files: Arc<StatusFiles>,
    /// By `namespace/name`; `None` for a Topic that is applied or gone.
    known: Mutex<BTreeMap<String, Option<Box<UnappliedTopic>>>>,
    /// A status that is as an earlier run left it is not reported, so the first page reads the files.
    recalled: OnceCell<()>,
}

impl TopicStates {
    pub fn new(files: StatusFiles) -> Self {
        Self {
            files: Arc::new(files),
            known: Mutex::default(),
            recalled: OnceCell::new(),
        }
    }

    /// Takes up a report of the source of these Topics.
    pub fn note(&self, report: &SourceReport) {
        let (key, unapplied) = match report {
            SourceReport::Status { topic, status } => (topic, UnappliedTopic::not_ready(topic, status)),
            SourceReport::Gone { topic } => (topic, None),
            _ => return,
        };
        let mut known = self.known.lock();
        // Until the files are read, an entry has to override what they hold.
        if unapplied.is_none() && self.recalled.initialized() {
            known.remove(key);
        } else {
            known.insert(key.clone(), unapplied.map(Box::new));
        }
    }

    /// By name, without those that `folder` has as invalid.
    pub(crate) async fn unapplied(&self, folder: &FolderReading) -> Vec<UnappliedTopic> {
        self.recalled.get_or_init(|| self.recall()).await;
        let errors = self.read(StatusFiles::errors).await;
        let mut known = self.known.lock();
        known.retain(|_, unapplied| unapplied.is_some());
        let not_ready = known.values().flatten().map(|one| UnappliedTopic::clone(one));
        let removed = errors.iter().flat_map(|(file, errors)| {
            errors
                .iter()
                .filter_map(move |error| UnappliedTopic::removed(file, error))
        });
        let is_invalid = |key: &str| {
            key.split_once('/')
                .is_some_and(|(_, name)| folder.invalid.contains(name))
        };
        let listed = not_ready.chain(removed).filter(|one| !is_invalid(&one.name));
        // A Topic that is both not ready and removed is listed as removed.
        let by_name: BTreeMap<_, _> = listed.map(|one| (one.name.clone(), one)).collect();
        by_name.into_values().collect()
    }

    async fn recall(&self) {
        let stored = self.read(StatusFiles::load).await;
        let mut known = self.known.lock();
        for ((namespace, name), topic) in stored {
            let key = format!("{namespace}/{name}");
            if let Some(unapplied) = topic
                .status
                .and_then(|status| UnappliedTopic::not_ready(&key, &status))
            {
                known.entry(key).or_insert_with(|| Some(Box::new(unapplied)));
            }
        }
    }

    async fn read<T: Default + Send + 'static>(&self, read: fn(&StatusFiles) -> T) -> T {
        let files = Arc::clone(&self.files);
        tokio::task::spawn_blocking(move || read(&files))
            .await
            .unwrap_or_default()
    }
}
