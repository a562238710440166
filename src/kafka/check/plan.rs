//! The verdict on a change of a topic's settings, before anything is changed.
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::{Arc, OnceLock};

use futures::{StreamExt, TryStreamExt};
use tidemark_core::contract::{
    DesiredTopic, NotApplied, OnLoss, Outcome, ReadersPolicy, SettingChange, Verdict,
};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{
    CountedReader, ProjectedPartition, Proposed, Reader, ReleaseConditions, Rules, check_readers,
    counted_readers,
};
use tidemark_core::settings::Overrides;
use tidemark_log::fs::checkpoints::format_id;
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;

use super::bounds::{ClusterLog, ReaderCheck, ReaderVerdict};
use super::error::PlanError;
use super::lowering::Lowering;
use super::partition_logs::partition_logs;
use super::settings::SettingsChange;
use super::unread::unread;
use crate::apply::steps::edits;
use crate::client::{ClusterClient, ClusterError, TopicMetadata, TopicPartition};
use crate::observe::declared::declared_readers;
use crate::observe::state::ClusterState;

/// Positions that are tried on a partition, slowest first. One proof at the slowest settles it; the others
/// are for the wording only.
const MOST_TRIED: usize = 4;
/// Partitions that are checked at once, with a fetch of 1 MiB each at most.
const AT_ONCE: usize = 8;

/// The note that every verdict on a cluster carries.
const NOT_ATOMIC: &str = "On a Kafka cluster new log starts are upper bounds, and check and change are not atomic: \
    a reader whose offset is reset in between is not covered.";

/// A topic whose change is checked.
#[derive(Debug)]
struct TopicCheck<'a, C> {
    client: &'a C,
    topic: &'a Arc<str>,
    metadata: &'a TopicMetadata,
    state: &'a ClusterState,
    readers: Vec<Reader>,
    policy: &'a ReadersPolicy,
    /// The change as messages name it.
    rules: (Rules, Proposed),
    fetch_denied: OnceLock<ClusterError>,
}

/// A change whose readers are checked.
#[derive(Debug, Clone, Copy)]
pub enum CheckedChange<'a> {
    /// These edits, before they are made.
    Proposed(&'a [ConfigEdit]),
    /// One that was made; these edits would take it back.
    Made(&'a [ConfigEdit]),
    /// The deletion of the topic.
    Deletion,
}

impl CheckedChange<'_> {
    /// The rules before and after it on a broker where they differ.
    fn rules(self, settings: &SettingsChange) -> (Rules, Proposed) {
        let brokers = match self {
            Self::Proposed(_) => settings.brokers.clone(),
            Self::Made(_) => settings.reversed(),
            Self::Deletion => return (Rules::default(), Proposed::DeleteTopic),
        };
        let mut rules = brokers.iter().map(|(before, after)| (before.rules, after.rules));
        let (before, after) = rules.find(|(before, after)| before != after).unwrap_or_default();
        (before, Proposed::Rules(after))
    }
}

/// Reports what `desired` would do to a topic of the cluster, changing nothing.
///
/// # Errors
/// When the topic does not exist, a value is invalid, or a broker that has to be asked does not answer.
pub async fn plan(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    desired: &DesiredTopic,
    now_ms: i64,
) -> Result<Verdict, PlanError> {
    check_support(desired)?;
    let edits = edits(&Overrides::new(), &desired.config);
    check(
        client,
        state,
        (topic, CheckedChange::Proposed(&edits)),
        &desired.readers,
        now_ms,
    )
    .await
}

/// The verdict of [`check`] on the settings of `desired`, with what else an apply would report.
pub fn as_applied(mut verdict: Verdict, desired: &DesiredTopic) -> Verdict {
    let count = verdict.partition_count;
    if let Some(declared) = desired.partitions.filter(|declared| *declared != count) {
        verdict = verdict.with_changes(vec![SettingChange {
            key: "partitions".to_owned(),
            partition: None,
            from: count.to_string(),
            to: declared.to_string(),
        }]);
    }
    if verdict.reason == Reason::SlowReader && desired.readers.on_loss == OnLoss::Clamp {
        (verdict.verdict, verdict.reason) = (Outcome::Clamped, Reason::Clamped);
        verdict
            .message
            .insert_str(0, "would be applied as far as readers allow. ");
    } else if verdict.verdict != Outcome::Refused
        && let Some(part) = partition_decrease(desired.partitions.unwrap_or(count), count)
    {
        (verdict.verdict, verdict.reason, verdict.message) = (Outcome::Refused, part.reason, part.message);
    }
    verdict
}

/// Why a topic of `count` partitions cannot have the `declared` number; `None` if it can.
pub fn partition_decrease(declared: i32, count: i32) -> Option<NotApplied> {
    let message =
        format!("{declared} partitions are declared, the topic has {count}: partitions cannot be removed");
    (declared < count).then(|| NotApplied::new(Reason::PartitionDecrease, message))
}

