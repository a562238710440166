//! The resources of a directory as owners of topics.
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::contract::{NotApplied, Owner};

use super::scan::Key;
use super::scheduled::ScheduledTopic;
use crate::reconcile::{Existence, Owners, Removal};

/// The uid of a Topic from a directory: the same in every run.
pub(crate) fn uid(key: &Key) -> String {
    format!("{}{}/{}", Owner::DIRECTORY_UID_PREFIX, key.0, key.1)
}

/// What is declared at present.
#[derive(Debug)]
pub struct DeclaredTopics<'a> {
    /// Every Topic that some file declares.
    pub named: &'a BTreeSet<Key>,
    /// Every Topic that is kept, also while its manifest is missing.
    pub kept: &'a BTreeMap<Key, ScheduledTopic>,
    /// Whether all of the directory could be read.
    pub listed: bool,
    /// What holds every Topic back.
    pub doubt: Option<&'a NotApplied>,
}

impl Owners for DeclaredTopics<'_> {
    async fn exists(&self, owner: &Owner) -> Existence {
        let key = (owner.namespace.clone(), owner.name.clone());
        // A resource of a cluster that this data was in before: it can only be adopted.
        if owner.uid != uid(&key) {
            return Existence::Gone;
        }
        if self.named.contains(&key) || self.kept.get(&key).is_some_and(|entry| !entry.is_moved) {
            return Existence::Exists;
        }
        if self.listed {
            Existence::Moved
        } else {
            Existence::Unknown("the directory cannot be read".to_owned())
        }
    }

    async fn removal(&self, owner: &Owner) -> Removal {
        let doubt = self.doubt(owner);
        doubt.map_or(Removal::Requested, |doubt| Removal::Unconfirmed(doubt.message))
    }

    fn how_to_keep(&self, _: &Owner) -> Option<String> {
        Some("To change its spec, put the edited manifest back, and remove it once it is applied. To keep the topic, restore its manifest".to_owned())
    }

    fn doubts_only_rules(&self, owner: &Owner) -> bool {
        let key = (owner.namespace.clone(), owner.name.clone());
        self.doubt.is_some() && self.kept.get(&key).is_some_and(|entry| entry.doubt.is_none())
    }

    fn doubt(&self, owner: &Owner) -> Option<NotApplied> {
        let key = (owner.namespace.clone(), owner.name.clone());
        self.kept.get(&key)?.doubt.as_ref().or(self.doubt).cloned()
    }
}

/// A Topic of the directory as the owner of a topic.
pub(super) fn owner(key: &Key) -> Owner {
    Owner {
        uid: uid(key),
        namespace: key.0.clone(),
        name: key.1.clone(),
    }
}
