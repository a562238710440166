//! Random histories of a topic with one partition, in which every caller of the guard changes it. An
//! independent ledger of what each lowering owes to readers is compared with what passes delete.
use proptest::prelude::*;
use tidemark_core::contract::{DeletionPolicy, OnLoss, ReadersPolicy};
use tidemark_core::decision::{self, Alteration, Facts};
use tidemark_core::retention::{
    CheckPeriod, PartitionView, PassView, Plan, PositionState, ProjectedPartition, Promises, Proposed,
    Reader, Rules, SegmentFacts, SegmentProfile, Watch,
};
use uuid::Uuid;

use super::*;
use crate::topics::record::Layers;

const HOUR: i64 = 3_600_000;
const START: i64 = 1_000 * HOUR;
/// Records of a segment; each is a byte.
const SEGMENT: i64 = 10;

/// Hours and segments.
type Limits = (i64, i64);

#[derive(Debug, Clone)]
enum Action {
    Append,
    Read(i64),
    Advance(i64),
    Pass,
    Declare {
        limits: Limits,
        on_loss: OnLoss,
        paused: bool,
    },
    Alter {
        limits: Limits,
    },
    Defaults {
        limits: Limits,
    },
    Recheck,
    DeleteRecords {
        offset: i64,
    },
    Delete {
        by_client: bool,
    },
}

fn action() -> impl Strategy<Value = Action> {
    let hours = prop::sample::select(vec![-1, 100, 50, 20, 5, 1]);
    let segments = prop::sample::select(vec![-1, -1, 5, 3, 1]);
    let limits = || (hours.clone(), segments.clone());
    let on_loss = || prop::sample::select(vec![OnLoss::Refuse, OnLoss::Clamp, OnLoss::Allow]);
    prop_oneof![
        3 => Just(Action::Append),
        3 => (0..3 * SEGMENT).prop_map(Action::Read),
        3 => (1..15_i64).prop_map(Action::Advance),
        3 => Just(Action::Pass),
        3 => (limits(), on_loss(), prop::bool::weighted(0.2))
            .prop_map(|(limits, on_loss, paused)| Action::Declare { limits, on_loss, paused }),
        1 => limits().prop_map(|limits| Action::Alter { limits }),
        1 => limits().prop_map(|limits| Action::Defaults { limits }),
        2 => Just(Action::Recheck),
        1 => (0..100_i64).prop_map(|offset| Action::DeleteRecords { offset }),
        1 => any::<bool>().prop_map(|by_client| Action::Delete { by_client }),
    ]
}

/// What a lowering owes to the reader.
struct Owed {
    until_ms: i64,
    before: Rules,
    log_end: i64,
}

struct Model {
    now_ms: i64,
    profile: SegmentProfile,
    log_start: i64,
    position: i64,
    record: TopicRecord,
    pending: Option<(PendingRecord, Reason)>,
    defaults: Layers,
    owed: Vec<Owed>,
}

/// Overrides for a number of hours and of segments; negative is no limit.
fn retention((hours, segments): Limits) -> tidemark_core::settings::Overrides {
    let ms = if hours < 0 { -1 } else { hours * HOUR };
    let bytes = if segments < 0 { -1 } else { segments * SEGMENT };
    [
        ("retention.ms".to_owned(), ms.to_string()),
        ("retention.bytes".to_owned(), bytes.to_string()),
    ]
    .into()
}

impl Model {
    fn new() -> Self {
        let layers = Layers {
            config: retention((100, -1)),
            ..Layers::default()
        };
        let mut model = Self {
            now_ms: START,
            profile: SegmentProfile::new(),
            log_start: 0,
            position: 0,
            record: TopicRecord::new("orders", Uuid::nil(), 1, layers, START),
            pending: None,
            defaults: Layers::default(),
            owed: Vec::new(),
        };
        model.record.readers.headroom_ms = Some(10 * HOUR);
        (0..3).for_each(|_| model.append());
        model
    }

    fn log_end(&self) -> i64 {
        self.profile
            .active()
            .map_or(0, |active| active.base_offset + active.size_bytes)
    }

    fn append(&mut self) {
        self.profile.push(SegmentFacts {
            base_offset: self.log_end(),
            size_bytes: SEGMENT,
            largest_timestamp: self.now_ms,
            modified_ms: self.now_ms,
            without_future: None,
        });
    }

    fn rules(layers: &Layers) -> Rules {
        Rules::from(&layers.settings(0).unwrap())
    }

    /// The first offset whose deletion costs the reader a record that the settings in force keep for the
    /// headroom.
    fn first_at_risk(&self) -> i64 {
        let headroom_ms = self.record.readers.headroom_ms.unwrap_or(0);
        let later = Self {
            now_ms: self.now_ms + headroom_ms,
            profile: self.profile.clone(),
            record: self.record.clone(),
            ..Self::new()
        };
        let rules = Self::rules(self.record.baseline());
        let kept_from = later.plan(&rules, &Promises::NONE).new_log_start;
        self.position.max(self.log_start).max(kept_from)
    }

