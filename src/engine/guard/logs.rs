//! The logs of a topic as a check reads them, in a running engine and at rest alike, and what a proposal does to them.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::SafeLimit;
use tidemark_core::retention::{
    self, BlockedPartition, CheckPeriod, Clamped, EarlierClamp, Gaps, Impact, PartitionView, PassView,
    PositionState, ProjectedPartition, Proposed, Rules,
};

use super::checker::Proposal;
use super::planned;
use crate::readers::{declared, headroom_in};
use crate::topics::catalog::TopicState;
use crate::topics::record::TopicRecord;

/// A clamp whose reader has stopped is raised once in this time, and not at every pass, ms.
const CLAMP_MARGIN_MS: i64 = 60 * 60 * 1000;

/// The segments of a topic, where its data records are, and how old. Markers, gaps and empty batches are no data.
pub(crate) trait TopicLogs {
    /// The offset of the last data record within `range`.
    fn last_data(&self, partition: i32, range: Range<i64>) -> Option<i64>;

    /// The largest timestamp of the first batch of data from `offset` on, ms.
    fn timestamp_from(&self, partition: i32, offset: i64) -> Option<i64>;

    /// The first offset that may be stamped at or after `since_ms`; the end of the log without one.
    fn first_since(&self, partition: i32, since_ms: i64) -> i64;

    fn gaps(&self, partition: i32) -> Gaps;

    /// Calls `read` with a partition under its rules in force and a change of them, unless it cannot be read.
    fn with_view(&self, partition: i32, change: (Rules, Proposed), read: &mut dyn FnMut(&PartitionView<'_>));

    /// How long a reader at `position` may stop under the proposed rules, ms, and the limit that ends that.
    fn time_left(&self, view: &PartitionView<'_>, position: i64, now_ms: i64) -> Option<(i64, &'static str)>;
}

impl TopicLogs for TopicState {
    fn last_data(&self, partition: i32, range: Range<i64>) -> Option<i64> {
        self.log(partition)?.last_data(range)
    }

    fn timestamp_from(&self, partition: i32, offset: i64) -> Option<i64> {
        self.log(partition)?.timestamp_from(offset)
    }

    fn first_since(&self, partition: i32, since_ms: i64) -> i64 {
        self.log(partition)
            .map_or(0, |log| declared::first_since(log, since_ms))
    }

    fn gaps(&self, partition: i32) -> Gaps {
        self.log(partition).map(|log| log.gaps()).unwrap_or_default()
    }

    fn with_view(&self, partition: i32, change: (Rules, Proposed), read: &mut dyn FnMut(&PartitionView<'_>)) {
        if let Some(log) = self.log(partition) {
            log.with_guard_view(change.0, change.1, |view| read(view));
        }
    }

    fn time_left(&self, view: &PartitionView<'_>, position: i64, now_ms: i64) -> Option<(i64, &'static str)> {
        let Proposed::Rules(rules) = &view.proposed else {
            return None;
        };
        headroom_in(
            self.log(view.partition)?,
            PositionState::At(position),
            rules,
            now_ms,
        )?
        .time_left(view.bytes_per_second)
    }
}

/// An estimate of the bytes of a partition from `offset` on.
pub(super) fn bytes_from(view: &PartitionView<'_>, offset: i64) -> i64 {
    PassView::new(view.profile, view.log_start..view.log_end, 0).bytes_from(offset)
}

/// A proposal, and the topic that it is made for.
#[derive(Clone, Copy)]
pub(crate) struct ProposedLogs<'a> {
    pub record: &'a TopicRecord,
    pub proposal: Proposal<'a>,
    pub data: &'a dyn TopicLogs,
}

impl<'a> ProposedLogs<'a> {
    pub fn of(topic: &'a TopicState, proposal: Proposal<'a>) -> Self {
        Self {
            record: &topic.record,
            proposal,
            data: topic,
        }
    }

    /// Gives a partition to `read` as the guard sees it; `None` where its log or its settings cannot be read.
    pub fn view<T>(&self, partition: i32, mut read: impl FnMut(&PartitionView<'_>) -> T) -> Option<T> {
        let (change, mut found) = (self.proposal.on(self.record.baseline(), partition)?, None);
        self.data
            .with_view(partition, change, &mut |view| found = Some(read(view)));
        found
    }

    /// Where each log would start, and the partitions that might lose records and cannot be read.
    pub fn project(&self, period: CheckPeriod) -> (Vec<ProjectedPartition>, Vec<i32>) {
        let (mut projections, mut unreadable) = (Vec::new(), Vec::new());
        for partition in (0..self.record.partitions).filter(|partition| self.proposal.concerns(*partition)) {
            match self.view(partition, |view| ProjectedPartition::of(view, period)) {
                Some(projection) => projections.push(projection),
                None if self.proposal.might_lower(self.record.baseline(), partition) => {
                    unreadable.push(partition)
                }
                None => {}
            }
        }
        (projections, unreadable)
    }

    /// The lowest limits that lose nothing, on each partition with a reader in the way. With `is_step` they go on from
    /// the part of a change that is in force.
    pub fn clamp(&self, impact: &Impact, period: CheckPeriod, is_step: bool) -> Vec<(i32, Clamped)> {
        let on = |blocked: &BlockedPartition| {
            let mut last_data = |partition: i32, range: Range<i64>| self.data.last_data(partition, range);
            let now = is_step.then(|| self.record.layers.settings(blocked.partition).ok());
            let earlier = now.flatten().map(|now| EarlierClamp {
                rules: Rules::from(&now),
                margin_ms: CLAMP_MARGIN_MS,
            });
            let clamped = self.view(blocked.partition, |view| match earlier {
                Some(earlier) => retention::step(view, earlier, blocked.into(), period, &mut last_data),
                None => retention::clamp(view, blocked.into(), period, &mut last_data),
            })??;
            Some((blocked.partition, clamped))
        };
        impact.blocked.iter().filter_map(on).collect()
    }

    /// The lowest limits that pass in the place of the proposed ones, given how the blocked partitions are `clamped`.
    pub fn lowest_safe(&self, impact: &Impact, clamped: &[(i32, Clamped)]) -> Vec<SafeLimit> {
        let Some(asked) = self.proposal.layers() else {
            return Vec::new();
        };
        let unread = impact.blocked.iter().filter_map(|blocked| {
            let bytes = self.view(blocked.partition, |view| bytes_from(view, blocked.slowest))?;
            Some((blocked.partition, bytes))
        });
        let rules = BTreeMap::from_iter(
            clamped
                .iter()
                .map(|(partition, clamped)| (*partition, clamped.rules)),
        );
        planned::lowest_safe((self.record.baseline(), asked), rules, &unread.collect())
    }
}
