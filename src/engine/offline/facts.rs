//! The facts of a change of settings, from the segments of a data directory at rest.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::{OnLoss, Outcome, ReadersPolicy};
use tidemark_core::decision::{Action, Facts};
use tidemark_core::retention::{Gaps, PartitionView, Proposed, Rules, SegmentProfile};
use tidemark_log::inspect::partition::PartitionReport;
use tidemark_log::inspect::plan;

use super::{first_since, last_data, timestamp_from};
use crate::guard::facts::ProposedChange;
use crate::guard::logs::TopicLogs;
use crate::refusal::Refusal;
use crate::topics::record::Layers;

/// The facts of a change that leads to the `proposed` settings.
///
/// # Errors
/// A setting is invalid.
pub(super) fn gather(change: &ProposedChange<'_>, proposed: &Layers) -> Result<Facts, Refusal> {
    let (logs, period) = (change.logs, change.period);
    for partition in 0..logs.record.partitions {
        for layers in [logs.record.baseline(), proposed] {
            layers
                .settings(partition)
                .map_err(|error| Refusal::invalid("config", &error))?;
        }
    }
    let (projections, _) = logs.project(period);
    let (mut facts, _) = change.facts(projections.clone());
    if let Action::Alter(alteration) = &mut facts.action {
        alteration.changes_nothing = *proposed == logs.record.layers;
    }
    let readers = &mut facts.readers;
    for risk in &readers.impact.at_risk {
        let age_ms = change.age_ms(risk.partition, risk.lost.start);
        readers.behind_ms.push(age_ms.map(|ms| ms.max(0)));
    }
    change.add_slowest(readers);
    let clamping = ProposedChange {
        policy: &ReadersPolicy {
            on_loss: OnLoss::Clamp,
            ..change.policy.clone()
        },
        ..*change
    };
    let (clamp, _) = clamping.facts(projections);
    if clamp.ruling_on_readers().0 == Outcome::Clamped {
        let impact = &clamp.readers.impact;
        readers.lowest_safe = logs.lowest_safe(impact, &logs.clamp(impact, period, false));
    }
    Ok(facts)
}

/// What the files of a topic hold, by partition.
pub(super) struct LogsAtRest<'a> {
    pub reports: &'a BTreeMap<i32, PartitionReport>,
    pub gaps: &'a BTreeMap<i32, Gaps>,
}

impl TopicLogs for LogsAtRest<'_> {
    fn last_data(&self, partition: i32, range: Range<i64>) -> Option<i64> {
        last_data(self.reports.get(&partition)?, &range)
    }

    fn timestamp_from(&self, partition: i32, offset: i64) -> Option<i64> {
        timestamp_from(self.reports.get(&partition)?, offset)
    }

    fn first_since(&self, partition: i32, since_ms: i64) -> i64 {
        let report = self.reports.get(&partition);
        report.map_or(0, |report| first_since(report, since_ms))
    }

    fn gaps(&self, partition: i32) -> Gaps {
        self.gaps.get(&partition).cloned().unwrap_or_default()
    }

    fn with_view(&self, partition: i32, change: (Rules, Proposed), read: &mut dyn FnMut(&PartitionView<'_>)) {
        let Some(report) = self.reports.get(&partition) else {
            return;
        };
        let mut profile: SegmentProfile = report.segments.iter().map(plan::facts).collect();
        profile.gaps = self.gaps(partition);
        let active = report.segments.last().filter(|segment| segment.size_bytes > 0);
        read(&PartitionView {
            partition,
            profile: &profile,
            log_start: report.log_start,
            high_watermark: report.log_end,
            log_end: report.log_end,
            last_stable_offset: report.log_end,
            // When its first record came is not in the files; its file was last written later, which makes it
            // young.
            active_since_ms: active.map(|segment| segment.modified_ms),
            bytes_per_second: 0,
            in_force: change.0,
            proposed: change.1,
        });
    }

    /// Nothing arrives at rest, so a reader without unread records may stop for ever.
    fn time_left(&self, view: &PartitionView<'_>, position: i64, now_ms: i64) -> Option<(i64, &'static str)> {
        self.last_data(view.partition, position..view.log_end)?;
        view.time_left(position, now_ms)
    }
}
