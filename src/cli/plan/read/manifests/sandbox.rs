//! Runs a program on the files of a pull request, in a job that has credentials, so that it can reach nothing.
//!
//! What kustomize would fetch cannot be known from its input: another parser reads that differently. A proxy does
//! not do either, because Go bypasses it for the local host.
//!
//! A confined program cannot gain privileges, so a kustomize that needs them to start, such as a snap, fails.
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// The program of this name on the `PATH`.
pub fn find(name: &str) -> Option<PathBuf> {
    let is_program = |path: &PathBuf| {
        let metadata = path.metadata();
        metadata.is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
    };
    let folders = std::env::var_os("PATH")?;
    std::env::split_paths(&folders)
        .map(|folder| folder.join(name))
        .find(is_program)
}

/// Runs it without a network and without the job's variables. With `readable`, it can open only those files.
///
/// # Errors
/// It cannot be confined or started.
pub(crate) fn output(
    program: &Path,
    arguments: &[OsString],
    readable: Option<&BTreeSet<PathBuf>>,
) -> io::Result<Output> {
    // The shim of a version manager finds its program by these.
    let variables = std::env::vars_os().filter(|(name, _)| {
        let name = name.to_string_lossy();
        name == "PATH" || name == "HOME" || name.ends_with("_DIR")
    });
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null());
    command.env_clear().envs(variables).env("KUBERC", "off");
    // Git can clone without a network, and kustomize takes a folder such as `github.com/a/b` for a repository.
    command.env("GIT_ALLOW_PROTOCOL", "none");
    // The limits bind a thread and what it starts, for good.
    std::thread::scope(|scope| {
        let confined = scope.spawn(|| {
            tidemark_platform::confine_thread(program, readable)?;
            command.output()
        });
        let panicked = |_| Err(io::Error::other("the thread that starts it has failed"));
        confined.join().unwrap_or_else(panicked)
    })
}
