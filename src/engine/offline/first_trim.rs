//! The first trim of a topic at rest, by the rule that a running engine uses.
use std::collections::BTreeMap;

use tidemark_core::contract::{DesiredTopic, ObservedTrim};
use tidemark_core::retention::{
    CheckPeriod, PassView, PositionState, Reader, SegmentProfile, counted_readers,
};
use tidemark_core::trim::{TrimRule, trim_state};
use tidemark_log::inspect::partition::PartitionReport;
use tidemark_log::inspect::plan;

use super::last_data;
use crate::readers::trim::TrimSurvey;
use crate::topics::promises;
use crate::topics::record::Layers;

/// The first trim of a topic that has these partitions and readers, and gets the `proposed` settings. Open
/// transactions are not known at rest, so a running engine may trim less.
pub(super) fn for_existing_topic(
    desired: &DesiredTopic,
    proposed: &Layers,
    reports: &BTreeMap<i32, PartitionReport>,
    readers: &[Reader],
    period: CheckPeriod,
) -> Option<Box<ObservedTrim>> {
    let policy = desired.trim?;
    let readers = counted_readers(readers.to_vec(), &desired.readers);
    let findings = reports.iter().map(|(&partition, report)| {
        let rule = TrimRule {
            ceiling: promises::rules(proposed, partition),
            older_than_ms: policy.older_than_ms,
            headroom_ms: period.headroom_ms,
        };
        let profile: SegmentProfile = report.segments.iter().map(plan::facts).collect();
        let view = PassView::new(&profile, report.log_start..report.log_end, period.now_ms);
        let last = last_data(report, &(report.log_start..report.log_end));
        let data_end = last.map_or(report.log_start, |last| last + 1);
        rule.finding(&view, partition, (report.log_end, data_end), &readers)
    });
    Some(Box::new(ObservedTrim {
        exact: true,
        ..trim_state(policy, None, &findings.collect::<Vec<_>>())
    }))
}

/// The first trim of a topic that does not exist yet.
pub(super) fn for_new_topic(desired: &DesiredTopic, now_ms: i64) -> Option<Box<ObservedTrim>> {
    let declared = desired.readers.declared.iter();
    let readers = declared.map(|reader| Reader::declared(&reader.name, [PositionState::Assigned]));
    let survey = TrimSurvey {
        policy: desired.trim?,
        headroom_ms: 0,
        readers: &counted_readers(readers.collect(), &desired.readers),
        obstacle: None,
        now_ms,
    };
    Some(Box::new(survey.of_new_topic()))
}
