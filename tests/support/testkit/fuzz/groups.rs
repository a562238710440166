//! The group coordinator under any row of requests, with time going by between them.
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupId, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
    ListGroupsRequest, OffsetCommitRequest, SyncGroupRequest,
};
use tidemark_broker::apis::{text, topic_name};
use tidemark_broker::group_coordinator::{ClientIdentity, RequestContext};
use tidemark_broker::groups::classic::Join;
use tidemark_broker::groups::consumer::ConsumerHeartbeat;
use tidemark_broker::groups::step::{CoordinatorStep, DelayedResponse, Now, Token};
use tidemark_broker::groups::topics::TopicImage;
use tidemark_broker::groups::{Coordinator, GroupConfig};

use super::NOW;

/// All sessions and rebalances are over after this long.
const LONG: i64 = 4 * 3_600_000;
/// What one stretch of time may have to do; more is a coordinator that wakes itself without end.
const MOST_TICKS: usize = 10_000;

/// What the coordinator is asked, in steps of four bytes: what, of which group, by whom, and how. In the end
/// every member falls silent, and every pending request must get a response.
pub fn group_coordinator(bytes: &[u8]) {
    let mut groups = Groups::new();
    for &[what, group, who, how] in bytes.as_chunks().0 {
        groups.step(what, group, who, how);
    }
    groups.pass(LONG);
    assert!(groups.waiting.is_empty(), "{:?} wait for ever", groups.waiting);
}

struct Groups {
    coordinator: Coordinator,
    now: Now,
    next: u64,
    /// Group and member of each request without an answer.
    waiting: BTreeMap<Token, (u8, u8)>,
    /// Member id, and generation or epoch, by group and member.
    members: BTreeMap<(u8, u8), (String, i32)>,
}

impl Groups {
    fn new() -> Self {
        let mut groups = Self {
            coordinator: Coordinator::new(GroupConfig::default()),
            now: Now {
                monotonic_ms: 0,
                wall_ms: NOW,
            },
            next: 1,
            waiting: BTreeMap::new(),
            members: BTreeMap::new(),
        };
        groups.topic("orders", 3);
        groups
    }

    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    fn topic(&mut self, name: &str, partitions: i32) {
        let id = format!("{:032x}", self.number()).parse().unwrap_or_default();
        self.coordinator.set_topic(TopicImage {
            name: name.into(),
            id,
            partitions,
        });
    }

    fn take(&mut self, step: CoordinatorStep, durable: bool) {
        let answered: BTreeSet<Token> = step.responses.iter().map(|(token, _)| *token).collect();
        assert_eq!(answered.len(), step.responses.len(), "one request, two answers");
        for (token, response) in step.responses {
            let asked = self.waiting.remove(&token);
            let member = asked.unwrap_or_else(|| panic!("{token} is answered again: {response:?}"));
            if let DelayedResponse::Join(joined) = response
                && !joined.member_id.is_empty()
            {
                let id = joined.member_id.to_string();
                self.members.insert(member, (id, joined.generation_id));
            }
        }
        self.coordinator.written(&step.records, durable);
    }

    fn pass(&mut self, ms: i64) {
        let end_ms = self.now.monotonic_ms + ms;
        let started_ms = self.now.wall_ms - self.now.monotonic_ms;
        for tick in 0.. {
            assert!(tick < MOST_TICKS, "the coordinator wakes itself without end");
            let due = self.coordinator.next_deadline().filter(|at_ms| *at_ms <= end_ms);
            self.now.monotonic_ms = due.unwrap_or(end_ms).max(self.now.monotonic_ms);
            self.now.wall_ms = started_ms + self.now.monotonic_ms;
            if due.is_none() {
                return;
            }
            let mut step = CoordinatorStep::at(self.now);
            self.coordinator.tick(&mut step);
            self.take(step, true);
        }
    }

