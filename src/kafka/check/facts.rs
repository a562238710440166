//! From what the checks of the partitions found to the facts of a decision. Pure.
use std::collections::BTreeSet;
use std::collections::HashSet;
use std::mem::discriminant;
use std::sync::Arc;

use tidemark_core::contract::{
    Outcome, ReaderKind, ReadersPolicy, Remedy, SafeLimit, SettingChange, Warning,
};
use tidemark_core::decision::{
    Action, Alteration, Facts, KeyLoss, ReaderFacts, Unchecked, UnknownFact, UnreadBytes, WITHOUT_COMMITS,
};
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::names::format_id;
use tidemark_core::newtypes::Millis;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{
    AtRisk, CountedPosition, Impact, KeyRetentionChange, PositionState, ProjectedPartition, Proposed, Reader,
    ReleaseConditions, Role, Rules, ShortStop, StoppedReaders, Unknown, check_readers, counted_readers,
};
use tidemark_core::text;
use tidemark_kafka_client::ClusterError;
use uuid::Uuid;

use super::deciding::DecidingSettings;
use super::markers::StrandedCommit;
use super::missing_proof::MissingProof;
use super::partition::PartitionOutcome;
use super::partition_logs::ObservedLog;
use super::plan::CheckedChange;
use super::prover::Prover;
use super::settings::SettingsChange;
use super::stopped::StoppedOutcome;
use super::tightening::Tightening;
use crate::observe::assumptions::{Assumption, hides_sizes};
use crate::observe::settings::fallback::FALLBACK_WARNING;
use crate::observe::state::ClusterState;

/// A partition after its check.
#[derive(Debug, Clone)]
pub struct CheckedPartition<'a> {
    pub log: ObservedLog,
    pub outcome: PartitionOutcome,
    pub stopped: Option<StoppedOutcome<'a>>,
    pub stranded: Vec<StrandedCommit>,
    /// Its slowest reader.
    pub slowest: Option<(ReaderKind, Arc<str>)>,
    /// The records that it has not read.
    pub unread: i64,
    /// Whether a next record that was fetched is part of a transaction.
    pub is_transactional: bool,
    /// Why its records may not be fetched.
    pub denied: Option<ClusterError>,
}

impl CheckedPartition<'_> {
    /// The lowest `retention.ms` and `retention.bytes` under which all its readers are safe, where they are known.
    fn lowest_safe(&self) -> Option<(Option<i64>, Option<i64>)> {
        let Some(stopped) = &self.stopped else {
            return self.outcome.lowest_safe;
        };
        let later = stopped.outcome.lowest_safe?;
        let soon = if self.outcome.slowest.is_ok() {
            later
        } else {
            self.outcome.lowest_safe?
        };
        Some((soon.0.max(later.0), soon.1.max(later.1)))
    }

    fn unread_bytes(&self, limit: i64) -> Option<UnreadBytes> {
        let (bounds, (kind, name)) = (self.log.bounds, self.slowest.as_ref()?);
        let records = bounds.high_watermark.saturating_sub(bounds.log_start);
        Some(UnreadBytes {
            kind: *kind,
            name: name.to_string(),
            partition: bounds.partition,
            bytes: self.log.estimated_bytes(0..self.unread.min(records)),
            limit,
        })
    }
}

/// A change, with the poll and the settings that it is checked on.
#[derive(Debug, Clone, Copy)]
pub struct ObservedChange<'a> {
    pub topic: &'a Arc<str>,
    pub topic_id: Uuid,
    pub state: &'a ClusterState,
    pub change: CheckedChange<'a>,
    pub settings: &'a SettingsChange,
    /// The settings before and after it, a pair a broker.
    pub brokers: &'a [(DecidingSettings, DecidingSettings)],
    pub policy: &'a ReadersPolicy,
}

