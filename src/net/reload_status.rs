//! Whether something that is read again and again could be read the last time.
use parking_lot::Mutex;

/// The result of the last reload of one source of credentials.
#[derive(Debug)]
pub struct ReloadStatus {
    source: &'static str,
    problem: Mutex<Option<String>>,
}

impl ReloadStatus {
    /// No problem so far; `source` is a label in the log and the metrics.
    pub fn new(source: &'static str) -> Self {
        Self {
            source,
            problem: Mutex::default(),
        }
    }

    pub fn source(&self) -> &'static str {
        self.source
    }

    /// Why the last reload failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Keeps the result of a reload, and logs it unless it repeats the one before.
    pub fn record(&self, result: Result<(), String>) {
        let (source, problem) = (self.source, result.err());
        if std::mem::replace(&mut *self.problem.lock(), problem.clone()) == problem {
            return;
        }
        match problem {
            Some(problem) => tracing::error!(source, problem, "cannot load credentials"),
            None => tracing::info!(source, "credentials loaded after an earlier failure"),
        }
    }
}
