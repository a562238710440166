//! Where a slider stops: once for each number of segments that a limit can delete.
use tidemark_core::contract::ObservedSegment;
use tidemark_core::units::{DURATION_UNITS, HOUR_MS, SIZE_UNITS};

/// One outcome of a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SliderStop {
    /// A round value with this outcome, ms or bytes.
    pub value: i64,
    /// The lowest value with it.
    pub least: i64,
}

/// Values of `retention.ms` for a pass at `at_ms`, highest first: the first deletes nothing.
pub(crate) fn by_age(segments: &[ObservedSegment], at_ms: i64) -> Vec<SliderStop> {
    let stamped = segments.iter().filter(|segment| segment.largest_timestamp >= 0);
    let ages = stamped.map(|segment| at_ms.saturating_sub(segment.largest_timestamp));
    between(&ages.collect::<Vec<_>>(), DURATION_UNITS)
}

/// Values of `retention.bytes`, highest first. A segment goes if the later ones alone reach the limit.
pub(crate) fn by_size(segments: &[ObservedSegment]) -> Vec<SliderStop> {
    let sizes = segments
        .iter()
        .map(|segment| segment.size_bytes)
        .filter(|size| *size > 0);
    let mut later = sizes.clone().fold(0, i64::saturating_add);
    let keeping = sizes.map(|size| {
        later = later.saturating_sub(size);
        later.saturating_add(1)
    });
    let binary: Vec<_> = SIZE_UNITS
        .iter()
        .copied()
        .filter(|(name, _)| name.ends_with('i'))
        .collect();
    between(&keeping.collect::<Vec<_>>(), &binary)
}

/// Common values, for a storage whose segments are not known.
pub fn common(is_age: bool) -> Vec<SliderStop> {
    let values = match is_age {
        true => [2_160, 720, 336, 168, 120, 72, 48, 24, 12, 6, 1].map(|hours| hours * HOUR_MS),
        false => [40, 38, 36, 34, 32, 30, 28, 26, 24, 22, 20].map(|bits| 1 << bits),
    };
    values.map(|value| SliderStop { value, least: value }).into()
}

/// Lets a slider reach the value in force, which stands for its outcome, and these `others`.
pub(crate) fn include(stops: &mut Vec<SliderStop>, in_force: i64, others: impl Iterator<Item = i64>) {
    // A negative value is no limit.
    let rank = |value: i64| if value < 0 { i64::MAX } else { value };
    let own = position(stops, in_force);
    match stops.get_mut(own) {
        Some(stop) => stop.value = in_force,
        None => stops.push(SliderStop {
            value: in_force,
            least: 0,
        }),
    }
    for value in others {
        let place = stops.partition_point(|stop| rank(stop.value) > rank(value));
        if stops.get(place).is_none_or(|stop| stop.value != value) {
            let mut least = rank(value);
            if let Some(above) = place.checked_sub(1).and_then(|place| stops.get_mut(place)) {
                least = least.min(above.least);
                above.least = above.least.max(value.saturating_add(1));
            }
            stops.insert(place, SliderStop { value, least });
        }
    }
}

/// The index of the stop that has the outcome of `value`; a negative value is no limit.
pub fn position(stops: &[SliderStop], value: i64) -> usize {
    let found = stops.iter().position(|stop| value < 0 || value >= stop.least);
    found.unwrap_or(stops.len().saturating_sub(1))
}

/// `keeping` has the lowest limit that keeps each segment. A pass deletes a prefix, so only a new minimum
/// gives another outcome.
fn between(keeping: &[i64], units: &[(&str, i64)]) -> Vec<SliderStop> {
    let mut stops = Vec::new();
    let mut most = keeping.first().map_or(-1, |first| first.saturating_mul(2));
    for least in keeping.iter().map(|least| (*least).max(0)).chain([0]) {
        if least <= most {
            // The highest of the roundest: it keeps its outcome longest while segments age.
            let mut round = units.iter().rev().map(|(_, unit)| most - most % unit);
            let value = round.find(|value| *value >= least.max(1)).unwrap_or(most);
            stops.push(SliderStop { value, least });
            most = least - 1;
        }
    }
    stops
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tidemark_core::contract::SegmentQuery;
    use tidemark_core::retention::{
        CheckPeriod, PartitionView, PassView, ProjectedPartition, Proposed, Rules,
    };
    use tidemark_engine::observe::segment_list;

    use super::*;
    use crate::timeline::tests::profile;

    #[test]
    fn stops_are_round_where_they_can_be() {
        let stops = between(&[50 * HOUR_MS, 26 * HOUR_MS, HOUR_MS / 2], DURATION_UNITS);
        let shown = stops
            .iter()
            .map(|stop| tidemark_core::units::show_duration_ms(stop.value));
        assert_eq!(shown.collect::<Vec<_>>(), ["4d", "2d", "1d", "29m"]);
    }

    #[test]
    fn a_slider_reaches_the_value_in_force_and_the_others() {
        for (keeping, in_force, others) in [
            (&[5][..], 70, [20, 40]),
            (&[], 70, [20, -1]),
            (&[50, 30], -1, [35, 100]),
        ] {
            let mut stops = between(keeping, DURATION_UNITS);
            include(&mut stops, in_force, others.into_iter());
            for value in others.into_iter().chain([in_force]) {
                assert_eq!(stops[position(&stops, value)].value, value, "{stops:?}");
            }
        }
    }

    proptest! {
        #[test]
        fn stops_are_the_changes_of_the_guards_verdict(
            segments in prop::collection::vec((1_i64..9, 1_i64..20, 0_i64..200), 1..15),
            headroom_ms in 0_i64..50,
            is_age: bool,
        ) {
            let (profile, log_end) = profile(&segments);
            let (now_ms, in_force) = (200, Rules::unlimited());
            let would_be_start = |limit: i64| {
                let (retention_ms, retention_bytes) = if is_age { (limit, -1) } else { (-1, limit) };
                let view = PartitionView {
                    partition: 0, profile: &profile, log_start: 7, high_watermark: log_end, log_end,
                    last_stable_offset: log_end, active_since_ms: None, bytes_per_second: 0, in_force,
                    proposed: Proposed::Rules(Rules { retention_ms, retention_bytes, ..in_force }),
                };
                ProjectedPartition::of(&view, CheckPeriod { now_ms, headroom_ms }).start_proposed
            };
            let view = PassView::new(&profile, 7..log_end, now_ms);
            let listed = segment_list::list(&view, &in_force, i64::MIN, &SegmentQuery::default());
            let stops = if is_age { by_age(&listed, now_ms + headroom_ms) } else { by_size(&listed) };
            let outcomes: Vec<i64> = stops.iter().map(|stop| would_be_start(stop.value)).collect();
            prop_assert!(outcomes.is_sorted_by(|one, next| one < next), "{outcomes:?}");
            for limit in -1..300 {
                prop_assert_eq!(outcomes[position(&stops, limit)], would_be_start(limit));
            }
        }
    }
}
