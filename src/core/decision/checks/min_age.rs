//! Records stay for `minAge`, wherever the readers are and whatever loss is accepted.
use crate::contract::Remedy;
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::decision::{Action, Facts};
use crate::keys::{MIN_COMPACTION_LAG_MS, RETENTION_MS};
use crate::min_age::MinAgeBreach;
use crate::reason::Reason;
use crate::trim::check_min_age;
use crate::units::show_duration_ms;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    if let Action::Trim(trim, _) = facts.action {
        let invalid = check_min_age(trim, &facts.policy).err()?;
        return Some(Finding::blocks(
            Reason::BelowMinAge,
            &subject(facts),
            &invalid.to_string(),
        ));
    }
    let (min_age_ms, breach) = facts.policy.min_age_ms.zip(facts.logs.below_min_age)?;
    let min_age = show_duration_ms(min_age_ms);
    let raise = |key| Remedy::RaiseToMinAge { key, min_age_ms };
    let (why, remedy) = match breach {
        MinAgeBreach::Retention => (
            format!("retention.ms would be below minAge {min_age}"),
            raise(RETENTION_MS),
        ),
        MinAgeBreach::Compaction => (
            format!("compaction would remove records that are younger than minAge {min_age}"),
            raise(MIN_COMPACTION_LAG_MS),
        ),
        MinAgeBreach::Records { partition } => (
            format!("it may delete records of partition {partition} that are younger than minAge {min_age}"),
            Remedy::AwaitMinAge,
        ),
    };
    Some(Finding::blocks(Reason::BelowMinAge, &subject(facts), &why).with_remedy(remedy))
}
