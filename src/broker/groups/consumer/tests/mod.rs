use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::messages::{ConsumerGroupHeartbeatResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::groups::harness::*;

const GROUP: &str = "group";

/// Partitions by topic id.
type Assigned = Vec<(Uuid, Vec<i32>)>;

fn assigned(response: &ConsumerGroupHeartbeatResponse) -> Option<Assigned> {
    let topics = response.assignment.as_ref()?.topic_partitions.iter();
    Some(
        topics
            .map(|topic| (topic.topic_id, topic.partitions.clone()))
            .collect(),
    )
}

fn orders() -> Uuid {
    Uuid::from_u128(1)
}

fn joining(member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(GROUP)))
        .with_member_id(text(member))
        .with_member_epoch(0)
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(topic_names(Some(vec!["orders".to_owned()])))
        .with_topic_partitions(partitions_of(Some(Vec::new())))
}

/// A member that follows its assignment.
struct Consumer {
    id: String,
    epoch: i32,
    owned: BTreeSet<i32>,
    instance: Option<StrBytes>,
    /// The consumer missed an answer, so it sends all fields once more.
    in_full: bool,
}

impl Consumer {
    fn join(harness: &mut Harness, id: &str) -> Self {
        Self::join_as(harness, joining(id))
    }

    fn join_as(harness: &mut Harness, request: ConsumerGroupHeartbeatRequest) -> Self {
        let instance = request.instance_id.clone();
        let reply = harness.consumer(request).unwrap();
        let mut consumer = Self {
            id: reply.member_id.as_deref().unwrap().to_owned(),
            epoch: 0,
            owned: BTreeSet::new(),
            instance,
            in_full: false,
        };
        consumer.follow(reply);
        consumer
    }

    fn request(&self) -> ConsumerGroupHeartbeatRequest {
        let owned = match self.owned.len() {
            0 => Vec::new(),
            _ => vec![(orders(), self.owned.iter().copied().collect())],
        };
        joining(&self.id)
            .with_member_epoch(self.epoch)
            .with_instance_id(self.instance.clone())
            .with_rebalance_timeout_ms(if self.in_full { 300_000 } else { -1 })
            .with_subscribed_topic_names(topic_names(self.in_full.then(|| vec!["orders".to_owned()])))
            .with_topic_partitions(partitions_of(Some(owned)))
    }

    fn follow(&mut self, reply: ConsumerGroupHeartbeatResponse) {
        self.epoch = reply.member_epoch;
        self.in_full = false;
        if let Some(assignment) = assigned(&reply) {
            self.owned = assignment
                .into_iter()
                .flat_map(|(topic, partitions)| {
                    assert_eq!(topic, orders());
                    partitions
                })
                .collect();
        }
    }

    fn beat(&mut self, harness: &mut Harness) {
        let reply = harness.consumer(self.request()).unwrap();
        self.follow(reply);
    }
}

fn settle(harness: &mut Harness, consumers: &mut [&mut Consumer]) {
    for _ in 0..6 {
        for consumer in consumers.iter_mut() {
            consumer.beat(harness);
        }
    }
}

#[test]
fn a_member_gets_everything_at_once_and_hears_nothing_new_then() {
    let mut harness = Harness::default();
    let consumer = Consumer::join(&mut harness, "a");
    assert_eq!(consumer.owned, (0..6).collect());
    assert_eq!(consumer.epoch, 1);
    assert_eq!(harness.state(GROUP), Some("Stable"));
    let reply = harness.consumer(consumer.request()).unwrap();
    assert_eq!((reply.member_epoch, reply.assignment), (1, None));
    assert_eq!(reply.heartbeat_interval_ms, 5_000);
    // A full request is answered in full.
    let full = consumer
        .request()
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(topic_names(Some(vec!["orders".to_owned()])));
    let reply = harness.consumer(full).unwrap();
    assert_eq!(assigned(&reply), Some(vec![(orders(), vec![0, 1, 2, 3, 4, 5])]));
}

