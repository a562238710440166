//! What the guard proves of a cluster's partition from outside, against the passes that its replicas may run.
//!
//! Every replica has segments of its own, settings of its own within those checked, and passes at moments of
//! its own; records arrive in between. No reader that was proved safe may find a record gone.
use tidemark_core::retention::{PassView, Rules, SegmentFacts, SegmentProfile};
use tidemark_kafka::{
    ClusterLog, DecidingSettings, Lowering, Proof, ReaderCheck, ReaderVerdict, SizeProof, TimeProof, Unread,
};

use crate::log::T;
use crate::support::random::{Random, rounds};

const MOST_RECORDS: i64 = 3;

#[derive(Debug, Clone, Copy)]
struct Batch {
    first: i64,
    records: i64,
    timestamps: [i64; MOST_RECORDS as usize],
    bytes: i64,
    /// A transaction marker.
    control: bool,
}

impl Batch {
    fn end(&self) -> i64 {
        self.first + self.records
    }

    fn stamped(&self) -> impl Iterator<Item = (i64, i64)> {
        (self.first..self.end()).zip(self.timestamps)
    }

    fn max_timestamp(&self) -> i64 {
        self.stamped().map(|(_, timestamp)| timestamp).max().unwrap()
    }
}

#[derive(Debug, Clone)]
struct Replica {
    segments: Vec<Vec<Batch>>,
    log_start: i64,
    rules: Rules,
}

impl Replica {
    fn random(random: &mut Random, batches: &[Batch], log_start: i64, rules: Rules) -> Self {
        let mut replica = Self {
            segments: vec![Vec::new()],
            log_start,
            rules,
        };
        let rolls = random.pick(&[1, 2, 3, 6]);
        // A follower may still hold what its leader has deleted, or the other way round.
        let needed = batches
            .iter()
            .position(|batch| batch.end() > log_start)
            .unwrap_or(0);
        for batch in &batches[random.index(needed + 1)..] {
            replica.append(random, *batch, rolls);
        }
        replica
    }

    fn append(&mut self, random: &mut Random, batch: Batch, rolls: u64) {
        if !self.segments.last().unwrap().is_empty() && random.one_in(rolls) {
            self.segments.push(Vec::new());
        }
        self.segments.last_mut().unwrap().push(batch);
    }

    fn end(&self) -> i64 {
        self.segments
            .last()
            .and_then(|active| active.last())
            .map_or(self.log_start, Batch::end)
    }

    fn profile(&self) -> SegmentProfile {
        let facts = self.segments.iter().map(|segment| SegmentFacts {
            base_offset: segment.first().map_or(self.log_start, |batch| batch.first),
            size_bytes: segment.iter().map(|batch| batch.bytes).sum(),
            largest_timestamp: segment.iter().map(Batch::max_timestamp).max().unwrap_or(-1),
            modified_ms: T,
            without_future: None,
        });
        facts.collect()
    }

    fn start_after_pass(&self, high_watermark: i64, now: i64) -> (i64, usize) {
        let (end, profile) = (self.end(), self.profile());
        let view = PassView {
            high_watermark: high_watermark.min(end),
            ..PassView::new(&profile, self.log_start..end, now)
        };
        let pass = view.plan(&self.rules);
        (pass.new_log_start, pass.deleted())
    }

    fn pass(&mut self, high_watermark: i64, now: i64) {
        let (start, deleted) = self.start_after_pass(high_watermark, now);
        self.log_start = start;
        self.segments.drain(..deleted);
        if self.segments.is_empty() {
            self.segments.push(Vec::new());
        }
    }

    /// `ListOffsets` as Kafka answers it: one segment is searched, the first whose largest timestamp is not
    /// below `time` (`UnifiedLog.searchOffsetInLocalLog`).
    fn first_at(&self, time: i64, high_watermark: i64) -> Option<i64> {
        let profile = self.profile();
        let found = profile.iter().position(|segment| segment.time_ms() >= time)?;
        let mut records = self.segments[found].iter().flat_map(Batch::stamped);
        let offset = records
            .find(|(offset, timestamp)| *timestamp >= time && *offset >= self.log_start)?
            .0;
        (offset < high_watermark).then_some(offset)
    }
}

#[derive(Debug)]
struct Case {
    batches: Vec<Batch>,
    replicas: Vec<Replica>,
    high_watermark: i64,
    check: ReaderCheck,
    log: ClusterLog,
    /// Bytes that arrive within the headroom, at most.
    arrivals: i64,
}

fn timestamps(random: &mut Random) -> impl FnMut(&mut Random, i64) -> i64 + use<> {
    let kind = random.between(0, 5);
    let oldest = random.pick(&[200, 1_000, 2_000]);
    move |random, of_all| {
        let steady = T - oldest + oldest * of_all / 40;
        match kind {
            0 => steady,
            1 => steady + random.between(-100, 101),
            2 => T - random.between(0, oldest),
            3 if random.one_in(6) => T + random.between(1, 1_000),
            4 if random.one_in(3) => -1,
            _ => steady,
        }
    }
}

