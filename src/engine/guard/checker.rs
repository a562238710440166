//! Gathers the facts of a change from the logs and the readers of a running engine, and has it decided on.
use std::sync::Arc;

use tidemark_core::contract::{Outcome, ReadersPolicy};
use tidemark_core::decision::{UnknownFact, decide};
use tidemark_core::positions::SkippedOffsets;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{CheckPeriod, Proposed, Rules, Watch, counted_readers};

use crate::guard::blockers::describe_readers;
use crate::guard::evaluation::Evaluation;
use crate::guard::facts::ProposedChange;
use crate::guard::layers;
use crate::guard::logs::ProposedLogs;
use crate::guard::transition::DeclaredTopic;
use crate::readers::TopicReaders;
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::TopicState;
use crate::topics::record::Layers;

/// What is to be checked.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Proposal<'a> {
    /// The topic gets these settings.
    Settings(&'a Layers),
    /// The topic gets these settings together with an owner and a trim.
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

    pub(super) fn concerns(&self, partition: i32) -> bool {
        !matches!(self, Self::DeleteRecords { partition: only, .. } if *only != partition)
    }

    /// The rules that changes of a partition are compared with, and what is proposed for it; `None` where
    /// either cannot be read.
    pub(super) fn on(&self, baseline: &Layers, partition: i32) -> Option<(Rules, Proposed)> {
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

    pub(super) fn might_lower(&self, baseline: &Layers, partition: i32) -> bool {
        self.layers()
            .is_none_or(|proposed| layers::might_lower_on(baseline, proposed, partition))
    }
}

/// Checks changes against the logs and the positions of readers. Changes nothing.
#[derive(Debug)]
pub(crate) struct Checker {
    pub readers: TopicReaders,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    /// Whether the tombstones of guarded topics stay until they are read.
    pub keeps_tombstones: bool,
}

impl Checker {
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
            headroom_ms: self.readers.headroom_ms(policy),
        };
        let logs = ProposedLogs::of(topic, proposal);
        let (projections, unreadable) = logs.project(period);
        let change = ProposedChange {
            logs,
            policy,
            readers: &self.readers.under(topic, policy, now_ms),
            activities: &self.readers.activities(topic),
            period,
            keeps_tombstones: self.keeps_tombstones,
        };
        let (mut facts, was_compacted) = change.facts(projections);
        facts.unknown.extend(self.unknown(topic, proposal, unreadable));
        describe_readers(&self.readers, topic, &mut facts.readers, now_ms);
        let (skipped, found) = (self.readers.skipped(topic), &mut facts.readers);
        let go_back = SkippedOffsets::explain(
            &skipped,
            (&topic.record.name, policy),
            &mut found.impact.at_risk,
            &found.listed,
        );
        found.remarks.remedies.extend(go_back);
        let (outcome, reason) = facts.ruling_on_readers();
        if outcome == Outcome::Applied && facts.readers.impact.effect.is_some() {
            change.add_slowest(&mut facts.readers);
            if let Some(closest) = &mut facts.readers.closest {
                closest.live = self.readers.is_live(topic, closest.kind, &closest.name);
            }
        }
        if proposal.layers().is_some()
            && outcome == Outcome::Refused
            && facts.readers.impact.losses.are_all_of_stopped_readers()
            && !facts.logs.cleans_sooner
            && topic.record.before.is_none()
        {
            let impact = &facts.readers.impact;
            facts.readers.lowest_safe = logs.lowest_safe(impact, &logs.clamp(impact, period, false));
        }
        let impact = &facts.readers.impact;
        let (clamped, watch) = if outcome == Outcome::Clamped {
            let clamped = logs.clamp(impact, period, topic.record.before.is_some());
            let watch = Watch::until_step(impact, &clamped);
            (clamped, watch)
        } else {
            (Vec::new(), Watch::until_safe(impact, reason))
        };
        let logs = topic.partitions.iter();
        let decision = decide(facts);
        // Also where it lowers only the partitions that are yet to be added.
        let might_lower = |proposed| layers::might_lower_any(topic.record.baseline(), proposed);
        let lowers = decision.is_allowed() && proposal.layers().is_some_and(might_lower);
        Evaluation {
            readers: if lowers {
                counted_readers(change.readers.to_vec(), policy)
            } else {
                Vec::new()
            },
            decision,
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
}
