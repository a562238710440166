//! The durable part of a topic's state, and the transitions of its lifecycle.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{
    DesiredTopic, OnLoss, Owner, PendingChange, ReadersPolicy, SettingChange, TopicPolicy, Verdict,
};
use tidemark_core::keys::effects::{LIMIT_KEYS, decide_alike, is_deciding, keeps_as_long};
use tidemark_core::origin::Origin;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::{Overrides, shared};
use tidemark_core::write_intent::WriteIntent;

use super::change::{Change, Phase};
use crate::probation::watch::RAISE_MS;

/// Which resource a topic belongs to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Lifecycle {
    /// No Topic has declared it. A KafkaTopic or a single command may, or may have.
    #[default]
    Unowned,
    Owned(Owner),
    /// Its Topic is gone, and its deletion delay ends at `due_ms`.
    Deleting {
        owner: Owner,
        due_ms: i64,
    },
    /// Its Topic is gone, and another one has to adopt it.
    Retained(Owner),
}

/// What the guard has last said of the deletion of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DeletionCheck {
    pub pending: Option<Box<PendingChange>>,
    /// Since when it has allowed the deletion without a break, ms.
    pub allowed_since_ms: Option<i64>,
}

/// What a cluster does not store about a topic. A record alone allows no trim and no lowering: its Topic has to be
/// confirmed in this process too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicRecord {
    pub(crate) lifecycle: Lifecycle,
    pub(crate) change: Change,
    pub(crate) deletion: DeletionCheck,
    /// The policy of its last valid Topic.
    pub(crate) policy: Arc<TopicPolicy>,
    pub(crate) paused: bool,
    /// The overrides that the resource made. What others made is left alone.
    pub(crate) owned_keys: BTreeSet<String>,
    /// When settings last came into force, ms.
    pub(crate) last_applied_ms: Option<i64>,
    pub(crate) remembered: Remembered,
}

impl TopicRecord {
    /// The record of a topic on which `owner` has set these keys, and of which nothing else is known.
    pub fn new(owner: Option<Owner>, policy: TopicPolicy, owned_keys: BTreeSet<String>) -> Self {
        Self {
            lifecycle: owner.map_or(Lifecycle::Unowned, Lifecycle::Owned),
            policy: Arc::new(policy),
            owned_keys,
            ..Self::default()
        }
    }

    /// The resource that declares it.
    pub fn owner(&self) -> Option<&Owner> {
        match &self.lifecycle {
            Lifecycle::Owned(owner) => Some(owner),
            _ => None,
        }
    }

    /// The deleted resource that it is kept for.
    pub fn former_owner(&self) -> Option<&Owner> {
        match &self.lifecycle {
            Lifecycle::Deleting { owner, .. } | Lifecycle::Retained(owner) => Some(owner),
            _ => None,
        }
    }

    /// The resource that declares it, or did last.
    pub fn last_owner(&self) -> Option<&Owner> {
        self.owner().or(self.former_owner())
    }

    /// The resource on whose terms it is guarded: its owner, or the one whose deletion of it is pending.
    pub fn guarded_for(&self) -> Option<&Owner> {
        match &self.lifecycle {
            Lifecycle::Owned(owner) | Lifecycle::Deleting { owner, .. } => Some(owner),
            _ => None,
        }
    }

    /// When its deletion delay ends, ms.
    pub fn deletion_due_ms(&self) -> Option<i64> {
        match self.lifecycle {
            Lifecycle::Deleting { due_ms, .. } => Some(due_ms),
            _ => None,
        }
    }

    pub fn policy(&self) -> &TopicPolicy {
        &self.policy
    }

    pub fn owned_keys(&self) -> &BTreeSet<String> {
        &self.owned_keys
    }

    pub fn remembered(&self) -> &Remembered {
        &self.remembered
    }

    /// A write that may be in force although it was not verified.
    pub fn intent(&self) -> Option<&WriteIntent> {
        self.change.intent.as_deref()
    }

    /// The limits from before the clamp that is in force.
    pub fn clamped_from(&self) -> Option<&Overrides> {
        self.change.clamp.as_ref().map(|clamp| &clamp.before)
    }

