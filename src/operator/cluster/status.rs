//! The status of a KafkaCluster: a pure function of the resource and of the last poll.
use tidemark_core::contract::NotApplied;
use tidemark_core::names::matches;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_core::units;
use tidemark_kafka::ClusterState;
use tidemark_resource::conditions::{self, ConditionStatus, Finding, READY};
use tidemark_resource::kafka_cluster::{ClusterMode, KafkaCluster, KafkaClusterStatus};

use crate::status::time;

/// The longest check interval of the brokers, ms, or why it is not known.
pub type CheckInterval = Result<i64, String>;

/// Which KafkaTopics a cluster with `spec.strimzi` guards, in words, or why it guards none.
pub type Guarding = Result<String, NotApplied>;

/// The status after a poll, or after what prevented it. `before` is the status up to then, and `stays`
/// is why a cluster that is being deleted is still there.
pub fn status(
    cluster: &KafkaCluster,
    before: &KafkaClusterStatus,
    polled: Result<(&ClusterState, &CheckInterval), &NotApplied>,
    guarding: Option<&Guarding>,
    stays: Option<NotApplied>,
    now_ms: i64,
) -> KafkaClusterStatus {
    let mut status = before.clone();
    let generation = cluster.metadata.generation.unwrap_or(0);
    status.observed_generation = Some(generation);
    let checked = match polled {
        Ok((state, interval)) => {
            status.cluster_id = Some(state.cluster.id.clone());
            status.brokers = i32::try_from(state.cluster.brokers.len()).ok();
            status.check_interval = interval.as_ref().ok().map(|ms| units::show_duration_ms(*ms));
            status.missing_rights = missing_rights(state, interval);
            let mode = match cluster.spec.mode.unwrap_or_default() {
                ClusterMode::Observe => "Observe: nothing is changed on it",
                ClusterMode::Manage => "Manage",
            };
            let mut answers = format!("the cluster answers; its mode is {mode}");
            if cluster.gives_any_name_to_others() {
                answers.push_str(
                    "; in the mode Manage, Topics of other namespaces can take and delete any topic that nothing \
                     declares: set spec.topicNames",
                );
            }
            let mut patterns = cluster.spec.rules.iter().flat_map(|rule| &rule.topics);
            if let Some(pattern) =
                patterns.find(|pattern| !state.topics.keys().any(|topic| matches(pattern, topic)))
            {
                answers.push_str(&format!(
                    "; {} in spec.rules matches no declared topic",
                    text::name(pattern)
                ));
            }
            match guarding {
                None => Ok(answers),
                Some(guarding) => guarding.as_ref().map(|guards| format!("{guards}; {answers}")),
            }
        }
        Err(blocked) => Err(blocked),
    };
    let checked = match (stays, cluster.check_readable().and(checked.map_err(Clone::clone))) {
        (None, checked) => checked,
        (Some(stays), Ok(_)) => Err(stays),
        (Some(stays), Err(blocked)) => Err(NotApplied::new(
            blocked.reason,
            format!("{}; {}", blocked.message, stays.message),
        )),
    };
    let ready = match checked {
        Ok(message) => Finding::new(READY, ConditionStatus::True, Reason::Healthy, message),
        Err(blocked) => {
            let unknown = blocked.reason.is_unreachable();
            let state = if unknown {
                ConditionStatus::Unknown
            } else {
                ConditionStatus::False
            };
            let message = conditions::with_advice(&blocked.message, blocked.reason);
            Finding::new(READY, state, blocked.reason, message)
        }
    };
    let progress = conditions::kstatus_condition(ready.reason).map(|kind| Finding {
        kind,
        state: ConditionStatus::True,
        ..ready.clone()
    });
    let findings: Vec<Finding> = progress.into_iter().chain([ready]).collect();
    let known = before.conditions.as_deref().unwrap_or_default();
    status.conditions = Some(conditions::conditions(
        known,
        &findings,
        generation,
        &time(now_ms),
    ));
    status
}

fn missing_rights(state: &ClusterState, interval: &CheckInterval) -> Vec<String> {
    let groups = state.groups.incomplete.iter().filter(|why| why.is_denied());
    groups
        .map(ToString::to_string)
        .chain(interval.as_ref().err().cloned())
        .collect()
}
