//! Gathers the facts of a change from the logs and the readers of a running engine, and has it decided on.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{ClosestReader, Outcome, ReadersPolicy, SafeLimit};
use tidemark_core::decision::{ReaderFacts, UnknownFact, decide};
use tidemark_core::reason::Reason;
use tidemark_core::retention;
use tidemark_core::retention::{
    Activities, CheckPeriod, Clamped, Impact, PartitionView, ProjectedPartition, Proposed, Reader, Rules,
    Watch, counted_readers,
};
use tidemark_core::telemetry::clock::millis;

use crate::guard::blockers::describe_readers;
use crate::guard::compaction::DataTimes;
use crate::guard::evaluation::Evaluation;
use crate::guard::facts::{ProposedChange, StoppedFacts};
use crate::guard::slowest::SlowestReader;
use crate::guard::transition::DeclaredTopic;
use crate::guard::{layers, planned};
use crate::readers::{TopicReaders, declared};
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::TopicState;
use crate::topics::record::Layers;

/// What is to be checked.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Proposal<'a> {
    /// The topic gets these settings.
    Settings(&'a Layers),
    /// It gets these settings together with an owner and a trim.
    Declared(&'a DeclaredTopic),
    /// A partition loses its records up to an offset; a negative one is the high watermark.
    DeleteRecords {
        partition: i32,
        /// The first offset to keep.
        offset: i64,
    },
    DeleteTopic,
}

impl<'a> Proposal<'a> {
    /// The settings after it; `None` for a deletion.
    pub fn layers(self) -> Option<&'a Layers> {
        match self {
            Self::Settings(layers) => Some(layers),
            Self::Declared(declared) => Some(&declared.layers),
            Self::DeleteRecords { .. } | Self::DeleteTopic => None,
        }
    }

    fn concerns(&self, partition: i32) -> bool {
        !matches!(self, Self::DeleteRecords { partition: only, .. } if *only != partition)
    }

    /// The rules that changes of a partition are compared with, and what is proposed for it; `None` where
    /// either cannot be read.
    fn on(&self, baseline: &Layers, partition: i32) -> Option<(Rules, Proposed)> {
        let rules = |layers: &Layers| {
            let settings = layers.settings(partition).ok()?;
            Some(Rules::from(&settings))
        };
        let proposed = match self {
            Self::Settings(layers) => Proposed::Rules(rules(layers)?),
            Self::Declared(declared) => Proposed::Rules(rules(&declared.layers)?),
            Self::DeleteRecords { offset, .. } => Proposed::DeleteRecords(*offset),
            Self::DeleteTopic => Proposed::DeleteTopic,
        };
        Some((rules(baseline)?, proposed))
    }

    /// Whether it could delete any record of a topic, now or later, that stays without it.
    fn might_lower_any(&self, topic: &TopicState) -> bool {
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        (0..count)
            .filter(|partition| self.concerns(*partition))
            .any(|partition| self.might_lower(topic.record.baseline(), partition))
    }

    fn might_lower(&self, baseline: &Layers, partition: i32) -> bool {
        self.layers()
            .is_none_or(|proposed| layers::might_lower_on(baseline, proposed, partition))
    }
}

impl DataTimes for TopicState {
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
}

/// Checks changes against the logs and the positions of readers. Changes nothing.
#[derive(Debug)]
pub(crate) struct Checker {
    pub readers: TopicReaders,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    /// The headroom of topics that name none.
    pub check_interval: Duration,
    /// Whether the tombstones of guarded topics stay until they are read.
    pub keeps_tombstones: bool,
}

impl Checker {
    /// For how long no record that is unread at the check may be deleted, ms.
    pub fn headroom_ms(&self, policy: &ReadersPolicy) -> i64 {
        policy.headroom_ms.unwrap_or_else(|| millis(self.check_interval))
    }

    /// Whether changes of a topic are checked also where they come from a Kafka client: it had an owner, or
    /// may have lost it with the state store.
    pub fn is_guarded(&self, topic: &TopicState) -> bool {
        topic.record.is_guarded() || self.state_check.doubt(topic.record.id).is_some()
    }

    /// Checks a change. A caller that acts on the answer holds the commit lock from before this call until
    /// the change is in force.
    ///
    /// While the wall clock is in doubt the change has to be harmless at either of the possible times.
    pub fn check(&self, topic: &TopicState, proposal: Proposal<'_>, policy: &ReadersPolicy) -> Evaluation {
        self.check_from(i64::MIN, topic, proposal, policy)
    }

