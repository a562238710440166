//! The rows of `readers`.
use serde_json::{Value, json};

use super::{Site, lines};
use crate::commands::until_printed;
use crate::support::kcat::kcat;
use crate::support::temp::TempDir;
use crate::support::terminal::on_a_terminal;
use crate::support::wait::{TIMEOUT, eventually, until};

pub fn are_summed_on_a_terminal(site: &Site) {
    site.topic("rows", 2, &[("retention.ms", "1036800000")]);
    for partition in 0..2 {
        site.produce_days("rows", partition);
        site.commit("audit", "rows", partition, 9);
        site.commit("export", "rows", partition, [5, 0][partition as usize]);
    }
    let home = TempDir::new("rows");
    let _member = kcat(
        &site.bootstrap,
        ["-G", "watching", "-X", "enable.auto.commit=false", "rows"],
    )
    .spawn(home.path());
    until("a member with its partitions", TIMEOUT, || {
        site.json("readers rows --group watching")[1]["live"] == true
    });
    let shown = |flags: &str| {
        let line = format!("readers rows --kafka {} {flags} 2>/dev/null", site.bootstrap);
        lines(&on_a_terminal(home.path(), 200, &[("NO_COLOR", "1")], &line))
    };
    assert_eq!(
        shown("--ignore-group watching"),
        [
            "READER TOPIC STATE PARTITIONS LAG BEHIND HEADROOM",
            "export rows stopped 2 17 10d 1d 23h",
            "audit rows stopped 2 4 1d 10d 23h",
        ]
    );
    assert_eq!(
        shown("--group 'watch*'")[1..],
        [
            "watching rows live 2 unknown at most 10d at least 1d 23h",
            "",
            "Unknown",
            "watching on rows, partition 0 and 1 more: no committed offset; counted from the log start",
        ]
    );
    let by_partition = shown("--group audit --group export --partitions");
    assert_eq!(by_partition[1], "rows 0 audit 9 2 1d 10d 23h stopped");
    assert_eq!(
        by_partition,
        lines(&site.command("readers rows --ignore-group watching").run()),
        "as in a pipe"
    );
    let marked = shown("--ignore-group watching --partitions --below 3d");
    assert_eq!(marked[1], "rows 1 export 0 11 10d 1d 23h, below 3d stopped");
    until_printed(
        &site.command("readers rows --below 3d --group export"),
        2,
        "below 3d",
    );
    until_printed(&site.command("readers rows --below 3d --group audit"), 0, "audit");
    until_printed(
        &site.command("readers rows --below 3d --group adit"),
        1,
        "no reader matches --group adit",
    );
}

pub fn losses_and_unknown_positions_are_marked(site: &Site) {
    site.topic("marks", 1, &[("retention.ms", "-1")]);
    site.produce_days("marks", 0);
    for (group, offset) in [("late", 3), ("beyond", 99), ("mimir", 10)] {
        site.commit(group, "marks", 0, offset);
    }
    site.delete_records("marks", 9);
    let row = |flags: &str| site.json(&format!("readers marks {flags}"))[0].clone();
    let late = row("--group late");
    assert_eq!(
        (&late["position"], &late["lag"], &late["lost"]),
        (&json!(3), &json!(2), &json!(6))
    );
    until_printed(
        &site.command("readers marks --group late --below 1s"),
        2,
        "lost at most 6",
    );
    let beyond = row("--group beyond");
    assert_eq!(
        (&beyond["position"], &beyond["lag"]),
        (&Value::Null, &Value::Null)
    );
    let cause = "committed offset 99 is beyond the log end";
    until_printed(&site.command("readers marks"), 0, cause);
    until_printed(
        &site.command("topics marks"),
        0,
        &format!("marks: group beyond, partition 0: {cause}"),
    );
    assert_eq!(row("--group mimir")["lag"], 1);
    assert_eq!(row("--group mimir --commit-last-read mim*")["lag"], 0);
}

/// The records are old by their timestamps, so only the growth of the log shows their rate.
pub fn below_takes_the_size_limit(site: &Site) {
    site.topic(
        "filling",
        1,
        &[("retention.ms", "-1"), ("retention.bytes", "1000000000")],
    );
    site.produce("filling", 0, [super::DAY]);
    site.commit("slow", "filling", 0, 0);
    let below = site.command("readers filling --below 3650d");
    until_printed(&below, 0, "slow");
    std::thread::scope(|scope| {
        let asking = scope.spawn(|| until_printed(&below, 2, "below 3650d"));
        while !asking.is_finished() {
            site.produce("filling", 0, [super::DAY]);
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
    });
}

pub fn deleted_bytes_are_no_measure_of_a_record(site: &Site) {
    site.topic("purged", 1, &[("retention.bytes", "1000000")]);
    site.produce("purged", 0, [0; 202]);
    site.commit("billing", "purged", 0, 200);
    site.delete_records("purged", 200);
    let left = site.json("readers purged")[0]["headroomBytes"].as_i64().unwrap();
    assert!((997_000..999_000).contains(&left), "{left}");
    until_printed(
        &site.command("plan --topic purged --set retention.bytes=50000"),
        0,
        "50k applies",
    );
}

pub fn a_job_that_commits_without_members_is_live(site: &Site) {
    site.topic("backlog", 1, &[("retention.ms", "-1")]);
    site.produce("backlog", 0, [5 * super::DAY; 200]);
    site.commit("flink", "backlog", 0, 0);
    assert_eq!(site.json("readers backlog")[0]["live"], false);
    // On a busy machine the job may stand still for the two seconds that a survey watches it.
    let live = || {
        let report = site.json("topics backlog");
        match report["topics"][0]["slowestReader"]["live"] == true {
            true => Ok(report),
            false => Err(report),
        }
    };
    std::thread::scope(|scope| {
        let asking = scope.spawn(|| eventually("the job to be seen live", TIMEOUT, live));
        for offset in (1..200).take_while(|_| !asking.is_finished()) {
            site.commit("flink", "backlog", 0, offset);
            std::thread::sleep(std::time::Duration::from_millis(300));
        }
        let report = asking.join().unwrap();
        assert_eq!(report["findings"], json!([]), "{report:#}");
    });
}

pub fn a_plan_watches_a_job_until_it_advances(site: &Site) {
    site.topic("watched", 1, &[]);
    site.produce("watched", 0, [super::HOUR; 100]);
    site.commit("sink", "watched", 0, 1);
    let plan = || site.command("plan --topic watched --set retention.ms=12h");
    until_printed(&plan(), 2, "(SlowReader)");
    let logs = TempDir::new("watched");
    let mut watching = plan().env("FAILPOINTS", "").spawn(logs.path());
    until("the watch to begin", TIMEOUT, || {
        watching
            .log()
            .contains("watched: watching whether group sink advances")
    });
    site.commit("sink", "watched", 0, 2);
    assert!(watching.wait(TIMEOUT).success(), "{}", watching.log());
}
