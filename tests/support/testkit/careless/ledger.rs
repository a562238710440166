//! Every record and position of one topic, kept without any of Tidemark's code.
use std::collections::BTreeMap;
use std::ops::Range;

pub const PARTITIONS: usize = 2;
pub const LONGEST_RETENTION_DAYS: i64 = 50;

/// What a manifest declares.
#[derive(Debug, Clone, Copy)]
pub struct Spec {
    pub retention_days: i64,
    pub older_than_days: Option<i64>,
    pub required: Option<&'static str>,
}

#[derive(Debug, Default)]
struct Partition {
    /// The age of each record, by offset.
    ages_days: Vec<i64>,
    start: i64,
    /// The next offset of each group; 0 where it has committed one that the log did not have.
    positions: BTreeMap<&'static str, i64>,
    /// What groups had not read when they were deleted.
    left_unread: BTreeMap<&'static str, Range<i64>>,
    /// The last position of each group that is gone, and whether trim has to wait for it.
    gone: BTreeMap<&'static str, (i64, bool)>,
}

#[derive(Debug, Default)]
pub struct Ledger {
    partitions: [Partition; PARTITIONS],
    /// `None` while no valid manifest declares the topic.
    declared: Option<Spec>,
    /// The least `retention.ms` that may be in force.
    ceiling_days: i64,
    /// Unread records that are gone and have not been reported yet, by group.
    unreported: BTreeMap<&'static str, i64>,
    /// Totals, which show that a run was worth it.
    pub trimmed: i64,
    pub lost: i64,
}

impl Partition {
    fn end(&self) -> i64 {
        self.ages_days.len() as i64
    }

    fn may_trim(&self, offset: i64, spec: Spec, ceiling_days: i64) -> bool {
        // An expired group counts until the ceiling or another client takes its next record.
        let waits = |&(next, has_expired): &(i64, bool)| {
            has_expired
                && (self.start..=offset).contains(&next)
                && self.ages_days[next as usize] <= ceiling_days
        };
        let was_read = self.gone.values().any(|(next, _)| offset < *next);
        spec.older_than_days
            .is_some_and(|days| self.ages_days[offset as usize] > days)
            && (was_read || !self.positions.is_empty())
            && !self.gone.values().any(waits)
            && self.positions.values().all(|next| offset < *next)
            && spec
                .required
                .is_none_or(|group| self.positions.contains_key(group))
    }
}

impl Ledger {
    pub fn offsets(&self, partition: usize) -> Range<i64> {
        self.partitions[partition].start..self.partitions[partition].end()
    }

    pub fn is_declared(&self) -> bool {
        self.declared.is_some()
    }

    pub fn declare(&mut self, spec: Option<Spec>) {
        self.declared = spec;
        // Any lower value may be blocked, so that the one before it stays.
        match spec.map(|spec| spec.retention_days) {
            Some(LONGEST_RETENTION_DAYS) => self.ceiling_days = LONGEST_RETENTION_DAYS,
            Some(days) => self.allow_ceiling(days),
            None => {}
        }
    }

    /// A manifest or another client has set this `retention.ms`.
    pub fn allow_ceiling(&mut self, days: i64) {
        self.ceiling_days = self.ceiling_days.min(days);
    }

    pub fn produce(&mut self, partition: usize, count: usize, age_days: i64) {
        self.partitions[partition].ages_days.extend(vec![age_days; count]);
    }

    pub fn commit(&mut self, group: &'static str, partition: usize, offset: i64) {
        let partition = &mut self.partitions[partition];
        let next = if offset > partition.end() { 0 } else { offset };
        partition.positions.insert(group, next);
        partition.left_unread.remove(group);
        partition.gone.remove(group);
    }

    pub fn delete_group(&mut self, group: &'static str) {
        self.remove_group(group, false);
    }

    pub fn expire_group(&mut self, group: &'static str) {
        // Without trim, a cluster's manager stores a group only once that has stood still for ten minutes.
        let is_trimmed = self.declared.is_some_and(|spec| spec.older_than_days.is_some());
        self.remove_group(group, true);
        for partition in self.partitions.iter_mut().filter(|_| !is_trimmed) {
            partition.left_unread.remove(group);
            partition
                .gone
                .entry(group)
                .and_modify(|(_, waits)| *waits = false);
        }
    }

    fn remove_group(&mut self, group: &'static str, has_expired: bool) {
        for partition in &mut self.partitions {
            if let Some(next) = partition.positions.remove(group) {
                partition.left_unread.insert(group, next..partition.end());
                partition
                    .gone
                    .insert(group, (next, has_expired && 0 < next && next < partition.end()));
            }
        }
    }

    /// The records below `start` are gone, whoever has deleted them.
    pub fn purge(&mut self, partition: usize, start: i64) {
        let partition = &mut self.partitions[partition];
        let present = partition
            .positions
            .iter()
            .map(|(group, next)| (*group, *next..i64::MAX));
        for (group, unread) in present.chain(partition.left_unread.clone()) {
            let lost = unread.end.min(start) - unread.start.max(partition.start);
            if lost > 0 {
                *self.unreported.entry(group).or_default() += lost;
                self.lost += lost;
            }
        }
        partition.start = partition.start.max(start);
    }

    /// Another client has deleted the topic.
    pub fn delete_topic(&mut self) {
        for partition in 0..PARTITIONS {
            self.purge(partition, self.offsets(partition).end);
        }
        self.partitions = Default::default();
    }

    /// Whatever Tidemark has deleted to leave these `offsets`, a valid declaration allows now.
    pub fn check_deleted(&mut self, number: usize, offsets: Range<i64>) -> Result<(), String> {
        let partition = &self.partitions[number];
        if offsets.end != partition.end() {
            return Err(format!(
                "partition {number} has {offsets:?}, and ended at {}",
                partition.end()
            ));
        }
        for offset in partition.start..offsets.start {
            if partition.ages_days[offset as usize] > self.ceiling_days {
                continue;
            }
            if !self
                .declared
                .is_some_and(|spec| partition.may_trim(offset, spec, self.ceiling_days))
            {
                return Err(format!(
                    "no valid declaration allowed to delete offset {offset} of partition {number}: {:?}, {:?}",
                    self.declared, partition.positions
                ));
            }
            self.trimmed += 1;
        }
        self.purge(number, offsets.start);
        Ok(())
    }

    /// Every unread record that has gone since the last check is in one of these messages.
    pub fn check_reported(&mut self, messages: &[String]) -> Result<(), String> {
        let count = |message: &String| {
            let (_, figures) = message.rsplit_once("; up to ").unwrap_or(("", message));
            figures.split(' ').find_map(|word| word.parse::<i64>().ok())
        };
        for (group, lost) in std::mem::take(&mut self.unreported) {
            let of_group = messages.iter().filter(|message| message.contains(group));
            let reported: i64 = of_group.filter_map(count).sum();
            if reported < lost {
                return Err(format!(
                    "{group} has lost {lost} records, and {reported} were reported: {messages:?}"
                ));
            }
        }
        Ok(())
    }
}
