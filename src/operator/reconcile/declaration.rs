//! What a Topic declares, and whether its source can vouch for that.
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Backend;
use tidemark_resource::desired;
use tidemark_resource::topic::Topic;

use super::act::Effects;
use super::observe::Observed;
use super::owners::Owners;
use crate::plan::{self, PlanInput, ReconcilePlan};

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
        // A Topic with a deletion mark is never in doubt; `Owners::removal` confirms its deletion instead.
        let is_declared = topic.metadata.deletion_timestamp.is_none();
        let doubt = is_declared.then(|| owners.doubt(us)).flatten();
        let doubts_only_rules = doubt.is_some() && owners.doubts_only_rules(us);
        Self {
            topic,
            us,
            doubt,
            doubts_only_rules,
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

    /// Tells storage the rules of a paused Topic, which no apply carries there, until an apply has replaced them.
    pub fn share_paused_rules(
        &self,
        storage: &impl Backend,
        plan: &ReconcilePlan,
        observed: &Observed,
        effects: &Effects,
    ) {
        let Self { topic, us, .. } = *self;
        let Some(desired) = &plan.desired else {
            return;
        };
        if plan
            .blocked
            .as_ref()
            .is_some_and(|blocked| blocked.reason == Reason::Paused)
        {
            storage.set_paused_rules(topic.topic_name(), us, Some(&desired.readers));
        } else if observed.is_ours() || effects.may_have_changed_topic() {
            storage.set_paused_rules(topic.topic_name(), us, None);
        }
    }

    pub fn plan(&self, observed: &Observed) -> ReconcilePlan {
        let input = PlanInput {
            topic: self.topic,
            us: self.us,
            observation: &observed.state,
            ownership: &observed.ownership,
            request_id: uuid::Uuid::new_v4().to_string(),
        };
        match self.doubt.clone() {
            Some(doubt) => plan::in_doubt(&input, doubt),
            None => plan::decide(&input),
        }
    }
}
