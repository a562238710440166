//! Which offsets of one partition hold data records, and their timestamps.
use std::ops::Range;

use super::PartitionLog;
use crate::read::data_search::DataSearch;
use crate::record::next_timestamps::NextTimestamps;

impl PartitionLog {
    /// Offset of the last data record within `range`; transaction markers, aborted records at the end of the log
    /// and what compaction has removed are no data. If that cannot be read it is the last offset of the range:
    /// what is unknown counts as data.
    pub fn last_data(&self, range: Range<i64>) -> Option<i64> {
        self.log.reading(|reader| DataSearch(reader).last(range))
    }

    /// Whether `range` has, or may have, a data record that is not aborted.
    pub fn has_unaborted_data(&self, range: Range<i64>) -> bool {
        self.log.reading(|reader| DataSearch(reader).has_unaborted(range))
    }

    /// Whether [`Self::empty_tail`] would read a file.
    pub fn is_tail_unknown(&self) -> bool {
        let state = self.log.state.lock();
        !state.ends_with_data && state.empty_tail.end != state.high_watermark
    }

    /// The offsets without data that the log ended with when it last ended with a marker. They are remembered after
    /// their deletion, until the log is closed. For figures only: the guard asks [`Self::last_data`].
    pub fn empty_tail(&self) -> Range<i64> {
        if self.is_tail_unknown() {
            let bounds = self.bounds();
            let last = self.last_data(bounds.log_start..bounds.high_watermark);
            let mut state = self.log.state.lock();
            // The search does not find what a pass has deleted under it.
            if state.log_start == bounds.log_start {
                let start = match last {
                    Some(last) => last + 1,
                    None if state.empty_tail.end >= bounds.log_start => {
                        state.empty_tail.start.min(bounds.log_start)
                    }
                    None => bounds.log_start,
                };
                let former = std::mem::replace(&mut state.empty_tail, start..bounds.high_watermark);
                // A reader stays in it until it has read the records that follow.
                let profile = &state.segments.profile;
                let next = profile
                    .position_of(former.end)
                    .and_then(|index| profile.get(index));
                let ends_segment = next.is_some_and(|next| next.base_offset == former.end);
                if former.end < start && (ends_segment || former.start < bounds.log_start) {
                    state.former_tails.push(former);
                    state.former_tails.retain(|tail| tail.end >= bounds.log_start);
                }
            }
        }
        self.log.state.lock().empty_tail.clone()
    }

    /// The offset from which on the log has no data: the start of the [empty tail](Self::empty_tail), or the log end.
    pub fn data_end(&self) -> i64 {
        let (tail, log_end) = (self.empty_tail(), self.log_end());
        if tail.end == log_end { tail.start } else { log_end }
    }

    /// Whether this offset was the last of the log, and was deleted by Kafka or by an earlier release. Those do not store
    /// whether it was a marker.
    pub fn was_deleted_unseen(&self, offset: i64) -> bool {
        self.log.state.lock().emptied_unseen_at == Some(offset.saturating_add(1))
    }

    /// Where a reader at `offset` reads on: at the log start if it is below that and has missed no record, because only
    /// markers and aborted records lay between. Otherwise it is `offset`.
    pub fn skip_deleted_markers(&self, offset: i64) -> i64 {
        let markers = self.log.state.lock().deleted_markers();
        if markers.contains(&offset) {
            markers.end
        } else {
            offset
        }
    }

    /// Where a reader at `offset` reads on: after the [deleted markers](Self::skip_deleted_markers), and after the present
    /// or a former [empty tail](Self::empty_tail) that it is in.
    pub fn skip_empty_tail(&self, offset: i64) -> i64 {
        let offset = self.skip_deleted_markers(offset);
        let (last, state) = (self.empty_tail(), self.log.state.lock());
        let mut tails = state.former_tails.iter().chain([&last]);
        tails
            .find(|tail| tail.contains(&offset))
            .map_or(offset, |tail| tail.end)
    }

    /// The number of these offsets outside the [gaps](Self::gaps) and the [deleted markers](Self::skip_deleted_markers), or 0
    /// if all are in one [empty tail](Self::skip_empty_tail).
    pub fn records_at_most(&self, offsets: Range<i64>) -> i64 {
        if offsets.is_empty() || self.skip_empty_tail(offsets.start) >= offsets.end {
            return 0;
        }
        let state = self.log.state.lock();
        let (gaps, markers) = (&state.segments.profile.gaps, state.deleted_markers());
        let markers = markers.start.max(offsets.start)..markers.end.min(offsets.end);
        gaps.count_outside(offsets) - gaps.count_outside(markers)
    }

    /// Largest timestamp, ms, of the first batch of data at or after `offset`; `None` if there is none, it
    /// has no timestamp, or cannot be read.
    pub fn timestamp_from(&self, offset: i64) -> Option<i64> {
        self.log
            .reading(|reader| DataSearch(reader).timestamp_from(offset))
    }

    /// The timestamps of the first data record at or after `offset`; `None` if there is none, or it cannot be
    /// read.
    pub fn next_record_from(&self, offset: i64) -> Option<NextTimestamps> {
        self.log
            .reading(|reader| DataSearch(reader).next_record_from(offset))
    }

    /// Timestamp of the first record of the segment with this base offset, ms; -1 if there is none or it
    /// cannot be read.
    pub fn first_timestamp_of(&self, base_offset: i64) -> i64 {
        self.log
            .reading(|reader| DataSearch(reader).first_timestamp_of(base_offset))
    }
}
