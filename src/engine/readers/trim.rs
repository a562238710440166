//! Trim as the logs and readers of a topic show it now. Status, plan and pass all ask here.
use tidemark_core::contract::{NotApplied, ObservedTrim, TrimPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{CountedReader, PassView, Role, Rules, SegmentProfile};
use tidemark_core::settings::CleanupPolicy;
use tidemark_core::trim::{PartitionFinding, TrimRule, TrimStall, paused, trim_state};
use tidemark_log::log_state::OffsetBounds;
use tidemark_log::partition::PartitionLog;

use crate::readers::TopicReaders;
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::TopicState;

/// The slowest counted reader of a partition.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LeastPosition {
    /// The next offset it will read; `None` without a counted reader that starts trim.
    pub offset: Option<i64>,
    /// Whether the position of any is unknown, and so counts as the log start.
    pub has_unknown: bool,
}

pub(crate) fn least_position(
    readers: &[CountedReader],
    partition: i32,
    bounds: &OffsetBounds,
) -> LeastPosition {
    let mut least = LeastPosition::default();
    let mut is_started = false;
    for counted in readers {
        if let Some(position) = counted.counted_position(partition, bounds.log_end) {
            let next = position.next_offset(bounds.log_start);
            least.offset = Some(least.offset.map_or(next, |offset| offset.min(next)));
            least.has_unknown |= position.is_unknown();
            is_started |= counted.is_lasting();
        }
    }
    if !is_started {
        least.offset = None;
    }
    least
}

/// Why nothing of a topic is trimmed now, if so.
pub(crate) fn obstacle_of(topic: &TopicState, state: &StateCheck, clock: &ClockGuard) -> Option<NotApplied> {
    if topic.record.paused {
        return Some(paused());
    }
    // A Kafka client may have changed it, or the change to `delete` is blocked. Partitions without overrides
    // are alike.
    let overrides = &topic.record.layers.partition_config;
    let plain = topic
        .logs()
        .find(|(partition, _)| !overrides.contains_key(partition));
    let overridden = overrides.keys().filter_map(|partition| topic.log(*partition));
    let mut logs = plain.map(|(_, log)| log).into_iter().chain(overridden);
    if logs.any(|log| log.settings().cleanup_policy != CleanupPolicy::DELETE) {
        let cause = "the cleanup.policy in force is not delete";
        return Some(NotApplied::new(Reason::Invalid, cause));
    }
    if topic.record.was_compacted {
        let cause = "the topic was compacted, and trim would delete the latest value of old keys";
        return Some(NotApplied::new(Reason::CompactedData, cause));
    }
    doubt_about(Some(topic), state, clock)
}

/// The obstacles that no desired state removes. `topic` is `None` where it does not exist yet.
pub(crate) fn doubt_about(
    topic: Option<&TopicState>,
    state: &StateCheck,
    clock: &ClockGuard,
) -> Option<NotApplied> {
    if let Some(cause) = topic.and_then(|topic| state.doubt(topic.record.id)) {
        return Some(NotApplied::new(Reason::ReadersIncomplete, cause));
    }
    let is_clock_in_doubt = clock.times_for_verdict().or_ms.is_some();
    is_clock_in_doubt.then(|| NotApplied::new(Reason::ClockInDoubt, "the wall clock jumped"))
}

/// The question what a trim would do if the readers stayed where they are.
#[derive(Debug)]
pub(crate) struct TrimSurvey<'a> {
    pub policy: TrimPolicy,
    pub headroom_ms: i64,
    pub readers: &'a [CountedReader],
    pub obstacle: Option<NotApplied>,
    /// Wall time, ms.
    pub now_ms: i64,
}

impl TrimSurvey<'_> {
    /// The answer for a topic whose partitions have the settings that `ceiling` gives. Only a log that may end with a marker
    /// is read.
    pub(crate) fn observe_topic(
        &self,
        topic: &TopicState,
        ceiling: impl Fn(i32, &PartitionLog) -> Rules,
    ) -> ObservedTrim {
        let mut findings = Vec::new();
        let mut stalled = None;
        for (partition, log) in (0..).zip(&topic.partitions) {
            let Ok(log) = log else {
                stalled = stalled.or(Some((partition, TrimStall::Offline)));
                continue;
            };
            let rule = self.rule(ceiling(partition, log));
            let (data_end, bounds) = (log.data_end(), log.bounds());
            let least = least_position(self.readers, partition, &bounds).offset;
            let (finding, stall) = log.with_pass_view(self.now_ms, |view| {
                // The last stable offset also stays behind a write that awaits its flush.
                let stable_to = bounds.first_unstable_offset().unwrap_or(view.log_end);
                let stall = least.and_then(|least| rule.stall(view, stable_to, least));
                (
                    rule.finding(view, partition, (stable_to, data_end), self.readers),
                    stall,
                )
            });
            findings.push(finding);
            stalled = stalled.or(stall.map(|stall| (partition, stall)));
        }
        let mut trim = self.state(&findings);
        if let Some((partition, stall)) = stalled {
            trim.stalled_on(partition, stall);
        }
        trim
    }

    /// The answer for a topic that does not exist yet.
    pub(crate) fn of_new_topic(&self) -> ObservedTrim {
        let profile = SegmentProfile::new();
        let view = PassView::new(&profile, 0..0, self.now_ms);
        let finding = self
            .rule(Rules::unlimited())
            .finding(&view, 0, (0, 0), self.readers);
        ObservedTrim {
            partitions: Vec::new(),
            ..self.state(&[finding])
        }
    }

    fn rule(&self, ceiling: Rules) -> TrimRule {
        TrimRule {
            ceiling,
            older_than_ms: self.policy.older_than_ms,
            headroom_ms: self.headroom_ms,
        }
    }

    fn state(&self, findings: &[PartitionFinding]) -> ObservedTrim {
        ObservedTrim {
            exact: true,
            ..trim_state(self.policy, self.obstacle.as_ref(), findings)
        }
    }
}

/// Bytes older than `olderThan` that are kept for a reader on a partition; `None` without `trim`, and for a
/// reader that does not count there.
pub(crate) fn kept_bytes(
    readers: &TopicReaders,
    topic: &TopicState,
    partition: i32,
    counted: &CountedReader,
    now_ms: i64,
) -> Option<i64> {
    let (trim, policy) = (topic.record.trim?, &topic.record.readers);
    if matches!(Role::of(&counted.reader, policy), Role::Ignored(_)) {
        return None;
    }
    let log = topic.log(partition)?;
    let rule = TrimRule {
        ceiling: Rules::from(&*log.settings()),
        older_than_ms: trim.older_than_ms,
        headroom_ms: readers.headroom_ms(policy),
    };
    let data_end = log.data_end();
    log.with_pass_view(now_ms, |view| {
        let position = counted.counted_position(partition, view.log_end)?;
        Some(rule.kept_bytes(view, position.next_offset(view.log_start), data_end))
    })
}
