//! The answer to a plan: the verdict that an apply would get, with the changed settings and the lowest safe limits.
use tidemark_core::contract::{DesiredTopic, NotApplied, OnLoss, Outcome, PlanQuery, ReadersPolicy, Verdict};
use tidemark_core::positions::forgotten_by_ignoring;
use tidemark_core::spec_rules::{self, SpecFacts};

use super::checker::Proposal;
use super::logs::ProposedLogs;
use super::{Guard, declare, planned};
use crate::refusal::Refusal;

impl Guard {
    /// All that an apply of this desired state would report; nothing changes.
    ///
    /// # Errors
    /// The desired state is invalid, or storage cannot answer.
    pub fn plan(&self, name: &str, desired: &DesiredTopic, query: PlanQuery) -> Result<Verdict, Refusal> {
        let topics = self.topics.catalog.snapshot();
        let record = topics.by_name(name).map(|topic| &topic.record);
        let owned = desired.owner.iter().flat_map(|owner| topics.owned_by(owner));
        let records = owned.map(|topic| &topic.record);
        let on_disk = match record {
            Some(_) => None,
            None => self.topics.opener.directories().colliding(name, 0..1)?,
        };
        let facts = SpecFacts {
            owned_instead: planned::owned_instead(records, record, desired.owner.as_ref()),
            collides_with: record.map_or_else(|| topics.colliding(name).or(on_disk.as_deref()), |_| None),
            ..planned::facts(name, record)
        };
        let (mut review, desired) = match facts.preview(desired) {
            Ok(previewed) => previewed,
            Err(rejection) => return planned::rejected(rejection),
        };
        if self.config.authorization.is_none() {
            review.unenforced_access =
                NotApplied::unenforced_access(&desired.access, desired.accepts_unenforced_access);
        }
        let mut verdict = self.declare(name, &desired, Some(query))?;
        self.plan_trim_and_max_age(name, &desired, query, &mut verdict)?;
        if let Some(topic) = topics.by_name(name) {
            let declared = declare::target(&desired)?.layers(&self.config.defaults);
            let layers = topic.record.effective(declared);
            verdict.changes = topic.record.layers.changes_to(&layers);
            if review.partitions > topic.record.partitions {
                let (readers, groups) = (self.groups.groups_on(name), self.groups.groups());
                review.warnings.extend(spec_rules::stateful_streams_warning(
                    readers.iter().map(|reader| &*reader.group),
                    topics.iter().map(|topic| topic.record.name.as_str()),
                    |name| groups.iter().any(|group| *group.id == *name),
                ));
            }
            if !desired.readers.ignored.is_empty() {
                let readers = self.checker.readers.all_under(topic, &ReadersPolicy::default());
                review
                    .warnings
                    .extend(forgotten_by_ignoring(&readers, &desired.readers));
            }
            if !verdict.readers_at_risk.is_empty() {
                let policy = ReadersPolicy {
                    on_loss: OnLoss::Clamp,
                    ..desired.readers
                };
                let proposal = Proposal::Settings(&layers);
                let clamp = self.checker.check_from(query.at_ms, topic, proposal, &policy);
                if clamp.decision.outcome() == Outcome::Clamped {
                    verdict.lowest_safe =
                        ProposedLogs::of(topic, proposal).lowest_safe(clamp.impact(), &clamp.clamped);
                    verdict.note_offsets_retention(self.checker.readers.offsets_retention_ms);
                }
            }
        }
        Ok(review.planned(verdict))
    }
}
