//! Rebalances: waiting for members to join, and the next generation.
use std::sync::Arc;

use bytes::Bytes;
use tidemark_protocol::error_code::ErrorCode;

use super::member::sync_error;
use super::{ClassicGroup, ClassicGroupState, JoinTimer};
use crate::groups::step::CoordinatorStep;

impl ClassicGroup {
    fn rebalance_timeout_ms(&self) -> i64 {
        let timeouts = self.members.values().map(|member| member.rebalance_timeout_ms);
        timeouts.max().unwrap_or(0).max(0).into()
    }

    /// Starts a rebalance, or completes the current one if every member has joined.
    pub(super) fn rebalance_or_complete_join(&mut self, step: &mut CoordinatorStep) {
        if self.state == ClassicGroupState::PreparingRebalance {
            self.complete_join_if_all_joined(step);
        } else {
            self.prepare_rebalance(step);
        }
    }

    pub(super) fn prepare_rebalance(&mut self, step: &mut CoordinatorStep) {
        if self.state == ClassicGroupState::CompletingRebalance {
            for member in self.members.values_mut() {
                member.assignment = Bytes::new();
                member.answer_sync(sync_error(ErrorCode::RebalanceInProgress), step);
            }
        }
        self.pending_sync.clear();
        self.sync_deadline_ms = None;
        let was_empty = self.state == ClassicGroupState::Empty;
        self.enter(ClassicGroupState::PreparingRebalance, step);
        if was_empty {
            // More members are likely on their way; without the wait the first would get everything and lose
            // most of it again at once. This holds for a group that became empty as well as for a new one.
            let delay_ms = self.config.initial_rebalance_delay_ms;
            self.join_timer = Some(JoinTimer {
                at_ms: step.deadline(delay_ms),
                initial_remaining_ms: Some((self.rebalance_timeout_ms() - delay_ms).max(0)),
            });
            return;
        }
        self.wait_for_members(step);
        self.complete_join_if_all_joined(step);
    }

    fn wait_for_members(&mut self, step: &CoordinatorStep) {
        self.join_timer = Some(JoinTimer {
            at_ms: step.deadline(self.rebalance_timeout_ms()),
            initial_remaining_ms: None,
        });
    }

    pub(super) fn complete_join_if_all_joined(&mut self, step: &mut CoordinatorStep) {
        let all_joined = self.pending_join.is_empty()
            && self.members.values().all(|member| member.awaiting_join.is_some());
        // The first rebalance of an empty group always waits for its whole delay.
        if self.state == ClassicGroupState::PreparingRebalance
            && self.previous_state != ClassicGroupState::Empty
            && all_joined
        {
            self.complete_join(step);
        }
    }

    pub(super) fn join_timer_fired(&mut self, timer: JoinTimer, step: &mut CoordinatorStep) {
        match timer.initial_remaining_ms {
            Some(remaining_ms) if self.new_member_added && remaining_ms > 0 => {
                let delay_ms = self.config.initial_rebalance_delay_ms.min(remaining_ms);
                self.new_member_added = false;
                self.join_timer = Some(JoinTimer {
                    at_ms: step.deadline(delay_ms),
                    initial_remaining_ms: Some(remaining_ms - delay_ms),
                });
            }
            _ => self.complete_join(step),
        }
    }

    /// Ends the wait for members: those that did not join again are removed, the others get the new
    /// generation.
    fn complete_join(&mut self, step: &mut CoordinatorStep) {
        self.join_timer = None;
        self.new_member_added = false;
        let absent = self.members.values();
        let absent = absent.filter(|member| member.awaiting_join.is_none() && member.instance_id.is_none());
        for member_id in absent.map(|member| Arc::clone(&member.id)).collect::<Vec<_>>() {
            self.remove_member(&member_id, step);
        }
        if !self.members.is_empty() && !self.elect_joined_leader() {
            // Only static members are left and none of them joined. Their sessions decide whether they are
            // gone.
            return self.wait_for_members(step);
        }
        self.generation = self.generation.saturating_add(1);
        self.pending_sync.clear();
        // Topics that lose a reader are in the old subscriptions, topics that gain one in the new.
        self.report_change(step);
        if self.members.is_empty() {
            self.protocol_name = None;
            self.leader = None;
            self.update_subscriptions();
            self.enter(ClassicGroupState::Empty, step);
            step.records.push(self.record());
            return;
        }
        self.protocol_name = self.select_protocol();
        self.update_subscriptions();
        self.enter(ClassicGroupState::CompletingRebalance, step);
        self.answer_joined(step);
        self.sync_deadline_ms = Some(step.deadline(self.rebalance_timeout_ms()));
    }

    fn answer_joined(&mut self, step: &mut CoordinatorStep) {
        let leader = self.leader.clone().unwrap_or_default();
        for id in self.members.keys().cloned().collect::<Vec<_>>() {
            let response = self.joined(&id, &leader, id == leader);
            if let Some(member) = self.members.get_mut(&id) {
                member.answer_join(response, step);
                member.renew(step.now.monotonic_ms);
                member.is_new = false;
            }
            self.pending_sync.insert(id);
        }
    }

    /// Keeps the leader if it joined again, else elects another member that did; returns whether there is
    /// one.
    fn elect_joined_leader(&mut self) -> bool {
        let joined = |id: &&Arc<str>| {
            let member = self.members.get(*id);
            member.is_some_and(|member| member.awaiting_join.is_some())
        };
        let leader = self
            .leader
            .iter()
            .chain(self.members.keys())
            .find(joined)
            .cloned();
        let is_elected = leader.is_some();
        if is_elected {
            self.leader = leader;
        }
        is_elected
    }
}
