//! Protection of unread records from a lower limit.
//!
//! The check sees the log of one moment; retention passes run later, on a log that has grown. So a pass under
//! lowered limits deletes a segment only if the settings from before the change delete it too, or if every
//! reader of the promise has read the records that the promise covers. The guarantee then does not depend on how
//! fast records arrive.
use super::plan::{PassView, Plan};
use super::rules::Rules;

/// A promise on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Promise {
    /// The rules in force before the change: what they delete is not protected.
    pub before: Rules,
    /// Records from this offset on came after the check and are not covered; [`i64::MAX`] covers all.
    pub covers_to: i64,
    /// The first offset that one of its readers has not read; [`i64::MAX`] without a reader.
    pub read_to: i64,
    /// The log end at a change since which segments may have been smaller than under `before`. Without it, the rules
    /// of the pass say whether they are.
    pub smaller_from: Option<i64>,
}

/// The promises that hold on one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promises {
    /// Each of them, in any order.
    pub promises: Vec<Promise>,
}

impl Promises {
    /// No promise: a pass deletes by the rules alone.
    pub const NONE: Self = Self { promises: Vec::new() };
}

impl PassView<'_> {
    /// What the pass deletes under `rules` without breaking a promise.
    pub fn plan_keeping(&self, rules: &Rules, promises: &Promises) -> Plan {
        let plan = self.plan(rules);
        let allowed = promises
            .promises
            .iter()
            .filter(|promise| promise.read_to < promise.covers_to.min(self.log_end))
            .map(|promise| {
                let read = self.profile.closed_ending_by(promise.read_to);
                read.max(self.deleted_before(rules, promise))
            })
            .min();
        match allowed {
            Some(allowed) if allowed < plan.deleted() => self.first_of(plan, allowed),
            _ => plan,
        }
    }

    /// How many segments the rules from before a change would have deleted by now.
    fn deleted_before(&self, rules: &Rules, promise: &Promise) -> usize {
        let before = &promise.before;
        let plan = self.plan(before);
        let closed_since = match promise.smaller_from {
            None if !rules.rolls_sooner_than(before) => return plan.deleted(),
            None => 0,
            Some(end) => self.profile.position_of(end.saturating_sub(1)).unwrap_or(0),
        };
        // A segment that the size limit may have left has to expire before the age limit reaches any later one.
        let by_size = self.in_whole_segments(before, closed_since, plan.by_start + plan.by_size);
        let rest = PassView {
            log_start: self.start_after(by_size),
            ..*self
        };
        let by_age = rest.plan(&Rules {
            retention_bytes: -1,
            ..*before
        });
        by_size.max(self.in_whole_segments(before, closed_since, by_age.deleted()))
    }

    /// How many of the `deleted` oldest segments also go if the rules from `before` a change had closed them.
    ///
    /// A segment from `closed_since` on may have stayed open under those rules, and would then go only together with
    /// later records. So it counts only if what would have closed it at the latest is deleted too.
    fn in_whole_segments(&self, before: &Rules, closed_since: usize, deleted: usize) -> usize {
        let profile = self.profile;
        if deleted == profile.len() || deleted <= closed_since {
            return deleted;
        }
        let modified_ms = |index| profile.get(index).map_or(0, |segment| segment.modified_ms);
        let was_closed = |index: &usize| {
            let later_bytes = profile.bytes_in_first(deleted) - profile.bytes_in_first(index + 1);
            later_bytes >= before.segment_bytes
                || modified_ms(deleted - 1).saturating_sub(modified_ms(*index)) > before.segment_ms
        };
        (closed_since..deleted)
            .rev()
            .find(was_closed)
            .map_or(closed_since, |index| index + 1)
    }

    /// The first `count` deletions of a plan that has more.
    fn first_of(&self, plan: Plan, count: usize) -> Plan {
        let by_start = plan.by_start.min(count);
        let by_size = plan.by_size.min(count - by_start);
        Plan {
            new_log_start: self.start_after(count),
            by_start,
            by_size,
            by_time: count - by_start - by_size,
            rolls_active: false,
            blocked: plan.blocked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retention::{SegmentFacts, SegmentProfile};

    const NOW: i64 = 1_000_000;

    /// Five segments of ten records and 100 bytes, one every 1,000 ms, the last one active and now.
    fn profile() -> SegmentProfile {
        (0..5)
            .map(|segment| SegmentFacts {
                base_offset: segment * 10,
                size_bytes: 100,
                largest_timestamp: NOW - (4 - segment) * 1_000,
                modified_ms: NOW,
                without_future: None,
            })
            .collect()
    }

    fn promise(before: Rules, covers_to: i64, read_to: i64) -> Promise {
        Promise {
            before,
            covers_to,
            read_to,
            smaller_from: (covers_to < i64::MAX).then_some(covers_to),
        }
    }

    fn deleted(before: Rules, covers_to: i64, read_to: i64) -> (usize, i64) {
        let profile = profile();
        let view = PassView::new(&profile, 0..50, NOW);
        let all = Rules {
            retention_bytes: 0,
            ..Rules::unlimited()
        };
        assert_eq!(view.plan(&all).deleted(), 5);
        let promises = Promises {
            promises: vec![promise(before, covers_to, read_to)],
        };
        let plan = view.plan_keeping(&all, &promises);
        assert_eq!(plan.by_size, plan.deleted());
        assert_eq!(plan.rolls_active, plan.deleted() == 5);
        (plan.deleted(), plan.new_log_start)
    }

    #[test]
    fn an_unread_record_that_is_covered_keeps_its_segment_and_all_later_ones() {
        let keeps_all = Rules::unlimited();
        assert_eq!(deleted(keeps_all, i64::MAX, 0), (0, 0));
        assert_eq!(deleted(keeps_all, i64::MAX, 25), (2, 20));
        assert_eq!(deleted(keeps_all, i64::MAX, 30), (3, 30));
        assert_eq!(deleted(keeps_all, i64::MAX, 49), (4, 40));
        assert_eq!(deleted(keeps_all, i64::MAX, 50), (5, 50));
    }

    #[test]
    fn what_came_after_the_check_is_not_covered() {
        assert_eq!(deleted(Rules::unlimited(), 35, 34), (3, 30));
        assert_eq!(deleted(Rules::unlimited(), 35, 35), (5, 50));
    }

    #[test]
    fn what_the_settings_before_take_goes_in_any_case() {
        let two_seconds = Rules {
            retention_ms: 2_000,
            ..Rules::unlimited()
        };
        assert_eq!(deleted(two_seconds, i64::MAX, 0), (2, 20));
        assert_eq!(deleted(two_seconds, i64::MAX, 35), (3, 30));
    }

    #[test]
    fn the_settings_before_take_no_segment_that_they_would_not_have_closed() {
        let profile = profile();
        let one = profile.bytes_in_first(1);
        let before = |segment_bytes| Rules {
            retention_bytes: 1,
            segment_bytes,
            ..Rules::unlimited()
        };
        // The second segment was the active one at the check.
        assert_eq!(deleted(before(1 << 30), 20, 0), (1, 10));
        assert_eq!(deleted(before(2 * one), 20, 0), (2, 20));
    }

    #[test]
    fn of_several_promises_the_strictest_holds() {
        let profile = profile();
        let view = PassView::new(&profile, 0..50, NOW);
        let promises = Promises {
            promises: Vec::from([10, 40].map(|covers_to| promise(Rules::unlimited(), covers_to, 20))),
        };
        let rules = Rules {
            retention_ms: 0,
            ..Rules::unlimited()
        };
        assert_eq!(view.plan_keeping(&rules, &promises).new_log_start, 20);
        assert_eq!(view.plan_keeping(&rules, &Promises::NONE), view.plan(&rules));
    }
}