    /// [`Self::check`] as if it were `earliest_ms` already, where that is later than now.
    pub(crate) fn check_from(
        &self,
        earliest_ms: i64,
        topic: &TopicState,
        proposal: Proposal<'_>,
        policy: &ReadersPolicy,
    ) -> Evaluation {
        let times = self.clock_guard.times_for_verdict();
        let evaluation = self.check_at(times.now_ms.max(earliest_ms), topic, proposal, policy);
        match times.or_ms.map(|or_ms| or_ms.max(earliest_ms)) {
            Some(or_ms) => evaluation.or_worse(self.check_at(or_ms, topic, proposal, policy)),
            None => evaluation,
        }
    }

    /// Projects each log under the proposal, compares the result with the readers, and has [`decide`] allow or block it.
    fn check_at(
        &self,
        now_ms: i64,
        topic: &TopicState,
        proposal: Proposal<'_>,
        policy: &ReadersPolicy,
    ) -> Evaluation {
        let period = CheckPeriod {
            now_ms,
            headroom_ms: self.headroom_ms(policy),
        };
        let ProjectedTopic {
            projections,
            proposed,
            unreadable,
        } = project(topic, proposal, period);
        let readers = self.readers.under(topic, policy, now_ms);
        let with_view = |partition: i32, use_view: &mut dyn FnMut(&PartitionView<'_>)| {
            if let Some((log, (in_force, change))) = topic
                .log(partition)
                .zip(proposal.on(topic.record.baseline(), partition))
            {
                log.with_guard_view(in_force, change, |view| use_view(view));
            }
        };
        let change = ProposedChange {
            record: &topic.record,
            proposal,
            policy,
            readers: &readers,
            period,
            keeps_tombstones: self.keeps_tombstones,
            data: topic,
            gaps: &|partition| topic.log(partition).map(|log| log.gaps()).unwrap_or_default(),
        };
        let stopped = StoppedFacts {
            activities: &self.readers.activities(topic),
            with_view: &with_view,
        };
        let (mut facts, was_compacted) = change.facts(projections, stopped);
        facts.unknown.extend(self.unknown(topic, proposal, unreadable));
        describe_readers(&self.readers, topic, &mut facts.readers, now_ms);
        let (outcome, reason) = facts.ruling_on_readers();
        if outcome == Outcome::Applied {
            self.add_slowest(topic, &change, &proposed, stopped.activities, &mut facts.readers);
        }
        if let Some(asked) = proposal.layers()
            && outcome == Outcome::Refused
            && facts.readers.impact.losses.are_all_of_stopped_readers()
            && !facts.logs.cleans_sooner
            && topic.record.before.is_none()
        {
            let impact = &facts.readers.impact;
            let clamped = clamp(topic, impact, &proposed, period).into_iter();
            let clamped = clamped.map(|(partition, clamped)| (partition, clamped.rules));
            facts.readers.lowest_safe = lowest_safe(topic, asked, impact, clamped.collect());
        }
        let impact = &facts.readers.impact;
        let (clamped, watch) = if outcome == Outcome::Clamped {
            let clamped = clamp(topic, impact, &proposed, period);
            let watch = Watch::until_step(impact, &clamped);
            (clamped, watch)
        } else {
            (Vec::new(), Watch::until_safe(impact, reason))
        };
        let logs = topic.partitions.iter();
        Evaluation {
            decision: decide(facts),
            was_compacted,
            clamped,
            watch,
            log_ends: logs
                .map(|log| log.as_ref().map_or(i64::MAX, |log| log.log_end()))
                .collect(),
        }
    }

    /// Returns what the check cannot know: positions that the state store may have lost, and unreadable partitions.
    fn unknown(&self, topic: &TopicState, proposal: Proposal<'_>, unreadable: Vec<i32>) -> Vec<UnknownFact> {
        let lost_state = self
            .state_check
            .doubt(topic.record.id)
            .filter(|_| proposal.might_lower_any(topic))
            .map(|why| UnknownFact::Because(Reason::ReaderUnknown, why));
        let unreadable = (!unreadable.is_empty()).then_some(UnknownFact::Unreadable(unreadable));
        lost_state.into_iter().chain(unreadable).collect()
    }

