//! What a request to delete a topic asks for, and the bounds of its delay.
use super::SpecRejection;
use crate::contract::{DeleteTopic, DeletionPolicy};
use crate::deletion::DELETION_DELAY_MS;
use crate::units::show_duration_ms;

/// What a [`DeleteTopic`] asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletionEffect {
    /// The topic stays, without an owner and without a pending deletion.
    Release,
    /// The topic stays for so many ms at least.
    Delay(i64),
    /// The topic goes, if the guard and a delay that has begun allow that.
    Delete,
}

impl DeleteTopic {
    /// What it asks of a topic that was last applied with this policy and delay.
    ///
    /// # Errors
    /// Its delay is out of range.
    pub fn effect(
        &self,
        applied: DeletionPolicy,
        applied_delay_ms: Option<i64>,
    ) -> Result<DeletionEffect, SpecRejection> {
        check_delay("delayMs", self.delay_ms)?;
        Ok(match (self.delay_ms, self.policy.unwrap_or(applied)) {
            (Some(ms), _) => DeletionEffect::Delay(ms),
            (None, DeletionPolicy::Retain) => DeletionEffect::Release,
            (None, DeletionPolicy::Delete) => applied_delay_ms
                .filter(|_| self.policy.is_none())
                .map_or(DeletionEffect::Delete, DeletionEffect::Delay),
        })
    }
}

pub(super) fn check_delay(field: &'static str, delay_ms: Option<i64>) -> Result<(), SpecRejection> {
    let (min, max) = DELETION_DELAY_MS;
    match delay_ms.filter(|ms| !(min..=max).contains(ms)) {
        None => Ok(()),
        Some(ms) => Err(SpecRejection::OutOfBounds {
            field,
            message: format!(
                "spec.deletionDelay is {ms} ms: it must be from {} to {}",
                show_duration_ms(min),
                show_duration_ms(max)
            ),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_without_a_policy_follows_the_last_apply() {
        use DeletionPolicy::{Delete, Retain};
        for (policy, delay_ms, applied, expected) in [
            (None, None, Delete, Some(DeletionEffect::Delay(5_000))),
            (None, None, Retain, Some(DeletionEffect::Release)),
            (Some(Delete), None, Delete, Some(DeletionEffect::Delete)),
            (Some(Retain), None, Delete, Some(DeletionEffect::Release)),
            (
                Some(Retain),
                Some(1_000),
                Retain,
                Some(DeletionEffect::Delay(1_000)),
            ),
            (
                Some(Delete),
                Some(1_000),
                Delete,
                Some(DeletionEffect::Delay(1_000)),
            ),
            (Some(Retain), Some(999), Delete, None),
            (Some(Retain), Some(i64::MAX), Delete, None),
        ] {
            let request = DeleteTopic {
                policy,
                delay_ms,
                ..DeleteTopic::default()
            };
            assert_eq!(request.effect(applied, Some(5_000)).ok(), expected, "{request:?}");
        }
    }
}
