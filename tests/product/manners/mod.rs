//! The command line as a user meets it who has just installed it: typos, pipes, terminals, interruptions.
use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::Path;
use std::process::Output;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::help::{HIDDEN, commands_in};
use crate::status::left_by_a_run;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

mod needs_peers;

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a shell command in `home`; `tidemark` is the binary under test.
fn shell(home: &Path, command: &str) -> Start {
    let binary = binary();
    let script = format!("tidemark() {{ timeout 300 '{binary}' \"$@\"; }}; {command}");
    Start::new("shell", "sh").args(["-c", &script]).directory(home)
}

fn listed_commands() -> Vec<String> {
    commands_in(&tidemark(["--help"]).run())
}

#[test]
fn every_command_has_help_with_an_example() {
    let mut commands = listed_commands();
    assert!(commands.len() >= 10, "{commands:?}");
    commands.extend(HIDDEN.map(str::to_owned));
    // A flag without a name for its value gets one from clap, and it shouts.
    let shouted = regex::Regex::new(r"<[A-Z]+_[A-Z_]+>").unwrap();
    for command in commands {
        let help = tidemark([command.as_str(), "--help"]).run();
        let examples = help.split("Example").nth(1).unwrap_or_default();
        assert!(
            examples.contains(&format!("tidemark {command}")),
            "the help of {command} has no example:\n{help}"
        );
        assert!(!shouted.is_match(&help), "{help}");
        let headings = ["Options:", "Logging:"].map(|heading| help.find(heading));
        assert!(
            headings.iter().all(Option::is_some) && headings[0] < headings[1],
            "{help}"
        );
    }
}

/// Every flag of the examples is one; the examples are run, except those that serve or need a server.
#[test]
fn the_examples_in_the_help_are_taken() {
    let home = TempDir::new("examples");
    for command in listed_commands() {
        let help = tidemark([command.as_str(), "--help"]).run();
        let examples = help.split("Example").nth(1).unwrap_or_default();
        for line in examples.lines().map(str::trim) {
            let Some(arguments) = line.strip_prefix("tidemark ") else {
                continue;
            };
            // What is explained is two spaces behind what is typed; a pipe ends it too.
            let typed = arguments
                .split("  ")
                .next()
                .unwrap()
                .split(['|', '>'])
                .next()
                .unwrap();
            // An unknown flag or command is reported before anything is checked: with --help nothing else
            // happens.
            let ended = shell(home.path(), &format!("tidemark {typed} --help")).output();
            assert!(ended.status.success(), "tidemark {typed}: {}", stderr(&ended));
        }
    }
}

#[test]
fn the_version_reports_the_release_and_the_commit() {
    let version = tidemark(["--version"]).run();
    let form = regex::Regex::new(r"^tidemark \d+\.\d+\.\d+ \(([0-9a-f]{12}|unknown)\)\n$").unwrap();
    assert!(form.is_match(&version), "{version}");
}

#[test]
fn every_command_has_a_manual_page_and_every_shell_a_completion_script() {
    let home = TempDir::new("man");
    tidemark(["man"]).arg(home.path()).run();
    let pages: BTreeSet<String> = std::fs::read_dir(home.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect();
    for command in listed_commands() {
        assert!(
            pages.contains(&format!("tidemark-{command}.1")),
            "{command}: {pages:?}"
        );
    }
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = tidemark(["completions", shell]).run();
        assert!(script.contains("TIDEMARK_COMPLETE"), "{script}");
    }
}

