//! The Topics that were valid at their last reconciliation in this process.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{Owner, ReadersPolicy, TopicPolicy};

use crate::topic::record::TopicRecord;

/// What a valid Topic declares.
#[derive(Debug)]
struct ConfirmedTopic {
    topic: String,
    policy: Arc<TopicPolicy>,
}

/// What each Topic declares, by uid; `None` is one that was paused, invalid or missing. This is never stored: a record
/// is not enough to delete anything, because its Topic may be gone or edited since.
#[derive(Debug, Default)]
pub(super) struct Confirmations(Mutex<HashMap<String, Option<ConfirmedTopic>>>);

impl Confirmations {
    pub fn confirm(&self, topic: &str, owner: &Owner, policy: Option<Arc<TopicPolicy>>) {
        let declared = policy.map(|policy| ConfirmedTopic {
            topic: topic.to_owned(),
            policy,
        });
        self.0.lock().insert(owner.uid.clone(), declared);
    }

    fn has_declared(&self, owner: &Owner, is_so: impl FnOnce(&ConfirmedTopic) -> bool) -> bool {
        let all = self.0.lock();
        all.get(&owner.uid).and_then(Option::as_ref).is_some_and(is_so)
    }

    pub(crate) fn is_withdrawn(&self, owner: &Owner) -> bool {
        matches!(self.0.lock().get(&owner.uid), Some(None))
    }

    /// Whether the Topic has confirmed the trim and the readers of this record.
    pub(crate) fn confirms_trim(&self, topic: &str, owner: &Owner, record: &TopicRecord) -> bool {
        self.has_declared(owner, |confirmed| {
            confirmed.topic == topic
                && confirmed.policy.trim == record.policy.trim
                && confirmed.policy.readers == record.policy.readers
        })
    }

    /// Whether a Topic is valid, and has these settings of the guard.
    pub fn declares(&self, owner: &Owner, readers: &ReadersPolicy) -> bool {
        self.has_declared(owner, |confirmed| confirmed.policy.readers == *readers)
    }

    /// The defaults of a Topic have changed, which gives it these settings of the guard.
    pub fn set_readers(&self, owner: &Owner, readers: &ReadersPolicy) {
        if let Some(Some(confirmed)) = self.0.lock().get_mut(&owner.uid) {
            Arc::make_mut(&mut confirmed.policy).readers.clone_from(readers);
        }
    }

    /// Whether the Topic of a topic is valid now, so that its pending change may go in.
    pub fn is_declared(&self, record: &TopicRecord) -> bool {
        let owner = record.owner();
        owner.is_none_or(|owner| self.has_declared(owner, |_| true))
    }

    /// Stops the trim and the pending change of every Topic whose uid is not among these.
    pub(crate) fn confirm_only(&self, live: &HashSet<String>) {
        self.0.lock().retain(|uid, _| live.contains(uid));
    }
}