#[test]
fn no_partition_is_given_on_before_it_was_given_up() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    assert_eq!((b.owned.len(), b.epoch), (0, 2));
    assert_eq!(harness.state(GROUP), Some("Reconciling"));
    // "a" is asked to give three up and has not done so yet.
    let owned_before = a.owned.clone();
    a.beat(&mut harness);
    assert_eq!((a.owned.len(), a.epoch), (3, 1));
    b.beat(&mut harness);
    assert!(b.owned.is_empty());
    let kept = std::mem::replace(&mut a.owned, owned_before);
    a.beat(&mut harness);
    assert_eq!(a.epoch, 1, "it still owns what it is to give up");
    b.beat(&mut harness);
    assert!(b.owned.is_empty());
    // Now it has.
    a.owned = kept;
    a.beat(&mut harness);
    assert_eq!(a.epoch, 2);
    b.beat(&mut harness);
    assert_eq!(b.owned.len(), 3);
    assert!(a.owned.is_disjoint(&b.owned));
    assert_eq!(harness.state(GROUP), Some("Stable"));
}

#[test]
fn a_member_that_does_not_give_up_in_time_is_removed() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    let owned = a.owned.clone();
    a.beat(&mut harness);
    for _ in 0..20 {
        harness.advance(14_999);
        a.owned = owned.clone();
        a.beat(&mut harness);
        b.beat(&mut harness);
    }
    assert!(b.owned.is_empty());
    harness.advance(20);
    let error = harness.consumer(a.request()).unwrap_err();
    assert_eq!(error.code, ErrorCode::UnknownMemberId);
    b.beat(&mut harness);
    assert_eq!(b.owned.len(), 6);
}

#[test]
fn a_silent_member_is_removed_and_its_partitions_are_taken_over() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut a, &mut b]);
    harness.advance(30_000);
    b.beat(&mut harness);
    harness.advance(15_000);
    assert_eq!(harness.state(GROUP), Some("Assigning"));
    b.beat(&mut harness);
    assert_eq!(b.owned.len(), 6);
}

#[test]
fn a_member_that_leaves_hands_over_at_once() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut a, &mut b]);
    let leaving = a.request().with_member_epoch(-1);
    assert_eq!(harness.consumer(leaving).unwrap().member_epoch, -1);
    b.beat(&mut harness);
    assert_eq!(b.owned.len(), 6);
    let leaving = b.request().with_member_epoch(-1);
    harness.consumer(leaving).unwrap();
    assert_eq!(harness.state(GROUP), Some("Empty"));
}

#[test]
fn epochs_fence() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut a, &mut b]);
    let ahead = a.request().with_member_epoch(a.epoch + 1);
    assert_eq!(
        harness.consumer(ahead).unwrap_err().code,
        ErrorCode::FencedMemberEpoch
    );
    // The answer with the new epoch got lost: the old one may go on with what it has.
    let missed = a.request().with_member_epoch(a.epoch - 1);
    let reply = harness.consumer(missed.clone()).unwrap();
    assert_eq!(reply.member_epoch, a.epoch);
    let owns_too_much =
        missed.with_topic_partitions(partitions_of(Some(vec![(orders(), vec![0, 1, 2, 3, 4, 5])])));
    assert_eq!(
        harness.consumer(owns_too_much).unwrap_err().code,
        ErrorCode::FencedMemberEpoch
    );
    let stranger = a.request().with_member_id(text("stranger"));
    assert_eq!(
        harness.consumer(stranger).unwrap_err().code,
        ErrorCode::UnknownMemberId
    );
    let other_group = a.request().with_group_id(GroupId(text("other")));
    assert_eq!(
        harness.consumer(other_group).unwrap_err().code,
        ErrorCode::GroupIdNotFound
    );
}

#[test]
fn requests_are_checked_before_anything_is_made() {
    let mut harness = Harness::default();
    let base = || joining("a");
    let invalid = [
        base().with_group_id(GroupId(text(""))),
        base().with_member_id(text("")),
        base().with_instance_id(Some(text(""))),
        base().with_rack_id(Some(text(""))),
        base().with_rebalance_timeout_ms(-1),
        base().with_topic_partitions(None),
        base().with_topic_partitions(partitions_of(Some(vec![(orders(), vec![0])]))),
        base().with_subscribed_topic_names(None),
        base().with_member_epoch(-2),
        base().with_member_epoch(-3),
    ];
    for request in invalid {
        let shown = format!("{request:?}");
        let error = harness.consumer(request).unwrap_err();
        assert_eq!(error.code, ErrorCode::InvalidRequest, "{shown}");
    }
    let error = harness
        .consumer(base().with_server_assignor(Some(text("sticky"))))
        .unwrap_err();
    assert_eq!(error.code, ErrorCode::UnsupportedAssignor);
    assert!(error.message.contains("uniform, range"), "{}", error.message);
    let error = harness
        .consumer(base().with_subscribed_topic_regex(Some(text("("))))
        .unwrap_err();
    assert_eq!(error.code, ErrorCode::InvalidRegularExpression);
    assert_eq!(harness.state(GROUP), None);
    // Version 0 may leave the choice of its id to the coordinator.
    let reply = harness.consumer_version(0, base().with_member_id(text("")));
    assert!(!reply.unwrap().member_id.unwrap().is_empty());
}