    fn step(&mut self, what: u8, group: u8, who: u8, how: u8) {
        let (group, who) = (group % 3, who % 4);
        let name = format!("group-{group}");
        let (member_id, generation) = self.members.get(&(group, who)).cloned().unwrap_or_default();
        let generation = generation.wrapping_add(i32::from(how % 8 == 7));
        let instance_id = (how & 0x40 != 0).then(|| text(format!("instance-{who}")));
        let group_id = GroupId(text(name.as_str()));
        let client = ClientIdentity {
            id: "fuzzed".into(),
            host: "/127.0.0.1".into(),
            connection: u64::from(who),
            principal: tidemark_net::principal::Principal::anonymous(),
        };
        let context = |version| RequestContext {
            permissions: Default::default(),
            version,
            client: Arc::new(client.clone()),
        };
        let mut step = CoordinatorStep::at(self.now);
        match what % 12 {
            0 | 1 => {
                let token = self.number();
                let protocol = |name: &str| {
                    JoinGroupRequestProtocol::default()
                        .with_name(text(name))
                        .with_metadata(b"\0\0\0\0\0\x01\0\x06orders\xff\xff\xff\xff".to_vec().into())
                };
                let request = JoinGroupRequest::default()
                    .with_group_id(group_id)
                    .with_member_id(text(member_id))
                    .with_group_instance_id(instance_id)
                    .with_session_timeout_ms(6_000 + i32::from(how) * 1_000)
                    .with_rebalance_timeout_ms(i32::from(how) * 2_000)
                    .with_protocol_type(text(if how == 99 { "connect" } else { "consumer" }))
                    .with_protocols(match how % 3 {
                        0 => vec![protocol("range")],
                        1 => vec![protocol("sticky"), protocol("range")],
                        _ => vec![protocol("sticky")],
                    });
                let join = Join {
                    token,
                    // With and without MEMBER_ID_REQUIRED, and with SkipAssignment.
                    context: context(if how & 0x10 == 0 {
                        3
                    } else if how & 0x20 == 0 {
                        8
                    } else {
                        9
                    }),
                    request,
                    new_id: format!("{token:032x}").parse().unwrap_or_default(),
                };
                self.waiting.insert(token, (group, who));
                self.coordinator.join_group(join, &mut step);
            }
            2 | 3 => {
                let token = self.number();
                let members = self.members.iter().filter(|((of, _), _)| *of == group);
                let assignments = members.map(|(_, (id, _))| {
                    SyncGroupRequestAssignment::default()
                        .with_member_id(text(id.as_str()))
                        .with_assignment(b"some".to_vec().into())
                });
                let request = SyncGroupRequest::default()
                    .with_group_id(group_id)
                    .with_generation_id(generation)
                    .with_member_id(text(member_id))
                    .with_group_instance_id(instance_id)
                    .with_assignments(assignments.collect());
                self.waiting.insert(token, (group, who));
                self.coordinator.sync_group(token, &request, &mut step);
            }
            4 => {
                let request = HeartbeatRequest::default()
                    .with_group_id(group_id)
                    .with_generation_id(generation)
                    .with_member_id(text(member_id))
                    .with_group_instance_id(instance_id);
                let _ = self.coordinator.heartbeat(&request, self.now);
            }
            5 => {
                let leaving = MemberIdentity::default()
                    .with_member_id(text(member_id))
                    .with_group_instance_id(instance_id);
                let request = LeaveGroupRequest::default()
                    .with_group_id(group_id)
                    .with_members(vec![leaving]);
                self.coordinator.leave_group(&request, &mut step);
            }
            6 => {
                let partition = OffsetCommitRequestPartition::default()
                    .with_partition_index(i32::from(how % 5) - 1)
                    .with_committed_offset(i64::from(how));
                let topic = OffsetCommitRequestTopic::default()
                    .with_name(topic_name("orders"))
                    .with_partitions(vec![partition]);
                let request = OffsetCommitRequest::default()
                    .with_group_id(group_id)
                    .with_generation_id_or_member_epoch(if how & 1 == 0 { generation } else { -1 })
                    .with_member_id(text(member_id))
                    .with_group_instance_id(instance_id)
                    .with_retention_time_ms(if how == 5 { 1 } else { -1 })
                    .with_topics(vec![topic]);
                self.coordinator.commit_offsets(&context(9), request, &mut step);
            }
            7 | 8 => {
                let id = format!("consumer-{group}-{who}");
                let joins = generation == 0 || how % 8 == 6;
                let request = ConsumerGroupHeartbeatRequest::default()
                    .with_group_id(group_id)
                    .with_member_id(text(id.as_str()))
                    .with_member_epoch(match how % 8 {
                        4 => -1,
                        5 => -2,
                        _ if joins => 0,
                        _ => generation,
                    })
                    .with_instance_id(instance_id)
                    .with_rebalance_timeout_ms(if joins { 30_000 } else { -1 })
                    .with_subscribed_topic_names(joins.then(|| vec![topic_name("orders")]))
                    .with_subscribed_topic_regex((how & 0x20 != 0).then(|| text("ord.*")))
                    .with_topic_partitions(joins.then(Vec::new));
                let heartbeat = ConsumerHeartbeat {
                    context: context(1),
                    request,
                    new_id: id.clone(),
                };
                let response = self.coordinator.consumer_group_heartbeat(&heartbeat, &mut step);
                if let Ok(response) = response {
                    self.members.insert((group, who), (id, response.member_epoch));
                }
            }
            9 => self.pass(i64::from(how) * i64::from(how) * 20),
            10 if how & 1 == 0 => self.topic("orders", i32::from(how % 7) + 1),
            10 => self.coordinator.remove_topic("orders", &mut step),
            _ if how & 1 == 0 => self
                .coordinator
                .expire(&HashSet::new(), |_, _| Some(0), &mut step),
            _ => drop(self.coordinator.delete_group(&name, &mut step)),
        }
        self.take(step, how != 0xee);
        let _ = self.coordinator.describe_group(&name);
        let _ = self.coordinator.describe_consumer_group(&name);
        assert!(self.coordinator.list_groups(&ListGroupsRequest::default()).len() <= 3);
    }
}
