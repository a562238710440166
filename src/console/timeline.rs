//! The coordinates of a partition's picture: where segments and offsets lie on an axis.
use tidemark_core::contract::ObservedSegment;

/// The most bars of a picture; the storage joins neighbours where there are more segments.
pub(crate) const MOST_BARS: usize = 400;
/// The most readers with a mark.
pub(crate) const MOST_MARKS: usize = 12;

/// What the width of a segment stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Axis {
    /// The time from the newest record of the segment before it to its own.
    Time,
    /// Its records.
    Offset,
    /// Its size.
    Bytes,
}

impl Axis {
    /// All, with their names.
    pub const ALL: [(Self, &str); 3] = [
        (Self::Time, "time"),
        (Self::Offset, "offset"),
        (Self::Bytes, "bytes"),
    ];
}

/// Segments on an axis. Places are in percent of its length.
#[derive(Debug)]
pub struct Timeline<'a> {
    segments: &'a [ObservedSegment],
    /// The borders of the segments in the unit of the axis, never falling; one more than there are segments.
    edges: Vec<i64>,
}

impl<'a> Timeline<'a> {
    /// `segments` are sorted oldest first.
    pub fn new(segments: &'a [ObservedSegment], axis: Axis, now_ms: i64) -> Self {
        let mut edge = match (axis, segments.first()) {
            (Axis::Offset, Some(first)) => first.base_offset,
            (Axis::Time, _) => first_time_ms(segments, now_ms),
            _ => 0,
        };
        let mut edges = vec![edge];
        for segment in segments {
            edge = edge.max(match axis {
                Axis::Offset => segment.next_offset,
                Axis::Bytes => edge.saturating_add(segment.size_bytes),
                Axis::Time if segment.active => now_ms,
                Axis::Time => segment.largest_timestamp.min(now_ms),
            });
            edges.push(edge);
        }
        Self { segments, edges }
    }

    /// The length of the axis in its unit.
    pub fn length(&self) -> i64 {
        self.edges[self.segments.len()].saturating_sub(self.edges[0])
    }

    /// The value of the axis at a place.
    pub fn value(&self, place: f64) -> i64 {
        self.edges[0].saturating_add((self.length() as f64 * place / 100.0).round() as i64)
    }

    /// Each segment with the places where it begins and ends.
    pub(crate) fn bars(&self) -> impl Iterator<Item = (&'a ObservedSegment, f64, f64)> {
        let place = move |index: usize| match self.length() {
            0 => index as f64 / self.segments.len() as f64 * 100.0,
            length => self.edges[index].saturating_sub(self.edges[0]) as f64 / length as f64 * 100.0,
        };
        let bars = self.segments.iter().enumerate();
        bars.map(move |(index, segment)| (segment, place(index), place(index + 1)))
    }

    /// The place of an offset: within its segment by its share of the records.
    pub fn place(&self, offset: i64) -> f64 {
        let Some((segment, from, to)) = self.bars().find(|(segment, ..)| offset < segment.next_offset) else {
            return 100.0;
        };
        let records = segment.next_offset.saturating_sub(segment.base_offset).max(1) as f64;
        from + (to - from) * offset.saturating_sub(segment.base_offset).max(0) as f64 / records
    }
}

/// Where the time axis begins. An oldest segment that was written in an instant gets the average width.
fn first_time_ms(segments: &[ObservedSegment], now_ms: i64) -> i64 {
    let Some(oldest) = segments.iter().find(|segment| segment.largest_timestamp >= 0) else {
        return now_ms;
    };
    let end_ms = oldest.largest_timestamp.min(now_ms);
    let average_ms = now_ms.saturating_sub(end_ms) / i64::try_from(segments.len()).unwrap_or(i64::MAX);
    match oldest.first_timestamp {
        first_ms @ 0.. if oldest.active || first_ms < end_ms - average_ms / 10 => first_ms.min(end_ms),
        _ => end_ms - average_ms,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;
    use tidemark_core::contract::SegmentQuery;
    use tidemark_core::retention::{PassView, Rules, SegmentFacts, SegmentProfile};
    use tidemark_engine::observe::segment_list;

    use super::*;

    /// A log from offset 7 on whose segments have these records, bytes and times; and its end.
    pub fn profile(segments: &[(i64, i64, i64)]) -> (SegmentProfile, i64) {
        let (mut profile, mut base_offset) = (SegmentProfile::new(), 7);
        for &(records, size_bytes, largest_timestamp) in segments {
            profile.push(SegmentFacts {
                base_offset,
                size_bytes,
                largest_timestamp,
                modified_ms: 0,
                without_future: None,
            });
            base_offset += records;
        }
        (profile, base_offset)
    }

    fn check(segments: &[(i64, i64, i64)], readers: &[i64]) {
        let (profile, log_end) = profile(segments);
        let view = PassView::new(&profile, 7..log_end, 1_500);
        let rules = Rules {
            retention_ms: 100,
            retention_bytes: 300_000,
            ..Rules::default()
        };
        let listed = segment_list::list(
            &view,
            &rules,
            i64::MIN,
            &SegmentQuery::joined(MOST_BARS, readers.iter().copied()),
        );
        assert!(listed.len() <= MOST_BARS);
        assert_eq!(listed.iter().map(|bar| bar.count).sum::<usize>(), segments.len());
        assert_eq!(
            listed.iter().map(|bar| bar.size_bytes).sum::<i64>(),
            profile.total_bytes()
        );
        let deleted = listed.iter().filter(|bar| bar.deletable.is_some());
        assert_eq!(
            deleted.map(|bar| bar.count).sum::<usize>(),
            view.plan(&rules).deleted()
        );
        for (axis, _) in Axis::ALL {
            let timeline = Timeline::new(&listed, axis, 1_500);
            let mut end = (7, 0.0);
            for (bar, from, to) in timeline.bars() {
                assert!((bar.base_offset, from) == end && from <= to);
                end = (bar.next_offset, to);
                for reader in readers
                    .iter()
                    .filter(|reader| (bar.base_offset..end.0).contains(reader))
                {
                    assert!(bar.count == 1 && (from..=to).contains(&timeline.place(*reader)));
                }
            }
            assert_eq!(end, (log_end, 100.0));
        }
    }

    #[test]
    fn a_hundred_thousand_segments_fit_into_one_picture() {
        check(&vec![(3, 100, 1_450); 100_000], &[8, 150_000, 299_999]);
    }

    proptest! {
        #[test]
        fn bars_cover_the_offsets_and_the_axis_exactly(
            segments in prop::collection::vec((1_i64..50, 0_i64..1_000, -1_i64..2_000), 1..1_500),
            readers in prop::collection::vec(0_i64..30_000, 0..MOST_MARKS + 2),
        ) {
            check(&segments, &readers);
        }
    }
}