#[test]
fn a_pattern_matches_whole_names_and_topics_that_come_later() {
    let mut harness = Harness::default();
    let request = joining("a")
        .with_subscribed_topic_names(None)
        .with_subscribed_topic_regex(Some(text("ord.*|new")));
    let reply = harness.consumer(request).unwrap();
    assert_eq!(assigned(&reply), Some(vec![(orders(), vec![0, 1, 2, 3, 4, 5])]));
    harness.topic("new", 2, 1);
    harness.topic("newer", 3, 1);
    let beat = joining("a")
        .with_member_epoch(reply.member_epoch)
        .with_rebalance_timeout_ms(-1)
        .with_subscribed_topic_names(None)
        .with_topic_partitions(None);
    let reply = harness.consumer(beat).unwrap();
    assert_eq!(
        assigned(&reply),
        Some(vec![
            (orders(), vec![0, 1, 2, 3, 4, 5]),
            (Uuid::from_u128(2), vec![0])
        ])
    );
    let readers = harness.coordinator.readers_of("new");
    assert!(readers[0].subscribed && readers[0].owned == BTreeSet::from([0]));
    assert_eq!(harness.coordinator.readers_of("newer"), []);
}

#[test]
fn new_partitions_are_assigned_and_topics_that_are_gone_are_not() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    harness.topic("orders", 1, 8);
    a.beat(&mut harness);
    assert_eq!((a.owned.len(), a.epoch), (8, 2));
    harness.delete_topic("orders");
    a.beat(&mut harness);
    assert!(a.owned.is_empty());
}

fn fixed(member: &str) -> ConsumerGroupHeartbeatRequest {
    joining(member).with_instance_id(Some(text("one")))
}

#[test]
fn a_static_member_that_is_away_keeps_its_partitions() {
    let mut harness = Harness::default();
    let mut one = Consumer::join_as(&mut harness, fixed("a"));
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut one, &mut b]);
    let epoch = b.epoch;
    let error = harness.consumer(fixed("c")).unwrap_err();
    assert_eq!(error.code, ErrorCode::UnreleasedInstanceId);
    let away = one.request().with_member_epoch(-2);
    assert_eq!(harness.consumer(away).unwrap().member_epoch, -2);
    b.beat(&mut harness);
    assert_eq!((b.owned.len(), b.epoch), (3, epoch));
    let back = Consumer::join_as(&mut harness, fixed("c"));
    assert_eq!((&back.owned, back.epoch), (&one.owned, epoch));
    assert_eq!(harness.state(GROUP), Some("Stable"));
    // The former self is fenced.
    let error = harness.consumer(one.request()).unwrap_err();
    assert_eq!(error.code, ErrorCode::FencedInstanceId);
}

#[test]
fn a_static_member_that_stays_away_is_removed() {
    let mut harness = Harness::default();
    let mut one = Consumer::join_as(&mut harness, fixed("a"));
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut one, &mut b]);
    let away = one.request().with_member_epoch(-2);
    harness.consumer(away).unwrap();
    for _ in 0..3 {
        harness.advance(15_000);
        b.beat(&mut harness);
    }
    assert_eq!(b.owned.len(), 6);
    // Its instance id is free again.
    let reply = harness.consumer(fixed("c"));
    assert!(reply.is_ok());
}

