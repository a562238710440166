//! What commands write to the register: the rules of manifests, their spent acceptances, and the removal of entries.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tidemark_core::names::format_id;
use tidemark_core::storage::StorageError;
use tidemark_core::survey::ManagedBy;
use tidemark_kafka_client::{Answers, ClusterClient as _, ClusterError, TopicMetadata};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::sleep;

use crate::ChangeError;
use crate::manage::cluster::Cluster;
use crate::register::entry::Flaw;
use crate::register::replacement::{ManifestRules, RegisterRecord, SpentAcceptance};
use crate::register::{Register, TopicEntry};

/// How often a topic or a register that was just created is asked for again, and the pause before that.
const ATTEMPTS: u32 = 20;
pub(super) const PAUSE: Duration = Duration::from_millis(250);

fn is_settling(error: &ClusterError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::LeaderNotAvailable
                | ErrorCode::NotLeaderOrFollower
        )
    )
}

/// Records that are to be appended to the register.
#[derive(Debug, Default)]
pub struct RegisterEdit {
    records: Vec<RegisterRecord>,
    needs_register: bool,
    /// The topics that they are about.
    pub topics: BTreeSet<String>,
    /// The topics that are protected less afterwards.
    pub weakened: BTreeSet<String>,
    /// The topics that keep the rules of another resource without a running manager, each with that resource.
    pub with_other_rules: BTreeSet<(String, String)>,
}

/// An entry under the name of a topic.
#[derive(Debug, Clone)]
pub struct ListedEntry {
    /// As much as is understood of it.
    pub entry: Option<Arc<TopicEntry>>,
    /// Whether that is all of it.
    pub is_whole: bool,
    /// Whether its writer runs, and would write it again.
    pub is_live: bool,
    removal: RegisterRecord,
}

impl RegisterEdit {
    /// The edit that removes these entries whole.
    pub fn removing(entries: &[ListedEntry]) -> Self {
        Self {
            records: entries.iter().map(|listed| listed.removal.clone()).collect(),
            ..Self::default()
        }
    }
}

/// These functions are boxed without type parameters, so that their futures are compiled in this crate.
#[inline(never)]
pub(super) fn edit_for<'a>(
    cluster: &'a Cluster,
    register: &'a Register,
    manifests: &'a [ManifestRules],
) -> BoxFuture<'a, Result<RegisterEdit, StorageError>> {
    Box::pin(async move {
        let mut edit = RegisterEdit::default();
        let exists = match register.read(cluster.client()).await {
            // What cannot be read cannot be replaced, and the plan has said so where that matters.
            Err(_) if !manifests.iter().any(|manifest| manifest.rules.has_rules()) => return Ok(edit),
            exists => exists.map_err(ChangeError::from)?,
        };
        let now_ms = cluster.now_ms();
        let has_entry = |topic: &str| register.view().contents.of_name(topic, now_ms).next().is_some();
        let manifests = Vec::from_iter(
            manifests
                .iter()
                .filter(|manifest| manifest.rules.has_rules() || has_entry(&manifest.topic)),
        );
        if manifests.is_empty() {
            return Ok(edit);
        }
        let topics = manifests.iter().map(|manifest| {
            (
                manifest.topic.as_str(),
                manifest.is_applied && manifest.rules.has_rules(),
            )
        });
        let found = described(cluster, &Vec::from_iter(topics)).await?;
        for manifest in &manifests {
            let Some(found) = found.get(manifest.topic.as_str()) else {
                continue;
            };
            let id = match found {
                Ok(metadata) => format_id(metadata.id),
                Err(_) if !manifest.is_applied || !manifest.rules.has_rules() => continue,
                Err(error) => return Err(ChangeError::from(error.clone()).into()),
            };
            let entries = register.view().contents.of_topic(&manifest.topic, &id, now_ms);
            let replacement = manifest.replacement(&id, &entries);
            if !replacement.records.is_empty() && (manifest.is_applied || !replacement.weakens) {
                let is_listed = |resource: &ManagedBy| {
                    manifests
                        .iter()
                        .any(|other| other.topic == manifest.topic && resource.is(&other.owner))
                };
                let others = entries
                    .iter()
                    .filter(|found| !found.is_live)
                    .filter_map(|found| found.entry.as_deref());
                let others = others.filter(|entry| {
                    !entry.resource.is(&manifest.owner)
                        && entry.rules().has_rules()
                        && !is_listed(&entry.resource)
                });
                edit.with_other_rules
                    .extend(others.map(|entry| (manifest.topic.clone(), entry.resource.to_string())));
                edit.topics.insert(manifest.topic.clone());
                edit.weakened
                    .extend(replacement.weakens.then(|| manifest.topic.clone()));
                edit.records.extend(replacement.records);
            }
        }
        edit.needs_register = !exists;
        Ok(edit)
    })
}

