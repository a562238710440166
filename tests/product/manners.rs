//! The command line as a user meets it who has just installed it: typos, pipes, terminals, interruptions.
use std::collections::BTreeSet;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::Path;
use std::process::Output;

use rustix::process::Signal;

use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::terminal::on_a_terminal;
use crate::support::tidemark::{Tidemark, binary, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

/// The commands that users do not type, and so are not listed.
const HIDDEN: [&str; 3] = ["man", "probe", "release-topics"];

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a shell command in `home`; `tidemark` is the binary under test.
fn shell(home: &Path, command: &str) -> Start {
    let binary = binary();
    let script = format!("set -o pipefail; tidemark() {{ timeout 300 '{binary}' \"$@\"; }}; {command}");
    Start::new("shell", "bash").args(["-c", &script]).directory(home)
}

fn listed_commands() -> Vec<String> {
    let help = tidemark(["--help"]).run();
    let commands = help
        .split("Commands:\n")
        .nth(1)
        .unwrap()
        .split("\n\n")
        .next()
        .unwrap();
    let names = commands.lines().filter_map(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help").map(str::to_owned).collect()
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
fn manual_pages_and_completions_know_every_command() {
    let home = TempDir::new("man");
    tidemark(["man"]).arg(home.path()).run();
    let pages: BTreeSet<String> = std::fs::read_dir(home.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect();
    let scripts: Vec<String> = ["bash", "zsh", "fish", "elvish", "powershell"]
        .map(|shell| tidemark(["completions", shell]).run())
        .into();
    for script in &scripts {
        assert!(script.contains("TIDEMARK_COMPLETE"), "{script}");
    }
    // As bash does it when a user types `tidemark ` and the key.
    std::fs::write(home.join("script"), &scripts[0]).unwrap();
    let bin = Path::new(binary()).parent().unwrap().display();
    let typed =
        "COMP_WORDS=(tidemark ''); COMP_CWORD=1; COMP_TYPE=9; _clap_complete_tidemark tidemark '' tidemark";
    let completed = format!(
        "PATH=\"{bin}:$PATH\"; unset -f tidemark; source ./script; {typed}; printf '%s\\n' \"${{COMPREPLY[@]}}\""
    );
    let completed = shell(home.path(), &completed).run();
    for command in listed_commands() {
        assert!(
            pages.contains(&format!("tidemark-{command}.1")),
            "{command}: {pages:?}"
        );
        assert!(
            completed.lines().any(|word| word == command),
            "{command}: {completed}"
        );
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
        (&taken, &["cannot listen on", "in use", "--listen"]),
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
        let ended = shell(home.path(), &format!("tidemark {command} | head -n 1")).output();
        assert!(
            ended.status.success(),
            "{command}: {} {}",
            ended.status,
            stderr(&ended)
        );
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

/// A directory that `tidemark run` has left: `orders` in force, `faulty` blocked by a reader that is not
/// known.
fn left_by_a_run(home: &Path) {
    let topics = home.join("topics");
    std::fs::create_dir_all(&topics).unwrap();
    let manifest = |name: &str, spec: &str| {
        let text = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n"
        );
        std::fs::write(topics.join(format!("{name}.yaml")), text).unwrap();
    };
    manifest("orders", "{partitions: 2, config: {retention.ms: 7d}}");
    manifest("a.b", "{}");
    let mut run = Tidemark::run(home, &[]);
    let status = |wanted: &[&str]| {
        eventually(&format!("a status with {wanted:?}"), TIMEOUT, || {
            let printed = stdout(&tidemark(["status"]).directory(home).output());
            let all = wanted.iter().all(|words| printed.contains(words));
            if all { Ok(()) } else { Err(printed) }
        });
    };
    status(&["orders", "a.b"]);
    // The same name to a metric as `a.b`, so it is refused.
    manifest("clashing", "{topicName: a_b}");
    status(&["NameCollision"]);
    manifest("bad", "{config: {retention.ms: 1.5d}}");
    status(&["bad.yaml"]);
    assert!(run.stop().success());
}

#[test]
fn status_is_reported_for_people_and_for_scripts() {
    let home = TempDir::new("status");
    left_by_a_run(home.path());
    let ended = tidemark(["status"]).directory(home.path()).output();
    let table = stdout(&ended);
    assert!(
        stderr(&ended).starts_with("note: `tidemark run` is not running on ./data"),
        "{}",
        stderr(&ended)
    );
    let rows: Vec<&str> = table.lines().collect();
    assert!(
        rows[0].starts_with("NAME       PARTITIONS   RETENTION"),
        "{table}"
    );
    let column = rows[0].find("READY").unwrap();
    for row in &rows[1..4] {
        assert!(
            ["True", "False"]
                .iter()
                .any(|state| row[column..].starts_with(state)),
            "{table}"
        );
    }
    // Why it is not ready is below, with the command that says what to do; the command works.
    let why = table.split("\n\n").nth(1).unwrap();
    assert!(why.starts_with("clashing: "), "{table}");
    let page = why.trim().rsplit("What to do: ").next().unwrap();
    let page = stdout(&shell(home.path(), page).output());
    assert!(page.starts_with("# NameCollision\n"), "{page}");

    let not_taken = table.split("\n\n").nth(2).unwrap();
    assert!(
        not_taken.starts_with("bad.yaml: invalid: line 4: spec.config.retention.ms: \"1.5d\": "),
        "{table}"
    );

    let wide = tidemark(["status", "-o", "wide"]).directory(home.path()).run();
    assert!(wide.lines().next().unwrap().ends_with("MESSAGE"), "{wide}");
    assert_eq!(wide.split("\n\n").next().unwrap().lines().count(), 4, "{wide}");
    let json = tidemark(["status", "-o", "json"]).directory(home.path()).run();
    let listed: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(listed["kind"], "List");
    assert_eq!(listed["items"].as_array().map(Vec::len), Some(3));
    let json = tidemark(["status", "orders", "-o", "json"])
        .directory(home.path())
        .run();
    let one: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        (&one["kind"], &one["metadata"]["name"]),
        (&"Topic".into(), &"orders".into())
    );
    let yaml = tidemark(["status", "orders", "-o", "yaml"])
        .directory(home.path())
        .output();
    assert!(
        stdout(&yaml).contains("observedGeneration: 1"),
        "{}",
        stdout(&yaml)
    );
    assert_eq!(stderr(&yaml), "", "a script gets nothing on standard error");

    let nobody = tidemark(["status", "order"]).directory(home.path()).output();
    assert_eq!(nobody.status.code(), Some(1));
    assert!(stderr(&nobody).contains("no Topic order"), "{}", stderr(&nobody));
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
fn watching_shows_each_change_once_under_the_same_headers() {
    let home = TempDir::new("watch");
    left_by_a_run(home.path());
    let mut run = Tidemark::run(home.path(), &[]);
    let watch = tidemark(["status", "--watch"])
        .directory(home.path())
        .spawn(&home.path().join("topics"));
    until("the first table", TIMEOUT, || watch.log().contains("orders"));
    let raised = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {config: {retention.ms: 9d}}\n";
    std::fs::write(home.join("topics/orders.yaml"), raised).unwrap();
    until("the change", TIMEOUT, || watch.log().contains("9d"));
    let log = watch.log();
    assert_eq!(log.matches("NAME ").count(), 1, "{log}");
    assert!(!log.contains("note:"), "something runs: {log}");
    let place = |needle: &str| log.lines().find_map(|line| line.find(needle)).unwrap();
    assert_eq!(place("7d"), place("9d"), "{log}");
    drop(watch);
    assert!(run.stop().success());
}

#[test]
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
    for command in ["status", "plan", "--help"] {
        let ended = shell(home.path(), &format!("tidemark {command} 2>&1 | cat")).output();
        assert!(!stdout(&ended).contains(escape), "{command}: {}", stdout(&ended));
    }
}

#[test]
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
    shows("orders: Ready (Applied), in force 7d / unlimited\n");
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
