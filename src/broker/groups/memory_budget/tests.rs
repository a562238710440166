use std::sync::Arc;

use bytes::Bytes;
use tidemark_net::principal::Principal;
use tidemark_protocol::error_code::ErrorCode;

use crate::groups::config::GroupConfig;
use crate::groups::harness::*;

fn bounded(max_groups: usize, max_group_bytes: usize, max_bytes: usize) -> Harness {
    Harness::with(GroupConfig {
        max_groups,
        max_group_bytes,
        max_bytes,
        ..GroupConfig::default()
    })
}

fn large_join(group: &str, bytes: usize) -> JoinGroupRequest {
    join_request(group).with_protocols(protocol("range", Bytes::from(vec![0; bytes])))
}

fn join_error(harness: &mut Harness, request: JoinGroupRequest) -> Option<ErrorCode> {
    let token = harness.join(request);
    harness.joined(token).and_then(|reply| reply.error())
}

fn beat(group: &str, member: &str, topics: Vec<String>) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text(member))
        .with_member_epoch(0)
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(topic_names(Some(topics)))
        .with_topic_partitions(partitions_of(Some(Vec::new())))
}

#[test]
fn one_group_too_many_is_refused_by_every_way_in_and_the_others_go_on() {
    let mut harness = bounded(2, 1 << 20, 1 << 20);
    let (ids, generation) = harness.stable("a", 1);
    assert_eq!(harness.commit(commit_request("b", "orders", 0, 7)), None);

    let refused = Some(ErrorCode::GroupMaxSizeReached);
    assert_eq!(join_error(&mut harness, join_request("c")), refused);
    let reply = harness.consumer(beat("c", "m", vec!["orders".to_owned()]));
    let refusal = reply.unwrap_err();
    assert_eq!(refusal.code, ErrorCode::GroupMaxSizeReached);
    assert!(
        refusal.message.contains("There are 2 groups"),
        "{}",
        refusal.message
    );
    assert_eq!(
        harness.commit(commit_request("c", "orders", 0, 7)),
        Some(ErrorCode::InvalidCommitOffsetSize)
    );
    assert_eq!(harness.state("c"), None);

    assert_eq!(harness.heartbeat("a", &ids[0], generation), Ok(()));
    assert_eq!(harness.commit(commit_request("b", "orders", 0, 9)), None);
    assert_eq!(harness.commit(commit_request("b", "orders", 1, 9)), None);
    // A deleted group releases its memory.
    let mut step = CoordinatorStep::at(harness.now);
    harness.coordinator.delete_group("b", &mut step).unwrap();
    harness.take(step);
    assert_eq!(harness.commit(commit_request("c", "orders", 0, 7)), None);
}

#[test]
fn a_group_holds_so_much_metadata_and_no_more() {
    let mut harness = bounded(10, 100 << 10, 1 << 20);
    let (ids, _) = harness.stable("a", 1);
    assert_eq!(
        join_error(&mut harness, large_join("a", 120 << 10)),
        Some(ErrorCode::GroupMaxSizeReached)
    );
    // A member that is there cannot grow beyond the bound either, and stays what it was.
    let grown = large_join("a", 120 << 10).with_member_id(text(ids[0].clone()));
    assert_eq!(
        join_error(&mut harness, grown),
        Some(ErrorCode::GroupMaxSizeReached)
    );
    assert_eq!(harness.state("a"), Some("Stable"));
    // Another group has a bound of its own.
    assert_eq!(
        join_error(&mut harness, large_join("b", 90 << 10)),
        Some(ErrorCode::MemberIdRequired)
    );
}

#[test]
fn an_assignment_that_is_too_large_is_refused() {
    let mut harness = bounded(10, 20 << 10, 1 << 20);
    let (ids, generation) = harness.stable("a", 1);
    let token = harness.join(large_join("a", 10).with_member_id(text(ids[0].clone())));
    harness.advance(10_000);
    let generation = match harness.joined(token) {
        Some(reply) => reply.generation_id,
        None => generation,
    };
    let huge = vec![(ids[0].clone(), Bytes::from(vec![0; 30 << 10]))];
    let token = harness.sync(sync_request("a", &ids[0], generation, huge));
    assert_eq!(
        harness.synced(token).unwrap().error(),
        Some(ErrorCode::UnknownServerError)
    );
    let token = harness.sync(sync_request("a", &ids[0], generation, Vec::new()));
    assert_eq!(harness.synced(token).unwrap().error(), None);
}

#[test]
fn ids_that_nobody_comes_back_for_are_bounded() {
    let mut harness = Harness::with(GroupConfig {
        max_size: 3,
        ..GroupConfig::default()
    });
    for _ in 0..3 {
        assert_eq!(
            join_error(&mut harness, join_request("a")),
            Some(ErrorCode::MemberIdRequired)
        );
    }
    assert_eq!(
        join_error(&mut harness, join_request("a")),
        Some(ErrorCode::GroupMaxSizeReached)
    );
    harness.advance(45_000);
    assert_eq!(
        join_error(&mut harness, join_request("a")),
        Some(ErrorCode::MemberIdRequired)
    );
}

