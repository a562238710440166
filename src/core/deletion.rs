//! `spec.deletionDelay`: the deletion of a topic that comes a while after that of its Topic.
//!
//! A storage keeps the topic for its former owner, with the time at which the deletion is due. It never carries the
//! deletion out by itself, because only the source of Topics knows whether one declares the topic again.
use crate::units::{DAY_MS, about_duration_ms, show_duration_ms};

/// The range of `spec.deletionDelay`, ms.
pub const DELETION_DELAY_MS: (i64, i64) = (1_000, 365 * DAY_MS);

/// The name of the metric of a pending deletion, and its help.
pub const DUE_METRIC: (&str, &str) = (
    "tidemark_deletion_due_timestamp_seconds",
    "When the deletionDelay of a topic whose Topic is deleted ends, in seconds since 1970",
);

/// What becomes of a topic whose Topic is deleted with this delay.
pub fn describe_delay(topic: &str, delay_ms: i64) -> String {
    format!(
        "topic {topic} stays for {} (deletionDelay), and is then deleted once its readers allow that, unless a Topic \
         declares it again",
        show_duration_ms(delay_ms)
    )
}

/// What becomes of a topic whose deletion is due at `due_ms`, without its name.
pub fn describe_pending(due_ms: i64, now_ms: i64) -> String {
    let when = match due_ms.saturating_sub(now_ms) {
        ..=0 => "once its readers allow that".to_owned(),
        left_ms => format!("in {} at the earliest", about_duration_ms(left_ms)),
    };
    format!("its Topic is gone, and it is deleted {when}, unless a Topic declares it again")
}
