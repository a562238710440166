//! Nothing comes into force against a certain objection, and nothing is blocked without a possible one.
use std::collections::BTreeMap;
use std::fmt::Debug;

use tidemark_core::contract::{DeletionPolicy, ObservedTopic, OnLoss, Outcome};
use tidemark_core::reason::Reason;

use super::log::Log;
use super::objections::Certainty::{Certain, Possible};
use super::objections::Change;
use super::topic::{Promise, margin_ms, pending_config};
use super::{Actor, Ledger, ensure};
use crate::engine::clients::JOB;
use crate::engine::limits::{Config, Limits, TopicLimits};
use crate::engine::operator::Resource;
use crate::ledger::{Breach, Checked, Violation};
use crate::log::CLEANUP_POLICY;

/// What only the operator changes of a topic.
fn declared(topic: &ObservedTopic) -> impl PartialEq + Debug {
    (
        (&topic.id, &topic.owner, &topic.retained_for, topic.paused),
        (
            &topic.readers_policy,
            &topic.access,
            trim(topic),
            topic.max_age.as_ref().map(|age| age.max_age_ms),
        ),
        (
            topic.deletion_policy,
            topic.deletion_delay_ms,
            topic.deletion_due_ms,
        ),
    )
}

/// `olderThan` and `readFor`.
pub(super) fn trim(topic: &ObservedTopic) -> Option<(i64, Option<i64>)> {
    topic
        .trim
        .as_ref()
        .map(|trim| (trim.older_than_ms, trim.read_for_ms))
}

fn probation_end_ms(topic: &ObservedTopic) -> Option<i64> {
    topic.probation.as_ref()?.until_ms
}

/// The pending settings, or `None` for a deletion, with the time at which they were first blocked.
fn pending(topic: &ObservedTopic) -> Option<(Option<Config>, i64)> {
    Some((pending_config(topic), topic.pending.as_ref()?.since_ms))
}

/// A clamp that lifts `max.compaction.lag.ms` lets the former `segment.ms` count again, which shows only when that
/// clamp ends. Segments that are closed later delete nothing sooner.
fn accept_later_rolls(former: &mut TopicLimits, in_force: &TopicLimits) {
    for (former, in_force) in former.iter_mut().zip(in_force) {
        let segment_ms = former.segment_ms.max(in_force.segment_ms);
        if *in_force
            == (Limits {
                segment_ms,
                ..*former
            })
        {
            *former = *in_force;
        }
    }
}

impl Ledger {
    /// Checks an act after which the topic still exists. `resource` is the Topic that the operator has reconciled.
    pub(super) fn update(
        &mut self,
        actor: Actor,
        resource: Option<&Resource>,
        found: ObservedTopic,
    ) -> Result<bool, Violation> {
        let has_need = actor == Actor::Pass && self.note_need();
        let (now_ms, topic) = (self.now_ms, self.topic_mut());
        let before = std::mem::replace(&mut topic.observed, found);
        let found = &topic.observed;
        let (was_pending, is_pending) = (pending(&before), pending(found));
        let in_force = Config::from(&found.in_force).limits();
        let asked = match actor {
            Actor::Operator => resource
                .filter(|one| one.declares())
                .map(|one| one.manifest.config.clone()),
            Actor::Engine | Actor::Pass => pending_config(&before),
            Actor::Client => None,
        };
        let is_as_asked = asked.as_ref().is_some_and(|asked| asked.limits() == in_force);
        let is_redeclared = declared(&before) != declared(found);
        let has_risen = topic
            .former
            .iter()
            .zip(in_force)
            .all(|(former, now)| !now.is_below(*former));
        let goes_back = has_need && has_risen && topic.failure().is_some();
        let is_blocked_again = goes_back && was_pending.is_none();
        let is_kept = !is_redeclared
            && (was_pending == is_pending || is_blocked_again || (is_pending.is_none() && is_as_asked));
        ensure(
            is_kept || actor == Actor::Operator,
            Breach::Forgotten,
            format_args!(
                "{:?} has become {:?}",
                (&was_pending, declared(&before)),
                (&is_pending, declared(found))
            ),
        )?;
        let is_renewed = has_need && probation_end_ms(found) > probation_end_ms(&before);
        let has_changed = is_redeclared || was_pending != is_pending || before.in_force != found.in_force;

        topic.logs.resize(found.partitions.len(), Log::new());
        for (log, found) in topic.logs.iter_mut().zip(&found.partitions) {
            log.observed = found.log_start..found.log_end;
        }
        topic.has_drifted |= actor == Actor::Client;
        if trim(&before) != trim(found) {
            topic.trim_looks.clear();
            topic.starts_since_trim_edit = 0;
        }
        if margin_ms(&before.readers_policy) != margin_ms(&found.readers_policy) {
            topic.margin_since_ms = now_ms;
        }
        let limits = |config: Option<Config>| config.map(Config::without_harmless);
        if asked.is_some() && limits(asked) != limits(pending_config(&before)) {
            topic.awaits_reader = None;
        }
        if was_pending.is_some() && is_pending.is_some() && topic.was_compacted {
            accept_later_rolls(&mut topic.former, &in_force);
        }
        if is_renewed {
            topic.probations.renew(in_force, now_ms);
        }
        if goes_back {
            topic.former = in_force;
        }
        match pending_config(found).filter(|_| actor != Actor::Client) {
            _ if in_force == topic.former => {}
            Some(wanted) => self.clamp(&in_force, &wanted.limits())?,
            None => {
                let is_wanted = actor == Actor::Client || (is_as_asked && !found.paused);
                ensure(
                    is_wanted,
                    Breach::LoweredUnchecked,
                    format_args!("nobody has asked for {:?}", found.in_force),
                )?;
                self.apply(&in_force)?;
            }
        }
        self.remember(in_force);
        self.totals.blocked += u64::from(was_pending.is_none() && is_pending.is_some());
        Ok(has_changed)
    }

