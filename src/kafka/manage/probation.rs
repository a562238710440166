//! Follows the topics on probation with each poll, and brings the former limits back for a reader that needs them.
//!
//! After a failure the change is pending again, and the limits in force are those of a clamp that only rises. So
//! whatever ends a clamp, or recognises one, does the same here.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::{EventKind, OnLoss, PendingChange, ReaderNeed, Verdict};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::keys::effects::limits;
use tidemark_core::probation::{Probation, Unread};
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::text;
use tidemark_core::units::MINUTE_MS;
use tidemark_kafka_client::TopicPartition;
use tokio::time::Instant;

use super::changes::Changes;
use super::cluster::Cluster;
use super::decide::{FormerLimits, raise_after_failure};
use super::declarations::PolledTopics;
use super::drift::{self, REPAIR_PATIENCE};
use super::queue::MAX_CONCURRENT_CHANGES;
use super::{describe, side_by_side};
use crate::check::clamp::clamp_floor;
use crate::check::next_batches::next_batches;
use crate::check::unread::NextBatch;
use crate::edits::{edits, restore};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::settings::SettingsByBroker;
use crate::observe::sizes::{PartitionSizes, Replicas};
use crate::observe::snapshot::Snapshot;
use crate::probation::limits::{Limits, with_higher_limits};
use crate::probation::watch::{Outlook, ProbationWatch, Slowest, Suspect};
use crate::probation::{NeedCheck, is_complete, readers_and_logs};
use crate::topic::change::{ClampedLimits, Phase, intent};
use crate::topic::record::TopicRecord;

/// How often the limits of a topic whose probation has failed are compared with its readers.
const RAISE_INTERVAL_MS: i64 = MINUTE_MS;

/// Takes the end of a change into the probation of its topic, before `record` forgets its clamp.
pub(super) async fn note_outcome(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &mut TopicRecord,
    (declared, after): (&Overrides, &Overrides),
    is_in_force: bool,
) -> Result<(), StorageError> {
    if is_in_force && record.change.clamp.is_some() {
        // The last step of a clamp may be a raise, which has no check.
        let state = cluster.observer.state_with(topic).await?;
        record.begin_probation(
            topic,
            &intent(after.clone(), after.clone()),
            &state,
            cluster.now_ms(),
        );
    }
    if is_in_force && record.readers_for_check().on_loss == OnLoss::Allow {
        record.remembered.probation = None;
    }
    record.edit_probation(|probation| {
        probation.declare(&limits(declared), !is_in_force);
        if is_in_force && let Ok(settings) = cluster.observer.settings().for_topic(topic) {
            probation.retain(|former| with_higher_limits(settings, after, [former]) != *after);
        }
    });
    Ok(())
}

/// A topic on probation at one poll.
struct Followed<'a> {
    topic: &'a Arc<str>,
    record: &'a TopicRecord,
    settings: &'a SettingsByBroker,
    /// Its probation after the positions of the poll.
    probation: Probation<Overrides>,
    /// With the declared limits after a failure, and otherwise those in force.
    outlook: Outlook,
    slowest: Vec<Slowest>,
}

/// The probations of a cluster at one poll.
#[derive(Clone, Copy)]
pub(super) struct Probations<'a> {
    pub changes: Changes<'a>,
    pub now: &'a Snapshot,
}

