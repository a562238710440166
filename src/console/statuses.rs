//! The statuses of Topics, as `tidemark status` and `kubectl get` print them.
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_operator::source::kubernetes::ClusterSettings;
use tidemark_resource::manifest::ManifestState;
use tidemark_resource::unready::UnreadyTopic;
use tokio::sync::OnceCell;

use super::kept::PATIENCE;

/// Where a console gets them.
#[derive(Debug, Default)]
pub enum StatusSource {
    /// The console knows only what the storage says.
    #[default]
    None,
    Directory(Arc<DirectoryStatuses>),
    /// The operator of this process.
    Operator(Box<ClusterSettings>),
    /// The read-only API of an operator.
    Remote(Box<ControlClient>),
}

/// What they say of one storage.
#[derive(Debug, Default)]
pub(crate) struct Statuses {
    /// By `namespace/name`.
    pub unready: BTreeMap<String, UnreadyTopic>,
    /// By `namespace/name`, what is said of a manifest that is gone, while that does not count as a deletion yet.
    pub removed: BTreeMap<String, String>,
    /// Whether a Topic that is not among them is ready.
    pub are_complete: bool,
    /// Whether this process applies the directory of manifests.
    pub are_followed: bool,
    /// Why they could not be read.
    pub unknown: Option<String>,
}

impl StatusSource {
    pub(crate) async fn read(&self, cluster: &str) -> Statuses {
        let unready = match self {
            Self::None => return Statuses::default(),
            Self::Directory(directory) => return directory.read().await,
            Self::Operator(settings) => settings
                .clusters
                .unready_topics()
                .ok_or("the operator has not listed them".to_owned()),
            Self::Remote(api) => {
                let api = api.clone().with_deadline(PATIENCE);
                api.get("/v1/unready").await.map_err(|error| error.to_string())
            }
        };
        let unknown = unready
            .as_ref()
            .err()
            .map(|why| format!("the statuses of Topics are unknown: {why}"));
        let own = unready.into_iter().flatten().filter(|one| one.cluster == cluster);
        Statuses {
            unready: own.map(|one| (one.resource.clone(), one)).collect(),
            are_complete: unknown.is_none(),
            unknown,
            ..Statuses::default()
        }
    }
}

/// Follows the statuses of the Topics that this process applies.
#[derive(Debug)]
pub struct DirectoryStatuses {
    files: Arc<StatusFiles>,
    /// By `namespace/name`; `None` for a Topic that is ready or gone.
    known: Mutex<BTreeMap<String, Option<Box<UnreadyTopic>>>>,
    /// A status that is as an earlier run left it is not reported, so the first page reads the files.
    recalled: OnceCell<()>,
}

impl DirectoryStatuses {
    pub fn new(files: StatusFiles) -> Self {
        Self {
            files: Arc::new(files),
            known: Mutex::default(),
            recalled: OnceCell::new(),
        }
    }

    /// Takes up a report of the source of these Topics.
    pub fn note(&self, report: &SourceReport) {
        let (key, unready) = match report {
            SourceReport::Status { topic, status } => (topic, UnreadyTopic::of(topic, status)),
            SourceReport::Gone { topic } => (topic, None),
            _ => return,
        };
        let mut known = self.known.lock();
        // Until the files are read, an entry has to override what they hold.
        if unready.is_none() && self.recalled.initialized() {
            known.remove(key);
        } else {
            known.insert(key.clone(), unready.map(Box::new));
        }
    }

    async fn read(&self) -> Statuses {
        self.recalled.get_or_init(|| self.recall()).await;
        let mut statuses = Statuses {
            are_followed: true,
            are_complete: true,
            ..Statuses::default()
        };
        for (file, errors) in self.read_files(StatusFiles::errors).await {
            let missing = errors
                .iter()
                .filter(|error| error.manifest_state() == ManifestState::Missing);
            statuses
                .removed
                .extend(missing.filter_map(|error| Some((error.topic.clone()?, format!("{file} {error}")))));
        }
        let mut known = self.known.lock();
        known.retain(|_, unready| unready.is_some());
        statuses.unready.extend(
            known
                .values()
                .flatten()
                .map(|one| (one.resource.clone(), UnreadyTopic::clone(one))),
        );
        statuses
    }

    async fn recall(&self) {
        let stored = self.read_files(StatusFiles::load).await;
        let mut known = self.known.lock();
        for ((namespace, name), topic) in stored {
            let key = format!("{namespace}/{name}");
            if let Some(unready) = topic.status.and_then(|status| UnreadyTopic::of(&key, &status)) {
                known.entry(key).or_insert_with(|| Some(Box::new(unready)));
            }
        }
    }

    async fn read_files<T: Default + Send + 'static>(&self, read: fn(&StatusFiles) -> T) -> T {
        let files = Arc::clone(&self.files);
        tokio::task::spawn_blocking(move || read(&files))
            .await
            .unwrap_or_default()
    }
}
