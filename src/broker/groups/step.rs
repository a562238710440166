//! One step of the coordinator: when it happens and what follows from it.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::{JoinGroupResponse, SyncGroupResponse};
use tidemark_net::principal::Principal;

use crate::groups::record::CoordinatorRecord;

/// Identifies a request whose response may come later. The caller chooses it and uses it once.
pub type Token = u64;

/// The time of a step, ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Never goes back; sessions and rebalances use it.
    pub monotonic_ms: i64,
    /// Wall clock; commits are stamped with it and expire by it.
    pub wall_ms: i64,
}

/// A response that may have waited for other members.
#[derive(Debug, Clone, PartialEq)]
pub enum DelayedResponse {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
}

/// The time of a step and its results.
#[derive(Debug)]
pub struct CoordinatorStep {
    /// When it happens.
    pub now: Now,
    /// Who moves or removes positions by it.
    pub principal: Option<Principal>,
    /// Responses by request. They are sent once `records` are durable, and also if writing fails: members
    /// that a crash loses join again.
    pub responses: Vec<(Token, DelayedResponse)>,
    /// To be written in this order, after those of earlier steps.
    pub records: Vec<CoordinatorRecord>,
    /// Topic and group whose members, assignments or existence may have changed. Commits are not in it: they
    /// take effect once their record is durable.
    pub changed: BTreeSet<(Arc<str>, Arc<str>)>,
}

impl CoordinatorStep {
    /// A step without results yet.
    pub fn at(now: Now) -> Self {
        Self {
            now,
            principal: None,
            responses: Vec::new(),
            records: Vec::new(),
            changed: BTreeSet::new(),
        }
    }

    /// The monotonic time after `ms` more.
    pub fn deadline(&self, ms: impl Into<i64>) -> i64 {
        self.now.monotonic_ms.saturating_add(ms.into())
    }
}
