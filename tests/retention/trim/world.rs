//! One partition that is trimmed as the engine does it, and a twin that gets the same records and no trim. What
//! trim may take is checked record by record, without the code under test.
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::{PassView, PositionState, Reader, Rules, counted_readers};
use tidemark_core::trim::{PositionWindow, TrimRule};

use crate::partition::{Partition, Record};
use crate::support::random::Random;

const GROUPS: [&str; 2] = ["billing", "audit"];

/// A rule that is left out on purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trap {
    NoReaderMeansAllRead,
    PresentPosition,
    YoungSegment,
}

/// A promise that did not hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Broken {
    Young,
    Unread,
    NoReader,
    Unstable,
    TooSoon,
    ResetCannotBeUndone,
    ExposedToTheTimeRule,
    /// A record within `retention.ms` is gone that the twin has and trim did not take.
    MissingBesideTwin,
    /// A segment stays that is old and long read.
    NotTrimmed,
}

type Checked = Result<(), (Broken, String)>;

#[derive(Debug)]
pub struct TrimWorld {
    random: Random,
    trap: Option<Trap>,
    now: i64,
    monotonic: i64,
    rules: Rules,
    older_than: i64,
    headroom: i64,
    log: Partition,
    twin: Partition,
    /// The first group is required, or none is.
    policy: ReadersPolicy,
    positions: [PositionState; 2],
    /// Whether a group has appeared or moved back since the last pass, which has not observed that.
    moved_back: bool,
    /// Positions from before a wrong reset to the end, and until when it can be undone.
    resets: Vec<(i64, i64)>,
    open_transaction: Option<i64>,
    paused: bool,
    window: PositionWindow,
    /// The last start or edit, monotonic.
    began: i64,
    /// The highest log start that trim has caused.
    trimmed_to: i64,
    pub trimmed: i64,
}

impl TrimWorld {
    pub fn new(seed: u64, trap: Option<Trap>) -> Self {
        let mut random = Random::seeded(seed);
        let now = 1_000_000;
        let rules = Rules {
            retention_ms: random.pick(&[-1, 100, 150, 300]),
            retention_bytes: random.pick(&[-1, -1, -1, 120]),
            segment_ms: random.pick(&[20, 1_000]),
            segment_bytes: random.pick(&[10, 20, 40]),
            ..Rules::default()
        };
        let required = random.one_in(3).then(|| GROUPS[0].to_owned());
        Self {
            older_than: random.pick(&[0, 10, 30, 90]),
            headroom: random.pick(&[0, 5, 20, 70]),
            policy: ReadersPolicy {
                required: required.into_iter().collect(),
                ..ReadersPolicy::default()
            },
            random,
            trap,
            now,
            monotonic: 0,
            rules,
            log: Partition::new(now),
            twin: Partition::new(now),
            positions: [PositionState::Absent; 2],
            moved_back: false,
            resets: Vec::new(),
            open_transaction: None,
            paused: false,
            window: PositionWindow::default(),
            began: 0,
            trimmed_to: 0,
            trimmed: 0,
        }
    }

    pub fn step(&mut self) -> Checked {
        let group = usize::from(self.random.one_in(4));
        match self.random.below(100) {
            0..25 => self.append(),
            25..43 => self.read(group),
            43..46 => self.reset_to_end(group),
            46..48 => {
                let (start, end) = (self.log.start, self.log.end);
                let back = PositionState::At(self.random.between(start - 2, end + 1));
                let odd = [
                    PositionState::Assigned,
                    PositionState::EarlierTopic(end),
                    PositionState::BeyondEnd(end),
                ];
                self.positions[group] = self.random.pick(&[back, back, back, odd[0], odd[1], odd[2]]);
                self.moved_back = true;
            }
            48..50 => {
                self.positions[group] = PositionState::Expired(Some(self.log.end));
                // A required group now counts from the log start.
                self.moved_back |= self.unread_from(group).is_some();
            }
            50..70 => {
                let ms = self.random.between(1, 40);
                self.advance(ms);
            }
            70 => self.now += self.random.between(-50, 50),
            71 => self.paused = !self.paused && self.random.one_in(2),
            72..74 => self.open_transaction = self.open_transaction.xor(Some(self.log.end)),
            74 => {
                self.older_than = self.random.pick(&[0, 10, 30, 90]);
                self.begin();
            }
            75..77 => {
                let killed_after = self.random.index(3);
                self.pass(killed_after)?;
                self.log.restart();
                self.begin();
            }
            _ => self.pass(usize::MAX)?,
        }
        Ok(())
    }

