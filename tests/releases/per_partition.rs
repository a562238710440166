//! What the records from 0.5.0 on add to a [`Site`]: pending changes of `partitionConfig`.
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::Connection;
use crate::site::{Site, declare, manifest, status_file, until_reason};
use crate::stored::Opened;
use crate::support::wait::{TIMEOUT, until};

/// Each topic with its `onLoss` and the reason of its pending change.
pub const TOPICS: [(&str, &str, &str); 2] = [
    ("split-blocked", "Refuse", "SlowReader"),
    ("split-clamped", "Clamp", "Clamped"),
];

/// The group `search` is at 25 of partition 0, whose `retention.ms` goes from 20d to 5d.
pub fn populate(site: &Site) {
    let (home, now_ms) = (site.home.path(), SystemClock::new().wall_ms());
    let mut kafka = Connection::open(site.run.bootstrap());
    for (topic, on_loss, reason) in TOPICS {
        declare(home, &split(topic, on_loss, ["20d", "8Gi", "2h"]));
        until_reason(home, topic, "Ready", "Applied");
        kafka.fill(topic, now_ms);
        kafka.commit("search", topic, 25);
        declare(home, &split(topic, on_loss, ["5d", "4Gi", "30m"]));
        until_reason(home, topic, "Ready", reason);
    }
}

fn split(topic: &str, on_loss: &str, [age, size, segment]: [&str; 3]) -> Value {
    let mut split = manifest(topic, "30d", on_loss);
    split["spec"]["partitions"] = json!(2);
    split["spec"]["partitionConfig"] = json!([
        {"partition": 0, "config": {"retention.ms": age}},
        {"partition": 1, "config": {"retention.bytes": size, "segment.ms": segment}},
    ]);
    split
}

pub fn is_recorded(opened: &Opened) -> bool {
    opened.home.join("topics/split-blocked.yaml").exists()
}

pub fn changes_stay_pending_until_their_reader_has_caught_up(opened: &mut Opened) {
    let home = opened.home.path().to_owned();
    let since = || {
        TOPICS.map(|(topic, ..)| {
            let plan = status_file(&home, topic).unwrap()["status"]["plan"].take();
            plan["since"].as_str().unwrap().to_owned()
        })
    };
    let recorded = since();
    opened.clock.advance_ms(10_000);
    opened.start_operator();
    // Once a later Topic is reconciled, the stored ones have been too.
    declare(&home, &manifest("z", "1d", "Refuse"));
    until_reason(&home, "z", "Ready", "Applied");
    assert_eq!(since(), recorded);
    assert_eq!(
        TOPICS.map(|(topic, ..)| opened.retained(topic)),
        [(20, 0), (7, 20)]
    );

    for (topic, _, reason) in TOPICS {
        until_reason(&home, topic, "Ready", reason);
        opened.kafka.commit("search", topic, 100);
        until("the change to be applied", TIMEOUT, || {
            opened.clock.advance_ms(1_000);
            opened.retained(topic) == (5, 50)
        });
        until_reason(&home, topic, "Ready", "Applied");
        let second = opened.topic(topic).unwrap()["inForce"]["partitionConfig"][1]["config"].take();
        assert_eq!(second["retention.bytes"]["value"], "4294967296");
        assert_eq!(second["segment.ms"]["value"], "1800000");
    }
}
