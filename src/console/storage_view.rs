//! What every page of a storage is made from: the survey and the statuses that the commands print.
use std::sync::Arc;

use tidemark_core::contract::Owner;
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::inspect::{StorageSurvey, TopicDeclaration};
use tidemark_core::survey::{CommandLines, TopicSurvey};
use tidemark_core::text::flag_with;
use tidemark_resource::unready::UnreadyTopic;

use super::address::PageAddress;
use super::manifests::FolderReading;
use super::precision::Precision;
use super::statuses::Statuses;

/// How the commands on pages begin, as shell words.
#[derive(Debug, Clone, Default)]
pub struct CommandWords {
    /// The flags that lead to the main storage and its readers.
    pub flags: String,
    /// What runs `tidemark` where the engine is; the program of this machine without it.
    pub engine_program: Option<String>,
    /// `kubectl` with the flags that choose the Kubernetes cluster.
    pub kubectl: Option<String>,
    /// `HOST:PORT` for Kafka's own tools.
    pub bootstrap: Option<String>,
}

impl CommandWords {
    /// The words for a storage of this kind, which names the `address` of a broker if it is a Kafka cluster.
    pub(crate) fn on(mut self, kind: StorageKind, address: &str) -> Self {
        if kind == StorageKind::Kafka {
            self.engine_program = None;
            self.bootstrap = Some(address.to_owned()).filter(|address| !address.is_empty());
            if !self.flags.contains("--kafka") {
                let kafka = flag_with("kafka", self.bootstrap.as_deref().unwrap_or("HOST:PORT"));
                self.flags = format!("{kafka} {}", self.flags).trim_end().to_owned();
            }
        }
        self
    }

    pub(crate) fn lines(&self) -> CommandLines<'_> {
        CommandLines {
            program: self.engine_program.as_deref().unwrap_or("tidemark"),
            flags: &self.flags,
            kubectl: self.kubectl.as_deref().unwrap_or("kubectl"),
        }
    }
}

/// One storage, as the page at an address shows it.
#[derive(Debug)]
pub(crate) struct StorageView {
    pub address: PageAddress,
    pub precision: Precision,
    pub surveyed: Arc<StorageSurvey>,
    pub statuses: Statuses,
    /// The directory of manifests, where there is one.
    pub folder: Option<Arc<FolderReading>>,
    pub commands: CommandWords,
}

/// Whether a topic is as something declares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeclarationState {
    /// Its Topic is deleted. The topic stays for a delay, or for this reason.
    PendingDeletion(Option<Reason>),
    ManifestGone,
    NotReady(Reason),
    InvalidManifest,
    Applied,
    /// Nothing here applies it, or its status is unknown.
    Declared,
    DeclaredElsewhere,
    Undeclared,
}

fn resource(owner: &Owner) -> String {
    format!("{}/{}", owner.namespace, owner.name)
}

impl StorageView {
    pub fn topics(&self) -> &[TopicSurvey] {
        &self.surveyed.survey.topics
    }

    pub fn declaration(&self, topic: &str) -> Option<&TopicDeclaration> {
        self.surveyed.declared.get(topic)
    }

    /// The status of the Topic that owns a topic, or else of one that asks for it, unless that is ready.
    pub fn unready(&self, topic: &str) -> Option<&UnreadyTopic> {
        match self
            .declaration(topic)
            .and_then(|declared| declared.owner.as_ref())
        {
            Some(owner) => self.statuses.unready.get(&resource(owner)),
            None => self.statuses.unready.values().find(|one| one.topic == topic),
        }
    }

    pub fn state(&self, topic: &TopicSurvey) -> DeclarationState {
        let (declared, folder) = (self.declaration(&topic.name), self.folder.as_deref());
        let owner = declared.and_then(|declared| declared.owner.as_ref());
        let has_manifest = folder.is_some_and(|folder| folder.topics.contains_key(&topic.name));
        let blocked_deletion = declared.and_then(|declared| declared.deletion);
        let of_status = self.unready(&topic.name).map(|one| one.reason);
        if blocked_deletion.is_some() || topic.deletion_due_ms.is_some() {
            DeclarationState::PendingDeletion(blocked_deletion)
        } else if owner.is_some_and(|owner| self.statuses.removed.contains_key(&resource(owner))) {
            DeclarationState::ManifestGone
        } else if let Some(reason) = of_status.or(declared.and_then(|declared| declared.not_ready)) {
            DeclarationState::NotReady(reason)
        } else if !has_manifest && folder.is_some_and(|folder| folder.invalid.contains(&topic.name)) {
            DeclarationState::InvalidManifest
        } else if owner.is_some() && self.statuses.are_complete {
            DeclarationState::Applied
        } else if has_manifest
            || owner.is_some()
            || (declared.is_some() && self.precision == Precision::Bounds)
        {
            DeclarationState::Declared
        } else if topic.managed_by.is_some() {
            DeclarationState::DeclaredElsewhere
        } else {
            DeclarationState::Undeclared
        }
    }

    /// Whether a valid manifest or a resource declares it.
    pub fn is_declared(&self, topic: &TopicSurvey) -> bool {
        match self.state(topic) {
            DeclarationState::Applied
            | DeclarationState::Declared
            | DeclarationState::DeclaredElsewhere
            | DeclarationState::ManifestGone => true,
            DeclarationState::NotReady(_) => self
                .declaration(&topic.name)
                .is_none_or(|declared| declared.owner.is_some()),
            DeclarationState::PendingDeletion(_)
            | DeclarationState::InvalidManifest
            | DeclarationState::Undeclared => false,
        }
    }

    /// What could not be read, as sentences. A full volume has a banner of its own.
    pub fn problems(&self) -> Vec<String> {
        let survey = &self.surveyed.survey;
        let mut problems = survey.all_problems();
        problems.retain(|problem| Some(problem.as_str()) != survey.full_volume());
        problems.extend(self.statuses.unknown.clone());
        problems
    }
}