    /// Once all is read for long enough, nothing old is left at the front.
    pub fn finish(&mut self) -> Checked {
        (self.paused, self.open_transaction) = (false, None);
        self.positions = [PositionState::At(self.log.end); 2];
        for _ in 0..3 {
            self.advance(self.headroom);
            self.pass(usize::MAX)?;
        }
        let first = &self.log.segments[0].records;
        let is_old = |record: &Record| record.timestamp >= 0 && self.now - record.timestamp > self.older_than;
        self.require(first.is_empty() || !first.iter().all(is_old), Broken::NotTrimmed)
    }

    fn require(&self, holds: bool, broken: Broken) -> Checked {
        if holds {
            Ok(())
        } else {
            Err((broken, format!("{self:?}")))
        }
    }

    fn advance(&mut self, ms: i64) {
        self.now += ms;
        self.monotonic += ms;
    }

    fn begin(&mut self) {
        (self.window, self.began) = (PositionWindow::default(), self.monotonic);
    }

    fn append(&mut self) {
        let timestamp = match self.random.below(12) {
            0 | 1 => self.now - self.random.between(0, 400),
            2 => self.now + self.random.between(0, 60),
            3 if self.random.one_in(3) => -1,
            _ => self.now,
        };
        for _ in 0..self.random.between(1, 4) {
            let record = Record {
                offset: self.log.end,
                timestamp,
                size: 10,
            };
            self.log.append(record, self.now, &self.rules);
            self.twin.append(record, self.now, &self.rules);
        }
    }

    /// The first offset that a group has not read; `None` where it does not count.
    fn unread_from(&self, group: usize) -> Option<i64> {
        let is_required = group == 0 && !self.policy.required.is_empty();
        match self.positions[group] {
            PositionState::At(offset) => Some(offset.max(self.log.start)),
            PositionState::Absent | PositionState::Expired(_) if !is_required => None,
            _ => Some(self.log.start),
        }
    }

    fn least_unread(&self) -> Option<i64> {
        (0..GROUPS.len())
            .filter_map(|group| self.unread_from(group))
            .min()
    }

    fn read(&mut self, group: usize) {
        let from = self.unread_from(group);
        self.moved_back |= from.is_none();
        let next = from.unwrap_or(self.log.start) + self.random.between(0, 8);
        self.positions[group] = PositionState::At(next.min(self.log.end));
    }

    fn reset_to_end(&mut self, group: usize) {
        match self.unread_from(group) {
            Some(from) if !self.moved_back => self.resets.push((from, self.monotonic + self.headroom)),
            _ => self.moved_back = true,
        }
        self.positions[group] = PositionState::At(self.log.end);
    }

