use super::*;
use crate::group_coordinator::GroupCoordinator;
use crate::groups::tests::{Node, ORDERS, client};

fn fetch(node: &Node, client: &ClientIdentity, partition: i32, offset: i64) {
    let position = FetchPosition {
        topic_id: ORDERS,
        partition,
        offset,
        log_start: 0,
    };
    node.positions.fetched(client, &[position]);
}

/// Fetchers with the known positions of partition 0 and 1.
fn alone(node: &Node) -> Vec<(String, PositionState, PositionState)> {
    let readers = node.positions.readers("orders", ORDERS, 4);
    readers
        .iter()
        .filter(|reader| reader.kind == ReaderKind::Fetcher)
        .map(|reader| {
            (
                reader.name.to_string(),
                reader.position(0).state,
                reader.position(1).state,
            )
        })
        .collect()
}

#[tokio::test]
async fn a_consumer_without_a_group_is_a_reader() {
    let node = Node::new();
    fetch(&node, &client("spark", 7), 0, 250);
    let expected = (
        "spark@192.0.2.1".to_owned(),
        PositionState::At(250),
        PositionState::Absent,
    );
    assert_eq!(alone(&node), [expected]);
}

#[tokio::test]
async fn fetches_of_a_member_belong_to_its_group() {
    let node = Node::new();
    let (member_id, _) = node.member("g", client("app", 1)).await;
    // A group's fetches come over another connection than its heartbeats.
    fetch(&node, &client("app", 2), 0, 250);
    assert_eq!(alone(&node), []);
    // Another consumer at that address under the same name is one too many: the lower position is the one to
    // guard.
    fetch(&node, &client("app", 3), 0, 90);
    let expected = (
        "app@192.0.2.1".to_owned(),
        PositionState::At(90),
        PositionState::Absent,
    );
    assert_eq!(alone(&node), [expected]);
    node.positions.disconnected(&client("app", 3));
    fetch(&node, &client("app", 2), 0, 260);
    assert_eq!(alone(&node), []);
    // After it left, what it fetched last does not make it a reader of its own.
    node.leave("g", &member_id).await;
    assert_eq!(alone(&node), []);
}

#[tokio::test]
async fn fetches_of_somebody_who_commits_belong_to_the_group() {
    let node = Node::new();
    fetch(&node, &client("committer", 2), 0, 250);
    assert_eq!(alone(&node).len(), 1);
    assert_eq!(node.commit("g", 0, 200).await, None);
    assert_eq!(alone(&node), []);
    assert_eq!(node.known("g", 0), PositionState::At(200));
}

#[tokio::test]
async fn a_group_that_subscribes_counts_wherever_nothing_is_committed() {
    let node = Node::new();
    let (member_id, _) = node.member("g", client("app", 1)).await;
    // No producer has been given this one; it may be new.
    assert_eq!(node.known("g", 2), PositionState::Assigned);
    // A second member makes the group rebalance.
    let waiting = tokio::spawn(node.join("g", client("app", 5)));
    while node.state("g") == "Stable" {
        tokio::task::yield_now().await;
    }
    assert_eq!(node.known("g", 2), PositionState::Assigned);
    assert_eq!(node.known("g", 0), PositionState::Assigned);
    node.leave("g", &member_id).await;
    waiting.abort();
}

#[tokio::test]
async fn a_consumer_without_a_group_counts_for_ten_minutes_after_a_restart() {
    let at = |offset| {
        [(
            "app@192.0.2.1".to_owned(),
            PositionState::At(offset),
            PositionState::Absent,
        )]
    };
    let node = Node::new();
    fetch(&node, &client("app", 7), 0, 250);
    let node = node.restart().await;
    assert_eq!(alone(&node), at(250));
    // A member of a group that looks like it does not hide it.
    node.member("g", client("app", 1)).await;
    fetch(&node, &client("app", 2), 0, 300);
    assert_eq!(alone(&node), at(250));
    // It is back.
    fetch(&node, &client("app", 3), 0, 260);
    assert_eq!(alone(&node), at(260));
    node.clock.advance_ms(fetchers::RETENTION_MS);
    node.positions.run_due();
    assert_eq!(alone(&node), []);
    let node = node.restart().await;
    assert_eq!(alone(&node), []);
}

#[tokio::test]
async fn too_many_consumers_without_a_group_are_too_many_after_a_restart() {
    let node = Node::new();
    let standalone = &node.positions.standalone;
    for id in standalone.topic_names.read().keys() {
        standalone
            .fetchers
            .memory
            .note_overflow(*id, standalone.runtime.now().monotonic_ms);
    }
    let node = node.restart().await;
    assert_eq!(alone(&node)[0].1, PositionState::Assigned);
}

#[tokio::test]
async fn one_address_leaves_stored_positions_for_the_others() {
    let node = Node::new();
    for number in 0..MAX_STORED / 4 {
        let greedy = ClientIdentity {
            host: "/192.0.2.2".into(),
            ..client(&format!("greedy-{number}"), 1)
        };
        for partition in 0..4 {
            fetch(&node, &greedy, partition, 900);
        }
    }
    fetch(&node, &client("spark", 7), 0, 250);
    let readers = alone(&node.restart().await);
    assert!(readers.contains(&(
        "spark@192.0.2.1".to_owned(),
        PositionState::At(250),
        PositionState::Absent
    )));
    // Consumers beyond the share of their address still count, from the log start.
    assert!(readers.contains(&(
        UNKNOWN_CONSUMERS.to_owned(),
        PositionState::Assigned,
        PositionState::Assigned
    )));
}

#[tokio::test]
async fn members_on_other_partitions_do_not_hide_a_consumer_of_their_name() {
    let node = Node::new();
    node.member("g", client("app", 1)).await;
    let second = tokio::spawn(node.join("g", client("app", 2)));
    while node.state("g") == "Stable" {
        tokio::task::yield_now().await;
    }
    // Partition 1 moves from one member to the other.
    for (connection, partition) in [(3, 0), (3, 1), (4, 1)] {
        fetch(&node, &client("app", connection), partition, 250);
    }
    assert_eq!(alone(&node), []);
    fetch(&node, &client("app", 5), 0, 90);
    assert_eq!(alone(&node)[0].1, PositionState::At(90));
    second.abort();
}

/// As segmentio/kafka-go reads.
#[tokio::test]
async fn a_member_may_have_a_connection_for_each_partition() {
    let node = Node::new();
    node.member("g", client("app", 1)).await;
    fetch(&node, &client("app", 2), 0, 250);
    fetch(&node, &client("app", 3), 1, 250);
    assert_eq!(alone(&node), []);
}

#[tokio::test]
async fn a_member_that_restarted_does_not_hide_a_consumer_of_its_name() {
    let node = Node::new();
    let (member_id, _) = node.member("g", client("app", 1)).await;
    fetch(&node, &client("app", 2), 0, 250);
    node.leave("g", &member_id).await;
    node.positions.disconnected(&client("app", 2));
    node.member("g", client("app", 3)).await;
    assert_eq!(alone(&node), []);
    fetch(&node, &client("app", 4), 0, 260);
    assert_eq!(alone(&node), []);
    fetch(&node, &client("app", 5), 0, 90);
    assert_eq!(alone(&node)[0].1, PositionState::At(90));
}
