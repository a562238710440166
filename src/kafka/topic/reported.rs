//! What a status has of a topic, to tell when its Topic needs to be reconciled.
use std::sync::Arc;

use tidemark_core::contract::{ObservedMaxAge, ObservedTrim, ReadersSummary};
use tidemark_core::reason::Reason;
use tidemark_core::retention::Reader;
use tidemark_core::settings::Overrides;

use super::settings::CompetingWriter;
use crate::LogOffsets;

/// What a poll found of a topic.
#[derive(Debug, PartialEq)]
pub(crate) struct PollSummary {
    pub overrides: Option<Arc<Overrides>>,
    pub competitor: Option<CompetingWriter>,
    pub manages: bool,
    /// The first partition without a leader.
    pub leaderless: Option<i32>,
    pub readers: PolledReaders,
}

#[derive(Debug, PartialEq)]
pub(crate) enum PolledReaders {
    /// What a status has of them: how many, and the slowest.
    Reported(u32, Option<String>),
    /// What the verdict on a pending change depends on, and the number of the minute.
    Checked(Vec<Reader>, Vec<(i32, LogOffsets)>, i64),
}

impl PollSummary {
    pub(crate) fn differs_from(&self, readers: &ReadersSummary) -> bool {
        let slowest = readers.slowest.as_ref().map(|slowest| &slowest.name);
        matches!(&self.readers, PolledReaders::Reported(count, name) if (*count, name.as_ref()) != (readers.checked, slowest))
    }
}

/// The conditions `TrimActive` and `MaxAgeOk` of a topic; each is absent unless it is declared.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrimAndMaxAge {
    pub trim: Option<ObservedTrim>,
    pub max_age: Option<ObservedMaxAge>,
}

impl TrimAndMaxAge {
    /// Without the figures of each partition, and with the slowest reader only.
    pub(crate) fn brief(mut self) -> Self {
        if let Some(trim) = &mut self.trim {
            trim.partitions = Vec::new();
            trim.readers.truncate(1);
        }
        self
    }

    /// Reason and message of `TrimActive`, then of `MaxAgeOk`.
    pub fn conditions(&self) -> [Option<(Reason, &str)>; 2] {
        [
            self.trim
                .as_ref()
                .map(|trim| (trim.reason, trim.message.as_str())),
            self.max_age
                .as_ref()
                .map(|age| (age.reason, age.message.as_str())),
        ]
    }

    /// Whether a status that has `other` needs to be written. Kept bytes are renewed with each round.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        let figures = |report: &Self| {
            let trim = report.trim.as_ref()?;
            Some((
                trim.waiting_until_ms,
                (trim.kept_bytes > 0).then_some(trim.last_success_ms),
            ))
        };
        self.conditions() != other.conditions() || figures(self) != figures(other)
    }
}
