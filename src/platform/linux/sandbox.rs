//! Limits on the programs that a thread starts, by seccomp and Landlock.
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use landlock::{
    AccessFs, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError, path_beneath_rules,
};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

/// Whether [`confine_thread`] can succeed.
pub const CAN_CONFINE: bool = true;

/// What any program needs to start.
const SYSTEM_FILES: [&str; 7] = [
    "/dev/null",
    "/etc/ld.so.cache",
    "/lib",
    "/lib64",
    "/nix/store",
    "/usr/lib",
    "/usr/lib64",
];

/// Takes the network from this thread and from what it starts, for good. With `readable`, they can open only
/// those files, `program` and the system's libraries.
pub fn confine_thread(program: &Path, readable: Option<&BTreeSet<PathBuf>>) -> io::Result<()> {
    if let Some(readable) = readable {
        limit_files(program, readable)
            .map_err(|error| io::Error::other(format!("its files cannot be limited (Landlock): {error}")))?;
    }
    deny_sockets()
        .map_err(|error| io::Error::other(format!("the network cannot be taken from it (seccomp): {error}")))
}

fn deny_sockets() -> Result<(), seccompiler::Error> {
    // A ring can open sockets too.
    let calls = [libc::SYS_socket, libc::SYS_io_uring_setup].map(|call| (call, Vec::new()));
    let denied = SeccompAction::Errno(libc::EPERM.unsigned_abs());
    let architecture = std::env::consts::ARCH.try_into()?;
    let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, denied, architecture)?;
    seccompiler::apply_filter(&BpfProgram::try_from(filter)?)
}

/// A kernel without Landlock limits nothing.
fn limit_files(program: &Path, readable: &BTreeSet<PathBuf>) -> Result<(), RulesetError> {
    let files = readable
        .iter()
        .map(PathBuf::as_path)
        .filter(|path| path.is_file());
    let paths = files.chain([program]).chain(SYSTEM_FILES.map(Path::new));
    Ruleset::default()
        .handle_access(AccessFs::ReadFile)?
        .create()?
        .add_rules(path_beneath_rules(paths, AccessFs::ReadFile))?
        .restrict_self()?;
    Ok(())
}
