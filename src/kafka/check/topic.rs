//! The check of a lowering on all partitions of a topic.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use tidemark_core::contract::{DeclaredReader, ReadersPolicy, WhenNone};
use tidemark_core::decision::{Facts, Unchecked, for_forgotten_groups};
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::min_age::{AgeLimits, MinAgeBreach};
use tidemark_core::positions::SkippedOffsets;
use tidemark_core::retention::{Activities, CountedReader, Reader, counted_readers, has_known_reader};
use tidemark_kafka_client::{ClusterClient, ClusterError, TopicMetadata};

use super::blockers::describe_readers;
use super::deciding::DecidingSettings;
use super::facts::{CheckedPartition, ObservedChange};
use super::partition::PartitionCheck;
use super::partition_logs::{MAX_CONCURRENT_FETCHES, ObservedLog};
use super::plan::CheckedChange;
use super::probe::{FetchBudget, PartitionProbe};
use super::prover::Prover;
use super::stopped::StoppedCheck;
use super::tightening::Tightening;
use super::unread::RemoteLogReader;
use crate::error::PlanError;
use crate::observe::arrivals::Arrivals;
use crate::observe::declared::locate;
use crate::observe::memory::PollCache;
use crate::observe::samples::LogSamples;

/// Bytes that one check fetches for the proofs of a topic, and that all checks fetch for one partition.
const MAX_PROOF_BYTES: i64 = 1 << 30;
/// The share of a partition, however many there are, and all that it gets where nothing can be remembered.
const MIN_PROOF_BYTES: i64 = 128 << 20;
/// Bytes that one check fetches for the figures of a topic.
const MAX_FIGURES_BYTES: i64 = 256 << 20;
/// Bytes that one check fetches where nothing can be remembered, so that every check of a pending change fetches them again.
const MAX_REPEATED_FIGURES_BYTES: i64 = 8 << 20;
/// The share of a partition, however many there are.
const MIN_FIGURES_BYTES: i64 = 1 << 20;

/// A topic whose lowering is checked.
#[derive(Debug)]
pub struct TopicCheck<'a, C> {
    pub client: &'a C,
    pub metadata: &'a TopicMetadata,
    pub observed: &'a ObservedChange<'a>,
    pub now_ms: i64,
}