    fn plan(&self, rules: &Rules, promises: &Promises) -> Plan {
        PassView::new(&self.profile, self.log_start..self.log_end(), self.now_ms)
            .plan_keeping(rules, promises)
    }

    fn evaluate(&self, proposed: Proposed, policy: &ReadersPolicy) -> Evaluation {
        let view = PartitionView {
            partition: 0,
            profile: &self.profile,
            log_start: self.log_start,
            high_watermark: self.log_end(),
            log_end: self.log_end(),
            last_stable_offset: self.log_end(),
            active_since_ms: Some(self.now_ms),
            bytes_per_second: 0,
            in_force: Self::rules(self.record.baseline()),
            proposed,
        };
        let period = CheckPeriod {
            now_ms: self.now_ms,
            headroom_ms: policy.headroom_ms.unwrap_or(0),
        };
        let projection = ProjectedPartition::of(&view, period);
        let readers = [Reader::group("billing", [PositionState::At(self.position)])];
        let mut last_data = |_: i32, range: std::ops::Range<i64>| Some(range.end - 1);
        let impact = decision::test_support::check_readers(&[projection], &readers, policy, &mut last_data);
        let clamped: Vec<_> = impact
            .blocked
            .iter()
            .filter(|_| impact.outcome == Outcome::Clamped)
            .map(|blocked| {
                let clamped = tidemark_core::retention::clamp(&view, blocked.into(), period, &mut last_data);
                (0, clamped.unwrap())
            })
            .collect();
        let action = match proposed {
            Proposed::Rules(_) => decision::Action::Alter(Alteration::default()),
            Proposed::DeleteRecords(_) => decision::Action::DeleteRecords,
            Proposed::DeleteTopic => decision::Action::DeleteTopic,
        };
        Evaluation {
            readers: Vec::new(),
            watch: Watch::until_safe(&impact, impact.reason),
            log_ends: vec![self.log_end()],
            decision: decision::decide(Facts::new(String::new(), action, policy, Impact::clone(&impact))),
            was_compacted: false,
            clamped,
        }
    }

    /// Decides and applies; the second answer is whether the topic was deleted.
    fn change(&mut self, change: Change) -> (Transition, bool) {
        let (policy, is_paused) = match &change {
            Change::Declare(declaration) => (declaration.policy.readers.clone(), declaration.paused),
            _ => (self.record.readers.clone(), self.record.paused),
        };
        let proposed = match &change {
            Change::Declare(declaration) => Proposed::Rules(Self::rules(&declaration.layers)),
            Change::Alter(layers) | Change::Resume(layers) | Change::EngineDefaults(_, layers) => {
                Proposed::Rules(Self::rules(layers))
            }
            Change::Delete(_) => Proposed::DeleteTopic,
            Change::DeleteRecords { offset, .. } => Proposed::DeleteRecords(*offset),
        };
        let evaluation = self.evaluate(proposed, &policy);
        let part = Proposed::Rules(Self::rules(&self.record.layers));
        let part_in_force = (is_paused && self.record.before.is_some()).then(|| self.evaluate(part, &policy));
        let offset_resets = OffsetResets::default();
        let transition = transition(
            change,
            &ChangeFacts {
                record: &self.record,
                evaluation: &evaluation,
                part_in_force: part_in_force.as_ref(),
                pending: self.pending.as_ref().map(|(record, reason)| PendingFacts {
                    record,
                    reason: *reason,
                    offset_resets: &offset_resets,
                }),
                now_ms: self.now_ms,
                headroom_ms: policy.headroom_ms.unwrap_or(0),
            },
        );
        let before = Self::rules(self.record.baseline());
        let mut is_deleted = false;
        match &transition.topic {
            TopicChange::Unchanged => {}
            TopicChange::Record(record) => self.record = (**record).clone(),
            TopicChange::Delete => is_deleted = true,
            TopicChange::DeleteRecords { offset, .. } => self.log_start = self.log_start.max(*offset),
        }
        match &transition.pending {
            PendingUpdate::Keep => {
                if let Some((_, reason)) = &mut self.pending {
                    *reason = transition.verdict.reason;
                }
            }
            PendingUpdate::Put(record) => self.pending = Some((record.clone(), transition.verdict.reason)),
            PendingUpdate::Drop => self.pending = None,
        }
        let is_accepted = evaluation.decision.reason() == Reason::LossAccepted;
        if is_accepted {
            // Records were given up on purpose, as they are then.
            self.owed.clear();
        } else if Self::rules(&self.record.layers) != before {
            self.owed.push(Owed {
                until_ms: self.now_ms.saturating_add(policy.headroom_ms.unwrap_or(0)),
                before,
                log_end: self.log_end(),
            });
        }
        (transition, is_deleted)
    }

