//! The binary on a terminal. Needs `script`.
use std::path::Path;

use super::process::Start;
use super::tidemark::binary;

/// Runs `tidemark ARGS` on a terminal of so many columns and answers what appears on it.
pub fn on_a_terminal(home: &Path, columns: u32, environment: &[(&str, &str)], args: &str) -> String {
    written(home, columns, environment, args).replace('\r', "")
}

/// The same without the lines of progress that were written over, which only a slow machine has.
pub fn left_on_a_terminal(home: &Path, columns: u32, args: &str) -> String {
    let written = written(home, columns, &[("NO_COLOR", "1")], args);
    let lines = written.lines().filter_map(|line| line.rsplit('\r').next());
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn written(home: &Path, columns: u32, environment: &[(&str, &str)], args: &str) -> String {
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
    String::from_utf8_lossy(&start.output().stdout).into_owned()
}
