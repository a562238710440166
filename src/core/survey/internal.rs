//! The topics in which brokers keep their own state, and the register. Only its owner may delete from one, so any limit is a danger.
use serde::{Deserialize, Serialize};

use super::{FindingKind, NextStep, RetentionLimits, TopicFinding};
use crate::keys::{RETENTION_BYTES, RETENTION_MS};
use crate::names::REGISTER_TOPIC;
use crate::text::plural;
use crate::units::{show_bytes, show_duration_ms};

/// Each topic with what it holds, and the settings that end its limits. Kafka creates the first two with `compact`. The
/// third has `delete`, and its coordinator deletes what it no longer needs.
const STATE: [(&str, &str, &str); 4] = [
    (
        "__consumer_offsets",
        "the committed offsets of groups",
        "cleanup.policy=compact",
    ),
    (
        "__transaction_state",
        "the state of transactions",
        "cleanup.policy=compact",
    ),
    (
        "__share_group_state",
        "the positions of share groups",
        "retention.ms=-1,retention.bytes=-1",
    ),
    (
        REGISTER_TOPIC,
        "the rules that protect topics",
        "cleanup.policy=compact",
    ),
];

/// One of Kafka's own topics or the register, with what puts its records at risk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct InternalTopic {
    pub name: String,
    pub limits: RetentionLimits,
    /// Present if the register has fewer replicas than the brokers give a new topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub few_replicas: Option<FewReplicas>,
}

/// The replicas of a topic, and `default.replication.factor` of the brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub struct FewReplicas {
    pub count: i16,
    pub default: i16,
}

impl InternalTopic {
    pub fn names() -> [&'static str; 4] {
        STATE.map(|(name, ..)| name)
    }

    /// `None` for another topic, and for one without a limit.
    pub fn at_risk(name: &str, limits: RetentionLimits) -> Option<Self> {
        (Self::names().contains(&name) && limits != RetentionLimits::default()).then(|| Self {
            name: name.to_owned(),
            limits,
            few_replicas: None,
        })
    }

    pub fn has_limits(&self) -> bool {
        self.limits != RetentionLimits::default()
    }

    /// Its limits go before its replicas.
    pub fn finding(&self) -> Option<TopicFinding> {
        let (name, state, cure) = STATE.into_iter().find(|(name, ..)| *name == self.name)?;
        let finding = |message, next_step| TopicFinding {
            kind: FindingKind::StateAtRisk,
            topic: self.name.clone(),
            group: None,
            bytes: 0,
            message,
            next_step,
        };
        if !self.has_limits() {
            let FewReplicas { count, default } = self.few_replicas?;
            let message = format!(
                "it holds {state} in {}, and default.replication.factor is {default}; lowerings are blocked while it is offline",
                plural(count, "replica")
            );
            return Some(finding(
                message,
                "add replicas with kafka-reassign-partitions.sh".to_owned().into(),
            ));
        }
        let by_age = self
            .limits
            .age_ms
            .map(|ms| format!("{RETENTION_MS}={}", show_duration_ms(ms)));
        let by_size = self
            .limits
            .size_bytes
            .map(|bytes| format!("{RETENTION_BYTES}={}", show_bytes(bytes)));
        let limits = Vec::from_iter(by_age.into_iter().chain(by_size)).join(" and ");
        let command = format!(
            "kafka-configs.sh --bootstrap-server HOST:PORT --alter --entity-type topics --entity-name {name} --add-config {cure}"
        );
        let effect = if name == REGISTER_TOPIC {
            "the rules of a manager that has stopped, and those of tidemark apply, expire"
        } else {
            "a broker that takes over as coordinator lacks what was deleted"
        };
        Some(finding(
            format!("it holds {state}, and its cleanup.policy has delete with {limits}; {effect}"),
            NextStep::with_command("end its limits with Kafka's own tool", command),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Survey, TopicSurvey};

    fn at_risk(name: &str, policy: &str, retention_ms: i64, retention_bytes: i64) -> Option<InternalTopic> {
        InternalTopic::at_risk(
            name,
            RetentionLimits::from_settings(policy, retention_ms, retention_bytes),
        )
    }

    #[test]
    fn only_delete_together_with_a_limit_is_a_risk() {
        for name in InternalTopic::names() {
            assert!(at_risk(name, "compact,delete", 1_000, -1).is_some(), "{name}");
            assert!(at_risk(name, "delete", -1, 1_000).is_some(), "{name}");
            assert_eq!(at_risk(name, "compact", 1_000, 1_000), None);
            assert_eq!(at_risk(name, "delete", -1, -1), None);
        }
        assert_eq!(at_risk("orders", "delete", 1_000, -1), None);
    }

    #[test]
    fn it_has_one_finding_whether_it_is_listed_or_not() {
        for (name, cure) in [
            ("__consumer_offsets", "--add-config cleanup.policy=compact"),
            (
                "__share_group_state",
                "--add-config retention.ms=-1,retention.bytes=-1",
            ),
        ] {
            let topic = at_risk(name, "delete", 1_000, -1).unwrap();
            let listed = TopicSurvey {
                internal: true,
                limits: Some(topic.limits),
                ..TopicSurvey::new(name)
            };
            for (is_listed, is_apart) in [(true, false), (false, true), (true, true)] {
                let survey = Survey {
                    topics: Vec::from_iter(is_listed.then(|| listed.clone())),
                    internal_at_risk: Vec::from_iter(is_apart.then(|| topic.clone())),
                    ..Survey::default()
                };
                let findings = survey.findings("");
                assert!(
                    matches!(&findings[..], [only] if only.kind == FindingKind::StateAtRisk
                        && only.next_step.to_string().ends_with(cure)),
                    "{findings:?}"
                );
            }
        }
    }
}