impl<C: ClusterClient> TopicCheck<'_, C> {
    /// # Errors
    /// When a partition has no leader that answers.
    pub async fn facts(&self, change: Tightening) -> Result<Facts, PlanError> {
        let mut facts = self.of_readers(change).await?;
        if let Some(min_age_ms) = self.observed.policy.min_age_ms {
            facts.logs.below_min_age = Box::pin(self.breach(min_age_ms, change)).await?;
        }
        Ok(facts)
    }

    /// How the change would delete a record that is younger than `min_age_ms`. For the deletion and the size rule, those
    /// records are what a reader that far behind has not read.
    async fn breach(
        &self,
        min_age_ms: i64,
        mut change: Tightening,
    ) -> Result<Option<MinAgeBreach>, PlanError> {
        let limits = |settings: &DecidingSettings| AgeLimits {
            retention_ms: settings.rules.age_limit_ms(),
            compaction_lag_ms: settings.compaction_lag_ms,
        };
        let mut brokers = self.observed.brokers.iter();
        let by_limits = brokers
            .find_map(|(before, after)| MinAgeBreach::of_limits(min_age_ms, limits(before), limits(after)));
        if by_limits.is_some() || !(change.deletion || change.size || change.limits.drops_remote) {
            return Ok(by_limits);
        }
        (change.age, change.limits.age_limit_ms) = (false, None);
        (change.compaction_lag_ms, change.tombstones_ms) = (None, None);
        let young = DeclaredReader {
            name: "minAge".to_owned(),
            behind_at_most_ms: min_age_ms,
        };
        // The age of a record is that of its timestamp, whenever it has arrived.
        let young = self.declared(vec![young], &BTreeMap::new()).await?;
        let young = counted_readers(young, &ReadersPolicy::default());
        let (partitions, _) = self
            .partitions(&self.prover(change), &young, &Activities::default(), None)
            .await?;
        let unproved = partitions.iter().find(|checked| checked.outcome.slowest.is_err());
        Ok(unproved.map(|checked| MinAgeBreach::Records {
            partition: checked.log.bounds.partition,
        }))
    }

    fn prover(&self, change: Tightening) -> Prover {
        let ObservedChange { settings, policy, .. } = self.observed;
        let headroom_ms = policy.headroom_ms.unwrap_or(settings.headroom_ms);
        Prover {
            change,
            now_ms: self.now_ms,
            headroom_ms: if Defence::Margin.is_removed() {
                0
            } else {
                headroom_ms
            },
        }
    }

    /// With them comes the first error of a broker that was asked for sizes.
    async fn partitions<'r>(
        &self,
        prover: &Prover,
        counted: &[CountedReader],
        activities: &Activities,
        stopped: Option<&StoppedCheck<'r>>,
    ) -> Result<(Vec<CheckedPartition<'r>>, Option<ClusterError>), PlanError> {
        let (logs, size_error) = self.read_logs(prover).await?;
        let partitions =
            futures::stream::iter(logs).map(|log| self.partition(prover, counted, activities, stopped, log));
        let checked = partitions.buffered(MAX_CONCURRENT_FETCHES).try_collect().await?;
        Ok((checked, size_error))
    }

    async fn of_readers(&self, mut change: Tightening) -> Result<Facts, PlanError> {
        let ObservedChange { state, policy, .. } = *self.observed;
        let readers = self.readers().await?;
        if let Some(facts) = self.observed.incomplete(&readers) {
            return Ok(facts);
        }
        // The rules that both guards share find such a reader by the limits alone.
        change.deletion |= policy.readers_from_start().next().is_some() && !self.observed.lowers_a_limit();
        let prover = &self.prover(change);
        let counted = counted_readers(readers.clone(), policy);
        let activities = &state.activities(self.observed.topic);
        let stopped = Box::pin(self.stopped_check(prover, &counted, activities)).await;
        let (partitions, size_error) = self
            .partitions(prover, &counted, activities, stopped.as_ref())
            .await?;
        let mut facts = self
            .observed
            .lowering(prover, &readers, &partitions, size_error.as_ref());
        let absent = self.add_absent_group(prover, (&counted, activities), &partitions, &mut facts.readers);
        Box::pin(absent).await?;
        if facts.readers.impact.losses.is_empty() {
            Box::pin(self.add_stranded(&counted, activities, &partitions, &mut facts)).await?;
        }
        let topic = self.observed.topic;
        let never_committed = state.never_committed(topic);
        let restore = for_forgotten_groups(&facts, |group| never_committed.contains(group));
        let found = &mut facts.readers;
        let go_back = SkippedOffsets::explain(
            state.skipped(topic),
            (topic, policy),
            &mut found.impact.at_risk,
            &found.listed,
        );
        found.remarks.remedies.extend(restore.into_iter().chain(go_back));
        if let Some(quota) = self.client.fetch_quota() {
            facts.unchecked.push(Unchecked::Caveat(format!(
                "Figures may be wider bounds than usual: {quota}"
            )));
        }
        // A pending change is checked with every poll, which must not cost more where no transaction can be open.
        if partitions.iter().any(|checked| checked.is_transactional) {
            Box::pin(describe_readers(self.client, state, &mut facts, self.now_ms)).await;
        }
        Ok(facts)
    }

    /// A change that is in force needs figures only if it is not safe.
    pub(super) fn is_in_force(&self) -> bool {
        matches!(
            self.observed.change,
            CheckedChange::Made(_) | CheckedChange::MadeByOthers(_)
        )
    }

    /// Whether it is not enough that the readers lose nothing, because none of them counts as known. Their
    /// positions are then too loose a bound on what the change deletes.
    fn blocks_any_deletion(&self, counted: &[CountedReader]) -> bool {
        let policy = self.observed.policy;
        let readers = counted.iter().map(|one| (&one.reader, one.required));
        policy.when_none == WhenNone::Refuse && !has_known_reader(readers, policy)
    }

    async fn readers(&self) -> Result<Vec<Reader>, PlanError> {
        let ObservedChange {
            topic, state, policy, ..
        } = *self.observed;
        let mut readers = state.before_skips(state.discovered_readers_under(topic, policy), topic, policy);
        if !policy.declared.is_empty() {
            readers.extend(
                self.declared(policy.declared.clone(), &state.groups.arrivals)
                    .await?,
            );
        }
        Ok(readers)
    }

    async fn declared(
        &self,
        declared: Vec<DeclaredReader>,
        arrivals: &BTreeMap<Arc<str>, Arrivals>,
    ) -> Result<Vec<Reader>, PlanError> {
        let asked = [(Arc::clone(self.observed.topic), declared)].into();
        let mut readers = Vec::new();
        for (topic, declared) in locate(self.client, self.observed.state, arrivals, &asked, self.now_ms).await
        {
            readers.extend(declared.map_err(|error| PlanError::Topic(topic.to_string(), error))?);
        }
        Ok(readers)
    }

    async fn partition<'r>(
        &self,
        prover: &Prover,
        counted: &[CountedReader],
        activities: &Activities,
        stopped: Option<&StoppedCheck<'r>>,
        log: ObservedLog,
    ) -> Result<CheckedPartition<'r>, PlanError> {
        let (observed, bounds) = (self.observed, log.bounds);
        let key = self.key(bounds.partition);
        let readers = counted.iter().filter_map(|counted| {
            let position = counted.counted_position(bounds.partition, bounds.high_watermark)?;
            Some((position.next_offset(bounds.log_start), &counted.reader))
        });
        let positions: BTreeSet<i64> = readers.clone().map(|(position, _)| position).collect();
        let slowest = readers.min_by_key(|(position, _)| *position);
        // The cleaner changes what was fetched.
        let compacted = observed.is_compacted();
        // Without an id, another topic of the same name could not be told from this one.
        let memory = PollCache::of(self.client).filter(|_| !self.metadata.id.is_nil());
        let epoch = self
            .metadata
            .partitions
            .get(&bounds.partition)
            .map_or(-1, |found| found.leader_epoch);
        let remembered = memory
            .filter(|_| !compacted)
            .map(|memory| memory.survey(&key, self.metadata.id, epoch));
        let count = i64::try_from(self.metadata.partitions.len()).unwrap_or(i64::MAX);
        let share = |bytes: i64| bytes / count.max(1);
        let (left, later, figures_bytes) = if remembered.is_some() {
            let left = share(MAX_PROOF_BYTES).max(MIN_PROOF_BYTES);
            (left, MAX_PROOF_BYTES - left, MAX_FIGURES_BYTES)
        } else {
            (MIN_PROOF_BYTES, 0, MAX_REPEATED_FIGURES_BYTES)
        };
        let mut survey = remembered.unwrap_or_default();
        survey.forget_below(bounds.log_start);
        let reader = RemoteLogReader {
            client: self.client,
            partition: &key,
            high_watermark: bounds.high_watermark,
            compacted,
        };
        let mut check = PartitionCheck {
            probe: PartitionProbe::new(reader, &log, survey, FetchBudget { left, later }),
            prover,
            positions,
            figures_bytes: share(figures_bytes).max(MIN_FIGURES_BYTES),
            estimates: !self.is_in_force() || self.blocks_any_deletion(counted),
            is_certain: observed.is_certain(&prover.change),
        };
        let outcome = check.run().await;
        let longer = stopped;
        let stopped = match stopped.filter(|_| outcome.is_ok()) {
            Some(stopped) => Box::pin(stopped.run(&key, &mut check.probe, FetchBudget { left, later })).await,
            None => Ok(None),
        };
        let mut stranded = Ok(Vec::new());
        if matches!((&outcome, &stopped), (Ok(outcome), Ok(None)) if outcome.slowest.is_ok()) {
            let later = longer
                .map(|longer| longer.log(&key, &log))
                .transpose()?
                .unwrap_or(log);
            let margin = (longer.map_or(prover, |longer| &longer.prover), &later);
            stranded =
                Box::pin(observed.stranded_commits(counted, activities, margin, &mut check.probe)).await;
        }
        let PartitionProbe {
            survey,
            denied,
            is_transactional,
            ..
        } = check.probe;
        if let Some(memory) = memory {
            let kept = if compacted { LogSamples::default() } else { survey };
            memory.store(&key, self.metadata.id, epoch, kept);
        }
        let (outcome, stopped) = (outcome?, stopped?);
        let verdicts = &observed.state.verdicts;
        match outcome.slowest {
            Ok(_) if stopped.is_some() => verdicts.add_loss(false),
            Ok(grounds) => verdicts.add_safe(grounds.as_str()),
            Err(_) if slowest.map_or(bounds.log_start, |(position, _)| position) < outcome.start_at_least => {
                verdicts.add_loss(true);
            }
            Err(_) => verdicts.add_loss(false),
        }
        Ok(CheckedPartition {
            log,
            outcome,
            stopped,
            stranded: stranded?,
            slowest: slowest.map(|(_, reader)| (reader.kind, Arc::clone(&reader.name))),
            unread: slowest.map_or(0, |(position, _)| bounds.high_watermark.saturating_sub(position)),
            is_transactional,
            denied,
        })
    }
}
