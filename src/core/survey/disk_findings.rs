//! The findings about bytes that stay too long, records that go too early, and state that is set up to be lost.
use super::diagnosis::{FUTURE_CURE, IGNORE_FUTURE, SECONDS_CURE};
use super::{FindingKind, GoesEarly, KeptBy, TopicFinding, TopicSurvey};
use crate::state_topics::StateOwner;
use crate::telemetry::text;
use crate::units::{about_bytes, about_duration_ms, show_bytes};

impl TopicSurvey {
    /// The finding about a cause that keeps more than the limits say.
    pub(super) fn kept_too_long(&self, now_ms: i64) -> Option<TopicFinding> {
        let diagnosis = self.diagnosis.as_ref()?;
        let partition = self.partition(diagnosis.partition)?;
        let (number, size) = (partition.partition, partition.size_bytes?);
        let (kind, message) = match diagnosis.kept_by {
            KeptBy::FutureTimestamp => (
                FindingKind::FutureTimestamp,
                format!(
                    "partition {number} has a record that is dated {} ahead, and retention.ms deletes nothing from \
                     there on",
                    about_duration_ms(
                        partition
                            .newest_ms
                            .or(partition.oldest_ms)?
                            .saturating_sub(now_ms)
                    )
                ),
            ),
            KeptBy::ActiveSegment => (
                FindingKind::OverSizeLimit,
                format!(
                    "partition {number} holds {} under a retention.bytes of {}, because only whole segments go{}",
                    about_bytes(size),
                    show_bytes(
                        self.limits_on(partition)?
                            .size_bytes
                            .filter(|limit| size / 2 >= *limit)?
                    ),
                    self.shown_ceiling()
                        .map_or_else(String::new, |ceiling| format!("; {ceiling}"))
                ),
            ),
            KeptBy::Uploads => (
                FindingKind::UploadsPending,
                format!(
                    "partition {number} has segments on disk that wait for their upload to remote storage"
                ),
            ),
            _ => return None,
        };
        let bytes = self.size_bytes().unwrap_or(0);
        Some(self.finding(kind, bytes, message, self.step_against_stall()?))
    }

    /// What to do about bytes that stay beyond their limit. It deletes nothing that the limit means to keep.
    pub(super) fn step_against_stall(&self) -> Option<String> {
        let diagnosis = self.diagnosis.as_ref()?;
        Some(match diagnosis.kept_by {
            KeptBy::FutureTimestamp if self.disk.as_ref()?.is_exact => format!(
                "a timestamp in the future keeps its segment and all later ones: {IGNORE_FUTURE}, and {FUTURE_CURE}"
            ),
            KeptBy::FutureTimestamp => {
                format!("a timestamp in the future keeps its segment and all later ones: {FUTURE_CURE}")
            }
            KeptBy::NextPass => {
                "the next retention pass should delete it; if it stays, look for errors in the broker's log"
                    .to_owned()
            }
            KeptBy::Uploads => diagnosis.no_step.clone()?,
            _ => self.disk.as_ref()?.segment_cure(),
        })
    }

    pub(super) fn timestamps_in_seconds(&self, now_ms: i64) -> Option<TopicFinding> {
        let message = "its timestamps look like seconds instead of milliseconds, which dates its records to 1970, so \
                       every retention pass deletes them, read or not";
        let bytes = self.size_bytes().unwrap_or(0);
        (self.goes_early(now_ms) == Some(GoesEarly::TimestampsInSeconds)).then(|| {
            let kind = FindingKind::TimestampsInSeconds;
            self.finding(kind, bytes, message.to_owned(), SECONDS_CURE.to_owned())
        })
    }

    /// The finding about a topic that lacks the settings which its program requires. An empty topic gets it too.
    pub(super) fn state_at_risk(&self, now_ms: i64, flags: &str) -> Option<TopicFinding> {
        let (owner, limits, disk) = (
            StateOwner::of_topic(&self.name)?,
            self.limits?,
            self.disk.as_ref()?,
        );
        let mut details = self.partitions.iter().filter_map(|one| one.details.as_ref());
        if owner.needs_keys() && details.any(|details| details.has_keyless_record) {
            return None;
        }
        let policy = match (self.compacted, disk.deletes) {
            (true, true) => "compact,delete",
            (true, false) => "compact",
            (false, _) => "delete",
        };
        let [age, size] = [limits.age_ms, limits.size_bytes].map(|limit| limit.unwrap_or(-1).to_string());
        let values = [
            ("cleanup.policy", policy),
            ("retention.ms", &age),
            ("retention.bytes", &size),
        ];
        let mut message = owner.complaint(&owner.unmet(values))?;
        let oldest_ms = self.partitions.iter().filter_map(|one| one.oldest_ms).min();
        match oldest_ms
            .zip(limits.age_ms)
            .map(|(oldest_ms, limit_ms)| oldest_ms.saturating_add(limit_ms))
        {
            Some(due_ms) if due_ms > now_ms => message.push_str(&format!(
                "; its oldest records may be deleted in {}",
                about_duration_ms(due_ms - now_ms)
            )),
            Some(_) => message.push_str("; its oldest records are expiring"),
            None => {}
        }
        // A limit that `compact` has kept from acting would act under `delete`, so all are set together.
        let settings = owner
            .required()
            .iter()
            .map(|(key, value)| format!("{key}={value}"));
        let settings = Vec::from_iter(settings);
        let caution = match owner.needs_keys() {
            true => {
                "only if it is one, because compaction keeps one record for each key and rejects records without a key"
            }
            false => "only if it is one, because the topic then grows without a limit",
        };
        let next_step = match disk.is_declared {
            true => format!(
                "{caution}: set {} and readers.whenNone: Allow in its Topic",
                settings.join(", ")
            ),
            false => format!(
                "{caution}: {} --topic {} --set {} --when-none allow",
                format!("tidemark apply {flags}").trim_end(),
                text::shell_word(&self.name),
                settings.join(" --set ")
            ),
        };
        Some(self.finding(
            FindingKind::StateAtRisk,
            self.size_bytes().unwrap_or(0),
            message,
            next_step,
        ))
    }
}
