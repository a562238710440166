//! What 0.4.0 adds to a [`Site`]: `minAge`, the rules of `--readers`, and pending deletions.
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::{Connection, DAY_MS};
use crate::site::{Site, declare, manifest, status_file, until_reason};
use crate::stored::{Opened, POLICY_VIOLATION};
use crate::support::wait::{TIMEOUT, until};

/// The file of `--readers`.
pub const RULES: &str = "- {topics: ['rule*'], minAge: 20d, readers: {required: [auditors]}}\n";

const HOUR_MS: i64 = DAY_MS / 24;

/// | topic | reader | state |
/// |---|---|---|
/// | `aged` | `auditors`, which has caught up | `minAge: 20d` blocks 30d to 5d; a `deletionDelay` of 36h |
/// | `ruled` | the same, required by [`RULES`] | the `minAge` of [`RULES`] blocks the same change |
/// | `delayed` | the required group `export` at 25 | its manifest is removed, with a `deletionDelay` of 24h |
pub fn populate(site: &Site) {
    let (home, now_ms) = (site.home.path(), SystemClock::new().wall_ms());
    let mut kafka = Connection::open(site.run.bootstrap());
    let mut delayed = manifest("delayed", "30d", "Refuse");
    delayed["spec"]["deletionPolicy"] = json!("Delete");
    delayed["spec"]["deletionDelay"] = json!("24h");
    delayed["spec"]["readers"]["required"] = json!(["export"]);
    for (topic, manifest, group, offset) in [
        ("aged", aged("30d", "20d"), "auditors", 100),
        ("ruled", manifest("ruled", "30d", "Allow"), "auditors", 100),
        ("delayed", delayed, "export", 25),
    ] {
        declare(home, &manifest);
        until_reason(home, topic, "Ready", "Applied");
        kafka.fill(topic, now_ms);
        kafka.commit(group, topic, offset);
    }
    declare(home, &aged("5d", "20d"));
    declare(home, &manifest("ruled", "5d", "Allow"));
    for topic in ["aged", "ruled"] {
        until_reason(home, topic, "Ready", "BelowMinAge");
    }
    std::fs::remove_file(home.join("topics/delayed.yaml")).unwrap();
}

/// Waits out the grace after which the manifest of `delayed` counts as removed.
pub fn until_deletion_is_pending(site: &Site) {
    until("the deletion to be pending", TIMEOUT, || {
        site.run.get("/v1/topics/delayed")["deletionDueMs"].is_number()
            && status_file(site.home.path(), "delayed").is_none()
    });
}

fn aged(retention: &str, min_age: &str) -> Value {
    let mut aged = manifest("aged", retention, "Allow");
    aged["spec"]["minAge"] = json!(min_age);
    aged["spec"]["deletionPolicy"] = json!("Delete");
    aged["spec"]["deletionDelay"] = json!("36h");
    aged
}

pub fn min_age_still_blocks(opened: &mut Opened) {
    // No operator runs yet, so the engine has all this from its directory.
    assert_eq!(opened.topic("aged").unwrap()["deletionDelayMs"], 36 * HOUR_MS);
    assert_eq!(
        opened.topic("ruled").unwrap()["readersPolicy"]["required"],
        json!(["auditors"])
    );
    for topic in ["aged", "ruled"] {
        let found = opened.topic(topic).unwrap();
        assert_eq!(found["readersPolicy"]["minAgeMs"], 20 * DAY_MS, "{topic}");
        assert_eq!(found["pending"]["verdict"]["reason"], "BelowMinAge", "{topic}");
        assert_eq!(opened.kafka.delete_topic(topic), POLICY_VIOLATION, "{topic}");
        assert_eq!(opened.retained(topic), (30, 0), "{topic}");
    }

    let home = opened.home.path();
    opened.start_operator();
    declare(home, &aged("5d", "4d"));
    until("a shorter minAge to release the change", TIMEOUT, || {
        opened.clock.advance_ms(1_000);
        opened.retained("aged") == (5, 50)
    });
    until_reason(home, "ruled", "Ready", "BelowMinAge");
    assert_eq!(opened.retained("ruled"), (30, 0));
}

pub fn the_deletion_waits_for_its_delay_and_its_reader(opened: &mut Opened) {
    let due_ms = opened.topic("delayed").unwrap()["deletionDueMs"].as_i64();
    let left_ms = due_ms.expect("a pending deletion") - opened.clock.wall_ms();
    assert!((23 * HOUR_MS..=DAY_MS).contains(&left_ms), "{left_ms} ms");
    assert_eq!(opened.kafka.delete_topic("delayed"), POLICY_VIOLATION);

    opened.clock.advance_ms(left_ms - 1);
    assert!(!opened.request_due_deletions());
    opened.clock.advance_ms(1);
    assert!(opened.request_due_deletions());
    let blocked = opened.topic("delayed").expect("its reader keeps the topic");
    assert_eq!(blocked["pending"]["verdict"]["reason"], "SlowReader");

    opened.kafka.commit("export", "delayed", 100);
    until("the topic to go", TIMEOUT, || {
        opened.clock.advance_ms(1_000);
        opened.request_due_deletions();
        opened.topic("delayed").is_none()
    });
}
