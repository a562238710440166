//! The steps that draw manifests and rules. `tests/simulation/generators.rs` holds them against the schema of a Topic.
use tidemark_core::contract::OnLoss;
use tidemark_core::random::Random;

use super::steps::Target;
use super::{Step, Team};
use crate::log::DAY_MS;
use crate::{Rule, Spec};

pub(super) const RETENTION_DAYS: [i64; 3] = [18, 30, 50];
/// Logs have some dozens of records, of 100 bytes each.
pub(super) const SIZES: [i64; 4] = [450, 1_000, 2_000, 1 << 20];
const MIN_AGE_DAYS: [Option<i64>; 4] = [None, Some(5), Some(15), Some(25)];
pub(super) const MARGINS_S: [Option<i64>; 6] = [Some(0), Some(0), Some(0), Some(20), Some(20), None];
const CLEANUP_POLICIES: [&str; 4] = ["compact", "compact,delete", "delete", ""];
/// For the limits of the cleaner.
pub(super) const COMPACTION_DAYS: [i64; 4] = [0, 18, 30, 70];
/// A history lasts some minutes, so records outgrow only the short ones by their arrival.
const BEHIND_AT_MOST_MS: [i64; 6] = [-1, 20_000, 90_000, 15 * DAY_MS, 25 * DAY_MS, 45 * DAY_MS];

/// One of these once in so many times, and otherwise none.
pub(super) fn seldom<T: Copy>(random: &mut Random, of: &[T], times: u64) -> Option<T> {
    let value = random.pick(of);
    random.one_in(times).then_some(value)
}

/// One of these, or now and then none.
fn mostly<T: Copy>(random: &mut Random, of: &[T]) -> Option<T> {
    let value = random.pick(of);
    (!random.one_in(4)).then_some(value)
}

fn edit_compaction(spec: &mut Spec, random: &mut Random) {
    match random.below(if spec.can_trim() { 2 } else { 7 }) {
        0 | 1 => {
            spec.cleanup_policy = mostly(random, &CLEANUP_POLICIES);
            spec.min_compaction_lag_days = mostly(random, &COMPACTION_DAYS);
        }
        2 | 3 => spec.min_compaction_lag_days = mostly(random, &COMPACTION_DAYS),
        4 | 5 => spec.delete_retention_days = mostly(random, &COMPACTION_DAYS),
        _ => spec.max_compaction_lag_days = mostly(random, &[70, 80]),
    }
    if random.one_in(4) {
        spec.retention_days = random.pick(&[-1, 18, 50]);
    }
}

impl Team<'_> {
    pub(super) fn declare(&mut self, topic: usize, edit: impl FnOnce(&mut Spec)) {
        edit(&mut self.specs[topic]);
        // Mostly, the manifest is kept valid.
        if !self.specs[topic].can_trim() && !self.random.one_in(8) {
            self.specs[topic].older_than_days = None;
        }
        self.simulation.declare_topic(topic, self.specs[topic]);
    }

    pub(super) fn edit(&mut self, step: Step, target: Target) {
        let mut random = self.random.fork();
        self.declare(target.partition.topic, |spec| match step {
            Step::EditSize => spec.retention_bytes = mostly(&mut random, &SIZES),
            Step::EditSegments if random.one_in(3) => {
                spec.segment_bytes = mostly(&mut random, &[1 << 20, 1 << 25])
            }
            Step::EditSegments => spec.segment_s = random.pick(&[None, Some(1), Some(86_400)]),
            Step::EditClamp => {
                spec.on_loss = mostly(&mut random, &[OnLoss::Clamp]);
                spec.retention_days = random.pick(&RETENTION_DAYS);
            }
            Step::EditAllow => {
                spec.on_loss = Some(random.pick(&[OnLoss::Allow, OnLoss::Allow, OnLoss::Refuse]));
                spec.retention_days = random.pick(&RETENTION_DAYS);
            }
            Step::EditDeclared => spec.behind_at_most_ms = mostly(&mut random, &BEHIND_AT_MOST_MS),
            Step::EditIgnored => spec.ignored = mostly(&mut random, &[target.group]),
            Step::EditCompaction => edit_compaction(spec, &mut random),
            Step::EditReported => {
                spec.max_age_days = mostly(&mut random, &[3, 400]);
                spec.replicas = mostly(&mut random, &[2, 3]);
            }
            Step::EditWhenNone => {
                (spec.needs_reader, spec.retention_days) = (!random.one_in(4), random.pick(&RETENTION_DAYS))
            }
            Step::EditMinAge => {
                spec.min_age_days = random.pick(&MIN_AGE_DAYS);
                // Mostly, trim is kept valid.
                if spec.older_than_days < spec.min_age_days && !random.one_in(4) {
                    spec.older_than_days = spec.min_age_days.filter(|days| *days < RETENTION_DAYS[0]);
                }
            }
            _ => {
                spec.retention_days = random.pick(&RETENTION_DAYS);
                spec.older_than_days = random.pick(&[None, Some(5), Some(5), Some(5), Some(15)]);
                spec.required = random.pick(&[None, None, None, Some(target.group)]);
                spec.headroom_s = random.pick(&MARGINS_S);
                spec.read_for_s = random.pick(&[None, None, None, Some(0), Some(40)]);
            }
        });
    }

    pub(super) fn edit_rules(&mut self, target: Target) {
        let rule = Rule {
            topic: self.random.pick(&[None, Some(target.partition.topic)]),
            min_age_days: self.random.pick(&MIN_AGE_DAYS),
            required: self.random.pick(&[None, None, Some(target.group)]),
        };
        let rule = (!self.random.one_in(4)).then_some(rule);
        self.simulation.world().note(format_args!("{rule:?}"));
        self.simulation.set_rule(rule);
    }

    /// Makes a table of a topic that all have read, and then removes `compact` in the way that keeps every record.
    pub(super) async fn uncompact(&mut self, topic: usize) {
        self.catch_up(topic);
        self.declare(topic, |spec| spec.cleanup_policy = Some("compact"));
        self.simulation.wait(self.random.pick(&[1, 20, 20])).await;
        self.declare(topic, |spec| {
            (spec.cleanup_policy, spec.retention_days, spec.retention_bytes) = (None, -1, None)
        });
    }

    pub(super) async fn rename(&mut self, topic: usize) {
        let (retains, adopts) = (!self.random.one_in(4), self.random.one_in(2));
        self.declare(topic, |spec| spec.retains = retains);
        self.simulation.delete(topic);
        self.simulation.wait(self.random.pick(&[1, 1, 1, 80])).await;
        self.declare(topic, |spec| {
            (spec.is_renamed, spec.adopts, spec.retains) = (!spec.is_renamed, adopts, retains && adopts)
        });
    }
}
