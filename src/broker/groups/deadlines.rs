//! When each group has something to do next.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The next deadline of each group, monotonic ms.
#[derive(Debug, Default)]
pub(super) struct Deadlines {
    by_time: BTreeSet<(i64, Arc<str>)>,
    by_group: HashMap<Arc<str>, i64>,
}

impl Deadlines {
    /// Sets or removes the deadline of a group.
    pub fn set(&mut self, id: &Arc<str>, deadline_ms: Option<i64>) {
        let old = match deadline_ms {
            Some(at_ms) => self.by_group.insert(Arc::clone(id), at_ms),
            None => self.by_group.remove(id),
        };
        if old == deadline_ms {
            return;
        }
        if let Some(at_ms) = old {
            self.by_time.remove(&(at_ms, Arc::clone(id)));
        }
        self.by_time
            .extend(deadline_ms.map(|at_ms| (at_ms, Arc::clone(id))));
    }

    pub fn contains(&self, id: &str) -> bool {
        self.by_group.contains_key(id)
    }

    pub fn next(&self) -> Option<i64> {
        self.by_time.first().map(|(at_ms, _)| *at_ms)
    }

    /// A group whose deadline has passed.
    pub fn due(&self, now_ms: i64) -> Option<Arc<str>> {
        let (at_ms, id) = self.by_time.first()?;
        (*at_ms <= now_ms).then(|| Arc::clone(id))
    }
}
