use tidemark_core::retention::PositionState;

use crate::groups::harness::*;

#[test]
fn readers_are_committers_members_and_owners() {
    let mut harness = Harness::default();
    assert_eq!(harness.commit(commit_request("simple", "orders", 3, 30)), None);
    harness.stable("live", 2);
    harness.topic("other", 5, 1);
    let readers = harness.coordinator.readers_of("orders");
    let shown: Vec<_> = readers
        .iter()
        .map(|reader| {
            let owned: Vec<_> = reader.owned.iter().copied().collect();
            (
                &*reader.group,
                reader.state,
                reader.members,
                reader.subscribed,
                owned,
            )
        })
        .collect();
    assert_eq!(
        shown,
        [
            ("live", "Stable", 2, true, vec![0, 1]),
            ("simple", "Empty", 0, false, vec![])
        ]
    );
    assert_eq!(readers[1].committed[&3].offset, 30);
    assert_eq!(harness.coordinator.readers_of("other"), []);
}

/// Whether a group counts on a topic beyond its commits: it left it lately, and how many partitions it knew.
fn interest(harness: &Harness, group: &str, topic: &str) -> Option<(bool, Option<i32>)> {
    let readers = harness.coordinator.readers_of(topic);
    let reader = readers.iter().find(|reader| *reader.group == *group)?;
    Some((reader.subscribed_last, reader.partitions_at_first))
}

#[test]
fn a_group_that_left_without_a_commit_is_a_reader_for_as_long_as_a_commit_would_last() {
    let mut harness = Harness::default();
    let (ids, _) = harness.stable("left", 1);
    harness.leave("left", &[&ids[0]]).unwrap();
    harness.stable("killed", 1);
    harness.advance(45_000);
    assert_eq!(harness.state("killed"), Some("Empty"));
    for _ in 0..2 {
        harness.advance(3 * DAY_MS);
        harness.expire();
        harness = harness.restarted();
        assert_eq!(interest(&harness, "left", "orders"), Some((true, None)));
        assert_eq!(interest(&harness, "killed", "orders"), Some((true, None)));
    }
    harness.advance(DAY_MS);
    harness.expire();
    assert_eq!(harness.coordinator.readers_of("orders"), []);
    assert_eq!((harness.state("left"), harness.state("killed")), (None, None));
    assert_eq!(harness.restarted().coordinator.readers_of("orders"), []);
}

#[test]
fn an_expired_group_was_at_the_log_start_where_it_had_not_begun_or_was_beyond_the_end() {
    let mut harness = Harness::default();
    for (group, partition, offset) in [("g", 0, 5), ("g", 1, 500), ("simple", 0, 5)] {
        assert_eq!(
            harness.commit(commit_request(group, "orders", partition, offset)),
            None
        );
    }
    harness.step(|coordinator, step| coordinator.mark_beyond_end(|_, _| Some(100), step));
    let (ids, _) = harness.stable("g", 1);
    harness.leave("g", &[&ids[0]]).unwrap();
    harness.advance(8 * DAY_MS);
    harness.step(|coordinator, step| coordinator.expire(&Default::default(), |_, _| Some(2), step));
    let removed = harness.coordinator.take_removed().into_iter();
    let partitions = removed.filter(|commit| *commit.key.group == *"g" && commit.key.partition < 3);
    assert_eq!(
        Vec::from_iter(partitions.map(|commit| (commit.key.partition, commit.last.beyond_end))),
        [(0, false), (1, true), (2, true)]
    );
    let coordinator = harness.restarted().coordinator;
    let id = coordinator.topics.by_name("orders").unwrap().id;
    let states = |group: &str| {
        let reader = coordinator.reader(&group.into(), "orders").reader(id, 3);
        Vec::from_iter(reader.positions.iter().map(|position| position.state))
    };
    let expired = |offset| PositionState::Expired(Some(offset));
    assert_eq!(states("g"), [5, 2, 2].map(expired));
    assert_eq!(
        states("simple"),
        [expired(5), PositionState::Absent, PositionState::Absent]
    );
}

#[test]
fn a_group_that_expires_again_keeps_the_offsets_that_it_has_not_committed_again() {
    let mut harness = Harness::default();
    for partitions in [&[0, 1][..], &[1]] {
        for partition in partitions {
            assert_eq!(harness.commit(commit_request("g", "orders", *partition, 8)), None);
        }
        let (ids, _) = harness.stable("g", 1);
        harness.leave("g", &[&ids[0]]).unwrap();
        harness.advance(8 * DAY_MS);
        let required = [("orders".to_owned(), "g".to_owned())].into();
        harness.step(|coordinator, step| coordinator.expire(&required, |_, _| Some(2), step));
    }
    let coordinator = harness.restarted().coordinator;
    let id = coordinator.topics.by_name("orders").unwrap().id;
    let reader = coordinator.reader(&"g".into(), "orders").reader(id, 2);
    assert_eq!(
        [0, 1].map(|partition| reader.position(partition).state),
        [PositionState::Expired(Some(8)); 2]
    );
}

/// Two services under one group id, each with its own topic.
#[test]
fn a_topic_that_only_one_member_subscribed_to_counts_after_that_member_left() {
    let mut harness = Harness::default();
    harness.topic("other", 2, 1);
    let (ids, _) = harness.stable("g", 1);
    let other = join_request("g").with_protocols(protocol("range", subscription(&["other"])));
    let second = harness.join_version(3, other);
    harness.join(join_request("g").with_member_id(text(ids[0].clone())));
    let second = harness.joined(second).unwrap().member_id;
    harness.leave("g", &[&ids[0]]).unwrap();
    let again = harness.join(
        join_request("g")
            .with_member_id(text(second))
            .with_protocols(protocol("range", subscription(&["other"]))),
    );
    assert_eq!(harness.joined(again).unwrap().error(), None);
    assert_eq!(interest(&harness, "g", "orders"), Some((true, None)));
    assert_eq!(interest(&harness, "g", "other"), Some((false, None)));
}

