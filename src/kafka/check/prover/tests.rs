use tidemark_core::retention::{PassView, Rules, SegmentFacts, SegmentProfile};
use tidemark_core::settings::Overrides;

use super::*;
use crate::ClusterLog;
use crate::check::deciding::DecidingSettings;
use crate::observe::samples::BatchRun;

const NOW: i64 = 1_700_000_000_000;
const MIB: i64 = 1 << 20;

/// Timestamp and bytes of batches of one record each.
type Batches = [(i64, i64)];

fn settings(values: &[(&str, i64)], policy: &str) -> DecidingSettings {
    let defaults = [
        ("retention.ms", -1),
        ("retention.bytes", -1),
        (MIN_COMPACTION_LAG_MS, 0),
        (DELETE_RETENTION_MS, 86_400_000),
    ];
    let values = defaults.iter().chain(values);
    let mut values: Overrides = values
        .map(|(key, value)| ((*key).to_owned(), value.to_string()))
        .collect();
    values.insert("cleanup.policy".to_owned(), policy.to_owned());
    values.insert("remote.storage.enable".to_owned(), "false".to_owned());
    DecidingSettings::parse(&values).unwrap()
}

fn prover(before: DecidingSettings, after: DecidingSettings, headroom_ms: i64) -> Option<Prover> {
    Some(Prover {
        change: Tightening::from_brokers(&[(before, after)], false)?,
        now_ms: NOW,
        headroom_ms,
    })
}

fn log(prover: &Prover, batches: &Batches) -> ObservedLog {
    let cutoff = prover.reader_check().oldest_kept_ms();
    let first_kept = cutoff.and_then(|cutoff| batches.iter().position(|(stamped, _)| *stamped >= cutoff));
    ObservedLog {
        bounds: ClusterLog {
            partition: 0,
            log_start: 0,
            high_watermark: batches.len() as i64,
            largest_replica_bytes: Some(batches.iter().map(|(_, bytes)| bytes).sum()),
            arrivals_bytes: 0,
            first_kept: first_kept.map(|offset| offset as i64),
            local_start: 0,
        },
        first_kept_ms: None,
        all_expired: false,
        first_uncleaned: None,
        deleted_bytes: 0,
        bytes_per_second: 0,
        growth: Default::default(),
        fits_one_segment: false,
        replicated: false,
        replicas_may_differ: false,
        in_sync: true,
    }
}

/// Follows the prover, a batch a fetch; returns its result and the bytes that it asked for.
fn proved(
    prover: &Prover,
    log: &ObservedLog,
    batches: &Batches,
    position: i64,
) -> (Result<Grounds, MissingProof>, i64) {
    let (mut survey, mut next, mut fetched) = (LogSamples::default(), None, 0);
    loop {
        let evidence = Evidence {
            log,
            survey: &survey,
            position,
            next,
        };
        let mut result = prover.segments_stay(&evidence);
        if prover.change.compacts_sooner() {
            result = result.and_then(|_| prover.records_stay(&evidence));
        }
        match result {
            Ok(grounds) => return (Ok(grounds), fetched),
            Err(Unproved::Missing(missing)) => return (Err(missing), fetched),
            Err(Unproved::Peek) => {
                let (max_timestamp, bytes) = batches[position as usize];
                next = Some(NextBatch::Data { max_timestamp, bytes });
            }
            Err(Unproved::Scan { offset, .. }) => {
                let (oldest_ms, bytes) = batches[offset as usize];
                fetched += bytes;
                let run = BatchRun {
                    offsets: offset..offset + 1,
                    bytes,
                    oldest_ms,
                    gaps: false,
                    append_time: false,
                    ends_segment: false,
                };
                survey.add([run], 0);
            }
        }
    }
}

fn start_after_pass(batches: &Batches, bases: &[usize], rules: &Rules, now_ms: i64) -> i64 {
    let ends = bases.iter().skip(1).copied().chain([batches.len()]);
    let segments = bases.iter().zip(ends).map(|(base, end)| SegmentFacts {
        base_offset: *base as i64,
        size_bytes: batches[*base..end].iter().map(|(_, bytes)| bytes).sum(),
        largest_timestamp: batches[*base..end]
            .iter()
            .map(|(stamped, _)| *stamped)
            .max()
            .unwrap(),
        modified_ms: NOW,
        without_future: None,
    });
    let profile: SegmentProfile = segments.collect();
    PassView::new(&profile, 0..batches.len() as i64, now_ms)
        .plan(rules)
        .new_log_start
}

