//! Batches that are appended together give the log that they give one by one.
use std::sync::Arc;

use tidemark_log::fs::files::DiskFiles;
use tidemark_log::record::compression::Codec;

use crate::bench::*;
use crate::faulty_files::{FaultyFiles, Operation};
use crate::support::random::{Random, rounds};

/// The outcomes as text: errors cannot be compared.
fn append_together(bench: &Bench, batches: &[Vec<u8>], leader_epoch: i32) -> Vec<String> {
    let log = bench.log();
    let checked: Vec<_> = batches
        .iter()
        .map(|batch| log.check(batch, usize::MAX).unwrap())
        .collect();
    let outcomes = log.append_all(&checked, leader_epoch, tidemark_log::append::DiskWait::Allowed);
    outcomes.iter().map(|outcome| format!("{outcome:?}")).collect()
}

fn files_of(bench: &Bench) -> Vec<(String, Vec<u8>)> {
    bench.log().close().unwrap();
    let content = |name: String| (name.clone(), std::fs::read(bench.file(&name)).unwrap());
    bench.names().into_iter().map(content).collect()
}

/// Mostly the next of a producer; sometimes a retry, a gap in the sequence, or a new epoch.
fn draw(random: &mut Random, producer: &mut (i64, i16, i32), earlier: &[Vec<u8>]) -> Vec<u8> {
    if !earlier.is_empty() && random.one_in(10) {
        return earlier[earlier.len() - 1 - random.index(earlier.len().min(7))].clone();
    }
    if random.one_in(30) {
        *producer = (producer.0, producer.1 + 1, 0);
    }
    let stamps: Vec<i64> = (0..=random.below(4))
        .map(|_| NOW - random.between(0, 1_100))
        .collect();
    let codec = random.pick(&[Codec::None, Codec::None, Codec::Lz4]);
    let maker = Maker {
        codec,
        ..Maker::default()
    }
    .stamps(&stamps);
    let (id, epoch, sequence) = *producer;
    if id < 0 {
        return maker.build();
    }
    if random.one_in(15) {
        return maker.producer(id, epoch, sequence + 9).build();
    }
    producer.2 += stamps.len() as i32;
    maker.producer(id, epoch, sequence).build()
}

#[test]
fn outcomes_and_files_are_those_of_one_append_after_the_other() {
    for seed in rounds(60, 3_000) {
        let mut random = Random::seeded(seed);
        let settings = [
            ("internal.segment.bytes", random.pick(&["500", "3000", "100000"])),
            ("segment.ms", random.pick(&["900", "604800000"])),
            ("segment.index.bytes", random.pick(&["48", "120", "10485760"])),
            ("index.interval.bytes", random.pick(&["0", "200"])),
            (
                "message.timestamp.type",
                random.pick(&["CreateTime", "LogAppendTime"]),
            ),
        ];
        let (together, apart) = (Bench::new(&settings), Bench::new(&settings));
        let mut producer = (random.pick(&[-1, 7]), 0, 0);
        let (mut sent, mut leader_epoch) = (Vec::new(), 0);
        for _ in 0..12 {
            let from = sent.len();
            for _ in 0..=random.below(12) {
                sent.push(draw(&mut random, &mut producer, &sent));
            }
            leader_epoch += i32::from(random.one_in(6));
            let append = |batch: &Vec<u8>| format!("{:?}", apart.log().append(batch, leader_epoch));
            let expected: Vec<String> = sent[from..].iter().map(append).collect();
            assert_eq!(
                append_together(&together, &sent[from..], leader_epoch),
                expected,
                "seed {seed}"
            );
        }
        assert_eq!(files_of(&together), files_of(&apart), "seed {seed}");
    }
}

#[test]
fn ten_batches_take_one_write_and_none_is_appended_to_a_full_disk() {
    let files = FaultyFiles::new(DiskFiles::shared());
    let mut bench = Bench::with(Arc::new(files.clone()), &[("internal.segment.bytes", "100000")]);
    bench.batches(1, NOW);
    let ten = vec![one(NOW); 10];
    let before = files.count(Operation::Write);
    append_together(&bench, &ten, 0);
    assert_eq!(
        (files.count(Operation::Write) - before, bench.log().log_end()),
        (1, 11)
    );

    files.set_full(true);
    let outcomes = append_together(&bench, &ten, 0);
    assert_eq!(
        outcomes
            .iter()
            .filter(|outcome| outcome.starts_with("Err(Storage"))
            .count(),
        10
    );
    files.set_full(false);
    append_together(&bench, &ten[..2], 0);
    bench.crash();
    assert_eq!(bench.all_offsets(), (0..13).collect::<Vec<_>>());
}
