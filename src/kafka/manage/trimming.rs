//! The part of a poll that trims: a round, its permits, and what came of it.
use std::time::Duration;

use futures::future::join_all;
use tidemark_core::contract::EventKind;
use tidemark_core::decision::{Doubt, decide};
use tidemark_core::telemetry::clock::millis;
use tokio::time::Instant;

use super::declarations::PolledTopics;
use super::lifetimes::{PollStart, TrimController};
use crate::ClusterState;
use crate::event_facts::{EventFacts, TopicEvent};
use crate::observe::snapshot::Snapshot;
use crate::write::permit::{Permit, TrimEvidence, WriteConditions};
use crate::write::{Authority, Trimmed};

/// How long a round waits for a change of a topic to end. Otherwise the topic has its round with the next poll.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

impl TrimController<'_> {
    pub async fn trim(&self, topics: &PolledTopics, now: &Snapshot, start: &PollStart) {
        let declared = self.trimmed_topics(topics);
        let round = self.observe(topics, &declared, now).await;
        let deletions = round.deletions();
        let mut locks = Vec::new();
        for (topic, _) in &deletions {
            locks.push(tokio::time::timeout(LOCK_TIMEOUT, self.cluster.lock(topic)));
        }
        let locks = join_all(locks).await;
        let mut permits = Vec::new();
        for ((topic, below), lock) in deletions.into_iter().zip(&locks) {
            // The poll lacks the remembered readers of a topic that was declared after it began.
            let Some(declared) = declared.get(&topic).filter(|_| now.state.is_recalled(&topic)) else {
                continue;
            };
            let record = self.cluster.topics().record(&topic);
            let polled_applied_ms = start.records.get(&*topic).and_then(|then| then.last_applied_ms);
            let writer = self.cluster.writer.as_ref();
            let is_altered = writer.is_some_and(|writer| writer.sent.lock().has_altered(&topic, start.at));
            let evidence = TrimEvidence {
                spec: declared.spec(),
                state: &now.state,
                polled_at: start.at,
                excludes_changes: lock.is_ok(),
                has_polled_settings: record.change.intent.is_none()
                    && record.last_applied_ms == polled_applied_ms
                    && !is_altered,
            };
            let mut facts = declared.facts(&now.state, &topic, &below);
            facts
                .doubts
                .extend((!self.trusts_clock(&now.state)).then_some(Doubt::Clock));
            match Permit::trim(&decide(facts), &evidence) {
                Ok(permit) => permits.push(permit),
                Err(why) => tracing::debug!(%topic, why = why.message, "a round of trim is put off"),
            }
        }
        let trimmed = match self.cluster.sender() {
            Ok(mut sender) => {
                sender.authority = self;
                Box::pin(sender.trim(&permits)).await
            }
            Err(_) => Trimmed::new(),
        };
        drop(locks);
        let rounds = self
            .memory
            .trimmer
            .conclude(round, trimmed, self.cluster.now_ms());
        let mut sums = self.memory.sums.lock();
        let mut due = Vec::new();
        for (topic, round) in rounds {
            due.extend(sums.add(&topic, round).map(|former| (topic.to_string(), former)));
        }
        let now_ms = millis(self.cluster.clock().monotonic());
        for (topic, summary) in due.into_iter().chain(sums.take_due(now_ms)) {
            let record = self.cluster.topics().record(&topic);
            self.cluster
                .emit(EventKind::Trimmed, &topic, &record, format!("{topic}: {summary}"));
        }
    }

    /// Reports what a `DeleteRecords` that was held up may have deleted of a topic that it was not meant for.
    pub(crate) fn report_late_trims(&self, state: &ClusterState) {
        let Some(writer) = &self.cluster.writer else {
            return;
        };
        let late = writer.sent.lock().take_late_trims(state, Instant::now());
        for (key, offset) in late {
            let (topic, partition, last) = (&key.topic, key.partition, offset - 1);
            let message = format!(
                "{topic}: partition {partition}: up to {offset} records (offsets 0-{last}) may have been deleted \
                 unread: the topic was created again while a DeleteRecords of trim for the former one was under way"
            );
            let event = TopicEvent {
                kind: EventKind::RecordsLost,
                message,
                facts: EventFacts::Records([(partition, 0..offset)].into()),
            };
            self.cluster
                .report(topic, &self.cluster.declared().get(topic), event);
        }
    }
}

impl Authority for TrimController<'_> {
    /// Whether a pause or a competing writer stops trim is among its obstacles: a KafkaTopic can declare it too.
    fn write_conditions(&self, topic: &str) -> WriteConditions {
        let declared = self.declared_trim(topic, &self.cluster.declared().get(topic));
        let unobstructed = declared.filter(|declared| declared.obstacle.is_none());
        WriteConditions {
            observes: self.cluster.mode.why_unchanged(),
            trim: unobstructed.map(|trim| trim.spec()),
            ..WriteConditions::default()
        }
    }
}
