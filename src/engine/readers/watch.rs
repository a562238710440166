//! Readers that ordinary retention is about to overtake are reported in time, and records that it deleted
//! before they were read are counted.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::contract::EventKind;
use tidemark_core::retention::{CountedReader, Headroom, Reader, Role, Rules, counted_readers};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::metrics::{Metrics, TopicReader};
use tidemark_core::telemetry::text;
use tidemark_core::trim::REQUIRE_ADVICE;

use crate::events::Events;
use crate::readers::{TopicReaders, headroom_under_settings};
use crate::topics::catalog::{Catalog, TopicState};
use crate::upkeep::clock_guard::ClockGuard;

/// Topic, reader and partition.
type ReaderOnPartition = (String, Arc<str>, i32);

/// The readers with little headroom that a pass has found.
#[derive(Debug, Default)]
pub(crate) struct LowHeadroom {
    all: BTreeSet<ReaderOnPartition>,
    /// Those of them that are groups, and are low only because trim goes on when their offsets expire.
    by_expiry: BTreeSet<ReaderOnPartition>,
}

/// Log starts of a partition before and after a pass.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MovedStart {
    pub partition: i32,
    pub before: i64,
    pub after: i64,
}

/// Watches how close readers are to the log start.
#[derive(Debug)]
pub(crate) struct ReaderWatch {
    pub catalog: Arc<Catalog>,
    pub readers: TopicReaders,
    pub clock_guard: Arc<ClockGuard>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    /// A reader that may stop for less than this is reported.
    pub alert_below: Duration,
    /// Readers with little headroom at the last pass.
    pub low: Mutex<BTreeSet<ReaderOnPartition>>,
}

impl ReaderWatch {
    /// Counts, per reader, the records that a pass deleted before they were read. `declared` are the declared
    /// readers as they were before it: their positions follow the log.
    pub fn count_lost(&self, topic: &TopicState, declared: Vec<Reader>, moved: &[MovedStart]) {
        let name = &topic.record.name;
        let mut readers = self.readers.observed(topic);
        readers.extend(declared);
        for counted in counted_readers(readers, &topic.record.readers) {
            let lost_on = |moved: &MovedStart| {
                let counted_position = counted.counted_position(moved.partition, i64::MAX)?;
                let unread_from =
                    (!counted_position.is_unknown()).then(|| counted_position.next_offset(moved.before))?;
                Some(moved.after.saturating_sub(unread_from).max(0))
            };
            let lost = moved.iter().filter_map(lost_on).fold(0, i64::saturating_add);
            if lost == 0 {
                continue;
            }
            let reader = &counted.reader.name;
            let label = TopicReader::new(name, reader, counted.reader.kind.label());
            self.metrics.reader_lost(label, lost.unsigned_abs());
            let reader = text::name(reader);
            let message =
                format!("retention deleted up to {lost} records of topic {name} that {reader} had not read");
            self.events
                .emit(EventKind::RecordsLost, name, topic.record.owner.as_ref(), message);
        }
    }

    /// Adds those of a topic's counted readers to `low` that have little headroom.
    pub fn find_low(&self, topic: &TopicState, readers: &[CountedReader], low: &mut LowHeadroom) {
        if readers.is_empty() {
            return;
        }
        let now_ms = self.clock_guard.now_for_verdict();
        // Under a short limit every reader is always close to the log start: a quarter of it is close.
        let alert_ms = |limit_ms: i64| millis(self.alert_below).min(limit_ms / 4);
        let trim_alert_ms = |reader: &Reader| {
            let lasts_ms = self.readers.position_lasts_ms(reader.kind)?;
            Some(alert_ms(topic.record.trim?.older_than_ms.max(lasts_ms)))
        };
        for (partition, log) in topic.logs() {
            let rules = Rules::from(&*log.settings());
            let of_new_record = Headroom {
                ms: rules.age_limit_ms(),
                bytes: rules.size_limit_bytes(),
            };
            let limit = of_new_record.time_left(log.bytes_per_second());
            for CountedReader { reader, required } in readers {
                let by_settings = limit.is_some_and(|(limit_ms, _)| {
                    let left = headroom_under_settings(topic, partition, reader, now_ms);
                    left.and_then(|left| left.ms)
                        .is_some_and(|ms| ms < alert_ms(limit_ms))
                });
                let by_trim = || {
                    let alert_ms = trim_alert_ms(reader)?;
                    self.readers.headroom_under_trim(
                        topic,
                        partition,
                        reader,
                        Role::Counted,
                        now_ms,
                        alert_ms,
                    )
                };
                if by_settings || (!required && by_trim().is_some()) {
                    let place = (topic.record.name.clone(), Arc::clone(&reader.name), partition);
                    if !by_settings && reader.kind.is_group() {
                        low.by_expiry.insert(place.clone());
                    }
                    low.all.insert(place);
                }
            }
        }
    }

    /// Reports each reader with little headroom once, until it has caught up.
    pub fn report_low(&self, LowHeadroom { all: low, by_expiry }: LowHeadroom) {
        let before = std::mem::replace(&mut *self.low.lock(), low.clone());
        for place @ (topic, reader, partition) in low.difference(&before) {
            let Some(state) = self.catalog.by_name(topic) else {
                continue;
            };
            let reader = text::name(reader);
            let advice = by_expiry.get(place).map(|_| format!("; {REQUIRE_ADVICE}"));
            let message = format!(
                "{reader} is about to lose records of topic {topic} partition {partition}: its headroom is below the alert threshold{}",
                advice.unwrap_or_default()
            );
            self.events.emit(
                EventKind::HeadroomLow,
                topic,
                state.record.owner.as_ref(),
                message,
            );
        }
    }
}
