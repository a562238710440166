//! What the records from 0.7.0 on add to a [`Site`](crate::site::Site): offsets that a machine failure has skipped.
use std::path::Path;

use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::Connection;
use crate::site::{declare, manifest, until_reason};
use crate::stored::Opened;
use crate::support::power_loss::{lose_end_of_log, set_page_cache};
use crate::support::releases::Build;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

const TOPIC: &str = "gapped";

/// The topic loses the records 90 to 99, which the group `ledger` has read, and gets three more after the gap.
pub fn populate(build: &Build, home: &Path) {
    let mut run = Tidemark::engine_by(build.tidemark(["run", "--topics", "topics"]), home, &[]);
    declare(home, &manifest(TOPIC, "30d", "Refuse"));
    until_reason(home, TOPIC, "Ready", "Applied");
    let (mut kafka, now_ms) = (Connection::open(run.bootstrap()), SystemClock::new().wall_ms());
    kafka.fill(TOPIC, now_ms);
    kafka.commit("ledger", TOPIC, 100);
    run.kill();
    lose_end_of_log(&run.partition(TOPIC, 0), 0);
    set_page_cache(&run.data(), "another-boot");
    run.start_again();
    let mut kafka = Connection::open(run.bootstrap());
    let producer = kafka.new_producer_id();
    for sequence in 0..3 {
        let offset = kafka.produce_in_sequence(TOPIC, producer, sequence, now_ms);
        assert!(offset.unwrap() > 1_000);
    }
    assert!(run.stop().success());
}

pub fn is_recorded(opened: &Opened) -> bool {
    opened.home.join("topics/gapped.yaml").exists()
}

pub fn a_group_in_the_gap_has_the_records_after_it_to_read(opened: &mut Opened) {
    let home = opened.home.path().to_owned();
    let after = Vec::from_iter(opened.kafka.fetch(TOPIC, 100).iter().map(|record| record.offset));
    assert_eq!((after.len(), after[2] - after[0]), (3, 2));
    assert!(after[0] > 1_000);
    assert_eq!(opened.topic(TOPIC).unwrap()["readers"]["slowest"]["lag"], 3);
    let events = opened.engine.recent_events(0);
    assert!(events.iter().all(|event| event.topic != TOPIC), "{events:?}");

    opened.start_operator();
    declare(&home, &manifest(TOPIC, "1ms", "Refuse"));
    until_reason(&home, TOPIC, "Ready", "SlowReader");
    declare(&home, &manifest(TOPIC, "5d", "Refuse"));
    until("the change to be applied", TIMEOUT, || {
        opened.clock.advance_ms(1_000);
        opened.retained(TOPIC) == (5, 50)
    });
}

/// 0.7.0 was killed with offsets reserved. On another machine, they may have had records. From 0.8.0 on, each record is
/// flushed before it is acknowledged, so none are reserved.
pub fn only_reserved_offsets_are_skipped(archive: &Path) {
    let mut opened = Opened::after_a_reboot(archive);
    let (kafka, now_ms) = (&mut opened.kafka, opened.clock.wall_ms());
    let producer = kafka.new_producer_id();
    let offset = kafka.produce_in_sequence("wire", producer, 0, now_ms).unwrap();
    if archive.parent().unwrap().ends_with("db6a4f5e") {
        assert!(offset > 1_000, "{offset}");
    } else {
        assert_eq!(offset, 3);
    }
}
