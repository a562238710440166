//! The rules in force, the super users, and the report of what was denied.
use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::RwLock;
use tidemark_core::access::{AccessRule, Operation};
use tidemark_core::newtypes::TopicRef;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::logging::PeerLineLimit;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::text;
use tidemark_net::principal::Principal;

use super::rule_table::RuleTable;

/// Settings of `--authorization declared`.
#[derive(Debug, Clone, Default)]
pub struct AuthorizationConfig {
    /// They may do everything (`super.users`).
    pub super_users: HashSet<Principal>,
    /// The principal of clients that do not authenticate, instead of `User:ANONYMOUS`.
    pub anonymous: Option<Principal>,
}

/// Decides by the rules that Topics declare. A change holds for the next request of every connection.
#[derive(Debug)]
pub struct Authorizer {
    config: AuthorizationConfig,
    pub(super) rules: RwLock<RuleTable>,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
    logged: PeerLineLimit<Principal>,
}

impl Authorizer {
    /// An authorizer without rules: only super users may do anything.
    pub fn new(config: AuthorizationConfig, clock: Arc<dyn Clock>, metrics: Metrics) -> Self {
        Self {
            config,
            rules: RwLock::default(),
            clock,
            metrics,
            logged: PeerLineLimit::default(),
        }
    }

    /// Replaces the rules of a topic.
    pub fn set_rules(&self, topic: &str, rules: &[AccessRule]) {
        self.rules.write().set(topic, rules);
    }

    /// The topics that have rules, by name.
    pub fn rules(&self) -> Vec<(Arc<str>, Arc<[AccessRule]>)> {
        self.rules.read().by_topic.clone().into_iter().collect()
    }

    /// Changes whenever a rule does.
    pub fn version(&self) -> u64 {
        self.rules.read().version
    }

    /// Whether the topic names the group, for any principal.
    pub(crate) fn names_group(&self, topic: TopicRef<'_>, group: &str) -> bool {
        self.rules.read().names_group(topic, group)
    }

    /// Whether the principal may read the topic as a member of the group.
    pub(crate) fn may_subscribe(&self, principal: &Principal, group: &str, topic: TopicRef<'_>) -> bool {
        let principal = self.effective(principal);
        self.is_super_user(principal)
            || self
                .rules
                .read()
                .allows_on_reader(principal.as_str(), Operation::Read, group, topic)
    }

    /// The principal by which rules name a client.
    pub(super) fn effective<'a>(&'a self, principal: &'a Principal) -> &'a Principal {
        let anonymous = self.config.anonymous.as_ref();
        anonymous
            .filter(|_| principal.is_anonymous())
            .unwrap_or(principal)
    }

    pub(super) fn is_super_user(&self, principal: &Principal) -> bool {
        self.config.super_users.contains(principal)
    }

    /// Counts a denied operation, and logs one a second for each principal.
    pub(super) fn report_denied(
        &self,
        principal: &Principal,
        api: &'static str,
        operation: Operation,
        resource: impl FnOnce() -> String,
    ) {
        let operation = operation.as_str();
        self.metrics.authorization_denied(api, operation, 1);
        if self.logged.pass(principal.clone(), self.clock.monotonic()) {
            let principal = text::name(principal.as_str());
            tracing::info!(
                principal,
                api,
                operation,
                resource = resource(),
                "request denied: no spec.access allows it"
            );
        }
    }
}
