//! What a plan says of `trim` and `maxAge`: the first trim, and the worst case. Nothing is changed.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::{
    DesiredTopic, EffectiveValue, NotApplied, ObservedTrim, Outcome, ValueSource, Verdict,
};
use tidemark_core::decision::{WITHOUT_COMMITS, decide};
use tidemark_core::reason::Reason;
use tidemark_core::trim::trim_state;
use tidemark_kafka_client::{ChangeRequest, ClusterClient, ClusterError, TopicPartition};
use tidemark_protocol::admin::ConfigEdit;

use super::{Applier, KnownSpec, TopicPlanner};
use crate::ages::{DeclaredMaxAge, TopicAgeSettings};
use crate::memory::{PolledTopic, TopicMemory};
use crate::observe::declared::locate;
use crate::survey::freed::freed_by_trim;
use crate::trim::examine::{TrimCandidate, examine};
use crate::trim::memory::TrimMemory;
use crate::trim::topic::{TrimReaders, TrimmedTopic};

impl<C: ClusterClient> TopicPlanner<'_, C> {
    /// Adds `trim` and `maxAge` to the `verdict` on `edits` of a topic, which need not exist; a blocked change is planned on the
    /// settings in force. A `trim` that the settings of a broker forbid is refused. Without `trim` and `maxAge`
    /// nothing is sent.
    ///
    /// # Errors
    /// When no broker returns the settings of a topic that exists.
    pub(crate) async fn add_trim_and_max_age(
        &self,
        verdict: &mut Verdict,
        (topic, edits): (&Arc<str>, &[ConfigEdit]),
        (desired, spec): (&DesiredTopic, KnownSpec<'_>),
    ) -> Result<(), ClusterError> {
        let record = spec.record;
        if desired.trim.is_none() && desired.max_age_ms.is_none() {
            return Ok(());
        }
        let exists = self.state.metadata(topic).is_some();
        let is_blocked = matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped);
        let edits = if exists && is_blocked { &[] } else { edits };
        let settings = match TopicAgeSettings::read(self.client, self.state, topic, edits).await {
            Err(error) if exists => return Err(error),
            settings => settings,
        };
        verdict.max_age = desired.max_age_ms.map(|max_age_ms| {
            let declared = DeclaredMaxAge {
                topic,
                max_age_ms,
                trim_older_than_ms: desired.trim.map(|trim| trim.older_than_ms),
                blocked: is_blocked.then_some((&desired.config, &*verdict)),
            };
            Box::new(declared.condition(settings.as_ref(), &[], None, self.now_ms))
        });
        let Some(policy) = desired.trim else { return Ok(()) };
        let known = settings.as_ref().ok();
        let retention_ms = known.and_then(TopicAgeSettings::retention_ms);
        for (key, value) in known
            .filter(|_| !exists)
            .into_iter()
            .flat_map(|known| known.sizes.clone())
        {
            let source = if desired.config.contains_key(&key) {
                ValueSource::Topic
            } else {
                ValueSource::EngineDefault
            };
            verdict
                .in_force
                .config
                .insert(key, EffectiveValue { value, source });
        }
        let mut memory = TopicMemory::default();
        memory.observe(PolledTopic {
            stored: Some(&record.remembered),
            ..PolledTopic::at(topic, self.state, &desired.readers, self.now_ms)
        });
        let mut trimmed = TrimmedTopic::new(policy, desired.readers.clone());
        if spec.applier == Applier::Command {
            let margin_ms = desired
                .readers
                .headroom_ms
                .or(known.map(|known| known.headroom_ms));
            trimmed.arrived = memory.arrived(
                &desired.readers,
                self.now_ms.saturating_add(margin_ms.unwrap_or(0)),
            );
        }
        if let Some(error) = self.lacking(ChangeRequest::DeleteRecords).await {
            trimmed.terms.obstacle = Some(NotApplied::new(Reason::Unsupported, error.to_string()));
        }
        let trim = match trimmed.refused_by(settings.as_ref()) {
            Some(refusal) if refusal.reason == Reason::Invalid && !is_blocked => {
                verdict.refuse(Reason::Invalid, format!("{topic}: {}", refusal.message));
                return Ok(());
            }
            Some(refusal) => trim_state(policy, Some(&refusal), &[]),
            None => Box::pin(self.first_trim(topic, &trimmed, settings.ok())).await,
        };
        let mut freed_bytes = None;
        if exists && record.policy.trim != desired.trim {
            let below = trim.partitions.iter().map(|one| (one.partition, one.start_after));
            let mut facts = trimmed.facts(self.state, topic, &below.collect());
            facts.logs.retention_ms = retention_ms;
            freed_bytes = Box::pin(freed_by_trim(
                self.client,
                self.state,
                topic,
                self.now_ms,
                &trim,
                &mut facts,
            ))
            .await;
            // The plan's own trim says what is in doubt.
            facts.unknown.clear();
            decide(facts).add_warnings_to(verdict);
            for unchecked in self.state.groups.unchecked().chain([WITHOUT_COMMITS]) {
                verdict.add_not_checked(unchecked);
            }
        }
        verdict.trim = Some(Box::new(ObservedTrim {
            retention_ms,
            freed_bytes,
            ..trim
        }));
        Ok(())
    }

    async fn first_trim(
        &self,
        topic: &Arc<str>,
        trimmed: &TrimmedTopic,
        settings: Option<TopicAgeSettings>,
    ) -> ObservedTrim {
        let (Some(_), Some(settings)) = (self.state.metadata(topic), settings) else {
            return trim_state(trimmed.policy, None, &[]);
        };
        // The poll has the readers that were declared before this change, if any.
        let wanted = [(Arc::clone(topic), trimmed.readers.declared.clone())].into();
        let arrivals = &self.state.groups.arrivals;
        let located = locate(self.client, self.state, arrivals, &wanted, self.now_ms).await;
        let readers = TrimReaders::with_located(self.state, topic, trimmed, located.get(topic));
        let limits = trimmed.limits(&settings, self.now_ms);
        let (mut candidates, mut failure) = (BTreeMap::new(), None);
        for (partition, log) in readers.logs() {
            match log {
                Ok(log) if log.log_start < log.high_watermark => {
                    let candidate = TrimCandidate {
                        log,
                        read_to: readers.least(partition, log.high_watermark),
                        seen_to: 0,
                        limits,
                    };
                    candidates.insert(TopicPartition::new(topic, partition), candidate);
                }
                Ok(_) => {}
                Err(error) => failure = Some((partition, error)),
            }
        }
        let mut memory = TrimMemory::new(trimmed);
        memory.settings = Some(Ok(settings));
        for (key, examined) in examine(self.client, self.state, &candidates).await {
            match examined {
                Ok(examined) => memory.partitions.entry(key.partition).or_default().examined = Some(examined),
                Err(error) => failure = Some((key.partition, error)),
            }
        }
        memory.failure = failure;
        // One failure is reported here: no second round follows.
        memory.failed_rounds = u32::MAX;
        let obstacle = readers.obstacle(None);
        let is_ruled_out = obstacle
            .as_ref()
            .is_some_and(|obstacle| obstacle.reason == Reason::Unsupported);
        let mut report = memory.report(&readers, obstacle);
        for one in report.partitions.iter_mut().filter(|_| is_ruled_out) {
            (one.start_after, one.bytes) = (one.log_start, 0);
        }
        report
    }
}
