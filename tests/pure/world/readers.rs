//! What happens to readers, and to the topic under them.
use tidemark_core::contract::ReaderKind;

use super::{Client, Event, RETENTION, World};
use crate::partition::Partition;

/// As many partitions as the topic gets.
const MOST_PARTITIONS: usize = 4;

impl World {
    pub(super) fn log_ends(&self) -> Vec<i64> {
        self.partitions.iter().map(|partition| partition.end).collect()
    }

    pub(super) fn join(&mut self, client: usize) {
        let now = self.now;
        let client = self.client(client);
        if client.kind == ReaderKind::Group && !client.subscribed {
            client.subscribed = true;
            let name = client.name.clone();
            self.groups.borrow_mut().join(&name, now);
            self.events.push(Event::Upset);
            self.recheck_pending();
        }
    }

    pub(super) fn leave(&mut self, client: usize) {
        let now = self.now;
        let client = self.client(client);
        if client.kind == ReaderKind::Fetcher {
            client.commits.fill(None);
        } else if std::mem::take(&mut client.subscribed) {
            client.left = Some(now);
            let name = client.name.clone();
            self.groups.borrow_mut().leave(&name, now);
        }
        self.recheck_pending();
    }

    pub(super) fn expire(&mut self) {
        let (now, required) = (self.now, &self.policy.required);
        self.groups.borrow_mut().expire(required, now);
        for client in self
            .clients
            .iter_mut()
            .filter(|client| client.kind == ReaderKind::Group)
        {
            client.expire(now, required.contains(&client.name));
        }
        self.recheck_pending();
    }

    pub(super) fn grow(&mut self) {
        if self.partitions.len() >= MOST_PARTITIONS {
            return;
        }
        let rules = self.baseline()[0];
        self.partitions.push(Partition::new(self.now));
        self.in_force.push(rules);
        if let Some(pending) = &mut self.pending {
            pending.asked.push(pending.asked[0]);
            if let Some(before) = &mut pending.before {
                before.push(rules);
            }
        }
        for owed in &mut self.owed {
            owed.before.push(rules);
            owed.ends.push(0);
        }
        for client in &mut self.clients {
            client.commits.push(None);
        }
        self.groups.borrow_mut().grow();
        self.events.push(Event::Upset);
        self.recheck_pending();
    }

    pub(super) fn restore(&mut self) {
        for (partition, copy) in self.partitions.iter_mut().zip(&self.copied) {
            let deleted_to = partition.deleted_to.min(copy.end);
            partition.clone_from(copy);
            partition.deleted_to = partition.deleted_to.max(deleted_to);
        }
        let log_ends = self.log_ends();
        for client in self
            .clients
            .iter_mut()
            .filter(|client| client.kind == ReaderKind::Group)
        {
            for (commit, log_end) in client.commits.iter_mut().zip(&log_ends) {
                if let Some(commit) = commit {
                    commit.beyond |= commit.offset > *log_end;
                }
            }
        }
        self.events.push(Event::Upset);
        self.restart();
    }
}

impl Client {
    /// Ends what is over of a group: commits, that it left, and what it knew of the topic.
    fn expire(&mut self, now: i64, required: bool) {
        let is_recent = |at: i64| now - at < RETENTION;
        if !self.subscribed {
            self.left = self.left.filter(|left| is_recent(*left));
            for commit in self.commits.iter_mut().flatten() {
                commit.expired |= !commit.earlier && self.left.is_none() && !is_recent(commit.at);
            }
        }
        for commit in &mut self.commits {
            if commit.is_some_and(|commit| commit.earlier && !is_recent(commit.at)) && !required {
                *commit = None;
            }
        }
        let counts = |commit: &super::Commit| !commit.expired && (!commit.earlier || is_recent(commit.at));
        if !self.reads_all() && !self.commits.iter().flatten().any(counts) {
            self.knew = None;
        }
    }
}