    /// Notes what later checks depend on.
    fn remember(&mut self, in_force: TopicLimits) {
        let topic = self.topic.as_mut().unwrap();
        let observed = &topic.observed;
        let gives_tables_up = observed.trim.is_some() && observed.readers_policy.on_loss == OnLoss::Allow;
        for (partition, log) in topic.logs.iter().enumerate() {
            let (old, new) = (topic.in_force[partition], in_force[partition]);
            topic.was_compacted |= old.compacts() || new.compacts();
            let was_table = topic.tables[partition] || (old.compacts() && !old.deletes());
            topic.tables[partition] =
                was_table && !new.deletes() && !gives_tables_up && !log.offsets().is_empty();
        }
        self.reports.may_accept_loss |= gives_tables_up && topic.was_compacted;
        topic.in_force = in_force;
        topic.awaits_reader = observed
            .pending
            .as_ref()
            .and_then(|pending| match pending.verdict.reason {
                Reason::NoReadersKnown => Some(Certain),
                _ => topic.awaits_reader.and(Some(Possible)),
            });
    }

    fn check_allowed(&mut self, change: Change<'_>, breach: Breach) -> Checked {
        let certain = self.objections(change, Certain);
        self.reports.must_accept_loss |= certain.has_loss();
        self.reports.may_accept_loss |= self.objections(change, Possible).has_loss();
        let breach = match certain.reasons(self.policy().on_loss).first() {
            None => return Ok(()),
            Some(Reason::BelowMinAge) => Breach::BelowMinAge,
            Some(Reason::NoReadersKnown) => Breach::WithoutReader,
            Some(_) => breach,
        };
        Err(breach.because(format_args!("{certain:?} against {change:?}")))
    }

    fn check_blocked(&self, change: Change<'_>) -> Checked {
        let reasons = self.objections(change, Possible).reasons(self.policy().on_loss);
        ensure(
            !reasons.is_empty(),
            Breach::NeedlessBlock,
            format_args!("nothing speaks against {change:?}"),
        )
    }

    fn apply(&mut self, limits: &TopicLimits) -> Checked {
        self.check_allowed(Change::Limits(limits), Breach::LoweredBehindReader)?;
        let margin_ms = margin_ms(self.policy());
        let is_binding =
            self.policy().on_loss != OnLoss::Allow && margin_ms > 0 && !self.counted().is_empty();
        let topic = self.topic.as_mut().unwrap();
        let former = std::mem::replace(&mut topic.former, *limits);
        if limits.iter().zip(former).any(|(new, old)| new.is_below(old)) {
            self.totals.lowered += 1;
            topic
                .promises
                .iter_mut()
                .for_each(|earlier| earlier.is_binding &= is_binding);
            topic.promises.push(Promise {
                until_ms: self.now_ms + margin_ms,
                limits: former,
                twins: topic.logs.clone(),
                ends: topic.logs.iter().map(Log::end).collect(),
                is_binding,
            });
            self.begin_probation(former);
        }
        Ok(())
    }

