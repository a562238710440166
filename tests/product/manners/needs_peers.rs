//! The command line on a terminal and in bash.
use std::io::Write as _;
use std::path::Path;

use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};

use super::listed_commands;
use crate::status::left_by_a_run;
use crate::support::ports::free_port;
use crate::support::power_loss::lose_end_of_log;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::terminal::on_a_terminal;
use crate::support::tidemark::{Tidemark, binary, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

#[test]
#[ignore = "needs bash"]
fn bash_completes_every_command() {
    let home = TempDir::new("completion");
    // As bash does it when a user types `tidemark ` and the key.
    std::fs::write(home.join("script"), tidemark(["completions", "bash"]).run()).unwrap();
    let bin = Path::new(binary()).parent().unwrap().display();
    let typed =
        "COMP_WORDS=(tidemark ''); COMP_CWORD=1; COMP_TYPE=9; _clap_complete_tidemark tidemark '' tidemark";
    let completed =
        format!("PATH=\"{bin}:$PATH\"; source ./script; {typed}; printf '%s\\n' \"${{COMPREPLY[@]}}\"");
    let completed = Start::new("bash", "bash")
        .args(["-c", &completed])
        .directory(home.path())
        .run();
    for command in listed_commands() {
        assert!(
            completed.lines().any(|word| word == command),
            "{command}: {completed}"
        );
    }
}

#[test]
#[ignore = "needs script, for a terminal"]
fn colour_is_for_terminals_that_want_it() {
    let home = TempDir::new("colour");
    left_by_a_run(home.path());
    let escape = '\u{1b}';
    assert!(on_a_terminal(home.path(), 100, &[], "status").contains(escape));
    assert!(
        on_a_terminal(home.path(), 100, &[], "plan").contains(escape),
        "errors too"
    );
    for plain in [("NO_COLOR", "1"), ("TERM", "dumb")] {
        for command in ["status", "plan", "--help"] {
            let shown = on_a_terminal(home.path(), 100, &[plain], command);
            assert!(!shown.contains(escape), "{plain:?} {command}: {shown:?}");
        }
    }
}

#[test]
#[ignore = "needs script, for a terminal"]
fn a_narrow_terminal_is_filled_and_not_overrun() {
    let home = TempDir::new("narrow");
    left_by_a_run(home.path());
    let plain = [("NO_COLOR", "1")];
    let status = on_a_terminal(home.path(), 60, &plain, "status");
    let why = status.split("\n\n").nth(1).unwrap();
    assert!(
        why.lines().count() > 2
            && status.contains("REASON")
            && status.lines().all(|line| line.chars().count() <= 60),
        "{status}"
    );
    let demo = on_a_terminal(home.path(), 60, &plain, "demo");
    assert!(demo.contains("No reader lost a record."), "{demo}");
    for line in demo.lines() {
        assert!(line.chars().count() <= 60, "{line}\n{demo}");
    }
}

/// `tidemark run` on a terminal of 60 columns: where to connect, what happens, and how it ends with Ctrl-C.
#[test]
#[ignore = "needs script, for a terminal"]
fn run_shows_a_terminal_what_it_does() {
    let home = TempDir::new("terminal");
    std::fs::create_dir(home.join("topics")).unwrap();
    let manifest = |name: &str, spec: &str| {
        let text = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n"
        );
        std::fs::write(home.join(format!("topics/{name}.yaml")), text).unwrap();
    };
    manifest("orders", "{topicName: Orders.v1, config: {retention.ms: 7d}}");
    let address = || format!("127.0.0.1:{}", free_port());
    let (kafka, control) = (address(), address());
    let binary = binary();
    let command = format!("stty cols 60; exec '{binary}' run --listen {kafka} --control {control}");
    let mut script = Start::new("script", "script")
        .args(["-fqec", &command, "shown"])
        .directory(home.path())
        .env("TERM", "xterm")
        .env("SHELL", "/bin/sh")
        .env("NO_COLOR", "1")
        .piped();
    let shown = || {
        std::fs::read_to_string(home.join("shown"))
            .unwrap_or_default()
            .replace('\r', "")
    };
    let shows = |words: &str| {
        eventually(&format!("{words:?} on the terminal"), TIMEOUT, || {
            let shown = shown();
            if shown.contains(words) { Ok(()) } else { Err(shown) }
        });
    };
    shows(&format!("Kafka clients   {kafka}\n"));
    shows(&format!("  echo hello | kcat -b {kafka} -t Orders.v1 -P\n"));
    shows("Orders.v1 (Topic orders): topic created");
    shows("Orders.v1 (Topic orders): Ready (Applied)");
    manifest("bad", "{config: {retention.ms: 1.5d}}");
    shows("! bad.yaml: line 4: spec.config.retention.ms:");
    std::fs::remove_file(home.join("topics/bad.yaml")).unwrap();
    shows("  bad.yaml: removed\n");
    script.stdin.take().unwrap().write_all(b"\x03").unwrap();
    assert!(script.wait().unwrap().success(), "{}", shown());
    shows("stopping: finishing requests and closing logs\n");
    assert!(
        home.join("data/logs/.kafka_cleanshutdown").exists(),
        "it did not close cleanly"
    );
    for line in shown().lines().filter(|line| !line.starts_with("Script ")) {
        assert!(line.chars().count() <= 60, "{line}\n{}", shown());
    }
}

#[tokio::test]
#[ignore = "needs script, for a terminal"]
async fn run_shows_a_terminal_what_a_machine_failure_has_cost() {
    // A broken manifest must not hide the loss.
    for edit in ["spec: {}", "spec: {partitions: many}"] {
        let home = TempDir::new("terminal-loss");
        let mut run = Tidemark::run(home.path(), &[]);
        let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}";
        let declare =
            |spec: &str| std::fs::write(home.join("topics/orders.yaml"), format!("{head}\n{spec}\n"));
        declare("spec: {}").unwrap();
        until("the topic", TIMEOUT, || {
            run.http("GET", "/v1/topics/orders", None).status == 200
        });
        let mut client = Client::connect(run.bootstrap(), "app").await.unwrap();
        let records = vec![ClientRecord::new(SystemClock::new().wall_ms(), "lost"); 10];
        client.produce("orders", 0, &records).await.unwrap();
        client.commit("billing", "orders", 0, 10).await.unwrap();
        run.kill();
        lose_end_of_log(&run.partition("orders", 0), 0);
        declare(edit).unwrap();

        let (binary, kafka, control) = (binary(), run.bootstrap(), run.control());
        let command =
            format!("stty cols 300; exec '{binary}' run --listen {kafka} --control {control} --console off");
        let script = Start::new("script", "script").args(["-fqec", &command, "shown"]);
        let mut script = script
            .directory(home.path())
            .env("SHELL", "/bin/sh")
            .env("NO_COLOR", "1")
            .piped();
        let shown = || std::fs::read_to_string(home.join("shown")).unwrap_or_default();
        let loss = "has lost at least the records at offsets 0-9";
        eventually("the loss on the terminal", TIMEOUT, || {
            shown().contains(loss).then_some(()).ok_or_else(shown)
        });
        script.stdin.take().unwrap().write_all(b"\x03").unwrap();
        script.wait().unwrap();
        assert!(shown().contains("! orders: ReaderLostRecords: "), "{}", shown());
        assert!(
            shown().contains("these partitions may have lost records"),
            "{}",
            shown()
        );
        assert_eq!(shown().matches(loss).count(), 1, "{}", shown());
    }
}
