//! What a Topic declares, and whether its source can vouch for that.
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_core::storage::Backend;

use super::owners::Owners;
use crate::plan::{self, Observation, Ownership, ReconcilePlan};
use crate::resource::desired;
use crate::resource::topic::Topic;

/// The Topic that is reconciled.
pub(super) struct Declaration<'a> {
    pub topic: &'a Topic,
    /// The Topic as the owner of a topic in storage.
    pub us: &'a Owner,
    /// Why `topic` may be out of date, as when its file has become unreadable.
    pub doubt: Option<NotApplied>,
    /// Whether there is a doubt, but only about the rules: the settings of `topic` are up to date.
    pub doubts_only_rules: bool,
}

impl<'a> Declaration<'a> {
    pub fn read(topic: &'a Topic, us: &'a Owner, owners: &impl Owners) -> Self {
        let doubt = owners.doubt(us);
        let doubts_only_rules = doubt.is_some() && owners.doubts_only_rules(us);
        Self {
            topic,
            us,
            doubt,
            doubts_only_rules,
        }
    }

    /// A Topic with a deletion mark is never in doubt; [`Owners::removal`] confirms its deletion instead.
    pub(crate) fn of_deleted(topic: &'a Topic, us: &'a Owner) -> Self {
        Self {
            topic,
            us,
            doubt: None,
            doubts_only_rules: false,
        }
    }

    /// Lets storage go on with trim only if the Topic is valid, up to date and not paused.
    pub fn confirm_trim(&self, storage: &impl Backend) {
        let Self { topic, us, .. } = *self;
        let is_active = !topic.is_paused() && self.doubt.is_none();
        let desired = is_active
            .then(|| desired::checked(topic, us.clone()).ok())
            .flatten();
        storage.confirm_trim(topic.topic_name(), us, desired.as_ref());
    }

    pub fn plan(&self, state: &Observation, ownership: &Ownership) -> ReconcilePlan {
        let request_id = || uuid::Uuid::new_v4().to_string();
        match self.doubt.clone() {
            Some(doubt) => plan::in_doubt(self.topic, self.us, state, ownership, doubt),
            None => plan::decide(self.topic, self.us, state, ownership, request_id),
        }
    }
}
