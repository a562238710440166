//! What is to be stored of the memory of a topic, and when.
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::positions::UncommittedReaders;
use tidemark_core::remembered::Remembered;

use super::{TopicMemory, longest_delay_ms, well_before_expiry};

/// How often positions that have only moved are stored, ms. An old one keeps more.
const STORE_INTERVAL_MS: i64 = 3_600_000;
/// The most bytes of JSON for the readers without commits, and the bytes of one beside its name, or of one position.
const MAX_UNCOMMITTED_BYTES: usize = 32 << 10;
const UNCOMMITTED_BYTES: usize = 72;
/// The most partitions with skipped offsets that are stored. One is enough to block a change for all.
const MAX_SKIPPED: usize = 100;

impl TopicMemory {
    /// The readers without commits, with as many of their positions as fit.
    fn uncommitted_to_store(&self) -> UncommittedReaders {
        let (mut stored, mut room) = (self.uncommitted.clone(), MAX_UNCOMMITTED_BYTES);
        stored.0.retain_mut(|reader| {
            room = room.saturating_sub(UNCOMMITTED_BYTES + reader.name.len());
            reader.positions.truncate(room / UNCOMMITTED_BYTES);
            room -= reader.positions.len() * UNCOMMITTED_BYTES;
            !reader.positions.is_empty()
        });
        stored
    }

    /// What is to be stored: what is `stored` already while that is recent enough, and keeps no fewer records.
    pub fn due(
        &mut self,
        stored: &Remembered,
        policy: &ReadersPolicy,
        trims: bool,
        now_ms: i64,
    ) -> Remembered {
        let positions = self
            .positions
            .to_store(policy, |group| trims || self.blockers.contains_key(group));
        // Without a declared reader, arrivals would cause a write every hour for each topic that grows.
        let log_ends = longest_delay_ms(policy).map_or_else(Vec::new, |_| self.arrivals.0.clone());
        let uncommitted = self.uncommitted_to_store();
        let is_empty = positions.is_empty()
            && log_ends.is_empty()
            && uncommitted.0.is_empty()
            && self.skipped.is_empty();
        let skipped = Vec::from_iter(self.skipped.iter().take(MAX_SKIPPED).cloned());
        let topic_id = (!is_empty).then(|| self.topic_id.clone());
        // What an earlier process has stored is no older than the last sighting in it.
        let sightings = stored.group_times.iter().filter_map(|times| times.last_seen_ms);
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(stored);
        let stored_ms = match self.stored {
            Some((seen, since_ms)) if seen == hash => since_ms,
            Some(_) => now_ms,
            None => sightings.max().unwrap_or(i64::MIN),
        };
        self.stored = Some((hash, stored_ms));
        // A group that was reset to an earlier offset has more to lose than is stored.
        let keeps_enough = topic_id == stored.topic_id
            && log_ends.is_empty() == stored.log_ends.is_empty()
            && skipped == stored.skipped
            && positions.have_only_advanced(stored)
            && uncommitted.have_only_advanced(&stored.uncommitted);
        let interval_ms = well_before_expiry(STORE_INTERVAL_MS, self.offsets_retention_ms);
        if keeps_enough && now_ms.abs_diff(stored_ms) < interval_ms.unsigned_abs() {
            return stored.clone();
        }
        Remembered {
            topic_id,
            positions: positions.exact,
            position_bounds: positions.bounds,
            partitions: positions.partitions,
            leader_epochs: positions.leader_epochs,
            group_times: positions.times,
            uncommitted: uncommitted.0,
            skipped,
            log_ends,
            ..stored.clone()
        }
    }
}
