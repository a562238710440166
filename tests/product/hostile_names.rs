//! A name that a client chose is printed escaped and cut, wherever it appears.
use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, until};

/// Clears a terminal in two ways, reverses the text, and begins a line of its own.
const HOSTILE: &str = "evil\u{1b}[2J\u{9b}2J\u{202e}\r\nforged";

#[track_caller]
fn assert_escaped(place: &str, text: &str) {
    assert!(text.contains("evil\\"), "{place} lacks the name: {text:?}");
    for raw in ["\u{1b}", "\u{9b}", "\u{202e}", "\r", "\nforged"] {
        assert!(!text.contains(raw), "{place} has {raw:?}: {text:?}");
    }
}

#[track_caller]
fn assert_escaped_and_cut(place: &str, text: &str) {
    assert_escaped(place, text);
    assert!(
        !text.contains(&"語".repeat(256)),
        "{place} has all of it: {text:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_id_is_escaped_and_cut_everywhere() {
    let name = format!("{HOSTILE}{}", "語".repeat(2_000));
    for format in ["text", "json"] {
        let home = TempDir::new("hostile-names");
        let mut run = Tidemark::run(home.path(), &["--log-format", format, "--check-interval", "1h"]);
        let ask = |command: &str| {
            let start = tidemark(command.split(' ')).env("TIDEMARK_CONTROL", run.control());
            String::from_utf8(start.directory(home.path()).output().stdout).unwrap()
        };
        let declare = |spec: &str, status: &str| {
            let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}";
            std::fs::write(home.join("topics/t.yaml"), format!("{head}\nspec: {spec}\n")).unwrap();
            until(status, TIMEOUT, || ask("status").contains(status));
        };
        declare("{config: {retention.ms: 7d}}", "True");
        let mut client = Client::connect(run.bootstrap(), &name).await.unwrap();
        let record = ClientRecord::new(SystemClock::new().wall_ms() - 60_000, "unread");
        client.produce("t", 0, &[record]).await.unwrap();
        client.commit(&name, "t", 0, 0).await.unwrap();

        declare("{config: {retention.ms: 1s}}", "SlowReader");
        for command in [
            "status",
            "status -o wide",
            "status -o yaml",
            "status -o json",
            "readers",
            "plan -f topics",
        ] {
            assert_escaped_and_cut(command, &ask(command));
        }
        // Programs get the exact name.
        assert_escaped("plan as JSON", &ask("plan -f topics -o json"));
        let readers = ask("readers -o json");
        assert_escaped("readers as JSON", &readers);
        assert_eq!(
            serde_json::from_str::<Value>(&readers).unwrap()[0]["reader"],
            name
        );

        declare("{config: {retention.ms: 1s}, readers: {onLoss: Allow}}", "True");
        run.pass();
        client.fetch("t", 0, 0, 0).await.unwrap_err();
        until("the loss", TIMEOUT, || ask("events").contains("RecordsLost"));
        for command in ["events", "events -o json"] {
            assert_escaped_and_cut(command, &ask(command));
        }
        assert_escaped_and_cut("metrics", &run.http("GET", "/metrics", None).body);
        run.stop();
        assert_escaped_and_cut(
            "log",
            &std::fs::read_to_string(home.join("tidemark.log")).unwrap(),
        );
    }
}

#[test]
fn every_field_of_a_log_line_is_escaped() {
    for format in ["text", "json"] {
        let home = TempDir::new(HOSTILE);
        let _run = Tidemark::run(home.path(), &["--log-format", format]);
        let log = || std::fs::read_to_string(home.join("tidemark.log")).unwrap();
        until("the directory to be logged", TIMEOUT, || log().contains("forged"));
        assert_escaped("log", &log());
    }
}
