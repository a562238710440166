//! Keeps the memory of the readers of each guarded or retained topic, feeds it the polls, stores it, and emits its events.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::{EventKind, ObservedTrim, Outcome, Verdict};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::names::format_id;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::shared;
use tidemark_core::survey::{ReaderLoss, Survey};
use tidemark_kafka_client::ClusterClient as _;
use tokio::sync::OwnedMutexGuard;

use super::cluster::{Cluster, UnsurveyedLosses};
use super::declarations::PolledTopics;
use super::side_by_side;
use crate::ClusterState;
use crate::ages::TopicAgeSettings;
use crate::event_facts::TopicEvent;
use crate::memory::markers::{RememberedMarkers, TrailingMarkers};
use crate::memory::purges::log_passed;
use crate::memory::{DeletedBy, PolledTopic, TopicMemory, TopicNews};
use crate::observe::agreement::confirm_missing;
use crate::observe::snapshot::Snapshot;
use crate::outside::defaults_to_store;
use crate::topic::record::TopicRecord;

/// So few that the write intent of a change does not queue behind them.
const MAX_CONCURRENT_STORES: usize = 8;

/// A topic is let go, because it is gone or has this other id now. No poll may have noticed that yet. If one
/// has, the memory is that of the new topic, and stays.
pub fn end_topic(cluster: &Cluster, topic: &str, record: &TopicRecord, by: DeletedBy, new_id: Option<&str>) {
    let known = cluster.states().update(topic, |state| {
        state
            .readers
            .take_if(|known| new_id.is_none() || known.topic_id() != new_id)
    });
    if let Some(mut known) = known {
        let mut news = TopicNews::default();
        known.end(topic, &record.policy.readers, by, &mut news);
        report_news(cluster, topic, record, news);
    }
}

fn report_news(cluster: &Cluster, topic: &str, record: &TopicRecord, news: TopicNews) {
    // The answer to our own deletion may have been lost.
    if news.is_deleted_outside && record.guarded_for().is_some() && record.deletion.allowed_since_ms.is_none()
    {
        cluster.metrics.deleted_outside();
        let message = format!("{topic}: another client deleted the topic with all its records");
        cluster.emit(EventKind::DeletedOutside, topic, record, message);
    }
    cluster.metrics.count_cut(topic, news.cut_offsets);
    for event in news.events {
        cluster.report(topic, record, event);
    }
    let mut unsurveyed = cluster.unsurveyed.lock();
    unsurveyed.recalled.extend(news.recalled);
    unsurveyed.of_vanished.extend(news.of_vanished);
    unsurveyed.with_topics.extend(news.with_topic);
    unsurveyed.ended.extend(news.has_ended.then(|| topic.to_owned()));
}

pub(crate) fn take_unsurveyed(cluster: &Cluster) -> UnsurveyedLosses {
    let mut losses = std::mem::take(&mut *cluster.unsurveyed.lock());
    for (topic, state) in &*cluster.states().lock() {
        let gone = state.readers.iter().flat_map(|known| known.gone());
        let gone = gone.map(|group| (topic.to_string(), group.to_string()));
        losses.vanished.extend(gone);
    }
    losses
}

