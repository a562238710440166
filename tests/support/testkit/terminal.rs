//! The binary on a terminal. Needs `script`.
use std::io::{Read as _, Write as _};
use std::path::Path;

use super::process::Start;
use super::shell::Shell;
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

/// Runs a script on a terminal, and types what `answer` returns once it asks `[y/N]`. Returns its exit code and what
/// appeared.
pub fn answered(shell: &Shell, script: &str, answer: impl FnOnce() -> &'static str) -> (i32, String) {
    let run = format!("cat >asking.sh <<'END'\n{script}\nEND\nexec script -qec 'bash asking.sh' /dev/null");
    let mut child = shell
        .start(&run)
        .env("NO_COLOR", "1")
        .env("SHELL", "/bin/sh")
        .piped();
    let (mut keys, screen) = child.stdin.take().zip(child.stdout.take()).expect("pipes");
    let (mut written, mut answer) = (Vec::new(), Some(answer));
    for byte in std::io::BufReader::new(screen).bytes() {
        written.push(byte.expect("the terminal can be read"));
        if let Some(answer) = answer.take_if(|_| written.ends_with(b"[y/N] ")) {
            writeln!(keys, "{}", answer()).expect("the terminal takes keys");
        }
    }
    let status = child.wait().expect("script ends");
    let written = String::from_utf8_lossy(&written);
    let lines = written.lines().filter_map(|line| line.rsplit('\r').next());
    (
        status.code().unwrap_or(-1),
        lines.flat_map(|line| [line, "\n"]).collect(),
    )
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