#[test]
fn a_safe_reader_loses_nothing_that_the_old_settings_keep_in_any_segmentation() {
    let mut grounds = std::collections::BTreeSet::new();
    for seed in 0..20_000 {
        let mut random = fastrand::Rng::with_seed(seed);
        let (count, ordered) = (random.i64(1..12), random.bool());
        let batch = |offset| {
            let age = if ordered {
                (count - offset) * 100
            } else {
                random.i64(-300..1_200)
            };
            (NOW - age, random.i64(1..100))
        };
        let batches: Vec<_> = (0..count).map(batch).collect();
        let mut limits = || {
            let age = random.choice([-1, 250, 650, 650, 950]).unwrap();
            let size = random.choice([-1, 0, 150, 150, 400, 2_000]).unwrap();
            settings(&[("retention.ms", age), ("retention.bytes", size)], "delete")
        };
        let (before, after) = (limits(), limits());
        let Some(prover) = prover(before, after, random.choice([0, 120]).unwrap()) else {
            continue;
        };
        let bases: Vec<usize> = (0..batches.len())
            .filter(|base| *base == 0 || random.bool())
            .collect();
        let at_ms = NOW + random.i64(0..=prover.headroom_ms);
        let [twin, changed] =
            [before, after].map(|settings| start_after_pass(&batches, &bases, &settings.rules, at_ms));
        for position in 0..count {
            if let (Ok(proof), _) = proved(&prover, &log(&prover, &batches), &batches, position) {
                assert!(
                    changed <= position.max(twin),
                    "seed {seed}: {proof:?} at {position}"
                );
                grounds.insert(proof.as_str());
            }
        }
    }
    assert_eq!(
        Vec::from_iter(grounds),
        ["T4", "Z1", "Z1-T1", "Z1-T3", "Z2-T1", "Z2-T2"]
    );
}

#[test]
fn bytes_are_counted_on_the_shorter_side_of_the_reader() {
    let batches = vec![(NOW, MIB); 1_040];
    let limited = |mib| settings(&[("retention.bytes", mib * MIB)], "delete");
    let fetched = |limit, position| {
        let prover = prover(settings(&[], "delete"), limited(limit), 0).unwrap();
        let (result, fetched) = proved(&prover, &log(&prover, &batches), &batches, position);
        (result.err(), fetched / MIB)
    };
    assert_eq!(fetched(1_000, 370), (None, 41));
    assert_eq!(fetched(100, 1_030), (None, 10));
    assert_eq!(fetched(100, 370), (Some(MissingProof::TooManyBytes), 1));
}

#[test]
fn an_unchanged_size_limit_needs_young_records_instead_of_a_count() {
    let limits = |days: i64| {
        settings(
            &[
                ("retention.ms", days * 86_400_000),
                ("retention.bytes", 100 * MIB),
            ],
            "delete",
        )
    };
    let prover = prover(limits(7), limits(6), 0).unwrap();
    let mut batches = vec![(NOW, MIB); 110];
    let at_start = |batches: &Batches| proved(&prover, &log(&prover, batches), batches, 0);
    assert_eq!(at_start(&batches), (Ok(Grounds::ManyYoung), YOUNG_BYTES));
    batches[3].0 = 0;
    assert_eq!(at_start(&batches).0, Err(MissingProof::LaterIsOld(RETENTION_MS)));

    // The size rule takes the first 30 MiB, read or not, and the time rule then goes on.
    let mut backfilled = vec![(NOW, MIB); 130];
    backfilled[20..60].fill((0, MIB));
    assert_eq!(
        at_start(&backfilled).0,
        Err(MissingProof::LaterIsOld(RETENTION_MS))
    );
}

#[test]
fn a_follower_may_be_less_compacted_than_the_leader() {
    let policy = "compact,delete";
    let prover = prover(
        settings(&[], policy),
        settings(&[("retention.bytes", 500)], policy),
        0,
    )
    .unwrap();
    let mut log = log(&prover, &[(NOW, 100); 10]);
    let mut survey = LogSamples::default();
    let run = BatchRun {
        offsets: 2..10,
        bytes: 200,
        oldest_ms: NOW,
        gaps: true,
        append_time: false,
        ends_segment: false,
    };
    survey.add([run], 0);
    let mut size = |replicated| {
        (log.replicated, log.replicas_may_differ) = (replicated, replicated);
        let next = Some(NextBatch::Data {
            max_timestamp: NOW,
            bytes: 100,
        });
        prover.size(&Evidence {
            log: &log,
            survey: &survey,
            position: 2,
            next,
        })
    };
    assert_eq!(size(false), Ok(SizeProof::UnreadFits));
    assert_eq!(size(true), Err(MissingProof::HiddenBytes.into()));
}

#[test]
fn a_timestamp_in_the_future_does_not_stop_a_cleaner_without_a_lag() {
    let batches = [(NOW + 1_000_000, 100); 2];
    let missing = |key, value| {
        let before = settings(&[(MIN_COMPACTION_LAG_MS, 5_000)], "compact");
        let after = settings(&[(MIN_COMPACTION_LAG_MS, 5_000), (key, value)], "compact");
        let prover = prover(before, after, 1_000).unwrap();
        proved(&prover, &log(&prover, &batches), &batches, 0).0.err()
    };
    assert_eq!(
        missing(MIN_COMPACTION_LAG_MS, 0),
        Some(MissingProof::BelowHeadroom(MIN_COMPACTION_LAG_MS))
    );
    assert_eq!(missing(MIN_COMPACTION_LAG_MS, 1), None);
    assert_eq!(
        missing(DELETE_RETENTION_MS, 999),
        Some(MissingProof::BelowHeadroom(DELETE_RETENTION_MS))
    );
    assert_eq!(missing(DELETE_RETENTION_MS, 1_000), None);
}