/// Takes a poll into the memories, and emits the events of what has gone since the one before.
pub async fn take_poll(cluster: &Cluster, topics: &PolledTopics, now: &Snapshot, began_ms: i64) {
    let declared = cluster.declared();
    // Where every topic is polled, one that the list lacks may be gone. Otherwise it is no longer declared.
    let mut unlisted = cluster.states().remembered();
    unlisted.retain(|topic| declared.is_wide() && !topics.contains_key(topic));
    let deleted = confirm_missing(cluster.client(), &now.state, &unlisted).await;
    let (states, mut kept) = (cluster.states(), BTreeSet::new());
    for (topic, record) in topics {
        let is_guarded = declared.is_guarded(topic, record);
        let has_resource = record.guarded_for().is_some() || declared.is_watched(topic);
        let stored = has_resource.then_some(&record.remembered);
        let is_restored = states.read(topic, |state| {
            state.readers.as_ref().is_some_and(|known| known.is_restored())
        });
        if let Some(stored) = stored.filter(|_| !is_restored) {
            if let Some(until_ms) = stored.clock_doubted_until_ms {
                cluster.clock_watch.lock().restore(until_ms);
            }
            for loss in &stored.new_losses {
                cluster.metrics.new_losses.add(topic, loss.clone());
            }
        }
        let settings = TopicAgeSettings::polled(&now.settings, topic).ok();
        let poll = PolledTopic {
            topic,
            state: &now.state,
            policy: &record.policy.readers,
            stored,
            offsets_retention_ms: settings.and_then(|settings| settings.offsets_retention_ms),
            began_ms,
            ended_ms: cluster.now_ms(),
        };
        let clock_doubt = cluster.clock_doubted_until_ms();
        let news = states.update(topic, |state| {
            let known = state.readers.get_or_insert_default();
            let news = match is_guarded {
                true => known.observe(poll),
                false => known.observe_retained(poll, &record.remembered),
            };
            if is_guarded {
                known.inherit(poll);
            }
            if clock_doubt.is_none() && !now.state.groups.may_hide_groups() {
                known.expire(poll.ended_ms);
            }
            state.cached = Some(known.cached(&record.policy).into());
            news
        });
        report_news(cluster, topic, record, news);
        kept.insert(&**topic);
    }
    for topic in &unlisted {
        if deleted.contains(topic) {
            end_topic(cluster, topic, &declared.get(topic), DeletedBy::Others, None);
        } else {
            kept.insert(&**topic);
        }
    }
    states.update_all(|topic, state| {
        if !kept.contains(topic) {
            state.readers = None;
            // A topic that was declared during this poll may be in the middle of a check.
            state.cached.take_if(|_| state.record.is_none());
        }
    });
}

/// What is to be stored of a topic now, if that differs from what is.
pub fn to_remember(cluster: &Cluster, topic: &str, record: &TopicRecord) -> Option<Remembered> {
    let trims = cluster.declared().has_trim(topic, record);
    let doubt = cluster.clock_doubted_until_ms();
    let stored = &record.remembered;
    let is_declared = record.owner().is_some()
        && record.deletion.pending.is_none()
        && cluster.confirmed.is_declared(record);
    let (has_topic, now_ms) = (record.guarded_for().is_some(), cluster.now_ms());
    let (due, polled_id, accepted, reported_lowering) = cluster.states().update(topic, |state| {
        let known = state.readers.as_mut().filter(|known| known.is_restored())?;
        let id = known.topic_id().filter(|_| is_declared).map(str::to_owned);
        let accepted = state.settings.as_ref().and_then(|known| known.defaults.clone());
        Some((
            known.due(stored, &record.policy.readers, (has_topic, trims), now_ms),
            id,
            accepted,
            state
                .settings
                .as_ref()
                .and_then(|known| known.reported_lowering(stored)),
        ))
    })?;
    let defaults = match accepted {
        None => Arc::clone(&stored.defaults),
        // Each write of a KafkaTopic wakes Strimzi and GitOps tools, so one with its own limit gets none.
        Some(accepted) if !has_topic && accepted.overrides().contains_key(RETENTION_MS) => Arc::default(),
        Some(accepted) => shared(&defaults_to_store(&accepted)),
    };
    let due = Remembered {
        defaults,
        // Only an apply shortens the `minAge` of a Topic, because its reconciliation reports that.
        min_age_ms: if has_topic {
            record.last_min_age_ms()
        } else {
            record.policy.readers.min_age_ms
        },
        clock_doubted_until_ms: doubt.filter(|_| trims || record.deletion_due_ms().is_some()),
        declared_topic_id: polled_id.or_else(|| stored.declared_topic_id.clone()),
        reported_lowering,
        new_losses: cluster.metrics.new_losses.of_topic(topic),
        ..due
    };
    (due != *stored).then_some(due)
}