impl<'a> Probations<'a> {
    fn cluster(&self) -> &'a Cluster {
        self.changes.cluster
    }

    /// Returns whether settings may have been altered.
    pub async fn poll(&self, topics: &'a PolledTopics) -> bool {
        Box::pin(self.inherit(topics)).await;
        let (mut followed, mut ended) = (Vec::new(), Vec::new());
        for (topic, record) in topics
            .iter()
            .filter(|(_, record)| record.remembered.probation.is_some())
        {
            if !record.can_be_on_probation() || self.cluster().is_paused(topic) {
                ended.push(self.end(topic));
            } else {
                followed.extend(self.follow(topic, record));
            }
        }
        side_by_side(ended, MAX_CONCURRENT_CHANGES).await;
        if followed.is_empty() {
            return false;
        }
        let sizes = Box::pin(self.read_logs(&followed)).await;
        let (mut reviews, mut may_alter) = (Vec::new(), false);
        for mut one in followed {
            let suspects = self.suspects(&mut one, &sizes);
            let is_changed = one.record.remembered.probation.as_deref() != Some(&one.probation);
            let is_raise_due = one.record.follows_failure()
                && self.watch(one.topic, |watch| watch.next_raise_ms <= one.outlook.now_ms) == Some(true);
            may_alter |= is_raise_due || !suspects.is_empty();
            if is_changed || is_raise_due || !suspects.is_empty() {
                reviews.push(self.review(one, suspects, is_raise_due));
            }
        }
        side_by_side(reviews, MAX_CONCURRENT_CHANGES).await;
        may_alter
    }

    /// Takes over the probations that predecessors have published. The next poll follows them.
    async fn inherit(&self, topics: &PolledTopics) {
        let (cluster, now_ms) = (self.cluster(), self.cluster().now_ms());
        let mut stores = Vec::new();
        for (topic, published) in &self.now.state.published.topics {
            let record = topics.get(topic);
            let record = record.filter(|_| cluster.mode.manages() && !cluster.is_paused(topic));
            let mut replaced = published.publications.iter().filter(|one| one.is_replaced);
            let has_one =
                |entry| record.is_some_and(|record| record.inherited_probation(entry, now_ms).is_some());
            let Some(one) = replaced.find(|one| has_one(&one.entry)) else {
                continue;
            };
            stores.push(async move {
                let Some(_lock) = cluster.try_lock(topic) else {
                    return;
                };
                let mut record = cluster.topics().record(topic);
                let Some(probation) = record.inherited_probation(&one.entry, now_ms) else {
                    return;
                };
                record.remembered.probation = Some(Box::new(probation));
                match cluster.topics().store(topic, &record).await {
                    Ok(()) => cluster.wake(topic, &record),
                    Err(error) => tracing::warn!(%topic, %error, "cannot store an inherited probation"),
                }
            });
        }
        side_by_side(stores, MAX_CONCURRENT_CHANGES).await;
    }

    /// Uses the memory of a topic; `None` if the poll lacks that topic.
    fn watch<T>(&self, topic: &str, work: impl FnOnce(&mut ProbationWatch) -> T) -> Option<T> {
        let id = self.now.state.metadata(topic)?.id;
        let states = self.cluster().states();
        Some(states.update(topic, |state| {
            work(state.follow_id(id).probation.get_or_insert_default())
        }))
    }

    /// Ends the probation of a Topic that is paused or gone.
    async fn end(&self, topic: &Arc<str>) {
        let cluster = self.cluster();
        let Some(_lock) = cluster.try_lock(topic) else {
            return;
        };
        let mut record = cluster.topics().record(topic);
        let Some(probation) = record.remembered.probation.take() else {
            return;
        };
        if let Err(error) = cluster.topics().store(topic, &record).await {
            tracing::warn!(%topic, %error, "cannot store the end of a probation");
            return;
        }
        cluster
            .states()
            .update(topic, |state| state.observed.probation = None);
        if let Some(until_ms) = probation
            .until_ms()
            .filter(|until_ms| cluster.now_ms() <= *until_ms)
        {
            let cause = if record.owner().is_some() {
                "paused"
            } else {
                "deleted"
            };
            let message = format!(
                "{topic}: its Topic is {cause}, which ends the probation that would have lasted until {}; the former \
                 limits no longer return for a reader that needs them",
                text::time(until_ms)
            );
            cluster.emit(EventKind::ProbationEnded, topic, &record, message);
        }
    }

    /// `None` for a topic whose limits this poll must leave alone.
    fn follow(&self, topic: &'a Arc<str>, record: &'a TopicRecord) -> Option<Followed<'a>> {
        let (state, now_ms) = (&self.now.state, self.cluster().now_ms());
        if !self.cluster().mode.manages() {
            return None;
        }
        let settings = self.now.settings.for_topic(topic).ok()?;
        let mut probation = record.remembered.probation.as_deref()?.clone();
        let mut limits = match probation.blocking() {
            Some(failure) => Limits::under(settings, &failure.declared),
            None => Limits::under(settings, &settings.overrides()),
        };
        // A clamp keeps `retention.ms` ahead of its readers by itself, but not a size limit that it has applied.
        limits
            .retention_ms
            .take_if(|_| matches!(record.change.phase, Phase::Clamped(_)));
        let (counted, logs) = readers_and_logs(state, topic, &record.policy.readers);
        let (unread, margin_ms) = self.watch(topic, |watch| {
            let unread = probation.follow(&mut watch.marks, (&counted, &logs), is_complete(state));
            (unread, watch.margin_ms(limits, now_ms))
        })?;
        if is_complete(state) {
            probation.forget_absent(&counted);
        }
        let mut slowest: BTreeMap<i32, Unread> = BTreeMap::new();
        for one in unread.into_iter().filter(|one| !one.offsets.is_empty()) {
            if slowest
                .get(&one.partition)
                .is_none_or(|known| one.offsets.start < known.offsets.start)
            {
                slowest.insert(one.partition, one);
            }
        }
        let slowest = slowest.into_values().filter_map(|unread| {
            let log_start = state.offsets(topic, unread.partition)?.start;
            Some(Slowest { unread, log_start })
        });
        Some(Followed {
            topic,
            record,
            settings,
            probation,
            outlook: Outlook {
                limits,
                margin_ms,
                now_ms,
            },
            slowest: slowest.collect(),
        })
    }

    /// Fetches the batches that are wanted, and returns the sizes of the logs that have a size limit and a reader
    /// behind. Each takes one request for each broker.
    async fn read_logs(&self, followed: &[Followed<'_>]) -> PartitionSizes {
        let (mut wanted, mut sized) = (Vec::new(), Vec::new());
        for one in followed.iter().filter(|one| !one.slowest.is_empty()) {
            self.watch(one.topic, |watch| {
                let missing = one
                    .slowest
                    .iter()
                    .filter(|slowest| watch.wants_batch(slowest, one.outlook));
                wanted.extend(missing.map(|Slowest { unread, .. }| {
                    (TopicPartition::new(one.topic, unread.partition), unread)
                }));
            });
            let metadata = one
                .outlook
                .limits
                .retention_bytes
                .and_then(|_| self.now.state.metadata(one.topic));
            sized.extend(metadata.map(|metadata| (one.topic, metadata)));
        }
        let client = self.cluster().client();
        let limit = FetchLimit::brief(client);
        let positions = wanted
            .iter()
            .map(|(key, unread)| (key.clone(), unread.offsets.clone()));
        let (mut batches, sizes) = futures::join!(
            next_batches(&limit, positions.collect()),
            PartitionSizes::read(client, &sized, Replicas::Leaders)
        );
        let now_ms = self.cluster().now_ms();
        for (key, unread) in wanted {
            let batch = batches
                .remove(&key)
                .and_then(Result::ok)
                .unwrap_or(NextBatch::Unknown);
            self.watch(&key.topic, |watch| watch.note_batch(unread, batch, now_ms));
        }
        sizes
    }

    /// The partitions that need the guard's check. After a failure there are none, and their figures go into it.
    fn suspects(&self, one: &mut Followed<'_>, sizes: &PartitionSizes) -> Vec<Suspect> {
        let (outlook, failure) = (one.outlook, one.probation.blocking());
        let suspects = self.watch(one.topic, |watch| {
            let mut suspects = Vec::from_iter(one.slowest.iter().filter_map(|slowest| {
                let log_bytes = sizes.largest(&TopicPartition::new(one.topic, slowest.unread.partition));
                watch.suspect(slowest, log_bytes, outlook)
            }));
            suspects.retain(|suspect| match failure {
                Some(_) => suspect.is_due,
                None => watch.is_check_due(suspect, outlook),
            });
            suspects
        });
        let mut suspects = Vec::from_iter(suspects.into_iter().flatten());
        if let Some(declared) = failure.map(|failure| failure.declared.clone())
            && let Some(worst) = suspects
                .drain(..)
                .max_by_key(|suspect| (suspect.ms, suspect.bytes))
        {
            let need = one.probation.need_of(&worst.unread, worst.ms, worst.bytes);
            one.probation.fail(need, &declared, outlook.now_ms);
        }
        if self.cluster().clock_doubted_until_ms().is_none() {
            one.probation.expire(outlook.now_ms);
        }
        suspects.retain(|_| !one.probation.is_empty());
        suspects
    }

    async fn review(&self, one: Followed<'_>, suspects: Vec<Suspect>, is_raise_due: bool) {
        let (cluster, topic) = (self.cluster(), one.topic);
        let need = Box::pin(self.need(&one, &suspects)).await;
        // A change that is under way checks the readers itself, and the next poll does again.
        let Some(lock) = cluster.try_lock(topic) else {
            return;
        };
        let mut record = cluster.topics().record(topic);
        if record.remembered.probation != one.record.remembered.probation
            || record.change.intent.is_some()
            || !record.can_be_on_probation()
        {
            return;
        }
        record.edit_probation(|probation| *probation = one.probation.clone());
        let has_failed = need.is_some();
        let done = match need {
            Some(need) => Box::pin(self.fail(&one, &mut record, need)).await,
            None => Box::pin(self.update(&one, &mut record, is_raise_due)).await,
        };
        drop(lock);
        if let Err(error) = done {
            tracing::warn!(%topic, %error, "cannot keep the unread records of a topic on probation");
        } else if has_failed && self.changes.queue.is_served() {
            self.changes
                .queue
                .push(topic, Some(Arc::clone(&self.now.state)), true);
        }
    }

    async fn need(&self, one: &Followed<'_>, suspects: &[Suspect]) -> Option<ReaderNeed> {
        suspects.first()?;
        let present = one.settings.overrides();
        let former = one.probation.lowerings.iter().map(|lowering| &lowering.former);
        let undo = edits(&present, &with_higher_limits(one.settings, &present, former));
        undo.first()?;
        let check = NeedCheck {
            state: &self.now.state,
            topic: one.topic,
            probation: &one.probation,
            policy: &one.record.policy.readers,
            undo: &undo,
            margin_ms: one.outlook.margin_ms,
            now_ms: self.cluster().now_ms(),
        };
        check.run(self.cluster().client(), suspects).await
    }

    /// Raises the limits of a failed probation if that is due, and stores what has changed of it.
    async fn update(
        &self,
        one: &Followed<'_>,
        record: &mut TopicRecord,
        is_raise_due: bool,
    ) -> Result<(), StorageError> {
        let (cluster, topic) = (self.cluster(), one.topic);
        if is_raise_due && let Some(clamp) = record.change.clamp.clone() {
            drift::check_overrides(cluster, topic, record).await?;
            if self.raise(one, record, &clamp.before, true).await?.is_some() {
                cluster.wake(topic, record);
            }
        }
        if record.remembered.probation != one.record.remembered.probation {
            cluster.topics().store(topic, record).await?;
            cluster.states().update(topic, |state| {
                state.last_poll = None;
                state
                    .observed
                    .probation
                    .take_if(|_| record.remembered.probation.is_none());
            });
            cluster.wake(topic, record);
        }
        Ok(())
    }

    /// Makes the declared settings pending again, and raises the limits.
    async fn fail(
        &self,
        one: &Followed<'_>,
        record: &mut TopicRecord,
        need: ReaderNeed,
    ) -> Result<(), StorageError> {
        let (cluster, topic, now_ms) = (self.cluster(), one.topic, self.cluster().now_ms());
        // An alteration would make what others have changed the expected settings.
        let present = drift::check_overrides(cluster, topic, record).await?;
        let former = one.probation.lowerings.iter().map(|lowering| &lowering.former);
        let clamped_from = record.clamped_from().map(limits);
        let former = with_higher_limits(one.settings, &present, former.chain(&clamped_from));
        if former == present {
            return Ok(());
        }
        let reader = need.kind.named(&need.name);
        let pending = PendingChange {
            verdict: Verdict::queued(format!("{topic}: {reader} needs the former limits")),
            ..record.change.pending().cloned().unwrap_or_else(|| PendingChange {
                request_id: String::new(),
                since_ms: now_ms,
                deletion: false,
                config: record.declared_among(&present),
                partition_config: Vec::new(),
                verdict: Verdict::queued(String::new()),
            })
        };
        record.edit_probation(|probation| probation.fail(need, &limits(&pending.config), now_ms));
        for edit in edits(&present, &former) {
            restore(Arc::make_mut(&mut record.remembered.applied), &former, &edit.name);
            record.owned_keys.insert(edit.name);
        }
        record.change.phase = pending.into();
        record.change.clamp = Some(ClampedLimits {
            at_ms: now_ms,
            before: limits(&former),
        });
        let stored = tokio::time::timeout(REPAIR_PATIENCE, cluster.topics().store(topic, record)).await;
        // Nothing would follow the reader without the record, so the former limits then return in full.
        let is_stored = matches!(stored, Ok(Ok(())));
        self.watch(topic, |watch| (watch.next_raise_ms, watch.safe_until_ms) = (0, 0));
        if let Some(change) = self.raise(one, record, &former, is_stored).await? {
            let message = format!(
                "{topic}: {change} applied: {reader} needs records that the last lowering would delete"
            );
            cluster.emit(EventKind::TopicChanged, topic, record, message);
        }
        Ok(())
    }

    /// Raises the limits to the `former` ones; if it `follows` the readers, `retention.ms` only as far as they need.
    /// Returns the change in words, if there was one.
    async fn raise(
        &self,
        one: &Followed<'_>,
        record: &mut TopicRecord,
        former: &Overrides,
        follows: bool,
    ) -> Result<Option<String>, StorageError> {
        let (cluster, topic, now_ms) = (self.cluster(), one.topic, self.cluster().now_ms());
        let read_at = Instant::now();
        let present = cluster.newest_overrides(topic).await?;
        let mut after = with_higher_limits(one.settings, &present, [former]);
        // Where a size limit takes the next record of a reader, the age of that record says nothing about what it needs.
        let failure = record
            .remembered
            .probation
            .as_ref()
            .and_then(|one| one.blocking());
        let follows = follows && failure.is_none_or(|failure| failure.need.bytes.is_none());
        if follows && after.get(RETENTION_MS) != present.get(RETENTION_MS) {
            let former = FormerLimits::new(&after, None);
            let present_ms = Limits::under(one.settings, &present)
                .retention_ms
                .unwrap_or(i64::MAX);
            let policy = &record.policy.readers;
            let floor = clamp_floor(
                cluster.client(),
                &self.now.state,
                topic,
                policy,
                former.reserve_ms(),
                now_ms,
            );
            let floor = Box::pin(floor)
                .await
                .ok()
                .filter(|_| is_complete(&self.now.state));
            let needed_ms = self.watch(topic, |watch| match floor {
                Some(floor) => {
                    watch.safe_until_ms = now_ms.saturating_add(floor.holds_ms);
                    raise_after_failure(
                        &former,
                        present_ms,
                        floor.least_ms.saturating_add(2 * RAISE_INTERVAL_MS),
                    )
                }
                None => {
                    (now_ms.saturating_add(2 * RAISE_INTERVAL_MS) < watch.safe_until_ms).then_some(present_ms)
                }
            });
            if let Some(ms) = needed_ms.flatten() {
                after.insert(RETENTION_MS.to_owned(), ms.to_string());
            }
        }
        let change = intent(present, after);
        let mut words = None;
        if let Some((permit, raised)) = cluster.changing(topic).permit_raises(&change, read_at).await? {
            self.changes.send_raise(record, &raised, permit).await?;
            words = Some(describe(&raised.before, &raised.after));
        }
        self.watch(topic, |watch| {
            watch.next_raise_ms = now_ms.saturating_add(RAISE_INTERVAL_MS)
        });
        Ok(words)
    }
}
