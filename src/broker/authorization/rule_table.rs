//! The access rules of all topics. Pure.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::access::{AccessRule, Operation};
use tidemark_core::newtypes::TopicRef;

use super::patterns::PatternMap;

/// Rules by topic, with an index for the requests that name no topic.
#[derive(Debug, Default)]
pub(super) struct RuleTable {
    pub by_topic: BTreeMap<Arc<str>, Arc<[AccessRule]>>,
    by_principal: PatternMap<RuleCounts>,
    /// Changes whenever a rule does.
    pub version: u64,
}

/// How many rules of a principal allow something.
#[derive(Debug, Default, PartialEq, Eq)]
struct RuleCounts {
    write: i64,
    /// For each of [`Operation::OF_GROUPS`].
    groups: PatternMap<[i64; 3]>,
    /// For each of [`Operation::OF_TRANSACTIONAL_IDS`].
    transactional_ids: PatternMap<[i64; 2]>,
}

impl RuleTable {
    pub(crate) fn rules_for(&self, topic: &str) -> &[AccessRule] {
        self.by_topic.get(topic).map_or(&[], |rules| rules)
    }

    /// Replaces the rules of a topic.
    pub fn set(&mut self, topic: &str, rules: &[AccessRule]) {
        if self.rules_for(topic) == rules {
            return;
        }
        if let Some(before) = self.by_topic.remove(topic) {
            self.count(&before, -1);
        }
        if !rules.is_empty() {
            self.count(rules, 1);
            self.by_topic.insert(topic.into(), rules.into());
        }
        self.version = self.version.wrapping_add(1);
    }

    fn count(&mut self, rules: &[AccessRule], step: i64) {
        for rule in rules {
            let count_group = |counts: &mut [i64; 3]| {
                for (count, operation) in counts.iter_mut().zip(Operation::OF_GROUPS) {
                    *count += step * i64::from(rule.allows_on_groups(operation));
                }
            };
            let count_id = |counts: &mut [i64; 2]| {
                for (count, operation) in counts.iter_mut().zip(Operation::OF_TRANSACTIONAL_IDS) {
                    *count += step * i64::from(rule.allows_on_transactional_ids(operation));
                }
            };
            self.by_principal.update(&rule.principal, |counts| {
                counts.write += step * i64::from(rule.allows(Operation::Write));
                for group in &rule.groups {
                    counts.groups.update(group, count_group);
                }
                for id in &rule.transactional_ids {
                    counts.transactional_ids.update(id, count_id);
                }
            });
        }
    }

    pub(crate) fn allows_on_topic(&self, principal: &str, operation: Operation, topic: &str) -> bool {
        let mut rules = self.rules_for(topic).iter();
        rules.any(|rule| rule.is_for(principal) && rule.allows(operation))
    }

    /// Whether `topic` allows the operation on the group.
    pub(crate) fn allows_on_reader(
        &self,
        principal: &str,
        operation: Operation,
        group: &str,
        TopicRef(topic): TopicRef<'_>,
    ) -> bool {
        let mut rules = self.rules_for(topic).iter();
        rules
            .any(|rule| rule.is_for(principal) && rule.allows_on_groups(operation) && rule.names_group(group))
    }

    /// Whether any topic allows the operation on the group.
    pub(crate) fn allows_on_group(&self, principal: &str, operation: Operation, group: &str) -> bool {
        let of_principal = self.by_principal.matching(principal);
        let of_group = of_principal.flat_map(|counts| counts.groups.matching(group));
        let mut counts = of_group.flat_map(|counts| counts.iter().zip(Operation::OF_GROUPS));
        counts.any(|(count, counted)| counted == operation && *count > 0)
    }

    /// Whether `topic` allows the operation on the transactional id.
    pub(crate) fn allows_on_writer(
        &self,
        principal: &str,
        operation: Operation,
        id: &str,
        TopicRef(topic): TopicRef<'_>,
    ) -> bool {
        self.rules_for(topic).iter().any(|rule| {
            rule.is_for(principal)
                && rule.allows_on_transactional_ids(operation)
                && rule.names_transactional_id(id)
        })
    }

    /// Whether any topic allows the operation on the transactional id.
    pub(crate) fn allows_on_transactional_id(&self, principal: &str, operation: Operation, id: &str) -> bool {
        let of_principal = self.by_principal.matching(principal);
        let of_id = of_principal.flat_map(|counts| counts.transactional_ids.matching(id));
        let mut counts = of_id.flat_map(|counts| counts.iter().zip(Operation::OF_TRANSACTIONAL_IDS));
        counts.any(|(count, counted)| counted == operation && *count > 0)
    }

    /// Whether the topic names the transactional id, for any principal.
    pub(crate) fn names_transactional_id(&self, TopicRef(topic): TopicRef<'_>, id: &str) -> bool {
        self.rules_for(topic)
            .iter()
            .any(|rule| rule.names_transactional_id(id))
    }

    pub(crate) fn allows_any_write(&self, principal: &str) -> bool {
        self.by_principal
            .matching(principal)
            .any(|counts| counts.write > 0)
    }

    /// Whether the topic names the group, for any principal.
    pub(crate) fn names_group(&self, TopicRef(topic): TopicRef<'_>, group: &str) -> bool {
        self.rules_for(topic).iter().any(|rule| rule.names_group(group))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const TOPICS: &[&str] = &["x", "y", "z"];

    fn rule() -> impl Strategy<Value = AccessRule> {
        let pattern = || select(&["a", "aä", "b", "a*", "aä*", "*"][..]).prop_map(str::to_owned);
        let allow = vec(select(Operation::ALL.to_vec()), 1..3);
        (pattern(), allow, vec(pattern(), 0..3)).prop_map(|(principal, allow, groups)| AccessRule {
            principal,
            allow,
            transactional_ids: groups.clone(),
            groups,
        })
    }

    proptest! {
        #[test]
        fn the_index_agrees_with_the_rules_after_any_changes(
            changes in vec((select(TOPICS), vec(rule(), 0..3)), 1..8),
            principal in select(&["a", "aä", "aäb", "b"][..]),
            group in select(&["", "a", "aä", "aäb", "b"][..]),
        ) {
            let mut table = RuleTable::default();
            for (topic, rules) in changes {
                table.set(topic, &rules);
                let writes = |topic: &&str| table.allows_on_topic(principal, Operation::Write, topic);
                prop_assert_eq!(table.allows_any_write(principal), TOPICS.iter().any(writes));
                for operation in Operation::ALL {
                    let allows = |topic: &&str| table.allows_on_reader(principal, operation, group, TopicRef(topic));
                    let indexed = table.allows_on_group(principal, operation, group);
                    prop_assert_eq!(indexed, TOPICS.iter().any(allows));
                    let allows = |topic: &&str| table.allows_on_writer(principal, operation, group, TopicRef(topic));
                    let indexed = table.allows_on_transactional_id(principal, operation, group);
                    prop_assert_eq!(indexed, TOPICS.iter().any(allows));
                }
            }
            TOPICS.iter().for_each(|topic| table.set(topic, &[]));
            prop_assert_eq!(table.by_principal, PatternMap::default());
        }
    }
}
