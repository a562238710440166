//! Records stay for `minAge`, wherever the readers are and whatever loss is accepted.
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Action, Facts};
use crate::min_age::MinAgeBreach;
use crate::reason::Reason;
use crate::trim::check_min_age;
use crate::units::show_duration_ms;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    if let Action::Trim(trim, _) = facts.action {
        let invalid = check_min_age(trim, &facts.policy).err()?;
        return Some(Finding::blocks(
            Reason::BelowMinAge,
            &facts.subject(),
            &invalid.to_string(),
        ));
    }
    let (min_age_ms, breach) = facts.policy.min_age_ms.zip(facts.logs.below_min_age)?;
    Some(finding(&facts.subject(), min_age_ms, breach))
}

pub(in crate::decision) fn finding(subject: &str, min_age_ms: i64, breach: MinAgeBreach) -> Finding {
    let min_age = show_duration_ms(min_age_ms);
    let (why, step) = match breach {
        MinAgeBreach::Retention => (
            format!("retention.ms would be below minAge {min_age}"),
            format!("Choose a retention.ms of at least {min_age_ms} ({min_age})"),
        ),
        MinAgeBreach::Compaction => (
            format!("compaction would remove records that are younger than minAge {min_age}"),
            format!("Choose a min.compaction.lag.ms of at least {min_age_ms} ({min_age})"),
        ),
        MinAgeBreach::Records { partition } => (
            format!("it may delete records of partition {partition} that are younger than minAge {min_age}"),
            "Wait until they are that old".to_owned(),
        ),
    };
    Finding::blocks(Reason::BelowMinAge, subject, &why).with_next_step(format!(
        "{step}, or lower minAge; accepting the loss is not enough"
    ))
}