#[test]
fn a_group_that_left_counts_under_the_other_protocol_too_and_can_be_deleted() {
    let mut harness = Harness::default();
    let (ids, _) = harness.stable("g", 1);
    harness.leave("g", &[&ids[0]]).unwrap();
    let beat = |member_epoch: i32, topic: &str| {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text("g")))
            .with_member_id(text("m"))
            .with_member_epoch(member_epoch)
            .with_rebalance_timeout_ms(300_000)
            .with_subscribed_topic_names(topic_names(Some(vec![topic.to_owned()])))
            .with_topic_partitions(partitions_of(Some(Vec::new())))
    };
    harness.topic("other", 2, 1);
    harness.consumer(beat(0, "other")).unwrap();
    harness.consumer(beat(-1, "other")).unwrap();
    assert_eq!(interest(&harness, "g", "orders"), Some((true, None)));
    assert_eq!(interest(&harness, "g", "other"), Some((true, None)));
    let mut step = CoordinatorStep::at(harness.now);
    assert_eq!(harness.coordinator.delete_group("g", &mut step), Ok(()));
    assert!(step.changed.contains(&("orders".into(), "g".into())));
    harness.take(step);
    assert_eq!(harness.coordinator.readers_of("orders"), []);
    assert_eq!(harness.restarted().coordinator.readers_of("other"), []);
}

#[test]
fn a_group_knows_the_partitions_there_were_at_its_first_commit() {
    let mut harness = Harness::default();
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 7)), None);
    harness.topic("orders", 1, 8);
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 8)), None);
    let mut harness = harness.restarted();
    assert_eq!(interest(&harness, "g", "orders"), Some((false, Some(6))));
    // A group that deletes its commits no longer reads the topic.
    harness.delete_offsets("g", &[("orders", &[0])]).unwrap();
    assert_eq!(interest(&harness, "g", "orders"), None);
    assert_eq!(interest(&harness.restarted(), "g", "orders"), None);
}

#[test]
fn a_group_knows_only_the_partitions_of_a_topic_that_was_created_again() {
    let mut harness = Harness::default();
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 7)), None);
    harness.delete_topic("orders");
    harness.topic("orders", 2, 2);
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 1)), None);
    assert_eq!(interest(&harness, "g", "orders"), Some((false, Some(2))));
}

#[test]
fn a_group_that_commits_after_its_last_member_left_stays_a_reader() {
    let mut harness = Harness::default();
    let (ids, _) = harness.stable("g", 1);
    harness.leave("g", &[&ids[0]]).unwrap();
    harness.advance(6 * DAY_MS);
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 7)), None);
    harness.advance(7 * DAY_MS - 1);
    harness.expire();
    assert_eq!(harness.committed("g", "orders", 0), Some(7));
    harness.advance(1);
    harness.expire();
    assert_eq!(harness.committed("g", "orders", 0), None);
}

#[test]
fn the_former_positions_of_one_topic_do_not_displace_those_of_another() {
    let mut harness = Harness::with(crate::groups::config::GroupConfig {
        max_former_positions: 3,
        ..Default::default()
    });
    harness.topic("greedy", 2, 6);
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 7)), None);
    harness.delete_topic("orders");
    harness.advance(1_000);
    for partition in 0..6 {
        assert_eq!(
            harness.commit(commit_request("own", "greedy", partition, 1)),
            None
        );
    }
    harness.delete_topic("greedy");
    harness.expire();
    let kept = |group, topic| {
        harness
            .coordinator
            .reader(&std::sync::Arc::from(group), topic)
            .former
            .len()
    };
    assert_eq!([kept("g", "orders"), kept("own", "greedy")], [1, 2]);
}

#[test]
fn a_mark_follows_the_commit_that_is_being_written() {
    use crate::groups::record::CoordinatorRecord;
    for (stored, pending, marks) in [(80, 100, 1), (100, 50, 0)] {
        let mut harness = Harness::default();
        assert_eq!(harness.commit(commit_request("g", "orders", 0, stored)), None);
        let (request, mut step) = (
            commit_request("g", "orders", 0, pending),
            CoordinatorStep::at(harness.now),
        );
        harness
            .coordinator
            .commit_offsets(&context(8), request, &mut step);
        harness.coordinator.mark_beyond_end(|_, _| Some(90), &mut step);
        let is_mark =
            |record: &&_| matches!(record, CoordinatorRecord::Commit { value, .. } if value.beyond_end);
        assert_eq!(step.records.iter().filter(is_mark).count(), marks);
    }
}

#[test]
fn a_group_gets_positions_on_new_partitions_as_soon_as_its_expiry_is_being_written() {
    let mut harness = Harness::default();
    assert_eq!(harness.commit(commit_request("g", "orders", 0, 5)), None);
    let partitions = harness.coordinator.topics.by_name("orders").unwrap().partitions + 2;
    let positions = |harness: &Harness| {
        let coordinator = &harness.coordinator;
        coordinator
            .positions_on_new_partitions(&"g".into(), "orders", partitions, 0)
            .len()
    };
    harness.advance(8 * DAY_MS);
    assert_eq!(positions(&harness), 0);
    harness.hold = true;
    harness.expire();
    assert_eq!(positions(&harness), 2);
    harness.settle(true);
    assert_eq!(positions(&harness), 2);
}
