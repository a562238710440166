//! What the client of one request may do.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::text;
use tidemark_net::principal::Principal;
use tidemark_protocol::error_code::ErrorCode;

use super::authorizer::Authorizer;
use super::rule_table::RuleTable;

// Every operation of a resource type, a bit for each of Kafka's `AclOperation`
// (`AclEntry.supportedOperations`).
const TOPIC_OPERATIONS: i32 = 0b0_1101_1111_1000;
const GROUP_OPERATIONS: i32 = 0b0_1101_0100_1000;
const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;

/// The existing topics that a group reads.
#[derive(Debug, Default)]
pub struct GroupTopics {
    /// Its members subscribe to these.
    pub subscribed: BTreeSet<String>,
    /// The group has positions on these, or did subscribe to them.
    pub positioned: BTreeSet<Arc<str>>,
}

/// The rights of a client during one request.
///
/// `may_…` methods filter silently. `check_…` methods report a denial and return Kafka's error code for it.
#[derive(Debug, Clone)]
pub struct Permissions {
    /// `None` where everything is allowed: without authorization, and for super users.
    authorizer: Option<Arc<Authorizer>>,
    principal: Principal,
    api: &'static str,
}

/// The default permissions are those of an anonymous client without authorization.
impl Default for Permissions {
    fn default() -> Self {
        Self::new(None, &Principal::anonymous(), "")
    }
}

impl Permissions {
    /// For a request of the API with this name.
    pub fn new(authorizer: Option<&Arc<Authorizer>>, principal: &Principal, api: &'static str) -> Self {
        let principal = authorizer.map_or(principal, |authorizer| authorizer.effective(principal));
        Self {
            authorizer: authorizer
                .filter(|authorizer| !authorizer.is_super_user(principal))
                .cloned(),
            principal: principal.clone(),
            api,
        }
    }

    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// Whether anything can be denied.
    pub(crate) fn is_restricted(&self) -> bool {
        self.authorizer.is_some()
    }

    pub(crate) fn may_topic(&self, operation: Operation, topic: &str) -> bool {
        self.allows(|rules, principal| rules.allows_on_topic(principal, operation, topic))
    }

    pub(crate) fn check_topic(&self, operation: Operation, topic: &str) -> Result<(), ErrorCode> {
        let resource = || format!("topic {}", text::name(topic));
        self.check(self.may_topic(operation, topic), operation, resource)
            .ok_or(ErrorCode::TopicAuthorizationFailed)
    }

    /// Whether the client may do this with the group on one topic.
    pub(crate) fn may_reader(&self, operation: Operation, group: &str, topic: TopicRef<'_>) -> bool {
        self.allows(|rules, principal| rules.allows_on_reader(principal, operation, group, topic))
    }

    pub(crate) fn check_reader(
        &self,
        operation: Operation,
        group: &str,
        TopicRef(topic): TopicRef<'_>,
    ) -> Result<(), ErrorCode> {
        let resource = || format!("group {} on topic {}", text::name(group), text::name(topic));
        self.check(
            self.may_reader(operation, group, TopicRef(topic)),
            operation,
            resource,
        )
        .ok_or(ErrorCode::GroupAuthorizationFailed)
    }

    /// Whether the client may do this with the group as a whole: a topic allows it, and so does each topic
    /// that the group belongs to. `topics` is called only where it matters.
    pub(crate) fn may_group(
        &self,
        operation: Operation,
        group: &str,
        topics: impl FnOnce() -> GroupTopics,
    ) -> bool {
        self.may_somewhere(operation, group)
            && self
                .owners(group, topics)
                .iter()
                .all(|topic| self.may_reader(operation, group, TopicRef(topic)))
    }

    pub(crate) fn check_group(
        &self,
        operation: Operation,
        group: &str,
        topics: impl FnOnce() -> GroupTopics,
    ) -> Result<(), ErrorCode> {
        let resource = || format!("group {}", text::name(group));
        self.check(self.may_somewhere(operation, group), operation, resource)
            .ok_or(ErrorCode::GroupAuthorizationFailed)?;
        self.owners(group, topics)
            .iter()
            .try_for_each(|topic| self.check_reader(operation, group, TopicRef(topic)))
    }

