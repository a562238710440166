//! Readers that ordinary retention is about to overtake are reported in time, and records that it deleted
//! before they were read are counted.
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_broker::groups::fetchers;
use tidemark_core::contract::{EventKind, Owner, ReaderKind, offsets_expire};
use tidemark_core::min_age::MinAgeCut;
use tidemark_core::positions::add_gone;
use tidemark_core::retention::{
    CountedPosition, CountedReader, PositionState, Reader, Role, counted_readers, step_for_reader,
};
use tidemark_core::survey::{Alerts, after_a_loss};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::metrics::{Metrics, TopicReader};
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};
use tidemark_core::text;

use crate::events::Events;
use crate::readers::positions::lacks_commit;
use crate::readers::{TopicReaders, headroom_under_trim, left_under_settings};
use crate::state::clock_guard::ClockGuard;
use crate::state::new_losses::DurableNewLosses;
use crate::topics::catalog::{Catalog, TopicState};
use crate::topics::findings::{limits_of, min_age_cut};

/// What is said of a group whose members are past the deleted records. A fetch does not show that they were processed.
const NOT_COMMITTED: &str = "had not committed. Its consumers have fetched past them, and cannot read them again after a \
                             restart or a rebalance; check why they do not commit";

/// What `HeadroomLow` warns of.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Danger {
    /// The offsets of a group on a guarded topic will expire.
    Expiry { topic: String, group: Arc<str> },
    /// A reader has little headroom.
    Loss {
        topic: String,
        reader: Arc<str>,
        partition: i32,
    },
}

/// What decides the advice on a loss.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Circumstances {
    /// Whether only trim endangers the reader.
    is_by_trim: bool,
    is_gone: bool,
    /// Whether its members have fetched far enough, and only its commit is behind.
    lacks_only_commit: bool,
}

/// The dangers that a pass has found.
pub(crate) type LowHeadroom = BTreeMap<Danger, Circumstances>;

/// Log starts of a partition before and after a pass.
#[derive(Debug, Clone)]
pub(crate) struct MovedStart {
    pub partition: i32,
    pub before: i64,
    pub after: i64,
    /// The base offset of each deleted segment, with the time of its newest record, ms.
    pub segments: Vec<(i64, i64)>,
}

/// Watches how close readers are to the log start.
#[derive(Debug)]
pub(crate) struct ReaderWatch {
    pub catalog: Arc<Catalog>,
    pub readers: TopicReaders,
    pub clock_guard: Arc<ClockGuard>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    pub new_losses: Arc<DurableNewLosses>,
    /// A reader that may stop for less than this is reported.
    pub alert_below: Duration,
    /// The dangers at the last pass, each with the sequence number of its event.
    pub dangers: Mutex<Alerts<Danger, u64>>,
    /// The topics whose limits cut into `minAge` at the last pass, each with the sequence number of its event.
    pub cut: Mutex<Alerts<String, u64>>,
}

