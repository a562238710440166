//! The facts of a change of settings, from the segments of a data directory at rest.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::{ClosestReader, OnLoss, Outcome, ReadersPolicy, SafeLimit};
use tidemark_core::decision::{Action, Facts, ReaderFacts, UnreadBytes};
use tidemark_core::retention::{
    self, Activities, CountedReader, PartitionView, PassView, ProjectedPartition, Proposed, Rules,
    SegmentProfile,
};
use tidemark_log::inspect::partition::PartitionReport;
use tidemark_log::inspect::plan;

use crate::guard::compaction::DataTimes as _;
use crate::guard::facts::{ProposedChange, StoppedFacts};
use crate::guard::planned;
use crate::guard::slowest::slowest_of;
use crate::refusal::Refusal;
use crate::topics::record::Layers;

/// A change, and the partitions that it is checked on.
pub(super) struct CheckAtRest<'a> {
    pub change: ProposedChange<'a>,
    pub proposed: &'a Layers,
    pub reports: &'a BTreeMap<i32, PartitionReport>,
}

impl CheckAtRest<'_> {
    /// # Errors
    /// A setting is invalid.
    pub fn facts(&self) -> Result<Facts, Refusal> {
        let period = self.change.period;
        let projections = self.reports.iter().map(|(number, report)| {
            self.with_view(*number, report, |view| ProjectedPartition::of(view, period))
        });
        let projections: Vec<_> = projections.collect::<Result<_, _>>()?;
        let mut facts = self.facts_of(&self.change, projections.clone());
        if let Action::Alter(alteration) = &mut facts.action {
            alteration.changes_nothing = *self.proposed == self.change.record.layers;
        }
        let readers = &mut facts.readers;
        for risk in &readers.impact.at_risk {
            let unread_ms = self.reports.timestamp_from(risk.partition, risk.lost.start);
            readers
                .behind_ms
                .push(unread_ms.map(|ms| period.now_ms.saturating_sub(ms).max(0)));
        }
        readers.lowest_safe = self.lowest_safe(projections);
        let counted = retention::counted_readers(self.change.readers.to_vec(), self.change.policy);
        for (number, report) in self.reports {
            self.with_view(*number, report, |view| self.add_slowest(view, &counted, readers))?;
        }
        Ok(facts)
    }

    /// No group runs while the engine does not, so all have the safety margin of stopped readers.
    fn facts_of(&self, change: &ProposedChange<'_>, projections: Vec<ProjectedPartition>) -> Facts {
        let with_view = |partition: i32, use_view: &mut dyn FnMut(&PartitionView<'_>)| {
            if let Some(report) = self.reports.get(&partition) {
                // An invalid setting has ended the check before.
                _ = self.with_view(partition, report, use_view);
            }
        };
        let stopped = StoppedFacts {
            activities: &Activities::default(),
            with_view: &with_view,
        };
        change.facts(projections, stopped).0
    }

    /// The limits that a clamp would find.
    fn lowest_safe(&self, projections: Vec<ProjectedPartition>) -> Vec<SafeLimit> {
        let (baseline, period) = (self.change.record.baseline(), self.change.period);
        let clamping = ProposedChange {
            policy: &ReadersPolicy {
                on_loss: OnLoss::Clamp,
                ..self.change.policy.clone()
            },
            ..self.change
        };
        let facts = self.facts_of(&clamping, projections);
        let (impact, (outcome, _)) = (&facts.readers.impact, facts.ruling_on_readers());
        let mut last_data = |number: i32, range: Range<i64>| self.reports.last_data(number, range);
        let (mut clamped, mut unread) = (BTreeMap::new(), BTreeMap::new());
        for blocked in impact.blocked.iter().filter(|_| outcome == Outcome::Clamped) {
            let (number, slowest) = (blocked.partition, blocked.slowest);
            let clamp = |view: &PartitionView<'_>| {
                let rules = retention::clamp(view, blocked.into(), period, &mut last_data)?.rules;
                Some((rules, self.pass(view).bytes_from(slowest)))
            };
            let report = self.reports.get(&number);
            if let Some((rules, bytes)) =
                report.and_then(|report| self.with_view(number, report, clamp).ok()?)
            {
                clamped.insert(number, rules);
                unread.insert(number, bytes);
            }
        }
        planned::lowest_safe((baseline, self.proposed), clamped, &unread)
    }

    /// Adds how close a lowering brings the slowest reader of a partition to a loss, if it has unread records.
    fn add_slowest(&self, view: &PartitionView<'_>, readers: &[CountedReader], facts: &mut ReaderFacts) {
        let (partition, end) = (view.partition, view.log_end);
        let rules = match view.proposed {
            Proposed::Rules(rules) if view.in_force.is_lowered_by(&rules) => rules,
            _ => return,
        };
        let slowest = slowest_of(readers, partition, view.log_start..end);
        let has_unread =
            |(position, _): &(i64, _)| self.reports.last_data(partition, *position..end).is_some();
        let Some((position, reader)) = slowest.filter(has_unread) else {
            return;
        };
        let pass = self.pass(view);
        facts
            .unread
            .extend(rules.size_limit_bytes().map(|limit| UnreadBytes {
                kind: reader.kind,
                name: reader.name.to_string(),
                partition,
                bytes: pass.bytes_from(position),
                limit,
            }));
        let time_left = pass.headroom(&rules, position).time_left(view.bytes_per_second);
        let activity = Activities::default().for_name(readers, reader.kind, &reader.name);
        let closest = time_left.map(|(headroom_ms, limit)| ClosestReader {
            kind: reader.kind,
            name: reader.name.to_string(),
            partition,
            headroom_ms,
            limit: limit.to_owned(),
            is_endangered: retention::is_short_headroom(headroom_ms, rules.age_limit_ms()),
            live: None,
            is_stopped: activity.has_stopped(|| self.change.age_ms(partition, position)),
        });
        facts.closest = ClosestReader::of(facts.closest.take().into_iter().chain(closest));
    }

    fn pass<'a>(&self, view: &PartitionView<'a>) -> PassView<'a> {
        PassView::new(
            view.profile,
            view.log_start..view.log_end,
            self.change.period.now_ms,
        )
    }

    /// Calls `use_view` with a partition as the guard sees it.
    fn with_view<T>(
        &self,
        number: i32,
        report: &PartitionReport,
        use_view: impl FnOnce(&PartitionView<'_>) -> T,
    ) -> Result<T, Refusal> {
        let rules = |layers: &Layers| {
            layers
                .settings(number)
                .map(|settings| Rules::from(&settings))
                .map_err(|error| Refusal::invalid("config", &error))
        };
        let mut profile: SegmentProfile = report.segments.iter().map(plan::facts).collect();
        profile.gaps = (self.change.gaps)(number);
        let active = report.segments.last().filter(|segment| segment.size_bytes > 0);
        let view = PartitionView {
            partition: number,
            profile: &profile,
            log_start: report.log_start,
            high_watermark: report.log_end,
            log_end: report.log_end,
            last_stable_offset: report.log_end,
            // When its first record came is not in the files; its file was last written later, which makes it
            // young.
            active_since_ms: active.map(|segment| segment.modified_ms),
            bytes_per_second: 0,
            in_force: rules(self.change.record.baseline())?,
            proposed: Proposed::Rules(rules(self.proposed)?),
        };
        Ok(use_view(&view))
    }
}