/// Refuses what only Tidemark's own engine can do.
///
/// # Errors
/// [`PlanError::Unsupported`] with the field.
pub fn check_support(desired: &DesiredTopic) -> Result<(), PlanError> {
    let own_key = desired
        .config
        .keys()
        .find(|key| key.starts_with("tidemark."))
        .cloned();
    let partitions = (!desired.partition_config.is_empty()).then(|| "partitionConfig".to_owned());
    partitions
        .or(own_key)
        .or_else(|| (!desired.access.is_empty()).then(|| "access".to_owned()))
        .map_or(Ok(()), |field| Err(PlanError::Unsupported(field)))
}

/// The verdict on a change of a topic, changing nothing.
///
/// # Errors
/// As [`plan`].
pub async fn check(
    client: &impl ClusterClient,
    state: &ClusterState,
    (topic, change): (&Arc<str>, CheckedChange<'_>),
    policy: &ReadersPolicy,
    now_ms: i64,
) -> Result<Verdict, PlanError> {
    let metadata = state
        .topics
        .get(topic)
        .cloned()
        .unwrap_or_else(|| Err(unknown_topic()));
    let metadata = &metadata.map_err(|error| PlanError::Topic(topic.to_string(), error))?;
    let edits = match change {
        CheckedChange::Proposed(edits) | CheckedChange::Made(edits) => edits,
        CheckedChange::Deletion => &[],
    };
    let settings = SettingsChange::read(client, topic, &metadata.brokers(), edits).await?;
    let lowering = match change {
        CheckedChange::Proposed(_) => settings.lowering()?,
        CheckedChange::Made(_) => Lowering::of(&settings.reversed()),
        CheckedChange::Deletion => Some(Lowering::DELETION),
    };
    let mut readers = state.groups.readers(topic, metadata.partitions.len());
    if !policy.declared.is_empty() {
        let asked = [(Arc::clone(topic), policy.declared.clone())].into();
        for (topic, declared) in declared_readers(client, state, &asked, now_ms).await {
            readers.extend(declared.map_err(|error| PlanError::Topic(topic.to_string(), error))?);
        }
    }
    let readers_check = TopicCheck {
        client,
        topic,
        metadata,
        state,
        readers,
        policy,
        rules: change.rules(&settings),
        fetch_denied: OnceLock::new(),
    };
    let mut verdict = match lowering {
        None => readers_check.verdict(&[]),
        Some(_) if !state.groups.incomplete.is_empty() => readers_check.incomplete(),
        Some(lowering) => {
            let check = ReaderCheck {
                lowering,
                now_ms,
                headroom_ms: policy.headroom_ms.unwrap_or(settings.headroom_ms),
            };
            readers_check.lowering(&check, &settings).await?
        }
    };
    if matches!(change, CheckedChange::Proposed(_)) && settings.changes.is_empty() {
        verdict.verdict = Outcome::Unchanged;
    }
    verdict.changes = settings.changes;
    verdict.topic_id = format_id(metadata.id);
    verdict.partition_count = i32::try_from(metadata.partitions.len()).unwrap_or(i32::MAX);
    Ok(verdict)
}

fn unknown_topic() -> ClusterError {
    ClusterError::Kafka {
        code: ErrorCode::UnknownTopicOrPartition.code(),
        message: None,
    }
}

impl<C: ClusterClient> TopicCheck<'_, C> {
    fn verdict(&self, projections: &[ProjectedPartition]) -> Verdict {
        // A range of offsets may hold markers only; where it does, its bound would have been lower.
        let mut last_data = |_: i32, range: std::ops::Range<i64>| Some(range.end.saturating_sub(1));
        check_readers(projections, &self.readers, self.policy, &mut last_data)
            .on(self.topic)
            .verdict()
    }

    /// The refusal where a reader may be hidden.
    fn incomplete(&self) -> Verdict {
        let why: Vec<String> = self
            .state
            .groups
            .incomplete
            .iter()
            .map(ToString::to_string)
            .collect();
        Verdict {
            verdict: Outcome::Refused,
            reason: Reason::ReadersIncomplete,
            message: format!(
                "{}: change blocked: a reader may be missing from the list of groups: {}",
                self.topic,
                why.join("; ")
            ),
            ..self.verdict(&[])
        }
    }

    /// The verdict on a lowering, with what could not be read for it.
    async fn lowering(&self, check: &ReaderCheck, settings: &SettingsChange) -> Result<Verdict, PlanError> {
        let (logs, size_error) =
            partition_logs(self.client, self.state, (self.topic, self.metadata), check).await?;
        let mut verdict = self.verdict(
            &self
                .projections(check, logs.clone(), settings.min_in_sync)
                .await?,
        );
        let mut unsized_logs = logs.iter().filter(|log| log.largest_replica_bytes.is_none());
        let at_risk = &verdict.readers_at_risk;
        if verdict.reason == Reason::SlowReader
            && check.lowering.size_limit_bytes.is_some()
            && at_risk.iter().all(|reader| !reader.certain)
            && let Some(log) =
                unsized_logs.find(|log| at_risk.iter().any(|reader| reader.partition == log.partition))
        {
            let why =
                size_error.map_or_else(|| "a replica is not listed".to_owned(), |error| error.to_string());
            verdict.reason = Reason::LogUnknown;
            _ = write!(
                verdict.message,
                ". The size of partition {} is unknown: {why}",
                log.partition
            );
        }
        if let Some(error) = self
            .fetch_denied
            .get()
            .filter(|_| verdict.verdict == Outcome::Refused)
        {
            _ = write!(
                verdict.message,
                ". Records cannot be fetched, so the check is more conservative: {error}"
            );
        }
        if let (Some(error), None) = (&settings.broker_unknown, self.policy.headroom_ms) {
            _ = write!(
                verdict.message,
                ". The check interval of the brokers is assumed to be 5m: {error}"
            );
        }
        _ = write!(verdict.message, ". {NOT_ATOMIC}");
        Ok(verdict)
    }

    async fn projections(
        &self,
        check: &ReaderCheck,
        logs: Vec<ClusterLog>,
        min_in_sync: usize,
    ) -> Result<Vec<ProjectedPartition>, PlanError> {
        let counted = &counted_readers(self.readers.clone(), self.policy);
        let projections = futures::stream::iter(logs).map(|log| async move {
            let in_sync = self
                .metadata
                .partitions
                .get(&log.partition)
                .map_or(0, |found| found.in_sync.len());
            // With fewer in sync, any number of bytes may lie beyond the high watermark, where no fetch
            // counts them. Without the size of the log, the rate of arrivals is unknown.
            let counts = in_sync >= min_in_sync && log.largest_replica_bytes.is_some();
            self.projection(check, counted, log, counts).await
        });
        projections.buffered(AT_ONCE).try_collect().await
    }

    async fn projection(
        &self,
        check: &ReaderCheck,
        counted: &[CountedReader],
        log: ClusterLog,
        counts: bool,
    ) -> Result<ProjectedPartition, PlanError> {
        let counted_positions = counted
            .iter()
            .filter_map(|reader| reader.counted_position(log.partition, log.high_watermark));
        let mut positions: BTreeSet<i64> = counted_positions
            .map(|counted_position| counted_position.next_offset(log.log_start))
            .collect();
        if positions.is_empty() || check.verdict(&log, log.log_start, None).is_safe() {
            positions.insert(log.log_start);
        }
        let mut certain_to = log.log_start;
        let mut bound = log.high_watermark;
        for position in positions.into_iter().take(MOST_TRIED) {
            let verdict = self.reader_verdict(check, &log, position, counts).await?;
            self.state.verdicts.add(verdict);
            match verdict {
                ReaderVerdict::Safe(_) => {
                    bound = position;
                    break;
                }
                ReaderVerdict::Loses(end) => certain_to = certain_to.max(end),
                ReaderVerdict::MayLose => {}
            }
        }
        let taken = log.log_start..bound;
        Ok(ProjectedPartition {
            partition: log.partition,
            in_force: self.rules.0,
            proposed: self.rules.1,
            log_start: log.log_start,
            high_watermark: log.high_watermark,
            log_end: log.high_watermark,
            last_stable_offset: log.high_watermark,
            start_in_force: log.log_start,
            start_proposed: bound,
            certain_to: Some(certain_to),
            bytes_freed: 0,
            taken: if taken.is_empty() { Vec::new() } else { vec![taken] },
            release: ReleaseConditions::default(),
            can_clamp: false,
            looks_like_seconds: false,
            arrivals_bytes: log.arrivals_bytes,
            short_stop: None,
        })
    }

    /// The verdict at one position, with a fetch only where it takes one.
    async fn reader_verdict(
        &self,
        check: &ReaderCheck,
        log: &ClusterLog,
        position: i64,
        counts: bool,
    ) -> Result<ReaderVerdict, PlanError> {
        let verdict = check.verdict(log, position, None);
        if verdict.is_safe() {
            return Ok(verdict);
        }
        let partition = TopicPartition {
            topic: Arc::clone(self.topic),
            partition: log.partition,
        };
        let count_up_to = check.countable_bytes(log).filter(|_| counts);
        match unread(self.client, &partition, position, log.high_watermark, count_up_to).await {
            Ok(found) => Ok(check.verdict(log, position, found)),
            // Without the right to read, what needs no record is all there is.
            Err(error) if error.is_denied() => {
                self.fetch_denied.get_or_init(|| error);
                Ok(verdict)
            }
            Err(error) => Err(PlanError::Topic(partition.to_string(), error)),
        }
    }
}

#[cfg(test)]
mod tests;