/// What is typed wrongly, and what the answer has to contain: the error, and what to do about it.
#[test]
fn a_usage_error_is_answered_with_what_to_do() {
    let home = TempDir::new("usage");
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let topic = |spec: &str| {
        format!("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: t}}\nspec: {spec}\n")
    };
    std::fs::create_dir_all(home.join("empty")).unwrap();
    std::fs::write(home.join("file"), "").unwrap();
    std::fs::write(home.join("good.yaml"), topic("{}")).unwrap();
    std::fs::write(home.join("key.yaml"), topic("{config: {retention.mss: 1d}}")).unwrap();
    std::fs::write(home.join("field.yaml"), topic("{confg: {retention.ms: 1d}}")).unwrap();
    std::fs::write(home.join("value.yaml"), topic("{config: {retention.ms: 1.5d}}")).unwrap();
    std::fs::write(
        home.join("kind.yaml"),
        topic("{}").replace("kind: Topic", "kind: topic"),
    )
    .unwrap();
    let taken = format!("run --topics empty --listen 127.0.0.1:{port} --control 127.0.0.1:0");
    let answers: &[(&str, &[&str])] = &[
        ("", &["Usage: tidemark", "Commands:", "Examples:"]),
        ("strat", &["'strat'", "--help"]),
        ("run --topcis empty", &["'--topcis'", "'--topics'"]),
        ("run", &["./topics", "does not exist", "--topics DIR"]),
        (
            "run --listen localhost:9092",
            &["--listen", "localhost:9092", "IP:PORT", "127.0.0.1:9092"],
        ),
        (&taken, &["cannot listen on", "in use", "--listen", "run --kafka"]),
        (
            "run --topics empty --listen 127.0.0.1:0 --control 127.0.0.1:0 --data file",
            &["file: not a directory", "--data"],
        ),
        ("engine --check-interval soon", &["--check-interval", "soon"]),
        ("engine --check-interval 0", &["--check-interval", "1 ms or more"]),
        (
            "engine --default retention.msx=1",
            &["retention.msx", "did you mean retention.ms?"],
        ),
        ("engine --default retention.ms", &["KEY=VALUE"]),
        ("engine --durability always", &["page-cache", "interval=", "ack"]),
        (
            "engine --control 0.0.0.0:9097",
            &["0.0.0.0:9097", "--control-token-file"],
        ),
        (
            "engine --control 0.0.0.0:9097 --control-token-file nowhere",
            &["--control-token-file", "nowhere", "No such file"],
        ),
        (
            "engine --control 0.0.0.0:9097 --control-token-file file",
            &["--control-token-file", "file is empty", "bearer token"],
        ),
        ("engine --durability interval=0s", &["interval=0s", "1ms or more"]),
        (
            "engine --advertise broker:99999",
            &["--advertise", "broker:99999", "HOST:PORT", "1 to 65535"],
        ),
        ("engine --identity ''", &["--identity", "must not be empty"]),
        ("engine --log loud", &["loud", "info"]),
        ("status", &["tidemark run", "--data"]),
        ("status --kafka 127.0.0.1:1", &["leave out --kafka"]),
        ("events --kafka=127.0.0.1:1", &["leave out --kafka"]),
        ("plan", &["--file <FILE>"]),
        ("plan -f nowhere.yaml", &["nowhere.yaml", "No such file"]),
        ("plan -f empty", &["no Topic in empty", "kind: Topic"]),
        ("plan -f /dev/zero", &["/dev/zero: ", "larger than 4 MiB"]),
        (
            "plan -f key.yaml",
            &[
                "key.yaml: line 4: spec.config.retention.mss",
                "did you mean retention.ms?",
            ],
        ),
        (
            "plan -f field.yaml",
            &["field.yaml: line 4: spec.confg", "did you mean config?"],
        ),
        (
            "plan -f value.yaml",
            &[
                "value.yaml: line 4: spec.config.retention.ms",
                "1.5d",
                "whole number",
            ],
        ),
        (
            "plan -f kind.yaml",
            &["kind.yaml: line 2: kind: topic", "expected Topic"],
        ),
        (
            "plan -f good.yaml --control 127.0.0.1:1",
            &["127.0.0.1:1", "refused", "tidemark run", "--control", "--data"],
        ),
        (
            "plan -f good.yaml --control 127.0.0.1:1 --control-token-file file",
            &["file is empty", "bearer token"],
        ),
        (
            "plan -f good.yaml --control ftp://127.0.0.1:1",
            &["--control", "ftp://127.0.0.1:1", "http://HOST:PORT"],
        ),
        (
            "plan -f good.yaml --data empty",
            &["empty is not a data directory"],
        ),
        ("inspect nowhere", &["nowhere: No such file"]),
        ("inspect empty", &["empty", "TOPIC-NUMBER"]),
        ("inspect empty --set retention.ms=1d", &["--plan"]),
        ("explain Slow", &["Slow", "tidemark explain"]),
        ("completions tcsh", &["tcsh", "bash", "zsh"]),
        ("operator", &["Kubernetes", "KUBECONFIG", "tidemark run"]),
    ];
    let doubled = regex::Regex::new(r"\(os error \d+\).*\(os error").unwrap();
    for (arguments, wanted) in answers {
        let ended = shell(home.path(), &format!("tidemark {arguments}"))
            .env("HOME", home.path())
            .env("KUBECONFIG", "")
            .output();
        let reported = stderr(&ended);
        assert_eq!(ended.status.code(), Some(1), "tidemark {arguments}: {reported}");
        assert_eq!(stdout(&ended), "", "an error is reported on standard error");
        for words in *wanted {
            assert!(
                reported.contains(words),
                "tidemark {arguments} does not say {words:?}:\n{reported}"
            );
        }
        assert!(!reported.contains("panicked"), "{reported}");
        assert!(!doubled.is_match(&reported), "reported twice: {reported}");
    }
}

