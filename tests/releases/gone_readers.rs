//! What the records from 0.6.0 on add to a [`Site`](crate::site::Site): readers that are gone.
use std::path::Path;

use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::Connection;
use crate::site::{declare, manifest, until_reason};
use crate::stored::Opened;
use crate::support::releases::Build;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, eventually, until};

/// Each topic whose change from 30d to 5d a gone reader blocks, with a pattern for that reader. The second is the
/// consumer without a group of the site.
const TOPICS: [(&str, &str); 2] = [("expired", "monthly"), ("fetched", "*@*")];

/// The offsets of the group `monthly` expire at 25. It precedes the site, whose groups would expire too.
pub fn populate(build: &Build, home: &Path) {
    std::fs::create_dir(home.join("topics")).unwrap();
    let program = build.tidemark(["run", "--topics", "topics"]);
    let mut run = Tidemark::engine_by(program, home, &["--offsets-retention", "1ms"]);
    declare(home, &manifest("expired", "30d", "Refuse"));
    until_reason(home, "expired", "Ready", "Applied");
    let mut kafka = Connection::open(run.bootstrap());
    kafka.fill("expired", SystemClock::new().wall_ms());
    kafka.commit("monthly", "expired", 25);
    assert!(run.stop().success());
    run.start_again();
    until("the offsets to expire", TIMEOUT, || {
        let events = run.get("/v1/events/history");
        events.to_string().contains("ReaderVanished")
    });
    declare(home, &manifest("expired", "5d", "Refuse"));
    until_reason(home, "expired", "Ready", "SlowReader");
    assert!(run.stop().success());
}

fn ignoring(topic: &str, reader: &str) -> Value {
    let mut manifest = manifest(topic, "5d", "Refuse");
    manifest["spec"]["readers"]["ignored"] = json!([{"group": reader, "reason": "retired"}]);
    manifest["spec"]["readers"]["whenNone"] = json!("Allow");
    manifest
}

pub fn changes_stay_blocked_until_their_readers_are_ignored(opened: &Opened) {
    let home = opened.home.path();
    // A consumer that had only fetched would have ceased to count by now.
    opened.clock.advance_ms(3_600_000);
    opened.start_operator();
    // Once a later Topic is reconciled, the stored ones have been too.
    declare(home, &manifest("z", "1d", "Refuse"));
    until_reason(home, "z", "Ready", "Applied");
    for (topic, reader) in TOPICS {
        // The stored status is from before the reader was gone, and the engine checks the change again by itself.
        eventually("the status to call the reader gone", TIMEOUT, || {
            let ready = until_reason(home, topic, "Ready", "SlowReader");
            let is_gone = ready["message"].as_str().unwrap().contains("gone");
            is_gone.then_some(()).ok_or(ready)
        });
        assert_eq!(opened.retained(topic), (30, 0), "{topic}");
        declare(home, &ignoring(topic, reader));
        until("the change to be applied", TIMEOUT, || {
            opened.clock.advance_ms(1_000);
            opened.retained(topic) == (5, 50)
        });
    }
}