    fn pass(&mut self) {
        let promises = Promises {
            promises: self.record.promises_on(0, self.position, self.now_ms),
        };
        let plan = self.plan(&Self::rules(&self.record.layers), &promises);
        for owed in self.owed.iter().filter(|owed| self.now_ms <= owed.until_ms) {
            let kept_from = self.plan(&owed.before, &Promises::NONE).new_log_start;
            let lost = self.position.max(kept_from)..plan.new_log_start.min(owed.log_end);
            assert!(
                lost.is_empty(),
                "the pass deletes {lost:?}, which {:?} keeps",
                owed.before
            );
        }
        if plan.rolls_active {
            self.append();
        }
        self.profile.pop_front(plan.deleted());
        self.log_start = self.log_start.max(plan.new_log_start);
    }

    fn declaration(&self, limits: Limits, on_loss: OnLoss, paused: bool) -> Change {
        let target = PendingTarget::Settings {
            config: retention(limits),
            partition_config: Default::default(),
        };
        Change::Declare(Box::new(DeclaredTopic {
            owner: None,
            policy: TopicPolicy {
                readers: ReadersPolicy {
                    on_loss,
                    headroom_ms: Some(10 * HOUR),
                    ..ReadersPolicy::default()
                },
                deletion_policy: DeletionPolicy::Delete,
                ..TopicPolicy::default()
            },
            access: Vec::new(),
            accepts_unenforced_access: false,
            accept_loss: None,

            paused,
            layers: target.layers(&self.defaults.engine_defaults),
            target,
            request_id: String::new(),
            not_applied: Vec::new(),
        }))
    }

    fn act(&mut self, action: &Action) {
        match *action {
            Action::Append => self.append(),
            Action::Read(offset) => self.position = self.position.saturating_add(offset).min(self.log_end()),
            Action::Advance(hours) => self.now_ms += hours * HOUR,
            Action::Pass => {
                // As before every pass: a part in force must not have become too low.
                if self.record.before.is_some() {
                    self.act(&Action::Recheck);
                }
                self.pass();
            }
            Action::Declare {
                limits,
                on_loss,
                paused,
            } => {
                let (first, _) = self.change(self.declaration(limits, on_loss, paused));
                assert_eq!(first.verdict.pending, self.pending.is_some());
                if !first.verdict.pending {
                    assert_eq!(self.record.before, None);
                    assert_eq!(self.record.layers.config, retention(limits));
                }
                let (again, _) = self.change(self.declaration(limits, on_loss, paused));
                let is_step = again.verdict.verdict == Outcome::Clamped;
                assert!(
                    is_step || matches!(again.topic, TopicChange::Unchanged),
                    "{again:?}"
                );
            }
            Action::Alter { limits } => {
                let mut layers = self.record.baseline().clone();
                layers.config = retention(limits);
                let had_pending = self.pending.is_some();
                let (transition, _) = self.change(Change::Alter(layers));
                assert_eq!(
                    had_pending,
                    self.pending.is_some(),
                    "a client's change is never pending"
                );
                assert!(transition.verdict.verdict != Outcome::Clamped);
            }
            Action::Defaults { limits } => {
                self.defaults.engine_defaults = retention(limits);
                if self.pending.is_none() {
                    let target = PendingTarget::Settings {
                        config: self.record.layers.config.clone(),
                        partition_config: Default::default(),
                    };
                    let layers = target.layers(&self.defaults.engine_defaults);
                    self.change(Change::EngineDefaults(target, layers));
                }
            }
            Action::Recheck => {
                let Some((pending, _)) = &self.pending else { return };
                let change = match &pending.target {
                    PendingTarget::Deletion => Change::Delete(DeletedBy::Pending),
                    PendingTarget::Settings { .. } => {
                        Change::Resume(pending.target.layers(&self.defaults.engine_defaults))
                    }
                };
                let (_, is_deleted) = self.change(change);
                assert!(!is_deleted, "a pending deletion needs a request");
            }
            Action::DeleteRecords { offset } => {
                let offset = offset.min(self.log_end());
                let (is_read, at_risk) = (offset <= self.position, offset > self.first_at_risk());
                let (transition, _) = self.change(Change::DeleteRecords { partition: 0, offset });
                let is_refused = transition.verdict.verdict == Outcome::Refused;
                assert!(!(is_refused && is_read));
                assert!(is_refused || !at_risk || self.record.readers.on_loss == OnLoss::Allow);
            }
            Action::Delete { by_client } => {
                let by = match by_client {
                    true => DeletedBy::Client,
                    false => DeletedBy::Resource(String::new()),
                };
                let (is_read, at_risk) = (
                    self.position >= self.log_end(),
                    self.first_at_risk() < self.log_end(),
                );
                let (_, is_deleted) = self.change(Change::Delete(by));
                assert!(is_deleted || !is_read);
                assert!(!is_deleted || !at_risk || self.record.readers.on_loss == OnLoss::Allow);
                if is_deleted {
                    *self = Self::new();
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_caller_costs_a_reader_a_record(actions in prop::collection::vec(action(), 1..30)) {
        let mut model = Model::new();
        for action in &actions {
            model.act(action);
        }
    }
}
