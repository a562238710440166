//! DescribeAcls (29), CreateAcls (30) and DeleteAcls (31): the access rules of Topics as ACLs, read-only.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::delete_acls_response::DeleteAclsFilterResult;
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse,
};
use tidemark_core::access;
use tidemark_core::access::{AccessRule, Operation};
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::authorization::Authorizer;
use crate::broker::Broker;
use crate::registry::Call;

/// Matches everything in each field of a filter.
const ANY: i8 = 1;
// Kafka's `ResourceType`.
const TOPIC: i8 = 2;
const GROUP: i8 = 3;
const TRANSACTIONAL_ID: i8 = 5;
// Kafka's `PatternType`.
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
// Kafka's `AclPermissionType`.
const ALLOW: i8 = 3;
const WILDCARD: &str = "*";
/// About what an ACL takes in a response without its names, bytes.
const ACL_BYTES: usize = 256;

/// Kafka's `ResourcePattern`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ResourcePattern<'a> {
    resource_type: i8,
    name: &'a str,
    pattern_type: i8,
}

impl<'a> ResourcePattern<'a> {
    fn new(resource_type: i8, pattern: &'a str) -> Self {
        let prefix = access::prefix(pattern).filter(|prefix| !prefix.is_empty());
        Self {
            resource_type,
            name: prefix.unwrap_or(pattern),
            pattern_type: if prefix.is_some() { PREFIXED } else { LITERAL },
        }
    }

    /// As `ResourcePatternFilter.matches`.
    fn passes(&self, filter: &DescribeAclsRequest) -> bool {
        let is_named = |name: &str| match (filter.pattern_type_filter, self.pattern_type) {
            (MATCH, PREFIXED) => name.starts_with(self.name),
            (MATCH, _) => [name, WILDCARD].contains(&self.name),
            _ => name == self.name,
        };
        [ANY, self.resource_type].contains(&filter.resource_type_filter)
            && [ANY, MATCH, self.pattern_type].contains(&filter.pattern_type_filter)
            && filter.resource_name_filter.as_deref().is_none_or(is_named)
    }
}

/// What a rule of a topic allows on which resources.
fn bindings<'a>(
    topic: &'a str,
    rule: &'a AccessRule,
) -> impl Iterator<Item = (ResourcePattern<'a>, Operation)> {
    let of_topic = rule
        .allow
        .iter()
        .map(|operation| (ResourcePattern::new(TOPIC, topic), *operation));
    let allowed = Operation::OF_GROUPS
        .into_iter()
        .filter(|operation| rule.allows_on_groups(*operation));
    let of_ids = Operation::OF_TRANSACTIONAL_IDS
        .into_iter()
        .filter(|operation| rule.allows_on_transactional_ids(*operation))
        .flat_map(|operation| {
            let ids = rule.transactional_ids.iter();
            ids.map(move |id| (ResourcePattern::new(TRANSACTIONAL_ID, id), operation))
        });
    of_topic.chain(of_ids).chain(allowed.flat_map(|operation| {
        rule.groups
            .iter()
            .map(move |group| (ResourcePattern::new(GROUP, group), operation))
    }))
}

/// As `AccessControlEntryFilter.matches`.
fn entry_passes(filter: &DescribeAclsRequest, principal: &str, operation: Operation) -> bool {
    filter
        .principal_filter
        .as_deref()
        .is_none_or(|asked| asked == principal)
        && filter
            .host_filter
            .as_deref()
            .is_none_or(|asked| asked == WILDCARD)
        && [ANY, operation as i8].contains(&filter.operation)
        && [ANY, ALLOW].contains(&filter.permission_type)
}

fn authorizer<'a, S: Broker>(
    broker: &'a S,
    call: &Call,
    operation: Operation,
) -> Result<&'a Arc<Authorizer>, ApiError> {
    call.permissions
        .check_cluster(operation)
        .map_err(ApiError::denied)?;
    let disabled = || ApiError::new(ErrorCode::SecurityDisabled, "No Authorizer is configured.");
    broker.authorizer().ok_or_else(disabled)
}

pub(super) async fn describe<S: Broker>(
    broker: Arc<S>,
    call: Call,
    filter: DescribeAclsRequest,
) -> DescribeAclsResponse {
    let response = DescribeAclsResponse::default().with_error_message(None);
    let topics = match authorizer(&*broker, &call, Operation::Describe) {
        Ok(authorizer) => authorizer.rules(),
        Err(error) => {
            return response
                .with_error_code(error.code.code())
                .with_error_message(Some(text(error.message)));
        }
    };
    let rules = topics
        .iter()
        .flat_map(|(topic, rules)| rules.iter().map(move |rule| (topic, rule)));
    let mut found: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (topic, rule) in rules {
        for (resource, operation) in bindings(topic, rule) {
            if resource.passes(&filter)
                && entry_passes(&filter, &rule.principal, operation)
                && call
                    .answer
                    .take(ACL_BYTES + resource.name.len() + rule.principal.len())
            {
                found
                    .entry(resource)
                    .or_default()
                    .insert((&rule.principal, operation));
            }
        }
    }
    let resources = found.into_iter().map(|(resource, entries)| {
        let acls = entries.into_iter().map(|(principal, operation)| {
            AclDescription::default()
                .with_principal(text(principal))
                .with_host(text(WILDCARD))
                .with_operation(operation as i8)
                .with_permission_type(ALLOW)
        });
        DescribeAclsResource::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(text(resource.name))
            .with_pattern_type(resource.pattern_type)
            .with_acls(acls.collect())
    });
    response.with_resources(resources.collect())
}

/// Why ACLs are not changed.
fn refusal<S: Broker>(broker: &S, call: &Call) -> ApiError {
    let message = "Access is declared in spec.access of the Topic resource; change it there.";
    let refused = authorizer(broker, call, Operation::Alter).err();
    refused.unwrap_or_else(|| ApiError::new(ErrorCode::PolicyViolation, message))
}

pub(super) async fn create<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: CreateAclsRequest,
) -> CreateAclsResponse {
    let error = refusal(&*broker, &call);
    let result = AclCreationResult::default()
        .with_error_code(error.code.code())
        .with_error_message(Some(text(error.message)));
    CreateAclsResponse::default().with_results(vec![result; request.creations.len()])
}

pub(super) async fn delete<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DeleteAclsRequest,
) -> DeleteAclsResponse {
    let error = refusal(&*broker, &call);
    let result = DeleteAclsFilterResult::default()
        .with_error_code(error.code.code())
        .with_error_message(Some(text(error.message)));
    DeleteAclsResponse::default().with_filter_results(vec![result; request.filters.len()])
}
