//! A shell to paste the documentation into: a directory of its own, the binary under test, and free ports.
use std::path::{Path, PathBuf};

use super::ports::free_port;
use super::process::{ProcessGuard, Start};
use super::temp::TempDir;
use super::tidemark::{binary, request};
use super::wait::{TIMEOUT, eventually};

/// Gives kcat time on a loaded machine, and an end.
pub const KCAT_WITH_TIMEOUTS: &str = "kcat() { timeout -k 5 300 kcat -m 240 \"$@\"; }";

#[derive(Debug)]
pub struct Shell {
    home: TempDir,
    path: String,
    /// What the pages write, and what stands for it here.
    replaced: Vec<(String, String)>,
    pub kafka: String,
    pub control: String,
}

impl Shell {
    pub fn new(name: &str) -> Self {
        let [kafka, control] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
        let shell = Self {
            home: TempDir::new(name),
            path: std::env::var("PATH").expect("a path"),
            replaced: Vec::new(),
            kafka: kafka.clone(),
            control: control.clone(),
        };
        std::fs::create_dir(shell.join("")).expect("a folder in our own");
        shell
            .with_programs(Path::new(binary()).parent().expect("a folder"))
            .replacing("127.0.0.1:9092", &kafka)
            .replacing("127.0.0.1:9097", &control)
    }

    #[must_use]
    pub fn with_programs(mut self, folder: &Path) -> Self {
        self.path = format!("{}:{}", folder.display(), self.path);
        self
    }

    #[must_use]
    pub fn replacing(mut self, written: &str, here: &str) -> Self {
        self.replaced.push((written.to_owned(), here.to_owned()));
        self
    }

    /// A path in the working directory, whose parent is temporary too.
    pub fn join(&self, path: &str) -> PathBuf {
        self.home.join("work").join(path)
    }

    #[track_caller]
    pub fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// The script, which ends at the first command that fails.
    pub fn start(&self, script: &str) -> Start {
        let replace = |script: String, (written, here): &(String, String)| script.replace(written, here);
        let script = self.replaced.iter().fold(script.to_owned(), replace);
        Start::new("shell", "bash")
            .args([
                "-eo",
                "pipefail",
                "-c",
                &format!("{KCAT_WITH_TIMEOUTS}\n{script}"),
            ])
            .directory(self.join(""))
            .env("PATH", &self.path)
            .env("TIDEMARK_LISTEN", &self.kafka)
            .env("TIDEMARK_CONTROL", &self.control)
            .env("TIDEMARK_CONSOLE", "off")
    }

    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.start(script).run()
    }

    /// Runs a script whose last command goes on until it is stopped.
    pub fn serve(&self, script: &str) -> ProcessGuard {
        let (before, last) = script.trim_end().rsplit_once('\n').unwrap_or(("", script));
        self.start(&format!("{before}\nexec {last}"))
            .spawn(self.home.path())
    }

    /// Runs a script whose last command starts an engine, which is ready when this returns.
    #[track_caller]
    pub fn serve_engine(&self, script: &str) -> ProcessGuard {
        let mut engine = self.serve(script);
        eventually("the engine to be ready", TIMEOUT, || {
            engine.must_run()?;
            let reply = request(&self.control, "GET", "/readyz", None, None);
            let reply = reply.map_err(|error| error.to_string())?;
            (reply.status == 200).then_some(()).ok_or(reply.body)
        });
        engine
    }

    /// Repeats a script until it succeeds and prints `text`.
    #[track_caller]
    pub fn until(&self, script: &str, text: &str) -> String {
        eventually(script, TIMEOUT, || ends_with(&self.start(script), 0, text))
    }
}

/// Both outputs of a command; an error unless it ends with `code` and prints `text`.
pub fn ends_with(command: &Start, code: i32, text: &str) -> Result<String, String> {
    let output = command.output();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    match output.status.code() == Some(code) && printed.contains(text) {
        true => Ok(printed),
        false => Err(format!(
            "expected exit code {code} and {text:?}, got {}: {printed}",
            output.status
        )),
    }
}