/// What is to be stored now for the record of a topic. What is remembered of a watched one is stored by its resource.
fn to_record(cluster: &Cluster, topic: &str, record: &TopicRecord) -> Option<Remembered> {
    if record.guarded_for().is_some() {
        return to_remember(cluster, topic, record);
    }
    cluster.topics().find(topic)?;
    let (states, now_ms) = (cluster.states(), cluster.now_ms());
    let known = states.part(topic, |state| state.readers.as_deref_mut());
    let mut known = known.filter(|known| known.is_retained())?;
    let due = Remembered {
        new_losses: Vec::new(),
        ..known.due(&record.remembered, &record.policy.readers, (false, false), now_ms)
    };
    (due != record.remembered).then_some(due)
}

/// Stores what is remembered of the topics of present and former Topics. What fails is tried again with the next poll.
pub async fn store(cluster: &Cluster, topics: &PolledTopics) {
    let mut stores = Vec::new();
    for (topic, record) in topics {
        if record.guarded_for().is_none() && cluster.declared().is_watched(topic) {
            copy_gone_groups(cluster, topic, record);
        } else if to_record(cluster, topic, record).is_some() {
            stores.push(async move {
                if let Some(_lock) = cluster.try_lock(topic) {
                    Box::pin(store_topic(cluster, topic)).await;
                }
            });
        }
    }
    side_by_side(stores, MAX_CONCURRENT_STORES).await;
}

/// Stores what is due of a topic whose lock is held.
pub(crate) async fn store_topic(cluster: &Cluster, topic: &str) {
    let mut record = cluster.topics().record(topic);
    if let Some(remembered) = to_record(cluster, topic, &record) {
        record.remembered = remembered;
        if let Err(error) = cluster.topics().store(topic, &record).await {
            tracing::warn!(topic, %error, "cannot store the positions of the readers of a topic");
        }
    }
}

/// Takes the lock of a topic, and stores what is due of it: changes that wait for a broker can keep the lock from
/// every poll.
pub(super) async fn lock_for_change(cluster: &Cluster, topic: &str) -> OwnedMutexGuard<()> {
    let lock = cluster.lock(topic).await;
    Box::pin(store_topic(cluster, topic)).await;
    lock
}

/// Copies the positions on a watched topic into its record while a group is gone, because its resource may be
/// deleted while no Tidemark runs.
pub(crate) fn copy_gone_groups(cluster: &Cluster, topic: &str, record: &TopicRecord) {
    let due = to_remember(cluster, topic, record);
    let (due, topics) = (due.as_ref().unwrap_or(&record.remembered), cluster.topics());
    if !due.vanished_groups().is_empty() {
        topics.keep_positions(topic, &record.policy.readers, due.clone());
    } else if topics
        .find(topic)
        .is_some_and(|record| record.remembered.topic_id.is_some())
    {
        topics.keep_positions(topic, &record.policy.readers, Remembered::default());
    }
}

/// What is known of the markers of a topic of `state`, if it has a memory.
pub(super) fn markers(cluster: &Cluster, state: &ClusterState, topic: &str) -> Option<Arc<TrailingMarkers>> {
    let id = format_id(state.metadata(topic)?.id);
    let markers = |stored: &Remembered| {
        let states = cluster.states();
        states.read(topic, |known| {
            TopicMemory::markers(known.readers.as_deref(), stored, &id)
        })
    };
    markers(&Remembered::default()).or_else(|| markers(&cluster.declared().get(topic).remembered))
}

/// What is known of the markers of these topics.
pub(super) fn all_markers(
    cluster: &Cluster,
    state: &ClusterState,
    topics: &BTreeSet<Arc<str>>,
) -> RememberedMarkers {
    let known = topics
        .iter()
        .filter_map(|topic| Some((Arc::clone(topic), markers(cluster, state, topic)?)));
    RememberedMarkers(known.collect())
}