impl ReaderWatch {
    /// Counts, per reader, the records that a pass deleted before they were read. The `declared` readers and
    /// the consumers that are `gone` are as they were before it: their positions follow the log.
    pub(crate) fn count_lost(
        &self,
        topic: &TopicState,
        declared: Vec<Reader>,
        gone: &[Reader],
        moved: &[MovedStart],
    ) {
        let name = &topic.record.name;
        let mut readers = self.readers.observed(topic);
        add_gone(&mut readers, gone);
        readers.extend(declared);
        let readers = counted_readers(readers, &topic.record.readers);
        let mut new_losses = Vec::new();
        let fetched = LazyCell::new(|| self.readers.fetched_by_groups(topic));
        for counted in readers
            .iter()
            .filter(|counted| self.readers.is_reported(topic, counted))
        {
            let is_live = || {
                self.readers
                    .is_live(topic, counted.reader.kind, &counted.reader.name)
                    == Some(true)
            };
            let mut lost = 0_i64;
            let mut possibly_lost = 0_i64;
            let (mut partitions, mut from_ms, mut to_ms) = (Vec::new(), Vec::new(), None);
            let mut has_fetched_past = counted.reader.kind.is_group();
            for moved in moved {
                let Some(log) = topic.log(moved.partition) else {
                    continue;
                };
                let Some(position) = counted.counted_position(moved.partition, log.log_end()) else {
                    continue;
                };
                // A consumer that tails the topic has no commit either.
                if position == CountedPosition::FromStart && counted.reader.kind.is_group() && is_live() {
                    continue;
                }
                let unread = log.records_at_most(position.next_offset(moved.before)..moved.after);
                let sum = if position.is_unknown() {
                    &mut possibly_lost
                } else {
                    &mut lost
                };
                *sum = sum.saturating_add(unread);
                if unread > 0 {
                    // Its first lost record came after those of the last segment that it had read.
                    let next = position.next_offset(moved.before);
                    let mut read = moved.segments.iter().rev().filter(|(base, _)| *base <= next);
                    from_ms.push(read.nth(1).map(|(_, time_ms)| *time_ms));
                    to_ms = to_ms.max(moved.segments.last().map(|(_, time_ms)| *time_ms));
                    partitions.push(moved.partition);
                    has_fetched_past &=
                        fetched.offset(&counted.reader.name, moved.partition) >= Some(moved.after);
                }
            }
            let reader = &counted.reader;
            let owner = topic.record.owner.as_ref();
            let shown = text::name(&reader.name);
            if lost > 0 {
                self.count(name, &reader.name, reader.kind, lost);
                let now_ms = self.clock_guard.now_for_verdict();
                let age = |time_ms: Option<i64>| time_ms.map(|time_ms| now_ms.saturating_sub(time_ms));
                let ages_ms = (age(from_ms.into_iter().min().flatten()), age(to_ms));
                let after = after_a_loss(name, reader.kind, &reader.name, &partitions, ages_ms);
                // The last offset that counts is known to be a record, and the others may be markers.
                let records = match lost {
                    1 => "1 record".to_owned(),
                    lost => format!("up to {lost} records"),
                };
                let what = match has_fetched_past {
                    true => NOT_COMMITTED.to_owned(),
                    false => format!("had not read{after}"),
                };
                let message = format!("retention deleted {records} of topic {name} that {shown} {what}");
                new_losses.push(NewLoss::of_reader(LossCause::Lost, &reader.name));
                self.events.emit(EventKind::RecordsLost, name, owner, message);
            }
            if possibly_lost > 0 {
                let message = format!(
                    "retention deleted up to {} of topic {name} that {shown} may not have read: its position is unknown",
                    text::plural(possibly_lost, "record")
                );
                new_losses.push(NewLoss::of_reader(LossCause::PossiblyLost, &reader.name));
                self.events.emit(EventKind::RecordsLost, name, owner, message);
            }
        }
        if !new_losses.is_empty() {
            self.new_losses.add(name, new_losses);
        }
    }

    /// Adds to the metric of lost records.
    pub(super) fn count(&self, topic: &str, reader: &str, kind: ReaderKind, records: i64) {
        let label = TopicReader::new(topic, reader, kind.label());
        self.metrics.reader_lost(label, records.unsigned_abs());
    }

    /// Adds those of a topic's counted readers to `low` that have little headroom.
    pub(crate) fn find_low(&self, topic: &TopicState, readers: &[CountedReader], low: &mut LowHeadroom) {
        if readers.is_empty() {
            return;
        }
        let now_ms = self.clock_guard.now_for_verdict();
        if topic.record.is_guarded() {
            for group in self.readers.expiring(topic, readers, now_ms) {
                let topic = topic.record.name.clone();
                low.entry(Danger::Expiry { topic, group }).or_default();
            }
        }
        let readers = Vec::from_iter(
            readers
                .iter()
                .filter(|counted| self.readers.is_reported(topic, counted)),
        );
        let alert_ms = millis(self.alert_below);
        let trim = topic.record.trim;
        let trim_alert_ms = trim.map(|trim| alert_ms.min(trim.older_than_ms.max(fetchers::RETENTION_MS) / 4));
        let fetched = LazyCell::new(|| self.readers.fetched_by_groups(topic));
        for (partition, log) in topic.logs() {
            let bounds = log.bounds();
            for counted in &readers {
                let (reader, position) = (
                    &counted.reader,
                    counted.counted_position(partition, bounds.log_end),
                );
                if position.is_some_and(|position| lacks_commit(counted, position, &bounds))
                    && self.readers.departed_at(topic, reader, partition).is_none()
                {
                    continue;
                }
                let left = left_under_settings(topic, partition, reader.position(partition).state, now_ms);
                let by_settings = left.is_some_and(|left| left.is_low(alert_ms));
                let by_trim =
                    || headroom_under_trim(topic, partition, reader, Role::Counted, now_ms, trim_alert_ms?);
                if by_settings || by_trim().is_some() {
                    let danger = Danger::Loss {
                        topic: topic.record.name.clone(),
                        reader: Arc::clone(&reader.name),
                        partition,
                    };
                    let found = low.entry(danger).or_default();
                    found.is_by_trim |= !by_settings;
                    found.is_gone |= reader.position(partition).is_gone() && reader.is_gone();
                    found.lacks_only_commit |= fetched
                        .offset(&reader.name, partition)
                        .filter(|_| reader.kind.is_group())
                        .and_then(|offset| {
                            left_under_settings(topic, partition, PositionState::At(offset), now_ms)
                        })
                        .is_some_and(|left| !left.is_low(alert_ms));
                }
            }
        }
    }

