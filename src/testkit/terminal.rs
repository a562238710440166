//! The binary on a terminal. Needs `script`.
use std::path::Path;

use super::process::Start;
use super::tidemark::binary;

/// Runs `tidemark ARGS` on a terminal of so many columns and answers what appears on it.
pub fn on_a_terminal(home: &Path, columns: u32, environment: &[(&str, &str)], args: &str) -> String {
    let binary = binary();
    let command = format!("unset CI; stty cols {columns}; exec '{binary}' {args}");
    let mut start = Start::new("script", "script")
        .args(["-qec", &command, "/dev/null"])
        .directory(home)
        .env("TERM", "xterm")
        .env("SHELL", "/bin/sh");
    for (key, value) in environment {
        start = start.env(*key, *value);
    }
    String::from_utf8_lossy(&start.output().stdout).replace('\r', "")
}