    /// Adds how close a lowering brings the slowest reader of each partition to a loss.
    fn add_slowest(
        &self,
        topic: &TopicState,
        change: &ProposedChange<'_>,
        proposed: &[(i32, Rules, Proposed)],
        activities: &Activities,
        facts: &mut ReaderFacts,
    ) {
        if facts.impact.effect.is_none() {
            return;
        }
        let (counted, now_ms) = (
            counted_readers(change.readers.to_vec(), change.policy),
            change.period.now_ms,
        );
        let slowest = SlowestReader::of_lowered(topic, &counted, proposed);
        let activity = |reader: &Reader| activities.for_name(&counted, reader.kind, &reader.name);
        let closest = ClosestReader::of(
            slowest
                .iter()
                .filter_map(|slowest| slowest.time_left(now_ms, activity)),
        );
        facts.closest = closest.map(|closest| ClosestReader {
            live: self.readers.is_live(topic, closest.kind, &closest.name),
            ..closest
        });
        facts.unread = slowest
            .iter()
            .filter_map(|slowest| slowest.unread_bytes(now_ms))
            .collect();
    }
}

/// Where the logs of a topic would start under a proposal.
struct ProjectedTopic {
    projections: Vec<ProjectedPartition>,
    /// Each projected partition with its rules in force and what is proposed for it.
    proposed: Vec<(i32, Rules, Proposed)>,
    /// The partitions that might lose records, and whose log or settings cannot be read.
    unreadable: Vec<i32>,
}

fn project(topic: &TopicState, proposal: Proposal<'_>, period: CheckPeriod) -> ProjectedTopic {
    let mut projections: Vec<ProjectedPartition> = Vec::with_capacity(topic.partitions.len());
    let mut proposed: Vec<(i32, Rules, Proposed)> = Vec::with_capacity(topic.partitions.len());
    let mut unreadable = Vec::new();
    for (partition, log) in (0..).zip(&topic.partitions) {
        if !proposal.concerns(partition) {
            continue;
        }
        let Some((in_force, change)) = proposal.on(topic.record.baseline(), partition) else {
            unreadable.push(partition);
            continue;
        };
        match log {
            Ok(log) => {
                projections
                    .push(log.with_guard_view(in_force, change, |view| ProjectedPartition::of(view, period)));
                proposed.push((partition, in_force, change));
            }
            Err(_) if proposal.might_lower(topic.record.baseline(), partition) => unreadable.push(partition),
            Err(_) => {}
        }
    }
    ProjectedTopic {
        projections,
        proposed,
        unreadable,
    }
}

/// The lowest limits that pass in the place of those `asked` for, given the `clamped` rules of the blocked partitions.
pub(super) fn lowest_safe(
    topic: &TopicState,
    asked: &Layers,
    impact: &Impact,
    clamped: BTreeMap<i32, Rules>,
) -> Vec<SafeLimit> {
    let unread = impact.blocked.iter().filter_map(|blocked| {
        let bytes = topic
            .log(blocked.partition)?
            .with_pass_view(0, |view| view.bytes_from(blocked.slowest));
        Some((blocked.partition, bytes))
    });
    planned::lowest_safe((topic.record.baseline(), asked), clamped, &unread.collect())
}

/// A clamp whose reader has stopped is raised once in this time, and not at every pass, ms.
const CLAMP_MARGIN_MS: i64 = 60 * 60 * 1000;

/// The lowest limits that lose nothing, on each partition with a reader in the way.
fn clamp(
    topic: &TopicState,
    impact: &Impact,
    proposed: &[(i32, Rules, Proposed)],
    period: CheckPeriod,
) -> Vec<(i32, Clamped)> {
    let on = |blocked: &retention::BlockedPartition| {
        let (partition, in_force, change) = *proposed
            .iter()
            .find(|(partition, ..)| *partition == blocked.partition)?;
        let log = topic.log(partition)?;
        let mut last_data = |_: i32, range: Range<i64>| log.last_data(range);
        // Part of a change is in force already: its next step goes from there.
        let part_in_force = topic.record.before.as_ref();
        let now = part_in_force.and_then(|_| topic.record.layers.settings(partition).ok());
        let earlier = now.map(|now| retention::EarlierClamp {
            rules: Rules::from(&now),
            margin_ms: CLAMP_MARGIN_MS,
        });
        let clamped = log.with_guard_view(in_force, change, |view| match earlier {
            Some(earlier) => retention::step(view, earlier, blocked.into(), period, &mut last_data),
            None => retention::clamp(view, blocked.into(), period, &mut last_data),
        })?;
        Some((partition, clamped))
    };
    impact.blocked.iter().filter_map(on).collect()
}
