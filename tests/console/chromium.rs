//! Drives Chromium through `browser/browser.js`.
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout};

use serde_json::{Value, json};

use crate::support::peers;
use crate::support::process::Start;
use crate::support::tidemark::binary;

/// The width of a phone's window, px.
pub const PHONE: u32 = 375;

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

    /// As [`Self::open`], in the window that is open.
    #[track_caller]
    pub fn go(&mut self, path: &str) {
        self.ask(json!({"command": "go", "url": format!("http://{}{path}", self.address)}));
    }

    /// The text of the first element that a selector finds.
    #[track_caller]
    pub fn text(&mut self, selector: &str) -> String {
        self.on("text", selector).as_str().unwrap().to_owned()
    }

    #[track_caller]
    pub fn sign_in(&mut self, token: &str) {
        self.fill("#token", token);
        self.on("click", "button:text('Sign in')");
    }

    /// Runs the `tidemark plan` that the page offers as a shell in `directory` would. Returns its exit code and output.
    #[track_caller]
    pub fn run_offered_plan(&mut self, directory: &Path) -> (i32, String) {
        let command = self.text("#copies pre:has-text('tidemark plan')");
        let script = format!("tidemark() {{ \"$0\" \"$@\"; }}; {command}");
        let ended = Start::new("plan", "sh")
            .args(["-c", &script, binary()])
            .directory(directory)
            .output();
        let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        (ended.status.code().unwrap(), format!("{command}\n{said}"))
    }

    /// Each of these pages fits the window of a phone, which must be open. `TIDEMARK_PICTURES=DIR` keeps their pictures.
    #[track_caller]
    pub fn fits_a_phone(&mut self, scene: &str, paths: &[&str]) {
        for (number, path) in paths.iter().enumerate() {
            self.go(path);
            assert_eq!(self.ask(json!({"command": "overflow"})), 0, "{path}");
            if let Ok(folder) = std::env::var("TIDEMARK_PICTURES") {
                let file = format!("{folder}/phone-{scene}-{number}.png");
                self.ask(json!({"command": "picture", "file": file, "on": "#page"}));
            }
        }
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
