//! Finds the Topics that an event concerns. Every new topic causes an event, so a search through all Topics
//! for each would make their creation take quadratic time.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher;
use parking_lot::Mutex;
use tidemark_core::reason::Reason;
use tidemark_resource::conditions::READY;
use tidemark_resource::status::Condition;
use tidemark_resource::topic::Topic;

/// Indexes over the stores of the watches. They may still name deleted Topics, which no lookup returns.
#[derive(Default)]
pub(super) struct TopicIndex {
    by_topic_name: Mutex<HashMap<String, Vec<ObjectRef<Topic>>>>,
    in_conflict: Mutex<HashSet<ObjectRef<Topic>>>,
}

impl TopicIndex {
    /// Follows an event that `store` has already applied.
    pub fn update(&self, event: &watcher::Event<Topic>, store: &Store<Topic>) {
        match event {
            watcher::Event::Apply(topic) => self.insert(topic),
            watcher::Event::InitDone => store.state().iter().for_each(|topic| self.insert(topic)),
            _ => {}
        }
    }

    fn insert(&self, topic: &Topic) {
        let reference = ObjectRef::from_obj(topic);
        match topic.condition(READY).map(Condition::known_reason) {
            Some(Reason::NameCollision | Reason::Conflict) => {
                self.in_conflict.lock().insert(reference.clone())
            }
            _ => self.in_conflict.lock().remove(&reference),
        };
        let mut by_topic_name = self.by_topic_name.lock();
        let declaring = by_topic_name.entry(topic.topic_name().to_owned()).or_default();
        if !declaring.contains(&reference) {
            // Nearly always the only one.
            declaring.reserve_exact(1);
            declaring.push(reference);
        }
    }

    /// The Topics that declare a topic of this name, on any storage.
    pub(crate) fn declaring(&self, name: &str, stores: &[Store<Topic>]) -> Vec<Arc<Topic>> {
        let by_topic_name = self.by_topic_name.lock();
        let references = by_topic_name.get(name).into_iter().flatten();
        let topics = references.filter_map(|reference| find(reference, stores));
        topics.filter(|topic| topic.topic_name() == name).collect()
    }

    /// The Topics that are blocked by another owner or name.
    pub(crate) fn in_conflict(&self, stores: &[Store<Topic>]) -> Vec<Arc<Topic>> {
        let references = self.in_conflict.lock();
        references
            .iter()
            .filter_map(|reference| find(reference, stores))
            .collect()
    }

    /// Drops the entries of deleted Topics.
    pub(crate) fn prune(&self, stores: &[Store<Topic>]) {
        self.in_conflict
            .lock()
            .retain(|reference| find(reference, stores).is_some());
        self.by_topic_name.lock().retain(|name, declaring| {
            declaring
                .retain(|reference| find(reference, stores).is_some_and(|topic| topic.topic_name() == name));
            !declaring.is_empty()
        });
    }
}

/// A Topic, from the store that has it.
pub(super) fn find(reference: &ObjectRef<Topic>, stores: &[Store<Topic>]) -> Option<Arc<Topic>> {
    stores.iter().find_map(|store| store.get(reference))
}