    /// Checks that one topic allows this with the transactional id.
    pub(crate) fn check_writer(
        &self,
        operation: Operation,
        id: &str,
        topic: TopicRef<'_>,
    ) -> Result<(), ErrorCode> {
        let is_allowed =
            self.allows(|rules, principal| rules.allows_on_writer(principal, operation, id, topic));
        let resource = || {
            format!(
                "transactional id {} on topic {}",
                text::name(id),
                text::name(topic.0)
            )
        };
        self.check(is_allowed, operation, resource)
            .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)
    }

    /// Whether the client may do this with a transactional id: a topic allows it, and so does each topic that
    /// the id belongs to. As with a group, those are the `written` topics that still name it, or all of them
    /// if none does: no Topic lets a client fence the producers of another.
    pub(crate) fn may_transactional_id(
        &self,
        operation: Operation,
        id: &str,
        written: impl FnOnce() -> Vec<Arc<str>>,
    ) -> bool {
        if !self.is_restricted() {
            return true;
        }
        let written = written();
        self.allows(|rules, principal| {
            let written = written.iter().map(|topic| TopicRef(&**topic));
            let (naming, others): (Vec<_>, Vec<_>) =
                written.partition(|topic| rules.names_transactional_id(*topic, id));
            let owners = if naming.is_empty() { others } else { naming };
            rules.allows_on_transactional_id(principal, operation, id)
                && owners
                    .iter()
                    .all(|topic| rules.allows_on_writer(principal, operation, id, *topic))
        })
    }

    pub(crate) fn check_transactional_id(
        &self,
        operation: Operation,
        id: &str,
        written: impl FnOnce() -> Vec<Arc<str>>,
    ) -> Result<(), ErrorCode> {
        let resource = || format!("transactional id {}", text::name(id));
        self.check(
            self.may_transactional_id(operation, id, written),
            operation,
            resource,
        )
        .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)
    }

    /// Operations on the cluster are for super users.
    pub(crate) fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.check(!self.is_restricted(), operation, || "cluster".to_owned())
            .ok_or(ErrorCode::ClusterAuthorizationFailed)
    }

    /// A client that may write to any topic may be an idempotent producer (KIP-679).
    pub(crate) fn check_idempotent_write(&self) -> Result<(), ErrorCode> {
        self.check(self.allows(RuleTable::allows_any_write), Operation::Write, || {
            "any topic".to_owned()
        })
        .ok_or(ErrorCode::ClusterAuthorizationFailed)
    }

    /// The authorized operations of a topic as a bit field (KIP-430).
    pub(crate) fn topic_operations(&self, topic: &str) -> i32 {
        self.bits(TOPIC_OPERATIONS, |operation| self.may_topic(operation, topic))
    }

    pub(crate) fn group_operations(&self, group: &str, topics: impl Fn() -> GroupTopics) -> i32 {
        self.bits(GROUP_OPERATIONS, |operation| {
            self.may_group(operation, group, &topics)
        })
    }

    pub(crate) fn cluster_operations(&self) -> i32 {
        self.bits(CLUSTER_OPERATIONS, |_| false)
    }

    fn bits(&self, all: i32, may: impl Fn(Operation) -> bool) -> i32 {
        if !self.is_restricted() {
            return all;
        }
        let allowed = Operation::ALL.into_iter().filter(|operation| may(*operation));
        allowed.fold(0, |bits, operation| bits | 1 << operation as i32)
    }

    fn may_somewhere(&self, operation: Operation, group: &str) -> bool {
        self.allows(|rules, principal| rules.allows_on_group(principal, operation, group))
    }

    /// The topics that a group belongs to. One that no longer names it is not among them once its members
    /// have left: withdrawing a group from one topic must not stop it on the others. A group that none of its
    /// topics names, such as that of a super user, belongs to all of them, or any Topic could claim it.
    fn owners(&self, group: &str, topics: impl FnOnce() -> GroupTopics) -> BTreeSet<String> {
        let Some(authorizer) = &self.authorizer else {
            return BTreeSet::new();
        };
        // Not under the lock of the rules, which the coordinator takes under its own.
        let GroupTopics {
            subscribed,
            positioned,
        } = topics();
        let (naming, others): (Vec<_>, Vec<_>) = positioned
            .iter()
            .partition(|topic| authorizer.names_group(TopicRef(topic), group));
        let owners = if naming.is_empty() && subscribed.is_empty() {
            others
        } else {
            naming
        };
        owners
            .into_iter()
            .map(ToString::to_string)
            .chain(subscribed)
            .collect()
    }

    fn allows(&self, ask: impl FnOnce(&RuleTable, &str) -> bool) -> bool {
        let authorizer = self.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| ask(&authorizer.rules.read(), self.principal.as_str()))
    }

    fn check(&self, is_allowed: bool, operation: Operation, resource: impl FnOnce() -> String) -> Option<()> {
        if let (false, Some(authorizer)) = (is_allowed, &self.authorizer) {
            authorizer.report_denied(&self.principal, self.api, operation, resource);
        }
        is_allowed.then_some(())
    }
}
