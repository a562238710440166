//! The table of changes on the engine: planned by a running one, planned at rest, and applied. And the flags of
//! `tidemark plan`.
use std::net::TcpListener;

use serde_json::Value;
use tidemark_core::spec_rules::StorageKind::Engine;
use tokio::runtime::Runtime;

use crate::support::plan_table;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, until};

#[test]
fn every_planner_of_the_engine_and_its_apply_agree() {
    let (home, runtime) = (TempDir::new("plan-table"), Runtime::new().unwrap());
    let home = home.path();
    plan_table::write(home);
    let mut run = Tidemark::run(home, &[]);
    plan_table::prepare(&runtime, home, run.bootstrap());

    let running = plan_table::planned(tidemark(["plan", "--control", run.control()]), home);
    plan_table::assert_planned("--control", &running, Engine, &[]);
    assert!(run.stop().success());
    let at_rest = plan_table::planned(tidemark(["plan", "--data", "data"]), home);
    plan_table::assert_planned("--data", &at_rest, Engine, &["unenforced"]);
    let says_so = |case: &str| {
        at_rest[case]["notChecked"]
            .to_string()
            .contains("--authorization declared")
    };
    assert!(says_so("unenforced") && !says_so("access"), "{at_rest:?}");
    for verdicts in [running, at_rest] {
        assert_eq!(verdicts["blocked"]["lowestSafe"][0]["key"], "retention.ms");
        let warning = verdicts["three-replicas"]["warnings"][0].as_str().unwrap();
        assert!(warning.contains("one copy"), "{warning}");
    }

    plan_table::change(home);
    run.start_again();
    plan_table::assert_applied(home, Engine);
}

/// Exit code, and both outputs in one line.
pub fn ended(command: Start) -> (i32, String) {
    let output = command.output();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let words: Vec<&str> = text.split_whitespace().collect();
    (output.status.code().unwrap(), words.join(" "))
}

#[track_caller]
pub fn assert_ends(command: Start, code: i32, expected: &[&str]) -> String {
    let (ended, text) = ended(command);
    let missing: Vec<_> = expected.iter().filter(|words| !text.contains(**words)).collect();
    assert!(
        ended == code && missing.is_empty(),
        "exit code {ended}, without {missing:?}: {text}"
    );
    text
}

fn manifest(name: &str, retention: &str, more: &str) -> String {
    format!(
        "---\napiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\n\
         spec: {{config: {{retention.ms: {retention}, segment.ms: 1h}}, {more}}}\n"
    )
}

/// `orders`, of which only an abandoned group has unread records, and seven other topics.
fn with_an_abandoned_group(home: &TempDir) -> Tidemark {
    std::fs::create_dir(home.join("topics")).unwrap();
    let others: String = (1..=7)
        .map(|number| manifest(&format!("t{number}"), "30d", ""))
        .collect();
    std::fs::write(home.join("topics/others.yaml"), others).unwrap();
    std::fs::write(home.join("topics/orders.yaml"), manifest("orders", "30d", "")).unwrap();
    let run = Tidemark::run(home.path(), &[]);
    until("the topics", TIMEOUT, || {
        run.get("/v1/topics")["topics"].as_array().map(Vec::len) == Some(8)
    });
    plan_table::fill(
        &Runtime::new().unwrap(),
        run.bootstrap(),
        "orders",
        "c0ffee00-0000-4000-8000-000000004711",
    );
    run
}

#[test]
fn settings_are_planned_without_a_manifest_and_with_flags_on_readers() {
    let home = TempDir::new("plan-set");
    let mut run = with_an_abandoned_group(&home);
    let control = run.control().to_owned();
    for source in [["--control", &control], ["--data", "data"]] {
        if source[0] == "--data" {
            assert!(run.stop().success());
        }
        let plan = |flags: &str| {
            tidemark(["plan"])
                .args(source)
                .args(flags.split(' '))
                .directory(home.path())
        };
        let set = |flags: &str| plan(&format!("--topic orders --set retention.ms={flags}"));
        // Only the setting that is named changes.
        let expected = [
            "orders: retention.ms 30d → 1d is blocked (SlowReader)",
            "or choose retention.ms 19d",
            "outage: retention.ms 361h",
        ];
        assert_ends(set("1d -v"), 2, &expected);
        assert_ends(set("361h"), 0, &["leaves little headroom"]);
        assert_ends(set("361h --headroom 2h"), 2, &["SlowReader"]);
        // At offset 0, such a group has read the oldest record.
        assert_ends(set("10d"), 2, &["SlowReader"]);
        assert_ends(set("10d --commit-last-read c0ffee00-*"), 0, &["NoReadersKnown"]);
        assert_ends(
            set("10d --commit-last-read c0ffee00-* --require-group c0ffee00-0000-4000-8000-000000004711"),
            0,
            &["applies safely", "% of the topic"],
        );
        assert_ends(
            set("604800 --ignore-group c0ffee00-*"),
            0,
            &["10m 4s; did you mean seconds?"],
        );
        let ignoring = "1d --ignore-group c0ffee00-*";
        assert_ends(set(ignoring), 0, &["NoReadersKnown"]);
        assert_ends(
            set(&format!("{ignoring} --when-none refuse")),
            2,
            &["NoReadersKnown"],
        );
        assert_ends(
            set(&format!("{ignoring} --require-group audit")),
            2,
            &["group audit", "required group, no committed offset"],
        );
        assert_ends(set("soon"), 1, &["--set retention.ms: \"soon\""]);
        assert_ends(
            plan("--topic order --set retention.ms=1d"),
            1,
            &["has no topic order"],
        );
    }
}

