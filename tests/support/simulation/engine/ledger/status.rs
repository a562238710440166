//! Once the operator has settled, the engine has what the Topic declares, and the status says what is so.
use tidemark_core::reason::Reason;
use tidemark_resource::conditions::{READY, RETENTION_APPLIED};

use super::changes::trim;
use super::topic::pending_config;
use super::{Ledger, ensure};
use crate::engine::operator::Resource;
use crate::ledger::{Breach, Checked};

impl Ledger {
    /// An event of the operator blames another client only if there was one.
    pub fn check_blame(&self, reason: &str) -> Checked {
        let has_drifted = self.topic.as_ref().is_some_and(|topic| topic.has_drifted);
        ensure(
            has_drifted || reason != Reason::Drift.as_str(),
            Breach::FalseReport,
            format_args!("nothing has drifted"),
        )
    }

    pub fn check_reconciled(&mut self, resource: Option<&Resource>) -> Checked {
        let Some(topic) = &self.topic else {
            // No topic is created with a limit below its `minAge`.
            let is_wanted =
                resource
                    .filter(|one| one.declares())
                    .is_some_and(|Resource { manifest, .. }| {
                        manifest
                            .config
                            .limits_of_layers()
                            .all(|limits| Some(limits.retention_ms) >= manifest.readers.min_age_ms)
                    });
            return ensure(
                !is_wanted,
                Breach::NeverSettled,
                format_args!("the topic is not created"),
            );
        };
        if topic
            .deletable_from_ms
            .is_some_and(|from_ms| from_ms <= self.now_ms)
        {
            return self.check_blocked_deletion();
        }
        let observed = &topic.observed;
        let may_own = |resource: &&Resource| {
            let last = observed.owner.as_ref().or(observed.retained_for.as_ref());
            resource.manifest.adopt == Some(true)
                || last.is_some_and(|owner| owner.name == resource.owner.name)
        };
        let Some(resource) = resource.filter(|one| one.declares()).filter(may_own) else {
            let is_idle = observed.paused || (observed.trim.is_none() && pending_config(observed).is_none());
            return ensure(
                is_idle,
                Breach::NeverSettled,
                format_args!("the engine goes on without a valid Topic"),
            );
        };
        let manifest = &resource.manifest;
        let is_declared = observed.owner.as_ref() == Some(&resource.owner)
            && !observed.paused
            && observed.partitions.len() >= manifest.partitions
            && observed.readers_policy == manifest.readers
            && trim(observed) == manifest.older_than_ms.map(|ms| (ms, manifest.read_for_ms))
            && observed.max_age.as_ref().map(|age| age.max_age_ms) == manifest.max_age_ms
            && observed.access.is_empty() == manifest.access.is_none()
            && observed.deletion_due_ms.is_none()
            && pending_config(observed).map_or(topic.in_force, |config| config.limits())
                == manifest.config.limits();
        ensure(
            is_declared,
            Breach::NeverSettled,
            format_args!("{:?} has left {observed:?}", resource.topic.condition(READY)),
        )?;
        self.check_conditions(resource)?;
        self.topic_mut().has_drifted &= self.has_pending();
        Ok(())
    }

    fn check_conditions(&self, resource: &Resource) -> Checked {
        let (topic, manifest) = (self.topic(), &resource.manifest);
        let blocked = topic
            .observed
            .pending
            .as_ref()
            .map(|pending| pending.verdict.reason);
        let mut in_force = topic.in_force.iter().take(topic.logs.len());
        let is_too_short = in_force.any(|limits| Some(limits.retention_ms) < manifest.readers.min_age_ms);
        let not_ready = blocked
            .or((topic.logs.len() > manifest.partitions).then_some(Reason::PartitionDecrease))
            .or(is_too_short.then_some(Reason::BelowMinAge));
        [(RETENTION_APPLIED, blocked), (READY, not_ready)]
            .into_iter()
            .try_for_each(|(kind, expected)| {
                let condition = resource.topic.condition(kind).unwrap();
                let found = (condition.status != "True").then(|| condition.known_reason());
                ensure(
                    found == expected,
                    Breach::FalseStatus,
                    format_args!("{condition:?} instead of {expected:?}"),
                )
            })
    }
}