    /// A part of a pending change is in force. What that has raised counts as applied; the passes show that the rest
    /// loses nothing.
    fn clamp(&mut self, in_force: &TopicLimits, wanted: &TopicLimits) -> Checked {
        if *in_force == self.topic().in_force {
            return Ok(());
        }
        let (certain, topic) = (self.objections(Change::Limits(wanted), Certain), self.topic());
        let floor = if topic.observed.paused {
            &topic.in_force
        } else {
            wanted
        };
        let is_allowed = self.policy().on_loss == OnLoss::Clamp
            && (topic.observed.paused
                || certain
                    .reasons(OnLoss::Clamp)
                    .iter()
                    .all(|reason| *reason == Reason::SlowReader))
            && !in_force
                .iter()
                .zip(floor)
                .any(|(limits, floor)| limits.is_below(*floor));
        ensure(
            is_allowed,
            Breach::LoweredUnchecked,
            format_args!("{:?} is no clamp under {certain:?}", topic.observed.in_force),
        )?;
        self.totals.clamped += 1;
        for (former, wanted) in self.topic_mut().former.iter_mut().zip(wanted) {
            *former = former.raised_to(*wanted);
        }
        Ok(())
    }

    /// The pending change has just been checked: it has a reason, and its verdict says who loses how much.
    pub fn check_pending(&self) -> Checked {
        let Some(topic) = self.topic.as_ref().filter(|topic| !topic.observed.paused) else {
            return Ok(());
        };
        let Some(verdict) = topic.observed.pending.as_ref().map(|pending| &pending.verdict) else {
            return Ok(());
        };
        let wanted = pending_config(&topic.observed).map(|config| config.limits());
        let change = wanted.as_ref().map_or(Change::Deletion, Change::Limits);
        let (certain, possible) = (
            self.objections(change, Certain),
            self.objections(change, Possible),
        );
        // Another client's raise is never set back in part, or at a loss.
        let on_loss = if topic.has_drifted || topic.failure().is_some() {
            OnLoss::Refuse
        } else {
            self.policy().on_loss
        };
        let reasons = possible.reasons(on_loss);
        let is_of_reader = matches!(
            verdict.reason,
            Reason::SlowReader | Reason::ReaderUnknown | Reason::Clamped
        );
        let is_of_job = is_of_reader && certain.losses.keys().any(|(reader, _)| reader == JOB);
        ensure(
            !is_of_job || !self.readers.remembered.is_empty(),
            Breach::Forgotten,
            format_args!("{JOB} blocks the change and is not remembered"),
        )?;
        let is_founded = match verdict.reason {
            Reason::SlowReader if self.has_failed_twice() => true,
            Reason::RaiseKept => topic.has_drifted,
            Reason::DeletionUnconfirmed => wanted.is_none(),
            reason => reasons.contains(if is_of_reader {
                &Reason::SlowReader
            } else {
                &reason
            }),
        };
        ensure(
            is_founded,
            Breach::NeedlessBlock,
            format_args!("{possible:?}, but {}", verdict.message),
        )?;
        if let Some(wanted) = wanted.filter(|_| on_loss == OnLoss::Clamp && reasons == [Reason::SlowReader]) {
            let is_done = |partition: usize| {
                possible.has_reader_on(partition) || topic.in_force[partition] == wanted[partition]
            };
            let is_clamped = verdict.verdict == Outcome::Clamped && (0..topic.logs.len()).all(is_done);
            let compacts = |config: Config| config.limits_of_topic().compacts();
            let adds_compaction = pending_config(&topic.observed).is_some_and(compacts)
                && !compacts(Config::from(&topic.observed.in_force));
            let cannot_clamp = possible.cleans_sooner || possible.loses_later || adds_compaction;
            ensure(
                is_clamped || cannot_clamp,
                Breach::NeedlessBlock,
                format_args!("no full clamp: {}", verdict.message),
            )?;
        }
        let is_exact =
            is_of_reader && certain == possible && !certain.losses.is_empty() && !certain.cleans_sooner;
        // A reader from the start blocks a lowering even if it loses nothing yet. It is then listed without records.
        let loses_only_later = |name: &str| {
            let mut declared = self.policy().declared.iter();
            certain.loses_later
                && declared.any(|reader| reader.name == name && reader.behind_at_most_ms < 0)
                && certain.losses.keys().all(|(reader, _)| reader != name)
        };
        let at_risk = Vec::from_iter(
            verdict
                .readers_at_risk
                .iter()
                .filter(|one| one.records_at_risk != 0 || !loses_only_later(&one.name)),
        );
        let is_complete = at_risk.len() + verdict.more_readers_at_risk as usize == certain.losses.len();
        let listed = BTreeMap::from_iter(
            at_risk
                .iter()
                .map(|one| ((one.name.clone(), one.partition as usize), one.records_at_risk)),
        );
        ensure(
            !is_exact
                || (is_complete
                    && listed
                        .iter()
                        .all(|(reader, lost)| certain.losses.get(reader) == Some(lost))),
            Breach::Mispredicted,
            format_args!("{certain:?}, but the verdict has {at_risk:?}"),
        )
    }

