//! `trim` and `maxAge` of a desired state. They change no setting, so the guard never blocks an edit of them.
use std::time::Duration;

use tidemark_core::contract::{
    DesiredTopic, ObservedMaxAge, Outcome, PlanQuery, ReadersPolicy, TopicPolicy, TrimPolicy, Verdict,
};
use tidemark_core::decision::{TrimFacts, decide};
use tidemark_core::max_age::{BlockedSettings, MIN_MAX_AGE_MS, MaxAgeCheck};
use tidemark_core::names::format_id;
use tidemark_core::retention::{PositionState, Reader, counted_readers};
use tidemark_core::trim;
use tidemark_core::units::show_duration_ms;

use crate::guard::Guard;
use crate::guard::declare::target;
use crate::guard::layers::{unguarded_part, with_raises};
use crate::readers::trim::{TrimSurvey, doubt_about};
use crate::refusal::Refusal;
use crate::topics::ages::age_settings;
use crate::topics::promises;
use crate::topics::record::{Layers, TopicRecord};

/// Checks both against the declared settings, which `layers` resolves with the engine's defaults.
///
/// # Errors
/// The field and the bound that it breaks.
pub(crate) fn check(desired: &DesiredTopic, layers: &Layers) -> Result<(), Refusal> {
    if let Some(ms) = desired.max_age_ms.filter(|ms| *ms < MIN_MAX_AGE_MS) {
        return Err(Refusal::config(
            "maxAgeMs",
            format!("is {ms}; allowed is at least {MIN_MAX_AGE_MS}"),
        ));
    }
    let Some(policy) = desired.trim else {
        return Ok(());
    };
    // No partition has the number -1, so it has the settings of the topic.
    for partition in std::iter::once(-1).chain(layers.partition_config.keys().copied()) {
        let settings = layers.settings(partition).ok();
        let retention_ms = settings.as_ref().map(|settings| settings.retention_ms);
        let cleanup_policy = settings.as_ref().map(|settings| settings.cleanup_policy);
        trim::validate(policy, retention_ms, cleanup_policy).map_err(|invalid| Refusal::InvalidConfig {
            field: match partition {
                -1 => "trim".to_owned(),
                _ => format!("partitionConfig[{partition}]"),
            },
            message: invalid.to_string(),
        })?;
    }
    Ok(())
}

/// Stores a policy in `record`. Returns what changed of its trim and `maxAge`, in a sentence.
pub(super) fn declare(record: &mut TopicRecord, policy: TopicPolicy, now_ms: i64) -> Option<String> {
    let TopicPolicy {
        readers,
        trim,
        max_age_ms,
        deletion_policy,
        deletion_delay_ms,
    } = policy;
    (record.readers, record.deletion_policy, record.deletion_delay_ms) =
        (readers, deletion_policy, deletion_delay_ms);
    let shown = |ms: Option<i64>| ms.map_or_else(|| "(none)".to_owned(), show_duration_ms);
    let floor = |trim: Option<TrimPolicy>| trim.map(|trim| trim.older_than_ms);
    let window = |trim: Option<TrimPolicy>| trim?.read_for_ms;
    let fields = [
        ("trim.olderThan", floor(record.trim), floor(trim)),
        ("trim.readFor", window(record.trim), window(trim)),
        ("maxAge", record.max_age_ms, max_age_ms),
    ];
    let changed = fields.into_iter().filter(|(_, from, to)| from != to);
    let changes: Vec<String> = changed
        .map(|(field, from, to)| format!("{field} {} → {}", shown(from), shown(to)))
        .collect();
    if record.trim != trim {
        record.trim = trim;
        record.trim_edited_ms = trim.map(|_| now_ms);
    }
    record.max_age_ms = max_age_ms;
    (!changes.is_empty()).then(|| format!("{}: {}", record.name, changes.join(", ")))
}

