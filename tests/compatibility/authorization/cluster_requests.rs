//! Requests that name neither a topic nor a group.
use kafka_protocol::messages::*;
use tidemark_broker::apis::text;
use tidemark_core::access::Operation;

use super::brokers::acl;
use super::probe::Probe;

pub async fn ask(probe: &mut Probe<'_>) {
    let all = MetadataRequest::default().with_topics(None);
    probe.ask(&[1, 13], all.clone()).await;
    probe
        .ask(
            &[8, 10],
            all.with_topics(Some(Vec::new()))
                .with_include_cluster_authorized_operations(true),
        )
        .await;
    probe.ask(&[0], DescribeTopicPartitionsRequest::default()).await;
    probe
        .ask(
            &[0, 2],
            DescribeClusterRequest::default().with_include_cluster_authorized_operations(true),
        )
        .await;
    probe.ask(&[0, 5], ListGroupsRequest::default()).await;
    probe
        .ask(
            &[0, 5],
            InitProducerIdRequest::default().with_transactional_id(None),
        )
        .await;
    probe
        .ask(&[1, 4, 5], DescribeLogDirsRequest::default().with_topics(None))
        .await;
    probe
        .ask(&[0], ListPartitionReassignmentsRequest::default())
        .await;
    probe.ask(&[0, 1], DescribeClientQuotasRequest::default()).await;
    probe
        .ask(
            &[1],
            ListConfigResourcesRequest::default().with_resource_types(vec![2]),
        )
        .await;
    let user = describe_user_scram_credentials_request::UserName::default().with_name(text("unknown"));
    probe
        .ask(
            &[0],
            DescribeUserScramCredentialsRequest::default().with_users(Some(vec![user])),
        )
        .await;
    let broker = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(text("1"));
    probe
        .ask(
            &[4],
            DescribeConfigsRequest::default()
                .with_resources(vec![broker.with_configuration_keys(Some(vec![text("node.id")]))]),
        )
        .await;
    acls(probe).await;
}

async fn acls(probe: &mut Probe<'_>) {
    const ANY: i8 = 1;
    let any = DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    for pattern_type in 1..=4 {
        for name in [
            None,
            Some("t-Read"),
            Some("g-ReadInGroups."),
            Some("g-ReadInGroups.1"),
        ] {
            probe
                .ask(
                    &[3],
                    any.clone()
                        .with_pattern_type_filter(pattern_type)
                        .with_resource_name_filter(name.map(text)),
                )
                .await;
        }
    }
    for filter in [
        any.clone().with_resource_type_filter(3),
        any.clone().with_principal_filter(Some(text("User:ReadInGroups"))),
        any.clone().with_host_filter(Some(text("127.0.0.1"))),
        any.clone().with_operation(Operation::Describe as i8),
        any.with_permission_type(2),
    ] {
        probe.ask(&[1], filter).await;
    }
    probe
        .ask(
            &[1, 3],
            CreateAclsRequest::default().with_creations(vec![acl("Read", Operation::Read)]),
        )
        .await;
    let none = delete_acls_request::DeleteAclsFilter::default()
        .with_resource_type_filter(ANY)
        .with_operation(ANY)
        .with_permission_type(2);
    probe
        .ask(&[1, 3], DeleteAclsRequest::default().with_filters(vec![none]))
        .await;
}
