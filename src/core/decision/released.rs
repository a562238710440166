//! The methods by which programs written against 0.3.0 and 0.4.0 apply one rule to a verdict of their own.
use super::TableLoss;
use super::checks::{min_age, raise_kept, seconds, state, steep, table};
use super::finding::Finding;
use crate::contract::{Attention, Outcome, SettingChange, Verdict};
use crate::min_age::MinAgeBreach;
use crate::reason::Reason;
use crate::spec_rules::has_gaps;
use crate::survey::TABLE_WARNING;

impl Verdict {
    /// Blocks the change, whatever its readers allow; `subject` is the change in words.
    pub fn breaks_min_age(&mut self, subject: &str, min_age_ms: i64, breach: MinAgeBreach) {
        self.lowest_safe.clear();
        self.overrule(&min_age::finding(subject, min_age_ms, breach));
    }

    /// Makes it the verdict on the first limit of a table; `subject` is the change in words.
    pub fn limits_table(&mut self, subject: &str, is_loss_allowed: bool) {
        self.deletes_table(subject, TableLoss::Limit.clause(), is_loss_allowed);
    }

    /// The same with other words for the `loss`.
    pub fn deletes_table(&mut self, subject: &str, loss: &str, is_loss_allowed: bool) {
        if self.reason != Reason::BelowMinAge {
            self.overrule(&table::finding(subject, loss, is_loss_allowed));
        }
    }

    /// Notes that an application restores a table from the topic: a lowering gets a warning, and no value is advised.
    pub fn note_table(&mut self) {
        if (self.lowering.is_some() || !self.lowest_safe.is_empty()) && self.reason != Reason::LossAccepted {
            self.add_warning(TABLE_WARNING.to_owned());
        }
    }

    /// Makes it the verdict on setting back a raise by another client, which `changes` would do. The raise stays
    /// while that is blocked or warned of.
    pub fn keep_raise(&mut self, topic: &str, changes: &[SettingChange]) {
        if self.verdict == Outcome::Applied {
            let (attention, words) = self.summary();
            let of_effect = self.lowering.iter().flat_map(|effect| {
                let state = state::of_lowering(topic, has_gaps(self), effect);
                [seconds::of_lowering(effect), steep::warning(effect), state]
            });
            let endangered = self.endangered_reader().map(raise_kept::endangered);
            let warnings = self.warnings.iter().cloned().chain(of_effect.flatten());
            let other = (attention == Attention::Warning).then(|| format!("the change {words}"));
            let why = endangered.into_iter().chain(warnings).chain(other).next();
            let Some(why) = why else { return };
            self.overrule(&raise_kept::finding(topic, changes, &why));
        }
        if let Some(step) = raise_kept::next_step(changes).filter(|_| self.verdict == Outcome::Refused) {
            self.add_next_step(&step);
        }
    }

    pub(super) fn overrule(&mut self, finding: &Finding) {
        self.warnings.clear();
        self.not_checked.clear();
        self.closest_reader = None;
        finding.add_to(self);
        self.render();
    }
}
