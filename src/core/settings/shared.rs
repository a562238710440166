//! One copy of each distinct set of overrides.
//!
//! A map takes over half a KiB however few its keys are. A topic on a Kafka cluster has several, in its status, its
//! record and each poll, and thousands of topics have the same few.
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Overrides;

/// Below this size the pool is not searched for sets that nobody holds.
const MIN_SWEPT: usize = 64;

static POOL: Mutex<Pool> = Mutex::new(Pool::new());

struct Pool {
    sets: BTreeSet<Arc<Overrides>>,
    /// The size after the last sweep. The next one comes at twice that.
    swept: usize,
}

impl Pool {
    const fn new() -> Self {
        Self {
            sets: BTreeSet::new(),
            swept: 0,
        }
    }

    fn get(&mut self, overrides: &Overrides) -> Arc<Overrides> {
        if let Some(known) = self.sets.get(overrides) {
            return Arc::clone(known);
        }
        if self.sets.len() >= MIN_SWEPT.max(2 * self.swept) {
            self.sets.retain(|set| Arc::strong_count(set) > 1);
            self.swept = self.sets.len();
        }
        let new = Arc::new(overrides.clone());
        self.sets.insert(Arc::clone(&new));
        new
    }
}

/// The copy of `overrides` that this process shares, for those that are kept.
pub fn shared(overrides: &Overrides) -> Arc<Overrides> {
    POOL.lock().get(overrides)
}

pub(crate) fn serialize<S: Serializer>(overrides: &Overrides, serializer: S) -> Result<S::Ok, S::Error> {
    overrides.serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<Overrides>, D::Error> {
    Ok(shared(&Overrides::deserialize(deserializer)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_is_kept_once_and_only_while_somebody_holds_it() {
        let set = |ms: usize| Overrides::from([("retention.ms".to_owned(), ms.to_string())]);
        let mut pool = Pool::new();
        let held = pool.get(&set(0));
        (1..10 * MIN_SWEPT).for_each(|ms| drop(pool.get(&set(ms))));
        assert!(Arc::ptr_eq(&held, &pool.get(&set(0))));
        assert!(pool.sets.len() <= MIN_SWEPT);
    }
}
