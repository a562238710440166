//! What a survey reports beside its topics.
use serde::{Deserialize, Serialize};

use crate::capacity::{FULL_VOLUME_STEPS, FULL_VOLUME_STEPS_BELOW};

/// How the JSON of every release begins [`SurveyProblem::FullVolume`].
const FULL_VOLUME: &str = "the volume is full, so producers are refused; ";
/// The fault of Kafka that the JSON of every release names in [`SurveyProblem::DoubtfulDefault`].
const DOUBTFUL_DEFAULT: &str = "KAFKA-17584";
/// How [`SurveyProblem::UnreadRegister`] begins.
const UNREAD_REGISTER: &str = "the rules that managers publish are not shown: ";

/// A problem with its sentence. JSON has the sentence alone, so the kind is restored when one is read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum SurveyProblem {
    /// The engine's volume is full.
    FullVolume(String),
    /// A default of the brokers has one of two values. That hides nothing, because figures go by the worse one.
    DoubtfulDefault(String),
    /// The register of a Kafka cluster cannot be read. All that the cluster itself shows is there.
    UnreadRegister(String),
    /// Something could not be read or checked.
    Unknown(String),
}

impl SurveyProblem {
    pub fn full_volume() -> Self {
        Self::FullVolume(format!("{FULL_VOLUME}{FULL_VOLUME_STEPS}"))
    }

    /// The sentence of a full volume, for the view that lists the steps below it.
    pub fn full_volume_above_steps() -> String {
        format!("{FULL_VOLUME}{FULL_VOLUME_STEPS_BELOW}")
    }

    pub fn unread_register(why: &str) -> Self {
        Self::UnreadRegister(format!("{UNREAD_REGISTER}{why}"))
    }

    pub fn sentence(&self) -> &str {
        let (Self::FullVolume(sentence)
        | Self::DoubtfulDefault(sentence)
        | Self::UnreadRegister(sentence)
        | Self::Unknown(sentence)) = self;
        sentence
    }
}

impl From<String> for SurveyProblem {
    fn from(sentence: String) -> Self {
        if sentence.starts_with(FULL_VOLUME) {
            Self::FullVolume(sentence)
        } else if sentence.starts_with(UNREAD_REGISTER) {
            Self::UnreadRegister(sentence)
        } else if sentence.contains(DOUBTFUL_DEFAULT) {
            Self::DoubtfulDefault(sentence)
        } else {
            Self::Unknown(sentence)
        }
    }
}

impl From<SurveyProblem> for String {
    fn from(problem: SurveyProblem) -> Self {
        problem.sentence().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_outlives_json() {
        let problems = [
            SurveyProblem::full_volume(),
            SurveyProblem::unread_register("a permission is missing"),
            SurveyProblem::DoubtfulDefault("brokers may keep 7d (KAFKA-17584)".to_owned()),
            SurveyProblem::Unknown("sizes cannot be read".to_owned()),
        ];
        for problem in problems {
            let json = serde_json::to_value(&problem).unwrap();
            assert_eq!(json, problem.sentence());
            assert_eq!(serde_json::from_value::<SurveyProblem>(json).unwrap(), problem);
        }
    }
}
