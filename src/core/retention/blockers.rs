//! The rule of the guard: a partition blocks a change that deletes a data record which its slowest reader has not read.
use std::sync::Arc;

use super::impact::{BlockedPartition, LastData};
use super::losses::{AtRisk, LastSeen, Losses, Worst};
use super::projected_partition::ProjectedPartition;
use super::readers::{Counted, CountedPosition, PositionState, Reader, Reading, Unknown, has_known_reader};
use super::stopped::StoppedReaders;
use crate::contract::{ClosestReader, ReaderKind, ReadersPolicy, WhenNone};

/// Applies the rule to each partition. `slowest` has the first offset that its slowest reader has not read.
pub(super) fn find_blockers(
    projections: &[ProjectedPartition],
    slowest: &[Option<i64>],
    counted: &Counted<'_>,
    policy: &ReadersPolicy,
    last_data: &mut LastData<'_>,
) -> Blockers {
    let has_reader = has_known_reader(counted.all(), policy);
    let needs_reader = !has_reader && policy.when_none == WhenNone::Refuse;
    let mut blockers = Blockers::new(counted, policy);
    let mut deletes_unread_soon = false;

    for (projection, slowest) in projections.iter().zip(slowest) {
        // While `whenNone` finds no reader, every record that the change deletes counts as unread.
        let first_unread = if needs_reader {
            first_taken(projection)
        } else {
            *slowest
        };
        let mut safe_at = |projection: &ProjectedPartition, from: i64| {
            last_data_taken(projection, from, last_data).map(|last| last.saturating_add(1))
        };
        let soon = first_unread.and_then(|from| safe_at(projection, from));
        let stopped = projection.stopped.as_deref();
        let later =
            stopped.and_then(|stopped| Some((stopped, safe_at(&stopped.projection, stopped.slowest)?)));
        deletes_unread_soon |= soon.is_some();
        let slowest = first_unread.or(*slowest).unwrap_or(projection.log_start);
        blockers.add_partition(projection, counted, slowest, soon, later);
    }
    // Such a partition has the readers from the start among its losses already.
    if !deletes_unread_soon {
        blockers.add_readers_from_start(projections, counted);
    }

    blockers.without_readers = !has_reader && deletes_data(projections, last_data);
    blockers
}

fn first_taken(projection: &ProjectedPartition) -> Option<i64> {
    projection.taken.first().map(|taken| taken.start)
}

/// The last data record that the change deletes at or after the offset `from`.
fn last_data_taken(projection: &ProjectedPartition, from: i64, last_data: &mut LastData<'_>) -> Option<i64> {
    let taken = projection.taken.iter().rev();
    taken
        .map(|taken| from.max(taken.start)..taken.end)
        .filter(|offsets| !offsets.is_empty())
        .find_map(|offsets| last_data(projection.partition, offsets))
}

/// Whether the change deletes any data record, or sets the first limit on records that were kept for ever.
fn deletes_data(projections: &[ProjectedPartition], last_data: &mut LastData<'_>) -> bool {
    projections.iter().any(|projection| {
        projection.limits_records_kept_for_ever()
            || last_data_taken(projection, i64::MIN, last_data).is_some()
    })
}

/// The partitions and readers that block a change.
pub(super) struct Blockers {
    pub blocked: Vec<BlockedPartition>,
    pub losses: Losses,
    pub worst: Worst,
    pub any_unknown: bool,
    /// Whether the change deletes data of a topic on which no reader counts.
    pub without_readers: bool,
    pub can_clamp: bool,
    /// How the policy reads the positions of each counted reader.
    readings: Vec<Reading>,
}

impl Blockers {
    fn new(counted: &Counted<'_>, policy: &ReadersPolicy) -> Self {
        let readings = counted
            .all()
            .map(|(reader, _)| Reading::named(reader.kind, &reader.name, policy));
        let readings = Vec::from_iter(readings);
        let names = counted.all().map(|(reader, _)| Arc::clone(&reader.name));
        Self {
            blocked: Vec::new(),
            losses: Losses::for_readers(names.zip(readings.iter().copied()).collect()),
            worst: Worst::default(),
            any_unknown: false,
            without_readers: false,
            can_clamp: policy.readers_from_start().next().is_none(),
            readings,
        }
    }

