//! Reports the holds on KafkaTopics, and ends each one when its check passes.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use parking_lot::Mutex;
use tidemark_core::contract::Verdict;
use tidemark_core::telemetry::clock::Clock;
use tidemark_resource::strimzi::hold::{self, HELD, VERDICT};
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;
use tidemark_resource::strimzi::spec::StrimziEffect;

use super::writer::{KafkaTopicWriter, concurrently};
use crate::events::TopicEvent;
use crate::strimzi::listed::{ListedKafkaTopics, is_held};
use crate::strimzi::live_topics::{ClusterAccess, LiveTopics};
use crate::strimzi::{check, review};

/// How often the figures in the text of a hold are renewed, ms. Each write wakes Strimzi and GitOps tools.
const VERDICT_INTERVAL_MS: i64 = 60_000;

const RELEASED_UNCHECKED: &str = "the hold ends because spec.strimzi.effect of its KafkaCluster is Warn; Strimzi applies \
                                  the change, which may delete unread records";

pub(crate) struct HoldReleaser {
    writer: Arc<KafkaTopicWriter>,
    clock: Arc<dyn Clock>,
    /// By uid, what was last reported of a hold. The checks of one poll run side by side, and each updates its entry.
    reported: Mutex<HashMap<String, ReportedHold>>,
}

struct ReportedHold {
    generation: Option<i64>,
    reason: Option<String>,
    written_ms: i64,
    /// The verdict of the last check that blocked the change.
    verdict: Option<Verdict>,
}

impl HoldReleaser {
    pub(super) fn new(writer: Arc<KafkaTopicWriter>, clock: Arc<dyn Clock>) -> Self {
        Self {
            writer,
            clock,
            reported: Mutex::default(),
        }
    }

    /// Reports new holds, holds duplicates, and ends the holds that no reader would pay for.
    pub(crate) async fn release(
        &self,
        listed: &ListedKafkaTopics,
        effect: StrimziEffect,
        access: &ClusterAccess,
    ) {
        self.writer.events.forget_old();
        let uids: HashSet<_> = listed.held.iter().filter_map(|hold| hold.object.uid()).collect();
        self.reported.lock().retain(|uid, _| uids.contains(uid));
        if effect == StrimziEffect::Warn {
            for object in listed.managed.iter().filter(|object| is_held(object)) {
                self.end(
                    object,
                    &TopicEvent::warning("Released", "Apply", RELEASED_UNCHECKED),
                )
                .await;
            }
            return;
        }
        let mut waiting = Vec::new();
        for hold in &listed.held {
            if is_held(&hold.object) {
                self.report_hold(&hold.object).await;
            }
            match &hold.conflict {
                Some(verdict) => self.renew(&hold.object, verdict).await,
                None => waiting.push(hold),
            }
        }
        if waiting.is_empty() {
            return;
        }
        // The status of the KafkaCluster says why it cannot be asked.
        let Ok(live) = LiveTopics::observe(access, waiting.iter().map(|hold| &hold.read), &*self.clock).await
        else {
            return;
        };
        let checks: Vec<_> = waiting
            .iter()
            .map(|hold| self.check(&live, &hold.object, &hold.read))
            .collect();
        concurrently(checks).count().await;
    }

    async fn check(&self, live: &LiveTopics<'_>, object: &DynamicObject, read: &StrimziTopic) {
        let checked = live.change(read).await;
        let uid = object.uid().unwrap_or_default();
        let verdict = checked.unwrap_or_else(|why| check::unchecked(&why));
        if review::is_blocked(&verdict) {
            live.remember_blockers(read, &verdict).await;
            self.renew(object, &verdict).await;
            if let Some(reported) = self.reported.lock().get_mut(&uid)
                && !verdict.readers_at_risk.is_empty()
            {
                reported.verdict = Some(verdict);
            }
            return;
        }
        let blocked = self
            .reported
            .lock()
            .get(&uid)
            .and_then(|reported| reported.verdict.clone());
        let event = match blocked.and_then(|blocked| live.released_by_absence(read, &blocked)) {
            Some(note) => TopicEvent::warning("Released", "Apply", &note),
            None => TopicEvent::normal(
                "Resumed",
                "Apply",
                "no reader is at risk any more; Strimzi applies the change",
            ),
        };
        self.end(object, &event).await;
    }

    /// The webhook checks this write too, and holds the KafkaTopic again if a reader has moved back.
    async fn end(&self, object: &DynamicObject, event: &TopicEvent) {
        let written = self
            .writer
            .write_hold(object, &hold::released(object.annotations()))
            .await;
        if written.is_some_and(|written| !is_held(&written)) {
            self.writer.publish(object, event).await;
        }
    }

    /// Writes another reason at once, and other figures now and then.
    async fn renew(&self, object: &DynamicObject, verdict: &Verdict) {
        let (before, after) = (object.annotations(), hold::held(object.annotations(), verdict));
        let (uid, now_ms) = (object.uid().unwrap_or_default(), self.clock.wall_ms());
        let written_ms = self
            .reported
            .lock()
            .get(&uid)
            .map_or(0, |reported| reported.written_ms);
        let is_due = before.get(HELD) != after.get(HELD) || now_ms - written_ms >= VERDICT_INTERVAL_MS;
        if is_due
            && *before != after
            && self.writer.write_hold(object, &after).await.is_some()
            && let Some(reported) = self.reported.lock().get_mut(&uid)
        {
            reported.written_ms = now_ms;
        }
    }

    /// Emits `Held` once for each edit and reason.
    async fn report_hold(&self, object: &DynamicObject) {
        let annotations = object.annotations();
        let hold = ReportedHold {
            generation: object.metadata.generation,
            reason: annotations.get(HELD).cloned(),
            written_ms: self.clock.wall_ms(),
            verdict: None,
        };
        {
            let (mut reported, uid) = (self.reported.lock(), object.uid().unwrap_or_default());
            let is_same =
                |known: &ReportedHold| known.generation == hold.generation && known.reason == hold.reason;
            if reported.get(&uid).is_some_and(is_same) {
                return;
            }
            reported.insert(uid, hold);
        }
        let note = annotations.get(VERDICT).map_or("", String::as_str);
        self.writer
            .publish(object, &TopicEvent::warning("Held", "Apply", note))
            .await;
    }
}