    /// A group has committed, and the engine has checked only the changes that this has woken. The age of a reader's
    /// next batch, which decides on compaction, wakes none.
    pub fn check_woken(&self) -> Checked {
        let topic = self.topic();
        let wanted = pending_config(&topic.observed)
            .filter(|_| !topic.observed.paused && !topic.has_drifted && !self.has_failed_twice());
        match wanted.map(|config| config.limits()) {
            Some(wanted) if !wanted.iter().any(|limits| limits.compacts()) => {
                self.check_blocked(Change::Limits(&wanted))
            }
            _ => Ok(()),
        }
    }

    /// Under a clamp, the settings that a client's edit applies to cannot be observed.
    pub fn check_blocked_alteration(&self, key: &str, value: Option<String>) -> Checked {
        let observed = &self.topic().observed;
        if observed.pending.is_some() && observed.readers_policy.on_loss == OnLoss::Clamp {
            return Ok(());
        }
        let mut config = Config::from(&observed.in_force);
        config.set(None, key, value);
        self.check_blocked(Change::Limits(&config.limits()))
    }

    pub fn check_blocked_deletion(&self) -> Checked {
        self.check_blocked(Change::Deletion)
    }

    pub fn purge(&mut self, partition: usize, offset: i64, has_succeeded: bool) -> Checked {
        let change = Change::Purge { partition, offset };
        if has_succeeded {
            self.check_allowed(change, Breach::DeletedUnread)?;
            self.topic_mut().logs[partition].start = offset;
        } else if Config::from(&self.topic().observed.in_force).value(partition, CLEANUP_POLICY)
            != Some("compact")
        {
            self.check_blocked(change)?;
        }
        Ok(())
    }

    /// The delay of a deletion begins when the operator sees it.
    pub(super) fn note_deletion_of(&mut self, resource: Option<&Resource>) {
        let (Some(topic), Some(resource)) = (&mut self.topic, resource) else {
            return;
        };
        let manifest = &resource.manifest;
        if topic.observed.owner.as_ref() == Some(&resource.owner) {
            let deletes = resource.is_deleted()
                && manifest.deletion_policy == DeletionPolicy::Delete
                && !manifest.is_paused;
            topic.deletable_from_ms = deletes.then(|| self.now_ms + manifest.deletion_delay_ms.unwrap_or(0));
        } else if !resource.is_deleted() {
            topic.deletable_from_ms.take_if(|from_ms| *from_ms <= self.now_ms);
        }
    }

    pub(super) fn delete_topic(&mut self, actor: Actor, resource: Option<&Resource>) -> Checked {
        let is_due =
            actor == Actor::Operator && self.topic().deletable_from_ms.is_some_and(|ms| ms <= self.now_ms);
        ensure(
            is_due || actor == Actor::Client,
            Breach::DeletedWithinDelay,
            format_args!("no deletion was due"),
        )?;
        if let Some(resource) = resource {
            self.topic_mut().observed.readers_policy = resource.manifest.readers.clone();
        }
        self.check_allowed(Change::Deletion, Breach::DeletedUnread)?;
        self.topic_mut()
            .logs
            .iter_mut()
            .for_each(|log| log.start = log.end());
        self.count_vanished_losses();
        self.allow_for_gaps();
        self.readers.end_topic(self.now_ms);
        self.topic = None;
        self.totals.topics_deleted += 1;
        Ok(())
    }
}
