//! The topics of an engine or a Kafka cluster at one moment: sizes, limits, readers, and what follows from
//! them. The backends fill these types; everything here is pure.
//!
//! A figure that could not be read is absent, and has its cause beside it. No zero stands in for it.
mod advice;
mod alerts;
mod command_lines;
mod declaring_topic;
mod diagnosis;
mod disks;
mod findings;
mod headroom;
mod internal;
mod limits;
mod losses;
mod managed;
mod next_step;
mod partition;
mod problem;
mod query;
mod readers;
pub mod render;
mod safe_value;
mod tombstones;
mod topic;
mod trim_advice;

pub use advice::RetentionAdvice;
pub use alerts::Alerts;
pub use command_lines::CommandLines;
pub use declaring_topic::{DeclaredSpec, DeclaringTopic, TopicEdit};
pub use diagnosis::{
    Diagnosis, DiagnosisTerms, DiskSettings, ExpectedLoss, FUTURE_FROM_MS, FreeingStep, GoesEarly, KeptBy,
    LossyStep, MIN_DIAGNOSED_BYTES, RemoteStorage,
};
pub use disks::{DirectorySurvey, SharedStep, TopicOnDisk};
pub use findings::{FindingKind, TopicFinding};
pub use headroom::ShownHeadroom;
pub use internal::{FewReplicas, InternalTopic};
pub use limits::RetentionLimits;
pub use losses::{Deletions, LossTracker, ReaderLoss, StoppedAt, after_a_loss, reset_to_earliest};
pub use managed::{ManagedBy, ResourceKind};
pub use next_step::NextStep;
pub use partition::{LogDetails, OffsetSpan, PartitionSurvey, SegmentEnd, Segments, UnseenSegments};
pub use problem::SurveyProblem;
pub use query::{SurveyPage, SurveyQuery};
pub use readers::{Backlog, PositionSurvey, ReaderSurvey, UnknownCause};
pub use safe_value::{NoSafeValue, safe_retention_ms};
use serde::{Deserialize, Serialize};
pub use tombstones::{CleanerSettings, StandingReader, TombstoneHeadroom, UnreadSegment};
pub use topic::TopicSurvey;
pub use trim_advice::TrimAdvice;

/// Topics and their readers at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Survey {
    /// When it was taken, ms.
    pub at_ms: i64,
    /// Sorted by name.
    pub topics: Vec<TopicSurvey>,
    /// Why a reader may be missing. Nothing is recommended then.
    pub incomplete: Vec<String>,
    /// What else could not be read: the first error of each kind. An engine also reports here that its volume is full.
    #[cfg_attr(feature = "openapi", schemars(with = "Vec<String>"))]
    pub problems: Vec<SurveyProblem>,
    /// Losses of counted readers that no earlier survey reported.
    pub losses: Vec<ReaderLoss>,
    /// Kafka's own topics that a limit deletes from, in a survey of all topics with advice.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub internal_at_risk: Vec<InternalTopic>,
}

impl Survey {
    /// The topic of this name.
    pub fn topic(&self, name: &str) -> Option<&TopicSurvey> {
        let index = self
            .topics
            .binary_search_by(|topic| topic.name.as_str().cmp(name));
        self.topics.get(index.ok()?)
    }

    /// Adds topics whose names come after its own.
    pub fn extend(&mut self, later: Self) {
        self.topics.extend(later.topics);
        self.losses.extend(later.losses);
        add_new(&mut self.internal_at_risk, later.internal_at_risk);
        add_new(&mut self.incomplete, later.incomplete);
        add_new(&mut self.problems, later.problems);
    }

    /// Whether a reader of this topic may be missing.
    pub fn may_hide_readers_of(&self, topic: &str) -> bool {
        !self.incomplete.is_empty() || self.topic(topic).is_some_and(|topic| topic.partitions.is_empty())
    }

    /// Whether every reader of one of its topics is known to be listed, mirrors too.
    pub(crate) fn has_all_readers_of(&self, topic: &TopicSurvey) -> bool {
        !self.may_hide_readers_of(&topic.name) && topic.lowest_safe_ms != Err(NoSafeValue::IncompleteReaders)
    }

    /// Gives each topic its diagnosis. `trim_floor_ms` is the `olderThan` that the user has chosen.
    pub fn diagnose(&mut self, trim_floor_ms: Option<i64>) {
        for index in 0..self.topics.len() {
            let topic = &self.topics[index];
            let terms = DiagnosisTerms {
                now_ms: self.at_ms,
                trim_floor_ms,
                has_all_readers: self.has_all_readers_of(topic),
                is_full: false,
            };
            self.topics[index].diagnosis = Diagnosis::of(topic, terms);
        }
    }

    /// All findings, dangers first and then the most bytes; none where readers may be missing. `flags` is what a command needs
    /// to reach the same backend, such as `--kafka HOST:PORT`.
    pub fn findings<'a>(&self, flags: impl Into<CommandLines<'a>>) -> Vec<TopicFinding> {
        match self.incomplete.is_empty() {
            true => findings::of_survey(self, flags.into()),
            false => Vec::new(),
        }
    }

    /// The sentence that says so, if the volume is full.
    pub fn full_volume(&self) -> Option<&str> {
        let mut problems = self.problems.iter();
        problems
            .find(|one| matches!(one, SurveyProblem::FullVolume(_)))
            .map(SurveyProblem::sentence)
    }

    /// Whether no reader and no headroom is missing, as far as its problems tell.
    pub fn is_conclusive(&self) -> bool {
        let hides_nothing = |one: &SurveyProblem| {
            matches!(
                one,
                SurveyProblem::DoubtfulDefault(_) | SurveyProblem::UnreadRegister(_)
            )
        };
        self.incomplete.is_empty() && self.problems.iter().all(hides_nothing)
    }

    /// [`incomplete`](Self::incomplete) and [`problems`](Self::problems) as sentences.
    pub fn all_problems(&self) -> Vec<String> {
        let missing = self
            .incomplete
            .iter()
            .map(|why| format!("readers may be missing: {why}"));
        missing
            .chain(self.problems.iter().cloned().map(String::from))
            .collect()
    }
}

fn add_new<T: PartialEq>(known: &mut Vec<T>, found: Vec<T>) {
    for one in found {
        if !known.contains(&one) {
            known.push(one);
        }
    }
}

fn least(values: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    values.into_iter().flatten().min()
}

#[cfg(test)]
mod tests;