fn batches(random: &mut Random, from: i64, count: i64, bytes: i64) -> Vec<Batch> {
    let mut timestamp = timestamps(random);
    let mut first = from;
    let make = (0..count).map(|number| {
        let control = random.one_in(8);
        let records = if control {
            1
        } else {
            random.between(1, MOST_RECORDS + 1)
        };
        let batch = Batch {
            first,
            records,
            timestamps: std::array::from_fn(|_| timestamp(random, number * 40 / count)),
            bytes: if bytes > 0 {
                random.between(1, bytes + 1)
            } else {
                1
            },
            control,
        };
        first = batch.end();
        batch
    });
    make.collect()
}

impl Case {
    fn random(random: &mut Random) -> Self {
        let (from, count) = (random.pick(&[0, 1_000]), random.between(1, 13));
        let batches = batches(random, from, count, 100);
        let high_watermark = if random.one_in(4) {
            batches[random.index(batches.len())].end()
        } else {
            batches[batches.len() - 1].end()
        };
        let log_start = if random.one_in(3) {
            random.between(from, high_watermark + 1)
        } else {
            from
        };
        let total: i64 = batches.iter().map(|batch| batch.bytes).sum();
        let tightest = Rules {
            retention_ms: random.pick(&[-1, 0, 100, 300, 900, 1_500]),
            retention_bytes: random.pick(&[-1, -1, 0, 100, 300, total, total + 50]),
            ..Rules::default()
        };
        let replicas: Vec<Replica> = (0..random.between(1, 4))
            .map(|_| {
                let looser = |limit: i64, by: i64| if limit < 0 { limit } else { limit + by };
                let rules = Rules {
                    retention_ms: looser(tightest.retention_ms, random.pick(&[0, 0, 200])),
                    retention_bytes: looser(tightest.retention_bytes, random.pick(&[0, 0, 70])),
                    ..tightest
                };
                Replica::random(random, &batches, log_start, rules)
            })
            .collect();
        let settings = |rules| DecidingSettings {
            rules,
            compact: false,
            log_append_time: false,
            remote: false,
            compaction_lag_ms: None,
            tombstones_ms: None,
            jitter_ms: 0,
            index_bytes: 0,
            index_interval_bytes: 0,
            remote_unreported: false,
            unreported: None,
        };
        // Larger segments before make every change a lowering, one without limits too.
        let before = Rules {
            segment_bytes: i64::MAX,
            ..Rules::unlimited()
        };
        let brokers: Vec<_> = replicas
            .iter()
            .map(|replica| (settings(before), settings(replica.rules)))
            .collect();
        let check = ReaderCheck {
            lowering: Lowering::limits(&brokers),
            now_ms: T,
            headroom_ms: random.pick(&[0, 0, 50, 400]),
        };
        let size = |replica: &Replica| replica.profile().total_bytes();
        let arrivals = random.pick(&[0, 0, 40, 200]);
        let not_replicated = batches.iter().filter(|batch| batch.first >= high_watermark);
        let log = ClusterLog {
            partition: 0,
            log_start,
            high_watermark,
            largest_replica_bytes: replicas.iter().map(size).max(),
            arrivals_bytes: not_replicated.fold(arrivals, |sum, batch| sum + batch.bytes),
            first_kept: check
                .oldest_kept_ms()
                .and_then(|oldest| replicas[0].first_at(oldest, high_watermark)),
            local_start: log_start,
        };
        Self {
            batches,
            replicas,
            high_watermark,
            check,
            log,
            arrivals,
        }
    }

    fn unread(&self, position: i64) -> impl Iterator<Item = &Batch> {
        let unread = move |batch: &&Batch| batch.end() > position && batch.first < self.high_watermark;
        self.batches.iter().filter(unread)
    }

    /// The first data record that a reader at `position` has not read.
    fn next_data(&self, position: i64) -> Option<i64> {
        let next = self.unread(position).find(|batch| !batch.control)?;
        Some(next.first.max(position))
    }

    fn fetched(&self, position: i64, counts: bool) -> Unread {
        let Some(next) = self.unread(position).find(|batch| !batch.control) else {
            return Unread::Nothing;
        };
        let ends = self.replicas[0]
            .segments
            .iter()
            .filter_map(|segment| Some(segment.last()?.end()));
        Unread::Data {
            max_timestamp: next.max_timestamp(),
            bytes: counts.then(|| self.unread(position).map(|batch| batch.bytes).sum()),
            segment_end: ends.min_by_key(|end| if *end > position { *end } else { i64::MAX }),
        }
    }

