use super::*;
use crate::fake_client::{FakeClient, FakeGroup, group};

async fn observed(client: &FakeClient) -> ClusterGroups {
    let cluster = client.describe_cluster().await.unwrap();
    ClusterGroups::observe(client, &cluster, &Ok(Coordinators::new())).await
}

fn known(groups: &ClusterGroups) -> Vec<(String, PositionState)> {
    let readers = groups.readers(&"orders".into(), 1);
    readers
        .iter()
        .map(|reader| (reader.name.to_string(), reader.position(0).state))
        .collect()
}

#[tokio::test]
async fn positions_come_from_commits_share_state_and_assignments() {
    let assigned = |name, kind, position| FakeGroup {
        kind,
        position: Ok(position),
        assigned: true,
        ..group(name, 0)
    };
    let groups = vec![
        group("billing", 7),
        assigned("new", GroupType::Consumer, None),
        assigned("shared", GroupType::Share, Some(3)),
        FakeGroup {
            position: Ok(None),
            ..group("elsewhere", 0)
        },
    ];
    let groups = observed(&FakeClient::new(vec![0; 10], groups)).await;
    assert_eq!(groups.incomplete, []);
    let expected = [
        ("billing", PositionState::At(7)),
        ("new", PositionState::Assigned),
        ("shared", PositionState::At(3)),
    ];
    assert_eq!(
        known(&groups),
        expected.map(|(name, known)| (name.to_owned(), known))
    );
}

#[tokio::test]
async fn what_may_hide_a_group_makes_the_list_incomplete() {
    let mut client = FakeClient::new(vec![0; 10], vec![group("billing", 7)]);
    client.may_describe = false;
    assert_eq!(
        observed(&client).await.incomplete,
        [ReadersIncomplete::MayNotDescribeCluster]
    );

    client.may_describe = true;
    client.list_groups_fails = true;
    let incomplete = observed(&client).await.incomplete;
    assert!(
        matches!(incomplete[..], [ReadersIncomplete::Broker { broker: 1, .. }]),
        "{incomplete:?}"
    );

    client.list_groups_fails = false;
    client.groups[0].position = Err(ErrorCode::GroupAuthorizationFailed);
    let incomplete = observed(&client).await.incomplete;
    assert_eq!(
        incomplete,
        [ReadersIncomplete::MayNotDescribeGroup("billing".into())]
    );
    assert!(incomplete[0].to_string().contains("kafka-acls.sh"));

    client.groups[0].position = Err(ErrorCode::GroupIdNotFound);
    assert_eq!(
        observed(&client).await.incomplete,
        [],
        "a group that is gone hides nothing"
    );
}
