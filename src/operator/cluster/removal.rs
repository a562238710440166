//! The deletion of a KafkaCluster that guards KafkaTopics.
//!
//! A GitOps tool deletes an application in an order of its own, and tries again what was denied. So a finalizer
//! keeps the guard until the KafkaTopics have had their turn, and no denied deletion would lose records.
use std::sync::Arc;

use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::api::{Api, DynamicObject};
use tidemark_core::contract::{NotApplied, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::text::first_of;
use tidemark_resource::accepted_loss::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use tidemark_resource::kafka_cluster::{GUARD_FINALIZER, KafkaCluster};
use tidemark_resource::owner;
use tidemark_resource::strimzi::kafka_topic::MANAGED_ANNOTATION;
use tidemark_resource::strimzi::spec::{KafkaTopicScope, StrimziEffect};
use tidemark_resource::topic::Topic;

use super::Shared;
use crate::api_error;
use crate::api_server::finalizers::{self, FinalizerState};
use crate::plan::has_finalizer;
use crate::reconcile::Finalizer;
use crate::status::time;
use crate::strimzi::listed::ListedKafkaTopics;
use crate::strimzi::live_topics::{ClusterAccess, LiveTopics};
use crate::strimzi::{check, denials, duplicates, review};

/// How long it guards in any case, ms.
const GUARDS_FOR_MS: i64 = 60_000;
/// Resources that a status names, of each kind.
const MAX_NAMED: usize = 5;
const MAX_CONCURRENT_CHECKS: usize = 8;

/// Whether `cluster`, which has `claimed` a scope, denies deletions of KafkaTopics.
///
/// # Errors
/// That is not known yet.
pub(super) fn protects(
    cluster: &KafkaCluster,
    claimed: Option<&Result<KafkaTopicScope, NotApplied>>,
) -> Result<bool, NotApplied> {
    match claimed {
        Some(Ok(_)) => Ok(cluster.strimzi_effect() != StrimziEffect::Warn),
        Some(Err(why)) if why.reason == Reason::Progressing => Err(why.clone()),
        Some(Err(_)) | None => Ok(false),
    }
}

/// The finalizer of one KafkaCluster, during one term of a leader.
#[derive(Default)]
pub(super) struct ClusterFinalizer {
    /// If it was there and is removed on purpose, it stays removed: an uninstall does that before the operator ends.
    was_present: bool,
    /// Why it cannot be set.
    pub missing_right: Option<String>,
}

impl ClusterFinalizer {
    /// Has the finalizer on a cluster that [`protects`], and on no other.
    pub(super) async fn keep(
        &mut self,
        shared: &Shared,
        cluster: &KafkaCluster,
        protects: &Result<bool, NotApplied>,
    ) {
        self.missing_right = None;
        let state = FinalizerState::from_metadata(&cluster.metadata, GUARD_FINALIZER);
        self.was_present |= state == FinalizerState::Present;
        let change = match (protects, state) {
            _ if cluster.metadata.deletion_timestamp.is_some() => return,
            (Err(_), _) | (Ok(true), FinalizerState::Present) | (Ok(false), FinalizerState::Absent) => return,
            (Ok(true), FinalizerState::Removed) if self.was_present => return,
            (Ok(true), _) => Finalizer::Add,
            (Ok(false), _) => Finalizer::Remove,
        };
        match write(shared, cluster, change).await {
            Ok(()) => self.was_present = change == Finalizer::Add,
            Err(kube::Error::Api(answer)) if answer.code == 403 => {
                self.missing_right = Some(format!(
                    "the finalizer {GUARD_FINALIZER} cannot be changed, and without it the guard ends as soon as this \
                     KafkaCluster is deleted; apply the roles of this release: {}",
                    answer.message
                ));
            }
            Err(error) => tracing::warn!(
                error = api_error::describe(&error),
                "cannot change the finalizer of a KafkaCluster"
            ),
        }
    }
}

async fn write(shared: &Shared, cluster: &KafkaCluster, change: Finalizer) -> Result<(), kube::Error> {
    let api = Api::namespaced(shared.client.clone(), &cluster.namespace().unwrap_or_default());
    finalizers::write(&api, cluster, GUARD_FINALIZER, change, &shared.metrics).await?;
    Ok(())
}

/// Lets a cluster go that is being deleted, or returns why it stays. `protected` are the KafkaTopics whose deletion it
/// would deny, or why they are not known.
pub(super) async fn finish(
    shared: &Shared,
    cluster: &KafkaCluster,
    protected: Result<Option<&ListedKafkaTopics>, NotApplied>,
    access: &ClusterAccess,
    topics: impl FnOnce() -> Vec<Arc<Topic>>,
) -> Option<NotApplied> {
    let deleted_ms = cluster.metadata.deletion_timestamp.as_ref()?.0.as_millisecond();
    if !cluster.finalizers().iter().any(|name| name == GUARD_FINALIZER) {
        return None;
    }
    let mut topics = topics();
    topics.retain(|topic| topic.metadata.deletion_timestamp.is_some() && has_finalizer(topic));
    let mut remaining = Remaining {
        topics: topics
            .iter()
            .map(|topic| owner(&**topic).qualified_name())
            .collect(),
        ..Remaining::default()
    };
    remaining.topics.sort();
    match protected {
        Ok(Some(listed)) if !listed.managed.is_empty() => {
            let until_ms = deleted_ms + GUARDS_FOR_MS;
            remaining.until_ms = (shared.clock.wall_ms() < until_ms).then_some(until_ms);
            remaining.denied = still_denied(shared, cluster, &listed.managed, deleted_ms, access).await;
        }
        Ok(_) => {}
        Err(why) => remaining.unknown = Some(why),
    }
    if let Some(stays) = remaining.why_it_stays(cluster) {
        return Some(stays);
    }
    let error = write(shared, cluster, Finalizer::Remove).await.err()?;
    let message = format!(
        "it is being deleted, and its finalizer cannot be removed: {}",
        api_error::describe(&error)
    );
    Some(NotApplied::new(Reason::Progressing, message))
}

/// The KafkaTopics whose deletion was denied and would be denied again, each with the reason.
async fn still_denied(
    shared: &Shared,
    cluster: &KafkaCluster,
    managed: &[Arc<DynamicObject>],
    deleted_ms: i64,
    access: &ClusterAccess,
) -> Vec<(String, Reason)> {
    let (mut denied, mut to_check) = (Vec::new(), Vec::new());
    for object in managed {
        if !denials::is_attempted(object, deleted_ms) || !review::deletes_topic(object) {
            continue;
        }
        let name = owner(&**object).qualified_name();
        match check::read_for_deletion(object, cluster) {
            Err(_) => denied.push((name, Reason::Invalid)),
            Ok(read) if tidemark_core::names::is_internal(read.topic.topic_name()) => {
                denied.push((name, Reason::Unsupported));
            }
            Ok(read) if AcceptedLoss::of_deletion().is_open_on(&read.topic, &[]) => {}
            Ok(read) => match duplicates::deletion_verdict(object, managed.iter().map(AsRef::as_ref)) {
                Some(verdict) => denied.push((name, verdict.reason)),
                None => to_check.push((name, read)),
            },
        }
    }
    if !to_check.is_empty() {
        let reads: Vec<_> = to_check.iter().map(|(_, read)| read).collect();
        let verdicts: Vec<Verdict> =
            match LiveTopics::observe(access, reads.iter().copied(), &*shared.clock).await {
                Ok(live) => {
                    let checks: Vec<_> = reads.iter().map(|read| live.deletion(read)).collect();
                    let checked: Vec<_> = futures::stream::iter(checks)
                        .buffered(MAX_CONCURRENT_CHECKS)
                        .collect()
                        .await;
                    checked
                        .into_iter()
                        .map(|one| one.unwrap_or_else(|why| check::unchecked(&why)))
                        .collect()
                }
                Err(why) => vec![check::unchecked(&why); reads.len()],
            };
        let blocked = to_check
            .into_iter()
            .zip(verdicts)
            .filter(|(_, verdict)| review::is_blocked(verdict));
        denied.extend(blocked.map(|((name, _), verdict)| (name, verdict.reason)));
    }
    denied.sort();
    denied
}

/// What still needs a cluster that is being deleted.
#[derive(Default)]
struct Remaining {
    /// The end of its first minute, if that is to come.
    until_ms: Option<i64>,
    /// Why its KafkaTopics are not known.
    unknown: Option<NotApplied>,
    denied: Vec<(String, Reason)>,
    /// The Topics that are being deleted.
    topics: Vec<String>,
}

impl Remaining {
    fn why_it_stays(self, cluster: &KafkaCluster) -> Option<NotApplied> {
        let mut causes: Vec<(Reason, String)> = Vec::new();
        if let Some((_, reason)) = self.denied.first() {
            let names = self
                .denied
                .iter()
                .map(|(name, reason)| format!("{name} ({reason})"));
            causes.push((
                *reason,
                format!(
                    "the deletion of KafkaTopic {} is denied: wait if a reader is behind, or annotate it with \
                 {MANAGED_ANNOTATION}: \"false\" to keep its topic, or with {ACCEPT_LOSS_ANNOTATION}: \"{}\"",
                    first_of(names, MAX_NAMED),
                    AcceptedLoss::of_deletion()
                ),
            ));
        }
        if let Some(why) = self.unknown {
            causes.push((why.reason, "its KafkaTopics are not known".to_owned()));
        }
        if !self.topics.is_empty() {
            causes.push((
                Reason::Progressing,
                format!(
                    "Topic {} is being deleted: wait for that, or set its spec.deletionPolicy to Retain",
                    first_of(self.topics.iter().cloned(), MAX_NAMED)
                ),
            ));
        }
        if let Some(until_ms) = self.until_ms {
            causes.push((
                Reason::Progressing,
                format!("it guards its KafkaTopics until {}", time(until_ms)),
            ));
        }
        let reason = causes.first()?.0;
        let causes: Vec<String> = causes.into_iter().map(|(_, cause)| cause).collect();
        let message = format!(
            "it is being deleted, and stays because {}. To end the guard now, run: kubectl -n {} patch \
             kafkaclusters.tidemark.dev {} --type=merge -p '{{\"metadata\":{{\"finalizers\":[]}}}}'",
            causes.join("; and because "),
            cluster.namespace().unwrap_or_default(),
            cluster.name_any()
        );
        Some(NotApplied::new(reason, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_stays_for_each_cause_and_goes_without_one() {
        let stays = |remaining: Remaining| remaining.why_it_stays(&KafkaCluster::default());
        assert_eq!(stays(Remaining::default()), None);
        let unlisted = NotApplied::new(Reason::NotAuthorized, "");
        let topics = (0..7).map(|number| format!("shop/t{number}")).collect();
        for (remaining, reason, words) in [
            (
                Remaining {
                    until_ms: Some(60_000),
                    ..Remaining::default()
                },
                Reason::Progressing,
                "until 1970-01-01T00:01:00Z",
            ),
            (
                Remaining {
                    unknown: Some(unlisted),
                    ..Remaining::default()
                },
                Reason::NotAuthorized,
                "are not known",
            ),
            (
                Remaining {
                    topics,
                    ..Remaining::default()
                },
                Reason::Progressing,
                "shop/t4 and 2 more is being deleted",
            ),
        ] {
            let why = stays(remaining).unwrap();
            assert!(why.reason == reason && why.message.contains(words), "{why:?}");
        }
    }
}