impl Guard {
    /// Adds to the answer to a plan what the first trim would delete, and whether the declared settings keep
    /// `maxAge`.
    ///
    /// # Errors
    /// The desired state is invalid.
    pub(super) fn plan_trim_and_max_age(
        &self,
        name: &str,
        desired: &DesiredTopic,
        query: PlanQuery,
        verdict: &mut Verdict,
    ) -> Result<(), Refusal> {
        if desired.trim.is_none() && desired.max_age_ms.is_none() {
            return Ok(());
        }
        let declared = target(desired)?.layers(&self.config.defaults);
        let topic = self.topics.catalog.by_name(name);
        let layers = match &topic {
            Some(topic) => topic.record.effective(declared),
            None => declared,
        };
        let (checker, policy) = (&self.checker, &desired.readers);
        let now_ms = checker.clock_guard.now_for_verdict().max(query.at_ms);
        if let Some(trim) = desired.trim {
            let at_start = policy.declared.iter();
            let readers = match &topic {
                Some(topic) => checker.readers.under(topic, policy, now_ms),
                None => at_start
                    .map(|reader| Reader::declared(&reader.name, [PositionState::Assigned]))
                    .collect(),
            };
            let paused = desired.paused.then(trim::paused);
            let survey = TrimSurvey {
                policy: trim,
                headroom_ms: checker.readers.headroom_ms(policy),
                readers: &counted_readers(readers.clone(), policy),
                obstacle: paused
                    .or_else(|| doubt_about(topic.as_deref(), &checker.state_check, &checker.clock_guard)),
                now_ms,
            };
            match &topic {
                Some(topic) => {
                    let ceiling = ceiling_after(verdict, &topic.record, &layers);
                    let first =
                        survey.observe_topic(topic, |partition, _| promises::rules(&ceiling, partition));
                    verdict.trim = Some(Box::new(first));
                    let log_end = |partition| Some(topic.log(partition)?.log_end());
                    warn_of_trim(verdict, (&topic.record, &ceiling), policy, &readers, log_end);
                }
                None => verdict.trim = Some(Box::new(survey.of_new_topic())),
            }
        }
        let in_force = topic.as_ref().map(|topic| topic.record.baseline());
        verdict.max_age = planned_max_age(
            name,
            desired,
            in_force,
            &layers,
            verdict,
            self.config.check_interval,
        );
        Ok(())
    }
}

/// The settings under which the first trim runs after an apply with this verdict. A blocked change of settings does not
/// stop trim, and its lower limits would make the preview hold back records that trim deletes.
pub(crate) fn ceiling_after(verdict: &Verdict, record: &TopicRecord, proposed: &Layers) -> Layers {
    match verdict.verdict {
        Outcome::Applied | Outcome::Unchanged => proposed.clone(),
        Outcome::Refused => unguarded_part(record.baseline(), proposed),
        // A clamp keeps every unread record for the headroom, as the limits before it did.
        Outcome::Clamped => with_raises(record.baseline(), proposed),
    }
}

/// Adds to the answer to a plan the warnings of its first trim, unless the topic has that `trim` already. `proposed`
/// are the settings beside it.
pub(crate) fn warn_of_trim(
    verdict: &mut Verdict,
    (record, proposed): (&TopicRecord, &Layers),
    policy: &ReadersPolicy,
    readers: &[Reader],
    log_end: impl Fn(i32) -> Option<i64>,
) {
    let Some(first) = verdict
        .trim
        .as_deref()
        .filter(|trim| Some(trim.policy()) != record.trim)
    else {
        return;
    };
    let facts = TrimFacts {
        topic: &record.name,
        topic_id: format_id(record.id),
        trim: first.policy(),
        policy,
        retention_ms: proposed
            .partition_config
            .keys()
            .chain([&-1])
            .try_fold(0, |longest_ms, partition| {
                Some(
                    promises::rules(proposed, *partition)
                        .age_limit_ms()?
                        .max(longest_ms),
                )
            }),
        cuts: first.cuts(log_end),
        readers,
    };
    decide(facts.into()).add_warnings_to(verdict);
}

/// Whether the settings keep `maxAge` after the apply that has this verdict: the `proposed` ones, or those in
/// force while a reader blocks proposed ones that would. `in_force` is `None` for a new topic.
pub(crate) fn planned_max_age(
    name: &str,
    desired: &DesiredTopic,
    in_force: Option<&Layers>,
    proposed: &Layers,
    verdict: &Verdict,
    check_interval: Duration,
) -> Option<Box<ObservedMaxAge>> {
    let partitions = verdict.partition_count.max(desired.partitions.unwrap_or(1));
    let proposed = age_settings(proposed, partitions, check_interval);
    let check = MaxAgeCheck {
        topic: name,
        max_age_ms: desired.max_age_ms?,
        settings: &proposed,
        trim_older_than_ms: desired.trim.map(|trim| trim.older_than_ms),
        blocked: None,
    };
    let found = check.observed(&[], 0)?;
    let is_blocked = matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped);
    let blocker = verdict
        .readers_at_risk
        .first()
        .filter(|_| is_blocked && found.is_ok());
    let Some((reader, in_force)) = blocker.zip(in_force) else {
        return Some(Box::new(found));
    };
    let reader = reader.kind.named(&reader.name);
    let blocked = MaxAgeCheck {
        settings: &age_settings(in_force, partitions, check_interval),
        blocked: Some(BlockedSettings {
            settings: &proposed,
            reader: Some(&reader),
        }),
        ..check
    };
    blocked.observed(&[], 0).map(Box::new)
}
