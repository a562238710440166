//! How long a rollback that fails is retried.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

/// A manager retries for this long. The intent then stays stored, and the next poll resumes it.
const RETRY_FOR: Duration = Duration::from_secs(15);
/// A command retries for at least this long, which outlasts the restart of a broker.
const COMMAND_RETRIES_FOR: Duration = Duration::from_secs(120);
/// A command makes at least this many attempts, each of which may take a whole timeout.
const COMMAND_ATTEMPTS: u32 = 5;

/// The topics whose rollback has failed and is being retried. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct RetriedRollbacks(Arc<Mutex<BTreeSet<Arc<str>>>>);

impl RetriedRollbacks {
    /// Returns the names of the topics in alphabetical order.
    pub fn topics(&self) -> Vec<Arc<str>> {
        self.0.lock().iter().cloned().collect()
    }

    pub(crate) fn begin(&self, topic: &Arc<str>) {
        self.0.lock().insert(Arc::clone(topic));
    }

    pub(crate) fn end(&self, topic: &str) {
        self.0.lock().remove(topic);
    }
}

/// The way in which a process retries a rollback that fails.
#[derive(Debug, Default)]
pub(crate) enum RollbackRetry {
    /// A manager soon leaves the rollback to its next poll.
    #[default]
    NextPoll,
    /// A command keeps trying, because nothing resumes the rollback after it has ended.
    InPlace(RetriedRollbacks),
}

impl RollbackRetry {
    /// Returns whether a rollback is given up after this time and this many failed attempts.
    pub fn is_exhausted(&self, elapsed: Duration, attempts: u32) -> bool {
        match self {
            Self::NextPoll => elapsed >= RETRY_FOR,
            Self::InPlace(_) => elapsed >= COMMAND_RETRIES_FOR && attempts >= COMMAND_ATTEMPTS,
        }
    }
}
