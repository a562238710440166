//! A log remembers which offsets below its start were markers, whatever happens to its process or its volume.
use std::sync::Arc;

use tidemark_core::telemetry::clock::Clock as _;
use tidemark_log::fs::files::{self, DiskFiles};

use crate::bench::*;
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use crate::support::random::Random;
use crate::transactions::{data, marker};
use crate::volatile::VolatileFiles;

const FILE: &str = "deleted-markers";

struct Scene {
    bench: Bench,
    disk: VolatileFiles,
    files: FaultyFiles,
}

impl Scene {
    /// These segments have expired. A young record follows at the offset `end`.
    fn new(segments: impl IntoIterator<Item = (i64, Vec<Vec<u8>>)>, end: i64) -> Self {
        let settings = [("retention.ms", "3600000"), ("file.delete.delay.ms", "0")];
        let bench = Bench::unopened(DiskFiles::shared(), &settings);
        let disk = VolatileFiles::with_directories(&[bench.path()]);
        let young = Maker {
            base_offset: end,
            ..Maker::default().stamps(&[NOW + DAY])
        };
        for (base, batches) in segments.into_iter().chain([(end, vec![young.build()])]) {
            files::replace(&disk, &bench.file(&format!("{base:020}.log")), &batches.concat()).unwrap();
        }
        bench.clock.advance_ms(DAY);
        let files = FaultyFiles::new(Arc::new(disk.clone()));
        let mut scene = Self { bench, disk, files };
        scene.start_again();
        scene
    }

    /// A record at offset 0 and its marker at 1 have expired.
    fn with_one_transaction() -> Self {
        Self::new([(0, vec![data(0, 1, 0), marker(1, 1, true)])], 2)
    }

    /// Opens the log as after a killed process.
    fn start_again(&mut self) {
        self.files = FaultyFiles::new(Arc::new(self.disk.clone()));
        self.bench.files = Arc::new(self.files.clone());
        self.bench.crash();
    }

    /// Where readers at the offsets 0 and 1 read on.
    fn resumed(&self) -> [i64; 2] {
        [0, 1].map(|offset| self.bench.log().skip_deleted_markers(offset))
    }

    fn stored(&self) -> Option<String> {
        let bytes = files::read_small(&self.disk, &self.bench.file(FILE), 1 << 20).unwrap()?;
        Some(String::from_utf8(bytes).unwrap())
    }
}

#[test]
fn no_kill_and_no_loss_of_power_leaves_a_deleted_marker_out_of_range() {
    for (by_client, seed) in [false, true]
        .into_iter()
        .flat_map(|by| (0..12).map(move |seed| (by, seed)))
    {
        for call in 0.. {
            let mut scene = Scene::with_one_transaction();
            scene.files.inject(Fault::any(call, Effect::Crash(3)));
            let log = scene.bench.log();
            match by_client {
                true => drop(log.delete_records(2)),
                false => drop(log.retain(scene.bench.clock.wall_ms())),
            }
            let was_killed = scene.files.is_crashed();
            if was_killed {
                // A dead process stores no log start.
                scene.bench.starts.0.lock().clear();
            }
            if seed > 0 {
                scene.disk.lose_power(&mut Random::seeded(seed));
            }
            scene.start_again();
            let log_start = scene.bench.log().log_start();
            assert_eq!(scene.resumed(), [0, log_start.max(1)], "call {call}, seed {seed}");
            scene.bench.run();
            scene.start_again();
            assert_eq!(scene.resumed(), [0, 2], "call {call}, seed {seed}");
            if !was_killed {
                assert!(call > 3, "the file is written in several steps");
                break;
            }
        }
    }
}