    /// Takes the positions of readers and the `minAge` from the `former` record of its topic.
    pub fn inherit_readers(&mut self, former: &Self) {
        self.remembered = Remembered {
            min_age_ms: former.last_min_age_ms(),
            ..Remembered::default().with_positions_of(former.remembered.clone())
        };
    }

    /// Takes the unverified write from the `former` record of its topic, unless it has one of its own.
    pub fn inherit_intent(&mut self, former: &Self) {
        if self.change.intent.is_none() {
            self.change.intent.clone_from(&former.change.intent);
        }
    }

    /// The policy that `desired` declares, which shares the memory of this record's if they are equal.
    pub(crate) fn shared_policy(&self, desired: &DesiredTopic) -> Arc<TopicPolicy> {
        match TopicPolicy::from(desired) {
            same if same == *self.policy => Arc::clone(&self.policy),
            other => Arc::new(other),
        }
    }

    pub(crate) fn set_readers(&mut self, readers: ReadersPolicy) {
        if self.policy.readers != readers {
            Arc::make_mut(&mut self.policy).readers = readers;
        }
    }

    /// A Topic declares or adopts it, which ends any deletion. If the topic `exists`, its last write has been verified.
    pub(crate) fn declare(&mut self, desired: &DesiredTopic, exists: bool) {
        debug_assert!(!exists || self.change.intent.is_none(), "{self:?}");
        if self.former_owner().is_some() {
            // Adopting a topic removes no setting.
            self.own(&Overrides::new());
            self.change.clamp = None;
        }
        if !exists || self.guarded_for().is_none() {
            // The defaults at its creation or adoption count.
            self.remembered.defaults = Arc::default();
        }
        self.lifecycle = desired.owner.clone().map_or(Lifecycle::Unowned, Lifecycle::Owned);
        (self.policy, self.paused) = (self.shared_policy(desired), desired.paused);
        self.deletion = DeletionCheck::default();
        self.remembered.min_age_ms = desired.readers.min_age_ms;
        self.remembered.deletion_awaits_reader = false;
        self.remembered
            .probation
            .take_if(|_| desired.readers.on_loss == OnLoss::Allow);
        self.remembered
            .acceptances
            .declare(desired.accept_loss.as_deref());
    }

    /// The topic is about to be created with these settings. No change of a former topic of its name goes on.
    ///
    /// An acceptance that the Topic already has is spent at once, so that a manifest which returns from Git
    /// cannot accept the loss of new records.
    pub(crate) fn create(&mut self, config: &Overrides, now_ms: i64) {
        debug_assert!(self.former_owner().is_none(), "{self:?}");
        self.own(config);
        self.remembered.acceptances.spend();
        self.remembered.probation = None;
        (self.remembered.was_compacted, self.remembered.declared_topic_id) = (false, None);
        (self.change, self.last_applied_ms) = (Change::default(), Some(now_ms));
    }

    /// Its Topic is gone, and what was pending ends with it. A clamp and an unverified write are still ended.
    pub fn retain(&mut self) {
        debug_assert!(self.guarded_for().is_some(), "{self:?}");
        if let Some(owner) = self.guarded_for() {
            self.lifecycle = Lifecycle::Retained(owner.clone());
        }
        (self.change.phase, self.deletion) = Default::default();
        self.remembered.acceptances.open = None;
    }

    /// Its Topic is gone, and its deletion delay ends at `due_ms`.
    pub(crate) fn delay_deletion(&mut self, due_ms: i64) {
        debug_assert!(self.owner().is_some(), "{self:?}");
        if let Some(owner) = self.owner().cloned() {
            self.retain();
            (self.lifecycle, self.paused) = (Lifecycle::Deleting { owner, due_ms }, false);
        }
    }

    /// Its deletion waits with this verdict.
    pub(crate) fn postpone_deletion(&mut self, verdict: Verdict, allowed_since_ms: Option<i64>, now_ms: i64) {
        debug_assert!(self.guarded_for().is_some(), "{self:?}");
        let earlier = self.deletion.pending.as_ref();
        let pending = Some(Box::new(PendingChange {
            request_id: String::new(),
            since_ms: earlier.map_or(now_ms, |earlier| earlier.since_ms),
            deletion: true,
            config: Overrides::new(),
            partition_config: Vec::new(),
            verdict,
        }));
        self.deletion = DeletionCheck {
            pending,
            allowed_since_ms,
        };
    }

