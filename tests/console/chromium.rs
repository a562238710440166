//! Drives Chromium through `browser/browser.js`.
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout};

use serde_json::{Value, json};

use crate::support::peers;
use crate::support::process::Start;

pub struct Browser {
    child: Child,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
    pub address: String,
}

impl Browser {
    pub fn start(address: &str) -> Self {
        let mut child = Start::new("browser", "node")
            .arg(peers::source("tests/console/browser/browser.js"))
            .arg(peers::folder("browser").join("node_modules"))
            .piped();
        Self {
            commands: child.stdin.take().unwrap(),
            answers: BufReader::new(child.stdout.take().unwrap()),
            child,
            address: address.to_owned(),
        }
    }

    #[track_caller]
    pub fn ask(&mut self, command: Value) -> Value {
        writeln!(self.commands, "{command}").expect("the browser runs");
        let mut answer = String::new();
        self.answers.read_line(&mut answer).expect("the browser runs");
        let answer: Value =
            serde_json::from_str(&answer).unwrap_or_else(|error| panic!("{command}: {error}: {answer}"));
        assert!(answer.get("error").is_none(), "{command}: {answer}");
        answer["value"].clone()
    }

    #[track_caller]
    pub fn open(&mut self, path: &str, mut how: Value) {
        how["command"] = json!("open");
        how["url"] = json!(format!("http://{}{path}", self.address));
        self.ask(how);
    }

    #[track_caller]
    pub fn sees(&mut self, text: &str) {
        self.ask(json!({"command": "see", "text": text}));
    }

    /// Runs a command on the element that a selector finds.
    #[track_caller]
    pub fn on(&mut self, command: &str, selector: &str) -> Value {
        self.ask(json!({"command": command, "on": selector}))
    }

    #[track_caller]
    pub fn fill(&mut self, selector: &str, text: &str) {
        self.ask(json!({"command": "fill", "on": selector, "text": text}));
    }

    /// Presses these keys, which are separated by spaces.
    #[track_caller]
    pub fn press(&mut self, keys: &str) {
        for key in keys.split(' ') {
            self.ask(json!({"command": "press", "key": key}));
        }
    }

    /// axe finds nothing, and the page fits its window.
    #[track_caller]
    pub fn is_accessible(&mut self) {
        assert_eq!(self.ask(json!({"command": "check"})), json!([]));
    }

    /// Nothing went wrong in a page, and no page asked another host.
    #[track_caller]
    pub fn had_no_problems(&mut self) {
        assert_eq!(self.ask(json!({"command": "problems"})), json!([]));
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ended = self.child.kill();
        let _waited = self.child.wait();
    }
}
