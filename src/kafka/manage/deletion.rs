//! Deletes or releases the topic of a Topic that is deleted.
use std::sync::Arc;

use tidemark_core::contract::{
    ChangeHistory, DeleteTopic, EventKind, NotApplied, Outcome, OwnedTopic, ProblemCode, Verdict,
};
use tidemark_core::decision::{UnknownFact, decide};
use tidemark_core::deletion::{describe_delay, describe_pending};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::retention::counted_readers;
use tidemark_core::spec_rules::DeletionEffect;
use tidemark_core::storage::StorageError;
use tidemark_core::trim::record_of_deletion;
use tidemark_kafka_client::TopicMetadata;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::declarations::PolledTopics;
use super::{history, known_topic};
use crate::check::plan::{gather, verdict_on};
use crate::memory::DeletedBy;
use crate::topic::record::TopicRecord;
use crate::topic::settings::CompetingWriter;
use crate::write::permit::{DeletionBlocked, DeletionEvidence, Permit};
use crate::{CheckedChange, ClusterState};

/// Deletes a topic once a delay is over and every reader has read all of it, or takes its owner off it.
/// In a dry run, a `copy` may stand for the record of the topic.
pub(super) async fn delete(
    cluster: &Cluster,
    topic: &str,
    request: &DeleteTopic,
    copy: Option<&TopicRecord>,
) -> Result<Verdict, StorageError> {
    let _lock = match request.dry_run {
        true => cluster.lock(topic).await,
        false => history::lock_for_change(cluster, topic).await,
    };
    let topic = &Arc::from(topic);
    let mut record = copy.cloned().unwrap_or_else(|| cluster.topics().record(topic));
    let is_owner = record
        .guarded_for()
        .is_some_and(|owner| owner.uid == request.owner);
    if !request.dry_run && !is_owner {
        let message = format!("topic {topic} does not belong to this resource");
        return Err(StorageError::refused(ProblemCode::Conflict, message));
    }
    let effect = request.effect(record.policy.deletion_policy, record.policy.deletion_delay_ms);
    let effect = effect.map_err(NotApplied::from)?;
    if effect == DeletionEffect::Release {
        return release(cluster, topic, record, request, "").await;
    }
    if let Some(why) = why_kept(cluster, topic) {
        return release(cluster, topic, record, request, &why).await;
    }
    if copy.is_none() {
        cluster.publish_readers(topic, &record);
    }
    let checked_at = Instant::now();
    let mut state = cluster.observer.fresh_state_with(topic).await?;
    if let Some(copy) = copy {
        // What the copy remembers of readers counts for this check, and for no later poll.
        let cached = cluster.states().read(topic, |known| known.cached_with(copy));
        cached.add_to(Arc::make_mut(&mut state), topic, cluster.now_ms());
    }
    cluster.mode.identify(cluster.client(), &state).await?;
    if let Some(why) = why_kept(cluster, topic) {
        return release(cluster, topic, record, request, &why).await;
    }
    let Some(metadata) = known_topic(&state, topic)? else {
        if !request.dry_run {
            let by = match record.deletion.allowed_since_ms {
                // The response to our own request may have been lost.
                Some(_) => DeletedBy::Tidemark,
                None => DeletedBy::Others,
            };
            history::end_topic(cluster, topic, &record, by, None);
            cluster.topics().remove(topic).await?;
        }
        let message = format!("there is no topic {topic}");
        return Ok(Verdict::unchanged(message));
    };
    if is_created_anew(&record, metadata) {
        if !request.dry_run {
            let id = format_id(metadata.id);
            history::end_topic(cluster, topic, &record, DeletedBy::Others, Some(&id));
            let is_of_new_topic = record.remembered.topic_id == Some(id);
            record.remembered.retain_positions(|_| is_of_new_topic);
        }
        let why = ": another client has created it anew since it was last declared";
        return release(cluster, topic, record, request, why).await;
    }
    let readers = request
        .readers
        .clone()
        .unwrap_or_else(|| record.policy.readers.clone());
    // Rules that came after the owner has gone are not stored, so that they count only while they exist.
    if record.owner().is_some() {
        record.set_readers(readers.clone());
    }
    if let (DeletionEffect::Delay(delay_ms), false) = (effect, request.dry_run) {
        return delay(cluster, (topic, metadata), record, delay_ms).await;
    }
    let (change, now_ms) = ((topic, CheckedChange::Deletion), cluster.now_ms());
    let is_clock_trusted = cluster.trusts_clock(&state);
    let policy = readers.with_history(ChangeHistory {
        awaits_reader: record.remembered.deletion_awaits_reader,
        ..ChangeHistory::default()
    });
    let protection = state.protection(topic, &policy, record.guarded_for());
    let mut facts = Box::pin(gather(
        cluster.client(),
        &state,
        change,
        &protection.policy,
        now_ms,
    ))
    .await?;
    facts
        .unknown
        .extend((!is_clock_trusted).then_some(UnknownFact::Clock));
    let decision = decide(facts);
    let mut verdict = verdict_on(&decision, &state);
    protection.explain(&mut verdict);
    drop(protection);
    if request.dry_run {
        return Ok(verdict);
    }
    Box::pin(history::remember_blockers(cluster, topic, &mut record, &verdict)).await;
    record.remembered.deletion_awaits_reader |=
        (verdict.verdict, verdict.reason) == (Outcome::Refused, Reason::NoReadersKnown);
    let evidence = DeletionEvidence {
        checked_at,
        read_to_end_since_ms: record.deletion.allowed_since_ms,
        due_ms: record.deletion_due_ms(),
        now_ms,
        is_clock_trusted,
    };
    let allowed_since_ms = match Permit::delete_topic(&decision, metadata, evidence) {
        Err(DeletionBlocked::NotDue(due_ms)) => {
            let message = format!("{topic}: {}", describe_pending(due_ms, now_ms));
            return Ok(Verdict::blocked(Reason::DeletionUnconfirmed, message));
        }
        Err(DeletionBlocked::Blocked) => None,
        Err(DeletionBlocked::ReadToEndSince(since_ms)) => {
            if let (Some(blocked), None) = (&record.deletion.pending, record.deletion.allowed_since_ms) {
                cluster.report_absent(topic, &record, &blocked.verdict, &state);
            }
            decision.postpone(&mut verdict);
            Some(since_ms)
        }
        Ok(permit) => {
            cluster.sender()?.send(permit).await?;
            cluster.states().update(topic, |state| state.settings = None);
            cluster.topics().remove(topic).await?;
            cluster.observer.outdate(topic);
            history::end_topic(cluster, topic, &record, DeletedBy::Tidemark, None);
            let counted = counted_readers(state.readers(topic), &readers);
            let logs = state.logs_of(topic).into_iter();
            let logs = logs.map(|(partition, log)| (partition, log.log_start..log.high_watermark));
            let message =
                record_of_deletion(topic, "with its Topic (deletionPolicy: Delete)", &counted, logs);
            cluster.emit(EventKind::TopicDeleted, topic, &record, message);
            if decision.reason() == Reason::LossAccepted {
                cluster.emit(EventKind::DeletedBehindReader, topic, &record, verdict.brief());
            }
            return Ok(verdict);
        }
    };
    let former_reason = record.deletion.pending.as_ref().map(|one| one.verdict.reason);
    record.postpone_deletion(verdict.clone(), allowed_since_ms, now_ms);
    cluster.topics().store(topic, &record).await?;
    if allowed_since_ms.is_none() && former_reason != Some(verdict.reason) {
        cluster.emit(EventKind::Refused, topic, &record, verdict.message.clone());
    }
    Ok(verdict)
}