/// Remembers the readers for which trim keeps old records, at their positions in `state`.
pub fn remember_trim_blockers(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &TopicRecord,
    trim: &ObservedTrim,
    state: &ClusterState,
) {
    let (policy, now_ms) = (&record.policy.readers, cluster.now_ms());
    let blockers = trim.readers.iter().filter(|kept| kept.bytes > 0);
    let blockers = blockers.map(|kept| (kept.kind, kept.name.as_str()));
    cluster.states().update(topic, |known| {
        if let Some(readers) = known.readers_mut(&record.remembered)
            && readers.note_blockers(blockers, policy, now_ms)
        {
            readers.add_blockers(PolledTopic::at(topic, state, policy, now_ms));
            known.publish_readers(record);
        }
    });
}

/// Remembers the readers that block a change, and puts them into `managed`. So they are stored before any status
/// reports the block.
pub async fn remember_blockers(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &mut TopicRecord,
    verdict: &Verdict,
) {
    if verdict.readers.is_empty() || !matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped) {
        return;
    }
    let began_ms = cluster.now_ms();
    let (policy, stored) = (&record.policy.readers, &record.remembered);
    let readers = verdict.readers.iter().map(|one| (one.kind, one.name.as_str()));
    let needs_poll = cluster.states().update(topic, |known| {
        let known = known.readers_mut(stored)?;
        Some(known.note_blockers(readers, policy, began_ms))
    });
    // If this poll fails, the next regular one has their positions.
    let state = match needs_poll {
        Some(true) => cluster.observer.fresh_state_with(topic).await.ok(),
        _ => None,
    };
    let (trims, ended_ms) = (cluster.declared().has_trim(topic, record), cluster.now_ms());
    let has_topic = record.guarded_for().is_some();
    let due = cluster.states().update(topic, |known| {
        let known = known.readers_mut(stored)?;
        if let Some(state) = &state {
            known.add_blockers(PolledTopic {
                began_ms,
                ..PolledTopic::at(topic, state, policy, ended_ms)
            });
        }
        let due = known.due(stored, policy, (has_topic, trims), ended_ms);
        // Only a poll restores what was seen of the logs.
        Some(match known.is_restored() {
            true => due,
            false => Remembered {
                logs: stored.logs.clone(),
                ..due
            },
        })
    });
    if let Some(due) = due {
        record.remembered = due;
    }
}

/// Takes in the survey of a poll that all brokers have confirmed, and the offsets that readers have `passed`.
/// Returns the events that are due, each with its topic.
pub(crate) async fn observe_purges(
    cluster: &Cluster,
    state: &ClusterState,
    survey: &Survey,
    passed: Vec<ReaderLoss>,
) -> Vec<(String, TopicEvent)> {
    let (client, topics) = (cluster.client(), cluster.states());
    let (mut events, mut wanted) = (Vec::new(), BTreeMap::new());
    let purges = |topic: &str| {
        topics.part(topic, |state| {
            Some(&mut **state.readers.as_mut()?.purges.get_or_insert_default())
        })
    };
    for loss in passed {
        log_passed(&loss);
        if let Some(mut known) = purges(&loss.topic) {
            known.add_passed(loss);
        }
    }
    for topic in &survey.topics {
        if let Some(min_age_ms) = topic.min_age_ms
            && let Some(mut known) = purges(&topic.name)
        {
            wanted.extend(known.follow_young(state, topic, min_age_ms, survey.at_ms));
        }
    }
    topics.update_all(|name, topic| {
        let known = topic.readers.iter_mut().flat_map(|known| &mut known.purges);
        let due = known.flat_map(|known| known.take_events(name, false));
        events.extend(due.map(|event| (name.to_owned(), event)));
    });
    for (key, listed) in client.list_offsets(&wanted).await {
        if let Ok(Some(listed)) = listed
            && let Some(timestamp_ms) = listed.timestamp_ms
            && let Some(mut known) = purges(&key.topic)
        {
            known.watch_young(state, &key, listed.offset, timestamp_ms);
        }
    }
    events
}