    /// Reports each topic once whose limits cut into its `minAge`, until they do not.
    pub(crate) fn report_cuts(&self) {
        let report = |name: &String, (owner, cut): (Option<Owner>, MinAgeCut)| {
            let message = format!("{name}: {cut}");
            Some(
                self.events
                    .emit_for(None, EventKind::MinAgeCut, name, owner.as_ref(), message),
            )
        };
        let found = self.find_cuts();
        self.cut.lock().update(found, |_| false, report);
    }

    /// The sequence numbers of the `MinAgeCut` events whose cut lasts. A new cut is left to the next pass.
    pub(crate) fn lasting_cuts(&self) -> Vec<u64> {
        let mut cuts = self.cut.lock();
        cuts.update(self.find_cuts(), |_| false, |_, _| None);
        cuts.active().map(|(_, sequence)| *sequence).collect()
    }

    /// By topic, its owner and how its limits cut into its `minAge`.
    fn find_cuts(&self) -> BTreeMap<String, (Option<Owner>, MinAgeCut)> {
        let (now_ms, topics) = (self.clock_guard.now_for_verdict(), self.catalog.snapshot());
        let cuts = topics.iter().filter_map(|topic| {
            let (record, mut logs) = (&topic.record, topic.logs());
            let cut = logs.find_map(|(_, log)| min_age_cut(log, record.readers.min_age_ms, now_ms))?;
            Some((record.name.clone(), (record.owner.clone(), cut)))
        });
        cuts.collect()
    }

    /// The sequence numbers of the `HeadroomLow` events whose danger lasts. It checks their topics again, because a
    /// reader may have caught up since the last pass. Blocks.
    pub(crate) fn lasting_dangers(&self) -> BTreeSet<u64> {
        let mut dangers = self.dangers.lock();
        let names = dangers
            .active()
            .map(|(Danger::Expiry { topic, .. } | Danger::Loss { topic, .. }, _)| topic);
        let mut found = LowHeadroom::default();
        for topic in BTreeSet::from_iter(names)
            .into_iter()
            .filter_map(|name| self.catalog.by_name(name))
        {
            self.find_low(&topic, &self.readers.counted(&topic), &mut found);
        }
        // A new danger is left to the next pass.
        dangers.update(found, |_| false, |_, _| None);
        dangers.active().map(|(_, sequence)| *sequence).collect()
    }

    /// The number of reported dangers of one kind.
    pub(crate) fn count_dangers(&self, is_of_kind: fn(&Danger) -> bool) -> usize {
        let dangers = self.dangers.lock();
        dangers.active().filter(|(danger, _)| is_of_kind(danger)).count()
    }

    /// Reports each danger once, until it has ended.
    pub(crate) fn report_low(&self, low: LowHeadroom) {
        let report = |danger: &Danger, circumstances| {
            let (Danger::Expiry { topic, .. } | Danger::Loss { topic, .. }) = danger;
            let state = self.catalog.by_name(topic);
            let message = match danger {
                Danger::Expiry { group, .. } => format!(
                    "{topic}: {}",
                    offsets_expire(group, self.readers.offsets_retention_ms)
                ),
                Danger::Loss {
                    reader, partition, ..
                } => loss_warning(state.as_ref()?, reader, *partition, circumstances),
            };
            let owner = state.as_ref().and_then(|state| state.record.owner.as_ref());
            Some(
                self.events
                    .emit_for(None, EventKind::HeadroomLow, topic, owner, message),
            )
        };
        self.dangers.lock().update(low, |_| false, report);
    }
}

fn loss_warning(topic: &TopicState, reader: &str, partition: i32, circumstances: Circumstances) -> String {
    let limits = topic.log(partition).map(|log| limits_of(&log.settings()));
    let raise = limits.unwrap_or_default().raise_advice();
    let has_own_settings = topic.record.baseline().partition_config.contains_key(&partition);
    let step = match circumstances.lacks_only_commit {
        true => "it fetches and does not commit, so check its commits",
        false => step_for_reader(circumstances.is_gone),
    };
    let cure = match circumstances.is_by_trim {
        true => "trim waits for a consumer without a group only ten minutes, so list it under spec.readers.declared"
            .to_owned(),
        false if has_own_settings => format!("{step}, or raise {raise} in spec.partitionConfig"),
        false => format!("{step}, or raise {raise}"),
    };
    format!(
        "{} is about to lose records of topic {} partition {partition}: its headroom is below the alert \
         threshold; {cure}",
        text::name(reader),
        topic.record.name
    )
}