    /// The guard's settings for the change that is being checked.
    pub(crate) fn readers_for_check(&self) -> ReadersPolicy {
        let mut policy = self.policy.readers.with_history(self.change.history.clone());
        if policy.history.failed_probation.is_some() {
            // Under a shorter margin than that of the probation, the change would pass at once and fail again.
            policy.headroom_ms = policy.headroom_ms.map(|ms| ms.max(2 * RAISE_MS));
        }
        policy
    }

    /// Whether an acceptance covers the request with this id, which is that of the declared settings.
    pub(crate) fn accepts_loss(&self, request_id: &str) -> bool {
        self.remembered.acceptances.open.is_some() && !Origin::of_request(request_id).is_repair()
    }

    /// Whether the limits of these settings are pending, and were blocked for want of a reader.
    pub(crate) fn awaits_reader(&self, declared: &Overrides) -> bool {
        self.remembered.change_awaits_reader
            && self
                .change
                .pending()
                .is_some_and(|pending| decide_alike(&pending.config, declared))
    }

    /// Returns the `minAge` that a declaration is compared with, ms. After a restart or an adoption, `readers` may
    /// already have a shorter one that no apply has reported.
    pub fn last_min_age_ms(&self) -> Option<i64> {
        self.policy.readers.min_age_ms.max(self.remembered.min_age_ms)
    }

    /// Whether a change of its settings is pending, or was interrupted.
    pub(crate) fn is_unfinished(&self) -> bool {
        let pending = self.change.pending().is_some_and(|pending| !pending.deletion);
        (pending && !self.paused) || self.change.intent.is_some()
    }

    /// Whether limits of a clamp are in force that nothing adjusts any more.
    pub(crate) fn has_stale_clamp(&self) -> bool {
        let is_adjusted = matches!(self.change.phase, Phase::Clamped(_)) || self.follows_failure();
        self.change.clamp.is_some() && !is_adjusted && !(self.paused && self.owner().is_some())
    }

    /// The write of the intent has ended. If it `is_applied` and was the whole of a queued edit, those settings are owned
    /// at once, so that one write stores both.
    pub(crate) fn clear_intent(&mut self, is_applied: bool) {
        if let Some(intent) = self.change.intent.take().filter(|_| is_applied)
            && let Phase::Queued(edit) = &self.change.phase
            && edit.request_id == intent.request_id
            && self.overrides_after(&intent.before, &edit.config) == intent.after
        {
            self.own(&edit.config.clone());
        }
    }

    /// These declared settings are in force.
    pub(crate) fn own(&mut self, declared: &Overrides) {
        self.owned_keys = declared.keys().cloned().collect();
        let mut applied = declared.clone();
        applied.retain(|key, _| is_deciding(key));
        self.remembered.applied = shared(&applied);
    }

    /// The overrides that a topic with the `present` ones would have if nobody else had changed them.
    pub(crate) fn as_left(&self, present: &Overrides) -> Overrides {
        let mut left = present.clone();
        if self.guarded_for().is_some() && !self.paused && self.change.intent.is_none() {
            // Only a blocked change says what the limits of a clamp were, or a key that it adds.
            let blocked = self
                .change
                .pending()
                .into_iter()
                .flat_map(|pending| &pending.verdict.changes);
            for SettingChange { key, from, to, .. } in blocked {
                if present.get(key) == Some(to)
                    && !from.is_empty()
                    && !keeps_as_long(key, Some(from), Some(to))
                {
                    left.insert(key.clone(), from.clone());
                }
            }
            let applied = Overrides::clone(&self.remembered.applied).into_iter();
            left.extend(
                applied.filter(|(key, _)| self.change.clamp.is_none() || !LIMIT_KEYS.contains(&key.as_str())),
            );
        }
        left
    }

    /// The overrides after an apply of `declared` to a topic that has `overrides`: a key that was declared
    /// and is no longer goes.
    pub(crate) fn overrides_after(&self, overrides: &Overrides, declared: &Overrides) -> Overrides {
        let mut after = overrides.clone();
        after.retain(|key, _| !self.owned_keys.contains(key));
        after.extend(declared.clone());
        after
    }
}