impl ObservedChange<'_> {
    /// Whether the topic is compacted before or after the change.
    pub fn is_compacted(&self) -> bool {
        self.brokers
            .iter()
            .any(|(before, after)| before.compact || after.compact)
    }

    /// Whether a limit by age or size is lowered, or segments close sooner under one.
    pub(crate) fn lowers_a_limit(&self) -> bool {
        self.rules().any(|(before, after)| before.is_lowered_by(&after))
    }

    /// Whether it can be said for certain which records are deleted.
    pub(crate) fn is_certain(&self, change: &Tightening) -> bool {
        if change.deletion {
            return matches!(self.change, CheckedChange::Deletion) && !self.is_compacted();
        }
        let limits = (change.limits.age_limit_ms, change.limits.size_limit_bytes);
        let agree = self
            .rules()
            .all(|(_, after)| (after.age_limit_ms(), after.size_limit_bytes()) == limits);
        agree && !change.foreign && change.unreported.is_none() && !self.is_compacted()
    }

    /// The facts of a change that deletes nothing sooner, as far as its keys are known.
    pub(crate) fn without_lowering(&self) -> Facts {
        let mut readers = self.state.discovered_readers(self.topic);
        let declared = self.policy.declared.iter();
        readers.extend(declared.map(|reader| Reader::declared(&reader.name, [PositionState::Assigned])));
        let mut facts = self.facts(false, &[], &readers);
        if !self.settings.changes.is_empty() {
            facts.unchecked = self.unknown_rules();
            facts
                .unchecked
                .extend(self.settings.silent.iter().map(|(broker, error)| {
                    Unchecked::LeftOut(format!(
                        "the defaults of broker {broker}, which has a replica ({error})"
                    ))
                }));
        }
        facts
    }

    /// The facts of a lowering, if a reader may be hidden.
    pub fn incomplete(&self, readers: &[Reader]) -> Option<Facts> {
        let is_foreign = self.settings.foreign.is_some();
        let causes = self.state.groups.incomplete.iter();
        let mut causes: Vec<String> = causes
            .filter(|cause| !(is_foreign && cause.denies_offsets_topic()))
            .map(ToString::to_string)
            .collect();
        // A mirror whose syncs cannot be read may copy this topic. A topic that holds no syncs hides no mirror.
        let mirrors = self.state.mirrors.unread(self.policy);
        causes.extend(
            mirrors
                .filter(|mirror| !mirror.is_lasting())
                .map(ToString::to_string),
        );
        if causes.is_empty() {
            return None;
        }
        let mut facts = self.facts(true, &[], readers);
        let why = format!(
            "a reader may be missing from the list of groups: {}",
            causes.join("; ")
        );
        facts
            .unknown
            .push(UnknownFact::Because(Reason::ReadersIncomplete, why));
        Some(facts)
    }

    /// The facts of a lowering whose partitions are checked.
    pub fn lowering(
        &self,
        prover: &Prover,
        readers: &[Reader],
        partitions: &[CheckedPartition<'_>],
        size_error: Option<&ClusterError>,
    ) -> Facts {
        let projections: Vec<_> = partitions
            .iter()
            .map(|checked| self.projection(prover, checked))
            .collect();
        let mut facts = self.facts(true, &projections, readers);
        let has_records = |one: &ProjectedPartition| one.log_start < one.high_watermark;
        let is_table = self.deletes_compacted_data() && projections.iter().any(has_records);
        facts.logs.key_loss = is_table.then_some(KeyLoss::Limit);
        facts.logs.cleans_sooner = prover.change.compacts_sooner();
        facts.unchecked = self.limits_of_check(prover, size_error);
        let is_blocked = facts.ruling_on_readers().0 != Outcome::Applied;
        let found = &mut facts.readers;
        let counted = counted_readers(readers.to_vec(), self.policy);
        let activities = self.state.activities(self.topic);
        let activity = |kind, name: &str, partition| activities.for_name(&counted, kind, name, partition);
        for reader in &mut found.listed {
            reader.live = self.is_live(reader.kind, &reader.name);
            let mut losses = found
                .impact
                .losses
                .iter()
                .filter(|loss| **loss.name == *reader.name);
            reader.is_stopped =
                losses.any(|loss| activity(reader.kind, &reader.name, loss.partition).has_stopped(|| None));
        }
        let logs = projections
            .iter()
            .map(|one| (one.partition, one.log_start..one.high_watermark));
        let group = activities.running_by_name(&counted, logs);
        found.running_by_name = group.map(|group| (group.kind, group.name.to_string()));
        found.restores_table = self.state.groups.is_table_source(self.topic);
        found.closest = self.closest_reader(prover, partitions, activity);
        if let Some(limit) = prover
            .change
            .limits
            .size_limit_bytes
            .filter(|_| prover.change.size)
        {
            found.unread = partitions
                .iter()
                .filter_map(|checked| checked.unread_bytes(limit))
                .collect();
        }
        if !found.impact.at_risk.is_empty() && self.policy.readers_from_start().next().is_none() {
            let numbers: HashSet<i32> = found
                .impact
                .blocked
                .iter()
                .map(|blocked| blocked.partition)
                .collect();
            let blocked = partitions
                .iter()
                .filter(|checked| numbers.contains(&checked.log.bounds.partition));
            let blocked: Vec<_> = blocked.collect();
            found.lowest_safe = self.lowest_safe(prover, &blocked).unwrap_or_default();
            if is_blocked {
                add_missing_proofs(found, &blocked, size_error);
            }
        }
        found.remarks.warnings.extend(match is_blocked {
            true if self.state.has_remembered_readers(self.topic)
                || self.state.published.is_watched(self.topic) =>
            {
                None
            }
            true => self.expiry_warning(&found.impact),
            false => self.unproven_mirror(),
        });
        if !is_blocked || self.policy.clamps() {
            let warning = self.unknown_arrivals(&projections, prover.now_ms);
            found.are_arrivals_unknown = warning.is_some();
            found.remarks.warnings.extend(warning);
        }
        found.offsets_retention_ms = self.settings.offsets_retention_ms;
        found.remarks.remedies.extend(
            self.mirror_remedy(&found.impact)
                .or(self.cure_of_epoch(&found.impact)),
        );
        facts
    }

    /// What the settings and the positions show by themselves.
    fn facts(&self, lowers: bool, projections: &[ProjectedPartition], readers: &[Reader]) -> Facts {
        // A range of offsets may hold markers only; where it does, its bound would have been lower.
        let mut last_data = |_: i32, range: std::ops::Range<i64>| Some(range.end.saturating_sub(1));
        let impact = check_readers(projections, readers, self.policy, &mut last_data).on(self.topic);
        let mut facts = Facts::new(format_id(self.topic_id), self.action(lowers), self.policy, impact);
        for (before, after) in self.brokers {
            facts.logs.is_compacted |= before.compact;
            facts.logs.adds_compaction |= after.compact && !before.compact;
        }
        facts.logs.cleanup = self.settings.cleanup();
        facts
    }

    fn action(&self, lowers: bool) -> Action {
        let mut changes = self.settings.changes.clone();
        Action::Alter(match self.change {
            CheckedChange::Deletion => return Action::DeleteTopic,
            CheckedChange::Proposed(edits) => Alteration {
                edits: edits
                    .iter()
                    .map(|edit| (edit.name.clone(), edit.value.clone()))
                    .collect(),
                changes_nothing: changes.is_empty() && !self.settings.alters_overrides,
                changes,
                lowers,
                is_made: false,
            },
            CheckedChange::Made(_) | CheckedChange::MadeByOthers(_) => {
                changes
                    .iter_mut()
                    .for_each(|undo| std::mem::swap(&mut undo.from, &mut undo.to));
                Alteration {
                    changes,
                    lowers,
                    is_made: true,
                    ..Alteration::default()
                }
            }
        })
    }

    /// What the check of a lowering leaves out or assumes.
    fn limits_of_check(&self, prover: &Prover, size_error: Option<&ClusterError>) -> Vec<Unchecked> {
        let mut all = Vec::new();
        if let (Some(error), None) = (&self.settings.broker_unknown, self.policy.headroom_ms) {
            all.push(Unchecked::Caveat(format!(
                "The check interval of the brokers is assumed to be 5m: {error}"
            )));
        }
        all.extend(self.unknown_rules());
        if self.state.groups.hides_offsets_topic(prover.change.foreign) {
            all.push(Unchecked::Assumed(Assumption::HiddenOffsets.to_string()));
        }
        if size_error.is_some_and(|error| hides_sizes(self.state, error)) {
            all.push(Unchecked::Assumed(Assumption::HiddenSizes.to_string()));
        }
        for mirror in self.state.mirrors.unread(self.policy) {
            all.push(Unchecked::LeftOut(format!("mirrors, because {mirror}")));
        }
        for unchecked in self.state.groups.unchecked() {
            all.push(Unchecked::LeftOut(unchecked.into()));
        }
        all.push(Unchecked::LeftOut(WITHOUT_COMMITS.to_owned()));
        all
    }

    /// A warning about the first stopped group that blocks the change, for a check that remembers nothing. A
    /// cluster does not say when a group has stopped.
    fn expiry_warning(&self, impact: &Impact) -> Option<Warning> {
        let group = impact.at_risk.iter().find(|reader| {
            reader.can_expire()
                && Role::named(reader.kind, &reader.name, self.policy) == Role::Counted
                && !self.state.groups.is_subscribed(&reader.name, self.topic)
        })?;
        Some(Warning::OffsetsExpire {
            group: group.name.to_string(),
            after_ms: self.settings.offsets_retention_ms?,
        })
    }

    /// A warning about the first declared reader for which only their timestamps show that the deleted records are read.
    fn unknown_arrivals(&self, projections: &[ProjectedPartition], now_ms: i64) -> Option<Warning> {
        if self.brokers.iter().all(|(before, _)| before.log_append_time) {
            return None;
        }
        let arrivals = self.state.groups.arrivals.get(self.topic);
        let takes_unknown = |since_ms: i64| {
            let mut taken = projections
                .iter()
                .filter_map(|one| Some((one.partition, one.taken.first()?.start)));
            taken.any(|(partition, from)| {
                !arrivals.is_some_and(|known| known.are_known(partition, from, since_ms))
            })
        };
        let mut declared = self.policy.declared.iter();
        let reader = declared.find(|reader| reader.unread_since_ms(now_ms).is_some_and(takes_unknown))?;
        Some(Warning::UnknownArrivals {
            reader: reader.name.clone(),
            behind_at_most_ms: reader.behind_at_most_ms,
        })
    }

    fn mirror_remedy(&self, impact: &Impact) -> Option<Remedy> {
        let mut mirrors = impact
            .at_risk
            .iter()
            .filter(|reader| reader.kind == ReaderKind::Mirror);
        let doubts = &self.state.mirrors;
        mirrors
            .find_map(|mirror| doubts.why_unreliable(&mirror.name, self.topic, mirror.partition))
            .map(Remedy::Other)
    }

    /// A reset commits no epoch. After a cut, that would take from a consumer what makes it go back.
    fn cure_of_epoch(&self, impact: &Impact) -> Option<Remedy> {
        /// The most partitions in one command. The next verdict names the rest.
        const MAX_CURED: usize = 100;
        let is_it = |risk: &&AtRisk| {
            matches!(
                risk.counted_position,
                CountedPosition::Unknown(Unknown::BeyondEpoch(_))
            )
        };
        let group = &impact.at_risk.iter().find(is_it)?.name;
        let doubted = impact
            .at_risk
            .iter()
            .filter(|risk| is_it(risk) && risk.name == *group);
        let partitions: BTreeSet<i32> = doubted.map(|risk| risk.partition).collect();
        Some(Remedy::CommitWithoutEpoch {
            group: group.to_string(),
            topic: self.topic.to_string(),
            partitions: partitions.into_iter().take(MAX_CURED).collect(),
        })
    }

    fn unproven_mirror(&self) -> Option<Warning> {
        let (alias, partition) = self.state.mirrors.unproven(self.topic, self.policy).next()?;
        let alias = alias.to_string();
        Some(Warning::UnprovenMirror { alias, partition })
    }

    fn rules(&self) -> impl Iterator<Item = (Rules, Rules)> {
        self.brokers
            .iter()
            .map(|(before, after)| (before.rules, after.rules))
    }

    fn projection(&self, prover: &Prover, checked: &CheckedPartition<'_>) -> ProjectedPartition {
        let stopped = checked
            .stopped
            .as_ref()
            .and_then(|StoppedOutcome { readers, outcome }| {
                StoppedReaders::new(
                    readers,
                    self.project(prover, &checked.log, outcome),
                    outcome.time_left,
                )
            });
        ProjectedPartition {
            stopped,
            ..self.project(prover, &checked.log, &checked.outcome)
        }
    }

    fn project(&self, prover: &Prover, log: &ObservedLog, outcome: &PartitionOutcome) -> ProjectedPartition {
        let bounds = log.bounds;
        // The projection uses the rules of the broker on which the change does most.
        let rules = self.rules().max_by_key(|(before, after)| {
            (
                before.is_first_limited_by(after),
                before.is_lowered_by(after),
                before != after,
            )
        });
        let (in_force, after) = rules.unwrap_or_default();
        let taken = bounds.log_start..outcome.start_at_most.max(outcome.cleaned_at_most);
        let short_stop = ShortStop::of(&after, log.bytes_per_second, Millis(prover.headroom_ms));
        ProjectedPartition {
            partition: bounds.partition,
            in_force,
            proposed: match self.change {
                CheckedChange::Deletion => Proposed::DeleteTopic,
                CheckedChange::Proposed(_) | CheckedChange::Made(_) | CheckedChange::MadeByOthers(_) => {
                    Proposed::Rules(after)
                }
            },
            log_start: bounds.log_start,
            high_watermark: bounds.high_watermark,
            log_end: bounds.high_watermark,
            last_stable_offset: bounds.high_watermark,
            start_in_force: bounds.log_start,
            start_proposed: outcome.start_at_most,
            certain_to: Some(outcome.start_at_least),
            bytes_freed: outcome.bytes_freed,
            taken: if taken.is_empty() { Vec::new() } else { vec![taken] },
            release: ReleaseConditions::default(),
            can_clamp: false,
            looks_like_seconds: in_force.retention_ms > 0
                && after.retention_ms.checked_mul(1_000) == Some(in_force.retention_ms),
            arrivals_bytes: if prover.change.size {
                bounds.arrivals_bytes
            } else {
                0
            },
            short_stop: short_stop.filter(|_| prover.change.age || prover.change.size),
            within_size_limit_from: None,
            stopped: None,
        }
    }

    fn deciding_changes(&self) -> impl Iterator<Item = &SettingChange> {
        let changes = self.settings.changes.iter();
        changes.filter(|change| effect(&change.key).is_some_and(KeyEffect::decides))
    }

    /// Whether a compacted topic gets its first limit by age or size.
    fn deletes_compacted_data(&self) -> bool {
        self.brokers.iter().any(|(before, after)| {
            KeyRetentionChange::between(before.key_retention(), false, after.key_retention(), false)
                == KeyRetentionChange::FirstLimit
        })
    }

    /// Whether a group has members; `None` for a reader that is no group.
    pub(super) fn is_live(&self, kind: ReaderKind, name: &str) -> Option<bool> {
        kind.is_group()
            .then(|| self.state.groups.is_live(name).unwrap_or(false))
    }

    /// The lowered limits under which the readers of the `blocked` partitions are safe; `None` if unknown.
    fn lowest_safe(&self, prover: &Prover, blocked: &[&CheckedPartition<'_>]) -> Option<Vec<SafeLimit>> {
        let (mut age_ms, mut bytes) = (None, None);
        for checked in blocked {
            let needed = checked.lowest_safe()?;
            (age_ms, bytes) = (age_ms.max(needed.0), bytes.max(needed.1));
        }
        let limits = prover.change.limits;
        let needed = [
            (RETENTION_MS, age_ms, limits.age_limit_ms),
            (RETENTION_BYTES, bytes, limits.size_limit_bytes),
        ];
        let safe = needed.into_iter().filter_map(|(key, needed, asked)| {
            let mut value = needed.filter(|_| needed > asked)?;
            // To leave the only setting that changes as it is, is safe too.
            if let [only] = self.deciding_changes().collect::<Vec<_>>()[..]
                && only.key == key
                && matches!(self.change, CheckedChange::Proposed(_))
                && let Ok(in_force @ 0..) = only.from.parse::<i64>()
            {
                value = value.min(in_force);
            }
            Some(SafeLimit {
                key: key.to_owned(),
                partition: None,
                value,
            })
        });
        Some(safe.collect())
    }

    /// The keys and the brokers whose rules are unknown.
    fn unknown_rules(&self) -> Vec<Unchecked> {
        let unknown = self
            .settings
            .changes
            .iter()
            .filter(|change| effect(&change.key).is_none());
        let keys = unknown.map(|change| {
            let key = text::name(&change.key);
            Unchecked::LeftOut(format!("what {key} deletes; Tidemark does not know this setting"))
        });
        let foreign = self.settings.foreign.clone();
        let fallback = self
            .settings
            .inherits_fallback
            .then(|| Unchecked::Assumed(FALLBACK_WARNING.to_owned()));
        keys.chain(foreign.map(|key| Unchecked::Assumed(Assumption::Foreign(key).to_string())))
            .chain(fallback)
            .collect()
    }
}

/// Says of each kind of missing proof where it is missing first, and whether waiting can help.
fn add_missing_proofs(
    facts: &mut ReaderFacts,
    blocked: &[&CheckedPartition<'_>],
    size_error: Option<&ClusterError>,
) {
    let (remarks, mut kinds) = (&mut facts.remarks, HashSet::new());
    for checked in blocked {
        let (partition, Err(missing)) = (checked.log.bounds.partition, checked.outcome.slowest) else {
            continue;
        };
        if missing == MissingProof::Unread || !kinds.insert(discriminant(&missing)) {
            continue;
        }
        let sentence = format!("Partition {partition} blocks the change: {missing}");
        match missing {
            // Each sentence says when waiting helps, which it does not for such a reader.
            _ if facts.impact.losses.has_gone_reader() => {}
            // The reader is simply behind, which its loss shows.
            MissingProof::NextIsOld(RETENTION_MS) | MissingProof::TooManyBytes => {
                remarks.details.push(sentence);
            }
            _ => remarks.notes.push(sentence),
        }
        if missing == MissingProof::SizeUnknown {
            let why = size_error.map_or_else(|| "a replica is not listed".to_owned(), ToString::to_string);
            remarks
                .notes
                .push(format!("The size of partition {partition} is unknown: {why}"));
        }
        facts.is_log_unknown |= matches!(missing, MissingProof::SizeUnknown | MissingProof::Unreported(_));
    }
    if let Some(error) = blocked.iter().find_map(|checked| checked.denied.as_ref()) {
        remarks.notes.push(format!(
            "Records cannot be fetched, so the check is more conservative: {error}"
        ));
    }
}