/// Whatever clients send, memory use stays within the bound and the overshoot of one request.
#[test]
fn groups_members_and_positions_without_end_stay_within_the_bound() {
    let most = 512 << 10;
    let mut harness = bounded(1_000_000, most, most);
    let (ids, generation) = harness.stable("member", 1);
    assert_eq!(harness.commit(commit_request("honest", "orders", 0, 1)), None);
    let mut refused = 0;
    for number in 0..2_000 {
        let group = format!("{number}-{}", "g".repeat(300));
        let results = [
            join_error(&mut harness, large_join(&group, 900)),
            harness
                .consumer(beat(&format!("{group}-new"), "m", vec!["x".repeat(900)]))
                .err()
                .map(|refusal| refusal.code),
            harness.commit(
                commit_request(&format!("{group}-commits"), "orders", 0, 1).with_topics(vec![commit_topic(
                    "orders",
                    vec![commit_partition(0, 1).with_committed_metadata(Some(text("n".repeat(4_000))))],
                )]),
            ),
        ];
        let full = [ErrorCode::GroupMaxSizeReached, ErrorCode::InvalidCommitOffsetSize];
        refused += results
            .iter()
            .flatten()
            .filter(|error| full.contains(error))
            .count();
    }
    let held = harness.coordinator.held_bytes();
    assert!((most / 2..most + 8_192).contains(&held), "{held}");
    assert!(refused > 5_000, "{refused}");
    // Who was there goes on, and the weights add up again once everything is over.
    for offset in 0..10 {
        assert_eq!(
            harness.commit(commit_request("honest", "orders", 0, offset)),
            None
        );
    }
    assert_eq!(harness.heartbeat("member", &ids[0], generation), Ok(()));
    harness.advance(1_000_000);
    harness.now.wall_ms += 30 * DAY_MS;
    harness.expire();
    let topics = harness.coordinator.held_bytes();
    assert!(topics < most, "{topics}");
    assert_eq!(
        join_error(&mut harness, join_request("next")),
        Some(ErrorCode::MemberIdRequired)
    );
}

#[test]
fn weights_come_back_when_everything_is_gone() {
    let mut harness = Harness::default();
    let empty = harness.coordinator.held_bytes();
    let (ids, _) = harness.stable("a", 3);
    let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
    harness
        .consumer(beat("b", "m", vec!["orders".to_owned()]))
        .unwrap();
    for group in ["c", "d"] {
        assert_eq!(harness.commit(commit_request(group, "orders", 2, 7)), None);
        assert_eq!(harness.commit(commit_request(group, "orders", 2, 8)), None);
    }
    assert!(harness.coordinator.held_bytes() > empty + 4_000);
    let reply = harness.leave("a", &ids);
    assert!(reply.unwrap().iter().all(Option::is_none));
    let mut away = beat("b", "m", Vec::new());
    away.member_epoch = -1;
    harness.consumer(away).unwrap();
    for group in ["a", "b", "c", "d"] {
        let mut step = CoordinatorStep::at(harness.now);
        harness.coordinator.delete_group(group, &mut step).unwrap();
        harness.take(step);
    }
    assert_eq!(harness.coordinator.held_bytes(), empty);
}

#[test]
fn one_address_leaves_groups_for_the_others() {
    let mut harness = bounded(100, 1 << 20, 1 << 30);
    let mut join_from = |host: &str, group: &str| {
        let mut context = context(9);
        Arc::make_mut(&mut context.client).host = host.into();
        let token = harness.join_as(context, join_request(group));
        harness.joined(token).and_then(|reply| reply.error())
    };
    let refused = Some(ErrorCode::GroupMaxSizeReached);
    let made = (0..100)
        .take_while(|number| join_from("/10.0.0.1", &format!("greedy-{number}")) != refused)
        .count();
    assert_eq!(made, 75);
    assert_ne!(join_from("/10.0.0.2", "honest"), refused);
    // Who is in a group goes on.
    assert_ne!(join_from("/10.0.0.1", "greedy-0"), refused);
}

#[test]
fn one_principal_has_one_share_of_groups_from_any_address() {
    let mut harness = bounded(100, 1 << 20, 1 << 30);
    let mut joins = |user: &str, number: usize| {
        let mut context = context(9);
        let client = Arc::make_mut(&mut context.client);
        client.host = format!("/10.0.0.{number}").into();
        client.principal = Principal::user(user);
        let token = harness.join_as(context, join_request(&format!("{user}-{number}")));
        harness.joined(token).and_then(|reply| reply.error()) != Some(ErrorCode::GroupMaxSizeReached)
    };
    assert_eq!((0..100).filter(|number| joins("greedy", *number)).count(), 75);
    assert!(joins("honest", 0));
}

#[test]
fn one_principal_leaves_memory_for_the_others() {
    let mut harness = bounded(1_000_000, 1 << 20, 1 << 20);
    let mut commits = |user: &str, number: usize| {
        let mut context = context(8);
        Arc::make_mut(&mut context.client).principal = Principal::user(user);
        let partition = commit_partition(0, 1).with_committed_metadata(Some(text("n".repeat(4_000))));
        let request = commit_request(&format!("{user}-{number}"), "orders", 0, 1)
            .with_topics(vec![commit_topic("orders", vec![partition])]);
        let response = harness.step(|coordinator, step| coordinator.commit_offsets(&context, request, step));
        response.topics[0].partitions[0].error_code == 0
    };
    let accepted = (0..1_000).filter(|number| commits("greedy", *number)).count();
    assert!((150..170).contains(&accepted), "{accepted}");
    assert!((0..20).all(|number| commits("honest", number)));
    assert!(commits("greedy", 0));
}
