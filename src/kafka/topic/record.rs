//! The durable part of a topic's state, and the transitions of its lifecycle.
use std::collections::BTreeSet;
use std::fmt::Debug;

use tidemark_core::contract::DesiredTopic;
use tidemark_core::contract::{
    DeletionPolicy, Owner, PendingChange, ReadersPolicy, SettingChange, TrimPolicy, Verdict,
};
use tidemark_core::keys::effects::{LIMIT_KEYS, decide_alike, is_deciding, keeps_as_long};
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;

use super::change::{Change, Wanted};
use super::lifecycle::{DeletionCheck, Lifecycle};

/// What a cluster does not store about a topic. The policies are those of its last valid Topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TopicRecord {
    pub lifecycle: Lifecycle,
    pub change: Change,
    pub deletion: DeletionCheck,
    pub readers: ReadersPolicy,
    pub trim: Option<TrimPolicy>,
    pub max_age_ms: Option<i64>,
    pub deletion_policy: DeletionPolicy,
    pub deletion_delay_ms: Option<i64>,
    pub paused: bool,
    /// The overrides that the resource made. What others made is left alone.
    pub owned_keys: BTreeSet<String>,
    /// When settings last came into force, ms.
    pub last_applied_ms: Option<i64>,
    pub remembered: Remembered,
}

impl TopicRecord {
    /// A Topic declares or adopts it, which ends any deletion. If the topic `exists`, its last write has been verified.
    pub fn declare(&mut self, desired: &DesiredTopic, exists: bool) {
        debug_assert!(!exists || self.change.unverified.is_none(), "{self:?}");
        if self.lifecycle.former_owner().is_some() {
            // Adopting a topic removes no setting.
            self.own(&Overrides::new());
            self.change.clamp = None;
        }
        if !exists || self.lifecycle.guarded_for().is_none() {
            // The defaults at its creation or adoption count.
            self.remembered.defaults.clear();
        }
        self.lifecycle = desired.owner.clone().map_or(Lifecycle::Unowned, Lifecycle::Owned);
        self.readers = desired.readers.clone();
        (self.trim, self.max_age_ms, self.paused) = (desired.trim, desired.max_age_ms, desired.paused);
        (self.deletion_policy, self.deletion_delay_ms) = (desired.deletion_policy, desired.deletion_delay_ms);
        self.deletion = DeletionCheck::default();
        self.remembered.min_age_ms = desired.readers.min_age_ms;
        self.remembered.deletion_awaits_reader = false;
    }

    /// It is about to be created with these settings. No change of a former topic of its name goes on.
    pub fn create(&mut self, config: &Overrides, now_ms: i64) {
        debug_assert!(self.lifecycle.former_owner().is_none(), "{self:?}");
        self.own(config);
        (self.remembered.was_compacted, self.remembered.declared_topic_id) = (false, None);
        (self.change, self.last_applied_ms) = (Change::default(), Some(now_ms));
    }

    /// Its Topic is gone, and what was pending ends with it. A clamp and an unverified write are still ended.
    pub fn retain(&mut self) {
        debug_assert!(self.lifecycle.guarded_for().is_some(), "{self:?}");
        if let Some(owner) = self.lifecycle.guarded_for() {
            self.lifecycle = Lifecycle::Retained(owner.clone());
        }
        (self.change.wanted, self.deletion) = Default::default();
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
        debug_assert!(self.lifecycle.guarded_for().is_some(), "{self:?}");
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
    pub fn policy(&self) -> ReadersPolicy {
        self.readers.with_history(self.change.history)
    }

    /// Whether the limits of these settings are pending, and were blocked for want of a reader.
    pub fn awaits_reader(&self, declared: &Overrides) -> bool {
        self.remembered.change_awaits_reader
            && self
                .change
                .pending()
                .is_some_and(|pending| decide_alike(&pending.config, declared))
    }

    pub fn owner(&self) -> Option<&Owner> {
        self.lifecycle.owner()
    }

    /// Returns the `minAge` that a declaration is compared with, ms. After a restart or an adoption, `readers` may
    /// already have a shorter one that no apply has reported.
    pub fn last_min_age_ms(&self) -> Option<i64> {
        self.readers.min_age_ms.max(self.remembered.min_age_ms)
    }

    /// Whether a change of its settings is pending, or was interrupted.
    pub(crate) fn is_unfinished(&self) -> bool {
        let pending = self.change.pending().is_some_and(|pending| !pending.deletion);
        (pending && !self.paused) || self.change.unverified.is_some()
    }

    /// Whether limits of a clamp are in force that nothing adjusts any more.
    pub(crate) fn has_stale_clamp(&self) -> bool {
        let is_adjusted = matches!(self.change.wanted, Wanted::Clamped(_));
        self.change.clamp.is_some() && !is_adjusted && !(self.paused && self.owner().is_some())
    }

    /// These declared settings are in force.
    pub fn own(&mut self, declared: &Overrides) {
        self.owned_keys = declared.keys().cloned().collect();
        self.remembered.applied = declared.clone();
        self.remembered.applied.retain(|key, _| is_deciding(key));
    }

    /// The overrides that a topic with the `present` ones would have if nobody else had changed them.
    pub(crate) fn as_left(&self, present: &Overrides) -> Overrides {
        let mut left = present.clone();
        if self.lifecycle.guarded_for().is_some() && !self.paused && self.change.unverified.is_none() {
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
            let applied = self.remembered.applied.clone().into_iter();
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