#[test]
fn one_file_of_rules_serves_every_command() {
    let home = TempDir::new("rules-file");
    let mut run = with_an_abandoned_group(&home);
    let write = |name: &str, text: &str| std::fs::write(home.join(name), text).unwrap();
    write(
        "rules.yaml",
        "- {topics: [orders, t-okk], minAge: 40d, readers: {required: [audit]}}\n",
    );
    write("odd.yaml", "- {topics: ['t1, t2'], minAge: 40d}\n");
    write("new.yaml", &manifest("orders", "20d", "readers: {onLoss: Allow}"));
    let control = run.control().to_owned();
    let ask = |words: &str| {
        tidemark(words.split(' '))
            .args(["--control", &control])
            .directory(home.path())
    };
    let unmatched = "t-okk in the file of --readers matches no topic";
    assert_ends(
        ask("plan -f new.yaml --readers rules.yaml"),
        2,
        &["BelowMinAge", unmatched],
    );
    assert_ends(
        ask("topics --readers rules.yaml"),
        0,
        &["below minAge 40d", unmatched],
    );
    assert_ends(ask("readers --readers rules.yaml"), 0, &["audit", unmatched]);
    assert_ends(
        ask("topics --readers odd.yaml"),
        1,
        &["cannot be the name of a topic"],
    );

    assert!(run.stop().success());
    let run = Tidemark::run(home.path(), &["--readers", "rules.yaml"]);
    until("the rules to be in force", TIMEOUT, || {
        run.get("/v1/topics/orders")["readersPolicy"]["required"][0] == "audit"
    });
    let plan = tidemark(["plan", "-f", "topics/orders.yaml", "--control", run.control()]);
    assert_ends(plan.directory(home.path()), 0, &["minAge 40d is removed"]);
}

#[test]
fn flags_on_readers_are_defaults_of_manifests_and_no_change_of_them() {
    let home = TempDir::new("plan-flags");
    let run = with_an_abandoned_group(&home);
    let plan = |more: &str, flags: &str| {
        std::fs::write(home.join("new.yaml"), manifest("orders", "1d", more)).unwrap();
        let plan = tidemark([
            "plan",
            "-f",
            "new.yaml",
            "topics/others.yaml",
            "--control",
            run.control(),
        ]);
        plan.args(flags.split(' ')).directory(home.path())
    };
    let ignoring = "--ignore-group c0ffee00-*";
    let expected = [
        "it passes only with the flags on readers; an apply reports SlowReader",
        "unchanged: t1, t2, t3, t4, t5 and 2 more 1 warning, 7 unchanged; asked the engine at 127.0.0.1",
    ];
    let text = assert_ends(plan("", ignoring), 0, &expected);
    assert!(
        !text.contains("readers.ignored") && !text.contains("changes nothing"),
        "{text}"
    );
    let refusing = format!("{ignoring} --when-none refuse");
    assert_ends(plan("", &refusing), 2, &["NoReadersKnown"]);
    assert_ends(plan("readers: {whenNone: Allow}", &refusing), 0, &[]);
}

#[test]
fn a_typed_flag_beats_a_variable_and_one_without_effect_is_named() {
    let home = TempDir::new("backend-flags");
    let mut run = with_an_abandoned_group(&home);
    let cluster = TcpListener::bind("127.0.0.1:0").unwrap();
    cluster.set_nonblocking(true).unwrap();
    let (control, kafka) = (
        run.control().to_owned(),
        cluster.local_addr().unwrap().to_string(),
    );
    let typed = |line: &str| {
        let line = line.replace("URL", &control);
        tidemark(line.split(' '))
            .env("TIDEMARK_KAFKA", &kafka)
            .directory(home.path())
    };
    let engine = format!("the engine at {control}");
    for command in [
        "plan -f topics",
        "plan -f topics -o markdown",
        "plan -f topics -o sarif",
        "readers",
        "status",
        "events",
    ] {
        assert_ends(
            typed(&format!("{command} --control URL")),
            0,
            &[&format!(" at {control}")],
        );
    }
    let verdicts: Value = serde_json::from_str(&typed("plan -f topics -o json --control URL").run()).unwrap();
    assert_eq!(verdicts[0]["asked"], engine);
    for (line, note) in [
        (
            "plan -f topics --control URL --command-config x",
            "--command-config has no effect without --kafka",
        ),
        (
            "plan -f topics --control URL --check-interval 1m",
            "--check-interval has no effect without --data",
        ),
        (
            "plan --topic t1 --set retention.ms=60d --base x --control URL",
            "--base has no effect with --topic",
        ),
        (
            "status --control URL --data x",
            "--data has no effect with --control",
        ),
        (
            "status --control-ca x",
            "--control-ca has no effect without --control",
        ),
        ("status", "reading the statuses in ./data"),
    ] {
        assert_ends(typed(line), 0, &[note]);
    }
    assert_ends(
        typed("plan -f topics --set retention.ms=1d --control URL"),
        1,
        &["--set"],
    );
    assert!(run.stop().success());
    let at_rest = [
        "asked the data directory data",
        "--control has no effect with --data",
    ];
    assert_ends(typed("plan -f topics --data data --control URL"), 0, &at_rest);
    assert_ends(
        typed(&format!("plan -f topics --data data --kafka {kafka}")),
        1,
        &["leave one out"],
    );
    assert!(cluster.accept().is_err(), "the cluster of the variable was asked");
}