    /// The highest log start that any replica comes to within the headroom.
    fn highest_start(&self, random: &mut Random) -> i64 {
        let later = T + self.check.headroom_ms;
        let mut highest = self.log.log_start;
        for replica in &self.replicas {
            let mut replica = replica.clone();
            let mut moments = [later; 3];
            moments[..2].fill_with(|| random.between(T, later + 1));
            moments.sort_unstable();
            let mut arrivals = self.arrivals;
            let mut high_watermark = self.high_watermark;
            for now in moments {
                replica.pass(high_watermark, now);
                highest = highest.max(replica.log_start);
                let bytes = random.between(0, arrivals + 1);
                if bytes > 0 {
                    let mut arrived = batches(random, replica.end(), 1, 0)[0];
                    arrived.bytes = bytes;
                    arrivals -= bytes;
                    replica.append(random, arrived, 2);
                    high_watermark = replica.end();
                }
            }
        }
        highest
    }

    /// As the guard would decide if T3 went with any proof about size.
    fn is_safe_by_unconditional_t3(&self, position: i64, unread: Unread) -> bool {
        let mut sizes_only = self.check;
        sizes_only.lowering.age_limit_ms = None;
        sizes_only.verdict(&self.log, position, Some(unread)).is_safe()
            && self
                .log
                .first_kept
                .is_some_and(|first_kept| position >= first_kept)
    }
}

/// How often each proof was given.
#[derive(Debug, Default)]
struct Tally {
    proofs: std::collections::BTreeMap<&'static str, u64>,
    lost: u64,
    unproved: u64,
    unproved_in_vain: u64,
}

#[test]
fn no_reader_that_is_proved_safe_is_below_a_log_start() {
    let mut tally = Tally::default();
    for seed in rounds(20_000, 1_000_000) {
        let mut random = Random::seeded(seed);
        let case = Case::random(&mut random);
        let highest = case.highest_start(&mut random);
        for position in case.log.log_start..=case.high_watermark {
            let unread = case.fetched(position, !random.one_in(4));
            let next = case.next_data(position).unwrap_or(i64::MAX);
            let verdict = case.check.verdict(&case.log, position, Some(unread));
            let context =
                || format!("seed {seed}: {verdict:?} at {position}, log start {highest}: {case:#?}");
            match verdict {
                ReaderVerdict::Safe(proof) => {
                    assert!(next >= highest, "{}", context());
                    *tally.proofs.entry(proof.as_str()).or_default() += 1;
                }
                ReaderVerdict::Loses(end) => {
                    let leader = &case.replicas[0];
                    let later = T + case.check.headroom_ms;
                    let strict = Replica {
                        rules: Rules {
                            retention_ms: case.check.lowering.age_limit_ms.unwrap(),
                            ..leader.rules
                        },
                        ..leader.clone()
                    };
                    let start = strict.start_after_pass(case.high_watermark, later).0;
                    assert!(start >= end && end > position, "{start}: {}", context());
                    tally.lost += 1;
                }
                ReaderVerdict::MayLose => {
                    tally.unproved += 1;
                    tally.unproved_in_vain += u64::from(next >= highest);
                }
            }
            if case.check.verdict(&case.log, position, None).is_safe() {
                assert!(verdict.is_safe(), "less is known, more is proved: {}", context());
            }
        }
    }
    let sizes = [SizeProof::LogFits, SizeProof::UnreadFits];
    let times = [
        TimeProof::NoLimit,
        TimeProof::NextIsKept,
        TimeProof::AfterFirstKept,
    ];
    let all = sizes
        .iter()
        .flat_map(|size| times.map(|time| Proof::Kept(*size, time)));
    for proof in all.chain([Proof::NothingUnread]) {
        let possible = proof != Proof::Kept(SizeProof::UnreadFits, TimeProof::AfterFirstKept);
        assert_eq!(
            tally.proofs.contains_key(proof.as_str()),
            possible,
            "{proof:?} in {tally:?}"
        );
    }
    assert!(tally.lost > 0 && tally.unproved > 0, "{tally:?}");
    println!("{tally:?}");
}

/// The size rule may take the segment whose young record had stopped the time rule, which then goes on behind
/// it.
#[test]
fn t3_needs_a_log_that_the_size_rule_leaves_alone() {
    let mut lost = 0;
    for seed in rounds(20_000, 20_000) {
        let mut random = Random::seeded(seed);
        let case = Case::random(&mut random);
        let highest = case.highest_start(&mut random);
        for position in case.log.log_start..case.high_watermark {
            let unread = case.fetched(position, true);
            let below = case.next_data(position).is_some_and(|next| next < highest);
            lost += u64::from(below && case.is_safe_by_unconditional_t3(position, unread));
        }
    }
    assert!(
        lost > 0,
        "the cases do not distinguish T3 with its condition from T3 without"
    );
}
