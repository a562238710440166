//! The guard's settings by patterns of topic names: the file of `--readers`, as every command applies it.
use serde::{Deserialize, Serialize};

use super::NotApplied;
use super::{ReadersPolicy, WhenNone};
use crate::names::matches;

/// The guard's settings for the topics that some patterns match.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PolicyRule {
    /// Names in which `*` stands for any characters.
    pub topics: Vec<String>,
    /// Its lists, its headroom and its `minAge` count.
    pub readers: ReadersPolicy,
    /// Absent where the rule leaves it as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_none: Option<WhenNone>,
}

impl PolicyRule {
    /// Whether it is about this topic.
    pub fn covers(&self, topic: &str) -> bool {
        self.topics.iter().any(|pattern| matches(pattern, topic))
    }
}

/// Rules in their order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct PolicyRules(pub Vec<PolicyRule>);

impl PolicyRules {
    /// Whether there is no rule.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `policy` with the groups of every rule for this topic, each single value of the first that has it, and the
    /// longest `minAge`.
    pub fn over(&self, topic: &str, mut policy: ReadersPolicy) -> ReadersPolicy {
        for rule in self.0.iter().rev().filter(|rule| rule.covers(topic)) {
            policy = policy.with_defaults(&rule.readers);
            policy.headroom_ms = rule.readers.headroom_ms.or(policy.headroom_ms);
            policy.when_none = rule.when_none.unwrap_or(policy.when_none);
        }
        policy
    }

    /// A topic's own policy, completed by the rules for that topic; its own single values win.
    pub fn under(&self, topic: &str, own: ReadersPolicy) -> ReadersPolicy {
        own.with_defaults(&self.over(topic, ReadersPolicy::default()))
    }

    /// The patterns that match none of these topics.
    pub fn unmatched(&self, topics: &[String]) -> Vec<&str> {
        let patterns = self.0.iter().flat_map(|rule| &rule.topics).map(String::as_str);
        patterns
            .filter(|pattern| !topics.iter().any(|topic| matches(pattern, topic)))
            .collect()
    }
}

/// The rules of a file that a running process follows, for requests about topics that nothing declares.
#[derive(Debug, Clone, Default)]
pub struct FollowedRules {
    /// The last valid ones.
    pub rules: PolicyRules,
    /// Why the file gives none now.
    pub doubt: Option<NotApplied>,
}

impl FollowedRules {
    /// The policy of a request, which cannot weaken the rules.
    pub fn policy(&self, topic: &str, requested: ReadersPolicy) -> ReadersPolicy {
        let of_rules = self.rules.over(topic, ReadersPolicy::default());
        requested.with_defaults(&of_rules).with_protection_of(&of_rules)
    }
}
