//! Protection of records that were unread when a lower limit was checked.
//!
//! The check sees the log of one moment; retention passes run later, on a log that has grown. So a pass under
//! lowered limits deletes a segment only if the settings from before the change delete it too, or if every
//! counted reader has read the records that the promise covers. The guarantee then does not depend on how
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
}

/// The promises that hold on one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promises {
    /// Each of them, in any order.
    pub promises: Vec<Promise>,
    /// The first offset that some counted reader has not read; [`i64::MAX`] without counted readers.
    pub read_to: i64,
}

impl Promises {
    /// No promise: a pass deletes by the rules alone.
    pub const NONE: Self = Self {
        promises: Vec::new(),
        read_to: i64::MAX,
    };
}

impl PassView<'_> {
    /// What the pass deletes under `rules` without breaking a promise.
    pub fn plan_keeping(&self, rules: &Rules, promises: &Promises) -> Plan {
        let plan = self.plan(rules);
        let allowed = promises
            .promises
            .iter()
            .filter(|promise| promises.read_to < promise.covers_to.min(self.log_end))
            .map(|promise| {
                let read = self.profile.closed_ending_by(promises.read_to);
                read.max(self.plan(&promise.before).deleted())
            })
            .min();
        match allowed {
            Some(allowed) if allowed < plan.deleted() => self.first_of(plan, allowed),
            _ => plan,
        }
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

    fn deleted(before: Rules, covers_to: i64, read_to: i64) -> (usize, i64) {
        let profile = profile();
        let view = PassView::new(&profile, 0..50, NOW);
        let all = Rules {
            retention_bytes: 0,
            ..Rules::unlimited()
        };
        assert_eq!(view.plan(&all).deleted(), 5);
        let promises = Promises {
            promises: vec![Promise { before, covers_to }],
            read_to,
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
    fn of_several_promises_the_strictest_holds() {
        let profile = profile();
        let view = PassView::new(&profile, 0..50, NOW);
        let promise = |covers_to| Promise {
            before: Rules::unlimited(),
            covers_to,
        };
        let promises = Promises {
            promises: vec![promise(10), promise(40)],
            read_to: 20,
        };
        let rules = Rules {
            retention_ms: 0,
            ..Rules::unlimited()
        };
        assert_eq!(view.plan_keeping(&rules, &promises).new_log_start, 20);
        assert_eq!(view.plan_keeping(&rules, &Promises::NONE), view.plan(&rules));
    }
}
