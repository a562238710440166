//! What to do about a finding.
use std::fmt;

use serde::{Deserialize, Serialize};

/// Advice, which may end in a command. JSON has both as one sentence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct NextStep {
    pub words: String,
    /// A command line that can be pasted.
    pub command: Option<String>,
    /// The command that restores what this one replaces. The sentence leaves it out.
    pub undo: Option<String>,
}

impl NextStep {
    pub fn with_command(words: impl Into<String>, command: String) -> Self {
        Self {
            words: words.into(),
            command: Some(command),
            undo: None,
        }
    }
}

impl From<String> for NextStep {
    fn from(words: String) -> Self {
        Self {
            words,
            command: None,
            undo: None,
        }
    }
}

impl From<NextStep> for String {
    fn from(step: NextStep) -> Self {
        step.to_string()
    }
}

impl fmt::Display for NextStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.command {
            Some(command) => write!(formatter, "{}: {command}", self.words),
            None => formatter.write_str(&self.words),
        }
    }
}