/// Takes the owner off a topic, and stores when this very topic is to be deleted. A repetition changes nothing.
async fn delay(
    cluster: &Cluster,
    (topic, metadata): (&Arc<str>, &TopicMetadata),
    mut record: TopicRecord,
    delay_ms: i64,
) -> Result<Verdict, StorageError> {
    let now_ms = cluster.now_ms();
    if let Some(due_ms) = record.deletion_due_ms() {
        let message = format!("{topic}: {}", describe_pending(due_ms, now_ms));
        return Ok(Verdict::unchanged(message));
    }
    record.delay_deletion(now_ms.saturating_add(delay_ms));
    // Trim has ended, so the groups that read on need no room in the record of the deletion.
    if let Some(remembered) = history::to_remember(cluster, topic, &record) {
        record.remembered = remembered;
    }
    record.remembered.declared_topic_id = Some(format_id(metadata.id));
    cluster.topics().store(topic, &record).await?;
    let message = describe_delay(topic, delay_ms);
    cluster.emit(EventKind::TopicChanged, topic, &record, message.clone());
    Ok(Verdict::applied(message))
}

/// Drops the pending deletions of the topics that another client has deleted.
pub(super) async fn end_needless_deletions(cluster: &Cluster, topics: &PolledTopics, state: &ClusterState) {
    for (topic, polled) in topics
        .iter()
        .filter(|(_, polled)| polled.deletion_due_ms().is_some())
    {
        let is_gone = match state.topics.get(topic) {
            Some(Ok(metadata)) => is_created_anew(polled, metadata),
            Some(Err(_)) => state.lacks(topic),
            None => false,
        };
        if is_gone
            && let Some(_lock) = cluster.try_lock(topic)
            && cluster.topics().record(topic).deletion_due_ms() == polled.deletion_due_ms()
            && let Err(error) = cluster.topics().remove(topic).await
        {
            tracing::warn!(topic = &**topic, %error, "cannot drop the pending deletion of a topic that is gone");
        }
    }
}

/// Why a topic stays although its Topic asks for its deletion, as the end of a sentence.
fn why_kept(cluster: &Cluster, topic: &str) -> Option<String> {
    match cluster.competitor(topic) {
        Some(CompetingWriter::KafkaTopic(name)) => Some(format!(": Strimzi's KafkaTopic {name} manages it")),
        _ => cluster.mode.why_unchanged().map(|why| format!(": {why}")),
    }
}

async fn release(
    cluster: &Cluster,
    topic: &Arc<str>,
    mut record: TopicRecord,
    request: &DeleteTopic,
    why: &str,
) -> Result<Verdict, StorageError> {
    if !request.dry_run {
        record.retain();
        cluster.topics().store(topic, &record).await?;
    }
    let message = format!("topic {topic} stays on the cluster, without an owner{why}");
    Ok(Verdict::applied(message))
}

/// Whether the topic has another id than when it was last declared.
fn is_created_anew(record: &TopicRecord, metadata: &TopicMetadata) -> bool {
    let declared_id = record.remembered.declared_topic_id.as_ref();
    declared_id.is_some_and(|id| *id != format_id(metadata.id))
}

/// The topics whose deletion delay is over. While the wall clock is in doubt there is none.
pub(super) fn due(cluster: &Cluster) -> Vec<OwnedTopic> {
    let now_ms = cluster
        .clock_doubted_until_ms()
        .is_none()
        .then(|| cluster.now_ms());
    let due = |(topic, record): (Arc<str>, Arc<TopicRecord>)| {
        let is_due = record.deletion_due_ms()? <= now_ms?;
        let owner = record.former_owner().filter(|_| is_due)?.clone();
        Some(OwnedTopic {
            topic: topic.to_string(),
            owner,
        })
    };
    cluster.topics().all().into_iter().filter_map(due).collect()
}
