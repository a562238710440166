//! What a running engine is asked from a command line: readers, events, statuses, completions; as `tidemark`
//! and as a plugin of kubectl.
use std::os::unix::fs::symlink;
use std::path::Path;

use serde_json::Value;

use crate::support::kcat::{kcat, produce};
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn declare(home: &Path, config: &str) {
    let topic = format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\nspec: {{config: {{{config}}}}}\n"
    );
    std::fs::write(home.join("topics/orders.yaml"), topic).unwrap();
}

/// Ten records of which `billing` has read four, and a limit that would take the rest.
fn blocked_change(home: &Path) -> Tidemark {
    std::fs::create_dir_all(home.join("topics")).unwrap();
    declare(home, "retention.ms: 7d");
    let run = Tidemark::run(home, &["--check-interval", "1h"]);
    let status = |reason: &str| {
        eventually(reason, TIMEOUT, || {
            let shown = tidemark(["status"]).directory(home).output();
            let shown = String::from_utf8_lossy(&shown.stdout).into_owned();
            if shown.contains(reason) {
                Ok(())
            } else {
                Err(shown)
            }
        });
    };
    status("Applied");
    let records: Vec<String> = (0..10).map(|number| number.to_string()).collect();
    produce(run.bootstrap(), "orders", 0, &records);
    let earliest = "auto.offset.reset=earliest";
    let read = ["-G", "billing", "-q", "-c", "4", "-X", earliest, "orders"];
    kcat(run.bootstrap(), read).run();
    declare(home, "retention.ms: 1ms");
    status("SlowReader");
    run
}

#[test]
fn an_engine_answers_what_its_commands_ask() {
    let home = TempDir::new("questions");
    let mut run = blocked_change(home.path());
    let control = run.control().to_owned();
    let ask = |args: &str| {
        tidemark(args.split(' '))
            .env("TIDEMARK_CONTROL", &control)
            .directory(home.path())
    };

    let table = ask("readers").run();
    let row: Vec<&str> = table
        .lines()
        .nth(1)
        .unwrap()
        .split("   ")
        .map(str::trim)
        .collect();
    let row: Vec<&str> = row.into_iter().filter(|cell| !cell.is_empty()).collect();
    assert_eq!(row[..5], ["orders", "0", "billing", "4", "6"], "{table}");
    assert!(row[6].contains("at risk") && row[7] == "Empty", "{table}");
    let listed = json(&ask("readers orders -o json").run());
    assert_eq!(
        (&listed[0]["position"], &listed[0]["atRisk"]),
        (&4.into(), &true.into())
    );
    assert!(listed[0]["behindMs"].is_i64(), "{listed}");
    assert_eq!(ask("readers --below 9999d").output().status.code(), Some(2));
    let nobody = ask("readers order").output();
    assert_eq!(nobody.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&nobody.stderr).contains("order"),
        "{nobody:?}"
    );

    let events = ask("events orders -o json").run();
    let kinds: Vec<Value> = events.lines().map(|line| json(line)["kind"].clone()).collect();
    assert_eq!(kinds.first(), Some(&"TopicCreated".into()), "{events}");
    assert!(kinds.contains(&"Refused".into()), "{events}");
    let text = ask("events").run();
    assert!(
        text.contains("Refused  orders  orders: retention.ms 7d → 1ms blocked"),
        "{text}"
    );

    // The same as from the data directory: one function makes both.
    let of_engine = ask(&format!("status --control {control}")).run();
    assert_eq!(of_engine, ask("status").run());
    let one = json(&ask(&format!("status orders -o json --control {control}")).run());
    assert_eq!(
        (&one["kind"], &one["status"]["topicName"]),
        (&"Topic".into(), &"orders".into())
    );

    let complete = |index: &str, words: &str| {
        let args = ["--", "tidemark"].into_iter().chain(words.split(' '));
        let asked = tidemark(args)
            .env("TIDEMARK_COMPLETE", "bash")
            .env("TIDEMARK_CONTROL", &control);
        asked
            .env("_CLAP_COMPLETE_INDEX", index)
            .env("_CLAP_IFS", "\n")
            .run()
    };
    assert_eq!(complete("2", "readers o").trim(), "orders");
    assert_eq!(complete("2", "explain Slow").trim(), "SlowReader");
    assert!(run.stop().success());
    let gone = ask("events").output();
    let reported = String::from_utf8_lossy(&gone.stderr);
    assert!(
        gone.status.code() == Some(1) && reported.contains("`tidemark run` for the engine"),
        "{reported}"
    );
}

#[test]
fn kubectl_finds_a_plugin_that_speaks_of_itself() {
    let home = TempDir::new("plugin");
    let run = |name: &str, args: &[&str]| {
        let link = home.join(name);
        if !link.exists() {
            symlink(binary(), &link).unwrap();
        }
        Start::new(name, link)
            .env("KUBECONFIG", home.join("none"))
            .args(args.iter().copied())
    };
    let help = run("kubectl-tidemark", &["--help"]).run();
    for command in ["status", "readers", "plan", "explain", "events"] {
        let text = run("kubectl-tidemark", &[command, "--help"]).run();
        let usage = format!("Usage: kubectl tidemark {command}");
        assert!(help.contains(command) && text.contains(&usage), "{text}");
        assert!(
            text.contains("Example:\n  ") && !text.contains("  tidemark "),
            "{text}"
        );
    }
    let page = run("kubectl-tidemark", &["explain", "SlowReader"]).run();
    assert!(page.starts_with("SlowReader\n"), "{page}");
    let nowhere = run("kubectl-tidemark", &["readers"]).output();
    assert_eq!(nowhere.status.code(), Some(1), "{nowhere:?}");

    let completed = run("kubectl_complete-tidemark", &["explain", "Slow"]).run();
    assert_eq!(completed, "SlowReader\n:4\n");
    let commands = run("kubectl_complete-tidemark", &[""]).run();
    assert!(
        commands.contains("readers\n") && commands.ends_with(":4\n"),
        "{commands}"
    );
}
