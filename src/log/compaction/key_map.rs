//! The last offset of each key in the dirty range.
//!
//! Keys are known by a 128-bit SipHash under a random secret, so no producer can make two of them collide.
//! The table has open addressing and 20 bytes a slot. Once it is complete, its offsets are exactly the
//! records of the dirty range that stay: those are found again by offset, without a second hash, and a batch
//! that has none of them is not read again.
use std::hint::black_box;
use std::ops::Range;

use siphasher::sip128::SipHasher13;

/// glibc may keep a smaller block resident after it is freed. Pages that are never touched cost nothing.
const MIN_ALLOCATED_BYTES: usize = 32 << 20;

/// A key's hash.
pub(super) type KeyHash = [u32; 4];

/// The hash, and the offset as 1 + its distance from the first one mapped; 0 in a free slot.
type KeySlot = [u32; 5];

/// The map while it is built.
#[derive(Debug)]
pub(super) struct KeyMap {
    hasher: SipHasher13,
    slots: Vec<KeySlot>,
    keys: usize,
    /// The first offset that was mapped.
    origin: i64,
}

impl KeyMap {
    /// A map of at most `max_bytes`, and no larger than so many `offsets` need. It takes at least one key.
    pub fn new(max_bytes: usize, offsets: u64) -> Self {
        let needed = usize::try_from(offsets.saturating_mul(2)).unwrap_or(usize::MAX);
        let used = needed.min(max_bytes / size_of::<KeySlot>()).max(2);
        let mut slots = vec![[0; 5]; used.max(MIN_ALLOCATED_BYTES.div_ceil(size_of::<KeySlot>()))];
        slots.truncate(used);
        Self {
            hasher: SipHasher13::new_with_key(uuid::Uuid::new_v4().as_bytes()),
            slots,
            keys: 0,
            origin: 0,
        }
    }

    /// The hash function, before its first byte.
    pub fn hasher(&self) -> SipHasher13 {
        self.hasher
    }

    /// Loads the slots of several keys at once. Each is a cache miss, and one after another they would take
    /// most of the time of a cleaning.
    #[inline]
    pub fn prefetch(&self, keys: impl Iterator<Item = KeyHash>) {
        let touch = |key| {
            let slot = &self.slots[self.home(key)];
            slot[0] ^ slot[4]
        };
        black_box(keys.map(touch).fold(0, u32::wrapping_add));
    }

    /// Maps a key to an offset above all earlier ones. False if the map is full.
    #[inline]
    pub fn insert(&mut self, key: KeyHash, offset: i64) -> bool {
        if self.keys == 0 {
            self.origin = offset;
        }
        let Ok(distance) = u32::try_from(offset - self.origin + 1) else {
            return false;
        };
        let index = self.find(key);
        if self.slots[index][4] == 0 {
            if self.keys >= self.slots.len() * 3 / 4 {
                return false;
            }
            self.keys += 1;
        }
        let [a, b, c, d] = key;
        self.slots[index] = [a, b, c, d, distance];
        true
    }

    #[inline]
    pub fn contains(&self, key: KeyHash) -> bool {
        self.slots[self.find(key)][4] != 0
    }

    /// Ends the building. `range` holds every offset that was looked at.
    pub fn complete(self, range: Range<i64>) -> MappedRange {
        let mut latest = Vec::with_capacity(self.keys);
        latest.extend(
            self.slots
                .iter()
                .map(|slot| slot[4])
                .filter(|distance| *distance != 0),
        );
        latest.sort_unstable();
        MappedRange {
            keys: self,
            range,
            latest,
        }
    }

    #[inline]
    fn home(&self, key: KeyHash) -> usize {
        ((u128::from(key[0]) * self.slots.len() as u128) >> 32) as usize
    }

    /// The slot of the key, or the free one where it belongs. A quarter of the slots is always free.
    #[inline]
    fn find(&self, key: KeyHash) -> usize {
        let mut index = self.home(key);
        loop {
            let [a, b, c, d, distance] = self.slots[index];
            if distance == 0 || [a, b, c, d] == key {
                return index;
            }
            index = if index + 1 == self.slots.len() {
                0
            } else {
                index + 1
            };
        }
    }
}

/// The complete map.
#[derive(Debug)]
pub(super) struct MappedRange {
    pub keys: KeyMap,
    /// From the first dirty offset to the end of the map.
    pub range: Range<i64>,
    /// The offsets in the map, rising, as the slots have them.
    latest: Vec<u32>,
}

impl MappedRange {
    /// The offsets from `from` on whose records are the last of their keys, rising.
    pub fn latest_from(&self, from: i64) -> impl Iterator<Item = i64> {
        let offset = |distance: &u32| self.keys.origin + (i64::from(*distance) - 1);
        let first = self.latest.partition_point(|distance| offset(distance) < from);
        self.latest[first..].iter().map(offset)
    }
}