    /// Adds a partition with its readers at risk, if it is blocked. Every reader has to reach the offset `soon`, and the
    /// stopped ones that of `later`. A reader that misses both gets the figures of the next pass.
    fn add_partition(
        &mut self,
        projection: &ProjectedPartition,
        counted: &Counted<'_>,
        slowest: i64,
        soon: Option<i64>,
        later: Option<(&StoppedReaders, i64)>,
    ) {
        let (safe_at, release) = match (soon, later) {
            (Some(safe_at), _) => (safe_at, projection.release),
            (None, Some((stopped, safe_at))) => (safe_at, stopped.projection.release),
            (None, None) => return,
        };
        let mut blocked = BlockedPartition {
            partition: projection.partition,
            slowest,
            slowest_stopped: later.map(|(stopped, _)| stopped.slowest),
            safe_at,
            release,
            beyond_end: None,
        };
        self.losses.on(projection.partition);
        for (number, (reader, required)) in counted.all().enumerate() {
            let reading = self.readings[number];
            let risk = soon.and_then(|safe_at| at_risk(projection, safe_at, reader, required, reading));
            let risk = risk.or_else(|| {
                let (stopped, safe_at) = later.filter(|(stopped, _)| stopped.contains(reader))?;
                let risk = at_risk(&stopped.projection, safe_at, reader, required, reading)?;
                self.losses.note_time_left(time_left(stopped, &risk));
                Some(AtRisk {
                    is_later: true,
                    ..risk
                })
            });
            let Some(risk) = risk else { continue };
            self.any_unknown |= risk.counted_position.is_unknown();
            if let CountedPosition::Unknown(Unknown::BeyondEnd(position)) = risk.counted_position {
                blocked.beyond_end = Some(blocked.beyond_end.map_or(position, |least| least.min(position)));
            }
            self.losses.push(number, &risk);
            self.losses
                .note_unread((number, reader), &risk, projection.high_watermark);
            self.worst.offer(risk);
        }
        self.can_clamp &= projection.can_clamp;
        self.blocked.push(blocked);
    }

    /// A reader from the start also blocks a lowering that deletes nothing within the safety margin.
    fn add_readers_from_start(&mut self, projections: &[ProjectedPartition], counted: &Counted<'_>) {
        let Some(projection) = projections.iter().find(|one| one.is_ever_lowering()) else {
            return;
        };
        for (number, (reader, _)) in counted.all().enumerate() {
            if self.readings[number] == Reading::FromStart {
                let risk = at_risk_later(projection, reader);
                self.losses.on(projection.partition);
                self.losses.push(number, &risk);
                self.worst.offer(risk);
            }
        }
    }
}

/// How long a stopped reader would have left, if it is the slowest one.
fn time_left(stopped: &StoppedReaders, risk: &AtRisk) -> Option<ClosestReader> {
    let is_slowest = risk.counted_position.next_offset(risk.log_start) == stopped.slowest;
    let (headroom_ms, limit) = stopped.time_left.filter(|_| is_slowest)?;
    Some(ClosestReader {
        kind: risk.kind,
        name: risk.name.to_string(),
        partition: risk.partition,
        headroom_ms,
        limit: limit.to_owned(),
        is_endangered: true,
        live: None,
        is_stopped: true,
    })
}

/// What a reader loses on a partition, if it has not reached `safe_at`.
fn at_risk(
    projection: &ProjectedPartition,
    safe_at: i64,
    reader: &Reader,
    required: bool,
    reading: Reading,
) -> Option<AtRisk> {
    let position = reader.position(projection.partition);
    let counted_position = CountedPosition::of(position.state, required, projection.log_end)?;
    let next = counted_position.next_offset(projection.log_start);
    let mut unread = projection.taken.iter().filter(|taken| next < taken.end);
    let lost = next.max(unread.clone().next()?.start)..unread.next_back()?.end;
    let is_remembered = position.is_gone() && !required;
    let is_gone = is_remembered && reader.is_gone();
    (lost.start < safe_at).then(|| AtRisk {
        kind: match position.state {
            PositionState::Absent | PositionState::Expired(_) | PositionState::Gone(_) if required => {
                ReaderKind::Required
            }
            _ => reader.kind,
        },
        name: Arc::clone(&reader.name),
        partition: projection.partition,
        counted_position,
        unread: projection
            .taken
            .iter()
            .map(|taken| taken.end.saturating_sub(taken.start.max(next)).max(0))
            .sum(),
        lost,
        certain_to: projection.certain_to,
        reading,
        gone: is_gone.then_some(LastSeen(position.updated_ms)),
        is_expired: is_remembered && !is_gone,
        has_skipped: false,
        is_later: false,
        safe_at,
        log_start: projection.log_start,
        start: projection.start_proposed,
        certain: projection.certain_to.is_none_or(|certain_to| next < certain_to),
        blocked_by_transaction: projection.last_stable_offset < projection.high_watermark
            && counted_position == CountedPosition::At(projection.last_stable_offset),
    })
}

/// A reader from the start on a partition that loses nothing within the headroom.
fn at_risk_later(projection: &ProjectedPartition, reader: &Reader) -> AtRisk {
    AtRisk {
        kind: reader.kind,
        name: Arc::clone(&reader.name),
        partition: projection.partition,
        counted_position: CountedPosition::FromStart,
        lost: projection.log_start..projection.log_start,
        unread: 0,
        certain_to: None,
        reading: Reading::FromStart,
        gone: None,
        is_expired: false,
        has_skipped: false,
        is_later: false,
        safe_at: i64::MAX,
        log_start: projection.log_start,
        start: projection.start_proposed,
        certain: true,
        blocked_by_transaction: false,
    }
}