    /// Kafka's rules on both logs, then trim, of which a kill lets only so many deletions happen.
    fn pass(&mut self, killed_after: usize) -> Checked {
        let before: Vec<Record> = self.records_from(self.trimmed_to).collect();
        let plans = [&self.log, &self.twin].map(|log| view(log, self.now).plan(&self.rules));
        self.roll_both_if(plans.iter().any(|plan| plan.rolls_active));
        delete(&mut self.log, plans[0].deleted());
        delete(&mut self.twin, plans[1].deleted());
        let mut missing = before
            .iter()
            .filter(|record| (self.twin.start..self.log.start).contains(&record.offset));
        let has_expired =
            |record: &Record| record.timestamp < 0 || self.rules.is_expired(record.timestamp, self.now);
        self.require(missing.all(has_expired), Broken::MissingBesideTwin)?;

        let read_to = self.read_to();
        let rule = TrimRule {
            ceiling: match self.trap {
                Some(Trap::YoungSegment) => Rules::unlimited(),
                _ => self.rules,
            },
            older_than_ms: self.older_than,
            headroom_ms: self.headroom,
        };
        let trim = rule.plan(&view(&self.log, self.now), read_to.filter(|_| !self.paused));
        let count = trim.segments.min(killed_after);
        if count == 0 {
            return Ok(());
        }
        self.roll_both_if(trim.rolls_active);
        let segments = self.log.segments.iter().take(count);
        let taken: Vec<Record> = segments.flat_map(|segment| segment.records.clone()).collect();
        let least = self.least_unread();
        delete(&mut self.log, count);
        self.trimmed_to = self.trimmed_to.max(self.log.start);
        self.trimmed += i64::try_from(taken.len()).unwrap();
        self.check_trim(&taken, least)
    }

    /// The position that counts, found as the engine finds it.
    fn read_to(&mut self) -> Option<i64> {
        let readers = GROUPS.iter().zip(self.positions);
        let readers = readers.map(|(name, position)| Reader::group(name, [position]));
        let least = counted_readers(readers.collect(), &self.policy)
            .iter()
            .filter_map(|counted| counted.counted_position(0, self.log.end))
            .map(|position| position.next_offset(self.log.start))
            .min();
        let least = match self.trap {
            Some(Trap::NoReaderMeansAllRead) => least.or(Some(self.log.end)),
            _ => least,
        };
        self.window.observe(self.monotonic, least, self.headroom);
        self.moved_back = false;
        let counts = self.window.least(self.monotonic, self.headroom)?;
        let counts = match self.trap {
            Some(Trap::PresentPosition) => least?,
            _ => counts,
        };
        Some(counts.min(self.open_transaction.unwrap_or(i64::MAX)))
    }

    fn check_trim(&self, taken: &[Record], least: Option<i64>) -> Checked {
        let start = self.log.start;
        let is_old = |record: &Record| record.timestamp < 0 || self.now - record.timestamp > self.older_than;
        self.require(taken.iter().all(is_old), Broken::Young)?;
        self.require(least.is_some(), Broken::NoReader)?;
        self.require(Some(start) <= least, Broken::Unread)?;
        self.require(
            self.open_transaction.is_none_or(|first| start <= first),
            Broken::Unstable,
        )?;
        self.require(self.monotonic - self.began >= self.headroom, Broken::TooSoon)?;
        let mut resets = self.resets.iter();
        let can_be_undone = resets.all(|(from, until)| self.monotonic >= *until || start <= *from);
        self.require(can_be_undone, Broken::ResetCannotBeUndone)?;
        let by_time = Rules {
            retention_bytes: -1,
            ..self.rules
        };
        let mut later = self.log.naive();
        later.pass(self.now + self.headroom, &by_time);
        self.require(Some(later.start) <= least, Broken::ExposedToTheTimeRule)
    }

    fn records_from(&self, offset: i64) -> impl Iterator<Item = Record> {
        let records = self.log.segments.iter().flat_map(|segment| &segment.records);
        records.copied().filter(move |record| record.offset >= offset)
    }

    /// The twin keeps the same borders of segments, so that the size rule treats both alike.
    fn roll_both_if(&mut self, rolls: bool) {
        if rolls {
            self.log.roll(self.now);
            self.twin.roll(self.now);
        }
    }
}

pub fn view(log: &Partition, now: i64) -> PassView<'_> {
    PassView::new(&log.profile, log.start..log.end, now)
}

/// Deletes so many segments from the front; the active one is not among them.
pub fn delete(log: &mut Partition, count: usize) {
    log.segments.drain(..count);
    log.profile.pop_front(count);
    log.start = log.start.max(log.segments[0].base);
}
