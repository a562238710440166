//! Which neighbouring segments a cleaning merges into one: Kafka's `Cleaner.groupSegmentsBySize`.
use tidemark_core::retention::SegmentFacts;
use tidemark_core::settings::TopicSettings;

/// A closed segment before it is cleaned.
#[derive(Debug, Clone, Copy)]
pub(super) struct SourceSegment {
    pub facts: SegmentFacts,
    /// Base offset of the next segment.
    pub end_offset: i64,
}

/// Bytes of a segment's offset index and time index.
pub(super) type IndexSizes = [u64; 2];

/// Neighbours that become one segment.
#[derive(Debug)]
pub(super) struct SegmentGroup {
    pub segments: Vec<SourceSegment>,
    pub base_offset: i64,
    pub end_offset: i64,
    /// When the last of them was modified.
    pub modified_ms: i64,
    pub size_bytes: i64,
    index_sizes: IndexSizes,
}

impl SegmentGroup {
    pub fn new(first: SourceSegment, index_sizes: IndexSizes) -> Self {
        Self {
            segments: vec![first],
            base_offset: first.facts.base_offset,
            end_offset: first.end_offset,
            modified_ms: first.facts.modified_ms,
            size_bytes: first.facts.size_bytes,
            index_sizes,
        }
    }

    /// Adds the next segment if the sizes before cleaning fit the limits of one segment.
    pub fn admit(&mut self, next: SourceSegment, index_sizes: IndexSizes, settings: &TopicSettings) -> bool {
        let size_bytes = self.size_bytes.saturating_add(next.facts.size_bytes);
        let index_sizes = [0, 1].map(|kind| self.index_sizes[kind].saturating_add(index_sizes[kind]));
        let span = next.end_offset - 1 - self.base_offset;
        let fits = size_bytes <= settings.segment_bytes
            && index_sizes
                .iter()
                .all(|size| *size <= settings.segment_index_bytes.unsigned_abs())
            && (span <= i64::from(i32::MAX) || next.facts.size_bytes == 0);
        if fits {
            self.segments.push(next);
            self.end_offset = next.end_offset;
            self.modified_ms = next.facts.modified_ms;
            self.size_bytes = size_bytes;
            self.index_sizes = index_sizes;
        }
        fits
    }
}