#[test]
fn members_commit_and_fetch_with_their_epoch() {
    let mut harness = Harness::default();
    let a = Consumer::join(&mut harness, "a");
    let mut commit = |epoch: i32, member: &str, version: i16| {
        let request = commit_request(GROUP, "orders", 0, 3)
            .with_generation_id_or_member_epoch(epoch)
            .with_member_id(text(member));
        harness.commit_version(version, request)
    };
    assert_eq!(commit(a.epoch, "a", 9), None);
    assert_eq!(commit(a.epoch + 1, "a", 9), Some(ErrorCode::StaleMemberEpoch));
    assert_eq!(commit(a.epoch, "b", 9), Some(ErrorCode::UnknownMemberId));
    assert_eq!(commit(a.epoch, "a", 8), Some(ErrorCode::UnsupportedVersion));
    assert_eq!(commit(-1, "", 9), Some(ErrorCode::UnknownMemberId));
    let fetch = |member: Option<&str>, epoch: i32| {
        let request = fetch_request(GROUP, None)
            .with_member_id(member.map(text))
            .with_member_epoch(epoch);
        offsets(&harness.coordinator.fetch_offsets(9, request))
    };
    assert!(fetch(None, -1).is_ok());
    assert!(fetch(Some("a"), a.epoch).is_ok());
    assert_eq!(fetch(Some("a"), a.epoch + 1), Err(ErrorCode::StaleMemberEpoch));
    assert_eq!(fetch(Some("b"), a.epoch), Err(ErrorCode::UnknownMemberId));
}

#[test]
fn protocols_do_not_mix_but_an_empty_group_changes_over_with_its_commits() {
    let mut harness = Harness::default();
    let (ids, _) = harness.stable(GROUP, 1);
    let error = harness.consumer(joining("a")).unwrap_err();
    assert_eq!(error.code, ErrorCode::GroupIdNotFound);
    harness.leave(GROUP, &[&ids[0]]).unwrap();
    assert_eq!(harness.commit(commit_request(GROUP, "orders", 0, 3)), None);
    let a = Consumer::join(&mut harness, "a");
    assert_eq!(harness.committed(GROUP, "orders", 0), Some(3));
    let token = harness.join(join_request(GROUP));
    assert_eq!(
        harness.joined(token).unwrap().error(),
        Some(ErrorCode::InconsistentGroupProtocol)
    );
    let leaving = a.request().with_member_epoch(-1);
    harness.consumer(leaving).unwrap();
    let token = harness.join(join_request(GROUP));
    assert_eq!(
        harness.joined(token).unwrap().error(),
        Some(ErrorCode::MemberIdRequired)
    );
    assert_eq!(harness.committed(GROUP, "orders", 0), Some(3));
}

/// Kafka would end the commits of a group that had nothing to commit for long with the first restart of its
/// members.
#[test]
fn commits_of_an_idle_group_last_as_long_after_it_left_as_any() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let commit = commit_request(GROUP, "orders", 0, 3)
        .with_generation_id_or_member_epoch(a.epoch)
        .with_member_id(text("a"));
    assert_eq!(harness.commit_version(9, commit), None);
    for _ in 0..(8 * DAY_MS / 40_000) {
        harness.advance(40_000);
        a.beat(&mut harness);
    }
    harness.expire();
    assert_eq!(harness.committed(GROUP, "orders", 0), Some(3));
    let leaving = a.request().with_member_epoch(-1);
    harness.consumer(leaving).unwrap();
    harness.advance(7 * DAY_MS - 1);
    harness.expire();
    assert_eq!(harness.committed(GROUP, "orders", 0), Some(3));
    harness.advance(1);
    harness.expire();
    assert_eq!(harness.committed(GROUP, "orders", 0), None);
    assert_eq!(harness.state(GROUP), None);
}

#[test]
fn a_group_survives_a_restart() {
    let mut harness = Harness::default();
    let mut a = Consumer::join(&mut harness, "a");
    let mut b = Consumer::join(&mut harness, "b");
    settle(&mut harness, &mut [&mut a, &mut b]);
    let (owned, epoch) = (a.owned.clone(), a.epoch);
    let mut harness = harness.restarted();
    settle(&mut harness, &mut [&mut a, &mut b]);
    assert_eq!(a.owned, owned);
    assert!(a.epoch >= epoch);
    assert_eq!(harness.state(GROUP), Some("Stable"));
    let described = harness.coordinator.describe_consumer_group(GROUP).unwrap();
    assert_eq!(described.members.len(), 2);
    let member = &described.members[0];
    assert_eq!(member.subscribed_topic_names, [TopicName(text("orders"))]);
    assert_eq!(&*member.assignment.topic_partitions[0].topic_name, "orders");
    assert_eq!(
        member.target_assignment.topic_partitions[0].partitions,
        owned.into_iter().collect::<Vec<_>>()
    );
}

mod random;