#[test]
fn a_pass_frees_a_full_volume_and_the_markers_are_stored_once_there_is_space() {
    let mut scene = Scene::with_one_transaction();
    scene.files.set_full(true);
    assert_eq!(scene.bench.after_run(), (2, vec![2], 1));
    let segment = scene.bench.file("00000000000000000000.log");
    for path in [files::with_suffix(&segment, ".deleted"), segment] {
        assert_eq!(files::read_small(&scene.disk, &path, 1 << 20).unwrap(), None);
    }
    scene.bench.log().unlink_due();
    assert_eq!((scene.resumed(), scene.stored()), ([0, 2], None));

    scene.files.set_full(false);
    scene.bench.log().unlink_due();
    let calls = scene.files.total();
    scene.bench.log().unlink_due();
    assert_eq!(scene.files.total(), calls, "they are stored once");
    scene.disk.lose_power(&mut Random::seeded(1));
    scene.start_again();
    assert_eq!(scene.resumed(), [0, 2]);
}

#[test]
fn a_malformed_file_is_ignored_and_an_error_of_the_storage_is_not() {
    let mut scene = Scene::with_one_transaction();
    scene.bench.run();
    scene
        .files
        .inject(Fault::every(Operation::Open, Effect::Emfile).on(FILE));
    assert!(scene.bench.open(false, 0).unwrap_err().is_passing());
    scene.start_again();
    assert_eq!(scene.resumed(), [0, 2]);

    files::replace(&scene.disk, &scene.bench.file(FILE), b"0\n1\n0 x\n").unwrap();
    scene.start_again();
    assert_eq!(scene.resumed(), [0, 1]);
}

#[test]
fn neither_the_file_nor_the_cost_of_a_deletion_grows_with_the_history() {
    const TRANSACTIONS: i64 = 50;
    let aborted =
        (0..TRANSACTIONS).map(|id| (2 * id, vec![data(2 * id, id, 0), marker(2 * id + 1, id, false)]));
    let scene = Scene::new(aborted, 2 * TRANSACTIONS);
    let calls = Vec::from_iter((1..=TRANSACTIONS).map(|count| {
        let before = scene.files.total();
        scene.bench.log().delete_records(2 * count).unwrap();
        scene.bench.run();
        scene.files.total() - before
    }));
    assert!(calls.iter().all(|later| *later <= 2 * calls[0]), "{calls:?}");
    assert_eq!(scene.stored().unwrap(), "0\n1\n0 100\n");

    let before = scene.files.total();
    scene.bench.run();
    assert_eq!(
        scene.files.total(),
        before,
        "a pass that deletes nothing touches no file"
    );
}

#[test]
fn a_deletion_that_ends_with_a_record_writes_no_file() {
    let scene = Scene::new([(0, vec![one(NOW)])], 1);
    assert_eq!(scene.bench.after_run().0, 1);
    assert_eq!((scene.resumed(), scene.stored()), ([0, 1], None));
}

#[test]
fn a_deletion_that_empties_the_log_stores_that_its_last_offset_was_a_record() {
    for by_client in [false, true] {
        let mut scene = Scene::new([(0, vec![one(NOW)])], 1);
        scene.bench.clock.advance_ms(DAY);
        if by_client {
            scene.bench.log().delete_records(2).unwrap();
        }
        assert_eq!(scene.bench.after_run().0, 2);
        assert_eq!(scene.stored().unwrap(), "0\n1\n2 2\n");
        scene.start_again();
        assert!(!scene.bench.log().was_deleted_unseen(1));
        assert_eq!(scene.bench.log().records_at_most(1..2), 1);

        // This is what an earlier release leaves, and a deletion of nothing does not know better.
        files::replace(&scene.disk, &scene.bench.file(FILE), b"0\n0\n").unwrap();
        scene.start_again();
        scene.bench.log().delete_records(2).unwrap();
        scene.start_again();
        assert!(scene.bench.log().was_deleted_unseen(1));
    }
}

#[test]
fn deleted_markers_are_not_counted_as_records() {
    let mut scene = Scene::with_one_transaction();
    scene.bench.run();
    scene.start_again();
    let counts = [0..1, 0..2, 1..2, 0..3].map(|offsets| scene.bench.log().records_at_most(offsets));
    assert_eq!(counts, [1, 1, 0, 2]);
}
