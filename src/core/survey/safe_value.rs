//! The lowest `retention.ms` that is worth proposing.
use serde::{Deserialize, Serialize};

use super::{TopicSurvey, UnknownCause};
use crate::contract::ReadersPolicy;
use crate::text;
use crate::units::{HOUR_MS, MINUTE_MS, rounded_up};

/// How long a value stays safe at least while a stopped reader's next record ages, ms.
const VALID_FOR_MS: i64 = 5 * MINUTE_MS;

/// Why no `retention.ms` is recommended for a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum NoSafeValue {
    /// A reader may be missing.
    #[error("readers may be missing")]
    IncompleteReaders,
    /// The topic has no counted reader, but may have one that commits nowhere.
    #[error("no reader is known")]
    NoReaders,
    /// `cleanup.policy` is `compact`.
    #[error("the topic is only compacted, so retention.ms has no effect")]
    OnlyCompacted,
    /// A declared reader needs all of it.
    #[error("declared reader {} reads the topic from its start", text::name(.0))]
    ReadFromStart(String),
    /// A figure or a proof is missing.
    #[error("{0}")]
    Unknown(String),
}

/// The lowest `retention.ms` that keeps the next record of every counted reader for its safety margin, and
/// still does in five minutes: whole hours, or steps of five minutes below an hour. `headroom_ms` is the margin
/// of a reader that runs.
///
/// That record keeps its segment, and deletion takes a prefix of the log, so this holds for any
/// segmentation. The readers must be complete.
///
/// # Errors
/// Why there is none.
pub fn safe_retention_ms(
    topic: &TopicSurvey,
    policy: &ReadersPolicy,
    headroom_ms: i64,
) -> Result<i64, NoSafeValue> {
    if let Some(reader) = policy.readers_from_start().next() {
        return Err(NoSafeValue::ReadFromStart(reader.name.clone()));
    }
    if !topic.has_known_reader() {
        return Err(NoSafeValue::NoReaders);
    }
    for partition in &topic.partitions {
        if let Err(why) = &partition.offsets {
            let (partition, cause) = (partition.partition, UnknownCause::Offsets(why.clone()));
            return Err(NoSafeValue::Unknown(format!("partition {partition}: {cause}")));
        }
    }
    // The survey has the commit of such a group, and so knows no age of the records that the guard waits for.
    let skipped = topic.counted().find_map(|reader| {
        let mut positions = reader.positions.iter();
        positions.find_map(|one| Some((reader, one.partition, one.skipped.as_ref()?.start)))
    });
    if let Some((reader, partition, from)) = skipped {
        return Err(NoSafeValue::Unknown(format!(
            "{}, partition {partition}: it may have skipped records from offset {from}, and changes wait for those for a day",
            reader.kind.named(&reader.name)
        )));
    }
    let headroom_ms = headroom_ms.max(0);
    let mut needed_ms = headroom_ms;
    for reader in topic.counted() {
        for position in &reader.positions {
            let matters =
                |cause: &&UnknownCause| !matches!(cause, UnknownCause::NoCommit | UnknownCause::Size(_));
            let cause = match position.unknown.iter().find(matters) {
                Some(cause) => cause.to_string(),
                None if position.unread > 0 && position.behind_ms.is_none() => {
                    "the age of the next record is unknown".to_owned()
                }
                None => {
                    let age_ms = position.expiring_age_ms().unwrap_or(0);
                    let age_then_ms = || Some(age_ms.saturating_add(VALID_FOR_MS));
                    let margin_ms = match position.unread {
                        0 => headroom_ms,
                        _ => position.activity.margin_ms(policy, headroom_ms, age_then_ms),
                    };
                    needed_ms = needed_ms.max(age_ms.saturating_add(margin_ms));
                    continue;
                }
            };
            let (noun, name, partition) = (reader.kind.noun(), text::name(&reader.name), position.partition);
            return Err(NoSafeValue::Unknown(format!(
                "{noun} {name}, partition {partition}: {cause}"
            )));
        }
    }
    let needed_ms = needed_ms.saturating_add(VALID_FOR_MS);
    let step_ms = if needed_ms > HOUR_MS {
        HOUR_MS
    } else {
        5 * MINUTE_MS
    };
    Ok(rounded_up(needed_ms, step_ms).max(policy.min_age_ms.unwrap_or(0)))
}