/// Describes topics, each with whether it has to exist. One of those may just have been created, and is waited for.
async fn described(
    cluster: &Cluster,
    topics: &[(&str, bool)],
) -> Result<Answers<Arc<str>, TopicMetadata>, ChangeError> {
    let names = BTreeSet::from_iter(topics.iter().map(|(topic, _)| Arc::from(*topic)));
    let mut attempts = 0;
    loop {
        let found = cluster.client().metadata(Some(&names)).await?;
        let is_late = |(topic, must_exist): &(&str, bool)| {
            *must_exist && matches!(found.get(*topic), Some(Err(error)) if is_settling(error))
        };
        if attempts == ATTEMPTS || !topics.iter().any(is_late) {
            return Ok(found);
        }
        attempts += 1;
        sleep(PAUSE).await;
    }
}

#[inline(never)]
pub(super) fn spend<'a>(
    cluster: &'a Cluster,
    register: &'a Register,
    acceptances: &'a [SpentAcceptance],
) -> BoxFuture<'a, Result<(), StorageError>> {
    Box::pin(async move {
        let exists = register.read(cluster.client()).await.map_err(ChangeError::from)?;
        let topics = Vec::from_iter(acceptances.iter().map(|one| (one.topic.as_str(), true)));
        let found = described(cluster, &topics).await?;
        let mut edit = RegisterEdit {
            needs_register: !exists,
            ..RegisterEdit::default()
        };
        for one in acceptances {
            let Some(found) = found.get(one.topic.as_str()) else {
                continue;
            };
            let id = format_id(
                found
                    .as_ref()
                    .map_err(|error| ChangeError::from(error.clone()))?
                    .id,
            );
            let entries = register
                .view()
                .contents
                .of_topic(&one.topic, &id, cluster.now_ms());
            edit.records.extend(one.record(&id, &entries));
        }
        if edit.records.is_empty() {
            return Ok(());
        }
        send(cluster, &edit).await
    })
}

#[inline(never)]
pub(super) fn listed<'a>(
    cluster: &'a Cluster,
    register: &'a Register,
    topic: &'a str,
) -> BoxFuture<'a, Result<Vec<ListedEntry>, StorageError>> {
    Box::pin(async move {
        register.read(cluster.client()).await.map_err(ChangeError::from)?;
        let view = register.view();
        let listed = view
            .contents
            .of_name(topic, cluster.now_ms())
            .map(|found| ListedEntry {
                entry: found.entry,
                is_whole: !matches!(found.flaw, Some(Flaw::NotUnderstood | Flaw::TooLarge)),
                is_live: found.is_live,
                removal: (found.key, None),
            });
        Ok(listed.collect())
    })
}

#[inline(never)]
pub(super) fn send<'a>(
    cluster: &'a Cluster,
    edit: &'a RegisterEdit,
) -> BoxFuture<'a, Result<(), StorageError>> {
    Box::pin(async move {
        let sender = cluster.sender()?;
        if edit.needs_register && !edit.records.is_empty() {
            sender.create_register().await?;
        }
        let mut attempts = 0;
        loop {
            match sender.publish(&edit.records, cluster.now_ms()).await {
                Err(ChangeError::Cluster(error)) if is_settling(&error) && attempts < ATTEMPTS => {
                    attempts += 1
                }
                sent => return Ok(sent?),
            }
            sleep(PAUSE).await;
        }
    })
}

#[inline(never)]
pub(super) fn secure(cluster: &Cluster) -> BoxFuture<'_, Option<String>> {
    Box::pin(async move { cluster.secure_register().await.ok().flatten() })
}
