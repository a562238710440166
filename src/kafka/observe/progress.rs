//! What a long read of a cluster is doing.
use std::sync::Arc;

use parking_lot::Mutex;

/// The step that a survey is at, for a terminal.
#[derive(Debug, Clone, Default)]
pub struct SurveyProgress(Arc<Mutex<String>>);

impl SurveyProgress {
    /// The step in a few words, which "from the Kafka cluster" can follow.
    pub fn get(&self) -> String {
        self.0.lock().clone()
    }

    /// Names the next step.
    pub fn set(&self, step: impl Into<String>) {
        *self.0.lock() = step.into();
    }
}