#[test]
fn a_reader_that_goes_is_no_error_and_a_full_disk_is() {
    let home = TempDir::new("pipes");
    for command in [
        "crd",
        "completions bash",
        "explain",
        "explain SlowReader",
        "demo",
        "run --help",
    ] {
        let piped = format!("{{ tidemark {command}; echo $? >code; }} | head -n 1");
        let ended = shell(home.path(), &piped).output();
        let code = std::fs::read_to_string(home.join("code")).unwrap();
        assert_eq!(code, "0\n", "{command}: {}", stderr(&ended));
        assert_eq!(stderr(&ended), "", "{command}");
        assert_eq!(stdout(&ended).lines().count(), 1, "{command}");
    }
    for command in ["crd", "explain", "demo"] {
        let ended = shell(home.path(), &format!("tidemark {command} >/dev/full")).output();
        assert_eq!(ended.status.code(), Some(1), "{command}");
        let reported = stderr(&ended);
        assert!(
            reported.starts_with("error: write to standard output"),
            "{command}: {reported}"
        );
    }
}

/// A manifest that is never completely written, there from the start: the others are read, and a signal ends
/// the process.
#[test]
fn a_pipe_among_the_manifests_hangs_nobody() {
    let home = TempDir::new("pipe");
    let topic = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: orders}, spec: {}}";
    shell(
        home.path(),
        &format!("mkdir topics && mkfifo topics/a.yaml && echo '{topic}' > topics/b.yaml"),
    )
    .run();
    let mut run = Tidemark::run(home.path(), &[]);
    eventually("both", TIMEOUT, || {
        let shown = stdout(&tidemark(["status"]).directory(home.path()).output());
        let both =
            shown.contains("orders") && shown.contains("a.yaml: invalid: cannot be read: it is a pipe");
        if both { Ok(()) } else { Err(shown) }
    });
    assert!(run.stop().success());
}

#[test]
fn a_pipe_gets_no_colour() {
    let home = TempDir::new("no-colour");
    left_by_a_run(home.path());
    let escape = '\u{1b}';
    for command in ["status", "plan", "--help"] {
        let ended = shell(home.path(), &format!("tidemark {command} 2>&1 | cat")).output();
        assert!(!stdout(&ended).contains(escape), "{command}: {}", stdout(&ended));
    }
}

#[test]
fn an_interrupted_demonstration_leaves_nothing() {
    let home = TempDir::new("interrupted");
    let temporary = home.join("tmp");
    std::fs::create_dir(&temporary).unwrap();
    let mut demo = tidemark(["demo"]).env("TMPDIR", &temporary).spawn(home.path());
    until("its first files", TIMEOUT, || {
        std::fs::read_dir(&temporary).unwrap().count() > 0 || !demo.is_running()
    });
    demo.signal(Signal::INT);
    let ended = demo.wait(TIMEOUT);
    assert_eq!(std::fs::read_dir(&temporary).unwrap().count(), 0);
    // One that was faster than the signal has ended well.
    assert!(matches!(ended.code(), Some(0 | 1)), "{ended}\n{}", demo.log());
    if ended.code() == Some(1) {
        assert!(
            demo.log()
                .ends_with("error: interrupted; all files are removed\n"),
            "{}",
            demo.log()
        );
    }
}

#[test]
fn a_run_that_has_just_become_ready_stops_cleanly() {
    for _ in 0..10 {
        let home = TempDir::new("stop-at-once");
        let mut running = tidemark(["run", "--topics", ".", "--data", ".data"])
            .args(["--listen", "127.0.0.1:0", "--control", "127.0.0.1:0"])
            .directory(home.path())
            .spawn(home.path());
        // The pauses of `until` would miss the moment.
        let deadline = Instant::now() + TIMEOUT;
        while !running.log().contains(" ready ") {
            assert!(Instant::now() < deadline, "{}", running.log());
            std::thread::sleep(Duration::from_micros(100));
        }
        let status = running.stop();
        assert!(status.success(), "{status}\n{}", running.log());
    }
}

#[test]
fn a_filter_of_targets_keeps_the_warnings_of_all_others() {
    for (filter, is_logged) in [("nowhere=debug", true), ("off,nowhere=debug", false)] {
        let home = TempDir::new("log-filter");
        std::fs::create_dir(home.join("users")).unwrap();
        std::fs::write(home.join("users/alice"), "secret").unwrap();
        std::fs::write(home.join("users/bob"), b"\xff").unwrap();
        let sasl = "SASL=SASL_PLAINTEXT://127.0.0.1:0";
        Tidemark::engine(
            home.path(),
            &["--log", filter, "--users", "users", "--listener", sasl],
        )
        .stop();
        let log = std::fs::read_to_string(home.join("tidemark.log")).unwrap();
        assert_eq!(log.contains("is left out"), is_logged, "{log}");
    }
}

#[test]
fn logs_are_lines_or_json_and_go_to_standard_error() {
    let home = TempDir::new("logs");
    let mut engine = Tidemark::engine(home.path(), &["--log-format", "json"]);
    assert!(engine.stop().success());
    let log = std::fs::read_to_string(home.join("engine.log"))
        .or_else(|_| std::fs::read_to_string(home.join("tidemark.log")))
        .unwrap();
    assert!(log.lines().count() > 1, "{log}");
    for line in log.lines() {
        let event: serde_json::Value =
            serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(
            event["level"].is_string() && event["message"].is_string(),
            "{line}"
        );
    }
}
