//! Which Topic of a directory is reconciled next. No operation costs more than the logarithm of their number.
use std::collections::{BTreeSet, HashMap};

use tokio::time::Instant;

use super::scan::Key;

/// A place in the queue. Edits go first, the latest before the earlier: one more manifest does not wait for the
/// ten thousand that came before it, nor for a resync.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// With the number of the reading that found it, negated.
    Edited(i64),
    At(Instant),
}

#[derive(Debug, Default)]
pub struct ReconcileQueue {
    turns: HashMap<Key, Turn>,
    order: BTreeSet<(Turn, Key)>,
    readings: i64,
}

impl ReconcileQueue {
    /// Edits from now on go before those so far.
    pub(crate) fn begin_reading(&mut self) {
        self.readings += 1;
    }

    pub fn edited(&mut self, key: &Key) {
        self.advance(key, Turn::Edited(-self.readings));
    }

    /// Makes it due at this time, unless it is earlier.
    pub(crate) fn due_by(&mut self, key: &Key, at: Instant) {
        self.advance(key, Turn::At(at));
    }

    fn advance(&mut self, key: &Key, turn: Turn) {
        if self.turns.get(key).is_some_and(|present| *present <= turn) {
            return;
        }
        if let Some(before) = self.turns.insert(key.clone(), turn) {
            self.order.remove(&(before, key.clone()));
        }
        self.order.insert((turn, key.clone()));
    }

    pub(crate) fn next_due(&self, now: Instant) -> Option<Instant> {
        match self.order.first()?.0 {
            Turn::Edited(_) => Some(now),
            Turn::At(at) => Some(at),
        }
    }

    /// Takes the first Topic out, if it is due and accepted.
    pub fn pop_if(&mut self, now: Instant, accept: impl FnOnce(&Key) -> bool) -> Option<Key> {
        if self.next_due(now)? > now || !accept(&self.order.first()?.1) {
            return None;
        }
        let (_, key) = self.order.pop_first()?;
        self.turns.remove(&key);
        Some(key)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_latest_edit_goes_first_and_nothing_before_its_time() {
        let key = |name: &str| (String::new(), name.to_owned());
        let (mut queue, now) = (ReconcileQueue::default(), Instant::now());
        queue.due_by(&key("woken"), now);
        queue.due_by(&key("later"), now + Duration::from_secs(1));
        queue.edited(&key("b"));
        queue.edited(&key("a"));
        queue.due_by(&key("a"), now);
        queue.begin_reading();
        queue.edited(&key("z"));
        let order: Vec<String> = std::iter::from_fn(|| queue.pop_if(now, |_| true))
            .map(|key| key.1)
            .collect();
        assert_eq!(order, ["z", "a", "b", "woken"]);
    }
}
